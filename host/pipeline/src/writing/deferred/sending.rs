//! The commit of a spool: sends its parts after the mark, one at a time.
//! `verdict` decides about each, and this file carries that out.

use std::time::Duration;

use weir_protocol::notes::PartFact;
use weir_protocol::{Epoch, Label, Transaction, Verdict};
use weir_records::{Batch, Call, PluginError, SendCall, Sender, codes};

use super::SpoolCommitter;
use super::mark;
use super::parts::halves;
use super::spool::{Spool, SpoolError, SpoolHandle};
use super::verdict::{AfterError, LaterPieces, PieceAction, PieceNote, PieceState};
use crate::base::clock::Age;

use crate::effects::effect::{self, EffectError};
use crate::effects::spools::{mark_name, spool_name};

/// The state of a spool's commit that is in progress.
pub(super) struct SpoolCommit {
    spool: Spool,
    epoch: Epoch,
    checksum: u64,
    /// How many parts the target has accepted, or has refused for good.
    done: u64,
    /// The unsent pieces of the current part, as a stack: the last piece is sent first.
    pieces: Vec<Vec<Batch>>,
    /// Whether the current part is split, so that its pieces are halves.
    is_split: bool,
    stored: PieceState,
    /// The time since the earliest request that can have stored the next piece, or a later one.
    first_sent: Age,
}

impl SpoolCommitter {
    /// Sends the parts of a spool. Answers `lost` if the spool is missing or damaged. Some parts
    /// may be at the target then, but a host's repair repeats their keys.
    pub async fn commit(
        &self,
        sender: &mut Sender,
        transaction: &Transaction,
        handle: &[u8],
    ) -> Result<Verdict, PluginError> {
        let unknown = || {
            self.error(
                Call::Commit,
                codes::HANDLE_FORMAT,
                "the handle does not describe a spool".to_owned(),
            )
        };
        let answer = match self
            .send_all(
                sender,
                transaction,
                &SpoolHandle::read(handle).ok_or_else(unknown)?,
            )
            .await
        {
            Ok(sent) => sent.map(|()| Verdict::Committed),
            Err(SpoolError::Missing) => Ok(self.lost(transaction, "missing")),
            Err(SpoolError::Damaged) => Ok(self.lost(transaction, "damaged")),
            Err(SpoolError::Failed(error)) => Err(self.spool_error(Call::Commit, "read", &error)),
        };
        self.report(|progress| progress.sending_ended(transaction, answer.as_ref().err()));
        answer
    }

    /// The idempotency key and the number of records of the part at which a commit was interrupted.
    pub(super) fn waiting_part(&self, label: &Label) -> Option<(String, u64)> {
        let interrupted = self.interrupted.lock();
        let sending = interrupted.get(label)?;
        let part = sending.pieces.last()?;
        let key = self.setup.keys.of(sending.epoch.0, part);
        let records = part.iter().map(|run| u64::from(run.count)).sum();
        Some((self.current_key(&key), records))
    }

    /// Drops the state of an interrupted commit, because its transaction is aborted.
    pub(super) fn forget(&self, label: &Label) {
        self.interrupted.lock().remove(label);
    }

    async fn send_all(
        &self,
        sender: &mut Sender,
        transaction: &Transaction,
        handle: &SpoolHandle,
    ) -> Result<Result<(), PluginError>, SpoolError> {
        let label = &transaction.label;
        let interrupted = self.interrupted.lock().remove(label);
        let mut sending = match interrupted {
            Some(sending) => sending,
            None => match self.resume(transaction, handle).await? {
                Ok(sending) => sending,
                Err(error) => return Ok(Err(error)),
            },
        };
        let mut has_progress = false;
        while let Some(piece) = sending.next_piece().await? {
            if let Err(error) = self
                .settle_piece(sender, transaction, &mut sending, &piece)
                .await
            {
                sending.pieces.push(piece);
                self.interrupted.lock().insert(label.clone(), sending);
                return Ok(Err(if has_progress {
                    error.after_progress()
                } else {
                    error
                }));
            }
            has_progress = true;
            if !sending.pieces.is_empty() {
                continue;
            }
            sending.done += 1;
            sending.is_split = false;
            let written = effect::write_mark(
                self.setup.folder.as_ref(),
                &mark_name(label),
                mark::encode(sending.done, sending.checksum),
            )
            .await;
            if let (Err(error), Some(host)) = (written, &self.host) {
                host.spools.warn("write a progress marker in", &error);
            }
        }
        Ok(Ok(()))
    }

    /// Opens the spool, and skips the parts that its mark counts as accepted.
    async fn resume(
        &self,
        transaction: &Transaction,
        handle: &SpoolHandle,
    ) -> Result<Result<SpoolCommit, PluginError>, SpoolError> {
        let label = &transaction.label;
        let folder = self.setup.folder.as_ref();
        let checksum = handle.checksum();
        let mut spool = Spool::open(folder, label, handle).await?;
        let done = mark::read(folder, label, checksum).await;
        for _ in 0..done {
            spool.next_part().await?;
        }
        let earlier = match self.setup.notes.begin_sending(transaction).await {
            Ok(earlier) => earlier,
            Err(error) => return Ok(Err(self.note_error(error))),
        };
        let sent = match earlier {
            Some(_) => LaterPieces::MaybeSent,
            None => LaterPieces::Unsent,
        };
        Ok(Ok(SpoolCommit {
            spool,
            epoch: transaction.epoch,
            checksum,
            done,
            pieces: Vec::new(),
            is_split: false,
            stored: PieceState::untried(sent),
            first_sent: Age::of(Some(earlier.unwrap_or_default())),
        }))
    }

    /// Succeeds if the piece is at the target, has dead letters, or is replaced by its halves.
    async fn settle_piece(
        &self,
        sender: &mut Sender,
        transaction: &Transaction,
        sending: &mut SpoolCommit,
        piece: &[Batch],
    ) -> Result<(), PluginError> {
        let key = self.setup.keys.of(transaction.epoch.0, piece);
        self.deliver(sender, transaction, sending, &key, piece)
            .await?;
        if self.setup.notes.has(PartFact::Waits, &key)
            && !self.setup.notes.has(PartFact::WentOn, &key)
        {
            self.setup
                .notes
                .add(PartFact::WentOn, &key, transaction.epoch);
            sending.stored = sending.stored.having_waited();
        }
        self.sync_notes().await?;
        if self.setup.notes.has(PartFact::Split, &key) {
            let whole = || {
                self.error(
                    Call::Commit,
                    crate::base::codes::INTERNAL,
                    format!("part {key} cannot be split again"),
                )
            };
            sending.is_split = true;
            sending
                .pieces
                .extend(halves(piece).ok_or_else(whole)?.into_iter().rev());
        }
        sending.stored = PieceState::untried(sending.stored.later());
        Ok(())
    }

    /// Sends a piece, makes dead letters of it, or notes that it is split. The note of a split is
    /// not yet durable on return.
    async fn deliver(
        &self,
        sender: &mut Sender,
        transaction: &Transaction,
        SpoolCommit {
            spool,
            is_split,
            stored,
            first_sent,
            ..
        }: &mut SpoolCommit,
        key: &str,
        piece: &[Batch],
    ) -> Result<(), PluginError> {
        let sent_key = self.current_key(key);
        let notes = self.setup.notes.as_ref();
        if self
            .host
            .iter()
            .any(|host| host.notes.is_refused(&sent_key))
        {
            return Ok(());
        }
        let noted = PieceNote::of(|fact, key| notes.has(fact, key), key, &sent_key);
        let answer = match stored.begin(noted) {
            PieceAction::Halve | PieceAction::Skip => return Ok(()),
            PieceAction::SetAside => {
                let answer = self.error(
                    Call::Send,
                    codes::PLUGIN_BAD_DATA,
                    "it was rejected before; see the log".to_owned(),
                );
                return self
                    .refused(
                        transaction,
                        &sent_key,
                        (piece, &spool.input),
                        &answer,
                        false,
                    )
                    .await;
            }
            PieceAction::Recall(error) => Err(EffectError::Plugin(error)),
            PieceAction::Send => {
                // A half that nobody has sent may be split again, also after a restart.
                if *is_split {
                    let is_first = notes.is_first_request(&sent_key).await;
                    if is_first.map_err(|error| self.note_error(error))? {
                        *stored = PieceState::Nothing;
                    }
                }
                let sent_before = self
                    .time_since_first_send(&sent_key, stored, first_sent)
                    .await?;
                let call = SendCall {
                    key: &sent_key,
                    input: &spool.input,
                    part: piece,
                    sent_before,
                    has_first_rules: spool.has_first_rules,
                };
                effect::send(self.lease(), sender, call).await
            }
        };
        let error = match answer {
            Ok(()) => {
                *stored = stored.after_success();
                self.report(|progress| progress.part_sent(transaction));
                return Ok(());
            }
            Err(EffectError::Plugin(error)) if error.code() == codes::PART_UNKNOWN => {
                self.unknown(&sent_key, piece, &error)
            }
            Err(EffectError::Plugin(error)) => error,
            // The lease is lost. The code of that error ends the retries.
            Err(EffectError::Forbidden(stop)) => self.error(Call::Send, stop.code, stop.message),
        };
        let (state, step) = stored.after_error(&error, halves(piece).is_some());
        *stored = state;
        match step {
            AfterError::Retry => Err(error),
            AfterError::Split => {
                self.setup
                    .notes
                    .add(PartFact::Split, key, transaction.epoch);
                Ok(())
            }
            AfterError::Refuse {
                is_doubtful,
                may_note_wait,
            } => {
                let refused = self
                    .refused(
                        transaction,
                        &sent_key,
                        (piece, &spool.input),
                        &error,
                        is_doubtful,
                    )
                    .await;
                if refused.is_err() && may_note_wait {
                    self.setup
                        .notes
                        .add(PartFact::Waits, key, transaction.epoch);
                    self.sync_notes().await?;
                }
                refused
            }
        }
    }

    /// The key under which a piece is sent. It differs from `key` if an operator has replaced that.
    fn current_key(&self, key: &str) -> String {
        let mut current = key.to_owned();
        while self.setup.notes.has(PartFact::Rekeyed, &current) {
            current = self.setup.keys.of_text(&current);
        }
        current
    }

    /// The time since an earlier request may have stored the piece that is about to be sent.
    /// Returns `None`, and restarts `first_sent`, if the target has none of it. An operator's note
    /// that the target lacks the piece counts for only one request, so this removes it from the
    /// ledger.
    async fn time_since_first_send(
        &self,
        sent_key: &str,
        stored: &PieceState,
        first_sent: &mut Age,
    ) -> Result<Option<Duration>, PluginError> {
        let is_missing = self
            .setup
            .notes
            .take(PartFact::Missing, sent_key)
            .await
            .map_err(|error| self.note_error(error))?;
        if is_missing || matches!(stored, PieceState::Nothing) {
            *first_sent = Age::zero();
            return Ok(None);
        }
        Ok(Some(first_sent.now()))
    }

    fn unknown(&self, key: &str, piece: &[Batch], answer: &PluginError) -> PluginError {
        let advice = self.setup.notes.advice_for_unknown(key);
        let records: u32 = piece.iter().map(|run| run.count).sum();
        let first = piece
            .first()
            .map_or_default(|run| format!("record {} of split {}", run.first, run.split));
        let message = format!(
            "the target may already hold part {key}, and may have forgotten its idempotency key: \
             {}. The part is one request with {records} records, starting at {first}. Look for \
             them in the target, and {advice}",
            answer.message()
        );
        self.error(Call::Send, codes::PART_UNKNOWN, message)
    }

    /// Logs that a spool cannot be used, and returns the verdict `lost`. `state` completes the
    /// phrase "the spool is ...".
    fn lost(&self, Transaction { sink, label, .. }: &Transaction, state: &str) -> Verdict {
        let pipeline = &self.setup.pipeline;
        let folder = self.setup.folder.describe();
        let file = spool_name(label);
        // A Flink job cannot read the records again, so its connector reports an error instead.
        if self.host.is_some() {
            tracing::warn!(
                %pipeline,
                %sink,
                "the spool file {folder}/{file} is {state}; Weir reads its records from the \
                 source again, and sends them with the same idempotency keys"
            );
        }
        Verdict::Lost
    }
}

impl SpoolCommit {
    async fn next_piece(&mut self) -> Result<Option<Vec<Batch>>, SpoolError> {
        match self.pieces.pop() {
            Some(part) => Ok(Some(part)),
            None => self.spool.next_part().await,
        }
    }
}
