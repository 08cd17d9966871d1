//! What a reader of a table would see, as a stream.

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::sync::Arc;

use serde_json::value::RawValue;

use super::store::RowStore;
use super::unique::{Key, Row, Sequence, updated};
use crate::table::{KeyType, TableSpec};
use crate::transactions::Load;
use crate::types::RowFormat;

/// How rows are written out.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum RowsAs {
    /// As kept, each followed by a line feed.
    #[default]
    Lines,
    /// Each row as a JSON string on a line; tells a line feed inside of a row from the end of one.
    Json,
    /// Each row as a JSON object, also one of CSV.
    Objects,
}

/// Where a row is: its transaction, and its number among that transaction's rows.
type Place = (i64, u64);

/// The row that a key has so far.
struct Winner {
    place: Place,
    sequence: Sequence,
    is_deleted: bool,
    shown: Vec<u8>,
}

/// Looks at one row: its load, its number in there, its bytes.
type Visit<'a> = dyn FnMut(&Load, u64, &[u8]) -> io::Result<()> + 'a;

/// The visible rows of a table at one moment.
pub(crate) struct View {
    pub(crate) store: Arc<RowStore>,
    pub(crate) spec: Arc<TableSpec>,
    pub(crate) loads: Vec<Load>,
    pub(crate) rows_as: RowsAs,
    /// Whether the first row of a key wins within a load.
    pub(crate) reorders_loads: bool,
    /// Whether a deleted row is gone when the next load comes.
    pub(crate) forgets_deletes: bool,
}

impl View {
    /// Writes all rows in commit order. A UNIQUE table shows only the winner of each key, unless
    /// it is deleted. For that, all winners are held in memory.
    pub(crate) fn write(&self, each: &mut dyn FnMut(&[u8]) -> io::Result<()>) -> io::Result<()> {
        let winners = match self.spec.key_type {
            KeyType::Duplicate | KeyType::Aggregate => None,
            KeyType::Unique => Some(self.winners()?),
        };
        let mut line = Vec::new();
        self.walk(&mut |load, at, row| {
            let row = match winners
                .as_ref()
                .map(|winners| &winners[&Row::read(row, &self.spec, &load.format).key])
            {
                None => row,
                Some(winner) if !winner.is_deleted && winner.place == (load.transaction, at) => {
                    &winner.shown
                }
                Some(_) => return Ok(()),
            };
            line.clear();
            match self.rows_as {
                RowsAs::Objects if let RowFormat::Csv(shape) = &load.format => {
                    serde_json::to_writer(&mut line, &self.object(row, &shape.columns))?
                }
                RowsAs::Lines | RowsAs::Objects => line.extend_from_slice(row),
                RowsAs::Json => serde_json::to_writer(&mut line, &String::from_utf8_lossy(row))?,
            }
            line.push(b'\n');
            each(&line)
        })
    }

    fn object(&self, row: &[u8], names: &[String]) -> serde_json::Value {
        let names: Vec<_> = names
            .iter()
            .filter(|name| *name != super::DELETE_SIGN)
            .collect();
        let column = |at: usize| {
            names
                .get(at)
                .map_or(self.spec.columns.get(at), |name| self.spec.find(name))
        };
        let cells = super::csv::shown_fields(row)
            .into_iter()
            .map(|cell| String::from_utf8(cell?).ok());
        cells
            .enumerate()
            .filter_map(|(at, cell)| Some((&column(at)?.name, cell)))
            .collect()
    }

    /// A row replaces an earlier one, unless that has a greater sequence value (BE `memtable.cpp`).
    fn winners(&self) -> io::Result<HashMap<Key, Winner>> {
        let mut winners = HashMap::<Key, Winner>::new();
        self.walk(&mut |load, at, row| {
            let Row {
                key,
                sequence,
                is_deleted,
                shown,
            } = Row::read(row, &self.spec, &load.format);
            let stays =
                winners
                    .get(&key)
                    .is_some_and(|old| match old.place.0 == load.transaction {
                        true if self.reorders_loads && self.spec.sequence.is_none() => true,
                        false if self.forgets_deletes && old.is_deleted => false,
                        _ => old.sequence > sequence,
                    });
            if !stays {
                let shown = match (&load.format, winners.get(&key)) {
                    (RowFormat::Partial(listed), Some(old)) if !old.is_deleted => {
                        updated(&old.shown, &shown, listed)
                    }
                    _ => shown.into(),
                };
                winners.insert(
                    key,
                    Winner {
                        place: (load.transaction, at),
                        sequence,
                        is_deleted,
                        shown,
                    },
                );
            }
            Ok(())
        })?;
        Ok(winners)
    }

    fn walk(&self, each: &mut Visit<'_>) -> io::Result<()> {
        let mut row = Vec::new();
        for load in self.loads.iter().filter(|load| load.stored_bytes > 0) {
            let mut reader = self.store.read(load.transaction, load.stored_bytes)?;
            let mut at = 0;
            let renames = &self.spec.clauses.renames;
            let has_old_names = renames.iter().any(|(next, ..)| load.transaction < *next);
            let load = &self.with_current_names(load);
            while reader.next(&mut row)? {
                if has_old_names && !matches!(load.format, RowFormat::Csv(_)) {
                    let renamed = |(name, value): (String, _)| {
                        (self.spec.current_name(name, load.transaction), value)
                    };
                    let members: BTreeMap<String, Box<RawValue>> = serde_json::from_slice(&row)?;
                    row =
                        serde_json::to_vec(&BTreeMap::from_iter(members.into_iter().map(renamed)))?;
                }
                each(load, at, &row)?;
                at += 1;
            }
        }
        Ok(())
    }

    /// Returns a load whose format lists its columns by their current names.
    fn with_current_names(&self, load: &Load) -> Load {
        let mut load = load.clone();
        let names = match &mut load.format {
            RowFormat::Json => &mut [][..],
            RowFormat::Partial(names) => names,
            RowFormat::Csv(shape) => &mut shape.columns,
        };
        for name in names {
            *name = self
                .spec
                .current_name(std::mem::take(name), load.transaction);
        }
        load
    }
}
