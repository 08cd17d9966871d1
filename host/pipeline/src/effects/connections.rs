//! Reserves a pipeline's connections at servers that have too few for all pipelines. The
//! connections of a whole epoch are taken at once, because a lane that waited for one would keep
//! the other lanes from releasing theirs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::Instant;
use weir_protocol::SinkId;

use crate::base::clock;
use crate::ports::server::{Connections, Server};

/// How long an epoch keeps its connections while other pipelines wait.
const TURN: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(crate) struct ConnectionShare {
    servers: BTreeMap<SinkId, Arc<Server>>,
    lanes: u32,
    /// The connections of the open epoch, and when they were taken.
    held: Mutex<Option<(Vec<Connections>, Instant)>>,
}

impl ConnectionShare {
    pub(crate) fn new(servers: BTreeMap<SinkId, Arc<Server>>, lanes: u32) -> Self {
        Self {
            servers,
            lanes,
            held: Mutex::default(),
        }
    }

    /// Whether any server has too few connections for all sinks. In that case, an epoch begins only
    /// when the previous one has ended.
    pub(crate) fn is_rationed(&self) -> bool {
        self.servers.values().any(|server| server.is_rationed())
    }

    /// Waits until each writer of each lane can connect.
    pub(crate) async fn admit_epoch(&self) {
        if !self.is_rationed() {
            return;
        }
        let mut held = self.held.lock().await;
        if held.is_none() {
            let mut servers: Vec<_> = self.servers.values().collect();
            servers.sort_by_key(|server| &server.address);
            let mut all = Vec::new();
            while let Some(server) = servers.first().copied() {
                let sinks = servers
                    .extract_if(.., |other| other.address == server.address)
                    .count();
                all.push(server.admit_writers(self.lanes * sinks as u32).await);
            }
            *held = Some((all, clock::now()));
        }
    }

    /// Releases the epoch's connections. Call this when all lanes have prepared the epoch.
    pub(crate) fn release_epoch(&self) {
        if let Ok(mut held) = self.held.try_lock() {
            *held = None;
        }
    }

    /// When the interval of an epoch that was opened at `opened` begins. The wait for connections
    /// is no part of it, so this is `None` during that wait.
    pub(crate) fn interval_start(&self, opened: Instant) -> Option<Instant> {
        let held = self.held.try_lock().ok()?;
        Some(
            held.as_ref()
                .map_or(opened, |(_, since)| opened.max(*since)),
        )
    }

    pub(crate) fn held_since(&self) -> Option<Instant> {
        Some(self.held.try_lock().ok()?.as_ref()?.1)
    }

    /// Whether the epoch should end now, because other pipelines wait for its connections.
    pub(crate) fn must_give_way(&self) -> bool {
        self.servers.values().any(|server| server.is_awaited())
            && self
                .held_since()
                .is_some_and(|since| clock::now() >= since + TURN)
    }

    pub(crate) async fn admit_repair(&self, sink: &SinkId) -> Connections {
        self.servers.get(sink)?.admit_writers(1).await
    }

    pub(crate) async fn admit_call(&self, sink: &SinkId) -> Connections {
        self.servers.get(sink)?.admit_call().await
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_wait_for_connections_is_no_part_of_an_epochs_interval() {
        let server = Arc::new(Server::new("db".to_owned()));
        server.want(100);
        server.spares(3);
        let share = || ConnectionShare::new([("db".parse().unwrap(), server.clone())].into(), 1);
        let (first, second) = (share(), share());
        let opened = clock::now();
        first.admit_epoch().await;
        assert_eq!(second.interval_start(opened), Some(opened));

        let mut waiting = Box::pin(second.admit_epoch());
        assert!((&mut waiting).now_or_never().is_none());
        assert_eq!(second.interval_start(opened), None);
        clock::sleep(TURN).await;
        first.release_epoch();
        waiting.await;
        assert_eq!(second.interval_start(opened), Some(clock::now()));
    }
}
