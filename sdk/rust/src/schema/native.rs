//! Stands in for the host in native tests.

use std::cell::RefCell;
use std::rc::Rc;

use super::Schema;

thread_local!(static IN_HAND: RefCell<Vec<Option<Rc<Schema>>>> = const { RefCell::new(Vec::new()) });

/// Sets the schemas that all later calls on this thread receive. Native tests call this to play the
/// part of the host.
pub fn pretend(schemas: impl IntoIterator<Item = Schema>) {
    IN_HAND.set(
        schemas
            .into_iter()
            .map(|schema| Some(Rc::new(schema)))
            .collect(),
    );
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
    IN_HAND.with_borrow(Clone::clone)
}

/// Reports a DDL statement that a writer would run, for `weir check --connect --ddl` to print.
pub fn plan(statement: &str) {
    crate::info!("{statement}");
}
