//! Stores the schema history of each pipeline, in a format that the ledger does not interpret.

use weir_protocol::{Generation, PipelineId};

use crate::LedgerError;
use crate::sql::{Columns as _, Sql, Value};
use crate::write::{fenced, touch};

pub(crate) async fn save(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    generation: Generation,
    history: &[u8],
) -> Result<(), LedgerError> {
    fenced(sql, pipeline, generation).await?;
    let write = "INSERT INTO schema_history (pipeline, body) VALUES ($1, $2) ON CONFLICT \
                 (pipeline) DO UPDATE SET body = excluded.body";
    sql.run(write, &[pipeline.into(), Value::Bytes(history)])
        .await?;
    touch(sql, pipeline).await.map(drop)
}

pub(crate) async fn read(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
) -> Result<Option<Vec<u8>>, LedgerError> {
    let query = "SELECT body FROM schema_history WHERE pipeline = $1";
    let row = sql.row(query, &[pipeline.into()]).await?;
    row.map(|row| row.bytes("body").map(<[u8]>::to_vec))
        .transpose()
}
