//! Facts about topics that the ledger keeps as the positions of splits without records. A mark is
//! decided like a beginning, and never changes.

use std::collections::BTreeSet;

use serde::Serialize;
use weir_kafka::{Partition, TopicId};
use weir_protocol::{Position, Positions, SplitId};

use super::start::GroupOffsets;
use crate::kafka::position::json;

/// The pipeline has started. Without this mark, a pattern that matched nothing at first would apply
/// `start: latest` to its first topic after a restart. It holds the handover, if there was one.
const STARTED: &str = "kafka:started";
/// Followed by a stand-in. It holds the id that the brokers gave the topic later.
const REAL_ID: &str = "kafka:id:";
/// Followed by the id of a deleted topic whose loss an operator has accepted.
const GONE: &str = "kafka:gone:";

#[derive(Default)]
pub(crate) struct Marks {
    all: Positions,
    undecided: BTreeSet<SplitId>,
}

impl Marks {
    /// Returns false if the split is no mark.
    pub(crate) fn take_decided(&mut self, split: &SplitId, position: &Position) -> bool {
        let is_mark = [STARTED, REAL_ID, GONE]
            .iter()
            .any(|name| split.as_str().starts_with(name));
        if is_mark {
            self.all.insert(split.clone(), position.clone());
            self.undecided.remove(split);
        }
        is_mark
    }

    pub(super) fn undecided(&self) -> impl Iterator<Item = (SplitId, Position)> {
        self.undecided
            .iter()
            .filter_map(|split| Some((split.clone(), self.all.get(split)?.clone())))
    }

    fn get(&self, name: String) -> Option<&[u8]> {
        Some(&self.all.get(&SplitId::try_from(name).ok()?)?.0)
    }

    fn set(&mut self, name: String, value: &impl Serialize) {
        if let Some(split) = SplitId::try_from(name)
            .ok()
            .filter(|split| !self.all.contains_key(split))
        {
            self.all.insert(split.clone(), json(value));
            self.undecided.insert(split);
        }
    }

    pub(super) fn set_started(&mut self, handover: Option<&GroupOffsets>) {
        match handover {
            Some(handover) => self.set(STARTED.to_owned(), handover),
            None => self.set(STARTED.to_owned(), &serde_json::Map::new()),
        }
    }

    pub(crate) fn handover(&self) -> Option<GroupOffsets> {
        serde_json::from_slice(self.get(STARTED.to_owned())?).ok()
    }

    pub(super) fn set_real_id(&mut self, stand_in: TopicId, id: TopicId) {
        self.set(format!("{REAL_ID}{stand_in}"), &id);
    }

    /// The id by which the brokers know a topic.
    pub(super) fn real_id(&self, id: TopicId) -> TopicId {
        let real = id
            .is_stand_in()
            .then(|| self.get(format!("{REAL_ID}{id}")))
            .flatten();
        real.and_then(|real| serde_json::from_slice(real).ok())
            .unwrap_or(id)
    }

    /// A position's partition, as the brokers know it.
    pub(crate) fn real(&self, partition: &Partition) -> Partition {
        Partition {
            id: self.real_id(partition.id),
            ..partition.clone()
        }
    }

    pub(super) fn set_gone(&mut self, id: TopicId) {
        self.set(format!("{GONE}{id}"), &true);
    }

    pub(crate) fn is_gone(&self, id: TopicId) -> bool {
        self.get(format!("{GONE}{id}")).is_some()
    }
}
