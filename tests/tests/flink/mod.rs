//! `weir worker` over its pipe, and `weir flink` with a real Kafka and on a real cluster.

mod deferred;
mod deferred_failures;
mod deferred_job;
mod deferred_targets;
mod logins;
mod mishaps;
mod permanent_errors;
mod rig;
mod submit;
mod way_back;
mod worker;
