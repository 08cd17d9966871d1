//! A running case: its instances, its transactions, and the expected record count.

use std::sync::Arc;
use std::time::Duration;

use weir_engine::Unordered;
use weir_ledger::{Claim, Rights};
use weir_protocol::{Label, Lane, LedgerId, PipelineId, Verdict};
use weir_records::{Batch, Call, Framing, PluginError, Prepared, Profile, Rejection, Role};

use super::answer::{Checked, Halt, Kind, Said, Trouble};
use super::bench::Bench;
use super::samples::Room;
use crate::clock;
use crate::error::code;

/// Batches in an epoch, where a case does not ask for more.
pub(crate) const BATCHES: u32 = 3;
/// Records in such a batch.
pub(crate) const RECORDS: u32 = 5;
/// The maximum number of attempts for a call that answers `unavailable`.
const TRIES: u32 = 20;
/// The wait between two tries.
const PAUSE: Duration = Duration::from_millis(250);
/// The default pipeline name.
const PIPELINE: &str = "verify";

#[derive(Debug)]
pub(crate) struct Trial {
    pub(crate) bench: Arc<Bench>,
    pipeline: PipelineId,
    rights: Rights,
    /// The target's record count before the case, if there is a count command.
    before: Option<u64>,
    /// How many of this case's records must be visible.
    shown: u64,
    next_record: u64,
    opened: u32,
    claims: Vec<Claim>,
    notes: Vec<String>,
}

/// A prepared transaction.
#[derive(Clone, Debug)]
pub(crate) struct Ready {
    pub(crate) claim: Claim,
    pub(crate) handle: Vec<u8>,
    /// Records taken.
    pub(crate) records: u64,
    /// Whether the expected count includes these records.
    tallied: bool,
}

/// An instance, and its name in messages.
pub(crate) struct Subject {
    instance: Unordered,
    bench: Arc<Bench>,
    name: String,
    format: String,
}

impl Trial {
    /// Takes the target's initial record count.
    pub(crate) async fn new(bench: Arc<Bench>) -> Result<Self, Trouble> {
        let before = match &bench.counter {
            Some(counter) => Some(counter.count().await?),
            None => None,
        };
        let (pipeline, rights) = rights(&bench, PIPELINE)?;
        Ok(Self { bench, pipeline, rights, before, shown: 0, next_record: 0, opened: 0, claims: Vec::new(), notes: Vec::new() })
    }

    /// Continues under another pipeline name.
    pub(crate) fn rename(&mut self, pipeline: &str) -> Checked {
        (self.pipeline, self.rights) = rights(&self.bench, pipeline)?;
        Ok(())
    }

    /// Adds a remark, which the report shows if the case passes.
    pub(crate) fn note(&mut self, note: impl Into<String>) {
        self.notes.push(note.into());
    }

    pub(crate) fn notes(&self) -> &[String] {
        &self.notes
    }

    /// Skips the case if the sink has no transactions.
    pub(crate) fn needs_transactions(&self) -> Checked {
        match self.bench.plugin.description().guarantee {
            weir_records::Guarantee::ExactlyOnce => Ok(()),
            weir_records::Guarantee::Idempotent => {
                Halt::not_applicable("the plugin promises no transactions, only that a replay overwrites")
            }
            weir_records::Guarantee::AtLeastOnce => Halt::not_applicable("the plugin promises no transactions, only at-least-once"),
        }
    }

    pub(crate) async fn open(&mut self, role: Role, lane: Lane) -> Checked<Subject> {
        self.opened += 1;
        let name = format!("{} {}", role.as_str(), self.opened);
        let answer = self.bench.open(&self.pipeline, role, lane).await;
        let log = answer.as_ref().err().map(|error| error.log().to_vec()).unwrap_or_default();
        let said = Said { called: format!("open of {name}"), answer, log };
        let instance = said.ok("success: a probe was opened under the same config")?;
        let format = self.bench.plugin.description().written_format().to_owned();
        Ok(Subject { instance, bench: self.bench.clone(), name, format })
    }

    /// A writer of lane 0.
    pub(crate) async fn writer(&mut self) -> Checked<Subject> {
        self.open(Role::Writer, Lane(0)).await
    }

    pub(crate) async fn committer(&mut self) -> Checked<Subject> {
        self.open(Role::Committer, Lane(0)).await
    }

    /// The transaction of the next epoch in lane 0.
    pub(crate) fn claim(&mut self) -> Checked<Claim> {
        self.claims_of_all_lanes()?.into_iter().next().ok_or_else(|| bug("an epoch without lanes"))
    }

    /// The transactions of the next epoch, one per lane.
    pub(crate) fn claims_of_all_lanes(&mut self) -> Checked<Vec<Claim>> {
        let claims = self.rights.claim(&self.bench.id)?;
        self.claims.extend(claims.iter().cloned());
        Ok(claims)
    }

    /// Batches of the next records, framed as the format's source frames them.
    pub(crate) fn batches(&mut self, batches: u32, records: u32) -> Vec<Batch> {
        let framing = self.bench.samples.framing();
        (0..batches).map(|_| self.batch(records, framing)).collect()
    }

    /// A batch of the next records, or fewer if they do not fit.
    pub(crate) fn batch(&mut self, records: u32, framing: Framing) -> Batch {
        let room = Room::of(&self.bench.profile);
        let batch = self.bench.samples.batch(self.next_record, records, room, framing);
        self.next_record += u64::from(batch.count);
        batch
    }

    /// Reserves `records` record numbers, and returns the first.
    pub(crate) fn take_numbers(&mut self, records: u64) -> u64 {
        let first = self.next_record;
        self.next_record += records;
        first
    }

    /// A prepared transaction of the next epoch with a few records.
    pub(crate) async fn prepare(&mut self, writer: &mut Subject) -> Checked<Ready> {
        let batches = self.batches(BATCHES, RECORDS);
        self.prepare_these(writer, &batches).await
    }

    /// A prepared transaction of the next epoch with these records.
    pub(crate) async fn prepare_these(&mut self, writer: &mut Subject, batches: &[Batch]) -> Checked<Ready> {
        let claim = self.claim()?;
        let taken = writer.write(&claim, batches).await?;
        writer.prepared(&claim, taken).await
    }

    /// Commits a prepared transaction. Retries on `unavailable`, as a host does.
    pub(crate) async fn commit(&mut self, committer: &mut Subject, ready: &mut Ready) -> Checked<Verdict> {
        let expected = "committed or already-committed: it is prepared and decided";
        self.verdict(committer, ready, expected, |verdict| matches!(verdict, Verdict::Committed | Verdict::AlreadyCommitted)).await
    }

    /// Like `commit`, but requires a verdict that satisfies `holds`.
    pub(crate) async fn verdict(
        &mut self,
        committer: &mut Subject,
        ready: &mut Ready,
        expected: &str,
        holds: impl Fn(Verdict) -> bool,
    ) -> Checked<Verdict> {
        let said = committer.commit_at_last(&ready.claim, &ready.handle).await?;
        let answer = said.is(expected, |answer| matches!(answer, Ok(verdict) if holds(*verdict)))?;
        match answer {
            Ok(verdict) => {
                if matches!(verdict, Verdict::Committed | Verdict::AlreadyCommitted) {
                    self.tally(ready);
                }
                Ok(verdict)
            }
            Err(_) => Err(bug("an error was taken for a verdict")),
        }
    }

    /// From now on the target has to show these records.
    pub(crate) fn tally(&mut self, ready: &mut Ready) {
        if !std::mem::replace(&mut ready.tallied, true) {
            self.shown += ready.records;
        }
    }

    /// Aborts an undecided transaction. Retries on `unavailable`, as a host does.
    pub(crate) async fn abort(&mut self, subject: &mut Subject, claim: &Claim, what: &str) -> Checked {
        subject.undo(claim).await?.ok(&format!("success: {what}"))
    }

    /// An ordinary epoch, from its first call to its commit.
    pub(crate) async fn prepare_and_commit(&mut self, writer: &mut Subject, committer: &mut Subject) -> Checked {
        let mut ready = self.prepare(writer).await?;
        self.commit(committer, &mut ready).await.map(drop)
    }

    /// Checks that new instances can still write and commit an epoch.
    pub(crate) async fn prepare_and_commit_in_new_instances(&mut self) -> Checked {
        let mut writer = self.writer().await?;
        let mut committer = self.committer().await?;
        self.prepare_and_commit(&mut writer, &mut committer).await?;
        writer.end().await?;
        committer.end().await
    }

    /// Aborts a transaction in a new instance.
    pub(crate) async fn discard(&mut self, claim: &Claim) -> Checked {
        let mut committer = self.committer().await?;
        self.abort(&mut committer, claim, "no decision names it").await?;
        committer.end().await
    }

    /// Waits until late requests of dead instances can no longer take effect.
    pub(crate) async fn wait_for_requests(&self) {
        clock::sleep(Duration::from_millis(u64::from(self.bench.profile.settle_ms))).await;
    }

    /// Whether there is a count command.
    pub(crate) fn counts(&self) -> bool {
        self.bench.counter.is_some()
    }

    /// Checks that the target's count grew by exactly the committed records. Always passes without
    /// a count command.
    pub(crate) async fn shows_exactly(&self, when: &str) -> Checked {
        let (Some(counter), Some(before)) = (&self.bench.counter, self.before) else { return Ok(()) };
        let expected = before + self.shown;
        let found = counter.count_until(expected).await?;
        if found == expected {
            return Ok(());
        }
        Err(Halt::found(
            format!("the number of records that the target shows {when}"),
            format!("{expected}: {before} from before, and {} that were committed since", self.shown),
            found.to_string(),
        ))
    }

    /// Tries to abort the transactions of a failed case.
    pub(crate) async fn clean_up(&mut self) {
        let Ok(mut committer) = self.committer().await else { return };
        for claim in std::mem::take(&mut self.claims) {
            if !committer.usable() {
                return;
            }
            let answer = committer.abort(&claim).await;
            tracing::debug!(label = %claim.transaction().label, ?answer, "aborted after a failed case");
        }
        let _ = committer.end().await;
    }
}

fn rights(bench: &Bench, pipeline: &str) -> Result<(PipelineId, Rights), Trouble> {
    let pipeline: PipelineId = pipeline.parse().map_err(|error| Trouble { code: code::INTERNAL, message: format!("{error}") })?;
    let random = clock::random().map_err(|error| Trouble { code: code::INTERNAL, message: format!("no randomness: {error}") })?;
    let rights = Rights::new(LedgerId::from_random(random), pipeline.clone(), bench.manifest())?;
    Ok((pipeline, rights))
}

fn bug(what: &str) -> Halt {
    Halt::Trouble(Trouble { code: code::INTERNAL, message: format!("{what}; this is a bug in the suite, please report it") })
}

#[expect(clippy::disallowed_methods, reason = "the suite calls plugins out of order, under a ledger of its own, and without a pipeline")]
impl Subject {
    pub(crate) fn profile(&self) -> &Profile {
        self.instance.profile()
    }

    /// Whether it can be called.
    pub(crate) fn usable(&self) -> bool {
        self.instance.usable()
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.instance.memory_bytes()
    }

    pub(crate) async fn begin(&mut self, claim: &Claim) -> Said<()> {
        let called = self.called(Call::Begin, &claim.transaction().label);
        let answer = self.bench.timed(Call::Begin, &called, self.instance.begin(claim.transaction())).await;
        self.said(called, answer)
    }

    pub(crate) async fn invoke(&mut self, claim: &Claim, batch: &Batch) -> Said<Vec<Rejection>> {
        let about = format!("{} with {} records in {} bytes", claim.transaction().label, batch.count, batch.bytes.len());
        let called = format!("invoke of {about} in {}", self.name);
        let answer = self.bench.timed(Call::Invoke, &called, self.instance.invoke(claim.transaction(), batch)).await;
        self.said(called, answer)
    }

    pub(crate) async fn precommit(&mut self, claim: &Claim) -> Said<Prepared> {
        let called = self.called(Call::Precommit, &claim.transaction().label);
        let answer = self.bench.timed(Call::Precommit, &called, self.instance.precommit(claim.transaction())).await;
        self.said(called, answer)
    }

    /// `commit`, once.
    pub(crate) async fn commit(&mut self, claim: &Claim, handle: &[u8]) -> Checked<Said<Verdict>> {
        let permit = claim.to_commit(&self.format, handle)?;
        let called = self.called(Call::Commit, &claim.transaction().label);
        let answer = self.bench.timed(Call::Commit, &called, self.instance.commit(permit)).await;
        Ok(self.said(called, answer))
    }

    /// `abort`, once.
    pub(crate) async fn abort(&mut self, claim: &Claim) -> Checked<Said<()>> {
        let permit = claim.to_abort()?;
        let called = self.called(Call::Abort, &claim.transaction().label);
        let answer = self.bench.timed(Call::Abort, &called, self.instance.abort(&permit)).await;
        Ok(self.said(called, answer))
    }

    /// Calls `commit`, and retries on `unavailable`.
    pub(crate) async fn commit_at_last(&mut self, claim: &Claim, handle: &[u8]) -> Checked<Said<Verdict>> {
        let mut said = self.commit(claim, handle).await?;
        for _ in 1..TRIES {
            if !said.is_unavailable() {
                break;
            }
            clock::sleep(PAUSE).await;
            said = self.commit(claim, handle).await?;
        }
        Ok(said)
    }

    /// Calls `abort`, and retries on `unavailable`.
    pub(crate) async fn undo(&mut self, claim: &Claim) -> Checked<Said<()>> {
        let mut said = self.abort(claim).await?;
        for _ in 1..TRIES {
            if !said.is_unavailable() {
                break;
            }
            clock::sleep(PAUSE).await;
            said = self.abort(claim).await?;
        }
        Ok(said)
    }

    /// Calls `begin`, then `invoke` for each batch. Returns the number of accepted records.
    pub(crate) async fn write(&mut self, claim: &Claim, batches: &[Batch]) -> Checked<u64> {
        self.begin(claim).await.ok("success: no transaction is open, and the label is new")?;
        let mut taken = 0;
        for batch in batches {
            taken += self.take(claim, batch).await?;
        }
        Ok(taken)
    }

    /// Calls `invoke`. Returns the number of accepted records.
    pub(crate) async fn take(&mut self, claim: &Claim, batch: &Batch) -> Checked<u64> {
        let rejected = self.invoke(claim, batch).await.ok("success, and the records that the target can never take")?;
        Ok(u64::from(batch.count).saturating_sub(rejected.len() as u64))
    }

    /// Calls `precommit`, and checks its count against `records`.
    pub(crate) async fn prepared(&mut self, claim: &Claim, records: u64) -> Checked<Ready> {
        let said = self.precommit(claim).await;
        let expected = format!("a handle, and {records} records if it reports a count: that is the number sent and not rejected");
        let counted = |prepared: &Prepared| prepared.records.is_none_or(|said| said == records);
        let holds = matches!(&said.answer, Ok(prepared) if counted(prepared));
        let handle = said.answer.as_ref().map(|prepared| prepared.handle.clone()).unwrap_or_default();
        said.must(&expected, |_| holds)?;
        Ok(Ready { claim: claim.clone(), handle, records, tallied: false })
    }

    /// Cancels a call after a delay, as if the host had died during it.
    pub(crate) async fn cut_off(mut self, after: Duration, call: CutOff<'_>) -> Checked {
        let Self { instance, format, .. } = &mut self;
        match call {
            CutOff::Begin(claim) => drop(tokio::time::timeout(after, instance.begin(claim.transaction())).await),
            CutOff::Invoke(claim, batch) => drop(tokio::time::timeout(after, instance.invoke(claim.transaction(), batch)).await),
            CutOff::Precommit(claim) => drop(tokio::time::timeout(after, instance.precommit(claim.transaction())).await),
            CutOff::Commit(ready) => {
                let permit = ready.claim.to_commit(format, &ready.handle)?;
                drop(tokio::time::timeout(after, instance.commit(permit)).await);
            }
            CutOff::Abort(claim) => {
                let permit = claim.to_abort()?;
                drop(tokio::time::timeout(after, instance.abort(&permit)).await);
            }
        }
        self.end().await
    }

    /// Ends the instance without another call, as a crash would.
    pub(crate) async fn end(self) -> Checked {
        let called = format!("the end of {}", self.name);
        let answer = self.instance.close().await;
        let log = answer.as_ref().err().map(|error: &PluginError| error.log().to_vec()).unwrap_or_default();
        Said { called, answer, log }.ok("its pending local operations end")
    }

    fn called(&self, call: Call, label: &Label) -> String {
        format!("{call} of {label} in {}", self.name)
    }

    fn said<T>(&self, called: String, answer: Result<T, PluginError>) -> Said<T> {
        Said { called, answer, log: self.instance.log() }
    }
}

/// A call to be cut off.
#[derive(Clone, Copy, Debug)]
pub(crate) enum CutOff<'c> {
    Begin(&'c Claim),
    Invoke(&'c Claim, &'c Batch),
    Precommit(&'c Claim),
    Commit(&'c Ready),
    Abort(&'c Claim),
}

/// Whether an answer is the contract's error `conflict`.
pub(crate) fn is_conflict<T>(answer: &Result<T, Kind>) -> bool {
    matches!(answer, Err(Kind::Conflict))
}
