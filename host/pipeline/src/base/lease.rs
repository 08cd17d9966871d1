//! Holding the ledger's lease: one host at a time runs the pipelines of a ledger.
//!
//! Safety comes from the generation in the ledger. The lease only keeps two hosts out of each
//! other's way, and stops a replaced host from starting calls.
//!
//! The holder measures its lease on a clock that runs during suspend, because standby hosts keep
//! counting. A standby host uses a clock that stops during suspend, because it may only count time
//! in which it polled. Neither is the wall clock. Only the generation protects a paused virtual
//! machine, where both clocks stop, and the gap between a clock check and the following call.

mod heartbeat_errors;
mod standby;

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use weir_ledger::{Holder, Ledger, LedgerError};
use weir_protocol::Code;

use heartbeat_errors::{HeartbeatErrors, LogAction};
pub use standby::{Claim, Predecessor, Taken, Wait, take};

use crate::base::clock::{self, BootClock};
use crate::base::contact::Contact;
use crate::base::observed::Observed;

/// The default lease period: how long a holder may send no heartbeat before another host takes
/// over.
pub const LEASE_PERIOD: Duration = Duration::from_secs(10);
/// The shortest lease period that a configuration may set. With less, a host that is merely busy
/// could seem dead.
pub const SHORTEST_LEASE_PERIOD: Duration = Duration::from_secs(1);
/// The number of heartbeats in each lease period. Several may fail before the lease expires.
const HEARTBEATS_IN_A_PERIOD: u32 = 5;

/// A lease that is held and kept alive by a task.
#[derive(Clone, Debug)]
pub struct Lease(Arc<LeaseInner>);

#[derive(Debug)]
struct LeaseInner {
    state: Arc<Observed<LeaseState>>,
    /// Whether the ledger responds to the heartbeats.
    contact: Arc<Observed<Contact>>,
    clock: Arc<dyn BootClock>,
    /// The task that sends heartbeats. It is cancelled when the last [`Lease`] is dropped.
    _renewing: JoinSet<()>,
}

#[derive(Clone, Debug)]
enum LeaseState {
    /// The lease is valid until this time on the [`BootClock`]. No call may start after it.
    Until(Duration),
    /// The lease is lost permanently.
    Lost(LeaseLost),
}

/// Why this host has lost its lease, and may start no further calls.
#[derive(Clone, Debug, thiserror::Error)]
pub enum LeaseLost {
    /// Another host has taken the lease, or the lease was released. The text names the holder.
    #[error("this host no longer holds the ledger's lease: {0} does")]
    Taken(String),
    /// The ledger has changed, and would no longer record this host's work.
    #[error("{message}")]
    Ledger {
        /// The ledger error's code.
        code: Code,
        /// The ledger error's message.
        message: String,
    },
    /// The task that renews the lease has ended, because the host is shutting down.
    #[error("this host's lease on the ledger is no longer renewed")]
    NotRenewed,
}

impl Lease {
    /// Renews a lease that was requested at `sent`, until it is lost or the last [`Lease`] is
    /// dropped.
    fn keep(
        Claim {
            ledger,
            holder,
            clock,
            ..
        }: Claim,
        sent: Duration,
    ) -> Self {
        let state = Arc::new(Observed::new(LeaseState::Until(
            sent.saturating_add(period(&holder)),
        )));
        let mut renewing = JoinSet::new();
        let contact = Arc::new(Observed::new(Contact::default()));
        contact.change(Contact::answered);
        let renewal = Renewal(state.clone());
        renewing.spawn(renew(
            ledger,
            holder,
            clock.clone(),
            renewal,
            contact.clone(),
        ));
        Self(Arc::new(LeaseInner {
            state,
            contact,
            clock,
            _renewing: renewing,
        }))
    }

    /// Returns when a call may start, which is at once while heartbeats succeed. Await it
    /// immediately before every plugin call and decision, so that they begin in the same poll. A
    /// ledger outage only stalls the host; afterwards the generation shows whether another host
    /// took over.
    pub async fn ready(&self) -> Result<(), LeaseLost> {
        let LeaseInner { state, clock, .. } = &*self.0;
        let ready = state.wait_for(|state| match state {
            LeaseState::Until(deadline) if clock.now() < *deadline => Some(Ok(())),
            LeaseState::Until(_) => None,
            LeaseState::Lost(lost) => Some(Err(lost.clone())),
        });
        ready.await
    }

    /// Waits until the heartbeats' contact with the ledger differs from `known`, and returns it.
    pub(crate) async fn contact_after(&self, known: &Contact) -> Contact {
        let changed = |contact: &Contact| (contact != known).then(|| contact.clone());
        self.0.contact.wait_for(changed).await
    }

    /// Returns when the lease is lost permanently.
    pub async fn lost(&self) -> LeaseLost {
        let lost = self.0.state.wait_for(|state| match state {
            LeaseState::Until(_) => None,
            LeaseState::Lost(lost) => Some(lost.clone()),
        });
        lost.await
    }
}

/// Releases a lease. A failure only makes the next holder wait.
pub async fn release(ledger: &dyn Ledger, holder: &Holder) {
    if let Err(error) = ledger.release_lease(holder).await {
        tracing::warn!(
            %error,
            "cannot release {}; the next holder detects that this process has ended",
            name(ledger)
        );
    }
}

/// What the log calls the lease that `ledger` grants.
fn name(ledger: &dyn Ledger) -> String {
    match ledger.paused_pipeline() {
        Some(id) => format!("the lease of the paused pipeline {id}"),
        None => "the ledger's lease".to_owned(),
    }
}

/// Publishes the lease's state, and marks the lease as lost when dropped.
struct Renewal(Arc<Observed<LeaseState>>);

impl Renewal {
    fn publish(&self, state: LeaseState) {
        self.0.change(|current| *current = state);
    }
}

impl Drop for Renewal {
    fn drop(&mut self) {
        if self.0.see(|state| matches!(state, LeaseState::Until(_))) {
            self.publish(LeaseState::Lost(LeaseLost::NotRenewed));
        }
    }
}

/// Sends heartbeats to the ledger until the lease is lost.
async fn renew(
    ledger: Arc<dyn Ledger>,
    holder: Holder,
    boot_clock: Arc<dyn BootClock>,
    renewal: Renewal,
    contact: Arc<Observed<Contact>>,
) {
    let period = period(&holder);
    let mut errors = HeartbeatErrors::default();
    loop {
        clock::sleep(period / HEARTBEATS_IN_A_PERIOD).await;
        // The lease counts from before the heartbeat is sent, because the ledger may write the
        // heartbeat at any time after that.
        let sent = boot_clock.now();
        let began = clock::now();
        contact.change(Contact::asked);
        match ledger.heartbeat(&holder).await {
            Ok(()) => {
                contact.change(Contact::answered);
                renewal.publish(LeaseState::Until(sent.saturating_add(period)));
                if let Some(lasted) = errors.succeeded(clock::now()) {
                    tracing::info!(?lasted, "the ledger's lease is renewed again");
                }
            }
            Err(LedgerError::LeaseLost { holder }) => {
                renewal.publish(LeaseState::Lost(LeaseLost::Taken(holder)));
                return;
            }
            Err(error @ LedgerError::Unavailable { .. }) => {
                contact.change(|contact| contact.failed(&error));
                match errors.failed(began, clock::now()) {
                    LogAction::Begins => {
                        tracing::warn!(%error, "cannot renew the ledger's lease; trying again")
                    }
                    LogAction::Lasts(lasted) => {
                        tracing::warn!(%error, ?lasted, "still cannot renew the ledger's lease; trying again")
                    }
                    LogAction::Nothing => {}
                }
            }
            Err(error) => {
                renewal.publish(LeaseState::Lost(LeaseLost::Ledger {
                    code: error.code(),
                    message: error.to_string(),
                }));
                return;
            }
        }
    }
}

/// How long a holder may be silent before another host takes its place.
fn period(holder: &Holder) -> Duration {
    Duration::from_millis(holder.lease_ms)
}
