//! Tells the files that a build writes from those that a person saves while the build runs.
//!
//! The file system does not say who wrote a file. So a file counts as an output once several builds
//! in a row have changed it. Without that rule, each build would start the next one.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// How many builds in a row must change a file before it counts as an output.
const BUILDS: u32 = 3;
/// The same for a file that has also changed between builds. That is probably a source file, which
/// an editor with auto-save can change during many builds in a row.
const BUILDS_FOR_SAVED_FILE: u32 = 10;

/// A file that has changed during a build.
pub(super) struct FileChange {
    /// The path, relative to the project's folder.
    pub(super) file: PathBuf,
    /// Whether the file was created or removed, and not only modified.
    pub(super) is_created_or_removed: bool,
}

/// What a series of builds can change again and again.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    File(PathBuf),
    /// The list of files below a top-level folder. Some builds give their output a new name each
    /// time. The empty path stands for the files of the project's folder itself.
    Listing(PathBuf),
}

impl FileChange {
    fn places(&self) -> Vec<Place> {
        let mut places = vec![Place::File(self.file.clone())];
        if self.is_created_or_removed {
            let folders = self.file.parent().into_iter().flatten();
            places.push(Place::Listing(folders.take(1).collect()));
        }
        places
    }
}

/// Learns which files the build command writes.
#[derive(Default)]
pub(super) struct BuildOutputs {
    /// How many builds in a row have changed each place.
    streaks: BTreeMap<Place, u32>,
    /// The files that have changed while no build was running.
    saved: BTreeSet<PathBuf>,
}

impl BuildOutputs {
    /// Records the changes during one build.
    pub(super) fn record_build(&mut self, changes: &[FileChange], has_succeeded: bool) {
        let places: BTreeSet<Place> = changes.iter().flat_map(FileChange::places).collect();
        // A failed build may have ended before it wrote its outputs.
        if has_succeeded {
            self.streaks.retain(|place, _| places.contains(place));
        }
        for place in places {
            *self.streaks.entry(place).or_default() += 1;
        }
    }

    /// Records that a file has changed while no build was running. A known output stays one,
    /// because the user may have run the build in another terminal.
    pub(super) fn record_save(&mut self, file: &Path) {
        if self.streak(&Place::File(file.to_owned())) < BUILDS {
            self.saved.insert(file.to_owned());
        }
    }

    /// Whether the build has made this change.
    pub(super) fn contains(&self, change: &FileChange) -> bool {
        let needed = if self.saved.contains(&change.file) {
            BUILDS_FOR_SAVED_FILE
        } else {
            BUILDS
        };
        let places = change.places();
        places.iter().any(|place| self.streak(place) >= needed)
    }

    fn streak(&self, place: &Place) -> u32 {
        self.streaks.get(place).copied().unwrap_or(0)
    }
}
