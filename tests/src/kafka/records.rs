//! Other producers and consumers of a test's topics.

use std::collections::BTreeMap;

use weir_kafka::batch::{Batch, Builder, Codec, Producer};
use weir_kafka::messages::produce_request::{PartitionProduceData, TopicProduceData};
use weir_kafka::messages::{EndTxnRequest, InitProducerIdRequest, ProduceRequest};
use weir_kafka::{Coordinator, Fetch, Fetched, Isolation, Moment, check, text};

use super::Kafka;

const BATCH_BYTES: usize = 256 * 1024;

/// A record of text, or of bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "as Kafka names them")]
pub struct Record<T = String> {
    pub partition: i32,
    pub timestamp: i64,
    pub key: Option<T>,
    pub value: Option<T>,
    pub headers: Vec<(String, Option<String>)>,
}

impl Record {
    /// For partition 0, without a key.
    pub fn of(value: impl ToString) -> Self {
        Self {
            value: Some(value.to_string()),
            timestamp: 1_700_000_000_000,
            ..Self::default()
        }
    }
}

/// A transaction under `transaction.version` 2.
struct Transaction {
    label: String,
    producer: Producer,
}

impl Kafka {
    /// Sends `InitProducerId`. For an id that is in use, that aborts an open transaction and makes
    /// the coordinator forget an ended one.
    pub fn init(&self, label: &str) -> Producer {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(text(label)))
            .with_transaction_timeout_ms(600_000);
        self.ask(|client| {
            let coordinator = client.coordinator(Coordinator::Transaction, label)?;
            let answer = client.call(&coordinator, &request, 4)?;
            let producer = Producer {
                id: answer.producer_id.0,
                epoch: answer.producer_epoch,
            };
            check(answer.error_code, label).map(|()| producer)
        })
    }

    /// Commits or aborts the open transaction of an id, and waits for its markers.
    pub fn end(&self, label: &str, commit: bool) {
        let open = self.describe(label);
        let request = EndTxnRequest::default()
            .with_transactional_id(text(label))
            .with_committed(commit);
        let request = request
            .with_producer_id(open.producer_id)
            .with_producer_epoch(open.producer_epoch);
        self.ask(|client| {
            let coordinator = client.coordinator(Coordinator::Transaction, label)?;
            let version = if client.transaction_version(&coordinator)? >= 2 {
                5
            } else {
                3
            };
            check(
                client.call(&coordinator, &request, version)?.error_code,
                label,
            )
        });
        self.describe(label);
    }

    /// Writes records outside any transaction.
    pub fn write(&self, topic: &str, records: impl IntoIterator<Item = Record>) {
        self.produce(topic, records, None);
    }

    /// The same for records that are not text.
    pub fn write_bytes(&self, topic: &str, records: impl IntoIterator<Item = Record<Vec<u8>>>) {
        self.produce(topic, records, None);
    }

    /// Writes records in a new transaction, leaves it open, and returns its id.
    pub fn write_open(&self, topic: &str, records: impl IntoIterator<Item = Record>) -> String {
        let label = super::unique_name();
        let transaction = Transaction {
            producer: self.init(&label),
            label,
        };
        self.produce(topic, records, Some(&transaction));
        transaction.label
    }

    fn produce<T: AsRef<[u8]>>(
        &self,
        topic: &str,
        records: impl IntoIterator<Item = Record<T>>,
        transaction: Option<&Transaction>,
    ) {
        let partitions = self.partitions(topic);
        let send = |index: i32, builder: Builder, sequence: i32| {
            let batch = builder
                .finish(
                    Codec::None,
                    transaction.map(|open| (open.producer, sequence)),
                )
                .unwrap();
            let data = PartitionProduceData::default()
                .with_index(index)
                .with_records(Some(batch));
            let data = TopicProduceData::default()
                .with_name(text(topic))
                .with_partition_data(vec![data]);
            let request = ProduceRequest::default()
                .with_acks(-1)
                .with_timeout_ms(30_000)
                .with_topic_data(vec![data]);
            let request = request.with_transactional_id(transaction.map(|open| text(&open.label)));
            self.ask(|client| {
                let (leader, _) = client.leader(&partitions[index as usize])?.unwrap();
                check(
                    client.call(&leader, &request, 12)?.responses[0].partition_responses[0]
                        .error_code,
                    topic,
                )
            });
        };
        let mut open = BTreeMap::new();
        for Record {
            partition,
            timestamp,
            key,
            value,
            headers,
        } in records
        {
            let (builder, sent, count) = open
                .entry(partition)
                .or_insert_with(|| (Builder::new(BATCH_BYTES, 0), 0, 0));
            let headers = headers
                .iter()
                .map(|(name, value)| (name.as_bytes(), value.as_deref().map(str::as_bytes)));
            while !builder.push(
                timestamp,
                key.as_ref().map(T::as_ref),
                value.as_ref().map(T::as_ref),
                headers.clone(),
            ) {
                send(
                    partition,
                    std::mem::replace(builder, Builder::new(BATCH_BYTES, 0)),
                    std::mem::replace(sent, *count),
                );
            }
            *count += 1;
        }
        open.into_iter()
            .for_each(|(partition, (builder, sent, _))| send(partition, builder, sent));
    }

    /// Hands over each committed record with its partition, partition by partition.
    pub fn scan(&self, topic: &str, mut take: impl FnMut(i32, weir_kafka::batch::Record<'_>)) {
        for (partition, offset) in
            self.ask(|client| client.offsets(&self.partitions(topic), Moment::Earliest))
        {
            let mut wanted = Fetch {
                partition,
                offset,
                epoch: -1,
            };
            while let Fetched::Records {
                mut bytes,
                mut aborted,
                ..
            } = self.ask(|client| client.fetch(&wanted, Isolation::Committed, 8 << 20))
                && !bytes.is_empty()
            {
                while let Some(batch) = Batch::take(&mut bytes).unwrap() {
                    let records = batch.records().unwrap();
                    let mut rest: &[u8] = if aborted.hides(&batch) { &[] } else { &records };
                    while !rest.is_empty() {
                        take(wanted.partition.index, batch.record(&mut rest).unwrap());
                    }
                    wanted.offset = batch.last_offset + 1;
                }
            }
        }
    }

    /// The committed records.
    pub fn read(&self, topic: &str) -> Vec<Record> {
        let string = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
        let mut all = Vec::new();
        self.scan(topic, |partition, record| {
            let headers = record
                .headers()
                .map(|(name, value)| (string(name), value.map(string)))
                .collect();
            all.push(Record {
                partition,
                timestamp: record.timestamp,
                key: record.key.map(string),
                value: record.value.map(string),
                headers,
            });
        });
        all
    }

    /// Their values.
    pub fn values(&self, topic: &str) -> Vec<String> {
        self.read(topic)
            .into_iter()
            .map(|record| record.value.unwrap())
            .collect()
    }
}
