//! A real Debezium reads three tables that gain columns. Weir copies them into empty databases,
//! with the configurations of `examples/debezium-to-new-tables`, and is killed meanwhile.

use std::path::PathBuf;
use std::time::Duration;

use fastrand::Rng;

use super::replica::Replica as _;
use super::workload::{TABLES, Table};
use super::{Program, Registry, reading_postgres};
use crate::database::Database;
use crate::emulator::Emulator;
use crate::host::Host;
use crate::kafka::{Kafka, unique_name};
use crate::moments::Moments;
use crate::mysql::Flavor;
use crate::project::Project;
use crate::sql::Product;
use crate::{paths, postgres, sql};

const MOMENT: &str = "to_timestamp(random() * 4e9 - 1e9)";
const STATEMENTS: usize = 30;
const KILLS_BETWEEN_COMPARISONS: usize = 5;
const MAX_LINES: usize = 25;

/// At first, each has its key and one more column.
pub(super) const GROWN: [Table; 3] = [
    Table {
        name: "items",
        keys: 1,
        columns: &[
            ("id", "bigint", &[]),
            ("name", "text", &["''", r#"E'Zoë''s "lamp"\n\t\\N 中😀'"#]),
            ("price", "numeric(12,2)", &["-0.05", "random() * 1e9"]),
            ("born", "date", &[MOMENT]),
            ("seen", "timestamptz", &[MOMENT]),
            (
                "raw",
                "bytea",
                &["decode(md5(random()::text), 'hex')", "''"],
            ),
            (
                "doc",
                "jsonb",
                &[r#"'{"a": [1, 2.5, null], "é": {}}'"#, "'[]'"],
            ),
            ("ok", "boolean", &["true", "false"]),
            (
                "tags",
                "text[]",
                &[r#"array['a,b', '"', null, '']"#, "'{}'"],
            ),
        ],
    },
    Table {
        name: "orders",
        keys: 1,
        columns: &[
            ("id", "bigint", &[]),
            ("created", "timestamp", &[MOMENT]),
            ("uid", "uuid", &["md5(random()::text)::uuid"]),
            (
                "ratio",
                "numeric",
                &["1.0 / 3", "-12345678901234567890.678"],
            ),
            ("opens", "time", &[MOMENT]),
            ("weight", "double precision", &["-0.1", "1e300"]),
            ("single", "real", &["0.1", "-2.5"]),
            ("small", "smallint", &["-32768"]),
            ("span", "interval", &["'2 days 03:04:05.25'"]),
        ],
    },
    Table {
        name: TABLES[1].name,
        keys: TABLES[1].keys,
        columns: TABLES[1].columns,
    },
];

/// Panics unless all copies equal their tables.
pub async fn copy(kills: usize) {
    let (server, mut moments, prefix) = (
        postgres::Server::start_with(&["wal_level=logical"]),
        Moments::new("growth"),
        unique_name().replace('-', "_"),
    );
    let (source, mut rng, registry) = (
        Database::on(&server),
        Rng::with_seed(moments.seed()),
        Registry::start(None),
    );
    let mut tables = GROWN.map(|table| Table {
        columns: &table.columns[..=table.keys],
        ..table
    });
    source.admin(
        "set timezone = 'UTC'; create table marks (id serial primary key); insert into marks \
         default values; create temporary table shown (r jsonb)",
    );
    for table in &tables {
        source.admin(&format!(
            "create table {} ({})",
            table.name,
            table.definition()
        ));
        Kafka::shared().create(&format!("{prefix}.public.{}.avro", table.name), 3, &[]);
        Kafka::shared().create(&format!("{prefix}.public.{}.json", table.name), 1, &[]);
    }
    let (mut debezium, targets) = (
        Program::debezium(&prefix, &registry, &reading_postgres(&source)),
        Targets::start().await,
    );
    for round in 1..=kills {
        let decided = targets
            .projects
            .each_ref()
            .map(|project| project.last_epoch("shop-items"));
        let hosts = targets
            .configure(&prefix, &registry, true)
            .map(|config| Host::start(&config, &[]));
        let before = hosts.each_ref().map(|host| host.read_log().len());
        change(&source, &tables, &mut rng);
        for (host, before) in hosts.iter().zip(before) {
            crate::host::eventually("the host runs", async || {
                host.read_log()[before..].contains("generation raised")
            })
            .await;
            host.says("ran CREATE TABLE").await;
        }
        for (table, whole) in tables.iter_mut().zip(GROWN) {
            let due =
                &whole.columns[..table.columns.len().max(whole.columns.len() * round / kills)];
            due[table.columns.len()..]
                .iter()
                .for_each(|(name, kind, _)| {
                    drop(source.admin(&format!("alter table {} add {name} {kind}", table.name)))
                });
            table.columns = due;
        }
        change(&source, &tables, &mut rng);
        assert_eq!(
            source.admin("insert into marks default values returning id"),
            [debezium.line()]
        );
        for ((mut host, project), decided) in hosts.into_iter().zip(&targets.projects).zip(decided)
        {
            // On a busy machine, all kills would otherwise meet a host that still recovers.
            if round % 2 == 0 {
                // The question about a null list can stop the pipeline before its first epoch.
                // The run before the next comparison answers it.
                let log = || std::fs::read_to_string(project.join("weir.log")).unwrap();
                host.runs_until("the host decides an epoch, or asks", async || {
                    project.last_epoch("shop-items") > decided || log().contains("sets the list")
                })
                .await;
            }
            tokio::time::sleep(moments.within(Duration::from_millis(1500))).await;
            assert!(host.kill().await, "{}", host.read_log());
        }
        // Killed hosts fall behind on a busy machine. Without this, no kill would meet the later
        // columns.
        if round % KILLS_BETWEEN_COMPARISONS == 0 || round == kills {
            targets.configure(&prefix, &registry, false);
            targets.catch_up_with(&source, &tables).await;
        }
    }
}

fn change(source: &Database, tables: &[Table], rng: &mut Rng) {
    source.admin(
        &Vec::from_iter(
            tables
                .iter()
                .cycle()
                .take(3 * STATEMENTS)
                .map(|table| table.statement(rng, STATEMENTS as u64)),
        )
        .join(";"),
    );
}

struct Targets {
    postgres: Database,
    mysql: sql::Database<Flavor>,
    doris: Emulator,
    projects: [Project; 3],
}

impl Targets {
    async fn start() -> Self {
        let projects: [Project; 3] = Default::default();
        let doris = Emulator::start(&projects[2].folder("doris")).await;
        // The emulator has a database only with a table.
        doris.create_table("shop", "other", &[]).await;
        Self {
            postgres: Database::default(),
            mysql: Flavor::MySql.database(),
            doris,
            projects,
        }
    }

    fn configure(&self, prefix: &str, registry: &Registry, follow: bool) -> [PathBuf; 3] {
        // Short epochs serve the kills. Each tombstone ends a batch, so on a busy machine they hold
        // only a few records.
        let checkpoint = if follow {
            "checkpoint: { interval: 200ms }"
        } else {
            ""
        };
        let own = [
            ("localhost:9092", Kafka::shared().brokers[0].clone()),
            ("http://localhost:8081", registry.url.clone()),
            (
                "\"shop.public.${each}\"]",
                format!("\"{prefix}.public.${{each}}.avro\"]\n        follow: {follow}"),
            ),
            (
                "    sinks:",
                format!(
                    "    lanes: 2\n    {checkpoint}\n    restart: {{ backoff: 100ms, max_backoff: \
                     1s }}\n    sinks:"
                ),
            ),
            (
                "url: postgres://loader:${DB_PASSWORD}@localhost/replica",
                login(&self.postgres),
            ),
            (
                "url: mysql://loader:${DB_PASSWORD}@localhost/replica",
                login(&self.mysql),
            ),
            (
                "\"http://localhost:8030\"]",
                format!(
                    "\"{}\"]\n          settle: 1\n          table_properties: {{ \
                     replication_num: '1' }}",
                    self.doris.fe()
                ),
            ),
            (
                "[\"localhost:8030\", \"localhost:8040\"]",
                self.doris.grants(),
            ),
        ];
        std::array::from_fn(|at| {
            let name = ["weir", "mysql", "doris"][at];
            let text = std::fs::read_to_string(
                paths::root().join(format!("examples/debezium-to-new-tables/{name}.yaml")),
            )
            .unwrap();
            assert!(text.lines().count() <= MAX_LINES);
            self.projects[at].write(
                "weir.yaml",
                own.iter()
                    .fold(text, |text, (old, new)| text.replace(old, new)),
            )
        })
    }

    async fn catch_up_with(&self, source: &Database, tables: &[Table]) {
        let [first, second, third] = self.projects.each_ref().map(run_to_the_end);
        for log in <[String; 3]>::from(tokio::join!(first, second, third)) {
            if tables
                .iter()
                .zip(GROWN)
                .all(|(table, whole)| table.columns.len() == whole.columns.len())
            {
                crate::host::says(&log, &["ran ALTER TABLE"]);
            }
        }
        for table in tables {
            assert_eq!(
                self.rows(table)
                    .map(|rows| table.differences(source, &rows)),
                [[""; 0]; 3],
                "{}",
                table.name
            );
        }
    }

    /// As JSON objects.
    fn rows(&self, Table { name, columns, .. }: &Table) -> [Vec<String>; 3] {
        let members = columns.iter().map(|(name, kind, _)| {
            format!(
                "'{name}', {}({name})",
                if *kind == "bytea" { "to_base64" } else { "" }
            )
        });
        let in_mysql = self.mysql.admin(&format!(
            "select json_object({}) from {name}",
            Vec::from_iter(members).join(", ")
        ));
        [
            self.postgres
                .admin(&format!("select to_json(t) from {name} t")),
            in_mysql,
            self.doris.rows(name),
        ]
    }
}

fn login<P: Product>(db: &sql::Database<P>) -> String {
    let (keys, _) = db.config(&serde_json::json!({}));
    let lines = keys
        .as_object()
        .unwrap()
        .iter()
        .filter(|(key, _)| !["table", "mode"].contains(&key.as_str()));
    Vec::from_iter(lines.map(|(key, value)| format!("{key}: {value}"))).join("\n          ")
}

/// Returns the log. The source really sets lists to null, so this accepts the question about that.
/// A new column whose default Debezium does not report gives the mark "may differ".
async fn run_to_the_end(project: &Project) -> String {
    for _ in 0..5 {
        let end = Host::start(&project.join("weir.yaml"), &[]).wait().await;
        if matches!(end.code, Some(0 | 10)) {
            return end.log;
        }
        crate::host::says(&end.log, &["kafka-suspect-records", "sets the list"]);
        project.answer("accept").await;
    }
    panic!("the questions do not end");
}
