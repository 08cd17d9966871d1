//! Questions in both databases.

use weir_protocol::PipelineId;
use weir_protocol::question::AskedQuestion;

use super::{QuestionChange, Questions};
use crate::rows::{self, from_json, to_json};
use crate::sql::{Columns as _, Sql, Value};
use crate::{LedgerError, write};

/// Reads the questions of the pipeline `only`, or those of all pipelines.
pub(crate) async fn read(
    sql: &mut impl Sql,
    only: Option<&PipelineId>,
) -> Result<Questions, LedgerError> {
    let select = "SELECT * FROM question WHERE $1 IN ('', pipeline) ORDER BY id";
    let only = Value::Text(only.map_or("", PipelineId::as_str));
    let mut questions = Questions::new();
    for row in sql.rows(select, &[only]).await? {
        let answer = row.bytes_or_null("answer")?;
        let asked = AskedQuestion {
            answer: answer.map(|it| from_json(it, "answer")).transpose()?,
            ..from_json(row.bytes("body")?, "question")?
        };
        let pipeline = rows::name(row.text("pipeline")?)?;
        questions.entry(pipeline).or_default().push(asked);
    }
    Ok(questions)
}

/// Applies a change, and returns whether it has found or made its question.
pub(crate) async fn write(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    change: &QuestionChange,
) -> Result<bool, LedgerError> {
    let rows = match change {
        QuestionChange::Ask(asked) => {
            let insert = "INSERT INTO question VALUES ($1, $2, $3, NULL) ON CONFLICT (pipeline, \
                          id) DO UPDATE SET body = excluded.body, answer = NULL";
            let body = to_json(asked, "question")?;
            let id = Value::Text(&asked.question.id);
            sql.run(insert, &[pipeline.into(), id, Value::Bytes(&body)])
                .await?
        }
        QuestionChange::Answer(id, answer) => {
            let update = "UPDATE question SET answer = $3 WHERE pipeline = $1 AND id = $2 AND \
                          (answer IS NULL OR answer = $3)";
            let answer = to_json(answer, "answer")?;
            let values = [pipeline.into(), Value::Text(id), Value::Bytes(&answer)];
            sql.run(update, &values).await?
        }
        QuestionChange::Withdraw(id) => {
            let delete = "DELETE FROM question WHERE pipeline = $1 AND id = $2 AND answer IS NULL";
            sql.run(delete, &[pipeline.into(), Value::Text(id)]).await?
        }
        QuestionChange::Close {
            id,
            generation,
            added,
            removed,
        } => {
            write::write_notes(sql, pipeline, *generation, added, removed).await?;
            remove(sql, pipeline, id).await?
        }
    };
    Ok(rows > 0)
}

/// Removes a question, with or without an answer. Returns the number of removed rows.
pub(crate) async fn remove(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    id: &str,
) -> Result<u64, LedgerError> {
    let delete = "DELETE FROM question WHERE pipeline = $1 AND id = $2";
    sql.run(delete, &[pipeline.into(), Value::Text(id)]).await
}

/// Removes all questions of a pipeline. After a rewind, the same event could happen again, and an
/// old answer must not cover it.
pub(crate) async fn remove_all(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
) -> Result<(), LedgerError> {
    let delete = "DELETE FROM question WHERE pipeline = $1";
    sql.run(delete, &[pipeline.into()]).await.map(drop)
}
