//! Checks JSON records and encodes them as `RowBinaryWithNamesAndTypes`, in one pass. That costs the
//! sink and the server much less than JSON does.
//!
//! The encoder takes only ordinary values, which the checks in `fields` would accept as they
//! are. At any other value it gives up, and the sink checks and sends the whole part as JSON.

mod encoding;

use std::collections::BTreeMap;

use weir_sdk::formats::json::{self, Cursor, Layout};
use weir_sdk::table::model::Column;

use encoding::{Encoding, write_length, write_text};

pub(crate) const FORMAT: &str = "RowBinaryWithNamesAndTypes";

/// The columns of a table, as the encoder needs them.
pub(crate) struct BinaryColumns {
    columns: Vec<BinaryColumn>,
    places: BTreeMap<String, usize>,
}

struct BinaryColumn {
    name: String,
    sql: String,
    /// The field's name as JSON usually spells it, such as `"id":`.
    label: Vec<u8>,
    /// `None` for a type that the encoder does not know.
    encoding: Option<Encoding>,
    /// Whether ClickHouse stores NULL if a record lacks the field.
    is_null_if_missing: bool,
    is_required: bool,
}

impl BinaryColumns {
    /// `is_utc` says whether both the server and the sink use UTC. With `allows_missing`,
    /// a record may lack the field of a column that has no DEFAULT and cannot be null.
    pub(crate) fn new(columns: &[Column], is_utc: bool, allows_missing: bool) -> Self {
        let column = |column: &Column| {
            let encoding = Encoding::of(&column.sql, is_utc);
            let is_nullable = matches!(encoding, Some(Encoding::Nullable(_)));
            let name = serde_json::Value::from(column.name.as_str());
            BinaryColumn {
                name: column.name.clone(),
                sql: column.sql.clone(),
                label: format!("{name}:").into_bytes(),
                encoding,
                is_null_if_missing: is_nullable && !column.has_default,
                is_required: column.not_null && !column.has_default && !allows_missing,
            }
        };
        Self {
            columns: columns.iter().map(column).collect(),
            places: columns.iter().map(|it| it.name.clone()).zip(0..).collect(),
        }
    }
}

/// Builds the body of one insert. Its header has the fields of the first record, and all columns that are
/// NULL without a field. ClickHouse fills the other columns with their defaults.
pub(crate) struct BinaryInsert<'a> {
    table: &'a BinaryColumns,
    /// Says whether a field without a column may be dropped.
    may_drop: &'a dyn Fn(&str) -> bool,
    header: Vec<&'a BinaryColumn>,
    /// For each column of the table, its place in the header.
    header_places: Vec<Option<usize>>,
    /// The text around the first record's values, as far as they are those of the header's first
    /// columns. A record with the same text needs no look-up of those names.
    layout: Layout<&'a Encoding>,
    body: Vec<u8>,
    relies_on_columns: bool,
}

/// A whole insert.
pub(crate) struct BinaryBody {
    pub(crate) bytes: Vec<u8>,
    /// Whether the insert drops a field, or has NULL for a missing one. That is wrong if the table
    /// has since got a column or a DEFAULT, which the server's check of the header would not
    /// notice.
    pub(crate) relies_on_columns: bool,
}

impl<'a> BinaryInsert<'a> {
    pub(crate) fn new(table: &'a BinaryColumns, may_drop: &'a dyn Fn(&str) -> bool) -> Self {
        Self {
            table,
            may_drop,
            header: Vec::new(),
            header_places: vec![None; table.columns.len()],
            layout: Layout::default(),
            body: Vec::new(),
            relies_on_columns: false,
        }
    }

    /// Appends a JSON object as a row. After `None`, the insert is of no use.
    pub(crate) fn add(&mut self, record: &[u8]) -> Option<()> {
        let text = json::utf8(record).ok()?;
        if self.header.is_empty() {
            self.write_header(record)?;
            self.learn_layout(record)?;
        }
        let start = self.body.len();
        if self.add_in_order(text).is_some() {
            return Some(());
        }
        self.body.truncate(start);
        self.add_in_any_order(record)
    }

    /// Returns `None` if the insert has no row.
    pub(crate) fn finish(self) -> Option<BinaryBody> {
        (!self.header.is_empty()).then_some(BinaryBody {
            bytes: self.body,
            relies_on_columns: self.relies_on_columns,
        })
    }

    fn write_header(&mut self, first_record: &[u8]) -> Option<()> {
        let BinaryColumns { columns, places } = self.table;
        let fields = json::members(first_record).ok()?;
        let mut order = Vec::from_iter(fields.filter_map(|(name, _)| places.get(&*name).copied()));
        let follows_the_table = order.is_sorted();
        let mut has_field = vec![false; columns.len()];
        for place in &order {
            *has_field.get_mut(*place)? = true;
        }
        for (place, (column, has_field)) in columns.iter().zip(has_field).enumerate() {
            if !has_field && column.is_required {
                return None;
            }
            if !has_field && column.is_null_if_missing {
                order.push(place);
            }
        }
        // Later records probably have their further fields in the order of the table, too.
        if follows_the_table {
            order.sort_unstable();
        }
        for place in order {
            let is_repeated = self
                .header_places
                .get_mut(place)?
                .replace(self.header.len());
            is_repeated.is_none().then_some(())?;
            self.header.push(columns.get(place)?);
        }
        // A row without values has no bytes, and would be lost.
        (!self.header.is_empty()).then_some(())?;
        write_length(self.header.len(), &mut self.body);
        for column in &self.header {
            write_text(column.name.as_bytes(), &mut self.body);
        }
        for column in &self.header {
            write_text(column.sql.as_bytes(), &mut self.body);
        }
        Some(())
    }

    fn learn_layout(&mut self, first_record: &[u8]) -> Option<()> {
        let mut values = Vec::new();
        for ((name, written), column) in json::members(first_record).ok()?.zip(&self.header) {
            let Some(encoding) = column.encoding.as_ref().filter(|_| column.name == name) else {
                break;
            };
            values.push((json::range_in(first_record, written), encoding));
        }
        let end = values.last().map_or(0, |(place, _)| place.end);
        self.layout.learn(first_record.get(..end)?, values);
        Some(())
    }

    /// Writes values for as long as the record has the layout. Returns their number, and the end of
    /// the last one.
    #[inline(never)]
    fn add_by_layout(&mut self, record: &str) -> Option<(usize, usize)> {
        let (mut count, mut end) = (0, Some(0));
        self.layout.walk(record.as_bytes(), 0, |start, encoding| {
            // White space before a value ends the layout, because `write` does not skip it.
            record
                .as_bytes()
                .get(start)
                .filter(|first| **first > b' ')?;
            end = encoding.write(record, start, &mut self.body);
            count += 1;
            end
        });
        Some((count, end?))
    }

    /// Writes each value as soon as it is read. Fails if the fields are not in the header's order.
    fn add_in_order(&mut self, record: &str) -> Option<()> {
        let (mut next, passed) = self.add_by_layout(record)?;
        let mut cursor = Cursor::at(record, passed);
        if next == 0 {
            (cursor.peek()? == b'{').then_some(())?;
            cursor.enter();
        }
        while cursor.has_more(b'}')? {
            let expected = self.header.get(next);
            if !expected.is_some_and(|column| cursor.pass_label(&column.label)) {
                let Some(place) = self.place_in_header(&cursor.name()?)? else {
                    cursor.value()?;
                    continue;
                };
                (place >= next).then_some(())?;
                (next..place).try_for_each(|skipped| self.write_missing(skipped))?;
                next = place;
            }
            let encoding = self.header.get(next)?.encoding.as_ref()?;
            let end = encoding.write(record, cursor.passed(), &mut self.body)?;
            cursor = Cursor::at(record, end);
            next += 1;
        }
        (cursor.passed() == record.len()).then_some(())?;
        (next..self.header.len()).try_for_each(|skipped| self.write_missing(skipped))
    }

    fn add_in_any_order(&mut self, record: &[u8]) -> Option<()> {
        let mut values = vec![None; self.header.len()];
        for (name, written) in json::members(record).ok()? {
            if let Some(place) = self.place_in_header(&name)? {
                let earlier = values.get_mut(place)?.replace(written);
                earlier.is_none().then_some(())?;
            }
        }
        for (place, value) in values.into_iter().enumerate() {
            match value {
                Some(written) => {
                    let encoding = self.header.get(place)?.encoding.as_ref()?;
                    encoding.write(written, 0, &mut self.body)?;
                }
                None => self.write_missing(place)?,
            }
        }
        Some(())
    }

    /// The inner `None` is for a field that is dropped. The outer one is for a field that the
    /// insert cannot take.
    fn place_in_header(&mut self, field: &str) -> Option<Option<usize>> {
        match self.table.places.get(field) {
            Some(place) => self.header_places.get(*place)?.map(Some),
            None => {
                self.relies_on_columns = true;
                (self.may_drop)(field).then_some(None)
            }
        }
    }

    fn write_missing(&mut self, place: usize) -> Option<()> {
        self.relies_on_columns = true;
        let is_null = self.header.get(place)?.is_null_if_missing;
        is_null.then(|| self.body.push(encoding::NULL))
    }
}
