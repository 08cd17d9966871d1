//! Gives the write lock to the connections of one ledger in the order in which they ask for it.
//!
//! SQLite has no queue for its write lock: a waiting connection sleeps and then tries again. With
//! many pipelines, the connection that decides takes the lock again as soon as it has released it.
//! Without a queue, a heartbeat can miss the lock on every try, until the host's lease expires.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::timeout;

/// After this time in the queue, a connection asks SQLite for the lock anyway. Otherwise, while
/// another process holds the lock, the busy timeouts of all waiting connections would add up.
const LONGEST_WAIT: Duration = Duration::from_secs(1);

/// The connections that wait for the write lock. The queue only orders them, and SQLite's lock
/// still keeps their transactions apart.
#[derive(Clone, Debug, Default)]
pub(super) struct WriteQueue(Arc<Mutex<()>>);

impl WriteQueue {
    /// Runs `take_lock` when each connection that asked earlier has got the lock, or has given up.
    pub(super) async fn in_turn<T>(&self, take_lock: impl Future<Output = T>) -> T {
        // Tokio's mutex serves its waiters in order.
        let _turn = timeout(LONGEST_WAIT, self.0.lock()).await;
        take_lock.await
    }
}
