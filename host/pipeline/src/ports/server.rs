//! The connections and open transactions that the sinks of all pipelines share at one server. A load
//! over HTTP counts as a connection.

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::transaction_slots::{TakenSlots, TransactionSlots};

/// The number of spare connections that a server is assumed to have, until a sink has asked it.
const ASSUMED_SPARE: u32 = 16;
/// The number of concurrent calls that are allowed until a server's spare connections are known.
const FIRST_CALLS: u32 = 2;
/// One in this many connections is reserved for `open`, `commit` and `abort`.
const RESERVE: u32 = 4;

/// Rations the connections of one server, if the sinks want more than the server can spare.
#[derive(Debug)]
pub struct Server {
    /// The server's address. Pipelines take connections in the order of these addresses, which
    /// avoids deadlocks.
    pub address: String,
    wanted: AtomicU32,
    spare: OnceLock<u32>,
    for_calls: Arc<Semaphore>,
    for_epochs: Arc<Semaphore>,
    pub(crate) transactions: Arc<TransactionSlots>,
    /// The number of epochs that wait for connections or transactions.
    waiting: AtomicU32,
}

/// Connections that are given back when this is dropped.
pub type Connections = Option<OwnedSemaphorePermit>;

impl Server {
    /// Creates a server whose number of spare connections is not known yet.
    pub fn new(address: String) -> Self {
        Self {
            address,
            wanted: 0.into(),
            spare: OnceLock::new(),
            for_calls: Semaphore::new(FIRST_CALLS as usize).into(),
            for_epochs: Semaphore::new(0).into(),
            transactions: Arc::default(),
            waiting: 0.into(),
        }
    }

    /// Sets the number of connections that all configured sinks together could hold.
    pub fn want(&self, connections: u32) {
        self.wanted.store(connections, Relaxed);
    }

    /// The number of connections that all configured sinks together could hold.
    pub fn wanted(&self) -> u32 {
        self.wanted.load(Relaxed)
    }

    /// Sets the number of connections that the server can spare, as a sink has reported it. Only
    /// the first report counts.
    pub fn spares(&self, connections: u32) {
        if self.spare.set(connections).is_ok() {
            self.for_calls
                .add_permits((reserve(connections) - FIRST_CALLS) as usize);
            self.for_epochs
                .add_permits(for_epochs(connections) as usize);
        }
    }

    pub(crate) fn knows_spare_connections(&self) -> bool {
        self.spare.get().is_some()
    }

    /// Whether epochs must take turns at this server.
    pub(crate) fn is_rationed(&self) -> bool {
        self.lacks_connections() || self.wanted() > self.transactions.limit()
    }

    fn lacks_connections(&self) -> bool {
        self.wanted() > self.spare.get().copied().unwrap_or(ASSUMED_SPARE)
    }

    pub(crate) fn is_awaited(&self) -> bool {
        self.waiting.load(Relaxed) > 0
    }

    /// Waits for one of the connections that are reserved for `open`, `commit` and `abort`.
    pub async fn admit_call(&self) -> Connections {
        if self.lacks_connections() {
            self.for_calls.clone().acquire_owned().await.ok()
        } else {
            None
        }
    }

    /// Waits for one connection for each of `writers` writers. If the server has fewer, the writers
    /// take all of its connections for epochs, and so run alone.
    pub(crate) async fn admit_writers(&self, writers: u32) -> Connections {
        let spare = self.spare.get()?;
        if !self.lacks_connections() {
            return None;
        }
        self.waiting.fetch_add(1, Relaxed);
        let _waits = WaitGuard(&self.waiting);
        self.for_epochs
            .clone()
            .acquire_many_owned(writers.min(for_epochs(*spare)))
            .await
            .ok()
    }

    /// Waits until the server can keep `count` more transactions open.
    pub(crate) async fn admit_transactions(&self, count: u32) -> TakenSlots {
        self.waiting.fetch_add(1, Relaxed);
        let _waits = WaitGuard(&self.waiting);
        self.transactions.take(count).await
    }
}

fn reserve(spare: u32) -> u32 {
    (spare / RESERVE).max(FIRST_CALLS)
}

fn for_epochs(spare: u32) -> u32 {
    spare.saturating_sub(reserve(spare)).max(1)
}

/// A guard that decrements the number of waiting epochs, even if the wait is cancelled.
struct WaitGuard<'a>(&'a AtomicU32);

impl Drop for WaitGuard<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Relaxed);
    }
}
