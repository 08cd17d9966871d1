//! Commits and aborts transactions. Any instance can do either at any time, because the marker
//! object has all the state.
//!
//! The marker object changes before the uploads do. No file appears before it says `committing`,
//! and no upload is aborted before it says `aborted`.

use weir_s3::UploadedPart;
use weir_s3_link::Platform;
use weir_sdk::error::{conflict, refused};
use weir_sdk::{Error, Verdict, warn};

use crate::bucket::{Bucket, Completion};
use crate::note::{self, File, Note, State, Stored, Write};

/// The pause between two checks for a file whose upload is gone.
const LOOK_PAUSE_MS: u64 = 500;
/// The most missing files that are logged. The host drops the lines of a plugin that logs much
/// more.
const LOGGED_KEYS: usize = 100;

/// One call of `commit` or `abort`.
pub(crate) struct Settling<'a, P: Platform> {
    pub(crate) bucket: &'a Bucket<P>,
    pub(crate) label: &'a str,
    /// How long to wait for a missing file, because another committer may still be completing it.
    pub(crate) patience_ms: u64,
}

/// The parts of a file's upload, if they are all there.
type Whole = Option<Vec<UploadedPart>>;

impl<P: Platform> Settling<'_, P> {
    pub(crate) fn commit(self, id: &str) -> Result<Verdict, Error> {
        let mut found = note::read(self.bucket, self.label)?;
        // The loop ends, because each iteration finds the marker object in a later state.
        loop {
            let Some(stored) = found.filter(|stored| stored.note.id.is_some()) else {
                return Ok(Verdict::Unknown);
            };
            if stored.note.id.as_deref() != Some(id) {
                return Err(refused(format!(
                    "the marker object of {} belongs to another transaction; make sure that no \
                     other host runs with a copy of this ledger",
                    self.label
                )));
            }
            found = match stored.note.state {
                State::Committed => return Ok(Verdict::AlreadyCommitted),
                State::Aborted => {
                    return self
                        .bucket
                        .abort_uploads(&stored.note.files)
                        .map(|()| Verdict::Lost);
                }
                State::Committing => return self.publish(&stored, None),
                State::Open => {
                    let uploads = self.look_at(&stored.note.files)?;
                    // An upload is also gone if another committer has completed it. That committer
                    // has changed the marker object, so this conditional write then fails.
                    let state = if uploads.iter().all(Option::is_some) {
                        State::Committing
                    } else {
                        State::Aborted
                    };
                    match self.change(&stored, state)? {
                        Write::Done(stored) if state == State::Committing => {
                            return self.publish(&stored, Some(uploads));
                        }
                        Write::Done(stored) => Some(stored),
                        Write::Lost(found) => found,
                    }
                }
            };
        }
    }

    pub(crate) fn abort(self) -> Result<(), Error> {
        let mut found = note::read(self.bucket, self.label)?;
        loop {
            let written = match &found {
                None => note::write(
                    self.bucket,
                    self.label,
                    None,
                    Note {
                        state: State::Aborted,
                        id: None,
                        files: Vec::new(),
                    },
                )?,
                Some(stored) => match stored.note.state {
                    State::Open => self.change(stored, State::Aborted)?,
                    State::Aborted => return self.bucket.abort_uploads(&stored.note.files),
                    State::Committed => {
                        return Err(conflict(format!("{} is committed", self.label)));
                    }
                    // Finish the commit first: under `at-most-once`, the host takes a conflict to
                    // mean that the transaction is visible.
                    State::Committing => {
                        let rest = if self.publish(stored, None)? == Verdict::Unknown {
                            ", but some of its files are missing"
                        } else {
                            ""
                        };
                        return Err(conflict(format!("{} is committed{rest}", self.label)));
                    }
                },
            };
            found = match written {
                Write::Done(stored) => Some(stored),
                Write::Lost(found) => found,
            };
        }
    }

    fn change(&self, stored: &Stored, state: State) -> Result<Write, Error> {
        note::write(
            self.bucket,
            self.label,
            Some(stored),
            Note {
                state,
                ..stored.note.clone()
            },
        )
    }

    fn look_at(&self, files: &[File]) -> Result<Vec<Whole>, Error> {
        let listed = self.bucket.list_parts(files)?;
        Ok(files
            .iter()
            .zip(listed)
            .map(|(file, parts)| is_whole(file, &parts).then_some(parts))
            .collect())
    }

    /// Makes all files of a `committing` transaction visible. Pass `uploads` if their parts are
    /// already listed, which saves a second listing.
    fn publish(&self, stored: &Stored, uploads: Option<Vec<Whole>>) -> Result<Verdict, Error> {
        let (mut missing, mut failure) = self.complete(stored.note.files.clone(), uploads)?;
        let until_ms = self.bucket.now_ms() + self.patience_ms;
        while !missing.is_empty() {
            let is_last = self.bucket.now_ms() >= until_ms;
            // Another committer may have finished, and a reader may have taken the files since.
            if note::read(self.bucket, self.label)?
                .is_some_and(|found| found.note.state == State::Committed)
            {
                return Ok(Verdict::AlreadyCommitted);
            }
            if is_last {
                return failure.map_or_else(|| Ok(self.report(&missing)), Err);
            }
            self.bucket.pause(LOOK_PAUSE_MS.min(self.patience_ms));
            (missing, failure) = self.complete(missing, None)?;
        }
        let committed = Note {
            state: State::Committed,
            id: stored.note.id.clone(),
            files: Vec::new(),
        };
        // This write can fail its condition only if the marker object has expired. The files are
        // visible then, too.
        note::write(self.bucket, self.label, Some(stored), committed).map(|_| Verdict::Committed)
    }

    /// Completes the uploads that have all their parts. Returns the files that still have no
    /// object, and the first error that the store gave for completing one of them.
    fn complete(
        &self,
        files: Vec<File>,
        uploads: Option<Vec<Whole>>,
    ) -> Result<(Vec<File>, Option<Error>), Error> {
        let uploads = uploads.map_or_else(|| self.look_at(&files), Ok)?;
        let mut whole = Vec::new();
        let mut doubtful = Vec::new();
        for (file, parts) in files.into_iter().zip(uploads) {
            match parts {
                Some(parts) => whole.push((file, parts)),
                None => doubtful.push((file, None)),
            }
        }
        for (completion, (file, _)) in self.bucket.complete(&whole)?.into_iter().zip(whole) {
            match completion {
                Completion::Done => {}
                Completion::Gone => doubtful.push((file, None)),
                Completion::Disputed(error) => doubtful.push((file, Some(error))),
            }
        }
        // An object key contains the label, so only this upload can have created the object.
        let exist = self
            .bucket
            .exist(doubtful.iter().map(|(file, _)| file.key.as_str()))?;
        let missing = doubtful
            .into_iter()
            .zip(exist)
            .filter(|(_, exists)| !exists);
        let (missing, failures): (Vec<File>, Vec<Option<Error>>) =
            missing.map(|(doubtful, _)| doubtful).unzip();
        Ok((missing, failures.into_iter().flatten().next()))
    }

    fn report(&self, missing: &[File]) -> Verdict {
        warn!(
            "{} files of {} have neither an upload nor an object. Either a reader has removed \
             them, or something has aborted their uploads. The transaction's other files are \
             visible",
            missing.len(),
            self.label
        );
        for file in missing.iter().take(LOGGED_KEYS) {
            warn!("missing: {}", self.bucket.name_of(&file.key));
        }
        Verdict::Unknown
    }
}

/// Whether an upload has all its parts. SeaweedFS lists an upload that is gone as one without
/// parts, so a successful listing proves nothing. A store that compresses may list other sizes, but
/// it has checked each part against its `Content-MD5`, so the number of parts is enough. The size
/// is compared for the marker objects of Weir 0.3.0, which lack that number.
fn is_whole(file: &File, parts: &[UploadedPart]) -> bool {
    let is_consecutive = parts
        .iter()
        .zip(1..)
        .all(|(part, number)| part.number == number);
    !parts.is_empty()
        && is_consecutive
        && (Some(parts.len() as u64) == file.parts
            || Some(parts.iter().map(|part| part.size).sum()) == file.bytes)
}
