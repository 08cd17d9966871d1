//! Prepares a pipeline that does not run for a new snapshot of its source's table. The operator has
//! already moved the old tables aside. docs/internals/design/migrations.md has the sequences.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use weir_ledger::letters::{Discard, State};
use weir_ledger::{Ledger, LedgerError};
use weir_protocol::{PipelineFacts, Positions, Seek, SinkId, SplitId};

use crate::base::lease::Lease;
use crate::base::schema_history::{Repair, Resync, SchemaHistory};
use crate::base::stop::Stop;
use crate::recovery::filled;
use crate::running::rewind::{RewindError, set_positions, skip_replays};

/// The most dead letters in one write to the ledger. Other pipelines' decisions wait for each.
const LETTERS_PER_WRITE: usize = 100;

/// Where a pipeline continues after a resync.
#[derive(Debug, Default)]
pub struct ResyncPlan {
    /// The new position of each split that moves, or that no decision names yet.
    pub positions: Positions,
    /// How far each split moves.
    pub seeks: BTreeMap<SplitId, Seek>,
    /// The topics that the snapshot must fill.
    pub topics: BTreeSet<String>,
    /// The sinks that get new tables.
    pub sinks: Vec<SinkId>,
    /// The routed table to resync. The splits then stay where they are, and only that table skips the
    /// records up to `seeks`.
    pub table: Option<String>,
    /// The source's number of the next record in each split, after the move.
    pub next_records: BTreeMap<SplitId, u64>,
    /// The present time in milliseconds since 1970.
    pub now_ms: i64,
}

/// Skips the older events, gives up the dead letters, and forgets the old tables. The pipeline
/// refuses to start between the first write and the last, so a repeat finishes an interrupted call.
pub async fn resync(
    ledger: &Arc<dyn Ledger>,
    lease: &Lease,
    facts: &PipelineFacts,
    plan: ResyncPlan,
) -> Result<(), RewindError> {
    let topics = plan
        .topics
        .into_iter()
        .map(|topic| (topic, Default::default()));
    let mut resync = Resync {
        has_offsets: false,
        sinks: plan.sinks,
        since: plan.table.as_ref().map(|_| plan.now_ms),
        topics: topics.collect(),
    };
    let table = plan.table.as_deref().unwrap_or_default();
    let mut history = SchemaHistory::load(&**ledger, &facts.pipeline).await?;
    let own = history.of_table_mut(table);
    *own = SchemaHistory::of_resync(resync.clone(), facts.head.epoch, plan.now_ms);
    if plan.table.is_some() {
        let ends = plan.seeks.iter();
        own.starts = ends.map(|(split, seek)| (split.clone(), seek.to)).collect();
    } else {
        own.repair = Some(Repair {
            after: facts.head.epoch,
            next_records: plan.next_records,
        });
    }
    history.save(&**ledger, facts).await?;
    if plan.table.is_none() && !plan.positions.is_empty() {
        set_positions(ledger, lease, facts, &plan.positions, &plan.seeks).await?;
    }
    let only = plan.table.as_ref().map(|_| resync.sinks.as_slice());
    let facts = ledger.peek(&facts.pipeline).await?;
    let facts = facts.ok_or_else(|| Stop::internal("the ledger has lost the pipeline"))?;
    // This follows the move, which can reopen dead letters that an earlier rewind had marked.
    drop_older_records(ledger, &facts, &resync.sinks, only).await?;
    filled::forget(&**ledger, &facts, only).await?;
    resync.has_offsets = true;
    history.of_table_mut(table).resync = Some(resync);
    Ok(history.save(&**ledger, &facts).await?)
}

/// Empties the pipeline's replay queues, and discards its unresolved dead letters. With `only`, the
/// other sinks keep theirs.
async fn drop_older_records(
    ledger: &Arc<dyn Ledger>,
    facts: &PipelineFacts,
    sinks: &[SinkId],
    only: Option<&[SinkId]>,
) -> Result<(), LedgerError> {
    skip_replays(ledger, &facts.pipeline, only).await?;
    let Some(store) = ledger.clone().queues() else {
        return Ok(());
    };
    let mut discards = Vec::new();
    for ((name, refused_by), listed) in store.book(&facts.pipeline).await?.listed {
        let lacking = refused_by.as_ref().map_or(sinks, std::slice::from_ref);
        let is_resynced = |sink: &&SinkId| only.is_none_or(|only| only.contains(sink));
        for sink in lacking
            .iter()
            .filter(|_| listed.state == State::Open)
            .filter(is_resynced)
        {
            discards.push(Discard {
                letter: listed.key(&name),
                name: name.clone(),
                sink: sink.clone(),
            });
        }
    }
    for chunk in discards.chunks(LETTERS_PER_WRITE) {
        store.discard(&facts.pipeline, chunk).await?;
    }
    Ok(())
}
