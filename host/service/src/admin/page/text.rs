//! Formats the figures and the messages of the status pages.

use std::time::Duration;

use maud::{Markup, html};
use tokio::time::Instant;
use weir_pipeline::progress::{NOTICE_AFTER, PipelineProgress, Progress};
use weir_records::secrets::hide;

use crate::units::{ago, grouped, size, time};

/// Stands for a figure that Weir cannot measure now.
pub(super) const UNKNOWN: &str = "unknown";

pub(super) fn number(number: u64) -> String {
    grouped(number).replace('_', ",")
}

pub(super) fn per_second(rate: f64) -> String {
    if (0.05..10.0).contains(&rate) {
        format!("{rate:.1}")
    } else {
        number(rate.round() as u64)
    }
}

/// A duration that is often shorter than a second.
pub(super) fn short_time(duration: Duration) -> String {
    if duration < Duration::from_secs(10) {
        format!("{} ms", number(duration.as_millis() as u64))
    } else {
        time(duration)
    }
}

/// Shows text between backticks as code.
pub(super) fn with_code(text: &str) -> Markup {
    // Mask passwords first, because one that contains a backtick is not found after the split.
    html! {
        @for (index, part) in hide(text).split('`').enumerate() {
            @if index % 2 == 1 { code { (part) } } @else { (part) }
        }
    }
}

pub(super) fn lag(pipeline: &PipelineProgress) -> String {
    match (pipeline.lag, pipeline.unread_bytes) {
        (Some(records), _) => format!("{} records", number(records)),
        (None, Some(bytes)) => size(bytes),
        (None, None) => UNKNOWN.to_owned(),
    }
}

pub(super) fn last_delivery(pipeline: &PipelineProgress, now: Instant) -> String {
    match pipeline.last_delivery {
        Some(when) => ago(now - when),
        None if pipeline.visible > 0 => "none since the start".to_owned(),
        None => "none yet".to_owned(),
    }
}

/// The number of a pipeline's unresolved dead letters, which only the ledger knows.
pub(super) fn unresolved(host: &Progress, pipeline: &PipelineProgress, now: Instant) -> String {
    if host.ledger.silence(now) >= NOTICE_AFTER {
        return UNKNOWN.to_owned();
    }
    number(pipeline.open_letters.unwrap_or(0))
}
