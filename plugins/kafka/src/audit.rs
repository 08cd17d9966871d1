//! What the partitions' logs say of a transaction. The coordinator knows neither that its records were deleted nor, after a while, how it ended.

use std::collections::BTreeSet;

use weir_kafka::batch::{Batch, Marker};
use weir_kafka::{Error, Fetch, Fetched, Isolation, Partition};

use crate::Client;
use crate::handle::{Handle, Span};
use crate::types::Verdict;

/// Bytes of one fetch in the search for a marker.
const SEARCH_BYTES: i32 = 1024 * 1024;

/// Why an open transaction could not show all its records. While all is well, this is one fetch for each leader, and it brings no records.
pub(crate) fn damage(client: &mut Client, handle: &Handle) -> Result<Option<String>, Error> {
    let wanted: Vec<Fetch> =
        handle.spans().map(|(partition, span)| Fetch { partition, offset: span.last + 1, epoch: span.epoch }).collect();
    for ((partition, span), mut fetched) in handle.spans().zip(client.fetch_all(&wanted, Isolation::Committed, 1)?) {
        // The writer's leader epoch may just have been out of date.
        if matches!(fetched, Fetched::Diverged { .. }) {
            fetched = last_batch(client, handle, &partition, span)?;
        }
        let what = match fetched {
            Fetched::Deleted => "the topic was deleted",
            Fetched::OutOfRange | Fetched::Diverged { .. } => "the log no longer holds its last record",
            Fetched::Records { start, .. } if start > span.first => "retention has deleted its first record",
            // An open transaction holds the last stable offset back.
            Fetched::Records { stable, .. } if stable > span.first && marker(client, handle, &partition, span)? != Some(Marker::Commit) => {
                "it was aborted in this partition"
            }
            Fetched::Records { .. } => continue,
        };
        return Ok(Some(format!("{partition}: {what}")));
    }
    Ok(None)
}

/// Fetches the transaction's last batch. Any other batch in its place counts as out of range.
fn last_batch(client: &mut Client, handle: &Handle, partition: &Partition, span: Span) -> Result<Fetched, Error> {
    let mut fetched = client.fetch(&Fetch { partition: partition.clone(), offset: span.last, epoch: -1 }, Isolation::Uncommitted, 1)?;
    if let Fetched::Records { bytes, .. } = &mut fetched
        && Batch::take(bytes)?.is_none_or(|batch| batch.producer_id != handle.producer.id)
    {
        return Ok(Fetched::OutOfRange);
    }
    Ok(fetched)
}

/// How a transaction ended that its coordinator has forgotten. Unknown if no marker is left, or if the markers disagree.
pub(crate) fn verdict(client: &mut Client, handle: &Handle) -> Result<Verdict, Error> {
    let mut markers = BTreeSet::new();
    for (partition, span) in handle.spans() {
        markers.extend(marker(client, handle, &partition, span)?);
    }
    Ok(match Vec::from_iter(markers).as_slice() {
        [Marker::Commit] => Verdict::AlreadyCommitted,
        [Marker::Abort] => Verdict::Lost,
        _ => Verdict::Unknown,
    })
}

/// The producer's first marker behind its last record.
fn marker(client: &mut Client, handle: &Handle, partition: &Partition, span: Span) -> Result<Option<Marker>, Error> {
    let mut wanted = Fetch { partition: partition.clone(), offset: span.last + 1, epoch: -1 };
    while !client.time_left().is_zero() {
        let Fetched::Records { mut bytes, .. } = client.fetch(&wanted, Isolation::Uncommitted, SEARCH_BYTES)? else { return Ok(None) };
        if bytes.is_empty() {
            return Ok(None);
        }
        while let Some(batch) = Batch::take(&mut bytes)? {
            if let Some(marker) = batch.marker().filter(|_| batch.producer_id == handle.producer.id) {
                return Ok(Some(marker));
            }
            wanted.offset = batch.last_offset + 1;
        }
    }
    Err(Error::unavailable(format!("{partition}: no time was left to find how {} ended; raise the sink's `limits.call`", handle.label)))
}
