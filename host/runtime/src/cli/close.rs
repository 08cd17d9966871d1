//! `weir close PIPELINE` closes the open windows of a paused or stopped pipeline, and writes their rows.

use serde::Serialize;
use serde_json::json;
use weir_protocol::{PipelineFacts, PipelineId};
use weir_service::supervisor::Outcome;
use weir_service::units::counted;
use weir_steps::window::format_time;

use super::access::{PipelineAccess, with_pipeline};
use super::args::PipelineWithEngineArgs;
use super::ledger::{read_history, window_state};
use super::load::{load, selected};
use super::one_shot::{OneShotRun, run_together};
use super::output::Output;
use super::{Failure, run};
use crate::error::{Exit, code};

pub(super) async fn close(args: PipelineWithEngineArgs, output: Output) -> Result<Exit, Failure> {
    let (mut config, plugins) = load(&args.config.config, &args.engine).await?;
    let id = &args.pipeline;
    selected(&config, std::slice::from_ref(id))?;
    let Some(window) = config
        .pipelines
        .get_mut(id)
        .and_then(|pipeline| pipeline.settings.steps.window.as_mut())
    else {
        let message = format!(
            "pipeline {id} has no `window` step; if you have removed that step, put it back, run \
             `weir close`, and then remove it again"
        );
        return Err(Failure::usage(code::USAGE_NO_WINDOW, message));
    };
    window.close_only = true;
    let facts = async || read_history(&config.ledger, id).await;
    let run = async |access: &PipelineAccess| {
        let before = facts().await?;
        let run = run_together(access, &config, &plugins, vec![id.clone()], None).await?;
        Ok((before, run, facts().await?))
    };
    let (before, run, after) = with_pipeline(&config.ledger, id, run).await?;
    let OneShotRun {
        outcome,
        progress,
        was_interrupted,
    } = run;
    if !matches!(outcome, Outcome::Done) {
        run::print_summary(&outcome, &progress, output);
        return Ok(run::exit(&outcome));
    }
    let closed = CloseSummary::between(&before, &after)?;
    if output.json {
        output.value(&json!(closed));
    } else {
        for line in closed.lines(was_interrupted) {
            output.tell(&format!("{id}: {line}"));
        }
    }
    Ok(if was_interrupted && closed.open_windows > 0 {
        Exit::NotPossible
    } else {
        Exit::Done
    })
}

/// What `weir close` has closed and written, according to the ledger.
#[derive(Serialize)]
struct CloseSummary {
    pipeline: PipelineId,
    windows: u64,
    records: u64,
    rows: u64,
    /// The watermark, in milliseconds since 1970. Records with an earlier event time are late.
    closed_ms: Option<i64>,
    open_windows: u64,
}

impl CloseSummary {
    /// Compares the pipeline's facts from before and after the run that closed its windows.
    fn between(before: &PipelineFacts, after: &PipelineFacts) -> Result<Self, Failure> {
        let was = window_state(before)?;
        let is = window_state(after)?;
        let decided = after
            .decisions
            .iter()
            .filter(|decision| decision.epoch > before.head.epoch);
        let changes = decided.filter_map(|decision| decision.state.as_ref()?.change.as_ref());
        let mut records = 0;
        let mut rows = 0;
        for change in changes {
            records += change.closed;
            rows += change.rows;
        }
        // Abandoned windows also leave the state, but without records they do not count as closed.
        let windows = if records == 0 {
            0
        } else {
            was.windows.saturating_sub(is.windows)
        };
        Ok(Self {
            pipeline: after.pipeline.clone(),
            windows,
            records,
            rows,
            closed_ms: is.closed_ms,
            open_windows: is.windows,
        })
    }

    fn lines(&self, was_interrupted: bool) -> Vec<String> {
        let mut lines = Vec::new();
        if self.windows > 0
            && let Some(until) = self.closed_ms.map(format_time)
        {
            let windows = counted(self.windows, "window");
            let records = counted(self.records, "record");
            let rows = counted(self.rows, "row");
            lines.push(format!(
                "closed {windows} with {records}, and wrote {rows}; records before {until} are \
                 now late"
            ));
        }
        if self.open_windows > 0 {
            let reason = if was_interrupted {
                "a signal stopped the command"
            } else {
                "a window in the future cannot be closed"
            };
            lines.push(format!(
                "left {} open, because {reason}",
                counted(self.open_windows, "window")
            ));
        }
        if lines.is_empty() {
            lines.push("no window is open".to_owned());
        }
        lines
    }
}
