//! Prevents one record id from naming two different records. An idempotent sink holds undecided
//! records, and an edit of a file or a step can give their numbers to others.
//! docs/internals/design/file-sources.md has the sequences.
//!
//! The ledger's notes say what the sink may hold, `compare` reads those records again, and
//! `conflicts` checks other pipelines.

mod compare;

pub(crate) mod conflicts;

use std::collections::{BTreeMap, BTreeSet};

use weir_ledger::{Ledger, LedgerError, QuestionChange};
use weir_protocol::notes::Note;
use weir_protocol::record_ids::{IdAction, IdCheck, RecordsToCompare};
use weir_protocol::{Epoch, Hash, PipelineFacts, PipelineId, Positions, SinkId, SplitId};

use crate::base::{codes, questions};

use crate::base::stop::Stop;
use crate::effects::context::GenerationContext;
use compare::RecordComparison;

/// The most splits that an error message names.
const SPLITS_NAMED: usize = 5;

/// Removes the notes about undecided records in idempotent sinks, together with the question about
/// them.
pub async fn forget(ledger: &dyn Ledger, facts: &PipelineFacts) -> Result<(), LedgerError> {
    let change = QuestionChange::Close {
        id: questions::ABOUT_IDS.to_owned(),
        generation: facts.generation,
        added: Vec::new(),
        removed: read_notes(ledger, &facts.pipeline).await?,
    };
    let written = ledger.write_question(&facts.pipeline, &change);
    written.await.map(drop)
}

/// Checks that the ids in idempotent sinks still name the same records, and notes that this
/// generation writes. Call this before the generation writes.
///
/// `positions` are the positions from which the generation reads, and `corrected` are those among
/// them that lie in edited files. `listed` are the splits that it will read.
pub(crate) async fn open(
    context: &GenerationContext,
    head: Epoch,
    listed: &[SplitId],
    positions: &Positions,
    corrected: &Positions,
) -> Result<(), Stop> {
    let Some(sink) = context.effects.ids.idempotent_sink() else {
        return Ok(());
    };
    let GenerationContext {
        pipeline,
        ledger,
        effects,
        ..
    } = context;
    let numbering = numbering(context);
    let is_correctable = context.source().await.is_correctable();
    let check = IdCheck {
        numbering: &numbering,
        head,
        is_correctable: is_correctable || !corrected.is_empty(),
    };
    let is_finished = |split: &SplitId| {
        context.finishes_splits && !positions.contains_key(split) && !listed.contains(split)
    };
    let stored = read_notes(&**ledger, pipeline).await?;

    let mut to_compare: BTreeMap<&SplitId, Vec<RecordsToCompare<'_>>> = BTreeMap::new();
    let mut kept = Vec::new();
    for note in &stored {
        match check.action(note, is_finished) {
            IdAction::Delete => {}
            IdAction::Keep(note) => kept.push(note),
            IdAction::Compare(sent) => to_compare.entry(sent.split).or_default().push(sent),
        }
    }
    kept.extend(verify_sent(context, sink, &numbering, positions, to_compare).await?);

    for note in &kept {
        if let Note::IdsUnknown {
            numbering: earlier, ..
        } = note
        {
            let steps_differ = *earlier != numbering;
            if steps_differ || !corrected.is_empty() {
                return Err(ids_may_have_changed_error(
                    context,
                    sink,
                    positions,
                    corrected,
                    steps_differ,
                )
                .await);
            }
        }
    }
    kept.push(Note::IdsOpen {
        numbering,
        generation: effects.generation,
    });
    replace_notes(context, &stored, &kept)
        .await
        .map_err(Stop::from_ledger)
}

/// Reads sent records again, and fails if any of their ids now names another record. Returns the
/// notes that are still needed. `numbering` is that of the starting generation.
async fn verify_sent(
    context: &GenerationContext,
    sink: &SinkId,
    numbering: &str,
    positions: &Positions,
    to_compare: BTreeMap<&SplitId, Vec<RecordsToCompare<'_>>>,
) -> Result<Vec<Note>, Stop> {
    let mut kept = Vec::new();
    let mut moved = Vec::new();
    for (split, of_split) in to_compare {
        let records: Vec<_> = of_split.iter().map(|sent| sent.records).collect();
        let results = compare::all(context, split, positions.get(split), &records).await?;
        for (sent, result) in of_split.into_iter().zip(results) {
            match result {
                RecordComparison::Decided => {}
                RecordComparison::Same => kept.push(Note::IdsSent {
                    numbering: numbering.to_owned(),
                    split: split.clone(),
                    records: sent.records,
                    epoch: sent.epoch,
                }),
                RecordComparison::PartlyDecided => kept.push(Note::IdsUnknown {
                    numbering: sent.numbering.to_owned(),
                    epoch: sent.epoch,
                }),
                RecordComparison::Other => moved.push(sent),
            }
        }
    }
    if !moved.is_empty() {
        return Err(ids_changed_error(context, sink, &moved).await);
    }
    Ok(kept)
}

/// Notes which undecided records this generation has sent to idempotent sinks. Call this when the
/// generation ends cleanly. `is_done` says that it has delivered everything that earlier
/// generations can have read.
pub(crate) async fn close(
    context: &GenerationContext,
    head: Epoch,
    is_done: bool,
) -> Result<(), LedgerError> {
    let GenerationContext {
        pipeline,
        ledger,
        effects,
        ..
    } = context;
    let stored = read_notes(&**ledger, pipeline).await?;
    let numbering = numbering(context);
    let sent = effects.ids.take_undecided();
    let sent_up_to = BTreeMap::from_iter(sent.iter().map(|(split, records)| (split, records.end)));
    let is_needed = |note: &&Note| match note {
        _ if is_done => false,
        Note::IdsOpen { generation, .. } => *generation != effects.generation,
        Note::IdsSent { split, records, .. } => {
            sent_up_to.get(split).is_none_or(|end| *end < records.end)
        }
        _ => true,
    };
    let mut kept = Vec::from_iter(stored.iter().filter(is_needed).cloned());
    kept.extend(sent.iter().map(|(split, records)| Note::IdsSent {
        numbering: numbering.clone(),
        split: split.clone(),
        records: *records,
        epoch: head,
    }));
    replace_notes(context, &stored, &kept).await
}

/// Reads the ledger's notes about the undecided records in idempotent sinks.
async fn read_notes(ledger: &dyn Ledger, pipeline: &PipelineId) -> Result<Vec<Note>, LedgerError> {
    let mut notes = ledger.notes(pipeline).await?;
    notes.retain(Note::is_about_ids);
    Ok(notes)
}

/// Replaces the notes `old` with the notes `new`, in one durable write.
async fn replace_notes(
    context: &GenerationContext,
    old: &[Note],
    new: &[Note],
) -> Result<(), LedgerError> {
    let old: BTreeSet<Note> = old.iter().cloned().collect();
    let new: BTreeSet<Note> = new.iter().cloned().collect();
    if old == new {
        return Ok(());
    }
    let added: Vec<Note> = new.difference(&old).cloned().collect();
    let removed: Vec<Note> = old.difference(&new).cloned().collect();
    context
        .ledger
        .write_notes(
            &context.pipeline,
            context.effects.generation,
            &added,
            &removed,
        )
        .await
}

/// A hash of the settings that give records their ids.
fn numbering(context: &GenerationContext) -> String {
    let steps = Vec::from_iter(
        context
            .settings
            .steps
            .before
            .iter()
            .map(|step| step.definition()),
    );
    let settings = serde_json::json!([context.manifest().past.own_ids, steps]).to_string();
    format!("{:.16}", Hash::of(settings.as_bytes()).to_string())
}

async fn ids_changed_error(
    context: &GenerationContext,
    sink: &SinkId,
    moved: &[RecordsToCompare<'_>],
) -> Stop {
    let mut splits: BTreeMap<&SplitId, (u64, u64)> = BTreeMap::new();
    for sent in moved {
        let records = sent.records;
        let (first, end) = splits
            .entry(sent.split)
            .or_insert((records.first, records.end));
        *first = records.first.min(*first);
        *end = records.end.max(*end);
    }
    let source = context.source().await;
    let lines = splits.iter().map(|(split, (first, end))| {
        format!(
            "records {first} to {} of split {} ({})",
            end - 1,
            context.effects.ids.name(split),
            source.describe(split, None)
        )
    });
    let fact = format!(
        "sink {sink} may already hold the following records of an incomplete checkpoint, and the \
         source or the steps now produce different records with the same ids:"
    );
    stop(
        &fact,
        lines.collect(),
        " Undo the change. Correct only the rejected records, without adding or removing \
         any, or add a `dead_letter` sink.",
    )
}

async fn ids_may_have_changed_error(
    context: &GenerationContext,
    sink: &SinkId,
    positions: &Positions,
    corrected: &Positions,
    steps_differ: bool,
) -> Stop {
    let source = context.source().await;
    let mut lines = Vec::new();
    for (split, position) in if steps_differ { positions } else { corrected } {
        lines.push(format!(
            "the records of split {} after {}",
            context.effects.ids.name(split),
            source.describe(split, Some(position))
        ));
    }
    if steps_differ {
        lines.push(
            "the records of each split that has no record in a completed checkpoint".to_owned(),
        );
    }
    let (what, undo) = match steps_differ {
        true => (
            "the steps or `record_ids` have",
            " Restore the earlier steps, and let the pipeline catch up. Stop it with \
             SIGTERM, and then change the steps.",
        ),
        false => ("the input has", ""),
    };
    let fact = format!(
        "a host ended without recording which records of incomplete checkpoints sink {sink} \
         holds, and {what} changed since then. The sink may hold:"
    );
    stop(&fact, lines, undo)
}

fn stop(fact: &str, mut lines: Vec<String>, undo: &str) -> Stop {
    if lines.len() > SPLITS_NAMED {
        let more = lines.split_off(SPLITS_NAMED).len();
        lines.push(format!("and those of {more} more splits"));
    }
    let lines = String::from_iter(lines.iter().map(|line| format!("\n  - {line}")));
    let message = format!(
        "{fact}{lines}\n  If the record numbers have shifted, some records would be overwritten \
         by others, and some would be duplicated. Nothing was written.{undo}"
    );
    Stop::end_pipeline(codes::RECORD_IDS_CHANGED, message).asking(questions::about_ids())
}
