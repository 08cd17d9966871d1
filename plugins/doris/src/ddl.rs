//! Creates the table, and adds its columns. A front end runs a statement for `POST /api/query` (FE
//! `StmtExecutionAction.java`). With light schema change, a new column is there when that returns.

use std::collections::BTreeMap;

use serde_json::json;
use weir_sdk::error::{refused, unavailable};
use weir_sdk::http::Transport;
use weir_sdk::schema::{Clock, Type};
use weir_sdk::table::Unknown;
use weir_sdk::table::ddl::{Definition, Follower, Rules, Syntax};
use weir_sdk::{Error, Setup};

use crate::client::{Client, Deadline};
use crate::config::{Config, UnknownFields};
use crate::reply::Reply;
use crate::table::{Column, Table};
use crate::verdict::refusal;

const MAX_NAME_BYTES: usize = 256;
/// A key takes no STRING.
const KEY_TEXT: &str = "VARCHAR(65533)";
const NO_KEYS: [&str; 4] = ["FLOAT", "DOUBLE", "STRING", "JSON"];
/// In lower case.
const NO_TABLE: [&str; 3] = ["unknown table", "table not found", "does not exist"];
/// Another change of the table is under way, or the cluster is not ready.
const PASSING: [&str; 6] = ["not normal", "already exists", "timeout", "timed out", "not master", "link failure"];
const NEEDS_VERSION: &str = "a new table for changes needs a sequence column; add `metadata: { version: __version }` to the source, \
                             and `version: __version` to the sink";

struct Statements {
    relation: String,
    properties: BTreeMap<String, String>,
    version: Option<String>,
    has_deletes: bool,
}

pub(crate) fn follower(config: &Config, setup: &Setup) -> Option<Follower> {
    let relation = format!("{}.{}", name(&config.database), name(&config.table));
    let rules = Rules {
        relation: relation.clone(),
        is_keyed: config.takes_changes(),
        key: config.key.clone(),
        deleted: config.deleted.clone(),
        version: config.version.clone(),
        unknown_fields: if config.unknown_fields == UnknownFields::Reject { Unknown::Reject } else { Unknown::Ignore },
        ..Rules::default()
    };
    let (properties, version) = (config.table_properties.clone(), config.version.clone());
    Follower::new(config.ddl, rules, Statements { relation, properties, version, has_deletes: config.deleted.is_some() }, setup)
}

pub(crate) fn definitions(table: &Table) -> Vec<Definition> {
    let definition = |column: &Column| Definition {
        name: column.name.clone(),
        kind: match column.precision.zip(column.scale) {
            Some((digits, scale)) if column.kind.starts_with("DECIMAL") => format!("DECIMAL({digits},{scale})"),
            _ => column.kind.clone(),
        },
        not_null: column.is_nullable == Some(false),
        is_key: column.is_key == Some(true),
    };
    table.columns.iter().map(definition).collect()
}

impl<T: Transport> Client<T> {
    /// The table's columns, if it exists.
    pub(crate) fn definitions(&mut self, deadline: Deadline) -> Result<Vec<Definition>, Error> {
        match self.table(deadline) {
            Err(error) if self.config.ddl.create && NO_TABLE.iter().any(|words| error.message.to_lowercase().contains(words)) => {
                Ok(Vec::new())
            }
            table => Ok(definitions(&table?)),
        }
    }

    /// Another lane may be faster. Its statement then takes the place of this one.
    pub(crate) fn apply(&mut self, follower: &mut Follower, deadline: Deadline) -> Result<(), Error> {
        follower.see(self.definitions(deadline)?);
        let Some(statement) = follower.plan()? else { return Ok(()) };
        let outcome = self.run(&statement.sql, deadline);
        follower.see(self.definitions(deadline)?);
        match (outcome, follower.is_ready()) {
            (Err(_), true) => Ok(()),
            (Ok(()), false) => statement.report(Err(unavailable("Doris does not show the columns yet, or the user lacks SELECT"))),
            (outcome, _) => statement.report(outcome),
        }
    }

    fn run(&mut self, sql: &str, deadline: Deadline) -> Result<(), Error> {
        let (path, body) = (format!("/api/query/default_cluster/{}", self.config.database), json!({ "stmt": sql }).to_string());
        let reply = self.post(&path, &[("Content-Type", "application/json"), ("X-Doris-Stream", "false")], &body, deadline)?;
        let (words, lower) = (reply.words(), reply.words().to_lowercase());
        match reply {
            Reply::Entity { code: 0, .. } => Ok(()),
            _ if lower.contains("replication num") => {
                Err(refused(words).with_advice("with fewer than three back ends, set `table_properties: { replication_num: \"1\" }`"))
            }
            _ if PASSING.iter().any(|phrase| lower.contains(phrase)) => Err(unavailable(words)),
            Reply::Entity { .. } => Err(refused(words)),
            _ => Err(refusal(&reply)),
        }
    }
}

fn name(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

fn declare(column: &Definition) -> String {
    format!("{} {} {}", name(&column.name), column.kind, if column.not_null { "NOT NULL" } else { "NULL" })
}

fn sql_type(kind: &Type, is_key: bool) -> String {
    String::from(match kind {
        Type::Boolean => "BOOLEAN",
        Type::Int => "INT",
        Type::Long => "BIGINT",
        Type::Float if !is_key => "FLOAT",
        Type::Double if !is_key => "DOUBLE",
        Type::Decimal(digits @ ..=38, scale) => return format!("DECIMAL({digits},{scale})"),
        Type::Uuid => "VARCHAR(36)",
        Type::Time(Clock::Date, _) => "DATE",
        Type::Time(Clock::Utc | Clock::Local, _) => "DATETIME(6)",
        _ if is_key => KEY_TEXT,
        Type::Json | Type::List(_) | Type::Map(_) | Type::Struct(_) => "JSON",
        _ => "STRING",
    })
}

impl Syntax for Statements {
    fn max_name_bytes(&self) -> usize {
        MAX_NAME_BYTES
    }

    fn kind(&self, kind: &Type, key_columns: usize) -> String {
        sql_type(kind, key_columns > 0)
    }

    /// The key's columns come first. A duplicate key only sorts, so it is the first column that Doris allows.
    fn create(&self, columns: &[Definition]) -> Result<String, Error> {
        if self.has_deletes && self.version.is_none() {
            return Err(refused(NEEDS_VERSION));
        }
        let (is_unique, sorter) =
            (columns.iter().any(|column| column.is_key), columns.iter().find(|column| !NO_KEYS.contains(&&*column.kind)));
        let is_key = |column: &&Definition| if is_unique { column.is_key } else { sorter.is_some_and(|first| first.name == column.name) };
        let (keys, values): (Vec<_>, Vec<_>) = columns.iter().partition(is_key);
        let key = Vec::from_iter(keys.iter().map(|column| name(&column.name))).join(", ");
        let (layout, switch) = match sorter {
            _ if is_unique => (format!("UNIQUE KEY({key}) DISTRIBUTED BY HASH({key})"), Some("enable_unique_key_merge_on_write")),
            Some(_) => (format!("DUPLICATE KEY({key}) DISTRIBUTED BY RANDOM"), None),
            None => ("DISTRIBUTED BY RANDOM".to_owned(), Some("enable_duplicate_without_keys_by_default")),
        };
        let mut properties: BTreeMap<_, _> = switch.into_iter().chain(["light_schema_change"]).map(|switch| (switch, "true")).collect();
        properties.extend(self.properties.iter().map(|(key, value)| (key.as_str(), value.as_str())));
        properties.extend(self.version.as_deref().map(|version| ("function_column.sequence_col", version)));
        Ok(format!(
            "CREATE TABLE {} (\n  {}\n) {layout} BUCKETS AUTO\nPROPERTIES ({})",
            self.relation,
            Vec::from_iter(keys.into_iter().chain(values).map(declare)).join(",\n  "),
            Vec::from_iter(properties.iter().map(|(key, value)| format!("{} = {}", json!(key), json!(value)))).join(", ")
        ))
    }

    fn add(&self, columns: &[Definition]) -> String {
        format!("ALTER TABLE {} ADD COLUMN ({})", self.relation, Vec::from_iter(columns.iter().map(declare)).join(", "))
    }

    fn change(&self, _: &Definition, new: &Definition) -> String {
        let kind = format!("{}{}", new.kind, if new.is_key { " KEY" } else { "" });
        format!("ALTER TABLE {} MODIFY COLUMN {}", self.relation, declare(&Definition { kind, ..new.clone() }))
    }
}
