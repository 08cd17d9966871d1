//! Prepares the cutter for a file whose reading resumes in the middle.

use std::path::Path;
use std::sync::Arc;

use weir_formats::cut::{Cutter, Encoding, Header};
use weir_records::source::SourceError;

use super::settings::ReadSettings;
use super::{header, sniff};

/// Creates the cutter for a file whose reading resumes in the middle. The CSV `header` gives the
/// dialect, and may replace `settings`. For JSON, the first bytes in `head` give the encoding, and
/// show whether the file is one list.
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
