//! Gives a generation of a routed pipeline one sink for each table and configured sink.

use std::collections::BTreeSet;

use weir_protocol::PipelineFacts;
use weir_steps::route::SinkTables;

use crate::base::codes;
use crate::base::stop::Stop;
use crate::recovery::routed::{known_tables, same_table};
use crate::running::driver::{GenerationPurpose, GenerationSetup};

/// Replaces the sinks of records with those of the routed tables, and returns the table of each.
/// `known` has the pipeline's facts. Any other pipeline keeps its sinks.
pub(super) async fn add_sinks(
    setup: &mut GenerationSetup<'_>,
    known: Option<&PipelineFacts>,
) -> Result<SinkTables, Stop> {
    if !setup.endpoints.is_routed() {
        return Ok(SinkTables::new());
    }
    let mut tables = match setup.endpoints.replayed_pipeline() {
        Some(replayed) => {
            let facts = setup.ledger.peek(replayed).await?.into_iter();
            BTreeSet::from_iter(facts.flat_map(|it| it.manifest.past.tables.into_values()))
        }
        None => known.map_or_else(BTreeSet::new, |facts| {
            known_tables(setup.settings, facts, &setup.answers)
        }),
    };
    // A new table that cannot be opened is found again, so it need not be remembered.
    let new = std::mem::take(&mut setup.route_memory.lock().new_tables);
    if setup.purpose == GenerationPurpose::Run && !new.is_empty() {
        tracing::info!(pipeline = %setup.pipeline, tables = ?new, "routing to new tables");
        tables.extend(new);
    }
    setup.sinks.retain(|_, sink| sink.takes_dead_letters());
    let mut of_sinks = SinkTables::new();
    for table in tables {
        let is_written = setup.settings.route.iter().any(|it| it.writes(&table));
        if is_written && setup.purpose == GenerationPurpose::Run {
            let checked = setup.endpoints.refuse_routed_loop(&table).await;
            checked.map_err(Stop::from_discovery)?;
        }
        for sink in setup.endpoints.sinks_of_table(&setup.inputs, &table) {
            let id = sink.id().clone();
            if let Some(other) = of_sinks.insert(id.clone(), table.clone()) {
                return Err(same_table(&other, &table, &format!("sink {id}")));
            }
            setup.sinks.insert(id, sink);
        }
    }
    // Without its sink, a replay would consume the queue and deliver nothing.
    if setup.endpoints.replayed_pipeline().is_some() && of_sinks.is_empty() {
        let message = "the pipeline no longer writes the table of these replayed dead letters. \
                       Restore that table's sink, and remove the table from `route.skip`";
        return Err(Stop::end_pipeline(codes::ROUTE_MISSING, message.to_owned()));
    }
    setup.route_memory.lock().tables.clone_from(&of_sinks);
    Ok(of_sinks)
}
