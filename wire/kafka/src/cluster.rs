//! A client's view of a cluster: metadata, broker connections, and retries up to a deadline.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::time::{Duration, Instant};

use kafka_protocol::ResponseError;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{DescribeConfigsRequest, FindCoordinatorRequest, MetadataRequest};
use kafka_protocol::protocol::Request;

use crate::connection::{Connection, api_versions};
use crate::{Address, Error, Leader, Login, Network, Partition, Topic, TopicId, check, text};

/// Longest wait for a connection, so that a dead broker leaves time for the next one.
const CONNECT_LIMIT: Duration = Duration::from_secs(5);
/// Longest wait for an answer.
const ANSWER_LIMIT: Duration = Duration::from_secs(30);
/// Shortest time limit, so that the last try before the deadline reports the real cause.
const SHORTEST_LIMIT: Duration = Duration::from_millis(500);
const FIRST_PAUSE: Duration = Duration::from_millis(5);
const LONGEST_PAUSE: Duration = Duration::from_millis(500);

/// A blocking client.
pub struct Cluster<N: Network> {
    network: N,
    login: Option<Login>,
    bootstrap: Vec<Address>,
    /// The cluster id from the first metadata response.
    id: Option<String>,
    brokers: BTreeMap<i32, Address>,
    topics: BTreeMap<String, Topic>,
    connections: BTreeMap<Address, Connection<N::Stream>>,
    /// Selects the address for requests that any broker can answer.
    turn: usize,
    deadline: Instant,
}

/// The kind of coordinator, with its code in `FindCoordinator`.
#[derive(Clone, Copy, Debug)]
pub enum Coordinator {
    /// A consumer group.
    Group = 0,
    /// A transactional id.
    Transaction = 1,
}

/// A resource whose settings can be read.
#[derive(Clone, Copy, Debug)]
pub enum Resource<'a> {
    /// A topic.
    Topic(&'a str),
    /// Any one broker.
    Broker,
}

impl<N: Network> Cluster<N> {
    /// Does not connect yet. Call [`Cluster::allow`] before each operation.
    pub fn new(network: N, bootstrap: Vec<Address>, login: Option<Login>) -> Self {
        let (brokers, topics, connections) = Default::default();
        Self { network, login, bootstrap, id: None, brokers, topics, connections, turn: 0, deadline: Instant::now() }
    }

    /// Sets the deadline of all requests and retries that follow.
    pub fn allow(&mut self, time: Duration) {
        self.deadline = Instant::now() + time;
    }

    /// The time until the deadline.
    pub fn time_left(&self) -> Duration {
        self.deadline.saturating_duration_since(Instant::now())
    }

    fn limit(&self, most: Duration) -> Duration {
        self.time_left().clamp(SHORTEST_LIMIT, most)
    }

    /// Repeats the work while its error is retriable and time is left. Each new try asks for the
    /// leaders again.
    pub fn retry<T>(&mut self, mut work: impl FnMut(&mut Self) -> Result<T, Error>) -> Result<T, Error> {
        let mut pause = FIRST_PAUSE;
        loop {
            let result = work(self);
            if result.is_err() {
                self.forget_topics();
            }
            match result {
                Err(error) if error.is_retriable() && pause < self.time_left() => std::thread::sleep(pause),
                result => return result,
            }
            pause = LONGEST_PAUSE.min(pause * 2);
        }
    }

    /// Sends a request once, and waits for its answer.
    pub fn call<R: Request>(&mut self, address: &Address, request: &R, version: i16) -> Result<R::Response, Error> {
        self.send(address, request, version)?;
        self.receive::<R>(address, version)
    }

    /// The first half of a call, so that several brokers can work at the same time.
    pub fn send<R: Request>(&mut self, address: &Address, request: &R, version: i16) -> Result<(), Error> {
        if self.connections.get(address).is_some_and(|connection| !connection.is_usable()) {
            self.connections.remove(address);
        }
        let (to_connect, to_answer) = (self.limit(CONNECT_LIMIT), self.limit(ANSWER_LIMIT));
        let connection = match self.connections.entry(address.clone()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(place) => {
                let login = self.login.as_ref().zip(Some(self.network.nonce()?));
                place.insert(Connection::open(self.network.connect(address, to_connect)?, address, login, to_connect)?)
            }
        };
        connection.send(request, version, to_answer)
    }

    /// Waits for the response to [`Cluster::send`].
    pub fn receive<R: Request>(&mut self, address: &Address, version: i16) -> Result<R::Response, Error> {
        let limit = self.limit(ANSWER_LIMIT);
        let connection = self.connections.get_mut(address).ok_or_else(|| Error::unavailable(format!("nothing was sent to {address}")))?;
        connection.receive::<R>(version, limit)
    }

    /// Asks any broker. After a failure, the next call uses the next address.
    pub fn call_any<R: Request>(&mut self, request: &R, version: i16) -> Result<R::Response, Error> {
        let known = self.bootstrap.len() + self.brokers.len();
        let address = self.bootstrap.iter().chain(self.brokers.values()).nth(self.turn % known.max(1)).cloned();
        let (address, deadline) = (address.ok_or_else(|| Error::refused("`brokers` is empty"))?, self.deadline);
        if known > 1 {
            // A broker that is silent must leave time for the next one.
            self.deadline -= self.time_left() / 2;
        }
        let answer = self.call(&address, request, version);
        self.deadline = deadline;
        self.turn += usize::from(answer.is_err());
        answer
    }

    /// Describes the named topics that exist. With `None`, describes all non-internal topics that
    /// the user may see.
    pub fn describe(&mut self, names: Option<&[String]>) -> Result<Vec<Topic>, Error> {
        let wanted = names.map(|names| names.iter().map(|name| MetadataRequestTopic::default().with_name(Some(text(name)))).collect());
        let request = MetadataRequest::default()
            .with_topics(wanted)
            .with_allow_auto_topic_creation(false)
            .with_include_topic_authorized_operations(true);
        let answer = self.call_any(&request, 12)?;
        let id = answer.cluster_id.unwrap_or_default();
        let first = self.id.get_or_insert_with(|| id.to_string());
        if first != id.as_str() {
            return Err(Error::refused(format!("`brokers` led to cluster {first} before, and leads to cluster {id} now")));
        }
        self.brokers = answer.brokers.iter().map(|broker| (broker.node_id.0, Address::advertised(&broker.host, broker.port))).collect();
        let mut found = Vec::new();
        for mut topic in answer.topics {
            let name = topic.name.unwrap_or_default().to_string();
            self.topics.remove(&name);
            if topic.error_code == ResponseError::UnknownTopicOrPartition.code() || topic.is_internal && names.is_none() {
                continue;
            }
            check(topic.error_code, format_args!("topic {name}"))?;
            topic.partitions.sort_by_key(|partition| partition.partition_index);
            let leaders = topic.partitions.iter().map(|partition| Leader { node: partition.leader_id.0, epoch: partition.leader_epoch });
            found.push(Topic {
                name,
                id: TopicId(topic.topic_id),
                leaders: leaders.collect(),
                operations: topic.topic_authorized_operations,
            });
        }
        self.topics.extend(found.iter().map(|topic| (topic.name.clone(), topic.clone())));
        Ok(found)
    }

    /// The cluster's id. Fails if the addresses now lead to a different cluster.
    pub fn identify(&mut self) -> Result<String, Error> {
        self.describe(Some(&[]))?;
        Ok(self.id.clone().unwrap_or_default())
    }

    /// The addresses that the brokers advertised last.
    pub fn brokers(&self) -> Vec<Address> {
        self.brokers.values().cloned().collect()
    }

    /// Clears the cached topic metadata.
    pub fn forget_topics(&mut self) {
        self.topics.clear();
    }

    /// A topic, if it exists.
    pub fn topic(&mut self, name: &str) -> Result<Option<&Topic>, Error> {
        if !self.topics.contains_key(name) {
            self.describe(Some(&[name.to_owned()]))?;
        }
        Ok(self.topics.get(name))
    }

    /// The address and the epoch of a partition's leader. `None` if the topic was deleted, even if
    /// it was recreated.
    pub fn leader(&mut self, partition: &Partition) -> Result<Option<(Address, i32)>, Error> {
        if self.topics.get(&partition.topic).is_some_and(|topic| topic.id != partition.id) {
            self.topics.remove(&partition.topic);
        }
        let Some(topic) = self.topic(&partition.topic)?.filter(|topic| topic.id == partition.id) else { return Ok(None) };
        let leader = topic.leaders.get(partition.index as usize).copied();
        let found = leader.and_then(|leader| Some((self.brokers.get(&leader.node)?.clone(), leader.epoch)));
        found.map(Some).ok_or_else(|| Error::unavailable(format!("{partition} has no leader")))
    }

    /// The broker that is in charge of a group or a transactional id now.
    pub fn coordinator(&mut self, kind: Coordinator, key: &str) -> Result<Address, Error> {
        let answer = self.call_any(&FindCoordinatorRequest::default().with_key(text(key)).with_key_type(kind as i8), 3)?;
        check(answer.error_code, format_args!("the coordinator of {key}"))?;
        Ok(Address::advertised(&answer.host, answer.port))
    }

    /// The finalized level of the feature `transaction.version`, as a broker knows it now.
    pub fn transaction_version(&mut self, broker: &Address) -> Result<i16, Error> {
        let features = self.call(broker, &api_versions(), 3)?.finalized_features;
        Ok(features.iter().find(|feature| feature.name.as_str() == "transaction.version").map_or(0, |feature| feature.max_version_level))
    }

    /// The settings of a topic or a broker. Empty if the user may not see them.
    pub fn settings(&mut self, resource: Resource<'_>) -> Result<BTreeMap<String, String>, Error> {
        self.identify()?;
        let (node, address) = self.brokers.first_key_value().ok_or_else(|| Error::unavailable("the cluster names no broker"))?;
        let (kind, name) = match resource {
            Resource::Topic(name) => (2, name.to_owned()),
            Resource::Broker => (4, node.to_string()),
        };
        let resource =
            DescribeConfigsResource::default().with_resource_type(kind).with_resource_name(text(&name)).with_configuration_keys(None);
        let answer = self.call(&address.clone(), &DescribeConfigsRequest::default().with_resources(vec![resource]), 4)?;
        for result in &answer.results {
            check(result.error_code, format_args!("the settings of {name}"))
                .or_else(|error| if error.is_denial() { Ok(()) } else { Err(error) })?;
        }
        let settings = answer.results.into_iter().flat_map(|result| result.configs);
        Ok(settings.filter_map(|setting| Some((setting.name.to_string(), setting.value?.to_string()))).collect())
    }
}
