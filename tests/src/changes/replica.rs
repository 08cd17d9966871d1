//! The targets of the Debezium [`Job`](super::job::Job). Another sink joins it with one
//! `impl Replica`.

use std::cell::RefCell;
use std::io::BufRead as _;

use async_trait::async_trait;
use serde_json::{Value, json};

use super::workload::{TYPES, Table};
use crate::database::Database;
use crate::emulator::Emulator;
use crate::postgres::Session;

/// A target that keeps copies of tables.
#[async_trait(?Send)]
pub trait Replica {
    /// The name of its sink.
    fn name(&self) -> &'static str;

    /// Creates an empty copy of a table, perhaps with a column `__version` for 64-bit versions.
    fn create(&self, name: &str, table: &Table, has_version: bool);

    /// Its sink, as the contents of a YAML flow mapping. `keys` has `table`, `deleted`, and perhaps
    /// `version`.
    fn sink(&self, keys: Value) -> String;

    /// A table's rows as JSON objects, with values that PostgreSQL can read. Bytes may be base64.
    fn rows(&self, name: &str) -> Vec<String>;

    /// From now on, no commit that changes a stored row of this table succeeds.
    async fn hold_commits(&self, name: &str);

    /// Loses all unfinished transactions, and takes commits again. No host is running.
    async fn lose_transactions(&self);
}

/// A PostgreSQL database.
#[derive(Debug)]
pub struct Postgres {
    db: Database,
    /// Locks rows.
    holder: RefCell<Option<Session>>,
}

impl Default for Postgres {
    fn default() -> Self {
        let db = Database::default();
        db.sql(TYPES);
        Self {
            db,
            holder: RefCell::default(),
        }
    }
}

#[async_trait(?Send)]
impl Replica for Postgres {
    fn name(&self) -> &'static str {
        "postgres"
    }

    fn create(&self, name: &str, table: &Table, has_version: bool) {
        self.db.sql(&format!(
            "create table {name} ({}{})",
            table.definition(),
            if has_version {
                ", __version bigint"
            } else {
                ""
            }
        ));
    }

    fn sink(&self, mut keys: Value) -> String {
        keys["mode"] = "upsert".into();
        self.db.sink(&keys)
    }

    fn rows(&self, name: &str) -> Vec<String> {
        self.db.admin(&format!("select to_json(t) from {name} t"))
    }

    async fn hold_commits(&self, name: &str) {
        self.holder
            .borrow_mut()
            .insert(Session::connect(&self.db.url))
            .run(&format!("begin; select from {name} for update"));
    }

    async fn lose_transactions(&self) {
        self.db.sessions(
            "case when datname = current_database() and application_name like 'weir%' then \
             pg_terminate_backend(pid) end",
        );
        self.db.roll_back_by_hand().await;
        self.holder.take();
    }
}

/// The tables are in the database `shop`. A type that the emulator lacks is a string.
#[async_trait(?Send)]
impl Replica for Emulator {
    fn name(&self) -> &'static str {
        "doris"
    }

    fn create(&self, name: &str, table: &Table, has_version: bool) {
        let all = table
            .columns
            .iter()
            .map(|(name, kind, _)| (*name, *kind))
            .chain(has_version.then_some(("__version", "bigint")));
        let columns = all.enumerate().map(|(index, (name, kind))| {
            let kind = match kind {
                "bigint" | "boolean" => kind,
                "smallint" | "integer" => "int",
                "double precision" => "double",
                _ => "string",
            };
            json!({ "name": name, "type": kind, "nullable": index >= table.keys })
        });
        let (columns, keys, sequence) = (
            columns.collect::<Value>(),
            &table.names()[..table.keys],
            has_version.then_some("__version"),
        );
        let spec = json!({ "db": "shop", "table": name, "key_type": "UNIQUE", "keys": keys, "sequence": sequence, "columns": columns });
        self.client
            .create_table(&serde_json::from_value(spec).unwrap())
            .unwrap();
    }

    fn sink(&self, mut keys: Value) -> String {
        let server = json!({ "fe": [self.fe()], "database": "shop", "user": "root", "settle": 1 });
        keys.as_object_mut()
            .unwrap()
            .extend(server.as_object().unwrap().clone());
        format!(
            "plugin: doris, config: {keys}, grant: {{ http: {} }}",
            self.grants()
        )
    }

    fn rows(&self, name: &str) -> Vec<String> {
        self.client
            .row_stream("shop", name)
            .unwrap()
            .lines()
            .map(Result::unwrap)
            .collect()
    }

    async fn hold_commits(&self, _name: &str) {
        self.fail_commits(true).await;
    }

    async fn lose_transactions(&self) {
        self.forget_prepared().await;
        self.fail_commits(false).await;
    }
}
