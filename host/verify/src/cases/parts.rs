//! Cases about the sizes and shapes of the parts that a deferred sink must accept.

use weir_pipeline::deferred::PartLimits;
use weir_records::{Bounds, Format, Framing};

use super::writing::with_empty_and_null;
use crate::answer::{CaseExit, Checked, ErrorClass};
use crate::trial::{RECORDS, TestPart, Trial};

/// The name suffixes of the splits in the part with many runs.
const SPLITS: [&str; 3] = ["-a", "-b", "-c"];
/// The number of runs that the part with many runs has in each split.
const RUNS: usize = 70;

pub(super) async fn a_sender_delivers_small_parts(trial: &mut Trial) -> Checked {
    let mut sender = trial.committer().await?;
    for records in [RECORDS, 1, RECORDS] {
        let part = trial.part(records)?;
        sender.deliver(&part).await?;
    }
    sender.end().await
}

/// Sends a part with many runs of consecutive records. The runs have gaps between them, and
/// alternate between both framings.
pub(super) async fn a_sender_delivers_a_part_with_many_runs(trial: &mut Trial) -> Checked {
    let bench = trial.bench.clone();
    let framings: &[Framing] = if bench.samples.input.format == Format::Opaque {
        &[Framing::Bare]
    } else {
        &[Framing::LineFeed, Framing::Bare]
    };
    let mut batches = Vec::new();
    for suffix in SPLITS {
        let split = trial.split(suffix)?;
        for &framing in framings.iter().cycle().take(RUNS) {
            batches.push(bench.samples.batch(
                &split,
                trial.take_numbers(3),
                2,
                bench.capacity,
                framing,
            ));
        }
    }
    let part = trial.part_of(batches)?;
    if part.runs.len() < 2 {
        return CaseExit::not_applicable("the profile allows too few records in a part");
    }
    delivered_twice(trial, &part).await
}

pub(super) async fn a_sender_takes_empty_and_null_values_or_answers_bad_data(
    trial: &mut Trial,
) -> Checked {
    let batch = with_empty_and_null(trial)?;
    let parts = trial.parts_of(vec![batch])?;
    let mut sender = trial.committer().await?;
    for part in &parts {
        let reply = sender.send_with_retries(part).await;
        if reply
            .is("success, or the error bad-data", |answer| {
                matches!(answer, Ok(()) | Err(ErrorClass::BadData))
            })?
            .is_err()
        {
            trial.note("the plugin returned bad-data for a part");
        }
    }
    // A refused part must not affect the next one.
    let next = trial.part(RECORDS)?;
    sender.deliver(&next).await?;
    sender.end().await
}

pub(super) async fn a_sender_delivers_the_largest_part(trial: &mut Trial) -> Checked {
    // A batch counts its line feeds, and a part does not. So one batch may not fill a part.
    let capacity = trial.bench.capacity;
    let limits = PartLimits::of(&trial.bench.profile);
    let mut batches = trial.batches_beyond(Bounds {
        records: Some(limits.records.into()),
        bytes: Some(limits.bytes as u64),
    });
    batches.extend(trial.batches(1, capacity.records));
    let part = trial.part_of(batches)?;
    trial.note(format!(
        "it had {} records in {} bytes",
        part.records(),
        part.bytes()
    ));
    delivered_twice(trial, &part).await
}

/// Sends a part twice, from two instances. A plugin or target that cuts a part into pieces must
/// recognize each piece as a duplicate.
async fn delivered_twice(trial: &mut Trial, part: &TestPart) -> Checked {
    trial.deliver(part).await?;
    trial.shows_exactly("after the part was sent").await?;
    trial.deliver(part).await?;
    trial
        .shows_exactly("after another instance repeated the part")
        .await
}
