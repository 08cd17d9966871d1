//! Commit and abort, from any process. Both ask the coordinator, act on its answer, and ask again
//! until the transaction has ended.
//!
//! The coordinator's answer is not enough. If a Kafka 4.4 broker is killed while it ends a
//! transaction, it can report the transaction as complete after the restart, although no partition
//! got its marker. Readers would wait forever. So commit and abort also check the partitions.

use std::collections::BTreeMap;

use weir_kafka::batch::{Marker, Producer};
use weir_sdk::error::conflict;
use weir_sdk::{Error, Verdict};

use crate::audit::{self, Ending};
use crate::coordinator::{Coordinator, End, State};
use crate::error::classify;
use crate::handle::{Handle, foreign};
use crate::{Client, hanging};

pub(crate) fn commit(client: &mut Client, handle: &Handle) -> Result<Verdict, Error> {
    let Handle {
        label,
        producer: ours,
        ..
    } = handle;
    if handle.spans().next().is_none() {
        return Ok(Verdict::AlreadyCommitted);
    }
    let is_ours = |producer: Producer| producer.id == ours.id && producer.epoch >= ours.epoch;
    let mut success = Verdict::AlreadyCommitted;
    let mut seen = BTreeMap::new();
    let ended = client.retry(|client| {
        let coordinator = Coordinator::find(client, label)?;
        match coordinator.describe(client)? {
            State::Ongoing(producer) if producer == *ours => {
                // Kafka would report a successful commit of records that it no longer has.
                let damage = audit::damage(client, handle, &mut seen)?;
                damage.iter().for_each(|damage| {
                    weir_sdk::warn!("aborting {label}, so that the host writes it again: {damage}")
                });
                let end = if damage.is_some() {
                    End::Abort
                } else {
                    End::Commit
                };
                let v2 = handle.v2 && coordinator.has_v2(client)?;
                if coordinator.end(client, producer, end, v2)? && end == End::Commit {
                    success = Verdict::Committed;
                }
            }
            // An earlier try was cut off in `mark_again`.
            State::Ongoing(producer) if is_ours(producer) => {
                coordinator.end(client, producer, End::Commit, false)?;
            }
            State::Committed(producer) if is_ours(producer) => {
                let endings = audit::endings(client, handle, &seen)?;
                match endings.get(&Ending::Open) {
                    Some(open) => coordinator.mark_again(client, producer, End::Commit, open)?,
                    None if endings.contains_key(&Ending::Marked(Marker::Abort)) => {
                        return Ok(Ok(Verdict::Unknown));
                    }
                    None => return Ok(Ok(success)),
                }
            }
            State::Ongoing(_) | State::Committed(_) => return Ok(Err(foreign(label))),
            State::Doomed(_) => {}
            // Ending a transaction raises the producer epoch by at most one. A higher epoch belongs
            // to a later transaction.
            State::Aborted(producer) => {
                return audit::verdict(
                    client,
                    handle,
                    is_ours(producer) && producer.epoch - ours.epoch <= 1,
                )
                .map(Ok);
            }
            State::NotFound | State::Empty(_) => {
                return audit::verdict(client, handle, false).map(Ok);
            }
        }
        Err(coordinator.pending("open"))
    });
    ended.map_err(classify)?
}

/// Aborts with `EndTxn`, which fails if a late commit wins. `InitProducerId` would report success
/// and erase the outcome of that commit. `topic` is set if the sink has only one topic.
pub(crate) fn abort(client: &mut Client, label: &str, topic: Option<&String>) -> Result<(), Error> {
    let ended = client.retry(|client| {
        let coordinator = Coordinator::find(client, label)?;
        let (producer, end) = match (coordinator.describe(client)?, coordinator.has_v2(client)?) {
            (State::NotFound, _) => return Ok(Ok(())),
            (State::Committed(producer), _) => (producer, End::Commit),
            // A writer always has epoch 0, so it is fenced.
            (State::Empty(producer) | State::Aborted(producer), _) if producer.epoch > 0 => {
                (producer, End::Abort)
            }
            (State::Ongoing(producer) | State::Doomed(producer), v2)
            | (State::Empty(producer), v2 @ true) => {
                return coordinator
                    .end(client, producer, End::Abort, v2)
                    .and(Err(coordinator.pending("open")));
            }
            // Below version 2 an abort does not fence. No commit can win any more.
            (State::Empty(_) | State::Aborted(_), _) => {
                return coordinator
                    .fence(client)
                    .and(Err(coordinator.pending("being fenced")));
            }
        };
        match (
            hanging::partitions(client, producer.id, topic)?.as_slice(),
            end,
        ) {
            ([], End::Abort) => Ok(Ok(())),
            ([], End::Commit) => Ok(Err(conflict(format!(
                "Kafka has committed transaction {label}"
            )))),
            (open, _) => coordinator
                .mark_again(client, producer, end, open)
                .and(Err(coordinator.pending("open"))),
        }
    });
    ended.map_err(classify)?
}
