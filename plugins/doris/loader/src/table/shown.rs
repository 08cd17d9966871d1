//! Parses the results of `SHOW FULL COLUMNS` and `SHOW CREATE TABLE`.
//!
//! `SHOW CREATE TABLE` quotes comments and defaults, and this parser does not rely on their
//! escaping. All of them come before the partitions, so it reads the clauses from the end. An
//! earlier line is only used if no second line looks like it.

use crate::client::statement::ResultRow;
use crate::config::column_list::field_names;
use crate::table::definition::{
    DorisColumn, DorisTable, KeyModel, SequenceColumn, StorageClauses, is_hidden,
};
use crate::table::kind::DorisType;

const END_OF_COLUMNS: &str = "\n) ENGINE=OLAP\n";

impl DorisTable {
    /// Builds the table from the `rows` of `SHOW FULL COLUMNS` and the `definition` from
    /// `SHOW CREATE TABLE`. Returns `None` if they do not describe a table of Doris's own engine,
    /// OLAP.
    pub(crate) fn from_shown(rows: &[ResultRow], definition: &str) -> Option<Self> {
        let (before_properties, properties) = definition.rsplit_once("\nPROPERTIES (\n")?;
        let property = |key: &str| {
            let start = format!("\"{key}\" = \"");
            properties.lines().find_map(|line| {
                line.strip_prefix(&start)?
                    .trim_end_matches(',')
                    .strip_suffix('"')
            })
        };
        let lines: Vec<_> = before_properties.lines().collect();
        let mut columns: Vec<_> = rows
            .iter()
            .map(|row| column(row, &lines))
            .collect::<Option<_>>()?;
        columns.retain(|column| !is_hidden(&column.name));
        let model = match only(definition.split(END_OF_COLUMNS).skip(1))
            .and_then(|rest| rest.split(' ').next())
        {
            Some("UNIQUE") => KeyModel::Unique,
            Some("AGGREGATE") => KeyModel::Aggregate,
            None if property("enable_unique_key_merge_on_write").is_some() => KeyModel::Unique,
            None if columns.iter().any(|column| column.aggregation.is_some()) => {
                KeyModel::Aggregate
            }
            _ => KeyModel::Duplicate,
        };
        if model != KeyModel::Aggregate {
            for column in &mut columns {
                column.aggregation = None;
            }
        }
        let sequence = match (
            property("function_column.sequence_col"),
            property("function_column.sequence_type"),
        ) {
            (Some(name), _) => SequenceColumn::Column(name.to_owned()),
            (None, Some(_)) => SequenceColumn::ByLoad,
            (None, None) => SequenceColumn::None,
        };
        let storage = Some(storage(&lines, properties, &columns)?);
        Some(Self {
            columns,
            model,
            sequence,
            storage,
            is_on_old_doris: false,
        })
    }
}

/// Parses one row of `SHOW FULL COLUMNS`. The `lines` of `SHOW CREATE TABLE` show whether the
/// column is computed.
fn column(row: &ResultRow, lines: &[&str]) -> Option<DorisColumn> {
    let name = row.get("Field")?;
    let flag = |key: &str| {
        row.get(key)
            .map(|word| word.eq_ignore_ascii_case("yes") || word == "true")
    };
    let start = format!("  `{name}` ");
    let line = only(lines.iter().filter_map(|line| line.strip_prefix(&start))).unwrap_or_default();
    let before_quotes = line.split(['"', '\'']).next().unwrap_or_default();
    Some(DorisColumn {
        name: name.clone(),
        kind: DorisType::parse(row.get("Type")?),
        is_nullable: flag("Null"),
        is_key: flag("Key"),
        default: row.get("Default").cloned(),
        is_computed: before_quotes.contains(" AS (") || before_quotes.contains(" AUTO_INCREMENT"),
        aggregation: row
            .get("Extra")
            .filter(|word| !matches!(word.as_str(), "" | "NONE"))
            .cloned(),
        comment: row.get("Comment").cloned().unwrap_or_default(),
    })
}

/// Parses the storage clauses from the `lines` of `SHOW CREATE TABLE` that precede its
/// `properties`.
fn storage(lines: &[&str], properties: &str, columns: &[DorisColumn]) -> Option<StorageClauses> {
    // The table's comment ends with a quote, and no line of the later clauses does.
    let (head, rest) = lines.split_at(
        lines
            .iter()
            .rposition(|line| line.ends_with(['"', '\'']) || *line == END_OF_COLUMNS.trim())?,
    );
    let is_clause = |line: &&str| {
        ["AUTO PARTITION BY", "PARTITION BY", "DISTRIBUTED BY"]
            .iter()
            .any(|words| line.starts_with(words))
    };
    let rest = rest.get(1..)?;
    let (keys, clauses) = rest.split_at(rest.iter().position(is_clause)?);
    let names_in = |words: &str| {
        let line = clauses
            .iter()
            .find(|line| line.trim_start_matches("AUTO ").starts_with(words))
            .copied()
            .unwrap_or_default();
        let list = line
            .find('`')
            .zip(line.rfind('`'))
            .and_then(|(first, last)| line.get(first..=last))
            .unwrap_or_default();
        field_names(list).into_iter().map(str::to_owned).collect()
    };
    let has_more = head.len() > columns.len() + 1
        || keys.len() > 1
        || head.iter().any(|line| line.contains(" ON UPDATE "));
    Some(StorageClauses {
        clauses: format!(
            "{} PROPERTIES ({}",
            clauses.join(" "),
            properties.trim_end_matches(';').replace('\n', " ")
        ),
        partitioned_by: names_in("PARTITION BY"),
        distributed_by: names_in("DISTRIBUTED BY"),
        is_complete: !has_more && columns.iter().all(|column| !column.is_computed),
    })
}

/// The iterator's only item, or `None` if it has none or several.
fn only<T>(mut all: impl Iterator<Item = T>) -> Option<T> {
    let first = all.next()?;
    all.next().is_none().then_some(first)
}
