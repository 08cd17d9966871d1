//! Remembers the progress of each pipeline, to detect lost writes. After a restore from a backup or
//! a failover to a lagging standby, the ledger is behind the host's memory. Continuing would write
//! the records of the lost decisions again.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use weir_protocol::{Epoch, Generation, Head, PipelineId};

use crate::LedgerError;
use crate::rows;
use crate::sql::{Columns, Sql, number};

/// A pipeline's progress at one of its durable writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ProgressMark {
    pub(crate) generation: Generation,
    pub(crate) head: Head,
    /// The number of replacements and operator resolutions.
    pub(crate) repairs: u64,
}

pub(crate) type Marks = BTreeMap<PipelineId, ProgressMark>;

impl ProgressMark {
    /// From a row with the columns `generation`, `head_epoch`, `head_hash` and `repairs`.
    pub(crate) fn of(row: &impl Columns) -> Result<Self, LedgerError> {
        Ok(Self {
            generation: Generation(row.unsigned("generation")?),
            head: rows::head(row)?,
            repairs: row.unsigned("repairs")?,
        })
    }
}

/// The writes of a pipeline that a ledger has lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Lack {
    /// The epochs after the first of these, up to the second.
    Epochs(Epoch, Epoch),
    /// The ledger has a different decision for this epoch, because a copy of it was used elsewhere.
    Another(Epoch),
    /// All epochs are there, but this number of replacements and resolutions is missing.
    Repairs(u64),
    /// Only later generations are missing, and they decided nothing.
    Generations,
}

impl Lack {
    /// Compares a ledger with a mark. `None` if the ledger has reached the mark.
    async fn of(
        sql: &mut impl Sql,
        pipeline: &PipelineId,
        mark: &ProgressMark,
    ) -> Result<Option<Self>, LedgerError> {
        let last = mark.head.epoch;
        let select = "SELECT generation, head_epoch, repairs FROM pipeline WHERE pipeline = $1";
        let Some(found) = sql.row(select, &[pipeline.into()]).await? else {
            return Ok((last > Epoch::GENESIS).then_some(Self::Epochs(Epoch::GENESIS, last)));
        };
        let head = Epoch(found.unsigned("head_epoch")?);
        let repairs = found.unsigned("repairs")?;
        let select = "SELECT hash FROM decision WHERE pipeline = $1 AND epoch = $2";
        let made = sql.row(select, &[pipeline.into(), number(last.0)?]).await?;
        match made.as_ref().map(|row| row.text("hash")).transpose()? {
            Some(made) if made != mark.head.hash.to_string() => {
                return Ok(Some(Self::Another(last)));
            }
            None if head < last => return Ok(Some(Self::Epochs(head, last))),
            // The decision matches, or was pruned.
            Some(_) | None => {}
        }
        if repairs < mark.repairs {
            return Ok(Some(Self::Repairs(mark.repairs - repairs)));
        }
        Ok((found.unsigned("generation")? < mark.generation.0).then_some(Self::Generations))
    }

    fn tell(self, pipeline: &PipelineId) -> String {
        match self {
            Self::Epochs(known, last) => {
                let first = known.next();
                let missing = if first == last {
                    format!("epoch {last}")
                } else {
                    format!("epochs {first} to {last}")
                };
                format!(
                    "the ledger is older than the one that Weir used before: it lacks {missing} \
                     of pipeline {pipeline}, whose records would be written a second time"
                )
            }
            Self::Another(epoch) => format!(
                "the ledger was replaced: its epoch {epoch} of pipeline {pipeline} differs from \
                 the one that Weir wrote, because a copy of the ledger was used elsewhere. \
                 Records would be written a second time"
            ),
            Self::Repairs(times) => format!(
                "the ledger is older than the one that Weir used before: it does not know how \
                 lost transactions of pipeline {pipeline} were repaired or resolved ({times}). \
                 Their records would be written a second time"
            ),
            Self::Generations => format!(
                "the ledger is older than the one that Weir used before: it lacks later starts of \
                 pipeline {pipeline}"
            ),
        }
    }
}

/// The progress that a host has seen in its ledger, and the pipelines that must not continue.
#[derive(Debug, Default)]
pub(crate) struct Memory(Mutex<Remembered>);

#[derive(Debug, Default)]
struct Remembered {
    marks: Marks,
    behind: BTreeMap<PipelineId, Lack>,
    late: Vec<(PipelineId, Generation)>,
}

impl Memory {
    pub(crate) fn new(marks: Marks) -> Self {
        Self(Mutex::new(Remembered {
            marks,
            ..Remembered::default()
        }))
    }

    fn lock(&self) -> MutexGuard<'_, Remembered> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The pipelines that lack only later generations, each with its newest known generation.
    pub(crate) fn late(&self) -> Vec<(PipelineId, Generation)> {
        self.lock().late.clone()
    }

    /// Records a durable write.
    pub(crate) fn note(&self, pipeline: &PipelineId, mark: ProgressMark) {
        self.lock().marks.insert(pipeline.clone(), mark);
    }

    /// Compares a ledger with the remembered marks. Call this on connecting, because a new
    /// connection may reach a different server or file.
    pub(crate) async fn compare(&self, sql: &mut impl Sql) -> Result<(), LedgerError> {
        let marks = self.lock().marks.clone();
        let mut behind = BTreeMap::new();
        let mut late = Vec::new();
        for (pipeline, mark) in marks {
            match Lack::of(sql, &pipeline, &mark).await? {
                None => {}
                Some(Lack::Generations) => late.push((pipeline, mark.generation)),
                Some(lack) => {
                    behind.insert(pipeline, lack);
                }
            }
        }
        let mut remembered = self.lock();
        (remembered.behind, remembered.late) = (behind, late);
        Ok(())
    }

    /// Fails if the ledger has lost writes of this pipeline. `remedy` supplies the advice in the
    /// error.
    pub(crate) fn check(
        &self,
        pipeline: &PipelineId,
        remedy: impl FnOnce() -> String,
    ) -> Result<(), LedgerError> {
        match self.lock().behind.get(pipeline) {
            None => Ok(()),
            Some(lack) => Err(LedgerError::Older {
                message: format!("{}. {}", lack.tell(pipeline), remedy()),
            }),
        }
    }
}
