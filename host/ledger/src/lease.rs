//! The lease says which host runs a ledger's pipelines, and when another host may take over.

use std::fmt;
use std::io;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};

use crate::liveness::{self, Life};

/// Identifies a host, so that another host on the same machine can check whether it is alive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Holder {
    /// Random, new with every process.
    pub id: String,
    /// The machine's name, for display only. Containers and cloned machines can share a name.
    pub machine: String,
    /// The id of the OS installation. Empty in a container, because other machines can run the same
    /// image.
    pub machine_id: String,
    /// The boot id of the running kernel. If it has changed on the same machine, every process of
    /// the old boot is gone.
    pub boot_id: String,
    /// The pid and time namespaces of the next two fields. Numbers from different namespaces cannot
    /// be compared.
    pub namespaces: String,
    /// The process id.
    pub pid: u32,
    /// When the process started, in clock ticks since boot. Detects a reused pid.
    pub process_start_ticks: u64,
    /// How long the holder may be silent before another host may take over, in milliseconds. The
    /// holder relies on this period, so a waiting host waits at least as long, even if it is
    /// configured with a shorter one.
    #[serde(default)]
    pub lease_ms: u64,
}

impl Holder {
    /// Describes this process, under a new random id. Ids that the system does not provide stay
    /// empty, and liveness checks ignore them. Fails only if the system has no source of
    /// randomness.
    pub fn this_process() -> io::Result<Self> {
        let mut random = [0; 16];
        getrandom::fill(&mut random).map_err(|error| io::Error::other(error.to_string()))?;
        Ok(liveness::this_process(HEXLOWER.encode(&random)))
    }

    /// Whether the running process `here` can prove that this holder is dead. False does not mean
    /// alive. For a host on another machine or from an earlier boot, the only evidence is that its
    /// heartbeat counter has stopped.
    pub fn is_gone(&self, here: &Holder) -> bool {
        liveness::of(self, here) == Life::Dead
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "process {} on {}", self.pid, self.machine)
    }
}

/// The result of an attempt to take the lease.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeaseAnswer {
    /// The caller holds the lease.
    Taken,
    /// Another host holds the lease, and may be alive.
    Held {
        /// The other host.
        holder: Holder,
        /// Its heartbeat counter. The same value a lease period later means that it is gone.
        counter: i64,
    },
}

/// The lease rule that all implementations share. The candidate gets the lease if the lease is
/// free, if the candidate already holds it, if the holder is provably dead, or if the holder's
/// counter has not moved since `stale`. The caller received `stale` one lease period ago.
pub(crate) fn answer(
    current: Option<(&Holder, i64)>,
    candidate: &Holder,
    stale: Option<&LeaseAnswer>,
) -> LeaseAnswer {
    let Some((holder, counter)) = current else {
        return LeaseAnswer::Taken;
    };
    let held = LeaseAnswer::Held {
        holder: holder.clone(),
        counter,
    };
    if holder.id == candidate.id || stale == Some(&held) {
        return LeaseAnswer::Taken;
    }
    match liveness::of(holder, candidate) {
        Life::Dead => LeaseAnswer::Taken,
        Life::BeforeBoot | Life::Possible => held,
    }
}

/// Handles a holder that seems to predate this machine's last boot. It may still be alive, because
/// virtual machines from one template share a machine id. It loses the lease after two missed
/// heartbeats instead of a whole lease period.
#[derive(Debug, Default)]
pub(crate) struct Doubts {
    /// The id of a holder that turned out to be alive.
    lives: Mutex<Option<String>>,
}

/// Heartbeats in a lease period, and how many of them the holder must miss.
const HEARTBEATS_IN_A_PERIOD: u64 = 5;
const MISSING_HEARTBEATS: u64 = 2;
/// The lease period of a holder that has not recorded one, in milliseconds.
const USUAL_LEASE_MS: u64 = 10_000;

impl Doubts {
    /// How long to wait before asking again, with this answer as `stale`. `None` if the answer is
    /// final.
    pub(crate) fn about(&self, answer: &LeaseAnswer, candidate: &Holder) -> Option<Duration> {
        let LeaseAnswer::Held { holder, .. } = answer else {
            return None;
        };
        let lives = self
            .lives
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .as_ref()
            == Some(&holder.id);
        if lives || liveness::of(holder, candidate) != Life::BeforeBoot {
            return None;
        }
        let period = if holder.lease_ms == 0 {
            USUAL_LEASE_MS
        } else {
            holder.lease_ms
        };
        Some(Duration::from_millis(
            period * MISSING_HEARTBEATS / HEARTBEATS_IN_A_PERIOD,
        ))
    }

    /// Records the second answer. A holder that still has the lease has sent heartbeats meanwhile,
    /// so it runs on another machine.
    pub(crate) fn dispel(&self, again: &LeaseAnswer) {
        if let LeaseAnswer::Held { holder, .. } = again {
            *self.lives.lock().unwrap_or_else(PoisonError::into_inner) = Some(holder.id.clone());
        }
    }
}
