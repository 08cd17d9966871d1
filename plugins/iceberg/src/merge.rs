//! Joins small manifests of earlier snapshots. Each live entry keeps its values, and gets those
//! that it has inherited. A failure only leaves the manifests as they are.

use std::collections::{BTreeMap, BTreeSet};

use weir_s3::Call;
use weir_s3_link::Platform;
use weir_sdk::error::broken;
use weir_sdk::{Error, warn};

use crate::avro::{Datum, MISSING, Problem, Reader};
use crate::entries::{ADDED, DELETED, EXISTING, Entries, id};
use crate::lake::Lake;
use crate::list::{New, Old};
use crate::manifest;
use crate::partition::Partitioning;
use crate::table::Table;

const MAX_SOURCES: usize = 500;
/// How often one commit merges. Later tries must be quick, or a busy writer would always come
/// first.
const TRIES: u32 = 2;

#[derive(Default)]
pub(crate) struct Merger {
    /// The paths of the manifests that this instance cannot merge.
    left_alone: BTreeSet<String>,
    /// Those of the current commit.
    merges: Vec<Merge>,
    tries: u32,
}

pub(crate) struct Merge {
    pub(crate) sources: BTreeSet<Old>,
    /// `None` if they have no live file.
    pub(crate) result: Option<New>,
}

impl Merger {
    pub(crate) fn begin_commit(&mut self) {
        self.merges.clear();
        self.tries = 0;
    }

    /// The merges for a snapshot that adds so many manifests to the `current` ones.
    pub(crate) fn run(
        &mut self,
        lake: &mut Lake<impl Platform>,
        table: &Table,
        mut current: Vec<Old>,
        added: usize,
    ) -> &[Merge] {
        // After a conflict, a merge holds only if the other writer has kept all its sources.
        let kept = BTreeSet::from_iter(&current);
        self.merges
            .retain(|merge| merge.sources.iter().all(|source| kept.contains(source)));
        let Some(least) = table.options.merge_from else {
            return &[];
        };
        // In format version 3, the rows of a manifest first need their ids.
        current.retain(|old| {
            old.length <= table.options.manifest_bytes / 2
                && !self.left_alone.contains(&old.path)
                && (table.version < 3 || old.first_row_id.is_some())
        });
        if self.merges.is_empty() && self.tries < TRIES && current.len() + added >= least {
            self.tries += 1;
            let reserve_ms = lake.link.left_ms() * 2 / 3;
            lake.link.until_ms -= reserve_ms;
            for bin in bins(&current, table.options.manifest_bytes) {
                if lake.link.left_ms() > 0
                    && let Err(error) = self.merge(lake, table, &bin)
                {
                    warn!(
                        "cannot merge manifests of {}, so a later commit tries again: {}",
                        lake.catalog, error.message
                    );
                }
            }
            lake.link.until_ms += reserve_ms;
        }
        &self.merges
    }

    fn merge(
        &mut self,
        lake: &mut Lake<impl Platform>,
        table: &Table,
        bin: &[&Old],
    ) -> Result<(), Error> {
        let [first, _, ..] = bin else { return Ok(()) };
        let Ok(partitioning) = Partitioning::of(table, first.spec) else {
            bin.iter().for_each(|old| {
                self.leave_alone(old, "has a partition field that Weir does not know")
            });
            return Ok(());
        };
        let empty = Entries::new(table, partitioning).map_err(broken)?;
        let files = lake.each(
            &Vec::from_iter(bin.iter().map(|old| (&*old.path, ()))),
            |key, ()| Call::get(key),
        )?;
        let upload_ms = lake.link.left_ms() / 2;
        let mut all = empty.clone();
        let mut sources = BTreeSet::new();
        for (&old, file) in bin
            .iter()
            .zip(files)
            .take_while(|_| lake.link.left_ms() >= upload_ms)
        {
            match file
                .ok_or(MISSING)
                .and_then(|file| live_entries(old, &file.body, empty.clone()))
            {
                Ok(entries) => {
                    all.absorb(entries).map_err(broken)?;
                    sources.insert(old.clone());
                }
                Err(problem) => self.leave_alone(old, problem),
            }
        }
        if sources.len() > 1 {
            let result = (all.files > 0)
                .then(|| store(lake, table, all))
                .transpose()?;
            self.merges.push(Merge { sources, result });
        }
        Ok(())
    }

    fn leave_alone(&mut self, old: &Old, problem: Problem) {
        warn!(
            "the manifest {} {problem}, so it is not merged; let your engine rewrite the table's \
             manifests",
            old.path
        );
        self.left_alone.insert(old.path.clone());
    }
}

/// Neighbours with one spec and one folder, up to so many bytes in each bin.
fn bins(all: &[Old], most_bytes: u64) -> Vec<Vec<&Old>> {
    let mut full = Vec::new();
    let mut open = BTreeMap::<_, (u64, Vec<&Old>)>::new();
    for old in all {
        let (bytes, bin) = open
            .entry((
                old.spec,
                old.path.rsplit_once('/').map(|(folder, _)| folder),
            ))
            .or_default();
        if *bytes + old.length > most_bytes || bin.len() == MAX_SOURCES {
            full.push(std::mem::take(bin));
            *bytes = 0;
        }
        *bytes += old.length;
        bin.push(old);
    }
    full.extend(open.into_values().map(|(_, bin)| bin));
    full
}

/// By "Sequence Number Inheritance" and "First Row ID Inheritance" in Iceberg's specification.
fn live_entries(old: &Old, file: &[u8], mut entries: Entries) -> Result<Entries, Problem> {
    let reader = Reader::open(file)?;
    if !entries.writer.covers(&reader) {
        return Err("has a field that Weir does not know");
    }
    let mut next_row_id = old.first_row_id;
    reader.each(|mut entry| {
        match entry.set(id::STATUS, Datum::Long(EXISTING)).long() {
            Some(DELETED) => return Ok(()),
            Some(EXISTING) if old.sequence > 0 => _ = entry.number(id::SEQUENCE)?,
            Some(EXISTING | ADDED) => {
                entry.fill(id::SEQUENCE, old.sequence);
                entry.fill(id::FILE_SEQUENCE, old.sequence);
            }
            _ => return Err("has a status that Weir does not know"),
        }
        entry.fill(id::SNAPSHOT, old.snapshot);
        let mut file = entry.set(id::FILE, Datum::Null);
        if let (Some(next), Datum::Null) = (&mut next_row_id, file.get(id::FIRST_ROW_ID)) {
            file.fill(id::FIRST_ROW_ID, *next);
            *next += file.number(id::ROWS)?;
        }
        entry.set(id::FILE, file);
        entries.add(&entry)
    })?;
    // A file that is cut between two blocks is valid Avro.
    if entries.files == old.live_files {
        Ok(entries)
    } else {
        Err("has a different number of files than the manifest list says")
    }
}

fn store(lake: &mut Lake<impl Platform>, table: &Table, entries: Entries) -> Result<New, Error> {
    // No label has a dot.
    let location = manifest::location(table, &format!("merged.{}", lake.link.platform.random()?));
    let (file, listed) = entries.finish(table, location, &[]).map_err(broken)?;
    lake.put(&listed.path, file)?;
    Ok(listed)
}
