//! Appends chunks to hidden files, one series of files for each stem. At most one file is open.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use weir_sdk::files::{self, Compression};

use super::manifest::{self, Entry, Manifest};
use crate::error::{During, Error};
use crate::folder::{Folder, OutputFile, steps, write_all};
use crate::name::Label;

/// A large file is synced each time it grows by this much, so that no single sync takes long.
const SYNC_BYTES: u64 = 256 << 20;

/// The form of a file. Chunks share a file only if their layouts are equal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Layout {
    /// Includes the suffix of the compression.
    pub(crate) extension: String,
    pub(crate) compression: Compression,
    /// The first bytes of each file, already compressed.
    #[serde(skip)]
    pub(crate) header: Vec<u8>,
    pub(crate) roll_bytes: Option<u64>,
}

pub(crate) struct Files<F: Folder> {
    /// The manifest's path. The hidden names derive from it.
    manifest: String,
    entries: Vec<Entry>,
    /// For each layout, the newest file of each stem.
    newest: Vec<(Layout, BTreeMap<String, Newest>)>,
    /// The file that was written last, with its index in `entries`.
    open: Option<(usize, F::File)>,
    /// How many of `entries` are synced.
    synced: usize,
}

#[derive(Clone, Copy)]
struct Newest {
    index: usize,
    /// The number in its final name.
    number: u32,
}

impl<F: Folder> Files<F> {
    pub(crate) fn new(manifest: String) -> Self {
        Self {
            manifest,
            entries: Vec::new(),
            newest: Vec::new(),
            open: None,
            synced: 0,
        }
    }

    pub(crate) fn count(&self) -> u64 {
        self.entries.len() as u64
    }

    /// Appends a chunk of text to its stem's newest file, or begins another if that is full.
    pub(crate) fn append(
        &mut self,
        folder: &F,
        label: &Label,
        layout: &Layout,
        stem: &str,
        chunk: &[u8],
    ) -> Result<(), Error> {
        let newest = self
            .newest
            .iter()
            .find(|(known, _)| known == layout)
            .and_then(|(_, stems)| stems.get(stem));
        let entry = newest.and_then(|newest| self.entries.get(newest.index));
        let is_full = entry
            .zip(layout.roll_bytes)
            .is_some_and(|(entry, limit)| entry.bytes >= limit);
        self.put(folder, label, layout, stem, chunk, is_full)
    }

    /// Writes a chunk of the transaction `label`. A file is named after its first chunk's label.
    pub(crate) fn put(
        &mut self,
        folder: &F,
        label: &Label,
        layout: &Layout,
        stem: &str,
        chunk: &[u8],
        begins_file: bool,
    ) -> Result<(), Error> {
        let stems = self
            .newest
            .iter_mut()
            .find(|(known, _)| known == layout)
            .map(|(_, stems)| stems);
        let Some(stems) = stems else {
            self.newest.push((layout.clone(), BTreeMap::new()));
            return self.put(folder, label, layout, stem, chunk, begins_file);
        };
        let newest = stems.get(stem).copied();
        if let Some(Newest { index, .. }) = newest.filter(|_| !begins_file)
            && let Some(entry) = self.entries.get_mut(index)
        {
            let path = manifest::hidden(&self.manifest, index);
            let mut file = match self.open.take().filter(|(open, _)| *open == index) {
                Some((_, file)) => file,
                None => folder.reopen(&path).during(|| format!("open {path}"))?,
            };
            write_all(&mut file, chunk, entry.bytes).during(|| format!("write {path}"))?;
            entry.bytes += chunk.len() as u64;
            if entry.bytes % SYNC_BYTES < chunk.len() as u64 {
                file.sync().during(|| format!("sync {path}"))?;
            }
            self.open = Some((index, file));
            return Ok(());
        }
        let number = newest.map_or(0, |full| full.number + 1);
        stems.insert(
            stem.to_owned(),
            Newest {
                index: self.entries.len(),
                number,
            },
        );
        // Without `roll_bytes`, a stem has a second file only if Parquet ran out of buffers, or got
        // a new schema.
        let number = (layout.roll_bytes.is_some() || number > 0).then_some(number);
        self.create(
            folder,
            files::name(stem, label.as_str(), number, &layout.extension),
            &layout.header,
            chunk,
        )
    }

    fn create(
        &mut self,
        folder: &F,
        name: String,
        header: &[u8],
        chunk: &[u8],
    ) -> Result<(), Error> {
        let index = self.entries.len();
        let path = manifest::hidden(&self.manifest, index);
        self.entries.push(Entry {
            name,
            bytes: (header.len() + chunk.len()) as u64,
        });
        self.open = None;
        let mut file = folder.create(&path).during(|| format!("create {path}"))?;
        write_all(&mut file, header, 0)
            .and_then(|()| write_all(&mut file, chunk, header.len() as u64))
            .during(|| format!("write {path}"))?;
        self.open = Some((index, file));
        Ok(())
    }

    /// Syncs one more file, after the last `append`. Returns false if all are synced.
    pub(crate) fn sync_next(&mut self, folder: &F) -> Result<bool, Error> {
        self.open = None;
        if self.synced == self.entries.len() {
            return Ok(false);
        }
        let path = manifest::hidden(&self.manifest, self.synced);
        folder
            .reopen(&path)
            .and_then(|mut file| file.sync())
            .during(|| format!("sync {path}"))?;
        self.synced += 1;
        Ok(true)
    }

    /// Makes the files and their manifest durable. Returns the manifest's size in bytes.
    pub(crate) fn finish(mut self, folder: &F, segments: Vec<String>) -> Result<u64, Error> {
        while self.sync_next(folder)? {}
        let manifest = Manifest {
            path: self.manifest,
            files: self.entries,
            segments,
        };
        let bytes = manifest.write(folder)?;
        steps::sync(folder, steps::parent(&manifest.path))?;
        if !manifest.is_whole(folder)? {
            return Err(Error::Disturbed {
                name: format!("a file in {}", steps::parent(&manifest.path)),
            });
        }
        Ok(bytes)
    }
}
