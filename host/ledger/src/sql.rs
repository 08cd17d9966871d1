//! A common interface to both databases, so that each statement is written once. Values are bound
//! by number: `$1` and so on.
//!
//! Each database's module handles the start of transactions, errors and time-outs.

use sqlx::query::Query;
use sqlx::{ColumnIndex, Database, Decode, Encode, Row, Type, query};
use weir_protocol::{Label, PipelineId, ProtocolError};

use crate::LedgerError;

/// A value bound to a statement.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Value<'a> {
    Text(&'a str),
    Number(i64),
    Flag(bool),
    Bytes(&'a [u8]),
}

impl<'a> From<&'a PipelineId> for Value<'a> {
    fn from(pipeline: &'a PipelineId) -> Self {
        Value::Text(pipeline.as_str())
    }
}

/// A statement over a list of labels, so that the number of statements does not grow with an
/// epoch's handles. The list is `$1`, a JSON array. The two dialects differ only in how they turn
/// it into rows. Made by [`over_labels`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct OverLabels {
    pub(crate) sqlite: &'static str,
    pub(crate) postgres: &'static str,
}

/// Inserts a table between the two parts of a statement. Its only column, `label`, holds the list.
macro_rules! over_labels {
    ($before:literal, $after:literal) => {
        $crate::sql::OverLabels {
            sqlite: concat!(
                $before,
                " (SELECT value AS label FROM json_each($1)) AS list ",
                $after
            ),
            postgres: concat!(
                $before,
                " (SELECT value AS label FROM json_array_elements_text($1::json)) AS list ",
                $after
            ),
        }
    };
}
pub(crate) use over_labels;

/// Inserts the rows of `$1`, a JSON list, between the two parts of a statement.
macro_rules! over_rows {
    ($before:literal, $after:literal) => {
        $crate::sql::OverLabels {
            sqlite: concat!($before, " json_each($1)", $after),
            postgres: concat!($before, " json_array_elements($1::json)", $after),
        }
    };
}
pub(crate) use over_rows;

/// A connection within a transaction, or one that only reads.
pub(crate) trait Sql: Send {
    type Row: Columns + Send + Sync;
    /// The statement for [`Sql::now_ms`], with the column `now`.
    const NOW_MS: &str;

    /// Runs a statement, and returns how many rows it changed.
    fn run(
        &mut self,
        sql: &'static str,
        values: &[Value<'_>],
    ) -> impl Future<Output = Result<u64, LedgerError>> + Send;

    /// Every row that a statement finds.
    fn rows(
        &mut self,
        sql: &'static str,
        values: &[Value<'_>],
    ) -> impl Future<Output = Result<Vec<Self::Row>, LedgerError>> + Send;

    /// For statements that return at most one row.
    fn row(
        &mut self,
        sql: &'static str,
        values: &[Value<'_>],
    ) -> impl Future<Output = Result<Option<Self::Row>, LedgerError>> + Send {
        async move { Ok(self.rows(sql, values).await?.pop()) }
    }

    /// Every row that a statement finds or, with `RETURNING`, writes. `values` begin at `$2`.
    fn rows_over(
        &mut self,
        sql: OverLabels,
        labels: &[&Label],
        values: &[Value<'_>],
    ) -> impl Future<Output = Result<Vec<Self::Row>, LedgerError>> + Send {
        let list = serde_json::to_string(&labels).map_err(|source| ProtocolError::Encode {
            what: "list of labels",
            source,
        });
        async move {
            let list = list?;
            let values: Vec<_> = std::iter::once(Value::Text(&list))
                .chain(values.iter().copied())
                .collect();
            self.rows(Self::dialect(sql), &values).await
        }
    }

    /// The text for this database.
    fn dialect(sql: OverLabels) -> &'static str;

    /// Blocks other writers of the pipeline until this transaction ends, so that later reads stay
    /// valid.
    fn lock(
        &mut self,
        pipeline: &PipelineId,
    ) -> impl Future<Output = Result<(), LedgerError>> + Send;

    /// The database's wall clock, in milliseconds since 1970. For display only.
    fn now_ms(&mut self) -> impl Future<Output = Result<i64, LedgerError>> + Send {
        async {
            let row = self.row(Self::NOW_MS, &[]).await?;
            row.map_or(Ok(0), |row| row.signed("now"))
        }
    }
}

/// A statement with its values.
pub(crate) fn bound<'q, D: Database>(
    sql: &'static str,
    values: &[Value<'_>],
) -> Query<'q, D, D::Arguments>
where
    String: for<'e> Encode<'e, D> + Type<D>,
    i64: for<'e> Encode<'e, D> + Type<D>,
    bool: for<'e> Encode<'e, D> + Type<D>,
    Vec<u8>: for<'e> Encode<'e, D> + Type<D>,
{
    values.iter().fold(query(sql), |query, value| match *value {
        Value::Text(text) => query.bind(text.to_owned()),
        Value::Number(number) => query.bind(number),
        Value::Flag(flag) => query.bind(flag),
        Value::Bytes(bytes) => query.bind(bytes.to_owned()),
    })
}

/// The columns of a row, by name. A missing value or a wrong type means that the ledger is damaged.
pub(crate) trait Columns {
    fn text_or_null(&self, column: &str) -> Result<Option<&str>, LedgerError>;
    fn bytes_or_null(&self, column: &str) -> Result<Option<&[u8]>, LedgerError>;
    fn signed(&self, column: &str) -> Result<i64, LedgerError>;
    fn flag(&self, column: &str) -> Result<bool, LedgerError>;

    fn text(&self, column: &str) -> Result<&str, LedgerError> {
        self.text_or_null(column)?.ok_or_else(|| missing(column))
    }

    fn bytes(&self, column: &str) -> Result<&[u8], LedgerError> {
        self.bytes_or_null(column)?.ok_or_else(|| missing(column))
    }

    fn unsigned(&self, column: &str) -> Result<u64, LedgerError> {
        let number = self.signed(column)?;
        u64::try_from(number)
            .map_err(|_| LedgerError::corrupt(format!("{column} has the value {number}")))
    }
}

impl<R: Row> Columns for R
where
    for<'a> &'a str: ColumnIndex<R> + Decode<'a, R::Database> + Type<R::Database>,
    for<'a> &'a [u8]: Decode<'a, R::Database> + Type<R::Database>,
    i64: for<'a> Decode<'a, R::Database> + Type<R::Database>,
    bool: for<'a> Decode<'a, R::Database> + Type<R::Database>,
{
    fn text_or_null(&self, column: &str) -> Result<Option<&str>, LedgerError> {
        self.try_get(column).map_err(|error| unreadable(&error))
    }

    fn bytes_or_null(&self, column: &str) -> Result<Option<&[u8]>, LedgerError> {
        self.try_get(column).map_err(|error| unreadable(&error))
    }

    fn signed(&self, column: &str) -> Result<i64, LedgerError> {
        self.try_get(column).map_err(|error| unreadable(&error))
    }

    fn flag(&self, column: &str) -> Result<bool, LedgerError> {
        self.try_get(column).map_err(|error| unreadable(&error))
    }
}

/// The error for a value of the wrong type.
fn unreadable(error: &sqlx::Error) -> LedgerError {
    LedgerError::corrupt(error.to_string())
}

fn missing(column: &str) -> LedgerError {
    LedgerError::corrupt(format!("{column} is missing in a row"))
}

/// An epoch, a generation or a count, as the value of a statement.
pub(crate) fn number(number: u64) -> Result<Value<'static>, LedgerError> {
    signed(number).map(Value::Number)
}

/// Both databases store only signed integers.
pub(crate) fn signed(number: u64) -> Result<i64, LedgerError> {
    i64::try_from(number)
        .map_err(|_| LedgerError::corrupt(format!("the number {number} is too large to store")))
}
