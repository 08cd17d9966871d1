//! Warns the operator if a standby host lacks a window's state and so could not take over, while
//! the other host is still running.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::time::Duration;

use super::Host;
use crate::base::{clock, codes};
use crate::writing::window::check_store;

/// How often a standby looks for the state of each window.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

impl Host {
    /// Checks the state of each window periodically, while this host waits for the lease. It does
    /// nothing unless another host holds the lease.
    pub(super) async fn watch_state(&self, has_stood_by: &mut bool) -> Infallible {
        let mut progress = self.progress.subscribe();
        *has_stood_by = progress
            .wait_for(|progress| progress.standing_by.is_some())
            .await
            .is_ok();
        let mut lacking = BTreeSet::new();
        loop {
            let pipelines = self.pipelines.borrow().clone();
            for (id, pipeline) in &pipelines {
                if !self.runs(id) || pipeline.settings.steps.window.is_none() {
                    continue;
                }
                let store = pipeline.endpoints.state_store(self.ledger.id());
                match check_store(store.as_ref(), &Default::default(), || self.ledger.peek(id))
                    .await
                {
                    Ok(()) if lacking.remove(id) => {
                        tracing::info!(pipeline = %id, "this host has the window's state now")
                    }
                    // Only errors of the state store are logged here. The wait for the lease
                    // reports the ledger's errors.
                    Err(stop) if stop.code == codes::STATE_FOLDER && lacking.insert(id.clone()) => {
                        tracing::warn!(
                            pipeline = %id,
                            code = stop.code.text,
                            "this standby host would not be able to take over: {}",
                            stop.message
                        );
                    }
                    Err(stop) if stop.code == codes::STATE_GONE && lacking.insert(id.clone()) => {
                        let place = store.describe();
                        tracing::warn!(
                            pipeline = %id,
                            code = stop.code.text,
                            "this standby host would not be able to take over, because it does \
                             not find the window's state in {place}. Give every host the same \
                             `state.folder` or `state.s3`. With a PostgreSQL ledger, you can \
                             remove that option instead: see `weir copy-state --help`"
                        );
                    }
                    Ok(()) | Err(_) => {}
                }
            }
            clock::sleep(POLL_INTERVAL).await;
        }
    }
}
