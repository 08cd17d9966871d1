//! The exports of a deferred sink.

use std::cell::RefCell;

use super::{Description, description};
use crate::deferred::{self, DeferredSink, Part};
use crate::error::broken;
use crate::{About, Error, Guarantee, Input, Profile, RecordBatch, Setup};

#[allow(unsafe_code, missing_docs, unreachable_pub, clippy::all, reason = "generated")]
pub mod bindings {
    // The generated macros are named after their world, and the sink's world is also called `plugin`.
    wit_bindgen::generate!({
        path: "../../wit/deferred/since-v0.1.0",
        inline: "package weir:sdk; world deferred { include weir:deferred/plugin@0.1.0; }",
        with: { "weir:sink/types@0.2.0": crate::export::sink::weir::sink::types, "weir:deferred/sender@0.1.0": generate },
        pub_export_macro: true,
    });
}

type Slot<S> = std::thread::LocalKey<RefCell<Option<S>>>;

pub fn describe<S: DeferredSink>(version: &str) -> Description {
    // The host ignores the guarantee and the formats of handles.
    let about = About {
        name: S::NAME,
        summary: S::SUMMARY,
        documentation: S::DOCUMENTATION,
        guarantee: Guarantee::ExactlyOnce,
        handle_formats: &[],
        needs: S::NEEDS,
    };
    description::<S::Config>(&about, version)
}

pub fn open<S: DeferredSink>(slot: &'static Slot<S>, setup: &Setup) -> Result<Profile, Error> {
    super::open_once(slot, || deferred::open(setup))
}

pub fn send<S: DeferredSink>(slot: &'static Slot<S>, key: &str, input: &Input, part: &[RecordBatch]) -> Result<(), Error> {
    slot.with_borrow_mut(|sink| sink.as_mut().ok_or_else(|| broken("open was not called"))?.send(key, Part::new(input, part)))
}
