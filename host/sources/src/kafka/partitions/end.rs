//! Shortens the partitions of a source that has the key `end`.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use weir_kafka::{Moment, Partition};
use weir_records::source::SourceError;

use super::state::Ends;
use super::{Shared, moments};
use crate::kafka::codes;
use crate::kafka::config::end::Limit;
use crate::kafka::config::start::ByName;
use crate::kafka::config::unchecked;

/// Lowers the ends that the first refresh has found. An `end` that the topic has not reached is an
/// error, because the run would otherwise succeed with a part of the requested records.
pub(super) async fn apply(shared: &Shared) -> Result<(), SourceError> {
    let Some(limit) = shared.config.limit().map_err(unchecked)? else {
        return Ok(());
    };
    let ends: BTreeMap<Partition, i64> = shared
        .state()
        .watched
        .values()
        .filter_map(|watch| Some((watch.partition.clone(), watch.ends?.high)))
        .collect();
    let limits = match limit {
        Limit::Time(time) => at_time(shared, ends.into_keys().collect(), time).await?,
        Limit::Offsets(given) => at_offsets(&ends, &given)?,
    };
    let state = &mut *shared.state();
    for (split, watch) in &mut state.watched {
        let (Some(limit), Some(place)) = (limits.get(&watch.partition), state.places.get(split))
        else {
            continue;
        };
        // An earlier run may have read beyond the limit.
        let end = place.offset.max(*limit);
        if watch.ends.is_some_and(|ends| end <= ends.stable) {
            watch.ends = Some(Ends {
                stable: end,
                high: end,
            });
            watch.held = None;
        }
    }
    Ok(())
}

/// A partition without a record from that time on gets no limit.
async fn at_time(
    shared: &Shared,
    partitions: Vec<Partition>,
    time_ms: i64,
) -> Result<BTreeMap<Partition, i64>, SourceError> {
    if UNIX_EPOCH + Duration::from_millis(time_ms.unsigned_abs()) > SystemTime::now() {
        return Err(bad_end(
            "`end` lies in the future; note that its time is in UTC",
        ));
    }
    moments::offsets(shared, partitions, Moment::Time(time_ms)).await
}

fn at_offsets(
    ends: &BTreeMap<Partition, i64>,
    given: &ByName,
) -> Result<BTreeMap<Partition, i64>, SourceError> {
    let mut unused = given.clone();
    let mut limits = BTreeMap::new();
    for (partition, end) in ends {
        match unused.remove(&(partition.topic.clone(), partition.index)) {
            Some(offset) if offset > *end => {
                return Err(bad_end(&format!(
                    "`end` specifies offset {offset} for {partition}, which ends at offset {end}"
                )));
            }
            Some(offset) => drop(limits.insert(partition.clone(), offset)),
            None => return Err(bad_end(&format!("`end` has no offset for {partition}"))),
        }
    }
    match unused.pop_first() {
        Some(((topic, index), _)) => Err(bad_end(&format!(
            "`end` has an offset for topic {topic}, partition {index}, which does not exist"
        ))),
        None => Ok(limits),
    }
}

fn bad_end(what: &str) -> SourceError {
    SourceError::stop(codes::BAD_END, format!("{what}. {}", codes::BAD_END.remedy))
}
