//! Repairs a transaction that its target lost. Replays its slices, without the rejected
//! records, into a new transaction of the same sink and lane, or into several pieces. Other handles
//! and sinks are unaffected.

use std::collections::BTreeMap;

use weir_ledger::LedgerError;
use weir_protocol::invariants::Event;
use weir_protocol::pieces::MAX_PIECES;
use weir_protocol::rewrite::RewriteNotes;
use weir_protocol::{
    Durable, Epoch, Lane, PreparedHandle, ProtocolError, Replacement, SinkId, Transaction,
};
use weir_records::{Bounds, OpenWriter, Writer};

use crate::base::ask;
use crate::base::stop::Stop;
use crate::effects::context::GenerationContext;
use crate::effects::effect::{EffectError, RecordOrigin};
use crate::recovery::transaction_reader::{self, TransactionReader};

use crate::writing::lane::close;
use crate::writing::window;

/// How often one generation repairs the same records before it gives up.
pub(crate) const MAX_REPAIRS: u32 = 3;

/// Why a transaction is repaired.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RepairCause {
    /// The transaction's commit did not find it. The replacement is written with the same settings.
    Lost,
    /// An operator resolved the transaction as lost. The replacement follows the current
    /// configuration.
    Resolved,
}

/// The number of repairs that this generation has made for each sink, lane and epoch.
#[derive(Default)]
pub(crate) struct RepairCounts(BTreeMap<(SinkId, Lane, Epoch), u32>);

impl RepairCounts {
    /// Counts one more repair of a transaction's records, and returns whether it is within the
    /// limit.
    pub(crate) fn admit(&mut self, lost: &Transaction) -> bool {
        let made = self
            .0
            .entry((lost.sink.clone(), lost.lane, lost.epoch))
            .or_default();
        *made += 1;
        *made <= MAX_REPAIRS
    }

    /// Resets the count for a transaction's sink, lane and epoch, because one of its pieces is
    /// visible.
    pub(crate) fn reset(&mut self, piece: &Transaction) {
        self.0
            .remove(&(piece.sink.clone(), piece.lane, piece.epoch));
    }

    /// Forgets the counts of all epochs before `oldest`, the oldest epoch that is not yet visible.
    /// `None` forgets all counts.
    pub(crate) fn keep_from(&mut self, oldest: Option<Epoch>) {
        self.0
            .retain(|(_, _, epoch), _| oldest.is_some_and(|oldest| *epoch >= oldest));
    }
}

/// Prepares the replacement of a lost handle, and retries its ledger write until it is known to be
/// durable. A failure leaves an undecided transaction for the sweep, and the next attempt first
/// asks for the lost one's verdict again.
pub(crate) async fn replace(
    context: &GenerationContext,
    lost: &PreparedHandle,
    cause: RepairCause,
) -> Result<Durable<Replacement>, Stop> {
    let GenerationContext {
        pipeline,
        ledger,
        effects,
        ..
    } = context;
    let replacement = prepare(context, lost, cause, &sizes(context, lost).await?).await?;
    let label = &replacement.handle.transaction.label;
    let what = format!(
        "the ledger has recorded that {label} replaces {}",
        replacement.lost
    );
    let send = || ledger.replace(pipeline, effects.generation, &replacement);
    let durable = ask::until_answered(&effects.lease, &what, send)
        .await?
        .map_err(|error| match error {
            LedgerError::Protocol(ProtocolError::Unnamed { label }) => {
                Stop::answered_meanwhile(&label)
            }
            error => Stop::from_ledger(error),
        })?;
    effects.monitor.observe(&Event::from(&replacement))?;
    Ok(durable)
}

/// Returns the number of records for each new transaction that replaces the lost transaction.
async fn sizes(context: &GenerationContext, lost: &PreparedHandle) -> Result<Vec<u64>, Stop> {
    let GenerationContext {
        pipeline,
        ledger,
        effects,
        committers,
        ..
    } = context;
    let whole = vec![lost.records()];
    if lost.is_spooled() {
        return Ok(whole);
    }
    let notes = ask::until_answered(
        &effects.lease,
        "an operator has requested a rewrite",
        || ledger.notes(pipeline),
    )
    .await??;
    let requested = Bounds {
        records: RewriteNotes::of(&notes, &lost.transaction.label).max_records,
        bytes: None,
    };
    let bounds = committers
        .profile(&lost.transaction.sink)
        .map_or(Bounds::default(), |profile| profile.bounds)
        .and(requested);
    if transaction_reader::fits(lost, bounds) {
        return Ok(whole);
    }
    let sizes = transaction_reader::measure(context, lost, bounds).await?;
    Ok(if sizes.len() as u64 > MAX_PIECES {
        whole
    } else {
        sizes
    })
}

/// Writes the records of `lost` into new transactions, and prepares them. `sizes` has the number of
/// records for each.
pub(crate) async fn prepare(
    context: &GenerationContext,
    lost: &PreparedHandle,
    cause: RepairCause,
    sizes: &[u64],
) -> Result<Replacement, Stop> {
    let Transaction {
        sink,
        lane,
        epoch,
        label,
    } = &lost.transaction;
    let failed = |error| match error {
        EffectError::Forbidden(stop) => stop,
        EffectError::Plugin(error) => Stop::from_plugin(sink, error).in_repair_of(lost),
    };
    let format = context.sink(sink)?.written_format();
    let _connection = context.effects.connections.admit_repair(sink).await;
    let replay = window::replay_of(context, lost)?;
    let (mut transaction, mut attempt) = context.next_attempt(sink, *lane, *epoch).await?;
    tracing::info!(%sink, %epoch, lost = %label, label = %transaction.label, "repairing a lost transaction");
    let mut writer = open_writer(context, lost, cause).await?;
    let profile = writer.profile().clone();
    let mut held = TransactionReader::open(context, &replay, lost, &profile).await?;
    let mut handles = Vec::new();
    for due in lost.cut(sizes) {
        if !handles.is_empty() {
            (transaction, attempt) = context.next_attempt(sink, *lane, *epoch).await?;
        }
        let mut open = context
            .effects
            .begin(RecordOrigin::Again, writer, &transaction, attempt)
            .await
            .map_err(failed)?;
        let is_last = handles.len() + 1 == sizes.len();
        if let Err(error) = fill(context, &mut open, &mut held, due.records(), is_last).await {
            // Close the writer, so that none of its requests takes effect after the abort.
            close(sink, open.close().await);
            return Err(failed(error));
        }
        let prepared;
        (writer, prepared) = context
            .effects
            .precommit(RecordOrigin::Again, open)
            .await
            .map_err(failed)?;
        let transaction = transaction.clone();
        handles.push(PreparedHandle {
            transaction,
            format: format.to_owned(),
            handle: prepared.handle,
            held: prepared.records,
            ..due
        });
    }
    close(sink, writer.close().await);
    let mut handles = handles.into_iter();
    let handle = handles
        .next()
        .ok_or_else(|| Stop::internal(format!("nothing replaces {label}")))?;
    let replacement = Replacement {
        lost: label.clone(),
        handle,
        rest: handles.collect(),
    };
    replacement.check(lost)?;
    Ok(replacement)
}

async fn open_writer(
    context: &GenerationContext,
    lost: &PreparedHandle,
    cause: RepairCause,
) -> Result<Writer, Stop> {
    let Transaction { sink, lane, .. } = &lost.transaction;
    let mut writer = match cause {
        RepairCause::Lost => context
            .sink(sink)?
            .open_writer_like(lost)
            .await
            .map_err(|error| Stop::from_plugin(sink, error))?,
        RepairCause::Resolved => context.open_writer(sink, *lane).await?,
    };
    writer.announce_repairs();
    Ok(writer)
}

async fn fill(
    context: &GenerationContext,
    open: &mut OpenWriter,
    held: &mut TransactionReader<'_>,
    mut records: u64,
    is_last: bool,
) -> Result<(), EffectError> {
    while let Some(batch) = held.next(&mut records).await? {
        if let Some(rejection) = context
            .effects
            .invoke(RecordOrigin::Again, open, &batch)
            .await?
            .first()
        {
            let stop = Stop::rejected_again(
                &open.transaction().sink,
                &batch.split,
                batch.number(rejection.index),
                &rejection.reason,
            );
            return Err(EffectError::Forbidden(stop));
        }
    }
    if is_last {
        held.finish().await?;
    }
    Ok(())
}
