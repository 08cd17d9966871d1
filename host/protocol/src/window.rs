//! The durable facts of a pipeline with a window.
//!
//! Such a pipeline has two more lanes than the user configures. The reading lanes write only dead
//! letters. [`ROWS_LANE`] and [`LATE_LANE`] read the window's output files and write to the sinks.

use serde::{Deserialize, Serialize};

use crate::Hash;
use crate::facts::{Manifest, SinkManifest, Slice};
use crate::ids::{Lane, SinkId};

/// The lane that writes the rows of closed windows.
pub const ROWS_LANE: Lane = Lane(0);
/// The lane that writes late records.
pub const LATE_LANE: Lane = Lane(1);
/// How many lanes write a window's output. The reading lanes follow them.
pub const OUTPUT_LANES: u32 = 2;

/// The window's part of a manifest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WindowManifest {
    /// The sink that gets the late records, and no rows. Absent: they are dropped.
    pub late: Option<SinkId>,
    /// A hash of each step before the window.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<Hash>,
}

impl Manifest {
    /// The first lane that reads the source.
    pub fn first_reading_lane(&self) -> Lane {
        Lane(if self.window.is_some() {
            OUTPUT_LANES
        } else {
            0
        })
    }

    /// Whether a lane gives a sink every record that it reads.
    pub fn feeds(&self, lane: Lane, sink: &SinkManifest) -> bool {
        let lane_of_sink = |window: &WindowManifest| {
            if window.late.as_ref() == Some(&sink.sink) {
                LATE_LANE
            } else {
                ROWS_LANE
            }
        };
        !sink.dead_letters
            && self
                .window
                .as_ref()
                .is_none_or(|window| lane == lane_of_sink(window))
    }
}

/// The state after an epoch. Each decision replaces it as a whole. Times are milliseconds since
/// 1970 UTC.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WindowState {
    /// The window's keys that give the state its meaning, as text.
    pub definition: String,
    /// The time reached.
    pub time_ms: Option<i64>,
    /// Every window that starts before this time is closed.
    pub closed_ms: Option<i64>,
    /// The end of the newest open window that had begun by the host's clock. If the state is
    /// abandoned, records before this time are late.
    pub open_until_ms: Option<i64>,
    /// The files that hold the open windows: a base, and then changes. Their contents add up,
    /// without the windows that are closed.
    pub files: Vec<StateFile>,
    /// How many windows are open.
    pub windows: u64,
    /// Their keys, summed over the windows.
    pub keys: u64,
    /// How many records they have taken in.
    pub held: u64,
    /// Late records of all epochs so far.
    pub late_total: u64,
    /// What this epoch did. Absent if the decision repeats an earlier state.
    pub change: Option<StateChange>,
}

impl WindowState {
    /// The same state, for a later decision.
    #[must_use]
    pub fn repeated(&self) -> Box<Self> {
        Box::new(Self {
            change: None,
            ..self.clone()
        })
    }
}

/// An immutable file in the pipeline's state store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StateFile {
    /// Its name, which is never reused.
    pub name: String,
    /// Its length.
    pub bytes: u64,
    /// The checksum at its end.
    pub hash: u64,
}

/// The account of one epoch's records (EO-10).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StateChange {
    /// The files of the state that the epoch was added to.
    pub base: Vec<StateFile>,
    /// Whether the operator gave up the records in those files.
    pub abandoned: bool,
    /// The records that the reading lanes read.
    pub read: Vec<Slice>,
    /// How many of them were late.
    pub late: u64,
    /// Whether the late records go to a sink.
    pub keeps_late: bool,
    /// How many records the windows held that closed.
    pub closed: u64,
    /// How many rows they gave, after the steps that follow the window.
    pub rows: u64,
}
