//! Marks the dead letters whose records a pipeline reads again after a rewind. A replay skips them,
//! because it would duplicate those records.

use std::collections::BTreeMap;

use serde_json::json;
use weir_protocol::{Decision, Epoch, Seek, SplitId};

use super::stored::split_and_record;
use crate::LedgerError;
use crate::sql::{Columns, OverLabels, Sql, Value, number, over_rows};

/// `$1` lists rows with a dead letter's name, its sink, its new state and its number of rewinds.
const SET_STATES: OverLabels = over_rows!(
    "UPDATE dead_letter SET state = value ->> 2, rewinds = CAST(value ->> 3 AS BIGINT), \
     rewound_at = $3 FROM",
    " WHERE pipeline = $2 AND letter = value ->> 0 AND sink = value ->> 1"
);

/// Follows a decision that returns to the positions of the epoch `to`.
pub(super) async fn to_epoch(
    sql: &mut impl Sql,
    decision: &Decision,
    to: Epoch,
) -> Result<(), LedgerError> {
    let values = [
        (&decision.pipeline).into(),
        number(to.0)?,
        number(decision.epoch.0)?,
    ];
    // This rewind undoes a later one, whose records the pipeline may not have read again yet.
    let doubt = "UPDATE dead_letter SET state = 'maybe-rewound', rewound_at = $3
        WHERE pipeline = $1 AND epoch <= $2 AND state = 'rewound' AND rewound_at > $2";
    sql.run(doubt, &values).await?;
    let mark = "UPDATE dead_letter SET rewound_at = $3, rewinds = rewinds + 1, state = CASE
            WHEN is_repeat = 1 AND $2 > 0 AND state <> 'rewound' THEN 'maybe-rewound'
            ELSE 'rewound' END
        WHERE pipeline = $1 AND epoch > $2 AND state <> 'closed'";
    sql.run(mark, &values).await?;
    if to == Epoch::GENESIS {
        let forget = "DELETE FROM unlisted_letters WHERE pipeline = $1";
        sql.run(forget, &[(&decision.pipeline).into()]).await?;
        return Ok(());
    }
    doubt_unlisted(sql, decision).await
}

/// Follows a decision that moves splits to other records.
pub(super) async fn to_records<S: Sql>(
    sql: &mut S,
    decision: &Decision,
) -> Result<(), LedgerError> {
    let select = "SELECT * FROM dead_letter WHERE pipeline = $1 AND state <> 'closed'";
    let seeks: BTreeMap<&str, Seek> = decision
        .seeks
        .iter()
        .map(|(split, seek)| (SplitId::as_str(split), *seek))
        .collect();
    let goes_back = seeks.values().any(Seek::goes_back);
    let mut changes = Vec::new();
    for row in sql.rows(select, &[(&decision.pipeline).into()]).await? {
        let name = row.text("letter")?;
        let state = row.text("state")?;
        let rewinds = row.unsigned("rewinds")?;
        let (split, record) = split_and_record(name)?;
        let new_state = if row.signed("is_repeat")? != 0 {
            // The dead letter of a replay does not name its record's original split.
            (goes_back && state == "open").then_some("maybe-rewound")
        } else {
            let source_record = match row.signed("behind_steps")? {
                0 => Some(record),
                _ => u64::try_from(row.signed("source_record")?).ok(),
            };
            seeks
                .get(split)
                .and_then(|seek| state_after(seek, source_record, state, rewinds))
        };
        if let Some(new_state) = new_state {
            let rewinds = if new_state == "open" { 0 } else { rewinds + 1 };
            changes.push(json!([name, row.text("sink")?, new_state, rewinds]));
        }
    }
    let changes = json!(changes).to_string();
    let values = [
        Value::Text(&changes),
        (&decision.pipeline).into(),
        number(decision.epoch.0)?,
    ];
    sql.run(S::dialect(SET_STATES), &values).await?;
    if goes_back {
        doubt_unlisted(sql, decision).await?;
    }
    Ok(())
}

/// The new state of an unresolved dead letter in a split that has moved, or `None` if its state
/// stays. `record` is the source's number of its record, if that is known.
fn state_after(
    seek: &Seek,
    record: Option<u64>,
    state: &str,
    rewinds: u64,
) -> Option<&'static str> {
    match record {
        Some(record) if (seek.to..seek.from).contains(&record) => Some("rewound"),
        // The pipeline skips a record that it was about to read again. After several rewinds, it
        // may have read the record between two of them.
        Some(record) if (seek.from..seek.to).contains(&record) && state == "rewound" => {
            Some(if rewinds == 1 {
                "open"
            } else {
                "maybe-rewound"
            })
        }
        Some(_) => None,
        None if seek.goes_back() => (state == "open").then_some("maybe-rewound"),
        None => (state == "rewound").then_some("maybe-rewound"),
    }
}

/// Notes that the pipeline may read the records of dead letters again that the ledger does not list.
async fn doubt_unlisted(sql: &mut impl Sql, decision: &Decision) -> Result<(), LedgerError> {
    let update = "UPDATE unlisted_letters SET was_rewound = 1 WHERE pipeline = $1";
    sql.run(update, &[(&decision.pipeline).into()])
        .await
        .map(drop)
}
