//! Commits one decided transaction. The decision is final, so every error is retried without limit.
//! The one way out is a rewrite, which withdraws the transaction and aborts it. A bounded run may
//! also end, and leave the commit to the next run.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use weir_protocol::decide::AbortAnswer;
use weir_protocol::invariants::Event;
use weir_protocol::notes::Note;
use weir_protocol::pieces::Withdrawal;
use weir_protocol::question::Question;
use weir_protocol::rewrite::{RewriteCandidate, RewriteNotes};
use weir_protocol::{
    Code, CommitPermit, Confirmation, PreparedHandle, Retry, SinkManifest, Transaction, Verdict,
};
use weir_records::{Bounds, Cause, PluginError, codes as plugin_codes};

use crate::base::clock::{self, Age};

use crate::base::stop::Stop;
use crate::base::{ask, codes, questions};
use crate::effects::commit::{AttemptResult, CommitOutcome, CommitRetry, commit_backoff};
use crate::effects::context::GenerationContext;
use crate::recovery::waiting::{self, CommitQuestion};
use crate::recovery::{refused_rows, transaction_reader};

/// How long a target may respond to a part with errors before an operator is asked.
const ASK_AFTER: Duration = Duration::from_secs(5);

pub(crate) struct Settling {
    pub(crate) context: Arc<GenerationContext>,
    pub(crate) handle: PreparedHandle,
    pub(crate) noted: RewriteNotes,
    /// Whether an operator has resolved the transaction as lost.
    pub(crate) found_lost: bool,
    pub(crate) age: Age,
    /// The time after which no request of an earlier generation can reach the target. It is `None`
    /// if this generation has no source, and so cannot rewrite.
    pub(crate) quiet_at: Option<Instant>,
}

pub(crate) enum Settled {
    Answered(CommitOutcome),
    /// The transaction was withdrawn and aborted, and needs a replacement.
    Aborted(Transaction),
}

/// What to do after a failed commit.
enum CommitPlan {
    Retry,
    Rewrite(Bounds),
    /// A rewrite is wanted but not safe, for this reason. The commit is retried.
    Refused(String),
}

impl Settling {
    pub(crate) async fn run(mut self, permit: CommitPermit) -> Result<Settled, Stop> {
        let context = self.context.clone();
        let mut retry = CommitRetry::new(&context.committers, permit, self.found_lost)?;
        if !self.noted.is_withdrawn {
            let mut question = None;
            let committed = self.commit(&mut retry, &mut question).await;
            let outcome = committed.map_err(|stop| match self.waiting_part() {
                Some((key, _)) if stop.code == plugin_codes::PART_UNKNOWN => {
                    stop.asking(questions::about_part(&key))
                }
                _ => stop,
            })?;
            if let Some(question) = &mut question
                && let Err(error) = question.close(Vec::new()).await
            {
                tracing::debug!(%error, "cannot remove an outdated question");
            }
            if let Some(outcome) = outcome {
                return Ok(Settled::Answered(outcome));
            }
        }
        let settled = Box::pin(self.withdraw(&mut retry)).await;
        context
            .committers
            .commit_errors
            .answered(&self.handle.transaction);
        settled
    }

    /// Retries the commit until it has an outcome. Returns `None` if the transaction must be
    /// withdrawn instead. By then, no commit request is in flight any more.
    async fn commit(
        &mut self,
        retry: &mut CommitRetry<'_, CommitPermit>,
        asked: &mut Option<Box<CommitQuestion>>,
    ) -> Result<Option<CommitOutcome>, Stop> {
        let mut plan = CommitPlan::Retry;
        loop {
            let tried = retry.next().await?;
            if matches!(tried, AttemptResult::Failed(_))
                && Box::pin(refused_rows::settle(&self.context, &self.handle)).await?
            {
                retry.skip_pause();
                continue;
            }
            match (tried, std::mem::replace(&mut plan, CommitPlan::Retry)) {
                (AttemptResult::Ended(outcome), _) => return Ok(Some(outcome)),
                (AttemptResult::Unknown, _) => {
                    self.noted.was_unknown = true;
                    self.exchange_notes().await;
                }
                // The commit stays pending, for a run with a corrected configuration.
                (AttemptResult::Failed(error), _)
                    if error.needs_option() && self.context.has_bounded_source =>
                {
                    return Err(Stop::from_plugin(&self.handle.transaction.sink, error));
                }
                (AttemptResult::Failed(_), CommitPlan::Rewrite(bounds)) => {
                    let own = clock::now() + Duration::from_millis(self.sink()?.settle_ms.into());
                    tokio::time::sleep_until(own.max(self.quiet_at.unwrap_or(own))).await;
                    if self.candidate().check(&self.sink()?).is_ok() {
                        self.noted.max_records = bounds.records;
                        return Ok(None);
                    }
                }
                (AttemptResult::Failed(error), CommitPlan::Retry | CommitPlan::Refused(_)) => {
                    plan = Box::pin(self.plan(&error)).await?;
                    let question = self.question(&error, &plan)?;
                    let ends_run =
                        error.code() == codes::PART_REFUSED && self.context.has_bounded_source;
                    let (code, message) = self.explain(&error, &plan);
                    if !ends_run {
                        self.report(code, &message, question.as_ref());
                    }
                    if let Some(question) = question {
                        let asked = asked.get_or_insert_with(|| {
                            CommitQuestion::new(self.context.clone(), self.handle.clone()).into()
                        });
                        let pause = (!ends_run).then_some(retry.skip_pause());
                        Box::pin(asked.wait(
                            &question,
                            (code, &message),
                            pause.unwrap_or_default(),
                        ))
                        .await?;
                        if ends_run {
                            let sink = &self.handle.transaction.sink;
                            return Err(Stop::from_plugin(sink, error).asking(question));
                        }
                    } else if matches!(plan, CommitPlan::Rewrite(_)) {
                        retry.skip_pause();
                    }
                }
            }
        }
    }

    fn waiting_part(&self) -> Option<(String, u64)> {
        let Transaction { sink, label, .. } = &self.handle.transaction;
        self.context.sink(sink).ok()?.waiting_part(label)
    }

    /// The question for an operator after a failed commit. Most sinks cannot tell a slow commit
    /// from an outage, so every transaction gets one once it is older than the time limit of one
    /// call.
    fn question(&self, error: &PluginError, plan: &CommitPlan) -> Result<Option<Question>, Stop> {
        let sink = self.sink()?;
        let is_lasting = error.retry() == Retry::Never
            || error.known_cause() == Some(Cause::EpochTooLarge)
            || self.age.now() >= Duration::from_millis(sink.call_ms)
            || (self.handle.is_spooled()
                && error.target_code().is_some()
                && self.age.now() >= ASK_AFTER);
        Ok(match plan {
            CommitPlan::Rewrite(_) => None,
            CommitPlan::Retry if !is_lasting => None,
            CommitPlan::Retry if self.handle.is_spooled() => self
                .waiting_part()
                .map(|(key, _)| waiting::about_part(&key)),
            CommitPlan::Retry if self.candidate().check(&sink).is_ok() => {
                self.quiet_at.map(|_| waiting::about_rewrite(&self.handle))
            }
            CommitPlan::Retry | CommitPlan::Refused(_) => {
                Some(questions::about_transaction(&self.handle))
            }
        })
    }

    async fn plan(&mut self, error: &PluginError) -> Result<CommitPlan, Stop> {
        if self.handle.is_spooled() || self.quiet_at.is_none() {
            return Ok(CommitPlan::Retry);
        }
        self.exchange_notes().await;
        let Self {
            context,
            handle,
            noted,
            ..
        } = &*self;
        let Some(profile) = context.committers.profile(&handle.transaction.sink) else {
            return Ok(CommitPlan::Retry);
        };
        let is_commanded = noted.max_records.is_some();
        let requested = Bounds {
            records: noted.max_records,
            bytes: None,
        };
        let bounds = requested.and(bounds_after(
            error,
            profile.bounds,
            context
                .epoch_limit
                .records(context.settings.checkpoint.records),
        ));
        if !is_commanded && transaction_reader::fits(handle, bounds) {
            return Ok(CommitPlan::Retry);
        }
        if let Err(refusal) = self.candidate().check(&self.sink()?) {
            return Ok(CommitPlan::Refused(refusal.to_string()));
        }
        // The abort destroys the target's copy, so the source must still have the records.
        let pieces = match transaction_reader::measure(context, handle, bounds).await {
            Ok(sizes) => sizes.len() as u64,
            Err(stop) => return Ok(CommitPlan::Refused(stop.to_string())),
        };
        Ok(
            match (RewriteCandidate {
                pieces,
                ..self.candidate()
            })
            .check(&self.sink()?)
            {
                Err(refusal) => CommitPlan::Refused(refusal.to_string()),
                Ok(()) if is_commanded || pieces > 1 => CommitPlan::Rewrite(bounds),
                Ok(()) => CommitPlan::Retry,
            },
        )
    }

    /// Reads the operator's rewrite requests from the ledger, records an `unknown` answer for later
    /// hosts, and removes expired notes. If the ledger fails, the next retry repeats this.
    async fn exchange_notes(&mut self) {
        let GenerationContext {
            pipeline,
            ledger,
            effects,
            ..
        } = &*self.context;
        let Transaction { label, epoch, .. } = &self.handle.transaction;
        let Ok(mut notes) = ledger.notes(pipeline).await else {
            return;
        };
        let noted = RewriteNotes::of(&notes, label);
        self.noted.max_records = noted.max_records;
        let added = (self.noted.was_unknown && !noted.was_unknown).then(|| Note::Unknown {
            label: label.clone(),
            epoch: *epoch,
        });
        notes.retain(|note| note.is_about_rewrite() && note.is_expired(*epoch));
        if (added.is_some() || !notes.is_empty())
            && let Err(error) = ledger
                .write_notes(pipeline, effects.generation, added.as_slice(), &notes)
                .await
        {
            tracing::debug!(
                %label,
                %error,
                "cannot record the state of this transaction in the ledger yet"
            );
        }
    }

    /// Writes the withdrawal to the ledger, and then aborts the transaction.
    async fn withdraw(&self, retry: &mut CommitRetry<'_, CommitPermit>) -> Result<Settled, Stop> {
        let GenerationContext {
            pipeline,
            ledger,
            effects,
            committers,
            ..
        } = &*self.context;
        let transaction @ Transaction { sink, label, .. } = &self.handle.transaction;
        let max_records = self.noted.max_records.unwrap_or(self.handle.records());
        let write = || {
            let withdrawal = Withdrawal {
                transaction: transaction.clone(),
                max_records,
            };
            ledger.withdraw(pipeline, effects.generation, withdrawal)
        };
        let permit = ask::until_answered(
            &effects.lease,
            &format!("the ledger has recorded that {label} may be aborted"),
            write,
        )
        .await??
        .permit();
        effects.monitor.observe(&Event::Withdrawn(label))?;
        tracing::warn!(
            %pipeline,
            %sink,
            %label,
            "aborting a transaction whose commit keeps failing, to write its records again in \
             smaller transactions"
        );
        let mut backoff = commit_backoff();
        while self.candidate().check(&self.sink()?).is_ok() {
            match committers.abort_once(&permit).await? {
                AbortAnswer::FoundCommitted => {
                    return self.finish_commit(retry).await.map(Settled::Answered);
                }
                AbortAnswer::Gone if self.is_remembered()? => {
                    return Ok(Settled::Aborted(transaction.clone()));
                }
                AbortAnswer::Gone => break,
                AbortAnswer::Failed => {
                    committers.commit_errors.failed(
                        transaction,
                        plugin_codes::PLUGIN_UNAVAILABLE,
                        &format!("aborting transaction {label} fails; see the log"),
                        String::new(),
                    );
                    clock::sleep(backoff.pause()).await;
                }
            }
        }
        Ok(Settled::Answered(CommitOutcome::Unknown(
            transaction.clone(),
        )))
    }

    /// Whether the target still remembers the label, so that the answer to an abort can be trusted.
    /// A host can be paused between its check and the abort, so it checks again afterwards.
    fn is_remembered(&self) -> Result<bool, Stop> {
        Ok(self.found_lost
            || self
                .sink()?
                .labels_kept_s
                .is_none_or(|kept| self.age.now() < Duration::from_secs(kept)))
    }

    /// Repeats the commit of a transaction that an abort has found committed. A commit of several
    /// steps may have stopped after its first step.
    async fn finish_commit(
        &self,
        retry: &mut CommitRetry<'_, CommitPermit>,
    ) -> Result<CommitOutcome, Stop> {
        let Transaction {
            sink, epoch, label, ..
        } = self.handle.transaction.clone();
        tracing::info!(%sink, %label, "the transaction is committed after all, so it is not written again");
        retry.skip_pause();
        loop {
            match retry.next().await? {
                AttemptResult::Failed(error)
                    if error.known_cause() != Some(Cause::EpochTooLarge) =>
                {
                    self.report(error.code(), &error.to_string(), None)
                }
                AttemptResult::Ended(CommitOutcome::Lost(transaction)) => {
                    return Ok(CommitOutcome::Unknown(transaction));
                }
                AttemptResult::Ended(_) | AttemptResult::Unknown | AttemptResult::Failed(_) => {
                    return Ok(CommitOutcome::Visible(Confirmation {
                        epoch,
                        label,
                        verdict: Verdict::AlreadyCommitted,
                    }));
                }
            }
        }
    }

    fn report(&self, code: Code, message: &str, question: Option<&Question>) {
        let transaction @ Transaction { sink, label, .. } = &self.handle.transaction;
        let instructions = question.map(|it| it.instructions(&self.context.pipeline));
        let instructions = instructions.unwrap_or_default();
        let error = format!("{message}{instructions}");
        self.context
            .committers
            .commit_errors
            .failed(transaction, code, message, instructions);
        tracing::warn!(
            %sink,
            %label,
            %error,
            "commit failed; retrying, because the checkpoint of this transaction has completed"
        );
    }

    /// Returns the code and the message for a failed commit.
    fn explain(&self, error: &PluginError, plan: &CommitPlan) -> (Code, String) {
        let handle = &self.handle;
        let label = &handle.transaction.label;
        match plan {
            CommitPlan::Refused(why) => (
                codes::REWRITE_REFUSED,
                format!(
                    "{error}. Weir cannot rewrite {label}: {why} [{}]",
                    codes::REWRITE_REFUSED
                ),
            ),
            CommitPlan::Retry
                if error.known_cause() == Some(Cause::EpochTooLarge) && !handle.is_spooled() =>
            {
                let message = format!(
                    "{error}. The transaction has {} records; set `checkpoint.records` to a \
                     number that the target accepts",
                    handle.records()
                );
                (error.code(), message)
            }
            CommitPlan::Retry | CommitPlan::Rewrite(_) => (error.code(), error.to_string()),
        }
    }

    fn candidate(&self) -> RewriteCandidate {
        RewriteCandidate {
            age: self.age.now(),
            was_unknown: self.noted.was_unknown,
            found_lost: self.found_lost,
            pieces: 1,
        }
    }

    fn sink(&self) -> Result<SinkManifest, Stop> {
        let sink = &self.handle.transaction.sink;
        self.context
            .manifest()
            .sink(sink)
            .cloned()
            .ok_or_else(|| Stop::internal(format!("sink {sink} is unknown")))
    }
}

/// The bounds that a transaction must fit after this commit error, even if no operator asks for a
/// rewrite. A larger transaction is rewritten in pieces. An outage sets no bounds.
fn bounds_after(error: &PluginError, of_sink: Bounds, epoch_records: Option<u64>) -> Bounds {
    match (error.known_cause(), error.retry()) {
        (Some(Cause::EpochTooLarge), _) => of_sink.and(Bounds {
            records: epoch_records,
            bytes: None,
        }),
        (_, Retry::Never) => of_sink,
        (_, Retry::Later) => Bounds::default(),
    }
}
