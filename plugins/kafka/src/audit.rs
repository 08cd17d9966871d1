//! Checks a transaction against the partitions' logs. The coordinator does not know whether its
//! records were deleted, and eventually forgets how it ended.

use std::collections::BTreeMap;

use weir_kafka::batch::{Batch, Marker};
use weir_kafka::messages::FetchRequest;
use weir_kafka::{Error, Fetch, Fetched, Isolation, Moment, Partition};
use weir_sdk::Verdict;

use crate::Client;
use crate::handle::{Handle, Span};

/// Bytes of the first and of the largest fetch in the search for a marker.
const FIRST_SEARCH_BYTES: i32 = 8 * 1024;
const MAX_SEARCH_BYTES: i32 = 1024 * 1024;

/// Where each partition ended just before this call's commit.
pub(crate) type Seen = BTreeMap<Partition, i64>;

/// How a transaction ended in one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Ending {
    Marked(Marker),
    /// No marker up to the log's end.
    Open,
    /// The log no longer contains the offset.
    Gone,
}

/// Returns the reason if an open transaction has lost records. Normally this costs one empty fetch
/// per leader.
pub(crate) fn damage(
    client: &mut Client,
    handle: &Handle,
    seen: &mut Seen,
) -> Result<Option<String>, Error> {
    let wanted: Vec<Fetch> = handle
        .spans()
        .map(|(partition, span)| Fetch {
            partition,
            offset: span.last + 1,
            epoch: span.epoch,
        })
        .collect();
    for ((partition, span), mut fetched) in
        handle
            .spans()
            .zip(client.fetch_all(&wanted, Isolation::Committed, 1)?)
    {
        let is_doubtful = match fetched {
            // The writer's leader epoch may just have been out of date.
            Fetched::Diverged { .. } => true,
            Fetched::Records { .. } => !sees_replaced_logs(client, &partition)?,
            Fetched::OutOfRange | Fetched::Deleted => false,
        };
        if is_doubtful {
            fetched = last_batch(client, handle, &partition, span)?;
        }
        let what = match fetched {
            Fetched::Deleted => "the topic was deleted",
            Fetched::OutOfRange | Fetched::Diverged { .. } => {
                "the log no longer holds its last record"
            }
            Fetched::Records { start, .. } if start > span.first => {
                "retention has deleted its first record"
            }
            // An open transaction holds the last stable offset back.
            Fetched::Records { stable, .. }
                if stable > span.first
                    && ending(client, handle, &partition, span.last + 1)?
                        != Ending::Marked(Marker::Commit) =>
            {
                "it was aborted in this partition"
            }
            Fetched::Records { end, .. } => {
                seen.entry(partition).or_insert(end);
                continue;
            }
        };
        return Ok(Some(format!("{partition}: {what}")));
    }
    Ok(None)
}

/// Whether a fetch fails if the log was truncated or its topic was created again. That takes topic
/// ids, which `Fetch` has since version 13.
fn sees_replaced_logs(client: &mut Client, partition: &Partition) -> Result<bool, Error> {
    let Some((leader, _)) = client.leader(partition)? else {
        return Ok(false);
    };
    Ok(!partition.id.is_stand_in() && client.agree::<FetchRequest>(&leader, 0..=13)? == 13)
}

/// Fails with a retriable error while a new leader hides acknowledged records, because its high
/// watermark lags. A fetch would only come back empty, as if the records were gone.
fn await_leaders(client: &mut Client, partitions: &[Partition]) -> Result<(), Error> {
    client.offsets(partitions, Moment::Latest).map(drop)
}

/// Fetches the transaction's last batch. Any other batch in its place counts as out of range.
fn last_batch(
    client: &mut Client,
    handle: &Handle,
    partition: &Partition,
    span: Span,
) -> Result<Fetched, Error> {
    await_leaders(client, std::slice::from_ref(partition))?;
    let mut fetched = client.fetch(
        &Fetch {
            partition: partition.clone(),
            offset: span.last,
            epoch: -1,
        },
        Isolation::Uncommitted,
        1,
    )?;
    if let Fetched::Records { bytes, .. } = &mut fetched
        && Batch::take(bytes)?.is_none_or(|batch| batch.producer_id != handle.producer.id)
    {
        return Ok(Fetched::OutOfRange);
    }
    Ok(fetched)
}

/// The verdict on a transaction that its coordinator has aborted or forgotten. Unknown if the
/// partitions disagree or there is no evidence.
pub(crate) fn verdict(
    client: &mut Client,
    handle: &Handle,
    is_aborted: bool,
) -> Result<Verdict, Error> {
    await_leaders(
        client,
        &handle
            .spans()
            .map(|(partition, _)| partition)
            .collect::<Vec<_>>(),
    )?;
    let endings = endings(client, handle, &Seen::new())?;
    let [committed, aborted, open] = [
        Ending::Marked(Marker::Commit),
        Ending::Marked(Marker::Abort),
        Ending::Open,
    ]
    .map(|one| endings.contains_key(&one));
    Ok(match committed {
        true if !aborted && !open => Verdict::AlreadyCommitted,
        false if aborted || is_aborted => Verdict::Lost,
        _ => Verdict::Unknown,
    })
}

/// Groups the partitions by their ending. Right after a commit, omits those whose stable offset has
/// passed the transaction's start, which avoids reading records.
pub(crate) fn endings(
    client: &mut Client,
    handle: &Handle,
    seen: &Seen,
) -> Result<BTreeMap<Ending, Vec<Partition>>, Error> {
    let stable = client.offsets(&seen.keys().cloned().collect::<Vec<_>>(), Moment::Latest)?;
    let mut endings: BTreeMap<Ending, Vec<Partition>> = BTreeMap::new();
    for (partition, span) in handle.spans().filter(|(partition, span)| {
        stable
            .get(partition)
            .is_none_or(|stable| *stable <= span.first)
    }) {
        let found = match seen
            .get(&partition)
            .map(|end| ending(client, handle, &partition, *end))
            .transpose()?
        {
            Some(marked @ Ending::Marked(_)) => marked,
            // Another process may have committed earlier.
            _ => ending(client, handle, &partition, span.last + 1)?,
        };
        endings.entry(found).or_default().push(partition);
    }
    Ok(endings)
}

/// Looks for the producer's first marker from an offset on.
fn ending(
    client: &mut Client,
    handle: &Handle,
    partition: &Partition,
    offset: i64,
) -> Result<Ending, Error> {
    let mut wanted = Fetch {
        partition: partition.clone(),
        offset,
        epoch: -1,
    };
    let mut size = FIRST_SEARCH_BYTES;
    let mut until = None;
    while !client.time_left().is_zero() {
        let Fetched::Records { mut bytes, end, .. } =
            client.fetch(&wanted, Isolation::Uncommitted, size)?
        else {
            return Ok(Ending::Gone);
        };
        // Stop at the first end seen, because a busy log keeps growing.
        if bytes.is_empty() || wanted.offset >= *until.get_or_insert(end) {
            return Ok(Ending::Open);
        }
        while let Some(batch) = Batch::take(&mut bytes)? {
            if let Some(marker) = batch
                .marker()
                .filter(|_| batch.producer_id == handle.producer.id)
            {
                return Ok(Ending::Marked(marker));
            }
            wanted.offset = batch.last_offset + 1;
        }
        size = MAX_SEARCH_BYTES.min(size * 4);
    }
    Err(Error::unavailable(format!(
        "{partition}: the call ran out of time before the sink found out whether {} was committed \
         or aborted; raise the sink's `limits.call`",
        handle.label
    )))
}
