//! [`Queues`] in both databases.

use std::ops::Range;

use async_trait::async_trait;
use weir_protocol::PipelineId;

use super::{Entry, Queue, Queues, Taken};
use crate::LedgerError;
use crate::database::{Database, Work};
use crate::letters::stored::close;
use crate::sql::{Columns, Sql, Value, number};
use crate::step::Step;

#[async_trait]
impl<D: Database> Queues for D {
    async fn list(&self) -> Result<Vec<Queue>, LedgerError> {
        let mut session = self.begin(Work::Read).await?;
        let queues = session
            .conn()
            .rows("SELECT * FROM replay_queue ORDER BY queue", &[])
            .await?
            .iter()
            .map(queue)
            .collect();
        session.end_with(queues).await
    }

    async fn append(&self, queue: &Queue, entries: &[Entry]) -> Result<Vec<Taken>, LedgerError> {
        let mut session = self.begin(Work::Resolve(&queue.id)).await?;
        let taken = append(session.conn(), queue, entries).await;
        session.finish(taken, Step::WriteNotes).await
    }

    async fn add(&self, queue: &Queue, records: &[Vec<u8>]) -> Result<(), LedgerError> {
        let mut session = self.begin(Work::Resolve(&queue.id)).await?;
        let end = lock(session.conn(), queue).await?;
        let added = add_records(session.conn(), queue, end, records).await;
        session.finish(added.map(drop), Step::WriteNotes).await
    }

    async fn read(
        &self,
        queue: &PipelineId,
        numbers: Range<u64>,
    ) -> Result<Vec<Vec<u8>>, LedgerError> {
        let mut session = self.begin(Work::Read).await?;
        let select = "SELECT body FROM replay_record WHERE queue = $1 AND number >= $2 AND number \
                      < $3 ORDER BY number";
        let rows = session
            .conn()
            .rows(
                select,
                &[queue.into(), number(numbers.start)?, number(numbers.end)?],
            )
            .await?;
        let bodies = rows
            .iter()
            .map(|row| row.bytes("body").map(Vec::from))
            .collect();
        session.end_with(bodies).await
    }

    async fn remove_delivered(&self, queue: &PipelineId, end: u64) -> Result<(), LedgerError> {
        let mut session = self.begin(Work::Resolve(queue)).await?;
        let values = [queue.into(), number(end)?];
        session
            .conn()
            .run(
                "UPDATE replay_queue SET delivered = $2 WHERE queue = $1 AND delivered < $2",
                &values,
            )
            .await?;
        let removed = session
            .conn()
            .run(
                "DELETE FROM replay_record WHERE queue = $1 AND number < $2",
                &values,
            )
            .await;
        session.finish(removed.map(drop), Step::WriteNotes).await
    }
}

async fn append(
    sql: &mut impl Sql,
    queue: &Queue,
    entries: &[Entry],
) -> Result<Vec<Taken>, LedgerError> {
    let mut end = lock(sql, queue).await?;
    let mut taken = Vec::new();
    for entry in entries {
        let names = (entry.letter.as_str(), entry.name.as_str());
        let hash = entry.hash.to_string();
        if close(sql, &queue.pipeline, &queue.sink, names, &hash).await? {
            end = add_records(sql, queue, end, &entry.records).await?;
            taken.push(Taken::Now);
        } else {
            taken.push(Taken::Before);
        }
    }
    Ok(taken)
}

/// Creates or locks a queue's row, so that two writers take turns, and counts the call. Returns the
/// number of the next record.
pub(crate) async fn lock(sql: &mut impl Sql, queue: &Queue) -> Result<u64, LedgerError> {
    let values = [
        queue.id.as_str(),
        queue.pipeline.as_str(),
        queue.sink.as_str(),
        &queue.format,
    ]
    .map(Value::Text);
    let call = "INSERT INTO replay_queue VALUES ($1, $2, $3, $4, 0, 0, 1)
        ON CONFLICT (queue) DO UPDATE SET calls = replay_queue.calls + 1 RETURNING records";
    let row = sql.row(call, &values).await?;
    row.map_or(Ok(0), |row| row.unsigned("records"))
}

/// Appends records to a [locked](lock) queue, from the number `end` on. Returns the new end.
pub(crate) async fn add_records(
    sql: &mut impl Sql,
    queue: &Queue,
    mut end: u64,
    records: &[Vec<u8>],
) -> Result<u64, LedgerError> {
    let id = Value::Text(queue.id.as_str());
    for body in records {
        let insert = "INSERT INTO replay_record VALUES ($1, $2, $3)";
        sql.run(insert, &[id, number(end)?, Value::Bytes(body)])
            .await?;
        end += 1;
    }
    let update = "UPDATE replay_queue SET records = $2 WHERE queue = $1";
    sql.run(update, &[id, number(end)?]).await.map(|_| end)
}

fn queue(row: &impl Columns) -> Result<Queue, LedgerError> {
    let text = |column| row.text(column).map(str::to_owned);
    Ok(Queue {
        id: text("queue")?.try_into()?,
        pipeline: text("pipeline")?.try_into()?,
        sink: text("sink")?.try_into()?,
        format: text("format")?,
        waiting: row.unsigned("delivered")?..row.unsigned("records")?,
        calls: row.unsigned("calls")?,
    })
}
