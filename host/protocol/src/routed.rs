//! The facts of a pipeline that routes each record to the sinks of one table, and their check
//! (EO-6). docs/internals/design/routing.md has the design.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::contents::{Holdings, check_contents, check_rejected, count};
use crate::facts::{Decision, Slice};
use crate::ids::{Lane, SinkId};

/// Says which records of its slices a handle holds: those of one table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RoutedShare {
    /// The field whose value names a record's table. A repair selects the records by it.
    pub field: String,
    /// The handle's table.
    pub table: String,
    /// The number of the table's records in the slices, including the rejected ones.
    pub records: u64,
}

/// Where the records that one lane has read in an epoch have gone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LaneRoutes {
    /// The slices that the lane has read.
    pub read: Vec<Slice>,
    /// The number of records for each table that has any.
    pub tables: BTreeMap<String, u64>,
    /// The number of records that were left out, because of `route.skip` or a resync.
    pub skipped: u64,
}

/// The routes of each lane that has read a record.
pub type Routes = BTreeMap<Lane, LaneRoutes>;

impl LaneRoutes {
    /// Checks that each record was skipped, is a dead letter, or is held by every sink of its
    /// table. `tables` has the table of each sink. The error describes the inconsistency.
    pub(crate) fn check(
        &self,
        holdings: &Holdings<'_>,
        tables: &BTreeMap<&SinkId, &str>,
    ) -> Result<(), String> {
        let letters = holdings.letters.map(|(_, handle)| handle);
        let refusals = || {
            let all = letters.into_iter().flat_map(|it| &it.dead_letters);
            all.flat_map(|letter| letter.refusals.iter().map(move |it| (letter, &it.sink)))
        };
        if let Some(letters) = letters {
            let sinks = BTreeSet::from_iter(refusals().filter_map(|(_, sink)| sink.as_ref()));
            holdings.check_letters(letters, &sinks)?;
        }
        let without_table = refusals().filter(|(_, sink)| sink.is_none()).count() as u64;
        let parts = self.tables.values().chain([&self.skipped, &without_table]);
        let counted = parts.fold(0, |sum: u64, part| sum.saturating_add(*part));
        if counted != count(&self.read) {
            return Err(format!(
                "{} records were read, but {counted} were routed, skipped or rejected",
                count(&self.read)
            ));
        }
        if let Some(sink) = holdings
            .handles
            .keys()
            .find(|it| !tables.contains_key(**it))
        {
            return Err(format!("sink {sink} has no table, but it prepared records"));
        }
        for (sink, table) in tables {
            let due = self.tables.get(*table).copied().unwrap_or(0);
            let by_it = refusals().filter(|(_, by)| by.as_ref() == Some(*sink));
            let refused = BTreeSet::from_iter(by_it.map(|(it, _)| (&it.split, it.record)));
            let Some(handle) = holdings.handles.get(*sink) else {
                if due == refused.len() as u64 {
                    continue;
                }
                return Err(format!(
                    "sink {sink} got {due} records, but prepared nothing"
                ));
            };
            let share = handle.routed.as_ref();
            if share.is_none_or(|share| share.table != *table || share.records != due) {
                return Err(format!(
                    "sink {sink} does not hold the {due} records of table {table}"
                ));
            }
            check_contents(handle, &self.read)
                .and_then(|()| check_rejected(handle, &refused))
                .map_err(|problem| format!("sink {sink}: {problem}"))?;
        }
        Ok(())
    }
}

impl Decision {
    /// Sets the slices of each routed handle.
    fn set_routed_slices(&mut self, slices_of: impl Fn(&LaneRoutes) -> Vec<Slice>) {
        for handle in self.handles.iter_mut().chain(&mut self.once) {
            let routes = self.routed.get(&handle.transaction.lane);
            if let Some(routes) = routes.filter(|_| handle.routed.is_some()) {
                handle.slices = slices_of(routes);
            }
        }
    }
}

// All routed handles of a lane have the same slices. The stored form has them only once, so that a
// decision does not grow with the number of tables times the number of partitions.
impl Serialize for Decision {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.routed.is_empty() {
            return Self::serialize(self, serializer);
        }
        let mut stored = self.clone();
        stored.set_routed_slices(|_| Vec::new());
        Self::serialize(&stored, serializer)
    }
}

impl<'de> Deserialize<'de> for Decision {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut decision = Self::deserialize(deserializer)?;
        decision.set_routed_slices(|routes| routes.read.clone());
        Ok(decision)
    }
}
