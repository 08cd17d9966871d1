//! A client's view of a cluster: metadata, broker connections, and retries up to a deadline.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

use kafka_protocol::ResponseError;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{
    ApiVersionsRequest, DescribeConfigsRequest, FindCoordinatorRequest, MetadataRequest,
};
use kafka_protocol::protocol::Request;

use crate::connection::{Connection, api_versions};
use crate::sasl::Attempt;
use crate::{
    Address, Error, ErrorKind, Leader, Login, Network, Partition, Topic, TopicId, check, text,
};

/// Longest wait for a connection, so that a dead broker leaves time for the next one.
const CONNECT_LIMIT: Duration = Duration::from_secs(5);
/// Longest wait for an issuer of tokens.
const TOKEN_LIMIT: Duration = Duration::from_secs(10);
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
    client_id: String,
    bootstrap: Vec<Address>,
    /// The cluster id from the first metadata response.
    id: Option<String>,
    brokers: BTreeMap<i32, Address>,
    /// Whether the last metadata named a controller.
    has_controller: bool,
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
        Self {
            network,
            login,
            client_id: "weir".to_owned(),
            bootstrap,
            id: None,
            brokers,
            has_controller: false,
            topics,
            connections,
            turn: 0,
            deadline: Instant::now(),
        }
    }

    /// Names the client in the brokers' logs and quotas. The default is `weir`.
    pub fn with_client_id(self, client_id: &str) -> Self {
        Self {
            client_id: client_id.to_owned(),
            ..self
        }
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
    pub fn retry<T>(
        &mut self,
        mut work: impl FnMut(&mut Self) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let mut pause = FIRST_PAUSE;
        loop {
            let result = work(self);
            if result.is_err() {
                self.forget_topics();
            }
            match result {
                Err(error) if error.is_retriable() && pause < self.time_left() => {
                    std::thread::sleep(pause)
                }
                result => return result,
            }
            pause = LONGEST_PAUSE.min(pause * 2);
            if pause == LONGEST_PAUSE {
                self.ask_another();
            }
        }
    }

    /// Takes the next metadata from another live broker, because one that is cut off from the
    /// controller keeps naming the old leaders.
    pub fn ask_another(&mut self) {
        self.forget_topics();
        if self.brokers.len() > 1 {
            self.turn = self.bootstrap.len()
                + (self.turn + 1).saturating_sub(self.bootstrap.len()) % self.brokers.len();
        }
    }

    /// Runs the work with an earlier deadline, so that a silent broker leaves time for the others.
    pub(crate) fn within<T>(&mut self, time: Duration, work: impl FnOnce(&mut Self) -> T) -> T {
        let deadline = self.deadline;
        self.deadline = deadline.min(Instant::now() + time);
        let result = work(self);
        self.deadline = deadline;
        result
    }

    /// The highest of these versions of a request that a broker has.
    pub fn agree<R: Request>(
        &mut self,
        address: &Address,
        versions: RangeInclusive<i16>,
    ) -> Result<i16, Error> {
        self.connection(address)?.agree::<R>(versions)
    }

    /// Like [`Cluster::call`], with the highest of these versions that the broker has.
    pub fn call_within<R: Request>(
        &mut self,
        address: &Address,
        request: &R,
        versions: RangeInclusive<i16>,
    ) -> Result<R::Response, Error> {
        let version = self.agree::<R>(address, versions)?;
        self.call(address, request, version)
    }

    /// Sends a request once, and waits for its answer.
    pub fn call<R: Request>(
        &mut self,
        address: &Address,
        request: &R,
        version: i16,
    ) -> Result<R::Response, Error> {
        self.send(address, request, version)?;
        self.receive::<R>(address, version)
    }

    /// The first half of a call, so that several brokers can work at the same time.
    pub fn send<R: Request>(
        &mut self,
        address: &Address,
        request: &R,
        version: i16,
    ) -> Result<(), Error> {
        let limit = self.limit(ANSWER_LIMIT);
        self.connection(address)?.send(request, version, limit)
    }

    pub(crate) fn connection(
        &mut self,
        address: &Address,
    ) -> Result<&mut Connection<N::Stream>, Error> {
        if self
            .connections
            .get(address)
            .is_some_and(|connection| !connection.is_usable())
        {
            self.connections.remove(address);
        }
        let to_connect = self.limit(CONNECT_LIMIT);
        let for_token = self.limit(TOKEN_LIMIT);
        Ok(match self.connections.entry(address.clone()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(place) => {
                let open = |login: Option<&Attempt<'_>>| {
                    Connection::open(
                        self.network.connect(address, to_connect)?,
                        address,
                        &self.client_id,
                        login,
                        to_connect,
                    )
                };
                place.insert(match &self.login {
                    Some(login) => {
                        login.attempt(&self.network, for_token, |attempt| open(Some(attempt)))?
                    }
                    None => open(None)?,
                })
            }
        })
    }

    /// Waits for the response to [`Cluster::send`].
    pub fn receive<R: Request>(
        &mut self,
        address: &Address,
        version: i16,
    ) -> Result<R::Response, Error> {
        let limit = self.limit(ANSWER_LIMIT);
        let connection = self
            .connections
            .get_mut(address)
            .ok_or_else(|| Error::unavailable(format!("nothing was sent to {address}")))?;
        connection.receive::<R>(version, limit)
    }

    /// Asks any broker. After a failure, the next call uses the next address.
    pub fn call_any<R: Request>(
        &mut self,
        request: &R,
        version: i16,
    ) -> Result<R::Response, Error> {
        self.at_any(|cluster, address| cluster.call(address, request, version))
    }

    fn at_any<T>(
        &mut self,
        work: impl FnOnce(&mut Self, &Address) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let known = self.bootstrap.len() + self.brokers.len();
        let address = self
            .bootstrap
            .iter()
            .chain(self.brokers.values())
            .nth(self.turn % known.max(1))
            .cloned();
        let address = address.ok_or_else(|| Error::refused("`brokers` is empty"))?;
        let answer = self.within(
            self.time_left() / if known > 1 { 2 } else { 1 },
            |cluster| work(cluster, &address),
        );
        self.turn += usize::from(answer.as_ref().is_err_and(|error| !error.is_denial()));
        answer
    }

    /// Describes the named topics that one broker knows. With `None`, describes all non-internal
    /// topics that the user may see. Only [`Cluster::find`] tells that a topic does not exist.
    pub fn describe(&mut self, names: Option<&[String]>) -> Result<Vec<Topic>, Error> {
        self.at_any(|cluster, address| cluster.describe_at(address, names))
    }

    /// Describes those of the topics that are not cached, in one request. A second broker gets a
    /// try.
    pub(crate) fn describe_new<'a>(
        &mut self,
        names: impl Iterator<Item = &'a String>,
    ) -> Result<(), Error> {
        let mut new: Vec<String> = names
            .filter(|name| !self.topics.contains_key(*name))
            .cloned()
            .collect();
        new.dedup();
        if new.is_empty() {
            return Ok(());
        }
        // A broker's error may be about one topic alone.
        let mut describe = || match self.describe(Some(&new)) {
            Err(error) if !matches!(error.kind, ErrorKind::Broker(_)) => Err(error),
            _ => Ok(()),
        };
        describe().or_else(|_| describe())
    }

    fn describe_at(
        &mut self,
        address: &Address,
        names: Option<&[String]>,
    ) -> Result<Vec<Topic>, Error> {
        let wanted = names.map(|names| {
            names
                .iter()
                .map(|name| MetadataRequestTopic::default().with_name(Some(text(name))))
                .collect()
        });
        // Below version 4, the request would create missing topics.
        let version = self.agree::<MetadataRequest>(address, 4..=12)?;
        let request = MetadataRequest::default()
            .with_topics(wanted)
            .with_allow_auto_topic_creation(false)
            .with_include_topic_authorized_operations(version >= 8);
        let answer = self.call(address, &request, version)?;
        if answer.brokers.is_empty() {
            return Err(Error::unavailable(format!(
                "{address} is starting, and knows no broker yet"
            )));
        }
        let id = answer.cluster_id.unwrap_or_default();
        let first = self.id.get_or_insert_with(|| id.to_string());
        if first != id.as_str() {
            return Err(Error::refused(format!(
                "`brokers` pointed to cluster {first} before, and points to cluster {id} now"
            )));
        }
        self.brokers = answer
            .brokers
            .iter()
            .map(|broker| {
                (
                    broker.node_id.0,
                    Address::advertised(&broker.host, broker.port),
                )
            })
            .collect();
        self.has_controller = answer.controller_id.0 >= 0;
        let mut found = Vec::new();
        for mut topic in answer.topics {
            let name = topic.name.unwrap_or_default().to_string();
            self.topics.remove(&name);
            if topic.error_code == ResponseError::UnknownTopicOrPartition.code()
                || topic.is_internal && names.is_none()
            {
                continue;
            }
            check(topic.error_code, format_args!("topic {name}"))?;
            topic
                .partitions
                .sort_by_key(|partition| partition.partition_index);
            let leaders = topic.partitions.iter().map(|partition| Leader {
                node: partition.leader_id.0,
                epoch: partition.leader_epoch,
            });
            let stand_in = TopicId::stand_in(&id, &name);
            found.push(Topic {
                name,
                id: if topic.topic_id.is_nil() {
                    stand_in
                } else {
                    TopicId(topic.topic_id)
                },
                stand_in,
                leaders: leaders.collect(),
                operations: topic.topic_authorized_operations,
            });
        }
        self.topics.extend(
            found
                .iter()
                .map(|topic| (topic.name.clone(), topic.clone())),
        );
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
        self.find(name, None)
    }

    /// The topic with this name, and this id if one is given. `None` only if every broker denies
    /// it, because a broker that starts or lags behind may not know a topic that exists.
    pub fn find(&mut self, name: &str, id: Option<TopicId>) -> Result<Option<&Topic>, Error> {
        let has = |cluster: &Self| {
            cluster
                .topics
                .get(name)
                .is_some_and(|topic| id.is_none_or(|id| topic.has_id(id)))
        };
        if !has(self) {
            self.describe(Some(&[name.to_owned()]))?;
        }
        let mut doubt = None;
        for broker in if has(self) {
            Vec::new()
        } else {
            self.brokers()
        } {
            match self.within(CONNECT_LIMIT, |cluster| {
                cluster.describe_at(&broker, Some(&[name.to_owned()]))
            }) {
                Ok(_) if has(self) => break,
                Ok(_) if !self.has_controller => {
                    doubt = Some(format!("{broker} does not know the cluster's controller"))
                }
                Err(error) if !error.is_lasting() => doubt = Some(error.message),
                // A broker that refuses this client has no say.
                Ok(_) | Err(_) => {}
            }
        }
        match doubt {
            _ if has(self) => Ok(self.topics.get(name)),
            Some(doubt) => Err(Error::unavailable(format!(
                "cannot tell whether topic {name} exists: {doubt}"
            ))),
            None => Ok(None),
        }
    }

    /// The id by which the brokers know a partition's topic now, if they have one.
    pub(crate) fn real_id(&self, partition: &Partition) -> Option<TopicId> {
        let described = || self.topics.get(&partition.topic).map(|topic| topic.id);
        if partition.id.is_stand_in() {
            described().filter(|id| !id.is_stand_in())
        } else {
            Some(partition.id)
        }
    }

    /// The address and the epoch of a partition's leader. `None` if the topic was deleted, even if
    /// it was recreated.
    pub fn leader(&mut self, partition: &Partition) -> Result<Option<(Address, i32)>, Error> {
        let Some(topic) = self.find(&partition.topic, Some(partition.id))? else {
            return Ok(None);
        };
        let leader = topic.leaders.get(partition.index as usize).copied();
        let found =
            leader.and_then(|leader| Some((self.brokers.get(&leader.node)?.clone(), leader.epoch)));
        found
            .map(Some)
            .ok_or_else(|| Error::unavailable(format!("{partition} has no leader")))
    }

    /// The broker that is in charge of a group or a transactional id now.
    pub fn coordinator(&mut self, kind: Coordinator, key: &str) -> Result<Address, Error> {
        let request = FindCoordinatorRequest::default()
            .with_key(text(key))
            .with_key_type(kind as i8);
        let answer =
            self.at_any(|cluster, address| cluster.call_within(address, &request, 1..=3))?;
        check(answer.error_code, format_args!("the coordinator of {key}"))?;
        Ok(Address::advertised(&answer.host, answer.port))
    }

    /// The finalized level of the feature `transaction.version`, as a broker knows it now.
    pub fn transaction_version(&mut self, broker: &Address) -> Result<i16, Error> {
        let features = self
            .call_within::<ApiVersionsRequest>(broker, &api_versions(), 0..=3)?
            .finalized_features;
        Ok(features
            .iter()
            .find(|feature| feature.name.as_str() == "transaction.version")
            .map_or(0, |feature| feature.max_version_level))
    }

    /// The settings of a topic or a broker. Empty if the user may not see them, or the broker has
    /// no such request.
    pub fn settings(&mut self, resource: Resource<'_>) -> Result<BTreeMap<String, String>, Error> {
        self.identify()?;
        let (node, address) = self
            .brokers
            .first_key_value()
            .ok_or_else(|| Error::unavailable("the cluster's metadata lists no broker"))?;
        let (kind, name) = match resource {
            Resource::Topic(name) => (2, name.to_owned()),
            Resource::Broker => (4, node.to_string()),
        };
        let resource = DescribeConfigsResource::default()
            .with_resource_type(kind)
            .with_resource_name(text(&name))
            .with_configuration_keys(None);
        let address = address.clone();
        let Ok(version) = self
            .connection(&address)?
            .agree::<DescribeConfigsRequest>(1..=4)
        else {
            return Ok(BTreeMap::new());
        };
        let answer = self.call(
            &address,
            &DescribeConfigsRequest::default().with_resources(vec![resource]),
            version,
        )?;
        for result in &answer.results {
            if let Err(error) = check(result.error_code, format_args!("the settings of {name}"))
                && !error.is_denial()
            {
                return Err(error);
            }
        }
        let settings = answer.results.into_iter().flat_map(|result| result.configs);
        Ok(settings
            .filter_map(|setting| Some((setting.name.to_string(), setting.value?.to_string())))
            .collect())
    }
}
