//! `weir:schema`.

use std::sync::Arc;

use weir_records::Batch;
use weir_records::schema::{self, Memo, Schema, Touched, Wanted};
use weir_records::secrets::hide;
use weir_records::text::clean;

use super::generated::weir::schema::columns::{self, Column};
use super::generated::weir::schema::fields;
use crate::store::State;

pub(crate) const INTERFACES: [&str; 2] = ["weir:schema/columns@0.1.0", "weir:schema/fields@0.1.0"];
const MAX_STATEMENTS: usize = 64;
const MAX_STATEMENT_BYTES: usize = 1 << 20;

/// What an instance can ask, and what it has said.
#[derive(Default)]
pub(crate) struct Schemas {
    pub(crate) are_offered: bool,
    /// For the running call, or the next one.
    pub(crate) in_hand: Vec<Option<Arc<Schema>>>,
    /// The schemas without a version field that the instance has not taken.
    pub(crate) without_version: Memo,
    pub(crate) wanted: Wanted,
    pub(crate) statements: Vec<String>,
    pub(crate) touched: Option<Touched>,
    pub(crate) table: super::table::Table,
}

impl Schemas {
    pub(crate) fn show(&mut self, batches: &[Batch]) {
        self.in_hand
            .extend(batches.iter().map(|batch| batch.schema.clone()));
        if let Some(batch) = batches.first().filter(|_| self.table.wishes.headers) {
            self.table.header = Some(
                batch
                    .header
                    .as_ref()
                    .unwrap_or(&self.table.first_header)
                    .clone(),
            );
        }
    }

    /// Notes a statement that a writer would run.
    pub(crate) fn plan(&mut self, statement: &str) {
        if self.statements.len() < MAX_STATEMENTS {
            self.statements
                .push(clean(&hide(statement), MAX_STATEMENT_BYTES));
        }
    }

    /// A call has ended.
    pub(crate) fn hide(&mut self) {
        self.in_hand.clear();
        self.table.header = None;
    }
}

impl From<&schema::Column> for Column {
    fn from(column: &schema::Column) -> Self {
        let schema::Column {
            name,
            kind,
            required,
            key,
            has_default,
            metadata,
        } = column.clone();
        Self {
            name,
            kind: kind.map(String::from).unwrap_or_default(),
            required,
            key,
            has_default,
            metadata,
        }
    }
}

impl columns::Host for State {
    fn ask(&mut self, keys: bool) -> bool {
        let own = &mut self.schemas;
        own.wanted = own
            .wanted
            .max(if keys { Wanted::Keys } else { Wanted::Columns });
        own.are_offered
    }

    fn ids(&mut self) -> Vec<u64> {
        let own = &mut self.schemas;
        (0..own.in_hand.len())
            .map(|index| own.visible(index).map_or(0, |it| it.id()))
            .collect()
    }

    fn get(&mut self, index: u32) -> Vec<Column> {
        let schema = self.schemas.visible(index as usize);
        let columns = schema.as_deref().into_iter().flat_map(Schema::columns);
        columns.map(Column::from).collect()
    }

    fn plan(&mut self, statement: String) {
        self.schemas.plan(&statement);
    }
}

impl fields::Host for State {
    fn keep(&mut self, written: Vec<String>, removed: Vec<String>) {
        self.schemas.touched = Some(Touched { written, removed });
    }
}
