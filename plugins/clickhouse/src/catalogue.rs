//! Reads the server's system tables.

use serde::Deserialize;
use serde::de::DeserializeOwned;
use weir_http_sender::Http;
use weir_sdk::error::refused;
use weir_sdk::{Error, ErrorKind};
use weir_table::model;

use crate::config::{SETTINGS, TOKEN};
use crate::ranges::TimeRanges;

const NOT_CLICKHOUSE: &str = "the server does not respond like ClickHouse; check `url`";

pub(crate) struct Catalogue(pub(crate) Http);

#[derive(Deserialize)]
pub(crate) struct Table {
    pub(crate) database: String,
    pub(crate) name: String,
    pub(crate) uuid: String,
    pub(crate) engine: String,
    /// With its settings.
    pub(crate) engine_full: String,
    pub(crate) create_table_query: String,
    /// The expressions of its ORDER BY, separated by commas.
    pub(crate) sorting_key: String,
    /// The materialized views that read it.
    pub(crate) dependencies_database: Vec<String>,
    pub(crate) dependencies_table: Vec<String>,
    /// Where a view keeps its rows. Older servers do not say.
    pub(crate) target_database: Option<String>,
    pub(crate) target_table: Option<String>,
}

#[derive(Deserialize)]
struct Column {
    name: String,
    kind: String,
    default_kind: String,
    default_expression: String,
}

/// A table's columns that an insert can fill, and so without `MATERIALIZED` and `ALIAS` columns.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct TableColumns {
    pub(crate) all: Vec<model::Column>,
    /// The names of the columns whose DEFAULT is an empty array or map. Weir creates such columns.
    pub(crate) with_empty_default: Vec<String>,
}

#[derive(Deserialize)]
struct Single {
    value: String,
}

impl Table {
    /// The columns or expressions by which it is sorted.
    pub(crate) fn key(&self) -> Vec<String> {
        unquoted_list(&self.sorting_key)
    }

    /// Its full name, quoted for SQL.
    pub(crate) fn relation(&self) -> String {
        format!("{}.{}", name(&self.database), name(&self.name))
    }
}

impl TableColumns {
    /// The table with these columns, as the SDK's model has it.
    pub(crate) fn to_model(&self, table: &Table) -> model::Table {
        model::Table {
            columns: self.all.clone(),
            key: table.key(),
            ..model::Table::default()
        }
    }
}

impl Catalogue {
    pub(crate) fn find(&mut self, database: Option<&str>, name: &str) -> Result<Table, Error> {
        let place = database.map_or("the user's database".to_owned(), |database| {
            format!("database {database:?}")
        });
        let advice =
            "set `create: true`, correct `database` and `table`, or grant SHOW TABLES on it";
        self.look_up(database, name)?.ok_or_else(|| {
            refused(format!(
                "the user cannot see a table {name:?} in {place}; {advice}"
            ))
        })
    }

    /// The server hides a table on which the user has no right.
    pub(crate) fn look_up(
        &mut self,
        database: Option<&str>,
        name: &str,
    ) -> Result<Option<Table>, Error> {
        let found = self.rows(&format!(
            "SELECT database, name, uuid, engine, engine_full, create_table_query, sorting_key, \
             COLUMNS('^(dependencies|target)_')
             FROM system.tables WHERE database = {} AND name = {}",
            database.map_or("currentDatabase()".to_owned(), text),
            text(name)
        ));
        // A very old server rejects that query. The check of its settings says what to do.
        if found
            .as_ref()
            .is_err_and(|error| error.kind == ErrorKind::Refused)
        {
            self.settings()?;
        }
        Ok(found?.into_iter().next())
    }

    pub(crate) fn columns(
        &mut self,
        Table { database, name, .. }: &Table,
    ) -> Result<TableColumns, Error> {
        let rows: Vec<Column> = self.rows(&format!(
            "SELECT name, type AS kind, default_kind, default_expression FROM system.columns
             WHERE database = {} AND table = {} AND default_kind IN ('', 'DEFAULT') ORDER BY \
             position",
            text(database),
            text(name)
        ))?;
        let mut columns = TableColumns::default();
        for row in rows {
            columns.all.push(model::Column {
                has_default: !row.default_kind.is_empty(),
                ..crate::kind::column(&row.name, &row.kind)
            });
            let is_collection = row.kind.starts_with("Array(") || row.kind.starts_with("Map(");
            if is_collection && matches!(&*row.default_expression, "[]" | "map()") {
                columns.with_empty_default.push(row.name);
            }
        }
        Ok(columns)
    }

    /// If the user lacks SELECT on the table, the server's count of rows decides. That count
    /// includes deleted rows until a merge removes them.
    pub(crate) fn has_rows(&mut self, table: &Table) -> Result<bool, Error> {
        let found = match self.run(&format!("SELECT 1 FROM {} LIMIT 1", table.relation())) {
            Err(error) if error.kind == ErrorKind::Refused => self.run(&format!(
                "SELECT 1 FROM system.tables WHERE database = {} AND name = {} AND total_rows > 0",
                text(&table.database),
                text(&table.name)
            )),
            found => found,
        };
        Ok(!found?.is_empty())
    }

    /// The sink's settings that the server knows.
    pub(crate) fn settings(&mut self) -> Result<Vec<String>, Error> {
        let names = SETTINGS.map(|(name, _)| text(name)).join(", ");
        let known = self.values(&format!(
            "SELECT name AS value FROM system.settings WHERE name IN ('{TOKEN}', {names})"
        ))?;
        let has_token = known.iter().any(|name| name == TOKEN);
        has_token.then_some(known).ok_or_else(|| {
            refused(format!(
                "the server lacks the setting `{TOKEN}`; upgrade to ClickHouse 22.2 or later"
            ))
        })
    }

    pub(crate) fn time_ranges(&mut self) -> Result<TimeRanges, Error> {
        let row = self.rows(TimeRanges::QUERY)?.pop();
        row.ok_or_else(|| refused(NOT_CLICKHOUSE))
    }

    /// The server's default for a setting of tables. `None` if the user may not read it.
    pub(crate) fn table_default(&mut self, setting: &str) -> Result<Option<String>, Error> {
        match self.values(&format!(
            "SELECT value FROM system.merge_tree_settings WHERE name = {}",
            text(setting)
        )) {
            Err(error) if error.kind == ErrorKind::Refused => Ok(None),
            values => Ok(values?.pop()),
        }
    }

    fn values(&mut self, query: &str) -> Result<Vec<String>, Error> {
        Ok(self
            .rows(query)?
            .into_iter()
            .map(|Single { value }| value)
            .collect())
    }

    /// No record is to blame for an error here.
    pub(crate) fn run(&mut self, sql: &str) -> Result<Vec<u8>, Error> {
        self.0.ask(sql).map_err(|error| {
            if error.kind == ErrorKind::BadData {
                Error {
                    kind: ErrorKind::Refused,
                    ..error
                }
            } else {
                error
            }
        })
    }

    fn rows<T: DeserializeOwned>(&mut self, query: &str) -> Result<Vec<T>, Error> {
        let body = self.run(&format!("{query} FORMAT JSONEachRow"))?;
        let rows: Result<_, _> = serde_json::Deserializer::from_slice(&body)
            .into_iter()
            .collect();
        rows.map_err(|_| refused(NOT_CLICKHOUSE))
    }
}

/// Splits a list of names or expressions at its commas, and removes the quotes around names.
pub(crate) fn unquoted_list(list: &str) -> Vec<String> {
    let unquoted = |item: &str| match item
        .strip_prefix('`')
        .and_then(|rest| rest.strip_suffix('`'))
    {
        Some(name) => name.replace("\\`", "`").replace("\\\\", "\\"),
        None => item.to_owned(),
    };
    let items = crate::kind::split(list, ',').into_iter();
    items
        .filter(|item| !item.is_empty())
        .map(unquoted)
        .collect()
}

pub(crate) fn name(name: &str) -> String {
    quoted(name, '`')
}

pub(crate) fn text(text: &str) -> String {
    quoted(text, '\'')
}

fn quoted(text: &str, mark: char) -> String {
    format!(
        "{mark}{}{mark}",
        text.replace('\\', "\\\\")
            .replace(mark, &format!("\\{mark}"))
    )
}
