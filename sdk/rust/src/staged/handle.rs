//! The handle of a staged transaction. Ledgers store it and other SDKs read it, so it never
//! changes.

use crate::Error;
use crate::error::refused;

pub(super) const FORMAT: &str = "staged/1";

/// Encodes a handle as JSON. The label needs no escaping, because of its limited alphabet.
pub(super) fn write(label: &str, count: u64) -> Vec<u8> {
    format!(r#"{{"label":"{label}","count":{count}}}"#).into_bytes()
}

/// Returns the count, if [`write()`] gives exactly these bytes for it.
pub(super) fn read(label: &str, handle: &[u8]) -> Result<u64, Error> {
    let count = str::from_utf8(handle)
        .ok()
        .and_then(|text| text.strip_suffix('}')?.rsplit_once(':')?.1.parse().ok());
    count
        .filter(|&count| write(label, count) == handle)
        .ok_or_else(|| {
            refused(format!(
                "the handle is not a {FORMAT} handle of {label}; commit it with the plugin that \
                 prepared the transaction"
            ))
        })
}
