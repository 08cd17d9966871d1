//! Chooses the tables for which a generation of a routed pipeline has sinks, and refuses tables that
//! would share a sink or a target.

use std::collections::{BTreeMap, BTreeSet};

use weir_ledger::Times;
use weir_protocol::{Manifest, PipelineFacts};

use crate::base::codes;
use crate::base::settings::Settings;
use crate::base::stop::{Stop, Then};
use crate::status::owed::Owed;

/// The tables of the last manifest that still need sinks. A table that the pipeline no longer
/// writes keeps them while any commit or abort is pending, unless `abandon` names one of them.
pub fn known_tables(settings: &Settings, facts: &PipelineFacts) -> BTreeSet<String> {
    let Some(route) = &settings.route else {
        return BTreeSet::new();
    };
    let is_settled = Owed::of(facts, &Times::default()).is_ok_and(|owed| owed.is_nothing());
    let all = &facts.manifest.past.tables;
    let abandoned = settings.abandon.iter();
    let abandoned = BTreeSet::from_iter(abandoned.filter_map(|entry| all.get(&entry.sink)));
    let is_needed =
        |table: &&String| route.writes(table) || !(is_settled || abandoned.contains(table));
    all.values().filter(is_needed).cloned().collect()
}

/// Fails if two tables that the pipeline writes have the same target. Many targets ignore the case
/// of names, so a difference in case does not count.
pub(crate) fn refuse_shared_targets(settings: &Settings, manifest: &Manifest) -> Result<(), Stop> {
    let mut owners = BTreeMap::new();
    for sink in &manifest.sinks {
        let table = manifest.past.tables.get(&sink.sink);
        let is_written = |table: &&String| settings.route.iter().any(|it| it.writes(table));
        let Some(table) = table.filter(is_written) else {
            continue;
        };
        // A stranger's sink may name only its server, and is then told apart by the table's name.
        let target = sink.target.to_lowercase();
        let name = table.to_lowercase();
        let first = *owners.entry((target, name)).or_insert(table);
        if first != table {
            return Err(same_table(first, table, sink.shown()));
        }
    }
    Ok(())
}

/// The error for two tables that would be written to one `place`.
pub fn same_table(one: &str, other: &str, place: &str) -> Stop {
    let message = format!(
        "the records name the tables {one} and {other}, which may both be written to {place}. \
         Give them clearly different names in a `map` step, or leave one out with `route.skip`"
    );
    Stop::new(codes::ROUTE_SAME_TABLE, Then::EndPipeline, message)
}
