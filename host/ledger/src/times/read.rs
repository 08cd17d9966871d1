//! Reads the timestamps that the databases store with the facts.

use std::time::{Duration, UNIX_EPOCH};

use weir_protocol::{Epoch, Generation, PipelineId};

use super::{Times, Written};
use crate::LedgerError;
use crate::rows;
use crate::sql::{Columns, Sql};

impl Written {
    /// From a row with the column `at`, read at `now`; both in milliseconds since 1970.
    fn of(row: &impl Columns, now: i64) -> Result<Self, LedgerError> {
        let milliseconds =
            |number: i64| Duration::from_millis(u64::try_from(number).unwrap_or_default());
        let at = row.signed("at")?;
        let age = milliseconds(now.saturating_sub(at));
        Ok(Self {
            at: UNIX_EPOCH
                .checked_add(milliseconds(at))
                .unwrap_or(UNIX_EPOCH),
            age,
        })
    }
}

pub(crate) async fn read(sql: &mut impl Sql, pipeline: &PipelineId) -> Result<Times, LedgerError> {
    let now = sql.now_ms().await?;
    let mut times = Times::default();
    for row in &sql
        .rows(
            "SELECT epoch, decided_at AS at FROM decision WHERE pipeline = $1",
            &[pipeline.into()],
        )
        .await?
    {
        times
            .decided
            .insert(Epoch(row.unsigned("epoch")?), Written::of(row, now)?);
    }
    for row in &sql
        .rows(
            "SELECT label, replaced_at AS at FROM replacement WHERE pipeline = $1",
            &[pipeline.into()],
        )
        .await?
    {
        times
            .replaced
            .insert(rows::name(row.text("label")?)?, Written::of(row, now)?);
    }
    for row in &sql
        .rows(
            "SELECT generation, raised_at AS at FROM generation WHERE pipeline = $1",
            &[pipeline.into()],
        )
        .await?
    {
        times.raised.insert(
            Generation(row.unsigned("generation")?),
            Written::of(row, now)?,
        );
    }
    Ok(times)
}
