//! Pauses in both databases.

use std::sync::Arc;

use async_trait::async_trait;
use weir_protocol::{LedgerId, PipelineId};

use super::{Pause, PauseScope, Pauses};
use crate::database::{Database, Work};
use crate::lease::Doubts;
use crate::reached::ProgressMark;
use crate::rows::{self, to_json};
use crate::session::{Session, Transactional};
use crate::sql::{Columns, Sql, Value};
use crate::step::Step;
use crate::{Holder, LeaseAnswer, LedgerError, write};

/// A database in which each write first renews the lease of a paused pipeline, and fails if this
/// process has lost that lease.
pub(crate) struct ForPaused<C> {
    inner: Arc<dyn Database<Connection = C>>,
    scope: PauseScope,
    doubts: Doubts,
}

impl<C> ForPaused<C> {
    pub(crate) fn new(inner: Arc<dyn Database<Connection = C>>, pipeline: PipelineId) -> Self {
        Self {
            inner,
            scope: PauseScope::new(pipeline),
            doubts: Doubts::default(),
        }
    }
}

impl<C> std::fmt::Debug for ForPaused<C> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.scope.fmt(f)
    }
}

#[async_trait]
impl<C: Transactional> Database for ForPaused<C> {
    type Connection = C;

    fn ledger_id(&self) -> LedgerId {
        self.inner.ledger_id()
    }

    fn doubts(&self) -> &Doubts {
        &self.doubts
    }

    fn pause_scope(&self) -> Option<&PauseScope> {
        Some(&self.scope)
    }

    async fn begin<'a>(&'a self, work: Work<'_>) -> Result<Session<'a, C>, LedgerError> {
        let mut session = self.inner.begin(work).await?;
        let changes_pipeline = matches!(
            work,
            Work::Raise(_) | Work::Resolve(_) | Work::Write(_) | Work::UnsyncedWrite(_)
        );
        // The renewal locks the row of the pause, so no takeover comes before this write's commit.
        if changes_pipeline && let Err(lost) = beat(session.conn(), &self.scope).await? {
            return session.end_with(Err(lost)).await;
        }
        Ok(session)
    }

    async fn note(&self, pipeline: &PipelineId, mark: ProgressMark) {
        self.inner.note(pipeline, mark).await;
    }

    fn has_witness(&self, pipeline: &PipelineId) -> bool {
        self.inner.has_witness(pipeline)
    }

    fn misses_witness(&self, pipeline: &PipelineId) -> bool {
        self.inner.misses_witness(pipeline)
    }

    fn other_witnesses(&self, pipeline: &PipelineId) -> Vec<String> {
        self.inner.other_witnesses(pipeline)
    }

    async fn with_removed_secrets(&self, conn: &mut C) -> Result<(), LedgerError> {
        self.inner.with_removed_secrets(conn).await
    }
}

pub(crate) async fn all(sql: &mut impl Sql) -> Result<Pauses, LedgerError> {
    let select = "SELECT *, EXISTS (SELECT 1 FROM lease WHERE lease.holder_id = pause.holder_id) \
                  AS is_held_by_host FROM pause";
    let mut pauses = Pauses::new();
    for row in sql.rows(select, &[]).await? {
        let holder = row.bytes_or_null("holder")?;
        let pause = Pause {
            is_released: row.signed("is_released")? != 0,
            holder: holder
                .map(|bytes| rows::from_json(bytes, "lease"))
                .transpose()?,
            is_held_by_host: row.flag("is_held_by_host")?,
            counter: row.signed("counter")?,
        };
        pauses.insert(row.text("pipeline")?.to_owned().try_into()?, pause);
    }
    Ok(pauses)
}

pub(crate) async fn add(sql: &mut impl Sql, pipeline: &PipelineId) -> Result<(), LedgerError> {
    let insert = "INSERT INTO pause VALUES ($1, 0, '', NULL, 0) ON CONFLICT DO NOTHING";
    sql.run(insert, &[pipeline.into()]).await.map(drop)
}

/// Removes a pause whose lease is free, or held by the process of `scope`. Returns whether the
/// pipeline is no longer paused.
pub(crate) async fn remove(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    scope: Option<&PauseScope>,
) -> Result<bool, LedgerError> {
    let own_id = scope.and_then(PauseScope::holder_id).unwrap_or_default();
    let delete = "DELETE FROM pause WHERE pipeline = $1 AND holder_id IN ('', $2)";
    sql.run(delete, &[pipeline.into(), Value::Text(&own_id)])
        .await?;
    let left = "SELECT 1 FROM pause WHERE pipeline = $1";
    Ok(sql.row(left, &[pipeline.into()]).await?.is_none())
}

/// Fails if a host has released the pipeline, or the pipeline whose replay queue this is.
pub(crate) async fn refuse_released(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
) -> Result<(), LedgerError> {
    let select = "SELECT pipeline FROM pause WHERE is_released = 1 AND (pipeline = $1 OR pipeline \
                  IN (SELECT pipeline FROM replay_queue WHERE queue = $1))";
    match sql.row(select, &[pipeline.into()]).await? {
        Some(row) => Err(LedgerError::Paused {
            pipeline: row.text("pipeline")?.to_owned().try_into()?,
        }),
        None => Ok(()),
    }
}

pub(crate) async fn ask_for_lease(
    database: &impl Database,
    scope: &PauseScope,
    holder: &Holder,
    stale: Option<&LeaseAnswer>,
) -> Result<LeaseAnswer, LedgerError> {
    scope.set_holder(holder);
    let pipeline = &scope.pipeline;
    let mut session = database.begin(Work::HostWrite).await?;
    let sql = session.conn();
    let lock = "UPDATE pause SET counter = counter WHERE pipeline = $1";
    sql.run(lock, &[pipeline.into()]).await?;
    let host = write::current_lease(sql).await?.map(|(host, _)| host);
    let answer = match all(sql).await?.get(pipeline) {
        Some(pause) => pause.answer(pipeline, host.as_ref(), holder, stale),
        None => Err(scope.not_paused()),
    };
    if !matches!(answer, Ok(LeaseAnswer::Taken)) {
        return session.end_with(answer).await;
    }
    let take = "UPDATE pause SET is_released = 1, holder_id = $2, holder = $3, counter = counter \
                + 1 WHERE pipeline = $1";
    let body = to_json(holder, "lease")?;
    let values = [
        pipeline.into(),
        Value::Text(&holder.id),
        Value::Bytes(&body),
    ];
    sql.run(take, &values).await?;
    session.commit(Step::TakeLease).await?;
    answer
}

/// Counts a heartbeat. The inner error says that this process no longer holds the lease.
pub(crate) async fn beat(
    sql: &mut impl Sql,
    scope: &PauseScope,
) -> Result<Result<(), LedgerError>, LedgerError> {
    if let Some(id) = scope.holder_id() {
        let update =
            "UPDATE pause SET counter = counter + 1 WHERE pipeline = $1 AND holder_id = $2";
        let values = [(&scope.pipeline).into(), Value::Text(&id)];
        if sql.run(update, &values).await? == 1 {
            return Ok(Ok(()));
        }
    }
    Ok(Err(scope.lease_lost(all(sql).await?.get(&scope.pipeline))))
}

pub(crate) async fn release(
    sql: &mut impl Sql,
    scope: &PauseScope,
    holder: &Holder,
) -> Result<(), LedgerError> {
    let update = "UPDATE pause SET holder_id = '', holder = NULL WHERE pipeline = $1 AND \
                  holder_id = $2";
    let values = [(&scope.pipeline).into(), Value::Text(&holder.id)];
    sql.run(update, &values).await.map(drop)
}
