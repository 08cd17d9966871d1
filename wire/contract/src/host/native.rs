//! The host's functions outside of WebAssembly. Their answers are the [`Facts`] that the caller has
//! set for this thread. `guest.rs` has the same functions for a plugin.

use std::cell::RefCell;
use std::fmt;
use std::rc::Rc;

use weir_formats::types::Schema;

use crate::Rejection;

/// What the host knows about a call.
#[derive(Clone, Debug, Default)]
pub struct Facts {
    /// The answer of [`in_hand`].
    pub schemas: Vec<Option<Schema>>,
    /// The answer of [`declared`].
    pub declared: Vec<String>,
    /// The answer of [`header`].
    pub header: Option<Vec<String>>,
    /// The answer of [`separator`].
    pub separator: Option<char>,
    /// The answer of [`has_filled`].
    pub has_filled: bool,
    /// The records that a probe may try.
    pub first_records: Vec<Vec<u8>>,
}

/// What was said to the host during a call.
#[derive(Debug, Default)]
pub struct Reports {
    /// The log lines, each with whether it is a warning.
    pub log: Vec<(bool, String)>,
    /// The statements that a writer would run.
    pub statements: Vec<String>,
    /// The first records that a writer would reject.
    pub rejections: Vec<Rejection>,
}

thread_local! {
    static FACTS: RefCell<Facts> = RefCell::default();
    /// Present during [`call`].
    static REPORTS: RefCell<Option<Reports>> = const { RefCell::new(None) };
}

/// Runs `work` with these facts, and returns its result with what it has reported.
pub fn call<T>(facts: Facts, work: impl FnOnce() -> T) -> (T, Reports) {
    FACTS.set(facts);
    REPORTS.set(Some(Reports::default()));
    let result = work();
    (result, REPORTS.take().unwrap_or_default())
}

/// Returns `None` outside of [`call`].
fn report(add: impl FnOnce(&mut Reports)) -> Option<()> {
    REPORTS.with_borrow_mut(|reports| reports.as_mut().map(add))
}

/// Sets the schemas that all later calls on this thread receive. Native tests call this to play the
/// part of the host.
pub fn pretend(schemas: impl IntoIterator<Item = Schema>) {
    let schemas = schemas.into_iter().map(Some).collect();
    FACTS.with_borrow_mut(|it| it.schemas = schemas);
}

/// Asks the host for the schemas of the source and of a window. Call this in `open`, in every role.
/// If `keys` is true, the schemas also cover the keys of records that are not changes. Returns
/// false if the records cannot have types.
pub fn ask(_keys: bool) -> bool {
    !in_hand().is_empty()
}

/// Returns the schemas of the current call, with `None` for a batch without one. In `send`, there
/// is one entry for each batch of the part.
pub fn in_hand() -> Vec<Option<Rc<Schema>>> {
    let shared = |schema: &Option<Schema>| schema.clone().map(Rc::new);
    FACTS.with_borrow(|it| it.schemas.iter().map(shared).collect())
}

/// Reports a DDL statement that a writer would run, for `weir check --connect --ddl` to print.
pub fn plan(statement: &str) {
    report(|it| it.statements.push(statement.to_owned()));
}

/// Asks for the schemas of the source's values, only to check the values against them. Unlike
/// [`ask`], this reads no keys.
pub fn ask_for_types() {}

/// Tells the host that the sink creates or alters its table. The host then answers [`has_filled`],
/// and shows the sink each new schema if it exports that hook.
pub fn follow() {}

/// Whether the ledger says that records have been delivered to this target. The sink must have
/// called [`follow`].
pub fn has_filled() -> bool {
    FACTS.with_borrow(|it| it.has_filled)
}

/// Returns the names of the fields that the pipeline's `types` declare.
pub fn declared() -> Vec<String> {
    FACTS.with_borrow(|it| it.declared.clone())
}

/// Returns the CSV header of the batch in `invoke`, if the sink has asked for changing headers.
pub fn header() -> Option<Vec<String>> {
    FACTS.with_borrow(|it| it.header.clone())
}

/// Returns the separator in the source's CSV files, or `None` if the source reads none. The rows
/// that a sink receives always have commas.
pub fn separator() -> Option<char> {
    FACTS.with_borrow(|it| it.separator)
}

/// Writes a line to the plugin's log. The macros of [`log`](crate::log) call this.
pub fn log(is_warning: bool, line: fmt::Arguments<'_>) {
    if report(|it| it.log.push((is_warning, line.to_string()))).is_none() {
        eprintln!("{line}");
    }
}

/// Only a deferred sink gets parts, and each of those runs as a plugin.
pub(crate) fn has_first_part() -> bool {
    false
}

pub(crate) fn first_records() -> Vec<Vec<u8>> {
    FACTS.with_borrow(|it| it.first_records.clone())
}

pub(crate) fn would_reject(index: u32, reason: &str) {
    let reason = reason.to_owned();
    report(|it| it.rejections.push(Rejection { index, reason }));
}
