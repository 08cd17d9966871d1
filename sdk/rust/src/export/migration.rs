//! The exports of a sink that follows the source's schema migrations.

use std::cell::RefCell;

use crate::error::broken;
use crate::migration::{Migrate, Outcome, Request};
use crate::{Error, ErrorKind};
pub use bindings::exports::weir::migration::migration::{Failure, Guest};

#[allow(
    unsafe_code,
    missing_docs,
    unreachable_pub,
    clippy::all,
    reason = "generated"
)]
pub mod bindings {
    // The generated macros are named after their world, and the timer's world is also called
    // `exports`.
    wit_bindgen::generate!({
        path: "../../wit/migration/since-v0.1.0",
        inline: "package weir:sdk-migration; world migrations { include weir:migration/exports@0.1.0; }",
        with: { "weir:migration/migration@0.1.0": generate },
        pub_export_macro: true,
        additional_derives: [PartialEq, Eq],
    });
}

type Slot<S> = std::thread::LocalKey<RefCell<Option<S>>>;

pub fn keeps_copy<S: Migrate>(slot: &'static Slot<S>) -> bool {
    slot.with_borrow(|sink| sink.as_ref().is_some_and(S::keeps_copy))
}

pub fn migrate<S: Migrate>(slot: &'static Slot<S>, request: &Request) -> Result<Outcome, Failure> {
    call(slot, |sink| sink.migrate(request))
}

pub fn move_aside<S: Migrate>(
    slot: &'static Slot<S>,
    suffix: &str,
) -> Result<Option<String>, Failure> {
    call(slot, |sink| sink.move_aside(suffix))
}

fn call<S, T>(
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
