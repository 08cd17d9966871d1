//! Calls a plugin instance under test. Each call is timed and described for the report, and its
//! records go into the journal.

use std::sync::Arc;
use std::time::Duration;

use weir_engine::{Activity, Fault, Unordered};
use weir_ledger::Claim;
use weir_pipeline::clock;
use weir_protocol::Verdict;
use weir_records::schema::Schema;
use weir_records::{Batch, Call, Cause, PluginError, Prepared, Profile, Rejection, SendCall, Size};

use crate::answer::{CaseExit, Checked, PluginReply};
use crate::bench::TestBench;
use crate::journal::Journal;
use crate::trial::{PreparedTransaction, TestPart};

/// The maximum number of attempts for a call that answers `unavailable`.
const MAX_ATTEMPTS: u32 = 20;
/// The pause before a call that answered `unavailable` is retried.
const PAUSE: Duration = Duration::from_millis(250);

/// Counts the attempts of one call.
#[derive(Default)]
struct Retries(u32);

impl Retries {
    /// Returns whether another attempt follows, after the pause before it.
    async fn wait(&mut self, is_unavailable: bool) -> bool {
        self.0 += 1;
        let tries_again = is_unavailable && self.0 < MAX_ATTEMPTS;
        if tries_again {
            clock::sleep(PAUSE).await;
        }
        tries_again
    }
}

/// An open plugin instance that a case calls.
pub(crate) struct TestInstance {
    instance: Unordered,
    bench: Arc<TestBench>,
    journal: Journal,
    /// The instance's name in the report, such as `writer 2`.
    name: String,
    /// The format of the handles that the plugin writes.
    format: String,
    /// The size of the batches that `take` has written to the open transaction.
    given: Size,
}

#[expect(
    clippy::disallowed_methods,
    reason = "the suite calls plugins out of order, under a ledger of its own, and without a \
              pipeline"
)]
impl TestInstance {
    pub(crate) fn new(
        instance: Unordered,
        bench: Arc<TestBench>,
        journal: Journal,
        name: String,
    ) -> Self {
        let format = bench.plugin.description().written_format().to_owned();
        Self {
            instance,
            bench,
            journal,
            name,
            format,
            given: Size::default(),
        }
    }

    /// Resets the counts of writes and answers, and schedules `fault` for the following calls.
    pub(crate) fn plan(&mut self, fault: Option<Fault>) {
        self.instance.plan(fault);
    }

    /// The instance's writes and received answers since the last call of `plan`.
    pub(crate) fn activity(&self) -> Activity {
        self.instance.activity()
    }

    pub(crate) fn profile(&self) -> &Profile {
        self.instance.profile()
    }

    /// Whether the instance can still be called.
    pub(crate) fn usable(&self) -> bool {
        self.instance.usable()
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.instance.memory_bytes()
    }

    pub(crate) fn announce_repairs(&mut self) {
        self.instance.announce_repairs();
    }

    /// Announces further schemas to the plugin in its next call.
    pub(crate) fn announce(&mut self, schemas: Vec<Arc<Schema>>) {
        self.instance.announce(schemas);
    }

    pub(crate) async fn begin(&mut self, claim: &Claim) -> PluginReply<()> {
        self.announce(Vec::from_iter(self.bench.samples.schema().cloned()));
        self.given = Size::default();
        let called = self.called(Call::Begin, claim);
        let answer = self
            .bench
            .timed(
                Call::Begin,
                &called,
                self.instance.begin(claim.transaction()),
            )
            .await;
        self.reply(called, answer)
    }

    pub(crate) async fn invoke(
        &mut self,
        claim: &Claim,
        batch: &Batch,
    ) -> PluginReply<Vec<Rejection>> {
        let transaction = claim.transaction();
        let called = format!(
            "invoke of {} with {} records in {} bytes in {}",
            transaction.label,
            batch.count,
            batch.bytes.len(),
            self.name
        );
        let call = self.instance.invoke(transaction, batch);
        let answer = self.bench.timed(Call::Invoke, &called, call).await;
        self.journal.offer(&transaction.label, batch, &answer);
        self.reply(called, answer)
    }

    pub(crate) async fn precommit(&mut self, claim: &Claim) -> PluginReply<Prepared> {
        let called = self.called(Call::Precommit, claim);
        let answer = self
            .bench
            .timed(
                Call::Precommit,
                &called,
                self.instance.precommit(claim.transaction()),
            )
            .await;
        self.reply(called, answer)
    }

    /// Calls `commit` once, without a retry.
    pub(crate) async fn commit(
        &mut self,
        claim: &Claim,
        handle: &[u8],
    ) -> Checked<PluginReply<Verdict>> {
        let permit = claim.to_commit(&self.format, handle)?;
        let called = self.called(Call::Commit, claim);
        let answer = self
            .bench
            .timed(Call::Commit, &called, self.instance.commit(permit))
            .await;
        Ok(self.reply(called, answer))
    }

    /// Calls the joint commit, and retries on `unavailable`.
    pub(crate) async fn commit_all(
        &mut self,
        all: &[PreparedTransaction],
    ) -> Checked<PluginReply<Vec<Verdict>>> {
        let permits = all
            .iter()
            .map(|ready| ready.claim.to_commit(&self.format, &ready.handle))
            .collect::<Result<Vec<_>, _>>()?;
        let labels: Vec<&str> = all
            .iter()
            .map(|ready| ready.claim.transaction().label.as_str())
            .collect();
        let called = format!("commit-all of {} in {}", labels.join(" and "), self.name);
        let mut retries = Retries::default();
        loop {
            let answer = self
                .bench
                .timed(Call::Commit, &called, self.instance.commit_all(&permits))
                .await;
            let reply = self.reply(called.clone(), answer);
            if !retries.wait(reply.is_unavailable()).await {
                return Ok(reply);
            }
        }
    }

    /// Calls `abort` once, without a retry.
    pub(crate) async fn abort(&mut self, claim: &Claim) -> Checked<PluginReply<()>> {
        let permit = claim.to_abort()?;
        let called = self.called(Call::Abort, claim);
        let answer = self
            .bench
            .timed(Call::Abort, &called, self.instance.abort(&permit))
            .await;
        Ok(self.reply(called, answer))
    }

    /// Calls `commit`, and retries on `unavailable`.
    pub(crate) async fn commit_with_retries(
        &mut self,
        ready: &PreparedTransaction,
    ) -> Checked<PluginReply<Verdict>> {
        let mut retries = Retries::default();
        loop {
            let reply = self.commit(&ready.claim, &ready.handle).await?;
            if !retries.wait(reply.is_unavailable()).await {
                return Ok(reply);
            }
        }
    }

    /// Calls `abort`, and retries on `unavailable`.
    pub(crate) async fn abort_with_retries(&mut self, claim: &Claim) -> Checked<PluginReply<()>> {
        let mut retries = Retries::default();
        loop {
            let reply = self.abort(claim).await?;
            if !retries.wait(reply.is_unavailable()).await {
                return Ok(reply);
            }
        }
    }

    /// Aborts an undecided transaction, retries on `unavailable`, and requires a success.
    pub(crate) async fn must_abort(&mut self, claim: &Claim, why: &str) -> Checked {
        self.abort_with_retries(claim)
            .await?
            .ok(&format!("success: {why}"))
    }

    /// Calls `send` once, without a retry. After a success, the target must show the part.
    pub(crate) async fn send(&mut self, part: &TestPart) -> PluginReply<()> {
        let key = part.key();
        let called = format!(
            "send of {key} with {} records in {} runs in {}",
            part.records(),
            part.runs.len(),
            self.name
        );
        let is_new = self.journal.offer_part(&key, &part.runs);
        let sent_before = part
            .sent_before
            .or((!is_new).then(|| clock::now() - part.made));
        let call = SendCall {
            key: &key,
            input: &self.bench.samples.input,
            part: &part.runs,
            sent_before,
            has_first_rules: false,
        };
        let answer = self
            .bench
            .timed(Call::Send, &called, self.instance.send(call))
            .await;
        match answer.as_ref().map_err(PluginError::known_cause) {
            Ok(()) => self.journal.commit(&key),
            Err(Some(Cause::StoredNothing | Cause::Unknown)) if is_new => {
                self.journal.take_back(&key)
            }
            Err(_) => {}
        }
        self.reply(called, answer)
    }

    /// Calls `send`, and retries on `unavailable`.
    pub(crate) async fn send_with_retries(&mut self, part: &TestPart) -> PluginReply<()> {
        let mut retries = Retries::default();
        loop {
            let reply = self.send(part).await;
            if !retries.wait(reply.is_unavailable()).await {
                return reply;
            }
        }
    }

    /// Calls `send`, retries on `unavailable`, and requires a success.
    pub(crate) async fn deliver(&mut self, part: &TestPart) -> Checked {
        self.send_with_retries(part)
            .await
            .ok("success: the records are valid, and a repeated idempotency key is not an error")
    }

    /// Calls `begin`, then `invoke` for each batch. Returns the number of accepted records.
    pub(crate) async fn write(&mut self, claim: &Claim, batches: &[Batch]) -> Checked<u64> {
        self.begin(claim)
            .await
            .ok("success: no transaction is open, and the label is new")?;
        let mut taken = 0;
        for batch in batches {
            taken += self.take(claim, batch).await?;
        }
        Ok(taken)
    }

    /// Calls `invoke` with as many records as the profile's bounds allow. Returns the number of
    /// accepted ones.
    pub(crate) async fn take(&mut self, claim: &Claim, batch: &Batch) -> Checked<u64> {
        let sizes = (1..)
            .zip(batch.ends.as_deref().unwrap_or_default())
            .map(|(records, end)| Size {
                records,
                bytes: (*end).into(),
            });
        let fitting = sizes
            .take_while(|size| self.profile().bounds.allow(self.given + *size))
            .count();
        let Some(batch) = &batch.part(0..fitting as u32) else {
            return Ok(0);
        };
        self.given = self.given + batch.size();
        let rejected = self
            .invoke(claim, batch)
            .await
            .ok("success, with a rejection for each record that the target can never accept")?;
        if let Some(first) = rejected.first() {
            self.bench.note_rejection(&first.reason);
        }
        Ok(u64::from(batch.count).saturating_sub(rejected.len() as u64))
    }

    /// Calls `precommit`. If the plugin reports a record count, that count must equal `records`.
    pub(crate) async fn prepared(
        &mut self,
        claim: &Claim,
        records: u64,
    ) -> Checked<PreparedTransaction> {
        let reply = self.precommit(claim).await;
        let expected = format!(
            "a handle, and {records} records if it reports a count: that is the number sent and \
             not rejected"
        );
        let counted = |prepared: &Prepared| prepared.records.is_none_or(|count| count == records);
        let answer = reply.is(&expected, |answer| answer.as_ref().is_ok_and(counted))?;
        Ok(PreparedTransaction::new(
            claim,
            answer.map_or_default(|prepared| prepared.handle),
        ))
    }

    /// Writes these batches as the transaction of `claim`, and prepares it.
    pub(crate) async fn prepare(
        &mut self,
        claim: &Claim,
        batches: &[Batch],
    ) -> Checked<PreparedTransaction> {
        let taken = self.write(claim, batches).await?;
        self.prepared(claim, taken).await
    }

    /// Ends the instance without another call, as a crash would.
    pub(crate) async fn end(self) -> Checked {
        let called = format!("the end of {}", self.name);
        let closed = self.instance.close().await;
        closed.map_err(|error| CaseExit::failed(called, "its pending local operations end", &error))
    }

    fn called(&self, call: Call, claim: &Claim) -> String {
        let label = &claim.transaction().label;
        format!("{call} of {label} in {}", self.name)
    }

    fn reply<T>(&self, called: String, answer: Result<T, PluginError>) -> PluginReply<T> {
        PluginReply {
            called,
            answer,
            log: self.instance.log(),
        }
    }
}
