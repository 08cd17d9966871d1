//! Handles a file that comes again under the name of a delivered one, or that resembles one. It is
//! read again only if the key `replaced` or an operator's answer says so, or if it is the next file
//! of a log. docs/internals/design/file-sources.md describes the sequences.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ffi::OsStr;
use std::path::Path;

use weir_records::source::SourceError;

use super::finished::has_delivered_bytes;
use super::found::FoundFile;
use super::known::KnownFile;
use super::lookup::FileLookup;
use super::names::{before_rotation, is_derived, same_end};
use super::rank::{Ambiguity, FileLocation, MatchRank};
use super::reconciler::Reconciler;
use crate::codes;
use crate::common::config::{FileSourceConfig, Identity, Replaced};
use crate::common::errors::{failed, stop};
use crate::common::identity::short_hash;
use crate::common::pattern::natural_key;
use crate::common::questions::{READ, about_replacement, undoes_later_file};

/// So many bytes at its end tell whether a file has only grown since its question.
const SAMPLE_BYTES: u64 = 64 * 1024;

impl Reconciler<'_> {
    /// Examines each file that belongs to no split, but has the name of a known file or resembles
    /// one. Call this before the known files are marked as gone, so that a stop changes nothing.
    pub(super) fn replaced_files(&mut self) -> Result<(), SourceError> {
        let scanner = self.scan.scanner;
        let mut pairs = BTreeMap::new();
        for (found_index, found) in self.scan.found.iter_mut().enumerate() {
            if found.owner.is_some() {
                continue;
            }
            // The earlier file may be forgotten by now, but the answer still holds.
            let event = event_start(&scanner.config, found, None);
            found.is_ignored =
                answer(&scanner.config, &event, found).is_some_and(|(reads, _)| !reads);
            pairs.extend(found.ambiguity.map(|(_, known)| (found_index, known)));
        }
        // Under another name, a similar beginning points only to a log. Exports share their header.
        pairs.retain(|_, known| {
            let known_file = self.scan.known.get(*known);
            known_file.is_some_and(|it| it.matched.is_none() && self.has_grown(it))
        });
        pairs.extend(self.namesakes());
        if !pairs.is_empty() {
            self.lookup = FileLookup::of(&self.scan);
        }
        let last = (scanner.config.ordered && !pairs.is_empty())
            .then(|| self.last_delivered())
            .flatten();
        for (found_index, known_index) in pairs {
            let Some((known_file, found)) = self.scan.pair(known_index, found_index) else {
                continue;
            };
            // A followed file's records may be on their way to the sinks.
            let positions = known_file
                .splits
                .iter()
                .filter_map(|it| match scanner.config.follow {
                    true => scanner
                        .current(&it.split, self.decided)
                        .map(|it| it.cursor.record),
                    false => self
                        .decided
                        .get(&it.split)
                        .map(|it| it.position.cursor.record),
                });
            let records: u64 = positions.sum();
            // The later steps ask about a half-read file that has disappeared.
            let is_lost = known_file.matched.is_none()
                && self.has_unread(known_index)
                && !scanner.holds(&known_file.id);
            let is_log = scanner.config.replaced.is_none() && self.is_next_log(known_file, found);
            let event = event_start(&scanner.config, found, Some(known_file));
            // An operator may have skipped all of the earlier file, as a repeat of a delivered one.
            let was_skipped = known_file
                .last()
                .is_some_and(|it| it.position.range.already_read_to > 0);
            if (records > 0 || was_skipped)
                && !is_lost
                && !is_log
                && !self.continues(known_index, found_index)?
                && self.open(found_index)?
                && !self.awaits_restore(found_index)?
            {
                self.apply_replaced(found_index, records, &event, last.as_deref());
            }
            self.scan.limit_open_files(found_index);
        }
        Ok(())
    }

    /// Whether a found file follows a known one as the next file of a log: the known file was
    /// rotated, or it has grown in the past and the found one does not resemble it.
    fn is_next_log(&self, known_file: &KnownFile, found: &FoundFile) -> bool {
        let own = self.found_as(known_file);
        own.is_some_and(|own| is_derived(&own.path) && own.path != found.path)
            || (self.has_grown(known_file) && found.ambiguity.is_none())
    }

    /// Whether this scan or an earlier one has seen a known file grow.
    fn has_grown(&self, known_file: &KnownFile) -> bool {
        let size = self.found_as(known_file).map_or(0, |own| own.stamp.size);
        known_file.last().is_some_and(|last| {
            let evidence = &last.position.evidence;
            evidence.has_grown || size > evidence.largest_size
        })
    }

    pub(super) fn found_as(&self, known_file: &KnownFile) -> Option<&FoundFile> {
        let (found_index, _) = known_file.matched?;
        self.scan.found.get(found_index)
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
                    !self.found_as(known_file).is_some_and(|own| {
                        own.location == FileLocation::Named
                            && same_end(&own.path, &found.path, found.names)
                    })
                })
                .max_by_key(|(_, known_file)| {
                    (!known_file.is_gone(), known_file.modified_nanos())
                })?;
            Some((found_index, *known_index))
        });
        pairs.collect()
    }

    /// Without `follow`, matches a file that begins with all bytes of its finished namesake, however
    /// it was created. Returns whether it did.
    fn continues(&mut self, known_index: usize, found_index: usize) -> Result<bool, SourceError> {
        let Some(known_file) = self.scan.known.get(known_index) else {
            return Ok(false);
        };
        // A namesake that was renamed within the pattern keeps its split, or it would be read
        // again.
        let is_still_selected = self
            .found_as(known_file)
            .is_some_and(|own| own.location == FileLocation::Named);
        let config = &self.scan.scanner.config;
        let may_continue = config
            .replaced
            .map_or(config.identity != Identity::File, |it| {
                it != Replaced::Ignore
            });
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

    /// The path of the delivered file whose name sorts last.
    fn last_delivered(&self) -> Option<String> {
        let positions = self.scan.known.iter().filter_map(KnownFile::last);
        positions
            .map(|last| &last.position)
            .filter(|it| it.cursor.record > 0)
            .max_by_key(|it| order_key(it.path()))
            .map(|it| it.path.clone())
    }

    /// Asks about a file that has replaced one with `records` delivered records, skips it, or
    /// leaves it to be read as a new file. With `ordered`, `last` is the last delivered file.
    fn apply_replaced(
        &mut self,
        found_index: usize,
        records: u64,
        event: &str,
        last: Option<&str>,
    ) {
        let scanner = self.scan.scanner;
        let config = &scanner.config;
        let saw_rotation = self.scan.saw_rotation;
        let Some(found) = self.scan.found.get_mut(found_index) else {
            return;
        };
        let what = format!(
            "{} was replaced after Weir had delivered records of it ({records})",
            found.path.display()
        );
        let is_older_state = matches!(found.ambiguity, Some((Ambiguity::OlderState, _)));
        if let Some((reads, size)) = answer(config, event, found) {
            if !reads {
                found.skip(size, config.follow);
            }
            return;
        }
        let later = last.filter(|last| order_key(Path::new(last)) > order_key(&found.path));
        if let Some(later) = later.filter(|_| config.replaced == Some(Replaced::Read)) {
            let event = format!("{event}{}", found.state());
            return self.unanswered.push(undoes_later_file(&what, later, event));
        }
        match (config.replaced, config.identity) {
            (Some(Replaced::Read), _) | (None, Identity::File) => {
                tracing::info!("{what}; it is read as a new file");
            }
            (Some(Replaced::Ignore), _) => {
                if scanner.first_time(format!("{what} {:?}", found.stamp)) {
                    tracing::info!(
                        "{what}; the new content is ignored, as configured in `replaced`"
                    );
                }
                found.skip(found.stamp.size, config.follow);
            }
            (None, Identity::Content) if is_older_state => found.skip(found.stamp.size, true),
            // The next scan may find the earlier file under its new name.
            _ if saw_rotation => found.is_ignored = true,
            (Some(Replaced::Stop) | None, _) => {
                let event = format!("{event}{}", found.state());
                let error = stop(codes::REPLACED, what).asking(about_replacement(event));
                self.unanswered.push(error);
            }
        }
    }
}

/// The event that a file has come again, up to the file's [state](FoundFile::state). A followed
/// file may grow while its question is open, so the `earlier` file identifies the event.
fn event_start(
    config: &FileSourceConfig,
    found: &FoundFile,
    earlier: Option<&KnownFile>,
) -> String {
    let name = found.path.file_name().unwrap_or_default().display();
    match earlier
        .and_then(KnownFile::last)
        .filter(|_| config.follow && !found.is_compressed())
    {
        Some(last) => format!(
            "replacement of {name} after split {} with size ",
            last.split
        ),
        None => format!("replacement of {name} with size "),
    }
}

/// Whether an operator has answered to read a file that has come again, and the size that the file
/// had then. An answer holds while the file is unchanged. With `follow`, it also holds once the file
/// has grown.
fn answer(config: &FileSourceConfig, start: &str, found: &FoundFile) -> Option<(bool, u64)> {
    config.answers.endings_after(start).find_map(|state| {
        let size = state.split(',').next()?.parse().ok()?;
        let has_grown = config.follow && found.stamp.size > size;
        let holds = match found.sample_before(size) {
            Some(sample) if has_grown => state.ends_with(&sample),
            _ => state.starts_with(&found.size_and_time()),
        };
        let choice = config.answers.choice(&format!("{start}{state}"))?;
        holds.then_some((choice == READ, size))
    })
}

impl FoundFile {
    /// The end of the event of a replacement: the file's size, modification time and last bytes.
    fn state(&self) -> String {
        let sample = self.sample_before(self.stamp.size).unwrap_or_default();
        format!("{}{sample}", self.size_and_time())
    }

    fn size_and_time(&self) -> String {
        let stamp = &self.stamp;
        format!("{}, changed at {}, ", stamp.size, stamp.modified_nanos)
    }

    /// A hash of the bytes before `end`, if the file is open and not compressed.
    fn sample_before(&self, end: u64) -> Option<String> {
        let contents = self.contents.as_ref().filter(|_| !self.is_compressed())?;
        let bytes = contents
            .before(end, end.min(SAMPLE_BYTES) as usize)
            .ok()??;
        Some(format!("hash {}", short_hash(&bytes)))
    }

    /// Leaves out the file's first `size` bytes if it `may_grow`, and otherwise the whole file.
    fn skip(&mut self, size: u64, may_grow: bool) {
        if may_grow && !self.is_compressed() {
            self.skipped_bytes = size;
        } else {
            self.is_ignored = true;
        }
    }
}

/// A rotated log sorts under the name that it had before, because it is the older file.
fn order_key(path: &Path) -> Vec<u8> {
    natural_key(before_rotation(path).as_os_str().as_encoded_bytes())
}
