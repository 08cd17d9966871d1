//! A target for the PostgreSQL sink. Each test has its own database, because a database has only
//! one `weir.labels`. The sink logs in as its owner, who is no superuser.

pub mod job;

use std::path::PathBuf;
use std::sync::{LazyLock, Mutex};

use serde_json::{Value, json};

use crate::compare::{Comparison, Records};
use crate::host::eventually;
use crate::orders;
use crate::postgres::{Server, Session};

/// The setting that allows prepared transactions.
pub const PREPARED_SLOTS: &str = "max_prepared_transactions=200";
/// The sink's modes.
pub const MODES: [&str; 3] = ["prepared", "staged", "upsert"];
/// The columns of generated orders.
pub const ORDERS: &str = "id bigint, customer text, product text, quantity int, price numeric(10,2), created timestamp";

/// A new database on a private server.
#[derive(Debug)]
pub struct Database {
    /// Also the name of its owner.
    pub name: String,
    /// The owner's password.
    pub password: String,
    /// The superuser's URL.
    pub url: String,
    /// The sink's config, for the table `orders`.
    config: Value,
    session: Mutex<Session>,
}

impl Default for Database {
    /// On the server for tests that neither stop nor configure it.
    fn default() -> Self {
        static SHARED: LazyLock<Server> = LazyLock::new(|| Server::start_with(&[PREPARED_SLOTS, "max_connections=400", "--secure"]));
        Self::on(&SHARED)
    }
}

impl Database {
    /// On another server.
    pub fn on(server: &Server) -> Self {
        let [name, password] = ["shop", "secret"].map(|word| format!("{word}_{:016x}", fastrand::u64(..)));
        let create = format!("create role {name} login password '{password}'; create database {name} owner {name}; show port");
        let port: u16 = Session::connect(server.url()).run(&create)[0].parse().unwrap();
        let config = json!({ "host": "127.0.0.1", "port": port, "database": name, "user": name, "password": password, "table": "orders" });
        let url = server.url().replace("/postgres?", &format!("/{name}?"));
        Self { session: Mutex::new(Session::connect(&url)), name, password, url, config }
    }

    /// Starts its server again after [`Server::crash`].
    pub fn recover(&self, server: &mut Server) {
        server.recover();
        *self.session.lock().unwrap() = Session::connect(&self.url);
    }

    /// Runs statements as the superuser. Returns their rows, with `|` between the columns.
    pub fn admin(&self, sql: &str) -> Vec<String> {
        self.session.lock().unwrap().run(&format!("set client_min_messages = warning; {sql}"))
    }

    /// The same as the owner.
    pub fn sql(&self, sql: &str) -> Vec<String> {
        self.admin(&format!("set role {}; {sql}; reset role", self.name))
    }

    /// Counts the rows of a table, or of anything else that can follow `from`.
    pub fn count(&self, from: &str) -> u64 {
        self.admin(&format!("select count(*) from {from}"))[0].parse().unwrap()
    }

    /// Counts the sink's sessions whose row in `pg_stat_activity` meets a condition.
    pub fn sessions(&self, condition: &str) -> u64 {
        self.count(&format!("pg_stat_activity where datname = current_database() and application_name like 'weir%' and {condition}"))
    }

    /// The server's data directory.
    pub fn folder(&self) -> PathBuf {
        self.admin("show data_directory").concat().into()
    }

    /// Creates a table, and returns the sink's keys for it. The key of an upsert is `id`.
    pub fn table(&self, table: &str, columns: &str, mode: &str) -> Value {
        let (unique, key) = if mode == "upsert" { (", unique (id)", json!(["id"])) } else { ("", json!([])) };
        self.sql(&format!("create table {table} ({columns}{unique})"));
        json!({ "table": table, "mode": mode, "key": key })
    }

    /// Runs PL/pgSQL for each row at an event, such as `before insert`.
    pub fn trigger(&self, event: &str, table: &str, body: &str) {
        self.sql(&format!(
            "create function on_{table}() returns trigger language plpgsql as $$ begin {body}; return new; end $$;
             create trigger on_{table} {event} on {table} for each row execute function on_{table}()"
        ));
    }

    /// The sink's config with more or other keys, and the address that it must be granted.
    pub fn config(&self, keys: &Value) -> (Value, String) {
        let mut config = self.config.clone();
        config.as_object_mut().unwrap().extend(keys.as_object().unwrap().clone());
        let address = format!("{}:{}", config["host"].as_str().unwrap(), config["port"]);
        (config, address)
    }

    /// A sink, as the contents of a YAML flow mapping.
    pub fn sink(&self, keys: &Value) -> String {
        let (config, address) = self.config(keys);
        format!("plugin: postgres, config: {config}, grant: {{ tcp: ['{address}'] }}")
    }

    /// The labels of the prepared transactions, oldest first.
    pub fn prepared(&self) -> Vec<String> {
        self.admin("select gid from pg_prepared_xacts where database = current_database() order by prepared")
    }

    /// The full names of the staging tables.
    pub fn staged(&self) -> Vec<String> {
        self.admin("select 'weir.' || tablename from pg_tables where schemaname = 'weir' and tablename <> 'labels'")
    }

    /// How many transactions wait for their commit or abort.
    pub fn unfinished(&self) -> usize {
        self.prepared().len() + self.staged().len()
    }

    /// Rolls back those transactions as an operator would, once the sink's sessions have ended.
    pub async fn roll_back_by_hand(&self) {
        eventually("the sink's sessions end", async || self.sessions("true") == 0).await;
        assert_ne!(self.unfinished(), 0);
        let prepared = self.prepared().into_iter().map(|label| format!("rollback prepared '{label}';"));
        self.admin(&prepared.chain(self.staged().iter().map(|table| format!("drop table {table};"))).collect::<String>());
    }

    /// Compares a table of [`ORDERS`] with the first generated orders.
    pub async fn compare(&self, table: &str, orders: u64) -> Comparison {
        let mut written = Records::default();
        orders::each(orders, |order| written.add(order)).await;
        let mut shown = written.same_hashes();
        let rows = format!("select to_json(o) from (select id, customer, product, quantity, price, created::text from {table}) o");
        self.admin(&rows).iter().for_each(|row| shown.add(row.as_bytes()));
        written.compare(&shown)
    }

    /// Panics unless the table has each of those orders once, and no transaction is unfinished.
    pub async fn assert_exactly_once(&self, table: &str, orders: u64) {
        assert_eq!(self.compare(table, orders).await, Comparison { found: orders, missing: 0, duplicated: 0 }, "{table}");
        assert_eq!([self.prepared(), self.staged()].concat(), [""; 0]);
    }
}
