//! One open window, with a group for each key.

use foldhash::fast::RandomState;
use indexmap::IndexMap;
use indexmap::map::Entry;
use serde::{Deserialize, Serialize, Serializer};

use super::Window;
use super::cell::{BLOCK_BYTES, Cell};

/// A key's entry, with its hash and its share of the spare room.
pub(super) const SLOT_BYTES: usize = 2 * size_of::<(Key, Group)>();

/// The canonical JSON of each field of `by`.
type Key = Box<[u8]>;

/// Its serialized form is durable: a list of keys with their groups, in any order.
#[derive(Debug, Default, Deserialize)]
#[serde(from = "Vec<(Key, Group)>")]
pub(super) struct Table {
    groups: IndexMap<Key, Group, RandomState>,
    /// How many records were added.
    pub(super) records: u64,
    /// The memory of all groups.
    pub(super) bytes: usize,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Group {
    pub(super) records: u64,
    /// One for each entry of `rows`.
    pub(super) cells: Box<[Cell]>,
}

impl Table {
    /// Adds one record.
    #[inline]
    pub(super) fn add(&mut self, window: &Window, key: &[u8], cells: &[Cell]) {
        self.records += 1;
        if let Some(group) = self.groups.get_mut(key) {
            return group.merge(window, 1, cells, &mut self.bytes);
        }
        let group = Group {
            records: 1,
            cells: cells.into(),
        };
        self.bytes += group.bytes(key);
        self.groups.insert(key.into(), group);
    }

    /// Adds the records of another table. The time depends on the smaller of the two.
    pub(super) fn merge(&mut self, window: &Window, mut other: Self) {
        if self.bytes < other.bytes {
            std::mem::swap(self, &mut other);
        }
        (self.records, self.bytes) = (self.records + other.records, self.bytes + other.bytes);
        for (key, group) in other.groups {
            match self.groups.entry(key) {
                Entry::Occupied(known) => {
                    self.bytes -= group.bytes(known.key());
                    known
                        .into_mut()
                        .merge(window, group.records, &group.cells, &mut self.bytes);
                }
                Entry::Vacant(new) => _ = new.insert(group),
            }
        }
    }

    pub(super) fn keys(&self) -> usize {
        self.groups.len()
    }

    /// The groups in the order of their keys. Following two pointers in each comparison would miss
    /// the cache, so it first compares the bytes behind the start that all keys share.
    pub(super) fn sorted(&self) -> impl Iterator<Item = (&[u8], &Group)> {
        let first = self.groups.first().map_or(&[][..], |(key, _)| key);
        let shared = self
            .groups
            .keys()
            .map(|key| {
                key.iter()
                    .zip(first)
                    .take_while(|(one, other)| one == other)
                    .count()
            })
            .min();
        let head = |key: &[u8]| {
            let mut head = [0; 8];
            head.iter_mut()
                .zip(key.iter().skip(shared.unwrap_or(0)))
                .for_each(|(place, byte)| *place = *byte);
            u64::from_be_bytes(head)
        };
        let mut groups: Vec<_> = self
            .groups
            .iter()
            .map(|(key, group)| (head(key), &**key, group))
            .collect();
        groups.sort_unstable_by_key(|(head, key, _)| (*head, *key));
        groups.into_iter().map(|(_, key, group)| (key, group))
    }
}

impl Serialize for Table {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(&self.groups)
    }
}

impl From<Vec<(Key, Group)>> for Table {
    fn from(mut groups: Vec<(Key, Group)>) -> Self {
        groups
            .iter_mut()
            .flat_map(|(_, group)| &mut group.cells)
            .for_each(Cell::upgrade);
        let records = groups.iter().map(|(_, group)| group.records).sum();
        Self {
            records,
            bytes: groups.iter().map(|(key, group)| group.bytes(key)).sum(),
            groups: groups.into_iter().collect(),
        }
    }
}

impl Group {
    /// Keeps `bytes`, the memory of all groups, up to date.
    #[inline]
    fn merge(&mut self, window: &Window, records: u64, cells: &[Cell], bytes: &mut usize) {
        self.records += records;
        for ((cell, other), (_, aggregate)) in self.cells.iter_mut().zip(cells).zip(&window.rows) {
            *bytes -= cell.heap_bytes();
            cell.merge(aggregate.function, other);
            *bytes += cell.heap_bytes();
        }
    }

    fn bytes(&self, key: &[u8]) -> usize {
        SLOT_BYTES
            + 2 * BLOCK_BYTES
            + key.len()
            + size_of_val(&*self.cells)
            + self.cells.iter().map(Cell::heap_bytes).sum::<usize>()
    }
}
