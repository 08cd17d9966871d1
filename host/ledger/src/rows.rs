//! Converts rows to facts, and has the helpers that reading and writing share. Values are checked
//! against their stored hashes, and decisions against their hash chain.

use std::collections::BTreeSet;

use serde::de::DeserializeOwned;
use weir_protocol::notes::Note;
use weir_protocol::{
    Answer, AttemptRecord, Confirmation, Decision, Epoch, Generation, Hash, Head, Label, LedgerId,
    Manifest, PipelineFacts, PipelineId, Replacement, Resolution, SweepDebt, Verdict,
};

use crate::sql::{Columns, Sql, Value, number};
use crate::{LedgerError, PipelineSummary};

/// Which decisions are wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Extent {
    /// Those that a start needs: all since the newest snapshot, and all with an unconfirmed handle.
    Needed,
    /// All that are kept.
    Kept,
}

pub(crate) async fn ledger_id(sql: &mut impl Sql) -> Result<LedgerId, LedgerError> {
    let row = sql.row("SELECT id FROM ledger", &[]).await?;
    let row = row.ok_or_else(|| LedgerError::corrupt("it has no id"))?;
    name(row.text("id")?)
}

pub(crate) async fn summaries(sql: &mut impl Sql) -> Result<Vec<PipelineSummary>, LedgerError> {
    let rows = sql
        .rows(
            "SELECT pipeline, generation, head_epoch, head_hash FROM pipeline ORDER BY pipeline",
            &[],
        )
        .await?;
    rows.iter().map(summary).collect()
}

fn summary(row: &impl Columns) -> Result<PipelineSummary, LedgerError> {
    let generation = Generation(row.unsigned("generation")?);
    Ok(PipelineSummary {
        pipeline: name(row.text("pipeline")?)?,
        generation,
        head: head(row)?,
    })
}

/// Call this within a transaction that reads one snapshot of the database.
pub(crate) async fn facts(
    sql: &mut impl Sql,
    ledger: LedgerId,
    pipeline: &PipelineId,
    extent: Extent,
) -> Result<Option<PipelineFacts>, LedgerError> {
    let select = "SELECT p.generation AS generation, stepped_down, head_epoch, head_hash, \
                  g.manifest AS body, g.hash AS hash
         FROM pipeline p LEFT JOIN generation g ON g.pipeline = p.pipeline AND g.generation = \
                  p.generation WHERE p.pipeline = $1";
    let Some(row) = sql.row(select, &[pipeline.into()]).await? else {
        return Ok(None);
    };
    let (decisions, hashes) = decisions(sql, pipeline, extent).await?;
    let epochs: BTreeSet<Epoch> = decisions.iter().map(|decision| decision.epoch).collect();
    let generation = Generation(row.unsigned("generation")?);
    let facts = PipelineFacts {
        pipeline: pipeline.clone(),
        ledger,
        generation,
        manifest: body::<Manifest>(&row, "manifest")?.0,
        head: head(&row)?,
        confirmations: confirmations(sql, pipeline, &epochs).await?,
        replacements: replacements(sql, pipeline, &epochs).await?,
        resolutions: resolutions(sql, pipeline, &epochs).await?,
        decisions,
        debts: debts(sql, pipeline).await?,
        undecided_may_exist: !row.flag("stepped_down")?,
        attempts: attempts(sql, pipeline, generation).await?,
    };
    facts
        .check_chain(&hashes)
        .map_err(|error| LedgerError::corrupt(format!("pipeline {pipeline}: {error}")))?;
    Ok(Some(facts))
}

/// The decisions, and the hash of each.
async fn decisions(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    extent: Extent,
) -> Result<(Vec<Decision>, Vec<Hash>), LedgerError> {
    let select = "SELECT epoch, snapshot, hash, body FROM decision d WHERE pipeline = $1 AND ($2
             OR epoch >= (SELECT coalesce(max(epoch), 0) FROM decision WHERE pipeline = $1 AND \
                  snapshot = TRUE)
             OR EXISTS (SELECT 1 FROM unconfirmed u WHERE u.pipeline = d.pipeline AND u.epoch = \
                  d.epoch))
         ORDER BY epoch";
    let rows = sql
        .rows(
            select,
            &[pipeline.into(), Value::Flag(extent == Extent::Kept)],
        )
        .await?;
    let mut decisions = Vec::new();
    let mut hashes = Vec::new();
    for row in rows {
        let (decision, hash) = body::<Decision>(&row, "checkpoint")?;
        let epoch = Epoch(row.unsigned("epoch")?);
        if decision.epoch != epoch
            || decision.pipeline != *pipeline
            || decision.snapshot != row.flag("snapshot")?
        {
            return Err(LedgerError::corrupt(format!(
                "the checkpoint stored for epoch {epoch} of pipeline {pipeline} does not match \
                 its row"
            )));
        }
        decisions.push(decision);
        hashes.push(hash);
    }
    Ok((decisions, hashes))
}

async fn confirmations(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    epochs: &BTreeSet<Epoch>,
) -> Result<Vec<Confirmation>, LedgerError> {
    let select = "SELECT h.epoch AS epoch, c.label AS label, verdict FROM confirmation c
         JOIN handle h ON h.pipeline = c.pipeline AND h.label = c.label WHERE c.pipeline = $1 \
                  ORDER BY h.epoch, c.label";
    let mut confirmations = Vec::new();
    for row in &sql.rows(select, &[pipeline.into()]).await? {
        let epoch = Epoch(row.unsigned("epoch")?);
        let verdict = match row.text("verdict")? {
            COMMITTED => Verdict::Committed,
            ALREADY_COMMITTED => Verdict::AlreadyCommitted,
            other => {
                return Err(LedgerError::corrupt(format!(
                    "a confirmation has the verdict {other:?}"
                )));
            }
        };
        if epochs.contains(&epoch) {
            confirmations.push(Confirmation {
                epoch,
                label: name::<Label>(row.text("label")?)?,
                verdict,
            });
        }
    }
    Ok(confirmations)
}

async fn replacements(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    epochs: &BTreeSet<Epoch>,
) -> Result<Vec<Replacement>, LedgerError> {
    let mut replacements = Vec::new();
    for row in &sql
        .rows(
            "SELECT hash, body FROM replacement WHERE pipeline = $1 ORDER BY number",
            &[pipeline.into()],
        )
        .await?
    {
        let (replacement, _) = body::<Replacement>(row, "replacement")?;
        if epochs.contains(&replacement.handle.transaction.epoch) {
            replacements.push(replacement);
        }
    }
    Ok(replacements)
}

async fn resolutions(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    epochs: &BTreeSet<Epoch>,
) -> Result<Vec<Resolution>, LedgerError> {
    let select = "SELECT h.epoch AS epoch, s.label AS label, answer FROM resolution s
         JOIN handle h ON h.pipeline = s.pipeline AND h.label = s.label WHERE s.pipeline = $1 \
                  ORDER BY h.epoch, s.label";
    let mut resolutions = Vec::new();
    for row in &sql.rows(select, &[pipeline.into()]).await? {
        let answer = parse_answer(row.text("answer")?)?;
        if epochs.contains(&Epoch(row.unsigned("epoch")?)) {
            resolutions.push(Resolution {
                label: name(row.text("label")?)?,
                answer,
            });
        }
    }
    Ok(resolutions)
}

async fn debts(sql: &mut impl Sql, pipeline: &PipelineId) -> Result<Vec<SweepDebt>, LedgerError> {
    let select = "SELECT generation, base, manifest AS body, hash FROM generation WHERE pipeline \
                  = $1 AND base IS NOT NULL ORDER BY generation";
    let rows = sql.rows(select, &[pipeline.into()]).await?;
    let mut debts = Vec::with_capacity(rows.len());
    for row in &rows {
        let generation = Generation(row.unsigned("generation")?);
        debts.push(SweepDebt {
            generation,
            base: Epoch(row.unsigned("base")?),
            manifest: body::<Manifest>(row, "manifest")?.0,
            attempts: attempts(sql, pipeline, generation).await?,
        });
    }
    Ok(debts)
}

async fn attempts(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    generation: Generation,
) -> Result<Vec<AttemptRecord>, LedgerError> {
    let select = "SELECT body FROM attempt WHERE pipeline = $1 AND generation = $2";
    let rows = sql
        .rows(select, &[pipeline.into(), number(generation.0)?])
        .await?;
    let mut attempts: Vec<AttemptRecord> = rows
        .iter()
        .map(|row| from_json(row.bytes("body")?, "attempt"))
        .collect::<Result<_, _>>()?;
    attempts.sort();
    Ok(attempts)
}

/// The pipeline status that the lease holder stored. Older ledgers lack this column.
pub(crate) async fn host_status(sql: &mut impl Sql) -> Result<Option<Vec<u8>>, LedgerError> {
    let row = sql.row("SELECT * FROM lease", &[]).await?;
    Ok(row.and_then(|row| {
        row.bytes_or_null("standing")
            .ok()
            .flatten()
            .map(<[u8]>::to_vec)
    }))
}

pub(crate) async fn notes(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
) -> Result<Vec<Note>, LedgerError> {
    let rows = sql
        .rows(
            "SELECT body FROM note WHERE pipeline = $1 ORDER BY body",
            &[pipeline.into()],
        )
        .await?;
    rows.iter()
        .map(|row| crate::check::note(pipeline, row.text("body")?))
        .collect()
}

pub(crate) async fn scan_state(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
) -> Result<Option<Vec<u8>>, LedgerError> {
    let row = sql
        .row(
            "SELECT body FROM sighting WHERE pipeline = $1",
            &[pipeline.into()],
        )
        .await?;
    row.map(|row| row.bytes("body").map(<[u8]>::to_vec))
        .transpose()
}

pub(crate) async fn configurations(sql: &mut impl Sql) -> Result<Option<Vec<u8>>, LedgerError> {
    let row = sql.row("SELECT body FROM configurations", &[]).await?;
    row.map(|row| row.bytes("body").map(<[u8]>::to_vec))
        .transpose()
}

/// Checks the column `body` against the column `hash`, and decodes it.
pub(crate) fn body<T: DeserializeOwned>(
    row: &impl Columns,
    what: &str,
) -> Result<(T, Hash), LedgerError> {
    let (Some(bytes), Some(hash)) = (row.bytes_or_null("body")?, row.text_or_null("hash")?) else {
        return Err(LedgerError::corrupt(format!("a stored {what} is missing")));
    };
    let hash: Hash = name(hash)?;
    if Hash::of(bytes) != hash {
        return Err(LedgerError::corrupt(format!(
            "the bytes of a stored {what} do not have the hash {hash} that they were written with"
        )));
    }
    Ok((from_json(bytes, what)?, hash))
}

pub(crate) fn head(row: &impl Columns) -> Result<Head, LedgerError> {
    Ok(Head {
        epoch: Epoch(row.unsigned("head_epoch")?),
        hash: name(row.text("head_hash")?)?,
    })
}

pub(crate) fn from_json<T: DeserializeOwned>(bytes: &[u8], what: &str) -> Result<T, LedgerError> {
    serde_json::from_slice(bytes)
        .map_err(|error| LedgerError::corrupt(format!("a stored {what} cannot be read: {error}")))
}

pub(crate) fn to_json<T: serde::Serialize>(
    value: &T,
    what: &'static str,
) -> Result<Vec<u8>, LedgerError> {
    serde_json::to_vec(value)
        .map_err(|source| weir_protocol::ProtocolError::Encode { what, source }.into())
}

const COMMITTED: &str = "committed";
const ALREADY_COMMITTED: &str = "already-committed";
const LOST: &str = "lost";

/// The text of a verdict. Only the first two are ever stored.
pub(crate) fn verdict(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Committed => COMMITTED,
        Verdict::AlreadyCommitted => ALREADY_COMMITTED,
        Verdict::Lost => LOST,
        Verdict::Unknown => "unknown",
    }
}

/// The stored text of an operator's answer.
pub(crate) fn answer(answer: Answer) -> &'static str {
    match answer {
        Answer::Committed => COMMITTED,
        Answer::Lost => LOST,
    }
}

pub(crate) fn parse_answer(text: &str) -> Result<Answer, LedgerError> {
    match text {
        COMMITTED => Ok(Answer::Committed),
        LOST => Ok(Answer::Lost),
        other => Err(LedgerError::corrupt(format!(
            "a resolved transaction has the unknown outcome {other:?}"
        ))),
    }
}

/// Parses and validates a stored name, id or hash.
pub(crate) fn name<T: TryFrom<String, Error = weir_protocol::ProtocolError>>(
    text: &str,
) -> Result<T, LedgerError> {
    T::try_from(text.to_owned()).map_err(|error| LedgerError::corrupt(error.to_string()))
}
