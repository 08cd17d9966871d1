//! Prepares a lane's dead letters at the barrier. They are all known only after every other sink
//! has answered.

use std::collections::BTreeMap;

use weir_protocol::{PreparedHandle, SinkId, Slice};
use weir_records::{Batch, Profile, Writer};

use super::Letters;
use super::lines::LetterBatches;
use crate::effect::Fill;
use crate::lane::{EpochPart, LaneSetup, write};
use crate::stop::Stop;

/// Prepares a part's dead letters, if any. The pipeline stops if their sink rejects one. Puts the
/// writer back on success; after an error it is closed.
pub(crate) async fn prepare(
    setup: &LaneSetup,
    part: &EpochPart,
    read: &[Slice],
    letter_writer: &mut Option<(SinkId, Writer)>,
) -> Result<Option<(SinkId, PreparedHandle)>, Stop> {
    if part.letters.is_empty() {
        return Ok(None);
    }
    let missing = || Stop::internal("there are dead letters, and no sink for them".to_owned());
    let (ref id, writer) = letter_writer.take().ok_or_else(missing)?;
    let profile = writer.profile().clone();
    let batches = letter_batches(setup, id, &part.letters, &profile).await?;
    let (transaction, mut open) = write::begin(setup, id, part.epoch, writer).await?;
    for batch in batches {
        let problem = match setup.context.effects.invoke(Fill::Epoch, &mut open, &batch).await {
            Err(error) => error.stop(id),
            Ok(rejected) => match rejected.first() {
                None => continue,
                Some(rejection) => {
                    let place = setup.replay.source.read().await.describe(&batch.split, None);
                    Stop::letter_rejected(id, &place, batch.first + u64::from(rejection.index), &rejection.reason)
                }
            },
        };
        write::close(id, open.close().await);
        return Err(problem);
    }
    let (writer, prepared) = setup.context.effects.precommit(Fill::Epoch, open).await.map_err(|error| error.stop(id))?;
    let dead_letters = part.letters.facts();
    let holds = |slice: &&Slice| dead_letters.iter().any(|letter| slice.covers(&letter.split, letter.record));
    let slices = read.iter().filter(holds).cloned().collect();
    let handle = PreparedHandle { dead_letters, ..write::handle(setup.context.sink(id)?, transaction, prepared, slices) };
    *letter_writer = Some((id.clone(), writer));
    Ok(Some((id.clone(), handle)))
}

/// The lines that their sink gets, in batches.
async fn letter_batches(setup: &LaneSetup, sink: &SinkId, letters: &Letters, profile: &Profile) -> Result<Vec<Batch>, Stop> {
    let source = setup.replay.source.read().await;
    let mut places = BTreeMap::new();
    let mut making = LetterBatches::new(&setup.context.pipeline, sink, profile);
    let mut batches = Vec::new();
    for (letter, value) in letters.iter() {
        let place: &String = places.entry(letter.split.clone()).or_insert_with(|| source.describe(&letter.split, None));
        batches.extend(making.add(place, &letter, value)?);
    }
    batches.extend(making.finish());
    Ok(batches)
}
