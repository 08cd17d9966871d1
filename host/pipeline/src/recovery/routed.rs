//! Chooses the tables for which a generation of a routed pipeline has sinks, and refuses tables that
//! would share a sink or a target.

use std::collections::{BTreeMap, BTreeSet};

use weir_protocol::decide::{Obligation, unsettled};
use weir_protocol::question::AnsweredEvents;
use weir_protocol::{Manifest, PipelineFacts, SinkId};

use crate::base::codes;
use crate::base::settings::Settings;
use crate::base::stop::Stop;

/// The tables of the last manifest that still need sinks. A table that the pipeline no longer
/// writes keeps them until its commits and aborts are finished or given up.
pub fn known_tables(
    settings: &Settings,
    facts: &PipelineFacts,
    answers: &AnsweredEvents,
) -> BTreeSet<String> {
    let Some(route) = &settings.route else {
        return BTreeSet::new();
    };
    let is_open = |it: &Obligation| it.event().is_some_and(|event| !answers.covers(&event));
    let is_needed =
        |table: &&String| route.writes(table) || obligations_of(table, facts).iter().any(is_open);
    let all = facts.manifest.past.tables.values();
    all.filter(is_needed).cloned().collect()
}

/// The commits and aborts that are pending at the sinks of one table.
fn obligations_of(table: &String, facts: &PipelineFacts) -> Vec<Obligation> {
    let tables = &facts.manifest.past.tables;
    let mut without = facts.manifest.clone();
    without
        .sinks
        .retain(|it| tables.get(&it.sink) != Some(table));
    unsettled(facts, &without).unwrap_or_default()
}

/// Adds the question whether to give up a table, if `stop` is an error of a table that the pipeline
/// no longer writes.
pub(crate) fn or_give_up_table(stop: Stop, settings: &Settings, facts: &PipelineFacts) -> Stop {
    let is_skipped = |table: &&String| settings.route.iter().any(|route| !route.writes(table));
    let tables = &facts.manifest.past.tables;
    match stop
        .sink
        .as_ref()
        .and_then(|sink| tables.get(sink))
        .filter(is_skipped)
    {
        Some(table) => stop.or_give_up(&obligations_of(table, facts)),
        None => stop,
    }
}

/// Fails if two tables that the pipeline writes have the same target. Many targets ignore the case
/// of names, so a difference in case does not count.
pub(crate) fn refuse_shared_targets(settings: &Settings, manifest: &Manifest) -> Result<(), Stop> {
    let is_written = |table: &str| settings.route.iter().any(|it| it.writes(table));
    // A stranger's sink may name only its server, so the tables' names must be alike too.
    let mut alike = BTreeMap::<String, Vec<(&SinkId, &String)>>::new();
    for (sink, table) in &manifest.past.tables {
        alike
            .entry(table.to_lowercase())
            .or_default()
            .push((sink, table));
    }
    for sinks in alike.values().filter(|sinks| sinks.len() > 1) {
        let mut owners = BTreeMap::new();
        for (id, table) in sinks.iter().filter(|(_, table)| is_written(table)) {
            let Some(sink) = manifest.sink(id) else {
                continue;
            };
            let first = *owners.entry(sink.target.to_lowercase()).or_insert(table);
            if first != table {
                return Err(same_table(first, table, sink.shown()));
            }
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
    Stop::end_pipeline(codes::ROUTE_SAME_TABLE, message)
}
