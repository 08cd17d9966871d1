//! Commit and abort, from any process. Both ask the coordinator, act on its answer, and ask again until the transaction has ended.

use crate::coordinator::{Coordinator, End, State};
use crate::error::conflict;
use crate::handle::{Handle, foreign};
use crate::types::{Error, Verdict};
use crate::{Client, audit};

/// The time-out of a producer that only fences, and never writes.
const FENCE_TIMEOUT_MS: i32 = 1000;

pub(crate) fn commit(client: &mut Client, handle: &Handle) -> Result<Verdict, Error> {
    let Handle { label, producer: ours, .. } = handle;
    if handle.spans().next().is_none() {
        return Ok(Verdict::AlreadyCommitted);
    }
    // The end of a transaction raises the epoch by one under `transaction.version` 2.
    let ended_ours = |id, epoch: i16| id == ours.id && matches!(epoch.checked_sub(ours.epoch), Some(0 | 1));
    let mut success = Verdict::AlreadyCommitted;
    client.retry(|client| {
        let coordinator = Coordinator::find(client, label)?;
        match coordinator.describe(client)? {
            State::Ongoing(producer) if producer == *ours => {
                // Kafka would report a successful commit of records that it no longer has.
                let damage = audit::damage(client, handle)?;
                damage.iter().for_each(|damage| eprintln!("warning: aborting {label}, so that the host writes it again: {damage}"));
                let end = if damage.is_some() { End::Abort } else { End::Commit };
                let v2 = handle.v2 && coordinator.has_v2(client)?;
                if coordinator.end(client, producer, end, v2)? && end == End::Commit {
                    success = Verdict::Committed;
                }
                Err(coordinator.pending("open"))
            }
            State::Committed(producer) if ended_ours(producer.id, producer.epoch) => Ok(Ok(success)),
            State::Aborted(producer) if ended_ours(producer.id, producer.epoch) => Ok(Ok(Verdict::Lost)),
            // A coordinator that is fencing the producer shows the new epoch for a moment.
            State::Ongoing(producer) if ended_ours(producer.id, producer.epoch) => Err(coordinator.pending("being fenced")),
            State::Ongoing(_) | State::Committed(_) => Ok(Err(foreign(label))),
            State::NotFound | State::Empty(_) | State::Aborted(_) => audit::verdict(client, handle).map(Ok),
        }
    })?
}

/// Ends the transaction by `EndTxn`, which fails if a late commit wins. `InitProducerId` would report success, and wipe the memory of that commit.
pub(crate) fn abort(client: &mut Client, label: &str) -> Result<(), Error> {
    client.retry(|client| {
        let coordinator = Coordinator::find(client, label)?;
        let state = coordinator.describe(client)?;
        match state {
            State::NotFound => return Ok(Ok(())),
            State::Committed(_) => return Ok(Err(conflict(format!("Kafka has committed transaction {label}")))),
            // A writer always has epoch 0, so it is fenced.
            State::Empty(producer) | State::Aborted(producer) if producer.epoch > 0 => return Ok(Ok(())),
            State::Ongoing(producer) | State::Empty(producer) | State::Aborted(producer) => match (state, coordinator.has_v2(client)?) {
                (State::Ongoing(_), v2) | (State::Empty(_), v2 @ true) => drop(coordinator.end(client, producer, End::Abort, v2)?),
                // Below version 2 an abort does not fence. No commit can win any more.
                _ => drop(coordinator.init(client, FENCE_TIMEOUT_MS)?),
            },
        }
        Err(coordinator.pending("open"))
    })?
}
