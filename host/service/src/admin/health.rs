//! Decides whether a host needs an operator's attention.

use std::time::Duration;

use serde::Serialize;
use tokio::time::Instant;
use weir_pipeline::progress::{Blocked, PipelineState, Progress};
use weir_protocol::PipelineId;

/// Why a host is not healthy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Reason {
    /// The category, for alert rules.
    pub reason: Kind,
    /// The affected pipeline, or `None` for the whole host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pipeline: Option<PipelineId>,
    /// A description for operators.
    pub message: String,
}

/// Kinds of reasons. Waiting for a restart counts only once data is at risk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// A pipeline stopped with an error that an operator must fix.
    PipelineStopped,
    /// A target may soon forget a transaction that is decided: no more than a quarter of its
    /// lifetime is left.
    ExpiryNear,
    /// A sink's timer keeps failing, so committed records may stay hidden.
    TimerFailing,
    /// A split has been blocked for so long that it is unlikely to go on by itself.
    SplitStuck,
    /// A target has refused decided records for long.
    StillRefused,
    /// Most of the newest records have become dead letters, or were set aside.
    MostlyRefused,
    /// A target has refused decided records for a short time, as while a password is rotated. The
    /// host counts as healthy.
    Refused,
    /// This host runs nothing: another one holds the ledger's lease.
    StandingBy,
    /// A pipeline has been waiting for a target. No data is at risk yet, so the host counts as
    /// healthy.
    Stalled,
    /// A split's records wait for a broker or a producer. That often passes, so the host counts as
    /// healthy.
    SplitBlocked,
}

impl Kind {
    /// Whether the host can continue without an operator.
    pub fn is_passing(self) -> bool {
        matches!(self, Self::Refused | Self::Stalled | Self::SplitBlocked)
    }
}

/// How long a decided transaction waits, or a pipeline restarts, before it counts as stalled.
const STALLED_AFTER: Duration = Duration::from_secs(10);
/// How long a timer may fail before the host counts as unhealthy.
const TIMER_FAILING_AFTER: Duration = Duration::from_secs(10);
/// How long a split may be blocked, or a target refuse, before the host counts as unhealthy.
const STUCK_AFTER: Duration = Duration::from_secs(300);

/// Whether the host can continue without an operator.
pub fn is_healthy(reasons: &[Reason]) -> bool {
    reasons.iter().all(|reason| reason.reason.is_passing())
}

/// All current reasons.
pub fn reasons(progress: &Progress, now: Instant) -> Vec<Reason> {
    let mut reasons = Vec::new();
    if let Some(holder) = &progress.standing_by {
        let message = format!("this host stands by: {holder} holds the ledger's lease");
        reasons.push(Reason {
            reason: Kind::StandingBy,
            pipeline: None,
            message,
        });
    }
    for (id, pipeline) in &progress.pipelines {
        let about = |reason, message| Reason {
            reason,
            pipeline: Some(id.clone()),
            message,
        };
        if pipeline.state == PipelineState::Stopped {
            let note = pipeline.note.clone().unwrap_or_default();
            reasons.push(about(Kind::PipelineStopped, note));
        }
        if let Some(prepared) = pipeline
            .prepared
            .filter(|prepared| prepared.near_expiry(now))
        {
            let seconds = |time: std::time::Duration| time.as_secs();
            let left = prepared.left(now).map(seconds).unwrap_or_default();
            let age = seconds(prepared.age(now));
            let message = format!(
                "a transaction that was decided {age} s ago is not visible, and its target may \
                 forget it in {left} s"
            );
            reasons.push(about(Kind::ExpiryNear, message));
        }
        reasons.extend(
            pipeline
                .mostly_refused(id)
                .map(|message| about(Kind::MostlyRefused, message)),
        );
        for (since, error) in pipeline.refusals.values() {
            let lasts = now.saturating_duration_since(*since) >= STUCK_AFTER;
            reasons.push(about(
                if lasts {
                    Kind::StillRefused
                } else {
                    Kind::Refused
                },
                error.clone(),
            ));
        }
        for (since, error) in pipeline.failing_timers.values() {
            if now.saturating_duration_since(*since) >= TIMER_FAILING_AFTER {
                reasons.push(about(Kind::TimerFailing, error.clone()));
            }
        }
        let mut blocked: Vec<_> = pipeline.blocked.iter().collect();
        blocked.sort_by_key(|blocked| blocked.since);
        for Blocked {
            message,
            since,
            cause,
            ..
        } in blocked
        {
            // A pipeline that has ended no longer looks at its source. A table may stay empty for
            // ever.
            let is_stuck = *cause != weir_records::source::BlockCause::NoTopic
                && pipeline.state != PipelineState::Done
                && now.saturating_duration_since(*since) >= STUCK_AFTER;
            reasons.push(about(
                if is_stuck {
                    Kind::SplitStuck
                } else {
                    Kind::SplitBlocked
                },
                message.clone(),
            ));
        }
        let has_stalled = match pipeline.state {
            PipelineState::Stalled => pipeline
                .prepared
                .is_some_and(|prepared| prepared.age(now) >= STALLED_AFTER),
            PipelineState::BackingOff => pipeline
                .restarting_since
                .is_some_and(|since| now.saturating_duration_since(since) >= STALLED_AFTER),
            _ => false,
        };
        if has_stalled {
            let note = pipeline.note.clone().unwrap_or_else(|| {
                "a target has not committed a decided transaction yet".to_owned()
            });
            reasons.push(about(Kind::Stalled, note));
        }
    }
    reasons
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use weir_pipeline::progress::PipelineProgress;

    use super::*;

    #[test]
    fn a_pipeline_that_keeps_restarting_says_why() {
        let since = crate::clock::now();
        let kinds = |state, seconds| {
            let pipeline = PipelineProgress {
                state,
                restarting_since: Some(since),
                note: Some("down".into()),
                ..Default::default()
            };
            let progress = Progress {
                pipelines: [("p".parse().unwrap(), pipeline)].into(),
                ..Default::default()
            };
            Vec::from_iter(
                reasons(&progress, since + Duration::from_secs(seconds))
                    .into_iter()
                    .map(|one| (one.reason, one.message)),
            )
        };
        assert_eq!(
            kinds(PipelineState::BackingOff, 10),
            [(Kind::Stalled, "down".to_owned())]
        );
        assert_eq!(
            [
                kinds(PipelineState::BackingOff, 9),
                kinds(PipelineState::Idle, 10)
            ],
            [[], []]
        );
    }
}
