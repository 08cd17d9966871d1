//! The test records, batched as a host would batch them.

use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
use weir_config::verify::VerifyConfig;
use weir_formats::json;
use weir_protocol::{Positions, SplitId};
use weir_records::schema::{self, Schema};
use weir_records::source::{BatchLimits, MAX_BATCH_BYTES, MAX_BATCH_RECORDS, Read, Source as _};
use weir_records::{Batch, Column, Format, Framing, HeaderColumns, Input, Profile};
use weir_sources::generate::{GenerateFormat, GenerateSource, GenerateSourceConfig};

use crate::answer::SuiteError;
use crate::table::RowGenerator;
use crate::trial::random;

/// The number of distinct generated records. A case that needs more repeats them.
const GENERATED_RECORDS: u64 = 1_000;
/// The time of record 0, in milliseconds since 1970; each record is a second later than the one
/// before.
const FIRST_TIMESTAMP_MS: i64 = 1_700_000_000_000;

/// The test records of a run. The same split and record number always give the same record.
#[derive(Debug)]
pub(crate) struct Samples {
    pub(crate) input: Input,
    records: Vec<Bytes>,
    pub(crate) are_generated: bool,
    schema: Option<Arc<Schema>>,
    /// The generator of rows, if the records are JSON and the config has `types`.
    table: Option<Arc<RowGenerator>>,
}

/// How large a batch may be for one profile, in bytes and in records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BatchCapacity {
    pub(crate) bytes: usize,
    pub(crate) records: u32,
}

impl BatchCapacity {
    /// The batch limits for a profile: the smallest of the host's limits, the plugin's limits, and
    /// its bounds on a transaction.
    pub(crate) fn of(profile: &Profile) -> Self {
        let records = profile
            .max_batch_records
            .map_or(MAX_BATCH_RECORDS, |wish| MAX_BATCH_RECORDS.min(wish));
        let bounds = profile.bounds;
        let transaction_bytes = bounds.bytes.map_or(usize::MAX, |most| most as usize);
        let transaction_records = bounds.records.map_or(u32::MAX, |most| most as u32);
        Self {
            bytes: profile.batch_bytes().min(transaction_bytes),
            records: records.min(transaction_records),
        }
    }
}

impl Samples {
    /// Uses the config's records, or generates some.
    pub(crate) async fn new(config: &VerifyConfig) -> Result<Self, SuiteError> {
        let (input, records) = or_generated(
            Input {
                format: config.format,
                columns: config.columns.clone(),
            },
            config.samples.clone(),
        )
        .await?;
        let (schema, table) = match (config.table.clone(), input.format) {
            (None, _) => (None, None),
            (Some(typed), Format::Csv) => (
                Some(Arc::new(schema::of_header(&typed.types, &input.columns))),
                None,
            ),
            (Some(typed), _) => {
                let table =
                    RowGenerator::new(typed, &config.samples, u32::from_be_bytes(random()?));
                (Some(table.schema.clone()), Some(Arc::new(table)))
            }
        };
        Ok(Self {
            input,
            records,
            are_generated: config.samples.is_empty(),
            schema,
            table,
        })
    }

    pub(crate) fn schema(&self) -> Option<&Arc<Schema>> {
        self.schema.as_ref()
    }

    /// The generator of rows, if the table has a key. The records are then upserts and deletes for
    /// a copy of that table.
    pub(crate) fn copy(&self) -> Option<&Arc<RowGenerator>> {
        self.table().filter(|table| table.key().next().is_some())
    }

    pub(crate) fn table(&self) -> Option<&Arc<RowGenerator>> {
        self.table.as_ref()
    }

    /// The size of the largest record in bytes, including its line feed.
    pub(crate) fn largest(&self) -> usize {
        let rows = self
            .table
            .iter()
            .map(|table| table.upsert(table.new_number(), 0).bytes().len());
        self.records
            .iter()
            .map(Bytes::len)
            .chain(rows)
            .max()
            .map_or(0, |bytes| bytes + 1)
    }

    /// How a source of this format frames its records.
    pub(crate) fn framing(&self) -> Framing {
        match self.input.format {
            Format::Opaque => Framing::Bare,
            Format::Lines | Format::Json | Format::Csv => Framing::LineFeed,
        }
    }

    /// A batch of up to `wanted` records within the given limits, starting at the record number
    /// `first`.
    pub(crate) fn batch(
        &self,
        split: &SplitId,
        first: u64,
        wanted: u32,
        capacity: BatchCapacity,
        framing: Framing,
    ) -> Batch {
        let numbers = first..first.saturating_add(u64::from(wanted.min(capacity.records)));
        let mut bytes = 0_usize;
        let fitting = numbers.map_while(|number| {
            let record = self.record(split, number);
            bytes += record.len() + 1;
            (bytes <= capacity.bytes).then_some(record)
        });
        Batch {
            schema: self.schema.clone(),
            ..batch(split, first, &fitting.collect::<Vec<_>>(), framing)
        }
    }

    /// A batch of these records, without line feeds. The records at the indexes in `absent` are
    /// null.
    pub(crate) fn batch_of(
        &self,
        split: &SplitId,
        first: u64,
        records: &[Bytes],
        absent: Option<Arc<[u32]>>,
    ) -> Batch {
        Batch {
            absent,
            schema: self.schema.clone(),
            ..batch(split, first, records, Framing::Bare)
        }
    }

    pub(crate) fn record(&self, split: &SplitId, number: u64) -> Bytes {
        if let Some(table) = &self.table {
            return table.record(split, number);
        }
        self.ordinary(number)
    }

    /// The ordinary record that `choice` selects. A row of a table gets a new key.
    pub(crate) fn ordinary(&self, choice: u64) -> Bytes {
        if let Some(table) = &self.table {
            return table
                .change(table.values(choice), table.new_number(), 0, false)
                .bytes();
        }
        let index = usize::try_from(choice % self.records.len().max(1) as u64).unwrap_or_default();
        self.records.get(index).cloned().unwrap_or_default()
    }

    /// Whether each record is a JSON object.
    pub(crate) fn are_objects(&self) -> bool {
        self.records
            .iter()
            .all(|record| json::members(record).is_ok())
    }
}

/// The given records, or generated ones if there are none.
pub(super) async fn or_generated(
    input: Input,
    given: Vec<Bytes>,
) -> Result<(Input, Vec<Bytes>), SuiteError> {
    match input.format {
        _ if !given.is_empty() => Ok((input, given)),
        Format::Json => orders(GenerateFormat::Json).await,
        Format::Csv => orders(GenerateFormat::Csv).await,
        format @ (Format::Lines | Format::Opaque) => Ok((input, numbered(format))),
    }
}

/// Builds a batch with keys, timestamps and headers, so that it has everything that a profile can
/// ask for.
pub(crate) fn batch(split: &SplitId, first: u64, records: &[Bytes], framing: Framing) -> Batch {
    let feed: &[u8] = if framing == Framing::LineFeed {
        b"\n"
    } else {
        b""
    };
    let values = column(
        records
            .iter()
            .map(|record| [record.as_ref(), feed].concat()),
    );
    let numbers = || (first..).take(records.len());
    let count = u32::try_from(records.len()).unwrap_or(u32::MAX);
    let mut batch = Batch::new(
        split.clone(),
        first,
        count,
        framing,
        values.bytes,
        Some(values.ends),
    );
    batch.keys = Some(column(
        numbers().map(|number| format!("key-{number}").into_bytes()),
    ));
    batch.timestamps = Some(
        numbers()
            .map(|number| FIRST_TIMESTAMP_MS.saturating_add_unsigned(number.saturating_mul(1000)))
            .collect(),
    );
    batch.headers = Some(HeaderColumns {
        ends: (1..=count).collect(),
        names: column(numbers().map(|_| b"origin".to_vec())),
        values: column(numbers().map(|_| b"verify".to_vec())),
    });
    batch
}

fn column(values: impl Iterator<Item = Vec<u8>>) -> Column {
    let mut bytes = BytesMut::new();
    let ends = values.map(|value| {
        bytes.put_slice(&value);
        u32::try_from(bytes.len()).unwrap_or(u32::MAX)
    });
    let ends = ends.collect();
    Column {
        bytes: bytes.freeze(),
        ends,
        absent: Arc::default(),
    }
}

/// Generates orders of a shop, with the source `generate`.
async fn orders(format: GenerateFormat) -> Result<(Input, Vec<Bytes>), SuiteError> {
    let failed = SuiteError::internal;
    let mut source =
        GenerateSource::new(GenerateSourceConfig::new(Some(GENERATED_RECORDS), format));
    let input = source.prepare().await.map_err(failed)?;
    let mut records = Vec::new();
    for split in source.discover(&Positions::new()).await.map_err(failed)? {
        let mut reader = source.open(&split, None).await.map_err(failed)?;
        let limits = BatchLimits {
            bytes: MAX_BATCH_BYTES,
            record_bytes: MAX_BATCH_BYTES,
            records: MAX_BATCH_RECORDS,
            ends: true,
        };
        while let Read::Batch(batch) = reader.read(&limits).await.map_err(failed)? {
            let lines = batch
                .bytes
                .split(|byte| *byte == b'\n')
                .filter(|line| !line.is_empty());
            records.extend(lines.map(|line| batch.bytes.slice_ref(line)));
        }
    }
    Ok((input, records))
}

/// Generates numbered lines of text. Opaque records end in bytes that are invalid UTF-8.
fn numbered(format: Format) -> Vec<Bytes> {
    let tail: &[u8] = if format == Format::Opaque {
        &[0, 0xff, 0xfe]
    } else {
        b""
    };
    (0..GENERATED_RECORDS)
        .map(|number| {
            Bytes::from(
                [
                    format!("record {number} of a verification").as_bytes(),
                    tail,
                ]
                .concat(),
            )
        })
        .collect()
}
