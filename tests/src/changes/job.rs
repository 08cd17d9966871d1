//! A real Debezium reads a PostgreSQL into Kafka, as Avro and as JSON. Weir copies both into each
//! replica, through kills and lost transactions. The soak and a test run it.

use std::path::{Path, PathBuf};
use std::time::Duration;

use fastrand::Rng;
use serde_json::json;

use super::replica::Replica;
use super::workload::{TABLES, TYPES};
use super::{Program, Registry, reading_postgres};
use crate::database::Database;
use crate::host::{Host, weir};
use crate::kafka::{Kafka, unique_name};
use crate::moments::Moments;
use crate::paths;
use crate::postgres::Server;
use crate::project::Project;

/// Each has its own topics, pipelines and copies. Only the copies from Avro have versions.
const FORMATS: [&str; 2] = ["avro", "json"];
/// Longer than an epoch.
const KILL_WITHIN: Duration = Duration::from_millis(600);
const KILLS_PER_LOSS: usize = 20;

/// How large the job is.
#[derive(Clone, Copy, Debug)]
pub struct Job {
    /// How often the host is killed. Transactions are lost after the first kill, and after every
    /// twentieth.
    pub kills: usize,
    /// Statements for each table, before each kill.
    pub statements: usize,
}

struct Run<'a> {
    job: Job,
    replicas: &'a [&'a dyn Replica],
    source: Database,
    /// The start of the topics' names.
    prefix: String,
    registry: Registry,
    project: Project,
    rng: Rng,
}

impl Job {
    /// Panics unless each copy equals its table, value by value. Returns a line for people.
    pub async fn run(self, replicas: &[&dyn Replica]) -> String {
        let (server, mut moments) = (
            Server::start_with(&["wal_level=logical"]),
            Moments::new("debezium"),
        );
        let mut run = Run::new(self, replicas, Database::on(&server), moments.seed());
        run.change();
        let mut debezium = run.start_debezium();
        for kill in 0..self.kills {
            let loads = run.decisions();
            run.change();
            run.await_events(&mut debezium);
            let mut host = Host::start(&run.configure(true), &[]);
            host.runs_until("the host decides an epoch", async || {
                pause().await && run.decisions() > loads
            })
            .await;
            run.change();
            tokio::time::sleep(moments.within(KILL_WITHIN)).await;
            assert!(host.kill().await);
            if kill % KILLS_PER_LOSS == 0 {
                run.lose_transactions(&mut debezium).await;
            }
        }
        run.await_events(&mut debezium);
        let log = run.catch_up_and_compare().await;
        let repairs = |name| {
            log.lines()
                .filter(|line| {
                    line.contains("repairing a lost") && line.contains(&format!("sink={name}"))
                })
                .count()
        };
        let repairs: Vec<_> = replicas
            .iter()
            .map(|replica| (replica.name(), repairs(replica.name())))
            .collect();
        assert!(
            repairs.iter().all(|(_, count)| *count > 0),
            "{repairs:?}\n{log}"
        );
        let rows: u64 = TABLES
            .iter()
            .map(|table| run.source.count(table.name))
            .sum();
        format!(
            "{rows} rows equal in each copy, from Avro and from JSON; {} kills of the host; \
             repairs: {repairs:?}",
            self.kills
        )
    }
}

impl<'a> Run<'a> {
    fn new(job: Job, replicas: &'a [&'a dyn Replica], source: Database, seed: u64) -> Self {
        let (prefix, mut rng) = (unique_name().replace('-', "_"), Rng::with_seed(seed));
        source.admin(&format!(
            "select setseed({}); {TYPES}; create table marks (id serial primary key)",
            rng.f64()
        ));
        for table in &TABLES {
            source.admin(&format!(
                "create table {} ({})",
                table.name,
                table.definition()
            ));
            for format in FORMATS {
                Kafka::shared().create(&format!("{prefix}.public.{}.{format}", table.name), 3, &[]);
                replicas.iter().for_each(|replica| {
                    replica.create(&format!("{format}_{}", table.name), table, format == "avro")
                });
            }
        }
        source.admin(
            "alter table items replica identity full, alter note set storage external; create \
             temporary table shown (r jsonb)",
        );
        Self {
            job,
            replicas,
            source,
            prefix,
            registry: Registry::start(None),
            project: Project::default(),
            rng,
        }
    }

    /// Returns once the snapshot has begun, so that later changes are streamed.
    fn start_debezium(&self) -> Program {
        self.source.admin("insert into marks default values");
        Program::debezium(
            &self.prefix,
            &self.registry,
            &reading_postgres(&self.source),
        )
    }

    /// Runs statements, in transactions of different lengths.
    fn change(&mut self) {
        let mut script = "begin".to_owned();
        for table in TABLES
            .iter()
            .cycle()
            .take(TABLES.len() * self.job.statements)
        {
            let end = if self.rng.u8(..5) == 0 {
                "; commit; begin"
            } else {
                ""
            };
            script += &format!(
                "; {}{end}",
                table.statement(&mut self.rng, self.job.statements as u64 / 3)
            );
        }
        self.source.admin(&format!("{script}; commit"));
    }

    /// Waits until Kafka has the events of all statements so far.
    fn await_events(&self, debezium: &mut Program) {
        assert_eq!(
            self.source
                .admin("insert into marks default values returning id"),
            [debezium.line()]
        );
    }

    /// The newest epoch of one pipeline.
    fn decisions(&self) -> u64 {
        self.project.last_epoch("avro-items")
    }

    fn configure(&self, follow: bool) -> PathBuf {
        let pipelines = FORMATS.map(|format| {
            let mut keys =
                json!({ "table": format!("{format}_${{each}}"), "deleted": "__deleted" });
            let mut decoding = "format: connect-json".to_owned();
            if format == "avro" {
                (keys["version"], decoding) = (
                    "__version".into(),
                    format!(
                        "{}, metadata: {{ version: __version }}",
                        self.registry.keys()
                    ),
                );
            }
            let topic = format!("{}.public.${{each}}.{format}", self.prefix);
            let source = Kafka::shared().source(&format!(
                "topics: ['{topic}'], changes: debezium, follow: {follow}, {decoding}"
            ));
            let sinks: Vec<_> = self
                .replicas
                .iter()
                .map(|replica| format!("{}: {{ {} }}", replica.name(), replica.sink(keys.clone())))
                .collect();
            format!(
                "{format}: {{ each: {:?}, source: {{ {source} }}, lanes: 2, sinks: {{ {} }}, \
                 checkpoint: {{ interval: 200ms }}, restart: {{ backoff: 100ms, max_backoff: 1s \
                 }} }}",
                TABLES.map(|table| table.name),
                sinks.join(", ")
            )
        });
        self.project.config(&paths::steps(), &pipelines.join("\n"))
    }

    /// Lets every replica lose a decided transaction, behind which more changes of its rows wait.
    async fn lose_transactions(&mut self, debezium: &mut Program) {
        self.await_events(debezium);
        self.catch_up_and_compare().await;
        for replica in self.replicas {
            replica.hold_commits("avro_items").await;
        }
        self.source.admin("update items set qty = random() * 1000");
        self.await_events(debezium);
        let (config, before) = (self.configure(true), self.decisions());
        let mut host = Host::start(&config, &["--pipeline", "avro-items"]);
        host.runs_until("a commit is owed", async || {
            pause().await && self.decisions() > before && is_owed(&config, "avro-items").await
        })
        .await;
        self.change();
        assert!(host.kill().await);
        for replica in self.replicas {
            replica.lose_transactions().await;
        }
    }

    /// Returns the log of all runs.
    async fn catch_up_and_compare(&self) -> String {
        self.configure(false);
        let log = self.project.run(0).await;
        for (replica, table) in self
            .replicas
            .iter()
            .flat_map(|replica| TABLES.iter().map(move |table| (replica, table)))
        {
            for copy in FORMATS.map(|format| format!("{format}_{}", table.name)) {
                assert_eq!(
                    table.differences(&self.source, &replica.rows(&copy)),
                    [""; 0],
                    "{copy} at {}",
                    replica.name()
                );
            }
        }
        log
    }
}

/// Whether a pipeline has decided a transaction that is not confirmed.
pub async fn is_owed(config: &Path, pipeline: &str) -> bool {
    let owed = weir(config, &["transactions", pipeline, "--json"]).await;
    owed.code == Some(0) && !owed.json()["transactions"].as_array().unwrap().is_empty()
}

/// For a condition that starts a process.
async fn pause() -> bool {
    tokio::time::sleep(Duration::from_millis(200)).await;
    true
}
