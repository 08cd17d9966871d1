//! Plugin names.

use std::path::Path;

/// A plugin's name within Weir: the stem of its file.
pub(crate) fn stem_of(path: &Path) -> Option<String> {
    let stem = path.file_stem()?.to_str()?;
    is_name(stem, crate::limits::MAX_NAME_BYTES).then(|| stem.to_owned())
}

/// `[a-z0-9][a-z0-9_-]*`, and not too long.
pub(crate) fn is_name(text: &str, limit: usize) -> bool {
    let plain = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit();
    text.len() <= limit
        && text.bytes().next().is_some_and(plain)
        && text.bytes().all(|b| plain(b) || b == b'-' || b == b'_')
}
