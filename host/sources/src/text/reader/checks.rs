//! Checks that a file looks like its configured format, and warns of likely mistakes.

use weir_formats::cut::{Encoding, begins_joined};
use weir_protocol::question::{Question, SKIP};
use weir_records::source::SourceError;

use super::FileReader;
use crate::codes;
use crate::common::config::FileFormat;
use crate::common::errors::wrong_kind;
use crate::common::questions::READ;
use crate::tasks::blocking;
use crate::text::encodings::{self, Utf8Evidence};
use crate::text::{explain, sniff};

impl FileReader {
    /// Obeys a byte order mark, and refuses a file that does not match the format. Returns false if
    /// more bytes are needed.
    pub(super) fn check_beginning(&mut self, last: bool) -> Result<bool, SourceError> {
        let window = self.window();
        let path = &self.shown_position().path().to_owned();
        let configured = self.settings.config.encoding();
        match self.settings.config.format {
            FileFormat::Lines if configured != Encoding::Utf8 => {
                sniff::require_text(window, &self.settings.config, path)?
            }
            FileFormat::Lines => {
                if let Some(kind) = sniff::no_text(window)
                    && self.tracker.first_time(format!("kind {}", path.display()))
                {
                    tracing::warn!(file = %path.display(),
                        "{kind}. Weir reads it as lines of raw bytes anyway, because the source \
                         has `format: lines`");
                }
            }
            FileFormat::Json => {
                sniff::require_text(window, &self.settings.config, path)?;
                let Some(encoding) = configured
                    .or_marked(window)
                    .or(last.then_some(Encoding::Utf8))
                else {
                    return Ok(false);
                };
                let Some(is_list) =
                    sniff::is_list(window, &self.settings.config).or(last.then_some(false))
                else {
                    return Ok(false);
                };
                if is_list {
                    self.cutter.set_encoding(encoding);
                    self.cutter.set_list(self.settings.config.items_path());
                    return Ok(true);
                }
                let text = encoding.to_utf8(window);
                let is_seen = last || memchr::memchr(b'\n', &text).is_some();
                if let Some(kind) = sniff::no_json_lines(&text)
                    && is_seen
                {
                    return Err(wrong_kind(path, kind));
                }
                let config = &self.settings.config;
                if sniff::is_one_list(&text) && self.tracker.first_time("one list".to_owned()) {
                    tracing::warn!(file = %path.display(), "the first line is a JSON list, which Weir reads as one record. For one record per element, set `detect: true`");
                }
                if begins_joined(&text) == Some(true)
                    && self.tracker.first_time("joined".to_owned())
                {
                    tracing::warn!(file = %path.display(), "the first line has several JSON objects, which Weir reads as one record. For one record per object, set `detect: true`");
                }
                if is_seen
                    && !config.validate
                    && !sniff::begins_with_json(&text)
                    && self.tracker.first_time("no JSON".to_owned())
                {
                    tracing::warn!(file = %path.display(), "the first line is not a JSON value. Lines go to the sinks unchanged; set `validate: true` to stop at invalid lines");
                }
                self.cutter.set_encoding(encoding);
            }
            // The beginning of a CSV file was checked with its header, and Parquet never reaches
            // this reader.
            FileFormat::Csv | FileFormat::Tsv | FileFormat::Parquet => {}
        }
        Ok(true)
    }

    /// Fails if the file is UTF-8, although the source names a legacy encoding. The first non-ASCII
    /// bytes trigger the check, but the whole file decides, wherever the reads were cut.
    pub(super) async fn confirm_encoding(&mut self) -> Result<(), SourceError> {
        let (Some(legacy), Some(blocks)) = (self.unconfirmed_encoding, self.ready_blocks()) else {
            return Ok(());
        };
        match Utf8Evidence::in_bytes(blocks.buffer.window()) {
            Utf8Evidence::None => return Ok(()),
            Utf8Evidence::Against => {}
            Utf8Evidence::For => {
                let contents = blocks.contents.clone();
                let start = self.part_start;
                let path = self.shown_position().path().to_owned();
                blocking(move || encodings::refuse_utf8(&contents, start, legacy, &path)).await?;
            }
        }
        self.unconfirmed_encoding = None;
        Ok(())
    }

    /// Fails if quotes in a TSV file enclose both a line feed and a tab, unless `quote` is set.
    /// That is valid, but more often two stray quotes have joined several rows.
    pub(super) fn refuse_joined_rows(
        &self,
        records: &[u8],
        ends: &[u32],
    ) -> Result<(), SourceError> {
        let is_suspect = self.settings.config.quote.is_none()
            && self.cutter.separator() == Some(b'\t')
            && !self.tracker.is_replay();
        let starts = [&0].into_iter().chain(ends);
        let mut rows = starts
            .zip(ends)
            .filter(|_| is_suspect)
            .filter_map(|(start, end)| records.get(*start as usize..*end as usize - 1));
        let Some(at) = rows.position(|row| row.contains(&b'\t') && row.contains(&b'\n')) else {
            return Ok(());
        };
        let message = format!(
            "{}, record {}: quotes enclose tabs and line feeds, so several lines would be read as \
             one row. If quotes are ordinary text in this file, write `quote: none`. If not, write \
             `quote: double`",
            self.position.path,
            self.position.cursor.record + at as u64
        );
        Err(SourceError::stop(codes::CSV_QUOTE, message))
    }

    /// Decides about a line that has grown after it was delivered. Returns whether its rest is
    /// skipped, or else read as a line of its own.
    pub(super) fn skips_rest_of_line(&self) -> Result<bool, SourceError> {
        let config = &self.settings.config;
        let offset = self.position.cursor.offset;
        let event = format!(
            "growth of the line in split {} at byte {offset}",
            self.tracker.split()
        );
        // Without `complete_after`, only a complete JSON value was accepted.
        let was_whole =
            self.grows && config.format == FileFormat::Json && config.complete_after.is_none();
        match config.answers.choice(&event) {
            Some(choice) => Ok(choice == SKIP),
            None if was_whole || (self.grows && self.tracker.is_replay()) => Ok(false),
            None => {
                let question = Question::about([event])
                    .choice(
                        READ,
                        "Weir delivers the rest of the line as a record of its own.",
                    )
                    .choice(
                        SKIP,
                        "Weir skips the rest of the line, so its record stays incomplete.",
                    );
                Err(explain::line_continued(&self.position).asking(question))
            }
        }
    }
}
