//! The pipeline settings that are independent of source and sinks. They are already validated.

use std::time::Duration;

use weir_protocol::window::OUTPUT_LANES;
use weir_protocol::{Abandoned, Delivery};
use weir_records::source::SplitOrder;
use weir_steps::Steps;

use crate::base::letter_limits::Limits;

/// The name reserved for the dead-letter sink.
pub const DEAD_LETTER_SINK: &str = "dead_letter";
/// The longest pause between tries of one commit or abort.
pub(crate) const LONGEST_COMMIT_PAUSE: Duration = Duration::from_secs(30);

/// The settings of one pipeline.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The number of parallel workers; at least 1.
    pub lanes: u32,
    /// What happens to records between the source and the sinks.
    pub steps: Steps,
    /// When an epoch ends.
    pub checkpoint: CheckpointConfig,
    /// The delivery guarantee. Every sink supports it.
    pub delivery: Delivery,
    /// The restart policy.
    pub restart: RestartConfig,
    /// How many dead letters are too many; absent: a record that cannot be decoded, or that a sink
    /// can never take, stops the pipeline.
    pub dead_letters: Option<Limits>,
    /// The old and the new name of each renamed target.
    pub same_target: Vec<(String, String)>,
    /// Targets that are gone for good, with the sink that wrote there.
    pub abandon: Vec<Abandoned>,
    /// The file that names the pipeline, as later starts know it.
    pub file: String,
    /// Which ids idempotent sinks see.
    pub record_ids: RecordIds,
    /// For `weir reset`: the pipeline settles its transactions, and reads nothing.
    pub settles_only: bool,
}

/// Whether the id of a record names its pipeline.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RecordIds {
    /// It does if the pipeline had steps at its first start, unless that was under Weir 0.4.0.
    #[default]
    Auto,
    /// It does not.
    Source,
    /// It does.
    Pipeline,
}

impl Settings {
    /// The lanes that sinks see: the configured ones, and those of a window's output.
    pub fn all_lanes(&self) -> u32 {
        self.lanes
            + if self.steps.window.is_some() {
                OUTPUT_LANES
            } else {
                0
            }
    }

    /// False for `weir close`, which only writes what the steps hold.
    pub(crate) fn reads_source(&self) -> bool {
        self.steps
            .window
            .as_ref()
            .is_none_or(|window| !window.close_only)
    }

    /// Whether sinks get records in the order in which a lane reads them. A window collects them.
    pub(crate) fn passes_records_on(&self) -> bool {
        self.steps.window.is_none()
    }

    /// Whether a lane's records must reach the sinks in the order of their splits.
    pub(crate) fn keeps_order(&self, order: SplitOrder) -> bool {
        order != SplitOrder::Interleaved && self.passes_records_on()
    }

    /// Whether the steps need to know where each record of a batch ends.
    pub(crate) fn needs_record_ends(&self) -> bool {
        self.steps.window.is_some()
    }
}

/// When an epoch ends: whichever comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CheckpointConfig {
    /// After this time; more than zero.
    pub interval: Duration,
    /// After this many records, of all lanes together; at least 1.
    pub records: Option<u64>,
    /// After this many bytes of records, of all lanes together; at least 1.
    pub bytes: Option<u64>,
}

/// The restart policy for transient failures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RestartConfig {
    /// The wait before the first restart; it doubles with every failure in a row. More than zero.
    pub backoff: Duration,
    /// The longest wait; at least `backoff`.
    pub max_backoff: Duration,
    /// How many restarts in a row without a decision between them; `None`: as many as it takes.
    pub attempts: Option<u32>,
}
