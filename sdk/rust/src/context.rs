//! What the host says about this instance and its running call. Like [`schema`](crate::schema), it
//! is at hand everywhere.

use std::cell::RefCell;

/// The facts behind the functions of this module.
#[derive(Debug)]
#[non_exhaustive]
pub struct Context {
    /// See [`unordered`].
    pub unordered: Option<String>,
    /// See [`has_updates`].
    pub updates: bool,
    /// See [`is_replay`].
    pub replay: bool,
    /// See [`is_repair`].
    pub repair: bool,
    /// The numbers of the batch in hand, if it has gaps.
    pub numbers: Vec<u64>,
}

thread_local! {
    static CONTEXT: RefCell<Context> =
        const { RefCell::new(Context { unordered: None, updates: false, replay: false, repair: false, numbers: Vec::new() }) };
}

/// Changes the facts for this thread. A native test can do that in the place of the host.
pub fn set(change: impl FnOnce(&mut Context)) {
    CONTEXT.with_borrow_mut(change);
}

/// Why the records of one key can arrive out of order, and the remedy. Only a probe and a run's
/// first writer are told.
pub fn unordered() -> Option<String> {
    CONTEXT.with_borrow(|context| context.unordered.clone())
}

/// Whether a record replaces the earlier one of its key, as in an updating query on Flink.
pub fn has_updates() -> bool {
    CONTEXT.with_borrow(|context| context.updates)
}

/// Whether the records are dead letters that `weir replay` delivers, after later records.
pub fn is_replay() -> bool {
    CONTEXT.with_borrow(|context| context.replay)
}

/// Whether the open transaction replaces a lost one. To reject one of its records stops the
/// pipeline.
pub fn is_repair() -> bool {
    CONTEXT.with_borrow(|context| context.repair)
}

/// The number of the record that comes `index` places behind the record `first`.
pub(crate) fn number(first: u64, index: u32) -> u64 {
    let listed = |numbers: &[u64]| {
        numbers
            .get(numbers.binary_search(&first).ok()? + index as usize)
            .copied()
    };
    CONTEXT
        .with_borrow(|context| listed(&context.numbers))
        .unwrap_or_else(|| first + u64::from(index))
}
