//! The fault points, from the lists of steps themselves, and the scenarios that pass each. A step
//! without a scenario does not compile.

use weir_ledger::Step as LedgerStep;
use weir_pipeline::effect::Effect;

use crate::scenario::Scenario;

/// A step of the host that is durable, or that changes a target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// A call to a plugin, or a change in the state folder or in a folder of a deferred sink.
    Effect(Effect),
    /// A write to the ledger.
    Ledger(LedgerStep),
}

/// On which side of the step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    Before,
    After,
}

/// Where a process can be ended.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Point {
    pub(crate) step: Step,
    pub(crate) side: Side,
    pub(crate) name: &'static str,
}

/// A scenario that passes a step, and at which of its passes the process is ended in turn.
pub(crate) type Passed = (Scenario, &'static [u64]);

impl Step {
    /// Every step of the host.
    pub(crate) fn all() -> impl Iterator<Item = Step> {
        Effect::ALL
            .iter()
            .copied()
            .map(Step::Effect)
            .chain(LedgerStep::ALL.iter().copied().map(Step::Ledger))
    }

    /// Its two points.
    pub(crate) fn points(self) -> [Point; 2] {
        let [before, after] = match self {
            Step::Effect(step) => step.points(),
            Step::Ledger(step) => [step.before(), step.after()],
        };
        [
            Point {
                step: self,
                side: Side::Before,
                name: before,
            },
            Point {
                step: self,
                side: Side::After,
                name: after,
            },
        ]
    }

    /// Where it is passed.
    pub(crate) fn passed(self) -> &'static [Passed] {
        match self {
            Step::Effect(step) => effect(step),
            Step::Ledger(step) => ledger(step),
        }
    }
}

/// Two sinks and one batch an epoch: the seventh pass of a step is in the fourth of six epochs. In
/// [`Scenario::Narrow`] the third begin and precommit, and the seventh invoke, are of the dead
/// letters; of four tries that find one record the first and the third are refused, the second is
/// taken and taken back, and the last holds all that is left, in four batches.
///
/// [`Scenario::Window`] has two transactions in its first epoch, and three in each of the other
/// five. [`Scenario::LostWindow`] repairs three.
fn effect(step: Effect) -> &'static [Passed] {
    match step {
        Effect::Begin => &[(Scenario::Run, &[1, 7]), (Scenario::Narrow, &[3])],
        Effect::Precommit => &[
            (Scenario::Run, &[1, 7]),
            (Scenario::Narrow, &[3]),
            (Scenario::Window, &[5]),
        ],
        Effect::Invoke => &[(Scenario::Run, &[1, 7]), (Scenario::Narrow, &[7])],
        // In the last one of a run, another sink's handle of the same epoch is visible already. Of
        // lost handles each is asked for twice.
        Effect::Commit => &[
            (Scenario::Run, &[1, 2, 7]),
            (Scenario::Lost, &[1, 4]),
            (Scenario::Narrow, &[1, 3]),
            (Scenario::LostLetters, &[2, 5]),
            (Scenario::Window, &[1, 5]),
        ],
        // Two handles were lost: of two epochs of one sink, where the first is of an epoch that the
        // other sink has seen confirmed; or of one epoch, one of them of the dead letters.
        Effect::RefillBegin | Effect::RefillPrecommit => &[
            (Scenario::Lost, &[1, 2]),
            (Scenario::Narrow, &[1, 2, 4]),
            (Scenario::LostLetters, &[1, 2]),
            (Scenario::LostWindow, &[3]),
        ],
        Effect::RefillInvoke => &[
            (Scenario::Lost, &[1, 2]),
            (Scenario::Narrow, &[1, 7]),
            (Scenario::LostLetters, &[1, 2]),
            (Scenario::LostWindow, &[1, 3]),
        ],
        // Four labels are aborted in the first pass of a sweep, and again in the second. While a
        // host narrows: what was refused at first, and after the tries.
        Effect::Abort => &[
            (Scenario::Leftovers, &[1, 2, 7]),
            (Scenario::Narrow, &[1, 3]),
        ],
        // The first tick finds nothing to join.
        Effect::Tick => &[(Scenario::Roll, &[1, 2, 3])],
        // The first rows, and the first late records.
        Effect::WriteOutput => &[(Scenario::Window, &[1, 3])],
        // The last epoch closes all windows.
        Effect::WriteState => &[(Scenario::Window, &[1, 3, 6]), (Scenario::Chain, &[2, 17])],
        Effect::RemoveFile => &[(Scenario::Window, &[1, 3])],
        // Only the pipeline of `crate::deferred` passes these.
        Effect::Send | Effect::WriteMark | Effect::StoreLateLetters | Effect::RemoveSpool => &[],
        // Only a copy of a database table passes it.
        Effect::Migrate => &[],
    }
}

fn ledger(step: LedgerStep) -> &'static [Passed] {
    match step {
        LedgerStep::Create | LedgerStep::WriteConfigurations => &[(Scenario::Run, &[1])],
        LedgerStep::TakeLease => &[(Scenario::Run, &[1]), (Scenario::Rewind, &[1])],
        LedgerStep::RaiseGeneration => &[
            (Scenario::Run, &[1]),
            (Scenario::Leftovers, &[1]),
            (Scenario::Rewind, &[1]),
        ],
        LedgerStep::Heartbeat | LedgerStep::WriteStatus => &[(Scenario::Slow, &[1])],
        LedgerStep::Decide => &[
            (Scenario::Run, &[1, 4]),
            (Scenario::Rewind, &[1]),
            (Scenario::Narrow, &[1]),
            (Scenario::Window, &[2, 6]),
            (Scenario::Chain, &[17]),
        ],
        // Once because no decision carries them within a second, and once at the end.
        LedgerStep::Confirm => &[(Scenario::Slow, &[1]), (Scenario::Run, &[1])],
        LedgerStep::Replace => &[
            (Scenario::Lost, &[1, 2]),
            (Scenario::LostLetters, &[1, 2]),
            (Scenario::LostWindow, &[3]),
        ],
        LedgerStep::RecordAttempt => &[
            (Scenario::Lost, &[1, 2]),
            (Scenario::Narrow, &[1, 4]),
            (Scenario::LostLetters, &[1, 2]),
        ],
        // Of a source of files, at the end of its generation at the latest. The ledger must be new,
        // so that it has no earlier scan state.
        LedgerStep::SaveScanState => &[(Scenario::Window, &[1])],
        // Only the pipeline of `crate::deferred` passes it.
        LedgerStep::WriteNotes => &[],
        // Only a pipeline with a question passes it.
        LedgerStep::WriteQuestion => &[],
        // Only `weir pause` and `weir resume` pass it.
        LedgerStep::WritePause => &[],
        // Only a copy of a database table passes it.
        LedgerStep::SaveSchemaHistory => &[],
        LedgerStep::Discharge => &[(Scenario::Leftovers, &[1])],
        LedgerStep::StepDown | LedgerStep::ReleaseLease => &[
            (Scenario::Run, &[1]),
            (Scenario::Leftovers, &[1]),
            (Scenario::Rewind, &[1]),
        ],
        LedgerStep::Resolve => &[(Scenario::Resolve, &[1])],
    }
}
