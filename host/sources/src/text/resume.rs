//! Prepares the cutter for a file whose reading resumes in the middle.

use std::path::Path;
use std::sync::Arc;

use weir_formats::cut::{Cutter, Encoding, Header};
use weir_records::source::SourceError;

use super::settings::ReadSettings;
use super::{header, sniff};

/// The cutter for a file whose reading resumes in the middle. Its header or its `head` tells how it
/// is written.
pub(crate) fn resume(
    settings: &mut Arc<ReadSettings>,
    header: Option<Header>,
    head: Option<Vec<u8>>,
    path: &Path,
) -> Result<Cutter, SourceError> {
    if let Some(header) = &header {
        *settings = header::adopt(header, settings, path)?;
    }
    let mut cutter = settings.config.cutter(settings.header.len());
    if let Some(header) = header {
        cutter.set_dialect(header.dialect);
    }
    if let Some(head) = head {
        cutter.set_encoding(Encoding::of(&head).unwrap_or_default());
        if sniff::is_list(&head, &settings.config) == Some(true) {
            cutter.set_list(settings.config.items_path());
        }
    }
    Ok(cutter)
}
