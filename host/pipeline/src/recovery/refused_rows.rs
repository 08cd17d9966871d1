//! Settles the rows that a target has refused at a commit, as its sink reports them. They become
//! dead letters, or an operator skips them. Until then, each attempt to commit fails, so the target
//! keeps the rows and the ledger keeps the transaction.

use weir_protocol::notes::Note;
use weir_protocol::{PreparedHandle, Transaction};
use weir_records::sink::findings::{RefusedRows, RowsFate, id_prefix};

use crate::base::stop::{Stop, Then};
use crate::base::{ask, codes};
use crate::effects::context::GenerationContext;
use crate::recovery::transaction_reader::TransactionReader;
use crate::writing::dead_letters::late::{LateLetter, LateLetterStore, LateRefusal, refusal_note};
use crate::writing::dead_letters::{LetterDetails, with_ends};
use crate::writing::window;

/// Settles the report of a commit that has just failed. Returns whether there was one, so that the
/// commit can be repeated at once.
pub(crate) async fn settle(
    context: &GenerationContext,
    handle: &PreparedHandle,
) -> Result<bool, Stop> {
    let transaction @ Transaction { sink, label, .. } = &handle.transaction;
    let inbox = context.sink(sink)?.refused_rows();
    let Some((inbox, rows)) = inbox.and_then(|it| Some((it, it.unsettled(label)?))) else {
        return Ok(false);
    };
    let GenerationContext {
        pipeline,
        ledger,
        effects,
        ..
    } = context;
    let read = || ledger.notes(pipeline);
    let mut notes =
        ask::until_answered(&effects.lease, "the ledger knows these rows", read).await??;
    let is_noted = notes
        .iter()
        .any(|it| it.refused_key() == Some(label.as_str()));
    let is_skipped = context.answers.covers(&RefusedRows::event(label));
    if is_noted {
        context
            .progress
            .update(|progress| progress.refused_in_commit(transaction, rows.count));
    } else {
        notes.retain(|it| it.refused_key().is_some() && it.is_expired(transaction.epoch));
        let added = is_skipped.then(|| refusal_note(transaction, label.as_str(), rows.count));
        write_notes(context, added.as_slice(), &notes).await?;
        if is_skipped {
            context
                .progress
                .update(|progress| progress.refused_in_commit(transaction, rows.count));
        } else {
            store_letters(context, handle, &rows).await?;
        }
    }
    let fate = if is_skipped {
        RowsFate::Skipped
    } else {
        RowsFate::Stored
    };
    inbox.settle(label, fate);
    Ok(true)
}

async fn write_notes(
    context: &GenerationContext,
    added: &[Note],
    removed: &[Note],
) -> Result<(), Stop> {
    if added.is_empty() && removed.is_empty() {
        return Ok(());
    }
    let effects = &context.effects;
    let ledger = &context.ledger;
    let write = || ledger.write_notes(&context.pipeline, effects.generation, added, removed);
    let what = "the ledger has recorded the rejected rows";
    Ok(ask::until_answered(&effects.lease, what, write).await??)
}

/// Makes dead letters of the rows, or fails with the question whether to skip them.
async fn store_letters(
    context: &GenerationContext,
    handle: &PreparedHandle,
    rows: &RefusedRows,
) -> Result<(), Stop> {
    let transaction @ Transaction { sink, label, .. } = &handle.transaction;
    let ask = |why: String| {
        let message = format!(
            "sink {sink}: {}. They wait in {}, and cannot become dead letters, because {why}",
            rows.describe(label),
            rows.place
        );
        Stop::end_pipeline(codes::ROWS_REFUSED, message).asking(rows.question(label))
    };
    let store = LateLetterStore {
        ledger: context.ledger.clone(),
        lease: context.effects.lease.clone(),
        progress: context.progress.clone(),
        owner: (context.endpoints.replayed_pipeline())
            .unwrap_or(&context.pipeline)
            .clone(),
        limits: context.settings.dead_letters.clone(),
        has_steps: !context.settings.steps.is_empty(),
    };
    store.admit(sink, rows.count).map_err(ask)?;
    let letters = match read_letters(context, handle, rows).await {
        Ok(letters) if letters.len() as u64 == rows.count => letters,
        Ok(letters) => {
            let found = letters.len();
            return Err(ask(format!("the sink names the records of only {found}")));
        }
        Err(stop) if stop.then == Then::EndPipeline => {
            let message = stop.message;
            return Err(ask(format!(
                "their records cannot be read again: {message}"
            )));
        }
        Err(stop) => return Err(stop),
    };
    LateLetterStore::admit_lines(&letters).map_err(ask)?;
    let generation = context.effects.generation;
    let stored = store.store(generation, (transaction, label.as_str()), letters);
    stored.await.map(drop)
}

/// Reads the transaction's records again, and makes the dead letters of the refused ones.
async fn read_letters(
    context: &GenerationContext,
    handle: &PreparedHandle,
    rows: &RefusedRows,
) -> Result<Vec<LateLetter>, Stop> {
    let sink = &handle.transaction.sink;
    let replay = window::replay_of(context, handle)?;
    let profile = context
        .committers
        .profile(sink)
        .cloned()
        .unwrap_or_default();
    let mut reader = TransactionReader::open(context, &replay, handle, &profile).await?;
    let refusal = LateRefusal {
        pipeline: &context.pipeline,
        sink,
        details: LetterDetails::of_sink(context, sink),
    };
    let mut letters = Vec::new();
    let mut left = handle.records();
    while let Some(batch) = reader.next(&mut left).await? {
        let batch = with_ends(&batch);
        let prefix = id_prefix(&batch.split);
        let place = replay.source.read().await.describe(&batch.split, None);
        for index in 0..batch.count {
            if let Some(reason) = rows
                .reasons
                .get(&format!("{prefix}{}", batch.number(index)))
            {
                letters.push(refusal.letter((&batch, index), &place, reason)?);
            }
        }
    }
    reader.finish().await.map(|()| letters)
}
