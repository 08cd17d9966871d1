//! Host functions for sinks that write to a table. `wit/table` has their full rules.
//!
//! Call [`ask_for_types`], [`ask_for_headers`] and [`follow`] in `open`, in every role. Outside of
//! WebAssembly there is no host, and each function returns an empty or false answer.

pub use weir_contract::host::{ask_for_types, declared, follow, has_filled, header, separator};
pub use weir_contract::schema::{Fit, has_first_rules, try_first_records};

#[cfg(all(feature = "table", feature = "tls"))]
pub(crate) use bindings::weir::table::encryption;
#[cfg(feature = "table")]
pub(crate) use bindings::weir::table::refused_rows;
use bindings::weir::table::{facts, versions};

#[allow(
    unsafe_code,
    missing_docs,
    unreachable_pub,
    clippy::all,
    reason = "generated"
)]
mod bindings {
    wit_bindgen::generate!({ path: "../../wit/table/since-v0.2.0", world: "imports" });
}

pub(crate) fn ask<T: Default>(host: impl FnOnce() -> T) -> T {
    if cfg!(target_family = "wasm") {
        host()
    } else {
        T::default()
    }
}

/// Tells the host that the sink accepts CSV files whose [`header`] differs from the setup's.
pub fn ask_for_headers() {
    ask(facts::ask_for_headers);
}

/// Tells the host that the server has `free` connections left, of which Weir may use two thirds.
/// Returns whether this instance may keep an idle connection open.
pub fn limit_connections(free: u32) -> bool {
    // Leave some for other clients. The server also counts a closed connection for a moment longer.
    ask(|| facts::limit_connections(free / 3 * 2))
}

/// Returns the field with the version of each change, if the host offers one and `is_wanted` accepts
/// its name. Call this in `open`, before anything reads a schema. A table sink wants the field if
/// its table has that column, or if the sink will create the table.
pub fn take_version<E>(
    is_wanted: impl FnOnce(&str) -> Result<bool, E>,
) -> Result<Option<String>, E> {
    match ask(versions::offered) {
        Some(field) if is_wanted(&field)? => Ok(require_version()),
        _ => Ok(None),
    }
}

/// Like [`take_version`], for a sink that refuses its config without a version. The host offers no
/// field to an instance that gets no records, but this function has the same answer in every instance.
pub fn require_version() -> Option<String> {
    ask(versions::take)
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
    use bindings::weir::table::earlier_runs;
    if let Some(mark) = ask(earlier_runs::label_mark)
        && let Some(sign) = look(&mark)?
    {
        ask(|| earlier_runs::report(&sign, has_label));
    }
    Ok(())
}

/// Sets a display name for the target, if the profile's `target` is hard to read. The name must not
/// contain a password.
pub fn show_as(name: &str) {
    ask(|| facts::show_as(name));
}
