//! Reserves a pipeline's connections and open transactions at servers that have too few for all
//! pipelines. A whole epoch's share is taken at once, because a lane that waited for its own would
//! keep the other lanes from releasing theirs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use weir_protocol::{Epoch, PipelineState, SinkId, Transaction};
use weir_records::Cause;
use weir_records::sink::PARTS_FORMAT;

use crate::base::clock;
use crate::base::codes::TRANSACTION_LIMIT;
use crate::base::growing_map::GrowingMap;
use crate::base::mutex::Mutex;
use crate::base::stop::{Stop, Then};
use crate::effects::router::{Router, TABLES_AT_ONCE};
use crate::ports::endpoints::Sink;
use crate::ports::server::{Connections, Server};
use crate::ports::transaction_slots::TakenSlots;

/// How long an epoch keeps its connections while other pipelines wait.
const TURN: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(crate) struct ConnectionShare {
    servers: GrowingMap<SinkId, Arc<Server>>,
    /// By address, each server to which epochs write, and the number of their sinks there.
    writers: Mutex<BTreeMap<String, (Arc<Server>, u32)>>,
    lanes: u32,
    is_routed: bool,
    /// The connections of the open epoch, and when they were taken.
    held: tokio::sync::Mutex<Option<(Vec<Connections>, Instant)>>,
    transactions: Mutex<Vec<EpochTransactions>>,
}

/// The transactions that an epoch may have open at one server, until they are committed.
#[derive(Debug)]
struct EpochTransactions {
    server: Arc<Server>,
    slots: TakenSlots,
    /// The epoch, once all lanes have prepared it.
    prepared: Option<Epoch>,
}

impl ConnectionShare {
    pub(crate) fn new(lanes: u32, is_routed: bool) -> Self {
        Self {
            servers: GrowingMap::default(),
            writers: Default::default(),
            lanes,
            is_routed,
            held: Default::default(),
            transactions: Default::default(),
        }
    }

    pub(crate) fn add_sinks(&self, sinks: &BTreeMap<SinkId, Arc<dyn Sink>>) {
        for (id, sink) in sinks {
            let Some(server) = sink.server() else {
                continue;
            };
            // A deferred sink reaches its server only in its commits.
            if sink.written_format() != PARTS_FORMAT {
                self.add_writer(&server);
            }
            self.servers.add([(id.clone(), server)]);
        }
    }

    fn add_writer(&self, server: &Arc<Server>) {
        let mut writers = self.writers.lock();
        let entry = writers.entry(server.address.clone());
        entry.or_insert_with(|| (server.clone(), 0)).1 += 1;
    }

    /// Whether epochs must take turns at any server. In that case, an epoch begins only when the
    /// previous one has ended.
    pub(crate) fn is_rationed(&self) -> bool {
        let writers = self.writers.lock();
        writers.values().any(|(server, _)| server.is_rationed())
    }

    /// Waits until each writer of each lane can connect, and can leave its transaction open.
    pub(crate) async fn admit_epoch(&self) {
        if !self.is_rationed() {
            return;
        }
        let mut held = self.held.lock().await;
        if held.is_some() {
            return;
        }
        let writers = Vec::from_iter(self.writers.lock().values().cloned());
        let (mut connections, mut transactions) = (Vec::new(), Vec::new());
        for (server, sinks) in writers {
            // A lane of a routed pipeline writes a few tables at a time, and then its dead letters.
            let at_once = match self.is_routed {
                true => sinks.min(TABLES_AT_ONCE as u32),
                false => sinks,
            };
            connections.push(server.admit_writers(self.lanes * at_once).await);
            transactions.push(EpochTransactions {
                slots: server.admit_transactions(self.lanes * sinks).await,
                server,
                prepared: None,
            });
        }
        self.transactions.lock().extend(transactions);
        *held = Some((connections, clock::now()));
    }

    /// Releases an epoch's connections. Call this when all lanes have prepared the epoch.
    pub(crate) fn release_epoch(&self, epoch: Epoch) {
        if let Ok(mut held) = self.held.try_lock() {
            *held = None;
            for open in self.transactions.lock().iter_mut() {
                open.prepared.get_or_insert(epoch);
            }
        }
    }

    /// Gives back the slots of the prepared epochs that have no pending commit at their server. A
    /// pipeline that `owes_repairs` gives back all: a repair needs a connection, and the epochs that
    /// wait for these slots may hold every one.
    pub(crate) fn release_committed(&self, state: &PipelineState, owes_repairs: bool) {
        self.transactions.lock().retain(|open| {
            let is_its_own = |Transaction { sink, epoch, .. }: &Transaction| {
                let server = self.servers.get(sink);
                Some(*epoch) <= open.prepared
                    && server.is_some_and(|it| Arc::ptr_eq(it, &open.server))
            };
            open.prepared.is_none()
                || (!owes_repairs && state.unconfirmed().any(|it| is_its_own(&it.transaction)))
        });
    }

    /// If `stop` says that a server has too many open transactions, makes all pipelines take turns
    /// there. Returns the error with which the generation ends.
    pub(crate) fn learn_limit(
        &self,
        stop: Stop,
        sinks: &GrowingMap<SinkId, Arc<dyn Sink>>,
        router: Option<&Router>,
    ) -> Stop {
        let sink = stop.sink.as_ref().and_then(|id| sinks.get(id));
        let Some(limit) = sink.and_then(|sink| sink.transaction_limit_in(&stop.message)) else {
            return stop;
        };
        let mut is_alone = true;
        if let Some(server) = sink.and_then(|sink| sink.server()) {
            let all = self.transactions.lock();
            let own = all.iter().rfind(|it| Arc::ptr_eq(&it.server, &server));
            let slots = own.map(|it| &it.slots);
            is_alone = slots.is_none_or(TakenSlots::are_alone);
            server.transactions.halve(slots, server.wanted());
        }
        let tables = router.iter().flat_map(|it| it.tables.values());
        let sinks: usize = tables.map(Vec::len).sum();
        if sinks <= 1 || !is_alone {
            let message = format!(
                "{}\n    The pipelines that write there take turns for a while. To avoid that, raise \
                 {limit}",
                stop.message
            );
            return Stop { message, ..stop };
        }
        // The tables stay prepared until the checkpoint, so the same epoch would fail every time.
        let message = format!(
            "{}\n    An epoch keeps one transaction open for each of its tables, so this pipeline \
             needs up to {} at once. Raise {limit} by that many",
            stop.message,
            sinks * self.lanes as usize
        );
        Stop {
            cause: Some(Cause::EpochTooLarge),
            ..Stop::new(TRANSACTION_LIMIT, Then::Restart, message)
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
        self.writers.lock().values().any(|(it, _)| it.is_awaited())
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
    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_wait_for_connections_is_no_part_of_an_epochs_interval() {
        let server = Arc::new(Server::new("db".to_owned()));
        server.want(100);
        server.spares(3);
        let [first, second] = [(); 2].map(|()| ConnectionShare::new(1, false));
        first.add_writer(&server);
        second.add_writer(&server);
        let opened = clock::now();
        first.admit_epoch().await;
        assert_eq!(second.interval_start(opened), Some(opened));

        let mut waiting = Box::pin(second.admit_epoch());
        assert!((&mut waiting).now_or_never().is_none());
        assert_eq!(second.interval_start(opened), None);
        clock::sleep(TURN).await;
        first.release_epoch(Epoch(1));
        waiting.await;
        assert_eq!(second.interval_start(opened), Some(clock::now()));
    }
}
