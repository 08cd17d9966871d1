//! The connections that the sinks of all pipelines share at one server.

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Any server is taken to spare so many, until a sink has asked it.
const FEW: u32 = 16;
/// So many calls run at once meanwhile.
const FIRST_CALLS: u32 = 2;
/// One connection in so many is kept for `open`, `commit` and `abort`.
const RESERVE: u32 = 4;

/// Hands out connections, if the sinks want more than it can spare.
#[derive(Debug)]
pub struct Server {
    /// Pipelines take connections in the order of these addresses.
    pub address: String,
    wanted: AtomicU32,
    spare: OnceLock<u32>,
    for_calls: Arc<Semaphore>,
    for_epochs: Arc<Semaphore>,
    /// The number of epochs that wait.
    waiting: AtomicU32,
}

/// Connections that are given back when this is dropped.
pub type Connections = Option<OwnedSemaphorePermit>;

impl Server {
    /// One that no sink has asked yet.
    pub fn new(address: String) -> Self {
        Self {
            address,
            wanted: 0.into(),
            spare: OnceLock::new(),
            for_calls: Semaphore::new(FIRST_CALLS as usize).into(),
            for_epochs: Semaphore::new(0).into(),
            waiting: 0.into(),
        }
    }

    /// Takes the number that the configured sinks could hold.
    pub fn want(&self, connections: u32) {
        self.wanted.store(connections, Relaxed);
    }

    /// That number.
    pub fn wanted(&self) -> u32 {
        self.wanted.load(Relaxed)
    }

    /// Takes a sink's answer. The first counts.
    pub fn spares(&self, connections: u32) {
        if self.spare.set(connections).is_ok() {
            self.for_calls
                .add_permits((reserve(connections) - FIRST_CALLS) as usize);
            self.for_epochs
                .add_permits(for_epochs(connections) as usize);
        }
    }

    pub(crate) fn is_rationed(&self) -> bool {
        self.wanted() > self.spare.get().copied().unwrap_or(FEW)
    }

    pub(crate) fn is_awaited(&self) -> bool {
        self.waiting.load(Relaxed) > 0
    }

    /// Waits for one connection of the reserve.
    pub async fn admit_call(&self) -> Connections {
        if self.is_rationed() {
            self.for_calls.clone().acquire_owned().await.ok()
        } else {
            None
        }
    }

    /// Waits for the connections of so many writers. If there are not so many, they run alone.
    pub(crate) async fn admit_writers(&self, writers: u32) -> Connections {
        let spare = self.spare.get().filter(|_| self.is_rationed())?;
        self.waiting.fetch_add(1, Relaxed);
        let _waits = Waiting(&self.waiting);
        self.for_epochs
            .clone()
            .acquire_many_owned(writers.min(for_epochs(*spare)))
            .await
            .ok()
    }
}

fn reserve(spare: u32) -> u32 {
    (spare / RESERVE).max(FIRST_CALLS)
}

fn for_epochs(spare: u32) -> u32 {
    spare.saturating_sub(reserve(spare)).max(1)
}

/// Ends the wait, also if that is cancelled.
struct Waiting<'a>(&'a AtomicU32);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Relaxed);
    }
}
