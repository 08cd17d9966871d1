//! `weir:schema`.

use std::sync::Arc;

use wasmtime::component::{ComponentType, Linker, Lower};
use weir_records::Batch;
use weir_records::schema::{self, Memo, Schema, Touched, Wanted};
use weir_records::secrets::hide;
use weir_records::text::clean;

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

#[derive(ComponentType, Lower)]
#[component(record)]
struct Column {
    name: String,
    kind: String,
    required: bool,
    key: bool,
    #[component(name = "has-default")]
    has_default: bool,
    metadata: bool,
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

pub(crate) fn add_to_linker(linker: &mut Linker<State>) -> wasmtime::Result<()> {
    let [for_sinks, for_steps] = INTERFACES;
    let mut columns = linker.instance(for_sinks)?;
    columns.func_wrap("ask", |mut store, (keys,): (bool,)| {
        let own = &mut store.data_mut().schemas;
        own.wanted = own
            .wanted
            .max(if keys { Wanted::Keys } else { Wanted::Columns });
        Ok((own.are_offered,))
    })?;
    columns.func_wrap("ids", |mut store, (): ()| {
        let own = &mut store.data_mut().schemas;
        let ids = (0..own.in_hand.len()).map(|index| own.visible(index).map_or(0, |it| it.id()));
        Ok((Vec::from_iter(ids),))
    })?;
    columns.func_wrap("get", |mut store, (index,): (u32,)| {
        let schema = store.data_mut().schemas.visible(index as usize);
        let schema = schema.as_deref();
        Ok((Vec::from_iter(
            schema
                .into_iter()
                .flat_map(Schema::columns)
                .map(Column::from),
        ),))
    })?;
    columns.func_wrap("plan", |mut store, (statement,): (String,)| {
        store.data_mut().schemas.plan(&statement);
        Ok(())
    })?;
    linker.instance(for_steps)?.func_wrap(
        "keep",
        |mut store, (written, removed): (Vec<String>, Vec<String>)| {
            store.data_mut().schemas.touched = Some(Touched { written, removed });
            Ok(())
        },
    )
}
