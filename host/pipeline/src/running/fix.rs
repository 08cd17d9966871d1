//! The ledger's side of `weir compare --fix`. A paused pipeline's queue takes the corrected rows, and
//! delivers them as it does replayed dead letters. docs/internals/design/comparisons.md has the
//! sequences.

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_ledger::queues::Queue;
use weir_ledger::{Ledger, LedgerError};
use weir_protocol::{PipelineFacts, PipelineId, Positions, SinkId, SplitId};
use weir_records::{Format, Input};

use crate::base::codes;
use crate::base::lease::Lease;
use crate::base::schema_history::{DoubtOrigin, Repair, SchemaHistory};
use crate::base::stop::{Stop, Then};
use crate::ports::queue::{self, Records};
use crate::running::rewind::{RewindError, set_positions, skip_queues};

/// The most rows in one write to the ledger. Other pipelines' decisions wait for each.
const ROWS_PER_WRITE: usize = 500;
const UNCONFIRMED: &str =
    "`weir compare --fix` has changed rows, and no comparison has confirmed them";

/// One chunk of a fix.
#[derive(Debug)]
pub struct FixChunk {
    /// The routed table, or the empty name.
    pub table: String,
    /// The sink that keeps the copy.
    pub sink: SinkId,
    /// The pipeline's positions, from which each later change gets a higher version than the rows.
    pub positions: Positions,
    /// The source's number of the next record in each split.
    pub next_records: BTreeMap<SplitId, u64>,
    /// The JSON of each row and of each delete.
    pub rows: Vec<Vec<u8>>,
}

/// Marks the copy, raises the versions, and then stores the rows in a queue. The pipeline must have
/// been paused since before the rows were read.
pub async fn store(
    ledger: &Arc<dyn Ledger>,
    lease: &Lease,
    facts: &PipelineFacts,
    chunk: FixChunk,
) -> Result<(), RewindError> {
    let mut history = SchemaHistory::load(&**ledger, &facts.pipeline).await?;
    let own = history.of_table_mut(&chunk.table);
    own.doubt_table(
        std::slice::from_ref(&chunk.sink),
        DoubtOrigin::Comparison,
        UNCONFIRMED,
    );
    own.repair = Some(Repair {
        after: facts.head.epoch,
        next_records: chunk.next_records,
    });
    history.save(&**ledger, facts).await?;
    set_positions(ledger, lease, facts, &chunk.positions, &BTreeMap::new()).await?;
    let records = Records {
        input: Input {
            format: Format::Json,
            columns: Vec::new(),
        },
        before_steps: false,
        is_fix: true,
    };
    let queue = queue::new(&facts.pipeline, &chunk.sink, &records)?;
    let store = ledger.clone().queues();
    let store = store.ok_or_else(|| Stop::internal("the ledger has no queues"))?;
    for rows in chunk.rows.chunks(ROWS_PER_WRITE) {
        let records = Vec::from_iter(rows.iter().map(|row| queue::encode(Some(row), None)));
        store.add(&queue, &records).await?;
    }
    Ok(())
}

/// Gives up the rows that still wait, unless one of their transactions has a pending commit. The
/// pipeline's pause must be complete.
pub async fn discard(ledger: &Arc<dyn Ledger>, pipeline: &PipelineId) -> Result<(), LedgerError> {
    skip_queues(ledger, pipeline, queue::has_fixed_rows).await
}

/// Whether rows of a fix have not reached their copy yet.
pub fn is_waiting(queue: &Queue, pipeline: &PipelineId) -> bool {
    queue.pipeline == *pipeline && !queue.waiting.is_empty() && queue::has_fixed_rows(queue)
}

/// Fails while rows of a fix wait. One of them could otherwise undo a later delete.
pub(crate) async fn refuse_while_rows_wait(
    ledger: &Arc<dyn Ledger>,
    pipeline: &PipelineId,
) -> Result<(), Stop> {
    let Some(store) = ledger.clone().queues() else {
        return Ok(());
    };
    let queues = store.list().await?;
    let Some(queue) = queues.iter().find(|queue| is_waiting(queue, pipeline)) else {
        return Ok(());
    };
    let message = format!(
        "the pipeline waits until the rows of an interrupted `weir compare --fix` have reached sink {}",
        queue.sink
    );
    Err(Stop::new(codes::FIX_PENDING, Then::Restart, message))
}
