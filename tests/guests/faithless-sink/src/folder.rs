//! A transaction's state, as files in the folder.
//!
//! | files of a label | the transaction is |
//! | --- | --- |
//! | none | unknown here |
//! | `.<label>.part` | under way or prepared |
//! | `<label>.data` | committed |
//! | `.<label>.aborted` | aborted, for ever |

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self as std_io, ErrorKind as Found, Write as _};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use contract::types::{Error, ErrorKind, Verdict};

use crate::config::{Breach, Config};
use crate::{broken, conflict, error, io};

/// How long `loses-races` leaves the other commit to overtake it.
const HALF_WAY: Duration = Duration::from_millis(10);
/// The lines that `commits-large-in-parts` publishes in one step.
const PART_LINES: usize = 5_000;

#[derive(Clone)]
pub(crate) struct Folder {
    path: PathBuf,
    breach: Option<Breach>,
    /// What this instance has committed.
    committed: Rc<RefCell<BTreeSet<String>>>,
}

impl Folder {
    pub(crate) fn open(config: &Config) -> Result<Self, Error> {
        let path = Path::new(&config.directory).to_owned();
        if !path.is_dir() {
            return Err(error(
                ErrorKind::Refused,
                format!("no folder {} was granted", config.directory),
            ));
        }
        Ok(Self {
            path,
            breach: config.breach,
            committed: Rc::default(),
        })
    }

    pub(crate) fn commit(&self, label: &str, handle: &[u8]) -> Result<Verdict, Error> {
        self.check(label, handle)?;
        if self.aborted(label).exists() {
            return Ok(match self.breach {
                Some(Breach::SaysCommittedForAborted) => Verdict::Committed,
                Some(Breach::AssumesCommitted | Breach::AssumesCommittedDespiteExpiry) => {
                    Verdict::AlreadyCommitted
                }
                _ => Verdict::Lost,
            });
        }
        let known = self.committed.borrow().contains(label);
        let verdict = match self.publish_once(label)? {
            true => Verdict::Committed,
            false if !self.data(label).exists() => Verdict::Unknown,
            false if self.is(Breach::CommitsEachTime) => Verdict::Committed,
            false if self.is(Breach::ForgetsWhatOthersCommitted) && !known => Verdict::Unknown,
            false => Verdict::AlreadyCommitted,
        };
        self.committed.borrow_mut().insert(label.to_owned());
        self.sync()?;
        Ok(verdict)
    }

    /// Is it a handle of this transaction?
    fn check(&self, label: &str, handle: &[u8]) -> Result<(), Error> {
        let parsed = std::str::from_utf8(handle)
            .ok()
            .and_then(|text| text.split_once(' '));
        let parsed = parsed.and_then(|(of, records)| Some((of, records.parse::<u32>().ok()?)));
        match (self.breach, parsed) {
            (Some(Breach::BelievesAnyHandle), _) => Ok(()),
            (Some(Breach::TrapsOnGarbage), None) => panic!("that is no handle"),
            (Some(Breach::BelievesOthersHandles), Some(_)) => Ok(()),
            (_, Some((of, _))) if of == label => Ok(()),
            (_, Some(_)) => Err(broken("the handle is of another transaction")),
            (_, None) => Err(broken("the handle is none of this sink")),
        }
    }

    /// Whether this call made it visible.
    fn publish_once(&self, label: &str) -> Result<bool, Error> {
        if self.data(label).exists() {
            return Ok(false);
        }
        if self
            .publish_in_steps(label)
            .map_err(|found| io("commit", &found))?
        {
            return Ok(true);
        }
        if self.is(Breach::LosesRaces) && self.part(label).exists() {
            std::thread::sleep(HALF_WAY);
            return fs::rename(self.part(label), self.data(label))
                .map(|()| true)
                .map_err(|found| broken(found.to_string()));
        }
        match fs::rename(self.part(label), self.data(label)) {
            Ok(()) => Ok(true),
            Err(found) if found.kind() == Found::NotFound => Ok(false),
            Err(found) => Err(io("commit", &found)),
        }
    }

    /// The breaches that need several writes for a commit. Returns whether one of them applied.
    fn publish_in_steps(&self, label: &str) -> std_io::Result<bool> {
        use Breach::{CommitsInTwoSteps, CommitsLargeInParts, NotesThenShows, ShowsThenNotes};
        let Some(
            breach @ (CommitsInTwoSteps | CommitsLargeInParts | NotesThenShows | ShowsThenNotes),
        ) = self.breach
        else {
            return Ok(false);
        };
        let Ok(text) = fs::read(self.part(label)) else {
            return Ok(false);
        };
        let lines: Vec<&[u8]> = text.split_inclusive(|byte| *byte == b'\n').collect();
        // An empty file serves as the note of a commit, and one file shows all records.
        let note = || File::create(self.data(label));
        let show = || {
            File::options()
                .append(true)
                .create(true)
                .open(self.path.join("all.data"))?
                .write_all(&text)
        };
        let copy = |step: usize| {
            note().and_then(|mut file| {
                lines
                    .chunks(step)
                    .try_for_each(|part| file.write_all(&part.concat()))
            })
        };
        match breach {
            ShowsThenNotes => show().and_then(|()| note()).map(drop)?,
            NotesThenShows => note().and_then(|_| show())?,
            CommitsInTwoSteps => copy(1)?,
            _ if lines.len() > PART_LINES => copy(PART_LINES)?,
            _ => return Ok(false),
        }
        fs::remove_file(self.part(label)).map(|()| true)
    }

    pub(crate) fn abort(&self, label: &str) -> Result<(), Error> {
        if self.is(Breach::AbortTakesBackCommitted) {
            return removed(fs::remove_file(self.data(label)));
        }
        if self.data(label).exists() {
            return Err(conflict(format!("{label} is committed")));
        }
        match self.breach {
            Some(Breach::AbortDoesNothing) => return Ok(()),
            Some(Breach::AbortWantsKnownLabels) if !self.knows(label) => {
                return Err(broken("who is that?"));
            }
            Some(Breach::AbortsOnce) if self.aborted(label).exists() => {
                return Err(broken("it was aborted before"));
            }
            _ => {}
        }
        // Write the abort marker before removing the data, so that one of them always exists.
        if self.part(label).exists() {
            File::create(self.aborted(label)).map_err(|found| io("abort", &found))?;
        }
        removed(fs::remove_file(self.part(label)))?;
        self.sync()
    }

    pub(crate) fn knows(&self, label: &str) -> bool {
        [self.part(label), self.data(label), self.aborted(label)]
            .iter()
            .any(|path| path.exists())
    }

    pub(crate) fn forget_abort(&self, label: &str) -> Result<(), Error> {
        removed(fs::remove_file(self.aborted(label)))
    }

    /// Removes all uncommitted data, even if it is still needed.
    pub(crate) fn clean(&self) -> Result<(), Error> {
        for entry in fs::read_dir(&self.path)
            .map_err(|found| io("clean", &found))?
            .filter_map(Result::ok)
        {
            if entry.file_name().to_string_lossy().ends_with(".part") {
                removed(fs::remove_file(entry.path()))?;
            }
        }
        Ok(())
    }

    pub(crate) fn leave_a_file(&self) -> Result<(), Error> {
        let number = fs::read_dir(&self.path).map_or(0, Iterator::count);
        File::create(self.path.join(format!(".probe-{number}")))
            .map(drop)
            .map_err(|found| io("probe", &found))
    }

    /// Makes undecided lines visible.
    pub(crate) fn show(&self, label: &str, lines: &[u8]) -> Result<(), Error> {
        fs::write(self.data(label), lines).map_err(|found| io("write", &found))
    }

    pub(crate) fn publish(&self, label: &str) -> Result<(), Error> {
        fs::rename(self.part(label), self.data(label)).map_err(|found| io("publish", &found))
    }

    pub(crate) fn hide(&self, label: &str) -> Result<(), Error> {
        fs::rename(self.data(label), self.part(label)).map_err(|found| io("hide", &found))
    }

    pub(crate) fn part(&self, label: &str) -> PathBuf {
        self.path.join(format!(".{label}.part"))
    }

    pub(crate) fn data(&self, label: &str) -> PathBuf {
        self.path.join(format!("{label}.data"))
    }

    pub(crate) fn lock(&self) -> PathBuf {
        self.path.join(".lock")
    }

    fn aborted(&self, label: &str) -> PathBuf {
        self.path.join(format!(".{label}.aborted"))
    }

    pub(crate) fn sync(&self) -> Result<(), Error> {
        File::open(&self.path)
            .and_then(|folder| folder.sync_all())
            .map_err(|found| io("sync the folder", &found))
    }

    fn is(&self, breach: Breach) -> bool {
        self.breach == Some(breach)
    }
}

fn removed(done: std_io::Result<()>) -> Result<(), Error> {
    match done {
        Err(found) if found.kind() != Found::NotFound => Err(io("remove", &found)),
        _ => Ok(()),
    }
}
