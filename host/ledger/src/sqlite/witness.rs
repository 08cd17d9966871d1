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
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use weir_protocol::{Epoch, Hash, LedgerId, PipelineId};

use crate::reached::{Marks, ProgressMark};

/// How often, and at which interval, a process tries to lock the file.
const LOCK_TRIES: u32 = 20;
const LOCK_PAUSE: Duration = Duration::from_millis(1);

#[derive(Clone, Debug)]
pub(super) struct Witness {
    path: PathBuf,
    /// Serializes the writes of this process.
    turn: Arc<Mutex<()>>,
    told: Arc<AtomicBool>,
}

impl Witness {
    /// Follows symbolic links, as SQLite does for the log.
    pub(super) fn beside(ledger: &Path, id: LedgerId) -> Self {
        let file = fs::canonicalize(ledger).unwrap_or_else(|_| ledger.to_owned());
        Self {
            path: file.with_file_name(format!(".weir-{id}.witness")),
            turn: Arc::default(),
            told: Arc::default(),
        }
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Returns no marks if the file is missing, or was torn by a crash.
    pub(super) fn read(&self) -> Marks {
        read_marks(&self.path)
    }

    /// The paths of the other witness files in this folder that show a checkpoint of `pipeline`.
    pub(super) fn others_with(&self, pipeline: &PipelineId) -> Vec<String> {
        let has_checkpoint = |path: &PathBuf| {
            let marks = read_marks(path);
            let mark = marks.get(pipeline);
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
        let pipeline = pipeline.clone();
        let written = tokio::task::spawn_blocking(move || witness.replace(pipeline, mark)).await;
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

    /// Keeps the marks of other pipelines, because other processes such as `weir resolve` also
    /// write this file.
    fn replace(&self, pipeline: PipelineId, mark: ProgressMark) -> io::Result<()> {
        let _turn = self.turn.lock().unwrap_or_else(PoisonError::into_inner);
        // Write in place, because a new file would cost more than the decision itself.
        let file = crate::private_file()
            .create(true)
            .truncate(false)
            .open(&self.path)?;
        if !lock_briefly(&file) {
            return Ok(());
        }
        let mut marks = self.read();
        marks.insert(pipeline, mark);
        let marks = serde_json::to_string(&marks)?;
        let text = format!("{marks}\n{}\n", Hash::of(marks.as_bytes()));
        // Leftovers of a longer text come after the hash, and are ignored.
        file.write_all_at(text.as_bytes(), 0)?;
        file.set_len(text.len() as u64)?;
        Ok(())
    }
}

fn read_marks(path: &Path) -> Marks {
    let text = fs::read_to_string(path).unwrap_or_default();
    let mut lines = text.lines();
    let (Some(marks), Some(hash)) = (lines.next(), lines.next()) else {
        return Marks::default();
    };
    if Hash::of(marks.as_bytes()).to_string() != hash {
        return Marks::default();
    }
    serde_json::from_str(marks).unwrap_or_default()
}

/// Keeps other processes from reading a half-written file. Returns false if another process keeps
/// the lock, perhaps because it is frozen. A mark that is left out only makes the witness lag.
fn lock_briefly(file: &File) -> bool {
    for _ in 0..LOCK_TRIES {
        match file.try_lock() {
            Err(TryLockError::WouldBlock) => std::thread::sleep(LOCK_PAUSE),
            // Some file systems have no locks.
            Ok(()) | Err(TryLockError::Error(_)) => return true,
        }
    }
    false
}
