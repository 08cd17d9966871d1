//! A target for a SQL sink. Each test has its own database, because a database has only one table
//! of labels. The sink logs in as its owner, who is no superuser.

pub mod job;
pub mod target;

use std::fmt::Debug;
use std::sync::Mutex;

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use crate::compare::{Comparison, Records};
use crate::host::eventually;
use crate::orders;
use crate::script::Client;

/// The modes of the SQL sinks.
pub const MODES: [&str; 3] = ["prepared", "staged", "upsert"];

/// The SQL in which the servers differ.
pub trait Product: Copy + Debug {
    /// The sink's name.
    const PLUGIN: &'static str;
    /// The columns of generated orders.
    const ORDERS: &'static str;
    /// The table of labels.
    const LABELS: &'static str;
    /// Rolls back the prepared transaction whose quoted label follows.
    const ROLL_BACK: &'static str;

    /// Opens a session of the superuser.
    fn connect(url: &str, database: &str) -> Client;

    /// Runs statements in that session. Returns their rows, with `|` between the columns.
    fn run(session: &mut Client, sql: &str) -> Vec<String>;

    /// Runs statements so that the sink may use what they create.
    fn run_as_owner(db: &Database<Self>, sql: &str) -> Vec<String>;

    /// The labels of the prepared transactions.
    fn prepared(db: &Database<Self>) -> Vec<String>;

    /// The staging tables, as SQL names them.
    fn staged(db: &Database<Self>) -> Vec<String>;

    /// Whether the sink has a session.
    fn has_sessions(db: &Database<Self>) -> bool;

    /// The query for the orders in a table, spelled as the source spells them.
    fn orders_as_json(table: &str) -> String;

    /// The rows of a table, sorted by `id`: as JSON objects, or else as the client shows them.
    fn rows(db: &Database<Self>, table: &str, as_json: bool) -> Vec<String>;

    /// Makes each update of an order change its product.
    fn spoil_updates(db: &Database<Self>, table: &str);
}

/// A new database on a private server.
#[derive(Debug)]
pub struct Database<P> {
    /// Its kind of server.
    pub product: P,
    /// Also the name of its owner.
    pub name: String,
    /// The owner's password.
    pub password: String,
    /// What the server's script needs to log in as the superuser.
    pub url: String,
    /// The sink's config, for the table `orders`.
    pub config: Value,
    session: Mutex<Client>,
}

/// A name for a database and its owner, and a password.
pub(crate) fn new_login() -> [String; 2] {
    ["shop", "secret"].map(|word| format!("{word}_{:016x}", fastrand::u64(..)))
}

/// An object with more or other keys.
pub fn with(object: &Value, keys: &Value) -> Value {
    let mut object = object.clone();
    object
        .as_object_mut()
        .unwrap()
        .extend(keys.as_object().unwrap().clone());
    object
}

impl<P: Product> Database<P> {
    /// Connects to one that exists. `keys` go into the sink's config, and have the port.
    pub(crate) fn open(
        product: P,
        [name, password]: [String; 2],
        url: String,
        keys: &Value,
    ) -> Self {
        let config = with(
            &json!({ "host": "127.0.0.1", "database": name, "user": name, "password": password, "table": "orders" }),
            keys,
        );
        Self {
            session: Mutex::new(P::connect(&url, &name)),
            product,
            name,
            password,
            url,
            config,
        }
    }

    /// Call it after the server has restarted.
    pub fn reconnect(&self) {
        *self.session.lock().unwrap() = P::connect(&self.url, &self.name);
    }

    /// Runs statements as the superuser. Returns their rows, with `|` between the columns.
    pub fn admin(&self, sql: &str) -> Vec<String> {
        P::run(&mut self.session.lock().unwrap(), sql)
    }

    /// The same, so that the sink may use what they create.
    pub fn sql(&self, sql: &str) -> Vec<String> {
        P::run_as_owner(self, sql)
    }

    /// Counts the rows of a table, or of anything else that can follow `from`.
    pub fn count(&self, from: &str) -> u64 {
        self.admin(&format!("select count(*) from {from}"))[0]
            .parse()
            .unwrap()
    }

    /// Creates a table, and returns the sink's keys for it. The key of an upsert is `id`.
    pub fn table(&self, table: &str, columns: &str, mode: &str) -> Value {
        let (unique, key) = if mode == "upsert" {
            (", unique (id)", json!(["id"]))
        } else {
            ("", json!([]))
        };
        self.sql(&format!("create table {table} ({columns}{unique})"));
        json!({ "table": table, "mode": mode, "key": key })
    }

    /// The sink's config with more or other keys, and the address that it must be granted.
    pub fn config(&self, keys: &Value) -> (Value, String) {
        let config = with(&self.config, keys);
        let address = format!("{}:{}", config["host"].as_str().unwrap(), config["port"]);
        (config, address)
    }

    /// The URL with which the owner logs in.
    pub fn login_url(&self) -> String {
        let [user, password] =
            [&self.name, &self.password].map(|it| utf8_percent_encode(it, NON_ALPHANUMERIC));
        let address = self.config(&json!({})).1;
        let options = match P::PLUGIN {
            "mysql" => "?allowPublicKeyRetrieval=true",
            _ => "",
        };
        format!(
            "{}://{user}:{password}@{address}/{user}{options}",
            P::PLUGIN
        )
    }

    /// A sink, as the contents of a YAML flow mapping.
    pub fn sink(&self, keys: &Value) -> String {
        let (config, address) = self.config(keys);
        format!(
            "plugin: {}, config: {config}, grant: {{ tcp: ['{address}'] }}",
            P::PLUGIN
        )
    }

    /// The labels of the prepared transactions.
    pub fn prepared(&self) -> Vec<String> {
        P::prepared(self)
    }

    /// The staging tables, as SQL names them.
    pub fn staged(&self) -> Vec<String> {
        P::staged(self)
    }

    /// How many transactions wait for their commit or abort.
    pub fn unfinished(&self) -> usize {
        self.prepared().len() + self.staged().len()
    }

    /// Rolls back those transactions as an operator would, once the sink's sessions have ended.
    pub async fn roll_back_by_hand(&self) {
        eventually("the sink's sessions end", async || !P::has_sessions(self)).await;
        assert_ne!(self.unfinished(), 0);
        let prepared = self
            .prepared()
            .into_iter()
            .map(|label| format!("{} '{label}'", P::ROLL_BACK));
        self.admin(
            &prepared
                .chain(
                    self.staged()
                        .iter()
                        .map(|table| format!("drop table {table}")),
                )
                .collect::<Vec<_>>()
                .join(";"),
        );
    }

    /// Compares a table of orders with the first generated ones.
    pub async fn compare(&self, table: &str, orders: u64) -> Comparison {
        let mut written = Records::default();
        orders::each(orders, |order| written.add(order)).await;
        let mut shown = written.same_hashes();
        self.admin(&P::orders_as_json(table))
            .iter()
            .for_each(|row| shown.add(row.as_bytes()));
        written.compare(&shown)
    }

    /// Panics unless the table has each of those orders once, and no transaction is unfinished.
    pub async fn assert_exactly_once(&self, table: &str, orders: u64) {
        assert_eq!(
            self.compare(table, orders).await,
            Comparison {
                found: orders,
                missing: 0,
                duplicated: 0
            },
            "{table}"
        );
        assert_eq!([self.prepared(), self.staged()].concat(), [""; 0]);
    }
}
