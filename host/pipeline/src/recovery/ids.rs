//! Keeps an id from naming two records. An idempotent sink holds undecided records, and an edit of
//! a file or a step can give their numbers to others. Design note 44 has the sequences.
//!
//! `notes` says what such a sink may hold, `compare` reads those records again, and `rivals` looks
//! at other pipelines.

mod compare;
mod notes;
pub(crate) mod rivals;

use std::collections::BTreeMap;

use weir_ledger::{Ledger, LedgerError};
use weir_protocol::{Epoch, Hash, PipelineFacts, Positions, SinkId, SplitId};

use crate::base::codes;
use crate::base::note::EPOCHS_KEPT;
use crate::base::stop::{Stop, Then};
use crate::effects::context::Context;
use compare::Found;
use notes::{IdNote, Kind};

/// What `weir resolve` takes in the place of a label.
pub const SUBJECT: &str = "ids";
/// A message names so many splits.
const SPLITS_NAMED: usize = 5;

/// Forgets what the idempotent sinks may hold. Returns whether the ledger knew of any such record.
pub async fn forget(ledger: &dyn Ledger, facts: &PipelineFacts) -> Result<bool, LedgerError> {
    let texts = Vec::from_iter(
        notes::read(ledger, &facts.pipeline)
            .await?
            .iter()
            .map(IdNote::text),
    );
    if !texts.is_empty() {
        ledger
            .write_notes(&facts.pipeline, facts.generation, &[], &texts)
            .await?;
    }
    Ok(!texts.is_empty())
}

/// Runs before a generation writes. `positions` are those from which it reads, and `corrected`
/// those among them that lie in edited files. `listed` are the splits that it will read.
pub(crate) async fn open(
    context: &Context,
    head: Epoch,
    listed: &[SplitId],
    positions: &Positions,
    corrected: &Positions,
) -> Result<(), Stop> {
    let Some(sink) = context.effects.ids.keeper() else {
        return Ok(());
    };
    let Context {
        pipeline,
        ledger,
        effects,
        ..
    } = context;
    let (numbering, is_correctable) = (
        numbering(context),
        context.replay.source.read().await.is_correctable(),
    );
    let stored = notes::read(&**ledger, pipeline)
        .await
        .map_err(Stop::from_ledger)?;
    let mut due: BTreeMap<&SplitId, Vec<&IdNote>> = BTreeMap::new();
    let mut kept = Vec::new();
    for note in &stored {
        let is_old = note.epoch.0.saturating_add(EPOCHS_KEPT) < head.0;
        match &note.kind {
            // It is finished, and has left the decisions.
            Kind::Sent(split, _)
                if context.finishes_splits
                    && !positions.contains_key(split)
                    && !listed.contains(split) => {}
            Kind::Sent(split, _) if is_correctable || note.numbering != numbering && !is_old => {
                due.entry(split).or_default().push(note)
            }
            Kind::Open(_) => kept.push(IdNote::unknown(&note.numbering, head)),
            Kind::Sent(..) | Kind::Unknown if is_old => {}
            Kind::Sent(..) | Kind::Unknown => kept.push(note.clone()),
        }
    }
    let mut moved = Vec::new();
    for (split, notes) in due {
        for (note, found) in notes
            .iter()
            .zip(compare::all(context, split, positions.get(split), &notes).await?)
        {
            match found {
                Found::Decided => {}
                Found::Same => kept.push(IdNote {
                    numbering: numbering.clone(),
                    ..IdNote::clone(note)
                }),
                Found::PartlyDecided => kept.push(IdNote::unknown(&note.numbering, note.epoch)),
                Found::Other => moved.push(IdNote::clone(note)),
            }
        }
    }
    if !moved.is_empty() {
        return Err(has_moved(context, sink, &moved).await);
    }
    if let Some(unknown) = kept.iter().find(|note| {
        note.kind == Kind::Unknown && (note.numbering != numbering || !corrected.is_empty())
    }) {
        return Err(may_have_moved(
            context,
            sink,
            positions,
            corrected,
            unknown.numbering != numbering,
        )
        .await);
    }
    kept.push(IdNote::open(&numbering, effects.generation));
    notes::replace(context, &stored, &kept)
        .await
        .map_err(Stop::from_ledger)
}

/// Runs when a generation ends in order, so that it knows what it has sent. `is_done` says that it
/// has delivered all that earlier ones can have read.
pub(crate) async fn close(
    context: &Context,
    head: Epoch,
    is_done: bool,
) -> Result<(), LedgerError> {
    let Context {
        pipeline,
        ledger,
        effects,
        ..
    } = context;
    let stored = notes::read(&**ledger, pipeline).await?;
    let (numbering, sent) = (numbering(context), effects.ids.take_undecided());
    let reached = BTreeMap::from_iter(sent.iter().map(|(split, sent)| (split, sent.numbers.end)));
    let is_needed = |note: &&IdNote| match &note.kind {
        _ if is_done => false,
        Kind::Open(generation) => *generation != effects.generation,
        Kind::Sent(split, old) => reached.get(split).is_none_or(|end| *end < old.numbers.end),
        Kind::Unknown => true,
    };
    let mut kept = Vec::from_iter(stored.iter().filter(is_needed).cloned());
    kept.extend(sent.iter().map(|(split, sent)| IdNote {
        numbering: numbering.clone(),
        kind: Kind::Sent(split.clone(), sent.clone()),
        epoch: head,
    }));
    notes::replace(context, &stored, &kept).await
}

/// A hash of the settings that give records their ids.
fn numbering(context: &Context) -> String {
    let steps = Vec::from_iter(
        context
            .settings
            .steps
            .before
            .iter()
            .map(|step| step.definition()),
    );
    let settings = serde_json::json!([context.manifest.past.own_ids, steps]).to_string();
    format!("{:.16}", Hash::of(settings.as_bytes()).to_string())
}

async fn has_moved(context: &Context, sink: &SinkId, moved: &[IdNote]) -> Stop {
    let mut splits: BTreeMap<&SplitId, (u64, u64)> = BTreeMap::new();
    for (split, sent) in moved.iter().filter_map(IdNote::sent) {
        let (first, end) = splits
            .entry(split)
            .or_insert((sent.numbers.start, sent.numbers.end));
        (*first, *end) = (sent.numbers.start.min(*first), sent.numbers.end.max(*end));
    }
    let source = context.replay.source.read().await;
    let lines = splits.iter().map(|(split, (first, end))| {
        format!(
            "records {first} to {} of split {} ({})",
            end - 1,
            context.effects.ids.name(split),
            source.describe(split, None)
        )
    });
    let fact = format!(
        "sink {sink} may hold these records of an unfinished epoch, and the source or the steps \
         now give others under their ids:"
    );
    stop(
        context,
        &fact,
        lines.collect(),
        "\n  * Undo the change. Correct only the refused records, each in its place, or add a \
         `dead_letter` sink",
    )
}

async fn may_have_moved(
    context: &Context,
    sink: &SinkId,
    positions: &Positions,
    corrected: &Positions,
    steps_differ: bool,
) -> Stop {
    let source = context.replay.source.read().await;
    let mut lines = Vec::new();
    for (split, position) in if steps_differ { positions } else { corrected } {
        lines.push(format!(
            "the records of split {} after {}",
            context.effects.ids.name(split),
            source.describe(split, Some(position))
        ));
    }
    lines.extend(
        steps_differ.then(|| "the records of each split that has no decided record".to_owned()),
    );
    let (what, undo) = match steps_differ {
        true => (
            "the steps or `record_ids` have",
            "\n  * Put the earlier steps back, and let the pipeline catch up. Stop it with \
             SIGTERM, and then change them",
        ),
        false => ("the input has", ""),
    };
    let fact = format!(
        "a host has ended without noting which undecided records sink {sink} holds, and {what} \
         changed since. It may hold:"
    );
    stop(context, &fact, lines, undo)
}

fn stop(context: &Context, fact: &str, mut lines: Vec<String>, undo: &str) -> Stop {
    if lines.len() > SPLITS_NAMED {
        let more = lines.split_off(SPLITS_NAMED).len();
        lines.push(format!("and those of {more} more splits"));
    }
    let (pipeline, lines) = (
        &context.pipeline,
        String::from_iter(lines.iter().map(|line| format!("\n  - {line}"))),
    );
    let message = format!(
        "{fact}{lines}\n  If their numbers have shifted, some would be overwritten by other \
         records, and some would be there twice. Nothing was written. Do one of these:{undo}\n  * \
         Delete these records from the sink, and run `weir resolve {pipeline} {SUBJECT} --as \
         lost`\n  * If each record has kept its number, run `weir resolve {pipeline} {SUBJECT} \
         --as committed`. The sink then gets the new values"
    );
    Stop::new(codes::RECORD_IDS_CHANGED, Then::EndPipeline, message)
}
