//! The errors of a window. Each tells the operator how to continue.

use weir_protocol::question::{ACCEPT, AnsweredEvents, Question};
use weir_protocol::window::WindowState;
use weir_protocol::{Epoch, PipelineId, Transaction};

use super::{FileName, StateStore};
use crate::base::codes;
use crate::base::stop::{Stop, Then};

/// The choice that gives up the records in open windows.
pub(super) const DISCARD: &str = "discard";

/// The event that windows close before the end of the input, to free memory.
pub(super) const CLOSES_EARLY: &str = "windows close early";

impl Stop {
    pub(super) fn closes_early(memory: u64) -> Self {
        let message = format!(
            "the open windows need more than `state.memory` ({memory} bytes), so some would have \
             to close before the end of the input. Raise `state.memory`, or set `before_end: \
             close` if the input is sorted by time"
        );
        let effect = "Weir closes the oldest windows early. If the input is not sorted by time, \
                      their further records are late, and are missing from the results.";
        let question = Question::about([CLOSES_EARLY.to_owned()]).choice(ACCEPT, effect);
        Self::end_pipeline(codes::STATE_TOO_LARGE, message).asking(question)
    }

    pub(super) fn state_gone(
        store: &dyn StateStore,
        pipeline: &PipelineId,
        name: &str,
        problem: &str,
    ) -> Self {
        let message = format!(
            "the state file {name} in {} {problem}. If another host has the state, stop this host \
             and run that one. Otherwise restore the file, correct the option `state`, or fetch \
             the state with `weir copy-state {pipeline} --from FOLDER` (or `--from ledger`)",
            store.describe()
        );
        Self::end_pipeline(codes::STATE_GONE, message)
    }

    /// Succeeds if this error is permanent, and an operator has answered to discard the state.
    /// The event names the newest file, because older files are part of later states too.
    pub(super) fn unless_discarded(
        self,
        state: &WindowState,
        answers: &AnsweredEvents,
    ) -> Result<(), Self> {
        let (Some(file), Then::EndPipeline) = (state.files.last(), self.then) else {
            return Err(self);
        };
        let event = format!("loss of the windows in {}", file.name);
        if answers.covers(&event) {
            return Ok(());
        }
        let effect = format!(
            "Weir discards the records in open windows ({}). Those windows get no rows, and \
             their further records are late.",
            state.held
        );
        Err(self.asking(Question::about([event]).choice(DISCARD, effect)))
    }

    pub(super) fn window_changed(pipeline: &PipelineId, state: &WindowState, how: &str) -> Self {
        let message = format!(
            "the window was {how} before all its rows were written. Restore the earlier `window` \
             step, run `weir close {pipeline}`, and then make the change. The earlier window was: \
             {}",
            state.definition
        );
        Self::end_pipeline(codes::WINDOW_CHANGED, message)
    }

    pub(super) fn zone_changed(pipeline: &PipelineId, start: &str) -> Self {
        let message = format!(
            "the rules of the window's time zone differ in this version of Weir, so no window \
             starts at {start} any more. Run `weir close {pipeline}` with the version of Weir \
             that opened the window, and then start this version"
        );
        Self::end_pipeline(codes::WINDOW_CHANGED, message)
    }

    /// The stop for a lost transaction from before the window was added. The sinks now expect the
    /// window's rows, and cannot take the source's records.
    pub(super) fn lost_before_window(lost: &Transaction) -> Self {
        let Transaction { sink, label, .. } = lost;
        let message = format!(
            "sink {sink} lost transaction {label}, which was written before the window was added. \
             Start the pipeline once without the `window` step to repair the transaction"
        );
        Self::end_pipeline(codes::WINDOW_CHANGED, message)
    }

    /// The stop for a lost transaction of a window that was removed. The source cannot read a
    /// window's output.
    pub(super) fn lost_without_window(lost: &Transaction) -> Self {
        let Transaction { sink, label, .. } = lost;
        let message = format!(
            "sink {sink} lost transaction {label} of the removed window. Start the pipeline once \
             with the `window` step to repair the transaction"
        );
        Self::end_pipeline(codes::WINDOW_CHANGED, message)
    }

    pub(super) fn state_too_large(pipeline: &PipelineId, found: &str, limit: u64) -> Self {
        let message = format!(
            "{found}, and `state.memory` allows {limit} bytes. Raise `state.memory`, or run `weir \
             close {pipeline}` and then use shorter windows or fewer keys. After `weir close`, \
             records of those windows that are still unread count as late"
        );
        Self::end_pipeline(codes::STATE_TOO_LARGE, message)
    }

    pub(super) fn state_is_newer(store: &dyn StateStore, file: &FileName, head: Epoch) -> Self {
        let message = format!(
            "{} has the file {file}, but this ledger ends at epoch {head}. The ledger is a \
             restored copy, or it lost its last writes. Restore the newest ledger, or start over \
             under another pipeline name. If you restored this ledger on purpose, remove the \
             state files of epochs after {head}",
            store.describe()
        );
        Self::end_pipeline(weir_ledger::codes::LEDGER_IS_OLDER, message)
    }
}
