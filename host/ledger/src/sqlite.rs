//! The embedded ledger: one SQLite file with a write-ahead log.
//!
//! It uses four connections, each opened on first use. One decides and syncs every commit. One
//! writes heartbeats and one writes sightings, both without syncing. One reads. SQLite allows one
//! writer at a time. A process that is frozen during a write keeps the file's lock. Other processes
//! wait five seconds, and then fail with an error that names the lease holder.

mod backup;
mod open;
mod quiet;
mod reader;
mod session;
#[cfg(test)]
mod tests;
mod witness;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use async_trait::async_trait;
use weir_protocol::{
    AttemptRecord, Confirmation, Decision, Durable, Generation, Label, LedgerId, Manifest, PipelineFacts, PipelineId, Replacement,
    Resolution,
};

pub use backup::BackupError;
pub use reader::SqliteReader;
use session::{FileIdentity, Purpose, Seat, Session};
use witness::Witness;

use crate::durable::vouch;
use crate::lease::{self, Doubts};
use crate::reached::{Mark, Memory};
use crate::rows::{self, Extent};
use crate::step::Step;
use crate::write;
use crate::{Decided, Holder, LeaseAnswer, Ledger, LedgerError, PipelineSummary, Times, check, times};

/// A ledger in a SQLite file, on a local disk.
#[derive(Debug)]
pub struct SqliteLedger {
    path: PathBuf,
    id: LedgerId,
    decides: Seat,
    beats: Seat,
    sights: Seat,
    reads: Seat,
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
        let file = FileIdentity::of(&path).map_err(|error| open::cannot_open(&path, error.to_string()))?;
        let seat = |purpose| Seat::new(&path, &file, purpose);
        let (decides, beats, sights, reads) = (seat(Purpose::Decide), seat(Purpose::Beat), seat(Purpose::Beat), seat(Purpose::Read));
        quiet::keep_file_whole(&decides);
        let mut session = decides.connection().await?;
        let id = open::read_id(session.conn()).await?;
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
        let LedgerError::Unavailable { message } = error else { return error };
        let Ok(mut session) = self.reads.begin().await else { return LedgerError::Unavailable { message } };
        match write::current_lease(session.conn()).await {
            Ok(Some((holder, _))) => open::cannot_open(
                &self.path,
                format!("it is locked ({message}), probably by {holder}, which holds its lease; if that process is frozen, end it"),
            ),
            Ok(None) | Err(_) => LedgerError::Unavailable { message },
        }
    }

    /// Fails if the ledger has lost writes of this pipeline.
    fn check(&self, pipeline: &PipelineId) -> Result<(), LedgerError> {
        self.memory.check(pipeline, || {
            format!(
                "Bring back the newest ledger. If the targets were restored together with this ledger, or duplicate records are acceptable, delete {} and start again",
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
                Ok(false) => session.rollback().await?,
                Err(error) => {
                    session.rollback().await?;
                    return Err(error);
                }
            }
        }
        Ok(())
    }

    /// Records a durable write in the witness, to detect a later restore of an older copy.
    async fn note(&self, pipeline: &PipelineId, mark: Mark) {
        self.witness.write(pipeline, mark).await;
    }

    async fn ask_for_lease(&self, holder: &Holder, stale: Option<&LeaseAnswer>) -> Result<LeaseAnswer, LedgerError> {
        let mut session = match self.decides.begin().await {
            Ok(session) => session,
            Err(error) => return Err(self.name_blocker(error).await),
        };
        let current = write::current_lease(session.conn()).await?;
        let answer = lease::answer(current.as_ref().map(|(holder, counter)| (holder, *counter)), holder, stale);
        if answer != LeaseAnswer::Taken {
            session.rollback().await?;
            return Ok(answer);
        }
        write::lease(session.conn(), holder, current.map_or(0, |(_, counter)| counter + 1)).await?;
        open::take_copy(session.conn(), &self.path).await?;
        session.commit(Step::TakeLease).await?;
        Ok(answer)
    }

    async fn read_facts(&self, seat: &Seat, pipeline: &PipelineId) -> Result<Option<PipelineFacts>, LedgerError> {
        let mut session = seat.begin().await?;
        let facts = rows::facts(session.conn(), self.id, pipeline, Extent::Needed).await?;
        session.rollback().await?;
        Ok(facts)
    }
}

#[async_trait]
impl Ledger for SqliteLedger {
    fn id(&self) -> LedgerId {
        self.id
    }

    fn is_vouched_for(&self, pipeline: &PipelineId) -> bool {
        self.witness.read().contains_key(pipeline)
    }

    async fn take_lease(&self, holder: &Holder, stale: Option<&LeaseAnswer>) -> Result<LeaseAnswer, LedgerError> {
        let answer = self.ask_for_lease(holder, stale).await?;
        let Some(silence) = self.doubts.about(&answer, holder) else { return Ok(answer) };
        tokio::time::sleep(silence).await;
        let again = self.ask_for_lease(holder, Some(&answer)).await?;
        self.doubts.dispel(&again);
        Ok(again)
    }

    async fn heartbeat(&self, holder: &Holder) -> Result<(), LedgerError> {
        let mut session = self.beats.begin().await?;
        if write::beat(session.conn(), holder).await? {
            return session.commit(Step::Heartbeat).await;
        }
        let other = write::current_lease(session.conn()).await?;
        session.rollback().await?;
        Err(LedgerError::LeaseLost { holder: other.map_or_else(|| "nobody".to_owned(), |(holder, _)| holder.to_string()) })
    }

    async fn tell(&self, holder: &Holder, standing: &[u8]) -> Result<(), LedgerError> {
        let mut session = self.beats.begin().await?;
        let written = write::tell(session.conn(), holder, standing).await;
        finish(session, written, Step::Tell).await
    }

    async fn release_lease(&self, holder: &Holder) -> Result<(), LedgerError> {
        let mut session = self.decides.begin().await?;
        let written = write::release(session.conn(), holder).await;
        finish(session, written, Step::ReleaseLease).await?;
        // This is the host's last write. Checkpoint, so that a copy of the main file alone is
        // complete.
        quiet::move_log(&self.path).await;
        Ok(())
    }

    async fn peek(&self, pipeline: &PipelineId) -> Result<Option<PipelineFacts>, LedgerError> {
        self.check(pipeline)?;
        self.read_facts(&self.reads, pipeline).await
    }

    async fn times(&self, pipeline: &PipelineId) -> Result<Times, LedgerError> {
        let mut session = self.reads.begin().await?;
        let times = times::read(session.conn(), pipeline).await?;
        session.rollback().await?;
        Ok(times)
    }

    async fn pipelines(&self) -> Result<Vec<PipelineSummary>, LedgerError> {
        let mut session = self.reads.begin().await?;
        let summaries = rows::summaries(session.conn()).await?;
        session.rollback().await?;
        Ok(summaries)
    }

    async fn raise_generation(
        &self,
        pipeline: &PipelineId,
        seen: Generation,
        manifest: &Manifest,
    ) -> Result<Durable<PipelineFacts>, LedgerError> {
        self.check(pipeline)?;
        if !self.is_whole.load(Ordering::Acquire) {
            let mut session = self.decides.connection().await?;
            session::checkpoint(session.conn()).await?;
            session.keep();
            self.is_whole.store(true, Ordering::Release);
        }
        let mut session = self.decides.begin().await?;
        let written = write::raise(session.conn(), pipeline, seen, manifest).await;
        let mark = finish(session, written, Step::RaiseGeneration).await?;
        self.note(pipeline, mark).await;
        // Read after the synced commit, on the connection that made it.
        let facts = self.read_facts(&self.decides, pipeline).await?;
        match facts {
            Some(facts) if facts.generation == seen.next() => Ok(vouch(facts)),
            Some(facts) => Err(LedgerError::Fenced { ours: seen.next(), found: facts.generation }),
            None => Err(LedgerError::corrupt(format!("pipeline {pipeline} is gone"))),
        }
    }

    async fn decide(&self, decision: &Decision, confirmations: &[Confirmation]) -> Result<Decided, LedgerError> {
        let sealed = check::decision(decision)?;
        let mut session = self.decides.begin().await?;
        match write::decide(session.conn(), decision, &sealed, confirmations).await {
            Ok(write::Outcome::Write(mark)) => {
                self.commit_decision(session).await?;
                self.note(&decision.pipeline, mark).await;
                Ok(Decided::Made(vouch(decision.clone())))
            }
            Ok(write::Outcome::Refused { generation, head }) => {
                session.rollback().await?;
                Ok(Decided::Refused { generation, head })
            }
            Err(error) => {
                session.rollback().await?;
                Err(error)
            }
        }
    }

    async fn confirm(&self, pipeline: &PipelineId, generation: Generation, confirmations: &[Confirmation]) -> Result<(), LedgerError> {
        let mut session = self.decides.begin().await?;
        let written = write::confirm(session.conn(), pipeline, generation, confirmations).await;
        finish(session, written, Step::Confirm).await
    }

    async fn replace(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        replacement: &Replacement,
    ) -> Result<Durable<Replacement>, LedgerError> {
        let mut session = self.decides.begin().await?;
        let written = write::replace(session.conn(), pipeline, generation, replacement).await;
        let mark = finish(session, written, Step::Replace).await?;
        self.note(pipeline, mark).await;
        Ok(vouch(replacement.clone()))
    }

    async fn record_attempt(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        attempt: &AttemptRecord,
        aborted: &[Label],
    ) -> Result<(), LedgerError> {
        let mut session = self.decides.begin().await?;
        let written = write::attempt(session.conn(), self.id, pipeline, generation, attempt, aborted).await;
        finish(session, written, Step::RecordAttempt).await
    }

    async fn save_sighting(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        sighting: &[u8],
        durable: bool,
    ) -> Result<(), LedgerError> {
        let seat = if durable { &self.decides } else { &self.sights };
        let mut session = seat.begin().await?;
        let written = write::save_sighting(session.conn(), pipeline, generation, sighting, durable).await;
        finish(session, written, Step::SaveSighting).await
    }

    async fn sighting(&self, pipeline: &PipelineId) -> Result<Option<Vec<u8>>, LedgerError> {
        let mut session = self.reads.begin().await?;
        let sighting = rows::sighting(session.conn(), pipeline).await?;
        session.rollback().await?;
        Ok(sighting)
    }

    async fn discharge(&self, pipeline: &PipelineId, generation: Generation, owed_by: Generation) -> Result<(), LedgerError> {
        let mut session = self.decides.begin().await?;
        let written = write::discharge(session.conn(), pipeline, generation, owed_by).await;
        finish(session, written, Step::Discharge).await
    }

    async fn step_down(&self, pipeline: &PipelineId, generation: Generation) -> Result<(), LedgerError> {
        let mut session = self.decides.begin().await?;
        let written = write::step_down(session.conn(), pipeline, generation).await;
        finish(session, written, Step::StepDown).await
    }

    async fn resolve(&self, pipeline: &PipelineId, resolution: &Resolution) -> Result<(), LedgerError> {
        self.check(pipeline)?;
        let mut session = self.decides.begin().await?;
        let written = write::resolve(session.conn(), pipeline, resolution).await;
        let mark = finish(session, written, Step::Resolve).await?;
        self.note(pipeline, mark).await;
        Ok(())
    }
}

/// Commits if the write succeeded, and rolls back otherwise.
async fn finish<T>(session: Session<'_>, written: Result<T, LedgerError>, step: Step) -> Result<T, LedgerError> {
    match written {
        Ok(written) => session.commit(step).await.map(|()| written),
        Err(error) => {
            session.rollback().await?;
            Err(error)
        }
    }
}

impl SqliteLedger {
    #[cfg(not(test))]
    async fn commit_decision(&self, session: Session<'_>) -> Result<(), LedgerError> {
        session.commit(Step::Decide).await
    }

    /// In tests, the answer can get lost before or after the commit.
    #[cfg(test)]
    async fn commit_decision(&self, session: Session<'_>) -> Result<(), LedgerError> {
        use crate::memory::LostAnswer;
        let lost = self.lost_answers.lock().map(|mut answers| answers.pop_front()).ok().flatten();
        let unavailable = || LedgerError::Unavailable { message: "the answer was lost".to_owned() };
        match lost {
            None => session.commit(Step::Decide).await,
            Some(LostAnswer::NotMade) => Err(unavailable()),
            Some(LostAnswer::Made) => session.commit(Step::Decide).await.and(Err(unavailable())),
        }
    }
}
