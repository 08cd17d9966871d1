//! Prepares the cutter for a file whose reading resumes in the middle.

use std::path::Path;
use std::sync::Arc;

use weir_formats::cut::Cutter;
use weir_records::source::SourceError;

use super::blocks::BlockReader;
use super::contents::Contents;
use super::encodings::is_about_encoding;
use super::settings::ReadSettings;
use super::{header, sniff};
use crate::codes;
use crate::common::config::{FileFormat, FileSourceConfig};
use crate::common::errors::{failed, is_of_store};
use crate::common::identity::MAX_HEAD_BYTES;

/// How a reader cuts the part of the contents in which it begins.
pub(crate) struct PartLayout {
    pub(super) settings: Arc<ReadSettings>,
    pub(super) cutter: Cutter,
    /// Whether the next bytes are the header of a CSV file.
    pub(super) wants_header: bool,
    /// Why the part's header does not fit the configuration. That matters only if the part has
    /// unread bytes, so options can change after a file was delivered.
    pub(super) misfit: Option<SourceError>,
}

impl PartLayout {
    /// The layout before anything is known about the part.
    pub(super) fn unknown(settings: &Arc<ReadSettings>) -> Self {
        Self {
            settings: settings.clone(),
            cutter: settings.config.cutter(&settings.header),
            wants_header: settings.config.is_csv(),
            misfit: None,
        }
    }

    /// Finds the layout for a reader that begins at `offset`, from the beginning of that part. A
    /// CSV header gives the dialect and the columns. The first bytes of JSON give the encoding, and
    /// show whether it is one list. `is_at_start`: the reader itself reads the file's header. This
    /// call blocks.
    pub(crate) fn at(
        settings: &Arc<ReadSettings>,
        contents: &Contents,
        offset: u64,
        is_at_start: bool,
        path: &Path,
    ) -> Result<Self, SourceError> {
        let config = &settings.config;
        contents
            .selected_parts(config)
            .map_err(|error| failed(path, &error))?;
        let mut layout = Self::unknown(settings);
        if contents.is_between_members(offset, config) {
            return Ok(layout);
        }
        let start = contents.part_start(offset);
        if config.is_csv() && !is_at_start {
            layout.wants_header = false;
            let adopted = header::of_part(contents, start, path, config, false).and_then(|found| {
                let Some(header) = found else {
                    return Ok(());
                };
                layout.settings =
                    header::adopt(&header, settings, &contents.show_part(path, start))?;
                layout.cutter = config.csv_cutter(header.dialect, &layout.settings.header);
                Ok(())
            });
            match adopted {
                Err(error) if is_about_encoding(&error) || error.code == codes::CSV_HEADER => {
                    layout.misfit = Some(error);
                }
                other => other?,
            }
        } else if config.format == FileFormat::Json && offset > 0 {
            detect_json(&mut layout.cutter, contents, start, config)
                .map_err(|error| failed(path, &error))?;
        }
        Ok(layout)
    }
}

/// Tells the cutter the encoding of the JSON part at `start`, and whether it is one list.
fn detect_json(
    cutter: &mut Cutter,
    contents: &Contents,
    start: u64,
    config: &FileSourceConfig,
) -> std::io::Result<()> {
    let mut blocks = BlockReader::of_part(contents, start)?;
    blocks.block_bytes = MAX_HEAD_BYTES;
    let is_list = loop {
        let has_more = match blocks.fetch_more() {
            Err(error) if is_of_store(&error) => return Err(error),
            // The reader reports damage when it gets there.
            fetched => fetched.unwrap_or(false),
        };
        match sniff::is_list(blocks.buffer.window(), config) {
            None if has_more => {}
            is_list => break is_list == Some(true),
        }
    };
    cutter.set_encoding(
        config
            .encoding()
            .or_marked(blocks.buffer.window())
            .unwrap_or_default(),
    );
    if is_list {
        cutter.set_list(config.items_path());
    }
    Ok(())
}
