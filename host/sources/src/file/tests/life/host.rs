//! A host that follows the folder: a real file source, with a ledger and a target in memory.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::runtime::Runtime;
use weir_protocol::{Positions, SplitId};

use super::super::*;
use super::folder::LogFolder;
use super::warnings::Warnings;
use crate::common::config::Patterns;
use crate::file::scan;

/// A host and its ledger.
pub(super) struct Host {
    runtime: Runtime,
    warnings: Warnings,
    config: FileSourceConfig,
    state: FileState,
    /// The positions in the simulated ledger.
    decided: Positions,
    scan_state: Option<Vec<u8>>,
    /// The running source, or `None` while the host is down.
    running: Option<Running>,
    delivered: Vec<String>,
}

struct Running {
    source: FileSource,
    positions: Positions,
    readers: BTreeMap<SplitId, Box<dyn SplitReader>>,
    /// The lines that were read but not yet decided.
    pending: Vec<String>,
}

impl Host {
    pub(super) fn new(folder: &mut LogFolder) -> (Self, Warnings) {
        let warnings = Warnings::default();
        let mut config = FileSourceConfig::new("app.log", FileFormat::Lines).followed();
        config.path = Patterns(vec!["app.log".to_owned(), "*.json".to_owned()]);
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .unwrap();
        let decided = Positions::new();
        let scan_state = None;
        let running = None;
        let delivered = Vec::new();
        let mut host = Self {
            runtime,
            warnings: warnings.clone(),
            config,
            state: FileState::default(),
            decided,
            scan_state,
            running,
            delivered,
        };
        host.start(folder);
        (host, warnings)
    }

    pub(super) fn is_up(&self) -> bool {
        self.running.is_some()
    }

    /// Whether all data read has been delivered.
    pub(super) fn sees_all(&self) -> bool {
        self.running
            .as_ref()
            .is_some_and(|running| running.pending.is_empty())
    }

    pub(super) fn delivered(&self) -> impl Iterator<Item = &str> {
        self.delivered.iter().map(String::as_str)
    }

    /// Starts a process from the ledger's state.
    pub(super) fn start(&mut self, folder: &mut LogFolder) {
        folder.note("  Start".to_owned());
        self.state.restart();
        self.begin(folder);
    }

    /// Begins a generation.
    fn begin(&mut self, folder: &LogFolder) {
        let mut source =
            FileSource::new(self.config.clone(), folder.path(), 1, self.state.clone()).unwrap();
        source.recall(&self.decided, self.scan_state.as_deref());
        self.running = Some(Running {
            source,
            positions: self.decided.clone(),
            readers: BTreeMap::new(),
            pending: Vec::new(),
        });
    }

    /// Scans the folder and reads the available data. If `keeps` is set, also saves the scan state
    /// in the ledger.
    pub(super) fn look(&mut self, folder: &mut LogFolder, keeps: bool) {
        self.state.timeouts.advance(Duration::from_secs(1));
        if !self.is_up() {
            return;
        }
        let before = self
            .running
            .as_ref()
            .map(|running| running.positions.clone());
        let error = self.try_look();
        if let (Some(before), Some(running)) = (before, &self.running) {
            let moved = running
                .positions
                .iter()
                .filter(|(split, position)| before.get(*split) != Some(*position));
            let shown = moved.map(|(split, position)| {
                let from = before
                    .get(split)
                    .map(|position| place(position)["offset"].to_string())
                    .unwrap_or_default();
                format!(
                    "{} {from}..{} of {split}",
                    place(position)["path"]
                        .as_str()
                        .unwrap()
                        .rsplit('/')
                        .next()
                        .unwrap(),
                    place(position)["offset"]
                )
            });
            let shown = shown.collect::<Vec<_>>().join("; ");
            folder.note(format!("  Look, keeps {keeps}: {shown}"));
        }
        if let Some(error) = error {
            let code = error.code;
            self.warnings.add(format!("{code}: {error}"));
            // The operator accepts a loss, and has a file read that may have come again. The
            // pipeline then continues from its last decision.
            if let Some(question) = &error.question {
                let choice = &question.choices[0].name;
                crate::file::tests::answer(&mut self.config, &error, choice);
            }
            self.keep(folder);
            self.begin(folder);
            return;
        }
        folder.looked(keeps);
        if keeps {
            self.keep(folder);
        }
    }

    fn try_look(&mut self) -> Option<SourceError> {
        let running = self.running.as_mut()?;
        let warnings = self.warnings.clone();
        let runtime = &self.runtime;
        let decided = &self.decided;
        tracing::subscriber::with_default(warnings, || {
            scan::decided::update(
                std::sync::Arc::make_mut(&mut running.source.decided),
                decided,
            )
            .unwrap();
            // Scan on this thread, because only its warnings are collected.
            let found = running.source.scanner.discover(&running.source.decided);
            let splits = match found {
                Ok(found) => found.splits,
                Err(error) => return Some(error),
            };
            runtime.block_on(async {
                for split in splits {
                    if let Err(error) = running.read(&split).await {
                        return Some(error);
                    }
                }
                None
            })
        })
    }

    fn keep(&mut self, _: &LogFolder) {
        if let Some(running) = &self.running {
            self.scan_state = running.source.scan_state().or(self.scan_state.take());
        }
    }

    pub(super) fn decide(&mut self, folder: &mut LogFolder) {
        if let Some(running) = &mut self.running {
            folder.note("  Decide".to_owned());
            self.delivered.append(&mut running.pending);
            self.decided = running.positions.clone();
            self.keep(folder);
        }
    }

    pub(super) fn stop_or_start(&mut self, folder: &mut LogFolder) {
        if self.is_up() {
            self.stop(folder)
        } else {
            self.start(folder)
        }
    }

    pub(super) fn stop(&mut self, folder: &mut LogFolder) {
        if self.is_up() {
            self.keep(folder);
            folder.kept();
            folder.note("  Stop".to_owned());
        }
        self.running = None;
    }

    pub(super) fn kill(&mut self, folder: &mut LogFolder) {
        folder.note("  Kill".to_owned());
        self.running = None;
    }

    /// Reads until nothing more comes, however long it has to wait.
    pub(super) fn finish(&mut self, folder: &mut LogFolder) {
        if !self.is_up() {
            self.start(folder);
        }
        for wait in [0, 6, 6, 11, 11, 61, 61, 6, 6, 11, 11, 61, 61] {
            self.state.timeouts.advance(Duration::from_secs(wait));
            self.look(folder, true);
            self.decide(folder);
        }
    }
}

impl Running {
    async fn read(&mut self, split: &SplitId) -> Result<(), SourceError> {
        let mut reader = match self.readers.remove(split) {
            Some(reader) => reader,
            None => self.source.open(split, self.positions.get(split)).await?,
        };
        loop {
            let read = reader.read(&LIMITS).await?;
            self.positions.insert(split.clone(), reader.position());
            match read {
                Read::Batch(batch) => {
                    let lines = batch
                        .bytes
                        .strip_suffix(b"\n")
                        .unwrap()
                        .split(|byte| *byte == b'\n');
                    self.pending
                        .extend(lines.map(|line| String::from_utf8_lossy(line).into_owned()));
                }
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
}
