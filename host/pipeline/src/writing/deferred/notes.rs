//! A generation's cache of the ledger's notes about deferred sinks. A new note binds this
//! generation at once, and [`NoteCache::sync`] makes it bind all later ones.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use weir_ledger::{Ledger, LedgerError};
use weir_protocol::notes::{Note, PartFact};
use weir_protocol::{Epoch, Generation, PipelineId};

use super::verdict::LaterPieces;
use crate::base::mutex::Mutex;

/// The ledger's notes as one generation knows them, with the changes that it has not yet written.
pub(crate) struct NoteCache {
    ledger: Arc<dyn Ledger>,
    pipeline: PipelineId,
    /// The running generation, and the last epoch that was decided before it. Both are set by
    /// [`NoteCache::load`].
    start: OnceLock<(Generation, Epoch)>,
    known: Mutex<CachedNotes>,
}

#[derive(Default)]
struct CachedNotes {
    /// The notes that the ledger had at the start, with this generation's changes.
    notes: BTreeSet<Note>,
    /// The idempotency keys of the parts that have a [`Note::Refused`].
    refused: BTreeSet<String>,
    /// New notes that the ledger may not have yet.
    added: Vec<Note>,
    /// Expired notes that the ledger may still have.
    removed: Vec<Note>,
    /// The newest epoch for which expired notes were looked for.
    pruned_in: u64,
}

impl CachedNotes {
    /// The notes that state `fact` about the part with this key, whatever their epochs are.
    fn matching(&self, fact: PartFact, key: &str) -> impl Iterator<Item = &Note> + use<'_> {
        self.notes
            .range(fact.note(key, Epoch::GENESIS)..=fact.note(key, Epoch(u64::MAX)))
    }

    /// Drops the notes that have expired by `epoch`.
    fn prune(&mut self, epoch: Epoch) {
        if epoch.0 <= self.pruned_in {
            return;
        }
        self.pruned_in = epoch.0;
        for note in self.notes.extract_if(.., |note| note.is_expired(epoch)) {
            self.refused.remove(note.refused_key().unwrap_or_default());
            self.removed.push(note);
        }
    }

    fn insert(&mut self, note: Note) {
        if self.notes.insert(note.clone()) {
            self.added.push(note);
        }
    }
}

impl NoteCache {
    pub(crate) fn new(ledger: Arc<dyn Ledger>, pipeline: PipelineId) -> Self {
        Self {
            ledger,
            pipeline,
            start: OnceLock::new(),
            known: Mutex::default(),
        }
    }

    /// Reads the notes from the ledger. Call this after the generation is raised.
    pub(crate) async fn load(
        &self,
        generation: Generation,
        decided: Epoch,
    ) -> Result<(), LedgerError> {
        let notes = self.ledger.notes(&self.pipeline).await?;
        let known = &mut *self.known.lock();
        let refused = notes.iter().filter_map(Note::refused_key);
        known.refused.extend(refused.map(str::to_owned));
        known.notes.extend(notes);
        self.start.get_or_init(|| (generation, decided));
        Ok(())
    }

    /// Whether an earlier generation may have sent parts of this epoch. That is so for every epoch
    /// that an earlier generation has decided.
    pub(super) fn sent_before(&self, epoch: Epoch) -> LaterPieces {
        match self.start.get() {
            Some((_, decided)) if epoch > *decided => LaterPieces::Unsent,
            _ => LaterPieces::MaybeSent,
        }
    }

    /// Whether a note states `fact` about the part with this key.
    pub(super) fn has(&self, fact: PartFact, key: &str) -> bool {
        self.known.lock().matching(fact, key).next().is_some()
    }

    /// Notes a fact about a part of `epoch`, and drops all notes that have expired by that epoch.
    pub(super) fn add(&self, fact: PartFact, key: &str, epoch: Epoch) {
        let known = &mut *self.known.lock();
        known.prune(epoch);
        if known.matching(fact, key).next().is_none() {
            known.insert(fact.note(key, epoch));
        }
    }

    /// Whether the target with this key has ever responded.
    pub(super) fn is_reached(&self, target_key: &str) -> bool {
        self.known.lock().notes.contains(&Note::Reached {
            target_key: target_key.to_owned(),
        })
    }

    /// Notes that the target with this key has responded.
    pub(super) fn add_reached(&self, target_key: &str) {
        self.known.lock().insert(Note::Reached {
            target_key: target_key.to_owned(),
        });
    }

    /// Writes the new notes to the ledger. On success, every earlier [`NoteCache::add`] is durable.
    pub(super) async fn sync(&self) -> Result<(), LedgerError> {
        let (added, removed) = {
            let known = &mut *self.known.lock();
            (known.added.clone(), std::mem::take(&mut known.removed))
        };
        if !added.is_empty() || !removed.is_empty() {
            self.ledger
                .write_notes(&self.pipeline, self.generation(), &added, &removed)
                .await?;
            self.known.lock().added.retain(|note| !added.contains(note));
        }
        Ok(())
    }

    /// Removes a note durably. Returns whether there was one.
    pub(super) async fn take(&self, fact: PartFact, key: &str) -> Result<bool, LedgerError> {
        if !self.has(fact, key) {
            return Ok(false);
        }
        let is_taken = |note: &Note| matches!(note, Note::Part { fact: noted, key: of, .. } if *noted == fact && of == key);
        // An operator may have repeated the note in a later epoch, so read the ledger again.
        let mut notes = self.ledger.notes(&self.pipeline).await?;
        notes.retain(is_taken);
        self.ledger
            .write_notes(&self.pipeline, self.generation(), &[], &notes)
            .await?;
        self.known.lock().notes.retain(|note| !is_taken(note));
        Ok(true)
    }

    /// Whether the records of the part with this key have become dead letters, or were skipped.
    pub(super) fn is_refused(&self, key: &str) -> bool {
        self.known.lock().refused.contains(key)
    }

    /// Takes a [`Note::Refused`] that the ledger already has.
    pub(super) fn add_stored(&self, note: Note) {
        let known = &mut *self.known.lock();
        if let Note::Refused { key, epoch, .. } = &note {
            known.prune(*epoch);
            known.refused.insert(key.clone());
        }
        known.notes.insert(note);
    }

    pub(super) fn generation(&self) -> Generation {
        self.start
            .get()
            .map_or(Generation(0), |(generation, _)| *generation)
    }
}
