//! Reads the files that match a pattern. A split is a file, or a byte range of a large file.
//!
//! The source reads blocks and scans them only to find record ends; a block's bytes become the
//! batch. Each position carries a hash of the bytes before it. If a file is truncated, overwritten
//! or removed before it is fully read, the source stops with an error that names the missing data.
//! docs/sources.md lists the outcome for every kind of bad input.
//!
//! Modules in reading order: [`config`] and `patience` hold settings and waiting times. `pattern`
//! lists files. `identity`, `names`, `place`, `marks` and `contents` describe a file. `look` scans
//! the files on disk (`spots`) and matches them to known files by `rank`. `judge` and `newcomers`
//! act on the matches, and `discover` lists the splits to read. `memory`, `sighting`, `held` and
//! `forget` keep state between scans. `ranges` splits large files. `open`, `reader`, `blocks` and
//! `buffer` read bytes, and `cut` turns them into records. `separator` and `header` handle CSV,
//! `kind` and `explain` build error messages, `watch` waits for changes, and `shared` holds common
//! state.

mod blocks;
mod buffer;
pub mod config;
mod contents;
mod cut;
mod discover;
mod explain;
mod forget;
mod header;
mod held;
mod identity;
mod judge;
mod kind;
mod look;
mod marks;
mod memory;
mod names;
mod newcomers;
mod open;
mod patience;
pub(crate) mod pattern;
mod place;
mod ranges;
mod rank;
mod reader;
mod separator;
mod shared;
mod sighting;
mod spots;
mod watch;

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use weir_protocol::{Position, Positions, SplitId};
use weir_records::Input;

pub use config::{FileFormat, FileSourceConfig, Identity};

use blocks::Compression;
use discover::{Catalog, Discovery, Known};
use open::Opening;
use place::Place;
use shared::Shared;
use sighting::Sighting;
use watch::FileWatch;

use crate::{codes, cut_off};
use weir_records::source::{Source, SourceError, SplitReader};

/// Minimum time between two scans of one discovery.
const SHORTEST_WAIT: Duration = Duration::from_millis(100);

/// Reads the files that match a pattern.
pub struct FileSource {
    shared: Arc<Shared>,
    catalog: Arc<Mutex<Catalog>>,
    /// The decided positions that the last discovery received.
    known: Arc<Known>,
    watch: Option<FileWatch>,
}

impl FileSource {
    /// Creates the source without opening any file. Relative patterns are resolved against
    /// `base_folder`, the folder of the configuration file.
    pub fn new(config: FileSourceConfig, base_folder: &Path) -> Result<Self, SourceError> {
        let shared = Shared::new(config, base_folder)?;
        Ok(Self { shared: Arc::new(shared), catalog: Arc::default(), known: Arc::default(), watch: None })
    }

    /// Sets the number of lanes. A large file is split into at most one range per lane.
    #[must_use]
    pub fn for_lanes(mut self, lanes: u32) -> Self {
        self.shared = Arc::new(Shared { lanes, ..(*self.shared).clone() });
        self
    }

    /// Returns the first row of the first file that has one, and the column names for the sinks.
    async fn first_header(&self) -> Result<Option<(Vec<String>, Vec<String>)>, SourceError> {
        let shared = self.shared.clone();
        let look = move || {
            for path in shared.paths()? {
                if !path.is_file() {
                    continue;
                }
                match header::read_header(&path, Compression::of(&path), &shared.config, shared.config.follow) {
                    Ok(Some(header)) => {
                        if let Some(doubt) =
                            header::doubt(&header.names, &shared.config).filter(|doubt| shared.config.memory.tell_once(doubt.clone()))
                        {
                            tracing::warn!(file = %path.display(), "{doubt}");
                        }
                        let columns = header::columns(&header.names, &shared.config, &path)?;
                        return Ok(Some((header.names, columns)));
                    }
                    Ok(None) => {}
                    // The file may be complete or readable a moment later.
                    Err(error) if shared.config.follow && (error.code == codes::UNREADABLE || error.code == codes::COMPRESSED_BROKEN) => {}
                    Err(error) => return Err(error),
                }
            }
            Ok(None)
        };
        tokio::task::spawn_blocking(look).await.map_err(|error| cut_off(&error))?
    }
}

#[async_trait]
impl Source for FileSource {
    fn identity(&self) -> String {
        format!("file {}", self.shared.config.path)
    }

    fn bounded(&self) -> bool {
        !self.shared.config.follow
    }

    fn recall(&mut self, decided: &Positions, sighting: Option<&[u8]>) {
        // The first discovery reports positions that cannot be decoded.
        self.known = Arc::new(discover::decode(decided).unwrap_or_default());
        let now = self.shared.config.patience.now();
        let mut memory = self.shared.config.memory.lock();
        memory.learn(&self.known, now);
        match sighting.map(Sighting::decode) {
            Some(Some(sighting)) => memory.recall(sighting, now),
            Some(None) => tracing::warn!("cannot read the file observations that another version of Weir saved; continuing without them"),
            None => {}
        }
    }

    fn sighting(&self) -> Option<Vec<u8>> {
        let memory = self.shared.config.memory.lock();
        memory.looked.and_then(|_| Sighting::of(&memory, &self.known).encode())
    }

    fn unread_bytes(&self) -> Option<u64> {
        let memory = self.shared.config.memory.lock();
        memory.has_looked.then(|| self.shared.progress.unread_bytes(&memory, &self.known))
    }

    fn forgettable(&self, decided: &Positions) -> BTreeSet<SplitId> {
        forget::forgettable(&self.shared.config.memory, &self.catalog.lock().unwrap_or_else(PoisonError::into_inner), decided)
    }

    async fn prepare(&mut self) -> Result<Input, SourceError> {
        let follow = self.shared.config.follow;
        if follow {
            self.watch = Some(FileWatch::new(self.shared.patterns.iter().map(|pattern| &*pattern.text), self.shared.config.poll()));
        }
        let mut columns = Vec::new();
        if self.shared.is_csv() {
            let header;
            (header, columns) = loop {
                match self.first_header().await? {
                    Some(found) => break found,
                    None if follow => self.changed().await?,
                    None => break header::without_rows(&self.shared)?,
                }
            };
            self.shared = Arc::new(Shared { header, ..(*self.shared).clone() });
        }
        Ok(Input { format: self.shared.config.format.into(), columns })
    }

    async fn discover(&mut self, known: &Positions) -> Result<Vec<SplitId>, SourceError> {
        self.known = Arc::new(discover::decode(known)?);
        loop {
            let (shared, catalog, known) = (self.shared.clone(), self.catalog.clone(), self.known.clone());
            let look = move || catalog.lock().unwrap_or_else(PoisonError::into_inner).discover(&shared, &known);
            let Discovery { splits, wait } = tokio::task::spawn_blocking(look).await.map_err(|error| cut_off(&error))??;
            // With `follow`, another scan comes anyway. Without it, this is the only chance to see
            // how a rotation ends.
            match wait.filter(|_| !self.shared.config.follow) {
                Some(wait) => tokio::time::sleep(wait.max(SHORTEST_WAIT)).await,
                None => return Ok(splits),
            }
        }
    }

    fn beginnings(&self) -> Positions {
        self.catalog.lock().unwrap_or_else(PoisonError::into_inner).beginnings().clone()
    }

    async fn open(&self, split: &SplitId, from: Option<&Position>) -> Result<Box<dyn SplitReader>, SourceError> {
        let from = from.map(|position| Place::decode(split, position)).transpose()?;
        let listing = self.catalog.lock().unwrap_or_else(PoisonError::into_inner).listing(split).cloned();
        let farthest = self.shared.config.memory.place(split);
        let (shared, catalog) = (self.shared.clone(), self.catalog.clone());
        let opening = Opening { shared, catalog, split: split.clone(), from, listing, farthest };
        let reader = tokio::task::spawn_blocking(|| opening.run()).await.map_err(|error| cut_off(&error))??;
        Ok(Box::new(reader))
    }

    async fn changed(&self) -> Result<(), SourceError> {
        match &self.watch {
            Some(watch) => watch.changed().await,
            None => tokio::time::sleep(self.shared.config.poll()).await,
        }
        Ok(())
    }

    fn describe(&self, split: &SplitId, position: Option<&Position>) -> String {
        let place = position.and_then(|position| Place::decode(split, position).ok());
        let listing =
            self.catalog.lock().unwrap_or_else(PoisonError::into_inner).listing(split).map(|listing| listing.path.display().to_string());
        match (place, listing) {
            (Some(place), _) => format!("{}, {}, byte {}", place.path, place.show_line(place.line + 1), place.offset),
            (None, Some(path)) => path,
            (None, None) => split.to_string(),
        }
    }
}
