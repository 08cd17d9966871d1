//! Requests to the coordinator of one transactional id. Each is sent once.

use std::collections::BTreeMap;

use weir_kafka::batch::Producer;
use weir_kafka::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use weir_kafka::messages::{
    AddPartitionsToTxnRequest, DescribeTransactionsRequest, EndTxnRequest, InitProducerIdRequest,
};
use weir_kafka::{Address, Error, Partition, ResponseError, check, text};

use crate::Client;

/// The timeout of the fencing producer, which never writes. It is below the configurable minimum,
/// so it identifies that producer.
const FENCE_TIMEOUT_MS: i32 = 999;

pub(crate) struct Coordinator<'a> {
    label: &'a str,
    address: Address,
}

/// The state of a transactional id at its coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State {
    /// It was never used, or has expired.
    NotFound,
    /// No transaction since the last `InitProducerId`, which erases earlier outcomes.
    Empty(Producer),
    Ongoing(Producer),
    /// Open under the producer of [`Coordinator::fence`], only to be aborted.
    Doomed(Producer),
    Committed(Producer),
    Aborted(Producer),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    Commit,
    Abort,
}

impl<'a> Coordinator<'a> {
    pub(crate) fn find(client: &mut Client, label: &'a str) -> Result<Self, Error> {
        Ok(Self {
            label,
            address: client.coordinator(weir_kafka::Coordinator::Transaction, label)?,
        })
    }

    /// Whether the cluster has `transaction.version` 2. Below that, version 5 of `EndTxn` wedges a
    /// transaction until the coordinator restarts.
    pub(crate) fn has_v2(&self, client: &mut Client) -> Result<bool, Error> {
        Ok(client.transaction_version(&self.address)? >= 2)
    }

    /// A transaction whose markers are being written is a retriable error.
    pub(crate) fn describe(&self, client: &mut Client) -> Result<State, Error> {
        let request =
            DescribeTransactionsRequest::default().with_transactional_ids(vec![text(self.label)]);
        let found = client
            .call(&self.address, &request, 0)?
            .transaction_states
            .pop()
            .ok_or_else(|| self.pending("not described"))?;
        if found.error_code == ResponseError::TransactionalIdNotFound.code() {
            return Ok(State::NotFound);
        }
        self.check(found.error_code)?;
        let producer = Producer {
            id: found.producer_id.0,
            epoch: found.producer_epoch,
        };
        match found.transaction_state.as_str() {
            "Empty" => Ok(State::Empty(producer)),
            "Ongoing" if found.transaction_timeout_ms == FENCE_TIMEOUT_MS => {
                Ok(State::Doomed(producer))
            }
            "Ongoing" => Ok(State::Ongoing(producer)),
            "CompleteCommit" => Ok(State::Committed(producer)),
            "CompleteAbort" => Ok(State::Aborted(producer)),
            other => Err(self.pending(other)),
        }
    }

    /// A retriable error: the transaction has not come to its end.
    pub(crate) fn pending(&self, state: &str) -> Error {
        Error::unavailable(format!(
            "transaction {} is still {state} at {}",
            self.label, self.address
        ))
    }

    /// Gives the id a producer, and fences any earlier one.
    pub(crate) fn init(&self, client: &mut Client, timeout_ms: i32) -> Result<Producer, Error> {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(text(self.label)))
            .with_transaction_timeout_ms(timeout_ms);
        let answer = client.call_within(&self.address, &request, 0..=4)?;
        self.check(answer.error_code).map(|()| Producer {
            id: answer.producer_id.0,
            epoch: answer.producer_epoch,
        })
    }

    /// Fences the id's writer. The new producer has the same producer id.
    pub(crate) fn fence(&self, client: &mut Client) -> Result<Producer, Error> {
        self.init(client, FENCE_TIMEOUT_MS)
    }

    /// Writes the markers again, using an empty transaction. A marker ends any transaction that its
    /// producer id has open in the partition.
    pub(crate) fn mark_again(
        &self,
        client: &mut Client,
        producer: Producer,
        end: End,
        partitions: &[Partition],
    ) -> Result<(), Error> {
        weir_sdk::warn!(
            "Kafka has ended {} without a marker in {} partitions; requesting the marker again",
            self.label,
            partitions.len()
        );
        let producer = if end == End::Abort {
            self.fence(client)?
        } else {
            producer
        };
        self.add(client, producer, &partitions.iter().collect::<Vec<_>>())?;
        self.end(client, producer, end, false).map(drop)
    }

    /// Below `transaction.version` 2, this must come before the first write to a partition.
    pub(crate) fn add(
        &self,
        client: &mut Client,
        producer: Producer,
        partitions: &[&Partition],
    ) -> Result<(), Error> {
        let mut topics = BTreeMap::new();
        for Partition { topic, index, .. } in partitions {
            topics
                .entry(topic)
                .or_insert_with(|| AddPartitionsToTxnTopic::default().with_name(text(topic)))
                .partitions
                .push(*index);
        }
        let request = AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(text(self.label))
            .with_v3_and_below_producer_id(producer.id.into())
            .with_v3_and_below_producer_epoch(producer.epoch)
            .with_v3_and_below_topics(topics.into_values().collect());
        let topics = client
            .call_within(&self.address, &request, 0..=3)?
            .results_by_topic_v3_and_below;
        let codes = topics
            .iter()
            .flat_map(|topic| &topic.results_by_partition)
            .map(|result| result.partition_error_code);
        // One partition's error is the reason why the others were not attempted.
        codes
            .filter(|code| *code != ResponseError::OperationNotAttempted.code())
            .try_for_each(|code| self.check(code))
    }

    /// Returns true if the coordinator accepted the request. Only [`Coordinator::describe`] shows
    /// the outcome, because the success may belong to another process, and a fenced producer may
    /// have committed.
    pub(crate) fn end(
        &self,
        client: &mut Client,
        producer: Producer,
        end: End,
        v2: bool,
    ) -> Result<bool, Error> {
        use ResponseError::{
            InvalidProducerEpoch, InvalidProducerIdMapping, InvalidTxnState, ProducerFenced,
        };
        let request = EndTxnRequest::default()
            .with_transactional_id(text(self.label))
            .with_producer_id(producer.id.into())
            .with_producer_epoch(producer.epoch)
            .with_committed(end == End::Commit);
        let code = client
            .call_within(&self.address, &request, if v2 { 5..=5 } else { 0..=3 })?
            .error_code;
        match ResponseError::try_from_code(code) {
            Some(
                InvalidProducerEpoch | InvalidProducerIdMapping | InvalidTxnState | ProducerFenced,
            ) => Ok(false),
            _ => self.check(code).map(|()| true),
        }
    }

    fn check(&self, code: i16) -> Result<(), Error> {
        check(code, format_args!("transaction {}", self.label))
    }
}
