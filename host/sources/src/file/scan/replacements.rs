//! Handles a file that comes again under the name of a delivered one, as the key `replaced` says.
//! This applies only without `follow`. docs/internals/design/file-sources.md describes the
//! sequences.

use std::collections::{BTreeSet, HashMap};
use std::ffi::OsStr;

use weir_records::source::SourceError;

use super::finished::has_delivered_bytes;
use super::known::KnownFile;
use super::names::same_end;
use super::rank::{Ambiguity, FileLocation, MatchRank};
use super::reconciler::Reconciler;
use crate::codes;
use crate::common::config::{Identity, Replaced};
use crate::common::errors::{failed, stop};

impl Reconciler<'_> {
    /// Examines each file that belongs to no split, but has the name of a known file. Call this
    /// before the known files are marked as gone, so that a stop changes nothing.
    pub(super) fn replaced_files(&mut self) -> Result<(), SourceError> {
        if self.scan.scanner.config.follow {
            return Ok(());
        }
        for (known_index, found_index) in self.namesakes() {
            let Some(known_file) = self.scan.known.get(known_index) else {
                continue;
            };
            let decided = known_file
                .splits
                .iter()
                .filter_map(|known_split| self.decided.get(&known_split.split));
            let records: u64 = decided.map(|decided| decided.position.cursor.record).sum();
            // The later steps report a half-read file that has disappeared, or obey `abandon`.
            let is_lost = known_file.matched.is_none() && self.has_unread(known_index);
            if records > 0 && !is_lost && !self.continues(known_index, found_index)? {
                self.apply_replaced(found_index, records)?;
            }
            self.scan.limit_open_files(found_index);
        }
        Ok(())
    }

    /// Pairs each selected file without a split with the known file that had its name last.
    fn namesakes(&self) -> Vec<(usize, usize)> {
        let mut new = self
            .scan
            .found
            .iter()
            .enumerate()
            .filter(|(_, found)| {
                found.owner.is_none()
                    && found.location == FileLocation::Named
                    && found.stamp.size > 0
                    && !found.is_postponed
                    && !found.has_plain_twin
            })
            .peekable();
        if new.peek().is_none() {
            return Vec::new();
        }
        let mut by_name: HashMap<&OsStr, Vec<(usize, &KnownFile)>> = HashMap::new();
        for (known_index, known_file) in self.scan.known.iter().enumerate() {
            if let Some(name) = known_file.path().and_then(|path| path.file_name()) {
                by_name
                    .entry(name)
                    .or_default()
                    .push((known_index, known_file));
            }
        }
        let pairs = new.filter_map(|(found_index, found)| {
            let (known_index, _) = by_name
                .get(found.path.file_name()?)?
                .iter()
                .filter(|(_, known_file)| {
                    known_file
                        .path()
                        .is_some_and(|path| same_end(path, &found.path, found.names))
                })
                // Two patterns may select files with one name in different folders.
                .filter(|(_, known_file)| {
                    let own = known_file
                        .matched
                        .and_then(|(own_index, _)| self.scan.found.get(own_index));
                    !own.is_some_and(|own| {
                        own.location == FileLocation::Named
                            && same_end(&own.path, &found.path, found.names)
                    })
                })
                .max_by_key(|(_, known_file)| {
                    let modified_nanos = known_file
                        .last()
                        .and_then(|last| last.position.evidence.modified_nanos);
                    (!known_file.is_gone(), modified_nanos)
                })?;
            Some((*known_index, found_index))
        });
        pairs.collect()
    }

    /// With `replaced`, matches a file that begins with all bytes of its finished namesake, however
    /// it was created. Returns whether it did.
    fn continues(&mut self, known_index: usize, found_index: usize) -> Result<bool, SourceError> {
        let Some(known_file) = self.scan.known.get(known_index) else {
            return Ok(false);
        };
        // A namesake that was renamed within the pattern keeps its split, or it would be read
        // again.
        let is_still_selected = known_file
            .matched
            .and_then(|(own_index, _)| self.scan.found.get(own_index))
            .is_some_and(|own| own.location == FileLocation::Named);
        let may_continue = matches!(
            self.scan.scanner.config.replaced,
            Some(Replaced::Stop | Replaced::Read)
        );
        let Some(found) = self
            .scan
            .found
            .get_mut(found_index)
            .filter(|_| may_continue && known_file.is_finished && !is_still_selected)
        else {
            return Ok(false);
        };
        found.detect_compression();
        if found.contents.is_none() {
            found
                .open(&BTreeSet::new())
                .map_err(|error| failed(&found.path, &error))?;
        }
        let Some(contents) = &found.contents else {
            return Ok(false);
        };
        // Ranges cannot be read on in a compressed file.
        let is_readable = known_file.splits.len() == 1 || !found.is_compressed();
        if !is_readable
            || has_delivered_bytes(known_file, found, contents)
                .map_err(|error| failed(&found.path, &error))?
                != Some(true)
        {
            return Ok(false);
        }
        self.rematch(known_index, found_index, MatchRank::Successor);
        Ok(true)
    }

    /// Stops at a file that has replaced one with `records` delivered records, skips it, or leaves
    /// it to be read as a new file.
    fn apply_replaced(&mut self, found_index: usize, records: u64) -> Result<(), SourceError> {
        let scanner = self.scan.scanner;
        let Some(found) = self.scan.found.get_mut(found_index) else {
            return Ok(());
        };
        let what = format!(
            "{} was replaced after Weir had delivered records of it ({records})",
            found.path.display()
        );
        let is_news = || scanner.first_time(format!("{what} {:?}", found.stamp));
        let ambiguity = found.ambiguity.map(|(ambiguity, _)| ambiguity);
        match scanner.config.replaced {
            Some(Replaced::Stop) => return Err(stop(codes::REPLACED, what)),
            Some(Replaced::Ignore) => {
                if is_news() {
                    tracing::warn!(
                        "{what}; the new content is ignored, as configured in `replaced`"
                    );
                }
                found.is_ignored = true;
            }
            Some(Replaced::Read) => {
                tracing::info!("{what}; it is read as a new file");
                found.ambiguity = None;
            }
            // Only the bytes that are appended from now on are read.
            None if ambiguity == Some(Ambiguity::OlderState)
                && scanner.config.identity == Identity::Content => {}
            None => {
                if is_news() {
                    tracing::warn!(
                        "{what}; it is read from its beginning, so the sinks get its unchanged \
                         records twice. Set `replaced: stop` to stop at such a file, or \
                         `replaced: read` if its records are new or the sinks upsert them"
                    );
                }
                found
                    .ambiguity
                    .take_if(|(ambiguity, _)| *ambiguity == Ambiguity::Edited);
            }
        }
        Ok(())
    }
}
