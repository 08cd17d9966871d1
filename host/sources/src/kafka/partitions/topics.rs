//! Finds the topics to read, and tells a deleted topic from one that a broker does not know yet.

use std::collections::BTreeMap;
use std::time::Duration;

use weir_kafka::{Partition, Topic, TopicId};
use weir_protocol::Code;
use weir_records::source::SourceError;

use super::state::State;
use super::{Shared, losses};
use crate::kafka::codes;
use crate::kafka::config::unchecked;

/// Brokers learn of a new topic one after the other, so a topic counts as deleted only if it is
/// still missing after this time.
const METADATA_DELAY: Duration = Duration::from_secs(2);

/// Topics by their name and the id in their positions.
pub(super) type Known = (String, TopicId);

/// What became of a topic that one broker did not list.
pub(crate) enum Fate {
    Exists(Topic),
    Deleted,
    /// The user may not see it, whether it exists or not.
    Hidden,
}

/// The topics to read, each with the id for its positions. An error if one is missing or forbidden,
/// or is no longer the one that was read.
pub(crate) async fn topics(shared: &Shared) -> Result<Vec<(Topic, TopicId)>, SourceError> {
    let config = &shared.config;
    let pattern = config.pattern().map_err(unchecked)?;
    let is_wanted = |name: &String| {
        pattern.as_ref().map_or_else(
            || config.topics.contains(name),
            |pattern| pattern.is_match(name),
        )
    };
    let names = pattern.is_none().then(|| config.topics.clone());
    let (listed, brokers) = shared
        .brokers
        .ask(move |cluster| Ok((cluster.describe(names.as_deref())?, cluster.brokers())))
        .await?;
    if let Some(found) = config
        .outputs
        .iter()
        .find_map(|output| config.reads_back(output, &brokers))
    {
        return Err(SourceError::stop(
            codes::OWN_OUTPUT,
            format!("{found}. {}", codes::OWN_OUTPUT.remedy),
        ));
    }
    let mut topics: BTreeMap<String, Topic> = listed
        .into_iter()
        .filter(|topic| is_wanted(&topic.name))
        .map(|topic| (topic.name.clone(), topic))
        .collect();
    let mut known = known(&shared.state());
    known.retain(|(name, _), _| is_wanted(name));
    let missing = missing(shared, &known, &topics);
    let mut gone = Vec::new();
    for (topic, fate) in missing
        .keys()
        .zip(fates(shared, missing.values().cloned().collect()).await?)
    {
        match fate {
            Fate::Exists(found) => drop(topics.insert(found.name.clone(), found)),
            fate => gone.push((topic.clone(), fate)),
        }
    }
    losses::topics_are_gone(shared, &gone)?;
    let stop = |code: Code, what: &str| SourceError::stop(code, format!("{what}. {}", code.remedy));
    for name in &config.topics {
        if !topics.contains_key(name) {
            let asked = name.clone();
            let found = shared
                .brokers
                .ask(move |cluster| {
                    cluster.forget_topics();
                    Ok(cluster.topic(&asked)?.cloned())
                })
                .await?;
            match found {
                Some(found) => drop(topics.insert(name.clone(), found)),
                None if config.awaits_topics() => {}
                None if config.changes.is_some() => {
                    let how = "A CDC topic may not exist while its table is empty. Weir waits for \
                               such a topic only with `follow: true`, and if `start` is not \
                               `latest`";
                    return Err(stop(
                        codes::NO_TOPIC,
                        &format!("topic {name} does not exist. {how}"),
                    ));
                }
                None => {
                    return Err(stop(
                        codes::NO_TOPIC,
                        &format!("topic {name} does not exist"),
                    ));
                }
            }
        }
    }
    if let Some(forbidden) = topics.values().find(|topic| !topic.may_read()) {
        return Err(stop(
            codes::NOT_AUTHORIZED,
            &format!("the user may not read topic {}", forbidden.name),
        ));
    }
    if topics.is_empty() && !config.is_following() {
        return Err(stop(codes::NO_TOPIC, "no topic matches `pattern`"));
    }
    let mut state = shared.state();
    state.awaited = config
        .topics
        .iter()
        .filter(|name| !topics.contains_key(*name))
        .cloned()
        .collect();
    Ok(topics
        .into_values()
        .map(|topic| (id_in_positions(&mut state, &known, &topic), topic))
        .map(|(id, topic)| (topic, id))
        .collect())
}

/// The topics that have positions, each with one partition as the brokers know it.
fn known(state: &State) -> BTreeMap<Known, Partition> {
    let partitions = state.places.values().map(|place| &place.partition);
    partitions
        .map(|partition| {
            (
                (partition.topic.clone(), partition.id),
                state.marks.real(partition),
            )
        })
        .collect()
}

/// The known topics that the list lacks, unless they were given up.
fn missing(
    shared: &Shared,
    known: &BTreeMap<Known, Partition>,
    listed: &BTreeMap<String, Topic>,
) -> BTreeMap<Known, Partition> {
    let mut state = shared.state();
    let mut missing = BTreeMap::new();
    for (topic @ (name, id), real) in known {
        let is_listed = listed
            .get(name)
            .is_some_and(|listed| listed.has_id(real.id));
        // Without ids, only the user can tell that a topic of this name is a new one.
        if shared.config.is_answered(&losses::deletion(name, *id))
            && (!is_listed || real.id.is_stand_in())
        {
            losses::give_up(&mut state, topic);
        } else if !is_listed && !state.marks.is_gone(*id) {
            missing.insert(topic.clone(), real.clone());
        }
    }
    missing
}

/// Asks every broker about the topics of these partitions, twice.
pub(crate) async fn fates(
    shared: &Shared,
    partitions: Vec<Partition>,
) -> Result<Vec<Fate>, SourceError> {
    let ask = |partitions: Vec<Partition>| {
        shared.brokers.ask(move |cluster| {
            cluster.forget_topics();
            let fate =
                |partition: &Partition| match cluster.find(&partition.topic, Some(partition.id)) {
                    Ok(found) => Ok(found.cloned().map_or(Fate::Deleted, Fate::Exists)),
                    Err(error) if error.is_denial() => Ok(Fate::Hidden),
                    Err(error) => Err(error),
                };
            partitions.iter().map(fate).collect::<Result<Vec<_>, _>>()
        })
    };
    let first = ask(partitions.clone()).await?;
    if first.iter().all(|fate| matches!(fate, Fate::Exists(_))) {
        return Ok(first);
    }
    // After a restart of the whole cluster, a new controller may name the brokers before the
    // topics.
    let is_blank = shared
        .brokers
        .ask(|cluster| cluster.describe(None))
        .await?
        .is_empty();
    tokio::time::sleep(if is_blank {
        shared.config.timeout.0.max(METADATA_DELAY)
    } else {
        METADATA_DELAY
    })
    .await;
    ask(partitions).await
}

/// A topic keeps the id under which it was first read, so that its positions and record ids stay
/// valid when the brokers gain topic ids.
fn id_in_positions(
    state: &mut State,
    known: &BTreeMap<Known, Partition>,
    topic: &Topic,
) -> TopicId {
    let marks = &mut state.marks;
    let mut namesakes = known.iter().filter(|((name, _), _)| *name == topic.name);
    let found = namesakes.find(|((_, id), real)| {
        topic.has_id(real.id) && !(real.id.is_stand_in() && marks.is_gone(*id))
    });
    let Some(((_, id), _)) = found else {
        let mut ids = std::iter::successors(Some(topic.id), |id| Some(id.successor()));
        return ids
            .find(|id| !id.is_stand_in() || !known.contains_key(&(topic.name.clone(), *id)))
            .unwrap_or(topic.id);
    };
    if id.is_stand_in() && !topic.id.is_stand_in() {
        marks.set_real_id(*id, topic.id);
    }
    *id
}
