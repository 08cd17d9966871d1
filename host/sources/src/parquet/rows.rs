//! Reads the row groups of one split in order, and makes batches of JSON lines. All calls block.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use parquet::errors::ParquetError;
use parquet::file::metadata::{ParquetMetaData, RowGroupMetaData};
use weir_formats::cut::batch_buffer;
use weir_protocol::SplitId;
use weir_records::schema::Schema;
use weir_records::source::{BatchLimits, MAX_UNDECODABLE_BYTES, Read, SourceError, Undecodable};
use weir_records::{Batch, Framing};

use super::columns::{ColumnBuffer, RowWriter};
use super::errors::refusal;
use super::footer;
use super::hints::WriterHints;
use super::pages::{self, ChunkPages, FetchedBytes, ParquetFile, refused};
use super::plan::RowPlan;
use crate::codes;
use crate::common::errors::stop;
use crate::store::StoredObject;
use crate::tasks::lock;

/// The smallest request for the pages of one column.
const SMALLEST_READ_BYTES: u64 = 64 * 1024;
/// The maximum number of rows that the columns buffer at once. They buffer fewer if the rows would
/// give more than [`HELD_BYTES`] of JSON.
const HELD_ROWS: usize = 1024;
const HELD_BYTES: usize = 1024 * 1024;

pub(super) struct RowReader {
    file: Arc<ParquetFile>,
    metadata: ParquetMetaData,
    plan: RowPlan,
    pub(super) warnings: Vec<String>,
    schema: Option<Arc<Schema>>,
    split: SplitId,
    max_record: usize,
    /// The indexes of the split's row groups that are still to be read, in reverse order.
    groups: Vec<usize>,
    /// The file offset at which the split's last row group ends.
    end: u64,
    window: FetchedBytes,
    columns: Vec<ColumnBuffer>,
    /// The number of rows in the current row group that the columns have not loaded yet.
    unloaded: usize,
    /// The number of rows that the columns have loaded and not yet written.
    held: usize,
    /// The size of the last load, from which the next load's size is estimated.
    loaded: LastLoad,
    /// The number of the next record.
    next: u64,
    /// A row that did not fit the last batch.
    waiting: Option<(Vec<u8>, ValueFlaw)>,
}

/// The column of a value that does not fit its type, and why.
type ValueFlaw = Option<(usize, &'static str)>;

/// The number of rows that the columns loaded last, and the JSON that those rows have given so far.
#[derive(Clone, Copy, Default)]
struct LastLoad {
    rows: usize,
    json_bytes: usize,
}

impl RowReader {
    pub(super) fn open(
        stored: StoredObject,
        split: SplitId,
        bytes: &Range<u64>,
        first: u64,
        max_record: usize,
        has_schema: bool,
    ) -> Result<Self, SourceError> {
        let (metadata, window) = footer::read(&stored)?;
        let hints = WriterHints::of(metadata.file_metadata());
        let plan = RowPlan::of(metadata.file_metadata().schema(), &hints)
            .map_err(|why| refusal(&stored.entry.name, why))?;
        let own = metadata
            .row_groups()
            .iter()
            .enumerate()
            .filter(|(_, group)| group.num_rows() != 0 && bytes.contains(&extent(group).start));
        let end = own
            .clone()
            .map(|(_, group)| extent(group).end)
            .max()
            .unwrap_or(0);
        let groups = own.map(|(index, _)| index).rev().collect();
        let schema = has_schema.then(|| Arc::new(plan.schema.clone()));
        let file = Arc::new(ParquetFile {
            stored,
            failure: Default::default(),
        });
        let mut rows = Self {
            file,
            metadata,
            plan,
            warnings: hints.warnings,
            schema,
            split,
            max_record,
            groups,
            end,
            window,
            columns: Vec::new(),
            unloaded: 0,
            held: 0,
            loaded: LastLoad::default(),
            next: first,
            waiting: None,
        };
        rows.skip(first).map_err(|error| rows.explain(error))?;
        Ok(rows)
    }

    /// The number of the next record.
    pub(super) fn next_record(&self) -> u64 {
        self.next
    }

    fn name(&self) -> &str {
        &self.file.stored.entry.name
    }

    pub(super) fn read(&mut self, limits: &BatchLimits) -> Result<Read, SourceError> {
        let longest = limits.record_bytes.max(limits.bytes).min(self.max_record);
        let mut out = batch_buffer(&[]);
        let mut ends = Vec::new();
        while ends.len() < limits.records.max(1) as usize {
            let start = out.len();
            let Some(flaw) = self
                .write_row(&mut out)
                .map_err(|error| self.explain(error))?
            else {
                break;
            };
            let is_undecodable = flaw.is_some() || out.len() - start >= longest;
            if start > 0 && (is_undecodable || out.len() >= limits.bytes) {
                self.waiting = Some((out.split_off(start), flaw));
                break;
            }
            if is_undecodable {
                return Ok(Read::Undecodable(self.undecodable(&out, flaw, longest)));
            }
            out.push(b'\n');
            ends.push(out.len() as u32);
            if start == 0 {
                out.reserve(
                    (2 * out.len())
                        .saturating_mul(self.held + self.unloaded)
                        .min(limits.bytes + 2 * out.len()),
                );
            }
        }
        if ends.is_empty() {
            return Ok(Read::End);
        }
        let batch = Batch::new(
            self.split.clone(),
            self.next,
            ends.len() as u32,
            Framing::LineFeed,
            out.into(),
            Some(ends.into()),
        );
        self.next += u64::from(batch.count);
        Ok(Read::Batch(batch).with_schema(self.schema.as_ref()))
    }

    /// Appends the next row to `out` as JSON, and returns its flaw, if any. Returns `None` after
    /// the last row.
    #[inline]
    fn write_row(&mut self, out: &mut Vec<u8>) -> Result<Option<ValueFlaw>, ParquetError> {
        if let Some((row, flaw)) = self.waiting.take() {
            out.extend_from_slice(&row);
            return Ok(Some(flaw));
        }
        if self.held == 0 && !self.load(usize::MAX)? {
            return Ok(None);
        }
        let start = out.len();
        let disagree = || refused("its columns contradict each other");
        let mut writer = RowWriter {
            columns: &mut self.columns,
            limit: start + self.max_record,
            out,
            bad_value: None,
        };
        writer.write(&self.plan.row).ok_or_else(disagree)?;
        let flaw = writer.bad_value;
        self.loaded.json_bytes += out.len() - start;
        self.held -= 1;
        if self.held == 0 && !self.columns.iter().all(ColumnBuffer::is_used_up) {
            Err(disagree())
        } else {
            Ok(Some(flaw))
        }
    }

    /// Loads up to `most` rows. Returns false if none is left. The first loads are short, because
    /// rows can be large.
    fn load(&mut self, most: usize) -> Result<bool, ParquetError> {
        if self.unloaded == 0 && !self.begin_group()? {
            return Ok(false);
        }
        let LastLoad { rows, json_bytes } = self.loaded;
        let fitting = (HELD_BYTES * rows / json_bytes.max(1))
            .min(8 * rows)
            .clamp(1, HELD_ROWS);
        self.held = fitting.min(self.unloaded).min(most);
        for column in &mut self.columns {
            column.load(self.held)?;
        }
        self.unloaded -= self.held;
        self.loaded = LastLoad {
            rows: self.held,
            json_bytes: 0,
        };
        Ok(true)
    }

    fn begin_group(&mut self) -> Result<bool, ParquetError> {
        self.columns.clear();
        let Some(group) = self
            .groups
            .pop()
            .map(|index| self.metadata.row_group(index))
        else {
            return Ok(false);
        };
        let bytes = extent(group);
        self.unloaded = group.num_rows().try_into()?;
        // One request fetches as many row groups as fit into this budget. For a larger row group,
        // the budget is divided among the columns.
        let budget = self.file.stored.store.parquet_read_bytes();
        if self.window.get(bytes.clone()).is_none() {
            self.window = FetchedBytes::default();
            if bytes.end - bytes.start <= budget {
                let window = FetchedBytes::read(
                    &self.file.stored,
                    bytes.start..self.end.min(bytes.start + budget),
                );
                self.window = window.map_err(|error| self.file.fail(error))?;
            }
        }
        let step = (budget / group.num_columns().max(1) as u64).max(SMALLEST_READ_BYTES);
        for (column, meaning) in group.columns().iter().zip(&self.plan.meanings) {
            let pages = ChunkPages::new(&self.file, column, self.unloaded, &self.window, step)?;
            self.columns.push(ColumnBuffer::new(
                column.column_descr_ptr(),
                pages,
                *meaning,
            ));
        }
        Ok(true)
    }

    /// Skips `rows` rows. Whole row groups are skipped without being fetched.
    fn skip(&mut self, mut rows: u64) -> Result<(), ParquetError> {
        let length = |index: usize| self.metadata.row_group(index).num_rows().unsigned_abs();
        while let Some(passed) = self.groups.pop_if(|index| length(*index) <= rows) {
            rows -= length(passed);
        }
        while rows > 0 && self.load(rows as usize)? {
            rows -= std::mem::take(&mut self.held) as u64;
        }
        self.loaded = LastLoad::default();
        Ok(())
    }

    fn undecodable(&mut self, row: &[u8], flaw: ValueFlaw, longest: usize) -> Undecodable {
        let record = self.next;
        let is_cut = row.len() >= longest;
        self.next += 1;
        let location = format!("{}, record {record} of split {}", self.name(), self.split);
        let error = match flaw {
            Some((index, why)) if !is_cut => {
                let column = self.metadata.file_metadata().schema_descr().column(index);
                stop(
                    codes::PARQUET_VALUE,
                    format!(
                        "{location}, column {}: {why}. The value is shown in base64",
                        column.path()
                    ),
                )
            }
            _ => stop(
                codes::RECORD_TOO_LONG,
                format!("{location}: the row is longer than {longest} bytes of JSON"),
            ),
        };
        let kept = if is_cut {
            row.get(..MAX_UNDECODABLE_BYTES.min(longest)).unwrap_or(row)
        } else {
            row
        };
        Undecodable {
            source_record: None,
            split: self.split.clone(),
            record,
            bytes: Bytes::copy_from_slice(kept),
            is_cut,
            envelope: Default::default(),
            header: None,
            error,
        }
    }

    fn explain(&self, error: ParquetError) -> SourceError {
        lock(&self.file.failure)
            .take()
            .unwrap_or_else(|| match error {
                ParquetError::General(why) => refusal(self.name(), why),
                other => refusal(self.name(), other),
            })
    }
}

/// The range of file offsets that a row group occupies.
fn extent(group: &RowGroupMetaData) -> Range<u64> {
    let chunks = group.columns().iter().map(pages::extent);
    let start = chunks.clone().map(|chunk| chunk.start).min().unwrap_or(0);
    let end = chunks.map(|chunk| chunk.end).max().unwrap_or(0);
    start..end
}
