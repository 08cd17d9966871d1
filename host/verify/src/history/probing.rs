//! Finds out which unusual records a sink accepts, before a history uses them.
//!
//! A sink may reject a null or an unusual key that its target cannot store. Such a record is left
//! out of the histories, and the report lists it as not checked. So within a history, a sink must
//! accept every record except those that the config describes under `refused`.

use std::collections::BTreeSet;

use bytes::Bytes;
use weir_records::Guarantee;

use super::records::refused_record;
use super::similar_keys::{is_integer, is_text, similar_keys};
use super::themes::Dimension;
use super::variations::{self, Edit, Variations};
use crate::answer::{CaseExit, Checked};
use crate::table::{RowGenerator, TestRow, values};
use crate::trial::{OfferOutcome, Trial};

/// The report's words for what stays unchecked without a record that the target refuses.
pub(crate) const UNCHECKED_REFUSALS: &str =
    "records that the target rejects one by one, as in the items of a bulk request";

/// The most records in a batch of a history. It exceeds the usual limit of 1,000 for a request.
const LARGEST_BATCH: u32 = 1_100;
/// Roughly how many batches of the largest size all histories add up to.
const LARGE_BATCHES: u32 = 24;

/// Finds out how far the `wanted` dimensions can be varied.
pub(super) async fn probe(trial: &mut Trial, wanted: &BTreeSet<Dimension>) -> Checked<Variations> {
    let bench = trial.bench.clone();
    let copy = bench.samples.copy();
    let mut found = Variations {
        largest_batch: largest_batch(trial).await?,
        failures: bench.failures.clone(),
        may_repeat: trial.guarantee() != Guarantee::ExactlyOnce,
        ..Variations::default()
    };
    trial.restart_after_check("after ordinary records").await?;
    for dimension in wanted {
        let can_vary = match dimension {
            Dimension::Updates | Dimension::Writers | Dimension::Splits | Dimension::Replays => {
                true
            }
            Dimension::Deletes => copy.is_some_and(|table| table.has_deletes()),
            Dimension::Versions => copy.is_some_and(|table| table.has_versions()),
            // A host commits each epoch of a keyed table sink before it begins the next.
            Dimension::Overlap => {
                !bench.plugin.is_deferred() && !bench.profile.table.reads_committed_rows
            }
            Dimension::Faults => trial.counts(),
            Dimension::Failures => trial.counts() && !bench.failures.is_empty(),
            Dimension::Fields => fields(trial, &mut found).await?,
            Dimension::Keys => keys(trial, &mut found).await?,
            Dimension::Refusals => refusals(trial).await?,
            Dimension::NullRecords => null_record(trial).await?,
            Dimension::NewColumn => new_column(trial).await?,
        };
        if can_vary {
            found.dimensions.insert(*dimension);
        }
    }
    Ok(found)
}

async fn largest_batch(trial: &mut Trial) -> Checked<usize> {
    let affordable = trial.affordable_records(LARGE_BATCHES).await?;
    let largest = affordable.min(LARGEST_BATCH);
    if largest < trial.bench.capacity.records {
        trial.bench.skip(
            format!("random histories with more than {largest} records in a batch"),
            "they would take too long",
        );
    }
    Ok(largest as usize)
}

async fn fields(trial: &mut Trial, found: &mut Variations) -> Checked<bool> {
    let bench = trial.bench.clone();
    let samples = &bench.samples;
    if !variations::has_fields(samples) {
        let why = "the records are not JSON objects";
        bench.skip("missing and null fields", why);
        return Ok(false);
    }
    let nulls = variations::optional_fields(samples, Some("null"));
    found.nulls = if samples.table().is_some() {
        accepted_edits(trial, nulls, "null fields").await?
    } else {
        stored_edits(trial, nulls, "null fields").await?
    };
    if bench.keeps_missing_fields && samples.copy().is_some() {
        let why = "the config has `missing_fields: default`, so they keep their stored values";
        bench.skip("missing fields", why);
    } else {
        let missing = variations::optional_fields(samples, None);
        found.missing_fields = stored_edits(trial, missing, "missing fields").await?;
    }
    let unusual = variations::unusual_values(samples);
    found.values = accepted_edits(trial, unusual, "some unusual values").await?;
    let long = variations::LONG_TEXTS.map(|bytes| variations::long_text(samples, bytes));
    let long = long.into_iter().flatten().collect();
    let mut long = accepted_edits(trial, long, "some long texts").await?;
    found.long_text = (!long.is_empty()).then(|| long.remove(0));
    found.values.extend(long);
    found.oversized_text = oversized_text(trial).await?;
    Ok(true)
}

/// A text that nearly fills a batch, if the sink reports its record as bad.
async fn oversized_text(trial: &mut Trial) -> Checked<Option<Edit>> {
    let bytes = trial.bench.capacity.bytes.min(1 << 20) / 10 * 9;
    let Some(edit) = variations::long_text(&trial.bench.samples, bytes) else {
        return Ok(None);
    };
    let record = edited(trial, std::slice::from_ref(&edit));
    if record.len() >= trial.bench.capacity.bytes {
        return Ok(None);
    }
    // A server may close the connection of a request that is too large, which a sink cannot tell
    // from an outage.
    let outcome = match trial.offer_record(record).await {
        Ok(offered) => offered.outcome,
        Err(CaseExit::Breach(breach)) => OfferOutcome::Stopped(breach.answered),
        Err(other) => return Err(other),
    };
    let what = format!("a text of {bytes} bytes");
    settle(trial, &format!("after a record with {what}")).await?;
    if let OfferOutcome::Stopped(reason) = outcome {
        trial.bench.skip(what, not_accepted(&reason));
        return Ok(None);
    }
    Ok(outcome.objection().is_some().then_some(edit))
}

/// The edits that the sink accepts. The target must show their values unchanged.
async fn accepted_edits(trial: &mut Trial, edits: Vec<Edit>, what: &str) -> Checked<Vec<Edit>> {
    let records = |trial: &Trial, edit: &Edit| vec![edited(trial, std::slice::from_ref(edit))];
    let name = |edit: &Edit| format!("{what} in `{}`", edit.field);
    let kept = accepted(trial, edits, records, name).await?;
    settle(trial, &format!("after records with {what}")).await?;
    Ok(kept)
}

/// The edits that the target stores as they are written. A table may fill a field with its
/// default, and a sink without `types` may depend on a field, so neither fails the case.
async fn stored_edits(trial: &mut Trial, edits: Vec<Edit>, what: &str) -> Checked<Vec<Edit>> {
    if edits.is_empty() || obstacle(trial, &edits, what).await?.is_none() {
        return Ok(edits);
    }
    let mut kept = Vec::new();
    let mut left_out = Vec::new();
    let mut first_reason = None;
    for edit in edits {
        match obstacle(trial, std::slice::from_ref(&edit), what).await? {
            None => kept.push(edit),
            Some(reason) => {
                left_out.push(format!("`{}`", edit.field));
                first_reason.get_or_insert(reason);
            }
        }
    }
    if let Some(reason) = first_reason {
        let names = left_out.join(", ");
        trial.bench.skip(format!("{what}: {names}"), reason);
    }
    Ok(kept)
}

/// Inserts one record with these edits, and says why it has not arrived as it was written.
async fn obstacle(trial: &mut Trial, edits: &[Edit], what: &str) -> Checked<Option<String>> {
    let objection = match trial.offer_record(edited(trial, edits)).await {
        Ok(offered) => offered.outcome.objection().map(str::to_owned),
        Err(CaseExit::Breach(breach)) => Some(breach.answered),
        Err(other) => return Err(other),
    };
    let when = format!("after a record with {what}");
    let difference = trial.restart_after_inserts(&when).await?;
    let difference = difference.map(|found| format!("the target shows other values: {found}"));
    Ok(objection.as_deref().map(not_accepted).or(difference))
}

async fn keys(trial: &mut Trial, found: &mut Variations) -> Checked<bool> {
    let Some(table) = trial.bench.samples.copy().cloned() else {
        return Ok(false);
    };
    let names = Vec::from_iter(similar_keys(&table, 1).iter().map(|pair| pair.what));
    let records = |_: &Trial, (index, _): &(usize, &str)| {
        let number = table.new_numbers(2);
        let pair = similar_keys(&table, number).swap_remove(*index);
        let row = |(revision, key)| table.upsert(number, revision).with_all(key).bytes();
        (0..).zip(&pair.keys).map(row).collect()
    };
    let name = |(_, what): &(usize, &str)| format!("keys {what}");
    let pairs = names.into_iter().enumerate().collect();
    let kept = accepted(trial, pairs, records, name).await?;
    found.key_pairs = kept.into_iter().map(|(index, _)| index).collect();
    settle(trial, "after inserts with pairs of similar keys").await?;
    zero_key(trial, &table).await?;
    Ok(!found.key_pairs.is_empty())
}

/// Inserts, updates and deletes a row whose key is 0 or empty, which many languages take for a
/// missing key. A history cannot use this key, because each history needs keys of its own.
async fn zero_key(trial: &mut Trial, table: &RowGenerator) -> Checked {
    const WHAT: &str = "a primary key of 0 or of empty text";
    let mut key = TestRow::default();
    for column in table.key() {
        if is_text(column) {
            key = key.with(&column.name, r#""""#);
        } else if is_integer(column) {
            key = key.with(&column.name, "0");
        }
    }
    let number = table.new_number();
    let row = |revision| table.upsert(number, revision).with_all(&key).bytes();
    let wanted = table.key_of(&row(0));
    let is_free = trial.lacked_line(|line| table.key_of(line) == wanted);
    if !is_free || !table.has_deletes() || table.has_versions() {
        let why = "an earlier run may have left that row or its version in the target";
        trial.bench.skip(WHAT, why);
        return Ok(());
    }
    if let Some(reason) = trial.offer_record(row(0)).await?.outcome.objection() {
        trial.bench.skip(WHAT, not_accepted(reason));
        return settle(trial, &format!("after an insert with {WHAT}")).await;
    }
    trial.apply(&[row(1)]).await?;
    let when = format!("after an insert and an update with {WHAT}");
    trial.shows_exactly(&when).await?;
    let delete = table.change(TestRow::default(), number, 2, true);
    trial.apply(&[delete.with_all(&key).bytes()]).await?;
    let when = format!("after a delete with {WHAT}");
    trial.restart_after_check(&when).await
}

/// Whether the record under `refused` is rejected.
async fn refusals(trial: &mut Trial) -> Checked<bool> {
    let bench = trial.bench.clone();
    let Some(refused) = &bench.refused else {
        return Ok(false);
    };
    let record = refused_record(refused, &bench.samples.ordinary(0));
    let offered = trial.offer_record(record).await?;
    if let OfferOutcome::Stopped(message) = offered.outcome {
        return Err(CaseExit::found(
            "the result for the record under `refused`",
            "its rejection, or the error bad-data",
            format!("the error refused, which stops a pipeline: {message}"),
        ));
    }
    let Some(reason) = offered.outcome.objection() else {
        let when = "after the plugin had reported no error for the record under `refused`";
        trial.restart_after_check(when).await?;
        let why = "the target accepted the record under `refused`; write one that it rejects";
        bench.skip(UNCHECKED_REFUSALS, why);
        return Ok(false);
    };
    if !offered.reached_target {
        let why = format!(
            "the plugin itself rejects the record under `refused`: {reason}; write one that \
             passes its checks"
        );
        bench.skip(UNCHECKED_REFUSALS, why);
    }
    settle(trial, "after the record under `refused`").await?;
    Ok(true)
}

/// Whether the sink stores or rejects a null record without failing its whole batch.
async fn null_record(trial: &mut Trial) -> Checked<bool> {
    let mut batches = trial.batches_of(&[Bytes::new()]);
    for batch in &mut batches {
        batch.absent = Some([0].into());
    }
    let outcome = trial.offer(&batches).await?.outcome;
    settle(trial, "after a null record").await?;
    if let OfferOutcome::BadData(reason) | OfferOutcome::Stopped(reason) = outcome {
        let what = "records without a value among others";
        trial.bench.skip(what, not_accepted(&reason));
        return Ok(false);
    }
    Ok(true)
}

async fn new_column(trial: &mut Trial) -> Checked<bool> {
    let Some(table) = trial.bench.samples.table().cloned() else {
        return Ok(false);
    };
    let column = values::new_column();
    let row = table.upsert(table.new_number(), 0);
    let row = row.with(&column.name, values::ordinary(&column, 0));
    let outcome = trial
        .offer_with_column(&table, &column, &[row.bytes()])
        .await?;
    if let Some(reason) = outcome.objection() {
        let what = "rows with a new column";
        trial.bench.skip(what, not_accepted(reason));
    }
    settle(trial, "after a row with a new column").await?;
    Ok(outcome.objection().is_none())
}

/// The candidates whose records the sink accepts. All are offered together first, and those with
/// an objection once more alone. `name` describes a candidate for the report.
async fn accepted<T>(
    trial: &mut Trial,
    candidates: Vec<T>,
    records_of: impl Fn(&Trial, &T) -> Vec<Bytes>,
    name: impl Fn(&T) -> String,
) -> Checked<Vec<T>> {
    let capacity = trial.bench.capacity.bytes;
    let mut records = Vec::new();
    let mut owners = Vec::new();
    let mut too_long = BTreeSet::new();
    for (index, candidate) in candidates.iter().enumerate() {
        for record in records_of(trial, candidate) {
            if record.len() < capacity {
                records.push(record);
                owners.push(index);
            } else {
                too_long.insert(index);
            }
        }
    }
    let objections = objections(trial, &records).await?;
    let doubtful: BTreeSet<usize> = objections
        .iter()
        .filter_map(|(position, _)| owners.get(*position).copied())
        .collect();
    let mut kept = Vec::new();
    for (index, candidate) in candidates.into_iter().enumerate() {
        let mut reason = None;
        if too_long.contains(&index) {
            reason = Some("they exceed the plugin's largest batch".to_owned());
        } else if doubtful.contains(&index) {
            let alone = records_of(trial, &candidate);
            let first = self::objections(trial, &alone).await?.into_iter().next();
            reason = first.map(|(_, reason)| not_accepted(&reason));
        }
        match reason {
            Some(reason) => trial.bench.skip(name(&candidate), reason),
            None => kept.push(candidate),
        }
    }
    Ok(kept)
}

/// Offers each batch of these records in an epoch of its own. Returns the position and the reason
/// of each record that was rejected, or whose batch has failed.
async fn objections(trial: &mut Trial, records: &[Bytes]) -> Checked<Vec<(usize, String)>> {
    let mut objections = Vec::new();
    let mut start = 0;
    for batch in trial.batches_of(records) {
        let end = start + batch.count as usize;
        match trial.offer(&[batch]).await?.outcome {
            OfferOutcome::Committed(rejected) => {
                objections.extend(
                    rejected
                        .into_iter()
                        .map(|(at, reason)| (start + at, reason)),
                );
            }
            OfferOutcome::BadData(reason) | OfferOutcome::Stopped(reason) => {
                objections.extend((start..end).map(|position| (position, reason.clone())));
            }
        }
        start = end;
    }
    Ok(objections)
}

/// Checks the target after one more ordinary record. Once a slow target shows that record, it will
/// not show a record of a failed offer in the middle of a history.
async fn settle(trial: &mut Trial, when: &str) -> Checked {
    trial.offer_record(trial.bench.samples.ordinary(0)).await?;
    trial.restart_after_check(when).await
}

/// A new ordinary record with these edits.
fn edited(trial: &Trial, edits: &[Edit]) -> Bytes {
    let row = TestRow::read(&trial.bench.samples.ordinary(0));
    edits.iter().fold(row, |row, edit| edit.apply(row)).bytes()
}

fn not_accepted(reason: &str) -> String {
    format!("the plugin did not accept them: {reason}")
}
