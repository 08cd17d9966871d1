//! The sink itself, the same in WebAssembly and compiled into a host: a transaction is a number of
//! records, and its handle is that number in decimal.
//!
//! What is dropped is never visible twice, so it is exactly once by construction, and the handle is
//! all that a commit needs.

/// The format of its handles.
pub(crate) const FORMAT: &str = "null-1";
/// What it writes to.
pub(crate) const TARGET: &str = "null";
/// One line.
pub(crate) const SUMMARY: &str = "Counts records and drops them.";

/// One instance.
#[derive(Debug, Default)]
pub(crate) struct Counter {
    open: Option<u64>,
}

impl Counter {
    /// Begins a transaction. False: one is open.
    pub(crate) fn begin(&mut self) -> bool {
        self.open.replace(0).is_none()
    }

    /// Counts a batch. Returns false if no transaction is open.
    pub(crate) fn invoke(&mut self, records: u32) -> bool {
        match &mut self.open {
            Some(count) => {
                *count += u64::from(records);
                true
            }
            None => false,
        }
    }

    /// Ends the transaction: its records, unless none is open.
    pub(crate) fn precommit(&mut self) -> Option<u64> {
        self.open.take()
    }

    /// Forgets what is open.
    pub(crate) fn abort(&mut self) {
        self.open = None;
    }
}

pub(crate) fn handle(records: u64) -> Vec<u8> {
    records.to_string().into_bytes()
}

/// A commit's log line, with the record count. `None` if the handle is not from this sink.
pub(crate) fn committed(label: &str, handle: &[u8]) -> Option<String> {
    let records: u64 = std::str::from_utf8(handle).ok()?.parse().ok()?;
    Some(format!("null: committed {records} records of {label}"))
}
