//! Aborts transactions that earlier generations may have left, while the current generation runs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use weir_protocol::decide::still_writes_there;
use weir_protocol::invariants::Event;
use weir_protocol::{AbortPermit, Durable, Generation, PipelineFacts, PreparedHandle, SweepDebt};

use crate::base::lease::Predecessor;
use crate::base::stop::Stop;
use crate::base::{ask, clock};
use crate::effects::commit::AbortOutcome;
use crate::effects::context::GenerationContext;

/// A message from the sweep to the driver.
#[derive(Debug)]
pub(crate) enum SweepReport {
    /// Every transaction that an earlier generation may have left has been aborted once. This
    /// removes the prepared transactions of earlier hosts, and detects visible transactions that
    /// were never decided. The driver may now decide epochs.
    FirstPass,
    /// An at-most-once transaction that was prepared when its host ended is lost, or its outcome
    /// can no longer be determined.
    Lost {
        once: Box<PreparedHandle>,
        reason: &'static str,
    },
    /// This generation's pending aborts are complete, and its sweep debt is removed from the
    /// ledger.
    Paid(Generation),
}

/// The reason reported for a lost transaction that a sweep aborts.
const LEFT_BY_A_HOST: &str = "its host ended before the commit was confirmed, and the transaction \
                              is not visible in its target";
/// The reason reported for a lost transaction whose target an operator has given up.
const GIVEN_UP: &str =
    "its host ended before the commit was confirmed, and an operator has given up its target";

/// How long a blocking call of a plugin may still take effect on this machine after its lane was
/// cancelled.
const CUT_OFF_SETTLE: Duration = Duration::from_secs(5);

/// How long a process remembers when one of its generations ended. By then, that generation is as
/// quiet as those of earlier processes.
const REMEMBERED_FOR: Duration = Duration::from_secs(24 * 60 * 60);

/// The most concurrent aborts in the sweep of one generation. After repeated crashes, a host has
/// many aborts to make before it can continue.
const ABORTS_AT_ONCE: usize = 8;

/// The times at which earlier generations stopped sending requests.
#[derive(Clone, Debug)]
pub(crate) struct QuietTimes {
    /// When this process took the lease.
    earlier_processes: Instant,
    /// Whether the previous holder of the lease was gone, or only silent, when this process took
    /// over.
    predecessor: Predecessor,
    /// For each ended generation of this process: when it ended, and whether it cancelled a running
    /// call.
    ours: BTreeMap<Generation, (Instant, bool)>,
}

impl QuietTimes {
    /// The times for a process that has just taken the lease, and has run no generation yet.
    pub(crate) fn since(lease_taken: Instant, predecessor: Predecessor) -> Self {
        Self {
            earlier_processes: lease_taken,
            predecessor,
            ours: BTreeMap::new(),
        }
    }

    /// Records that a generation of this process has ended now. `cut_off` says whether it cancelled
    /// a running call.
    pub(crate) fn add(&mut self, generation: Generation, cut_off: bool) {
        let now = clock::now();
        self.ours
            .retain(|_, (ended, _)| now.duration_since(*ended) < REMEMBERED_FOR);
        self.ours.insert(generation, (now, cut_off));
    }

    /// Records that another process may have sent requests until now, as a command can while a
    /// pipeline is paused.
    pub(crate) fn note_other_process(&mut self) {
        self.earlier_processes = self.earlier_processes.max(clock::now());
    }

    /// The times for another pipeline, whose generations in this process may have ended just now,
    /// in the middle of a call.
    pub(crate) fn for_other_pipeline(&self) -> Self {
        Self::since(clock::now() + CUT_OFF_SETTLE, self.predecessor)
    }

    /// Whether a generation that needs a sweep may belong to a silent host that is still alive. The
    /// manifest passes the answer on to later processes until the earlier debts are paid.
    pub(crate) fn may_be_alive(&self, facts: &PipelineFacts) -> bool {
        let newest = facts.undecided_may_exist.then_some(facts.generation);
        let owing = facts.debts.iter().map(|debt| debt.generation).chain(newest);
        let others_owe = owing
            .into_iter()
            .any(|generation| !self.ours.contains_key(&generation));
        others_owe && (self.predecessor == Predecessor::Silent || facts.manifest.after_silence)
    }

    /// The time after which no request of any earlier generation can take effect.
    pub(crate) fn all_quiet_at(&self, facts: &PipelineFacts) -> Instant {
        facts
            .debts
            .iter()
            .map(|debt| self.quiet_at(debt, facts.manifest.after_silence))
            .fold(self.earlier_processes, Instant::max)
    }

    /// The time after which no request of a generation can take effect. A silent host starts no
    /// call after it loses the lease, but a running call can last up to its time limit.
    fn quiet_at(&self, debt: &SweepDebt, after_silence: bool) -> Instant {
        let settle = Duration::from_millis(u64::from(debt.settle_ms()));
        match self.ours.get(&debt.generation) {
            Some((closed, true)) => *closed + settle.max(CUT_OFF_SETTLE),
            Some((closed, false)) => *closed + settle,
            None if after_silence => {
                self.earlier_processes
                    + Duration::from_millis(debt.call_ms())
                    + settle.max(CUT_OFF_SETTLE)
            }
            None => self.earlier_processes + settle,
        }
    }
}

/// The driver's side of a running sweep.
pub(crate) struct Sweeper {
    /// The earlier generations that still have pending aborts.
    debts: BTreeSet<Generation>,
    has_passed_once: bool,
    task: JoinHandle<()>,
    reports: mpsc::UnboundedReceiver<Result<SweepReport, Stop>>,
}

impl Sweeper {
    pub(crate) fn start(
        context: Arc<GenerationContext>,
        facts: Durable<PipelineFacts>,
        quiet_times: QuietTimes,
    ) -> Self {
        let debts = facts
            .get()
            .debts
            .iter()
            .map(|debt| debt.generation)
            .collect();
        let (sender, reports) = mpsc::unbounded_channel();
        let sweep = Sweep {
            context,
            facts,
            quiet_times,
            reports: sender,
        };
        let task = tokio::spawn(async move {
            sweep
                .run()
                .await
                .unwrap_or_else(|stop| sweep.report(Err(stop)))
        });
        Self {
            debts,
            has_passed_once: false,
            task,
            reports,
        }
    }

    pub(crate) fn debts(&self) -> usize {
        self.debts.len()
    }

    /// Whether every transaction that earlier generations may have left was aborted once.
    pub(crate) fn has_passed_once(&self) -> bool {
        self.has_passed_once
    }

    /// Waits for the sweep's next report, and for ever once the sweep is done. Cancel-safe.
    pub(crate) async fn next(&mut self) -> Result<SweepReport, Stop> {
        if self.has_passed_once && self.debts.is_empty() {
            return std::future::pending().await;
        }
        let report = self.reports.recv().await.ok_or_else(|| {
            Stop::internal("the task that aborts leftover transactions has ended")
        })??;
        match &report {
            SweepReport::FirstPass => self.has_passed_once = true,
            SweepReport::Paid(generation) => drop(self.debts.remove(generation)),
            SweepReport::Lost { .. } => {}
        }
        Ok(report)
    }

    /// Ends the sweep, and returns the reports that are left.
    pub(crate) fn close(&mut self) -> Vec<SweepReport> {
        self.task.abort();
        std::iter::from_fn(|| self.reports.try_recv().ok())
            .flatten()
            .collect()
    }
}

struct Sweep {
    context: Arc<GenerationContext>,
    facts: Durable<PipelineFacts>,
    quiet_times: QuietTimes,
    /// The channel to the driver. It can be unbounded, because each swept transaction gives at most
    /// one report.
    reports: mpsc::UnboundedSender<Result<SweepReport, Stop>>,
}

impl Sweep {
    /// Sends a report to the driver. If the driver has ended, the report is dropped and the sweep
    /// debt stays in the ledger.
    fn report(&self, report: Result<SweepReport, Stop>) {
        let _ = self.reports.send(report);
    }

    /// Aborts the leftovers of each earlier generation. If late requests of a generation could
    /// still arrive, aborts them a second time once that is no longer possible.
    async fn run(&self) -> Result<(), Stop> {
        let mut settling = Vec::new();
        for debt in &self.facts.get().debts {
            let began = clock::now();
            self.pass(debt).await?;
            if began >= self.quiet_at(debt) {
                self.pay(debt).await?;
            } else {
                settling.push(debt);
            }
        }
        for permit in self.facts.in_other_lanes()? {
            self.context.abort(&permit).await?;
        }
        self.report(Ok(SweepReport::FirstPass));
        if self.reports.is_closed() {
            return Ok(());
        }
        settling.sort_by_key(|debt| self.quiet_at(debt));
        for debt in settling {
            clock::sleep(self.quiet_at(debt).saturating_duration_since(clock::now())).await;
            self.pass(debt).await?;
            self.pay(debt).await?;
        }
        Ok(())
    }

    fn quiet_at(&self, debt: &SweepDebt) -> Instant {
        self.quiet_times
            .quiet_at(debt, self.facts.get().manifest.after_silence)
    }

    /// Aborts every transaction that the generation may have left.
    async fn pass(&self, debt: &SweepDebt) -> Result<(), Stop> {
        let aborts = stream::iter(self.facts.sweep(debt)?).map(|permit| self.abort(debt, permit));
        aborts.buffer_unordered(ABORTS_AT_ONCE).try_collect().await
    }

    async fn abort(&self, debt: &SweepDebt, permit: AbortPermit) -> Result<(), Stop> {
        let label = &permit.transaction().label;
        let facts = self.facts.get();
        let (found, reason) =
            match still_writes_there(&debt.manifest, &facts.manifest, &permit.transaction().sink) {
                true => (
                    self.context.committers.abort(&permit).await?,
                    LEFT_BY_A_HOST,
                ),
                // The sink no longer writes to that target. The start was only allowed because
                // an operator has given the target up.
                false => (AbortOutcome::Gone, GIVEN_UP),
            };
        self.context
            .effects
            .monitor
            .observe(&Event::Aborted(label))?;
        let mut perhaps_lost = facts.perhaps_lost(debt);
        if found == AbortOutcome::Gone
            && let Some(once) = perhaps_lost.find(|once| once.transaction.label == *label)
        {
            self.report(Ok(SweepReport::Lost {
                once: Box::new(once.clone()),
                reason,
            }));
        }
        Ok(())
    }

    async fn pay(&self, debt: &SweepDebt) -> Result<(), Stop> {
        let facts = self.facts.get();
        let what = format!(
            "the ledger has recorded that the leftover transactions of generation {} are aborted",
            debt.generation
        );
        let send = || {
            self.context
                .ledger
                .discharge(&facts.pipeline, facts.generation, debt.generation)
        };
        ask::until_answered(&self.context.effects.lease, &what, send).await??;
        self.context
            .effects
            .monitor
            .observe(&Event::DebtPaid(debt.generation))?;
        self.report(Ok(SweepReport::Paid(debt.generation)));
        Ok(())
    }
}
