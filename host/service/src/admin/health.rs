//! Decides whether a host needs an operator's attention.

use std::time::Duration;

use serde::Serialize;
use tokio::time::Instant;
use weir_pipeline::progress::{Blocked, NOTICE_AFTER, PipelineProgress, PipelineState, Progress};
use weir_protocol::PipelineId;
use weir_records::source::BlockCause;

use crate::units::{counted, time};

/// A condition that `/health` reports. Tolerable conditions leave the host healthy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct HealthReason {
    /// The category, for alert rules.
    pub(super) reason: ReasonKind,
    /// The affected pipeline, or `None` for the whole host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) pipeline: Option<PipelineId>,
    /// A description for operators.
    pub(super) message: String,
}

/// The categories of conditions that `/health` reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum ReasonKind {
    /// The ledger has not responded for `LEDGER_DOWN_AFTER`, or never has.
    LedgerUnreachable,
    /// A pipeline stopped with an error that an operator must fix.
    PipelineStopped,
    /// A target may soon forget a transaction that is decided: no more than a quarter of its
    /// lifetime is left.
    ExpiryNear,
    /// A sink's timer keeps failing, so committed records may stay hidden.
    TimerFailing,
    /// A split has been blocked for at least `STUCK_AFTER`, so it is unlikely to continue by
    /// itself.
    SplitStuck,
    /// A target has refused decided records for at least `STUCK_AFTER`.
    StillRefused,
    /// A source has not responded for at least `STUCK_AFTER`.
    SourceUnreachable,
    /// A pipeline's next delivery has been overdue for at least `STUCK_AFTER`.
    StillStalled,
    /// Most of the newest records have become dead letters.
    MostlyRefused,
    /// A target has refused decided records for a short time, as while a password is rotated. The
    /// host counts as healthy.
    Refused,
    /// This standby does not take over, because its configuration has been replaced.
    StandbyOutdated,
    /// This host runs nothing: another one holds the ledger's lease.
    StandingBy,
    /// The ledger has not responded for a short time, as in a failover. The host counts as healthy.
    LedgerSilent,
    /// A source has not responded for a short time. The host counts as healthy.
    SourceSilent,
    /// The last reload was refused. The host counts as healthy, because its pipelines keep running
    /// with the old configuration.
    ReloadRefused,
    /// A pipeline's next delivery has been overdue for a short time. The host counts as healthy.
    Stalled,
    /// A split's records wait for a broker or a producer. That is often temporary, so the host
    /// counts as healthy.
    SplitBlocked,
    /// A paused pipeline has pending commits or aborts. The host counts as healthy until one of
    /// them is near its expiry.
    PauseIncomplete,
    /// A copy of a database table may differ from its source. The host counts as healthy, because
    /// a restart would not help.
    CopyMayDiffer,
}

impl ReasonKind {
    /// Whether the host counts as healthy in spite of a condition of this kind.
    pub(super) fn is_tolerable(self) -> bool {
        matches!(
            self,
            Self::Refused
                | Self::LedgerSilent
                | Self::SourceSilent
                | Self::ReloadRefused
                | Self::Stalled
                | Self::SplitBlocked
                | Self::PauseIncomplete
                | Self::CopyMayDiffer
        )
    }
}

/// How long the ledger may be silent before the host counts as unhealthy.
const LEDGER_DOWN_AFTER: Duration = Duration::from_secs(60);
/// How long a timer may fail before the host counts as unhealthy.
const TIMER_FAILING_AFTER: Duration = Duration::from_secs(10);
/// How long a stall, a silent source, a blocked split or a refusal may last before the host counts
/// as unhealthy.
const STUCK_AFTER: Duration = Duration::from_secs(300);

/// Whether the host can continue without an operator.
pub(super) fn is_healthy(reasons: &[HealthReason]) -> bool {
    reasons.iter().all(|reason| reason.reason.is_tolerable())
}

/// Lists the current conditions of the host and of all its pipelines.
pub(super) fn reasons(progress: &Progress, now: Instant) -> Vec<HealthReason> {
    let mut reasons = host_reasons(progress, now);
    for (id, pipeline) in &progress.pipelines {
        reasons.extend(pipeline_reasons(id, pipeline, now));
    }
    reasons
}

/// Lists the conditions that concern the whole host.
pub(super) fn host_reasons(progress: &Progress, now: Instant) -> Vec<HealthReason> {
    let mut reasons = Vec::new();
    let mut add = |reason, message| {
        reasons.push(HealthReason {
            reason,
            pipeline: None,
            message,
        });
    };
    let silence = progress.ledger.silence(now);
    if silence >= NOTICE_AFTER {
        let kind = if silence >= LEDGER_DOWN_AFTER || !progress.ledger.has_answered() {
            ReasonKind::LedgerUnreachable
        } else {
            ReasonKind::LedgerSilent
        };
        let what = format!(
            "the ledger has been unavailable for {}, so no checkpoint can complete",
            time(silence)
        );
        add(kind, with_cause(what, progress.ledger.error()));
    }
    if progress.is_outdated {
        let message = "this standby does not take over, because the active host has replaced its \
                       configuration";
        add(ReasonKind::StandbyOutdated, message.to_owned());
    }
    if let Some(holder) = &progress.standing_by {
        let message = format!("this host stands by: {holder} holds the ledger's lease");
        add(ReasonKind::StandingBy, message);
    }
    if let Some(reason) = progress.refused_reload() {
        let message = format!(
            "the last reload was refused, so the host keeps the old configuration: {reason}"
        );
        add(ReasonKind::ReloadRefused, message);
    }
    reasons
}

/// Lists the conditions of one pipeline. Those that make the host unhealthy come first.
pub(super) fn pipeline_reasons(
    id: &PipelineId,
    pipeline: &PipelineProgress,
    now: Instant,
) -> Vec<HealthReason> {
    let mut reasons = Vec::new();
    let mut add = |reason, message| {
        reasons.push(HealthReason {
            reason,
            pipeline: Some(id.clone()),
            message,
        });
    };
    if pipeline.state == PipelineState::Stopped {
        add(
            ReasonKind::PipelineStopped,
            pipeline.note.clone().unwrap_or_default(),
        );
    }
    if pipeline.has_incomplete_pause() {
        let what = match pipeline.unconfirmed {
            0 => "the pipeline is paused, but has pending aborts".to_owned(),
            commits => format!(
                "the pipeline is paused, but has {}",
                counted(commits.into(), "pending commit")
            ),
        };
        add(
            ReasonKind::PauseIncomplete,
            with_cause(what, pipeline.note.as_deref()),
        );
    }
    for doubt in &pipeline.doubts {
        add(
            ReasonKind::CopyMayDiffer,
            format!("{doubt}. {}", doubt.advice(id)),
        );
    }
    if let Some(prepared) = pipeline.prepared
        && prepared.near_expiry(now)
    {
        let left = prepared.left(now).unwrap_or_default().as_secs();
        let age = prepared.age(now).as_secs();
        let message = format!(
            "a transaction whose checkpoint completed {age} s ago is still not committed, and its \
             target may forget it in {left} s"
        );
        add(ReasonKind::ExpiryNear, message);
    }
    if let Some(message) = pipeline.mostly_refused(id)
        && pipeline.state != PipelineState::Paused
    {
        add(ReasonKind::MostlyRefused, message);
    }
    for (since, error) in pipeline.refusals.values() {
        let kind = if now.saturating_duration_since(*since) >= STUCK_AFTER {
            ReasonKind::StillRefused
        } else {
            ReasonKind::Refused
        };
        add(kind, error.clone());
    }
    for (since, error) in pipeline.failing_timers.values() {
        if now.saturating_duration_since(*since) >= TIMER_FAILING_AFTER {
            add(ReasonKind::TimerFailing, error.clone());
        }
    }
    let mut blocked_splits: Vec<_> = pipeline.blocked.iter().collect();
    blocked_splits.sort_by_key(|blocked| blocked.since);
    for blocked in blocked_splits {
        let kind = if is_stuck(blocked, pipeline, now) {
            ReasonKind::SplitStuck
        } else {
            ReasonKind::SplitBlocked
        };
        add(kind, blocked.message.clone());
    }
    for (kind, message) in silent_source(pipeline, now)
        .into_iter()
        .chain(stall(pipeline, now))
    {
        add(kind, message);
    }
    reasons.sort_by_key(|reason| reason.reason.is_tolerable());
    reasons
}

fn silent_source(pipeline: &PipelineProgress, now: Instant) -> Option<(ReasonKind, String)> {
    let silence = pipeline.source_silence(now);
    let kind = if silence >= STUCK_AFTER {
        ReasonKind::SourceUnreachable
    } else if silence >= NOTICE_AFTER {
        ReasonKind::SourceSilent
    } else {
        return None;
    };
    let what = format!(
        "the source, or a part of it, has not responded for {}",
        time(silence)
    );
    Some((kind, with_cause(what, pipeline.source_contact.error())))
}

fn stall(pipeline: &PipelineProgress, now: Instant) -> Option<(ReasonKind, String)> {
    let stall = pipeline.stalled_for(now);
    let kind = if stall >= STUCK_AFTER {
        ReasonKind::StillStalled
    } else if stall >= NOTICE_AFTER || keeps_failing(pipeline, now) {
        ReasonKind::Stalled
    } else {
        return None;
    };
    let what = format!(
        "the pipeline has delivered nothing for {}",
        time(pipeline.undelivered_for(now))
    );
    Some((kind, with_cause(what, pipeline.error_of_stall(now))))
}

fn with_cause(what: String, cause: Option<&str>) -> String {
    match cause {
        Some(cause) => format!("{what}: {cause}"),
        None => what,
    }
}

/// Whether a blocked split needs an operator. A missing topic does not count, because its table may
/// stay empty forever. Neither does a split of a finished pipeline, which no longer polls its
/// source.
fn is_stuck(blocked: &Blocked, pipeline: &PipelineProgress, now: Instant) -> bool {
    blocked.cause != BlockCause::NoTopic
        && pipeline.state != PipelineState::Done
        && now.saturating_duration_since(blocked.since) >= STUCK_AFTER
}

/// Whether a pipeline has been waiting for a commit, or restarting, for at least `NOTICE_AFTER`.
/// With a long checkpoint interval, that shows an outage before a delivery is overdue.
fn keeps_failing(pipeline: &PipelineProgress, now: Instant) -> bool {
    match pipeline.state {
        PipelineState::Stalled => pipeline
            .prepared
            .is_some_and(|prepared| prepared.age(now) >= NOTICE_AFTER),
        PipelineState::BackingOff => pipeline
            .restarting_since
            .is_some_and(|since| now.saturating_duration_since(since) >= NOTICE_AFTER),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    /// Asserts the reasons, and whether the host is healthy, some seconds from now.
    #[track_caller]
    fn assert_after(progress: &Progress, seconds: u64, kinds: &[ReasonKind], healthy: bool) {
        let reasons = reasons(progress, crate::clock::now() + Duration::from_secs(seconds));
        let found: Vec<_> = reasons.iter().map(|reason| reason.reason).collect();
        assert_eq!((found.as_slice(), is_healthy(&reasons)), (kinds, healthy));
    }

    fn host_with(change: impl FnOnce(&mut PipelineProgress)) -> Progress {
        let mut pipeline = PipelineProgress::default();
        change(&mut pipeline);
        Progress {
            pipelines: [("p".parse().unwrap(), pipeline)].into(),
            ..Progress::default()
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_pipeline_that_keeps_restarting_says_why_before_its_interval_is_over() {
        let now = crate::clock::now();
        let progress = host_with(|pipeline| {
            pipeline.start(Duration::from_secs(3600));
            pipeline.state = PipelineState::BackingOff;
            pipeline.restarting_since = Some(now);
            pipeline.note = Some("down".into());
            pipeline.last_error = Some((weir_pipeline::codes::INTERNAL, now));
        });
        assert_after(&progress, 9, &[], true);
        assert_after(&progress, 10, &[ReasonKind::Stalled], true);
        assert_eq!(
            reasons(&progress, now + NOTICE_AFTER)[0].message,
            "the pipeline has delivered nothing for 10s: down"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_stall_without_any_error_makes_the_host_unhealthy_after_five_minutes() {
        let progress = host_with(|pipeline| pipeline.start(Duration::from_secs(5)));
        assert_after(&progress, 14, &[], true);
        assert_after(&progress, 15, &[ReasonKind::Stalled], true);
        assert_after(&progress, 305, &[ReasonKind::StillStalled], false);
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_source_makes_the_host_unhealthy_after_five_minutes() {
        let progress = host_with(|pipeline| pipeline.source_contact.asked());
        assert_after(&progress, 9, &[], true);
        assert_after(&progress, 10, &[ReasonKind::SourceSilent], true);
        assert_after(&progress, 300, &[ReasonKind::SourceUnreachable], false);
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_ledger_is_tolerated_for_a_minute_if_it_has_ever_responded() {
        let mut progress = Progress::default();
        progress.ledger.asked();
        assert_after(&progress, 10, &[ReasonKind::LedgerUnreachable], false);
        progress.ledger.answered();
        assert_after(&progress, 3600, &[], true);
        progress.ledger.asked();
        assert_after(&progress, 59, &[ReasonKind::LedgerSilent], true);
        assert_after(&progress, 60, &[ReasonKind::LedgerUnreachable], false);
    }
}
