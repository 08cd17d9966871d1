//! Writing one transaction. Each partition has one batch in flight, and a call that sends returns
//! only when all are acknowledged. So the records of a key keep their order.
//!
//! A source with gaps makes a call for each run of records. Such calls are [`held`] until they fill
//! a request, or until the precommit. The host lets no later epoch overtake them.

mod held;
mod limits;
mod queue;

use std::collections::BTreeMap;

use weir_kafka::batch::{Codec, Producer};
use weir_kafka::messages::ProduceRequest;
use weir_kafka::messages::produce_request::TopicProduceData;
use weir_kafka::{Address, ErrorKind, Partition, text};
use weir_sdk::Error;
use weir_sdk::error::{conflict, unavailable};

use crate::Client;
use crate::config::Config;
use crate::coordinator::{Coordinator, State};
use crate::error::classify;
use crate::handle::Handle;
use crate::records::Records;
use crate::route::Routes;
use held::Held;
use limits::Limits;
use queue::{Log, Queue};

/// Records of this size, plus their framing, usually fit one Kafka batch and take one round trip.
pub(crate) const REQUEST_BYTES: usize = 768 * 1024;
/// For a call below this size, a round trip costs more than a copy.
const SMALL_BYTES: usize = 256 * 1024;
/// All replicas in sync must have a batch before it is acknowledged.
const ACKS_ALL: i16 = -1;
/// How long a leader waits for them.
const REPLICATION_LIMIT_MS: i32 = 15_000;

/// The outer error is retried if it can be. The inner one ends the transaction.
type Tried<T> = Result<Result<T, Error>, weir_kafka::Error>;

/// An open transaction.
pub(crate) struct Open {
    label: String,
    producer: Producer,
    v2: bool,
    logs: BTreeMap<Partition, Log>,
    /// By topic.
    limits: BTreeMap<String, Limits>,
    held: Held,
}

impl Open {
    pub(crate) fn begin(
        client: &mut Client,
        label: String,
        timeout_ms: i32,
    ) -> Result<Self, Error> {
        let mut has_asked = false;
        let begun = client.retry(|client| {
            let coordinator = Coordinator::find(client, &label)?;
            match coordinator.describe(client)? {
                State::NotFound => {}
                State::Empty(_) if has_asked => {
                    return Ok(Err(unavailable(format!(
                        "the coordinator of {label} moved while the transaction began"
                    ))));
                }
                _ => {
                    return Ok(Err(conflict(format!(
                        "Kafka already has the transactional id {label}"
                    ))));
                }
            }
            let v2 = coordinator.has_v2(client)?;
            has_asked = true;
            match coordinator.init(client, timeout_ms) {
                Ok(producer) if producer.epoch == 0 => Ok(Ok((producer, v2))),
                Ok(_) => Ok(Err(unavailable(format!(
                    "the transactional id {label} was initialised twice"
                )))),
                // An unanswered request may still arrive after the commit and erase its outcome.
                // The next label is safe.
                Err(error) if error.kind == ErrorKind::Unavailable => Ok(Err(classify(error))),
                Err(error) => Err(error),
            }
        });
        let (producer, v2) = begun.map_err(classify)??;
        Ok(Self {
            label,
            producer,
            v2,
            logs: BTreeMap::new(),
            limits: BTreeMap::new(),
            held: Held::default(),
        })
    }

    /// Its handle, and how many records the brokers have acknowledged.
    pub(crate) fn finish(self) -> (Handle, u64) {
        let records = self.logs.values().map(|log| log.records).sum();
        let spans = self
            .logs
            .into_iter()
            .filter_map(|(partition, log)| Some((partition, log.span?)));
        (
            Handle::new(self.label, self.producer, self.v2, spans),
            records,
        )
    }

    /// Holds or sends the records of one call.
    pub(crate) fn write(
        &mut self,
        client: &mut Client,
        config: &Config,
        records: &mut Records<'_>,
        routes: Routes,
    ) -> Result<(), Error> {
        let is_covered = |(partition, indexes): &(Partition, Vec<u32>)| {
            let limits = self.limits.get(&partition.topic);
            limits.is_some_and(|limits| {
                indexes
                    .iter()
                    .all(|index| limits.cover(records, *index, config.timeout_ms))
            })
        };
        if config.join_batches && records.bytes() < SMALL_BYTES && routes.iter().all(is_covered) {
            self.held.add(records, routes);
            return if self.held.bytes() < REQUEST_BYTES {
                Ok(())
            } else {
                self.flush(client, config)
            };
        }
        self.flush(client, config)?;
        self.produce(client, records, routes)
    }

    /// Sends the held records. Their calls have returned, so a refusal can only fail the
    /// transaction. The next one knows nothing about the topic, and rejects such a record in its
    /// own call.
    pub(crate) fn flush(&mut self, client: &mut Client, config: &Config) -> Result<(), Error> {
        let mut held = std::mem::take(&mut self.held);
        let (batch, routes) = held.take();
        let mut records = Records::new(batch, config)?;
        self.produce(client, &mut records, routes)?;
        if let Some(refused) = records.rejections.first() {
            return Err(unavailable(format!(
                "a topic rejects a record, although it has accepted similar ones: {}. Weir writes \
                 the transaction again. If this repeats, set `join_batches: false`",
                refused.reason
            )));
        }
        held.clear();
        self.held = held;
        Ok(())
    }

    fn produce(
        &mut self,
        client: &mut Client,
        records: &mut Records<'_>,
        routes: Routes,
    ) -> Result<(), Error> {
        let new: Vec<&Partition> = routes
            .iter()
            .map(|(partition, _)| partition)
            .filter(|partition| !self.logs.contains_key(partition))
            .collect();
        if !self.v2 && !new.is_empty() {
            client
                .retry(|client| {
                    Coordinator::find(client, &self.label)?.add(client, self.producer, &new)
                })
                .map_err(classify)?;
        }
        let queue = |(partition, indexes)| {
            Queue::new(
                self.logs.remove(&partition).unwrap_or_default(),
                partition,
                indexes,
            )
        };
        let mut queues: Vec<Queue> = routes.into_iter().map(queue).collect();
        while queues.iter().any(Queue::has_more) {
            client
                .retry(|client| self.round(client, records, &mut queues))
                .map_err(classify)??;
        }
        self.logs
            .extend(queues.into_iter().map(|queue| (queue.partition, queue.log)));
        Ok(())
    }

    /// Sends the next batch of each partition, to all leaders at the same time.
    fn round(
        &mut self,
        client: &mut Client,
        records: &mut Records<'_>,
        queues: &mut [Queue],
    ) -> Tried<()> {
        let mut by_leader: BTreeMap<Address, Vec<&mut Queue>> = BTreeMap::new();
        for queue in queues.iter_mut().filter(|queue| queue.has_more()) {
            let Some((leader, epoch)) = client.leader(&queue.partition)? else {
                return Ok(Err(unavailable(format!(
                    "topic {} was deleted during the transaction",
                    queue.partition.topic
                ))));
            };
            queue.leader_epoch = epoch;
            by_leader.entry(leader).or_default().push(queue);
        }
        // Version 3 brought transactions, and version 7 zstd. From version 12 on, the broker adds
        // the partition to the transaction.
        let versions = match records.codec {
            _ if self.v2 => 12..=12,
            Codec::Zstd => 7..=9,
            _ => 3..=9,
        };
        let mut sent = Vec::new();
        for (leader, queues) in &mut by_leader {
            let request = self.request(records, queues)?;
            let version = client.agree::<ProduceRequest>(leader, versions.clone());
            sent.push(
                version
                    .and_then(|version| client.send(leader, &request, version).map(|()| version)),
            );
        }
        let mut failure = None;
        for ((leader, queues), sent) in by_leader.into_iter().zip(sent) {
            let response =
                sent.and_then(|version| client.receive::<ProduceRequest>(&leader, version));
            let topics = response.iter().flat_map(|response| &response.responses);
            let answers: BTreeMap<_, _> = topics
                .flat_map(|topic| {
                    topic
                        .partition_responses
                        .iter()
                        .map(|one| ((topic.name.as_str(), one.index), one))
                })
                .collect();
            let silence = || {
                response.as_ref().err().cloned().unwrap_or_else(|| {
                    weir_kafka::Error::unavailable(format!(
                        "the response of {leader} omits a partition"
                    ))
                })
            };
            for queue in queues {
                let answer = answers
                    .get(&(queue.partition.topic.as_str(), queue.partition.index))
                    .copied()
                    .ok_or_else(silence);
                match queue.answered(
                    answer,
                    records,
                    self.limits
                        .entry(queue.partition.topic.clone())
                        .or_default(),
                ) {
                    Ok(Ok(())) => {}
                    Err(error) if error.is_retriable() => failure = Some(error),
                    end => return end,
                }
            }
        }
        failure.map_or(Ok(Ok(())), Err)
    }

    fn request(
        &self,
        records: &Records<'_>,
        queues: &mut [&mut Queue],
    ) -> Result<ProduceRequest, weir_kafka::Error> {
        let mut topics = BTreeMap::new();
        for queue in queues {
            let batch = queue.next_batch(records, self.producer)?;
            let Partition { topic, id, .. } = &queue.partition;
            let topic = topics
                .entry(*id)
                .or_insert_with(|| TopicProduceData::default().with_name(text(topic)));
            topic.partition_data.push(batch);
        }
        let request = ProduceRequest::default()
            .with_transactional_id(Some(text(&self.label)))
            .with_acks(ACKS_ALL);
        Ok(request
            .with_timeout_ms(REPLICATION_LIMIT_MS)
            .with_topic_data(topics.into_values().collect()))
    }
}
