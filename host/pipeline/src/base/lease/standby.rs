//! Taking the lease, and standing by while another host holds it.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use weir_ledger::{Holder, LeaseAnswer, Ledger, LedgerError};

use super::{Lease, name, period};
use crate::base::clock::{self, BootClock};
use crate::base::shutdown::Shutdown;

/// The longest interval at which a standby host polls the lease.
const LONGEST_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The minimum number of polls in a lease period.
const POLLS_IN_A_PERIOD: u32 = 10;

/// The behaviour of a host while another one holds the lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// Polls, and takes over when the holder releases the lease, is provably dead on this machine,
    /// or is silent for its lease period.
    StandBy,
    /// Gives up at once.
    No,
}

/// The result of an attempt to take the lease.
#[derive(Debug)]
pub enum Taken {
    /// This host holds the lease.
    Lease {
        /// The lease, which must be checked before every call.
        lease: Lease,
        /// The state of the previous holder.
        predecessor: Predecessor,
    },
    /// Another host holds the lease. This result needs [`Wait::No`].
    Held(Holder),
    /// A shutdown was requested while this host waited for the lease.
    Stopped,
}

/// The state of the previous lease holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Predecessor {
    /// The previous holder has no call in progress: there was none, it released the lease, or it is
    /// provably dead.
    Gone,
    /// The previous holder sent no heartbeat for its lease period. It starts no new calls, but may
    /// have some in progress.
    Silent,
}

/// A host that wants the lease.
#[derive(Clone, Debug)]
pub struct Claim {
    /// The ledger that grants the lease.
    pub ledger: Arc<dyn Ledger>,
    /// The host, with its [`Holder::lease_ms`].
    pub holder: Holder,
    /// The clock that measures the lease's expiry.
    pub clock: Arc<dyn BootClock>,
    /// Whether to wait while another host holds the lease.
    pub wait: Wait,
}

/// Takes the lease. While this host stands by, the function calls `show` with each new holder, and
/// finally with `None`. It retries an unreachable ledger, except with [`Wait::No`].
pub async fn take(
    claim: Claim,
    shutdown: &Shutdown,
    show: impl Fn(Option<String>),
) -> Result<Taken, LedgerError> {
    let mut standby = Standby {
        claim: &claim,
        seen: None,
        took_over: false,
        locked_since: None,
        unreachable: false,
    };
    let pause = LONGEST_POLL_INTERVAL.min(period(&claim.holder) / POLLS_IN_A_PERIOD);
    let mut logged_holder: Option<Holder> = None;
    let taken = loop {
        // A poll may be about to take the lease, so only an immediate stop cancels it.
        let poll = tokio::select! {
            biased;
            poll = standby.poll() => poll?,
            () = shutdown.wait_now() => break Taken::Stopped,
        };
        match poll {
            PollResult::Taken { sent, predecessor } => {
                if let Some(other) = &logged_holder {
                    tracing::info!(?predecessor, "taking over from {other}");
                }
                break Taken::Lease {
                    lease: Lease::keep(claim.clone(), sent),
                    predecessor,
                };
            }
            PollResult::Held(other) if claim.wait == Wait::No => return Ok(Taken::Held(other)),
            PollResult::Held(other) if logged_holder.as_ref() != Some(&other) => {
                tracing::info!("standing by: {other} holds {}", name(&*claim.ledger));
                show(Some(other.to_string()));
                logged_holder = Some(other);
            }
            PollResult::Held(_) | PollResult::Unreachable => {}
        }
        // A shutdown request has priority over another poll.
        tokio::select! {
            biased;
            () = shutdown.wait() => break Taken::Stopped,
            () = clock::sleep(pause) => {}
        }
    };
    show(None);
    Ok(taken)
}

/// The result of one poll of the lease.
enum PollResult {
    Taken {
        sent: Duration,
        predecessor: Predecessor,
    },
    Held(Holder),
    Unreachable,
}

struct Standby<'a> {
    claim: &'a Claim,
    /// The lease's holder and heartbeat counter, and when this host first saw those values.
    seen: Option<(LeaseAnswer, Instant)>,
    /// Whether this host has tried to replace a silent holder. The attempt may have succeeded even
    /// if its answer was lost.
    took_over: bool,
    /// When this host first found the ledger locked.
    locked_since: Option<Instant>,
    /// Whether the current outage of the ledger has been logged.
    unreachable: bool,
}

impl Standby<'_> {
    async fn poll(&mut self) -> Result<PollResult, LedgerError> {
        let sent = self.claim.clock.now();
        let held = match self.ask(None).await? {
            None => return Ok(PollResult::Unreachable),
            Some(LeaseAnswer::Taken) => {
                let predecessor = if self.took_over {
                    Predecessor::Silent
                } else {
                    Predecessor::Gone
                };
                return Ok(PollResult::Taken { sent, predecessor });
            }
            Some(held @ LeaseAnswer::Held { .. }) => held,
        };
        if !self.has_been_silent(&held) {
            return Ok(Self::found(held));
        }
        let sent = self.claim.clock.now();
        self.took_over = true;
        match self.ask(Some(&held)).await? {
            None => Ok(PollResult::Unreachable),
            Some(LeaseAnswer::Taken) => Ok(PollResult::Taken {
                sent,
                predecessor: Predecessor::Silent,
            }),
            Some(held) => Ok(Self::found(held)),
        }
    }

    fn found(held: LeaseAnswer) -> PollResult {
        match held {
            LeaseAnswer::Held { holder, .. } => PollResult::Held(holder),
            LeaseAnswer::Taken => PollResult::Unreachable,
        }
    }

    /// Whether the holder's counter has stayed the same for a lease period. The time counts from
    /// the ledger's answer, because the heartbeat may have been sent just before. The period is at
    /// least the holder's, because the holder relies on it.
    fn has_been_silent(&mut self, held: &LeaseAnswer) -> bool {
        let now = clock::now();
        match &self.seen {
            Some((before, since)) if before == held => {
                let theirs = if let LeaseAnswer::Held { holder, .. } = held {
                    period(holder)
                } else {
                    Duration::ZERO
                };
                now.duration_since(*since) >= theirs.max(period(&self.claim.holder))
            }
            _ => {
                self.seen = Some((held.clone(), now));
                false
            }
        }
    }

    /// Makes one attempt to take the lease. Returns `None` if the ledger cannot answer now.
    async fn ask(
        &mut self,
        stale: Option<&LeaseAnswer>,
    ) -> Result<Option<LeaseAnswer>, LedgerError> {
        let asked = clock::now();
        match self
            .claim
            .ledger
            .take_lease(&self.claim.holder, stale)
            .await
        {
            Ok(answer) => {
                self.locked_since = None;
                if std::mem::take(&mut self.unreachable) {
                    tracing::info!("the ledger can be reached again");
                }
                Ok(Some(answer))
            }
            Err(error) if self.claim.wait == Wait::No => Err(error),
            Err(error @ LedgerError::Unavailable { .. }) => {
                if !std::mem::replace(&mut self.unreachable, true) {
                    tracing::warn!(%error, "cannot see who holds the ledger's lease; trying again");
                }
                // Heartbeats may fail during an outage, so the outage does not count as silence.
                self.seen = None;
                Ok(None)
            }
            // Another process holds the write lock for very long. Its disk is slow or it is frozen,
            // and the lock cannot be taken from it.
            Err(error @ LedgerError::CannotOpen { .. }) => {
                let since = *self.locked_since.get_or_insert(asked);
                if clock::now().duration_since(since) >= period(&self.claim.holder) {
                    return Err(error);
                }
                tracing::warn!(%error, "cannot take the ledger's lease; trying again");
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }
}
