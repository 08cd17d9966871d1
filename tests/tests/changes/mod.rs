//! Change streams from a real Kafka into PostgreSQL and the Doris emulator.

mod attacks;
mod commands;
mod examples;
mod filters;
mod new_tables;
mod one_topic;
mod parquet;
mod patterns;
mod traps;
mod typed;
mod types;

use std::path::PathBuf;

use serde_json::{Value, json};
use weir_tests::changes::job::Job;
use weir_tests::changes::replica::Postgres;
use weir_tests::changes::whole_database::{self, Topics};
use weir_tests::database::Database;
use weir_tests::emulator::Emulator;
use weir_tests::kafka::{Kafka, Record};
use weir_tests::paths;
use weir_tests::project::Project;
use weir_tests::soak::size;

/// The exit code of a run after which a copy may differ from its source.
const MAY_DIFFER: i32 = 10;

#[tokio::test(flavor = "multi_thread")]
async fn a_real_debezium_gives_equal_tables_through_kills_and_lost_transactions() {
    let project = Project::default();
    let doris = Emulator::start(&project.folder("doris")).await;
    println!(
        "{}",
        Job {
            kills: 2,
            statements: 120
        }
        .run(&[&Postgres::default(), &doris])
        .await
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_whole_database_with_a_topic_for_each_table_is_equal_through_kills() {
    println!(
        "{}",
        whole_database::run(Topics::OnePerTable, size(3, 20)).await
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_whole_database_in_one_topic_is_equal_through_kills() {
    println!(
        "{}",
        whole_database::run(Topics::OneForAll, size(3, 20)).await
    );
}

mod on_release_build {
    /// Each command waits several times until a pipeline with 16 busy copies has caught up. Without
    /// optimisation, that can exceed a command's time limit.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_fix_corrects_what_mysql_does_not_log() {
        weir_tests::changes::damage::run(super::size(4, 12)).await;
    }
}

/// A topic of Debezium's envelopes, and the pipeline `copy` into the table `t`.
struct Stream {
    topic: String,
    db: Database,
    project: Project,
}

impl Stream {
    /// `columns` come after `id`, `v` and `version`.
    fn new(partitions: i32, columns: &str) -> Self {
        let db = Database::default();
        db.sql(&format!(
            "create table t (id int, v text, version bigint, {columns})"
        ));
        Self {
            topic: Kafka::shared().topic(partitions),
            db,
            project: Project::default(),
        }
    }

    fn hard(partitions: i32) -> Self {
        Self::new(partitions, "primary key (id)")
    }

    /// Each event has its operation, `id` and `v`. A delete is followed by its tombstone.
    fn send(&self, partition: i32, timestamp: i64, events: &[(&str, u32, &str)]) {
        let records = events.iter().flat_map(|(op, id, v)| {
            let event = json!({ "op": op, (if *op == "d" { "before" } else { "after" }): { "id": id, "v": v } });
            let record = Record { partition, timestamp, key: Some(json!({ "id": id }).to_string()), ..Record::of(event) };
            [Some(record.clone()), (*op == "d").then_some(Record { value: None, ..record })]
        });
        Kafka::shared().write(&self.topic, records.flatten());
    }

    fn keys() -> Value {
        json!({ "table": "t", "deleted": "__deleted", "version": "version" })
    }

    /// Writes the configuration, with more keys of the source and of the pipeline.
    fn configure(&self, source: &str, keys: &str) -> PathBuf {
        let mut sink = Self::keys();
        sink["mode"] = "upsert".into();
        self.configure_with(source, &self.db.sink(&sink), keys)
    }

    fn configure_with(&self, source: &str, sink: &str, keys: &str) -> PathBuf {
        let usual = [
            ("format", "json"),
            ("changes", "debezium"),
            ("metadata", "{ version: version }"),
            ("follow", "false"),
        ];
        let usual: String = usual
            .iter()
            .filter(|(key, _)| !source.contains(key))
            .map(|(key, value)| format!("{key}: {value}, "))
            .collect();
        let source = Kafka::shared().source(&format!("topics: [{}], {usual}{source}", self.topic));
        let pipeline = format!(
            "copy: {{ source: {{ {source} }}, sinks: {{ db: {{ {sink} }} }}, checkpoint: {{ \
             interval: 100ms }}, {keys} }}"
        );
        self.project.config(&paths::steps(), &pipeline)
    }

    /// Runs it to its end, and returns the rows.
    async fn run(&self, source: &str, keys: &str) -> Vec<String> {
        self.configure(source, keys);
        self.project.run(0).await;
        self.rows()
    }

    /// Like [`Self::run`], for a run that leaves the copy with a mark.
    async fn run_marked(&self, source: &str, keys: &str) -> Vec<String> {
        self.configure(source, keys);
        self.project.run(MAY_DIFFER).await;
        self.rows()
    }

    /// Runs it into a question, and answers `skip`. Returns the log.
    async fn stop(&self) -> String {
        self.configure("", "");
        let log = self.project.run(5).await;
        self.project.answer("skip").await;
        log
    }

    fn rows(&self) -> Vec<String> {
        self.db.admin("select id, v from t order by id, v")
    }
}
