//! What the ledger notes about deferred sinks. A note binds this
//! generation at once, and [`Notes::sync`] makes it bind all later ones.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use weir_ledger::letters::Refused;
use weir_ledger::{Ledger, LedgerError};
use weir_protocol::{Epoch, Generation, PipelineId};

use super::verdict::{Later, Noted};
use crate::base::note::{EPOCHS_KEPT, FOR_EVER, Note, StoredNote};

/// The notes that one generation knows.
pub(crate) struct Notes {
    ledger: Arc<dyn Ledger>,
    pipeline: PipelineId,
    /// The generation, and the last decision before it.
    start: OnceLock<(Generation, Epoch)>,
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    epochs: BTreeMap<String, u64>,
    /// The changes that the ledger may lack.
    added: Vec<String>,
    removed: Vec<String>,
    /// No note is of an earlier epoch.
    horizon: u64,
}

impl Notes {
    pub(crate) fn new(ledger: Arc<dyn Ledger>, pipeline: PipelineId) -> Self {
        Self {
            ledger,
            pipeline,
            start: OnceLock::new(),
            known: Mutex::default(),
        }
    }

    /// Call it after the generation is raised.
    pub(crate) async fn load(
        &self,
        generation: Generation,
        decided: Epoch,
    ) -> Result<(), LedgerError> {
        for text in self.ledger.notes(&self.pipeline).await? {
            let StoredNote {
                kind,
                subject,
                epoch,
            } = StoredNote::read(&self.pipeline, &text)?;
            self.lock().epochs.insert(kind.name(subject), epoch);
        }
        self.start.get_or_init(|| (generation, decided));
        Ok(())
    }

    /// An earlier generation may have sent all parts of the epochs that it has decided.
    pub(super) fn sent_before(&self, epoch: Epoch) -> Later {
        match self.start.get() {
            Some((_, decided)) if epoch > *decided => Later::Unsent,
            _ => Later::MaybeSent,
        }
    }

    /// `sent_key` differs from `key` if an operator has given the piece a new one.
    pub(super) fn about(&self, key: &str, sent_key: &str) -> Noted {
        if self.has(Note::Split, key) {
            Noted::Split
        } else if self.has(Note::SetAside, sent_key) {
            Noted::SetAside
        } else if self.has(Note::Found, sent_key) {
            Noted::Found
        } else {
            Noted::Nothing
        }
    }

    pub(super) fn has(&self, note: Note, subject: &str) -> bool {
        self.lock().epochs.contains_key(&note.name(subject))
    }

    /// Also drops the notes of old epochs.
    pub(super) fn add(&self, note: Note, subject: &str, epoch: Epoch) {
        let Known {
            epochs,
            added,
            removed,
            horizon,
        } = &mut *self.lock();
        if epoch != FOR_EVER && epoch.0.saturating_sub(EPOCHS_KEPT) > *horizon {
            *horizon = epoch.0 - EPOCHS_KEPT;
            removed.extend(
                epochs
                    .extract_if(.., |_, epoch| epoch < horizon)
                    .map(|(name, epoch)| format!("{name} {epoch}")),
            );
        }
        if epochs.insert(note.name(subject), epoch.0).is_none() {
            added.push(note.text(subject, epoch));
        }
    }

    /// On success, every earlier [`Notes::add`] is durable.
    pub(super) async fn sync(&self) -> Result<(), LedgerError> {
        let (added, removed) = {
            let known = &mut *self.lock();
            (known.added.clone(), std::mem::take(&mut known.removed))
        };
        if !added.is_empty() {
            self.ledger
                .write_notes(&self.pipeline, self.generation(), &added, &removed)
                .await?;
            self.lock().added.retain(|text| !added.contains(text));
        }
        Ok(())
    }

    /// Removes a note durably. Returns whether there was one.
    pub(super) async fn take(&self, note: Note, subject: &str) -> Result<bool, LedgerError> {
        let name = note.name(subject);
        if !self.has(note, subject) {
            return Ok(false);
        }
        let mut texts = self.ledger.notes(&self.pipeline).await?;
        texts.retain(|text| text.starts_with(&name));
        self.ledger
            .write_notes(&self.pipeline, self.generation(), &[], &texts)
            .await?;
        self.lock().epochs.remove(&name);
        Ok(true)
    }

    /// Lists the records of a part that is set aside among the pipeline's letters.
    pub(super) async fn list_letters(
        &self,
        epoch: Epoch,
        refused: &[Refused],
    ) -> Result<(), LedgerError> {
        match self.ledger.clone().queues() {
            Some(letters) => letters.list_letters(&self.pipeline, epoch, refused).await,
            None => Ok(()),
        }
    }

    fn generation(&self) -> Generation {
        self.start
            .get()
            .map_or(Generation(0), |(generation, _)| *generation)
    }

    fn lock(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
