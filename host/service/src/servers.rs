//! Finds the sinks that share a database server, and counts the connections that they could hold.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use weir_config::hints::Hint;
use weir_config::{Config, SinkConfig};
use weir_pipeline::server::Server;

use crate::endpoints::Plugins;

/// The connections that one lane can hold: one for each of its two writers, and one for a
/// committer.
const CONNECTIONS_PER_LANE: u32 = 3;
/// The number of tables that a pipeline with `route` is assumed to write in one epoch.
const ROUTED_TABLES: u32 = 100;

/// A hint in a plugin's config schema about its target's limit on open transactions.
#[derive(serde::Deserialize)]
pub(crate) struct TransactionLimitHint {
    /// A part of the error with which the target rejects one transaction too many.
    pub(crate) error: String,
    pub(crate) name: String,
    /// The most concurrent loads that a target which is reached over HTTP should get.
    loads: Option<u32>,
}

impl Hint for TransactionLimitHint {
    const KEYWORD: &str = "x-weir-transaction-limit";
}

/// The most concurrent loads that a sink's target should get, if its plugin states that.
pub(crate) fn loads(sink: &SinkConfig, plugins: &Plugins) -> Option<u32> {
    TransactionLimitHint::of(plugins.get(&sink.plugin)?)?.loads
}

/// Identifies a sink's database server by its granted addresses: those for HTTP if its plugin limits
/// the loads, and those for TCP if it is a table sink. Returns `None` for any other sink.
pub(crate) fn address(sink: &SinkConfig, plugins: &Plugins) -> Option<String> {
    let addresses: BTreeSet<String> = if loads(sink, plugins).is_some() {
        sink.grants.http.iter().map(ToString::to_string).collect()
    } else if plugins.get(&sink.plugin)?.knows_tables() {
        sink.grants.tcp.iter().map(ToString::to_string).collect()
    } else {
        return None;
    };
    (!addresses.is_empty()).then(|| Vec::from_iter(addresses).join(", "))
}

/// The number of connections that all sinks together could hold, for each server address.
pub(crate) fn wanted(config: &Config, plugins: &Plugins) -> BTreeMap<String, u32> {
    let mut wanted = BTreeMap::new();
    for pipeline in config.pipelines.values() {
        let tables = if pipeline.settings.route.is_some() {
            ROUTED_TABLES
        } else {
            1
        };
        for address in pipeline
            .all_sinks()
            .filter_map(|(_, sink)| address(sink, plugins))
        {
            *wanted.entry(address).or_default() +=
                CONNECTIONS_PER_LANE * tables * pipeline.settings.all_lanes();
        }
    }
    wanted
}

/// The process-wide `Server` for an address. Pipelines from before and after a reload therefore
/// share one count of connections.
pub(crate) fn at(address: &str) -> Arc<Server> {
    static ALL: Mutex<BTreeMap<String, Arc<Server>>> = Mutex::new(BTreeMap::new());
    let mut all = ALL.lock().unwrap_or_else(PoisonError::into_inner);
    all.entry(address.to_owned())
        .or_insert_with(|| Server::new(address.to_owned()).into())
        .clone()
}
