//! Lets a standby follow the configuration of the active host, without a signal.

use weir_config::{Config, Draft, ProcessVariables};
use weir_pipeline::configurations::{ConfigurationVersion, NewerConfiguration};
use weir_protocol::Hash;

use super::Reloader;
use crate::error::code;

impl Reloader {
    /// Loads the configuration that another host has switched to, if this standby's files hold
    /// exactly that one. Any other contents may be an unfinished edit, and wait for a reload. The
    /// sinks are not tried, because a standby has no running pipeline to protect.
    pub(super) async fn follow_active_host(&mut self, newer: NewerConfiguration) {
        if digest(&self.current.config) == newer.digest {
            return;
        }
        // This read bypasses the watcher, which must still report any other change of the files.
        let draft = Draft::read(&self.current.config.file, &ProcessVariables);
        let reason = match self.load(draft).await {
            Ok(next) if digest(&next.config) == newer.digest => {
                tracing::info!("the active host has changed its configuration; loading the same");
                return self.conclude(Ok(next));
            }
            Ok(_) => "its files differ from that configuration".to_owned(),
            Err(reason) => format!("it cannot load its files: {}", reason.trim_end()),
        };
        if newer.blocks_takeover {
            tracing::error!(
                code = code::STANDBY_OUTDATED.text,
                "this standby does not take over until you give it the configuration and the \
                 plugins of the active host, or restart it to return to its old configuration. \
                 The active host has replaced the standby's configuration, and {reason}"
            );
        } else {
            tracing::warn!(
                "this standby would take over with another configuration than the active host has \
                 switched to, because {reason}"
            );
        }
    }
}

/// The digest by which the ledger knows a configuration.
fn digest(config: &Config) -> Hash {
    let pipelines = config.pipelines.iter();
    ConfigurationVersion::of(pipelines.map(|(id, pipeline)| (id, &pipeline.settings))).digest
}
