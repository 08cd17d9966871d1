//! Runs a pipeline's window. docs/internals/design/windows.md has the reasons.
//!
//! In an epoch, each reading lane aggregates its own records (`aggregator`). At the barrier,
//! `running` fixes the `watermark`. One task then merges the lanes' aggregates into the state
//! (`merge`). It writes what changed (`chain`) and the rows of closed windows to `files` in a
//! `store`. Two more lanes read the rows and the late records like any source (`output`). `load`
//! checks the state at a start, and `clean` removes old files. `stops` has the errors, and
//! `warnings` the warnings.

mod aggregator;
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

use std::sync::Arc;

use weir_records::Input;
use weir_steps::WindowStep;
use weir_steps::window::Retiming;

use crate::base::clock::WallClock;
use crate::base::mutex::Mutex;
pub use crate::ports::state_name::{FileKind, FileName};
pub use crate::ports::state_store::StateStore;
pub use crate::status::progress::WindowProgress;

use aggregator::Aggregator;
use files::WindowFiles;
pub use files::is_whole;
pub(crate) use output::replay_of;
pub(crate) use running::RunningWindow;
pub use store::{check_store, needed_files};
use watermark::Watermark;

/// The state of a window that the driver, the lanes and the merging task share for one generation.
struct WindowSetup {
    step: WindowStep,
    /// The format of the records that reach the window.
    input: Input,
    /// Whether the source comes to an end.
    bounded: bool,
    /// Whether windows may close before the end of a bounded source, to free memory. That can make
    /// records late, so it needs a sink for them, or an operator's answer.
    may_close_early: bool,
    has_filter: bool,
    /// The pipeline's `types`, if a sink has asked for schemas.
    types: Option<weir_records::schema::Schema>,
    files: WindowFiles,
    wall_clock: Arc<dyn WallClock>,
    /// The wall-clock time before the source was listed. A bounded run may lack any record that is
    /// newer.
    began_ms: i64,
    watermark: Watermark,
    /// Whether the steps after a filter change the event time. Records that the filter drops
    /// advance the watermark only while this is [`Retiming::Kept`].
    retiming: Mutex<Retiming>,
}

impl WindowSetup {
    /// Merges what one batch has shown about changed event times, and returns what all batches have
    /// shown.
    fn retiming(&self, seen: Retiming) -> Retiming {
        let mut known = self.retiming.lock();
        *known = seen.max(*known);
        *known
    }
}
