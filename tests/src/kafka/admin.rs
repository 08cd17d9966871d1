//! What an operator does to a cluster. Each function returns when its change shows.

use weir_kafka::messages::create_partitions_request::CreatePartitionsTopic;
use weir_kafka::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use weir_kafka::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use weir_kafka::messages::describe_transactions_response::TransactionState;
use weir_kafka::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use weir_kafka::messages::{self, MetadataRequest};
use weir_kafka::{Coordinator, Error, Moment, Partition, check, text};

use super::{Kafka, unique_name};

const LIMIT_MS: i32 = 30_000;

/// An error that makes [`Kafka::ask`] try again.
pub(super) fn until(holds: bool, what: &str) -> Result<(), Error> {
    if holds {
        Ok(())
    } else {
        Err(Error::unavailable(format!("waiting until {what}")))
    }
}

impl Kafka {
    /// Makes a topic with a new name.
    pub fn topic(&self, partitions: i32) -> String {
        self.create(&unique_name(), partitions, &[])
    }

    /// Makes a topic with these settings, and returns its name.
    pub fn create(&self, name: &str, partitions: i32, settings: &[(&str, &str)]) -> String {
        let settings = settings.iter().map(|(key, value)| {
            CreatableTopicConfig::default()
                .with_name(text(key))
                .with_value(Some(text(value)))
        });
        let topic = CreatableTopic::default()
            .with_name(text(name))
            .with_num_partitions(partitions)
            .with_replication_factor(-1);
        let request = messages::CreateTopicsRequest::default()
            .with_topics(vec![topic.with_configs(settings.collect())]);
        self.ask(|client| check(client.call_any(&request, 7)?.topics[0].error_code, name));
        self.await_partitions(name, partitions);
        name.to_owned()
    }

    /// Gives a topic more partitions.
    pub fn grow(&self, name: &str, partitions: i32) {
        let topic = CreatePartitionsTopic::default()
            .with_name(text(name))
            .with_count(partitions)
            .with_assignments(None);
        let request = messages::CreatePartitionsRequest::default()
            .with_timeout_ms(LIMIT_MS)
            .with_topics(vec![topic]);
        self.ask(|client| check(client.call_any(&request, 3)?.results[0].error_code, name));
        self.await_partitions(name, partitions);
    }

    /// Deletes a topic.
    pub fn delete(&self, name: &str) {
        let request = messages::DeleteTopicsRequest::default()
            .with_timeout_ms(LIMIT_MS)
            .with_topic_names(vec![text(name)]);
        self.ask(|client| check(client.call_any(&request, 5)?.responses[0].error_code, name));
        self.await_partitions(name, 0);
    }

    fn await_partitions(&self, name: &str, count: i32) {
        self.ask(|client| {
            until(
                client
                    .offsets(&self.partitions(name), Moment::Latest)?
                    .len()
                    == count as usize,
                "the topic has changed",
            )
        });
    }

    /// The partitions that a topic has now.
    pub fn partitions(&self, name: &str) -> Vec<Partition> {
        self.ask(|client| {
            Ok(client
                .topic(name)?
                .iter()
                .flat_map(|topic| topic.partitions())
                .collect())
        })
    }

    /// Moves the start of partition 0, as retention does. -1 is its end.
    pub fn delete_before(&self, name: &str, offset: i64) {
        let topic = DeleteRecordsTopic::default()
            .with_name(text(name))
            .with_partitions(vec![DeleteRecordsPartition::default().with_offset(offset)]);
        let request = messages::DeleteRecordsRequest::default()
            .with_timeout_ms(LIMIT_MS)
            .with_topics(vec![topic]);
        self.ask(|client| {
            let (leader, _) = client.leader(&self.partitions(name)[0])?.unwrap();
            check(
                client.call(&leader, &request, 2)?.topics[0].partitions[0].error_code,
                name,
            )
        });
    }

    /// Sets a group's offset in partition 0, as another program would.
    pub fn commit_offset(&self, group: &str, name: &str, offset: i64) {
        let partitions =
            vec![OffsetCommitRequestPartition::default().with_committed_offset(offset)];
        let topic = OffsetCommitRequestTopic::default()
            .with_name(text(name))
            .with_partitions(partitions);
        let request = messages::OffsetCommitRequest::default()
            .with_group_id(text(group))
            .with_topics(vec![topic]);
        self.ask(|client| {
            let coordinator = client.coordinator(Coordinator::Group, group)?;
            check(
                client.call(&coordinator, &request, 8)?.topics[0].partitions[0].error_code,
                group,
            )
        });
    }

    /// Waits until every replica is in sync.
    pub fn await_replicas(&self) {
        self.ask(|client| {
            let topics = client
                .call_any(&MetadataRequest::default().with_topics(None), 12)?
                .topics;
            let mut partitions = topics.iter().flat_map(|topic| &topic.partitions);
            until(
                partitions.all(|one| {
                    one.leader_id.0 >= 0 && one.isr_nodes.len() == one.replica_nodes.len()
                }),
                "all replicas are in sync",
            )
        });
    }

    /// What the coordinator knows of a transactional id, once no markers are being written. The
    /// state of an unknown id is empty.
    pub fn describe(&self, label: &str) -> TransactionState {
        let request = messages::DescribeTransactionsRequest::default()
            .with_transactional_ids(vec![text(label)]);
        self.ask(|client| {
            let coordinator = client.coordinator(Coordinator::Transaction, label)?;
            let found = client
                .call(&coordinator, &request, 0)?
                .transaction_states
                .remove(0);
            check(found.error_code, label).or_else(|error| {
                if error.is_retriable() {
                    Err(error)
                } else {
                    Ok(())
                }
            })?;
            until(
                !found.transaction_state.starts_with("Prepare"),
                "the transaction has ended",
            )
            .map(|()| found)
        })
    }

    /// The open transactions that have written to a topic.
    pub fn open_labels(&self, topic: &str) -> Vec<String> {
        let request =
            messages::ListTransactionsRequest::default().with_state_filters(vec![text("Ongoing")]);
        let lists = self.ask(|client| {
            client.identify()?;
            client
                .brokers()
                .iter()
                .map(|broker| client.call(broker, &request, 0))
                .collect::<Result<Vec<_>, _>>()
        });
        let labels = lists
            .iter()
            .flat_map(|list| &list.transaction_states)
            .map(|open| open.transactional_id.to_string());
        labels
            .filter(|label| {
                self.describe(label)
                    .topics
                    .iter()
                    .any(|written| written.topic.as_str() == topic)
            })
            .collect()
    }
}
