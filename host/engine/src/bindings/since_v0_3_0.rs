//! Version 0.3.0 of the contract, and the deferred contract on its types.

pub(super) mod joint;

use weir_records::{Bounds, Cause};

super::guest::guest! {
    "../../wit/sink/since-v0.3.0",
    profile(from) {
        long_records: true,
        null_columns: true,
        also_known_as: from.also_known_as,
        labels_kept: from.labels_kept_s.map(seconds),
        gaps: from.gaps,
        joint_commit: from.joint_commit,
        bounds: Bounds {
            records: wish(from.max_transaction_records).map(u64::from),
            bytes: wish(from.max_transaction_bytes).map(u64::from),
        },
        max_part_bytes: wish(from.max_part_bytes),
    }
    setup(arrival) {
        unordered: arrival.unordered.as_deref().unwrap_or_default(),
        updates: arrival.updates,
        replay: arrival.replay,
    }
    begin(repair) { repair }
    batch(numbers) { numbers }
    cause(error) { error.cause.map(lift_cause) }
}

super::sender::sender! { "weir:deferred/sender@0.2.0", send(call) { Option<u32> = call.sent_before.map(whole_seconds) } }

/// Rounds up, so that a part never seems younger than it is.
fn whole_seconds(time: Duration) -> u32 {
    u32::try_from(time.as_millis().div_ceil(1000)).unwrap_or(u32::MAX)
}

fn lift_cause(cause: wit::Cause) -> Cause {
    match cause {
        wit::Cause::LockConflict => Cause::LockConflict,
        wit::Cause::EpochTooLarge => Cause::EpochTooLarge,
        wit::Cause::NewColumns => Cause::NewColumns,
        wit::Cause::AnswerLost => Cause::AnswerLost,
        wit::Cause::StoredNothing => Cause::StoredNothing,
        wit::Cause::PartlyStored => Cause::PartlyStored,
        wit::Cause::Unknown => Cause::Unknown,
        wit::Cause::DataLost => Cause::DataLost,
    }
}
