//! A project with one pipeline from a topic into another.

use std::path::PathBuf;

use super::Kafka;
use crate::host::eventually;
use crate::project::Project;

/// The pipeline `orders`, and its two topics of one partition each.
#[derive(Debug)]
pub struct Pipe<'a> {
    /// Where the topics are.
    pub kafka: &'a Kafka,
    /// The topic that it reads.
    pub input: String,
    /// The topic that it writes.
    pub output: String,
    /// Holds its configuration and its ledger.
    pub project: Project,
}

impl<'a> Pipe<'a> {
    /// Makes the topics.
    pub fn new(kafka: &'a Kafka) -> Self {
        Self {
            kafka,
            input: kafka.topic(1),
            output: kafka.topic(1),
            project: Project::default(),
        }
    }

    /// Writes the configuration, with more keys of the source.
    pub fn config(&self, keys: &str) -> PathBuf {
        self.config_of(&self.source(keys), &self.sink(""), "")
    }

    /// The source, with more keys.
    pub fn source(&self, keys: &str) -> String {
        self.kafka
            .source(&format!("topics: [{}], {keys}", self.input))
    }

    /// The sink, with more keys.
    pub fn sink(&self, keys: &str) -> String {
        self.kafka.sink(&format!("topic: {}, {keys}", self.output))
    }

    /// Writes the configuration with any source and sink, and more keys of the pipeline.
    pub fn config_of(&self, source: &str, sink: &str, keys: &str) -> PathBuf {
        self.project.quick_config(source, sink, keys)
    }

    /// Runs it to the end of its input, with more keys of the source. Asserts the exit code, and
    /// returns the log of all runs.
    pub async fn run(&self, keys: &str, code: i32) -> String {
        self.config(&format!("follow: false, {keys}"));
        self.run_as_configured(code).await
    }

    /// The same with the configuration that was written last.
    pub async fn run_as_configured(&self, code: i32) -> String {
        self.project.run(code).await
    }

    /// Runs that configuration until the host ends itself at a fault point.
    pub async fn crash_at(&self, point: &str) {
        self.project.crash_at(point).await;
    }

    /// The committed values of the output, which are numbers.
    pub fn numbers(&self) -> Vec<u32> {
        self.kafka
            .values(&self.output)
            .iter()
            .map(|value| value.parse().unwrap())
            .collect()
    }

    /// Waits until the output shows `records` records.
    pub async fn shows(&self, records: usize) {
        eventually("the records are visible", async || {
            tokio::time::sleep(std::time::Duration::from_millis(50)).await;
            self.kafka.read(&self.output).len() >= records
        })
        .await;
    }
}
