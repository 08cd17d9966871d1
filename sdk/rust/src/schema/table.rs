//! What a sink for a table can ask of the host. `wit/table` has the rules. Make each wish in
//! `open`, in every role. Outside of WebAssembly, the answers are those of a host that knows
//! nothing.

pub use crate::export::look::exports::weir::table::look::Fit;
pub(super) use bindings::weir::table::facts;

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

fn ask<T: Default>(host: impl FnOnce() -> T) -> T {
    if cfg!(target_family = "wasm") {
        host()
    } else {
        T::default()
    }
}

/// Asks for the schemas of the source's values, only to check them.
pub fn ask_for_types() {
    ask(facts::ask_for_types);
}

/// Lets a CSV file have its own [`header`].
pub fn ask_for_headers() {
    ask(facts::ask_for_headers);
}

/// Says that the sink creates or changes its table.
pub fn follow() {
    ask(facts::follow);
}

/// Says how many connections the server has left. Returns whether the instance may keep an idle
/// one.
pub fn limit_connections(free: u32) -> bool {
    // Other clients need some, and a closed connection counts for a moment longer.
    ask(|| facts::limit_connections(free / 3 * 2))
}

/// Whether the ledger has delivered records to the target. It needs [`follow`].
pub fn has_filled() -> bool {
    ask(facts::has_filled)
}

/// The names in the pipeline's `types`.
pub fn declared() -> Vec<String> {
    ask(facts::declared)
}

/// The CSV header of the batch in `invoke`. It needs [`ask_for_headers`].
pub fn header() -> Option<Vec<String>> {
    Some(ask(facts::header)).filter(|header| !header.is_empty())
}

/// Names the target for people, if the profile's name is hard to read. It must hold no password.
pub fn show_as(name: &str) {
    ask(|| facts::show_as(name));
}

/// In a probe's `open`: lets `write` have the records that a run would read first, and tells the
/// host which it rejects. It must store nothing. Without such records, it is not called.
pub fn try_first_records(
    write: impl FnOnce(Option<&Schema>, Batch<'_>) -> Result<Vec<Rejection>, Error>,
) -> Result<(), Error> {
    let (mut bytes, mut ends) = (Vec::new(), Vec::new());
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
