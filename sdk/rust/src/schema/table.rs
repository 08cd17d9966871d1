//! Host functions for sinks that write to a table. `wit/table` has their full rules.
//!
//! Call [`ask_for_types`], [`ask_for_headers`] and [`follow`] in `open`, in every role. Outside of
//! WebAssembly there is no host, and each function returns an empty or false answer.

pub use crate::export::look::exports::weir::table::look::Fit;
pub(super) use bindings::weir::table::facts;
pub(super) use input_bindings::weir::input::files;
#[cfg(all(feature = "table", feature = "tls"))]
pub(crate) use rules_bindings::weir::table::encryption;
#[cfg(feature = "table")]
pub(crate) use rules_bindings::weir::table::refused_rows;

use super::Schema;
use crate::{Batch, Error, Rejection};

#[allow(
    unsafe_code,
    missing_docs,
    unreachable_pub,
    clippy::all,
    reason = "generated"
)]
mod bindings {
    wit_bindgen::generate!({ path: "../../wit/table/since-v0.1.0", world: "imports" });
}

#[allow(
    unsafe_code,
    missing_docs,
    unreachable_pub,
    clippy::all,
    reason = "generated"
)]
mod input_bindings {
    wit_bindgen::generate!({ path: "../../wit/input/since-v0.1.0", world: "imports" });
}

#[allow(
    unsafe_code,
    missing_docs,
    unreachable_pub,
    clippy::all,
    reason = "generated"
)]
mod rules_bindings {
    wit_bindgen::generate!({ path: "../../wit/table/since-v0.2.0", world: "for-rules" });
}

pub(crate) fn ask<T: Default>(host: impl FnOnce() -> T) -> T {
    if cfg!(target_family = "wasm") {
        host()
    } else {
        T::default()
    }
}

/// Asks for the schemas of the source's values, only to check the values against them. Unlike
/// [`schema::ask`](super::ask), this reads no keys, and ends no batch at a tombstone.
pub fn ask_for_types() {
    ask(facts::ask_for_types);
}

/// Tells the host that the sink accepts CSV files whose [`header`] differs from the setup's.
pub fn ask_for_headers() {
    ask(facts::ask_for_headers);
}

/// Tells the host that the sink creates or alters its table. The host then answers [`has_filled`],
/// and calls the sink's [`Look`](crate::Look) if it exports one.
pub fn follow() {
    ask(facts::follow);
}

/// Tells the host that the server has `free` connections left, of which Weir may use two thirds.
/// Returns whether this instance may keep an idle connection open.
pub fn limit_connections(free: u32) -> bool {
    // Leave some for other clients. The server also counts a closed connection for a moment longer.
    ask(|| facts::limit_connections(free / 3 * 2))
}

/// Whether the ledger says that records have been delivered to this target. The sink must have
/// called [`follow`].
pub fn has_filled() -> bool {
    ask(facts::has_filled)
}

/// Whether the current records may have been accepted by the first rules, which are those of Weir
/// 0.6.0 and earlier: they belong to a repair, or to a part that such a release has spooled. A check
/// that was added since must let them pass.
pub fn has_first_rules() -> bool {
    crate::context::is_repair() || ask(rules_bindings::weir::table::rules::has_first_rules)
}

/// Returns the field with the version of each change, if the host offers one and `is_wanted` accepts
/// its name. Call this in `open`, before anything reads a schema. A table sink wants the field if
/// its table has that column, or if the sink will create the table.
pub fn take_version<E>(
    is_wanted: impl FnOnce(&str) -> Result<bool, E>,
) -> Result<Option<String>, E> {
    use rules_bindings::weir::table::versions;
    match ask(versions::offered) {
        Some(field) if is_wanted(&field)? => {
            ask(versions::take);
            Ok(Some(field))
        }
        _ => Ok(None),
    }
}

/// Looks for a sign that the target already has the records of a pipeline that is new to its ledger,
/// if the host asks for that. A sink that appends records calls this in `open`.
///
/// `look` gets a text that occurs in all labels of this pipeline and sink. It returns what it has
/// found of such a label as a clause, such as "the file f has its label". The host then asks an
/// operator.
pub fn look_for_earlier_run<E>(
    look: impl FnOnce(&str) -> Result<Option<String>, E>,
) -> Result<(), E> {
    report_earlier_run(look, true)
}

/// Like [`look_for_earlier_run`], for a target that keeps no labels. `look` returns a clause such as
/// "table t has rows". The host first checks whether another pipeline fills the same target.
pub fn look_for_earlier_rows<E>(look: impl FnOnce() -> Result<Option<String>, E>) -> Result<(), E> {
    report_earlier_run(|_| look(), false)
}

fn report_earlier_run<E>(
    look: impl FnOnce(&str) -> Result<Option<String>, E>,
    has_label: bool,
) -> Result<(), E> {
    use rules_bindings::weir::table::earlier_runs;
    if let Some(mark) = ask(earlier_runs::label_mark)
        && let Some(sign) = look(&mark)?
    {
        ask(|| earlier_runs::report(&sign, has_label));
    }
    Ok(())
}

/// Returns the names of the fields that the pipeline's `types` declare.
pub fn declared() -> Vec<String> {
    ask(facts::declared)
}

/// Returns the CSV header of the batch in `invoke`. Returns `None` unless the sink has called
/// [`ask_for_headers`].
pub fn header() -> Option<Vec<String>> {
    Some(ask(facts::header)).filter(|header| !header.is_empty())
}

/// Returns the separator in the source's CSV files, or `None` if the source reads none. The rows
/// that a sink receives always have commas.
pub fn separator() -> Option<char> {
    ask(files::separator)
}

/// Sets a display name for the target, if the profile's `target` is hard to read. The name must not
/// contain a password.
pub fn show_as(name: &str) {
    ask(|| facts::show_as(name));
}

/// Makes a dry run with the records that a run would read first: passes them to `write`, and tells
/// the host which of them it rejects. Call this in a probe's `open`.
///
/// `write` must store nothing. It is not called if the source has no such records.
pub fn try_first_records(
    write: impl FnOnce(Option<&Schema>, Batch<'_>) -> Result<Vec<Rejection>, Error>,
) -> Result<(), Error> {
    let mut bytes = Vec::new();
    let mut ends = Vec::new();
    for record in ask(facts::first_records) {
        bytes.extend(record);
        bytes.push(b'\n');
        ends.push(bytes.len() as u32);
    }
    if ends.is_empty() {
        return Ok(());
    }
    let batch = Batch {
        count: ends.len() as u32,
        bytes: &bytes,
        ends: &ends,
        ..Batch::EMPTY
    };
    for Rejection { index, reason } in
        write(super::all_in_hand().first().map(AsRef::as_ref), batch)?
    {
        ask(|| facts::would_reject(index, &reason));
    }
    Ok(())
}
