//! Finds commits and sweeps that earlier generations owe, and that a new manifest could not settle
//! because it lacks their sink, target or source.

use crate::error::ProtocolError;
use crate::facts::{Manifest, PipelineFacts, SinkManifest};
use crate::ids::{Epoch, Generation, Label, SinkId};
use crate::state::PipelineState;

/// A commit or a sweep that the new manifest could not settle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Obligation {
    /// The pending work.
    pub owed: Owed,
    /// Why it could not be settled.
    pub problem: Unsettled,
    /// The generation that decided the transaction, or that may have left some.
    pub by: Generation,
    /// The transaction's epoch. For a sweep, the newest decided epoch when its generation ended.
    pub epoch: Epoch,
    /// Every name of the affected target.
    pub at: Vec<String>,
}

/// The pending work of an obligation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Owed {
    /// A decided handle is not known to be visible.
    Commit {
        /// The sink.
        sink: SinkId,
        /// The handle's label.
        label: Label,
    },
    /// A generation that ended may have left transactions.
    Sweep {
        /// The sink.
        sink: SinkId,
        /// The generation.
        generation: Generation,
    },
}

impl Owed {
    /// The sink that owes it.
    pub fn sink(&self) -> &SinkId {
        match self {
            Owed::Commit { sink, .. } | Owed::Sweep { sink, .. } => sink,
        }
    }
}

/// Why the new manifest cannot settle an obligation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unsettled {
    /// The config has no such sink any more.
    SinkGone {
        /// Its old target.
        from: String,
    },
    /// The sink writes somewhere else now.
    TargetMoved {
        /// The old target.
        from: String,
        /// The new target.
        to: String,
    },
    /// The plugin does not commit handles of this format.
    FormatUnknown {
        /// The format.
        format: String,
    },
    /// The config has a different source now, so a lost transaction could not be repaired.
    SourceMoved {
        /// The old source.
        from: String,
        /// The new source.
        to: String,
    },
}

/// The obligations that a start with `wanted` would leave unsettled. Call this before raising the
/// generation, so that a wrong config changes nothing. `wanted` must already have the targets'
/// earlier names from [`Manifest::succeed`].
pub fn unsettled(
    facts: &PipelineFacts,
    wanted: &Manifest,
) -> Result<Vec<Obligation>, ProtocolError> {
    let state = PipelineState::from_facts(facts)?;
    let mut found = Vec::new();
    for handle in state.unconfirmed() {
        let (sink, epoch) = (&handle.transaction.sink, handle.transaction.epoch);
        let mut problem = moved(&facts.manifest, wanted, sink);
        if problem.is_none()
            && wanted
                .sink(sink)
                .is_some_and(|now| !now.handle_formats.contains(&handle.format))
        {
            problem = Some(Unsettled::FormatUnknown {
                format: handle.format.clone(),
            });
        }
        if problem.is_none() && facts.manifest.source != wanted.source {
            problem = Some(Unsettled::SourceMoved {
                from: facts.manifest.source.clone(),
                to: wanted.source.clone(),
            });
        }
        let Some(problem) = problem else { continue };
        let owed = Owed::Commit {
            sink: sink.clone(),
            label: handle.transaction.label.clone(),
        };
        let decision = facts
            .decisions
            .iter()
            .find(|decision| decision.epoch == epoch);
        let by = decision.map_or(facts.generation, |decision| decision.generation);
        found.push(Obligation {
            owed,
            problem,
            by,
            epoch,
            at: names(&facts.manifest, sink),
        });
    }
    for debt in facts.debts.iter().cloned().chain(facts.under_way()) {
        for SinkManifest { sink, .. } in &debt.manifest.sinks {
            let Some(problem) = moved(&debt.manifest, wanted, sink) else {
                continue;
            };
            let owed = Owed::Sweep {
                sink: sink.clone(),
                generation: debt.generation,
            };
            found.push(Obligation {
                owed,
                problem,
                by: debt.generation,
                epoch: debt.base,
                at: names(&debt.manifest, sink),
            });
        }
    }
    Ok(found)
}

/// Does a sink write to the same target under two manifests?
pub fn still_writes_there(before: &Manifest, now: &Manifest, sink: &SinkId) -> bool {
    moved(before, now, sink).is_none()
}

fn moved(before: &Manifest, wanted: &Manifest, sink: &SinkId) -> Option<Unsettled> {
    let then = before.sink(sink);
    let Some(now) = wanted.sink(sink) else {
        return Some(Unsettled::SinkGone {
            from: then.map(|then| then.target.clone()).unwrap_or_default(),
        });
    };
    then.filter(|then| !then.writes_where(now))
        .map(|then| Unsettled::TargetMoved {
            from: then.target.clone(),
            to: now.target.clone(),
        })
}

fn names(manifest: &Manifest, sink: &SinkId) -> Vec<String> {
    manifest
        .sink(sink)
        .into_iter()
        .flat_map(SinkManifest::names)
        .map(str::to_owned)
        .collect()
}
