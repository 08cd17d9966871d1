//! Deletes the rows of dead letters that are replayed or discarded. Their files can be offered to
//! `weir replay` again at any time, so each split keeps the range of the deleted record numbers.

use std::collections::BTreeMap;

use serde_json::json;
use weir_protocol::{Manifest, PipelineId};

use super::stored::split_and_record;
use crate::sql::{Columns, OverLabels, Sql, Value, number, over_rows};
use crate::{LedgerError, rows};

/// The most rows that one checkpoint deletes, because it waits for the deletion.
const ROWS_AT_ONCE: i64 = 10_000;

/// Selects the rows that no replay needs. `$1` lists the pipeline's sinks, and `$3` counts them.
///
/// The epoch of a row must be older than all kept checkpoints, and no replay may be waiting,
/// because a deferred sink lists the dead letters of a pending transaction again after a crash. A
/// record that reached no sink counts as closed after its replay to one sink, so its row stays
/// until every sink has it.
const SELECT: OverLabels = over_rows!(
    "SELECT letter, sink, epoch FROM dead_letter d WHERE pipeline = $2 AND state = 'closed'
         AND epoch < (SELECT min(epoch) FROM decision WHERE pipeline = $2)
         AND NOT EXISTS (SELECT 1 FROM unlisted_letters WHERE pipeline = $2)
         AND NOT EXISTS (SELECT 1 FROM replay_queue WHERE pipeline = $2 AND delivered < records)
         AND (sink <> '' OR is_repeat = 1 OR $3 = (SELECT count(*) FROM replay_letter r
             WHERE r.pipeline = $2 AND r.letter = d.letter || ' ' || CAST(d.epoch AS TEXT)
             AND r.sink IN (SELECT value ->> 0 FROM",
    "))) LIMIT $4"
);
const DELETE_ROWS: OverLabels = over_rows!(
    "DELETE FROM dead_letter WHERE pipeline = $2 AND (letter, sink) IN (SELECT value ->> 0, value \
     ->> 1 FROM",
    ")"
);
const DELETE_MARKS: OverLabels = over_rows!(
    "DELETE FROM replay_letter WHERE pipeline = $2 AND (sink, letter) IN (SELECT value ->> 0, \
     value ->> 1 FROM",
    ")"
);
const WIDEN_RANGE: &str = "INSERT INTO pruned_letters AS p VALUES ($1, $2, $3, $4)
     ON CONFLICT (pipeline, split) DO UPDATE
     SET first_record = CASE WHEN $3 < p.first_record THEN $3 ELSE p.first_record END,
         last_record = CASE WHEN $4 > p.last_record THEN $4 ELSE p.last_record END";

/// Runs in the write of a decision that lists every position.
pub(crate) async fn prune<S: Sql>(sql: &mut S, pipeline: &PipelineId) -> Result<(), LedgerError> {
    let sinks = sinks_of(sql, pipeline).await?;
    let sink_rows = json!(Vec::from_iter(sinks.iter().map(|sink| [sink]))).to_string();
    let values = [
        Value::Text(&sink_rows),
        pipeline.into(),
        number(sinks.len() as u64)?,
        Value::Number(ROWS_AT_ONCE),
    ];
    let closed = sql.rows(S::dialect(SELECT), &values).await?;
    if closed.is_empty() {
        return Ok(());
    }
    let mut letters = Vec::new();
    let mut marks = Vec::new();
    let mut ranges = BTreeMap::<&str, (u64, u64)>::new();
    for row in &closed {
        let name = row.text("letter")?;
        let sink = row.text("sink")?;
        let (split, record) = split_and_record(name)?;
        let (first, last) = ranges.entry(split).or_insert((record, record));
        *first = record.min(*first);
        *last = record.max(*last);
        letters.push(json!([name, sink]));
        let key = format!("{name} {}", row.unsigned("epoch")?);
        if sink.is_empty() {
            marks.extend(sinks.iter().map(|sink| json!([sink, key])));
        } else {
            marks.push(json!([sink, key]));
        }
    }
    for (split, (first, last)) in ranges {
        let values = [
            pipeline.into(),
            Value::Text(split),
            number(first)?,
            number(last)?,
        ];
        sql.run(WIDEN_RANGE, &values).await?;
    }
    for (statement, rows) in [(DELETE_ROWS, letters), (DELETE_MARKS, marks)] {
        let rows = json!(rows).to_string();
        sql.run(
            S::dialect(statement),
            &[Value::Text(&rows), pipeline.into()],
        )
        .await?;
    }
    Ok(())
}

/// The sinks that get records in the pipeline's newest generation.
async fn sinks_of(sql: &mut impl Sql, pipeline: &PipelineId) -> Result<Vec<String>, LedgerError> {
    let select = "SELECT manifest AS body, hash FROM generation WHERE pipeline = $1 ORDER BY \
                  generation DESC LIMIT 1";
    let Some(row) = sql.row(select, &[pipeline.into()]).await? else {
        return Ok(Vec::new());
    };
    let (manifest, _) = rows::body::<Manifest>(&row, "manifest")?;
    let sinks = manifest.sinks.iter().filter(|sink| !sink.dead_letters);
    Ok(sinks.map(|sink| sink.sink.to_string()).collect())
}
