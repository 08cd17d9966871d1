//! Fills in the defaults of missing fields. COPY can ask for a default only since PostgreSQL 16, so
//! the sink has the server compute the values first. A default such as a random UUID is computed
//! for each row.

use weir_sdk::Error;
use weir_sdk::error::broken;
use weir_table::Missing;

use crate::config::Config;
use crate::connection::Connection;
use crate::rows::{GAP, NULL, REPLACING_GAP, escape};
use crate::sql::element;
use crate::table::Table;

pub(crate) struct Defaults {
    /// Each written column's default, as SQL. The columns for the delete mark and the record's id
    /// follow, and have no default.
    expressions: Vec<Option<String>>,
    /// In an upsert, each row gets one more value: the array of its missing columns. These are the
    /// columns' names, as elements of that array.
    elements: Option<Vec<String>>,
    /// Whether the config has `missing_fields: default`.
    takes_any_record: bool,
}

impl Defaults {
    /// Returns `None` if no row can have a [`GAP`].
    pub(crate) fn new(table: &Table, config: &Config) -> Option<Self> {
        let defaults = table
            .mapping
            .columns()
            .map(|column| table.kinds.get(column)?.default.clone());
        let mark = &table.mapping.deletes;
        let mut expressions: Vec<_> = defaults.chain(mark.iter().map(|_| None)).collect();
        expressions.extend(config.stages().then_some(None));
        let takes_any_record = config.options.keys.missing_fields == Missing::Default;
        (takes_any_record || expressions.iter().any(Option::is_some)).then(|| Self {
            expressions,
            elements: config
                .keeps_missing()
                .then(|| table.mapping.columns().map(|it| element(it)).collect()),
            takes_any_record,
        })
    }

    /// Whether the rows of a batch can have gaps. Without `missing_fields: default`, only a record
    /// with a schema may lack a field.
    pub(crate) fn may_be_needed(&self, has_types: bool) -> bool {
        self.takes_any_record || has_types
    }

    pub(crate) fn lists_missing_columns(&self) -> bool {
        self.elements.is_some()
    }

    /// Fills the gaps in the rows from `start` on. Takes a round trip for each column that needs
    /// its default.
    pub(crate) fn fill(
        &self,
        db: &mut Connection,
        text: &mut Vec<u8>,
        start: usize,
    ) -> Result<(), Error> {
        if self.elements.is_none() && !text.split_at(start).1.contains(&0) {
            return Ok(());
        }
        let rows = text.split_off(start);
        let mut values = self.compute(db, &rows)?;
        for row in cells(&rows) {
            let mut missing = Vec::new();
            for (place, (cell, values)) in row.zip(&mut values).enumerate() {
                text.extend((place > 0).then_some(b'\t'));
                if !is_gap(cell) {
                    text.extend_from_slice(cell);
                    continue;
                }
                missing.extend(
                    self.elements
                        .as_ref()
                        .filter(|_| cell == GAP)
                        .and_then(|all| all.get(place))
                        .map(String::as_str),
                );
                match values.next().flatten() {
                    Some(value) => append(&value, text)?,
                    None => text.extend_from_slice(NULL),
                }
            }
            if self.elements.is_some() {
                text.push(b'\t');
                append(&format!("{{{}}}", missing.join(",")), text)?;
            }
            text.push(b'\n');
        }
        Ok(())
    }

    /// Computes a value for each gap of each column. A column without a default gets none.
    fn compute(
        &self,
        db: &mut Connection,
        rows: &[u8],
    ) -> Result<Vec<std::vec::IntoIter<Option<String>>>, Error> {
        let mut gaps = vec![0; self.expressions.len()];
        cells(rows).for_each(|row| {
            row.zip(&mut gaps)
                .for_each(|(cell, gaps)| *gaps += usize::from(is_gap(cell)))
        });
        let values = self
            .expressions
            .iter()
            .zip(gaps)
            .map(|column| match column {
                (Some(sql), gaps @ 1..) => db
                    .list(&format!("({sql})::text from generate_series(1, {gaps})"))
                    .map_err(|error| error.while_doing("compute a default")),
                _ => Ok(Vec::new()),
            });
        values.map(|values| values.map(Vec::into_iter)).collect()
    }
}

fn is_gap(cell: &[u8]) -> bool {
    cell == GAP || cell == REPLACING_GAP
}

fn cells(rows: &[u8]) -> impl Iterator<Item = impl Iterator<Item = &[u8]>> {
    rows.split_inclusive(|byte| *byte == b'\n').map(|row| {
        row.strip_suffix(b"\n")
            .unwrap_or(row)
            .split(|byte| *byte == b'\t')
    })
}

fn append(value: &str, text: &mut Vec<u8>) -> Result<(), Error> {
    let start = text.len();
    text.extend_from_slice(value.as_bytes());
    escape(text, start).map_err(broken)
}
