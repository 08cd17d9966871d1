//! [`Letters`] in both databases.

use std::collections::BTreeMap;
use std::slice;

use async_trait::async_trait;
use serde_json::json;
use weir_protocol::{Decision, Epoch, Generation, PipelineId, Position, SinkId};

use super::{Book, Closed, Discard, Letters, Listed, Refused, State, Unlisted, name, short_reason};
use super::{LateLetters, prune, rewind};
use crate::database::{Database, Work};
use crate::queues::stored as queues;
use crate::sql::{Columns, OverLabels, Sql, Value, over_rows, signed};
use crate::step::Step;
use crate::{LedgerError, write};

/// Stands in the place of a value's hash.
const DISCARDED: &str = "discarded";
/// Keeps each statement short, for a part of a million records.
const ROWS_PER_STATEMENT: usize = 5_000;

/// Stands for a `source_record` that is not known.
const UNKNOWN_RECORD: i64 = -1;

/// `$1` is a JSON list of rows. A later reading of a record replaces the row of an earlier one.
const INSERT: OverLabels = over_rows!(
    "INSERT INTO dead_letter SELECT $2, value ->> 0, value ->> 1, $3, $4, CAST(value ->> 2 AS \
     INTEGER), value ->> 3, 'open', CAST(value ->> 4 AS BIGINT), 0, 0 FROM",
    " WHERE TRUE ON CONFLICT (pipeline, letter, sink) DO UPDATE
     SET epoch = excluded.epoch, behind_steps = excluded.behind_steps, reason = excluded.reason,
         state = excluded.state, source_record = excluded.source_record, rewinds = 0
     WHERE dead_letter.epoch < excluded.epoch AND excluded.is_repeat = 0"
);

#[async_trait]
impl<D: Database> Letters for D {
    async fn book(&self, pipeline: &PipelineId) -> Result<Book, LedgerError> {
        let mut session = self.begin(Work::Read).await?;
        let book = book(session.conn(), pipeline).await;
        session.end_with(book).await
    }

    async fn open_letters(&self) -> Result<BTreeMap<PipelineId, u64>, LedgerError> {
        let mut session = self.begin(Work::Read).await?;
        let counts = count_open(session.conn()).await;
        session.end_with(counts).await
    }

    async fn discard(&self, pipeline: &PipelineId, letters: &[Discard]) -> Result<(), LedgerError> {
        let mut session = self.begin(Work::Resolve(pipeline)).await?;
        for Discard { letter, name, sink } in letters {
            close(session.conn(), pipeline, sink, (letter, name), DISCARDED).await?;
        }
        session.commit(Step::WriteNotes).await
    }
}

/// Runs in the write of a decision.
pub(crate) async fn follow_decision(
    sql: &mut impl Sql,
    decision: &Decision,
) -> Result<(), LedgerError> {
    if let Some(to) = decision.rewound_to {
        return rewind::to_epoch(sql, decision, to).await;
    }
    if !decision.seeks.is_empty() {
        return rewind::to_records(sql, decision).await;
    }
    if decision.snapshot {
        prune::prune(sql, &decision.pipeline).await?;
    }
    let mut refused = Vec::new();
    for handle in decision.prepared() {
        let is_behind_steps = handle
            .slices
            .iter()
            .any(|slice| slice.to.0.starts_with(Position::STEPS_PREFIX));
        for letter in &handle.dead_letters {
            refused.extend(letter.refusals.iter().map(|refusal| Refused {
                split: letter.split.clone(),
                record: letter.record,
                source_record: letter.source_record,
                sink: refusal.sink.clone(),
                reason: refusal.reason.clone(),
                is_behind_steps,
            }));
        }
    }
    list(sql, &decision.pipeline, decision.epoch, &refused).await
}

/// Notes, lists and queues late dead letters, unless the ledger already has their note.
pub(crate) async fn store_late(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    generation: Generation,
    late: &LateLetters,
) -> Result<(), LedgerError> {
    // The fence also makes a repeated call wait for the first one.
    write::fenced(sql, pipeline, generation).await?;
    let find = "SELECT 1 FROM note WHERE pipeline = $1 AND body = $2";
    let body = late.note.to_stored();
    let known = sql
        .row(find, &[pipeline.into(), Value::Text(&body)])
        .await?;
    let is_new = known.is_none();
    write::write_notes(sql, pipeline, generation, slice::from_ref(&late.note), &[]).await?;
    if is_new {
        let (refused, records): (Vec<_>, Vec<_>) = late.letters.iter().cloned().unzip();
        list(sql, pipeline, late.epoch, &refused).await?;
        let end = queues::lock(sql, &late.queue).await?;
        queues::add_records(sql, &late.queue, end, &records).await?;
    }
    Ok(())
}

/// A Flink job writes letters without the ledger.
pub(crate) async fn note_move(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
) -> Result<(), LedgerError> {
    sql.run(
        "INSERT INTO unlisted_letters VALUES ($1, 0) ON CONFLICT DO NOTHING",
        &[pipeline.into()],
    )
    .await
    .map(drop)
}

/// Notes a letter as replayed, or as discarded. False if it has such a note already.
pub(crate) async fn close(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    sink: &SinkId,
    (letter, name): (&str, &str),
    hash: &str,
) -> Result<bool, LedgerError> {
    let is_listed = letter != name;
    let [pipeline, sink, letter, name, hash] =
        [pipeline.as_str(), sink.as_str(), letter, name, hash].map(Value::Text);
    // Another command may have closed a listed letter since the caller has read the list, and a
    // checkpoint may have pruned both its row and its note.
    let row = "UPDATE dead_letter SET state = state WHERE pipeline = $1 AND letter = $2 AND sink \
               IN ($3, '')";
    if is_listed && sql.run(row, &[pipeline, name, sink]).await? == 0 {
        return Ok(false);
    }
    if sql
        .run(
            "INSERT INTO replay_letter VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING",
            &[pipeline, sink, letter, hash],
        )
        .await?
        == 0
    {
        return Ok(false);
    }
    let update = "UPDATE dead_letter SET state = 'closed', reason = '' WHERE pipeline = $1 AND \
                  letter = $2 AND sink IN ($3, '')";
    sql.run(update, &[pipeline, name, sink]).await.map(|_| true)
}

pub(crate) async fn count_open(
    sql: &mut impl Sql,
) -> Result<BTreeMap<PipelineId, u64>, LedgerError> {
    let count = "SELECT pipeline, count(DISTINCT letter) AS letters FROM dead_letter WHERE state \
                 = 'open' GROUP BY pipeline";
    sql.rows(count, &[])
        .await?
        .iter()
        .map(|row| {
            Ok((
                row.text("pipeline")?.to_owned().try_into()?,
                row.unsigned("letters")?,
            ))
        })
        .collect()
}

/// The letters of a queue belong to its pipeline. That has read their records in its newest epoch
/// at the latest.
async fn list<S: Sql>(
    sql: &mut S,
    pipeline: &PipelineId,
    epoch: Epoch,
    refused: &[Refused],
) -> Result<(), LedgerError> {
    if refused.is_empty() {
        return Ok(());
    }
    let find = "SELECT pipeline, head_epoch FROM pipeline WHERE pipeline = (SELECT pipeline FROM \
                replay_queue WHERE queue = $1)";
    let owner = sql.row(find, &[pipeline.into()]).await?;
    let (pipeline, epoch) = match &owner {
        Some(owner) => (owner.text("pipeline")?, owner.signed("head_epoch")?),
        None => (pipeline.as_str(), signed(epoch.0)?),
    };
    for some in refused.chunks(ROWS_PER_STATEMENT) {
        let row = |one: &Refused| {
            let sink = one.sink.as_ref().map_or("", SinkId::as_str);
            json!([
                name(one.split.as_str(), one.record),
                sink,
                u8::from(one.is_behind_steps),
                short_reason(&one.reason),
                one.source_record
                    .map_or(json!(UNKNOWN_RECORD), |record| json!(record))
            ])
        };
        let rows = serde_json::Value::from_iter(some.iter().map(row)).to_string();
        let values = [
            Value::Text(&rows),
            Value::Text(pipeline),
            Value::Number(epoch),
            Value::Number(owner.is_some().into()),
        ];
        sql.run(S::dialect(INSERT), &values).await?;
    }
    Ok(())
}

/// Divides a dead letter's [`name`] into its split and its record number.
pub(super) fn split_and_record(name: &str) -> Result<(&str, u64), LedgerError> {
    name.rsplit_once(' ')
        .and_then(|(split, record)| Some((split, record.parse().ok()?)))
        .ok_or_else(|| LedgerError::corrupt(format!("a dead letter has the name {name:?}")))
}

async fn book(sql: &mut impl Sql, pipeline: &PipelineId) -> Result<Book, LedgerError> {
    let mut book = Book::default();
    for row in sql
        .rows(
            "SELECT * FROM dead_letter WHERE pipeline = $1",
            &[pipeline.into()],
        )
        .await?
    {
        let state = match row.text("state")? {
            "open" => State::Open,
            "closed" => State::Closed,
            "rewound" => State::Rewound,
            "maybe-rewound" => State::MaybeRewound,
            other => {
                return Err(LedgerError::corrupt(format!(
                    "a dead letter has the state {other:?}"
                )));
            }
        };
        let sink = Some(row.text("sink")?)
            .filter(|sink| !sink.is_empty())
            .map(|sink| sink.to_owned().try_into())
            .transpose()?;
        let epoch = Epoch(row.unsigned("epoch")?);
        let reason = row.text("reason")?.to_owned();
        let listed = Listed {
            epoch,
            reason,
            is_behind_steps: row.signed("behind_steps")? != 0,
            state,
        };
        book.listed
            .insert((row.text("letter")?.to_owned(), sink), listed);
    }
    for row in sql
        .rows(
            "SELECT * FROM replay_letter WHERE pipeline = $1",
            &[pipeline.into()],
        )
        .await?
    {
        let closed = match row.text("hash")? {
            DISCARDED => Closed::Discarded,
            hash => Closed::Replayed(hash.to_owned().try_into()?),
        };
        book.closed.insert(
            (
                row.text("letter")?.to_owned(),
                row.text("sink")?.to_owned().try_into()?,
            ),
            closed,
        );
    }
    if let Some(row) = sql
        .row(
            "SELECT was_rewound FROM unlisted_letters WHERE pipeline = $1",
            &[pipeline.into()],
        )
        .await?
    {
        book.unlisted = if row.signed("was_rewound")? == 0 {
            Unlisted::Possible
        } else {
            Unlisted::MaybeRewound
        };
    }
    let pruned = "SELECT * FROM pruned_letters WHERE pipeline = $1";
    for row in sql.rows(pruned, &[pipeline.into()]).await? {
        let range = row.unsigned("first_record")?..=row.unsigned("last_record")?;
        book.pruned.insert(row.text("split")?.to_owned(), range);
    }
    Ok(book)
}
