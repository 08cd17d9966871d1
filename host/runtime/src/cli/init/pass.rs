//! Reads the records of a source once for `weir init`. This task reads and counts them, while other
//! threads look at their values.

use std::collections::VecDeque;
use std::path::Path;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use indicatif::{ProgressBar, ProgressStyle};
use tokio::task::JoinHandle;
use weir_records::schema::{Header, Schema, Wanted};
use weir_records::source::{Source, SourceError, Undecodable};
use weir_records::{Batch, Format};
use weir_service::sample::{self, Sample};
use weir_service::units::counted;
use weir_sources::layout::{self, Table};
use weir_sources::{SourceConfig, codes};
use weir_steps::csv;
use weir_steps::guess::{Conventions, Guess, Reading};

use super::inference::no_table;
use super::parquet::FileSchemas;
use super::preview::FirstRecords;
use super::summaries::Summaries;

/// A pass reads at most 1 GiB of records from files.
pub(super) const MAX_BYTES: u64 = 1 << 30;
/// After this many bytes of records from Parquet files, only the first batch of each further split
/// is read, for its schema.
const MAX_PARQUET_BYTES: u64 = 64 << 20;
/// The maximum number of fields, and so of columns in the table that Weir creates.
const MAX_FIELDS: usize = 1000;

/// The statistics of one pass over a source's records.
#[derive(Default)]
pub(super) struct InferencePass {
    pub(super) guess: Guess,
    reading: Reading,
    /// The guesses for single batches that are still being made, in the order of the batches.
    running: VecDeque<JoinHandle<Guess>>,
    /// For Parquet files, which need no guess.
    pub(super) schemas: Option<FileSchemas>,
    /// The header of the first CSV file. `None` for other formats.
    first_header: Option<Header>,
    pub(super) has_other_headers: bool,
    pub(super) first_records: FirstRecords,
    pub(super) summaries: Summaries,
    /// The names in the CSV header, as the file has them. Empty unless the file proves a header.
    names: Vec<String>,
    /// The first record that is not UTF-8. The pass ends there.
    pub(super) undecoded: Option<Vec<u8>>,
    pub(super) splits: usize,
    pub(super) records: u64,
    pub(super) bytes: u64,
    pub(super) bad_records: u64,
    pub(super) first_bad: Option<SourceError>,
    /// Whether the pass has read the source to its end.
    pub(super) is_whole: bool,
}

/// The number of cores that this process may use.
pub(super) fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

impl InferencePass {
    /// For a sample of JSON records.
    pub(super) fn of_sample(sample: &Sample, reading: Reading) -> Result<Self, SourceError> {
        let mut pass = Self {
            guess: new_guess(None, reading),
            ..Self::default()
        };
        for record in &sample.0 {
            match record {
                Ok(None) => {}
                Ok(Some(record)) => {
                    pass.count(record, None);
                    pass.guess.add(record);
                    pass.check_width()?;
                }
                Err(bad) => pass.count_bad(bad),
            }
        }
        Ok(pass)
    }

    pub(super) async fn of_files(
        config: &SourceConfig,
        folder: &Path,
        reading: Reading,
        allows_other_headers: bool,
        table: Option<&Table>,
    ) -> Result<Self, SourceError> {
        let mut source = config.kind().open(folder, 1, &Default::default())?;
        let input = source.prepare().await?;
        source.describe_records(Wanted::Columns);
        if allows_other_headers {
            source.allow_other_headers();
        }
        let first_header = (input.format == Format::Csv).then(|| Header::new(input.columns));
        let mut pass = Self {
            guess: new_guess(first_header.as_ref(), reading),
            reading,
            schemas: config.kind().has_schemas().then(FileSchemas::default),
            first_header,
            ..Self::default()
        };
        if let Some(table) = table {
            pass.summaries.separator = table.separator;
            if table.header == layout::Header::Found {
                pass.names.clone_from(&table.first_row);
            }
        }
        // The progress bar is drawn only on a terminal.
        let bar = ProgressBar::no_length();
        if let Ok(style) =
            ProgressStyle::with_template("reading {wide_bar} {bytes} of {total_bytes}")
        {
            bar.set_style(style);
        }
        let read = pass.read_all(source.as_mut(), &bar).await;
        bar.finish_and_clear();
        pass.merge_guesses(0).await?;
        read.map(|()| pass)
    }

    async fn read_all(
        &mut self,
        source: &mut dyn Source,
        bar: &ProgressBar,
    ) -> Result<(), SourceError> {
        let splits = source.discover(&Default::default()).await?;
        self.splits = splits.len();
        let total = source.unread_bytes().unwrap_or_default().min(MAX_BYTES);
        let show_progress = |bytes: u64| {
            // The records of a compressed file can exceed the file's size.
            bar.set_length(total.max(bytes));
            bar.set_position(bytes);
        };
        let source = &*source;
        let open = async |split| source.open(&split, source.beginnings().get(&split)).await;
        let most_running = cores() + 1;
        let mut has_skipped = false;
        let mut splits = splits.into_iter();
        while !self.has_enough_parquet()
            && let Some(split) = splits.next()
        {
            let mut reader = Some(open(split).await?);
            while reader.is_some() {
                if self.bytes >= MAX_BYTES || self.undecoded.is_some() {
                    self.summaries.end_file(false);
                    return Ok(());
                }
                self.add(sample::next_batch(&mut reader).await?)?;
                self.merge_guesses(most_running).await?;
                if self.has_enough_parquet() {
                    has_skipped |= reader.take().is_some();
                }
                show_progress(self.bytes);
            }
            self.summaries.end_file(true);
        }
        // Only Parquet splits can be left here. Each gives its first batch, for its schema.
        let first_batch = async |split| {
            let mut reader = Some(open(split).await?);
            sample::next_batch(&mut reader).await
        };
        let mut first_batches = stream::iter(splits).map(first_batch).buffered(cores());
        while self.bytes < MAX_BYTES {
            let Some(read) = first_batches.try_next().await? else {
                self.is_whole = !has_skipped;
                break;
            };
            has_skipped |= read.is_some();
            self.add(read)?;
            show_progress(self.bytes);
        }
        Ok(())
    }

    /// Whether the source reads Parquet, and the pass has seen [`MAX_PARQUET_BYTES`] of it.
    fn has_enough_parquet(&self) -> bool {
        self.schemas.is_some() && self.bytes >= MAX_PARQUET_BYTES
    }

    /// Adds a batch or an undecodable record to the statistics. `None` is the end of a split, and
    /// adds nothing.
    fn add(&mut self, read: Option<Result<Batch, Box<Undecodable>>>) -> Result<(), SourceError> {
        match read {
            Some(Ok(batch)) => self.add_batch(batch)?,
            Some(Err(bad)) => self.count_bad(&bad),
            None => {}
        }
        Ok(())
    }

    fn add_batch(&mut self, batch: Batch) -> Result<(), SourceError> {
        let header = batch.header.clone().or_else(|| self.first_header.clone());
        self.has_other_headers |= header != self.first_header;
        for (following, record) in (0..batch.count as usize)
            .rev()
            .zip(batch.values().flatten())
        {
            self.count(record, header.as_ref());
            if self.is_header(record) {
                self.summaries.add_header(&self.names);
            } else if header.is_some() {
                self.summaries.add(record, true, following);
            }
        }
        if let Some((schemas, schema)) = self.schemas.as_mut().zip(batch.schema.as_deref()) {
            add_with_schema(schemas, schema, &batch);
            return Ok(());
        }
        let mut guess = new_guess(header.as_ref(), self.reading);
        self.running.push_back(tokio::task::spawn_blocking(move || {
            for record in batch.values().flatten() {
                guess.add(record);
                if guess.width() > MAX_FIELDS {
                    break;
                }
            }
            guess
        }));
        Ok(())
    }

    /// Waits for the oldest guesses and merges them, until at most `most_running` are left.
    async fn merge_guesses(&mut self, most_running: usize) -> Result<(), SourceError> {
        while self.running.len() > most_running
            && let Some(oldest) = self.running.pop_front()
        {
            match oldest.await {
                Ok(guess) => self.guess.merge(&guess),
                Err(failure) => std::panic::resume_unwind(failure.into_panic()),
            }
            self.check_width()?;
        }
        Ok(())
    }

    fn check_width(&self) -> Result<(), SourceError> {
        if self.guess.width() <= MAX_FIELDS {
            return Ok(());
        }
        Err(no_table(format!(
            "the records have more than {MAX_FIELDS} fields; combine some of them into one field \
             with a `map` step"
        )))
    }

    /// Whether a CSV row repeats the header.
    fn is_header(&self, record: &[u8]) -> bool {
        let row = record.strip_prefix(b"\"").unwrap_or(record);
        let cells = || {
            csv::split(csv::without_line_end(record))
                .map_while(Result::ok)
                .filter_map(csv::decode)
        };
        self.names
            .first()
            .is_some_and(|first| row.starts_with(first.as_bytes()))
            && cells().eq(self.names.iter().map(String::as_bytes))
    }

    fn count(&mut self, record: &[u8], header: Option<&Header>) {
        self.first_records.add(record, header);
        self.records += 1;
        self.bytes += record.len() as u64 + 1;
    }

    fn count_bad(&mut self, bad: &Undecodable) {
        self.bad_records += 1;
        if self.first_header.is_some() {
            self.summaries.add(&bad.bytes, false, 0);
        }
        if bad.error.code == codes::BAD_UTF8 {
            self.undecoded
                .get_or_insert_with(|| [&bad.bytes, b"\n".as_slice()].concat());
        }
        self.first_bad
            .get_or_insert_with(|| SourceError::stop(bad.error.code, bad.error.message.clone()));
    }

    /// Describes the records that cannot be loaded, if there are some.
    pub(super) fn describe_bad_records(&self) -> Option<String> {
        let first = self.first_bad.as_ref()?.message.trim_end_matches('.');
        let records = counted(self.bad_records, "record");
        (self.bad_records > 0)
            .then(|| format!("{records} cannot be loaded; the first error is: {first}"))
    }

    /// Returns the conventions that this pass has found, such as the order of dates and the word
    /// for null, and stores those in `reading` that the user has not named. If the sink has no keys
    /// for dates and decimals, only the word for null is kept.
    pub(super) fn apply_conventions(&mut self, reading: &mut Reading) -> Conventions {
        let found = self.guess.conventions();
        let conventions = if reading.is_strict {
            Conventions {
                null: found.null,
                ..Conventions::default()
            }
        } else {
            found
        };
        reading.date_order = reading.date_order.or(conventions.date_order);
        reading.decimal_mark = reading.decimal_mark.or(conventions.decimal_mark);
        self.guess = std::mem::take(&mut self.guess).with(*reading);
        conventions
    }
}

fn new_guess(header: Option<&Header>, reading: Reading) -> Guess {
    match header {
        Some(header) => Guess::csv(header).with(reading),
        None => Guess::json().with(reading),
    }
}

fn add_with_schema(schemas: &mut FileSchemas, schema: &Schema, batch: &Batch) {
    schemas.add(schema);
    for record in batch.values().flatten() {
        schemas.add_record(schema, record);
    }
}
