//! The embedded ledger: one SQLite file with a write-ahead log.
//!
//! It uses four connections, each opened on first use. One decides and syncs every commit. One
//! writes heartbeats and one writes scan states, both without syncing. One reads. SQLite allows one
//! writer at a time, so the three that write take turns. A process that is frozen during a write
//! keeps the file's lock. Other processes wait five seconds, and then fail with an error that names
//! the lease holder.

mod backup;
mod erase;
mod open;
mod quiet;
mod reader;
mod session;
#[cfg(test)]
mod tests;
mod witness;
mod write_queue;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use async_trait::async_trait;
use sqlx::SqliteConnection;
use weir_protocol::{LedgerId, PipelineId};

pub use backup::BackupError;
pub use reader::SqliteReader;
use session::{FileIdentity, Purpose, Slot};
use witness::Witness;
use write_queue::WriteQueue;

use crate::database::{Database, Work};
use crate::lease::Doubts;
use crate::reached::{Memory, ProgressMark};
use crate::session::Session;
use crate::step::Step;
use crate::{LedgerError, write};

/// A ledger in a SQLite file, on a local disk.
#[derive(Debug)]
pub struct SqliteLedger {
    path: PathBuf,
    id: LedgerId,
    decides: Slot,
    beats: Slot,
    sights: Slot,
    reads: Slot,
    /// Whether the writes of other processes were checkpointed and synced since this process opened
    /// the ledger.
    is_whole: AtomicBool,
    memory: Memory,
    witness: Witness,
    doubts: Doubts,
    #[cfg(test)]
    lost_answers: std::sync::Mutex<std::collections::VecDeque<crate::memory::LostAnswer>>,
}

impl SqliteLedger {
    /// Opens the ledger at a path, and creates a missing one if `create` is set. Also returns
    /// whether it was created. The caller reports that, because a new ledger in the wrong folder
    /// duplicates data.
    ///
    /// [`LedgerError::CannotOpen`] describes a problem with the path, the permissions or the file.
    /// A file with other contents is never changed.
    pub async fn open(path: &Path, create: bool) -> Result<(Self, bool), LedgerError> {
        let path = open::check_path_to_write(path, create)?;
        let created = open::prepare(&path, create).await?;
        let file =
            FileIdentity::of(&path).map_err(|error| open::cannot_open(&path, error.to_string()))?;
        let write_queue = WriteQueue::default();
        let slot = |purpose| Slot::new(&path, &file, purpose, &write_queue);
        let decides = slot(Purpose::Decide);
        let beats = slot(Purpose::Beat);
        let sights = slot(Purpose::Beat);
        let reads = slot(Purpose::Read);
        quiet::keep_file_whole(&decides);
        let mut session = decides.connection().await?;
        let id = crate::rows::ledger_id(session.conn()).await?;
        let witness = Witness::beside(&path, id);
        // Read the witness first, so that a concurrent write cannot make the ledger look older.
        let memory = Memory::new(witness.read());
        memory.compare(session.conn()).await?;
        session.keep();
        let ledger = Self {
            path,
            id,
            decides,
            beats,
            sights,
            reads,
            is_whole: AtomicBool::new(false),
            memory,
            witness,
            doubts: Doubts::default(),
            #[cfg(test)]
            lost_answers: Default::default(),
        };
        ledger.catch_up().await?;
        Ok((ledger, created))
    }

    /// Writes a synced snapshot of a ledger to a new file. Works while a host uses the ledger.
    /// Never overwrites a file.
    pub async fn backup(path: &Path, to: &Path) -> Result<(), BackupError> {
        backup::copy(path, to).await
    }

    /// Opens an existing ledger without changing it. Works while a host uses it.
    pub async fn open_read_only(path: &Path) -> Result<SqliteReader, LedgerError> {
        SqliteReader::open(path).await
    }

    /// If a takeover finds the file locked, names the lease holder, which most likely holds the
    /// lock.
    async fn name_blocker(&self, error: LedgerError) -> LedgerError {
        let LedgerError::Unavailable { message } = error else {
            return error;
        };
        let Ok(mut session) = self.reads.begin().await else {
            return LedgerError::Unavailable { message };
        };
        match write::current_lease(session.conn()).await {
            Ok(Some((holder, _))) => open::cannot_open(
                &self.path,
                format!(
                    "it is locked ({message}), probably by {holder}, which holds its lease; if \
                     that process is frozen, kill it"
                ),
            ),
            Ok(None) | Err(_) => LedgerError::Unavailable { message },
        }
    }

    /// Fails if the ledger has lost writes of this pipeline.
    fn check(&self, pipeline: &PipelineId) -> Result<(), LedgerError> {
        self.memory.check(pipeline, || {
            format!(
                "Restore the newest ledger. If the targets were restored together with this \
                 ledger, or duplicate records are acceptable, delete {} and start Weir again",
                self.witness.path().display()
            )
        })
    }

    /// Skips the generations that a restored copy lacks, if it has every decision. Otherwise the
    /// copy would reuse their labels.
    async fn catch_up(&self) -> Result<(), LedgerError> {
        for (pipeline, newest) in self.memory.late() {
            let mut session = self.decides.begin().await?;
            match write::catch_up(session.conn(), &pipeline, newest).await {
                Ok(true) => session.commit(Step::RaiseGeneration).await?,
                unchanged => session.end_with(unchanged.map(drop)).await?,
            }
        }
        Ok(())
    }

    /// Before its first generation, a process makes the writes of earlier processes durable.
    async fn make_whole(&self) -> Result<(), LedgerError> {
        if !self.is_whole.load(Ordering::Acquire) {
            let mut session = self.decides.connection().await?;
            session::checkpoint(session.conn()).await?;
            session.keep();
            self.is_whole.store(true, Ordering::Release);
        }
        Ok(())
    }
}

#[async_trait]
impl Database for SqliteLedger {
    type Connection = SqliteConnection;

    fn ledger_id(&self) -> LedgerId {
        self.id
    }

    fn doubts(&self) -> &Doubts {
        &self.doubts
    }

    async fn begin<'a>(
        &'a self,
        work: Work<'_>,
    ) -> Result<Session<'a, SqliteConnection>, LedgerError> {
        if let Work::Peek(pipeline) | Work::Raise(pipeline) | Work::Resolve(pipeline) = work {
            self.check(pipeline)?;
        }
        match work {
            Work::Read | Work::Peek(_) => self.reads.begin().await,
            Work::Heartbeat => self.beats.begin().await,
            Work::UnsyncedWrite(_) => self.sights.begin().await,
            Work::ReadBack | Work::HostWrite | Work::Resolve(_) | Work::Write(_) => {
                self.decides.begin().await
            }
            Work::Raise(_) => {
                self.make_whole().await?;
                erase::if_requested(&self.decides, &self.reads).await;
                self.decides.begin().await
            }
            Work::TakeLease => match self.decides.begin().await {
                Ok(session) => Ok(session),
                Err(error) => Err(self.name_blocker(error).await),
            },
        }
    }

    async fn note(&self, pipeline: &PipelineId, mark: ProgressMark) {
        self.witness.write(pipeline, mark).await;
    }

    fn misses_witness(&self, pipeline: &PipelineId) -> bool {
        !self.has_witness(pipeline)
    }

    fn has_witness(&self, pipeline: &PipelineId) -> bool {
        self.witness.mark_of(pipeline).is_some()
    }

    fn other_witnesses(&self, pipeline: &PipelineId) -> Vec<String> {
        self.witness.others_with(pipeline)
    }

    async fn with_new_lease(&self, conn: &mut SqliteConnection) -> Result<(), LedgerError> {
        open::take_copy(conn, &self.path).await
    }

    async fn with_removed_secrets(&self, conn: &mut SqliteConnection) -> Result<(), LedgerError> {
        erase::request(conn).await
    }

    /// Checkpoints, so that a copy of the main file alone is complete.
    async fn after_last_write(&self) {
        quiet::move_log(&self.path).await;
    }

    /// In tests, the answer can get lost before or after the commit.
    #[cfg(test)]
    async fn commit_decision(
        &self,
        session: Session<'_, SqliteConnection>,
    ) -> Result<(), LedgerError> {
        use crate::memory::LostAnswer;
        let lost = self
            .lost_answers
            .lock()
            .map(|mut answers| answers.pop_front())
            .ok()
            .flatten();
        let unavailable = || LedgerError::Unavailable {
            message: "the answer was lost".to_owned(),
        };
        match lost {
            None => session.commit(Step::Decide).await,
            Some(LostAnswer::NotMade) => Err(unavailable()),
            Some(LostAnswer::Made) => session.commit(Step::Decide).await.and(Err(unavailable())),
        }
    }
}
