//! The calls of `weir:schema`. `native` stands in for them outside of WebAssembly.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use weir_formats::types::Details;

use super::table::{facts, files};
use super::{Column, Schema};
use bindings::weir::schema::columns;

#[allow(
    unsafe_code,
    missing_docs,
    unreachable_pub,
    clippy::all,
    reason = "generated"
)]
mod bindings {
    wit_bindgen::generate!({ path: "../../wit/schema/since-v0.1.0", world: "for-sinks" });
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
        let facts::Details { key, bits } = facts::details_of(index);
        columns::get(index)
            .into_iter()
            .map(column)
            .collect::<Schema>()
            .with_details(&Details::new(key, bits))
            .with_only_nulls(files::only_nulls(index))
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
