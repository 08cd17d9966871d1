//! The list of a snapshot's manifests, by "Manifest Lists" in Iceberg's specification.

use serde_json::{Value, json};

use crate::avro::{self, Datum, Problem, Reader, field, optional, record};
use crate::handle::{Handle, Range};
use crate::table::Table;

// The ids of the fields.
const PATH: i32 = 500;
const LENGTH: i32 = 501;
const SPEC: i32 = 502;
const SNAPSHOT: i32 = 503;
const ADDED_FILES: i32 = 504;
const EXISTING_FILES: i32 = 505;
const DELETED_FILES: i32 = 506;
const RANGES: i32 = 507;
const HAS_NULL: i32 = 509;
const LEAST: i32 = 510;
const MOST: i32 = 511;
const ADDED_ROWS: i32 = 512;
const EXISTING_ROWS: i32 = 513;
const DELETED_ROWS: i32 = 514;
const SEQUENCE: i32 = 515;
const LEAST_SEQUENCE: i32 = 516;
const CONTENT: i32 = 517;
const HAS_NAN: i32 = 518;
const KEY: i32 = 519;
const FIRST_ROW_ID: i32 = 520;

/// A manifest that this sink has written.
#[derive(Clone)]
pub(crate) struct New {
    pub(crate) path: String,
    pub(crate) length: u64,
    pub(crate) spec: i64,
    pub(crate) files: u64,
    pub(crate) rows: u64,
    pub(crate) ranges: Option<Vec<Range>>,
    /// The least sequence number of its files, if earlier snapshots have added them.
    pub(crate) existing_since: Option<i64>,
}

/// An unencrypted manifest of data in the current list.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Old {
    pub(crate) path: String,
    pub(crate) length: u64,
    pub(crate) spec: i64,
    pub(crate) live_files: u64,
    /// Its entries inherit these.
    pub(crate) snapshot: i64,
    pub(crate) sequence: i64,
    pub(crate) first_row_id: Option<i64>,
}

pub(crate) struct Written {
    pub(crate) file: Vec<u8>,
    pub(crate) manifests: usize,
    /// From format version 3 on: how many ids of rows it has used.
    pub(crate) row_ids: Option<i64>,
}

impl New {
    pub(crate) fn of(handle: &Handle) -> Self {
        let Handle {
            length,
            spec,
            files,
            rows,
            ..
        } = *handle;
        Self {
            path: handle.manifest.clone(),
            length,
            spec,
            files,
            rows,
            ranges: handle.ranges.clone(),
            existing_since: None,
        }
    }

    fn listed(self, snapshot: i64, sequence: i64) -> Datum {
        let (files, rows) = if self.existing_since.is_some() {
            (EXISTING_FILES, EXISTING_ROWS)
        } else {
            (ADDED_FILES, ADDED_ROWS)
        };
        let mut listed = Datum::Record(vec![
            (PATH, Datum::Bytes(self.path.into())),
            (LENGTH, Datum::count(self.length)),
            (SPEC, Datum::Long(self.spec)),
            (SNAPSHOT, Datum::Long(snapshot)),
            (SEQUENCE, Datum::Long(sequence)),
            (
                LEAST_SEQUENCE,
                Datum::Long(self.existing_since.unwrap_or(sequence)),
            ),
            (files, Datum::count(self.files)),
            (rows, Datum::count(self.rows)),
            (
                RANGES,
                self.ranges.map_or(Datum::Null, |ranges| {
                    Datum::List(ranges.into_iter().map(summary).collect())
                }),
            ),
        ]);
        for count in [
            ADDED_FILES,
            EXISTING_FILES,
            DELETED_FILES,
            ADDED_ROWS,
            EXISTING_ROWS,
            DELETED_ROWS,
        ] {
            listed.fill(count, 0);
        }
        listed
    }
}

fn summary(Range { has_null, bounds }: Range) -> Datum {
    let mut fields = vec![
        (HAS_NULL, Datum::Long(has_null.into())),
        (HAS_NAN, Datum::Long(0)),
    ];
    if let Some((least, most)) = bounds {
        fields.extend([(LEAST, Datum::Bytes(least)), (MOST, Datum::Bytes(most))]);
    }
    Datum::Record(fields)
}

impl Old {
    /// In the order of the list.
    pub(crate) fn all(list: &[u8]) -> Result<Vec<Self>, Problem> {
        let mut all = Vec::new();
        Reader::open(list)?.each(|listed| {
            all.extend(Self::of(&listed));
            Ok(())
        })?;
        Ok(all)
    }

    fn of(listed: &Datum) -> Option<Self> {
        if listed.get(CONTENT).long() != Some(0) || *listed.get(KEY) != Datum::Null {
            return None;
        }
        let count = |id| u64::try_from(listed.get(id).long()?).ok();
        Some(Self {
            path: listed.get(PATH).text()?.to_owned(),
            length: count(LENGTH)?,
            spec: listed.get(SPEC).long()?,
            live_files: count(ADDED_FILES)? + count(EXISTING_FILES)?,
            snapshot: listed.get(SNAPSHOT).long()?,
            sequence: listed.get(SEQUENCE).long()?,
            first_row_id: listed.get(FIRST_ROW_ID).long(),
        })
    }
}

/// Lists the new manifests, and then those of the old list that are not replaced.
pub(crate) fn write(
    table: &Table,
    snapshot: i64,
    sequence: i64,
    new: Vec<New>,
    old: Option<&[u8]>,
    is_replaced: impl Fn(&Old) -> bool,
) -> Result<Written, Problem> {
    let mut list = avro::Writer::new(&schema(table.version))?;
    let mut row_ids = (table.version >= 3).then_some(0);
    let mut manifests = 0;
    let mut add = |mut listed: Datum| {
        // Format version 1 has only data, and no sequence numbers.
        for id in [CONTENT, SEQUENCE, LEAST_SEQUENCE] {
            listed.fill(id, 0);
        }
        if let (Some(used), Datum::Long(0), Datum::Null) =
            (&mut row_ids, listed.get(CONTENT), listed.get(FIRST_ROW_ID))
        {
            listed.fill(FIRST_ROW_ID, table.next_row_id + *used);
            *used += listed.number(ADDED_ROWS)? + listed.number(EXISTING_ROWS)?;
        }
        manifests += 1;
        list.add(&listed)
    };
    new.into_iter()
        .try_for_each(|new| add(new.listed(snapshot, sequence)))?;
    if let Some(old) = old {
        Reader::open(old)?.each(|listed| {
            if Old::of(&listed).is_some_and(|old| is_replaced(&old)) {
                Ok(())
            } else {
                add(listed)
            }
        })?;
    }
    let header = [
        ("snapshot-id", snapshot),
        ("sequence-number", sequence),
        ("format-version", table.version.into()),
    ];
    Ok(Written {
        file: list.finish(&header.map(|(key, value)| (key, value.to_string())))?,
        manifests,
        row_ids,
    })
}

fn schema(version: u8) -> Value {
    let summary = [
        field(HAS_NULL, "contains_null", "boolean"),
        optional(HAS_NAN, "contains_nan", "boolean"),
        optional(LEAST, "lower_bound", "bytes"),
        optional(MOST, "upper_bound", "bytes"),
    ];
    let fields = [
        field(PATH, "manifest_path", "string"),
        field(LENGTH, "manifest_length", "long"),
        field(SPEC, "partition_spec_id", "int"),
        field(CONTENT, "content", "int"),
        field(SEQUENCE, "sequence_number", "long"),
        field(LEAST_SEQUENCE, "min_sequence_number", "long"),
        field(SNAPSHOT, "added_snapshot_id", "long"),
        field(ADDED_FILES, "added_files_count", "int"),
        field(EXISTING_FILES, "existing_files_count", "int"),
        field(DELETED_FILES, "deleted_files_count", "int"),
        field(ADDED_ROWS, "added_rows_count", "long"),
        field(EXISTING_ROWS, "existing_rows_count", "long"),
        field(DELETED_ROWS, "deleted_rows_count", "long"),
        optional(
            RANGES,
            "partitions",
            json!({ "type": "array", "items": record("r508", summary), "element-id": 508 }),
        ),
        optional(KEY, "key_metadata", "bytes"),
    ];
    record(
        "manifest_file",
        fields
            .into_iter()
            .chain((version >= 3).then(|| optional(FIRST_ROW_ID, "first_row_id", "long"))),
    )
}
