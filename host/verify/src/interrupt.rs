//! Injects faults into a plugin's calls. A scenario runs once without a fault, and then once for
//! each point at which it can be interrupted. After each interruption, another instance recovers as
//! a host would.

use std::time::Duration;

use weir_engine::{Activity, Fault, WriteFailure};
use weir_ledger::Claim;
use weir_pipeline::clock;
use weir_protocol::Verdict;
use weir_records::{Batch, Cause};

use crate::answer::{Checked, ErrorClass, is_committed};
use crate::points::{FaultKind, MAX_POINTS};
use crate::subject::TestInstance;
use crate::trial::{PreparedTransaction, RECORDS, Trial, is_conflict};

/// The number of batches in an interrupted transaction, and of records in each batch. Two are
/// needed, because the first may take another code path through the plugin than later ones.
const FEW: u32 = 2;
/// How long the suite waits for a request to take effect after its answer was dropped.
const LATE_REQUEST: Duration = Duration::from_millis(250);
/// The maximum number of points at which a large commit or a large part is interrupted.
const LARGE_POINTS: usize = 4;

/// A sequence of calls into which faults are injected.
#[derive(Clone, Copy, Debug)]
pub(crate) enum FaultScenario {
    /// The calls of one transaction from `begin` to `precommit`.
    Writing,
    Abort,
    Commit,
    /// A commit that is followed by an abort, as when a host rewrites a decided transaction.
    WithdrawnCommit,
    /// The commit of a transaction with this many records in each batch. A plugin may move them in
    /// several steps.
    LargeCommit(u32),
    /// The `send` of a small part by a deferred sink.
    Send,
    /// The `send` of a part with this many records. A plugin may send them in several requests.
    LargeSend(u32),
}

/// Runs scenarios with one kind of fault.
pub(crate) struct Interrupter<'t> {
    trial: &'t mut Trial,
    fault_kind: FaultKind,
    /// The committer that commits or aborts what the interrupted instances leave behind.
    successor: TestInstance,
    /// The transactions that the successor has aborted.
    aborted: Vec<Claim>,
}

impl<'t> Interrupter<'t> {
    pub(crate) async fn new(trial: &'t mut Trial, fault_kind: FaultKind) -> Checked<Self> {
        let successor = trial.committer().await?;
        Ok(Self {
            trial,
            fault_kind,
            successor,
            aborted: Vec::new(),
        })
    }

    /// Runs each scenario with a fault at each of its points. Returns the aborted transactions, which
    /// a late request may still reach.
    pub(crate) async fn run(
        trial: &'t mut Trial,
        fault_kind: FaultKind,
        scenarios: &[FaultScenario],
    ) -> Checked<Vec<Claim>> {
        let mut interrupter = Self::new(trial, fault_kind).await?;
        for scenario in scenarios {
            interrupter.at_each_point(*scenario).await?;
        }
        interrupter.end().await
    }

    /// Runs a scenario with a fault at each of its points, up to `MAX_POINTS`. Returns the number
    /// of points that the scenario has without a fault.
    pub(crate) async fn at_each_point(&mut self, scenario: FaultScenario) -> Checked<u32> {
        let whole = self.undisturbed(scenario).await?;
        self.disturb(scenario, &whole, MAX_POINTS).await?;
        Ok(self.fault_kind.points(&whole))
    }

    /// Runs a scenario with a fault at up to `LARGE_POINTS` points, if it has more than `known`
    /// points.
    pub(crate) async fn at_new_points(&mut self, scenario: FaultScenario, known: u32) -> Checked {
        let whole = self.undisturbed(scenario).await?;
        if self.fault_kind.points(&whole) > known {
            self.disturb(scenario, &whole, LARGE_POINTS).await
        } else {
            Ok(())
        }
    }

    /// Closes the successor. Returns the aborted transactions, which a late request may still
    /// reach.
    pub(crate) async fn end(self) -> Checked<Vec<Claim>> {
        self.successor.end().await?;
        Ok(self.aborted)
    }

    async fn undisturbed(&mut self, scenario: FaultScenario) -> Checked<Activity> {
        let played = self.play(scenario, None).await;
        match self.fault_kind {
            FaultKind::Crash => played.map_err(|exit| {
                exit.after(&format!(
                    "an instance ended after the last write of {}",
                    scenario.words()
                ))
            }),
            FaultKind::DroppedAnswer | FaultKind::FailedWrite => played,
        }
    }

    /// Runs a scenario once for each chosen fault, and notes in the report how many points were
    /// tried. `whole` is the plugin's activity without a fault.
    async fn disturb(&mut self, scenario: FaultScenario, whole: &Activity, most: usize) -> Checked {
        let all = self.fault_kind.points(whole);
        let calls = scenario.words();
        let faults = self.fault_kind.faults(whole, most);
        for fault in &faults {
            let what = describe_fault(fault, &format!(" of {all} in {calls}"));
            self.play(scenario, Some(fault.clone()))
                .await
                .map_err(|exit| exit.after(&what))?;
        }
        let (tried, points) = match self.fault_kind {
            FaultKind::Crash => (faults.len() + usize::from(all > 0), "writes"),
            FaultKind::DroppedAnswer => (faults.len(), "answers"),
            FaultKind::FailedWrite => (most.min(all as usize), "writes"),
        };
        if tried < all as usize {
            let event = if self.fault_kind == FaultKind::FailedWrite {
                "a failure"
            } else {
                "an interruption"
            };
            let what = format!("{event} at each of the {all} {points} in {calls}");
            self.trial.bench.skip(
                what,
                format!("that would take too long, so the suite tried {tried}"),
            );
        }
        if all > 0 {
            self.trial
                .note(format!("interrupted {calls} at {tried} of {all} {points}"));
        }
        Ok(())
    }

    async fn play(&mut self, scenario: FaultScenario, fault: Option<Fault>) -> Checked<Activity> {
        match scenario {
            FaultScenario::Writing => self.writing(fault).await,
            FaultScenario::Abort => self.abort(fault).await,
            FaultScenario::Commit => self.commit(RECORDS, fault).await,
            FaultScenario::WithdrawnCommit => self.withdrawn_commit(fault).await,
            FaultScenario::LargeCommit(records) => self.commit(records, fault).await,
            FaultScenario::Send => self.send(RECORDS, fault).await,
            FaultScenario::LargeSend(records) => self.send(records, fault).await,
        }
    }

    /// Writes a transaction with a fault. Any call may fail, because a host then aborts. If the
    /// plugin recovers from the fault by itself, the target must show each record once.
    async fn writing(&mut self, fault: Option<Fault>) -> Checked<Activity> {
        let mut writer = self.trial.writer().await?;
        let claim = self.trial.claim()?;
        let batches = self.trial.batches(FEW, FEW);
        writer.plan(fault);
        let written = try_to_prepare(&mut writer, &claim, &batches).await?;
        let activity = writer.activity();
        writer.end().await?;
        match written.ready {
            Some(ready) if self.fault_kind != FaultKind::Crash => {
                let expected = "committed, already-committed or lost: the transaction is \
                                prepared, and its checkpoint has completed";
                let verdict = self
                    .trial
                    .verdict(&mut self.successor, &ready, expected, |verdict| {
                        verdict != Verdict::Unknown
                    })
                    .await?;
                if verdict == Verdict::Lost {
                    self.discard(claim).await?;
                }
                self.trial.shows_exactly("after the commit").await?;
            }
            _ => self.discard(claim).await?,
        }
        if activity.struck {
            for (batch, rejected) in batches
                .iter()
                .zip(written.rejected)
                .filter(|(_, rejected)| *rejected > 0)
            {
                self.rejects_again(batch, rejected).await?;
            }
        }
        Ok(activity)
    }

    /// Requires that records which were rejected under a fault are also rejected without it. A
    /// rejection is permanent, so a transient failure must not cause one.
    async fn rejects_again(&mut self, batch: &Batch, rejected: usize) -> Checked {
        let mut writer = self.trial.writer().await?;
        let claim = self.trial.claim()?;
        writer.write(&claim, &[]).await?;
        let expected = format!(
            "{rejected} rejected, as in the interrupted transaction: a rejection means that the \
             target can never accept them"
        );
        writer.invoke(&claim, batch).await.must(
            &expected,
            |answer| !matches!(answer, Ok(again) if again.len() < rejected),
        )?;
        writer.end().await?;
        self.discard(claim).await
    }

    async fn abort(&mut self, fault: Option<Fault>) -> Checked<Activity> {
        let ready = self.trial.prepare_in_new_writer(RECORDS).await?;
        let mut committer = self.trial.committer().await?;
        committer.plan(fault);
        let reply = committer.abort(&ready.claim).await?;
        let activity = committer.activity();
        committer.end().await?;
        reply
            .in_time_and(
                "success or an error, but no conflict: it is not committed",
                |answer| !is_conflict(answer),
            )
            .map(drop)?;
        self.discard(ready.claim).await?;
        Ok(activity)
    }

    async fn commit(&mut self, records: u32, fault: Option<Fault>) -> Checked<Activity> {
        let ready = self.trial.prepare_in_new_writer(records).await?;
        let mut committer = self.trial.committer().await?;
        committer.plan(fault);
        let reply = committer.commit(&ready.claim, &ready.handle).await?;
        let activity = committer.activity();
        committer.end().await?;
        let expected =
            "success or an error, but not lost: it is prepared, and a retry can commit it";
        let answer = reply.in_time_and(expected, |answer| *answer != Ok(Verdict::Lost))?;
        if self.fault_kind != FaultKind::Crash && is_committed(&answer) {
            self.trial.mark_committed(&ready);
            self.trial
                .shows_exactly("after the commit succeeded despite the fault")
                .await?;
        } else {
            self.trial.commit(&mut self.successor, &ready).await?;
            self.trial
                .shows_exactly("after another instance repeated the commit")
                .await?;
        }
        Ok(activity)
    }

    async fn withdrawn_commit(&mut self, fault: Option<Fault>) -> Checked<Activity> {
        let ready = self.trial.prepare_in_new_writer(FEW).await?;
        let mut committer = self.trial.committer().await?;
        committer.plan(fault);
        committer
            .commit(&ready.claim, &ready.handle)
            .await?
            .in_time()
            .map(drop)?;
        let activity = committer.activity();
        committer.end().await?;
        let reply = self.successor.abort_with_retries(&ready.claim).await?;
        if reply
            .is("success, or the error conflict", |answer| {
                answer.is_ok() || is_conflict(answer)
            })?
            .is_ok()
        {
            self.trial
                .shows_exactly(
                    "after the abort succeeded, so that a host would write the records again",
                )
                .await?;
        } else {
            self.trial.commit(&mut self.successor, &ready).await?;
        }
        Ok(activity)
    }

    /// Sends a part with a fault, and repeats it from another instance. The part is repeated even
    /// after a success, because a host can crash before it has recorded that success.
    async fn send(&mut self, records: u32, fault: Option<Fault>) -> Checked<Activity> {
        let mut sender = self.trial.committer().await?;
        let part = self.trial.part(records)?;
        sender.plan(fault);
        let reply = sender.send(&part).await;
        let activity = sender.activity();
        sender.end().await?;
        let expected = "success or an error, but not bad-data: the host may then set these valid \
                        records aside";
        let stored_nothing = reply
            .answer
            .as_ref()
            .is_err_and(|error| error.known_cause() == Some(Cause::StoredNothing));
        if reply
            .in_time_and(expected, |answer| *answer != Err(ErrorClass::BadData))?
            .is_ok()
        {
            self.trial.shows_exactly("after send succeeded").await?;
        } else if stored_nothing {
            clock::sleep(LATE_REQUEST).await;
            self.trial
                .shows_exactly("after send said that it has stored nothing")
                .await?;
        }
        self.successor.deliver(&part).await?;
        self.trial
            .shows_exactly("after another instance repeated the part")
            .await?;
        Ok(activity)
    }

    async fn discard(&mut self, claim: Claim) -> Checked {
        self.successor
            .must_abort(&claim, "it belongs to no completed checkpoint")
            .await?;
        self.aborted.push(claim);
        Ok(())
    }
}

/// Describes a fault for the report. `place` follows the number of the write or the response.
pub(crate) fn describe_fault(fault: &Fault, place: &str) -> String {
    match fault {
        Fault::EndAfterWrite(write) => format!("an instance ended after write {write}{place}"),
        Fault::DropAnswer(answer) => format!("the suite dropped response {answer}{place}"),
        Fault::FailWrite(write, WriteFailure::Lost) => {
            format!("write {write}{place} did not reach the target")
        }
        Fault::FailWrite(write, WriteFailure::Cut) => {
            format!("the connection broke during write {write}{place}")
        }
        Fault::FailWrite(write, WriteFailure::Response(response)) => {
            let what = match response.status {
                Some(status) if response.body.is_empty() => format!("the HTTP status {status}"),
                _ => "a `response` from `failures`".to_owned(),
            };
            format!("the suite responded to write {write}{place} with {what}")
        }
    }
}

impl FaultScenario {
    fn words(self) -> &'static str {
        match self {
            Self::Writing => "begin, invoke and precommit",
            Self::Abort => "abort",
            Self::Commit | Self::WithdrawnCommit => "commit",
            Self::LargeCommit(_) => "the commit of a large transaction",
            Self::Send => "send",
            Self::LargeSend(_) => "the send of a large part",
        }
    }
}

/// How far an interrupted transaction got.
#[derive(Default)]
struct InterruptedWrite {
    /// The number of rejected records in each batch that the plugin answered.
    rejected: Vec<usize>,
    /// The prepared transaction, or `None` if a host would abort it.
    ready: Option<PreparedTransaction>,
}

async fn try_to_prepare(
    writer: &mut TestInstance,
    claim: &Claim,
    batches: &[Batch],
) -> Checked<InterruptedWrite> {
    let mut written = InterruptedWrite::default();
    let mut taken = 0;
    if writer.begin(claim).await.in_time()?.is_err() {
        return Ok(written);
    }
    for batch in batches {
        let Ok(rejections) = writer.invoke(claim, batch).await.in_time()? else {
            return Ok(written);
        };
        taken += u64::from(batch.count) - rejections.len() as u64;
        written.rejected.push(rejections.len());
    }
    let prepared = writer.precommit(claim).await.in_time()?.ok();
    let prepared = prepared.filter(|prepared| prepared.records.is_none_or(|held| held == taken));
    written.ready = prepared.map(|prepared| PreparedTransaction::new(claim, prepared.handle));
    Ok(written)
}
