//! The witness is a small file next to a ledger that records the ledger's progress. It is written
//! after each decision, without a sync. So it is ahead of the ledger only if the ledger was
//! replaced by an older copy.
//!
//! Its name comes from the ledger's id. So it never applies to another ledger in the same folder,
//! or to a new ledger with the same file name. It still applies after the file is renamed or the
//! folder is moved. Without a witness, only the targets can reveal an older copy.

use std::fs::{self, File, TryLockError};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use weir_protocol::{Epoch, Hash, LedgerId, PipelineId};

use crate::reached::{Marks, ProgressMark};

/// How often, and at which interval, a process tries to lock the file.
const LOCK_TRIES: u32 = 20;
const LOCK_PAUSE: Duration = Duration::from_millis(1);

#[derive(Clone, Debug)]
pub(super) struct Witness {
    path: PathBuf,
    /// The mutex keeps one thread from reading the file while another thread writes it.
    contents: Arc<Mutex<Contents>>,
    /// The marks that are not written yet. The next write takes all of them, because each write
    /// serializes and hashes the marks of every pipeline.
    waiting: Arc<Mutex<Marks>>,
    told: Arc<AtomicBool>,
}

/// Caches the text of a witness file and the marks in it, so that an unchanged file is not parsed
/// again.
#[derive(Debug, Default)]
struct Contents {
    text: String,
    marks: Marks,
}

impl Contents {
    /// Reads the file under a shared lock, and returns its marks. A writer calls `refresh`
    /// instead, because it already holds the exclusive lock.
    fn read(&mut self, path: &Path) -> &Marks {
        let file = File::open(path);
        if let Ok(file) = &file {
            lock_briefly(|| file.try_lock_shared());
        }
        self.refresh(path)
    }

    /// Reads the file, and returns its marks. A missing or half-written file has none.
    fn refresh(&mut self, path: &Path) -> &Marks {
        let text = fs::read_to_string(path).unwrap_or_default();
        if text != self.text {
            self.marks = parse_marks(&text).unwrap_or_default();
            self.text = text;
        }
        &self.marks
    }
}

impl Witness {
    /// Follows symbolic links, as SQLite does for the log.
    pub(super) fn beside(ledger: &Path, id: LedgerId) -> Self {
        let file = fs::canonicalize(ledger).unwrap_or_else(|_| ledger.to_owned());
        Self {
            path: file.with_file_name(format!(".weir-{id}.witness")),
            contents: Arc::default(),
            waiting: Arc::default(),
            told: Arc::default(),
        }
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn read(&self) -> Marks {
        lock(&self.contents).read(&self.path).clone()
    }

    pub(super) fn mark_of(&self, pipeline: &PipelineId) -> Option<ProgressMark> {
        lock(&self.contents).read(&self.path).get(pipeline).copied()
    }

    /// The paths of the other witness files in this folder that show a checkpoint of `pipeline`.
    pub(super) fn others_with(&self, pipeline: &PipelineId) -> Vec<String> {
        let has_checkpoint = |path: &PathBuf| {
            let mark = Contents::default().read(path).get(pipeline).copied();
            mark.is_some_and(|mark| mark.head.epoch > Epoch::GENESIS)
        };
        let entries = self.path.parent().and_then(|it| fs::read_dir(it).ok());
        let paths = entries.into_iter().flatten().flatten().map(|it| it.path());
        paths
            .filter(|path| *path != self.path && path.extension() == self.path.extension())
            .filter(has_checkpoint)
            .map(|path| path.display().to_string())
            .collect()
    }

    /// Records a pipeline's progress. A failure does not stop the pipeline, and is logged once.
    pub(super) async fn write(&self, pipeline: &PipelineId, mark: ProgressMark) {
        let witness = self.clone();
        lock(&self.waiting).insert(pipeline.clone(), mark);
        let written = tokio::task::spawn_blocking(move || witness.write_waiting()).await;
        if let Ok(Err(error)) = written
            && !self.told.swap(true, Ordering::Relaxed)
        {
            tracing::warn!(
                path = %self.path.display(),
                %error,
                "cannot record the ledger's newest epoch in its witness file; if the ledger is \
                 later restored from an older copy, Weir might not notice"
            );
        }
    }

    /// Adds the waiting marks to the file. It first reads the file again, because other processes
    /// such as `weir resolve` also write it.
    fn write_waiting(&self) -> io::Result<()> {
        let contents = &mut *lock(&self.contents);
        let new = std::mem::take(&mut *lock(&self.waiting));
        if new.is_empty() {
            return Ok(());
        }
        // Write in place, because a new file would cost more than the decision itself.
        let file = crate::private_file()
            .create(true)
            .truncate(false)
            .open(&self.path)?;
        if !lock_briefly(|| file.try_lock()) {
            return Ok(());
        }
        contents.refresh(&self.path);
        contents.marks.extend(new);
        let marks = serde_json::to_string(&contents.marks)?;
        contents.text = format!("{marks}\n{}\n", Hash::of(marks.as_bytes()));
        // Leftovers of a longer text come after the hash, and are ignored.
        file.write_all_at(contents.text.as_bytes(), 0)?;
        file.set_len(contents.text.len() as u64)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn parse_marks(text: &str) -> Option<Marks> {
    let mut lines = text.lines();
    let (marks, hash) = lines.next().zip(lines.next())?;
    let is_whole = Hash::of(marks.as_bytes()).to_string() == hash;
    is_whole.then(|| serde_json::from_str(marks).ok())?
}

/// Takes a shared or an exclusive lock on the witness file, by calling `try_lock` up to
/// `LOCK_TRIES` times. Returns false if another process keeps its lock, perhaps because it is
/// frozen. A reader then reads without a lock. A writer skips its write, so the witness lags behind
/// the ledger.
fn lock_briefly(try_lock: impl Fn() -> Result<(), TryLockError>) -> bool {
    for _ in 0..LOCK_TRIES {
        match try_lock() {
            Err(TryLockError::WouldBlock) => std::thread::sleep(LOCK_PAUSE),
            // Some file systems have no locks.
            Ok(()) | Err(TryLockError::Error(_)) => return true,
        }
    }
    false
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test")]

    use weir_protocol::{Generation, Head};

    use super::*;

    fn mark(repairs: u64) -> ProgressMark {
        ProgressMark {
            generation: Generation(1),
            head: Head::GENESIS,
            repairs,
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_written_mark_is_found_while_other_pipelines_write_theirs() {
        let folder = tempfile::tempdir().unwrap();
        let ledger = folder.path().join("weir.db");
        let witness = Witness::beside(&ledger, LedgerId::from_random([0; 8]));
        let run = |number: u32| {
            let witness = witness.clone();
            let pipeline = format!("orders-{number}").parse().unwrap();
            async move {
                for repairs in 0..30 {
                    witness.write(&pipeline, mark(repairs)).await;
                    assert_eq!(witness.mark_of(&pipeline), Some(mark(repairs)));
                }
            }
        };
        tokio::task::JoinSet::from_iter((0..100).map(run))
            .join_all()
            .await;
        let reopened = Witness::beside(&ledger, LedgerId::from_random([0; 8]));
        assert_eq!(reopened.read(), witness.read());
    }

    /// The writer and the reader stand for two processes: each has its own `Witness`, so they share
    /// the file but no mutex.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_written_mark_is_found_while_another_process_writes_the_file() {
        let folder = tempfile::tempdir().unwrap();
        let ledger = folder.path().join("weir.db");
        let open = || Witness::beside(&ledger, LedgerId::from_random([0; 8]));
        let (writer, reader) = (open(), open());
        let pipeline: PipelineId = "orders".parse().unwrap();
        writer.write(&pipeline, mark(0)).await;
        let written = pipeline.clone();
        let writing = tokio::spawn(async move {
            for repairs in 0..2000 {
                writer.write(&written, mark(repairs)).await;
            }
        });
        while !writing.is_finished() {
            assert!(reader.mark_of(&pipeline).is_some());
        }
        writing.await.unwrap();
    }
}
