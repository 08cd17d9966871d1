//! Rates the conditions that `health` finds, and says what to do about each.

use std::time::Duration;

use maud::{Markup, html};
use tokio::time::Instant;
use weir_pipeline::progress::{NOTICE_AFTER, PipelineProgress, PipelineState};
use weir_protocol::PipelineId;

use super::text::with_code;
use crate::admin::health::{self, HealthReason, ReasonKind};
use crate::units::time;

/// A pipeline that keeps running after an error is shown as troubled for this long. The time is
/// longer than the pause between two retries.
const RECENT: Duration = Duration::from_secs(60);

/// How urgently something needs attention. The table lists pipelines in the order of these
/// variants.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Severity {
    Failed,
    Troubled,
    Paused,
    Fine,
}

impl Severity {
    pub(super) fn of(kind: ReasonKind) -> Self {
        match kind {
            // A refusal rarely ends by itself, so it is red before the host counts as unhealthy.
            ReasonKind::Refused => Self::Failed,
            ReasonKind::StandingBy => Self::Troubled,
            kind if kind.is_tolerable() => Self::Troubled,
            _ => Self::Failed,
        }
    }

    pub(super) fn class(self) -> &'static str {
        match self {
            Self::Failed => "failed",
            Self::Troubled => "troubled",
            Self::Paused => "paused",
            Self::Fine => "fine",
        }
    }
}

/// The health of one pipeline, as the pages show it.
pub(super) struct Assessment {
    pub(super) severity: Severity,
    /// The pipeline's state in a few words.
    pub(super) state: String,
    /// The pipeline's conditions, the most severe first.
    pub(super) reasons: Vec<HealthReason>,
}

impl Assessment {
    pub(super) fn of(id: &PipelineId, pipeline: &PipelineProgress, now: Instant) -> Self {
        let mut reasons = health::pipeline_reasons(id, pipeline, now);
        reasons.sort_by_key(|reason| Severity::of(reason.reason));
        let has_recent_error = pipeline
            .last_error
            .is_some_and(|(_, when)| now - when < RECENT);
        let severity = match reasons.first() {
            Some(worst) => Severity::of(worst.reason),
            None if pipeline.state == PipelineState::Paused => Severity::Paused,
            None if has_recent_error || pipeline.state == PipelineState::BackingOff => {
                Severity::Troubled
            }
            None => Severity::Fine,
        };
        Self {
            severity,
            state: state(pipeline, now),
            reasons,
        }
    }
}

fn state(pipeline: &PipelineProgress, now: Instant) -> String {
    let refused_since = pipeline.refusals.values().map(|(since, _)| *since).min();
    let silence = pipeline.source_silence(now);
    let stall = pipeline.stalled_for(now);
    if let Some(since) = refused_since.filter(|_| pipeline.state.is_active()) {
        format!("records rejected for {}", time(now - since))
    } else if silence >= NOTICE_AFTER {
        format!("source silent for {}", time(silence))
    } else if stall >= NOTICE_AFTER {
        format!("stalled for {}", time(stall))
    } else if pipeline.state == PipelineState::Idle {
        // A busy pipeline is idle many times a second. `weir status` calls that running too.
        PipelineState::Running.to_string()
    } else {
        pipeline.state.to_string()
    }
}

/// Renders a condition with its message, and the next step for the operator.
pub(super) fn explained(reason: &HealthReason) -> Markup {
    let pipeline = reason.pipeline.as_ref().map_or("", PipelineId::as_str);
    html! {
        div .problem .(Severity::of(reason.reason).class()) {
            b .state { (title(reason.reason)) }
            p .message { (with_code(&reason.message)) }
            p { (with_code(&next_step(reason.reason, pipeline))) }
        }
    }
}

pub(super) fn title(kind: ReasonKind) -> &'static str {
    match kind {
        ReasonKind::LedgerSilent | ReasonKind::LedgerUnreachable => "The ledger is unavailable",
        ReasonKind::StandingBy => "Standing by",
        ReasonKind::StandbyOutdated => "This standby cannot take over",
        ReasonKind::PauseIncomplete => "The pause is not complete",
        ReasonKind::CopyMayDiffer => "A copy may differ from its source",
        ReasonKind::ReloadRefused => "The last reload was refused",
        ReasonKind::PipelineStopped => "The pipeline has stopped",
        ReasonKind::ExpiryNear => "A transaction may soon expire",
        ReasonKind::TimerFailing => "A sink cannot publish its records",
        ReasonKind::SplitBlocked | ReasonKind::SplitStuck => "A split is blocked",
        ReasonKind::Refused | ReasonKind::StillRefused => "A target rejects records",
        ReasonKind::MostlyRefused => "Most records are rejected",
        ReasonKind::SourceSilent | ReasonKind::SourceUnreachable => "The source does not respond",
        ReasonKind::Stalled | ReasonKind::StillStalled => "The pipeline is stalled",
    }
}

/// What the operator should do or run. Backticks mark commands.
fn next_step(kind: ReasonKind, pipeline: &str) -> String {
    match kind {
        ReasonKind::LedgerSilent | ReasonKind::LedgerUnreachable => {
            "Check the ledger's database for an outage or a lock. Weir continues by itself."
                .to_owned()
        }
        ReasonKind::StandingBy => {
            "Run `weir status` to see the pipelines of the active host.".to_owned()
        }
        ReasonKind::StandbyOutdated => {
            "Give this host the configuration and the plugins of the active host.".to_owned()
        }
        ReasonKind::PauseIncomplete => format!(
            "Weir keeps trying. `weir transactions {pipeline}` lists the pending commits and aborts."
        ),
        ReasonKind::CopyMayDiffer => "Weir keeps applying new changes.".to_owned(),
        ReasonKind::ReloadRefused => "Fix the configuration, test it with `weir check --connect`, \
                                      and run `weir reload`."
            .to_owned(),
        ReasonKind::PipelineStopped => {
            "If the error has a question, answer it with `weir resolve`. Otherwise follow the \
             error's advice, and then run `weir reload`."
                .to_owned()
        }
        ReasonKind::MostlyRefused => {
            format!("Fix the cause, and then run `weir replay {pipeline}`.")
        }
        ReasonKind::ExpiryNear | ReasonKind::Refused | ReasonKind::StillRefused => {
            format!("Fix the target. `weir transactions {pipeline}` lists the pending commits.")
        }
        ReasonKind::SplitBlocked | ReasonKind::SplitStuck => {
            "Weir keeps reading the other splits, and continues with this one by itself.".to_owned()
        }
        ReasonKind::TimerFailing
        | ReasonKind::SourceSilent
        | ReasonKind::SourceUnreachable
        | ReasonKind::Stalled
        | ReasonKind::StillStalled => "Run `weir check --connect` to test the source and the \
                                       targets. If they respond, look for a lock on the target's \
                                       table or in the ledger."
            .to_owned(),
    }
}
