//! One short job copies a PostgreSQL database behind a real Debezium into PostgreSQL and the Doris
//! emulator, while tables are added and the host is killed.

use std::time::Duration;

use fastrand::Rng;
use serde_json::json;

use super::{Program, Registry, reading_postgres};
use crate::database::Database;
use crate::host::{Host, weir};
use crate::kafka::{Kafka, unique_name};
use crate::moments::Moments;
use crate::postgres::Server;
use crate::project::Project;
use crate::{doris, paths};

/// Longer than a start and an epoch together.
const KILL_WITHIN: Duration = Duration::from_millis(2500);
const STATEMENTS_PER_KILL: usize = 150;

/// How Debezium distributes the tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Topics {
    /// Each table has its own topic.
    OnePerTable,
    /// Debezium's `ByLogicalTableRouter` moves all tables into one topic.
    OneForAll,
}

struct SourceDatabase {
    db: Database,
    prefix: String,
    topics: Topics,
    tables: usize,
    rng: Rng,
}

/// Panics unless each copy equals its table. Returns a line for people.
pub async fn run(topics: Topics, kills: usize) -> String {
    let server = Server::start_with(&["wal_level=logical"]);
    let mut moments = Moments::new("whole database");
    let mut source = SourceDatabase {
        db: Database::on(&server),
        prefix: unique_name().replace('-', "_"),
        topics,
        tables: 0,
        rng: Rng::with_seed(moments.seed()),
    };
    let (project, registry) = (Project::default(), Registry::start(None));
    let (postgres, mut doris) = (
        Database::default(),
        doris::Table::emulated("doris", &json!({})),
    );
    let configure = |follows| {
        project.config(
            &paths::plugins(),
            &source_job(&source.prefix, topics, follows, &postgres, &doris),
        )
    };
    let (following, bounded) = (
        std::fs::read(configure(true)).unwrap(),
        std::fs::read(configure(false)).unwrap(),
    );
    let config = project.write("weir.yaml", following);

    let mut debezium = source.start(&registry);
    for _ in 0..kills {
        let mut host = Host::start(&config, &[]);
        host.says("pipeline=shop").await;
        source.add_table();
        source.change();
        source.await_events(&mut debezium);
        source.change();
        tokio::time::sleep(moments.within(KILL_WITHIN)).await;
        assert!(host.kill().await, "{}", host.read_log());
    }
    source.await_events(&mut debezium);
    project.write("weir.yaml", bounded);
    project.run(0).await;

    let mut rows = 0;
    for table in 0..source.tables {
        let query = format!("select id, note, price, c{table} from t{table} order by id");
        let due = source.db.admin(&query);
        assert_eq!(postgres.admin(&query), due, "t{table} in PostgreSQL");
        doris.name = format!("t{table}");
        let mut copy = doris.rows();
        copy.sort_by_key(|row| row["id"].parse::<i64>().unwrap());
        let columns = ["id", "note", "price", &format!("c{table}")];
        let copy = copy
            .iter()
            .map(|row| columns.map(|name| &*row[name]).join("|"));
        assert_eq!(Vec::from_iter(copy), due, "t{table} in Doris");
        rows += due.len();
    }
    if topics == Topics::OneForAll {
        let reader = &source.db.name;
        source.db.admin(&format!(
            "grant select on all tables in schema public to {reader}"
        ));
        let url = source.db.login_url();
        let end = weir(
            &config,
            &["compare", "shop", "--source", &url, "--delay", "0s"],
        )
        .await;
        let equal = end.stdout.matches(" equals ").count();
        assert!(equal == 2 * source.tables, "{end:?}");
    }
    format!(
        "{rows} rows of {} tables are equal after {kills} kills",
        source.tables
    )
}

/// The job. Its two forms differ in the first line, the topics and the name of the variable.
fn source_job(
    prefix: &str,
    topics: Topics,
    follows: bool,
    postgres: &Database,
    doris: &doris::Table,
) -> String {
    let (selection, read, table) = match topics {
        Topics::OnePerTable => (
            format!("each: '{prefix}.public.*.json'"),
            String::new(),
            "${each}",
        ),
        Topics::OneForAll => (
            "route: {}".to_owned(),
            format!("topics: [{prefix}.all.json], "),
            "${route}",
        ),
    };
    let kafka = Kafka::shared().source(&format!(
        "{read}format: connect-json, changes: debezium, metadata: {{ version: __version }}, \
         discover_every: 1s, follow: {follows}"
    ));
    let mut keys =
        json!({ "table": table, "create": true, "deleted": "__deleted", "version": "__version" });
    let doris = doris.sink(&keys);
    keys["mode"] = "upsert".into();
    let postgres = postgres.sink(&keys);
    // Short epochs let kills hit commits. The last run only has to catch up.
    let interval = if follows { "200ms" } else { "10s" };
    format!(
        "shop:\n  {selection}\n  source: {{ {kafka} }}\n  lanes: 2\n  checkpoint: {{ interval: \
         {interval} }}\n  sinks:\n    doris: {{ {doris} }}\n    postgres: {{ {postgres} }}"
    )
}

impl SourceDatabase {
    /// Creates the first tables, and returns once Debezium's snapshot has begun.
    fn start(&mut self, registry: &Registry) -> Program {
        let mut settings = reading_postgres(&self.db);
        if self.topics == Topics::OneForAll {
            self.create_topics("all");
            settings += " transforms=all \
                         transforms.all.type=io.debezium.transforms.ByLogicalTableRouter \
                         transforms.all.topic.regex=(.*)[.]public[.]t.* \
                         transforms.all.topic.replacement=$1.all";
        }
        self.add_table();
        self.add_table();
        self.change();
        self.db
            .admin("create table marks (id serial primary key); insert into marks default values");
        Program::debezium(&self.prefix, registry, &settings)
    }

    fn create_topics(&self, name: &str) {
        for format in ["json", "avro"] {
            Kafka::shared().create(&format!("{}.{name}.{format}", self.prefix), 3, &[]);
        }
    }

    /// Each table has a column of its own. Its first row is never deleted.
    fn add_table(&mut self) {
        let table = self.tables;
        if self.topics == Topics::OnePerTable {
            self.create_topics(&format!("public.t{table}"));
        }
        self.db.admin(&format!(
            "create table t{table} (id int primary key, note text, price numeric(10,2), c{table} \
             bigint); insert into t{table} values (-1, 'first', 0, 0)"
        ));
        self.tables += 1;
    }

    /// Runs upserts, deletes and updates of the key on random tables.
    fn change(&mut self) {
        let statement = |_| {
            let table = self.rng.usize(..self.tables);
            let [id, other, value] = [40, 40, 100_000].map(|end| self.rng.u32(..end));
            match self.rng.u8(..5) {
                0 => format!("delete from t{table} where id = {id}"),
                1 => format!(
                    "update t{table} set id = {other} where id = {id} and not exists (select from \
                     t{table} where id = {other})"
                ),
                _ => format!(
                    "insert into t{table} values ({id}, 'n{value}', {value} / 100.0, {value}) on \
                     conflict (id) do update set note = excluded.note, price = excluded.price"
                ),
            }
        };
        let script = Vec::from_iter((0..STATEMENTS_PER_KILL).map(statement)).join("; ");
        self.db.admin(&script);
    }

    /// Waits until Kafka has the events of all statements so far.
    fn await_events(&self, debezium: &mut Program) {
        let mark = self
            .db
            .admin("insert into marks default values returning id");
        assert_eq!(mark, [debezium.line()]);
    }
}
