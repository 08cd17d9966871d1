//! Adds a pipeline when a topic appears that a pattern of `each` matches.

use std::time::Duration;

use tokio::sync::watch;
use weir_pipeline::progress::Progress;
use weir_service::clock;

use super::{Reloader, reason_of};
use crate::cli::topics::{Discovery, with_new_copies};
use crate::error::code;

/// The shortest time between two searches. A standby searches this often, so that it knows the
/// pipelines of the active host when it takes over.
const SHORTEST_INTERVAL: Duration = Duration::from_secs(1);

impl Reloader {
    /// Returns when the patterns should look for new topics. Cancel-safe.
    pub(super) async fn topics_due(&self, progress: &watch::Receiver<Progress>) {
        let patterns = self.current.config.patterns.values();
        let following = patterns.filter(|pattern| pattern.sample.source.kind().follows());
        let Some(interval) = following.map(|it| it.source.discovery_interval()).min() else {
            return std::future::pending().await;
        };
        loop {
            let waited = clock::now() - self.topics_listed;
            let is_standby = progress.borrow().standing_by.is_some();
            if waited >= SHORTEST_INTERVAL && (is_standby || waited >= interval) {
                return;
            }
            clock::sleep(SHORTEST_INTERVAL).await;
        }
    }

    /// Starts the pipelines of new topics. Their sinks are not tried first, so a mistake stops only
    /// the new pipeline, where the status shows it.
    pub(super) async fn add_new_topics(&mut self) {
        match with_new_copies(&self.current, Discovery::Patient).await {
            Ok(Some(next)) => {
                self.secrets = None;
                self.apply(next);
            }
            Ok(None) => {}
            Err(failure) => {
                let reason = reason_of(failure);
                tracing::error!(
                    code = code::RELOAD_REFUSED.text,
                    "new topics get no pipelines until you correct the configuration: {}",
                    reason.trim_end()
                );
                self.reporter.report(Some(&reason));
            }
        }
        self.topics_listed = clock::now();
    }
}
