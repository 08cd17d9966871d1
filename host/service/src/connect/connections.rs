//! Compares the connections that the sinks could hold with those that their servers can spare.

use weir_config::Config;

use super::Findings;
use crate::endpoints::Plugins;
use crate::servers;

pub(super) fn warnings(config: &Config, plugins: &Plugins, findings: &Findings) -> Vec<String> {
    let mut wanted = servers::wanted(config, plugins);
    let mut warnings = Vec::new();
    for (id, pipeline) in &config.pipelines {
        for (sink, sink_config) in pipeline.all_sinks() {
            let spare = findings
                .profiles
                .get(&(id.clone(), sink))
                .and_then(|profile| profile.table.connections);
            let Some((address, spare)) = servers::address(sink_config, plugins).zip(spare) else {
                continue;
            };
            // Routed tables always take turns, so their number needs no warning.
            let wanted = wanted
                .remove(&address)
                .filter(|_| pipeline.settings.route.is_none());
            if let Some(wanted) = wanted.filter(|wanted| *wanted > spare) {
                warnings.push(format!(
                    "the sinks at {address} could use {wanted} connections, but the server has \
                     only {spare} available. The pipelines therefore take turns, and records may \
                     wait some seconds; to avoid that, raise the server's connection limit"
                ));
            }
            let lanes = pipeline.settings.all_lanes();
            if lanes > spare {
                warnings.push(format!(
                    "pipeline {id} needs {lanes} connections at once, but {address} has only \
                     {spare} available; lower `lanes`"
                ));
            }
        }
    }
    warnings
}
