//! Prepares a lane's dead letters at the barrier. They are all known only after every other sink
//! has answered.

use std::collections::BTreeMap;

use weir_protocol::{PreparedHandle, SinkId, Slice};
use weir_records::{Batch, Profile, Writer};

use super::Letters;
use super::lines::LetterBatches;
use crate::effect::Fill;
use crate::lane::{LaneSetup, LetterSink, Part, write};
use crate::stop::Stop;

/// Prepares a part's dead letters, if any. The pipeline stops if their sink rejects one. Puts the
/// writer back on success; after an error it is closed.
pub(crate) async fn prepare(
    setup: &LaneSetup,
    part: &Part,
    read: &[Slice],
    letter_writer: &mut Option<Writer>,
) -> Result<Option<(SinkId, PreparedHandle)>, Stop> {
    if part.letters.is_empty() {
        return Ok(None);
    }
    let missing = || Stop::internal("there are dead letters, and no sink for them".to_owned());
    let (Some(config), Some(writer)) = (&setup.dead_letters, letter_writer.take()) else { return Err(missing()) };
    let id = &config.sink;
    let sink = setup.sinks.get(id).ok_or_else(missing)?;
    let profile = writer.profile().clone();
    let batches = letter_batches(setup, config, &part.letters, &profile).await?;
    let (transaction, mut open) = write::begin(setup, id, part.epoch, writer).await?;
    for batch in batches {
        let problem = match setup.effects.invoke(Fill::Epoch, &mut open, &batch).await {
            Err(error) => error.stop(id),
            Ok(rejected) => match rejected.first() {
                None => continue,
                Some(rejection) => {
                    let place = setup.source.read().await.describe(&batch.split, None);
                    Stop::letter_rejected(id, &place, batch.first + u64::from(rejection.index), &rejection.reason)
                }
            },
        };
        write::close(id, open.close().await);
        return Err(problem);
    }
    let (writer, prepared) = setup.effects.precommit(Fill::Epoch, open).await.map_err(|error| error.stop(id))?;
    let dead_letters = part.letters.facts();
    let holds = |slice: &&Slice| dead_letters.iter().any(|letter| slice.covers(&letter.split, letter.record));
    let slices = read.iter().filter(holds).cloned().collect();
    let handle = PreparedHandle { dead_letters, ..write::handle(sink.as_ref(), transaction, prepared, slices) };
    *letter_writer = Some(writer);
    Ok(Some((id.clone(), handle)))
}

/// The lines that their sink gets, in batches.
async fn letter_batches(setup: &LaneSetup, config: &LetterSink, letters: &Letters, profile: &Profile) -> Result<Vec<Batch>, Stop> {
    let source = setup.source.read().await;
    let mut places = BTreeMap::new();
    let mut making = LetterBatches::new(&setup.pipeline, &config.sink, profile);
    let mut batches = Vec::new();
    for (letter, value) in letters.iter() {
        let place: &String = places.entry(letter.split.clone()).or_insert_with(|| source.describe(&letter.split, None));
        batches.extend(making.add(place, &letter, value)?);
    }
    batches.extend(making.finish());
    Ok(batches)
}
