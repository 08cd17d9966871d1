//! Rewinds a pipeline to an older epoch or to other positions, when an operator wants to re-read its records.

use std::collections::{BTreeMap, BTreeSet};

use thiserror::Error;

use crate::error::ProtocolError;
use crate::facts::{Decision, PipelineFacts, Positions, PreparedHandle, Seek};
use crate::ids::{Epoch, Label, SinkId, SplitId};
use crate::state::PipelineState;

/// A decision that rewinds a pipeline, and its consequences.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rewind {
    /// A snapshot of the older epoch's positions and state, without handles. It takes the next
    /// epoch number, because epoch numbers never go back.
    pub decision: Decision,
    /// How many records each sink was given since that epoch. It shows them already, and will get
    /// them again.
    pub doubled: BTreeMap<SinkId, u64>,
    /// Whether `doubled` is exact. False if a decision since that epoch was pruned, or was itself a
    /// rewind.
    pub counted: bool,
}

/// Why a pipeline cannot be rewound. Nothing has changed.
#[derive(Debug, Error)]
pub enum CannotRewind {
    /// These transactions could appear at the targets in addition to the re-read records, and Weir
    /// cannot know which of them will.
    #[error("{} transactions have pending commits", .0.len())]
    Unconfirmed(Vec<Label>),
    /// The epoch's positions are unknown.
    #[error("the ledger does not keep the checkpoint of epoch {to}")]
    NotKept {
        /// The requested epoch.
        to: Epoch,
    },
    /// The pipeline is already at that epoch.
    #[error("epoch {0} is the newest: there is nothing to read again")]
    Newest(Epoch),
    /// A window's state includes every record up to the positions, so it fits no other positions.
    #[error("it has a window, whose state Weir can restore only for an epoch")]
    HasWindow,
    /// The facts contradict themselves.
    #[error(transparent)]
    Protocol(#[from] ProtocolError),
}

/// The epochs that a pipeline can be rewound to, because the kept decisions still give their
/// positions. [`Epoch::GENESIS`] needs no positions. The newest epoch is left out.
pub fn rewindable(history: &PipelineFacts) -> BTreeSet<Epoch> {
    let mut epochs: BTreeSet<Epoch> = known_positions(history).into_keys().collect();
    epochs.insert(Epoch::GENESIS);
    epochs.remove(&history.head.epoch);
    epochs
}

/// Builds the decision that rewinds the pipeline to `to`. `history` holds every kept decision. Its
/// generation makes the decision, so raise the generation first. Every decided handle must be
/// confirmed. Debts of earlier generations are unaffected, because labels include the generation,
/// and re-read records get new labels.
pub fn rewind(history: &PipelineFacts, to: Epoch) -> Result<Rewind, CannotRewind> {
    all_confirmed(history)?;
    if to == history.head.epoch {
        return Err(CannotRewind::Newest(to));
    }
    let positions = match known_positions(history).remove(&to) {
        Some(positions) => positions,
        None if to == Epoch::GENESIS => Positions::new(),
        None => return Err(CannotRewind::NotKept { to }),
    };
    let (doubled, counted) = given_since(history, to);
    let decision = Decision {
        rewound_to: Some(to),
        state: history
            .decisions
            .iter()
            .find(|decision| decision.epoch == to)
            .and_then(|then| Some(then.state.as_ref()?.repeated())),
        ..snapshot(history, positions)
    };
    Ok(Rewind {
        decision,
        doubled,
        counted,
    })
}

/// Builds the decision that gives some splits new `positions`. `seeks` says how far each of them
/// moves. Like [`rewind`], it needs every decided handle to be confirmed.
pub fn seek(
    facts: &PipelineFacts,
    positions: &Positions,
    seeks: &BTreeMap<SplitId, Seek>,
) -> Result<Decision, CannotRewind> {
    let state = all_confirmed(facts)?;
    if facts.manifest.window.is_some() || state.window().is_some_and(|open| open.windows > 0) {
        return Err(CannotRewind::HasWindow);
    }
    let mut all = state.positions().clone();
    all.extend(positions.clone());
    Ok(Decision {
        seeks: seeks.clone(),
        ..snapshot(facts, all)
    })
}

/// The next decision, with all of the pipeline's positions and no records.
fn snapshot(facts: &PipelineFacts, positions: Positions) -> Decision {
    Decision {
        pipeline: facts.pipeline.clone(),
        generation: facts.generation,
        epoch: facts.head.epoch.next(),
        base: facts.head.epoch,
        base_hash: facts.head.hash,
        snapshot: true,
        positions,
        handles: Vec::new(),
        rewound_to: None,
        seeks: BTreeMap::new(),
        finished: Vec::new(),
        state: None,
        once: Vec::new(),
        routed: Default::default(),
    }
}

/// The pipeline's state, unless a transaction has a pending commit.
fn all_confirmed(facts: &PipelineFacts) -> Result<PipelineState, CannotRewind> {
    let state = PipelineState::from_facts(facts)?;
    let unconfirmed: Vec<Label> = state
        .unconfirmed()
        .map(|handle| handle.transaction.label.clone())
        .collect();
    if unconfirmed.is_empty() {
        Ok(state)
    } else {
        Err(CannotRewind::Unconfirmed(unconfirmed))
    }
}

/// The positions after each kept decision that has a snapshot before it, without a gap between
/// them.
fn known_positions(history: &PipelineFacts) -> BTreeMap<Epoch, Positions> {
    let mut known = BTreeMap::new();
    let mut standing: Option<(Epoch, Positions)> = None;
    for decision in &history.decisions {
        let before = standing
            .take()
            .filter(|(epoch, _)| *epoch == decision.base)
            .map(|(_, positions)| positions);
        let Some(mut positions) = (if decision.snapshot {
            Some(Positions::new())
        } else {
            before
        }) else {
            continue;
        };
        positions.extend(decision.positions.clone());
        known.insert(decision.epoch, positions.clone());
        standing = Some((decision.epoch, positions));
    }
    known
}

/// How many records each sink holds from the epochs after `to`, and whether the count is exact.
fn given_since(history: &PipelineFacts, to: Epoch) -> (BTreeMap<SinkId, u64>, bool) {
    let mut given: BTreeMap<SinkId, u64> = BTreeMap::new();
    let mut counted = true;
    let mut expected = to;
    for decision in history
        .decisions
        .iter()
        .filter(|decision| decision.epoch > to)
    {
        counted &= decision.base == expected && !decision.is_rewind();
        expected = decision.epoch;
        for handle in decision.prepared() {
            let records = given.entry(handle.transaction.sink.clone()).or_default();
            *records = records.saturating_add(held(history, handle));
        }
    }
    (given, counted)
}

/// How many records a handle makes visible.
fn held(history: &PipelineFacts, handle: &PreparedHandle) -> u64 {
    if history
        .manifest
        .sink(&handle.transaction.sink)
        .is_some_and(|sink| sink.dead_letters)
    {
        return handle.dead_letters.len() as u64;
    }
    handle
        .records_read()
        .saturating_sub(handle.rejected.len() as u64)
}
