//! The tasks that keep the state up to date. Partitions with a leader, partitions without one, and
//! the list of topics each have their own loop, so that a silent broker delays only its own
//! partitions.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use weir_kafka::{Error, Moment, Offsets, Partition, TopicId};
use weir_protocol::SplitId;
use weir_protocol::question::{ACCEPT, Question};
use weir_records::source::SourceError;

use super::state::{Ends, HELD_AFTER, PartitionState, State, Trouble};
use super::{Shared, end, losses, open_transaction, start, topics, waiting};
use crate::kafka::brokers::Client;
use crate::kafka::codes::{self, coded};
use crate::kafka::position::{KafkaPosition, foreign};

/// How often the end offsets are fetched, with one request per leader.
pub(super) const REFRESH_EVERY: Duration = Duration::from_millis(200);
/// The shortest time between two lists of the topics.
const DISCOVERY_PAUSE: Duration = Duration::from_secs(1);
/// How often Weir asks for a topic that does not exist yet.
const AWAITED_EVERY: Duration = Duration::from_secs(3);
/// How long a leader may keep the others waiting.
pub(super) const LEADER_PATIENCE: Duration = Duration::from_secs(3);

/// A partition to look at.
struct Asked {
    split: SplitId,
    partition: Partition,
    /// The known stable offset. If the log ends there, no transaction is open.
    stable: Option<i64>,
    has_place: bool,
}

/// A partition's ends, and its earliest offset if it has no place yet.
type Found = Result<(Ends, Option<i64>), Error>;

/// `is_first_run`: the ledger has no position of the pipeline.
pub(crate) async fn first_refresh(shared: &Shared, is_first_run: bool) -> Result<(), SourceError> {
    let config = &shared.config;
    let known = shared
        .state()
        .places
        .values()
        .map(|place| place.partition.topic.clone())
        .collect::<Vec<_>>();
    let mut new = refresh_topics(shared).await?;
    // `start` also applies to a topic that the user has just added by name.
    new.retain(|_, partition| {
        is_first_run
            || config.topics.contains(&partition.topic) && !known.contains(&partition.topic)
    });
    start::begin(shared, &new, is_first_run).await?;
    start::warn_if_ignored(shared, is_first_run || !new.is_empty());
    let started = tokio::time::Instant::now();
    loop {
        refresh_ends(
            shared,
            |watch| watch.ends.is_none(),
            LEADER_PATIENCE.max(config.timeout.0 / 2),
        )
        .await?;
        let (waiting, all, are_placed) = {
            let state = shared.state();
            let waiting = state
                .watched
                .values()
                .filter(|watch| watch.ends.is_none())
                .count();
            (
                waiting,
                state.watched.len(),
                state.splits().count() == state.watched.len(),
            )
        };
        // A bounded run needs every end. The partitions of a new topic get a moment for their
        // elections.
        if waiting == 0
            || config.is_following()
                && waiting < all
                && (are_placed || started.elapsed() >= LEADER_PATIENCE.min(config.timeout.0))
        {
            break;
        }
        if started.elapsed() >= config.timeout.0 {
            return shared.state().first_trouble().map_or(Ok(()), Err);
        }
        tokio::time::sleep(REFRESH_EVERY).await;
    }
    if !config.is_following() {
        end::apply(shared).await?;
        name_holders(shared, Duration::ZERO).await;
    }
    if shared.state().watched.is_empty() && config.pattern.is_some() {
        tracing::warn!("no Kafka topic matches `pattern` yet; waiting for one");
    }
    Ok(())
}

pub(crate) async fn keep_refreshing(shared: Arc<Shared>) {
    let Err(error) = tokio::select! {
        failed = watch_healthy(&shared) => failed,
        failed = watch_troubled(&shared) => failed,
        failed = watch_topics(&shared) => failed,
    };
    shared.state().failure = Some(error);
    shared.refreshed.notify_one();
}

async fn watch_healthy(shared: &Arc<Shared>) -> Result<Infallible, SourceError> {
    loop {
        waiting::until_needed(shared).await;
        refresh_ends(shared, |watch| watch.outage.is_none(), LEADER_PATIENCE).await?;
        shared.needs_attention.notify_one();
        losses::settle_deleted(&mut shared.state());
        shared
            .state()
            .total_outage(shared.config.timeout.0)
            .map_or(Ok(()), Err)?;
        shared.refreshed.notify_one();
    }
}

async fn watch_troubled(shared: &Shared) -> Result<Infallible, SourceError> {
    loop {
        if shared.state().ends_if_idle().is_some() {
            shared.needs_attention.notified().await;
        }
        tokio::time::sleep(REFRESH_EVERY).await;
        refresh_ends(
            shared,
            |watch| watch.outage.is_some(),
            shared.config.timeout.0,
        )
        .await?;
        name_holders(shared, HELD_AFTER).await;
    }
}

async fn watch_topics(shared: &Shared) -> Result<Infallible, SourceError> {
    loop {
        let every = shared.config.discover_every.0.max(REFRESH_EVERY);
        let every = if shared.state().awaited.is_empty() {
            every
        } else {
            every.min(AWAITED_EVERY)
        };
        let is_urgent = tokio::time::timeout(every, shared.misses_a_topic.notified())
            .await
            .is_ok();
        match refresh_topics(shared).await {
            // The other loops report an outage, as long as they have a partition to look at.
            Err(error) if error.retry && !shared.state().watched.is_empty() => {
                tracing::debug!(%error, "the topics were not listed")
            }
            answer => drop(answer?),
        }
        if is_urgent {
            tokio::time::sleep(DISCOVERY_PAUSE).await;
        }
    }
}

/// Watches every partition of the topics to read, and returns those without a place.
async fn refresh_topics(shared: &Shared) -> Result<BTreeMap<SplitId, Partition>, SourceError> {
    let found = topics::topics(shared).await?;
    let state = &mut *shared.state();
    let mut new = BTreeMap::new();
    let mut counts: BTreeMap<_, _> = found
        .iter()
        .map(|(topic, id)| ((topic.name.clone(), *id), topic.leaders.len() as i32))
        .collect();
    // A broker that lags behind may not know the newest partitions.
    for Partition { topic, id, index } in state.places.values().map(|place| &place.partition) {
        counts
            .entry((topic.clone(), *id))
            .and_modify(|count| *count = (*count).max(index + 1));
    }
    for ((topic, id), count) in &counts {
        if shared.config.needs_order {
            ask_if_grown(shared, state, (topic, *id), *count)?;
        }
        for partition in (0..*count).map(|index| Partition {
            topic: topic.clone(),
            id: *id,
            index,
        }) {
            let split = SplitId::try_from(partition.split()).map_err(|_| foreign(&partition))?;
            let real = state.marks.real(&partition);
            let watch = state
                .watched
                .entry(split.clone())
                .or_insert_with(|| PartitionState::new(real.clone(), *id));
            (watch.partition, watch.is_deleted) = (real.clone(), false);
            new.extend((!state.places.contains_key(&split)).then_some((split, real)));
        }
    }
    // Nothing is known to be lost with a topic that was deleted before it had a leader.
    state.watched.retain(|split, watch| {
        state.places.contains_key(split)
            || counts.contains_key(&(watch.partition.topic.clone(), watch.id))
    });
    Ok(new)
}

/// Asks before a sink without versions gets records from the new partitions of a topic.
fn ask_if_grown(
    shared: &Shared,
    state: &State,
    (topic, id): (&str, TopicId),
    count: i32,
) -> Result<(), SourceError> {
    let placed = state
        .places
        .values()
        .map(|place| &place.partition)
        .filter(|known| known.id == id && known.topic == topic);
    let watched = state
        .watched
        .values()
        .filter(|watch| watch.id == id && watch.partition.topic == topic)
        .map(|watch| &watch.partition);
    if let Some(before) = placed
        .chain(watched)
        .map(|known| known.index + 1)
        .max()
        .filter(|before| *before < count)
        && let event = format!("growth of {topic}@{id} to {count} partitions")
        && !shared.config.is_answered(&event)
    {
        let message = format!(
            "topic {topic} has grown from {before} to {count} partitions, so an older record of a \
             key can arrive after a newer one. To keep the newer one, set the sink's `version`"
        );
        let effect = "Weir reads the new partitions. Until it has caught up, an older record can \
                      replace a newer one.";
        let question = Question::about([event]).choice(ACCEPT, effect);
        return Err(SourceError::stop(codes::SUSPECT, message).asking(question));
    }
    Ok(())
}

/// Asks once for the ends of the chosen partitions. One without a place begins at its earliest
/// offset. Fails only if a retry cannot help.
async fn refresh_ends(
    shared: &Shared,
    is_chosen: impl Fn(&PartitionState) -> bool,
    patience: Duration,
) -> Result<(), SourceError> {
    let (asked, has_failed): (Vec<Asked>, bool) = {
        let state = shared.state();
        let chosen = || {
            state
                .watched
                .iter()
                .filter(|(_, watch)| !watch.is_deleted && is_chosen(watch))
        };
        let ask = |(split, watch): (&SplitId, &PartitionState)| Asked {
            split: split.clone(),
            partition: watch.partition.clone(),
            stable: watch.ends.map(|ends| ends.stable),
            has_place: state.places.contains_key(split),
        };
        (
            chosen().map(ask).collect(),
            chosen().any(|(_, watch)| watch.outage.is_some()),
        )
    };
    if asked.is_empty() {
        return Ok(());
    }
    let answer = shared.brokers.ask(move |cluster| {
        if has_failed {
            cluster.ask_another();
        }
        Ok(asked
            .iter()
            .map(|asked| asked.split.clone())
            .zip(ends(cluster, &asked, patience))
            .collect::<Vec<_>>())
    });
    let answer = answer.await?;
    let mut state = shared.state();
    for (split, answer) in answer {
        let Some(watch) = state
            .watched
            .get_mut(&split)
            .filter(|watch| !watch.is_deleted)
        else {
            continue;
        };
        match answer {
            Some(Ok((ends, earliest))) => {
                let partition = Partition {
                    id: watch.id,
                    ..watch.partition.clone()
                };
                earliest.into_iter().for_each(|offset| {
                    state.begin(&split, KafkaPosition::at(partition.clone(), offset))
                });
                state.set_ends(&split, ends);
            }
            Some(Err(error)) if !error.is_lasting() => {
                Trouble::note(&mut watch.outage, coded(error))
            }
            // The rights on a topic may be deleted with it. The list of topics tells.
            Some(Err(error)) if !error.is_denial() || !shared.config.is_following() => {
                return Err(coded(error));
            }
            Some(Err(_)) | None => {
                let error = Error::unavailable(format!(
                    "the brokers do not list topic {}",
                    watch.partition.topic
                ));
                Trouble::note(&mut watch.outage, coded(error));
                shared.misses_a_topic.notify_one();
            }
        }
    }
    Ok(())
}

/// `None` for a partition whose topic no broker knows.
fn ends(cluster: &mut Client, asked: &[Asked], patience: Duration) -> Vec<Option<Found>> {
    let mut list = |moment, is_needed: &dyn Fn(&Asked) -> bool| {
        let partitions: Vec<Partition> = asked
            .iter()
            .filter(|asked| is_needed(asked))
            .map(|asked| asked.partition.clone())
            .collect();
        cluster.offsets_of_each(&partitions, moment, patience)
    };
    let offset = |all: &Offsets, asked: &Asked| all.get(&asked.partition).cloned()?.transpose();
    // In this order, a stable offset before the end proves an open transaction.
    let high = list(Moment::End, &|_| true);
    let has_moved = |asked: &Asked| {
        offset(&high, asked).is_some_and(|high| high.is_ok_and(|high| Some(high) != asked.stable))
    };
    let stable = list(Moment::Latest, &has_moved);
    let earliest = list(Moment::Earliest, &|asked| {
        !asked.has_place && has_moved(asked)
    });
    let answer = |asked: &Asked| {
        let high = offset(&high, asked)?;
        let stable = if has_moved(asked) {
            offset(&stable, asked)?
        } else {
            high.clone()
        };
        let earliest = if asked.has_place || high.is_err() {
            None
        } else {
            Some(offset(&earliest, asked)?)
        };
        let ends = high.and_then(|high| {
            stable.map(|stable| Ends {
                stable,
                high: high.max(stable),
            })
        });
        Some(ends.and_then(|ends| Ok((ends, earliest.transpose()?))))
    };
    let all: Vec<_> = asked.iter().map(answer).collect();
    if all.iter().any(|answer| !matches!(answer, Some(Ok(_)))) {
        cluster.forget_topics();
    }
    all
}

/// Names the transactions that have been open for this long.
async fn name_holders(shared: &Shared, after: Duration) {
    let unnamed = |watch: &PartitionState| {
        watch
            .held
            .as_ref()
            .is_some_and(|held| held.name.is_none() && held.since.elapsed() >= after)
    };
    let held: Vec<_> = {
        let state = shared.state();
        let held = state.watched.iter().filter(|(_, watch)| unnamed(watch));
        held.filter_map(|(split, watch)| {
            Some((split.clone(), watch.partition.clone(), watch.ends?.stable))
        })
        .collect()
    };
    if held.is_empty() {
        return;
    }
    let places: Vec<_> = held
        .iter()
        .map(|(_, partition, stable)| (partition.clone(), *stable))
        .collect();
    let names = shared
        .brokers
        .ask_within(LEADER_PATIENCE, move |cluster| {
            Ok(open_transaction::names(cluster, &places))
        })
        .await
        .unwrap_or_default();
    let mut state = shared.state();
    for ((split, _, stable), name) in held.into_iter().zip(names) {
        let watch = state
            .watched
            .get_mut(&split)
            .filter(|watch| watch.ends.is_some_and(|ends| ends.stable == stable));
        if let Some(held) = watch.and_then(|watch| watch.held.as_mut()) {
            held.name = Some(name);
        }
    }
}
