//! Lets the sinks that keep copies follow a schema migration of the source, between two epochs.
//! docs/internals/design/migrations.md has the protocol and the sequences.

use weir_ledger::LedgerError;
use weir_protocol::question::{Question, SKIP};
use weir_protocol::{Epoch, PipelineFacts, PipelineState, SinkId};
use weir_records::migration::{Applied, CopyMark, Outcome, Request};

use crate::base::schema_history::{NewSchema, PendingMigration, SchemaHistory};
use crate::base::stop::Stop;
use crate::base::{ask, codes};
use crate::effects::commit::OpenedCommitters;
use crate::effects::context::GenerationContext;
use crate::effects::copies::{CopyTracker, CopyTrackers};
use crate::running::fix;
use crate::status::progress::Publisher;

use super::{GenerationPurpose, GenerationSetup, out_of_time};

/// Reads the schema history, if a sink keeps a copy of the table whose changes the source delivers.
/// A replay queue uses the history of its pipeline.
pub(super) async fn trackers(
    setup: &GenerationSetup<'_>,
    opened: &OpenedCommitters,
    facts: &PipelineFacts,
    state: &PipelineState,
) -> Result<Option<CopyTrackers>, Stop> {
    if !setup.endpoints.gives_changes() {
        return Ok(None);
    }
    let replayed = setup.endpoints.replayed_pipeline();
    let pipeline = replayed.unwrap_or(setup.pipeline);
    let stored = setup.ledger.schema_history(pipeline).await?;
    let mut history = SchemaHistory::from_stored(pipeline, stored.as_deref())?;
    if replayed.is_none() {
        publish(&setup.progress, &history);
    }
    let is_interrupted = |it: &SchemaHistory| it.resync.as_ref().is_some_and(|it| !it.has_offsets);
    if setup.purpose == GenerationPurpose::Run
        && let Some((table, _)) = history.all_tables().find(|(_, it)| is_interrupted(it))
    {
        let flag = if table.is_empty() { "" } else { " --table=" };
        let message = format!(
            "`weir resync` was interrupted, so pipeline {pipeline} could write older events to \
             its new tables; run `weir resync {pipeline}{flag}{table}` again"
        );
        return Err(Stop::end_pipeline(codes::RESYNC_INCOMPLETE, message));
    }
    if setup.purpose == GenerationPurpose::Run && replayed.is_none() {
        fix::refuse_while_rows_wait(&setup.ledger, pipeline).await?;
    }
    let keeps_copy = |id: &&SinkId| {
        opened
            .profiles
            .get(id)
            .is_some_and(|it| it.table.keeps_copy)
    };
    let sinks = Vec::from_iter(setup.record_sinks().filter(keeps_copy).cloned());
    if stored.is_none() && !state.positions().is_empty() && !setup.endpoints.is_routed() {
        history.adopted_at = Some(setup.endpoints.wall_clock().now_ms());
    }
    if history.all_tables().any(|(_, it)| it.resync.is_some()) {
        setup.source.watch_snapshots();
    }
    let tables = &facts.manifest.past.tables;
    // A routed pipeline may get its first copy later, and must keep the source's marks for that.
    let has_copies = !sinks.is_empty() || setup.endpoints.is_routed();
    let copies = has_copies.then(|| CopyTrackers::new(sinks, tables, history, stored.is_none()));
    if let Some(copies) = &copies {
        let skipped = setup.settings.route.iter().flat_map(|it| it.skip.clone());
        let mark = CopyMark {
            names: Some(skipped.collect()),
            concerns_new_tables: true,
            reason: "`route.skip` has left out its events for a while".to_owned(),
            ..CopyMark::default()
        };
        copies.note_for_later(&mark);
    }
    let copied = copies.as_ref().map(CopyTrackers::copied_tables);
    setup.source.watch_changes(copied.unwrap_or_default());
    Ok(copies)
}

/// Adds the source's marks to the history, and writes that to the ledger if it has changed. Call this
/// before each decision, because the records of that decision are not read again. Fails with a
/// question if the source has dropped or renamed a table.
pub(super) async fn save(context: &GenerationContext) -> Result<(), Stop> {
    let asked = take_marks(context).await;
    write_history(context).await.and(asked)
}

/// Like [`save`], once the source has reported the statements from before this generation.
pub(super) async fn save_first(context: &GenerationContext) -> Result<(), Stop> {
    let asked = take_marks(context).await;
    for copies in context
        .effects
        .schemas
        .copies
        .iter()
        .flat_map(CopyTrackers::all)
    {
        if !copies.read(SchemaHistory::has_older_statements) {
            copies.change(SchemaHistory::note_older_statements);
        }
    }
    write_history(context).await.and(asked)
}

async fn take_marks(context: &GenerationContext) -> Result<(), Stop> {
    let marks = context.source().await.take_marks();
    let Some(copies) = &context.effects.schemas.copies else {
        return Ok(());
    };
    let asked = Vec::from_iter(
        marks
            .iter()
            .filter(|mark| copies.mark(mark, &context.answers)),
    );
    let Some(first) = asked.first() else {
        return Ok(());
    };
    let effect = format!(
        "Weir continues. The copy keeps its rows, and is marked until `weir compare {} --fix` or a \
         resync has corrected it.",
        context.pipeline
    );
    let question =
        Question::about(asked.iter().filter_map(|it| it.event.clone())).choice(SKIP, effect);
    Err(Stop::end_pipeline(codes::TABLE_STATEMENT, first.reason.clone()).asking(question))
}

async fn write_history(context: &GenerationContext) -> Result<(), Stop> {
    let copies = context.effects.schemas.copies.as_ref();
    let Some(history) = copies.and_then(CopyTrackers::take_unsaved) else {
        return Ok(());
    };
    if context.endpoints.replayed_pipeline().is_some() {
        return Ok(());
    }
    let GenerationContext {
        pipeline,
        ledger,
        effects,
        ..
    } = context;
    let stored = history.to_stored();
    let what = format!("the ledger has recorded the schemas of pipeline {pipeline}");
    let write = || ledger.save_schema_history(pipeline, effects.generation, &stored);
    let written =
        ask::until_answered_or(&effects.lease, &what, out_of_time(&context.shutdown), write);
    let unavailable = || LedgerError::Unavailable {
        message: "the pipeline was stopped before its schemas were recorded".to_owned(),
    };
    written.await?.unwrap_or_else(|| Err(unavailable()))?;
    publish(&context.progress, &history);
    Ok(())
}

/// Shows why the copies may differ, and logs each reason once.
fn publish(progress: &Publisher, history: &SchemaHistory) {
    let pipeline = progress.pipeline();
    let doubts = history.doubts();
    for doubt in &doubts {
        if progress.is_new_warning(&doubt.to_string()) {
            tracing::warn!(%pipeline, "{doubt}. {}", doubt.advice(pipeline));
        }
    }
    progress.update(|progress| {
        progress.doubts = doubts;
        progress.equal_at = history.equal_at();
    });
}

/// Follows the migration that has begun, or else the oldest one for which a split waits, if that is
/// due. `epoch` is the newest decided epoch, and all transactions must be committed. Returns
/// whether a table has changed, so that the open instances may have an outdated view of it.
pub(super) async fn follow(context: &GenerationContext, epoch: Epoch) -> Result<bool, Stop> {
    let all = context.effects.schemas.copies.as_ref();
    let Some(all) = all.filter(|_| context.endpoints.replayed_pipeline().is_none()) else {
        return Ok(false);
    };
    if let Some(copies) = all.with_begun_migration() {
        return follow_table(context, copies, Vec::new(), epoch).await;
    }
    if !context.parked.is_due() {
        return Ok(false);
    }
    let mut waiting = context.parked.migrations();
    waiting.sort_by_key(|new| new.timestamp);
    let of_table = |table: &str| {
        let own = waiting.iter().filter(|new| new.table == table);
        Vec::from_iter(own.cloned())
    };
    // The first schemas of many routed tables are recorded in one step. That ends where a split
    // may have an older schema that no lane has seen yet.
    let checked_until = context.parked.checked_until();
    for (index, new) in waiting.iter().enumerate() {
        let Some(copies) = all.of_table(&new.table) else {
            continue;
        };
        if index == 0 && !copies.has_no_rows() {
            return follow_table(context, copies, of_table(&new.table), epoch).await;
        }
        if copies.read(|history| history.find(&new.schema)).is_some() {
            continue;
        }
        if index > 0 && (new.timestamp > checked_until || !copies.has_no_rows()) {
            break;
        }
        copies.change(|history| {
            if let Some(first) = history.oldest(of_table(&new.table)) {
                history.add_newest(&first, Default::default(), epoch);
            }
        });
    }
    save(context).await.map(|()| false)
}

/// Like [`follow`], for the copies of one table that may have rows.
async fn follow_table(
    context: &GenerationContext,
    copies: &CopyTracker,
    waiting: Vec<NewSchema>,
    epoch: Epoch,
) -> Result<bool, Stop> {
    let history = copies.read(SchemaHistory::clone);
    let begun = history
        .pending
        .as_ref()
        .filter(|pending| pending.has_begun());
    let Some(new) = begun
        .map(|begun| begun.new.clone())
        .or_else(|| history.oldest(waiting))
    else {
        return Ok(false);
    };
    if begun.is_none() && history.is_late(&new) {
        copies.change(|history| history.add_late(&copies.sinks, &new));
        return save(context).await.map(|()| false);
    }
    let mut pending = history.resume_or_begin(new);
    for sink in &copies.sinks {
        if !pending.applied.contains_key(sink) {
            migrate_sink(context, copies, &history, &mut pending, sink).await?;
        }
    }
    let has_changed_table = pending.applied.values().any(|it| it.has_changed_table);
    copies.change(|history| history.add_newest(&pending.new, pending.applied, epoch));
    save(context).await.map(|()| has_changed_table)
}

/// Calls one sink, and adds its answer to `pending`. The ledger knows of the call before it begins.
async fn migrate_sink(
    context: &GenerationContext,
    copies: &CopyTracker,
    history: &SchemaHistory,
    pending: &mut PendingMigration,
    sink: &SinkId,
) -> Result<(), Stop> {
    pending.stop = None;
    copies.change(|history| history.pending = Some(pending.clone()));
    save(context).await?;
    let may_be_passed = history
        .adopted_at
        .is_some_and(|time| pending.new.timestamp < time);
    let request = Request {
        number: history.next_number(),
        defaults: pending.new.defaults.clone(),
        removed_earlier: history.removed.iter().cloned().collect(),
        may_stop: context.settings.stops_at_migrations && !may_be_passed,
        answers: pending.answers.clone(),
        columns_at_stop: pending
            .columns_at_stop
            .get(sink)
            .cloned()
            .unwrap_or_default(),
        truncates: false,
    };
    let schemas = history
        .current_schema(sink)
        .into_iter()
        .chain([pending.new.schema.clone()]);
    let schemas =
        schemas.filter_map(|it| context.effects.schemas.declared_over(sink, it.to_schema()));
    let outcome = context
        .effects
        .migrate(context.sink(sink)?, schemas.collect(), request);
    match outcome.await.map_err(|error| error.stop(sink))? {
        Outcome::Applied(mut applied) => {
            if context.endpoints.hides_defaults() {
                doubt_new_columns(history, pending, sink, &mut applied);
            }
            pending.applied.insert(sink.clone(), applied);
            Ok(())
        }
        Outcome::Stop { message, columns } => {
            let message = format!("sink {sink}: {message}");
            pending
                .columns_at_stop
                .entry(sink.clone())
                .or_insert(columns);
            pending.stop = Some(message.clone());
            copies.change(|history| history.pending = Some(pending.clone()));
            save(context).await?;
            Err(Stop::end_pipeline(codes::MIGRATION_UNCLEAR, message).of_sink(sink))
        }
    }
}

/// Doubts each new column, because it may have a default. A null in its first event does not rule
/// that out: the application may have written that null.
fn doubt_new_columns(
    history: &SchemaHistory,
    PendingMigration { new, answers, .. }: &PendingMigration,
    sink: &SinkId,
    applied: &mut Applied,
) {
    let Some(previous) = history.current_schema(sink) else {
        return;
    };
    for name in new.schema.fields().map(|field| &field.name) {
        let is_continued = previous.has(name) || applied.renamed.iter().any(|it| it.1 == *name);
        if !is_continued && !answers.kept.contains(name) {
            let reason = "the events do not report defaults, and if this new column has one, the \
                          older rows lack it";
            applied.doubts.push((name.clone(), reason.to_owned()));
        }
    }
}
