//! Adds the sinks of new routed tables to a running generation, between two epochs. The source, the
//! lanes and the other tables' sinks stay open. docs/internals/design/routing.md has the sequences.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use weir_protocol::{Manifest, SinkId};
use weir_records::Profile;
use weir_steps::route::SinkTables;

use super::context::demands_on_source;
use super::raise::may_repeat_earlier_run;
use crate::base::ask;
use crate::base::stop::Stop;
use crate::effects::commit::{Committers, OpenedCommitters};
use crate::effects::context::GenerationContext;
use crate::effects::router::Router;
use crate::effects::schemas::Declared;
use crate::ports::endpoints::Sink;
use crate::recovery::earlier_run::NewPipeline;
use crate::recovery::routed::refuse_shared_targets;
use crate::running::driver::{Driver, migrate};
use crate::writing::deferred::{self, AdapterSetup};

/// The sinks of new tables that have passed all checks.
struct CheckedSinks {
    sinks: BTreeMap<SinkId, Arc<dyn Sink>>,
    tables: SinkTables,
    opened: OpenedCommitters,
    /// The generation's manifest with these sinks.
    manifest: Manifest,
}

impl Driver<'_> {
    /// Admits the tables that the lanes have met. Returns false if a new generation must do that.
    /// Its start repeats the checks, and reports any error or question.
    pub(in crate::running::driver) async fn admit_tables(
        &mut self,
        router: &Router,
    ) -> Result<bool, Stop> {
        let context = self.context.clone();
        let GenerationContext {
            pipeline,
            ledger,
            effects,
            shutdown,
            ..
        } = &*context;
        // The source's marks so far are older than the new tables' records.
        migrate::save(&context).await?;
        effects.lease.ready().await?;
        let names = router.memory.lock().new_tables.clone();
        let checked = tokio::select! {
            biased;
            () = shutdown.wait() => None,
            checked = check(&context, router, &self.adapters, &names) => checked,
        };
        let Some(checked) = checked else {
            return Ok(false);
        };
        let what = format!("the ledger has recorded the new tables of pipeline {pipeline}");
        let write = || ledger.extend_manifest(pipeline, effects.generation, &checked.manifest);
        match ask::until_answered_or(&effects.lease, &what, shutdown.wait(), write).await? {
            Some(written) => written?,
            None => return Ok(false),
        }
        tracing::info!(%pipeline, tables = ?names, "routing to new tables");
        self.add_sinks(router, checked).await;
        migrate::save(&context).await.map(|()| true)
    }

    /// Makes the generation use sinks that the manifest in the ledger lists.
    async fn add_sinks(&mut self, router: &Router, mut checked: CheckedSinks) {
        let context = &*self.context;
        let schemas = &context.effects.schemas;
        if let Some(copies) = &schemas.copies {
            let profiles = checked.opened.profiles.iter();
            let keeping = profiles.filter(|(_, profile)| profile.table.keeps_copy);
            let sinks = keeping.map(|(id, _)| id.clone()).collect();
            let now = context.endpoints.wall_clock().now_ms();
            copies.add(sinks, &checked.tables, Some(now));
            let source = context.source().await;
            source.watch_changes(copies.copied_tables());
        }
        schemas.declared.add(checked.sinks.keys().filter_map(|id| {
            let declared = Declared::new(&context.settings.steps, &context.inputs, id)?;
            Some((id.clone(), declared))
        }));
        context.effects.connections.add_sinks(&checked.sinks);
        context.sinks.add(checked.sinks);
        let entries = std::mem::take(&mut checked.opened.manifests);
        context.committers.add(checked.opened);
        self.unfilled.add(context, &entries);
        if let Some(timers) = &mut self.timers {
            timers.start_new(&context.committers, &context.progress);
        }
        context
            .progress
            .update(|it| it.add_sinks(&entries, &checked.tables));
        context.set_manifest(checked.manifest);
        router.add_sinks(&checked.tables);
        let remembered = &mut *router.memory.lock();
        remembered.new_tables.clear();
        remembered.tables.extend(checked.tables);
    }
}

/// Opens and checks the sinks of new tables, as a start does. Returns `None` if a check fails, or if
/// the running generation does not suit them.
async fn check(
    context: &GenerationContext,
    router: &Router,
    adapters: &AdapterSetup,
    names: &BTreeSet<String>,
) -> Option<CheckedSinks> {
    let endpoints = &*context.endpoints;
    let mut manifest = Manifest::clone(&context.manifest());
    // The first tables decide how the source is read.
    if manifest.past.tables.is_empty() {
        return None;
    }
    let (mut sinks, mut tables) = (BTreeMap::new(), SinkTables::new());
    for table in names {
        endpoints.refuse_routed_loop(table).await.ok()?;
        for sink in endpoints.sinks_of_table(&context.inputs, table) {
            let id = sink.id().clone();
            let is_taken = manifest.past.tables.insert(id.clone(), table.clone());
            if is_taken.is_some() || needs_start(context, &manifest, table, &*sink) {
                return None;
            }
            tables.insert(id.clone(), table.clone());
            sinks.insert(id, sink);
        }
    }
    deferred::adapt(&mut sinks, adapters).ok()?;
    let opened = Committers::open(&sinks, None, Some(&router.memory));
    let opened = opened.await.ok()?;
    let is_served = |new: &Profile| {
        let known = router.tables.values().flatten();
        let mut known = known.filter_map(|id| context.committers.profile(id));
        known.any(|known| demands_on_source(known) == demands_on_source(new))
    };
    if !opened.profiles.values().all(is_served) {
        return None;
    }
    manifest.sinks.extend(opened.manifests.iter().cloned());
    manifest
        .sinks
        .sort_by(|one, other| one.sink.cmp(&other.sink));
    refuse_shared_targets(&context.settings, &manifest).ok()?;
    if !may_repeat_earlier_run(endpoints, &context.answers) {
        let source = context.source().await;
        let new = NewPipeline {
            manifest: &manifest,
            source: &**source,
        };
        for (id, sink) in &sinks {
            let mark = context.labels.mark(id);
            let checked = new.check_target(&*context.ledger, &**sink, &mark, endpoints.siblings());
            checked.await.ok()?;
        }
    }
    Some(CheckedSinks {
        sinks,
        tables,
        opened,
        manifest,
    })
}

/// Whether a sink needs one of the checks that only a start makes: that of record ids, or that of the
/// records which a returning table has missed.
fn needs_start(
    context: &GenerationContext,
    manifest: &Manifest,
    table: &str,
    sink: &dyn Sink,
) -> bool {
    let mut copies = context.effects.schemas.copies.iter();
    sink.is_idempotent()
        || manifest.past.left.iter().any(|it| it.sink == *sink.id())
        || copies.any(|copies| copies.stored.of_table(table).is_some())
}
