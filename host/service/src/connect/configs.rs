//! Lets each sink check its own config, without the network.

use serde::Deserialize;
use weir_config::codes::CONFIG_GRANT_MISSING;
use weir_config::hints::Hint;
use weir_config::reach::Reach;
use weir_pipeline::Endpoints as _;
use weir_pipeline::stop::Stop;
use weir_records::codes::PLUGIN_REFUSED;

use super::Problem;

use crate::endpoints::ConfiguredPipeline;

/// A hint in a plugin's config schema. It promises that `open` without a network answers `refused`
/// only if the config is wrong.
#[derive(Deserialize)]
struct ChecksConfigHint(bool);

impl Hint for ChecksConfigHint {
    const KEYWORD: &str = "x-weir-checks-config";
}

/// Finds the mistakes in the sinks' configs and grants that would stop the pipeline at its start,
/// whatever its targets do.
pub async fn mistakes(endpoints: &ConfiguredPipeline) -> Vec<Problem> {
    let mut problems = Vec::new();
    let pipeline = Some(&endpoints.id);
    let Ok(inputs) = endpoints
        .config
        .settings
        .steps
        .inputs(&endpoints.input())
        .await
    else {
        return problems;
    };
    for (id, config) in endpoints.config.all_sinks() {
        let plugin = endpoints
            .plugins
            .get(&config.plugin)
            .filter(|plugin| ChecksConfigHint::of(*plugin).is_some_and(|checks| checks.0));
        let Some((plugin, sink)) = plugin.zip(endpoints.sink(id.clone(), config, &inputs)) else {
            continue;
        };
        let named = Reach::of(plugin)
            .unwrap_or_default()
            .named(&config.config());
        let opened = sink.open_without_network().await;
        let missing_grant = named.line().filter(|_| named.is_outside(&config.grants));
        match (opened, missing_grant) {
            (Err(error), _) if error.code() == PLUGIN_REFUSED => {
                problems.push(Problem::of(pipeline, Stop::from_plugin(&id, error)))
            }
            (_, Some(line)) => {
                let message = format!(
                    "sink {id} has no grant to connect to the server in its config; add `{line}`"
                );
                problems.push(Problem::new(&endpoints.id, CONFIG_GRANT_MISSING, message));
            }
            _ => {}
        }
    }
    problems
}
