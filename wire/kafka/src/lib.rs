//! The Kafka protocol, shared by the host's source and the sink plugin. The crate exists to keep sockets, TLS and Weir's own types out: its caller
//! lends it a [`Network`].
//!
//! Modules in reading order: `network`; `connection` to one broker, and `sasl` its login; `cluster` finds brokers and retries; `log` asks for
//! offsets and records; [`batch`] reads and writes record batches.
//!
//! It speaks to Kafka 3.1 and later, which have topic ids in `Fetch` and `DescribeTransactions`.

#![warn(clippy::indexing_slicing, clippy::string_slice, clippy::unreachable)]

pub mod batch;
mod cluster;
mod connection;
mod error;
mod log;
mod network;
mod sasl;
mod topic;

pub use cluster::{Cluster, Coordinator, Resource};
pub use error::{Error, ErrorKind, check};
pub use kafka_protocol::{ResponseError, messages, protocol::Request};
pub use log::{Fetch, Fetched, Isolation, Moment};
pub use network::{Address, Network, Stream};
pub use sasl::{Login, Mechanism};
pub use topic::{Leader, Partition, Topic, TopicId, is_topic_name};

/// A text as requests hold it.
pub fn text<T: From<kafka_protocol::protocol::StrBytes>>(text: &str) -> T {
    kafka_protocol::protocol::StrBytes::from_string(text.to_owned()).into()
}
