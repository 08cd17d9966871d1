//! Keeps the notes about one transaction's parts in the job's shared storage. Each note is an empty
//! file, `LABEL.FACT.SUBJECT`, so a crash leaves it whole or not at all. The connector deletes all
//! files of a transaction after it has marked that transaction as committed.

use std::collections::BTreeSet;
use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use weir_config::worker::PartAnswer;
use weir_pipeline::codes::SPOOL_FOLDER;
use weir_pipeline::deferred::{Folder as _, NoteError, PartNotes};
use weir_protocol::notes::PartFact;
use weir_protocol::{Epoch, Label, Transaction};

use super::files::CallerFiles;
use crate::clock;

/// A committer has begun to send. The subject is the time in milliseconds, and a random number.
const BEGUN: &str = "begun";
/// A request for the half with this idempotency key may have been sent.
const TRIED: &str = "tried";

/// The notes of one transaction.
pub(super) struct FileNotes {
    files: CallerFiles,
    label: Label,
    answers: Vec<PartAnswer>,
    state: Mutex<KnownNotes>,
}

#[derive(Default)]
struct KnownNotes {
    /// The names of the transaction's files when this committer began, and of its own notes.
    names: BTreeSet<String>,
    /// The names of the notes that may not be stored yet.
    unwritten: Vec<String>,
    records_set_aside: u64,
}

impl FileNotes {
    pub(super) fn new(files: CallerFiles, label: Label, answers: Vec<PartAnswer>) -> Self {
        Self {
            files,
            label,
            answers,
            state: Mutex::default(),
        }
    }

    /// Whether any committer has begun to send the transaction. That proves that a completed
    /// checkpoint holds it.
    pub(super) async fn has_begun(&self) -> io::Result<bool> {
        Ok(!self.committers().await?.is_empty())
    }

    /// The number of records that this committer has set aside.
    pub(super) fn records_set_aside(&self) -> u64 {
        self.lock().records_set_aside
    }

    /// The names of the notes with which committers have announced themselves.
    async fn committers(&self) -> io::Result<Vec<String>> {
        let prefix = self.name(BEGUN, "");
        let mut names = self.files.list().await?;
        names.retain(|name| name.starts_with(&prefix));
        Ok(names)
    }

    /// Fails if another committer has begun since this one did, or has finished the transaction.
    /// That happens if Flink has replaced this committer's task while it was frozen.
    async fn check_is_current(&self) -> Result<(), NoteError> {
        let committers = self.committers().await.map_err(failed)?;
        let known = &self.lock().names;
        if !committers.is_empty() && committers.iter().all(|name| known.contains(name)) {
            return Ok(());
        }
        Err(NoteError {
            code: SPOOL_FOLDER,
            message: format!("another task has taken over the commit of {}", self.label),
        })
    }

    async fn write(&self, name: &str) -> Result<(), NoteError> {
        self.files.publish(name, Bytes::new()).await.map_err(failed)
    }

    fn name(&self, fact: &str, subject: &str) -> String {
        format!("{}.{fact}.{subject}", self.label)
    }

    /// The answer "lost" that the part needs next, and the note that marks it as used.
    fn next_lost_answer(&self, key: &str) -> (PartAnswer, String) {
        let prefix = self.name(PartFact::Missing.stored_name(), &format!("{key}."));
        let used = self
            .lock()
            .names
            .iter()
            .filter(|it| it.starts_with(&prefix))
            .count();
        let number = used as u32 + 1;
        (
            PartAnswer::Lost(key.to_owned(), number),
            format!("{prefix}{number}"),
        )
    }

    fn lock(&self) -> MutexGuard<'_, KnownNotes> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[async_trait]
impl PartNotes for FileNotes {
    /// Announces this committer before it reads the notes. So either it sees a note of an earlier
    /// committer, or that committer sees the announcement and stops.
    async fn begin_sending(&self, _: &Transaction) -> Result<Option<Duration>, NoteError> {
        let now = clock::now_ms();
        let random =
            clock::random().map_err(|error| failed(io::Error::other(error.to_string())))?;
        let own = self.name(BEGUN, &format!("{now}.{:016x}", u64::from_le_bytes(random)));
        self.write(&own).await?;
        let prefix = format!("{}.", self.label);
        let mut names = self.files.list().await.map_err(failed)?;
        names.retain(|name| name.starts_with(&prefix));
        let begun = self.name(BEGUN, "");
        let others = names.iter().filter(|name| **name != own);
        let age_of = |subject: &str| {
            let time = subject
                .split('.')
                .next()
                .and_then(|it| it.parse::<i64>().ok());
            time.map_or(Duration::MAX, |time| {
                Duration::from_millis(now.saturating_sub(time).max(0).unsigned_abs())
            })
        };
        let age = others
            .filter_map(|name| name.strip_prefix(&begun))
            .map(age_of)
            .max();
        self.lock().names.extend(names);
        Ok(age)
    }

    /// An operator's answer "committed" becomes a note as soon as its part is reached.
    fn has(&self, fact: PartFact, key: &str) -> bool {
        if fact == PartFact::Found && self.answers.contains(&PartAnswer::Committed(key.into())) {
            self.add(fact, key, Epoch::GENESIS);
        }
        let name = self.name(fact.stored_name(), key);
        self.lock().names.contains(&name)
    }

    fn add(&self, fact: PartFact, key: &str, _: Epoch) {
        let name = self.name(fact.stored_name(), key);
        let known = &mut *self.lock();
        if known.names.insert(name.clone()) {
            known.unwritten.push(name);
        }
    }

    /// A replaced committer must leave no note. Its successor may have sent a part whole that such
    /// a note would call split, and the halves would duplicate its records.
    async fn sync(&self) -> Result<(), NoteError> {
        let unwritten = self.lock().unwritten.clone();
        if unwritten.is_empty() {
            return Ok(());
        }
        self.check_is_current().await?;
        for name in &unwritten {
            self.write(name).await?;
        }
        self.check_is_current().await?;
        self.lock().unwritten.clear();
        Ok(())
    }

    /// Only the operator's answer "lost" is ever taken. Its use becomes a note.
    async fn take(&self, fact: PartFact, key: &str) -> Result<bool, NoteError> {
        if fact != PartFact::Missing || self.answers.is_empty() {
            return Ok(false);
        }
        let (answer, name) = self.next_lost_answer(key);
        if !self.answers.contains(&answer) {
            return Ok(false);
        }
        self.write(&name).await?;
        self.lock().names.insert(name);
        Ok(true)
    }

    async fn is_first_request(&self, key: &str) -> Result<bool, NoteError> {
        let name = self.name(TRIED, key);
        if self.lock().names.contains(&name) {
            return Ok(false);
        }
        self.write(&name).await?;
        self.check_is_current().await?;
        self.lock().names.insert(name);
        Ok(true)
    }

    fn count_set_aside(&self, records: u64) {
        self.lock().records_set_aside += records;
    }

    fn advice_for_unknown(&self, key: &str) -> String {
        let committed = PartAnswer::Committed(key.to_owned());
        let (lost, _) = self.next_lost_answer(key);
        format!(
            "start the job from its last checkpoint with the option `resolve` set to \
             `{committed}` if they are there, or to `{lost}` if they are not"
        )
    }
}

fn failed(error: io::Error) -> NoteError {
    NoteError {
        code: SPOOL_FOLDER,
        message: format!("cannot store a note about a part: {error}"),
    }
}
