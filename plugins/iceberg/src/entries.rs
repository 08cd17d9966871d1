//! The entries of a manifest, by "Manifests" in Iceberg's specification.

use serde_json::{Value, json};
use weir_sdk::formats::types::WIDE_PRECISION;
use weir_sdk::schema::{Clock, Type};

use crate::avro::{self, Datum, Problem, field, optional, record};
use crate::handle::Range;
use crate::list::New;
use crate::partition::{PartitionField, Partitioning};
use crate::table::Table;
use crate::transform::{Scalar, big_endian, fewest_bytes, least};

/// The ids of the fields that the sink reads or sets.
pub(crate) mod id {
    pub(crate) const STATUS: i32 = 0;
    pub(crate) const SNAPSHOT: i32 = 1;
    pub(crate) const FILE: i32 = 2;
    pub(crate) const SEQUENCE: i32 = 3;
    pub(crate) const FILE_SEQUENCE: i32 = 4;
    pub(crate) const PATH: i32 = 100;
    pub(crate) const FORMAT: i32 = 101;
    pub(crate) const PARTITION: i32 = 102;
    pub(crate) const ROWS: i32 = 103;
    pub(crate) const BYTES: i32 = 104;
    pub(crate) const CONTENT: i32 = 134;
    pub(crate) const FIRST_ROW_ID: i32 = 142;
    /// Those of a map by column, of its key, and of its value.
    pub(crate) const VALUES: [i32; 3] = [109, 119, 120];
    pub(crate) const NULLS: [i32; 3] = [110, 121, 122];
    pub(crate) const NANS: [i32; 3] = [137, 138, 139];
    pub(crate) const LOWER: [i32; 3] = [125, 126, 127];
    pub(crate) const UPPER: [i32; 3] = [128, 129, 130];
}

// The values of the status.
pub(crate) const EXISTING: i64 = 0;
pub(crate) const ADDED: i64 = 1;
pub(crate) const DELETED: i64 = 2;

/// Half of what the sink can read back.
pub(crate) const MAX_BYTES: u64 = 16 << 20;
/// Longer partition values would fill the handle, and every later list.
const RANGE_BYTES: usize = 256;

/// Those of one new manifest, with the sums that its list needs.
#[derive(Clone)]
pub(crate) struct Entries {
    pub(crate) partitioning: Partitioning,
    pub(crate) writer: avro::Writer,
    pub(crate) files: u64,
    rows: u64,
    least_sequence: Option<i64>,
    /// One for each partition field.
    extents: Vec<Extent>,
}

#[derive(Clone, Default)]
struct Extent {
    has_null: bool,
    bounds: Option<[Scalar; 2]>,
}

impl Entries {
    pub(crate) fn new(table: &Table, partitioning: Partitioning) -> Result<Self, Problem> {
        let writer = avro::Writer::new(&schema(table.version, &partitioning.parts))?;
        let extents = vec![Extent::default(); partitioning.parts.len()];
        Ok(Self {
            partitioning,
            writer,
            files: 0,
            rows: 0,
            least_sequence: None,
            extents,
        })
    }

    pub(crate) fn add(&mut self, entry: &Datum) -> Result<(), Problem> {
        self.writer.add(entry)?;
        let file = entry.get(id::FILE);
        self.count(
            1,
            file.number(id::ROWS)?
                .try_into()
                .or(Err("has a negative number of rows"))?,
            entry.get(id::SEQUENCE).long(),
        );
        for (extent, part) in self.extents.iter_mut().zip(&self.partitioning.parts) {
            match scalar(
                &part.result,
                file.get(id::PARTITION).get(part.field.field_id),
            ) {
                Some(value) => extent.cover([value.clone(), value]),
                None => extent.has_null = true,
            }
        }
        Ok(())
    }

    /// Takes the entries of another with the same partitioning.
    pub(crate) fn absorb(&mut self, other: Self) -> Result<(), Problem> {
        self.count(other.files, other.rows, other.least_sequence);
        for (own, other) in self.extents.iter_mut().zip(other.extents) {
            own.has_null |= other.has_null;
            if let Some(bounds) = other.bounds {
                own.cover(bounds);
            }
        }
        self.writer.absorb(other.writer)
    }

    fn count(&mut self, files: u64, rows: u64, sequence: Option<i64>) {
        self.files += files;
        self.rows += rows;
        self.least_sequence = self.least_sequence.into_iter().chain(sequence).min();
    }

    /// `more` goes into the header.
    pub(crate) fn finish(
        self,
        table: &Table,
        path: String,
        more: &[(&str, String)],
    ) -> Result<(Vec<u8>, New), Problem> {
        let Partitioning { spec, parts, .. } = &self.partitioning;
        let header = [
            ("schema", table.schema.to_string()),
            ("schema-id", table.schema_id.to_string()),
            ("partition-spec", spec.fields.to_string()),
            ("partition-spec-id", spec.id.to_string()),
            ("format-version", table.version.to_string()),
            ("content", "data".into()),
        ];
        let file = self.writer.finish(&[&header, more].concat())?;
        let ranges = self
            .extents
            .iter()
            .zip(parts)
            .map(|(extent, part)| extent.range(&part.result))
            .collect();
        let length = file.len() as u64;
        Ok((
            file,
            New {
                path,
                length,
                spec: spec.id,
                files: self.files,
                rows: self.rows,
                ranges,
                existing_since: self.least_sequence,
            },
        ))
    }
}

impl Extent {
    fn cover(&mut self, [least, most]: [Scalar; 2]) {
        self.bounds = Some(match self.bounds.take() {
            Some([lower, upper]) => [lower.min(least), upper.max(most)],
            None => [least, most],
        });
    }

    /// `None` if readers could disagree about it.
    fn range(&self, kind: &Type) -> Option<Range> {
        let bounds = self
            .bounds
            .as_ref()
            .map(|[least, most]| (least.serialized(kind), most.serialized(kind)));
        let is_short = bounds
            .iter()
            .all(|(least, most)| least.len() + most.len() <= RANGE_BYTES);
        (is_short && !matches!(kind, Type::Float | Type::Double | Type::Uuid)).then_some(Range {
            has_null: self.has_null,
            bounds,
        })
    }
}

/// A partition value as Avro has it.
pub(crate) fn datum(kind: &Type, value: Option<Scalar>) -> Datum {
    match (value, kind) {
        (None, _) => Datum::Null,
        (Some(Scalar::Number(units)), Type::Decimal(..)) => {
            Datum::Bytes(big_endian(units, fewest_bytes(least(kind))))
        }
        (Some(Scalar::Number(number)), _) => Datum::Long(number as i64),
        (Some(Scalar::Bytes(bytes)), _) => Datum::Bytes(bytes),
    }
}

/// The reverse. Avro stores every decimal as Parquet stores a wide one.
fn scalar(kind: &Type, datum: &Datum) -> Option<Scalar> {
    let Datum::Bytes(bytes) = datum else {
        return datum.long().map(|long| Scalar::Number(long.into()));
    };
    let stored_as = if matches!(kind, Type::Decimal(..)) {
        Type::Decimal(WIDE_PRECISION, 0)
    } else {
        Type::Bytes
    };
    Some(match Scalar::read(&stored_as, bytes) {
        Scalar::Number(units) => Scalar::Number(units),
        Scalar::Bytes(bytes) => Scalar::Bytes(bytes.to_vec()),
    })
}

/// It also has the fields that only other writers fill, so that a merge can keep them.
fn schema(version: u8, parts: &[PartitionField]) -> Value {
    let by_column = |[id, key, value]: [i32; 3], name, kind: &str| {
        let pair = record(
            &format!("k{key}_v{value}"),
            [field(key, "key", "int"), field(value, "value", kind)],
        );
        optional(
            id,
            name,
            json!({ "type": "array", "logicalType": "map", "items": pair }),
        )
    };
    let list = |id, name, kind: &str| {
        optional(
            id,
            name,
            json!({ "type": "array", "items": kind, "element-id": id + 1 }),
        )
    };
    let mut file = vec![
        field(id::CONTENT, "content", "int"),
        field(id::PATH, "file_path", "string"),
        field(id::FORMAT, "file_format", "string"),
        field(
            id::PARTITION,
            "partition",
            record("r102", parts.iter().map(partition_field)),
        ),
        field(id::ROWS, "record_count", "long"),
        field(id::BYTES, "file_size_in_bytes", "long"),
        by_column([108, 117, 118], "column_sizes", "long"),
        by_column(id::VALUES, "value_counts", "long"),
        by_column(id::NULLS, "null_value_counts", "long"),
        by_column(id::NANS, "nan_value_counts", "long"),
        by_column(id::LOWER, "lower_bounds", "bytes"),
        by_column(id::UPPER, "upper_bounds", "bytes"),
        optional(131, "key_metadata", "bytes"),
        list(132, "split_offsets", "long"),
        list(135, "equality_ids", "int"),
        optional(140, "sort_order_id", "int"),
        optional(143, "referenced_data_file", "string"),
    ];
    if version >= 3 {
        file.push(optional(id::FIRST_ROW_ID, "first_row_id", "long"));
        file.push(optional(144, "content_offset", "long"));
        file.push(optional(145, "content_size_in_bytes", "long"));
    }
    let entry = [
        field(id::STATUS, "status", "int"),
        optional(id::SNAPSHOT, "snapshot_id", "long"),
        optional(id::SEQUENCE, "sequence_number", "long"),
        optional(id::FILE_SEQUENCE, "file_sequence_number", "long"),
        field(id::FILE, "data_file", record("r2", file)),
    ];
    record("manifest_entry", entry)
}

fn partition_field(
    PartitionField {
        field,
        result,
        length,
        ..
    }: &PartitionField,
) -> Value {
    let name = format!("fixed_{}", field.field_id);
    let kind = match result {
        Type::Decimal(precision, scale) => {
            let size = fewest_bytes(least(result));
            json!({ "type": "fixed", "name": name, "size": size, "logicalType": "decimal", "precision": precision, "scale": scale })
        }
        Type::Uuid => json!({ "type": "fixed", "name": name, "size": 16, "logicalType": "uuid" }),
        Type::Bytes if length.is_some() => json!({ "type": "fixed", "name": name, "size": length }),
        Type::Time(Clock::Date, _) => json!({ "type": "int", "logicalType": "date" }),
        Type::Time(Clock::TimeOfDay, _) => json!({ "type": "long", "logicalType": "time-micros" }),
        Type::Time(clock, _) => {
            json!({ "type": "long", "logicalType": "timestamp-micros", "adjust-to-utc": *clock == Clock::Utc })
        }
        same_name => same_name.to_string().into(),
    };
    // Avro takes only letters, digits and `_` in a name.
    let spell = |(at, letter): (usize, char)| match letter {
        '0'..='9' if at == 0 => format!("_{letter}"),
        _ if letter.is_ascii_alphanumeric() || letter == '_' => letter.to_string(),
        _ => format!("_x{:X}", u32::from(letter)),
    };
    optional(
        field.field_id,
        &field.name.char_indices().map(spell).collect::<String>(),
        kind,
    )
}
