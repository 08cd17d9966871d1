//! A sink whose description changes on every call.

use std::sync::atomic::{AtomicU32, Ordering};

faithless_sink::export_sink!(super::describe);

static ASKED: AtomicU32 = AtomicU32::new(0);

fn describe() -> contract::types::Description {
    let mut description = faithless_sink::description("describe-changes");
    description.summary = format!("Was asked {} times.", ASKED.fetch_add(1, Ordering::Relaxed));
    description
}
