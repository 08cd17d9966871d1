//! The HTTP client for a Doris cluster: sends requests with redirects, failover and retries, and
//! interprets the replies. It knows nothing about records or columns. Begin with `cluster`.

pub(crate) mod cluster;
pub(crate) mod deadline;
mod error_log;
pub(crate) mod load_start;
pub(crate) mod messages;
pub(crate) mod operation;
pub(crate) mod reply;
pub(crate) mod statement;
pub(crate) mod statement_answer;
pub(crate) mod verdict;
