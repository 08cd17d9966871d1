//! Orders from Kafka into Doris and PostgreSQL: first on a host, and then on a Flink cluster, while
//! TaskManagers and workers are killed. The demo and the soak run it.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::ensure;
use tokio::task::block_in_place;

use super::Cluster;
use super::commands::outcome;
use crate::compare::Comparison;
use crate::database::{Database, ORDERS, PREPARED_SLOTS};
use crate::emulator::{Emulator, ORDERS_COLUMNS};
use crate::host::Host;
use crate::kafka::{Kafka, Record};
use crate::moments::Moments;
use crate::pipeline::{self, PIPELINE};
use crate::postgres::Server;
use crate::project::Project;
use crate::{letters, orders, paths};

const PARTITIONS: i32 = 6;
const TASK_MANAGERS: usize = 2;
/// A kill comes within this time after new orders arrive. It spans a checkpoint and its commits.
const KILL_WITHIN: Duration = Duration::from_millis(1500);

/// How large the job is.
#[derive(Clone, Copy, Debug)]
pub struct Job {
    /// Orders in all.
    pub orders: u64,
    /// Workers and TaskManagers are killed in turn. The job is rescaled after half of the kills.
    pub kills: usize,
}

struct Run {
    cluster: Cluster,
    kafka: Kafka,
    topic: String,
    emulator: Emulator,
    db: Database,
    _server: Server,
    config: PathBuf,
    project: Project,
    /// How many orders are in the topic, and how many invalid records.
    fed: (u64, usize),
}

impl Job {
    /// Fails unless each target shows each order once, and nothing is left open. Reports its
    /// progress under `name`, and returns a line for people.
    pub async fn run(self, name: &str) -> anyhow::Result<String> {
        let text = String::from_utf8(orders::lines(self.orders).await)?;
        let lines: Vec<&str> = text.lines().collect();
        // One share each for the host, the first job, the kills, and the end.
        let mut shares = lines.chunks(lines.len().div_ceil(self.kills + 3));
        let (mut run, mut moments) = (Run::new().await?, Moments::new(name));
        let mut feed = |run: &mut Run| run.feed(shares.next().unwrap_or_default());
        feed(&mut run);
        run.on_the_host().await;
        eprintln!(
            "{name}: the host has moved {} orders, and stopped",
            run.fed.0
        );
        feed(&mut run);
        let mut job = run.submit(&["--parallelism", "2"])?;
        ensure!(
            run.project.run(5).await.contains("pipeline-moved"),
            "the host has another reason to refuse the pipeline"
        );
        eprintln!("{name}: Flink runs the pipeline as job {job}, and the host refuses it");
        for kill in 0..self.kills {
            if kill == self.kills / 2 {
                let refused = run.submit(&["--again"]);
                ensure!(
                    format!("{refused:?}").contains("still has a job"),
                    "a second job was not refused: {refused:?}"
                );
                job = run.submit(&[
                    "--parallelism",
                    "3",
                    "--savepoint",
                    &run.cluster.stop(&job, false)?,
                ])?;
                eprintln!("{name}: rescaled from 2 to 3 through a savepoint, as job {job}");
            }
            run.await_all()?;
            feed(&mut run);
            tokio::time::sleep(moments.within(KILL_WITHIN)).await;
            eprintln!(
                "{name}: killed {} with {} transactions open",
                run.cluster.kill(kill, &mut moments)?,
                run.unfinished()
            );
        }
        feed(&mut run);
        run.await_all()?;
        run.cluster.until("no transaction is left open", || {
            Ok((run.unfinished() == 0).then_some(()))
        })?;
        run.cluster.stop(&job, false)?;
        run.compare(self.orders).await
    }
}

impl Run {
    async fn new() -> anyhow::Result<Self> {
        let (kafka, server, project) = (
            Kafka::start(&[]),
            Server::start_with(&[PREPARED_SLOTS]),
            Project::default(),
        );
        let (topic, db, emulator) = (
            kafka.topic(PARTITIONS),
            Database::on(&server),
            Emulator::start(&project.folder("doris")).await,
        );
        emulator
            .create_table("shop", PIPELINE, ORDERS_COLUMNS)
            .await;
        let mut table = db.table(PIPELINE, ORDERS, "prepared");
        table["password"] = "${file:password}".into();
        project.write("password", &db.password);
        project.folder("dead");
        let yaml = format!(
            "{PIPELINE}:\n  source: {{ {} }}\n  checkpoint: {{ interval: 1s }}\n  restart: {{ \
             backoff: 500ms, max_backoff: 2s }}\n  sinks: {{ doris: {{ {} }}, postgres: {{ {} }} \
             }}\n  dead_letter: {{ {} }}",
            kafka.source(&format!("topics: [{topic}], format: json, validate: true")),
            pipeline::doris(&emulator, "shop", PIPELINE).join(", "),
            db.sink(&table),
            pipeline::letters_into_files()
        );
        let config = project.config(&paths::plugins(), &yaml);
        let cluster = Cluster::of(&project, TASK_MANAGERS, 2)?;
        Ok(Self {
            cluster,
            kafka,
            topic,
            emulator,
            db,
            _server: server,
            config,
            project,
            fed: (0, 0),
        })
    }

    /// Writes orders behind an aborted transaction, and one record that must become a dead letter.
    fn feed(&mut self, orders: &[&str]) {
        let spread = |(order, number): (&&str, i32)| Record {
            partition: number % PARTITIONS,
            ..Record::of(order)
        };
        self.kafka.end(
            &self
                .kafka
                .write_open(&self.topic, orders.iter().zip(0..PARTITIONS).map(spread)),
            false,
        );
        self.kafka.write(
            &self.topic,
            [Record::of(format!("not JSON {}", self.fed.1))]
                .into_iter()
                .chain(orders.iter().zip(0..).map(spread)),
        );
        self.fed = (self.fed.0 + orders.len() as u64, self.fed.1 + 1);
    }

    async fn on_the_host(&self) {
        let mut host = Host::start(&self.config, &[]);
        host.runs_until("the host catches up", async || self.has_all())
            .await;
        host.terminate();
        let end = host.wait().await;
        assert_eq!(end.code, Some(0), "{}", end.log);
    }

    /// Returns the job's id.
    fn submit(&self, flags: &[&str]) -> anyhow::Result<String> {
        outcome(self.cluster.submit(&self.project).args(flags))
    }

    fn has_all(&self) -> bool {
        let in_doris = block_in_place(|| self.emulator.client.table_counts("shop", PIPELINE))
            .unwrap()
            .rows;
        in_doris >= self.fed.0
            && self.db.count(PIPELINE) >= self.fed.0
            && self.letters().len() >= self.fed.1
    }

    fn await_all(&self) -> anyhow::Result<()> {
        self.cluster
            .until("the job catches up", || Ok(self.has_all().then_some(())))
    }

    fn unfinished(&self) -> u64 {
        block_in_place(|| tokio::runtime::Handle::current().block_on(self.emulator.unfinished()))
            + self.db.unfinished() as u64
    }

    fn letters(&self) -> Vec<String> {
        let all = letters::visible_in_folder(&self.project.join("dead"));
        all.iter()
            .map(|letter| String::from_utf8_lossy(&letter.value()).into_owned())
            .collect()
    }

    async fn compare(&self, orders: u64) -> anyhow::Result<String> {
        let written = orders::first(orders).await;
        let mut shown = written.same_hashes();
        self.emulator
            .add_visible("shop", PIPELINE, &mut shown)
            .await;
        let (doris, postgres) = (
            written.compare(&shown),
            self.db.compare(PIPELINE, orders).await,
        );
        let line = format!(
            "{orders} read, {} visible in doris, {} in postgres, {} missing, {} duplicated",
            doris.found,
            postgres.found,
            doris.missing + postgres.missing,
            doris.duplicated + postgres.duplicated
        );
        ensure!(
            [doris, postgres]
                == [Comparison {
                    found: orders,
                    missing: 0,
                    duplicated: 0
                }; 2],
            "{line}"
        );
        let mut letters = self.letters();
        letters.sort_by_key(|letter| (letter.len(), letter.clone()));
        ensure!(
            letters
                .iter()
                .cloned()
                .eq((0..self.fed.1).map(|number| format!("not JSON {number}"))),
            "the dead letters are {letters:?}"
        );
        ensure!(self.unfinished() == 0, "transactions are left open");
        Ok(line)
    }
}
