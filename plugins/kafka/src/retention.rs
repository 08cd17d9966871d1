//! Stops before records that the broker would delete at once. A topic's retention time counts from
//! a record's timestamp, so a backfill with its source's timestamps can have expired on arrival.

use std::collections::BTreeMap;

use weir_kafka::Resource;
use weir_sdk::Error;
use weir_sdk::error::refused;

use crate::Client;
use crate::error::classify;
use crate::records::Records;
use crate::route::Routes;

/// Younger records cause no request for their topic's settings.
const MIN_AGE_MS: i64 = 60_000;

/// The retention time of each topic that has got old records. It is `None` if the topic deletes
/// nothing by the timestamps of its producers, or if the user may not read its settings.
#[derive(Default)]
pub(crate) struct Retention(BTreeMap<String, Option<i64>>);

impl Retention {
    /// Fails if all records for a partition have expired. One newer record keeps its log segment.
    pub(crate) fn check(
        &mut self,
        client: &mut Client,
        records: &Records<'_>,
        routes: &Routes,
    ) -> Result<(), Error> {
        for (partition, indexes) in routes {
            let newest = indexes.iter().map(|&it| records.timestamp_ms(it)).max();
            let age_ms = newest.map_or(0, |newest| records.now_ms() - newest);
            let topic = &*partition.topic;
            if age_ms < MIN_AGE_MS {
                continue;
            }
            if !self.0.contains_key(topic) {
                self.0.insert(topic.into(), retention_ms(client, topic)?);
            }
            if let Some(&Some(kept_ms)) = self.0.get(topic)
                && age_ms > kept_ms
            {
                return Err(refused(format!(
                    "the records' timestamps are older than the `retention.ms` of topic {topic} \
                     ({kept_ms}), so Kafka could delete them at once. Raise that setting, or set \
                     `timestamp: now`. To write them as they are, set `timestamp: source`"
                )));
            }
        }
        Ok(())
    }
}

fn retention_ms(client: &mut Client, topic: &str) -> Result<Option<i64>, Error> {
    let settings = client
        .retry(|client| client.settings(Resource::Topic(topic)))
        .map_err(classify)?;
    let has = |key: &str, word: &str| settings.get(key).is_some_and(|it| it.contains(word));
    let expires = has("cleanup.policy", "delete") && has("message.timestamp.type", "CreateTime");
    let kept_ms = settings.get("retention.ms").and_then(|it| it.parse().ok());
    Ok(kept_ms.filter(|kept_ms| expires && *kept_ms >= 0))
}
