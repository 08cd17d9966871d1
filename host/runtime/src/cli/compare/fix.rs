//! `weir compare --fix` corrects the rows that differ, chunk by chunk, while the pipeline is paused.
//! docs/internals/design/comparisons.md has the sequences.

use std::sync::Arc;

use serde::Serialize;
use weir_engine::TableReader;
use weir_ledger::Ledger;
use weir_pipeline::fix::{self, FixChunk};
use weir_pipeline::shutdown;
use weir_protocol::{PipelineFacts, PipelineId, PipelineState, SinkId};
use weir_rows::compare::{Events, Fix, FixRecords, Plan};
use weir_service::clock;
use weir_service::units::counted;
use weir_sources::kafka::KafkaSourceConfig;
use weir_sources::{DELETED, SourceKind as _};
use weir_steps::position::all_of_source;

use super::scan::Table;
use super::{Comparer, CopiedTable};
use crate::cli::Failure;
use crate::cli::access::{PipelineAccess, with_pipeline};
use crate::cli::confirm::confirm_or;
use crate::cli::ledger::open;
use crate::cli::offsets::KafkaPipeline;
use crate::cli::one_shot::stop_on_signal;
use crate::cli::pause::{end_pause, is_paused};
use crate::cli::replay::deliver::{RECORDS_KEPT, drain_queues};
use crate::cli::rewind::{not_done, reposition};
use crate::error::code;

/// What a fix has done to one copy. The field names are keys of the JSON output.
#[derive(Clone, Copy, Default, Serialize)]
pub(super) struct FixedRows {
    pub(super) written: usize,
    pub(super) deleted: usize,
}

/// Corrects one copy.
pub(super) struct Fixer<'a> {
    comparer: &'a Comparer<'a>,
    kafka: &'a KafkaPipeline<'a>,
    routed_name: &'a str,
    sink: &'a SinkId,
    source_name: String,
    pub(super) fixed: FixedRows,
}

impl<'a> Fixer<'a> {
    /// Fails if a fix could destroy rows of this copy, or write values that do not belong there.
    pub(super) fn new(
        comparer: &'a Comparer<'a>,
        kafka: &'a KafkaPipeline<'a>,
        (table, sink): (&'a CopiedTable, &'a SinkId),
        (source, events): (&TableReader, &Events),
    ) -> Result<Self, Failure> {
        let why = if source.table.is_replica {
            "the source is a read-only replica, whose rows may be older than the copy's. Pass the URL \
             of the primary server"
        } else if table.may_have_other_sources {
            "several source tables may fill it, so a fix could delete the rows of the others. Use \
             `weir resync` instead"
        } else if events.fields.is_none() && !comparer.args.all_columns {
            "its events have no schema, so Weir cannot tell whether the producer leaves out a column. \
             If they have each column of the copy, add `--all-columns`"
        } else {
            return Ok(Self {
                comparer,
                kafka,
                routed_name: &table.routed_name,
                sink,
                source_name: source.table.name.clone(),
                fixed: FixedRows::default(),
            });
        };
        Err(not_fixed(comparer, sink, why))
    }

    /// Corrects one chunk of rows, with the values that `source` has once the pipeline is paused.
    pub(super) async fn apply(
        &mut self,
        fix: Fix,
        plan: &Plan,
        source: &mut Table,
    ) -> Result<(), Failure> {
        let comparer = self.comparer;
        let id = &comparer.args.pause.pipeline;
        if let Some(column) = plan.unwritable.as_ref().filter(|_| fix.writes_rows()) {
            let why = format!(
                "Weir cannot read the column {column:?} as the events have it. Use `weir resync` instead"
            );
            return Err(not_fixed(comparer, self.sink, &why));
        }
        let deletes = self.fixed.deleted + fix.deletes();
        if fix.deletes() > 0 && deletes > comparer.args.max_deletes {
            let consequences = format!(
                "The fix of pipeline {id} deletes {} from the copy of sink {}, because {} at the source \
                 lacks them. Check that the source's URL names the right database.",
                counted(deletes as u64, "row"),
                self.sink,
                self.source_name
            );
            confirm_or(&consequences, &format!("--max-deletes {deletes}"))?;
        }
        let fixed = while_paused(comparer, id, async |access| {
            let fixed = reposition(access, id, async |ledger, lease, facts| {
                let (chunk, fixed) = self.read_chunk((fix, plan, source), ledger, &facts).await?;
                let stored = fix::store(ledger, lease, &facts, chunk).await;
                stored.map(|()| fixed).map_err(|why| not_done(&facts, why))
            })
            .await?;
            let queues = access.ledger().await?.queues();
            let queues =
                queues.ok_or_else(|| not_fixed(comparer, self.sink, "the ledger has no queues"))?;
            let delivered =
                drain_queues(access, comparer.config, comparer.plugins, &*queues, id).await;
            delivered.map(|()| fixed).map_err(|failure| match failure {
                Failure::Coded {
                    code: code::REPLAY_INCOMPLETE,
                    message,
                    ..
                } => not_fixed(
                    comparer,
                    self.sink,
                    message
                        .trim_end_matches(RECORDS_KEPT)
                        .trim_end_matches(". "),
                ),
                other => other,
            })
        });
        let FixedRows { written, deleted } = fixed.await?;
        self.fixed.written += written;
        self.fixed.deleted += deleted;
        Ok(())
    }

    async fn read_chunk(
        &self,
        (mut fix, plan, source): (Fix, &Plan, &mut Table),
        ledger: &Arc<dyn Ledger>,
        facts: &PipelineFacts,
    ) -> Result<(FixChunk, FixedRows), Failure> {
        let KafkaPipeline {
            source: config,
            folder,
            ..
        } = self.kafka;
        let state = PipelineState::from_facts(facts)?;
        let scan_state = ledger.scan_state(&facts.pipeline).await?;
        let stored = (&all_of_source(state.positions()), scan_state.as_deref());
        let raised = config
            .raise_versions(folder, stored, clock::now_ms())
            .await?;

        let mut records = FixRecords::default();
        source
            .scan(|side, page| fix.take_rows(side, page, &mut records))
            .await?;
        fix.add_deletes(plan, &mut records);
        let fixed = FixedRows {
            written: records.rows.len(),
            deleted: records.deletes.len(),
        };
        // No event stands behind these rows, so only their version and their table have metadata.
        let value = |name: &str| match Some(name) {
            field if field == config.version_field() => raised.version.to_string(),
            field if field == config.table_field() && !self.routed_name.is_empty() => {
                serde_json::json!(self.routed_name).to_string()
            }
            _ => "null".to_owned(),
        };
        let rows = records.finish(|is_delete| {
            let metadata = config
                .metadata_fields()
                .into_iter()
                .map(|name| (name.clone(), value(&name)));
            metadata
                .chain([(DELETED.to_owned(), is_delete.to_string())])
                .collect()
        });
        let chunk = FixChunk {
            table: self.routed_name.to_owned(),
            sink: self.sink.clone(),
            next_records: KafkaSourceConfig::record_numbers(&raised.positions),
            positions: raised.positions,
            rows,
        };
        Ok((chunk, fixed))
    }
}

/// Gives up the rows of an interrupted fix, which keep the pipeline from reading.
pub(super) async fn discard_leftovers(
    comparer: &Comparer<'_>,
    id: &PipelineId,
) -> Result<(), Failure> {
    let Some(store) = open(&comparer.config.ledger).await?.queues() else {
        return Ok(());
    };
    let queues = store.list().await?;
    if queues.iter().any(|queue| fix::is_waiting(queue, id)) {
        while_paused(comparer, id, async |access| discard(access, id).await).await?;
    }
    Ok(())
}

async fn discard(access: &PipelineAccess, id: &PipelineId) -> Result<(), Failure> {
    Ok(fix::discard(&access.ledger().await?, id).await?)
}

/// Pauses the pipeline for `work`, and then lets it run again unless it was paused before. After a
/// failure, the rows that have not reached the copy are given up, so that the pipeline can continue.
async fn while_paused<T>(
    comparer: &Comparer<'_>,
    id: &PipelineId,
    work: impl AsyncFnOnce(&PipelineAccess) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let ledger = &comparer.config.ledger;
    let pause = &comparer.args.pause;
    let was_paused = is_paused(comparer.reader, id).await?;
    let held_work = async |access: &PipelineAccess| match access.is_paused() {
        true => work(access).await,
        false => Err(failure(format!(
            "pipeline {id} was resumed during its fix; run the command again"
        ))),
    };
    let done = match pause.complete().await {
        Ok(()) => with_pipeline(ledger, id, held_work).await,
        Err(failure) => Err(failure),
    };
    if done.is_err() && pause.complete().await.is_ok() {
        with_pipeline(ledger, id, async |access| discard(access, id).await).await?;
    }
    if !was_paused {
        end_pause(ledger, id).await?;
    }
    done
}

/// Returns at SIGINT or SIGTERM. The delivery of a chunk listens for them, so they no longer end the
/// process by themselves.
pub(super) async fn interruption(id: &PipelineId) -> Failure {
    let (stopper, shutdown) = shutdown::channel();
    tokio::select! {
        no_signals = stop_on_signal(&stopper) => no_signals,
        () = shutdown.wait() => failure(format!(
            "a signal has stopped the fix. If that has left the pipeline paused, run `weir resume {id}`"
        )),
    }
}

fn not_fixed(comparer: &Comparer<'_>, sink: &SinkId, why: &str) -> Failure {
    let id = &comparer.args.pause.pipeline;
    failure(format!(
        "the copy of sink {sink} in pipeline {id} cannot be fixed: {why}"
    ))
}

fn failure(message: String) -> Failure {
    Failure::not_possible(code::FIX_NOT_POSSIBLE, message)
}
