//! The progress of a window.

use serde::{Deserialize, Serialize};
use weir_protocol::window::WindowState;

/// A window as operators see it. Times are milliseconds since 1970 UTC.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WindowProgress {
    /// The watermark. It is `None` until every split has given an event time or has fallen silent.
    pub time_ms: Option<i64>,
    /// The split that holds the watermark back, or `None` if all splits are silent.
    pub held_back_by: Option<String>,
    /// Whether the watermark stands still until the source ends.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub waits_for_end: bool,
    /// The end of the oldest open window.
    pub next_close_ms: Option<i64>,
    /// How many windows are open.
    pub open_windows: u64,
    /// The number of keys, summed over the open windows.
    pub keys: u64,
    /// About how much memory the open windows take, or `None` if no host has loaded them.
    pub memory_bytes: Option<u64>,
    /// Late records since the pipeline got its window.
    pub late_records: u64,
}

impl From<&WindowState> for WindowProgress {
    fn from(state: &WindowState) -> Self {
        Self {
            time_ms: state.time_ms,
            open_windows: state.windows,
            keys: state.keys,
            late_records: state.late_total,
            ..Self::default()
        }
    }
}
