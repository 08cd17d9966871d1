//! A target for the PostgreSQL sink.

use std::path::PathBuf;
use std::sync::LazyLock;

use serde_json::json;

use crate::postgres::{Server, Session};
use crate::script::Client;
pub use crate::sql::MODES;
use crate::sql::{self, Product, new_login};

/// The setting that allows prepared transactions.
pub const PREPARED_SLOTS: &str = "max_prepared_transactions=200";
/// The columns of generated orders.
pub const ORDERS: &str =
    "id bigint, customer text, product text, quantity int, price numeric(10,2), created timestamp";

/// A new database on a private server.
pub type Database = sql::Database<Postgres>;

/// The kind of server.
#[derive(Clone, Copy, Debug)]
pub struct Postgres;

impl Default for Database {
    /// On the server for tests that neither stop nor configure it.
    fn default() -> Self {
        static SHARED: LazyLock<Server> = LazyLock::new(|| {
            Server::start_with(&[PREPARED_SLOTS, "max_connections=400", "--secure"])
        });
        Self::on(&SHARED)
    }
}

impl Database {
    /// On another server.
    pub fn on(server: &Server) -> Self {
        let [name, password] = new_login();
        let create = format!(
            "create role {name} login password '{password}'; create database {name} owner {name}; \
             show port"
        );
        let port: u16 = Session::connect(server.url()).run(&create)[0]
            .parse()
            .unwrap();
        let url = server.url().replace("/postgres?", &format!("/{name}?"));
        Self::open(Postgres, [name, password], url, &json!({ "port": port }))
    }

    /// Starts its server again after a crash.
    pub fn recover(&self, server: &mut Server) {
        server.recover();
        self.reconnect();
    }

    /// Counts the sink's sessions whose row in `pg_stat_activity` meets a condition.
    pub fn sessions(&self, condition: &str) -> u64 {
        self.count(&format!(
            "pg_stat_activity where datname = current_database() and application_name like \
             'weir%' and {condition}"
        ))
    }

    /// The server's data directory.
    pub fn folder(&self) -> PathBuf {
        self.admin("show data_directory").concat().into()
    }

    /// Runs PL/pgSQL for each row at an event, such as `before insert`.
    pub fn trigger(&self, event: &str, table: &str, body: &str) {
        self.sql(&format!(
            "create function on_{table}() returns trigger language plpgsql as $$ begin {body}; \
             return new; end $$;
             create trigger on_{table} {event} on {table} for each row execute function \
             on_{table}()"
        ));
    }
}

impl Product for Postgres {
    const PLUGIN: &'static str = "postgres";
    const ORDERS: &'static str = ORDERS;
    const LABELS: &'static str = "weir.labels";
    const ROLL_BACK: &'static str = "rollback prepared";

    fn connect(url: &str, _: &str) -> Client {
        Session::connect(url).0
    }

    fn run(session: &mut Client, sql: &str) -> Vec<String> {
        crate::postgres::rows(
            session,
            &format!("set client_min_messages = warning; {sql}"),
        )
    }

    fn run_as_owner(db: &Database, sql: &str) -> Vec<String> {
        db.admin(&format!("set role {}; {sql}; reset role", db.name))
    }

    /// Oldest first.
    fn prepared(db: &Database) -> Vec<String> {
        db.admin(
            "select gid from pg_prepared_xacts where database = current_database() order by \
             prepared",
        )
    }

    fn staged(db: &Database) -> Vec<String> {
        db.admin(
            "select 'weir.' || tablename from pg_tables where schemaname = 'weir' and tablename \
             <> 'labels'",
        )
    }

    fn has_sessions(db: &Database) -> bool {
        db.sessions("true") > 0
    }

    fn orders_as_json(table: &str) -> String {
        format!(
            "select to_json(o) from (select id, customer, product, quantity, price, created::text \
             from {table}) o"
        )
    }

    /// A NULL is nothing, and an empty string is `""`.
    fn rows(db: &Database, table: &str, as_json: bool) -> Vec<String> {
        db.admin(&format!(
            "select {} from {} t order by id",
            if as_json { "to_json(t)" } else { "t" },
            json!(table)
        ))
    }

    fn spoil_updates(db: &Database, table: &str) {
        db.trigger("before update", table, "new.product = 'written twice'");
    }
}

/// Runs the job on a new server, in all modes.
pub async fn run_job(job: sql::job::Job) -> String {
    let mut server = Server::start_with(&[PREPARED_SLOTS]);
    job.run(&Database::on(&server), &mut server, &MODES).await
}
