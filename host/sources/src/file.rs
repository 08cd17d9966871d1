//! Reads the local files that match a pattern. A split is a file, or a byte range of a large file.
//!
//! The source reads blocks and scans them only to find record ends; a block's bytes become the
//! batch. Each position carries a hash of the bytes before it. If a file is truncated, overwritten
//! or removed before it is fully read, the source stops with an error that names the missing data.
//! docs/reference/file-source.md lists the outcome for every kind of bad input.
//!
//! `scan` finds out which file belongs to which split, and `open` opens that file for the reader in
//! `crate::text`. With `format: parquet` or `metadata`, files are identified by their names
//! instead, and `crate::objects` reads them.

mod open;
mod scan;

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use weir_formats::cut::{CutLimits, Dialect, Records, Window};
use weir_protocol::{Position, Positions, Slice, SplitId};
use weir_records::source::{
    BatchLimits, BlockedSplit, MAX_RECORD_BYTES, Read, Source, SourceError, SplitOrder, SplitReader,
};
use weir_records::{Format, Input};

use crate::codes;
use crate::common::position::FilePosition;
use crate::common::selection::FileSelection;
use crate::common::{disk, errors, pattern};
use crate::kind::{Contradiction, SourceKind, SourceState};
use crate::objects::folder::FolderStore;
use crate::objects::source::ObjectSource;
use crate::tasks::blocking;
use crate::text::contents::{Compression, Contents};
use crate::text::encodings::is_about_encoding;
use crate::text::header::{self, FirstRow};
use crate::text::settings::{Findings, HeaderPolicy, ReadSettings};
use crate::values::Size;
use scan::decided::{DecidedPositions, update};
use scan::reconciler::Discovery;
use scan::scanner::Scanner;
use scan::tracker::Tracker;
use scan::watch::FileWatch;

pub use crate::common::config::{FileFormat, FileSourceConfig, Identity};
pub use scan::history::FileState;

/// Minimum time between two scans of one discovery.
const SHORTEST_WAIT: Duration = Duration::from_millis(100);
/// The size of the batches in which a record is searched.
const SEARCH_BYTES: usize = 1 << 20;

/// Reads the files that match a pattern.
pub struct FileSource {
    settings: Arc<ReadSettings>,
    scanner: Arc<Scanner>,
    /// The decided positions that the last discovery received.
    decided: Arc<DecidedPositions>,
    watch: Option<FileWatch>,
    /// The first CSV row of an earlier run, which is used if no file has one.
    recalled: Option<FirstRow>,
}

impl FileSource {
    /// Creates the source without opening any file. Relative patterns are resolved against
    /// `folder`. A large file is split into at most `lanes` ranges.
    pub fn new(
        config: FileSourceConfig,
        folder: &Path,
        lanes: u32,
        state: FileState,
    ) -> Result<Self, SourceError> {
        let scanner = Arc::new(Scanner::new(config.clone(), folder, lanes, state)?);
        Ok(Self {
            settings: Arc::new(ReadSettings {
                config,
                header: Arc::default(),
                headers: HeaderPolicy::Equal,
                findings: Findings::default(),
            }),
            scanner,
            decided: Arc::default(),
            watch: None,
            recalled: None,
        })
    }

    async fn open_with(
        &self,
        tracker: Tracker,
        from: Option<&Position>,
    ) -> Result<Box<dyn SplitReader>, SourceError> {
        let from = from
            .map(|position| FilePosition::decode(&tracker.split, position))
            .transpose()?;
        let settings = self.settings.clone();
        blocking(|| open::open(settings, tracker, from)).await
    }

    /// Reads a record again, and returns the words for the line in which it ends. Returns `None` for a
    /// file without lines, and for one that can no longer be read.
    async fn find_line(
        &self,
        split: &SplitId,
        from: Option<&Position>,
        record: u64,
    ) -> Option<String> {
        let mut tracker = Tracker::new(self.scanner.clone(), split.clone()).ok()?;
        tracker.is_replay = true;
        let mut reader = self.open_with(tracker, from).await.ok()?;
        let mut lines_before = 0;
        while let Some(left) = record.checked_sub(reader.next_record()) {
            lines_before = FilePosition::decode(split, &reader.position())
                .ok()?
                .cursor
                .line;
            let limits = BatchLimits {
                bytes: SEARCH_BYTES,
                record_bytes: u32::MAX as usize,
                records: u32::try_from(left.max(1)).unwrap_or(u32::MAX),
                ends: false,
            };
            if let Read::Idle | Read::End = reader.read(&limits).await.ok()? {
                return None;
            }
        }
        let end = FilePosition::decode(split, &reader.position()).ok()?;
        // The last line may have no line feed.
        (end.cursor.line > 0).then(|| end.show_line(end.cursor.line.max(lines_before + 1)))
    }

    /// Returns the first row of the first file that has one, and the column names for the sinks.
    async fn first_header(&self) -> Result<Option<FirstRow>, SourceError> {
        let settings = self.settings.clone();
        let scanner = self.scanner.clone();
        blocking(move || {
            let config = &settings.config;
            let mut undecoded = None;
            for path in scanner.paths()?.into_iter().filter(|path| path.is_file()) {
                let contents = disk::open(&path).and_then(|file| {
                    let compression = Compression::of_file(&file, &path)?;
                    Contents::of_file(file.into(), compression)
                });
                match contents
                    .map_err(|error| errors::failed(&path, &error))
                    .and_then(|contents| header::first(&contents, &path, config, config.follow))
                {
                    Ok(Some(header)) => {
                        if let Some(warning) = header::other_separator(&header.names, config)
                            && scanner.first_time(warning.clone())
                        {
                            tracing::warn!(file = %path.display(), "{warning}");
                        }
                        settings.findings.set_separator(header.dialect.separator);
                        let columns = header::columns(&header.names, config, &path)?;
                        return Ok(Some((header.names, columns)));
                    }
                    Ok(None) => {}
                    // The file may be complete or readable a moment later.
                    Err(error)
                        if config.follow
                            && (error.code == codes::UNREADABLE
                                || error.code == codes::COMPRESSED_BROKEN) => {}
                    // The file may have been delivered before its sender changed the encoding. If
                    // it was not, its reader reports the error.
                    Err(error) if is_about_encoding(&error) => {
                        undecoded = undecoded.or(Some(error))
                    }
                    Err(error) => return Err(error),
                }
            }
            undecoded.map_or(Ok(None), Err)
        })
        .await
    }
}

#[async_trait]
impl Source for FileSource {
    fn identity(&self) -> String {
        format!("file {}", self.settings.config.path)
    }

    fn bounded(&self) -> bool {
        !self.settings.config.follow
    }

    fn splits_precede_records(&self) -> bool {
        false
    }

    fn order(&self) -> SplitOrder {
        match self.settings.config {
            FileSourceConfig { ordered: true, .. } => SplitOrder::Total,
            FileSourceConfig { follow: false, .. } => SplitOrder::PerLane,
            FileSourceConfig { .. } => SplitOrder::Interleaved,
        }
    }

    fn recall(&mut self, decided: &Positions, scan_state: Option<&[u8]>) {
        // The first discovery reports positions that cannot be decoded.
        let _ = update(Arc::make_mut(&mut self.decided), decided);
        self.scanner.recall(&self.decided, scan_state);
    }

    fn scan_state(&self) -> Option<Vec<u8>> {
        self.scanner
            .scan_state(&self.decided, header::to_remember(&self.settings))
    }

    fn recall_input(&mut self, scan_state: &[u8]) -> bool {
        self.recalled = Scanner::first_row_in(scan_state)
            .and_then(|row| header::recalled(row, &self.settings.config));
        self.recalled.is_some()
    }

    fn unread_bytes(&self) -> Option<u64> {
        self.scanner.unread_bytes(&self.decided)
    }

    fn skipped_lines(&self) -> u64 {
        self.settings.findings.skipped_lines()
    }

    fn forgettable(&self, decided: &Positions) -> BTreeSet<SplitId> {
        self.scanner.forgettable(decided)
    }

    async fn prepare(&mut self) -> Result<Input, SourceError> {
        loop {
            match self.try_prepare().await? {
                Some(input) => return Ok(input),
                None => self.changed().await?,
            }
        }
    }

    async fn try_prepare(&mut self) -> Result<Option<Input>, SourceError> {
        let follow = self.settings.config.follow;
        if follow && self.watch.is_none() {
            self.watch = Some(self.scanner.watch());
        }
        let mut columns = Vec::new();
        if self.settings.config.is_csv() {
            let first_row;
            (first_row, columns) = match self.first_header().await?.or_else(|| self.recalled.take())
            {
                Some(found) => found,
                None if follow => return Ok(None),
                None => header::without_rows(
                    &self.settings.config,
                    &self.scanner.shown(),
                    codes::NO_FILES.remedy,
                )?,
            };
            Arc::make_mut(&mut self.settings).header = first_row.into();
        }
        Ok(Some(Input {
            format: self.settings.config.format.into(),
            columns,
        }))
    }

    async fn discover(&mut self, known: &Positions) -> Result<Vec<SplitId>, SourceError> {
        update(Arc::make_mut(&mut self.decided), known)?;
        loop {
            let scanner = self.scanner.clone();
            let decided = self.decided.clone();
            let Discovery { splits, wait } = blocking(move || scanner.discover(&decided)).await?;
            // With `follow`, another scan comes anyway. Without `follow`, this is the only
            // discovery, so it must wait for a rotation to end.
            match wait {
                Some(wait) if self.bounded() => tokio::time::sleep(wait.max(SHORTEST_WAIT)).await,
                _ => return Ok(splits),
            }
        }
    }

    /// Accepts files whose headers differ from the first one. This does not apply if `columns` is
    /// set, because that key names the fields by their order.
    fn allow_other_headers(&mut self) {
        if self.settings.config.columns.is_empty() {
            Arc::make_mut(&mut self.settings).headers = HeaderPolicy::Any;
        }
    }

    fn beginnings(&self) -> Positions {
        self.scanner.beginnings()
    }

    fn is_correctable(&self) -> bool {
        self.bounded()
    }

    fn corrections(&self, _decided: &Positions) -> Positions {
        self.scanner.corrections()
    }

    async fn open(
        &self,
        split: &SplitId,
        from: Option<&Position>,
    ) -> Result<Box<dyn SplitReader>, SourceError> {
        self.open_with(Tracker::new(self.scanner.clone(), split.clone())?, from)
            .await
    }

    async fn replay(&self, slice: &Slice) -> Result<Box<dyn SplitReader>, SourceError> {
        let mut tracker = Tracker::new(self.scanner.clone(), slice.split.clone())?;
        tracker.is_replay = true;
        self.open_with(tracker, slice.from.as_ref()).await
    }

    fn blocked(&self) -> Vec<BlockedSplit> {
        self.scanner.blocked()
    }

    async fn changed(&self) -> Result<(), SourceError> {
        match &self.watch {
            Some(watch) => watch.changed().await,
            None => tokio::time::sleep(self.settings.config.poll()).await,
        }
        Ok(())
    }

    async fn name_record(&self, split: &SplitId, from: Option<&Position>, record: u64) -> String {
        let file = self.describe(split, None);
        match self.find_line(split, from, record).await {
            Some(line) => format!("the record in {line} of {file}"),
            None => format!("record {record} of {file}"),
        }
    }

    fn describe(&self, split: &SplitId, position: Option<&Position>) -> String {
        match position.and_then(|position| FilePosition::decode(split, position).ok()) {
            Some(position) => format!(
                "{}, {}, byte {}",
                position.path,
                position.show_line(position.cursor.line + 1),
                position.cursor.offset
            ),
            None => self
                .scanner
                .path_of(split)
                .map_or_else(|| split.to_string(), |path| path.display().to_string()),
        }
    }
}

impl SourceKind for FileSourceConfig {
    fn follows(&self) -> bool {
        self.follow
    }

    fn rewrites_values(&self) -> bool {
        self.null.is_some()
            || self.encoding.is_some()
            || self.separator.is_some()
            || matches!(self.format, FileFormat::Tsv)
    }

    fn decode_again(&self, value: &[u8], columns: &[String], is_decoded: bool) -> Option<Vec<u8>> {
        let mut cutter = match is_decoded && self.is_csv() {
            true => self.csv_cutter(Dialect::new(b',', self.null.as_deref()), columns),
            false => Self {
                encoding: None,
                ..self.clone()
            }
            .cutter(columns),
        };
        // A dead letter has the file's own bytes only if they were invalid in its encoding.
        let text = match str::from_utf8(value) {
            Err(_) if self.encoding.is_some() => self.encoding().decode_record(value)?,
            _ => value.to_vec(),
        };
        let line = [&text, b"\n".as_slice()].concat();
        let limits = CutLimits {
            bytes: MAX_RECORD_BYTES,
            records: 2,
            record_bytes: MAX_RECORD_BYTES,
            longest: MAX_RECORD_BYTES,
            ends: false,
        };
        let window = Window {
            bytes: &line,
            first: false,
            last: true,
        };
        let cut = cutter
            .cut(window, &limits)
            .ok()
            .filter(|cut| cut.count == 1)?;
        let record = match &cut.records {
            Records::Window(range) => line.get(range.clone())?,
            Records::Copied(copy) => copy,
        };
        Some(record.strip_suffix(b"\n").unwrap_or(record).to_vec())
    }

    fn open(
        &self,
        folder: &Path,
        lanes: u32,
        state: &SourceState,
    ) -> Result<Box<dyn Source>, SourceError> {
        if self.reads_objects() {
            return Ok(Box::new(ObjectSource::new(
                self.clone(),
                FolderStore::new(self, folder)?,
                state.get(),
            )));
        }
        let mut source = FileSource::new(self.clone(), folder, lanes, state.get::<FileState>())?;
        Arc::make_mut(&mut source.settings).findings = state.get();
        Ok(Box::new(source))
    }

    fn separator(&self, state: &SourceState) -> Option<char> {
        let detected = state.get::<Findings>().separator();
        let separator = detected
            .filter(|_| self.detects_separator())
            .unwrap_or(self.dialect().separator);
        self.is_csv().then_some(separator.into())
    }

    fn format(&self) -> Format {
        self.format.into()
    }

    fn has_schemas(&self) -> bool {
        self.format == FileFormat::Parquet
    }

    fn contradiction(&self, folder: &Path) -> Option<Contradiction> {
        if let Some(found) = self.wrong_key().or_else(|| self.wrong_key_for_files()) {
            return Some(found);
        }
        let no_pattern = FileSelection::new(self, folder).err()?;
        Some(Contradiction {
            key: "path",
            code: Some(no_pattern.code),
            message: "is not a valid file pattern".to_owned(),
            help: no_pattern.code.remedy.to_owned(),
            is_about_value: true,
        })
    }

    fn too_much(&self) -> Option<String> {
        let Size(bytes) = self.max_record_bytes;
        (bytes > MAX_RECORD_BYTES as u64).then(|| {
            format!(
                "`max_record_bytes` is {bytes} bytes, but a record can have at most \
                 {MAX_RECORD_BYTES}. Write at most `32MiB`"
            )
        })
    }

    fn missing_order(&self, lanes: u32) -> Option<String> {
        let cause = if lanes > 1 {
            "several lanes read files and ranges in no fixed order"
        } else {
            "with `follow`, Weir alternates between the files, so their records are mixed"
        };
        (!self.ordered && (lanes > 1 || self.follow))
            .then(|| format!("{cause}; add `ordered: true` to the file source"))
    }

    fn warnings(&self) -> Vec<String> {
        let warning = |text: &String| Some(format!("in `{text}`, {}", pattern::warning(text)?));
        self.path.0.iter().filter_map(warning).collect()
    }
}
