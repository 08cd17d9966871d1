//! The exports of a sink that keeps a copy of a database table.

use std::cell::RefCell;

use crate::error::broken;
use crate::migration::{Answers, Migrate, Outcome, Request};
use crate::{Error, ErrorKind};
pub use bindings::exports::weir::table::copy::{self as wit, Failure, Guest};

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
        world: "copies",
        pub_export_macro: true,
        additional_derives: [PartialEq, Eq],
    });
}

type Slot<S> = std::thread::LocalKey<RefCell<Option<S>>>;

pub fn keeps_copy<S: Migrate>(slot: &'static Slot<S>) -> bool {
    slot.with_borrow(|sink| sink.as_ref().is_some_and(S::keeps_copy))
}

pub fn migrate<S: Migrate>(
    slot: &'static Slot<S>,
    request: wit::Request,
) -> Result<wit::Outcome, Failure> {
    let request = Request {
        number: request.number,
        defaults: request.defaults,
        removed_earlier: request.removed_earlier,
        may_stop: request.may_stop,
        answers: Answers {
            renamed: request.renamed,
            dropped: request.dropped,
            kept: request.kept,
        },
        columns_at_stop: request.columns_at_stop,
        truncates: request.truncates,
    };
    Ok(match call(slot, |sink| sink.migrate(&request))? {
        Outcome::Stop { message, columns } => wit::Outcome::Stop(wit::Stop { message, columns }),
        Outcome::Applied(applied) => wit::Outcome::Applied(wit::Applied {
            has_changed_table: applied.has_changed_table,
            renamed: applied.renamed,
            replaced: applied.replaced,
            converted: applied.converted,
            doubts: applied.doubts,
        }),
    })
}

pub fn stored<S: Migrate>(slot: &'static Slot<S>) -> Result<wit::StoredTable, Failure> {
    let table = call(slot, S::stored)?;
    let column = |column: crate::migration::stored::StoredColumn| wit::StoredColumn {
        name: column.name,
        sql_type: column.sql,
        kind: column.kind.map(|kind| kind.to_string()).unwrap_or_default(),
        decimals: column.decimals,
        zone: column.zone,
    };
    Ok(wit::StoredTable {
        name: table.name,
        columns: table.columns.into_iter().map(column).collect(),
        key: table.key,
        now_ms: table.now_ms,
        is_replica: table.is_replica,
    })
}

pub fn call<S, T>(
    slot: &'static Slot<S>,
    function: impl FnOnce(&mut S) -> Result<T, Error>,
) -> Result<T, Failure> {
    slot.with_borrow_mut(|sink| {
        function(sink.as_mut().ok_or_else(|| broken("open was not called"))?)
    })
    .map_err(|error| Failure {
        is_temporary: error.kind == ErrorKind::Unavailable,
        message: error.message,
    })
}
