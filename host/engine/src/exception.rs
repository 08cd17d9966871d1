//! Reads the message of an exception that a plugin did not catch.
//!
//! A language with garbage-collected objects, such as Kotlin, throws an object and prints nothing.
//! WebAssembly does not say which of the object's fields is the message. So this module takes the
//! first field that contains text, which it recognises as arrays of UTF-16 code units.

use wasmtime::{AnyRef, Unrooted, Val};

use crate::limits::MAX_MESSAGE_BYTES;
use crate::store::PluginStore;

/// The most objects that are read for one field. Objects can refer to each other in a cycle.
const MAX_OBJECTS: usize = 1024;
/// The most fields that are read of one object.
const MAX_FIELDS: usize = 16;
/// The most code units that are read. This is more than an error shows, so that a secret near the
/// end of the shown text is still complete, and gets redacted.
const MAX_UNITS: usize = 2 * MAX_MESSAGE_BYTES;

/// Takes the uncaught exception out of the store, and returns its message if it has one.
pub(crate) fn take_message(store: &mut PluginStore) -> Option<String> {
    let exception = store.take_pending_exception()?;
    // The references below stay valid, because nothing changes the store from here on.
    let store = &*store;
    let exception = exception.to_unrooted(store).ok()?;
    let thrown = *references(store, exception.fields(store).ok()?).first()?;
    fields(store, thrown)
        .into_iter()
        .map(|field| text(store, field))
        .find(|text| !text.is_empty())
}

/// All text that is reachable from `root`, in the order of the fields. A concatenated string is a
/// tree of its parts.
fn text(store: &PluginStore, root: Unrooted<AnyRef>) -> String {
    let mut units = Vec::new();
    let mut unread = vec![root];
    for _ in 0..MAX_OBJECTS {
        let Some(object) = unread.pop() else { break };
        let room = MAX_UNITS - units.len();
        units.extend(code_units(store, object, room).unwrap_or_default());
        unread.extend(fields(store, object).into_iter().rev());
    }
    String::from_utf16_lossy(&units)
}

/// The first `limit` elements of `object`, if it is an array of 16-bit integers.
fn code_units(store: &PluginStore, object: Unrooted<AnyRef>, limit: usize) -> Option<Vec<u16>> {
    let array = object.as_array(store).ok()??;
    if !array.ty(store).ok()?.element_type().is_i16() {
        return None;
    }
    (0..array.len(store).ok()?)
        .take(limit)
        .map(|index| u16::try_from(array.get(store, index).ok()?.i32()?).ok())
        .collect()
}

/// The objects that the fields of `object` refer to. Only a struct has fields.
fn fields(store: &PluginStore, object: Unrooted<AnyRef>) -> Vec<Unrooted<AnyRef>> {
    let Ok(Some(object)) = object.as_struct(store) else {
        return Vec::new();
    };
    let values = object.fields(store).into_iter().flatten();
    references(store, values)
}

fn references(store: &PluginStore, values: impl Iterator<Item = Val>) -> Vec<Unrooted<AnyRef>> {
    values
        .take(MAX_FIELDS)
        .filter_map(|value| value.anyref()??.to_unrooted(store).ok())
        .collect()
}
