//! Finds the sinks that share a database server, and counts the connections that they could hold.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use weir_config::{Config, SinkConfig};
use weir_pipeline::server::Server;

use crate::endpoints::Plugins;

/// The connections that one lane can hold: one for each of its two writers, and one for a
/// committer.
const CONNECTIONS_PER_LANE: u32 = 3;
/// The number of tables that a pipeline with `route` is assumed to write in one epoch.
const ROUTED_TABLES: u32 = 100;

/// Identifies the database server of a table sink by its granted TCP addresses. Returns `None` for
/// any other sink.
pub(crate) fn address(sink: &SinkConfig, plugins: &Plugins) -> Option<String> {
    let addresses: Vec<_> = sink.grants.tcp.iter().map(ToString::to_string).collect();
    (!addresses.is_empty() && plugins.get(&sink.plugin)?.knows_tables())
        .then(|| addresses.join(", "))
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
