//! Behind a real Debezium on MySQL, four copies become wrong in ways that no row event shows.
//! `weir compare` must find exactly those rows while writes go on, and `--fix` must correct them
//! through kills. Each database's own client judges the result.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;
use std::time::Duration;

use fastrand::Rng;
use serde_json::{Value, json};

use super::{Program, Registry, mysql_login};
use crate::clickhouse::{ClickHouse, PASSWORD};
use crate::host::{Host, RunningCommand, says, weir};
use crate::kafka::{Kafka, unique_name};
use crate::moments::Moments;
use crate::mysql::Flavor;
use crate::project::Project;
use crate::{database, doris, mysql, paths};

const TABLES: [&str; 4] = ["users", "orders", "logs", "prices"];
const SINKS: [&str; 4] = ["doris", "clickhouse", "postgres", "mysql"];
/// The writes that go on during a comparison touch only ids from here on.
const FIRST_BUSY_ID: u32 = 1000;
const SCHEMA: &str = "create table marks (id int primary key); insert into marks values (0); \
    create table users (id int primary key, n int); \
    create table orders (id int primary key, n int, foreign key (n) references users (id) on delete cascade); \
    create table logs (id int primary key, n int) partition by range (id) \
        (partition old values less than (7), partition rest values less than maxvalue); \
    create table prices (id int primary key, n int)";
/// MySQL logs no row for the cascade, for the dropped partition or for the swapped table.
const UNLOGGED: &str = "delete from users where id = 3; alter table logs drop partition old; \
    create table prices_new like prices; insert into prices_new select id + 2, n + id % 2 from prices; \
    rename table prices to prices_old, prices_new to prices";

/// The column `n` of each id.
type Rows = BTreeMap<u32, String>;

struct Databases {
    source: mysql::Database,
    doris: doris::Table,
    clickhouse: ClickHouse,
    postgres: database::Database,
    mysql: mysql::Database,
    next_id: Cell<u32>,
}

/// Panics at the first wrong result.
pub async fn run(kills: usize) {
    let server = Flavor::MySql.start(&[]);
    let mut all = Databases {
        source: Flavor::MySql.database_on(&server),
        doris: doris::Table::emulated("doris", &json!({})),
        clickhouse: ClickHouse::start(),
        postgres: database::Database::default(),
        mysql: Flavor::MySql.database(),
        next_id: Cell::new(FIRST_BUSY_ID),
    };
    let (project, registry) = (Project::default(), Registry::start(None));
    let prefix = unique_name().replace('-', "_");
    let mut debezium = all.start_debezium(&prefix, &registry);
    let config = project.config(&paths::plugins(), &all.job(&prefix));
    let mut host = Host::start(&config, &[]);
    let url = all.source.login_url();
    let compare = ["compare", "shop", "--source", &url, "--json"];
    host.runs_until("the snapshot arrives", async || {
        let end = weir(&config, &compare).await;
        end.code == Some(0) && TABLES.iter().all(|table| end.stdout.contains(table))
    })
    .await;

    all.source
        .sql(&format!("{UNLOGGED}; insert into marks values (1)"));
    assert_eq!(debezium.line(), "1");
    host.says("table-statement").await;
    project.answer("skip").await;
    host.runs_until("the delete arrives", async || {
        SINKS
            .iter()
            .all(|sink| !all.rows(sink, "users").contains_key(&3))
    })
    .await;
    let mut moments = Moments::new("damage");
    all.damage(&mut Rng::with_seed(moments.seed()));

    let due = all.differences();
    let mut found = Differences::new();
    for table in TABLES {
        let command = [&compare[..], &["--table", table]].concat();
        let end = all.while_writing(weir(&config, &command)).await;
        assert_eq!(end.code, Some(10), "{end:?}");
        found.extend(found_differences(&end.json()));
    }
    assert_eq!(found, due);

    let fix = [&compare[..], &["--fix", "--max-deletes", "100"]].concat();
    for _ in 0..kills {
        let command = RunningCommand::start(&config, &fix);
        all.while_writing(tokio::time::sleep(moments.within(Duration::from_secs(20))))
            .await;
        drop(command);
        assert!(host.kill().await, "{}", host.read_log());
        host = Host::start(&config, &[]);
        assert_eq!(weir(&config, &["resume", "shop"]).await.code, Some(0));
    }
    for table in TABLES {
        let command = [&fix[..], &["--table", table]].concat();
        let end = all.while_writing(weir(&config, &command)).await;
        assert_eq!(end.code, Some(0), "{end:?}");
    }
    host.runs_until("each copy equals its table", async || {
        all.differences().is_empty()
    })
    .await;
}

/// The numbers of missing, surplus and different rows, for each sink and table that has any.
type Differences = BTreeMap<[String; 2], [u64; 3]>;

fn found_differences(result: &Value) -> Differences {
    let of_copy = |copy: &Value| {
        // A routed sink is named `SINK-TABLE`.
        let (sink, table) = copy["sink"].as_str().unwrap().split_once('-').unwrap();
        let names = [sink, table].map(str::to_owned);
        (
            names,
            ["missing", "surplus", "different"].map(|kind| copy[kind]["rows"].as_u64().unwrap()),
        )
    };
    let copies = result["copies"].as_array().unwrap();
    assert_eq!(copies.len(), SINKS.len(), "{result}");
    copies
        .iter()
        .map(of_copy)
        .filter(|(_, rows)| *rows != [0; 3])
        .collect()
}

impl Databases {
    fn start_debezium(&self, prefix: &str, registry: &Registry) -> Program {
        let database = &self.source.name;
        self.source.sql(SCHEMA);
        for table in TABLES {
            let rows = Vec::from_iter((0..40).map(|id| format!("({id}, {})", id % 10)));
            self.source
                .sql(&format!("insert into {table} values {}", rows.join(", ")));
            Kafka::shared().create(&format!("{prefix}.{database}.{table}"), 2, &[]);
        }
        Kafka::shared().create(prefix, 1, &[]);
        Kafka::shared().create(&format!("__debezium-heartbeat.{prefix}"), 1, &[]);
        let guide = include_str!("../../../docs/guides/cdc-with-debezium.md");
        let mut blocks = guide.split("```");
        let connector =
            blocks.find_map(|block| block.strip_prefix("properties\n# mysql.properties"));
        let settings = format!(
            "{} {} capture.suffixes=false topic.prefix={prefix} table.include.list={database}.(marks|{}) \
             schema.history.internal.kafka.bootstrap.servers={} schema.history.internal.kafka.topic={prefix}-history",
            connector.unwrap(),
            mysql_login(&self.source),
            TABLES.join("|"),
            Kafka::shared().brokers.join(",")
        );
        Program::debezium(prefix, registry, &settings)
    }

    fn job(&self, prefix: &str) -> String {
        let topics = TABLES.map(|table| format!("{prefix}.{}.{table}", self.source.name));
        let source = Kafka::shared().source(&format!(
            "topics: [{}], format: connect-json, changes: debezium",
            topics.join(", ")
        ));
        let keys = json!({ "table": "${route}", "create": true });
        let address = &self.clickhouse.address;
        let clickhouse = json!({ "url": format!("http://{address}"), "user": "weir", "password": PASSWORD, "table": "${route}", "create": true, "deleted": "__deleted" });
        format!(
            "shop:\n  route: {{}}\n  source: {{ {source} }}\n  lanes: 1\n  checkpoint: {{ interval: 500ms }}\n  \
             sinks:\n    doris: {{ {} }}\n    postgres: {{ {} }}\n    mysql: {{ {} }}\n    \
             clickhouse: {{ plugin: clickhouse, config: {clickhouse}, grant: {{ http: ['{address}'] }} }}",
            self.doris.sink(&keys),
            self.postgres.sink(&keys),
            self.mysql.sink(&keys)
        )
    }

    /// Runs a statement in a sink's database, or else at the source. Columns are joined by `|`.
    fn sql(&self, sink: &str, sql: &str) -> Vec<String> {
        match sink {
            "doris" => {
                let rows = self.doris.run(sql).into_iter();
                rows.map(|row| Vec::from_iter(row.into_iter().flatten()).join("|"))
                    .collect()
            }
            "clickhouse" => {
                let rows = self
                    .clickhouse
                    .sql(&format!("{sql} SETTINGS final = 1, mutations_sync = 1"));
                rows.iter().map(|row| row.replace('\t', "|")).collect()
            }
            "postgres" => self.postgres.admin(sql),
            "mysql" => self.mysql.admin(sql),
            _ => self.source.admin(sql),
        }
    }

    fn rows(&self, sink: &str, table: &str) -> Rows {
        let columns = match sink {
            "doris" => "CAST(`id` AS STRING), CAST(`n` AS STRING)",
            _ => "id, n",
        };
        let lines = self.sql(sink, &format!("SELECT {columns} FROM {table}"));
        let pairs = lines.iter().map(|line| line.split_once('|').unwrap());
        pairs
            .map(|(id, n)| (id.parse().unwrap(), n.to_owned()))
            .collect()
    }

    /// Deletes a random row of each copy, and changes another.
    fn damage(&mut self, rng: &mut Rng) {
        for (sink, table) in SINKS
            .iter()
            .flat_map(|sink| TABLES.map(|table| (*sink, table)))
        {
            let [gone, changed] = [rng.u32(..40), rng.u32(..40)];
            if sink == "doris" {
                self.damage_doris(table, gone, changed);
                continue;
            }
            self.sql(sink, &format!("DELETE FROM {table} WHERE id = {gone}"));
            let update = match sink {
                "clickhouse" => format!("ALTER TABLE {table} UPDATE"),
                _ => format!("UPDATE {table} SET"),
            };
            self.sql(sink, &format!("{update} n = 77 WHERE id = {changed}"));
        }
    }

    /// The emulator has no `UPDATE`, so a Stream Load replaces both rows under their own versions.
    fn damage_doris(&self, table: &str, gone: u32, changed: u32) {
        let query =
            format!("SELECT CAST(`id` AS STRING), CAST(`__version` AS STRING) FROM {table}");
        let mut body = String::new();
        for line in self.sql("doris", &query) {
            let (id, version) = line.split_once('|').unwrap();
            let id: u32 = id.parse().unwrap();
            if id == gone || id == changed {
                let is_deleted = u8::from(id == gone);
                body += &format!(
                    "{}\n",
                    json!({ "id": id, "n": 77, "__version": version, "__DORIS_DELETE_SIGN__": is_deleted })
                );
            }
        }
        let headers = [
            "format: json",
            "read_json_by_line: true",
            "hidden_columns: __DORIS_DELETE_SIGN__",
        ];
        let answer = Command::new("curl")
            .args([
                "--noproxy",
                "*",
                "-u",
                "root:",
                "-X",
                "PUT",
                "--data-binary",
                &body,
            ])
            .args(headers.iter().flat_map(|header| ["-H", header]))
            .arg(format!(
                "http://{}/api/shop/{table}/_stream_load",
                self.doris.servers[1]
            ))
            .output()
            .unwrap();
        says(&String::from_utf8_lossy(&answer.stdout), &["Success"]);
    }

    fn differences(&self) -> Differences {
        let mut all = Differences::new();
        for (sink, table) in SINKS
            .iter()
            .flat_map(|sink| TABLES.map(|table| (*sink, table)))
        {
            let (source, copy) = (self.rows("source", table), self.rows(sink, table));
            for id in BTreeSet::from_iter(source.keys().chain(copy.keys())) {
                let kind = match (source.get(id), copy.get(id)) {
                    (_, None) => 0,
                    (None, _) => 1,
                    (due, found) if due != found => 2,
                    _ => continue,
                };
                all.entry([sink, table].map(str::to_owned)).or_default()[kind] += 1;
            }
        }
        all
    }

    /// Inserts, updates and deletes rows in each table until `work` is done. No row changes for long,
    /// because a comparison cannot judge a row that keeps changing.
    async fn while_writing<T>(&self, work: impl Future<Output = T>) -> T {
        let write = async {
            loop {
                let id = self.next_id.replace(self.next_id.get() + 2);
                let (changed, gone) = (id - 2, id - 1);
                let statements = TABLES.map(|table| {
                    format!("insert into {table} values ({id}, 4), ({id} + 1, 5); update {table} set n = 6 where id = {changed}; delete from {table} where id = {gone}")
                });
                self.source.admin(&statements.join("; "));
                tokio::time::sleep(Duration::from_millis(300)).await;
            }
        };
        tokio::select! {
            done = work => done,
            () = write => unreachable!(),
        }
    }
}
