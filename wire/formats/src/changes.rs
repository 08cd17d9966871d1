//! What sources and sinks both know about the rows of a change stream.

/// The field that says whether a row deletes its key's row.
pub const DELETED: &str = "__deleted";

/// Whether JSON is the zero of its type. Debezium sends that for an old value that it does not
/// know.
pub fn looks_invented(written: &[u8]) -> bool {
    matches!(written, b"0" | br#""""#) || written.starts_with(br#""1970-01-01"#)
}
