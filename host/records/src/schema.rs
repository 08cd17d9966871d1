//! The types that go beside batches. docs/internals/design/schema-evolution.md has their way.

use std::collections::BTreeMap;
use std::sync::Arc;

pub use weir_contract::schema::Fit;
pub use weir_formats::types::{Clock, Column, Details, NAMES, Schema, Type};

/// How much a sink asks of a source's schemas.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Wanted {
    /// It has not asked.
    #[default]
    Nothing,
    /// The columns of values, only to check them.
    Values,
    /// The columns, and the key of changes.
    Columns,
    /// Also the key of other records.
    Keys,
}

/// The names of a CSV file's columns.
pub type Header = Arc<Vec<String>>;

/// What a sink has asked for through `weir:table`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TableWishes {
    /// It takes CSV files with other headers.
    pub headers: bool,
    /// It creates or changes its table.
    pub follows: bool,
    /// Its writers look at each new schema.
    pub looks: bool,
    /// It keeps a copy of a table, and follows that table's migrations through `weir:table/copy`.
    pub keeps_copy: bool,
    /// It changes stored rows within its transactions, so those of earlier epochs must be committed
    /// before the next epoch begins.
    pub reads_committed_rows: bool,
    /// How many its server can spare.
    pub connections: Option<u32>,
}

/// The exceptions of a step that leaves fields as they are.
#[derive(Clone, Debug, Default)]
pub struct Touched {
    /// It may set these.
    pub written: Vec<String>,
    /// Its output never has these.
    pub removed: Vec<String>,
}

impl Touched {
    /// The schema of the step's output.
    pub fn apply(&self, input: &Schema) -> Schema {
        let untyped = |name: &String| Column {
            kind: None,
            required: false,
            ..input
                .get(name)
                .cloned()
                .unwrap_or_else(|| Column::new(name, None))
        };
        let all: Schema = input
            .columns()
            .iter()
            .cloned()
            .chain(self.written.iter().map(untyped))
            .collect();
        all.with_details(input.details())
            .filtered(|name| !self.removed.iter().any(|removed| removed == name))
    }
}

/// The columns of a CSV header, as far as a schema knows them. Names may differ in case and
/// spacing.
pub fn of_header(schema: &Schema, header: &[String]) -> Schema {
    let names = weir_formats::names::respell(
        &Vec::from_iter(schema.columns().iter().map(|column| column.name.clone())),
        header,
    );
    let details = Details::new(
        weir_formats::names::respell(&schema.key(), header),
        schema.details().bits.clone(),
    );
    let schema: Schema = schema
        .columns()
        .iter()
        .zip(names)
        .map(|(column, name)| Column {
            name,
            ..column.clone()
        })
        .collect();
    let untyped = header
        .iter()
        .filter(|name| !name.is_empty())
        .map(|name| Column::new(name, None));
    untyped
        .chain(Vec::from(
            schema.filtered(|name| header.iter().any(|known| known == name)),
        ))
        .collect::<Schema>()
        .with_details(&details)
}

/// Remembers what schemas have become, because a batch can be a single record.
#[derive(Debug, Default)]
pub struct Memo(BTreeMap<u64, Option<Arc<Schema>>>);

impl Memo {
    /// A routed pipeline has a schema for each of its tables, and one for their tombstones.
    const CAPACITY: usize = 4096;

    /// `derive` must always give the same for the same input.
    pub fn get(
        &mut self,
        input: &Schema,
        derive: impl FnOnce(&Schema) -> Option<Schema>,
    ) -> Option<Arc<Schema>> {
        if self.0.len() > Self::CAPACITY {
            self.0.clear();
        }
        self.0
            .entry(input.id())
            .or_insert_with(|| derive(input).map(Arc::new))
            .clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_in_another_case_has_the_declared_types() -> Result<(), String> {
        let declared = Schema::from(vec![Column::declare("order_id", "long key")?]);
        let header = ["note", "Order ID "].map(String::from);
        assert_eq!(
            of_header(&declared, &header).columns(),
            [
                Column::new("note", None),
                Column::declare("Order ID ", "long key")?
            ]
        );
        Ok(())
    }
}
