//! Faults planted in a host, to show that each broken invariant is detected. The pipeline is the
//! shipped code. Only its inputs and effects are altered.

use weir_protocol::{Decision, Delivery};

use crate::world::World;

/// The fault planted in every host of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sabotage {
    /// A prepared transaction is committed before it is decided (EO-1).
    CommitsBeforeTheDecision,
    /// An at-most-once commit is retried after a failure (EO-1).
    CommitsOnceMore,
    /// A prepared transaction is aborted when the outcome of the decision is unknown (EO-2).
    AbortsWhatMayBeDecided,
    /// A decision lacks the positions after its handles (EO-3).
    ForgetsThePositions,
    /// A decision lacks one of its handles (EO-3).
    ForgetsAHandle,
    /// A decision lets reading go on one record too far (EO-3).
    DecidesTooFar,
    /// The ledger looks at the base of a decision, and not at the generation (EO-4).
    LedgerWithoutFence,
    /// A batch is left out at a sink (EO-6).
    DropsABatch,
    /// A batch is written twice (EO-6).
    RepeatsABatch,
    /// Nothing of a rejected record is written to the dead letters (EO-6).
    ForgetsADeadLetter,
    /// Reading goes on from an older position (EO-6).
    ReadsAgain,
    /// A commit counts as done that was never made (EO-6).
    ConfirmsWithoutCommitting,
    /// The pipeline is set back to other positions than those of the epoch that is asked for
    /// (EO-6).
    SetsBackToOtherPositions,
    /// A debt is cleared without aborting its transactions (EO-7).
    AbortsNothing,
    /// A debt is struck before everything has settled (EO-7).
    SettlesTooEarly,
    /// A debt is struck although the host that owes it may be in the middle of a call (EO-7).
    ForgetsWhoIsSilent,
    /// A decision lacks the window's state (EO-3).
    ForgetsTheState,
    /// The decided state is removed when the next epoch writes its files (EO-3).
    RemovesTheStateTooEarly,
    /// A base is removed as soon as a change builds on it (EO-3).
    RemovesTheBase,
    /// A decision names changes without their base (EO-10).
    LeavesOutTheBase,
    /// Rows are removed before their sinks have confirmed them (EO-3).
    RemovesRowsTooEarly,
    /// A start gets the contents of a newer state file, which no decision names (EO-10).
    LoadsAnUndecidedFile,
    /// A decision's state builds on a file that no decision names (EO-10).
    BuildsOnAnUndecidedFile,
    /// A decision's state lacks the records that a lane read from a split (EO-10).
    LeavesOutSums,
    /// A decision's state has those records twice (EO-10).
    MergesSumsTwice,
    /// A record vanishes before any lane counts it (EO-10).
    LosesARecordBeforeTheWindow,
    /// A record is counted once, but with a wrong value (EO-10).
    AddsAnotherAmount,
    /// A deferred sink sends an epoch before it is decided (EO-1).
    SendsBeforeTheDecision,
    /// A decision names a spool that is not synced (EO-3).
    SyncsNoSpool,
    /// Each instance of a deferred sink gives a part another key (EO-6).
    RepeatsUnderANewKey,
    /// A part counts as accepted that was never sent (EO-6).
    AcceptsAPartUnsent,
    /// A repair cuts a half-sent transaction by the current limits (EO-6).
    RepairsByOtherLimits,
    /// A refused part has its note, but no dead letters (EO-6).
    QueuesNoLateLetters,
    /// A part is split whose refusal has stored records (EO-6).
    SplitsWhatIsPartlyStored,
    /// A part is split although one of its answers was lost (EO-6).
    SplitsAfterALostAnswer,
    /// A part is split that an earlier host may have sent (EO-6).
    SplitsWhatAnotherHostSent,
    /// The ledger lacks a split, so later hosts send the whole part (EO-6).
    NotesNoSplit,
    /// A part gets a new key without an operator's command (EO-6).
    RekeysUnasked,
    /// A joint commit confirms all transactions, and commits one (EO-6).
    JoinsOnlyTheFirst,
    /// A transaction whose part of a joint commit has failed counts as lost (EO-7).
    CallsAFailedJointCommitLost,
    /// A decided transaction is aborted, and the ledger lacks its withdrawal (EO-2).
    NotesNoWithdrawal,
    /// A transaction is rewritten although its abort has found it committed (EO-1).
    RewritesWhatIsCommitted,
    /// A replacement lacks its last piece (EO-7).
    ForgetsAPiece,
}

impl Sabotage {
    pub(crate) fn needs_a_limit(self) -> bool {
        matches!(
            self,
            Self::JoinsOnlyTheFirst
                | Self::CallsAFailedJointCommitLost
                | Self::NotesNoWithdrawal
                | Self::RewritesWhatIsCommitted
                | Self::ForgetsAPiece
        )
    }

    pub(crate) fn needs_a_deferred_sink(self) -> bool {
        matches!(
            self,
            Self::SendsBeforeTheDecision
                | Self::SyncsNoSpool
                | Self::RepeatsUnderANewKey
                | Self::AcceptsAPartUnsent
                | Self::RepairsByOtherLimits
                | Self::QueuesNoLateLetters
                | Self::SplitsWhatIsPartlyStored
                | Self::SplitsAfterALostAnswer
                | Self::SplitsWhatAnotherHostSent
                | Self::NotesNoSplit
                | Self::RekeysUnasked
        )
    }

    pub(crate) fn needs_a_window(self) -> bool {
        matches!(
            self,
            Self::ForgetsTheState
                | Self::RemovesTheStateTooEarly
                | Self::RemovesTheBase
                | Self::LeavesOutTheBase
                | Self::RemovesRowsTooEarly
                | Self::LoadsAnUndecidedFile
                | Self::BuildsOnAnUndecidedFile
                | Self::LeavesOutSums
                | Self::MergesSumsTwice
                | Self::LosesARecordBeforeTheWindow
                | Self::AddsAnotherAmount
        )
    }

    /// The delivery under which this behaviour is a bug.
    pub(crate) fn delivery(self) -> Delivery {
        match self {
            Self::CommitsOnceMore => Delivery::AtMostOnce,
            // The hosts deliver this, and the model expects exactly-once.
            Self::SendsBeforeTheDecision => Delivery::AtLeastOnce,
            _ => Delivery::ExactlyOnce,
        }
    }
}

impl World {
    /// Changes a decision on its way to the ledger, if that is what is wrong with a run.
    pub(crate) fn tamper(&self, decision: &mut Decision) {
        let Some(sabotage) = self.sabotage else {
            return;
        };
        if decision.rewound_to.is_some() {
            if sabotage == Sabotage::SetsBackToOtherPositions {
                self.go_further(decision);
            }
            return;
        }
        match sabotage {
            Sabotage::ForgetsThePositions if !decision.handles.is_empty() => {
                decision.positions.clear()
            }
            Sabotage::ForgetsAHandle => drop(decision.handles.pop()),
            Sabotage::DecidesTooFar => self.go_further(decision),
            _ => tamper_with_state(sabotage, decision),
        }
    }

    /// Every position one record later, as the source has it.
    fn go_further(&self, decision: &mut Decision) {
        let records = self.records.borrow();
        for (split, position) in &mut decision.positions {
            if let Ok(mut reader) = records.open(split, Some(position)) {
                reader.read(&records, 1);
                *position = reader.position();
            }
        }
    }
}

fn tamper_with_state(sabotage: Sabotage, decision: &mut Decision) {
    let Some(state) = decision.state.as_deref_mut() else {
        return;
    };
    let Some(change) = &mut state.change else {
        return;
    };
    let Some(records) = change.read.first().map(|slice| slice.records) else {
        return;
    };
    match sabotage {
        Sabotage::LeavesOutSums => state.held = state.held.saturating_sub(records),
        Sabotage::LeavesOutTheBase if state.files.len() > 2 => drop(state.files.remove(0)),
        Sabotage::MergesSumsTwice => state.held += records,
        Sabotage::BuildsOnAnUndecidedFile => change.base.clone_from(&state.files),
        Sabotage::ForgetsTheState if !change.base.is_empty() => decision.state = None,
        _ => {}
    }
}
