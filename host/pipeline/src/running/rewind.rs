//! Rewinds a pipeline that does not run, to an older epoch or to other positions.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use weir_ledger::queues::Queue;
use weir_ledger::{Decided, Ledger, LedgerError};
use weir_protocol::decide::{CannotRewind, Rewind, rewind, seek};
use weir_protocol::invariants::{Event, Monitor};
use weir_protocol::{
    Decision, Epoch, PipelineFacts, PipelineId, PipelineState, Positions, Seek, SinkId, SplitId,
};

use crate::base::lease::Lease;
use crate::base::schema_history::{DoubtOrigin, SchemaHistory};
use crate::base::stop::Stop;
use crate::base::{ask, clock};
use crate::ports::queue;
use crate::recovery::{filled, ids};

/// How long to retry a decision whose answer was lost.
const LONGEST: Duration = Duration::from_secs(10);

/// Why a pipeline was not rewound.
#[derive(Debug)]
pub enum RewindError {
    /// The rewind is not allowed.
    Cannot(CannotRewind),
    /// A ledger call failed, or an invariant of the protocol is violated.
    Stop(Stop),
}

impl<E: Into<Stop>> From<E> for RewindError {
    fn from(error: E) -> Self {
        Self::Stop(error.into())
    }
}

/// Rewinds a pipeline: raises the generation, decides the positions of the epoch `to`, and steps
/// down. `history` holds every decision that the ledger keeps. If the pipeline has continued since
/// it was read, the rewind fails.
pub async fn set_back(
    ledger: &Arc<dyn Ledger>,
    lease: &Lease,
    history: &PipelineFacts,
    to: Epoch,
) -> Result<Rewind, RewindError> {
    let planned = rewind(history, to).map_err(RewindError::Cannot)?;
    let decision = record(ledger, lease, history, planned.decision).await?;
    if to == Epoch::GENESIS {
        skip_replays(ledger, &history.pipeline, None).await?;
    }
    Ok(Rewind {
        decision,
        ..planned
    })
}

/// Like [`set_back`], but gives some splits new `positions`. `seeks` says how far each of them
/// moves. Returns the epoch that records the change.
pub async fn set_positions(
    ledger: &Arc<dyn Ledger>,
    lease: &Lease,
    facts: &PipelineFacts,
    positions: &Positions,
    seeks: &BTreeMap<SplitId, Seek>,
) -> Result<Epoch, RewindError> {
    let planned = seek(facts, positions, seeks).map_err(RewindError::Cannot)?;
    Ok(record(ledger, lease, facts, planned).await?.epoch)
}

/// Raises a generation, makes the `planned` decision in it, and steps down. Returns the decision
/// that it has made.
async fn record(
    ledger: &Arc<dyn Ledger>,
    lease: &Lease,
    history: &PipelineFacts,
    planned: Decision,
) -> Result<Decision, Stop> {
    let raised = ledger
        .raise_generation(&history.pipeline, history.generation, &history.manifest)
        .await?;
    let now = raised.get();
    if now.head != history.head {
        return Err(Stop::fenced(history.head.epoch.next(), now.generation));
    }
    let history = PipelineFacts {
        generation: now.generation,
        debts: now.debts.clone(),
        undecided_may_exist: true,
        ..history.clone()
    };
    let decision = Decision {
        generation: now.generation,
        ..planned
    };
    let schemas = SchemaHistory::load(ledger.as_ref(), &history.pipeline).await?;
    if decision.rewound_to == Some(Epoch::GENESIS) {
        filled::forget(ledger.as_ref(), &history, None).await?;
        forget_schemas(ledger.as_ref(), &history).await?;
    }
    prepare_copies(ledger.as_ref(), &history, &schemas, &decision).await?;
    ids::forget(ledger.as_ref(), &history).await?;
    let mut monitor = Monitor::from_facts(&history);
    monitor.observe(&Event::DecisionSent(&decision))?;
    decide(
        ledger,
        lease,
        "the ledger has recorded the rewind of the pipeline",
        &decision,
    )
    .await?;
    monitor.observe(&Event::DecisionMade(&decision))?;
    if let Err(error) = ledger
        .step_down(&history.pipeline, history.generation)
        .await
    {
        // The rewind succeeded. An error would invite a second one, which would duplicate the
        // records read in between.
        tracing::warn!(
            %error,
            "cannot record in the ledger that no leftover transactions need an abort; the next \
             start checks again"
        );
    }
    Ok(decision)
}

/// Marks each copy that may get events from before its last resync or fix, and lets the others meet
/// their last truncate again. `before` is the schema history before the rewind.
async fn prepare_copies(
    ledger: &dyn Ledger,
    facts: &PipelineFacts,
    before: &SchemaHistory,
    rewind: &Decision,
) -> Result<(), LedgerError> {
    let tables = before.repairs_undone_by(rewind);
    let mut schemas = SchemaHistory::load(ledger, &facts.pipeline).await?;
    let goes_back = rewind.rewound_to.is_some() || rewind.seeks.values().any(Seek::goes_back);
    let had_truncate = goes_back && schemas.forget_truncates();
    if tables.is_empty() && !had_truncate {
        return Ok(());
    }
    for sink in facts
        .manifest
        .sinks
        .iter()
        .filter(|sink| !sink.dead_letters)
    {
        let table = facts
            .manifest
            .past
            .tables
            .get(&sink.sink)
            .map_or("", String::as_str);
        if tables.contains(&table) {
            let reason = "a rewind may have brought back rows from before its last resync or fix";
            schemas.of_table_mut(table).doubt_table(
                std::slice::from_ref(&sink.sink),
                DoubtOrigin::Events,
                reason,
            );
        }
    }
    schemas.save(ledger, facts).await
}

/// Empties the schema history, so that the copies follow each migration again.
async fn forget_schemas(ledger: &dyn Ledger, facts: &PipelineFacts) -> Result<(), LedgerError> {
    match ledger.schema_history(&facts.pipeline).await? {
        Some(_) => SchemaHistory::default().save(ledger, facts).await,
        None => Ok(()),
    }
}

/// Lets a pipeline begin like a new one. Unlike a rewind to the beginning, it forgets the files
/// that the source has seen.
pub async fn start_over(
    ledger: &Arc<dyn Ledger>,
    lease: &Lease,
    history: &PipelineFacts,
) -> Result<(), RewindError> {
    if history.head.epoch != Epoch::GENESIS {
        set_back(ledger, lease, history, Epoch::GENESIS).await?;
    }
    let Some(facts) = ledger.peek(&history.pipeline).await? else {
        return Ok(());
    };
    ids::forget(ledger.as_ref(), &facts).await?;
    Ok(ledger
        .save_scan_state(&facts.pipeline, facts.generation, &[], true)
        .await?)
}

/// Drops the replayed records that still wait, because the source gives them again.
pub(super) async fn skip_replays(
    ledger: &Arc<dyn Ledger>,
    pipeline: &PipelineId,
    only: Option<&[SinkId]>,
) -> Result<(), LedgerError> {
    let is_chosen = |queue: &Queue| {
        !queue::has_late_letters(queue) && only.is_none_or(|sinks| sinks.contains(&queue.sink))
    };
    skip_queues(ledger, pipeline, is_chosen).await
}

/// Drops the records that wait in some queues of a pipeline. A queue keeps them while one of its
/// transactions may need a repair.
pub(super) async fn skip_queues(
    ledger: &Arc<dyn Ledger>,
    pipeline: &PipelineId,
    is_chosen: impl Fn(&Queue) -> bool,
) -> Result<(), LedgerError> {
    let Some(queues) = ledger.clone().queues() else {
        return Ok(());
    };
    for queue in queues
        .list()
        .await?
        .iter()
        .filter(|queue| queue.pipeline == *pipeline && !queue.waiting.is_empty())
        .filter(|queue| is_chosen(queue))
    {
        let state = ledger
            .peek(&queue.id)
            .await?
            .map(|facts| PipelineState::from_facts(&facts))
            .transpose()?;
        if state.is_none_or(|state| state.oldest_unconfirmed().is_none()) {
            queues
                .remove_delivered(&queue.id, queue.waiting.end)
                .await?;
        }
    }
    Ok(())
}

/// Writes a decision to the ledger, and retries for up to [`LONGEST`] while the outcome is unknown.
pub(crate) async fn decide(
    ledger: &Arc<dyn Ledger>,
    lease: &Lease,
    what: &'static str,
    decision: &Decision,
) -> Result<(), Stop> {
    match ask::until_answered_or(lease, what, clock::sleep(LONGEST), || {
        ledger.decide(decision, &[])
    })
    .await?
    {
        Some(Ok(Decided::Made(_))) => Ok(()),
        Some(Ok(Decided::Refused { generation, .. })) => {
            Err(Stop::fenced(decision.epoch, generation))
        }
        Some(Err(error)) => Err(Stop::from_ledger(error)),
        None => Err(Stop::outcome_unknown(decision.epoch)),
    }
}
