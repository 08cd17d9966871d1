//! The target refuses one record of a batch. Bulk requests then succeed as a whole, and only an
//! item or a task has the error.

use bytes::Bytes;
use weir_config::verify::Refused;

use crate::answer::{Checked, Halt};
use crate::table::Row;
use crate::trial::{Fate, Trial};

/// The place of the refused record. As many records follow it.
const MIDDLE: usize = 4;

pub(super) async fn a_record_that_the_target_refuses_is_rejected_alone(
    trial: &mut Trial,
) -> Checked {
    let Some(refused) = trial.bench.refused.clone() else {
        return Halt::not_applicable("the config has no `refused`");
    };
    trial.needs_a_view()?;
    let alone = records(trial, &refused)?.swap_remove(MIDDLE);
    let batches = trial.batches_of(&[alone]);
    let offered = trial.offer(&batches).await?;
    let Some(reason) = offered.fate.objection() else {
        trial
            .shows_exactly("after the plugin had reported no error for the record under `refused`")
            .await?;
        let why = "the target has taken the record under `refused`; write one that it refuses";
        trial.bench.skip(WHAT, why);
        return Halt::not_applicable(why);
    };
    if !offered.reached_target {
        trial.bench.skip(
            WHAT,
            format!(
                "the plugin itself rejects the record under `refused`: {reason}; write one that \
                 passes its checks"
            ),
        );
    }
    let records = records(trial, &refused)?;
    let batches = trial.batches_of(&records);
    let number = batches.first().map_or(0, |batch| batch.first) + MIDDLE as u64;
    let expected = format!(
        "the rejection of record {MIDDLE} of 0 to {}, and of no other; or the error bad-data",
        2 * MIDDLE
    );
    let wrong = |found: String| {
        Err(Halt::found(
            "the answer to a batch with the record under `refused` in its middle",
            &expected,
            found,
        ))
    };
    match trial.offer(&batches).await?.fate {
        Fate::Committed(rejected) if rejected.iter().map(|(number, _)| *number).eq([number]) => {}
        Fate::Committed(rejected) => {
            return wrong(format!(
                "rejections of {:?}",
                Vec::from_iter(rejected.iter().map(|(own, _)| own + MIDDLE as u64 - number))
            ));
        }
        Fate::Stopped(message) => {
            return wrong(format!(
                "the error refused, which stops a pipeline: {message}"
            ));
        }
        Fate::BadData(_) => {
            trial.note("the plugin answered bad-data, so a host searches for the record");
            let each = batches.iter().flat_map(|batch| {
                (0..batch.count).filter_map(|index| batch.part(index..index + 1))
            });
            trial
                .apply(
                    &each
                        .filter(|record| record.first != number)
                        .collect::<Vec<_>>(),
                )
                .await?;
        }
    }
    trial
        .shows_exactly("after a batch with the record under `refused` in its middle")
        .await
}

/// What stays unchecked without a record that the target refuses.
pub(crate) const WHAT: &str =
    "records that the target refuses one by one, as in the items of a bulk request";

/// In a copy, the refused record is an update, and the insert before it must stay. A delete and a
/// repeated key come before it, so that its index in the plugin's request may be another.
fn records(trial: &mut Trial, refused: &Refused) -> Checked<Vec<Bytes>> {
    let (split, first) = (trial.split("")?, trial.take_numbers(2 * MIDDLE as u64 + 1));
    let mut records: Vec<Bytes> = (first..=first + 2 * MIDDLE as u64)
        .map(|number| trial.bench.samples.record(&split, number))
        .collect();
    if let Some(table) = trial.bench.samples.copy() {
        let (repeated, updated) = (table.new_number(), table.new_number());
        let delete = if table.has_deletes() {
            table.delete(table.new_number(), 0)
        } else {
            table.upsert(table.new_number(), 0)
        };
        let rows = [
            table.upsert(repeated, 0),
            delete,
            table.upsert(updated, 0),
            table.upsert(repeated, 1),
            table.upsert(updated, 1),
        ];
        records.splice(..=MIDDLE, rows.iter().map(Row::bytes));
    }
    if let Some(middle) = records.get_mut(MIDDLE) {
        *middle = match refused {
            Refused::Record(record) => record.clone(),
            Refused::Fields(fields) => Row::read(middle).with_all(&Row::read(fields)).bytes(),
        };
    }
    Ok(records)
}
