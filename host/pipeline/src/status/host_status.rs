//! The status of each pipeline, which a running host writes to the ledger for `weir status`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::Instant;
use weir_ledger::{Holder, Ledger};
use weir_protocol::PipelineId;

use crate::base::clock;
use crate::status::progress::{
    Blocked, NOTICE_AFTER, PipelineProgress, PipelineState, Progress, ReloadReport, WindowProgress,
};

/// The shortest time between two writes of the host status.
const WRITE_INTERVAL: Duration = Duration::from_millis(200);
/// A host with many pipelines looks for changes less often, because each look visits all of them.
const PAUSE_PER_PIPELINE: Duration = Duration::from_millis(5);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);
/// The shortest time between two writes of the host status if only figures have changed, and no
/// state.
const FIGURES_WRITE_INTERVAL: Duration = Duration::from_secs(5);
/// The pause before a failed write of the host status is retried.
const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// The step of the time in a host status, in milliseconds. A running host writes its status at
/// least this often.
const TIME_STEP_MS: i64 = 5_000;
/// The age in milliseconds from which a host status is outdated. It leaves room for a slow write,
/// and for a small difference between the clocks of two machines.
const OUTDATED_AFTER_MS: i64 = 30_000;

/// The status of a host's pipelines.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostStatus {
    /// The outcome of the last reload. Its key is no valid name of a pipeline.
    #[serde(rename = "@reload", default, skip_serializing_if = "Option::is_none")]
    pub reload: Option<ReloadReport>,
    #[serde(flatten)]
    pipelines: BTreeMap<PipelineId, PipelineStatus>,
}

/// The status of one pipeline.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PipelineStatus {
    /// The pipeline's state. Short-lived states count as running.
    pub state: PipelineState,
    /// Why the pipeline does not run, why a part waits, or why a sink's timer fails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// About how many records the source holds after the decided positions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag: Option<u64>,
    /// The splits that cannot be read to their end now.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub blocked: Vec<Blocked>,
    /// The age of the oldest open transaction, in seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oldest_open_s: Option<u64>,
    /// The progress of the pipeline's window, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub window: Option<WindowProgress>,
    /// How long the next delivery is overdue, in seconds. A short delay is left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stalled_s: Option<u64>,
    /// How long the source has not responded, in seconds. A short silence is left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_silent_s: Option<u64>,
    /// Whether the pipeline has an older configuration, because the host refused its last reload.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub reload_refused: bool,
    /// About when the host wrote this status, in milliseconds since 1970 UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    written_ms: Option<i64>,
}

impl HostStatus {
    fn of(host: &Progress, now: Instant) -> Self {
        let status = |id, pipeline| PipelineStatus::of(host, id, pipeline, now);
        let pipelines = host.pipelines.iter();
        Self {
            reload: host.reload.clone(),
            pipelines: pipelines
                .map(|(id, pipeline)| (id.clone(), status(id, pipeline)))
                .collect(),
        }
    }

    fn states(&self) -> impl Iterator<Item = (&PipelineId, PipelineState, &Option<String>, usize)> {
        self.iter()
            .map(|(id, written)| (id, written.state, &written.note, written.blocked.len()))
    }

    /// The age of this status, if it is too old to describe the present. Its host has then crashed,
    /// is frozen, or cannot write to the ledger. `now_ms` counts from 1970 UTC.
    pub fn outdated_for(&self, now_ms: i64) -> Option<Duration> {
        let written_ms = self
            .pipelines
            .values()
            .find_map(|status| status.written_ms)?;
        let age_ms = now_ms.saturating_sub(written_ms);
        (age_ms >= OUTDATED_AFTER_MS).then(|| Duration::from_millis(age_ms.unsigned_abs()))
    }

    /// Parses a stored status. An unreadable one, such as another version's, counts as empty.
    pub fn read(bytes: &[u8]) -> Self {
        serde_json::from_slice(bytes).unwrap_or_default()
    }

    /// The status of one pipeline.
    pub fn get(&self, pipeline: &PipelineId) -> Option<&PipelineStatus> {
        self.pipelines.get(pipeline)
    }

    /// The status of every pipeline.
    pub fn iter(&self) -> impl Iterator<Item = (&PipelineId, &PipelineStatus)> {
        self.pipelines.iter()
    }
}

impl PipelineStatus {
    /// The state in words. An overdue delivery can have other causes than a target.
    pub fn shown_state(&self) -> String {
        if self.state == PipelineState::Stalled && self.stalled_s.is_some() {
            return self.state.name().to_owned();
        }
        self.state.to_string()
    }

    /// Derives a pipeline's status from its progress. Short-lived states count as running, because
    /// a busy pipeline is idle many times a second.
    fn of(host: &Progress, id: &PipelineId, progress: &PipelineProgress, now: Instant) -> Self {
        use PipelineState::{
            BackingOff, Done, Idle, Paused, Recovering, Running, Stalled, Starting, Stopped,
            Stopping,
        };
        let of_part = progress.failing_sends.values().next().cloned();
        let of_timer = || {
            progress
                .failing_timers
                .values()
                .next()
                .map(|(_, error)| error.clone())
        };
        // Leave the percentage out of the note, because it would change the status with each epoch.
        let refuses_most = || {
            progress
                .mostly_refused(id)
                .map(|_| "most of the newest records were rejected".to_owned())
        };
        let noticed = |time: Duration| (time >= NOTICE_AFTER).then_some(time.as_secs());
        let stalled_s = noticed(progress.stalled_for(now));
        let (state, note) = match progress.state {
            Starting | Recovering | Running | Idle if stalled_s.is_some() => {
                (Stalled, progress.error_of_stall(now).map(str::to_owned))
            }
            Starting | Recovering | Running | Idle => {
                (Running, of_part.or_else(of_timer).or_else(refuses_most))
            }
            Stopping => (Stopping, of_part),
            Paused if progress.has_incomplete_pause() => (Paused, progress.note.clone()),
            state @ (Paused | Done) => (state, None),
            state @ (Stalled | BackingOff | Stopped) => (state, progress.note.clone()),
        };
        Self {
            state,
            note,
            lag: progress.lag.filter(|_| progress.knows_backlog(now)),
            blocked: progress.blocked.clone(),
            window: progress.window.clone(),
            oldest_open_s: progress.oldest_open(now).map(|age| age.as_secs()),
            stalled_s,
            source_silent_s: noticed(progress.source_silence(now)),
            reload_refused: host.refused_reload().is_some(),
            written_ms: host.wall_time_ms.map(|time| time - time % TIME_STEP_MS),
        }
    }
}

/// Writes status changes for as long as the host runs.
pub async fn keep_writing(
    ledger: Arc<dyn Ledger>,
    holder: Holder,
    mut progress: watch::Receiver<Progress>,
) {
    let mut written = HostStatus::default();
    let mut figures_due = clock::now();
    loop {
        let now = HostStatus::of(&progress.borrow_and_update(), clock::now());
        let has_news = now != written;
        let has_new_state = !now.states().eq(written.states()) || now.reload != written.reload;
        if has_new_state || (has_news && clock::now() >= figures_due) {
            // Names and texts cannot fail to serialize.
            let bytes = serde_json::to_vec(&now).unwrap_or_default();
            if let Err(error) = ledger.write_status(&holder, &bytes).await {
                tracing::debug!(%error, "cannot write the status of the pipelines to the ledger");
                clock::sleep(RETRY_PAUSE).await;
                continue;
            }
            written = now;
            figures_due = clock::now() + FIGURES_WRITE_INTERVAL;
        }
        // The progress of 200 pipelines changes a thousand times a second.
        let pause = PAUSE_PER_PIPELINE * written.pipelines.len() as u32;
        clock::sleep(pause.clamp(WRITE_INTERVAL, LONGEST_PAUSE)).await;
        // The order of the branches does not matter, because both lead to the same check.
        tokio::select! {
            biased;
            changed = progress.changed() => if changed.is_err() { return },
            () = tokio::time::sleep_until(figures_due), if has_news => {}
        }
    }
}
