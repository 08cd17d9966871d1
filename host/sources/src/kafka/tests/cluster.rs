//! A cluster on loopback whose state a test sets, for the states that real brokers pass through
//! only briefly. It speaks every version of the requests that the source sends.

use std::collections::BTreeMap;
use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};

use bytes::Bytes;
use weir_kafka::batch::{Builder, Codec, Header};
use weir_kafka::messages::*;
use weir_kafka::protocol::{Decodable, Encodable, HeaderVersion};
use weir_kafka::{Request, ResponseError, text};

pub(super) struct Cluster {
    pub(super) addresses: Vec<String>,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
pub(super) struct State {
    ports: Vec<u16>,
    pub(super) topics: BTreeMap<String, Topic>,
    topics_made: u8,
    /// The highest version of each request that is not the newest.
    pub(super) highest: BTreeMap<i16, i16>,
    /// Brokers that name no broker and no topic.
    pub(super) starting: Vec<usize>,
    /// Brokers that name the brokers, and no topic.
    pub(super) lagging: Vec<usize>,
    /// The offset and the metadata of the one group, by topic and partition.
    pub(super) group: BTreeMap<(String, i32), (i64, String)>,
    pub(super) members: usize,
}

pub(super) struct Topic {
    id: [u8; 16],
    pub(super) logs: Vec<Log>,
}

#[derive(Default)]
pub(super) struct Log {
    pub(super) leader: i32,
    pub(super) epoch: i32,
    pub(super) start: i64,
    pub(super) end: i64,
    /// Where an open transaction begins.
    pub(super) open: Option<i64>,
    /// The answer to each fetch.
    pub(super) error: Option<ResponseError>,
    /// The offset, leader epoch and bytes of batches with one record each.
    pub(super) batches: Vec<(i64, i32, Vec<u8>)>,
}

impl Log {
    pub(super) fn push(
        &mut self,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &[Header<'_>],
    ) {
        let mut builder = Builder::new(0, 0);
        builder.push(1_772_366_400_250, key, value, headers.iter().copied());
        let mut bytes = builder.finish(Codec::None, None).unwrap().to_vec();
        bytes[..8].copy_from_slice(&self.end.to_be_bytes());
        bytes[12..16].copy_from_slice(&self.epoch.to_be_bytes());
        self.batches.push((self.end, self.epoch, bytes));
        self.end += 1;
    }

    pub(super) fn write(&mut self, values: &[&str]) {
        values
            .iter()
            .for_each(|value| self.push(None, Some(value.as_bytes()), &[]));
    }

    fn stable(&self) -> i64 {
        self.open.unwrap_or(self.end)
    }

    fn end_of_epoch(&self, epoch: i32) -> i64 {
        self.batches
            .iter()
            .find(|(_, found, _)| *found > epoch)
            .map_or(self.end, |(offset, ..)| *offset)
    }
}

impl Cluster {
    pub(super) fn start(brokers: usize) -> Self {
        let listeners: Vec<_> = (0..brokers)
            .map(|_| TcpListener::bind("127.0.0.1:0").unwrap())
            .collect();
        let ports: Vec<u16> = listeners
            .iter()
            .map(|listener| listener.local_addr().unwrap().port())
            .collect();
        let addresses = ports
            .iter()
            .map(|port| format!("127.0.0.1:{port}"))
            .collect();
        let state = Arc::new(Mutex::new(State {
            ports,
            ..State::default()
        }));
        for (node, listener) in listeners.into_iter().enumerate() {
            let state = state.clone();
            std::thread::spawn(move || {
                for client in listener.incoming() {
                    let state = state.clone();
                    std::thread::spawn(move || serve(client?, node, &state));
                }
            });
        }
        Self { addresses, state }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }
}

fn serve(mut client: TcpStream, node: usize, state: &Mutex<State>) -> io::Result<()> {
    loop {
        let mut size = [0; 4];
        client.read_exact(&mut size)?;
        let mut frame = vec![0; u32::from_be_bytes(size) as usize];
        client.read_exact(&mut frame)?;
        let answer = state.lock().unwrap().answer(node, frame.into());
        client.write_all(&[&(answer.len() as u32).to_be_bytes(), &*answer].concat())?;
    }
}

fn reply<R: Request>(
    mut frame: Bytes,
    version: i16,
    answer: impl FnOnce(R) -> R::Response,
) -> Vec<u8> {
    let header = RequestHeader::decode(&mut frame, R::header_version(version)).unwrap();
    let mut out = Vec::new();
    ResponseHeader::default()
        .with_correlation_id(header.correlation_id)
        .encode(&mut out, R::Response::header_version(version))
        .unwrap();
    answer(R::decode(&mut frame, version).unwrap())
        .encode(&mut out, version)
        .unwrap();
    out
}

impl State {
    pub(super) fn create(&mut self, name: &str, partitions: usize) {
        self.topics_made += 1;
        self.topics.insert(
            name.to_owned(),
            Topic {
                id: [self.topics_made; 16],
                logs: (0..partitions).map(|_| Log::default()).collect(),
            },
        );
    }

    pub(super) fn log(&mut self, topic: &str, index: i32) -> &mut Log {
        &mut self.topics.get_mut(topic).unwrap().logs[index as usize]
    }

    fn led_by(&self, node: usize, topic: &str, index: i32) -> Result<&Log, ResponseError> {
        let log = self
            .topics
            .get(topic)
            .and_then(|topic| topic.logs.get(index as usize));
        let log = log.filter(|_| !self.starting.contains(&node) && !self.lagging.contains(&node));
        Some(log.ok_or(ResponseError::UnknownTopicOrPartition)?)
            .filter(|log| log.leader == node as i32)
            .ok_or(ResponseError::NotLeaderOrFollower)
    }

    fn answer(&mut self, node: usize, frame: Bytes) -> Vec<u8> {
        let [key, version] = [0, 2].map(|at| i16::from_be_bytes([frame[at], frame[at + 1]]));
        let is_offered = self
            .highest
            .get(&key)
            .is_none_or(|highest| version <= *highest);
        match ApiKey::try_from(key).unwrap() {
            ApiKey::ApiVersions if !is_offered => [&frame[4..8], &[0, 35, 0, 0, 0, 0]].concat(),
            other if !is_offered => panic!("version {version} of {other:?} was not offered"),
            ApiKey::ApiVersions => reply(frame, version, |_: ApiVersionsRequest| self.versions()),
            ApiKey::Metadata => reply(frame, version, |request| self.metadata(node, request)),
            ApiKey::ListOffsets => {
                reply(frame, version, |request| self.list_offsets(node, request))
            }
            ApiKey::Fetch => reply(frame, version, |request| self.fetch(node, request)),
            ApiKey::OffsetForLeaderEpoch => {
                reply(frame, version, |request| self.end_of_epoch(request))
            }
            ApiKey::FindCoordinator => reply(frame, version, |_: FindCoordinatorRequest| {
                FindCoordinatorResponse::default()
                    .with_host(text("127.0.0.1"))
                    .with_port(self.ports[0].into())
            }),
            ApiKey::OffsetFetch => reply(frame, version, |request| self.group_offsets(request)),
            ApiKey::OffsetCommit => reply(frame, version, |request| self.commit(request)),
            _ => reply(frame, version, |_: DescribeGroupsRequest| {
                let group = describe_groups_response::DescribedGroup::default()
                    .with_members(vec![Default::default(); self.members]);
                DescribeGroupsResponse::default().with_groups(vec![group])
            }),
        }
    }

    fn versions(&self) -> ApiVersionsResponse {
        use ApiKey::*;
        let keys = [
            ApiVersions,
            Metadata,
            ListOffsets,
            Fetch,
            OffsetForLeaderEpoch,
            FindCoordinator,
            OffsetFetch,
            OffsetCommit,
            DescribeGroups,
        ];
        let offer = |key: i16| {
            api_versions_response::ApiVersion::default()
                .with_api_key(key)
                .with_max_version(self.highest.get(&key).copied().unwrap_or(99))
        };
        ApiVersionsResponse::default().with_api_keys(keys.map(|key| offer(key as i16)).into())
    }

    fn metadata(&self, node: usize, request: MetadataRequest) -> MetadataResponse {
        use metadata_response::*;
        let is_starting = self.starting.contains(&node);
        let known = |name: &str| {
            self.topics
                .get(name)
                .filter(|_| !is_starting && !self.lagging.contains(&node))
        };
        let names: Vec<String> = match request.topics {
            Some(topics) => topics
                .into_iter()
                .map(|topic| topic.name.unwrap().to_string())
                .collect(),
            None => self
                .topics
                .keys()
                .filter(|name| known(name).is_some())
                .cloned()
                .collect(),
        };
        let partition = |(index, log): (i32, &Log)| {
            MetadataResponsePartition::default()
                .with_partition_index(index)
                .with_leader_id(log.leader.into())
                .with_leader_epoch(log.epoch)
        };
        let topic = |name: &String| match (
            known(name),
            MetadataResponseTopic::default().with_name(Some(text(name))),
        ) {
            (Some(Topic { id, logs }), named) => named
                .with_topic_id(id.to_vec().try_into().unwrap())
                .with_partitions((0..).zip(logs).map(partition).collect()),
            (None, named) => named.with_error_code(ResponseError::UnknownTopicOrPartition.code()),
        };
        let broker = |(node, port): (i32, &u16)| {
            MetadataResponseBroker::default()
                .with_node_id(node.into())
                .with_host(text("127.0.0.1"))
                .with_port((*port).into())
        };
        let answer = MetadataResponse::default().with_topics(names.iter().map(topic).collect());
        let brokers = (0..).zip(&self.ports).map(broker).collect();
        if is_starting {
            answer
        } else {
            answer
                .with_cluster_id(Some(text("c")))
                .with_controller_id(0.into())
                .with_brokers(brokers)
        }
    }

    fn list_offsets(&self, node: usize, request: ListOffsetsRequest) -> ListOffsetsResponse {
        use list_offsets_response::*;
        let topics = request.topics.iter().map(|topic| {
            let partitions = topic.partitions.iter().map(|one| {
                let answer = ListOffsetsPartitionResponse::default()
                    .with_partition_index(one.partition_index);
                match self.led_by(node, &topic.name, one.partition_index) {
                    Ok(log) if one.timestamp == -2 => answer.with_offset(log.start),
                    Ok(log) => answer.with_offset(if request.isolation_level == 1 {
                        log.stable()
                    } else {
                        log.end
                    }),
                    Err(error) => answer.with_error_code(error.code()),
                }
            });
            ListOffsetsTopicResponse::default()
                .with_name(topic.name.clone())
                .with_partitions(partitions.collect())
        });
        ListOffsetsResponse::default().with_topics(topics.collect())
    }

    fn fetch(&self, node: usize, request: FetchRequest) -> FetchResponse {
        use fetch_response::*;
        let topics = request.topics.iter().map(|topic| {
            let by_id = self
                .topics
                .iter()
                .find(|(_, known)| known.id == *topic.topic_id.as_bytes());
            let name = by_id.map_or(topic.topic.as_str(), |(name, _)| name);
            let partitions = topic.partitions.iter().map(|one| {
                let answer = PartitionData::default().with_partition_index(one.partition);
                let offset = one.fetch_offset;
                match self
                    .led_by(node, name, one.partition)
                    .and_then(|log| log.error.map_or(Ok(log), Err))
                {
                    Err(error) => answer.with_error_code(error.code()),
                    Ok(log)
                        if one.last_fetched_epoch >= 0
                            && log.end_of_epoch(one.last_fetched_epoch) < offset =>
                    {
                        answer.with_diverging_epoch(
                            EpochEndOffset::default()
                                .with_end_offset(log.end_of_epoch(one.last_fetched_epoch)),
                        )
                    }
                    Ok(log) if !(log.start..=log.end).contains(&offset) => {
                        answer.with_error_code(ResponseError::OffsetOutOfRange.code())
                    }
                    Ok(log) => {
                        let batches = log
                            .batches
                            .iter()
                            .filter(|(at, ..)| (offset..log.stable()).contains(at));
                        let bytes: Vec<u8> =
                            batches.flat_map(|(.., bytes)| bytes.clone()).collect();
                        answer
                            .with_records(Some(bytes.into()))
                            .with_last_stable_offset(log.stable())
                            .with_high_watermark(log.end)
                    }
                }
            });
            FetchableTopicResponse::default()
                .with_topic(topic.topic.clone())
                .with_topic_id(topic.topic_id)
                .with_partitions(partitions.collect())
        });
        FetchResponse::default().with_responses(topics.collect())
    }

    fn end_of_epoch(
        &mut self,
        request: OffsetForLeaderEpochRequest,
    ) -> OffsetForLeaderEpochResponse {
        use offset_for_leader_epoch_response::*;
        let topic = &request.topics[0].topic;
        let one = &request.topics[0].partitions[0];
        let end = EpochEndOffset::default().with_end_offset(
            self.log(topic, one.partition)
                .end_of_epoch(one.leader_epoch),
        );
        OffsetForLeaderEpochResponse::default().with_topics(vec![
            OffsetForLeaderTopicResult::default().with_partitions(vec![end]),
        ])
    }

    fn group_offsets(&self, _: OffsetFetchRequest) -> OffsetFetchResponse {
        use offset_fetch_response::*;
        let topics = self
            .group
            .iter()
            .map(|((topic, index), (offset, metadata))| {
                let one = OffsetFetchResponsePartition::default()
                    .with_partition_index(*index)
                    .with_committed_offset(*offset);
                OffsetFetchResponseTopic::default()
                    .with_name(text(topic))
                    .with_partitions(vec![one.with_metadata(Some(text(metadata)))])
            });
        OffsetFetchResponse::default().with_topics(topics.collect())
    }

    fn commit(&mut self, request: OffsetCommitRequest) -> OffsetCommitResponse {
        for topic in request.topics {
            for one in topic.partitions {
                let committed = (
                    one.committed_offset,
                    one.committed_metadata.unwrap_or_default().to_string(),
                );
                self.group
                    .insert((topic.name.to_string(), one.partition_index), committed);
            }
        }
        OffsetCommitResponse::default()
    }
}
