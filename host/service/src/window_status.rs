//! Explains in words why a window has given no more rows, for `weir status` and the status page.

use weir_pipeline::window::WindowProgress;
use weir_protocol::PipelineId;
use weir_steps::window::format_time;

use crate::units::{counted, size};

/// Describes a window's watermark, its size, and when its next rows come, as lines of text.
/// Backticks mark commands.
pub fn explain(pipeline: &PipelineId, window: &WindowProgress) -> Vec<String> {
    let time = window
        .time_ms
        .map_or_else(|| "none yet".to_owned(), format_time);
    let reason = match (&window.held_back_by, window.time_ms) {
        _ if window.waits_for_end => "; the windows close when the source ends".to_owned(),
        (Some(split), _) => format!(", held back by {split}"),
        (None, None) => "; each split must first deliver a record with an event time, or stay \
                         empty for `silence`"
            .to_owned(),
        (None, Some(_)) => String::new(),
    };
    let mut figures = vec![
        counted(window.open_windows, "open window"),
        counted(window.keys, "key"),
    ];
    figures.extend(
        window
            .memory_bytes
            .map(|bytes| format!("{} of memory", size(bytes))),
    );
    figures.push(counted(window.late_records, "late record"));
    let mut lines = vec![format!("watermark: {time}{reason}"), figures.join(", ")];
    if window.waits_for_end {
        return lines;
    }
    lines.extend(window.next_close_ms.map(|end| {
        format!(
            "the next window closes when the watermark reaches {}",
            format_time(end)
        )
    }));
    if window.open_windows > 0 {
        lines.push(format!(
            "the last window stays open until a later record arrives, because windows close by \
             event time only; to close it now, run `weir pause {pipeline}` and `weir close \
             {pipeline}`"
        ));
    }
    lines
}
