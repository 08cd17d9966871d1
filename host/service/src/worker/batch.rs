//! Reads and checks the columns of a `BATCH` frame. Plugins rely on them being consistent.

use weir_protocol::SplitId;
use weir_records::source::MAX_BATCH_RECORDS;
use weir_records::{Batch, Column, Framing, HeaderColumns};

use super::WorkerError;
use super::fields::FieldReader;

// The flag bits of a `BATCH` frame, which say what the frame contains.
pub(super) const KEYS: u8 = 1;
pub(super) const TIMESTAMPS: u8 = 2;
pub(super) const HEADERS: u8 = 4;
const LINE_FEEDS: u8 = 8;
const VERSION: u8 = 16;

/// The contents of a `BATCH` frame.
#[derive(Debug)]
pub struct BatchFrame {
    pub(super) batch: Batch,
    /// Whether the caller named the split and numbered the records. Otherwise the worker does so.
    pub(super) has_ids: bool,
    /// The split's name for messages. If it is empty, messages use the split's id.
    pub(super) split_name: String,
    /// For a change stream, the last version in the batch's partition before this batch.
    pub(super) version: Option<i64>,
}

/// Reads the fields of a `BATCH` frame, and fails unless its columns fit together.
pub(super) fn read(fields: &mut FieldReader) -> Result<BatchFrame, WorkerError> {
    let split = fields.text()?;
    let split_name = fields.text()?;
    let first = fields.u64()?;
    let flags = fields.u8()?;
    let has_ids = !split.is_empty();
    let split = SplitId::try_from(if has_ids { split } else { "unnamed".to_owned() })
        .map_err(WorkerError::protocol)?;
    require(
        flags <= KEYS | TIMESTAMPS | HEADERS | LINE_FEEDS | VERSION,
        "has unknown flags",
    )?;
    let values = column(fields)?;
    let count = values.count();
    require(
        (1..=MAX_BATCH_RECORDS).contains(&count),
        "must have from 1 to 65,536 records",
    )?;
    require(
        first <= i64::MAX.unsigned_abs(),
        "has a negative record number",
    )?;
    let (framing, values) = if flags & LINE_FEEDS == 0 {
        (Framing::Bare, values)
    } else {
        lines(values)?
    };
    let mut batch = Batch::new(
        split,
        first,
        count,
        framing,
        values.bytes,
        Some(values.ends),
    );
    batch.absent = Some(values.absent).filter(|absent| !absent.is_empty());
    batch.keys = (flags & KEYS != 0).then(|| column(fields)).transpose()?;
    batch.timestamps = (flags & TIMESTAMPS != 0)
        .then(|| fields.numbers(i64::from_le_bytes))
        .transpose()?;
    batch.headers = (flags & HEADERS != 0)
        .then(|| headers(fields))
        .transpose()?;
    let lengths = [
        batch.keys.as_ref().map(|keys| keys.ends.len()),
        batch.timestamps.as_ref().map(|timestamps| timestamps.len()),
        batch.headers.as_ref().map(|headers| headers.ends.len()),
    ];
    require(
        lengths
            .into_iter()
            .flatten()
            .all(|length| length == count as usize),
        "has columns of different lengths",
    )?;
    Ok(BatchFrame {
        batch,
        has_ids,
        split_name,
        version: (flags & VERSION != 0)
            .then(|| fields.u64())
            .transpose()?
            .map(u64::cast_signed),
    })
}

fn column(fields: &mut FieldReader) -> Result<Column, WorkerError> {
    let column = Column {
        bytes: fields.bytes()?,
        ends: fields.numbers(u32::from_le_bytes)?,
        absent: fields.numbers(u32::from_le_bytes)?,
    };
    require(
        divides(&column.ends, column.bytes.len()),
        "has ends that do not fit its bytes",
    )?;
    let are_indexes = column.absent.is_sorted_by(|a, b| a < b)
        && column
            .absent
            .last()
            .is_none_or(|last| *last < column.count());
    require(are_indexes, "lists null values that it does not have")?;
    Ok(column)
}

fn headers(fields: &mut FieldReader) -> Result<HeaderColumns, WorkerError> {
    let headers = HeaderColumns {
        ends: fields.numbers(u32::from_le_bytes)?,
        names: column(fields)?,
        values: column(fields)?,
    };
    let entries = headers.names.ends.len();
    require(
        divides(&headers.ends, entries) && headers.values.ends.len() == entries,
        "has headers that do not fit its records",
    )?;
    Ok(headers)
}

/// Checks values that the caller has ended with line feeds, and chooses their framing.
/// `Framing::LineFeed` allows neither null values nor line feeds within a value. If the batch has
/// either, the appended line feeds are removed.
fn lines(values: Column) -> Result<(Framing, Column), WorkerError> {
    let follows_line_feed =
        |end: &u32| values.bytes.get((*end as usize).wrapping_sub(1)) == Some(&b'\n');
    require(
        values.ends.is_sorted_by(|a, b| a < b) && values.ends.iter().all(follows_line_feed),
        "has a value without its line feed",
    )?;
    if values.absent.is_empty()
        && memchr::memchr_iter(b'\n', &values.bytes).count() == values.ends.len()
    {
        return Ok((Framing::LineFeed, values));
    }
    Ok((
        Framing::Bare,
        values
            .values()
            .map(|value| value?.strip_suffix(b"\n"))
            .collect(),
    ))
}

/// Whether `ends` ascends and stops exactly at `length`.
fn divides(ends: &[u32], length: usize) -> bool {
    ends.is_sorted() && ends.last().copied().unwrap_or(0) as usize == length
}

/// Fails with a protocol error unless `holds`. `otherwise` completes the sentence "a batch …".
fn require(holds: bool, otherwise: &str) -> Result<(), WorkerError> {
    if holds {
        Ok(())
    } else {
        Err(WorkerError::protocol(format_args!("a batch {otherwise}")))
    }
}
