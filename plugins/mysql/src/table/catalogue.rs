//! Reads a table's definition, columns and unique indexes.

use weir_sdk::Error;
use weir_sdk::error::refused;
use weir_table::Fill;

use crate::connection::Connection;
use crate::sql::{list, name, text};

pub(crate) type Column = weir_table::Column<Kind>;

const INNODB: &str = "\n) ENGINE=InnoDB";
const COUNTER: &str = " AUTO_INCREMENT=";

#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Kind {
    /// The type's name, such as `decimal`. MariaDB's JSON is `json` here, and not `longtext`.
    pub(crate) base: String,
    /// The whole type, such as `decimal(10,2) unsigned`.
    pub(crate) full: String,
    /// The collation, which is empty unless the column holds text.
    pub(crate) collation: String,
    pub(crate) max_bytes: Option<usize>,
    /// The decimals of a number or a time, if they are fixed.
    pub(crate) scale: Option<usize>,
    /// Whether the default differs in each row, as with `AUTO_INCREMENT` or `uuid()`.
    pub(crate) never_repeats: bool,
    /// Whether the column has `ON UPDATE CURRENT_TIMESTAMP`.
    pub(crate) is_stamped: bool,
    /// The default in SQL if it is a constant number, text or date, and otherwise empty.
    pub(crate) default: String,
}

pub(crate) struct Unique {
    pub(crate) name: String,
    pub(crate) columns: Vec<String>,
    /// Whether the index is a B-tree on whole columns, without a prefix or an expression.
    pub(crate) is_plain: bool,
}

/// The answer to `SHOW CREATE TABLE`. It has one line for each column, index and constraint.
pub(crate) struct Definition {
    /// The text without the `AUTO_INCREMENT` value, so that it changes only in a migration.
    pub(crate) text: String,
    /// The next `AUTO_INCREMENT` value. MySQL's catalogue has only a cached one.
    pub(crate) next_number: u128,
}

impl Definition {
    /// Fails unless the table uses InnoDB, because the sink needs transactions.
    pub(crate) fn read(db: &mut Connection, table: &str) -> Result<Self, Error> {
        let text = db
            .run(&format!("show create table {}", name(table)))?
            .rows
            .concat()
            .into_iter()
            .nth(1)
            .unwrap_or_default();
        // A `TABLESPACE` clause may come before `ENGINE`.
        let parts = text.split_once("\n)").and_then(|(body, rest)| {
            Some((body, rest.split_once(" ENGINE=")?.1.strip_prefix("InnoDB")?))
        });
        let Some((body, options)) = parts else {
            return Err(refused(format!(
                "{0} is not an InnoDB table; choose an InnoDB table, or run ALTER TABLE {0} \
                 ENGINE = InnoDB",
                name(table)
            )));
        };
        let (number, options) = options
            .strip_prefix(COUNTER)
            .and_then(|rest| rest.split_once(' '))
            .unwrap_or(("1", options.trim_start()));
        Ok(Self {
            text: format!("{body}{INNODB} {options}"),
            next_number: number.parse().unwrap_or(1),
        })
    }

    /// The name of each foreign key, and the rest of its line.
    pub(crate) fn foreign_keys(&self) -> impl Iterator<Item = (&str, &str)> {
        self.text.lines().filter_map(foreign_key)
    }

    /// The statement that creates a copy without foreign keys. Unlike `LIKE`, it also works on a
    /// replica that lacks the original. Returns `None` if the server may have replaced a character
    /// of the definition, or if the definition names a directory or a tablespace.
    pub(crate) fn copy(&self, table: &str, is_mariadb: bool) -> Option<String> {
        let is_doubtful = ["?", "\u{fffd}", " DIRECTORY", "TABLESPACE"]
            .iter()
            .any(|sign| self.text.contains(sign));
        let (body, options) = self.text.split_once(INNODB).filter(|_| !is_doubtful)?;
        // MySQL requires a check's name to be unique in the database, so the copy omits it.
        let renamed = |line: &str| match check(line) {
            Some((_, condition)) if !is_mariadb => format!("CHECK {condition}"),
            _ => line.trim_end_matches(',').to_owned(),
        };
        let lines = body.split(",\n  ").map(|line| {
            format!(
                "  {}",
                line.split_once("` (\n  ").map_or(line, |(_, first)| first)
            )
        });
        Some(format!(
            "create table {table} ({}{INNODB}{options}",
            list(
                lines.filter(|line| foreign_key(line).is_none()),
                ",\n",
                |line| renamed(&line)
            )
        ))
    }

    /// The name and the condition of each named check.
    pub(crate) fn checks(&self) -> impl Iterator<Item = (&str, &str)> {
        self.text.lines().filter_map(check)
    }

    /// The expression of each check, generated column and functional index, with its whole line.
    pub(crate) fn expressions(&self) -> impl Iterator<Item = (&str, &str)> {
        self.text.lines().filter_map(|line| {
            let is_index = line
                .trim_start()
                .trim_start_matches("UNIQUE ")
                .starts_with("KEY ")
                && line.contains("((");
            let (_, expression) = [
                " GENERATED ALWAYS AS (",
                " CHECK (",
                if is_index { " (" } else { "\n" },
            ]
            .iter()
            .find_map(|start| line.split_once(start))?;
            Some((expression, line.trim().trim_end_matches(',')))
        })
    }
}

fn check(line: &str) -> Option<(&str, &str)> {
    line.strip_prefix("  CONSTRAINT `")?
        .trim_end_matches(',')
        .split_once("` CHECK ")
}

fn foreign_key(line: &str) -> Option<(&str, &str)> {
    line.strip_prefix("  CONSTRAINT ")?
        .split_once(" FOREIGN KEY (")
}

/// The tables whose names begin with `prefix`, which must need no escaping.
pub(crate) fn tables(db: &mut Connection, prefix: &str) -> Result<Vec<String>, Error> {
    Ok(db
        .run(&format!(
            "select table_name from information_schema.tables where table_schema = database() and \
             table_name like '{prefix}%'"
        ))?
        .rows
        .concat())
}

/// A column's name and type, for a new table.
pub(crate) fn declaration(
    Column {
        name: column, kind, ..
    }: &Column,
) -> String {
    format!(
        "{} {} {} {}",
        name(column),
        kind.full,
        if kind.collation.is_empty() {
            ""
        } else {
            "collate"
        },
        kind.collation
    )
}

/// Also returns false if the user has no privilege on the table, because the server hides it.
pub(crate) fn exists(db: &mut Connection, table: &str) -> Result<bool, Error> {
    db.exists(&about("tables", table))
}

pub(crate) fn columns(
    db: &mut Connection,
    table: &str,
    definition: &Definition,
) -> Result<Vec<Column>, Error> {
    let rows = db.rows(&format!(
        "select column_name, data_type, column_type, collation_name, character_octet_length, \
         coalesce(numeric_scale, datetime_precision),
                is_nullable, column_key, extra, column_default <> 'NULL', column_default like \
         '%uuid%()%',
                case when column_default = 'NULL' or extra like '%GENERATED%' or data_type not \
         regexp 'int$|char|decimal|enum|^date$' then null
                     when version() like '%MariaDB%' then if(column_default like '%(%' or \
         column_default like '`%', null, column_default)
                     when column_default is not null then quote(column_default) end
         from {} order by ordinal_position",
        about("columns", table)
    ))?;
    let column = |[
        column,
        base,
        full,
        collation,
        bytes,
        scale,
        nullable,
        key,
        extra,
        has_default,
        is_uuid,
        default,
    ]: [String; 12]| {
        let fill = match () {
            () if extra.contains("auto_increment") => Fill::Sequence,
            () if extra.contains("VIRTUAL GENERATED") || extra.contains("STORED GENERATED") => {
                Fill::Generated
            }
            () if has_default == "1" => Fill::Default,
            () => Fill::Null,
        };
        let base = if base == "longtext" && definition.text.contains(&json_check(&column)) {
            "json".into()
        } else {
            base
        };
        let never_repeats = fill == Fill::Sequence || is_uuid == "1";
        let kind = Kind {
            base,
            full,
            collation,
            max_bytes: bytes.parse().ok(),
            scale: scale.parse().ok(),
            never_repeats,
            default,
            is_stamped: extra.contains("on update"),
        };
        Column {
            name: column,
            fill,
            not_null: nullable == "NO",
            is_primary: key == "PRI",
            kind,
        }
    };
    Ok(rows.into_iter().map(column).collect())
}

/// The constraint with which MariaDB marks a column as JSON.
pub(crate) fn json_check(column: &str) -> String {
    format!(" CHECK (json_valid({}))", name(column))
}

pub(crate) fn uniques(db: &mut Connection, table: &str) -> Result<Vec<Unique>, Error> {
    let parts = db.rows(&format!(
        "select index_name, column_name, column_name is not null and sub_part is null and \
         index_type = 'BTREE'
         from {} and non_unique = 0 order by index_name, seq_in_index",
        about("statistics", table)
    ))?;
    let unique = |parts: &[[String; 3]]| Unique {
        name: parts
            .first()
            .map(|[index, ..]| index.clone())
            .unwrap_or_default(),
        columns: parts.iter().map(|[_, column, _]| column.clone()).collect(),
        is_plain: parts.iter().all(|[.., is_plain]| is_plain == "1"),
    };
    Ok(parts
        .chunk_by(|one, other| one.first() == other.first())
        .map(unique)
        .collect())
}

/// The SQL after `FROM` that selects one table's rows in a view of `information_schema`.
fn about(view: &str, table: &str) -> String {
    format!(
        "information_schema.{view} where table_schema = database() and table_name = {}",
        text(table)
    )
}
