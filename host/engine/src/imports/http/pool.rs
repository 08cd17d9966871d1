//! Connections that wait for their next request, and the addresses that new ones go to first. Each
//! instance has its own, so that dropping it closes all of them.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use hyper::client::conn::http1::SendRequest;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::Instant;

use super::body::SentBody;
use crate::capabilities::HostPort;
use crate::limits::{HTTP_IDLE_LIMIT, HTTP_REUSE_LIMIT};

/// Where a connection goes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Endpoint {
    pub(super) address: HostPort,
    pub(super) tls: bool,
}

/// The connections of one instance.
pub(super) struct Pool {
    idle: Mutex<HashMap<Endpoint, Vec<Idle>>>,
    reached: Mutex<HashMap<Endpoint, IpAddr>>,
    /// Whether [`close_expired`] runs. It changes only under the lock of `idle`.
    is_watched: AtomicBool,
}

struct Idle {
    sender: SendRequest<SentBody>,
    since: Instant,
}

impl Idle {
    fn is_usable(&self) -> bool {
        self.since.elapsed() <= HTTP_IDLE_LIMIT && !self.sender.is_closed()
    }
}

/// Closes the connections that no request would use any more, until the pool is empty.
async fn close_expired(pool: Weak<Pool>) {
    loop {
        tokio::time::sleep(HTTP_IDLE_LIMIT).await;
        let Some(pool) = pool.upgrade() else {
            return;
        };
        let mut idle = pool.lock();
        idle.retain(|_, same| {
            same.retain(Idle::is_usable);
            !same.is_empty()
        });
        if idle.is_empty() {
            pool.is_watched.store(false, Ordering::Relaxed);
            return;
        }
    }
}

impl Pool {
    pub(super) fn new() -> Arc<Self> {
        Arc::new(Self {
            idle: Mutex::default(),
            reached: Mutex::default(),
            is_watched: AtomicBool::new(false),
        })
    }

    /// The address that the last new connection went to.
    pub(super) fn reached(&self, endpoint: &Endpoint) -> Option<IpAddr> {
        self.reached
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .get(endpoint)
            .copied()
    }

    pub(super) fn has_reached(&self, endpoint: &Endpoint, address: IpAddr) {
        self.reached
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(endpoint.clone(), address);
    }

    /// A connection that can take a request now, if there is one.
    pub(super) async fn take(&self, endpoint: &Endpoint) -> Option<SendRequest<SentBody>> {
        loop {
            let idle = self.lock().get_mut(endpoint)?.pop()?;
            if !idle.is_usable() {
                continue;
            }
            let mut sender = idle.sender;
            // The connection's task may not yet have seen that the last response is over.
            if let Ok(Ok(())) = tokio::time::timeout(HTTP_REUSE_LIMIT, sender.ready()).await {
                return Some(sender);
            }
        }
    }

    /// Lends a connection to a response until its body has been read.
    pub(super) fn lease(
        self: &Arc<Self>,
        endpoint: Endpoint,
        sender: SendRequest<SentBody>,
        request_ended: watch::Receiver<bool>,
    ) -> Lease {
        Lease {
            pool: self.clone(),
            endpoint,
            sender,
            request_ended,
        }
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, HashMap<Endpoint, Vec<Idle>>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A connection in use.
pub(super) struct Lease {
    pool: Arc<Pool>,
    endpoint: Endpoint,
    sender: SendRequest<SentBody>,
    request_ended: watch::Receiver<bool>,
}

impl Lease {
    /// Returns the connection to the pool if its request was fully sent.
    pub(super) fn give_back(self) {
        let request_is_over = *self.request_ended.borrow();
        if request_is_over && !self.sender.is_closed() {
            let mut idle = self.pool.lock();
            let same = idle.entry(self.endpoint).or_default();
            same.push(Idle {
                sender: self.sender,
                since: Instant::now(),
            });
            // A response may be dropped with its instance, outside of any runtime.
            if let Ok(runtime) = Handle::try_current()
                && !self.pool.is_watched.swap(true, Ordering::Relaxed)
            {
                runtime.spawn(close_expired(Arc::downgrade(&self.pool)));
            }
        }
    }
}
