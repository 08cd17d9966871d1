//! Prepares a lane's dead letters at the barrier. The dead letters are complete only after every
//! other sink has answered.

use std::collections::BTreeMap;

use weir_protocol::{PreparedHandle, SinkId, Slice};
use weir_records::{Batch, OpenWriter, Prepared, Profile, Writer};

use super::{EpochPart, LaneSetup, narrow, write};
use crate::base::stop::Stop;
use crate::effects::effect::{EffectError, RecordOrigin};
use crate::writing::dead_letters::{EpochLetters, LetterBatches};

/// Why a transaction of dead letters is not prepared.
enum LetterFailure {
    /// The target refuses a dead letter, with this message. The transaction has no request in
    /// flight.
    Refused(String),
    Stop(Stop),
}

/// Prepares the dead letters of a lane's epoch, if there are any.
///
/// If the target refuses them, they are written again in another transaction: first without
/// details, and then without keys and headers, because an older table may lack those columns. If
/// the target still refuses them, the pipeline stops. On success the writer is put back, and after
/// an error it is closed.
pub(super) async fn prepare(
    setup: &LaneSetup,
    EpochPart { epoch, letters, .. }: &mut EpochPart,
    read: &[Slice],
    letter_writer: &mut Option<(SinkId, Writer)>,
) -> Result<Option<(SinkId, PreparedHandle)>, Stop> {
    if letters.is_empty() {
        return Ok(None);
    }
    let (id, writer) = letter_writer
        .take()
        .ok_or_else(|| Stop::internal("there are dead letters, and no sink for them".to_owned()))?;
    let context = &setup.context;
    let profile = writer.profile().clone();
    // A deferred sink gets no details, because it could refuse them only after the decision.
    letters.have_details = context.sink(&id)?.written_format() != weir_records::sink::PARTS_FORMAT
        && letters.need_details(context);
    let mut batches = letter_batches(setup, &id, letters, &profile).await?;
    let (mut transaction, mut open) = write::begin(setup, &id, *epoch, writer, None).await?;
    let mut fill = RecordOrigin::Epoch;
    let (writer, prepared) = loop {
        match send(setup, fill, open, &batches, letters.have_extras()).await {
            Ok(prepared) => break prepared,
            Err(LetterFailure::Stop(stop)) => return Err(stop),
            Err(LetterFailure::Refused(target_message)) => {
                drop_extras(setup, letters, &target_message)
            }
        }
        narrow::give_up(setup, &transaction).await?;
        batches = letter_batches(setup, &id, letters, &profile).await?;
        let (next, attempt) = context.next_attempt(&id, setup.lane, *epoch).await?;
        let writer = context.open_writer(&id, setup.lane).await?;
        fill = RecordOrigin::Again;
        transaction = next;
        open = context
            .effects
            .begin(fill, writer, &transaction, attempt)
            .await
            .map_err(|error| error.stop(&id))?;
    };
    let dead_letters = letters.facts();
    let holds = |slice: &&Slice| {
        dead_letters
            .iter()
            .any(|letter| slice.covers(&letter.split, letter.record))
    };
    let slices = read.iter().filter(holds).cloned().collect();
    let handle = PreparedHandle {
        dead_letters,
        ..write::handle(context.sink(&id)?, transaction, prepared, slices)
    };
    *letter_writer = Some((id.clone(), writer));
    Ok(Some((id, handle)))
}

/// Writes batches of dead letters, and prepares their transaction. A refusal stops the pipeline,
/// unless `may_retry` is set.
async fn send(
    setup: &LaneSetup,
    fill: RecordOrigin,
    mut open: OpenWriter,
    batches: &[Batch],
    may_retry: bool,
) -> Result<(Writer, Prepared), LetterFailure> {
    let effects = &setup.context.effects;
    let id = &open.transaction().sink.clone();
    let failure = |error: EffectError| match write::bad_data(setup, &error) {
        Some(target_message) if may_retry => LetterFailure::Refused(target_message),
        _ => LetterFailure::Stop(error.stop(id)),
    };
    for batch in batches {
        let failure = match effects
            .invoke(fill, &mut open, batch)
            .await
            .map(|rejected| rejected.into_iter().next())
        {
            Ok(None) => continue,
            Ok(Some(rejection)) if may_retry => {
                // Prepare the transaction first. Only then have all its requests arrived, so that
                // an abort is final.
                let (writer, _) = effects.precommit(fill, open).await.map_err(failure)?;
                write::close(id, writer.close().await);
                return Err(LetterFailure::Refused(rejection.reason));
            }
            Ok(Some(rejection)) => {
                let place = setup
                    .replay
                    .source
                    .read()
                    .await
                    .describe(&batch.split, None);
                LetterFailure::Stop(Stop::letter_rejected(
                    id,
                    &place,
                    batch.first + u64::from(rejection.index),
                    &rejection.reason,
                ))
            }
            Err(error) => failure(error),
        };
        write::close(id, open.close().await);
        return Err(failure);
    }
    effects.precommit(fill, open).await.map_err(failure)
}

fn drop_extras(setup: &LaneSetup, letters: &mut EpochLetters, target_message: &str) {
    let (what, columns) = if std::mem::take(&mut letters.have_details) {
        (
            "the failed stage and the column names of the record",
            "`stage` and `columns`",
        )
    } else {
        letters.drop_envelopes();
        (
            "the record key and headers",
            "`key`, `key_base64` and `headers`",
        )
    };
    if setup.context.progress.is_new_warning(what) {
        tracing::warn!(
            pipeline = %setup.context.pipeline,
            "the dead-letter sink rejects dead letters that include {what}, so Weir omits these \
             fields: {target_message}. To keep them, add the columns {columns} to its table"
        );
    }
}

/// Encodes the dead letters as batches of JSON lines for their sink.
async fn letter_batches(
    setup: &LaneSetup,
    sink: &SinkId,
    letters: &EpochLetters,
    profile: &Profile,
) -> Result<Vec<Batch>, Stop> {
    let source = setup.replay.source.read().await;
    let mut places = BTreeMap::new();
    let mut batcher = LetterBatches::within(&setup.context, sink, profile);
    let mut batches = Vec::new();
    for (letter, value) in letters.iter() {
        let place: &String = places
            .entry(letter.split.clone())
            .or_insert_with(|| source.describe(&letter.split, None));
        batches.extend(batcher.add(place, &letter, value)?);
    }
    batches.extend(batcher.finish());
    Ok(batches)
}
