//! The exports of a table sink.

use super::wit::{Error, Rejection};
use super::{Slot, call, convert};
use crate::rows::{Rows, Table, TableSink};
pub use bindings::exports::weir::table::target as wit;

#[allow(
    unsafe_code,
    missing_docs,
    unreachable_pub,
    clippy::all,
    reason = "generated"
)]
pub mod bindings {
    wit_bindgen::generate!({
        path: "../../wit/table/since-v0.2.0",
        world: "table-sink",
        with: { "weir:sink/types@0.3.0": crate::export::sink::weir::sink::types },
        pub_export_macro: true,
        additional_derives: [PartialEq, Eq],
    });
}

pub fn ask<S: TableSink, T>(
    slot: &'static Slot<Table<S>>,
    function: impl FnOnce(&mut S) -> Result<T, crate::Error>,
) -> Result<T, Error> {
    call(slot, |instance| function(&mut instance.sink.0))
}

pub fn write<S: TableSink>(
    slot: &'static Slot<Table<S>>,
    label: &str,
    rows: &Rows,
) -> Result<Vec<Rejection>, Error> {
    let write = |sink: &mut Table<S>, mut open| {
        let rejections = sink.0.write(&mut open, rows)?;
        Ok((open, rejections))
    };
    call(slot, |instance| instance.add_to(label, write)).map(convert::rejections)
}
