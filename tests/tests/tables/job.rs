//! Copies a topic of changes into a target, as a user would who does what each message says.

use std::path::PathBuf;

use serde_json::{Value, json};
use weir_tests::host::{Host, eventually, weir};
use weir_tests::kafka::{Kafka, Record};
use weir_tests::paths;
use weir_tests::project::Project;
use weir_tests::sql::with;

use super::target::{Kind, Target};

/// The value of a new key column in the rows that are older.
pub(super) const OLD_VALUE: &str = "0";
/// A deferred sink does not end the run. It tries again.
const STALLED: &str = "commit failed";

pub(super) struct Job {
    pub(super) target: Target,
    /// Of all runs.
    pub(super) log: String,
    project: Project,
    is_deferred: bool,
    topic: String,
}

impl Job {
    /// Each run has one epoch, unless a schema ends it.
    pub(super) fn new(kind: Kind, keys: &Value, lanes: u32) -> Self {
        Self::with_target(kind, |project| kind.open(project), keys, lanes)
    }

    pub(super) fn with_target(
        kind: Kind,
        open: impl FnOnce(&Project) -> Target,
        keys: &Value,
        lanes: u32,
    ) -> Self {
        let project = Project::default();
        let topic = Kafka::shared().topic(2);
        let target = open(&project);
        let usual = if kind.applies_changes() {
            json!({ "mode": "upsert", "deleted": "__deleted", "version": "__version" })
        } else {
            json!({})
        };
        let sink = target.sink(&with(&usual, keys));
        let source = Kafka::shared().source(&format!(
            "topics: [{topic}], format: connect-json, changes: debezium, metadata: {{ version: \
             __version }}, follow: false"
        ));
        let pace = "checkpoint: { interval: 1m }, restart: { backoff: 100ms }";
        project.config(
            &paths::plugins(),
            &format!(
                "copy: {{ source: {{ {source} }}, sinks: {{ db: {{ {sink} }} }}, lanes: {lanes}, \
                 {pace} }}"
            ),
        );
        Self {
            target,
            log: String::new(),
            project,
            is_deferred: kind.is_deferred(),
            topic,
        }
    }

    pub(super) fn send(&self, records: Vec<Record>) {
        Kafka::shared().write(&self.topic, records);
    }

    /// Returns the message if the pipeline stops.
    pub(super) async fn run(&mut self) -> Option<String> {
        let mut host = Host::start(&self.config(), &[]);
        let start = self.log.len();
        // Doris takes a while to change a column.
        let is_stall = |line: &&str| {
            self.is_deferred && line.contains(STALLED) && !line.contains("is changing the table")
        };
        eventually("the run ends", async || {
            host.has_ended() || host.read_log()[start..].lines().any(|line| is_stall(&line))
        })
        .await;
        self.log = host.read_log();
        let mut lines = self.log[start..].lines();
        if !host.has_ended() {
            host.kill().await;
            return lines.rfind(is_stall).map(str::to_owned);
        }
        (host.wait().await.code != Some(0)).then(|| {
            lines
                .rfind(|line| line.starts_with("error"))
                .expect(&self.log)
                .to_owned()
        })
    }

    /// The run may also end before it gets there.
    pub(super) async fn crash_at(&mut self, point: &str) {
        self.log = Host::start_to_crash(&self.config(), point).wait().await.log;
    }

    pub(super) async fn obey(&mut self, message: &str) -> Result<(), String> {
        let sql = message.rsplit_once("run: ").map(|(_, sql)| sql);
        if let Some(sql) = sql {
            let end = [" (target", " [", " sink="]
                .iter()
                .filter_map(|behind| sql.find(behind))
                .min();
            self.target
                .run(&sql[..end.unwrap_or(sql.len())].replace("OLD_VALUE", OLD_VALUE));
        }
        let Some(command) = message
            .split('`')
            .find(|quoted| quoted.starts_with("weir rewind"))
        else {
            return sql
                .map(drop)
                .ok_or_else(|| format!("no remedy in {message}"));
        };
        if message.contains("drop that table") {
            self.run().await.map_or(Ok(()), Err)?;
            self.target.run("DROP TABLE @");
        }
        let end = weir(
            &self.config(),
            &Vec::from_iter(command.split(' ').skip(1).chain(["--yes"])),
        )
        .await;
        if end.code == Some(0) {
            Ok(())
        } else {
            Err(format!("{command}: {}", end.stderr))
        }
    }

    fn config(&self) -> PathBuf {
        self.project.join("weir.yaml")
    }
}
