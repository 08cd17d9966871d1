//! Aborts transactions that earlier generations may have left, while the current generation runs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use tokio::sync::mpsc;
use tokio::time::Instant;
use weir_ledger::Ledger;
use weir_protocol::decide::still_writes_there;
use weir_protocol::invariants::Event;
use weir_protocol::{AbortPermit, Durable, Generation, PipelineFacts, PreparedHandle, SweepDebt};

use crate::commit::{Aborted, Committers};
use crate::lease::{Lease, Predecessor};
use crate::stop::Stop;
use crate::watch::Watch;
use crate::{ask, clock};

/// A message to the driver.
#[derive(Debug)]
pub(crate) enum Report {
    /// Every label of every debt has been aborted once. This removes the prepared transactions of
    /// earlier hosts, and detects visible transactions that were never decided. The driver may now
    /// decide epochs.
    FirstPass,
    /// An at-most-once transaction that was prepared when its host ended is lost, or its outcome
    /// can no longer be determined.
    Lost {
        once: Box<PreparedHandle>,
        reason: &'static str,
    },
    /// A debt is paid and removed from the ledger.
    Paid(Generation),
    Failed(Stop),
}

/// The reason reported for a lost transaction that a sweep aborts.
const LEFT_BY_A_HOST: &str = "its host ended before it was known to be committed, and its target does not show it";
/// The same where `abandon` names the target.
const GIVEN_UP: &str = "its host ended before it was known to be committed, and its target is given up";

/// How long after a lane was cut off a blocking call of its instances may still take effect on this
/// machine.
const CUT_OFF_SETTLE: Duration = Duration::from_secs(5);

/// Concurrent aborts per debt. After repeated crashes, a host has many to make before it can
/// continue.
const ABORTS_AT_ONCE: usize = 8;

/// The times at which earlier generations stopped sending requests.
#[derive(Clone, Debug)]
pub(crate) struct Gone {
    /// When this process took the lease.
    earlier_processes: Instant,
    /// The state of the previous process at that time.
    predecessor: Predecessor,
    /// When each generation of this process closed, and whether it cut off a call.
    ours: BTreeMap<Generation, (Instant, bool)>,
}

impl Gone {
    /// This process has run none yet.
    pub(crate) fn since(lease_taken: Instant, predecessor: Predecessor) -> Self {
        Self { earlier_processes: lease_taken, predecessor, ours: BTreeMap::new() }
    }

    /// A generation of this process has been closed now.
    pub(crate) fn add(&mut self, generation: Generation, cut_off: bool) {
        self.ours.insert(generation, (clock::now(), cut_off));
    }

    /// Whether a generation that needs a sweep may belong to a silent host that is still alive. The
    /// manifest passes the answer on to later processes until the earlier debts are paid.
    pub(crate) fn may_be_alive(&self, facts: &PipelineFacts) -> bool {
        let newest = facts.undecided_may_exist.then_some(facts.generation);
        let owing = facts.debts.iter().map(|debt| debt.generation).chain(newest);
        let others_owe = owing.into_iter().any(|generation| !self.ours.contains_key(&generation));
        others_owe && (self.predecessor == Predecessor::Silent || facts.manifest.after_silence)
    }

    /// The time after which no request of a generation can take effect. A silent host starts no
    /// call after it loses the lease, but a running call can last up to its time limit.
    fn quiet_at(&self, debt: &SweepDebt, after_silence: bool) -> Instant {
        let settle = Duration::from_millis(u64::from(debt.settle_ms()));
        match self.ours.get(&debt.generation) {
            Some((closed, true)) => *closed + settle.max(CUT_OFF_SETTLE),
            Some((closed, false)) => *closed + settle,
            None if after_silence => self.earlier_processes + Duration::from_millis(debt.call_ms()) + settle.max(CUT_OFF_SETTLE),
            None => self.earlier_processes + settle,
        }
    }
}

pub(crate) struct Sweep {
    pub(crate) facts: Durable<PipelineFacts>,
    pub(crate) committers: Committers,
    pub(crate) ledger: Arc<dyn Ledger>,
    pub(crate) lease: Lease,
    pub(crate) watch: Watch,
    pub(crate) gone: Gone,
}

impl Sweep {
    /// Makes the first pass, and another one when everything must have settled.
    pub(crate) async fn run(self, reports: mpsc::Sender<Report>) {
        if let Err(stop) = self.work(&reports).await {
            // The driver may be gone, and then the debt simply stays.
            let _ = reports.send(Report::Failed(stop)).await;
        }
    }

    async fn work(&self, reports: &mpsc::Sender<Report>) -> Result<(), Stop> {
        let mut settling = Vec::new();
        for debt in &self.facts.get().debts {
            let began = clock::now();
            self.pass(debt, reports).await?;
            if began >= self.quiet_at(debt) {
                self.pay(debt, reports).await?;
            } else {
                settling.push(debt);
            }
        }
        for permit in self.facts.in_other_lanes()? {
            self.committers.abort(&permit).await?;
            self.watch.observe(&Event::Aborted(&permit.transaction().label))?;
        }
        if reports.send(Report::FirstPass).await.is_err() {
            return Ok(());
        }
        settling.sort_by_key(|debt| self.quiet_at(debt));
        for debt in settling {
            clock::sleep(self.quiet_at(debt).saturating_duration_since(clock::now())).await;
            self.pass(debt, reports).await?;
            self.pay(debt, reports).await?;
        }
        Ok(())
    }

    fn quiet_at(&self, debt: &SweepDebt) -> Instant {
        self.gone.quiet_at(debt, self.facts.get().manifest.after_silence)
    }

    /// Aborts every transaction that the generation may have left.
    async fn pass(&self, debt: &SweepDebt, reports: &mpsc::Sender<Report>) -> Result<(), Stop> {
        let aborts = stream::iter(self.facts.sweep(debt)?).map(|permit| self.abort(debt, permit, reports));
        aborts.buffer_unordered(ABORTS_AT_ONCE).try_collect().await
    }

    async fn abort(&self, debt: &SweepDebt, permit: AbortPermit, reports: &mpsc::Sender<Report>) -> Result<(), Stop> {
        let label = &permit.transaction().label;
        let facts = self.facts.get();
        let (found, reason) = match still_writes_there(&debt.manifest, &facts.manifest, &permit.transaction().sink) {
            true => (self.committers.abort(&permit).await?, LEFT_BY_A_HOST),
            // The start would have been refused if this was not given up.
            false => (Aborted::Gone, GIVEN_UP),
        };
        self.watch.observe(&Event::Aborted(label))?;
        let mut perhaps_lost = facts.perhaps_lost(debt);
        if found == Aborted::Gone
            && let Some(once) = perhaps_lost.find(|once| once.transaction.label == *label)
        {
            let _ = reports.send(Report::Lost { once: Box::new(once.clone()), reason }).await;
        }
        Ok(())
    }

    async fn pay(&self, debt: &SweepDebt, reports: &mpsc::Sender<Report>) -> Result<(), Stop> {
        let facts = self.facts.get();
        let what = format!("the debt of generation {} is cleared", debt.generation);
        let send = || self.ledger.discharge(&facts.pipeline, facts.generation, debt.generation);
        ask::until_answered(&self.lease, &what, send).await?.map_err(Stop::from_ledger)?;
        self.watch.observe(&Event::DebtPaid(debt.generation))?;
        let _ = reports.send(Report::Paid(debt.generation)).await;
        Ok(())
    }
}
