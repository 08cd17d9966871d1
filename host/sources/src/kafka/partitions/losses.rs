//! Records that Kafka no longer has, and the questions that accept such a loss. One question covers
//! the losses of all partitions.

use std::collections::BTreeSet;

use weir_kafka::{Error, Fetch, Fetched, Isolation, Moment, TopicId};
use weir_protocol::question::{Question, SKIP};
use weir_protocol::{Code, SplitId};
use weir_records::source::SourceError;

use super::Shared;
use super::state::{Ends, State};
use super::topics::{Fate, Known};
use crate::kafka::brokers::Client;
use crate::kafka::codes;
use crate::kafka::config::KafkaSourceConfig;
use crate::kafka::position::KafkaPosition;

/// Losses that an error describes. Its question covers all.
const LOSSES_DESCRIBED: usize = 3;

/// A position from which reading cannot go on.
pub(crate) struct Loss {
    pub(crate) code: Code,
    pub(crate) what: String,
    /// The offset at which it can.
    pub(crate) next: i64,
}

/// The event that a topic was deleted.
pub(crate) fn deletion(name: &str, id: TopicId) -> String {
    format!("deletion of {name}@{id}")
}

/// The event that records are lost at a place, without the offset at its end where reading goes on.
fn loss_at(place: &KafkaPosition) -> String {
    format!("loss in {} up to offset ", place.in_event())
}

/// The offset at which an operator lets reading go on after a loss at this place. If Kafka has lost
/// more since the question, that is a new loss at that offset.
pub(crate) fn accepted_next(config: &KafkaSourceConfig, place: &KafkaPosition) -> Option<i64> {
    let start = loss_at(place);
    let offsets = config.answers.as_ref()?.endings_after(&start);
    offsets.filter_map(|offset| offset.parse().ok()).max()
}

/// The loss that the answer to a fetch shows, if any.
pub(crate) fn loss_in(
    cluster: &mut Client,
    wanted: &Fetch,
    fetched: &Fetched,
) -> Result<Option<Loss>, Error> {
    match fetched {
        Fetched::Diverged { end } => Ok(Some(truncated(wanted.offset.min(*end)))),
        Fetched::OutOfRange => out_of_range(cluster, wanted).map(Some),
        Fetched::Records { .. } | Fetched::Deleted => Ok(None),
    }
}

/// Believes the broker only if the log's start or end confirms it. A leader that has just taken
/// over a partition with tiered storage may refuse an offset that it has.
fn out_of_range(cluster: &mut Client, wanted: &Fetch) -> Result<Loss, Error> {
    let Fetch {
        partition,
        offset,
        epoch,
    } = wanted;
    let mut ask = |moment| {
        cluster
            .offsets(std::slice::from_ref(partition), moment)?
            .get(partition)
            .copied()
            .ok_or_else(|| behind(wanted))
    };
    let start = ask(Moment::Earliest)?;
    let stable = ask(Moment::Latest)?;
    let end = ask(Moment::End)?;
    if start > *offset {
        let what = format!("Kafka has deleted the records before offset {start}");
        return Ok(Loss {
            code: codes::RECORDS_GONE,
            what,
            next: start,
        });
    }
    let mut is_refused = |epoch| {
        cluster
            .fetch(
                &Fetch {
                    epoch,
                    ..wanted.clone()
                },
                Isolation::Committed,
                1,
            )
            .map(|found| matches!(found, Fetched::OutOfRange))
    };
    // A log that never had the epoch of our last record is another log.
    if end < *offset || !is_refused(-1)? && is_refused(*epoch)? {
        Ok(truncated(stable.min(*offset)))
    } else {
        Err(behind(wanted))
    }
}

fn truncated(end: i64) -> Loss {
    Loss {
        code: codes::LOG_TRUNCATED,
        what: format!("the log was truncated to offset {end} after Weir read it"),
        next: end,
    }
}

pub(crate) fn behind(
    Fetch {
        partition, offset, ..
    }: &Fetch,
) -> Error {
    Error::unavailable(format!(
        "the leader of {partition} has not caught up with offset {offset}"
    ))
}

/// The error for a reader's loss, with the losses of all other partitions.
pub(crate) async fn error(
    shared: &Shared,
    split: &SplitId,
    place: &KafkaPosition,
    loss: Loss,
) -> SourceError {
    let code = loss.code;
    let mut all = at_decided_places(shared).await.unwrap_or_else(|error| {
        tracing::debug!(%error, "the other partitions were not checked for losses");
        Vec::new()
    });
    all.retain(|(_, place, _)| accepted_next(&shared.config, place).is_none());
    match all.iter().position(|(other, ..)| other == split) {
        Some(own) => all.swap(0, own),
        None => all.insert(0, (split.clone(), place.clone(), loss)),
    }
    let mut described: Vec<_> = all
        .iter()
        .take(LOSSES_DESCRIBED)
        .map(|(_, place, loss)| format!("{place}: {}", loss.what))
        .collect();
    described.extend(
        (all.len() > LOSSES_DESCRIBED)
            .then(|| format!("in total, {} partitions have lost records", all.len())),
    );
    let effect = match all.as_slice() {
        [(_, _, only)] => format!(
            "Weir continues at offset {}, without the lost records.",
            only.next
        ),
        _ => "Weir continues in each partition after the lost records.".to_owned(),
    };
    let events = all
        .iter()
        .map(|(_, place, loss)| format!("{}{}", loss_at(place), loss.next));
    SourceError::stop(code, described.join("; "))
        .asking(Question::about(events).choice(SKIP, effect))
}

/// The next generation begins at the decided places, so those are the ones that a question names.
pub(crate) async fn at_decided_places(
    shared: &Shared,
) -> Result<Vec<(SplitId, KafkaPosition, Loss)>, SourceError> {
    let (places, wanted): (Vec<_>, Vec<_>) = {
        let state = shared.state();
        let reachable = state
            .splits()
            .filter(|(.., watch)| watch.outage.is_none() && !watch.is_deleted);
        reachable
            .map(|(split, place, watch)| {
                (
                    (split.clone(), place.clone()),
                    place.fetch(watch.partition.clone()),
                )
            })
            .unzip()
    };
    let found = shared.brokers.ask(move |cluster| {
        let mut found = Vec::new();
        for (((split, place), wanted), fetched) in places
            .iter()
            .zip(&wanted)
            .zip(cluster.fetch_all(&wanted, Isolation::Committed, 1)?)
        {
            found.extend(
                loss_in(cluster, wanted, &fetched)?
                    .map(|loss| (split.clone(), place.clone(), loss)),
            );
        }
        Ok(found)
    });
    found.await
}

/// Stops reading a deleted topic, and remembers that for later generations.
pub(super) fn give_up(state: &mut State, (name, id): &Known) {
    if !state.marks.is_gone(*id) {
        tracing::info!("topic {name} with id {id} was deleted; continuing, as that is accepted");
        state.marks.set_gone(*id);
    }
    let real = state.marks.real_id(*id);
    state
        .watched
        .retain(|_, watch| watch.partition.id != real || watch.partition.topic != *name);
}

/// The offsets between a topic's decided positions and its last known ends.
fn undecided(state: &State, (name, id): &Known) -> u64 {
    let places = state
        .places
        .iter()
        .filter(|(_, place)| place.partition.id == *id && place.partition.topic == *name);
    places
        .filter_map(|(split, place)| {
            u64::try_from(state.last_known_end(split)? - place.offset).ok()
        })
        .sum()
}

/// Fails unless a pattern in `may_vanish` covers each of these topics.
pub(super) fn topics_are_gone(shared: &Shared, gone: &[(Known, Fate)]) -> Result<(), SourceError> {
    let state = &mut *shared.state();
    let mut lost = Vec::new();
    for (topic @ (name, id), fate) in gone {
        if matches!(fate, Fate::Hidden) || !shared.config.deletes_by_routine(name) {
            lost.push(topic.clone());
        } else if undecided(state, topic) == 0 {
            give_up(state, topic);
        } else {
            // The lanes may have read the rest already. If not, a reader finds that out.
            let real = state.marks.real_id(*id);
            let watches = state
                .watched
                .values_mut()
                .filter(|watch| watch.partition.id == real && watch.partition.topic == *name);
            let mut is_watched = false;
            for watch in watches {
                watch.ends = watch
                    .ends
                    .map(|Ends { high, .. }| Ends { stable: high, high });
                (
                    watch.is_deleted,
                    watch.outage,
                    watch.failed_fetch,
                    watch.held,
                    is_watched,
                ) = (true, None, None, None, true);
            }
            lost.extend((!is_watched).then(|| topic.clone()));
        }
    }
    if lost.is_empty() {
        Ok(())
    } else {
        Err(replaced(shared, state, &lost))
    }
}

/// Gives up the deleted topics whose last records are decided by now.
pub(super) fn settle_deleted(state: &mut State) {
    let deleted = state.splits().filter(|(.., watch)| watch.is_deleted);
    for topic in deleted
        .map(|(_, place, _)| (place.partition.topic.clone(), place.partition.id))
        .collect::<BTreeSet<_>>()
    {
        if undecided(state, &topic) == 0 {
            give_up(state, &topic);
        }
    }
}

pub(crate) fn replaced(shared: &Shared, state: &State, topics: &[Known]) -> SourceError {
    let describe = |topic @ (name, id): &Known| match undecided(state, topic) {
        0 => format!("topic {name} with id {id} is gone"),
        left => format!(
            "topic {name} with id {id} is gone with {left} records that Weir has not delivered"
        ),
    };
    let described: Vec<String> = topics.iter().map(describe).collect();
    let routine = match topics
        .iter()
        .any(|(name, _)| shared.config.deletes_by_routine(name))
    {
        true => "`may_vanish` covers only deleted topics that were read to their end",
        false => "If you delete topics regularly, list them under `may_vanish`, such as \"day-*\"",
    };
    let message = format!(
        "{}: it was deleted, the user may no longer see it, or this is another cluster. {routine}",
        described.join("; ")
    );
    let question = Question::about(topics.iter().map(|(name, id)| deletion(name, *id))).choice(
        SKIP,
        "Weir continues without the topic's unread records. It reads a new topic with the same \
         name from its earliest offset.",
    );
    SourceError::stop(codes::TOPIC_REPLACED, message).asking(question)
}
