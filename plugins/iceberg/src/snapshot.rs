//! Adds one snapshot, and changes the marks with it. Of all requests that were built on one state, at most one wins.
//! The numbers are the field ids of "Manifest Lists" in Iceberg's specification.

use serde_json::{Value, json};
use weir_s3::{Bytes, Call};
use weir_s3_link::Platform;
use weir_sdk::error::refused;
use weir_sdk::{Error, Transaction, warn};

use crate::avro::{self, Datum, field, optional, record};
use crate::handle::{Handle, Range};
use crate::lake::Lake;
use crate::manifest::uuid;
use crate::marks::{Marks, Outcome};
use crate::table::{Properties, TOTALS, Table};

const MANY_SNAPSHOTS: usize = 5000;
const MANY_MANIFESTS: i64 = 1000;
const CONTENT: i32 = 517;
const FIRST_ROW_ID: i32 = 520;

/// A transaction that the snapshot settles.
pub(crate) struct Ending<'a> {
    pub(crate) transaction: &'a Transaction,
    pub(crate) born: i64,
    /// `None` marks it as lost.
    pub(crate) handle: Option<&'a Handle>,
}

/// Returns its sequence number, or `None` if another writer came first. It never deletes anything.
pub(crate) fn append(lake: &mut Lake<impl Platform>, table: &Table, endings: &[Ending<'_>]) -> Result<Option<i64>, Error> {
    let (id, parent) = ((lake.random()? >> 1).cast_signed(), table.head.as_ref().map(|head| head.id));
    let sequence = endings.iter().map(|ending| ending.born).fold(table.sequence, i64::max) + 1;
    let old = table.head.as_ref().map(|head| lake.get(&head.list)).transpose()?;
    // That snapshot may have expired since.
    if old == Some(None) && lake.load(&[])?.head.map(|head| head.id) != parent {
        return Ok(None);
    }
    let new =
        endings.iter().filter_map(|ending| ending.handle).filter(|handle| handle.files > 0).map(|handle| listed(handle, id, sequence));
    let (list, manifests, added_rows) = write_list(table, new, old.map(Option::unwrap_or_default), id, sequence).ok_or_else(|| {
        refused(format!(
            "the current manifest list of {} is missing or unreadable; roll the table back, or rewrite its manifests",
            lake.catalog
        ))
    })?;
    let location = format!("{}/snap-{id}-1-{}.avro", table.metadata_folder, uuid(&id.to_string()));
    lake.one(&location, |key| Call::put(key, list.clone()))?;
    warn_of_size(lake, table, manifests);

    let mut snapshot = json!({
        "snapshot-id": id, "parent-snapshot-id": parent, "sequence-number": sequence, "timestamp-ms": lake.wall_ms().max(table.updated_ms),
        "manifest-list": location, "summary": summary(table, endings), "schema-id": table.schema_id,
        "first-row-id": added_rows.and(Some(table.next_row_id)), "added-rows": added_rows,
    });
    snapshot.as_object_mut().into_iter().for_each(|fields| fields.retain(|_, value| !value.is_null()));
    // The branch keeps its rules of retention only if the update repeats them.
    let (mut branch, mut marks) = (table.main.clone(), table.marks.clone().unwrap_or_else(|| Marks::new(format!("{id:016x}"))));
    branch
        .extend([("action", "set-snapshot-ref"), ("ref-name", "main"), ("type", "branch")].map(|(key, value)| (key.into(), value.into())));
    branch.insert("snapshot-id".into(), id.into());
    for Ending { transaction, handle, .. } in endings {
        marks.add(&transaction.label, transaction.epoch, sequence, handle.map_or(Outcome::Lost, |_| Outcome::Committed));
    }
    let updates = json!([
        { "action": "add-snapshot", "snapshot": snapshot },
        branch,
        { "action": "set-properties", "updates": { &lake.marks_key: json!(marks).to_string() } },
    ]);
    Ok(lake
        .commit(table, vec![json!({ "type": "assert-ref-snapshot-id", "ref": "main", "snapshot-id": parent })], updates)?
        .then_some(sequence))
}

/// The host drops the repeats of a warning.
pub(crate) fn warn_of_size(lake: &Lake<impl Platform>, table: &Table, manifests: i64) {
    for (is_many, what, remedy) in [
        (table.sequences.len() > MANY_SNAPSHOTS, format!("{MANY_SNAPSHOTS} snapshots"), "expire old ones"),
        (manifests > MANY_MANIFESTS, format!("{MANY_MANIFESTS} manifests"), "rewrite them"),
    ] {
        if is_many {
            warn!("{} has more than {what}, which slows commits and queries; {remedy}, or lengthen `checkpoint.interval`", lake.catalog);
        }
    }
}

fn summary(table: &Table, endings: &[Ending<'_>]) -> Properties {
    let mut summary = vec![("operation".to_owned(), "append".to_owned())];
    if !endings.is_empty() {
        let (labels, outcomes): (Vec<_>, Vec<_>) =
            endings.iter().map(|one| (&*one.transaction.label, one.handle.map_or("lost", |_| "committed"))).unzip();
        summary.extend([("weir.label".into(), labels.join(",")), ("weir.outcome".into(), outcomes.join(","))]);
    }
    let sum = |count: fn(&Handle) -> u64| endings.iter().filter_map(|ending| ending.handle).map(count).sum();
    let added: [u64; 6] = [sum(|one| one.rows), sum(|one| one.files), sum(|one| one.bytes), 0, 0, 0];
    for ((name, added), before) in TOTALS.iter().zip(added).zip(table.head.as_ref().map_or([Some(0); 6], |head| head.totals)) {
        summary.extend((added > 0).then(|| (format!("added-{name}"), added.to_string())));
        summary.extend(before.map(|before| (format!("total-{name}"), (before + added).to_string())));
    }
    summary.into_iter().map(|(key, value)| (key, value.into())).collect()
}

/// Also returns the number of manifests, and from format version 3 on, how many rows have got ids.
fn write_list(
    table: &Table,
    mut new: impl Iterator<Item = Datum>,
    old: Option<Vec<u8>>,
    id: i64,
    sequence: i64,
) -> Option<(Bytes, i64, Option<i64>)> {
    let (mut list, mut added_rows) = (avro::Writer::new(list_schema(table.version))?, (table.version >= 3).then_some(0));
    let mut add = |mut manifest: Datum| {
        // Format version 1 has only data, and no sequence numbers.
        [CONTENT, 515, 516].into_iter().for_each(|id| manifest.fill(id, 0));
        if let (Some(added), Datum::Long(0), Datum::Null) = (&mut added_rows, manifest.get(CONTENT), manifest.get(FIRST_ROW_ID)) {
            manifest.fill(FIRST_ROW_ID, table.next_row_id + *added);
            *added += manifest.get(512).long()? + manifest.get(513).long()?;
        }
        list.add(&manifest)
    };
    new.try_for_each(&mut add)?;
    old.iter().try_for_each(|old| avro::read(old, &mut add).map(drop))?;
    let header = [("snapshot-id", id), ("sequence-number", sequence), ("format-version", table.version.into())];
    let count = list.count;
    Some((list.finish(&header.map(|(key, value)| (key, value.to_string())))?.into(), count, added_rows))
}

fn listed(handle: &Handle, id: i64, sequence: i64) -> Datum {
    let summary = |Range { has_null, bounds }: &Range| {
        let bounds = bounds.clone().into_iter().flat_map(|(least, most)| [(510, Datum::Bytes(least)), (511, Datum::Bytes(most))]);
        Datum::Record(bounds.chain([(509, Datum::Long((*has_null).into())), (518, Datum::Long(0))]).collect())
    };
    let mut fields = vec![(500, Datum::Bytes(handle.manifest.clone().into()))];
    fields.extend([(502, handle.spec), (503, id), (515, sequence), (516, sequence)].map(|(id, number)| (id, Datum::Long(number))));
    let counts = [(501, handle.length), (504, handle.files), (505, 0), (506, 0), (512, handle.rows), (513, 0), (514, 0)];
    fields.extend(counts.map(|(id, count)| (id, Datum::count(count))));
    fields.extend(handle.ranges.as_ref().map(|ranges| (507, Datum::List(ranges.iter().map(summary).collect()))));
    Datum::Record(fields)
}

fn list_schema(version: u8) -> Value {
    let summary = [
        field(509, "contains_null", "boolean"),
        optional(518, "contains_nan", "boolean"),
        optional(510, "lower_bound", "bytes"),
        optional(511, "upper_bound", "bytes"),
    ];
    let fields = [
        field(500, "manifest_path", "string"),
        field(501, "manifest_length", "long"),
        field(502, "partition_spec_id", "int"),
        field(CONTENT, "content", "int"),
        field(515, "sequence_number", "long"),
        field(516, "min_sequence_number", "long"),
        field(503, "added_snapshot_id", "long"),
        field(504, "added_files_count", "int"),
        field(505, "existing_files_count", "int"),
        field(506, "deleted_files_count", "int"),
        field(512, "added_rows_count", "long"),
        field(513, "existing_rows_count", "long"),
        field(514, "deleted_rows_count", "long"),
        optional(507, "partitions", json!({ "type": "array", "items": record("r508", summary), "element-id": 508 })),
        optional(519, "key_metadata", "bytes"),
    ];
    record("manifest_file", fields.into_iter().chain((version >= 3).then(|| optional(FIRST_ROW_ID, "first_row_id", "long"))))
}
