//! Builds the [`GenerationContext`] that all tasks of a generation share, from its settings and its
//! sinks.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::sync::RwLock;
use weir_protocol::{Generation, Labels, PipelineFacts, SinkId};
use weir_records::Profile;
use weir_records::schema::Wanted;
use weir_records::source::{
    BatchLimits, MAX_BATCH_BYTES, MAX_BATCH_RECORDS, MAX_LARGE_BATCH_BYTES, MAX_RECORD_BYTES,
};

use crate::base::mutex::Mutex;
use crate::base::settings::{CheckpointConfig, DEAD_LETTER_SINK, Settings};
use crate::effects::attempts::Attempts;
use crate::effects::commit::{Committers, OpenedCommitters};
use crate::effects::connections::ConnectionShare;
use crate::effects::context::GenerationContext;
use crate::effects::copies::CopyTrackers;
use crate::effects::effect::Effects;
use crate::effects::ids::RecordIdTracker;
use crate::effects::monitor::SharedMonitor;
use crate::effects::reread::SliceReplayer;
use crate::effects::router::Router;
use crate::effects::schemas::{Declared, OmittedField, SinkSchemas};
use crate::effects::spools::Spools;
use crate::running::driver::GenerationSetup;

/// Builds the context of a generation that has been raised with `facts`.
pub(super) fn build_context(
    setup: GenerationSetup<'_>,
    facts: &PipelineFacts,
    opened: OpenedCommitters,
    spools: Option<Arc<Spools>>,
    copies: Option<CopyTrackers>,
) -> GenerationContext {
    let settings = Settings {
        checkpoint: checkpoint(&setup),
        ..setup.settings.clone()
    };
    let limits = batch_limits(&setup, settings.checkpoint, &opened.profiles);
    let awaits_commits = opened
        .profiles
        .values()
        .any(|it| it.table.reads_committed_rows);
    let labels = Labels::new(setup.ledger.id(), setup.pipeline.clone());
    let ids = Arc::new(ids(&setup, facts));
    let router = setup.settings.route.clone().map(|route| {
        let histories = copies.iter().flat_map(|copies| copies.stored.all_tables());
        let starts = histories.filter(|(_, history)| !history.starts.is_empty());
        let starts = starts.map(|(table, it)| (table.to_owned(), it.starts.clone()));
        let tables = &facts.manifest.past.tables;
        Router::new(route, tables, starts.collect(), setup.route_memory.clone())
    });
    let schemas = Arc::new(schemas(&setup, facts.generation, &opened, copies));
    let is_routed = router.is_some();
    let connections = Arc::new(ConnectionShare::new(facts.manifest.lanes, is_routed));
    connections.add_sinks(&setup.sinks);
    let effects = Effects {
        schemas,
        ids,
        connections,
        lease: setup.lease,
        monitor: SharedMonitor::new(facts),
        generation: facts.generation,
    };
    let GenerationSetup {
        endpoints,
        inputs,
        sinks,
        ledger,
        shutdown,
        progress,
        ..
    } = setup;
    GenerationContext {
        pipeline: setup.pipeline.clone(),
        manifest: Mutex::new(facts.manifest.clone().into()),
        order: setup.source.order(),
        finishes_splits: setup.source.finishes_splits(),
        has_bounded_source: setup.source.bounded(),
        replay: SliceReplayer {
            source: Arc::new(RwLock::new(setup.source)),
            limits,
            effects: effects.clone(),
        },
        committers: Committers::acting(opened, effects.clone(), is_routed),
        attempts: Attempts::default(),
        router,
        awaits_commits,
        parked: Arc::default(),
        settings,
        epoch_limit: setup.epoch_limit,
        answers: setup.answers,
        spools,
        labels,
        endpoints,
        inputs,
        sinks: sinks.into_iter().collect(),
        effects,
        ledger,
        shutdown,
        progress,
    }
}

/// The limits of an epoch, with those that deferred sinks add. A window's input says nothing about
/// the size of its output, nor does a routed pipeline's about one table. Dead letters have limits of
/// their own.
fn checkpoint(setup: &GenerationSetup<'_>) -> CheckpointConfig {
    let get_all = setup.settings.passes_records_on() && setup.settings.route.is_none();
    let sinks = setup
        .sinks
        .values()
        .filter(|sink| get_all && !sink.takes_dead_letters());
    sinks
        .filter_map(|sink| sink.part_limits())
        .fold(setup.settings.checkpoint, |checkpoint, limits| {
            limits.shorten(checkpoint)
        })
}

/// Sets up the record ids for the idempotent sinks. The records of a replay queue never change, so
/// they are not tracked.
fn ids(setup: &GenerationSetup<'_>, facts: &PipelineFacts) -> RecordIdTracker {
    let idempotent = || setup.sinks.values().filter(|sink| sink.is_idempotent());
    let may_change = setup.endpoints.replayed_pipeline().is_none();
    let of_records = idempotent()
        .find(|sink| may_change && !sink.takes_dead_letters())
        .map(|sink| sink.id().clone());
    let prefix = facts.manifest.past.own_ids.then(|| setup.pipeline.clone());
    RecordIdTracker::new(
        idempotent().map(|sink| sink.id().clone()).collect(),
        prefix,
        of_records,
    )
}

fn schemas(
    setup: &GenerationSetup<'_>,
    generation: Generation,
    opened: &OpenedCommitters,
    copies: Option<CopyTrackers>,
) -> SinkSchemas {
    SinkSchemas {
        declared: setup
            .record_sinks()
            .filter_map(|id| {
                Some((
                    id.clone(),
                    Declared::new(&setup.settings.steps, &setup.inputs, id)?,
                ))
            })
            .collect(),
        fixed: setup
            .sinks
            .iter()
            .filter_map(|(id, sink)| Some((id.clone(), sink.fixed_schema()?)))
            .collect(),
        awaited: setup.awaited.clone(),
        copies,
        omitted: setup
            .settings
            .omitted_field
            .as_deref()
            .map(|name| OmittedField::new(name, setup.settings.route.as_ref())),
        generation,
        are_wanted: wanted_schemas(opened) >= Wanted::Columns,
    }
}

/// The most detailed schemas that any sink of records asks for.
pub(super) fn wanted_schemas(opened: &OpenedCommitters) -> Wanted {
    let of_records = opened
        .profiles
        .iter()
        .filter(|(id, _)| id.as_str() != DEAD_LETTER_SINK);
    of_records
        .map(|(_, profile)| profile.schemas)
        .max()
        .unwrap_or_default()
}

/// All of a sink's profile that decides how a generation reads its source.
pub(super) fn demands_on_source(profile: &Profile) -> impl PartialEq + use<> {
    let batches = (profile.batch_bytes(), profile.max_batch_records);
    (profile.schemas, profile.ends, profile.bounds, batches)
}

/// The largest batches that every sink of records takes.
fn batch_limits(
    setup: &GenerationSetup<'_>,
    checkpoint: CheckpointConfig,
    profiles: &BTreeMap<SinkId, Profile>,
) -> BatchLimits {
    // An epoch ends at a batch boundary, so a batch is no larger than an epoch may become.
    let records = setup
        .epoch_limit
        .records(checkpoint.records)
        .map_or(MAX_BATCH_RECORDS, |most| {
            most.min(MAX_BATCH_RECORDS.into()) as u32
        });
    let ends = setup.settings.needs_record_ends();
    let mut limits = BatchLimits {
        bytes: MAX_LARGE_BATCH_BYTES,
        record_bytes: MAX_RECORD_BYTES,
        records,
        ends,
    };
    for profile in setup.record_sinks().map(|id| profiles.get(id)) {
        let bytes = profile.map_or(MAX_BATCH_BYTES, Profile::batch_bytes);
        limits.bytes = limits.bytes.min(bytes);
        let Some(profile) = profile else { continue };
        limits.ends |= profile.ends;
        limits.records = limits
            .records
            .min(profile.max_batch_records.unwrap_or(MAX_BATCH_RECORDS));
    }
    limits
}
