//! The pipeline settings that are independent of source and sinks. They are already validated.

use std::time::Duration;

use weir_protocol::window::OUTPUT_LANES;
use weir_protocol::{Delivery, Hash, PipelineId};
use weir_records::source::SplitOrder;
use weir_steps::Steps;
use weir_steps::route::Route;

use crate::base::letter_limits::Limits;

/// The name reserved for the dead-letter sink.
pub const DEAD_LETTER_SINK: &str = "dead_letter";
/// The longest pause between tries of one commit or abort.
pub(crate) const LONGEST_COMMIT_PAUSE: Duration = Duration::from_secs(30);

/// The settings of one pipeline.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The number of lanes, which read and write in parallel. At least 1.
    pub lanes: u32,
    /// What happens to records between the source and the sinks.
    pub steps: Steps,
    /// Present if each record goes only to the sinks of the table that it names.
    pub route: Option<Route>,
    /// A field that Weir removes from the records before the sinks get them.
    pub omitted_field: Option<String>,
    /// When an epoch ends.
    pub checkpoint: CheckpointConfig,
    /// The delivery guarantee. Every sink supports it.
    pub delivery: Delivery,
    /// The restart policy.
    pub restart: RestartConfig,
    /// The limits on dead letters. Without them, the pipeline has no dead-letter sink, and stops at
    /// a record that cannot be decoded or that a sink can never take.
    pub dead_letters: Option<Limits>,
    /// The old and the new name of each renamed target.
    pub same_target: Vec<(String, String)>,
    /// The configuration file that defines the pipeline. The ledger stores it, so that a later
    /// start notices if the pipeline was removed from that file.
    pub file: String,
    /// A hash of the pipeline as that file has it, and of its plugin files. It covers neither
    /// passwords nor the values of variables, so it is the same on all hosts that share the file.
    pub definition: Hash,
    /// For a pipeline that `each` has made from a pattern of topics, the name of the configured one.
    pub template: Option<PipelineId>,
    /// Whether the record ids that idempotent sinks see include the pipeline's name.
    pub record_ids: RecordIds,
    /// Whether the pipeline stops at a migration that may have changed the rows of its copies.
    pub stops_at_migrations: bool,
    /// Whether the pipeline only settles its transactions and reads nothing, as for `weir reset`.
    pub settles_only: bool,
}

/// Whether the id of a record includes the name of its pipeline.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RecordIds {
    /// Ids include the pipeline's name if the pipeline had steps at its first start, unless that
    /// start was under Weir 0.4.0.
    #[default]
    Auto,
    /// Ids consist only of the source's split and the record's number.
    Source,
    /// Ids always include the pipeline's name.
    Pipeline,
}

impl Settings {
    /// The number of lanes that sinks see: the configured lanes, plus those that write a window's
    /// output.
    pub fn all_lanes(&self) -> u32 {
        self.lanes
            + if self.steps.window.is_some() {
                OUTPUT_LANES
            } else {
                0
            }
    }

    /// Whether the pipeline reads its source. `weir close` does not, because it only writes out the
    /// open windows.
    pub(crate) fn reads_source(&self) -> bool {
        self.steps
            .window
            .as_ref()
            .is_none_or(|window| !window.close_only)
    }

    /// Whether sinks get records in the order in which a lane reads them. With a window they do
    /// not, because it aggregates the records.
    pub(crate) fn passes_records_on(&self) -> bool {
        self.steps.window.is_none()
    }

    /// Whether a lane's records must reach the sinks in the order of their splits.
    pub(crate) fn keeps_order(&self, order: SplitOrder) -> bool {
        order != SplitOrder::Interleaved && self.passes_records_on()
    }

    /// Whether the host needs to know where each record of a batch ends.
    pub(crate) fn needs_record_ends(&self) -> bool {
        self.steps.window.is_some() || self.route.is_some()
    }
}

/// The limits of an epoch. The epoch ends when it reaches the first of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CheckpointConfig {
    /// An epoch ends after this time, which is longer than zero.
    pub interval: Duration,
    /// An epoch ends after this many records, counted over all lanes. At least 1.
    pub records: Option<u64>,
    /// An epoch ends after this many bytes of records, counted over all lanes. At least 1.
    pub bytes: Option<u64>,
}

/// The restart policy for transient failures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RestartConfig {
    /// The wait before the first restart; it doubles with every failure in a row. More than zero.
    pub backoff: Duration,
    /// The longest wait before a restart. It is at least `backoff`.
    pub max_backoff: Duration,
    /// The most restarts in a row without a decision between them. `None` means no limit.
    pub attempts: Option<u32>,
}
