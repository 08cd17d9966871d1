//! Finds commits and sweeps that earlier generations owe, and that a new manifest could not settle
//! because it lacks their sink, target or source.

use crate::error::ProtocolError;
use crate::facts::{Manifest, PipelineFacts, SinkManifest};
use crate::ids::{Generation, Label, SinkId};
use crate::state::PipelineState;

/// A commit or a sweep that the new manifest could not settle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Obligation {
    /// The pending work.
    pub owed: Owed,
    /// Why it could not be settled.
    pub problem: Unsettled,
}

impl Obligation {
    /// The [event](crate::question) with which an operator gives up this obligation. Only one at a
    /// target that the pipeline no longer writes to can be given up.
    pub fn event(&self) -> Option<String> {
        let has_left = matches!(
            self.problem,
            Unsettled::SinkGone { .. } | Unsettled::TargetMoved { .. }
        );
        has_left.then(|| match &self.owed {
            Owed::Commit { label, .. } => format!("commit of {label}"),
            Owed::Sweep { sink, generation } => format!("aborts of {sink} after {generation}"),
        })
    }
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
        let sink = &handle.transaction.sink;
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
        found.push(Obligation { owed, problem });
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
            found.push(Obligation { owed, problem });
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
            from: then.map_or_default(|then| then.target.clone()),
        });
    };
    then.filter(|then| !then.writes_where(now))
        .map(|then| Unsettled::TargetMoved {
            from: then.target.clone(),
            to: now.target.clone(),
        })
}
