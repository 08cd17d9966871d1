//! Derives the next step from the state and an answer. Each function lists every case without a
//! catch-all. The driver only carries out the result.

mod obligations;
mod rewind;

use std::collections::{BTreeMap, BTreeSet};

use crate::contents::{Holdings, check_contents};
use crate::error::ProtocolError;
use crate::facts::{
    Confirmation, Decision, MAX_HANDLE_BYTES, Manifest, Positions, PreparedHandle, Slice, Verdict,
};
use crate::ids::{Generation, Lane, PipelineId, SinkId, SplitId, Transaction};
use crate::routed::{LaneRoutes, Routes};
use crate::state::PipelineState;
use crate::window::WindowState;

pub use obligations::{Obligation, Owed, Unsettled, still_writes_there, unsettled};
pub use rewind::{CannotRewind, Rewind, rewind, rewindable, seek};

/// Interval between snapshots, which are decisions that list every position. Bounds both the size
/// of other decisions and how many a start reads.
pub const DECISIONS_PER_SNAPSHOT: u64 = 64;
/// How often a commit that answers `unknown` is retried before an operator is asked. A target's
/// follower can lag behind its leader, so an operator who looks too early may wrongly find the
/// transaction lost. With pauses that double from 0.2 s, the retries take about 20 s.
pub const UNKNOWN_ANSWERS_ALLOWED: u32 = 7;
/// The number of retries after an operator has resolved the transaction as lost.
pub const UNKNOWN_ANSWERS_ONCE_FOUND_LOST: u32 = 3;

/// One lane's part of an epoch, at the barrier.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LaneEpoch {
    /// The new position of each split that moved.
    pub positions: Positions,
    /// The slices that were read, in order. A split has at most one, unless the lane left it and
    /// came back.
    pub read: Vec<Slice>,
    /// Each sink's handle. A sink is absent if nothing was read, or if it refused every record. The
    /// dead-letter sink is present if there are dead letters.
    pub prepared: BTreeMap<SinkId, PreparedHandle>,
    /// Present if the pipeline has `route`, and the lane has read a record.
    pub routes: Option<LaneRoutes>,
}

/// Combines the lanes' parts of an epoch into a decision.
#[derive(Clone, Debug)]
pub struct EpochDraft<'a> {
    /// The pipeline.
    pub pipeline: &'a PipelineId,
    /// The generation that runs it.
    pub generation: Generation,
    /// That generation's manifest.
    pub manifest: &'a Manifest,
    /// The state after the previous decision.
    pub state: &'a PipelineState,
    /// Every lane's part. A lane that read nothing has an empty one.
    pub lanes: BTreeMap<Lane, LaneEpoch>,
}

impl EpochDraft<'_> {
    /// Builds the decision. Checks that every sink holds exactly the records that were read minus
    /// those it refused, that refused records are dead letters (EO-6), and that each position is
    /// the end of the split's last slice (EO-3). Returns `None` if nothing moved. The epoch's
    /// number then stays unused.
    pub fn seal(self) -> Result<Option<Decision>, ProtocolError> {
        self.seal_with(&BTreeSet::new(), None)
    }

    /// Like [`Self::seal`], but a snapshot omits `forgettable` splits, unless an unconfirmed handle
    /// names them. `state` is the window's state, if the epoch changed it.
    pub fn seal_with(
        self,
        forgettable: &BTreeSet<SplitId>,
        mut state: Option<Box<WindowState>>,
    ) -> Result<Option<Decision>, ProtocolError> {
        let epoch = self.state.head().epoch.next();
        if let Some(lane) = self
            .lanes
            .keys()
            .copied()
            .find(|lane| lane.0 >= self.manifest.lanes)
        {
            return Err(ProtocolError::NoSuchLane {
                epoch,
                lane,
                lanes: self.manifest.lanes,
            });
        }
        let mut positions = Positions::new();
        let mut handles = Vec::new();
        let mut routed = Routes::new();
        for number in 0..self.manifest.lanes {
            let lane = Lane(number);
            let wrong = |sink: &SinkId, problem: String| ProtocolError::WrongContents {
                epoch,
                sink: sink.clone(),
                lane,
                problem,
            };
            let part = self.lanes.get(&lane).cloned().unwrap_or_default();
            let ends: BTreeMap<_, _> = part
                .read
                .iter()
                .map(|slice| (&slice.split, &slice.to))
                .collect();
            if let Some((split, _)) = ends
                .iter()
                .find(|(split, to)| part.positions.get(split) != Some(to))
            {
                return Err(ProtocolError::WrongPosition {
                    epoch,
                    lane,
                    split: (*split).clone(),
                });
            }
            self.check_holdings(lane, &part)?;
            routed.extend(part.routes.map(|routes| (lane, routes)));
            for (sink, prepared) in part.prepared {
                let transaction = &prepared.transaction;
                let is_due = transaction.sink == sink
                    && transaction.epoch == epoch
                    && transaction.lane == lane;
                if self.manifest.sink(&sink).is_none() || !is_due {
                    return Err(wrong(
                        &sink,
                        format!(
                            "it prepared {}, which was not expected",
                            prepared.transaction.label
                        ),
                    ));
                }
                if prepared.handle.len() > MAX_HANDLE_BYTES {
                    return Err(ProtocolError::HandleTooLarge {
                        sink,
                        bytes: prepared.handle.len(),
                    });
                }
                handles.push(prepared);
            }
            // A window's output files are read once, so they keep no position.
            if lane < self.manifest.first_reading_lane() {
                continue;
            }
            positions.extend(part.positions);
            match state.as_mut().and_then(|state| state.change.as_mut()) {
                Some(change) => change.read.extend(part.read),
                None if self.manifest.window.is_none() || part.read.is_empty() => {}
                None => return Err(ProtocolError::StateMissing { epoch, lane }),
            }
        }
        if handles.is_empty()
            && routed.is_empty()
            && state.is_none()
            && positions
                .iter()
                .all(|(split, to)| self.state.positions().get(split) == Some(to))
        {
            return Ok(None);
        }
        let snapshot = self.state.is_snapshot_due();
        if snapshot {
            let mut all = self.state.positions().clone();
            let owed: BTreeSet<&SplitId> = self
                .state
                .unconfirmed()
                .flat_map(|handle| &handle.slices)
                .map(|slice| &slice.split)
                .collect();
            all.retain(|split, _| !forgettable.contains(split) || owed.contains(split));
            all.extend(positions);
            positions = all;
        }
        Ok(Some(Decision {
            pipeline: self.pipeline.clone(),
            generation: self.generation,
            epoch,
            base: self.state.head().epoch,
            base_hash: self.state.head().hash,
            snapshot,
            positions,
            handles,
            once: Vec::new(),
            rewound_to: None,
            seeks: Default::default(),
            finished: Vec::new(),
            routed,
            state: state.or_else(|| {
                self.manifest
                    .window
                    .as_ref()
                    .and(self.state.window())
                    .map(WindowState::repeated)
            }),
        }))
    }

    /// Checks that a lane's handles and dead letters account for each record that it has read.
    fn check_holdings(&self, lane: Lane, part: &LaneEpoch) -> Result<(), ProtocolError> {
        let epoch = self.state.head().epoch.next();
        let holdings = self.holdings(part);
        let tables = &self.manifest.past.tables;
        if let Some(routes) = &part.routes {
            let tables = tables.iter().map(|(sink, table)| (sink, table.as_str()));
            return routes
                .check(&holdings, &tables.collect())
                .map_err(|problem| ProtocolError::WrongRoutes {
                    epoch,
                    lane,
                    problem,
                });
        }
        let sinks = self.manifest.sinks.iter();
        let sinks = sinks.filter(|sink| self.manifest.feeds(lane, sink));
        holdings
            .check(&sinks.map(|sink| &sink.sink).collect())
            .map_err(|(sink, problem)| ProtocolError::WrongContents {
                epoch,
                sink,
                lane,
                problem,
            })
    }

    /// Groups a lane's handles. Skips sinks that are not in the manifest.
    fn holdings<'p>(&'p self, part: &'p LaneEpoch) -> Holdings<'p> {
        let mut holdings = Holdings {
            read: &part.read,
            ..Holdings::default()
        };
        for (sink, prepared) in &part.prepared {
            match self.manifest.sink(sink) {
                Some(manifest) if manifest.dead_letters => {
                    holdings.letters = Some((sink, prepared))
                }
                Some(_) => drop(holdings.handles.insert(sink, prepared)),
                None => {}
            }
        }
        holdings
    }
}

/// Checks that a replacement holds the same records as the lost handle, for the same sink, lane and
/// epoch.
pub fn check_replacement(
    lost: &PreparedHandle,
    replacement: &PreparedHandle,
) -> Result<(), ProtocolError> {
    let then = &lost.transaction;
    let now = &replacement.transaction;
    let same_place = then.sink == now.sink && then.lane == now.lane && then.epoch == now.epoch;
    let same_records = lost.rejected == replacement.rejected
        && lost.dead_letters == replacement.dead_letters
        && lost.piece == replacement.piece
        && lost.routed == replacement.routed;
    let problem = if same_place && same_records {
        check_contents(replacement, &lost.slices)
    } else {
        Err(format!("it cannot replace {}", then.label))
    };
    problem.map_err(|problem| ProtocolError::WrongContents {
        epoch: now.epoch,
        sink: now.sink.clone(),
        lane: now.lane,
        problem,
    })
}

/// The next step after a verdict on a decided handle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AfterCommit {
    /// The transaction is visible. Record the confirmation.
    Confirm(Confirmation),
    /// Ask again after a pause.
    AskAgain,
    /// The transaction can never become visible. Replay exactly its slices.
    Repair,
    /// An operator has to say whether the transaction is visible.
    AskOperator,
}

/// The step after a commit's verdict. A commit that returns an error instead is always retried,
/// because the decision is final.
pub fn after_commit(
    transaction: &Transaction,
    verdict: Verdict,
    unknown_answers_before: u32,
) -> AfterCommit {
    match verdict {
        Verdict::Committed | Verdict::AlreadyCommitted => AfterCommit::Confirm(Confirmation {
            epoch: transaction.epoch,
            label: transaction.label.clone(),
            verdict,
        }),
        Verdict::Lost => AfterCommit::Repair,
        Verdict::Unknown if unknown_answers_before < UNKNOWN_ANSWERS_ALLOWED => {
            AfterCommit::AskAgain
        }
        Verdict::Unknown => AfterCommit::AskOperator,
    }
}

/// A target's answer to an abort.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AbortAnswer {
    /// It is not visible and never will be.
    Gone,
    /// It was committed: the error `conflict`.
    FoundCommitted,
    /// The outcome is unknown.
    Failed,
}

/// The next step after an abort.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AfterAbort {
    /// This label is clean in this pass.
    Clean,
    /// Ask again after a pause.
    AskAgain,
    /// The target shows a transaction that this ledger never decided. The ledger is a restored
    /// copy, or has lost its newest writes.
    LedgerIsOlder,
}

/// The step after the abort of an undecided transaction.
pub fn after_abort(answer: AbortAnswer) -> AfterAbort {
    match answer {
        AbortAnswer::Gone => AfterAbort::Clean,
        AbortAnswer::Failed => AfterAbort::AskAgain,
        AbortAnswer::FoundCommitted => AfterAbort::LedgerIsOlder,
    }
}
