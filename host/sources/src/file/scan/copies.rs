//! Handles new files that rotation may have made from another one: compressed files, and copies.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io::{self, ErrorKind};
use std::time::Duration;

use weir_protocol::question::{Question, SKIP};
use weir_records::source::{BlockCause, SourceError};

use super::contents::FileContents;
use super::found::{FoundFile, warn_unreadable};
use super::known::KnownFile;
use super::names::{family, is_derived};
use super::reconciler::{FileTreatment, Reconciler};
use crate::codes;
use crate::common::config::Identity;
use crate::common::errors::{broken, is_broken, unreadable};
use crate::common::identity::FileStamp;
use crate::common::questions::READ;

/// The number of identical bytes that proves a copy.
const COPY_BYTES: u64 = 256;

impl Reconciler<'_> {
    /// Handles a new compressed file. With `follow`, it is read only once it is complete.
    pub(super) fn classify_compressed(
        &mut self,
        found_index: usize,
    ) -> Result<FileTreatment, SourceError> {
        let scanner = self.scan.scanner;
        let read = Ok(FileTreatment::Read { after: 0, start: 0 });
        let Some(found) = self.scan.found.get(found_index) else {
            return read;
        };
        if found.has_plain_twin {
            if !scanner.config.follow
                && scanner.first_time(format!("twin {}", found.path.display()))
            {
                tracing::warn!(file = %found.path.display(),
                    "this compressed file is skipped as long as its uncompressed original \
                     exists");
            }
            return Ok(FileTreatment::Later);
        }
        if !scanner.config.follow {
            if found.stamp.size == 0 {
                return Err(broken(
                    &found.path,
                    &io::Error::new(ErrorKind::UnexpectedEof, "it is empty"),
                ));
            }
            return read;
        }
        if let Some(found) = self
            .scan
            .found
            .get_mut(found_index)
            .filter(|found| found.contents.is_none())
        {
            let size = found.stamp.size;
            match found.open(&BTreeSet::new()) {
                // The compressed file was completed after the matching, so it may still turn out to
                // be a known file.
                Ok(()) if found.is_unavailable || found.stamp.size != size => {
                    return Ok(FileTreatment::Rotating);
                }
                Ok(()) => {}
                Err(error) if error.kind() == ErrorKind::NotFound => {
                    return Ok(FileTreatment::Rotating);
                }
                Err(error) if is_broken(&error) => {}
                Err(error) => {
                    warn_unreadable(scanner, &found.path, &error);
                    return Ok(FileTreatment::Later);
                }
            }
        }
        if let Some(contents) = self
            .scan
            .found
            .get(found_index)
            .and_then(|found| found.contents.as_ref())
        {
            if contents.length == 0 {
                return Ok(FileTreatment::Old);
            }
            let start = contents.decompressed_nuls();
            if self.awaits_restore(found_index)? {
                return Ok(FileTreatment::Later);
            }
            return Ok(FileTreatment::Read { after: 0, start });
        }
        if self.still_waits(
            found_index,
            scanner.state.timeouts.compressing,
            FileStamp::ne,
        ) {
            return Ok(FileTreatment::Later);
        }
        let Some(found) = self.scan.found.get(found_index) else {
            return read;
        };
        // If a related known file is missing, this broken file may hold its unread data, so stop.
        let relative = |known_file: &KnownFile| {
            known_file.matched.is_none()
                && !known_file.is_gone()
                && known_file
                    .path()
                    .is_some_and(|path| family(path) == family(&found.path))
        };
        if self.scan.known.iter().any(relative) {
            return Err(broken(
                &found.path,
                &io::Error::new(
                    ErrorKind::UnexpectedEof,
                    "it ends too early, and has not changed for a while",
                ),
            ));
        }
        let what = "cannot be decompressed to its end, and has not changed for a while. Replace \
                    it with a complete copy, or list it under `exclude`";
        scanner.note_blocked(&found.path, BlockCause::Incomplete, what);
        Ok(FileTreatment::Later)
    }

    /// Whether the file has been unchanged for less than `patience`. `has_changed` compares an
    /// earlier stamp with the present one.
    pub(super) fn still_waits(
        &mut self,
        found_index: usize,
        patience: Duration,
        has_changed: impl Fn(&FileStamp, &FileStamp) -> bool,
    ) -> bool {
        let now = self.scan.now;
        let Some(found) = self.scan.found.get(found_index) else {
            return false;
        };
        let entry = self
            .cache
            .waiting
            .entry(found.path.clone())
            .or_insert((found.stamp, now));
        if has_changed(&entry.0, &found.stamp) {
            *entry = (found.stamp, now);
        }
        let left = patience.saturating_sub(now.duration_since(entry.1));
        if !left.is_zero() {
            self.wait_for(left);
        }
        !left.is_zero()
    }

    /// Whether the file's compressed copy has a split. A scan can have found only the copy, while
    /// the file was being renamed.
    pub(super) fn has_compressed_split(&self, found_index: usize) -> bool {
        if !self.scan.scanner.config.follow {
            return false;
        }
        let Some(found) = self.scan.found.get(found_index) else {
            return false;
        };
        let known_file = self
            .lookup
            .compressed
            .get(&found.path)
            .and_then(|compressed| {
                self.scan
                    .known
                    .get(self.scan.found.get(*compressed)?.owner?)
            });
        let proof = || {
            found
                .contents
                .as_ref()?
                .check_hashes(&known_file?.id, &known_file?.last()?.position)
                .ok()
        };
        proof().is_some_and(|proof| proof.begins && proof.tail)
    }

    /// Checks for a copy of an existing log. Copy-and-truncate rotation empties the log soon after
    /// the copy; a backup does not.
    pub(super) fn classify_copy(
        &mut self,
        found_index: usize,
    ) -> Result<Option<FileTreatment>, SourceError> {
        let scanner = self.scan.scanner;
        let Some(found) = self
            .scan
            .found
            .get(found_index)
            .filter(|found| is_derived(&found.path))
        else {
            return Ok(None);
        };
        let size = found.stamp.size;
        let originals = self
            .lookup
            .names
            .get(&OsString::from(family(&found.path)))
            .into_iter()
            .flatten();
        let mut originals = originals
            .filter_map(|found_index| Some((*found_index, self.scan.found.get(*found_index)?)))
            .filter(|(_, other)| !other.is_compressed());
        // Prefer an original that is at least as large as the copy. A smaller one may have grown
        // since it was listed.
        let original = originals
            .clone()
            .find(|(_, other)| other.stamp.size >= size)
            .or_else(|| originals.next());
        // A copy is made after its original.
        let is_younger = |(_, original): &(usize, &FoundFile)| {
            found.stamp.created_nanos.is_none()
                || found.stamp.created_nanos > original.stamp.created_nanos
        };
        let (Some((known_index, original)), Some(copy)) =
            (original.filter(is_younger), &found.contents)
        else {
            return Ok(None);
        };
        let whole = match original.reopen() {
            Ok((file, stamp)) => FileContents::plain(file, stamp.size),
            Err(error) => {
                return Ok((error.kind() == ErrorKind::NotFound).then_some(FileTreatment::Rotating));
            }
        };
        if original.is_postponed
            || !copy
                .is_beginning_of(&whole)
                .map_err(|error| unreadable(&found.path, &error))?
        {
            let was_emptied = original.is_postponed || !self.scan.has_only_grown(known_index);
            return Ok(was_emptied.then_some(FileTreatment::Rotating));
        }
        let file = found.path.display().to_string();
        let has_creation_time = found.stamp.created_nanos.is_some();
        let from = original.path.display().to_string();
        let event = format!(
            "copy of {size} bytes, changed at {}",
            found.stamp.modified_nanos
        );
        let is_copy = match scanner.config.identity {
            Identity::File => return Ok(None),
            Identity::Content => true,
            Identity::Auto
                if self.still_waits(found_index, scanner.state.timeouts.copied, FileStamp::ne) =>
            {
                return Ok(Some(FileTreatment::Later));
            }
            Identity::Auto if size >= COPY_BYTES && has_creation_time => true,
            Identity::Auto => match scanner.config.answers.choice(&event) {
                Some(choice) => choice == SKIP,
                None => {
                    let message = format!(
                        "{file} is identical to the beginning of {from}, so it may be a copy. To \
                         skip all such files, set `identity: content`; to read them, set \
                         `identity: file`"
                    );
                    let question = Question::about([event])
                        .choice(READ, "Weir reads the file. If it is a copy, its records are duplicated.")
                        .choice(SKIP, "Weir skips the file's present contents. If it is no copy, those records stay missing.");
                    let error = SourceError::stop(codes::SKIPPED_FILE, message);
                    self.unanswered.push(error.asking(question));
                    return Ok(Some(FileTreatment::Later));
                }
            },
        };
        if is_copy {
            tracing::info!(%file, "the file is a copy of the beginning of {from}, so it is not read");
        }
        Ok(is_copy.then_some(FileTreatment::Read {
            after: size,
            start: 0,
        }))
    }
}
