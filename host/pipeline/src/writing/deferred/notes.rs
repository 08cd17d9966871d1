//! What the ledger notes about deferred sinks. A note is the text `KIND SUBJECT EPOCH`. It binds this
//! generation at once, and [`Notes::sync`] makes it bind all later ones.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use weir_ledger::{Ledger, LedgerError};
use weir_protocol::{Epoch, Generation, PipelineId};

use super::verdict::{Later, Noted};

/// At most two epochs are unconfirmed, so no commit needs a note of this age.
pub(super) const EPOCHS_KEPT: u64 = 16;
/// The epoch of a note that stays.
pub(super) const FOR_EVER: Epoch = Epoch(u64::MAX);

/// The kinds of notes. The subject of most is a part's key.
#[derive(Clone, Copy, Debug)]
pub enum Note {
    /// The part is never sent again. Its halves take its place.
    Split,
    /// The part was refused, and no later part of its transaction has been sent.
    Waits,
    /// The commit has gone on behind a part that waited.
    WentOn,
    /// The part has stored nothing, and is never sent again. `weir replay` relies on that.
    SetAside,
    /// An operator has given the part a new key.
    Rekeyed,
    /// The subject is a target that has answered once.
    Reached,
}

impl Note {
    const ALL: [Self; 6] = [Self::Split, Self::Waits, Self::WentOn, Self::SetAside, Self::Rekeyed, Self::Reached];

    /// The note as the ledger keeps it.
    pub fn text(self, subject: &str, epoch: Epoch) -> String {
        format!("{} {}", self.name(subject), epoch.0)
    }

    fn name(self, subject: &str) -> String {
        let kind = match self {
            Self::Split => "split",
            Self::Waits => "waits",
            Self::WentOn => "went-on",
            Self::SetAside => "set-aside",
            Self::Rekeyed => "rekeyed",
            Self::Reached => "reached",
        };
        format!("{kind} {subject}")
    }
}

/// The name and the epoch of a stored note.
fn read(text: &str) -> Option<(String, u64)> {
    let (name, epoch) = text.rsplit_once(' ')?;
    let is_known = Note::ALL.iter().any(|note| name.starts_with(&note.name("")));
    is_known.then_some((name.to_owned(), epoch.parse().ok()?))
}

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
        Self { ledger, pipeline, start: OnceLock::new(), known: Mutex::default() }
    }

    /// Call it after the generation is raised. An unreadable note is an error: it may be a split, and the whole
    /// part would then double the records of a half.
    pub(crate) async fn load(&self, generation: Generation, decided: Epoch) -> Result<(), LedgerError> {
        let texts = self.ledger.notes(&self.pipeline).await?;
        let unreadable = |text| LedgerError::Corrupt { message: format!("pipeline {} has the unreadable note {text:?}", self.pipeline) };
        self.lock().epochs = texts.iter().map(|text| read(text).ok_or_else(|| unreadable(text))).collect::<Result<_, _>>()?;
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
        } else {
            Noted::Nothing
        }
    }

    pub(super) fn has(&self, note: Note, subject: &str) -> bool {
        self.lock().epochs.contains_key(&note.name(subject))
    }

    /// Also drops the notes of old epochs.
    pub(super) fn add(&self, note: Note, subject: &str, epoch: Epoch) {
        let Known { epochs, added, removed, horizon } = &mut *self.lock();
        if epoch != FOR_EVER && epoch.0.saturating_sub(EPOCHS_KEPT) > *horizon {
            *horizon = epoch.0 - EPOCHS_KEPT;
            removed.extend(epochs.extract_if(.., |_, epoch| epoch < horizon).map(|(name, epoch)| format!("{name} {epoch}")));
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
            let generation = self.start.get().map_or(Generation(0), |(generation, _)| *generation);
            self.ledger.write_notes(&self.pipeline, generation, &added, &removed).await?;
            self.lock().added.retain(|text| !added.contains(text));
        }
        Ok(())
    }

    fn lock(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
