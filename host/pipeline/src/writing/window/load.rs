//! Loads the state that the newest decision names, after comparing it with the configuration.

use std::sync::Arc;

use weir_protocol::question::{AnsweredEvents, Question};
use weir_protocol::window::WindowState;
use weir_protocol::{MAX_UNDECIDED_EPOCHS, PipelineId, PipelineState};
use weir_steps::window::format_time;

use super::chain::LoadedState;
use super::merge::WindowMerger;
use super::stops::DISCARD;
use super::{FileName, WindowSetup};
use crate::base::stop::Stop;

/// The event that the step of a state's windows was removed, although they cannot be closed.
fn removal(state: &WindowState) -> Option<String> {
    Some(format!(
        "removal of the windows in {}",
        state.files.last()?.name
    ))
}

/// Refuses a configuration without a window while the earlier window has work left.
pub(super) fn check_removed(
    pipeline: &PipelineId,
    decided: &PipelineState,
    answers: &AnsweredEvents,
) -> Result<(), Stop> {
    let owes_rows = || {
        decided
            .unconfirmed()
            .flat_map(|handle| &handle.slices)
            .any(|slice| FileName::of_split(&slice.split).is_some())
    };
    match decided.window() {
        // `weir close` does not close windows that are in the future.
        Some(state) if state.held > 0 && state.open_until_ms.is_none() => {
            let stop = Stop::window_changed(pipeline, state, "removed");
            let effect = format!(
                "`weir close` then discards the {} records in windows that lie in the future.",
                state.held
            );
            Err(
                match removal(state).filter(|event| !answers.covers(event)) {
                    Some(event) => stop.asking(Question::about([event]).choice(DISCARD, effect)),
                    None => stop,
                },
            )
        }
        Some(state) if state.held > 0 || owes_rows() => {
            Err(Stop::window_changed(pipeline, state, "removed"))
        }
        Some(_) | None => Ok(()),
    }
}

/// Reads a state's files, and fails if the configured window cannot continue with them.
async fn load_fitting(setup: &WindowSetup, state: &WindowState) -> Result<LoadedState, Stop> {
    let WindowSetup { step, files, .. } = setup;
    if state.held > 0 && state.definition != step.window.to_string() {
        return Err(Stop::window_changed(&files.pipeline, state, "changed"));
    }
    let loaded = LoadedState::load(setup, state).await?;
    let is_moved = |start: &i64| step.window.bounds(*start).start != *start;
    let moved = loaded
        .groups
        .windows()
        .map(|(start, _)| start)
        .find(is_moved);
    match moved {
        Some(start) => Err(Stop::zone_changed(&files.pipeline, &format_time(start))),
        None => Ok(loaded),
    }
}

/// Restores the watermark, and returns the open windows. No file is changed.
pub(super) async fn load(
    setup: Arc<WindowSetup>,
    decided: &PipelineState,
    answers: &AnsweredEvents,
) -> Result<WindowMerger, Stop> {
    let WindowSetup { step, files, .. } = setup.as_ref();
    let head = decided.head().epoch;
    if let Some(newer) = files
        .list()
        .await?
        .iter()
        .find(|file| file.epoch.0 > head.0 + MAX_UNDECIDED_EPOCHS)
    {
        return Err(Stop::state_is_newer(files.store.as_ref(), newer, head));
    }
    let state = decided.window().cloned().unwrap_or_default();
    let loaded = match load_fitting(&setup, &state).await {
        _ if removal(&state).is_some_and(|event| answers.covers(&event)) => None,
        Ok(loaded) => Some(loaded),
        Err(stop) => stop.unless_discarded(&state, answers).map(|()| None)?,
    };
    let abandons = loaded.is_none();
    if abandons {
        tracing::info!(
            pipeline = %files.pipeline,
            "discarding the records in open windows ({}), as an operator has answered",
            state.held
        );
    }
    let LoadedState {
        chain,
        mut times,
        schema,
        groups,
    } = loaded.unwrap_or_default();
    // A bounded source lists every split that has records left, so the saved splits are not needed.
    if setup.bounded {
        times.seen.splits.clear();
        times.arrivals.clear();
    }
    // Treat abandoned windows as closed, because a row for their remaining records would look like
    // their total.
    let closed = if abandons {
        state.closed_ms.max(state.open_until_ms)
    } else {
        state.closed_ms
    };
    setup
        .watermark
        .restore(times, state.time_ms.max(closed), closed);
    setup.watermark.set_full(groups.memory() > step.memory);
    let after = step.open_after().await.map_err(Stop::from_discovery)?;
    Ok(WindowMerger {
        setup,
        groups,
        chain,
        state,
        abandons,
        needs_base: false,
        after,
        schema,
    })
}
