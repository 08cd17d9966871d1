//! The context of this instance and its current call, as the host reports it. Like the functions of
//! [`schema`](crate::schema), these can be called from anywhere in a sink.

use std::cell::RefCell;

/// The values that the functions of this module return. A native test can change them with [`set`].
#[derive(Debug)]
#[non_exhaustive]
pub struct Context {
    /// Why records of one key can arrive out of order. See [`unordered`].
    pub unordered: Option<String>,
    /// Whether a record replaces the earlier record of its key. See [`has_updates`].
    pub updates: bool,
    /// Whether the records are replayed dead letters. See [`is_replay`].
    pub replay: bool,
    /// Whether the open transaction replaces a lost one. See [`is_repair`].
    pub repair: bool,
    /// The record numbers of the current batch if it has gaps, and otherwise empty.
    pub numbers: Vec<u64>,
}

thread_local! {
    static CONTEXT: RefCell<Context> =
        const { RefCell::new(Context { unordered: None, updates: false, replay: false, repair: false, numbers: Vec::new() }) };
}

/// Changes the context of this thread. A native test calls this to play the part of the host.
pub fn set(change: impl FnOnce(&mut Context)) {
    CONTEXT.with_borrow_mut(change);
}

/// If records of one key can arrive out of order, returns the reason and how to fix it. The host
/// tells only a probe and the first writer of a run.
pub fn unordered() -> Option<String> {
    CONTEXT.with_borrow(|context| context.unordered.clone())
}

/// Whether a record replaces the earlier one of its key, as in an updating query on Flink.
pub fn has_updates() -> bool {
    CONTEXT.with_borrow(|context| context.updates)
}

/// Whether the records are dead letters that `weir replay` delivers. They arrive after records that
/// followed them at the source.
pub fn is_replay() -> bool {
    CONTEXT.with_borrow(|context| context.replay)
}

/// Whether the open transaction is a repair: it replaces a transaction that the target has lost.
/// Rejecting one of its records stops the pipeline.
pub fn is_repair() -> bool {
    CONTEXT.with_borrow(|context| context.repair)
}

/// Returns the number of the record that comes `index` positions after the record numbered `first`.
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
