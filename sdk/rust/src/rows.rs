//! The sink pattern for tables. The host checks each value, and plans the changes of the table.
//! Implement [`TableSink`]. `wit/table` has the exact rules.

mod value;

use schemars::JsonSchema;
use serde::de::DeserializeOwned;

use crate::error::broken;
pub use crate::export::table::wit::{
    Action, Change, Column, DataType, Fill, Kind, Rows, Table as Definition, Values,
};
use crate::{
    About, Batch, Error, Plugin, Prepared, Profile, Rejection, Setup, Sink, Transaction, Verdict,
};
pub use value::Value;

/// The target's own text for each value of a row, or `None` for NULL. Bytes are hexadecimal, and
/// times are ISO 8601.
pub type TextRow = Vec<Option<String>>;

/// A transactional sink for a table. Export it with `export!(MySink, table)`.
///
/// The host adds the options for tables, such as `key` and `create`, to the sink's config.
pub trait TableSink: Sized {
    /// The plugin's description, which `weir plugins inspect` shows.
    const ABOUT: About;
    /// The sink's own options. See [`Plugin::Config`].
    type Config: DeserializeOwned + JsonSchema;
    /// The state of an open transaction. See [`Sink::Open`].
    type Open;

    /// Opens the sink. See [`Plugin::open`].
    fn open(config: Self::Config, setup: &Setup) -> Result<(Self, Profile), Error>;

    /// Reads the table's definition. A table that does not exist has no columns. No transaction is
    /// open.
    fn read_table(&mut self) -> Result<Definition, Error>;

    /// Returns the SQL type for a new column, and what that type holds.
    fn choose_type(&self, wanted: DataType, is_key: bool) -> Result<(String, DataType), Error>;

    /// Writes a change in the target's dialect, or returns `None` if the target cannot make it.
    fn statement(&self, change: Change) -> Result<Option<String>, Error> {
        Ok(Some(change.standard_sql))
    }

    /// Runs a result of [`TableSink::statement`], at once and durably.
    fn execute(&mut self, statement: &str) -> Result<(), Error>;

    /// See [`Sink::begin`].
    fn begin(&mut self, transaction: &Transaction) -> Result<Self::Open, Error>;

    /// Writes checked rows into the open transaction, and returns the rows that the target can never
    /// accept. An error ends the transaction.
    fn write(&mut self, open: &mut Self::Open, rows: &Rows) -> Result<Vec<Rejection>, Error>;

    /// See [`Sink::precommit`].
    fn precommit(&mut self, open: Self::Open) -> Result<Prepared, Error>;

    /// See [`Sink::commit`].
    fn commit(&mut self, transaction: &Transaction, handle: &[u8]) -> Result<Verdict, Error>;

    /// See [`Sink::abort`].
    fn abort(&mut self, transaction: &Transaction) -> Result<(), Error>;

    /// Reads a page of the committed rows back, with at most 8 MiB. Page 0 starts anew, and a page
    /// without rows is the end.
    fn read_rows(&mut self, columns: &[String], page: u32) -> Result<Vec<TextRow>, Error>;
}

/// The adapter that turns a [`TableSink`] into a [`Plugin`]. Only `export!` uses it.
#[doc(hidden)]
pub struct Table<S>(pub(crate) S);

impl<S: TableSink> Plugin for Table<S> {
    const ABOUT: About = S::ABOUT;
    type Config = S::Config;

    fn open(config: S::Config, setup: &Setup) -> Result<(Self, Profile), Error> {
        S::open(config, setup).map(|(sink, profile)| (Self(sink), profile))
    }
}

impl<S: TableSink> Sink for Table<S> {
    type Open = S::Open;
    type Error = Error;

    fn begin(&mut self, transaction: &Transaction) -> Result<S::Open, Error> {
        self.0.begin(transaction)
    }

    fn invoke(&mut self, _: S::Open, _: Batch<'_>) -> Result<(S::Open, Vec<Rejection>), Error> {
        Err(broken("a table sink gets rows, and no records"))
    }

    fn precommit(&mut self, open: S::Open) -> Result<Prepared, Error> {
        self.0.precommit(open)
    }

    fn commit(&mut self, transaction: &Transaction, handle: &[u8]) -> Result<Verdict, Error> {
        self.0.commit(transaction, handle)
    }

    fn abort(&mut self, transaction: &Transaction) -> Result<(), Error> {
        self.0.abort(transaction)
    }
}
