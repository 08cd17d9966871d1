//! Chooses the few known files that a found file must be compared with.

use std::collections::HashMap;
use std::ffi::OsString;

use super::found::{FoundFile, links};
use super::known::KnownFile;
use super::names::family;

/// Maximum number of known files to compare with a found file, per index key. Those with the
/// closest modification time are chosen.
const MAX_CANDIDATES: usize = 32;

/// An index of the unmatched known files, which avoids comparing all pairs.
#[derive(Default)]
pub(super) struct CandidateIndex {
    names: HashMap<OsString, Vec<usize>>,
    seconds: HashMap<u64, Vec<usize>>,
    families: HashMap<String, Vec<usize>>,
}

impl CandidateIndex {
    pub(super) fn of(known: &[KnownFile], found: &[FoundFile]) -> Self {
        // Most known files may be long gone, so only the names that exist on disk get an entry.
        let names = found
            .iter()
            .filter(|found| found.owner.is_none())
            .filter_map(|found| found.path.file_name());
        let mut index = Self {
            names: names.map(|name| (name.to_owned(), Vec::new())).collect(),
            ..Self::default()
        };
        for (known_index, known_file) in known
            .iter()
            .enumerate()
            .filter(|(_, known_file)| known_file.matched.is_none())
        {
            let Some(position) = known_file.last().map(|known_split| &known_split.position) else {
                continue;
            };
            if let Some(namesakes) = position
                .path()
                .file_name()
                .and_then(|name| index.names.get_mut(name))
            {
                namesakes.push(known_index);
            }
            if let Some(modified_nanos) = position.evidence.modified_nanos {
                index
                    .seconds
                    .entry(modified_nanos / 1_000_000_000)
                    .or_default()
                    .push(known_index);
            }
            if !known_file.is_gone() {
                for path in links(position.path()) {
                    index
                        .families
                        .entry(family(&path))
                        .or_default()
                        .push(known_index);
                }
            }
        }
        index
    }

    pub(super) fn candidates(&self, found: &FoundFile, known: &[KnownFile]) -> Vec<usize> {
        let second = found.stamp.modified_nanos / 1_000_000_000;
        let name = found.path.file_name().and_then(|name| self.names.get(name));
        let seconds = (second..=second + 2).filter_map(|second| self.seconds.get(&second));
        let mut all = Vec::new();
        for some in name
            .into_iter()
            .chain(self.families.get(&family(&found.path)))
            .chain(seconds)
        {
            if some.len() <= MAX_CANDIDATES {
                all.extend(some);
                continue;
            }
            let apart = |known_index: &usize| {
                let modified_nanos = known.get(*known_index).and_then(KnownFile::modified_nanos);
                modified_nanos.map_or(u64::MAX, |modified_nanos| {
                    modified_nanos.abs_diff(found.stamp.modified_nanos)
                })
            };
            let mut nearest = some.clone();
            nearest.sort_by_cached_key(apart);
            all.extend(nearest.into_iter().take(MAX_CANDIDATES));
        }
        all
    }
}
