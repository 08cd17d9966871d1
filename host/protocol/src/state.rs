//! A pipeline's state. It is derived from the durable facts when needed, and never stored.
//!
//! The same state serves at start, after a crash and while running. A newly written decision or
//! confirmation is applied as if it had been read.

use std::collections::{BTreeMap, BTreeSet};

use crate::decide::DECISIONS_PER_SNAPSHOT;
use crate::error::ProtocolError;
use crate::facts::{
    Answer, Confirmation, Decision, Head, MAX_EPOCHS_IN_FLIGHT, PipelineFacts, Positions,
    PreparedHandle, Replacement, Resolution,
};
use crate::ids::{Epoch, Hash, Label, SinkId};
use crate::permit::{CommitPermit, Durable};
use crate::window::WindowState;

/// A pipeline between two durable writes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PipelineState {
    head: Head,
    positions: Positions,
    window: Option<Box<WindowState>>,
    /// The handles that wait for their confirmation, by epoch. An epoch without any is not listed.
    unconfirmed: BTreeMap<Epoch, BTreeMap<Label, PreparedHandle>>,
    /// The unconfirmed handles that an operator has resolved as lost.
    lost: BTreeSet<Label>,
    decisions_since_snapshot: u64,
}

impl PipelineState {
    /// Derives the state. Checks that the decisions lead up to the head, and that confirmations and
    /// replacements refer only to decided handles (EO-1). It hashes nothing, because a decision can
    /// have many megabytes: a ledger calls [`PipelineFacts::check_chain`] when it reads them.
    pub fn from_facts(facts: &PipelineFacts) -> Result<Self, ProtocolError> {
        let mut state = Self {
            head: Head::GENESIS,
            positions: Positions::new(),
            window: None,
            unconfirmed: BTreeMap::new(),
            lost: BTreeSet::new(),
            decisions_since_snapshot: 0,
        };
        for decision in &facts.decisions {
            state.absorb(decision, facts.head.hash)?;
        }
        if state.head != facts.head {
            return Err(ProtocolError::ChainBroken {
                epoch: facts.head.epoch,
                expected: state.head.hash,
                found: facts.head.hash,
            });
        }
        state.check_positions_known(&facts.decisions)?;
        for replacement in &facts.replacements {
            state.replace_lost(replacement)?;
        }
        // At-most-once transactions also get confirmations, but are never in `unconfirmed`.
        let once: BTreeSet<_> = facts
            .decisions
            .iter()
            .flat_map(|decision| &decision.once)
            .map(|once| &once.transaction.label)
            .collect();
        for confirmation in facts
            .confirmations
            .iter()
            .filter(|confirmation| !once.contains(&confirmation.label))
        {
            state.apply_confirmation(confirmation)?;
        }
        for resolution in &facts.resolutions {
            state.resolve(resolution);
        }
        Ok(state)
    }

    /// Records a decision just made. Its base must be the head.
    pub fn apply_decision(&mut self, decision: &Durable<Decision>) -> Result<(), ProtocolError> {
        let decision = decision.get();
        if decision.base != self.head.epoch || decision.base_hash != self.head.hash {
            return Err(ProtocolError::ChainBroken {
                epoch: decision.epoch,
                expected: self.head.hash,
                found: decision.base_hash,
            });
        }
        self.absorb(decision, decision.head()?.hash)
    }

    /// Records that a handle is known to be visible.
    pub fn apply_confirmation(&mut self, confirmation: &Confirmation) -> Result<(), ProtocolError> {
        let unnamed = || ProtocolError::Unnamed {
            label: confirmation.label.clone(),
        };
        if !self
            .unconfirmed
            .get(&confirmation.epoch)
            .is_some_and(|handles| handles.contains_key(&confirmation.label))
        {
            return Err(unnamed());
        }
        self.strike(confirmation.epoch, &confirmation.label);
        Ok(())
    }

    /// Applies an operator's answer, unless the handle is already confirmed or replaced.
    fn resolve(&mut self, resolution: &Resolution) {
        let Some(epoch) = self
            .unconfirmed
            .iter()
            .find_map(|(epoch, handles)| handles.contains_key(&resolution.label).then_some(*epoch))
        else {
            return;
        };
        match resolution.answer {
            Answer::Lost => {
                self.lost.insert(resolution.label.clone());
            }
            Answer::Committed => self.strike(epoch, &resolution.label),
        }
    }

    fn strike(&mut self, epoch: Epoch, label: &Label) {
        if let Some(handles) = self.unconfirmed.get_mut(&epoch) {
            handles.remove(label);
            if handles.is_empty() {
                self.unconfirmed.remove(&epoch);
            }
        }
    }

    /// Records that another handle replaces a lost one.
    pub fn apply_replacement(
        &mut self,
        replacement: &Durable<Replacement>,
    ) -> Result<(), ProtocolError> {
        self.replace_lost(replacement.get())
    }

    /// The newest decision.
    pub fn head(&self) -> Head {
        self.head
    }

    /// Where reading resumes in each split.
    pub fn positions(&self) -> &Positions {
        &self.positions
    }

    /// The window's state, as the newest decision names it.
    pub fn window(&self) -> Option<&WindowState> {
        self.window.as_deref()
    }

    /// Decided handles that are not known to be visible, oldest epoch first.
    pub fn unconfirmed(&self) -> impl Iterator<Item = &PreparedHandle> {
        self.unconfirmed.values().flat_map(BTreeMap::values)
    }

    /// The unconfirmed handle with this label.
    pub fn pending(&self, label: &Label) -> Option<&PreparedHandle> {
        self.unconfirmed
            .values()
            .find_map(|handles| handles.get(label))
    }

    /// The oldest epoch with a handle unconfirmed at any sink.
    pub fn oldest_unconfirmed(&self) -> Option<Epoch> {
        self.unconfirmed.keys().next().copied()
    }

    /// The epoch that each sink may commit now, which is its oldest unconfirmed one (EO-9). A
    /// stalled sink does not block the others. Lists only sinks with unconfirmed handles.
    pub fn epochs_to_commit(&self) -> BTreeMap<SinkId, Epoch> {
        let mut oldest = BTreeMap::new();
        for transaction in self.unconfirmed().map(|handle| &handle.transaction) {
            oldest
                .entry(transaction.sink.clone())
                .or_insert(transaction.epoch);
        }
        oldest
    }

    /// The handles that may be committed now: those of [`Self::epochs_to_commit`], but only the
    /// first piece of each lane.
    pub fn due(&self) -> Vec<&PreparedHandle> {
        let epochs = self.epochs_to_commit();
        let mut due: Vec<_> = self
            .unconfirmed()
            .filter(|handle| {
                epochs.get(&handle.transaction.sink) == Some(&handle.transaction.epoch)
            })
            .collect();
        due.sort_by_key(|&handle| {
            (
                &handle.transaction.sink,
                handle.transaction.lane,
                handle.piece.map(|piece| piece.first),
            )
        });
        due.dedup_by_key(|&mut handle| (&handle.transaction.sink, handle.transaction.lane));
        due
    }

    /// Whether another epoch may begin, in addition to `undecided` open ones. At most two may be in
    /// flight, so a target that is down stalls the pipeline, and its backlog stays bounded.
    pub fn may_begin(&self, undecided: usize) -> bool {
        self.unconfirmed.len().saturating_add(undecided) < MAX_EPOCHS_IN_FLIGHT
    }

    /// The unconfirmed handles that an operator has resolved as lost. The operator can be wrong, so
    /// the host asks the target again, and repairs them unless the target confirms them.
    pub fn known_lost(&self) -> impl Iterator<Item = &PreparedHandle> {
        self.unconfirmed()
            .filter(|handle| self.lost.contains(&handle.transaction.label))
    }

    /// Does the next decision list every position?
    pub fn is_snapshot_due(&self) -> bool {
        self.head == Head::GENESIS
            || self.decisions_since_snapshot.saturating_add(1) >= DECISIONS_PER_SNAPSHOT
    }

    fn absorb(&mut self, decision: &Decision, hash: Hash) -> Result<(), ProtocolError> {
        if decision.epoch != decision.base.next() || decision.base < self.head.epoch {
            return Err(ProtocolError::OutOfTurn {
                expected: self.head.epoch.next(),
                found: decision.epoch,
            });
        }
        if decision.snapshot {
            self.positions.clear();
            self.decisions_since_snapshot = 0;
        } else {
            self.decisions_since_snapshot = self.decisions_since_snapshot.saturating_add(1);
        }
        self.positions.extend(decision.positions.clone());
        if !decision.handles.is_empty() {
            let handles = decision
                .handles
                .iter()
                .map(|handle| (handle.transaction.label.clone(), handle.clone()))
                .collect();
            self.unconfirmed.insert(decision.epoch, handles);
        }
        self.window = decision.state.as_deref().map(WindowState::repeated);
        self.head = Head {
            epoch: decision.epoch,
            hash,
        };
        Ok(())
    }

    /// The positions are known if the newest snapshot and all later decisions are present.
    fn check_positions_known(&self, decisions: &[Decision]) -> Result<(), ProtocolError> {
        let Some(last) = decisions.last() else {
            return Ok(());
        };
        let snapshot = decisions.iter().rposition(|decision| decision.snapshot);
        let tail = snapshot
            .and_then(|at| decisions.get(at..))
            .ok_or(ProtocolError::NoSnapshot { epoch: last.epoch })?;
        let mut expected: Option<Epoch> = None;
        for decision in tail {
            if let Some(expected) = expected.filter(|expected| *expected != decision.base) {
                return Err(ProtocolError::OutOfTurn {
                    expected,
                    found: decision.base,
                });
            }
            expected = Some(decision.epoch);
        }
        Ok(())
    }

    fn replace_lost(&mut self, replacement: &Replacement) -> Result<(), ProtocolError> {
        let epoch = replacement.handle.transaction.epoch;
        let unnamed = || ProtocolError::Unnamed {
            label: replacement.lost.clone(),
        };
        let handles = self.unconfirmed.get_mut(&epoch).ok_or_else(unnamed)?;
        handles.remove(&replacement.lost).ok_or_else(unnamed)?;
        handles.extend(
            replacement
                .handles()
                .map(|handle| (handle.transaction.label.clone(), handle.clone())),
        );
        self.lost.remove(&replacement.lost);
        Ok(())
    }
}

impl PipelineFacts {
    /// Checks that the decisions form one chain up to the head (EO-4). `hashes` has the hash of
    /// each decision's bytes.
    pub fn check_chain(&self, hashes: &[Hash]) -> Result<(), ProtocolError> {
        let bases = self.decisions.iter().skip(1).map(|next| {
            (
                next.epoch,
                Head {
                    epoch: next.base,
                    hash: next.base_hash,
                },
            )
        });
        for ((decision, hash), (epoch, base)) in self
            .decisions
            .iter()
            .zip(hashes)
            .zip(bases.chain([(self.head.epoch, self.head)]))
        {
            if decision.epoch == base.epoch && *hash != base.hash {
                return Err(ProtocolError::ChainBroken {
                    epoch,
                    expected: *hash,
                    found: base.hash,
                });
            }
        }
        PipelineState::from_facts(self).map(drop)
    }
}

impl Durable<PipelineFacts> {
    /// The state, and the right to commit every handle that is decided and not confirmed, oldest
    /// epoch first.
    pub fn recover(
        &self,
    ) -> Result<(PipelineState, BTreeMap<Epoch, Vec<CommitPermit>>), ProtocolError> {
        let state = PipelineState::from_facts(self.get())?;
        let mut permits: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for handle in state.unconfirmed() {
            permits
                .entry(handle.transaction.epoch)
                .or_default()
                .push(CommitPermit::for_handle(handle));
        }
        Ok((state, permits))
    }
}
