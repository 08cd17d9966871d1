//! Adds one snapshot, and changes the marks with it. Of all requests that were built on one state,
//! at most one wins.

use serde_json::json;
use weir_s3_link::Platform;
use weir_sdk::error::refused;
use weir_sdk::{Error, Transaction};

use crate::avro::{MISSING, Problem};
use crate::handle::Handle;
use crate::lake::Lake;
use crate::list::{self, New, Old};
use crate::manifest::uuid;
use crate::marks::{Marks, Outcome};
use crate::merge::Merger;
use crate::table::{Properties, TOTALS, Table};
use crate::warnings;

/// A transaction that the snapshot settles.
pub(crate) struct Ending<'a> {
    pub(crate) transaction: &'a Transaction,
    pub(crate) born: i64,
    /// `None` marks it as lost.
    pub(crate) handle: Option<&'a Handle>,
}

/// Returns its sequence number, or `None` if another writer came first. It never deletes anything.
pub(crate) fn append(
    lake: &mut Lake<impl Platform>,
    table: &Table,
    endings: &[Ending<'_>],
    merger: Option<&mut Merger>,
) -> Result<Option<i64>, Error> {
    let id = (lake.random()? >> 1).cast_signed();
    let parent = table.head.as_ref().map(|head| head.id);
    let sequence = endings
        .iter()
        .map(|ending| ending.born)
        .fold(table.sequence, i64::max)
        + 1;
    let old = table
        .head
        .as_ref()
        .map(|head| lake.get(&head.list))
        .transpose()?
        .flatten();
    if parent.is_some() && old.is_none() {
        // That snapshot may have expired since.
        return if lake.load(&[])?.head.map(|head| head.id) == parent {
            Err(unreadable(table, MISSING))
        } else {
            Ok(None)
        };
    }
    let mut new: Vec<_> = endings
        .iter()
        .filter_map(|ending| ending.handle)
        .filter(|handle| handle.files > 0)
        .map(New::of)
        .collect();
    let merges = match merger.zip(old.as_ref()) {
        Some((merger, old)) => merger.run(
            lake,
            table,
            Old::all(old).map_err(|problem| unreadable(table, problem))?,
            new.len(),
        ),
        None => &[],
    };
    new.extend(merges.iter().filter_map(|merge| merge.result.clone()));
    let is_replaced = |old: &Old| merges.iter().any(|merge| merge.sources.contains(old));
    let list = list::write(table, id, sequence, new, old.as_deref(), is_replaced)
        .map_err(|problem| unreadable(table, problem))?;
    let location = format!(
        "{}/snap-{id}-1-{}.avro",
        table.metadata_folder,
        uuid(&id.to_string())
    );
    lake.put(&location, list.file)?;
    warnings::of_size(lake, table, list.manifests);

    let mut snapshot = json!({
        "snapshot-id": id, "parent-snapshot-id": parent, "sequence-number": sequence, "timestamp-ms": lake.link.wall_ms().max(table.updated_ms),
        "manifest-list": location, "summary": summary(table, endings), "schema-id": table.schema_id,
        "first-row-id": list.row_ids.and(Some(table.next_row_id)), "added-rows": list.row_ids,
    });
    if let Some(fields) = snapshot.as_object_mut() {
        fields.retain(|_, value| !value.is_null());
    }
    // The branch keeps its rules of retention only if the update repeats them.
    let mut branch = table.main.clone();
    branch.extend(
        [
            ("action", "set-snapshot-ref"),
            ("ref-name", "main"),
            ("type", "branch"),
        ]
        .map(|(key, value)| (key.into(), value.into())),
    );
    branch.insert("snapshot-id".into(), id.into());
    let mut marks = table
        .marks
        .clone()
        .unwrap_or_else(|| Marks::new(format!("{id:016x}")));
    for Ending {
        transaction,
        handle,
        ..
    } in endings
    {
        marks.add(
            &transaction.label,
            transaction.epoch,
            sequence,
            handle.map_or(Outcome::Lost, |_| Outcome::Committed),
        );
    }
    let updates = json!([
        { "action": "add-snapshot", "snapshot": snapshot },
        branch,
        { "action": "set-properties", "updates": { &lake.marks_key: json!(marks).to_string() } },
    ]);
    Ok(lake
        .commit(
            table,
            vec![json!({ "type": "assert-ref-snapshot-id", "ref": "main", "snapshot-id": parent })],
            updates,
        )?
        .then_some(sequence))
}

fn unreadable(table: &Table, problem: Problem) -> Error {
    let list = table.head.as_ref().map_or("", |head| &head.list);
    refused(format!(
        "the manifest list {list} {problem}; roll the table back, or rewrite its manifests"
    ))
}

fn summary(table: &Table, endings: &[Ending<'_>]) -> Properties {
    let mut summary = Properties::new();
    let mut set = |key: &str, value: String| summary.insert(key.into(), value.into());
    set("operation", "append".into());
    if !endings.is_empty() {
        let (labels, outcomes): (Vec<_>, Vec<_>) = endings
            .iter()
            .map(|one| {
                (
                    &*one.transaction.label,
                    one.handle.map_or("lost", |_| "committed"),
                )
            })
            .unzip();
        set("weir.label", labels.join(","));
        set("weir.outcome", outcomes.join(","));
    }
    let sum = |count: fn(&Handle) -> u64| {
        endings
            .iter()
            .filter_map(|ending| ending.handle)
            .map(count)
            .sum()
    };
    let added: [u64; 6] = [
        sum(|one| one.rows),
        sum(|one| one.files),
        sum(|one| one.bytes),
        0,
        0,
        0,
    ];
    for ((name, added), before) in TOTALS
        .iter()
        .zip(added)
        .zip(table.head.as_ref().map_or([Some(0); 6], |head| head.totals))
    {
        if added > 0 {
            set(&format!("added-{name}"), added.to_string());
        }
        if let Some(before) = before {
            set(&format!("total-{name}"), (before + added).to_string());
        }
    }
    summary
}
