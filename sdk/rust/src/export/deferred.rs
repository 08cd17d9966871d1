//! The exports of a deferred sink.

use std::cell::RefCell;
use std::time::Duration;

use super::{Description, convert, description, wit};
use crate::deferred::{self, DeferredSink, Part};
use crate::error::broken;
use crate::{About, Guarantee};

#[allow(
    unsafe_code,
    missing_docs,
    unreachable_pub,
    clippy::all,
    reason = "generated"
)]
pub mod bindings {
    // The generated macros are named after their world, and the sink's world is also called
    // `plugin`.
    wit_bindgen::generate!({
        path: "../../wit/deferred/since-v0.2.0",
        inline: "package weir:sdk; world deferred { include weir:deferred/plugin@0.2.0; }",
        with: { "weir:sink/types@0.3.0": crate::export::sink::weir::sink::types, "weir:deferred/sender@0.2.0": generate },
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

pub fn open<S: DeferredSink>(
    slot: &'static Slot<S>,
    setup: wit::Setup,
) -> Result<wit::Profile, wit::Error> {
    super::open_once(slot, setup, deferred::open, S::wishes).map_err(convert::error)
}

pub fn send<S: DeferredSink>(
    slot: &'static Slot<S>,
    key: &str,
    input: wit::Input,
    batches: Vec<wit::RecordBatch>,
    sent_before_s: Option<u32>,
) -> Result<(), wit::Error> {
    let batches: Vec<_> = batches.into_iter().map(convert::batch).collect();
    let input = convert::input(input);
    let mut part = Part::new(&input, &batches);
    part.sent_before = sent_before_s.map(|seconds| Duration::from_secs(seconds.into()));
    slot.with_borrow_mut(|sink| {
        sink.as_mut()
            .ok_or_else(|| broken("open was not called"))?
            .send(key, part)
    })
    .map_err(convert::error)
}
