//! A table that a sink reads back, for a comparison with its source. `wit/table` has the rules.

use crate::schema::Type;

/// The size from which a sink should end a page. The host takes up to 8 MiB.
pub const PAGE_BYTES: usize = 1 << 20;

/// The definition of a table. A table without columns does not exist.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StoredTable {
    /// The table's name, for messages.
    pub name: String,
    /// The table's columns.
    pub columns: Vec<StoredColumn>,
    /// The columns of the table's key.
    pub key: Vec<String>,
    /// The server's time in milliseconds since 1970, rounded up. Only a source needs it.
    pub now_ms: Option<i64>,
    /// Whether the server is a replica, which may lag behind. Only a source needs this.
    pub is_replica: bool,
}

/// What the text of a column's values means.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StoredColumn {
    /// The column's name, without quotes.
    pub name: String,
    /// The column's type, as the target writes it.
    pub sql: String,
    /// The type of the values, or `None` if Weir does not know it.
    pub kind: Option<Type>,
    /// The digits that the column keeps after the point, of a decimal or of a time's seconds.
    pub decimals: Option<u8>,
    /// The zone in which the sink converts between instants and this column's wall-clock times.
    pub zone: Option<String>,
}

impl StoredTable {
    /// Returns the column with exactly this name.
    pub fn column(&self, name: &str) -> Option<&StoredColumn> {
        self.columns.iter().find(|column| column.name == name)
    }
}

/// Appends a value to a page of rows. `None` is NULL.
#[inline]
pub fn push_value(page: &mut Vec<u8>, value: Option<&[u8]>) {
    page.extend(value.map_or(-1, |text| text.len() as i32).to_be_bytes());
    page.extend_from_slice(value.unwrap_or_default());
}

/// Removes the first value from a page, and returns it. The outer `None` means that the page has no
/// whole value.
#[inline]
pub fn take_value<'a>(page: &mut &'a [u8]) -> Option<Option<&'a [u8]>> {
    let (length, rest) = page.split_first_chunk()?;
    *page = rest;
    match usize::try_from(i32::from_be_bytes(*length)) {
        Ok(length) => page.split_off(..length).map(Some),
        Err(_) => Some(None),
    }
}

/// Reads a table in the order of its key, for a target that cannot stream a result.
#[derive(Default)]
pub struct KeyCursor {
    /// The key of the last row so far, as text. Empty before the first page.
    pub last_key: Vec<String>,
    rows: usize,
}

impl KeyCursor {
    /// The number of rows to ask for. It starts small, because the size of a row is unknown.
    pub fn limit(&self) -> usize {
        if self.rows == 0 { 16 } else { self.rows }
    }

    /// Moves behind the page that was just read, and sizes the next page by the size of its rows.
    pub fn advance(&mut self, last_key: Vec<String>, rows: usize, bytes: usize) {
        self.last_key = last_key;
        self.rows = (PAGE_BYTES / (bytes / rows.max(1) + 1)).clamp(1, 8 * self.limit());
    }

    /// Writes the SQL condition for the rows after the last key. `columns` has the key's quoted
    /// names, and `literal` writes the value of the column at an index.
    pub fn condition(&self, columns: &[String], literal: impl Fn(usize, &str) -> String) -> String {
        let pairs = columns.iter().zip(&self.last_key).enumerate().rev();
        pairs.fold(String::new(), |later, (index, (column, value))| {
            let value = literal(index, value);
            match later.as_str() {
                "" => format!("{column} > {value}"),
                _ => format!("{column} > {value} OR {column} = {value} AND ({later})"),
            }
        })
    }
}
