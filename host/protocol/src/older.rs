//! Detects a restored ledger through labels that only a newer ledger can have used. A restored
//! ledger lacks later decisions, but the targets still have their transactions. Aborting such a
//! label is harmless. If the target answers that it is committed, the ledger is older than the
//! target.

use std::collections::{BTreeMap, BTreeSet};

use crate::error::ProtocolError;
use crate::facts::{Decision, MAX_UNDECIDED_EPOCHS, PipelineFacts, Replacement};
use crate::ids::{Attempt, Epoch, Label, Labels, Lane};
use crate::permit::{AbortPermit, Durable};
use crate::state::PipelineState;

/// Equals the number of times that one generation may repair one transaction.
const REPAIRS_LOOKED_FOR: u32 = 3;

impl Durable<PipelineFacts> {
    /// Permits for this generation's labels in lanes that only earlier generations had. In the
    /// lanes that it does have, `begin` detects a used label.
    pub fn in_other_lanes(&self) -> Result<Vec<AbortPermit>, ProtocolError> {
        let facts = self.get();
        let labels = Labels::new(facts.ledger, facts.pipeline.clone());
        let written = facts
            .decisions
            .iter()
            .flat_map(Decision::prepared)
            .map(|handle| handle.transaction.lane.0.saturating_add(1));
        let lanes = written
            .chain(facts.debts.iter().map(|debt| debt.manifest.lanes))
            .max()
            .unwrap_or(0);
        let mut permits = Vec::new();
        for lane in facts.manifest.lanes..lanes {
            let next = facts.head.epoch.0.saturating_add(1)
                ..=facts.head.epoch.0.saturating_add(MAX_UNDECIDED_EPOCHS);
            for (epoch, sink) in
                next.flat_map(|epoch| facts.manifest.sinks.iter().map(move |sink| (epoch, sink)))
            {
                let transaction = labels.transaction(
                    &sink.sink,
                    facts.generation,
                    Epoch(epoch),
                    Lane(lane),
                    Attempt::FIRST,
                )?;
                permits.push(AbortPermit::for_undecided(transaction));
            }
        }
        Ok(permits)
    }

    /// For each unconfirmed transaction, permits for the labels that earlier generations would have
    /// used to repair it. Check them before a repair, because a newer ledger may already have one.
    /// For the current generation, `begin` detects a used label.
    pub fn unheard_of_repairs(&self) -> Result<BTreeMap<Label, Vec<AbortPermit>>, ProtocolError> {
        let facts = self.get();
        let labels = Labels::new(facts.ledger, facts.pipeline.clone());
        let decided = facts
            .decisions
            .iter()
            .flat_map(|decision| &decision.handles);
        let named: BTreeSet<&Label> = decided
            .chain(facts.replacements.iter().flat_map(Replacement::handles))
            .map(|handle| &handle.transaction.label)
            .collect();
        let mut repairs: BTreeMap<Label, Vec<AbortPermit>> = BTreeMap::new();
        for lost in PipelineState::from_facts(facts)?
            .unconfirmed()
            .map(|handle| &handle.transaction)
        {
            for debt in facts
                .debts
                .iter()
                .filter(|debt| debt.manifest.sink(&lost.sink).is_some())
            {
                for repair in 1..=REPAIRS_LOOKED_FOR {
                    let attempt = Attempt(Attempt::FIRST.0.saturating_add(repair));
                    let transaction = labels.transaction(
                        &lost.sink,
                        debt.generation,
                        lost.epoch,
                        lost.lane,
                        attempt,
                    )?;
                    if !named.contains(&transaction.label) {
                        repairs
                            .entry(lost.label.clone())
                            .or_default()
                            .push(AbortPermit::for_undecided(transaction));
                    }
                }
            }
        }
        Ok(repairs)
    }
}
