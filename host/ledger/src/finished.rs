//! The table of finished splits, in both databases. A rewind can go forward again, so it removes no
//! row. docs/internals/design/file-sources.md has the sequences.

use weir_protocol::{Decision, PipelineId, Positions, ProtocolError, SplitId};

use crate::LedgerError;
use crate::sql::{Columns, OverLabels, Sql, Value, number, over_rows};

const UNDO: OverLabels = over_rows!(
    "UPDATE finished_split SET undone = $3 WHERE pipeline = $2 AND undone IS NULL AND split IN \
     (SELECT value ->> 0 FROM",
    ")"
);
const INSERT: OverLabels = over_rows!(
    "INSERT INTO finished_split (pipeline, split, epoch, place) SELECT $2, value ->> 0, $3, value \
     ->> 1 FROM",
    ""
);

/// Runs in the write of a decision, after the pruning.
pub(crate) async fn follow_decision<S: Sql>(
    sql: &mut S,
    decision: &Decision,
) -> Result<(), LedgerError> {
    let pipeline = Value::from(&decision.pipeline);
    let epoch = number(decision.epoch.0)?;
    if !decision.finished.is_empty() {
        let rows = decision
            .finished_positions()
            .map(|(split, position)| Ok((split, serde_json::to_string(position)?)));
        let rows = rows
            .collect::<Result<Vec<_>, _>>()
            .and_then(|rows| serde_json::to_string(&rows));
        let rows = rows.map_err(|source| ProtocolError::Encode {
            what: "finished splits",
            source,
        })?;
        for statement in [UNDO, INSERT] {
            sql.run(
                S::dialect(statement),
                &[Value::Text(&rows), pipeline, epoch],
            )
            .await?;
        }
    }
    if let Some(to) = decision.rewound_to {
        let values = [pipeline, epoch, number(to.0)?];
        sql.run(
            "UPDATE finished_split SET undone = $2 WHERE pipeline = $1 AND undone IS NULL AND \
             epoch > $3",
            &values,
        )
        .await?;
        let revive = "INSERT INTO finished_split (pipeline, split, epoch, place)
             SELECT pipeline, split, $2, place FROM finished_split WHERE pipeline = $1 AND epoch \
                      <= $3 AND undone > $3";
        sql.run(revive, &values).await?;
    }
    if decision.snapshot {
        let prune = "DELETE FROM finished_split WHERE pipeline = $1 AND undone <= (SELECT \
                     min(epoch) FROM decision WHERE pipeline = $1)";
        sql.run(prune, &[pipeline]).await?;
    }
    Ok(())
}

/// See [`Ledger::finished`](crate::Ledger::finished).
pub(crate) async fn page(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    after: Option<&SplitId>,
) -> Result<Positions, LedgerError> {
    let select = "SELECT split, place FROM finished_split WHERE pipeline = $1 AND split > $2 AND \
                  undone IS NULL ORDER BY split LIMIT 10000";
    let mut page = Positions::new();
    for row in sql
        .rows(
            select,
            &[
                pipeline.into(),
                Value::Text(after.map_or("", SplitId::as_str)),
            ],
        )
        .await?
    {
        let position = serde_json::from_str(row.text("place")?)
            .map_err(|error| LedgerError::corrupt(format!("a finished split: {error}")))?;
        page.insert(row.text("split")?.to_owned().try_into()?, position);
    }
    Ok(page)
}
