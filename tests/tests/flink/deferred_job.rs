//! A pipeline from a topic into a deferred sink, for the tests on a Flink cluster.

use std::cell::Cell;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use weir_tests::flink::Cluster;
use weir_tests::flink::commands::outcome;
use weir_tests::kafka::{Kafka, Record};
use weir_tests::project::Project;
use weir_tests::webhook::{Request, Webhook};

pub(super) const BAD_RECORD: &str = r#"{"id":"no number"}"#;

pub(super) struct DeferredJob {
    pub(super) project: Project,
    /// The name of the pipeline, and of its topic.
    pub(super) name: String,
    partitions: i32,
    fed: Cell<u64>,
    /// Further keys of the pipeline.
    keys: Cell<&'static str>,
}

impl DeferredJob {
    /// `sink` has the keys of the sink, as the contents of a YAML flow mapping.
    pub(super) fn new(sink: &str, partitions: i32) -> Self {
        let job = Self {
            project: Project::default(),
            name: Kafka::shared().topic(partitions),
            partitions,
            fed: Cell::new(0),
            keys: Cell::new(""),
        };
        job.project.folder("refused");
        job.configure(sink, "");
        job
    }

    /// Gives the pipeline dead letters in the project's folder `refused`.
    pub(super) fn with_dead_letters(self, sink: &str) -> Self {
        self.keys.set(weir_tests::letters::TO_FOLDER);
        self.configure(sink, "");
        self
    }

    /// Writes the configuration again. `of_source` has more keys of the source.
    pub(super) fn configure(&self, sink: &str, of_source: &str) {
        let name = &self.name;
        let source =
            Kafka::shared().source(&format!("topics: [{name}], format: json, {of_source}"));
        let pipeline = format!(
            "{name}: {{ source: {{ {source} }}, sinks: {{ out: {{ {sink} }} }}, checkpoint: {{ \
             interval: 500ms }}, restart: {{ backoff: 500ms, max_backoff: 1s }}, {} }}",
            self.keys.get()
        );
        self.project
            .config(&self.project.folder("plugins"), &pipeline);
    }

    /// Writes the next ids to the topic.
    pub(super) fn feed(&self, count: u64) {
        let ids = self.fed.replace(self.fed.get() + count)..self.fed.get();
        let record = |(id, partition)| Record {
            partition,
            ..Record::of(json!({ "id": id }))
        };
        let records = ids.zip((0..self.partitions).cycle()).map(record);
        Kafka::shared().write(&self.name, records);
    }

    /// Writes the next 15 ids to one partition, with [`BAD_RECORD`] after the third.
    pub(super) fn feed_with_bad_record(&self) {
        let ids = self.fed.replace(self.fed.get() + 15)..self.fed.get();
        let mut records = Vec::from_iter(ids.map(|id| Record::of(json!({ "id": id }))));
        records.insert(3, Record::of(BAD_RECORD));
        Kafka::shared().write(&self.name, records);
    }

    pub(super) fn submit(&self, cluster: &Cluster, flags: &[&str]) -> anyhow::Result<String> {
        outcome(cluster.submit(&self.project).args(flags))
    }

    /// Waits for all ids except `refused`, and returns the number of duplicates.
    pub(super) fn duplicates(
        &self,
        cluster: &Cluster,
        refused: &[u64],
        ids: impl Fn() -> Vec<u64>,
    ) -> usize {
        let expected = Vec::from_iter((0..self.fed.get()).filter(|id| !refused.contains(id)));
        let complete = || {
            let mut found = ids();
            let count = found.len();
            found.sort_unstable();
            found.dedup();
            Ok((found == expected).then(|| count - found.len()))
        };
        cluster.until("all ids arrive", complete).unwrap()
    }

    /// The files below the checkpoints' folder whose paths contain `text`.
    pub(super) fn files(&self, text: &str) -> Vec<PathBuf> {
        let mut files = all_files(&self.project.join("checkpoints"));
        files.retain(|file| file.to_string_lossy().contains(text));
        files
    }

    /// The newest retained checkpoint, as an operator finds it after the JobManager is gone.
    pub(super) fn last_checkpoint(&self) -> String {
        let written = |file: &PathBuf| file.metadata().and_then(|it| it.modified()).ok();
        let mut all = self.files("/_metadata");
        all.retain(|file| file.ends_with("_metadata"));
        let newest = all.into_iter().max_by_key(written).unwrap();
        newest.parent().unwrap().display().to_string()
    }
}

pub(super) fn until(cluster: &Cluster, what: &str, holds: impl Fn() -> bool) {
    cluster.until(what, || Ok(holds().then_some(()))).unwrap();
}

fn all_files(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        if entry.path().is_dir() {
            files.extend(all_files(&entry.path()));
        } else {
            files.push(entry.path());
        }
    }
    files
}

pub(super) fn ids_of(request: &Request) -> Vec<u64> {
    let id = |line| serde_json::from_slice::<Value>(line).unwrap()["id"].as_u64();
    request.lines().filter_map(id).collect()
}

/// The ids that a webhook has stored, once for each idempotency key.
pub(super) fn ids_at(webhook: &Webhook) -> Vec<u64> {
    webhook.stored().iter().flat_map(|it| ids_of(it)).collect()
}
