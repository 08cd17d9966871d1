//! The checks of `weir check --connect` for a Kafka source.

use std::time::Duration;

use humantime::format_duration;
use weir_formats::decode::changes::Rules;
use weir_formats::decode::frame::SchemaId;
use weir_kafka::batch::Batch;
use weir_kafka::{Error, Fetch, Fetched, Isolation, Moment, Partition, Resource, Topic};
use weir_records::source::SourceError;

use super::brokers::Client;
use super::config::start::Origin;
use super::config::{SchemaPrefix, unchecked};
use super::decode::halt::schema_event;
use super::decode::registry::{Frames, Registry, Wanted};
use super::partitions::{Shared, group, topics};

/// Enough to reach the first record after a few markers.
const SAMPLE_BYTES: i32 = 64 * 1024;
/// Leaves most of the time of the check to the topics.
const GROUP_LIMIT: Duration = Duration::from_secs(2);

/// Fails where a run would fail, and returns warnings.
pub(super) async fn probe(
    shared: &Shared,
    registry: Option<&Registry>,
    replay_within: Option<Duration>,
) -> Result<Vec<String>, SourceError> {
    let topics: Vec<Topic> = topics::topics(shared)
        .await?
        .into_iter()
        .map(|(topic, _)| topic)
        .collect();
    let mut all = Vec::from_iter(
        (topics.is_empty() && shared.config.pattern.is_some())
            .then(|| "no topic matches `pattern` yet".to_owned()),
    );
    all.extend(shared.state().awaited_topics().map(|topic| topic.message));
    let frames = registry.map_or_default(|registry| registry.frames);
    let partitions: Vec<Partition> = topics.iter().flat_map(Topic::partitions).collect();
    group::refuse_earlier_run(shared, partitions.clone(), GROUP_LIMIT).await?;
    all.extend(group_warnings(shared, partitions).await?);
    if topics.iter().any(|topic| topic.id.is_stand_in()) {
        all.push(
            "the brokers have no topic ids, so Weir may not notice a topic that is deleted and \
             created again"
                .to_owned(),
        );
    }
    let expects_id = shared.config.schema_prefix == SchemaPrefix::Strip || registry.is_some();
    let mut ids = Vec::new();
    for topic in topics {
        let name = topic.name.clone();
        let asked = topic.clone();
        let id = shared
            .brokers
            .ask(move |cluster| first_schema_id(cluster, &asked, frames))
            .await?;
        if !expects_id && matches!(id, Some(SchemaId::Number(_))) {
            all.push(format!(
                "the first record of topic {name} begins with the magic byte of a schema \
                 registry. Use `format: registry` to decode Avro, Protobuf and JSON Schema, or \
                 `format: opaque` to pass such records on unchanged"
            ));
        }
        ids.extend(
            id.filter(|id| !shared.config.is_answered(&schema_event(*id)))
                .map(|id| Wanted {
                    id,
                    topic: Some(name),
                    is_key: false,
                }),
        );
        all.extend(
            shared
                .brokers
                .ask(move |cluster| warnings(cluster, &topic, replay_within))
                .await?,
        );
    }
    if let Some(registry) = registry {
        if ids.is_empty() {
            registry.probe().await?;
        }
        for id in ids {
            registry.load(&id, None).await?;
        }
    }
    Ok(all)
}

/// Only warns, because a pipeline that has run before needs neither group.
async fn group_warnings(
    shared: &Shared,
    partitions: Vec<Partition>,
) -> Result<Vec<String>, SourceError> {
    let start = if let Origin::Group(name) = shared.config.origin().map_err(unchecked)? {
        Some(name)
    } else {
        None
    };
    let mut all = Vec::new();
    for name in start.into_iter().chain(
        shared
            .config
            .group
            .as_deref()
            .filter(|name| Some(*name) != start),
    ) {
        let group = name.to_owned();
        let partitions = partitions.clone();
        all.extend(
            match shared
                .brokers
                .ask_within(GROUP_LIMIT, move |cluster| {
                    group::committed(cluster, &group, &partitions)
                })
                .await
            {
                Ok(found) if Some(name) == start => found.is_empty().then(|| {
                    format!("consumer group {name} in `start` has no offset for the topics")
                }),
                Ok(found) => group::foreign(name, &found),
                Err(error) => Some(format!("cannot read the offsets of group {name}: {error}")),
            },
        );
    }
    Ok(all)
}

fn warnings(
    cluster: &mut Client,
    topic: &Topic,
    replay_within: Option<Duration>,
) -> Result<Vec<String>, Error> {
    let name = &topic.name;
    let mut warnings = Vec::new();
    let settings = cluster.settings(Resource::Topic(name))?;
    for (policy, key) in [
        ("delete", "retention.ms"),
        ("compact", "min.compaction.lag.ms"),
    ] {
        if settings
            .get("cleanup.policy")
            .is_some_and(|policies| policies.contains(policy))
            && let Some(kept) = settings
                .get(key)
                .and_then(|millis| millis.parse().ok())
                .map(Duration::from_millis)
            && let Some(needed) = replay_within.filter(|needed| kept <= *needed)
        {
            warnings.push(format!(
                "topic {name} may remove a record after {}, and a sink may lose a transaction \
                 after {}. Weir could then not read the records again to repair that transaction: \
                 raise the topic's `{key}`",
                format_duration(kept),
                format_duration(needed)
            ));
        }
    }
    Ok(warnings)
}

fn first_schema_id(
    cluster: &mut Client,
    topic: &Topic,
    frames: Frames,
) -> Result<Option<SchemaId>, Error> {
    let starts = cluster.offsets(&topic.partitions().collect::<Vec<_>>(), Moment::Earliest)?;
    let wanted: Vec<Fetch> = starts
        .into_iter()
        .map(|(partition, offset)| Fetch {
            partition,
            offset,
            epoch: -1,
        })
        .collect();
    for fetched in cluster.fetch_all(&wanted, Isolation::Committed, SAMPLE_BYTES)? {
        let Fetched::Records {
            mut bytes,
            mut aborted,
            ..
        } = fetched
        else {
            continue;
        };
        while let Some(batch) = Batch::take(&mut bytes)? {
            let records = batch.records()?;
            if !aborted.hides(&batch) && !records.is_empty() {
                let record = batch.record(&mut &*records)?;
                return Ok(record
                    .value
                    .and_then(|value| frames.open(value, &record, false, Rules::default()))
                    .map(|(id, _)| id));
            }
        }
    }
    Ok(None)
}
