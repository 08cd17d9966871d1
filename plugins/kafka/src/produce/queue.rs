//! Queues one call's records for one partition, and handles the leader's responses.

use std::collections::BTreeMap;

use weir_kafka::ResponseError::{
    InvalidRecord, InvalidTimestamp, MessageTooLarge, RecordListTooLarge,
};
use weir_kafka::batch::Producer;
use weir_kafka::messages::produce_request::PartitionProduceData;
use weir_kafka::messages::produce_response::PartitionProduceResponse as Answer;
use weir_kafka::{Error, Partition, check};
use weir_sdk::error::unavailable;

use super::Tried;
use super::limits::Limits;
use crate::handle::Span;
use crate::records::Records;

/// The default of `max.message.bytes`.
const BATCH_BYTES: usize = 1024 * 1024 + 12;

/// A transaction's writes to one partition.
pub(super) struct Log {
    pub(super) records: u64,
    pub(super) span: Option<Span>,
    /// Maximum bytes in a batch of several records. Lowered when the broker refuses a batch as too
    /// large.
    limit: usize,
}

impl Default for Log {
    fn default() -> Self {
        Self {
            records: 0,
            span: None,
            limit: BATCH_BYTES,
        }
    }
}

impl Log {
    /// The next record's sequence number. The broker uses it to drop duplicate batches.
    fn sequence(&self) -> i32 {
        self.records as i32 & i32::MAX
    }
}

pub(super) struct Queue {
    pub(super) partition: Partition,
    pub(super) log: Log,
    pub(super) leader_epoch: i32,
    /// Neither acknowledged nor rejected.
    indexes: Vec<u32>,
    /// The records of the batch in flight, and its bytes before and after compression.
    sent: (usize, usize, usize),
    /// An earlier try of this batch may be in the log, so only the very same batch may follow.
    in_doubt: bool,
}

impl Queue {
    pub(super) fn new(log: Log, partition: Partition, indexes: Vec<u32>) -> Self {
        Self {
            partition,
            log,
            leader_epoch: -1,
            indexes,
            sent: (0, 0, 0),
            in_doubt: false,
        }
    }

    pub(super) fn has_more(&self) -> bool {
        !self.indexes.is_empty()
    }

    pub(super) fn next_batch(
        &mut self,
        records: &Records<'_>,
        producer: Producer,
    ) -> Result<PartitionProduceData, Error> {
        let (builder, count) = records.build(&self.indexes, self.log.limit);
        let plain_bytes = builder.size();
        let batch = builder.finish(records.codec, Some((producer, self.log.sequence())))?;
        self.sent = (count, plain_bytes, batch.len());
        Ok(PartitionProduceData::default()
            .with_index(self.partition.index)
            .with_records(Some(batch)))
    }

    pub(super) fn answered(
        &mut self,
        answer: Result<&Answer, Error>,
        records: &mut Records<'_>,
        limits: &mut Limits,
    ) -> Tried<()> {
        let was_in_doubt = std::mem::replace(&mut self.in_doubt, true);
        let answer = answer?;
        match check(answer.error_code, &self.partition) {
            Ok(()) if answer.base_offset <= self.log.span.map_or(-1, |span| span.last) => {
                return Ok(Err(unavailable(format!(
                    "{} has lost records of the transaction",
                    self.partition
                ))));
            }
            Ok(()) => {
                let (count, plain_bytes, wire_bytes) = self.sent;
                limits.took_batch(plain_bytes, wire_bytes);
                if records.bytes() < super::SMALL_BYTES {
                    limits.took(records, self.indexes.get(..count).unwrap_or_default());
                }
                self.acknowledged(answer.base_offset);
            }
            Err(error)
                if !was_in_doubt
                    && [
                        MessageTooLarge,
                        RecordListTooLarge,
                        InvalidRecord,
                        InvalidTimestamp,
                    ]
                    .iter()
                    .any(|bad| error.is(*bad)) =>
            {
                limits.has_time_limit |= error.is(InvalidTimestamp);
                self.refused(&error, answer, records);
            }
            Err(error) => return Err(error),
        }
        self.in_doubt = false;
        Ok(Ok(()))
    }

    fn acknowledged(&mut self, offset: i64) {
        let count = self.indexes.drain(..self.sent.0).len();
        let first = self.log.span.map_or(offset, |span| span.first);
        self.log.span = Some(Span {
            first,
            last: offset + count as i64 - 1,
            epoch: self.leader_epoch,
        });
        self.log.records += count as u64;
    }

    /// Nothing of the batch was appended. Rejects the records that the broker names, or halves the
    /// batch until one is left.
    fn refused(&mut self, error: &Error, answer: &Answer, records: &mut Records<'_>) {
        let (count, bytes, _) = self.sent;
        let named = answer
            .record_errors
            .iter()
            .filter(|one| (one.batch_index as usize) < count);
        let mut bad: BTreeMap<u32, String> = named
            .filter_map(|one| {
                Some((
                    *self.indexes.get(one.batch_index as usize)?,
                    one.batch_index_error_message
                        .as_deref()
                        .unwrap_or_default()
                        .to_owned(),
                ))
            })
            .collect();
        match self.indexes.first() {
            _ if !bad.is_empty() => {}
            Some(only) if count == 1 && error.is(MessageTooLarge) => {
                bad.insert(
                    *only,
                    format!(
                        "the record has {bytes} bytes, more than the topic's `max.message.bytes`"
                    ),
                );
            }
            Some(only) if count == 1 => drop(
                bad.insert(
                    *only,
                    answer
                        .error_message
                        .as_deref()
                        .unwrap_or_default()
                        .to_owned(),
                ),
            ),
            _ => self.log.limit = bytes / 2,
        }
        self.indexes.retain(|index| !bad.contains_key(index));
        bad.into_iter()
            .for_each(|(index, words)| records.reject(index, format!("{error}: {words}")));
    }
}
