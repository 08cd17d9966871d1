//! `weir worker` over its pipe, and `weir flink` with a real Kafka and on a real cluster.

mod logins;
mod mishaps;
mod rig;
mod submit;
mod way_back;
mod worker;
