//! Finds the offsets of a moment. A time is that of a committed record.
//!
//! A broker that is asked for a time also counts aborted records and transaction markers. A marker
//! has the broker's time, so it can be much newer than the records around it.

use std::collections::BTreeMap;

use weir_kafka::batch::Batch;
use weir_kafka::{Error, Fetch, Fetched, Isolation, Moment, Partition};
use weir_records::source::SourceError;

use super::Shared;
use super::losses::behind;
use crate::kafka::brokers::Client;

const FETCH_BYTES: i32 = 256 * 1024;

/// The offset of a moment in each partition. A partition is missing if its topic was deleted, or
/// if it has no record from that time on.
pub(crate) async fn offsets(
    shared: &Shared,
    partitions: Vec<Partition>,
    moment: Moment,
) -> Result<BTreeMap<Partition, i64>, SourceError> {
    let list = |partitions: Vec<Partition>, moment| {
        let brokers = &shared.brokers;
        brokers.ask(move |cluster| cluster.offsets(&partitions, moment))
    };
    let listed = list(partitions, moment).await?;
    let Moment::Time(time) = moment else {
        return Ok(listed);
    };
    let ends = list(listed.keys().cloned().collect(), Moment::Latest).await?;
    let mut found = BTreeMap::new();
    for (partition, mut offset) in listed {
        // Each fetch has its own time limit, because the search can cover the whole log.
        while ends.get(&partition).is_some_and(|end| offset < *end) {
            let wanted = Fetch {
                partition: partition.clone(),
                offset,
                epoch: -1,
            };
            let searched = shared
                .brokers
                .ask(move |cluster| search(cluster, &wanted, time));
            match searched.await? {
                Search::ContinuesAt(next) => offset = next,
                Search::Found(offset) => {
                    found.insert(partition, offset);
                    break;
                }
            }
        }
    }
    Ok(found)
}

enum Search {
    Found(i64),
    ContinuesAt(i64),
}

/// Looks in one fetch for the first committed record from `time` on.
fn search(cluster: &mut Client, wanted: &Fetch, time: i64) -> Result<Search, Error> {
    let mut next = None;
    if let Fetched::Records {
        mut bytes,
        mut aborted,
        ..
    } = cluster.fetch(wanted, Isolation::Committed, FETCH_BYTES)?
    {
        while let Some(batch) = Batch::take(&mut bytes)? {
            next = Some(batch.last_offset.saturating_add(1));
            if aborted.hides(&batch) {
                continue;
            }
            let records = batch.records()?;
            let mut rest = &*records;
            while !rest.is_empty() {
                let record = batch.record(&mut rest)?;
                if record.offset >= wanted.offset && record.timestamp >= time {
                    return Ok(Search::Found(record.offset));
                }
            }
        }
    }
    next.filter(|next| *next > wanted.offset)
        .map(Search::ContinuesAt)
        .ok_or_else(|| behind(wanted))
}
