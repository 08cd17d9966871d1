//! The host's functions, as a plugin calls them through WIT. `native.rs` has the same functions.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;

use weir_formats::types::{Column, Details, Schema};

use bindings::weir::schema::columns;
use bindings::weir::table::{facts, rules};

#[allow(
    unsafe_code,
    missing_docs,
    unreachable_pub,
    clippy::all,
    reason = "generated"
)]
mod bindings {
    wit_bindgen::generate!({
        path: [
            "../../wit/schema/since-v0.1.0",
            "../../wit/table/since-v0.2.0",
        ],
        inline: "package weir:contract;
            world facts {
                import weir:schema/columns@0.1.0;
                import weir:table/facts@0.2.0;
                import weir:table/rules@0.2.0;
            }",
        world: "weir:contract/facts",
        generate_all,
    });
}

const SCHEMAS_KEPT: usize = 64;

/// Asks the host for the schemas of the source and of a window. Call this in `open`, in every role.
/// If `keys` is true, the schemas also cover the keys of records that are not changes. Returns
/// false if the records cannot have types.
pub fn ask(keys: bool) -> bool {
    columns::ask(keys)
}

/// Returns the schemas of the current call, with `None` for a batch without one. In `send`, there
/// is one entry for each batch of the part.
pub fn in_hand() -> Vec<Option<Rc<Schema>>> {
    thread_local!(static KNOWN: RefCell<BTreeMap<u64, Rc<Schema>>> = const { RefCell::new(BTreeMap::new()) });
    let column = |columns::Column {
                      name,
                      kind,
                      required,
                      key,
                      has_default,
                      metadata,
                  }| Column {
        name,
        kind: kind.parse().ok(),
        required,
        key,
        has_default,
        metadata,
    };
    let fetch = |index| {
        let facts::Details {
            key,
            bits,
            only_nulls,
        } = facts::details_of(index);
        columns::get(index)
            .into_iter()
            .map(column)
            .collect::<Schema>()
            .with_details(&Details::new(key, bits))
            .with_only_nulls(only_nulls)
    };
    KNOWN.with_borrow_mut(|known| {
        if known.len() > SCHEMAS_KEPT {
            known.clear();
        }
        let mut get = |id, index| {
            known
                .entry(id)
                .or_insert_with(|| Rc::new(fetch(index)))
                .clone()
        };
        columns::ids()
            .into_iter()
            .zip(0..)
            .map(|(id, index)| (id != 0).then(|| get(id, index)))
            .collect()
    })
}

/// Reports a DDL statement that a writer would run, for `weir check --connect --ddl` to print.
pub fn plan(statement: &str) {
    columns::plan(statement);
}

/// Asks for the schemas of the source's values, only to check the values against them. Unlike
/// [`ask`], this reads no keys.
pub fn ask_for_types() {
    facts::ask_for_types();
}

/// Tells the host that the sink creates or alters its table. The host then answers [`has_filled`],
/// and shows the sink each new schema if it exports that hook.
pub fn follow() {
    facts::follow();
}

/// Whether the ledger says that records have been delivered to this target. The sink must have
/// called [`follow`].
pub fn has_filled() -> bool {
    facts::has_filled()
}

/// Returns the names of the fields that the pipeline's `types` declare.
pub fn declared() -> Vec<String> {
    facts::declared()
}

/// Returns the CSV header of the batch in `invoke`, if the sink has asked for changing headers.
pub fn header() -> Option<Vec<String>> {
    Some(facts::header()).filter(|header| !header.is_empty())
}

/// Returns the separator in the source's CSV files, or `None` if the source reads none. The rows
/// that a sink receives always have commas.
pub fn separator() -> Option<char> {
    facts::separator()
}

/// Writes a line to the plugin's log. The macros of [`log`](crate::log) call this.
pub fn log(is_warning: bool, line: fmt::Arguments<'_>) {
    eprintln!("{}{line}", if is_warning { "warning: " } else { "" });
}

pub(crate) fn has_first_part() -> bool {
    rules::has_first_rules()
}

pub(crate) fn first_records() -> Vec<Vec<u8>> {
    facts::first_records()
}

pub(crate) fn would_reject(index: u32, reason: &str) {
    facts::would_reject(index, reason);
}
