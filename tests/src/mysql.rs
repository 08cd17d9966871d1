//! MySQL and MariaDB for tests. `scripts/mysql.sh` runs each server.

use std::process::Command;
use std::sync::LazyLock;

use serde_json::{Value, json};

use crate::host::eventually;
use crate::script::{Client, Served, script};
use crate::sql::{self, Product, new_login};

/// A target for the MySQL sink.
pub type Database = sql::Database<Flavor>;

/// The columns of generated orders.
pub const ORDERS: &str = "id bigint, customer varchar(40), product varchar(80), quantity int, \
                          price decimal(10,2), created datetime";
/// Both servers.
pub const FLAVORS: [Flavor; 2] = [Flavor::MySql, Flavor::MariaDb];

/// A kind of server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flavor {
    /// It keeps a binary log by default.
    MySql,
    /// It keeps none by default.
    MariaDb,
}

impl Flavor {
    /// As in `scripts/mysql.sh`.
    pub fn name(self) -> &'static str {
        self.choose("mysql", "mariadb")
    }

    /// The first for MySQL, and the second for MariaDB.
    pub fn choose<T>(self, mysql: T, mariadb: T) -> T {
        if self == Self::MySql { mysql } else { mariadb }
    }

    /// Starts a server, with options of `scripts/mysql.sh serve`.
    pub fn start(self, options: &[&str]) -> Served {
        Served::start(
            script("mysql.sh")
                .args(["serve", self.name()])
                .args(options),
        )
    }

    /// A database on the server for tests that neither stop nor configure it. Its defaults are
    /// those that would change values, if the sink left them.
    pub fn database(self) -> Database {
        const OPTIONS: [&str; 4] = [
            "--secure",
            "sql-mode=NO_BACKSLASH_ESCAPES,ANSI_QUOTES",
            "default-time-zone=+05:30",
            "max-allowed-packet=20M",
        ];
        static SHARED: [LazyLock<Served>; 2] = [
            LazyLock::new(|| Flavor::MySql.start(&OPTIONS)),
            LazyLock::new(|| Flavor::MariaDb.start(&OPTIONS)),
        ];
        self.database_on(&SHARED[self as usize])
    }

    /// A database on another server.
    pub fn database_on(self, server: &Served) -> Database {
        let [name, password] = new_login();
        let create = format!(
            "create database {name}; create user {name} identified by '{password}'; grant all on \
             {name}.* to {name}"
        );
        Self::connect(place(server).1, "mysql").run(&create);
        self.open(server, [name, password])
    }

    fn open(self, server: &Served, login: [String; 2]) -> Database {
        let (port, folder) = place(server);
        Database::open(
            self,
            login,
            folder.into(),
            &json!({ "port": port, "trust_server_key": true }),
        )
    }
}

/// A server's port and folder.
fn place(server: &Served) -> (u16, &str) {
    server
        .address
        .split_once(' ')
        .map(|(port, folder)| (port.parse().unwrap(), folder))
        .unwrap()
}

/// The server's client, for the superuser. It takes more arguments.
pub fn client(folder: &str, database: &str) -> Command {
    let mut command = script("mysql.sh");
    command.args(["sql", folder, database]);
    command
}

impl Product for Flavor {
    const PLUGIN: &'static str = "mysql";
    const ORDERS: &'static str = ORDERS;
    const LABELS: &'static str = "weir_labels";
    const ROLL_BACK: &'static str = "xa rollback";

    fn connect(folder: &str, database: &str) -> Client {
        let mut session = Client::start(&mut client(folder, database), "select '{}';");
        session.run("set sql_mode = 'STRICT_ALL_TABLES', time_zone = '+00:00'");
        session
    }

    fn run(session: &mut Client, sql: &str) -> Vec<String> {
        session
            .run(sql)
            .iter()
            .map(|row| row.replace('\t', "|"))
            .collect()
    }

    /// Tables have no owner.
    fn run_as_owner(db: &Database, sql: &str) -> Vec<String> {
        db.admin(sql)
    }

    /// `XA RECOVER` lists those of all databases. A dirty read shows the labels of this one.
    fn prepared(db: &Database) -> Vec<String> {
        if db.admin("show tables like 'weir_labels'").is_empty() {
            return Vec::new();
        }
        let own = db.admin(
            "set transaction isolation level read uncommitted; select label from weir_labels",
        );
        let all = db.admin("xa recover");
        own.into_iter()
            .filter(|label| all.iter().any(|row| row.ends_with(&format!("|{label}"))))
            .collect()
    }

    /// A lasting table counts while it has rows or a label.
    fn staged(db: &Database) -> Vec<String> {
        let is_used = |table: &String| {
            table.matches('_').count() < 5
                || db.count(table) + db.count(&format!("weir_labels where label = '({table})'")) > 0
        };
        db.admin("show tables like 'weir_stage%'")
            .into_iter()
            .filter(is_used)
            .collect()
    }

    fn has_sessions(db: &Database) -> bool {
        db.sessions("true") > 0
    }

    fn orders_as_json(table: &str) -> String {
        format!(
            r#"select concat('{{"id":', id, ',"customer":', json_quote(customer), ',"product":', json_quote(product),
               ',"quantity":', quantity, ',"price":', price, ',"created":"', created, '"}}') from {table}"#
        )
    }

    fn rows(db: &Database, table: &str, as_json: bool) -> Vec<String> {
        if !as_json {
            return db.admin(&format!("select * from {table} order by id"));
        }
        let columns = db.admin(&format!("show columns from {table}"));
        let fields: Vec<_> = columns
            .iter()
            .map(|row| format!("'{0}', {0}", row.split('|').next().unwrap()))
            .collect();
        let rows = db.admin(&format!(
            "select json_object({}) from {table} order by id",
            fields.join(", ")
        ));
        rows.iter()
            .map(|row| serde_json::from_str::<Value>(row).unwrap().to_string())
            .collect()
    }

    fn spoil_updates(db: &Database, table: &str) {
        db.admin(&format!(
            "create trigger spoil before update on {table} for each row set new.product = \
             'written twice'"
        ));
    }
}

impl Database {
    /// Counts the sink's sessions whose row in the process list meets a condition.
    pub fn sessions(&self, condition: &str) -> u64 {
        self.count(&format!(
            "information_schema.processlist where db = database() and user <> 'root' and \
             {condition}"
        ))
    }

    /// Starts a read-only replica from the beginning of this server's binary log. Returns it with
    /// its copy of this database.
    pub async fn replica(&self) -> (Served, Self) {
        let (flavor, port, Self { name, password, .. }) =
            (self.product, self.admin("select @@port").concat(), self);
        self.admin(&format!(
            "create user copier identified by '{password}'; grant replication slave on *.* to \
             copier"
        ));
        let server = flavor.start(&["read-only=ON", "log-bin=log"]);
        let source = format!(
            "SOURCE_host = '127.0.0.1', SOURCE_port = {port}, SOURCE_user = 'copier', \
             SOURCE_password = '{password}'"
        );
        let follow = flavor.choose(
            format!(
                "change replication source to {source}, source_auto_position = 1, \
                 get_source_public_key = 1"
            ),
            format!(
                "change master to {}, master_use_gtid = slave_pos",
                source.replace("SOURCE", "master")
            ),
        );
        let mut session = Flavor::connect(place(&server).1, "mysql");
        session.run(&format!("{follow}; start replica"));
        eventually("the replica has the database", async || {
            !session
                .run(&format!("show databases like '{name}'"))
                .is_empty()
        })
        .await;
        let copy = flavor.open(&server, [name.clone(), password.clone()]);
        copy.catch_up_with(self).await;
        (server, copy)
    }

    /// Waits until this replica has applied all that its primary has logged.
    pub async fn catch_up_with(&self, primary: &Self) {
        let mark = format!("mark_{}", fastrand::u64(..));
        primary.admin(&format!("create table {mark} (id int primary key)"));
        let has_mark = || !self.admin(&format!("show tables like '{mark}'")).is_empty();
        let position = || {
            self.admin(
                self.product
                    .choose("select @@gtid_executed", "select @@gtid_slave_pos"),
            )
        };
        // The log of a soak takes minutes, so only a replica that stands still is a failure.
        while !has_mark() {
            let before = position();
            eventually("the replica goes on", async || {
                has_mark() || position() != before
            })
            .await;
            tokio::time::sleep(std::time::Duration::from_millis(100)).await;
        }
    }
}
