//! The export `weir:table/target`. The host checks and bounds all that a sink says about its table.

mod types;

use wasmtime::component::{Instance, TypedFunc};
use weir_contract::error::broken;
use weir_records::Rejection;
use weir_records::sink::checked_rejections;
use weir_rows::{ColumnType, Rows, Scalar, TableChange, TableDefinition};

use super::generated::exports::weir::table::target::{
    Change, DataType, Rows as LoweredRows, Table,
};
use super::sink::wit;
use super::{Answer, RawError, function};
use crate::store::PluginStore;
use crate::version::TABLE_TARGET;

/// A row as a sink reads it back: the target's own text for each value, or `None` for NULL.
pub type TextRow = Vec<Option<String>>;

type Fallible<T> = (Result<T, wit::Error>,);

#[derive(Clone, Copy)]
pub(crate) struct TargetExports {
    read_table: TypedFunc<(), Fallible<Table>>,
    choose_type: TypedFunc<(DataType, bool), Fallible<(String, DataType)>>,
    statement: TypedFunc<(Change,), Fallible<Option<String>>>,
    execute: TypedFunc<(String,), Fallible<()>>,
    write: TypedFunc<(String, LoweredRows), Fallible<Vec<wit::Rejection>>>,
    read_rows: TypedFunc<(Vec<String>, u32), Fallible<Vec<TextRow>>>,
}

impl TargetExports {
    /// Finds the functions in an instance that has the export, and checks their types.
    pub(super) fn find(
        store: &mut PluginStore,
        instance: &Instance,
    ) -> wasmtime::Result<Option<Self>> {
        if instance
            .get_export_index(&mut *store, None, TABLE_TARGET)
            .is_none()
        {
            return Ok(None);
        }
        Ok(Some(Self {
            read_table: function(store, instance, TABLE_TARGET, "read-table")?.typed(&*store)?,
            choose_type: function(store, instance, TABLE_TARGET, "choose-type")?.typed(&*store)?,
            statement: function(store, instance, TABLE_TARGET, "statement")?.typed(&*store)?,
            execute: function(store, instance, TABLE_TARGET, "execute")?.typed(&*store)?,
            write: function(store, instance, TABLE_TARGET, "write")?.typed(&*store)?,
            read_rows: function(store, instance, TABLE_TARGET, "read-rows")?.typed(&*store)?,
        }))
    }

    pub(crate) async fn read_table(self, store: &mut PluginStore) -> Answer<TableDefinition> {
        let (answer,) = self.read_table.call_async(store, ()).await?;
        let checked = |table: Table| {
            table
                .checked()
                .map_err(|what| broken(format!("in its table, {what}")))
        };
        Ok(answer.map_err(RawError::from).and_then(checked))
    }

    pub(super) async fn choose_type(
        self,
        store: &mut PluginStore,
        wanted: Scalar,
        is_key: bool,
    ) -> wasmtime::Result<ColumnType> {
        let (answer,) = self
            .choose_type
            .call_async(store, (wanted.into(), is_key))
            .await?;
        let (sql, held) = answer.map_err(|error| wasmtime::Error::msg(error.message))?;
        held.checked(sql).map_err(wasmtime::Error::msg)
    }

    pub(super) async fn statement(
        self,
        store: &mut PluginStore,
        change: TableChange,
        standard_sql: String,
    ) -> wasmtime::Result<Option<String>> {
        let (answer,) = self
            .statement
            .call_async(store, (Change::new(change, standard_sql),))
            .await?;
        answer.map_err(|error| wasmtime::Error::msg(error.message))
    }

    pub(super) async fn execute(self, store: &mut PluginStore, statement: String) -> Answer<()> {
        let (answer,) = self.execute.call_async(store, (statement,)).await?;
        Ok(answer.map_err(RawError::from))
    }

    pub(super) async fn write(
        self,
        store: &mut PluginStore,
        label: &str,
        rows: Rows,
    ) -> Answer<Vec<Rejection>> {
        let count = rows.count;
        let (answer,) = self
            .write
            .call_async(store, (label.to_owned(), rows.into()))
            .await?;
        let checked = |all: Vec<wit::Rejection>| {
            checked_rejections(all.into_iter().map(Rejection::from).collect(), count)
                .map_err(broken)
        };
        Ok(answer.map_err(RawError::from).and_then(checked))
    }

    pub(crate) async fn read_rows(
        self,
        store: &mut PluginStore,
        columns: Vec<String>,
        page: u32,
    ) -> Answer<Vec<TextRow>> {
        let width = columns.len();
        let (answer,) = self.read_rows.call_async(store, (columns, page)).await?;
        let checked = |rows: Vec<TextRow>| match rows.iter().find(|row| row.len() != width) {
            Some(row) => Err(broken(format!(
                "it has read {} values for {width} columns",
                row.len()
            ))),
            None => Ok(rows),
        };
        Ok(answer.map_err(RawError::from).and_then(checked))
    }
}
