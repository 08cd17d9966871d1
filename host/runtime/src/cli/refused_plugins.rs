//! Finishes pending commits although a sink's plugin is refused.
//!
//! A refused plugin is an error in the configuration, so no pipeline starts. But the targets of the
//! other sinks may expire their prepared transactions before the operator has rebuilt that plugin.

use weir_config::{Config, Draft, SinkConfig};
use weir_engine::Plugin;
use weir_protocol::{PipelineId, PipelineState};

use super::Failure;
use super::access::PipelineAccess;
use super::args::RunArgs;
use super::load::{catalog, check_draft, plugin_file, refuse_foreign_ledger};
use super::one_shot::run_together;
use super::topics::Discovery;

/// For how many lease periods Weir waits for the lease of a crashed host. A host that keeps its lease
/// for that long is alive, and commits the transactions itself.
const LEASE_PERIODS: u32 = 3;

/// Commits the pending transactions of the usable sinks, if refused plugins are the only errors in
/// `draft`. Without such transactions, it leaves the ledger unchanged, so that an older version of
/// Weir can still open it.
pub(super) async fn commit_other_sinks(draft: Draft, args: &RunArgs) -> Result<(), Failure> {
    let folder = draft.plugins_folder();
    let used = (draft.plugins_used(), draft.step_plugins_used());
    let mut catalog = catalog(folder.as_deref(), used, &args.engine).await?;
    let mut refused = Vec::new();
    for (name, plugin) in &mut catalog.sinks.used {
        if let Err(error) = plugin {
            let file = plugin_file(folder.as_deref(), name).unwrap_or_default();
            *plugin = Ok(Plugin::stand_in(name, &file, error.clone()));
            refused.push(name.clone());
        }
    }
    if refused.is_empty() {
        return Ok(());
    }
    let loaded = check_draft(draft, catalog).await?;
    refuse_foreign_ledger(&loaded.config).await?;
    let mut loaded = loaded.with_copies(Discovery::Ledger).await?;
    let mut owing = with_pending_commits(&loaded.config, &refused).await?;
    owing.retain(|id| args.pipeline.is_empty() || args.pipeline.contains(id));
    if owing.is_empty() {
        return Ok(());
    }
    tracing::info!("a plugin is refused, so Weir only finishes the pending commits of other sinks");
    for pipeline in loaded.config.pipelines.values_mut() {
        pipeline.settings.settles_only = true;
    }
    let access = PipelineAccess::without_pause(&loaded.config.ledger);
    let patience = (!args.no_wait).then(|| loaded.config.lease.period * LEASE_PERIODS);
    run_together(&access, &loaded.config, &loaded.plugins, owing, patience).await?;
    Ok(())
}

/// The pipelines that have a pending commit at a sink whose plugin is not among `refused`.
async fn with_pending_commits(
    config: &Config,
    refused: &[String],
) -> Result<Vec<PipelineId>, Failure> {
    let Some(reader) = weir_service::ledger::open_reader(&config.ledger).await? else {
        return Ok(Vec::new());
    };
    let mut owing = Vec::new();
    for (id, pipeline) in &config.pipelines {
        let Some(facts) = reader.peek(id).await? else {
            continue;
        };
        let state = PipelineState::from_facts(&facts)?;
        let is_usable = |sink: &SinkConfig| !refused.contains(&sink.plugin);
        // The sinks of dead letters and of routed tables are not listed under their ids.
        let others_are_usable = pipeline
            .dead_letter
            .iter()
            .chain(pipeline.templates.values())
            .any(is_usable);
        let mut sinks = state
            .unconfirmed()
            .map(|handle| pipeline.sinks.get(&handle.transaction.sink));
        if sinks.any(|sink| sink.map_or(others_are_usable, is_usable)) {
            owing.push(id.clone());
        }
    }
    Ok(owing)
}
