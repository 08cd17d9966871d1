//! A transaction's manifest. Its snapshot id and sequence numbers are null, so every try of a commit can use it.
//! The numbers are the field ids of "Manifests" in Iceberg's specification.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use weir_sdk::files::table::{Content, Field, Statistics, Summary};
use weir_sdk::schema::{Clock, Type};
use weir_sdk::table::labels::hash;

use crate::avro::{self, Datum, field, optional, record};
use crate::handle::{Handle, Range};
use crate::marks::Birth;
use crate::partition::{self, Part, Partitioning};
use crate::schema;
use crate::table::Table;
use crate::transform::{Scalar, big_endian, fewest_bytes, least};

const BIRTH: &str = "weir.birth";
const ADDED: i64 = 1;
/// Only the first columns have statistics, as by Iceberg's own default.
const DESCRIBED_COLUMNS: usize = 100;
/// Longer partition values would fill the handle, and every later list.
const RANGE_BYTES: usize = 256;

/// Some stores take only the usual forms of names.
pub(crate) fn location(table: &Table, label: &str) -> String {
    format!("{}/{}-m0.avro", table.metadata_folder, uuid(label))
}

/// Made from a text's hash.
pub(crate) fn uuid(text: &str) -> String {
    let digits = hash(text);
    [0..8, 8..12, 12..16, 16..20, 20..32].map(|part| digits.get(part).unwrap_or_default()).join("-")
}

/// The birth, and the location of each file.
pub(crate) fn read(file: &[u8]) -> Option<(Birth, Vec<String>)> {
    let mut files = Vec::new();
    let header = avro::read(file, |entry| entry.get(2).get(100).text().map(|location| files.push(location.to_owned())))?;
    Some((serde_json::from_slice(header.get(BIRTH)?).ok()?, files))
}

/// One that grows. `None` from its methods is a bug.
pub(crate) struct Manifest {
    pub(crate) partitioning: Partitioning,
    /// Those of the open files, by their ids.
    kinds: BTreeMap<i32, Type>,
    entries: avro::Writer,
    partitions: Vec<Vec<Option<Scalar>>>,
    rows: u64,
    bytes: u64,
}

impl Manifest {
    pub(crate) fn new(partitioning: Partitioning) -> Option<Self> {
        let entries = avro::Writer::new(entry_schema(&partitioning.parts))?;
        Some(Self { partitioning, kinds: BTreeMap::new(), entries, partitions: Vec::new(), rows: 0, bytes: 0 })
    }

    /// For the files that are added next.
    pub(crate) fn set_fields(&mut self, fields: &[Field]) {
        let kind = |(_, field): (String, &Field)| {
            if let Content::Single(kind, _) = &field.content { Some((field.id?, kind.clone())) } else { None }
        };
        self.kinds = schema::paths(fields).into_iter().filter_map(kind).take(DESCRIBED_COLUMNS).collect();
    }

    pub(crate) fn add(&mut self, location: &str, stem: &str, bytes: u64, Summary { rows, columns }: &Summary) -> Option<()> {
        let by_column = |key: i32, value: &dyn Fn(&Statistics, &Type) -> Option<Datum>| {
            let pair = |column: &Statistics| {
                let (id, kind) = self.kinds.get_key_value(&column.id()?)?;
                Some(Datum::Record(vec![(key, Datum::Long((*id).into())), (key + 1, value(column, kind)?)]))
            };
            Datum::List(columns.iter().filter_map(pair).collect())
        };
        let bounds = |key, side: usize| {
            by_column(key, &|column, kind| Some(Datum::Bytes(Scalar::read(kind, column.bounds()?.get(side)?).serialized(kind))))
        };
        let values = partition::values(stem);
        let partition =
            self.partitioning.parts.iter().zip(&values).map(|(part, value)| (part.field.field_id, datum(&part.result, value.clone())));
        let file = vec![
            (134, Datum::Long(0)),
            (100, Datum::Bytes(location.into())),
            (101, Datum::Bytes("PARQUET".into())),
            (102, Datum::Record(partition.collect())),
            (103, Datum::count(*rows)),
            (104, Datum::count(bytes)),
            (109, by_column(119, &|_, _| Some(Datum::count(*rows)))),
            (110, by_column(121, &|column, _| Some(Datum::count(column.nulls)))),
            (137, by_column(138, &|column, _| column.nans.map(Datum::count))),
            (125, bounds(126, 0)),
            (128, bounds(129, 1)),
        ];
        (self.rows, self.bytes) = (self.rows + rows, self.bytes + bytes);
        self.partitions.push(values);
        self.entries.add(&Datum::Record(vec![(0, Datum::Long(ADDED)), (2, Datum::Record(file))]))
    }

    pub(crate) fn finish(self, table: &Table, label: String, birth: Birth) -> Option<(Vec<u8>, Handle)> {
        let ranges = self.partitioning.parts.iter().enumerate().map(|(index, part)| self.range(index, &part.result)).collect();
        let Self { partitioning: Partitioning { spec, .. }, entries, rows, bytes, .. } = self;
        let file = entries.finish(&[
            ("schema", table.schema.to_string()),
            ("schema-id", table.schema_id.to_string()),
            ("partition-spec", spec.fields.to_string()),
            ("partition-spec-id", spec.id.to_string()),
            ("format-version", table.version.to_string()),
            ("content", "data".into()),
            (BIRTH, json!(birth).to_string()),
        ])?;
        let (manifest, length, files) = (location(table, &label), file.len() as u64, self.partitions.len() as u64);
        Some((file, Handle { label, birth, manifest, length, spec: spec.id, files, rows, bytes, ranges }))
    }

    /// `None` if readers could disagree about it.
    fn range(&self, index: usize, kind: &Type) -> Option<Range> {
        let values = self.partitions.iter().filter_map(|all| all.get(index)?.as_ref());
        let bounds = values.clone().min().zip(values.clone().max()).map(|(least, most)| (least.serialized(kind), most.serialized(kind)));
        let is_short = bounds.iter().all(|(least, most)| least.len() + most.len() <= RANGE_BYTES);
        (is_short && !matches!(kind, Type::Float | Type::Double | Type::Uuid))
            .then(|| Range { has_null: values.count() < self.partitions.len(), bounds })
    }
}

fn datum(kind: &Type, value: Option<Scalar>) -> Datum {
    match (value, kind) {
        (None, _) => Datum::Null,
        (Some(Scalar::Number(units)), Type::Decimal(..)) => Datum::Bytes(big_endian(units, fewest_bytes(least(kind)))),
        (Some(Scalar::Number(number)), _) => Datum::Long(number as i64),
        (Some(Scalar::Bytes(bytes)), _) => Datum::Bytes(bytes),
    }
}

fn entry_schema(parts: &[Part]) -> Value {
    let by_column = |id, name, key: i32, kind: &str| {
        let pair = record(&format!("k{key}_v{}", key + 1), [field(key, "key", "int"), field(key + 1, "value", kind)]);
        optional(id, name, json!({ "type": "array", "logicalType": "map", "items": pair }))
    };
    let file = [
        field(134, "content", "int"),
        field(100, "file_path", "string"),
        field(101, "file_format", "string"),
        field(102, "partition", record("r102", parts.iter().map(partition_field))),
        field(103, "record_count", "long"),
        field(104, "file_size_in_bytes", "long"),
        by_column(109, "value_counts", 119, "long"),
        by_column(110, "null_value_counts", 121, "long"),
        by_column(137, "nan_value_counts", 138, "long"),
        by_column(125, "lower_bounds", 126, "bytes"),
        by_column(128, "upper_bounds", 129, "bytes"),
    ];
    let inherited = [(1, "snapshot_id"), (3, "sequence_number"), (4, "file_sequence_number")].map(|(id, name)| optional(id, name, "long"));
    record("manifest_entry", [field(0, "status", "int")].into_iter().chain(inherited).chain([field(2, "data_file", record("r2", file))]))
}

fn partition_field(Part { field, result, length, .. }: &Part) -> Value {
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
        Type::Time(clock, _) => json!({ "type": "long", "logicalType": "timestamp-micros", "adjust-to-utc": *clock == Clock::Utc }),
        same_name => same_name.to_string().into(),
    };
    // Avro takes only letters, digits and `_` in a name.
    let spell = |(at, letter): (usize, char)| match letter {
        '0'..='9' if at == 0 => format!("_{letter}"),
        _ if letter.is_ascii_alphanumeric() || letter == '_' => letter.to_string(),
        _ => format!("_x{:X}", u32::from(letter)),
    };
    optional(field.field_id, &field.name.char_indices().map(spell).collect::<String>(), kind)
}
