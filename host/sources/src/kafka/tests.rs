//! The source against a scripted cluster. `tests/tests/kafka` runs it against real brokers.
#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    clippy::panic,
    reason = "tests"
)]

mod changes;
mod cluster;
mod moving;
mod records;
mod registry;
mod states;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use weir_protocol::{Positions, SplitId};
use weir_records::source::{BatchLimits, Read, Source, SourceError, SplitReader, Undecodable};

use super::{KafkaSource, KafkaSourceConfig};
use crate::SourceKind as _;
use cluster::Cluster;

const LIMITS: BatchLimits = BatchLimits {
    bytes: 1000,
    record_bytes: 1000,
    records: 100,
    ends: true,
};
const PATIENCE: Duration = Duration::from_secs(60);

/// What outlasts a generation.
#[derive(Clone, Default)]
struct Ledger {
    positions: Positions,
    scan_state: Option<Vec<u8>>,
    schemas: super::Schemas,
}

/// One generation, which uses its source as the driver and a lane do.
struct Run {
    source: KafkaSource,
    ledger: Ledger,
    readers: BTreeMap<SplitId, Box<dyn SplitReader>>,
    /// The number and value of each record, or `null`.
    records: Vec<(u64, String)>,
    undecodable: Vec<Undecodable>,
}

/// The key `answered` lists the events that an operator has accepted.
fn config(cluster: &Cluster, mut keys: Value) -> KafkaSourceConfig {
    keys["brokers"] = json!(cluster.addresses);
    if keys.get("pattern").is_none() {
        keys["topics"] = json!(["t"]);
    }
    let answered = keys.as_object_mut().unwrap().remove("answered");
    let answered = answered.map(|events| serde_json::from_value::<Vec<String>>(events).unwrap());
    let mut config: KafkaSourceConfig = serde_json::from_value(keys).unwrap();
    config.answers =
        answered.map(|all| all.into_iter().map(|it| (it, "skip".to_owned())).collect());
    config
}

/// One broker, and the topic `t`.
fn cluster_with(partitions: &[&[&str]]) -> Cluster {
    let cluster = Cluster::start(1);
    cluster.state().create("t", partitions.len());
    (0..)
        .zip(partitions)
        .for_each(|(index, values)| cluster.state().log("t", index).write(values));
    cluster
}

/// The events that an error asks about.
fn events(error: &SourceError) -> Value {
    json!(error.question.as_ref().unwrap().events)
}

impl Run {
    fn new(cluster: &Cluster, keys: Value, ledger: &Ledger) -> Self {
        let config = config(cluster, keys);
        assert_eq!(config.contradiction(Path::new("")), None);
        let mut source = KafkaSource::new(&config, Path::new(""), ledger.schemas.clone()).unwrap();
        source.recall(&ledger.positions, ledger.scan_state.as_deref());
        Self {
            source,
            ledger: ledger.clone(),
            readers: BTreeMap::new(),
            records: Vec::new(),
            undecodable: Vec::new(),
        }
    }

    /// Runs a source that does not follow.
    async fn to_end(
        cluster: &Cluster,
        mut keys: Value,
        ledger: &Ledger,
    ) -> Result<Self, SourceError> {
        keys["follow"] = json!(false);
        let mut run = Self::new(cluster, keys, ledger);
        run.read().await?;
        run.decide();
        run.source.close().await;
        Ok(run)
    }

    /// Decides the beginnings, and reads all that can be read now.
    async fn read(&mut self) -> Result<(), SourceError> {
        let splits = self.source.discover(&self.ledger.positions).await?;
        self.ledger.positions.extend(self.source.beginnings());
        self.source.decided(&self.ledger.positions);
        self.ledger.scan_state = self.source.scan_state();
        for split in splits {
            if !self.readers.contains_key(&split) {
                self.readers.insert(
                    split.clone(),
                    self.source
                        .open(&split, self.ledger.positions.get(&split))
                        .await?,
                );
            }
            let mut reader = self.readers.remove(&split).unwrap();
            self.drain(reader.as_mut()).await?;
            self.readers.insert(split, reader);
        }
        Ok(())
    }

    async fn drain(&mut self, reader: &mut dyn SplitReader) -> Result<(), SourceError> {
        loop {
            match reader.read(&LIMITS).await? {
                Read::Batch(batch) => {
                    let values = batch.values().map(|value| {
                        String::from_utf8_lossy(value.unwrap_or(b"null")).into_owned()
                    });
                    self.records.extend((batch.first..).zip(values));
                }
                Read::Undecodable(bad) => self.undecodable.push(bad),
                Read::Skipped => {}
                Read::Idle | Read::End => return Ok(()),
            }
        }
    }

    fn decide(&mut self) {
        self.ledger.positions.extend(
            self.readers
                .iter()
                .map(|(split, reader)| (split.clone(), reader.position())),
        );
        self.source.decided(&self.ledger.positions);
    }

    /// Reads, without deciding, until something holds.
    async fn until(&mut self, holds: impl Fn(&Self) -> bool) -> Result<(), SourceError> {
        let since = Instant::now();
        self.read().await?;
        while !holds(self) {
            assert!(since.elapsed() < PATIENCE, "{:?}", self.records);
            self.source.changed().await?;
            self.read().await?;
        }
        Ok(())
    }

    async fn until_records(&mut self, count: usize) {
        self.until(|run| run.records.len() >= count).await.unwrap();
    }

    async fn until_error(&mut self) -> SourceError {
        self.until(|_| false).await.unwrap_err()
    }

    /// Reads on for a time in which nothing may fail.
    async fn endure(&mut self, time: Duration) {
        let since = Instant::now();
        self.until(|_| since.elapsed() > time).await.unwrap();
    }

    fn values(&self) -> Vec<&str> {
        let mut values: Vec<&str> = self
            .records
            .iter()
            .map(|(_, value)| value.as_str())
            .collect();
        values.sort_unstable();
        values
    }
}
