//! The checks of `weir check --connect` for a Kafka source.

use std::time::Duration;

use humantime::format_duration;
use weir_kafka::batch::Batch;
use weir_kafka::{Error, Fetch, Fetched, Isolation, Moment, Resource, Topic};
use weir_records::source::SourceError;

use super::brokers::Client;
use super::{Shared, survey};

/// Enough to reach the first record after a few markers.
const SAMPLE_BYTES: i32 = 64 * 1024;

/// Fails where a run would fail, and returns warnings.
pub(super) async fn probe(shared: &Shared, replay_within: Option<Duration>) -> Result<Vec<String>, SourceError> {
    let topics = survey::topics(shared).await?;
    let mut all = Vec::from_iter(topics.is_empty().then(|| "no topic matches `pattern` yet".to_owned()));
    for topic in topics {
        all.extend(shared.brokers.ask(move |cluster| warnings(cluster, &topic, replay_within)).await?);
    }
    Ok(all)
}

fn warnings(cluster: &mut Client, topic: &Topic, replay_within: Option<Duration>) -> Result<Vec<String>, Error> {
    let (name, mut warnings) = (&topic.name, Vec::new());
    // A zero byte, followed by a four-byte schema id.
    if let Some([0, _, _, _, _, ..]) = first_value(cluster, topic)?.as_deref() {
        warnings.push(format!(
            "the first record of topic {name} begins with the magic byte of a schema registry. Weir does not decode Avro or Protobuf; \
             `format: opaque` passes such records on unchanged"
        ));
    }
    let settings = cluster.settings(Resource::Topic(name))?;
    for (policy, key) in [("delete", "retention.ms"), ("compact", "min.compaction.lag.ms")] {
        if settings.get("cleanup.policy").is_some_and(|policies| policies.contains(policy))
            && let Some(kept) = settings.get(key).and_then(|millis| millis.parse().ok()).map(Duration::from_millis)
            && let Some(needed) = replay_within.filter(|needed| kept <= *needed)
        {
            warnings.push(format!(
                "topic {name} may remove a record after {}, and a sink may lose a transaction after {}. Weir could not write that transaction \
                 again: raise the topic's `{key}`",
                format_duration(kept),
                format_duration(needed)
            ));
        }
    }
    Ok(warnings)
}

fn first_value(cluster: &mut Client, topic: &Topic) -> Result<Option<Vec<u8>>, Error> {
    let starts = cluster.offsets(&topic.partitions().collect::<Vec<_>>(), Moment::Earliest)?;
    let wanted: Vec<Fetch> = starts.into_iter().map(|(partition, offset)| Fetch { partition, offset, epoch: -1 }).collect();
    for fetched in cluster.fetch_all(&wanted, Isolation::Committed, SAMPLE_BYTES)? {
        let Fetched::Records { mut bytes, mut aborted, .. } = fetched else { continue };
        while let Some(batch) = Batch::take(&mut bytes)? {
            let records = batch.records()?;
            if !aborted.hides(&batch) && !records.is_empty() {
                return Ok(batch.record(&mut &*records)?.value.map(<[u8]>::to_vec));
            }
        }
    }
    Ok(None)
}
