//! The expected state after a crash at each point. It proves that the point is on the named side of
//! its step.

use weir_ledger::Step as LedgerStep;
use weir_pipeline::effect::Effect;
use weir_pipeline::window::FileKind;

use crate::found::Found;
use crate::notes::Notes;
use crate::point::{Point, Side, Step};
use crate::scenario::Scenario;

/// The one decision of the scenarios with dead letters.
const DECIDE: Step = Step::Ledger(LedgerStep::Decide);

impl Point {
    /// Checks what was found after a crash at a pass of this point, of a process that was started
    /// with `order`. Says nothing of points that leave no trace.
    pub(crate) async fn check(
        &self,
        scenario: Scenario,
        pass: u64,
        order: &[String],
        found: &Found,
        notes: &Notes,
    ) -> Result<(), String> {
        let right = match (scenario, self.step) {
            (Scenario::Run, Step::Effect(step)) => self.check_sink(step, pass, found),
            (Scenario::Rewind, Step::Ledger(LedgerStep::Decide)) => found
                .ledger
                .as_ref()
                .is_some_and(|ledger| ledger.rewound == (self.side == Side::After)),
            // On a busy machine more than one commit may have come after the last decision; only
            // the named one has its answer.
            (Scenario::Resolve, Step::Ledger(LedgerStep::Resolve)) => {
                found.ledger.as_ref().is_some_and(|ledger| {
                    ledger.open.iter().any(|(_, label)| order.contains(label))
                        == (self.side == Side::Before)
                })
            }
            (Scenario::Rewind | Scenario::Resolve, _) => found.ledger.is_some(),
            // The first load was refused as a whole. The third try was taken, and is there until it
            // is taken back.
            (Scenario::Narrow, Step::Effect(Effect::Abort)) => {
                found.decided() == 0
                    && found.shown.unfinished == u64::from(pass == 3 && self.side == Side::Before)
            }
            // One decision holds everything, and the search comes before it.
            (Scenario::Narrow, step) => {
                found.decided()
                    == u64::from(
                        step == Step::Effect(Effect::Commit)
                            || (step == DECIDE && self.side == Side::After),
                    )
            }
            // The repairs of one epoch go on beside each other.
            (Scenario::LostLetters | Scenario::LostWindow, Step::Ledger(LedgerStep::Replace)) => {
                let replaced = found
                    .ledger
                    .as_ref()
                    .map_or(0, |ledger| ledger.replaced as u64);
                if self.side == Side::After {
                    replaced >= pass
                } else {
                    replaced < pass
                }
            }
            (Scenario::LostLetters, _) => found.decided() == 1,
            (Scenario::LostWindow, _) => {
                found.decided() == 2
                    && found
                        .ledger
                        .as_ref()
                        .is_some_and(|ledger| ledger.replaced < 3)
            }
            (Scenario::Window, Step::Effect(step)) => self.check_window(step, pass, found),
            (Scenario::Chain, Step::Effect(_)) => {
                matches!(pass.checked_sub(found.decided()), Some(1 | 2))
            }
            (_, Step::Ledger(step)) => self.check_ledger(step, pass, found, notes).await,
            (
                Scenario::Leftovers | Scenario::Lost | Scenario::Slow | Scenario::Roll,
                Step::Effect(_),
            ) => true,
        };
        if right {
            Ok(())
        } else {
            Err(format!(
                "that is not what {} leaves at pass {pass}: {found:?}",
                self.name
            ))
        }
    }

    /// In a run, each step is passed once for each of two sinks and each epoch.
    fn check_sink(&self, step: Effect, pass: u64, found: &Found) -> bool {
        let epoch = pass.div_ceil(2);
        let decided = found.decided();
        let fewest = found.shown.doris.found.min(found.shown.files.found);
        match (step, self.side) {
            (Effect::Begin | Effect::Precommit, _) | (Effect::Invoke, Side::Before)
                if pass == 1 =>
            {
                decided == 0 && fewest == 0
            }
            // An epoch is filled, and may be prepared, before the one before it is decided.
            (Effect::Begin | Effect::Precommit, _) => decided == epoch - 1 || decided + 2 == epoch,
            (Effect::Invoke, _) => decided < epoch,
            // The decision came before, and what it names is visible only after.
            (Effect::Commit, Side::Before) if pass == 1 => decided == 1 && fewest == 0,
            (Effect::Commit, Side::After) if pass == 1 => {
                decided == 1 && found.shown.doris.found.max(found.shown.files.found) > 0
            }
            (Effect::Commit, _) => decided >= epoch,
            (
                Effect::RefillBegin
                | Effect::RefillInvoke
                | Effect::RefillPrecommit
                | Effect::Abort
                | Effect::Tick,
                _,
            ) => false,
            (Effect::WriteOutput | Effect::WriteState | Effect::RemoveFile, _) => false,
            (Effect::Migrate, _) => false,
            (
                Effect::Send | Effect::WriteMark | Effect::StoreLateLetters | Effect::RemoveSpool,
                _,
            ) => false,
        }
    }

    /// Each epoch writes its rows, its late records (from the second epoch on), and then its state.
    /// The run is too short for a state file to be removed.
    fn check_window(&self, step: Effect, pass: u64, found: &Found) -> bool {
        let made = pass - u64::from(self.side == Side::Before);
        let states = found
            .state_files
            .iter()
            .filter(|file| file.kind == FileKind::State)
            .count() as u64;
        let outputs = found.state_files.len() as u64 - states;
        let decided = found.decided();
        match step {
            Effect::WriteOutput => outputs == made && decided <= states,
            Effect::WriteState => states == made && decided < pass,
            Effect::RemoveFile => outputs + made + 1 == 2 * states,
            Effect::Precommit => decided <= pass / 3 && decided < states,
            Effect::Commit => {
                decided > pass / 3
                    && (made == 0 || found.shown.doris.found + found.shown.files.found > 0)
            }
            Effect::Begin | Effect::Invoke | Effect::Abort | Effect::Tick | Effect::Migrate => {
                false
            }
            Effect::RefillBegin | Effect::RefillInvoke | Effect::RefillPrecommit => false,
            Effect::Send | Effect::WriteMark | Effect::StoreLateLetters | Effect::RemoveSpool => {
                false
            }
        }
    }

    /// What a write leaves is there after it, and not before.
    async fn check_ledger(
        &self,
        step: LedgerStep,
        pass: u64,
        found: &Found,
        notes: &Notes,
    ) -> bool {
        let done = self.side == Side::After;
        match (step, &found.ledger) {
            (
                LedgerStep::Create | LedgerStep::TakeLease | LedgerStep::WriteConfigurations,
                ledger,
            ) => ledger.is_none(),
            (LedgerStep::RaiseGeneration, None) => !done,
            // The host reports a pipeline while it starts, before or after its first generation.
            (LedgerStep::WriteStatus, _) => notes.has_status().await.unwrap() == done,
            (_, None) => false,
            // The first generation of a scenario that another one leads up to is the second one.
            (LedgerStep::RaiseGeneration, Some(ledger)) => {
                ledger.generation == 1 + u64::from(done && ledger.decided > 0)
            }
            // Both points come before the write of the witness.
            (LedgerStep::Decide, Some(ledger)) => {
                ledger.decided == pass - u64::from(!done)
                    && found
                        .witness
                        .is_none_or(|witness| witness.decided == pass - 1)
            }
            // In the middle of a run, where nothing was decided for a second: two epochs can be
            // under way, and any part of them can be confirmed.
            (LedgerStep::Confirm, Some(ledger))
                if ledger.decided > 1 && ledger.records < found.records =>
            {
                true
            }
            // A sink may commit so much later than the other that this one's confirmation is
            // written alone.
            (LedgerStep::Confirm, Some(ledger)) => (ledger.open.len() < 2) == done,
            (LedgerStep::Replace, Some(ledger)) => {
                ledger.replaced == usize::try_from(pass).unwrap_or_default() - usize::from(!done)
            }
            (LedgerStep::Discharge, Some(ledger)) => ledger.debts == usize::from(!done),
            (LedgerStep::RecordAttempt, Some(ledger)) => !ledger.open.is_empty(),
            (LedgerStep::StepDown | LedgerStep::ReleaseLease, Some(ledger)) => {
                ledger.open.is_empty() && ledger.debts == 0
            }
            (LedgerStep::SaveScanState, Some(_)) => notes.has_scan_state().await.unwrap() == done,
            // A heartbeat changes no fact, so only the output after the restart judges this crash.
            (LedgerStep::Heartbeat, Some(_)) => true,
            (
                LedgerStep::Resolve
                | LedgerStep::WriteNotes
                | LedgerStep::WriteQuestion
                | LedgerStep::WritePause
                | LedgerStep::SaveSchemaHistory,
                Some(_),
            ) => false,
        }
    }
}
