//! Finds the table of a record in a pipeline with `route`, and names the sinks of that table.

use std::collections::{BTreeMap, BTreeSet};

use regex_lite::Regex;
use weir_formats::{Field, Picker, Rows, Slot, Value, json};
use weir_protocol::{Hash, MAX_NAME_BYTES, SinkId};
use weir_records::{Batch, Format, Input};

/// The longest name of a routed table, in bytes.
pub const MAX_TABLE_BYTES: usize = 249;
/// The number of hexadecimal digits that tell similar names apart.
const HASH_DIGITS: usize = 10;

/// A pipeline's `route`, already validated.
#[derive(Clone, Debug)]
pub struct Route {
    /// The field whose value names a record's table, as the user wrote it.
    pub field: String,
    /// Whether the source appends `field` to each record, and the pipeline has no steps. The records
    /// are then valid, compact JSON.
    pub is_field_appended: bool,
    /// The expression that a table's whole name must match.
    pub pattern: Regex,
    /// The tables whose records are left out.
    pub skip: BTreeSet<String>,
    /// The most tables that the pipeline may have.
    pub max_tables: usize,
    /// The most bytes of records that a lane holds in one epoch.
    pub buffer_bytes: u64,
}

impl Route {
    /// Checks the name of a table. The error says why a record with it is a bad record.
    ///
    /// Whatever the pattern allows, a name has no character that could make it a path, a qualified
    /// name or a piece of SQL.
    pub fn check(&self, table: &str) -> Result<(), String> {
        let is_plain = |letter: char| letter.is_alphanumeric() || "_-".contains(letter);
        let why = if table.is_empty() || table.len() > MAX_TABLE_BYTES {
            "must have 1 to 249 bytes"
        } else if !table.chars().all(is_plain) {
            "may contain only letters, digits, `_` and `-`"
        } else if !self.pattern.is_match(table) {
            "does not match `route.pattern`"
        } else {
            return Ok(());
        };
        Err(format!(
            "the name of its table, \"{:.80}\", {why}",
            table.escape_debug().to_string()
        ))
    }

    /// Whether the pipeline writes the records of this table.
    pub fn writes(&self, table: &str) -> bool {
        !self.skip.contains(table) && self.check(table).is_ok()
    }
}

/// Joins `prefix` and `name` to the name of a sink or a pipeline. If `name` had to be changed or
/// cut for that, or with `is_taken`, the result ends in a hash, so that it fits no other name.
pub fn joined_name(prefix: &str, name: &str, is_taken: bool) -> String {
    let plain = |letter: char| match letter.to_ascii_lowercase() {
        lower @ ('a'..='z' | '0'..='9' | '-') => lower,
        _ => '_',
    };
    let exact = format!("{prefix}-{name}");
    let joined = String::from_iter(exact.chars().map(plain));
    if joined == exact && joined.len() <= MAX_NAME_BYTES && !is_taken {
        return joined;
    }
    let hash = Hash::of(format!("{prefix} {name}").as_bytes()).to_string();
    let room = MAX_NAME_BYTES - HASH_DIGITS - 1;
    format!("{joined:.room$}-{hash:.HASH_DIGITS$}")
}

/// The sink that the configured sink `template` becomes for one table.
pub fn sink_of_table(template: &SinkId, table: &str) -> SinkId {
    // The template's name is valid, and so is whatever `joined_name` makes of it.
    SinkId::try_from(joined_name(template.as_str(), table, false))
        .unwrap_or_else(|_| template.clone())
}

/// The table of each routed sink.
pub type SinkTables = BTreeMap<SinkId, String>;

/// Reads the name of a table from records of one format.
#[derive(Debug)]
pub struct TableReader {
    field: String,
    /// Whether a record that ends with the field needs no scan.
    reads_from_end: bool,
    of_value: (Picker, Slot),
    /// Reads the key of a tombstone, which is JSON whatever the format of values is.
    of_key: (Picker, Slot),
}

impl TableReader {
    /// Fails if `field` is malformed, or if records of this format cannot have it.
    pub fn new(field: &str, input: &Input) -> Result<Self, String> {
        let path: Field = field.parse()?;
        let wanting = |mut picker: Picker| picker.want(&path).map(|slot| (picker, slot));
        let of_value = match input.format {
            Format::Json => Picker::json(),
            Format::Csv => Picker::csv(input.columns.clone(), Rows::Exact),
            Format::Lines | Format::Opaque => {
                return Err("only JSON and CSV records have fields".to_owned());
            }
        };
        Ok(Self {
            field: field.to_owned(),
            reads_from_end: false,
            of_value: wanting(of_value)?,
            of_key: wanting(Picker::json())?,
        })
    }

    /// If the source appends the routing field to each record, the returned reader takes the table's
    /// name from the end of the record. It then neither scans nor validates the other fields.
    #[must_use]
    pub fn reading_from_end_if_safe(self, route: &Route) -> Self {
        // A path such as `a.b` means a nested field, which only a scan finds.
        let is_outermost = self.of_value.1.field == Field::key(&self.field);
        Self {
            reads_from_end: route.is_field_appended && is_outermost,
            ..self
        }
    }

    /// Calls `with` with the table of a batch's record. The error says why the record names none.
    pub fn read_at<T>(
        &mut self,
        batch: &Batch,
        index: u32,
        with: impl FnOnce(&str) -> T,
    ) -> Result<T, String> {
        let key = || batch.keys.as_ref()?.value(index);
        self.read(batch.value(index), key, with)
    }

    /// Like [`TableReader::read_at`], for a single record. A tombstone is routed by its `key`.
    pub fn read<'k, T>(
        &mut self,
        value: Option<&[u8]>,
        key: impl FnOnce() -> Option<&'k [u8]>,
        with: impl FnOnce(&str) -> T,
    ) -> Result<T, String> {
        let field = &self.field;
        let lacks = || match value {
            Some(_) => format!("its field `{field}` does not name a table"),
            None => format!("it is a tombstone, and its key has no field `{field}`"),
        };
        let from_end = |value| {
            let (_, written) = json::quick::last_member(value, field)?;
            json::value(json::utf8(written).ok()?)
        };
        let picked = match value {
            Some(value)
                if self.reads_from_end
                    && let Some(last) = from_end(value) =>
            {
                last
            }
            Some(value) => {
                let (picker, slot) = &mut self.of_value;
                picker.pick(value)?.get(slot)?
            }
            None => {
                let (picker, slot) = &mut self.of_key;
                let picked = picker.pick(key().unwrap_or_default());
                picked.and_then(|it| it.get(slot)).map_err(|_| lacks())?
            }
        };
        match picked {
            Value::Text(text) => Ok(with(&text)),
            Value::Number(digits) => Ok(with(digits)),
            Value::Missing | Value::Null | Value::Boolean(_) | Value::Nested(_) => Err(lacks()),
        }
    }
}
