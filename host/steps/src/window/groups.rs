//! The open windows, with one group for each key.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};

use foldhash::fast::RandomState;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use weir_records::Column;

use super::Window;
use super::aggregate::Cell;
use super::rows::Rows;

/// Ends each value of a key. Canonical JSON never contains it.
pub(super) const KEY_END: u8 = b'\n';

/// What the allocator adds to a block, on average.
const BLOCK_BYTES: usize = 16;
/// A key's share of a hash table that is half full.
const SLOT_BYTES: usize = 2 * size_of::<(Key, Group)>();
/// A window's share of the tree, and the spare slots of the smallest table.
const WINDOW_BYTES: usize = 2 * size_of::<(i64, Table)>() + SLOT_BYTES + BLOCK_BYTES;

/// The canonical JSON of each field of `by`.
type Key = Box<[u8]>;

/// Partial results by window and key. Every call must name the same [`Window`].
///
/// State files hold the serialized form, so it is durable: the windows by start, each with its groups
/// in the order of their keys. The same records always give the same bytes.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(from = "BTreeMap<i64, Table>")]
pub struct Groups {
    tables: BTreeMap<i64, Table>,
    /// The memory of all groups.
    #[serde(skip)]
    bytes: usize,
}

/// The result of [`Groups::close`].
#[derive(Debug, Default)]
pub struct Closed {
    /// The rows in pieces of about 1 MiB, ordered by window and then by the JSON text of the key.
    pub rows: Vec<Column>,
    /// How many records they cover.
    pub records: u64,
}

#[derive(Debug, Default)]
struct Table(HashMap<Key, Group, RandomState>);

#[derive(Debug, Serialize, Deserialize)]
struct Group {
    records: u64,
    /// One for each entry of `rows`.
    cells: Box<[Cell]>,
}

impl Groups {
    /// Adds one record.
    #[inline]
    pub(super) fn add(&mut self, window: &Window, start: i64, key: &[u8], cells: &[Cell]) {
        let Table(table) = self.tables.entry(start).or_default();
        if let Some(group) = table.get_mut(key) {
            return group.merge(window, 1, cells, &mut self.bytes);
        }
        let group = Group { records: 1, cells: cells.into() };
        self.bytes += group.bytes(key);
        table.insert(key.into(), group);
    }

    /// Adds the records of other groups.
    pub fn merge(&mut self, window: &Window, other: Self) {
        self.bytes += other.bytes;
        for (start, Table(mut smaller)) in other.tables {
            let Table(table) = self.tables.entry(start).or_default();
            if table.len() < smaller.len() {
                std::mem::swap(table, &mut smaller);
            }
            for (key, group) in smaller {
                match table.entry(key) {
                    Entry::Occupied(known) => {
                        self.bytes -= group.bytes(known.key());
                        known.into_mut().merge(window, group.records, &group.cells, &mut self.bytes);
                    }
                    Entry::Vacant(new) => _ = new.insert(group),
                }
            }
        }
    }

    /// Removes the windows that start before `until`, and returns their rows.
    pub fn close(&mut self, window: &Window, until: i64) -> Closed {
        let open = self.tables.split_off(&until);
        let (mut rows, mut records) = (Rows::new(window), 0);
        for (start, table) in std::mem::replace(&mut self.tables, open) {
            rows.begin_window(start);
            for (key, group) in table.sorted() {
                rows.push(key, &group.cells);
                records += group.records;
                self.bytes -= group.bytes(key);
            }
        }
        Closed { rows: rows.finish(), records }
    }

    /// How many records the groups hold. It visits every group, so that a lost group shows.
    pub fn records(&self) -> u64 {
        self.tables.values().flat_map(|Table(table)| table.values()).map(|group| group.records).sum()
    }

    /// An estimate of the memory in bytes, in constant time. A key takes 112 bytes, its own length,
    /// 48 bytes for each entry of `rows`, and the values of `first` and `last`.
    pub fn memory(&self) -> u64 {
        (self.bytes + self.tables.len() * WINDOW_BYTES) as u64
    }

    /// The start and the number of keys of each window, oldest first.
    pub fn windows(&self) -> impl DoubleEndedIterator<Item = (i64, u64)> {
        self.tables.iter().map(|(start, Table(table))| (*start, table.len() as u64))
    }
}

impl From<BTreeMap<i64, Table>> for Groups {
    fn from(tables: BTreeMap<i64, Table>) -> Self {
        Self { bytes: tables.values().flat_map(|Table(table)| table).map(|(key, group)| group.bytes(key)).sum(), tables }
    }
}

impl Table {
    fn sorted(&self) -> Vec<(&[u8], &Group)> {
        let mut groups: Vec<_> = self.0.iter().map(|(key, group)| (key.as_ref(), group)).collect();
        groups.sort_unstable_by_key(|(key, _)| *key);
        groups
    }
}

impl Serialize for Table {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.sorted())
    }
}

impl<'de> Deserialize<'de> for Table {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        HashMap::deserialize(deserializer).map(Self)
    }
}

impl Group {
    /// Keeps `bytes`, the memory of all groups, up to date.
    #[inline]
    fn merge(&mut self, window: &Window, records: u64, cells: &[Cell], bytes: &mut usize) {
        self.records += records;
        for ((cell, other), (_, aggregate)) in self.cells.iter_mut().zip(cells).zip(&window.rows) {
            *bytes -= block_of(cell);
            cell.merge(aggregate.function, other);
            *bytes += block_of(cell);
        }
    }

    fn bytes(&self, key: &[u8]) -> usize {
        SLOT_BYTES + 2 * BLOCK_BYTES + key.len() + size_of_val(&*self.cells) + self.cells.iter().map(block_of).sum::<usize>()
    }
}

fn block_of(cell: &Cell) -> usize {
    cell.heap_bytes().map_or(0, |bytes| bytes + BLOCK_BYTES)
}
