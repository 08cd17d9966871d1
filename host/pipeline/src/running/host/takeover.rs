//! Takes the lease, unless another host has replaced this host's configuration. A standby that ran
//! an outdated configuration would leave a new sink without records, and nothing would fail.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::time::Duration;

use weir_protocol::PipelineId;

use super::{Host, Pipelines};
use crate::base::lease::{self, Claim, Lease, Predecessor, Taken, Wait};
use crate::base::shutdown::{self, Shutdown};
use crate::base::stop::Stop;
use crate::base::{ask, clock};
use crate::recovery::configurations::{
    ConfigurationHistory, ConfigurationVersion, LoadedVersion, unrelated_holder,
};

/// How often a standby reads the ledger's history of configurations.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// After how many polls in a row a standby warns that the holder runs other pipelines. A new holder
/// needs a moment to record its own.
const POLLS_BEFORE_WARNING: u32 = 3;
/// What the status shows as the lease's holder while this host does not ask for the lease.
const NEWER_HOST: &str = "a host with a newer configuration";

impl Host {
    /// Like [`lease::take`], but stands by for as long as this host's configuration is outdated.
    pub(super) async fn take_over(&self, claim: Claim, shutdown: &Shutdown) -> Result<Taken, Stop> {
        let mut guard = TakeoverGuard {
            host: self,
            loaded: None,
            unrelated_polls: 0,
        };
        let mut has_replaced_silent_host = false;
        loop {
            match guard.take_unless_blocked(claim.clone(), shutdown).await? {
                Taken::Lease {
                    lease,
                    mut predecessor,
                } => {
                    // The last holder may have reloaded just before it ended.
                    let Some(history) = self.history(&lease, shutdown).await? else {
                        return Ok(Taken::Stopped);
                    };
                    has_replaced_silent_host |= predecessor == Predecessor::Silent;
                    if !guard.is_blocked_by(&history) {
                        if has_replaced_silent_host {
                            predecessor = Predecessor::Silent;
                        }
                        self.newer_configuration.send_replace(None);
                        return Ok(Taken::Lease { lease, predecessor });
                    }
                    drop(lease);
                    // A release would tell the next host that no call of the silent host can still
                    // arrive at a target. So in that case, the lease is left to expire.
                    if !has_replaced_silent_host {
                        lease::release(&*self.ledger, &self.holder).await;
                    }
                }
                Taken::Stopped if !shutdown.asked() => {}
                other => return Ok(other),
            }
            self.show_holder(Some(NEWER_HOST.to_owned()));
            tokio::select! {
                biased;
                () = shutdown.wait() => {}
                () = guard.poll_until(false) => continue,
            }
            self.show_holder(None);
            return Ok(Taken::Stopped);
        }
    }

    /// Records in the ledger that this host runs `pipelines` from now on. Call this before they
    /// start, or a crash could hide the change from the standbys. Returns false if a shutdown is
    /// requested while the ledger does not respond.
    pub(super) async fn record_configuration(
        &self,
        pipelines: &Pipelines,
        lease: &Lease,
        shutdown: &Shutdown,
    ) -> Result<bool, Stop> {
        let Some(before) = self.history(lease, shutdown).await? else {
            return Ok(false);
        };
        let mut history = before.clone();
        history.adopt(version(pipelines));
        history.running = self.selected(pipelines);
        if history == before {
            return Ok(true);
        }
        let bytes = serde_json::to_vec(&history).map_err(|error| {
            Stop::internal(format!("cannot encode a configuration's version: {error}"))
        })?;
        let what = "the ledger has recorded the configuration";
        let write = || self.ledger.write_configurations(&self.holder, &bytes);
        let written = ask::until_answered_or(lease, what, shutdown.wait(), write).await?;
        Ok(written.transpose()?.is_some())
    }

    /// Returns `None` if a shutdown is requested while the ledger does not respond.
    async fn history(
        &self,
        lease: &Lease,
        shutdown: &Shutdown,
    ) -> Result<Option<ConfigurationHistory>, Stop> {
        let what = "the configuration has been replaced";
        let read = || self.ledger.configurations();
        let stored = ask::until_answered_or(lease, what, shutdown.wait(), read).await?;
        Ok(stored.transpose()?.map(parse))
    }

    fn selected(&self, pipelines: &Pipelines) -> BTreeSet<PipelineId> {
        pipelines
            .keys()
            .filter(|id| self.runs(id))
            .cloned()
            .collect()
    }

    fn show_holder(&self, holder: Option<String>) {
        self.progress
            .send_modify(|progress| progress.standing_by = holder);
    }
}

/// Follows the ledger's history of configurations while a host stands by.
struct TakeoverGuard<'a> {
    host: &'a Host,
    /// This host's configuration, once the history has been read with it.
    loaded: Option<LoadedVersion>,
    /// In how many polls in a row the holder has run none of this host's pipelines.
    unrelated_polls: u32,
}

impl TakeoverGuard<'_> {
    /// Asks for the lease, and gives up with [`Taken::Stopped`] when the configuration turns out to
    /// be outdated. That leaves the lease to a standby with the new configuration.
    async fn take_unless_blocked(
        &mut self,
        claim: Claim,
        shutdown: &Shutdown,
    ) -> Result<Taken, Stop> {
        let host = self.host;
        // Dropping the request could take the lease unnoticed, so it is asked to stop instead.
        let (stopper, stop_request) = shutdown::channel();
        let interrupt = async {
            tokio::select! {
                biased;
                () = shutdown.wait() => {}
                () = self.poll_until(true) => {}
            }
            stopper.finish();
            shutdown.wait_now().await;
            stopper.now();
            std::future::pending::<Infallible>().await
        };
        tokio::select! {
            biased;
            never = interrupt => match never {},
            taken = lease::take(claim, &stop_request, |holder| host.show_holder(holder)) => {
                taken.map_err(Stop::from_ledger)
            }
        }
    }

    /// Reads the history periodically, until the takeover is blocked, or until it is not.
    async fn poll_until(&mut self, is_blocked: bool) {
        // While this host asks for the lease, that request reports an outage of the ledger.
        let mut is_outage_reported = is_blocked;
        loop {
            match self.host.ledger.configurations().await {
                Ok(stored) => {
                    let history = parse(stored);
                    self.warn_of_unrelated_holder(&history);
                    if self.is_blocked_by(&history) == is_blocked {
                        return;
                    }
                }
                Err(error) if !is_outage_reported => {
                    is_outage_reported = true;
                    tracing::warn!(%error, "cannot read the ledger's configurations; trying again");
                }
                Err(error) => tracing::debug!(%error, "cannot read the ledger's configurations"),
            }
            clock::sleep(POLL_INTERVAL).await;
        }
    }

    /// Whether this host's configuration is outdated. Publishes any newer one, so that this host
    /// can load it.
    fn is_blocked_by(&mut self, history: &ConfigurationHistory) -> bool {
        let own = version(&self.host.pipelines.borrow());
        self.loaded.take_if(|loaded| loaded.version != own);
        let loaded = self.loaded.get_or_insert_with(|| {
            if history.is_replaced(&own) && self.host.wait == Wait::StandBy {
                tracing::warn!(
                    "this configuration has run before, and another one has replaced it; when \
                     this host runs its pipelines, it returns to the older configuration"
                );
            }
            LoadedVersion::new(own, history)
        });
        let newer = loaded.newer(history);
        self.host
            .newer_configuration
            .send_if_modified(|published| std::mem::replace(published, newer) != newer);
        let is_blocked = newer.is_some_and(|newer| newer.blocks_takeover);
        self.host.progress.send_if_modified(|progress| {
            std::mem::replace(&mut progress.is_outdated, is_blocked) != is_blocked
        });
        is_blocked
    }

    fn warn_of_unrelated_holder(&mut self, history: &ConfigurationHistory) {
        let own = self.host.selected(&self.host.pipelines.borrow());
        let Some(warning) = unrelated_holder(&own, &history.running) else {
            self.unrelated_polls = 0;
            return;
        };
        self.unrelated_polls = self.unrelated_polls.saturating_add(1);
        if self.unrelated_polls == POLLS_BEFORE_WARNING {
            tracing::warn!("{warning}");
        }
    }
}

fn version(pipelines: &Pipelines) -> ConfigurationVersion {
    ConfigurationVersion::of(
        pipelines
            .iter()
            .map(|(id, pipeline)| (id, &pipeline.settings)),
    )
}

/// An unreadable history counts as empty, and the next holder of the lease replaces it. It gives no
/// right to commit, so it must not keep every host from running.
fn parse(stored: Option<Vec<u8>>) -> ConfigurationHistory {
    stored
        .and_then(|bytes| serde_json::from_slice(&bytes).ok())
        .unwrap_or_default()
}
