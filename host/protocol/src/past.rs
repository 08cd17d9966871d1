//! The configuration history that each generation passes to the next, so that a start can detect
//! changes. It gives no rights to commit or abort.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::error::ProtocolError;
use crate::facts::{Manifest, PipelineFacts, SinkManifest};
use crate::ids::{Epoch, SinkId};
use crate::state::PipelineState;

/// Most removed sinks that a pipeline remembers. Beyond this limit the oldest entry is dropped, and
/// that sink counts as new if it comes back.
pub const MAX_SINKS_REMEMBERED: usize = 100;

/// A pipeline's configuration history.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Past {
    /// The configuration file that names the pipeline, as an absolute path.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub config: Option<String>,
    /// Manifests up to Weir 0.6.0 store the entries of the option `abandon` here. Nothing reads them.
    #[serde(skip_serializing)]
    pub given_up: Vec<serde_json::Value>,
    /// The first epoch of each sink that was added after the pipeline's first epoch.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub joined: BTreeMap<SinkId, Epoch>,
    /// The sinks that were removed or that changed their target, oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub left: Vec<LeftSink>,
    /// Whether the pipeline has moved to a Flink cluster, so that no host may run it. A host that
    /// does not know the field refuses the manifest.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub moved: bool,
    /// Where it has moved to. Weir 0.3.0 did not note that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub destination: Option<Box<Destination>>,
    /// Whether idempotent sinks see the pipeline's name before each split's.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub own_ids: bool,
    /// In a pipeline with `route`, the table of each sink.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub tables: BTreeMap<SinkId, String>,
}

/// What the way back needs to know of a move to Flink.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Destination {
    /// Tells this move from the pipeline's earlier ones.
    pub id: String,
    /// Flink's folder.
    pub home: Option<String>,
    /// The connector.
    pub jar: Option<String>,
    /// The cluster's address.
    pub jobmanager: Option<String>,
    /// The folder for checkpoints.
    pub checkpoints: Option<String>,
    /// The connector's option of this name.
    pub register: Option<String>,
}

/// A sink that does not get records any more.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LeftSink {
    /// The sink.
    pub sink: SinkId,
    /// Every name of its target.
    pub target: Vec<String>,
    /// The first epoch that it received. Absent if it was there from the start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub joined: Option<Epoch>,
    /// The last epoch that it received.
    pub last: Epoch,
}

/// Records that a sink does not get, because they were read before it was there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    /// The sink.
    pub sink: SinkId,
    /// The oldest epoch that it misses.
    pub first: Epoch,
    /// The newest epoch that it misses.
    pub last: Epoch,
    /// The first epoch that it gets.
    pub from: Epoch,
    /// Why it misses them.
    pub why: Missed,
}

impl Gap {
    /// The [event](crate::question) with which an operator accepts this gap.
    pub fn event(&self) -> String {
        format!(
            "sink {} misses epochs {} to {}",
            self.sink, self.first, self.last
        )
    }
}

/// Why a sink misses records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Missed {
    /// The sink is new to the pipeline.
    New,
    /// The sink was removed and added again.
    Away,
    /// It wrote to another target.
    Moved {
        /// The old target.
        from: String,
    },
}

impl SinkManifest {
    /// Every name of the target.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        std::iter::once(&self.target)
            .chain(&self.also_known_as)
            .map(String::as_str)
    }

    /// The target's name in messages.
    pub fn shown(&self) -> &str {
        self.shown_as.as_deref().unwrap_or(&self.target)
    }

    /// Whether both sinks write to the same target, which means that their targets share a name.
    pub fn writes_where(&self, other: &SinkManifest) -> bool {
        self.names()
            .any(|name| other.names().any(|other| other == name))
    }

    /// The same, so that it differs from another target. A new server may have the old one's
    /// address.
    fn shown_beside(&self, other: &SinkManifest) -> String {
        if self.shown() == other.shown() {
            self.target.clone()
        } else {
            self.shown().to_owned()
        }
    }

    /// Adds other names of the same target.
    fn learn<'n>(&mut self, names: impl IntoIterator<Item = &'n str>) {
        for name in names {
            if !self.names().any(|known| known == name) {
                self.also_known_as.push(name.to_owned());
            }
        }
    }
}

impl Manifest {
    /// Adds target aliases from the operator. Both names in a pair refer to the same target.
    pub fn rename_targets(&mut self, same: &[(String, String)]) {
        for sink in &mut self.sinks {
            // Pairs can form a chain, in any order.
            for _ in same {
                for (was, now) in same {
                    if sink.names().any(|name| name == was || name == now) {
                        sink.learn([was.as_str(), now.as_str()]);
                    }
                }
            }
        }
    }

    /// Every name of a target that it holds.
    pub fn target_names(&mut self) -> impl Iterator<Item = &mut String> {
        let current = self
            .sinks
            .iter_mut()
            .flat_map(|sink| std::iter::once(&mut sink.target).chain(&mut sink.also_known_as));
        current.chain(self.past.left.iter_mut().flat_map(|sink| &mut sink.target))
    }

    /// Replaces each name that is a key of `names`.
    pub fn replace_names(&mut self, names: &BTreeMap<String, String>) {
        for name in self.target_names() {
            if let Some(new) = names.get(name) {
                name.clone_from(new);
            }
        }
    }

    /// Inherits the history from the previous generation, and returns the records that each sink
    /// misses.
    ///
    /// A target keeps its old names while anything is owed, so that leftovers can be settled even
    /// after several renames.
    pub fn succeed(&mut self, facts: &PipelineFacts) -> Result<Vec<Gap>, ProtocolError> {
        let owes_commits = PipelineState::from_facts(facts)?
            .oldest_unconfirmed()
            .is_some();
        if owes_commits || facts.undecided_may_exist || !facts.debts.is_empty() {
            for sink in &mut self.sinks {
                if let Some(then) = facts
                    .manifest
                    .sink(&sink.sink)
                    .filter(|then| then.writes_where(sink))
                {
                    sink.learn(then.names());
                }
            }
        }
        Ok(self.follow_sinks(facts))
    }

    /// Records which sinks were added and removed.
    fn follow_sinks(&mut self, facts: &PipelineFacts) -> Vec<Gap> {
        let before = &facts.manifest;
        let read = facts.read_up_to();
        let from = facts.head.epoch.next();
        let mut left = before.past.left.clone();
        for then in before.sinks.iter().filter(|then| !then.dead_letters) {
            if self
                .sink(&then.sink)
                .is_none_or(|now| !now.writes_where(then))
            {
                let target: Vec<String> = then.names().map(str::to_owned).collect();
                left.retain(|one| {
                    one.sink != then.sink || !one.target.iter().any(|name| target.contains(name))
                });
                left.push(LeftSink {
                    sink: then.sink.clone(),
                    target,
                    joined: before.past.joined.get(&then.sink).copied(),
                    last: read,
                });
            }
        }
        let mut gaps = Vec::new();
        let mut joined = BTreeMap::new();
        for now in self.sinks.iter().filter(|now| !now.dead_letters) {
            let then = before.sink(&now.sink);
            let since = if then.is_some_and(|then| then.writes_where(now)) {
                before.past.joined.get(&now.sink).copied()
            } else {
                let is_back = |one: &LeftSink| {
                    one.sink == now.sink
                        && one
                            .target
                            .iter()
                            .any(|name| now.names().any(|now| now == name))
                };
                let back = left.iter().position(is_back).map(|at| left.remove(at));
                let had = back.as_ref().map_or(Epoch::GENESIS, |back| back.last);
                // A new table has had no earlier records.
                let is_new_table = back.is_none()
                    && self.past.tables.get(&now.sink).is_some_and(|table| {
                        before.past.tables.values().all(|known| known != table)
                    });
                // A sink with the target of a removed one is that sink under another name.
                let renamed = before.sinks.iter().find(|then| {
                    !then.dead_letters && then.writes_where(now) && self.sink(&then.sink).is_none()
                });
                if let Some(renamed) = renamed {
                    before.past.joined.get(&renamed.sink).copied()
                } else if had >= read || is_new_table {
                    back.and_then(|back| back.joined)
                } else {
                    let why = match (back, then) {
                        (Some(_), _) => Missed::Away,
                        (None, Some(then)) => Missed::Moved {
                            from: then.shown_beside(now),
                        },
                        (None, None) => Missed::New,
                    };
                    gaps.push(Gap {
                        sink: now.sink.clone(),
                        first: had.next(),
                        last: read,
                        from,
                        why,
                    });
                    Some(from)
                }
            };
            // After a rewind to the beginning, every sink gets every record.
            joined.extend(
                since
                    .filter(|_| read > Epoch::GENESIS)
                    .map(|since| (now.sink.clone(), since)),
            );
        }
        left.drain(..left.len().saturating_sub(MAX_SINKS_REMEMBERED));
        self.past.joined = joined;
        self.past.left = left;
        gaps
    }
}

impl PipelineFacts {
    /// The last epoch whose records will not be read again. This is the newest decided epoch or,
    /// after a rewind, the epoch rewound to. 0 if no record has been read.
    fn read_up_to(&self) -> Epoch {
        let all_are_here = self
            .decisions
            .first()
            .is_none_or(|first| first.base == Epoch::GENESIS);
        if all_are_here
            && self
                .decisions
                .iter()
                .all(|decision| decision.prepared().next().is_none())
        {
            return Epoch::GENESIS;
        }
        self.decisions
            .last()
            .and_then(|newest| newest.rewound_to)
            .unwrap_or(self.head.epoch)
    }
}

impl Past {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}
