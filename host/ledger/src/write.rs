//! The writes that both databases share. Each function leaves the transaction open. The caller
//! commits it, or rolls back if the function fails.
//!
//! SQLite allows one writer at a time. In PostgreSQL each function locks the pipeline's head row
//! before it reads, which serializes the transactions of one pipeline.

use std::collections::BTreeSet;
use std::collections::btree_map::{BTreeMap, Entry};

use serde::Serialize;
use weir_protocol::notes::Note;
use weir_protocol::{
    Answer, AttemptRecord, Confirmation, Decision, Epoch, Generation, Hash, Head, Label, Labels,
    LedgerId, Manifest, PipelineId, ProtocolError, Replacement, Resolution,
};

use crate::check::{self, DECISIONS_KEPT, Sealed};
use crate::letters::stored as letters;
use crate::questions::stored as questions;
use crate::reached::ProgressMark;
use crate::rows::{self, to_json};
use crate::sql::{Columns, Sql, Value, number, over_labels, signed};
use crate::{Holder, LedgerError};

/// How the caller must end a decision's database transaction.
pub(crate) enum Outcome {
    /// Commit, to make the decision.
    Write(ProgressMark),
    /// Nothing was written.
    Refused {
        /// The newest generation.
        generation: Generation,
        /// The newest decision.
        head: Head,
    },
}

/// The lease holder and its heartbeat counter.
pub(crate) async fn current_lease(
    sql: &mut impl Sql,
) -> Result<Option<(Holder, i64)>, LedgerError> {
    let Some(row) = sql.row("SELECT holder, counter FROM lease", &[]).await? else {
        return Ok(None);
    };
    Ok(Some((
        rows::from_json(row.bytes("holder")?, "lease")?,
        row.signed("counter")?,
    )))
}

pub(crate) async fn lease(
    sql: &mut impl Sql,
    holder: &Holder,
    counter: i64,
) -> Result<(), LedgerError> {
    let write = "INSERT INTO lease (one, holder_id, holder, counter) VALUES (1, $1, $2, $3)
         ON CONFLICT (one) DO UPDATE SET holder_id = excluded.holder_id, holder = excluded.holder, \
                 counter = excluded.counter, standing = NULL";
    let body = to_json(holder, "lease")?;
    sql.run(
        write,
        &[
            Value::Text(&holder.id),
            Value::Bytes(&body),
            Value::Number(counter),
        ],
    )
    .await?;
    Ok(())
}

/// Counts a heartbeat. The inner error says that `holder` no longer holds the lease.
pub(crate) async fn beat(
    sql: &mut impl Sql,
    holder: &Holder,
) -> Result<Result<(), LedgerError>, LedgerError> {
    let update = "UPDATE lease SET counter = counter + 1 WHERE holder_id = $1";
    if sql.run(update, &[Value::Text(&holder.id)]).await? == 1 {
        return Ok(Ok(()));
    }
    let other = current_lease(sql).await?;
    Ok(Err(LedgerError::LeaseLost {
        holder: other.map_or_else(|| "nobody".to_owned(), |(holder, _)| holder.to_string()),
    }))
}

pub(crate) async fn configurations(sql: &mut impl Sql, history: &[u8]) -> Result<(), LedgerError> {
    let write = "INSERT INTO configurations (one, body) VALUES (1, $1)
         ON CONFLICT (one) DO UPDATE SET body = excluded.body";
    sql.run(write, &[Value::Bytes(history)]).await?;
    Ok(())
}

pub(crate) async fn write_status(
    sql: &mut impl Sql,
    holder: &Holder,
    host_status: &[u8],
) -> Result<(), LedgerError> {
    sql.run(
        "UPDATE lease SET standing = $2 WHERE holder_id = $1",
        &[Value::Text(&holder.id), Value::Bytes(host_status)],
    )
    .await?;
    Ok(())
}

pub(crate) async fn release(sql: &mut impl Sql, holder: &Holder) -> Result<(), LedgerError> {
    sql.run(
        "DELETE FROM lease WHERE holder_id = $1",
        &[Value::Text(&holder.id)],
    )
    .await?;
    Ok(())
}

pub(crate) async fn raise(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    seen: Generation,
    manifest: &Manifest,
) -> Result<ProgressMark, LedgerError> {
    let old = number(seen.0)?;
    let new = number(seen.next().0)?;
    let known = pipeline_row(sql, pipeline).await?;
    let raised = match &known {
        None if seen == Generation(0) => {
            let insert = "INSERT INTO pipeline (pipeline, generation, stepped_down, head_epoch, \
                          head_hash) VALUES ($1, $2, FALSE, 0, $3)
                 ON CONFLICT DO NOTHING RETURNING generation, head_epoch, head_hash, repairs";
            sql.row(
                insert,
                &[
                    pipeline.into(),
                    new,
                    Value::Text(&Hash::GENESIS.to_string()),
                ],
            )
            .await?
        }
        None => None,
        Some(_) => {
            let update = "UPDATE pipeline SET generation = $1, stepped_down = FALSE WHERE \
                          pipeline = $2 AND generation = $3
                 RETURNING generation, head_epoch, head_hash, repairs";
            sql.row(update, &[new, pipeline.into(), old]).await?
        }
    };
    let Some(raised) = raised else {
        let found = pipeline_row(sql, pipeline)
            .await?
            .map_or(Generation(0), |known| known.generation);
        return Err(LedgerError::Fenced { ours: seen, found });
    };
    if let Some(before) = known {
        if before.stepped_down {
            sql.run(
                "DELETE FROM generation WHERE pipeline = $1 AND generation = $2",
                &[pipeline.into(), old],
            )
            .await?;
        } else {
            let owes = "UPDATE generation SET base = $1 WHERE pipeline = $2 AND generation = $3";
            sql.run(owes, &[number(before.head.epoch.0)?, pipeline.into(), old])
                .await?;
        }
    }
    if manifest.past.moved {
        letters::note_move(sql, pipeline).await?;
    }
    let (body, hash) = body(manifest, "manifest")?;
    let insert = "INSERT INTO generation (pipeline, generation, base, manifest, hash) VALUES ($1, \
                  $2, NULL, $3, $4)";
    sql.run(
        insert,
        &[
            pipeline.into(),
            new,
            Value::Bytes(&body),
            Value::Text(&hash),
        ],
    )
    .await?;
    ProgressMark::of(&raised)
}

pub(crate) async fn replace_names(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    generation: Generation,
    names: &BTreeMap<String, String>,
) -> Result<(), LedgerError> {
    fenced(sql, pipeline, generation).await?;
    for row in sql
        .rows(
            "SELECT generation, manifest AS body, hash FROM generation WHERE pipeline = $1",
            &[pipeline.into()],
        )
        .await?
    {
        let (mut manifest, _) = rows::body::<Manifest>(&row, "manifest")?;
        manifest.replace_names(names);
        update_manifest(sql, pipeline, row.signed("generation")?, &manifest).await?;
    }
    Ok(())
}

pub(crate) async fn extend_manifest(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    generation: Generation,
    manifest: &Manifest,
) -> Result<(), LedgerError> {
    running(sql, pipeline, generation).await?;
    update_manifest(sql, pipeline, signed(generation.0)?, manifest).await
}

async fn update_manifest(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    generation: i64,
    manifest: &Manifest,
) -> Result<(), LedgerError> {
    let (body, hash) = body(manifest, "manifest")?;
    let update =
        "UPDATE generation SET manifest = $3, hash = $4 WHERE pipeline = $1 AND generation = $2";
    let values = [
        pipeline.into(),
        Value::Number(generation),
        Value::Bytes(&body),
        Value::Text(&hash),
    ];
    sql.run(update, &values).await.map(drop)
}

pub(crate) async fn decide(
    sql: &mut impl Sql,
    decision: &Decision,
    sealed: &Sealed,
    confirmations: &[Confirmation],
) -> Result<Outcome, LedgerError> {
    let pipeline = &decision.pipeline;
    let hash = sealed.head.hash.to_string();
    let epoch = number(decision.epoch.0)?;
    let extend = "UPDATE pipeline SET head_epoch = $1, head_hash = $2
         WHERE pipeline = $3 AND generation = $4 AND stepped_down = FALSE AND head_epoch = $5 AND \
                  head_hash = $6
         RETURNING generation, head_epoch, head_hash, repairs";
    let base_hash = decision.base_hash.to_string();
    let values = [
        epoch,
        Value::Text(&hash),
        pipeline.into(),
        number(decision.generation.0)?,
        number(decision.base.0)?,
        Value::Text(&base_hash),
    ];
    let Some(extended) = sql.row(extend, &values).await? else {
        return not_extended(sql, decision, sealed, confirmations).await;
    };
    let insert =
        "INSERT INTO decision (pipeline, epoch, snapshot, hash, body) VALUES ($1, $2, $3, $4, $5)";
    let values = [
        pipeline.into(),
        epoch,
        Value::Flag(decision.snapshot),
        Value::Text(&hash),
        Value::Bytes(&sealed.bytes),
    ];
    sql.run(insert, &values).await?;
    let labels: Vec<&Label> = decision
        .handles
        .iter()
        .map(|handle| &handle.transaction.label)
        .collect();
    name_handles(sql, pipeline, &labels, decision.epoch).await?;
    write_confirmations(sql, pipeline, confirmations).await?;
    letters::follow_decision(sql, decision).await?;
    if decision.is_rewind() {
        questions::remove_all(sql, pipeline).await?;
    }
    prune(sql, pipeline, sealed.head.epoch).await?;
    crate::finished::follow_decision(sql, decision).await?;
    Ok(Outcome::Write(ProgressMark::of(&extended)?))
}

/// The head did not match. Checks whether the same decision was already made.
async fn not_extended(
    sql: &mut impl Sql,
    decision: &Decision,
    sealed: &Sealed,
    confirmations: &[Confirmation],
) -> Result<Outcome, LedgerError> {
    let pipeline = &decision.pipeline;
    let ours = decision.generation;
    let Some(known) = pipeline_row(sql, pipeline).await? else {
        return Ok(Outcome::Refused {
            generation: Generation(0),
            head: Head::GENESIS,
        });
    };
    let find = "SELECT hash, body FROM decision WHERE pipeline = $1 AND epoch = $2";
    let found = sql
        .row(find, &[pipeline.into(), number(decision.epoch.0)?])
        .await?;
    if let Some(row) = &found {
        let (_, hash) = rows::body::<Decision>(row, "checkpoint")?;
        if hash == sealed.head.hash {
            if known.generation == ours {
                write_confirmations(sql, pipeline, confirmations).await?;
            }
            return Ok(Outcome::Write(touch(sql, pipeline).await?));
        }
    }
    if known.generation == ours && known.stepped_down {
        return Err(ProtocolError::SteppedDown { generation: ours }.into());
    }
    if found.is_none() && decision.epoch <= known.head.epoch {
        // The epoch was pruned, so the outcome of this decision is unknown.
        return Err(LedgerError::Fenced {
            ours,
            found: known.generation,
        });
    }
    Ok(Outcome::Refused {
        generation: known.generation,
        head: known.head,
    })
}

pub(crate) async fn confirm(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    generation: Generation,
    confirmations: &[Confirmation],
) -> Result<(), LedgerError> {
    fenced(sql, pipeline, generation).await?;
    write_confirmations(sql, pipeline, confirmations).await
}

pub(crate) async fn replace(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    generation: Generation,
    replacement: &Replacement,
) -> Result<ProgressMark, LedgerError> {
    running(sql, pipeline, generation).await?;
    let (body, hash) = body(replacement, "replacement")?;
    let lost = Value::Text(replacement.lost.as_str());
    let same = "SELECT 1 FROM replacement WHERE pipeline = $1 AND lost = $2 AND hash = $3";
    if sql
        .row(same, &[pipeline.into(), lost, Value::Text(&hash)])
        .await?
        .is_some()
    {
        return touch(sql, pipeline).await;
    }
    let named = named(sql, pipeline, &replacement.lost).await?;
    let open = named
        .filter(|lost| !lost.is_visible() && !lost.replaced)
        .ok_or_else(|| check::unnamed(&replacement.lost))?;
    let labels = check::replacement(replacement, open.epoch)?;
    let label = &replacement.handle.transaction.label;
    name_handles(sql, pipeline, &labels, open.epoch).await?;
    let insert =
        "INSERT INTO replacement (pipeline, lost, label, hash, body) VALUES ($1, $2, $3, $4, $5)";
    sql.run(
        insert,
        &[
            pipeline.into(),
            lost,
            Value::Text(label.as_str()),
            Value::Text(&hash),
            Value::Bytes(&body),
        ],
    )
    .await?;
    repaired(sql, pipeline).await
}

pub(crate) async fn attempt(
    sql: &mut impl Sql,
    ledger: LedgerId,
    pipeline: &PipelineId,
    generation: Generation,
    attempt: &AttemptRecord,
    aborted: &[Label],
) -> Result<(), LedgerError> {
    let labels = Labels::new(ledger, pipeline.clone());
    let label = labels
        .transaction(
            &attempt.sink,
            generation,
            attempt.epoch,
            attempt.lane,
            attempt.attempt,
        )?
        .label;
    running(sql, pipeline, generation).await?;
    if named(sql, pipeline, &label).await?.is_some() {
        return Err(check::used_twice(&label));
    }
    let insert = "INSERT INTO attempt (pipeline, generation, label, body) VALUES ($1, $2, $3, $4)
         ON CONFLICT (pipeline, label) DO UPDATE SET body = excluded.body";
    let body = to_json(attempt, "attempt")?;
    let values = [
        pipeline.into(),
        number(generation.0)?,
        Value::Text(label.as_str()),
        Value::Bytes(&body),
    ];
    sql.run(insert, &values).await?;
    if !aborted.is_empty() {
        let delete = over_labels!(
            "DELETE FROM attempt WHERE pipeline = $2 AND generation = $3 AND label IN (SELECT \
             label FROM",
            ")"
        );
        let aborted: Vec<&Label> = aborted.iter().collect();
        sql.rows_over(delete, &aborted, &[pipeline.into(), number(generation.0)?])
            .await?;
    }
    Ok(())
}

/// With `durable`, syncs even if the same bytes were written earlier without a sync.
pub(crate) async fn save_scan_state(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    generation: Generation,
    scan_state: &[u8],
    durable: bool,
) -> Result<(), LedgerError> {
    fenced(sql, pipeline, generation).await?;
    let write = "INSERT INTO sighting (pipeline, body) VALUES ($1, $2) ON CONFLICT (pipeline) DO \
                 UPDATE SET body = excluded.body";
    sql.run(write, &[pipeline.into(), Value::Bytes(scan_state)])
        .await?;
    if durable {
        touch(sql, pipeline).await?;
    }
    Ok(())
}

pub(crate) async fn write_notes(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    generation: Generation,
    added: &[Note],
    removed: &[Note],
) -> Result<(), LedgerError> {
    fenced(sql, pipeline, generation).await?;
    for note in removed {
        sql.run(
            "DELETE FROM note WHERE pipeline = $1 AND body = $2",
            &[pipeline.into(), Value::Text(&note.to_stored())],
        )
        .await?;
    }
    for note in added {
        sql.run(
            "INSERT INTO note (pipeline, body) VALUES ($1, $2) ON CONFLICT DO NOTHING",
            &[pipeline.into(), Value::Text(&note.to_stored())],
        )
        .await?;
    }
    // A repeat must sync, too.
    touch(sql, pipeline).await.map(drop)
}

pub(crate) async fn discharge(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    generation: Generation,
    owed_by: Generation,
) -> Result<(), LedgerError> {
    fenced(sql, pipeline, generation).await?;
    if owed_by >= generation {
        return Err(ProtocolError::NotOwed {
            generation: owed_by,
        }
        .into());
    }
    let delete = "DELETE FROM generation WHERE pipeline = $1 AND generation = $2";
    sql.run(delete, &[pipeline.into(), number(owed_by.0)?])
        .await?;
    Ok(())
}

pub(crate) async fn step_down(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    generation: Generation,
) -> Result<(), LedgerError> {
    fenced(sql, pipeline, generation).await?;
    sql.run(
        "UPDATE pipeline SET stepped_down = TRUE WHERE pipeline = $1",
        &[pipeline.into()],
    )
    .await?;
    Ok(())
}

pub(crate) async fn resolve(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    resolution: &Resolution,
) -> Result<ProgressMark, LedgerError> {
    sql.lock(pipeline).await?;
    let label = &resolution.label;
    let named = named(sql, pipeline, label)
        .await?
        .filter(|named| !named.confirmed && !named.replaced);
    let named = named.ok_or_else(|| check::unnamed(label))?;
    questions::remove(sql, pipeline, label.as_str()).await?;
    match named.resolved {
        Some(answer) if answer == resolution.answer => touch(sql, pipeline).await,
        Some(Answer::Committed) => Err(check::unnamed(label)),
        Some(Answer::Lost) | None => {
            let insert = "INSERT INTO resolution (pipeline, label, answer) VALUES ($1, $2, $3)
                 ON CONFLICT (pipeline, label) DO UPDATE SET answer = excluded.answer";
            let answer = Value::Text(rows::answer(resolution.answer));
            sql.run(
                insert,
                &[pipeline.into(), Value::Text(label.as_str()), answer],
            )
            .await?;
            repaired(sql, pipeline).await
        }
    }
}

/// Forces a sync at commit. This also makes all earlier commits of any process durable, including
/// those whose answer was lost. A counter has to change, because SQLite skips unchanged rows and
/// does not sync an empty commit.
pub(crate) async fn touch(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
) -> Result<ProgressMark, LedgerError> {
    let update = "UPDATE pipeline SET touched = touched + 1 WHERE pipeline = $1 RETURNING \
                  generation, head_epoch, head_hash, repairs";
    mark(sql.row(update, &[pipeline.into()]).await?, pipeline)
}

/// Counts a replacement or a resolution.
async fn repaired(sql: &mut impl Sql, pipeline: &PipelineId) -> Result<ProgressMark, LedgerError> {
    let update = "UPDATE pipeline SET repairs = repairs + 1 WHERE pipeline = $1 RETURNING \
                  generation, head_epoch, head_hash, repairs";
    mark(sql.row(update, &[pipeline.into()]).await?, pipeline)
}

fn mark(row: Option<impl Columns>, pipeline: &PipelineId) -> Result<ProgressMark, LedgerError> {
    ProgressMark::of(&row.ok_or_else(|| {
        LedgerError::corrupt(format!("the ledger no longer has pipeline {pipeline}"))
    })?)
}

/// Raises a pipeline to a generation that the host remembers and this ledger has lost. Each
/// generation in between may have left transactions at the targets, which the next sweep aborts.
/// Returns whether anything changed.
pub(crate) async fn catch_up(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    to: Generation,
) -> Result<bool, LedgerError> {
    let behind = "SELECT g.generation AS generation, manifest AS body, hash FROM pipeline p
         JOIN generation g ON g.pipeline = p.pipeline AND g.generation = p.generation WHERE \
                  p.pipeline = $1 AND p.generation < $2";
    let mut caught_up = false;
    while let Some(row) = sql.row(behind, &[pipeline.into(), number(to.0)?]).await? {
        let (manifest, _) = rows::body::<Manifest>(&row, "manifest")?;
        raise(
            sql,
            pipeline,
            Generation(row.unsigned("generation")?),
            &manifest,
        )
        .await?;
        caught_up = true;
    }
    Ok(caught_up)
}

/// The head row of a pipeline.
pub(crate) struct PipelineRow {
    generation: Generation,
    stepped_down: bool,
    head: Head,
}

/// Locks the pipeline and reads its head row.
async fn pipeline_row(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
) -> Result<Option<PipelineRow>, LedgerError> {
    sql.lock(pipeline).await?;
    let select =
        "SELECT generation, stepped_down, head_epoch, head_hash FROM pipeline WHERE pipeline = $1";
    let Some(row) = sql.row(select, &[pipeline.into()]).await? else {
        return Ok(None);
    };
    let generation = Generation(row.unsigned("generation")?);
    Ok(Some(PipelineRow {
        generation,
        stepped_down: row.flag("stepped_down")?,
        head: rows::head(&row)?,
    }))
}

/// The pipeline, if that generation is its newest.
pub(crate) async fn fenced(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    ours: Generation,
) -> Result<PipelineRow, LedgerError> {
    match pipeline_row(sql, pipeline).await? {
        Some(known) if known.generation == ours => Ok(known),
        other => Err(LedgerError::Fenced {
            ours,
            found: other.map_or(Generation(0), |known| known.generation),
        }),
    }
}

/// Like [`fenced`], but also fails if the generation has stepped down.
async fn running(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    ours: Generation,
) -> Result<(), LedgerError> {
    if fenced(sql, pipeline, ours).await?.stepped_down {
        return Err(ProtocolError::SteppedDown { generation: ours }.into());
    }
    Ok(())
}

/// A transaction that a kept decision or a replacement names.
struct NamedHandle {
    epoch: Epoch,
    confirmed: bool,
    replaced: bool,
    resolved: Option<Answer>,
}

impl NamedHandle {
    fn is_visible(&self) -> bool {
        self.confirmed || self.resolved == Some(Answer::Committed)
    }
}

async fn named(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    label: &Label,
) -> Result<Option<NamedHandle>, LedgerError> {
    Ok(all_named(sql, pipeline, &[label]).await?.remove(label))
}

/// Returns those labels that a decision or a replacement names.
async fn all_named(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    labels: &[&Label],
) -> Result<BTreeMap<Label, NamedHandle>, LedgerError> {
    let select = over_labels!(
        "SELECT label, epoch, EXISTS (SELECT 1 FROM confirmation c WHERE c.pipeline = h.pipeline \
         AND c.label = h.label) AS confirmed,
             EXISTS (SELECT 1 FROM replacement r WHERE r.pipeline = h.pipeline AND r.lost = \
         h.label) AS replaced,
             (SELECT answer FROM resolution s WHERE s.pipeline = h.pipeline AND s.label = h.label) \
         AS resolved
         FROM handle h WHERE pipeline = $2 AND label IN (SELECT label FROM",
        ")"
    );
    let mut all = BTreeMap::new();
    for row in sql.rows_over(select, labels, &[pipeline.into()]).await? {
        let resolved = row
            .text_or_null("resolved")?
            .map(rows::parse_answer)
            .transpose()?;
        let epoch = Epoch(row.unsigned("epoch")?);
        let named = NamedHandle {
            epoch,
            confirmed: row.flag("confirmed")?,
            replaced: row.flag("replaced")?,
            resolved,
        };
        all.insert(rows::name(row.text("label")?)?, named);
    }
    Ok(all)
}

/// Records that a decision or a replacement names these transactions. Their attempts then need no
/// sweep.
async fn name_handles(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    labels: &[&Label],
    epoch: Epoch,
) -> Result<(), LedgerError> {
    if labels.is_empty() {
        return Ok(());
    }
    let insert = over_labels!(
        "INSERT INTO handle (pipeline, label, epoch) SELECT $2, label, $3 FROM",
        "WHERE TRUE ON CONFLICT DO NOTHING RETURNING label"
    );
    let new = sql
        .rows_over(insert, labels, &[pipeline.into(), number(epoch.0)?])
        .await?;
    let new: BTreeSet<&str> = new
        .iter()
        .map(|row| row.text("label"))
        .collect::<Result<_, _>>()?;
    if let Some(known) = labels.iter().find(|label| !new.contains(label.as_str())) {
        return Err(check::used_twice(known));
    }
    let delete = over_labels!(
        "DELETE FROM attempt WHERE pipeline = $2 AND label IN (SELECT label FROM",
        ")"
    );
    sql.rows_over(delete, labels, &[pipeline.into()]).await?;
    Ok(())
}

async fn write_confirmations(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    confirmations: &[Confirmation],
) -> Result<(), LedgerError> {
    if confirmations.is_empty() {
        return Ok(());
    }
    let labels: Vec<&Label> = confirmations
        .iter()
        .map(|confirmation| &confirmation.label)
        .collect();
    let mut named = all_named(sql, pipeline, &labels).await?;
    let mut news: BTreeMap<&str, Vec<&Label>> = BTreeMap::new();
    let mut once: BTreeMap<Epoch, CommittedOnce> = BTreeMap::new();
    for confirmation in confirmations {
        check::confirmation(confirmation)?;
        let label = &confirmation.label;
        match named
            .get_mut(label)
            .filter(|handle| handle.epoch == confirmation.epoch)
        {
            Some(handle) if handle.is_visible() => {}
            Some(handle) if !handle.replaced => {
                handle.confirmed = true;
                news.entry(rows::verdict(confirmation.verdict))
                    .or_default()
                    .push(label);
            }
            // A decision is pruned once every handle of it is confirmed.
            None if is_pruned(sql, pipeline, confirmation.epoch).await? => {}
            None => {
                let known = match once.entry(confirmation.epoch) {
                    Entry::Occupied(known) => known.into_mut(),
                    Entry::Vacant(unknown) => {
                        unknown.insert(CommittedOnce::of(sql, pipeline, confirmation.epoch).await?)
                    }
                };
                if !known.told.contains(label) {
                    return Err(check::unnamed(label));
                }
                if known.visible.insert(label) {
                    news.entry(rows::verdict(confirmation.verdict))
                        .or_default()
                        .push(label);
                }
            }
            Some(_) => return Err(check::unnamed(label)),
        }
    }
    for (epoch, known) in once {
        name_handles(
            sql,
            pipeline,
            &known.visible.into_iter().collect::<Vec<_>>(),
            epoch,
        )
        .await?;
    }
    for (verdict, labels) in news {
        let insert = over_labels!(
            "INSERT INTO confirmation (pipeline, label, verdict) SELECT $2, label, $3 FROM",
            ""
        );
        sql.rows_over(insert, &labels, &[pipeline.into(), Value::Text(verdict)])
            .await?;
    }
    Ok(())
}

/// An epoch's at-most-once transactions. They enter the `handle` table only when confirmed, because
/// no host owes their commit.
struct CommittedOnce<'c> {
    /// The labels that the epoch's decision lists.
    told: BTreeSet<Label>,
    visible: BTreeSet<&'c Label>,
}

impl CommittedOnce<'_> {
    async fn of(
        sql: &mut impl Sql,
        pipeline: &PipelineId,
        epoch: Epoch,
    ) -> Result<Self, LedgerError> {
        let select = "SELECT hash, body FROM decision WHERE pipeline = $1 AND epoch = $2";
        let row = sql
            .row(select, &[pipeline.into(), number(epoch.0)?])
            .await?;
        let decision = row
            .map(|row| rows::body::<Decision>(&row, "checkpoint"))
            .transpose()?;
        let told = decision
            .into_iter()
            .flat_map(|(decision, _)| decision.once)
            .map(|once| once.transaction.label)
            .collect();
        Ok(Self {
            told,
            visible: BTreeSet::new(),
        })
    }
}

async fn is_pruned(
    sql: &mut impl Sql,
    pipeline: &PipelineId,
    epoch: Epoch,
) -> Result<bool, LedgerError> {
    let select = "SELECT 1 FROM pipeline WHERE pipeline = $1 AND $2 >= 1 AND $2 <= head_epoch
             AND NOT EXISTS (SELECT 1 FROM decision WHERE pipeline = $1 AND epoch = $2)";
    Ok(sql
        .row(select, &[pipeline.into(), number(epoch.0)?])
        .await?
        .is_some())
}

/// Deletes decisions that precede both the newest [`DECISIONS_KEPT`] and the newest snapshot, if
/// all their handles are visible or replaced.
async fn prune(sql: &mut impl Sql, pipeline: &PipelineId, head: Epoch) -> Result<(), LedgerError> {
    let delete = "DELETE FROM decision WHERE pipeline = $1 AND epoch <= $2
             AND epoch < (SELECT coalesce(max(epoch), 0) FROM decision WHERE pipeline = $1 AND \
                  snapshot = TRUE)
             AND NOT EXISTS (SELECT 1 FROM unconfirmed u WHERE u.pipeline = decision.pipeline AND \
                  u.epoch = decision.epoch)";
    let newest_gone = number(head.0.saturating_sub(DECISIONS_KEPT))?;
    sql.run(delete, &[pipeline.into(), newest_gone]).await?;
    Ok(())
}

/// A value's bytes and the hash that is stored beside them.
fn body<T: Serialize>(value: &T, what: &'static str) -> Result<(Vec<u8>, String), LedgerError> {
    let bytes = to_json(value, what)?;
    let hash = Hash::of(&bytes).to_string();
    Ok((bytes, hash))
}
