//! Repairs a transaction that its target lost. Replays its slices, without the rejected
//! records, into a new transaction of the same sink and lane. Other handles and sinks are
//! unaffected.

use std::collections::BTreeMap;

use weir_ledger::LedgerError;
use weir_protocol::decide::check_replacement;
use weir_protocol::invariants::Event;
use weir_protocol::{Durable, Epoch, Lane, PreparedHandle, ProtocolError, Replacement, SinkId, SplitId, Transaction};

use crate::base::ask;
use crate::base::stop::Stop;
use crate::effects::context::Context;
use crate::effects::effect::EffectError;
use crate::effects::reread::by_split;
use crate::writing::window;

/// How often one generation repairs the same records before it gives up.
pub(crate) const MAX_REPAIRS: u32 = 3;

/// Why a transaction is repaired.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Cause {
    /// Its commit did not find it. The replacement is written like it.
    Lost,
    /// An operator resolved it as lost. The replacement follows the current configuration.
    Resolved,
}

/// The number of repairs in this generation.
#[derive(Default)]
pub(crate) struct RepairCounts(BTreeMap<(SinkId, Lane, Epoch), u32>);

impl RepairCounts {
    /// Counts one more repair of a transaction's records, and returns whether it is within the limit.
    pub(crate) fn admit(&mut self, lost: &Transaction) -> bool {
        let made = self.0.entry((lost.sink.clone(), lost.lane, lost.epoch)).or_default();
        *made += 1;
        *made <= MAX_REPAIRS
    }

    /// Forgets the epochs before the oldest one that is not visible.
    pub(crate) fn keep_from(&mut self, oldest: Option<Epoch>) {
        self.0.retain(|(_, _, epoch), _| oldest.is_some_and(|oldest| *epoch >= oldest));
    }
}

/// Prepares the replacement of a lost handle, and sends it until it is known to be durable. A
/// failure leaves an undecided transaction for the sweep, and the next attempt first asks for the
/// lost one's verdict again.
pub(crate) async fn replace(context: &Context, lost: &PreparedHandle, cause: Cause) -> Result<Durable<Replacement>, Stop> {
    let Context { pipeline, ledger, effects, .. } = context;
    let replacement = prepare(context, lost, cause).await?;
    let label = &replacement.handle.transaction.label;
    let what = format!("{label} stands in for {}", replacement.lost);
    let send = || ledger.replace(pipeline, effects.generation, &replacement);
    let durable = ask::until_answered(&effects.lease, &what, send).await?.map_err(|error| match error {
        LedgerError::Protocol(ProtocolError::Unnamed { label }) => Stop::answered_meanwhile(&label),
        error => Stop::from_ledger(error),
    })?;
    effects.monitor.observe(&Event::Replaced { lost: &replacement.lost, replacement: label })?;
    Ok(durable)
}

/// Prepares a new transaction with the records of a lost one.
pub(crate) async fn prepare(context: &Context, lost: &PreparedHandle, cause: Cause) -> Result<Replacement, Stop> {
    let (sink, lane, epoch) = (&lost.transaction.sink, lost.transaction.lane, lost.transaction.epoch);
    let (format, replay) = (context.sink(sink)?.written_format().to_owned(), window::replay_of(context, lost)?);
    let (transaction, attempt) = context.next_attempt(sink, lane, epoch).await?;
    tracing::info!(%sink, %epoch, lost = %lost.transaction.label, label = %transaction.label, "repairing a lost transaction");
    let writer = match cause {
        Cause::Lost => context.sink(sink)?.open_writer_like(lost).await.map_err(|error| Stop::from_plugin(sink, error))?,
        Cause::Resolved => context.open_writer(sink, lane).await?,
    };
    let rejected = by_split(&lost.rejected);
    let keep = |split: &SplitId, record: u64| !rejected.get(split).is_some_and(|records| records.contains(&record));
    let filled = if lost.dead_letters.is_empty() {
        replay.fill(writer, (&transaction, attempt), &lost.slices, &keep).await
    } else {
        replay.fill_with_letters(context, writer, (&transaction, attempt), lost).await
    };
    let (writer, prepared) = filled.map_err(|error| match error {
        EffectError::Forbidden(stop) => stop,
        EffectError::Plugin(error) => Stop::from_plugin(sink, error).in_repair_of(lost),
    })?;
    if let Err(error) = writer.close().await {
        tracing::debug!(%sink, %error, "a writer did not close in time");
    }
    let handle = PreparedHandle { transaction, format, handle: prepared.handle, held: prepared.records, ..lost.clone() };
    check_replacement(lost, &handle)?;
    Ok(Replacement { lost: lost.transaction.label.clone(), handle })
}
