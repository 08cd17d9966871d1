//! Runs a pipeline's window. docs/design/0016-windows.md has the reasons.
//!
//! In an epoch, each reading lane adds up its own records (`adding`). At the barrier, `running`
//! fixes the time reached (`watermark`). One task then merges the lanes' sums into the state, and
//! writes the state and the rows of closed windows to files (`merge`, `files`). Two more lanes read
//! the rows and the late records like any source (`output`). `load` checks the state at a start,
//! `clean` removes old files, and `stops` has the errors.

mod adding;
mod clean;
mod files;
mod load;
mod merge;
mod output;
mod running;
mod stops;
mod watermark;

use std::io;
use std::sync::Arc;

use async_trait::async_trait;
use serde::{Deserialize, Serialize};
use weir_protocol::window::WindowState;
use weir_records::Input;
use weir_steps::WindowStep;

use crate::clock::WallClock;

pub(crate) use adding::Aggregator;
use files::Files;
pub use files::{FileKind, FileName};
pub(crate) use output::replay_of;
pub(crate) use running::Window;
use watermark::Watermark;

/// The folder of one pipeline's immutable files.
#[async_trait]
pub trait StateStore: Send + Sync {
    /// The folder, for messages.
    fn describe(&self) -> String;

    /// Creates a new file. On success, its contents and its name survive a power cut.
    async fn create(&self, name: &str, contents: Vec<u8>) -> io::Result<()>;

    /// A file's contents; `None` if it does not exist.
    async fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>>;

    /// The names of all files. A folder that does not exist has none.
    async fn list(&self) -> io::Result<Vec<String>>;

    /// Removes a file, if it exists.
    async fn remove(&self, name: &str) -> io::Result<()>;
}

/// What the driver, the lanes and the merging task share for one generation.
struct WindowSetup {
    step: WindowStep,
    /// The format of the records that reach the window.
    input: Input,
    /// Whether the source comes to an end.
    bounded: bool,
    files: Files,
    wall_clock: Arc<dyn WallClock>,
    watermark: Watermark,
}

/// A window as operators see it. Times are milliseconds since 1970 UTC.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WindowProgress {
    /// The time reached; `None` until every split has given a time or has fallen silent.
    pub time_ms: Option<i64>,
    /// The split that holds the time back; `None` if all are silent.
    pub held_back_by: Option<String>,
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
