//! The progress of each pipeline. The driver and the supervisor publish it on a `watch` channel,
//! and the command line shows it.

mod blocked;
mod history;
mod measures;
mod share;
mod sinks;
mod values;
mod window;
mod work;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::Instant;
use weir_protocol::{Code, Label, Lane, PipelineId, SinkId};
use weir_records::source::{PartitionLag, SourceError};

use crate::base::clock;
use crate::base::mutex::Mutex;
use crate::base::schema_history::Doubt;
use crate::base::stop::{Stop, Then};
use crate::status::budget::Prepared;
pub use window::WindowProgress;

pub use crate::base::contact::Contact;
pub use blocked::Blocked;
pub use history::{CompletedCheckpoint, History, PastError};
pub use measures::NOTICE_AFTER;
pub use share::RefusedShare;
pub use sinks::{CountedCommits, PartCounts, SinkProgress, Waiting};
pub use values::HIDDEN;
pub(crate) use work::CONFIRM_EVERY;
pub use work::WorkClock;

/// The progress of all pipelines of a host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Progress {
    /// The host that holds the ledger's lease, while this one waits for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub standing_by: Option<String>,
    /// Each pipeline that runs or ran.
    pub pipelines: BTreeMap<PipelineId, PipelineProgress>,
    /// Whether the ledger responds. It counts as having answered once this host holds the lease,
    /// or knows who does.
    #[serde(skip)]
    pub ledger: Contact,
    /// The outcome of the last reload, or of the start. `None` in a process that takes no reloads.
    #[serde(skip)]
    pub reload: Option<ReloadReport>,
    /// Whether this standby does not take over, because its configuration has been replaced.
    #[serde(skip)]
    pub is_outdated: bool,
    /// The time of day in milliseconds since 1970 UTC, if the code that builds the host keeps it up
    /// to date. It lets `weir status` tell a current host status from an outdated one.
    #[serde(skip)]
    pub wall_time_ms: Option<i64>,
}

impl Progress {
    /// A copy for display, in which the figures that could not be refreshed are unknown.
    #[must_use]
    pub fn as_of(&self, now: Instant) -> Self {
        let mut copy = self.clone();
        for pipeline in copy.pipelines.values_mut() {
            pipeline.forget_outdated(now);
        }
        copy
    }

    /// Why the last reload was refused, until a reload succeeds.
    pub fn refused_reload(&self) -> Option<&str> {
        self.reload.as_ref()?.refusal.as_deref()
    }

    /// Whether the host has reached its ledger, and the ledger still responds. That holds for a
    /// standby too, and does not depend on the pipelines.
    pub fn sees_ledger(&self, now: Instant) -> bool {
        self.ledger.has_answered() && self.ledger.silence(now) < NOTICE_AFTER
    }
}

/// What a host has done with the configuration that it has read last.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ReloadReport {
    /// When the host began to read the files, in milliseconds since 1970 UTC.
    pub read_ms: i64,
    /// Why the host keeps its old configuration.
    pub refusal: Option<String>,
    /// The new pipelines.
    pub added: Vec<PipelineId>,
    /// The pipelines that have started again with other options or plugins.
    pub changed: Vec<PipelineId>,
    /// The pipelines that have ended.
    pub removed: Vec<PipelineId>,
    /// The changed options that take effect only at the host's next start.
    pub needs_restart: Vec<String>,
}

/// The progress of one pipeline.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct PipelineProgress {
    /// The pipeline's current activity.
    pub state: PipelineState,
    /// Records read since this process began, decided or not.
    pub records: u64,
    /// The bytes of the records read since this process began.
    pub bytes: u64,
    /// The number of dead letters since this process began.
    pub dead_letters: u64,
    /// The number of dead letters that wait for an operator, including those of earlier runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub open_letters: Option<u64>,
    /// The share of dead letters among the newest records.
    #[serde(skip)]
    pub refused_share: RefusedShare,
    /// The epoch being filled, or 0 before the first one.
    pub epoch: u64,
    /// The newest decided epoch, or 0 if there is none.
    pub decided: u64,
    /// The number of transactions that are decided and not known to be visible.
    pub unconfirmed: u32,
    /// Records lost under at-most-once since this process began, summed over the sinks.
    pub lost: u64,
    /// The number of ended generations that still have pending aborts.
    pub sweeps: u32,
    /// The age and the remaining lifetime of the oldest unconfirmed transaction.
    #[serde(skip)]
    pub prepared: Option<Prepared>,
    /// The start time of the oldest epoch that has records and is not yet visible.
    #[serde(skip)]
    pub open_since: Option<Instant>,
    /// About how many records the source holds after the decided positions, if it knows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lag: Option<u64>,
    /// About how many bytes of its files the source has not read yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unread_bytes: Option<u64>,
    /// The splits that cannot be read to their end now.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub blocked: Vec<Blocked>,
    /// The reasons why the pipeline's copies may differ from their source.
    #[serde(rename = "may_differ", skip_serializing_if = "Vec::is_empty")]
    pub doubts: Vec<Doubt>,
    /// When `weir compare` has last found each sink's copy equal, in milliseconds since 1970.
    #[serde(rename = "equal_at_ms", skip_serializing_if = "BTreeMap::is_empty")]
    pub equal_at: BTreeMap<SinkId, i64>,
    /// The timestamp of Debezium's newest heartbeat, in milliseconds since 1970.
    #[serde(rename = "heartbeat_at_ms", skip_serializing_if = "Option::is_none")]
    pub heartbeat_at: Option<i64>,
    /// The progress of the pipeline's window, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub window: Option<WindowProgress>,
    /// The late records that the pipeline's window has dropped since this process began, if there
    /// were any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub late_dropped: Option<u64>,
    /// The lines, such as titles and footers, that the source has skipped since this process began,
    /// if there were any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub skipped_lines: Option<u64>,
    /// The records that `route.skip` or a resync has left out since this process began, if there
    /// were any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub left_out: Option<u64>,
    /// Restarts since this process began.
    pub restarts: u32,
    /// The last error, in one line.
    pub note: Option<String>,
    /// The commands that answer the last error's question, or nothing if it has none. `note` has
    /// them too, but it may have to be hidden.
    #[serde(skip)]
    pub instructions: String,
    /// The code of the last error, and when that error last happened.
    #[serde(skip)]
    pub last_error: Option<(Code, Instant)>,
    /// Since when the pipeline has been restarting without making a decision.
    #[serde(skip)]
    pub restarting_since: Option<Instant>,
    /// The sinks whose timer fails: since when, and the newest error.
    #[serde(skip)]
    pub failing_timers: BTreeMap<SinkId, (Instant, String)>,
    /// The newest error of each deferred sink and lane whose parts wait.
    #[serde(skip)]
    pub failing_sends: BTreeMap<(SinkId, Lane), String>,
    /// The sinks whose target refuses decided records: since when, and the newest error.
    #[serde(skip)]
    pub refusals: BTreeMap<SinkId, (Instant, String)>,
    /// The name of the pipeline's source.
    #[serde(skip)]
    pub source: String,
    /// The name of each sink's target.
    #[serde(skip)]
    pub targets: BTreeMap<SinkId, String>,
    /// In a pipeline with `route`, the table of each sink.
    #[serde(skip)]
    pub tables: BTreeMap<SinkId, String>,
    /// The first epoch that the counts of delivered records include, once the ledger has been read.
    #[serde(skip)]
    pub counted_from: Option<u64>,
    /// The counters of each sink.
    pub sinks: BTreeMap<SinkId, SinkProgress>,
    /// The commits that each sink's counter includes.
    #[serde(skip)]
    pub counted_commits: BTreeMap<SinkId, CountedCommits>,
    /// The transactions that wait for their commit, oldest first.
    #[serde(skip)]
    pub waiting: Vec<Waiting>,
    /// The offset and the end of each partition, if the source has partitions.
    #[serde(skip)]
    pub partitions: Vec<PartitionLag>,
    /// Whether the source responds.
    #[serde(skip)]
    pub source_contact: Contact,
    /// When `lag`, `unread_bytes`, `partitions` and `blocked` were last refreshed.
    #[serde(skip)]
    pub source_measured: Option<Instant>,
    /// The configured time after which an epoch ends.
    #[serde(skip)]
    pub checkpoint_interval: Duration,
    /// The newest epoch that every sink has committed, or 0 if there is none.
    #[serde(skip)]
    pub visible: u64,
    /// When a target last confirmed records, if that is known.
    #[serde(skip)]
    pub last_delivery: Option<Instant>,
    /// How long the pipeline has had work without delivering any.
    #[serde(skip)]
    pub work: WorkClock,
    /// The recent checkpoints, errors and dead letters.
    #[serde(skip)]
    pub history: History,
}

impl PipelineProgress {
    pub(crate) fn failed(&mut self, stop: &Stop) {
        self.note_error(stop.code, stop.to_string());
    }

    /// Shows why a pattern of `each` has no pipeline for a topic, or cannot list its topics.
    pub fn show_pattern_problem(&mut self, stop: &Stop) {
        self.state = PipelineState::Stopped;
        if stop.then == Then::Restart {
            self.state = PipelineState::BackingOff;
            self.source_contact.failed(stop);
        }
        self.failed(stop);
    }

    pub(crate) fn timer_failed(&mut self, sink: &SinkId, stop: &Stop) {
        let since = self
            .failing_timers
            .get(sink)
            .map_or_else(clock::now, |(since, _)| *since);
        self.failing_timers
            .insert(sink.clone(), (since, stop.to_string()));
    }

    pub(crate) fn note_error(&mut self, code: Code, note: String) {
        self.history.add_error(code, note.clone());
        self.note = Some(note);
        self.instructions.clear();
        self.last_error = Some((code, clock::now()));
    }

    /// A message if most of the newest records were refused, and their dead letters are still open.
    pub fn mostly_refused(&self, id: &PipelineId) -> Option<String> {
        // Say nothing once an operator has dealt with all dead letters.
        self.open_letters?;
        let percent = self.refused_share.most()?;
        Some(format!(
            "{percent} % of the newest records were rejected; `weir letters {id}` lists the \
             reasons"
        ))
    }

    /// Whether the pipeline is paused, and still has pending commits or aborts.
    pub fn has_incomplete_pause(&self) -> bool {
        self.state == PipelineState::Paused && (self.unconfirmed > 0 || self.sweeps > 0)
    }

    /// The age of the oldest transaction that is open at a target, decided or not. In Kafka it
    /// holds back every reader of committed records.
    pub fn oldest_open(&self, now: Instant) -> Option<Duration> {
        self.open_since
            .map(|since| now.saturating_duration_since(since))
            .max(self.prepared.map(|prepared| prepared.age(now)))
    }
}

/// The current activity of a pipeline.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PipelineState {
    /// The pipeline is opening its source and sinks.
    #[default]
    Starting,
    /// The pipeline is committing the decisions of an earlier run.
    Recovering,
    /// The pipeline is reading and writing.
    Running,
    /// The pipeline is waiting for something to read.
    Idle,
    /// Reading is paused until a target commits.
    Stalled,
    /// The pipeline is waiting before a restart.
    BackingOff,
    /// The pipeline is finishing its epoch, because it was asked to stop.
    Stopping,
    /// An operator has paused the pipeline. It may still have pending commits and aborts.
    Paused,
    /// The pipeline has ended without an error.
    Done,
    /// The pipeline has ended with an error.
    Stopped,
}

impl PipelineState {
    /// Every state of a pipeline.
    pub const ALL: &'static [PipelineState] = &[
        Self::Starting,
        Self::Recovering,
        Self::Running,
        Self::Idle,
        Self::Stalled,
        Self::BackingOff,
        Self::Stopping,
        Self::Paused,
        Self::Done,
        Self::Stopped,
    ];

    /// Whether a pipeline in this state is meant to deliver records. In the other states it cannot
    /// stall, and its source counts as responding.
    pub fn is_active(self) -> bool {
        match self {
            Self::Starting
            | Self::Recovering
            | Self::Running
            | Self::Idle
            | Self::Stalled
            | Self::BackingOff
            | Self::Stopping => true,
            Self::Paused | Self::Done | Self::Stopped => false,
        }
    }

    /// The state's machine-readable name, as it is serialized.
    pub fn name(self) -> &'static str {
        match self {
            Self::Starting => "starting",
            Self::Recovering => "recovering",
            Self::Running => "running",
            Self::Idle => "idle",
            Self::Stalled => "stalled",
            Self::BackingOff => "backing-off",
            Self::Stopping => "stopping",
            Self::Paused => "paused",
            Self::Done => "done",
            Self::Stopped => "stopped",
        }
    }
}

impl fmt::Display for PipelineState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Stalled => "waiting for a target",
            Self::BackingOff => "waiting to restart",
            _ => self.name(),
        })
    }
}

/// Publishes one pipeline's progress. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Publisher {
    all: watch::Sender<Progress>,
    id: PipelineId,
    /// Whether the state stays [`PipelineState::Paused`], whatever a generation publishes.
    is_paused: bool,
    /// Transactions already reported as lost, newest last. A restarted sweep finds them again.
    lost: Arc<Mutex<VecDeque<Label>>>,
    /// Warnings that were already logged.
    logged_warnings: Arc<Mutex<BTreeSet<String>>>,
    letters: Arc<Mutex<UnloggedLetters>>,
}

/// The number of dead letters not logged yet, and the time of the last log line.
#[derive(Debug, Default)]
struct UnloggedLetters {
    letters: u64,
    logged: Option<Instant>,
}

/// The shortest interval between log lines about dead letters.
const LETTERS_LOG_INTERVAL: Duration = Duration::from_secs(60);

/// The number of lost transactions that are remembered, so that none is reported twice. One swept
/// generation has at most one for each sink and lane.
const LOST_REMEMBERED: usize = 4096;

impl Publisher {
    /// Creates the publisher for the pipeline `id`.
    pub fn new(all: watch::Sender<Progress>, id: PipelineId) -> Self {
        Self {
            all,
            id,
            is_paused: false,
            lost: Arc::default(),
            logged_warnings: Arc::default(),
            letters: Arc::default(),
        }
    }

    /// Creates the publisher for a paused pipeline, whose generations only commit and abort.
    pub(crate) fn of_paused(all: watch::Sender<Progress>, id: PipelineId) -> Self {
        Self {
            is_paused: true,
            ..Self::new(all, id)
        }
    }

    pub(crate) fn pipeline(&self) -> &PipelineId {
        &self.id
    }

    /// Counts a transaction's records as lost. Returns false if they were counted before.
    pub(crate) fn lost(&self, label: &Label, records: u64) -> bool {
        let mut logged = self.lost.lock();
        if logged.contains(label) {
            return false;
        }
        if logged.len() >= LOST_REMEMBERED {
            logged.pop_front();
        }
        logged.push_back(label.clone());
        self.update(|progress| progress.lost = progress.lost.saturating_add(records));
        true
    }

    /// Logs warnings with the pipeline's name.
    pub(crate) fn warn(&self, warnings: impl Iterator<Item = String>) {
        for warning in warnings {
            tracing::warn!(pipeline = %self.pipeline(), "{warning}");
        }
    }

    /// Whether this warning has not been logged before. The call remembers it, because successive
    /// generations often find the same warnings.
    pub(crate) fn is_new_warning(&self, text: &str) -> bool {
        self.logged_warnings.lock().insert(text.to_owned())
    }

    /// Counts new dead letters. If a log line is due, returns their number since the last one.
    pub(crate) fn letters(&self, more: u64) -> Option<u64> {
        let mut unlogged = self.letters.lock();
        unlogged.letters += more;
        let now = clock::now();
        if unlogged.letters == 0
            || unlogged
                .logged
                .is_some_and(|logged| now.duration_since(logged) < LETTERS_LOG_INTERVAL)
        {
            return None;
        }
        unlogged.logged = Some(now);
        Some(std::mem::take(&mut unlogged.letters))
    }

    /// Records that a request to the source as a whole has failed, and returns the error as a stop.
    pub(crate) fn source_failed(&self, error: SourceError) -> Stop {
        let stop = Stop::from_discovery(error);
        self.update(|progress| progress.source_contact.failed(&stop));
        stop
    }

    /// Changes the progress and notifies its receivers.
    pub fn update(&self, change: impl FnOnce(&mut PipelineProgress)) {
        self.all.send_modify(|all| {
            let progress = all.pipelines.entry(self.id.clone()).or_default();
            change(progress);
            if self.is_paused {
                progress.state = PipelineState::Paused;
            }
        });
    }

    /// The newest decided epoch, or 0 if there is none.
    pub fn decided(&self) -> u64 {
        self.see(|progress| progress.decided)
    }

    /// The number of records that the pipeline has read in this process.
    pub(crate) fn records(&self) -> u64 {
        self.see(|progress| progress.records)
    }

    /// Reads from the pipeline's progress. Returns the default if nothing is published yet.
    fn see<T: Default>(&self, see: impl FnOnce(&PipelineProgress) -> T) -> T {
        self.all
            .borrow()
            .pipelines
            .get(&self.id)
            .map_or_default(see)
    }
}
