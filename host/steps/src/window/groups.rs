//! The open windows.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use weir_records::Column;

use super::Window;
use super::cell::{BLOCK_BYTES, Cell};
use super::rows::Rows;
use super::table::{SLOT_BYTES, Table};

/// Ends each value of a key. Canonical JSON never contains it.
pub(super) const KEY_END: u8 = b'\n';

/// A window's share of the tree, and the spare slots of the smallest table.
const WINDOW_BYTES: usize = 2 * size_of::<(i64, Table)>() + SLOT_BYTES + BLOCK_BYTES;

/// Partial results by window and key. Every call must name the same [`Window`].
///
/// State files hold the serialized form, so it is durable: the windows by start, each with its
/// groups.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(from = "BTreeMap<i64, Table>")]
pub struct Groups {
    tables: BTreeMap<i64, Table>,
    /// The memory of all tables.
    #[serde(skip)]
    bytes: usize,
}

/// The result of [`Groups::close`].
#[derive(Debug, Default)]
pub struct Closed {
    /// The rows in pieces of about 1 MiB, ordered by window and then by the JSON text of the key.
    pub rows: Vec<Column>,
    /// How many records they cover. This is counted row by row, so that a lost group shows.
    pub records: u64,
}

impl Groups {
    /// Adds one record.
    #[inline]
    pub(super) fn add(&mut self, window: &Window, start: i64, key: &[u8], cells: &[Cell]) {
        let table = self.tables.entry(start).or_default();
        self.bytes -= table.bytes;
        table.add(window, key, cells);
        self.bytes += table.bytes;
    }

    /// Adds the records of other groups.
    pub fn merge(&mut self, window: &Window, other: Self) {
        for (start, more) in other.tables {
            let table = self.tables.entry(start).or_default();
            self.bytes -= table.bytes;
            table.merge(window, more);
            self.bytes += table.bytes;
        }
    }

    /// Removes the windows that start before `until`, and returns them.
    pub fn take_before(&mut self, until: i64) -> Self {
        let open = self.tables.split_off(&until);
        let taken = Self::from(std::mem::replace(&mut self.tables, open));
        self.bytes -= taken.bytes;
        taken
    }

    /// Removes the windows that start before `until`, and returns their rows.
    pub fn close(&mut self, window: &Window, until: i64) -> Closed {
        let mut rows = Rows::new(window);
        let mut records = 0;
        for (start, table) in self.take_before(until).tables {
            rows.begin_window(start);
            for (key, group) in table.sorted() {
                rows.push(key, &group.cells);
                records += group.records;
            }
        }
        Closed {
            rows: rows.finish(),
            records,
        }
    }

    /// How many records the groups hold.
    pub fn records(&self) -> u64 {
        self.tables.values().map(|table| table.records).sum()
    }

    /// An estimate of the memory in bytes, in constant time. A key takes 112 bytes, its own length,
    /// 48 bytes for each entry of `rows`, and the values that these keep.
    pub fn memory(&self) -> u64 {
        (self.bytes + self.tables.len() * WINDOW_BYTES) as u64
    }

    /// The start and the number of keys of each window, oldest first.
    pub fn windows(&self) -> impl DoubleEndedIterator<Item = (i64, u64)> {
        self.tables
            .iter()
            .map(|(start, table)| (*start, table.keys() as u64))
    }

    /// The start of the newest window that starts at or before a time.
    pub fn newest_start(&self, until: i64) -> Option<i64> {
        self.tables
            .range(..=until)
            .next_back()
            .map(|(start, _)| *start)
    }
}

impl From<BTreeMap<i64, Table>> for Groups {
    fn from(tables: BTreeMap<i64, Table>) -> Self {
        Self {
            bytes: tables.values().map(|table| table.bytes).sum(),
            tables,
        }
    }
}
