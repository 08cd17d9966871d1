//! Copies a topic of changes into a target, as a user would who does what each message says.

use std::path::PathBuf;

use serde_json::{Value, json};
use weir_tests::host::{CommandEnd, Host, eventually, weir};
use weir_tests::kafka::{Kafka, Record, unique_name};
use weir_tests::paths;
use weir_tests::project::Project;
use weir_tests::sql::with;

use super::target::{Kind, Target};

/// The value of a new key column in the rows that are older.
pub(super) const OLD_VALUE: &str = "0";
pub(super) const RESYNC: &str = "weir resync copy --yes";
/// The exit code of a run that has delivered all records to a copy with a mark.
pub(super) const MAY_DIFFER: i32 = 10;
/// A deferred sink does not end the run. It tries again.
const STALLED: &str = "commit failed";

pub(super) struct Job {
    pub(super) target: Target,
    /// Of all runs.
    pub(super) log: String,
    pub(super) project: Project,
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
        Self::with_partitions(kind, open, keys, (lanes, 2))
    }

    /// Its topic has only the partition of the even ids.
    pub(super) fn in_one_partition(kind: Kind) -> Self {
        Self::with_partitions(kind, |project| kind.open(project), &json!({}), (2, 1))
    }

    fn with_partitions(
        kind: Kind,
        open: impl FnOnce(&Project) -> Target,
        keys: &Value,
        (lanes, partitions): (u32, i32),
    ) -> Self {
        let project = Project::default();
        let topic = format!("{}.public.t", unique_name());
        Kafka::shared().create(&topic, partitions, &[]);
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

    /// The `topic.prefix` of the connector, which is also the name of its schema change topic.
    pub(super) fn prefix(&self) -> &str {
        self.topic.trim_end_matches(".public.t")
    }

    /// Answers the only open question.
    pub(super) async fn answer(&self, choice: &str) -> Result<(), String> {
        let shown = self.command("weir resolve copy --json").await.json();
        let id = shown["questions"][0]["id"]
            .as_str()
            .ok_or(shown.to_string())?;
        let answer = format!("weir resolve copy {id} --as {choice} --yes");
        self.succeed(&answer).await.map(drop)
    }

    /// Does what Kafka's retention does, in the partition of the even ids.
    pub(super) fn delete_events_before(&self, offset: i64) {
        Kafka::shared().delete_before(&self.topic, offset);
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
        let has_stopped = !matches!(host.wait().await.code, Some(0 | MAY_DIFFER));
        has_stopped.then(|| {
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

    /// Runs the statement of a message, and then its `weir rewind`. If it has neither, runs its
    /// first `weir migration`.
    pub(super) async fn obey(&mut self, message: &str) -> Result<(), String> {
        let sql = statement(message);
        if let Some(sql) = sql {
            self.target.run(&sql.replace("OLD_VALUE", OLD_VALUE));
        }
        let command = commands(message, "rewind")
            .next()
            .map(|it| format!("{it} --yes"));
        let explanation = commands(message, "migration")
            .next()
            .filter(|_| sql.is_none());
        let Some(command) = command.as_deref().or(explanation) else {
            return sql
                .map(drop)
                .ok_or_else(|| format!("no remedy in {message}"));
        };
        if message.contains("drop that table") {
            self.run().await.map_or(Ok(()), Err)?;
            self.target.run("DROP TABLE @");
        }
        self.succeed(command).await.map(drop)
    }

    /// Runs a command such as `weir status`, whose words need no quotes.
    pub(super) async fn command(&self, command: &str) -> CommandEnd {
        weir(&self.config(), &Vec::from_iter(command.split(' ').skip(1))).await
    }

    pub(super) async fn succeed(&self, command: &str) -> Result<CommandEnd, String> {
        let end = self.command(command).await;
        match end.code {
            Some(0) => Ok(end),
            _ => Err(format!("{command}: {}{}", end.stdout, end.stderr)),
        }
    }

    /// Runs the first `weir resync`, and the statement that it prints.
    pub(super) async fn move_table_aside(&self) -> Result<(), String> {
        let refusal = self.command(RESYNC).await.stderr;
        let line = refusal
            .lines()
            .find(|line| line.contains("in the target of sink"));
        self.target.run(line.and_then(statement).ok_or(&refusal)?);
        Ok(())
    }

    /// Begins a resync. The caller must send the snapshot.
    pub(super) async fn resync(&self) -> Result<(), String> {
        self.move_table_aside().await?;
        self.succeed(RESYNC).await.map(drop)
    }

    /// The columns in which Weir says that the copy may differ. The whole table is the empty name.
    pub(super) async fn marks(&self) -> Vec<String> {
        let shown = self.command("weir migration copy --json").await.json();
        let marks = shown["may_differ"].as_array().unwrap().iter();
        marks
            .map(|mark| mark["column"].as_str().unwrap_or_default().to_owned())
            .collect()
    }

    /// Replaces text in the configuration.
    pub(super) fn edit(&self, old: &str, new: &str) {
        let text = std::fs::read_to_string(self.config()).unwrap();
        assert!(text.contains(old), "{old} is not in {text}");
        self.project.write("weir.yaml", text.replacen(old, new, 1));
    }

    pub(super) fn config(&self) -> PathBuf {
        self.project.join("weir.yaml")
    }
}

/// The SQL that a message tells the user to run.
pub(super) fn statement(message: &str) -> Option<&str> {
    let (_, sql) = message.rsplit_once("run: ")?;
    let ends = [" (target", " [", " sink="].map(|behind| sql.find(behind));
    Some(&sql[..ends.into_iter().flatten().min().unwrap_or(sql.len())])
}

/// The commands `weir NAME …` that a message quotes.
pub(super) fn commands<'a>(message: &'a str, name: &str) -> impl Iterator<Item = &'a str> {
    let start = format!("weir {name} ");
    message
        .split('`')
        .filter(move |quoted| quoted.starts_with(&start))
}

/// Whether `weir resync` is the only remedy in a message.
pub(super) fn needs_resync(message: &str) -> bool {
    let has = |name| commands(message, name).next().is_some();
    has("resync") && !has("migration") && !has("rewind") && statement(message).is_none()
}
