//! Generates rows, updates and deletes for a config with `types`.

pub(crate) mod values;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use weir_config::verify::TableConfig;
use weir_formats::changes::DELETED;
use weir_formats::json;
use weir_protocol::SplitId;
use weir_records::schema::{Clock, Column, Schema, Type};

use crate::typed;

/// A run's first key is a random number below this one, so that its keys fit into 32 bits.
const FIRST_KEYS: u32 = 2_000_000_000;
/// The version of a row's first revision. It is as large as the versions of a real change stream.
const FIRST_VERSION: u64 = 1_800_000_000_000_000_000;

/// Generates the rows of a table. A row has a number, which determines its key, and a revision,
/// which determines its other values.
#[derive(Debug)]
pub(crate) struct RowGenerator {
    pub(crate) schema: Arc<Schema>,
    key_columns: Schema,
    config: TableConfig,
    /// The records from the config's `input`, which supply the rows' values if there are any.
    templates: Vec<TestRow>,
    numbers: Mutex<RowNumbers>,
}

/// Hands out row numbers. They are consecutive, so that they rarely collide with those of an
/// earlier run.
#[derive(Debug)]
struct RowNumbers {
    next: u64,
    /// The row number that each record id has received.
    of_records: BTreeMap<(SplitId, u64), u64>,
}

/// The fields of a record, with their values in JSON.
#[derive(Clone, Debug, Default)]
pub(crate) struct TestRow(Vec<(String, String)>);

impl RowGenerator {
    /// Creates the generator. `own` holds the config's records, and `seed` chooses the keys of this
    /// run.
    pub(crate) fn new(config: TableConfig, own: &[Bytes], seed: u32) -> Self {
        let has_only_a_key = own.is_empty() && !config.types.has_values();
        let mut orders = Vec::new();
        if has_only_a_key {
            orders.extend(order_columns());
        }
        orders.retain(|column| config.types.get(&column.name).is_none());
        let added = |name: &str, kind| Column {
            metadata: true,
            ..Column::new(name, kind)
        };
        let mark = config.has_deletes.then(|| added(DELETED, Type::Boolean));
        let version = config
            .version
            .as_deref()
            .map(|name| added(name, Type::Long));
        let schema: Schema = config
            .types
            .columns()
            .iter()
            .cloned()
            .chain(orders)
            .chain(mark)
            .chain(version)
            .collect();
        let numbers = Mutex::new(RowNumbers {
            next: u64::from(seed % FIRST_KEYS),
            of_records: BTreeMap::new(),
        });
        let key_columns = schema
            .columns()
            .iter()
            .filter(|column| column.key)
            .cloned()
            .collect();
        let templates = own.iter().map(|record| TestRow::read(record)).collect();
        Self {
            schema: schema.into(),
            key_columns,
            config,
            templates,
            numbers,
        }
    }

    pub(crate) fn has_deletes(&self) -> bool {
        self.config.has_deletes
    }

    pub(crate) fn has_versions(&self) -> bool {
        self.config.version.is_some()
    }

    /// The version of a change. Without a version column it is always `None`, so that all changes
    /// compare as equal.
    pub(crate) fn version_of(&self, change: &[u8]) -> Option<u64> {
        let name = self.config.version.as_ref()?;
        TestRow::read(change)
            .0
            .iter()
            .find(|(own, _)| own == name)?
            .1
            .parse()
            .ok()
    }

    pub(crate) fn key(&self) -> impl Iterator<Item = &Column> {
        self.key_columns.columns().iter()
    }

    /// The value columns: those that belong neither to the key nor to the host's metadata.
    pub(crate) fn others(&self) -> impl Iterator<Item = &Column> {
        self.schema
            .columns()
            .iter()
            .filter(|column| !column.key && !column.metadata)
    }

    /// The normalized key of a change.
    pub(crate) fn key_of(&self, change: &[u8]) -> Option<String> {
        typed::row(&self.key_columns, change)
    }

    /// Whether two revisions of a row differ.
    pub(crate) fn shows_updates(&self) -> bool {
        self.templates.len() != 1
    }

    /// The columns to compare at the target: all that a test record may have, except for the host's
    /// metadata.
    pub(crate) fn compared(&self, refused: &TestRow) -> Schema {
        let fields = self
            .templates
            .iter()
            .chain([refused])
            .flat_map(|row| &row.0)
            .map(|(name, _)| Column::new(name, None));
        let all: Schema = fields
            .chain(values::added_columns())
            .chain(self.schema.columns().iter().cloned())
            .collect();
        all.columns()
            .iter()
            .filter(|column| !column.metadata)
            .cloned()
            .collect()
    }

    /// The columns whose values a sink must check, as it does those of a pipeline's `types`.
    pub(crate) fn declared(&self) -> Schema {
        self.key()
            .chain(self.others())
            .cloned()
            .chain(values::added_columns())
            .collect()
    }

    /// The table's schema with `column` added, as after a schema change at the source.
    pub(crate) fn schema_with(&self, column: &Column) -> Arc<Schema> {
        Arc::new(
            self.schema
                .columns()
                .iter()
                .chain([column])
                .cloned()
                .collect(),
        )
    }

    /// Returns a row number that has not been used in this run.
    pub(crate) fn new_number(&self) -> u64 {
        self.new_numbers(1)
    }

    /// Returns the first of `count` consecutive row numbers that have not been used in this run.
    pub(crate) fn new_numbers(&self, count: u64) -> u64 {
        let mut numbers = self.numbers.lock().unwrap_or_else(PoisonError::into_inner);
        numbers.next += count;
        numbers.next - count + 1
    }

    /// The row for a record id. Each id gets a key of its own, and the same row again in a replay.
    pub(crate) fn record(&self, split: &SplitId, record: u64) -> Bytes {
        let mut numbers = self.numbers.lock().unwrap_or_else(PoisonError::into_inner);
        let RowNumbers { next, of_records } = &mut *numbers;
        let number = *of_records
            .entry((split.clone(), record))
            .or_insert_with(|| {
                *next += 1;
                *next
            });
        self.upsert(number, 0).bytes()
    }

    /// An insert or update of the row `number`, with the values of `revision`.
    pub(crate) fn upsert(&self, number: u64, revision: u64) -> TestRow {
        self.change(self.values(number + revision), number, revision, false)
    }

    /// The ordinary values that `choice` selects. Two columns of one type get different values.
    pub(crate) fn values(&self, choice: u64) -> TestRow {
        if let Some(template) = self
            .templates
            .get(choice as usize % self.templates.len().max(1))
        {
            return template.clone();
        }
        let field = |(offset, column): (u64, &Column)| {
            let value = values::ordinary(column, (choice + offset) % values::SMALL);
            (column.name.clone(), value)
        };
        TestRow((0..).zip(self.others()).map(field).collect())
    }

    /// Adds the key, the delete flag and the version to a row's values.
    pub(crate) fn change(
        &self,
        row: TestRow,
        number: u64,
        revision: u64,
        is_delete: bool,
    ) -> TestRow {
        let key = self
            .key()
            .map(|column| (column.name.as_str(), values::ordinary(column, number)));
        let mark = self
            .config
            .has_deletes
            .then(|| (DELETED, is_delete.to_string()));
        let row = key
            .chain(mark)
            .fold(row, |row, (name, value)| row.with(name, value));
        self.with_version(row, revision)
    }

    /// Gives a change the version of `revision`, if the config has a version column.
    pub(crate) fn with_version(&self, row: TestRow, revision: u64) -> TestRow {
        match &self.config.version {
            Some(name) => row.with(name, (FIRST_VERSION + revision).to_string()),
            None => row,
        }
    }
}

impl TestRow {
    /// Parses a JSON record. Anything but a JSON object gives a row without fields.
    pub(crate) fn read(record: &[u8]) -> Self {
        Self(
            json::members(record)
                .into_iter()
                .flatten()
                .map(|(name, value)| (name.into_owned(), value.to_owned()))
                .collect(),
        )
    }

    pub(crate) fn with(mut self, name: &str, value: impl Into<String>) -> Self {
        match self.0.iter_mut().find(|(own, _)| own == name) {
            Some((_, own)) => *own = value.into(),
            None => self.0.push((name.to_owned(), value.into())),
        }
        self
    }

    pub(crate) fn without(mut self, name: &str) -> Self {
        self.0.retain(|(own, _)| own != name);
        self
    }

    pub(crate) fn reversed(mut self) -> Self {
        self.0.reverse();
        self
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(name, _)| name.as_str())
    }

    /// Sets every field that `other` has to its value in `other`.
    pub(crate) fn with_all(self, other: &Self) -> Self {
        other
            .0
            .iter()
            .fold(self, |row, (name, value)| row.with(name, value))
    }

    pub(crate) fn is_delete(&self) -> bool {
        self.0
            .iter()
            .any(|(name, value)| name == DELETED && value == "true")
    }

    pub(crate) fn bytes(&self) -> Bytes {
        let mut record = vec![b'{'];
        for (name, value) in &self.0 {
            json::write_name(name, &mut record);
            record.extend_from_slice(value.as_bytes());
        }
        record.push(b'}');
        record.into()
    }
}

/// The columns of the generated orders, without their id.
fn order_columns() -> [Column; 5] {
    [
        Column::new("customer", Type::String),
        Column::new("product", Type::String),
        Column::new("quantity", Type::Int),
        Column::new("price", Type::Decimal(12, 2)),
        Column::new("created", Type::time(Clock::Local)),
    ]
}
