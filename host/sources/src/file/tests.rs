//! Tests of the file source on real files, which use the source as a pipeline's driver does.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "tests"
)]

mod archives;
mod bad_input;
mod compressed;
mod corrected;
mod encodings;
mod exports;
mod follow;
mod histories;
mod identity;
mod incarnations;
mod layouts;
mod life;
mod many;
mod names;
mod objects;
mod order;
mod parquet;
pub(super) mod races;
mod ranges;
mod reading;
mod real_folders;
mod redelivered;
mod restores;
mod undecodable;

use std::collections::BTreeMap;
use std::fs;
use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;

use tempfile::TempDir;
use tokio::time::timeout;
use weir_protocol::{Position, Positions, SplitId};
use weir_records::Batch;

use super::scan::timeouts::ScanTimeouts;
use super::{FileFormat, FileSource, FileSourceConfig, FileState, Identity};
use crate::codes;
use crate::common::config::Replaced;
use weir_protocol::Code;
use weir_records::source::{BatchLimits, Read, Source, SourceError, SplitReader};

/// A timeout that is longer than any of these tests needs.
const PATIENCE: Duration = Duration::from_secs(60);
const LIMITS: BatchLimits = BatchLimits {
    bytes: 1024 * 1024,
    record_bytes: 1024 * 1024,
    records: 65_536,
    ends: false,
};

/// A folder of files, and a model of the ledger.
struct Folder {
    dir: TempDir,
    config: FileSourceConfig,
    state: FileState,
    limits: BatchLimits,
    /// The decided positions.
    known: Positions,
}

/// One generation of a source, which a test reads as a driver would.
struct Run {
    source: FileSource,
    limits: BatchLimits,
    /// The position of each split, decided or not.
    positions: Positions,
    readers: BTreeMap<SplitId, Box<dyn SplitReader>>,
}

/// The records of each split, by number.
type Records = BTreeMap<(SplitId, u64), Vec<u8>>;

impl Folder {
    fn new(format: FileFormat) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut state = FileState::default();
        state.timeouts = ScanTimeouts::none();
        Self {
            dir,
            config: FileSourceConfig::new("in*", format),
            state,
            limits: LIMITS,
            known: Positions::new(),
        }
    }

    /// A folder whose source has these keys.
    fn with_keys(mut keys: serde_json::Value) -> Self {
        keys.as_object_mut()
            .unwrap()
            .entry("path")
            .or_insert("in*".into());
        let mut folder = Self::new(FileFormat::Lines);
        folder.config = serde_json::from_value(keys).unwrap();
        assert!(folder.config.wrong_key().is_none());
        folder
    }

    /// Reads everything with a new process for each read, as if the host were killed after each
    /// decision. A bad record is returned as its error code.
    async fn read_with_restarts(&mut self) -> Result<Vec<String>, SourceError> {
        let mut all = Vec::new();
        let mut ended = std::collections::BTreeSet::new();
        loop {
            let mut run = self.start().await?;
            let splits = run.source.discover(&self.known).await?;
            self.known.extend(run.source.corrections(&self.known));
            let Some(split) = splits.into_iter().find(|split| !ended.contains(split)) else {
                return Ok(all);
            };
            let mut reader = run.source.open(&split, self.known.get(&split)).await?;
            let mut records = Records::new();
            match reader.read(&self.limits).await? {
                Read::Batch(batch) => collect(&batch, &mut records),
                Read::Undecodable(bad) => all.push(bad.error.code.text.to_owned()),
                Read::Skipped | Read::Idle | Read::End => drop(ended.insert(split.clone())),
            }
            all.extend(texts(&records));
            self.known.insert(split, reader.position());
            self.forget(&run);
        }
    }

    fn followed(format: FileFormat) -> Self {
        let mut folder = Self::new(format);
        folder.config = folder.config.followed();
        folder
    }

    /// A followed folder whose source uses the real timeouts of a host.
    fn patient(format: FileFormat) -> Self {
        let mut folder = Self::followed(format);
        folder.state.timeouts = ScanTimeouts::default();
        folder
    }

    /// Simulates a new process, which knows only the ledger's contents.
    fn forget(&mut self, run: &Run) {
        let scan_state = run.source.scan_state();
        self.state.restart();
        let mut source =
            FileSource::new(self.config.clone(), self.dir.path(), 1, self.state.clone()).unwrap();
        source.recall(&self.known, scan_state.as_deref());
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn write(&self, name: &str, bytes: impl AsRef<[u8]>) {
        fs::write(self.path(name), bytes).unwrap();
    }

    fn append(&self, name: &str, bytes: impl AsRef<[u8]>) {
        fs::OpenOptions::new()
            .append(true)
            .open(self.path(name))
            .unwrap()
            .write_all(bytes.as_ref())
            .unwrap();
    }

    fn rename(&self, from: &str, to: &str) {
        fs::rename(self.path(from), self.path(to)).unwrap();
    }

    fn remove(&self, name: &str) {
        fs::remove_file(self.path(name)).unwrap();
    }

    /// Starts a new generation, which forgets everything that was read but not decided.
    async fn start(&self) -> Result<Run, SourceError> {
        let mut source =
            FileSource::new(self.config.clone(), self.dir.path(), 1, self.state.clone())?;
        timeout(PATIENCE, source.prepare()).await.unwrap()?;
        Ok(Run {
            source,
            limits: self.limits,
            positions: self.known.clone(),
            readers: BTreeMap::new(),
        })
    }

    /// Reads all available records in a new generation, and decides them.
    async fn read(&mut self) -> Result<Vec<String>, SourceError> {
        let mut run = self.start().await?;
        let records = run.read(&self.known).await?;
        self.decide(&run);
        Ok(texts(&records))
    }

    async fn refused(&mut self) -> SourceError {
        match self.read().await {
            Ok(records) => panic!("expected an error, read {records:?}"),
            Err(error) => error,
        }
    }

    /// Reads into a question, and answers it.
    async fn answer(&mut self, choice: &str) -> SourceError {
        let error = self.refused().await;
        answer(&mut self.config, &error, choice);
        error
    }

    fn decide(&mut self, run: &Run) {
        self.known = run.positions.clone();
    }
}

/// Adds an operator's answer to the question of an error.
fn answer(config: &mut FileSourceConfig, error: &SourceError, choice: &str) {
    let question = error.question.as_ref().expect(&error.message);
    assert!(question.offers(choice), "{question:?}");
    let old = &config.answers;
    let earlier = old
        .endings_after("")
        .map(|event| (event, old.choice(event).unwrap()));
    let all = earlier.chain(question.events.iter().map(|event| (event.as_str(), choice)));
    config.answers = all
        .map(|(event, choice)| (event.to_owned(), choice.to_owned()))
        .collect();
}

impl Run {
    /// Reads everything that is there now.
    async fn read(&mut self, known: &Positions) -> Result<Records, SourceError> {
        let mut records = Records::new();
        let splits = timeout(PATIENCE, self.source.discover(known))
            .await
            .unwrap()?;
        self.positions.extend(
            self.source
                .corrections(known)
                .into_iter()
                .filter(|(split, _)| !self.readers.contains_key(split)),
        );
        for split in splits {
            self.read_split(&split, &mut records).await?;
        }
        Ok(records)
    }

    async fn read_split(
        &mut self,
        split: &SplitId,
        records: &mut Records,
    ) -> Result<(), SourceError> {
        let mut reader = match self.readers.remove(split) {
            Some(reader) => reader,
            None => self.source.open(split, self.positions.get(split)).await?,
        };
        loop {
            let read = timeout(PATIENCE, reader.read(&self.limits))
                .await
                .unwrap()?;
            self.positions.insert(split.clone(), reader.position());
            match read {
                Read::Batch(batch) => collect(&batch, records),
                Read::Skipped => panic!("a file has no gaps"),
                Read::Undecodable(bad) => return Err(bad.error),
                Read::Idle => {
                    self.readers.insert(split.clone(), reader);
                    return Ok(());
                }
                Read::End => return Ok(()),
            }
        }
    }

    async fn changed(&self) {
        timeout(PATIENCE, self.source.changed())
            .await
            .unwrap()
            .unwrap();
    }
}

/// Splits a batch into records, and checks its metadata.
fn collect(batch: &Batch, records: &mut Records) {
    let feeds: Vec<u32> = memchr::memchr_iter(b'\n', &batch.bytes)
        .map(|feed| feed as u32 + 1)
        .collect();
    let ends = batch.ends.as_deref().unwrap_or(&feeds);
    assert_eq!(ends.len(), batch.count as usize);
    assert_eq!(ends.last().copied().unwrap() as usize, batch.bytes.len());
    let mut start = 0;
    for (index, end) in ends.iter().enumerate() {
        let record = batch.bytes.slice(start..*end as usize);
        let record = record
            .strip_suffix(b"\n")
            .expect("a line feed behind every record");
        let twice = records.insert(
            (batch.split.clone(), batch.first + index as u64),
            record.to_vec(),
        );
        assert!(twice.is_none(), "one number twice");
        start = *end as usize;
    }
}

fn texts(records: &Records) -> Vec<String> {
    records
        .values()
        .map(|record| String::from_utf8_lossy(record).into_owned())
        .collect()
}

#[track_caller]
fn assert_error(error: &SourceError, code: Code, parts: &[&str]) {
    assert_eq!(error.code, code, "{error}");
    for part in parts {
        assert!(error.message.contains(part), "`{part}` is not in: {error}");
    }
}

fn place(position: &Position) -> serde_json::Value {
    serde_json::from_slice(&position.0).unwrap()
}
