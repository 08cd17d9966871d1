//! Runs a pipeline's window. docs/design/0016-windows.md has the reasons.
//!
//! In an epoch, each reading lane adds up its own records (`adding`). At the barrier, `running`
//! fixes the time reached (`watermark`). One task then merges the lanes' sums into the state (`merge`).
//! It writes what changed (`chain`) and the rows of closed windows to `files` in a `store`. Two more
//! lanes read the rows and the late records like any source (`output`). `load` checks the state at a
//! start, and `clean` removes old files. `stops` has the errors, and `warnings` the warnings.

mod adding;
mod chain;
mod clean;
mod files;
mod load;
mod merge;
mod output;
mod running;
mod stops;
mod store;
mod warnings;
mod watermark;

use std::sync::{Arc, Mutex, PoisonError};

use serde::{Deserialize, Serialize};
use weir_protocol::window::WindowState;
use weir_records::Input;
use weir_steps::WindowStep;
use weir_steps::window::Retiming;

use crate::base::clock::WallClock;

pub(crate) use adding::Aggregator;
use files::Files;
pub use files::{FileKind, FileName, is_whole};
pub(crate) use output::replay_of;
pub(crate) use running::Window;
pub(crate) use store::patiently;
pub use store::{StateStore, check_store, needed_files};
use watermark::Watermark;

/// What the driver, the lanes and the merging task share for one generation.
struct WindowSetup {
    step: WindowStep,
    /// The format of the records that reach the window.
    input: Input,
    /// Whether the source comes to an end.
    bounded: bool,
    has_filter: bool,
    /// The pipeline's `types`, if a sink has asked for schemas.
    types: Option<weir_records::schema::Schema>,
    files: Files,
    wall_clock: Arc<dyn WallClock>,
    /// The clock before the source was listed. A run that ends may lack any later record.
    began_ms: i64,
    watermark: Watermark,
    /// Records that a filter drops move the time only while this is [`Retiming::Kept`].
    retiming: Mutex<Retiming>,
}

impl WindowSetup {
    /// Adds what a batch has shown, and returns what all have shown.
    fn retiming(&self, seen: Retiming) -> Retiming {
        let mut known = self.retiming.lock().unwrap_or_else(PoisonError::into_inner);
        *known = seen.max(*known);
        *known
    }
}

/// A window as operators see it. Times are milliseconds since 1970 UTC.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WindowProgress {
    /// The time reached; `None` until every split has given a time or has fallen silent.
    pub time_ms: Option<i64>,
    /// The split that holds the time back; `None` if all are silent.
    pub held_back_by: Option<String>,
    /// Whether the time stands still until the source ends.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub waits_for_end: bool,
    /// The end of the oldest open window.
    pub next_close_ms: Option<i64>,
    /// How many windows are open.
    pub open_windows: u64,
    /// Their keys, summed over the windows.
    pub keys: u64,
    /// About how much memory they take; `None` if no host has loaded them.
    pub memory_bytes: Option<u64>,
    /// Late records since the pipeline got its window.
    pub late_records: u64,
}

impl From<&WindowState> for WindowProgress {
    fn from(state: &WindowState) -> Self {
        Self { time_ms: state.time_ms, open_windows: state.windows, keys: state.keys, late_records: state.late_total, ..Self::default() }
    }
}
