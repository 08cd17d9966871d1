//! The commit of a spool: sends its parts after the mark, one at a time.

use std::collections::BTreeMap;
use std::sync::{MutexGuard, PoisonError};

use weir_protocol::{Label, Transaction, Verdict};
use weir_records::{Batch, Call, Input, PluginError, Sender, codes};

use super::adapter::Adapted;
use super::mark;
use super::spool::{self, Handle, Spool, Unreadable};
use crate::effect::{self, EffectError};

/// A commit that is under way.
pub(super) struct Sending {
    spool: Spool,
    checksum: u64,
    /// How many parts the target has accepted, or Weir has set aside.
    done: u64,
    /// The part that comes next, if it is cut already.
    next: Option<Vec<Batch>>,
}

impl Adapted {
    /// Answers `lost` if the spool is missing or damaged. Some parts may be at the target then, but
    /// the repair repeats their keys.
    pub(super) async fn commit(&self, sender: &mut Sender, transaction: &Transaction, handle: &[u8]) -> Result<Verdict, PluginError> {
        let unknown = || self.error(Call::Commit, codes::HANDLE_FORMAT, "the handle does not describe a spool".to_owned());
        let answer = match self.send_all(sender, transaction, &Handle::read(handle).ok_or_else(unknown)?).await {
            Ok(sent) => sent.map(|()| Verdict::Committed),
            Err(Unreadable::Missing) => Ok(self.lost(transaction, "missing")),
            Err(Unreadable::Damaged) => Ok(self.lost(transaction, "damaged")),
            Err(Unreadable::Failed(error)) => Err(self.spool_error(Call::Commit, "read", &error)),
        };
        self.progress.update(|progress| progress.sending_ended(transaction, answer.as_ref().err()));
        answer
    }

    pub(super) async fn abort(&self, transaction: &Transaction) {
        self.interrupted().remove(&transaction.label);
        self.spools.remove(&transaction.label).await;
    }

    async fn send_all(
        &self,
        sender: &mut Sender,
        transaction: &Transaction,
        handle: &Handle,
    ) -> Result<Result<(), PluginError>, Unreadable> {
        let label = &transaction.label;
        let interrupted = self.interrupted().remove(label);
        let mut sending = match interrupted {
            Some(sending) => sending,
            None => self.resume(label, handle).await?,
        };
        let done_before = sending.done;
        while let Some(part) = sending.next_part().await? {
            if let Err(error) = self.send(sender, transaction, &sending.spool.input, &part).await {
                let error = if sending.done > done_before { error.after_progress() } else { error };
                self.interrupted().insert(label.clone(), Sending { next: Some(part), ..sending });
                return Ok(Err(error));
            }
            sending.done += 1;
            let written =
                effect::write_mark(self.spools.folder.as_ref(), &mark::name(label), mark::encode(sending.done, sending.checksum)).await;
            written.unwrap_or_else(|error| self.spools.warn("write a mark in", &error));
        }
        Ok(Ok(()))
    }

    /// Opens the spool, and passes over the parts before the mark.
    async fn resume(&self, label: &Label, handle: &Handle) -> Result<Sending, Unreadable> {
        let (folder, checksum) = (self.spools.folder.as_ref(), handle.checksum());
        let mut spool = Spool::open(folder, label, handle).await?;
        let done = mark::read(folder, label, checksum).await;
        for _ in 0..done {
            spool.next_part().await?;
        }
        Ok(Sending { spool, checksum, done, next: None })
    }

    /// Succeeds if the part is at the target, or set aside.
    async fn send(&self, sender: &mut Sender, transaction: &Transaction, input: &Input, part: &[Batch]) -> Result<(), PluginError> {
        let key = self.keys.of(transaction.epoch.0, part);
        match effect::send(&self.lease, sender, &key, input, part).await {
            Ok(()) => self.progress.update(|progress| progress.part_sent(transaction)),
            Err(EffectError::Plugin(error)) if error.code() == codes::PLUGIN_BAD_DATA => {
                self.refused(transaction, &key, part, &error).await?
            }
            Err(EffectError::Plugin(error)) => return Err(error),
            // The lease is lost, which ends the retries.
            Err(EffectError::Forbidden(stop)) => return Err(self.error(Call::Send, stop.code, stop.message)),
        }
        Ok(())
    }

    /// `state` continues "the spool is ".
    fn lost(&self, Transaction { sink, label, .. }: &Transaction, state: &str) -> Verdict {
        let (pipeline, folder, file) = (self.progress.pipeline(), self.spools.folder.describe(), spool::name(label));
        tracing::warn!(%pipeline, %sink, "the spool {folder}/{file} is {state}; Weir reads its records again, and repeats their keys");
        Verdict::Lost
    }

    fn interrupted(&self) -> MutexGuard<'_, BTreeMap<Label, Sending>> {
        self.interrupted.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Sending {
    async fn next_part(&mut self) -> Result<Option<Vec<Batch>>, Unreadable> {
        match self.next.take() {
            Some(part) => Ok(Some(part)),
            None => self.spool.next_part().await,
        }
    }
}
