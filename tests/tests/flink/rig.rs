//! A pipeline from a topic into PostgreSQL, on a standalone cluster that the running tests share.

use std::cell::Cell;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use serde_json::json;
use weir_tests::database::Database;
use weir_tests::flink::Cluster;
use weir_tests::flink::commands::outcome;
use weir_tests::kafka::{Kafka, Record};
use weir_tests::project::Project;

static SHARED: Mutex<Weak<(Cluster, Project)>> = Mutex::new(Weak::new());

pub(super) struct Rig {
    shared: Arc<(Cluster, Project)>,
    pub(super) kafka: &'static Kafka,
    /// Of the pipeline, and of its topic with two partitions.
    pub(super) name: String,
    pub(super) db: Database,
    pub(super) project: Project,
    /// Each has a table of its name, without a key.
    pub(super) sinks: &'static [&'static str],
    pub(super) mode: &'static str,
    fed: Cell<u64>,
}

/// The cluster that the running tests share, and its folder.
pub(super) fn shared_cluster() -> Arc<(Cluster, Project)> {
    let mut last = SHARED.lock().unwrap_or_else(PoisonError::into_inner);
    let shared = last.upgrade().unwrap_or_else(|| {
        let folder = Project::default();
        Arc::new((Cluster::of(&folder, 1, 40).unwrap(), folder))
    });
    *last = Arc::downgrade(&shared);
    shared
}

impl Rig {
    pub(super) fn new(sinks: &'static [&'static str]) -> Self {
        Self::on(Kafka::shared(), sinks)
    }

    pub(super) fn on(kafka: &'static Kafka, sinks: &'static [&'static str]) -> Self {
        let rig = Self {
            shared: shared_cluster(),
            kafka,
            name: kafka.topic(2),
            db: Database::default(),
            project: Project::default(),
            sinks,
            mode: "prepared",
            fed: Cell::new(0),
        };
        rig.db
            .sql("create table a (id int); create table b (id int); create table c (id int)");
        rig.configure("", "");
        rig
    }

    pub(super) fn cluster(&self) -> &Cluster {
        &self.shared.0
    }

    /// With more keys of the source and of the pipeline.
    pub(super) fn configure(&self, of_source: &str, more: &str) {
        self.read_from(
            &self.kafka.source(&format!(
                "topics: [{}], format: json, {of_source}",
                self.name
            )),
            more,
        );
    }

    pub(super) fn read_from(&self, source: &str, more: &str) {
        let sink = |name| {
            format!(
                "{name}: {{ {} }},",
                self.db
                    .sink(&json!({ "table": name, "mode": self.mode, "trust_triggers": true }))
            )
        };
        let (sinks, times) = (
            String::from_iter(self.sinks.iter().map(sink)),
            "checkpoint: { interval: 500ms }, restart: { backoff: 500ms, max_backoff: 1s }",
        );
        self.project.config(
            &self.project.folder("plugins"),
            &format!(
                "{}: {{ source: {{ {source} }}, sinks: {{ {sinks} }}, {times}, {more} }}",
                self.name
            ),
        );
    }

    /// Writes ten more ids.
    pub(super) fn feed(&self) {
        self.feed_to(&self.name, &[0, 1]);
    }

    pub(super) fn feed_to(&self, topic: &str, partitions: &[i32]) {
        let ids = self.fed.replace(self.fed.get() + 10)..self.fed.get();
        self.kafka.write(
            topic,
            ids.zip(partitions.iter().cycle())
                .map(|(id, &partition)| Record {
                    partition,
                    ..Record::of(json!({ "id": id }))
                }),
        );
    }

    pub(super) fn until(&self, what: &str, mut holds: impl FnMut() -> bool) {
        self.cluster()
            .until(what, || Ok(holds().then_some(())))
            .unwrap();
    }

    /// Waits for all ids. None may be there twice.
    pub(super) fn has_each_once(&self) {
        for table in self.sinks {
            self.until("all ids arrive", || {
                self.db
                    .count(&format!("(select distinct id from {table}) t"))
                    >= self.fed.get()
            });
            assert_eq!(self.db.count(table), self.fed.get(), "{table}");
        }
    }

    pub(super) fn submit(&self, flags: &[&str]) -> anyhow::Result<String> {
        outcome(self.cluster().submit(&self.project).args(flags))
    }

    /// Submits a job, and lets it deliver ten more ids.
    pub(super) fn deliver(&self, flags: &[&str]) -> String {
        self.feed();
        let job = self.submit(flags).unwrap();
        self.has_each_once();
        job
    }

    pub(super) fn stop(&self, job: &str) -> String {
        self.cluster().stop(job, false).unwrap()
    }

    pub(super) fn revert(&self, flags: &[&str]) -> anyhow::Result<String> {
        outcome(self.cluster().revert(&self.project, &self.name).args(flags))
    }

    /// Lets a host deliver the rest, and ten more ids.
    pub(super) async fn on_a_host(&self, more: &str) {
        self.feed();
        self.configure("follow: false", more);
        self.project.run(0).await;
        self.has_each_once();
        assert_eq!(self.db.unfinished(), 0);
        self.configure("", more);
    }

    /// The pipeline's key for dead letters.
    pub(super) fn letters(&self, limits: &str) -> String {
        self.project.folder("dead");
        format!(
            "dead_letter: {{ {}, {limits} }}",
            weir_tests::pipeline::letters_into_files()
        )
    }
}

/// Returns the message.
#[track_caller]
pub(super) fn refused(outcome: anyhow::Result<String>, words: &str) -> String {
    let message = outcome.unwrap_err().to_string();
    weir_tests::host::says(&message, &[words]);
    message
}
