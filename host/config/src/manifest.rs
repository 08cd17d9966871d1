//! Describes a configured sink for the manifest that the ledger stores with each generation.

use weir_engine::Plugin;
use weir_protocol::{SinkId, SinkManifest};
use weir_records::Profile;

use crate::SinkConfig;

/// Builds the manifest's entry for a sink that gets records, as opposed to dead letters.
pub fn sink_manifest(
    sink: &SinkId,
    plugin: &Plugin,
    config: &SinkConfig,
    profile: &Profile,
) -> SinkManifest {
    let description = plugin.description();
    SinkManifest {
        sink: sink.clone(),
        plugin: description.name.clone(),
        version: description.version.clone(),
        digest: plugin.digest(),
        target: plugin.stored_name(&profile.target),
        shown_as: profile.shown_as.clone(),
        also_known_as: profile
            .also_known_as
            .iter()
            .map(|name| plugin.stored_name(name))
            .collect(),
        handle_formats: description.handle_formats.clone(),
        settle_ms: profile.settle_ms,
        call_ms: u64::try_from(config.limits.call.as_millis()).unwrap_or(u64::MAX),
        prepared_lifetime_s: profile.prepared_lifetime.map(|lifetime| lifetime.as_secs()),
        labels_kept_s: profile.labels_kept.map(|kept| kept.as_secs()),
        dead_letters: false,
    }
}
