//! Deciding an epoch whose lanes all stand at the barrier.

use std::collections::{BTreeMap, BTreeSet};

use weir_ledger::Decided;
use weir_protocol::decide::EpochDraft;
use weir_protocol::invariants::Event;
use weir_protocol::{Decision, Durable};

use crate::dead_letters::limits::Counted;
use crate::stop::Stop;
use crate::{ask, clock, dead_letters};

use super::fill::Preparing;
use super::window::WindowEpoch;
use super::{Driver, out_of_time};

impl Driver<'_> {
    /// The oldest epoch that is not decided, once every lane stands at its barrier.
    pub(super) fn next_prepared(&mut self) -> Option<Preparing> {
        let lanes = self.lanes.count;
        self.lanes.preparing.pop_front_if(|oldest| oldest.parts.len() == lanes)
    }

    /// Decides and commits the epoch, in the order that the delivery says, or finds that there is
    /// nothing to decide.
    pub(super) async fn decide(&mut self, prepared: Preparing) -> Result<(), Stop> {
        let Preparing { epoch, touched, mut parts, window } = prepared;
        for (split, position) in std::mem::take(&mut self.lanes.beginnings) {
            if !self.state.positions().contains_key(&split) {
                parts.entry(self.work.manifest.first_reading_lane()).or_default().positions.entry(split).or_insert(position);
            }
        }
        let draft = EpochDraft {
            pipeline: self.work.pipeline,
            generation: self.work.generation,
            manifest: &self.work.manifest,
            state: &self.state,
            lanes: parts,
        };
        let forgettable = match self.state.is_snapshot_due() {
            true => self.work.source.read().await.forgettable(self.state.positions()),
            false => BTreeSet::new(),
        };
        let Some(sealed) = draft.seal_with(&forgettable, window.state)? else {
            // The next one has begun under the number after it.
            return if touched { Err(Stop::internal(format!("nothing has moved in epoch {epoch}"))) } else { Ok(()) };
        };
        self.tolerate(&sealed)?;
        let counted = Counted::of(&sealed);
        let told = self.work.progress.letters(counted.letters).map(|count| {
            let letters = sealed.prepared().flat_map(|handle| &handle.dead_letters).cloned();
            (count, dead_letters::shown(letters))
        });
        self.deliver(sealed).await?;
        if let Some((count, first)) = told {
            tracing::warn!(pipeline = %self.work.pipeline, %epoch, "{count} records became dead letters, such as{first}");
        }
        if let Some(limits) = &self.work.settings.dead_letters {
            limits.decided(counted, clock::now());
        }
        Ok(())
    }

    /// Decides where splits begin before they are read. Record ids must be stable from the first
    /// `begin`, because a sink may write them before the first epoch is decided.
    pub(super) async fn list_beginnings(&mut self) -> Result<(), Stop> {
        self.lanes.beginnings.retain(|split, _| !self.state.positions().contains_key(split));
        if self.lanes.beginnings.is_empty() {
            return Ok(());
        }
        let epoch = self.next_epoch();
        self.decide(Preparing { epoch, touched: true, parts: BTreeMap::new(), window: WindowEpoch::default() }).await
    }

    /// Exactly once: makes the epoch certain to commit.
    pub(super) async fn decide_first(&mut self, decision: Decision) -> Result<(), Stop> {
        let decided = self.write(&decision).await?;
        self.state.apply_decision(&decided)?;
        self.unwritten.confirmations.clear();
        self.remove_old_files();
        let permits = decided.permits();
        if !permits.is_empty() {
            self.permits.insert(decision.epoch, permits);
        }
        tracing::debug!(pipeline = %self.work.pipeline, epoch = %decision.epoch, handles = decision.handles.len(), "decided");
        Ok(())
    }

    /// Stops the pipeline if the decision would exceed a dead-letter limit.
    fn tolerate(&self, decision: &Decision) -> Result<(), Stop> {
        let Some(limits) = &self.work.settings.dead_letters else { return Ok(()) };
        limits.allows(Counted::of(decision), clock::now()).map_err(|many| {
            let letters = decision.prepared().flat_map(|handle| &handle.dead_letters).cloned();
            Stop::too_many_letters(&many.told(limits), &dead_letters::shown(letters))
        })
    }

    /// Sends the decision until its outcome is known. Nothing that it names is aborted meanwhile.
    pub(super) async fn write(&mut self, decision: &Decision) -> Result<Durable<Decision>, Stop> {
        self.work.watch.observe(&Event::DecisionSent(decision))?;
        let (ledger, unwritten) = (&self.work.ledger, &self.unwritten.confirmations);
        let what = format!("epoch {} of pipeline {} is decided", decision.epoch, self.work.pipeline);
        let send = || ledger.decide(decision, unwritten);
        match ask::until_answered_or(&self.work.lease, &what, out_of_time(&self.work.shutdown), send).await? {
            Some(Ok(Decided::Made(decided))) => {
                self.work.watch.observe(&Event::DecisionMade(decision))?;
                let refusals = decision.prepared().flat_map(|handle| &handle.dead_letters).flat_map(|letter| &letter.refusals);
                self.work.progress.update(|progress| refusals.for_each(|refusal| progress.refused(refusal)));
                Ok(decided)
            }
            Some(Ok(Decided::Refused { generation, .. })) => {
                self.work.watch.observe(&Event::DecisionRefused(decision))?;
                Err(Stop::fenced(decision.epoch, generation))
            }
            Some(Err(error)) => Err(Stop::from_ledger(error)),
            None => Err(Stop::outcome_unknown(decision.epoch)),
        }
    }
}
