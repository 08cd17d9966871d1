//! Stands in for the host in native tests.

use std::cell::RefCell;
use std::rc::Rc;

use super::Schema;

thread_local!(static IN_HAND: RefCell<Vec<Option<Rc<Schema>>>> = const { RefCell::new(Vec::new()) });

/// For native tests: the schemas that all later calls of this thread have in hand.
pub fn pretend(schemas: impl IntoIterator<Item = Schema>) {
    IN_HAND.set(
        schemas
            .into_iter()
            .map(|schema| Some(Rc::new(schema)))
            .collect(),
    );
}

/// Asks for the schemas of the source and of a window, in `open` and in every role. With `keys`,
/// also for the keys of records that are no changes. False if the records cannot have types.
pub fn ask(_keys: bool) -> bool {
    !in_hand().is_empty()
}

/// The schemas of the running call. In `send`, there is one for each batch of the part.
pub fn in_hand() -> Vec<Option<Rc<Schema>>> {
    IN_HAND.with_borrow(Clone::clone)
}

/// Tells `weir check --connect --ddl` of a statement that a writer would run.
pub fn plan(statement: &str) {
    crate::info!("{statement}");
}
