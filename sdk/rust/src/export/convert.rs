//! Converts between the contract's values and the public ones.

use super::wit;
use crate::{Error, Profile, RecordBatch, Setup, Wishes, context};

/// Also fills the [`context`].
pub(super) fn setup(setup: wit::Setup) -> Setup {
    let wit::Setup {
        pipeline,
        sink,
        lane,
        lanes,
        role,
        input,
        config,
        call_limit_ms,
        unordered,
        updates,
        replay,
    } = setup;
    context::set(|context| {
        context.unordered = Some(unordered).filter(|why| !why.is_empty());
        context.updates = updates;
        context.replay = replay;
    });
    Setup {
        pipeline,
        sink,
        lane,
        lanes,
        role,
        input,
        config,
        call_limit_ms,
    }
}

pub(super) fn batch(batch: wit::RecordBatch) -> RecordBatch {
    let wit::RecordBatch {
        split,
        first,
        count,
        framing,
        values,
        keys,
        timestamps,
        headers,
        ..
    } = batch;
    RecordBatch {
        split,
        first,
        count,
        framing,
        values,
        keys,
        timestamps,
        headers,
    }
}

pub(super) fn profile(profile: Profile, wishes: Wishes) -> wit::Profile {
    wit::Profile {
        target: profile.target,
        ends: profile.ends,
        keys: profile.keys,
        timestamps: profile.timestamps,
        headers: profile.headers,
        max_batch_bytes: profile.max_batch_bytes,
        max_batch_records: profile.max_batch_records,
        prepared_lifetime_s: profile.prepared_lifetime_s,
        settle_ms: profile.settle_ms,
        also_known_as: profile.also_known_as,
        labels_kept_s: profile.labels_kept_s,
        gaps: wishes.gaps,
        joint_commit: wishes.joint_commit,
        max_transaction_records: wishes.max_transaction_records,
        max_transaction_bytes: wishes.max_transaction_bytes,
        max_part_bytes: wishes.max_part_bytes,
    }
}

pub(super) fn error(error: Error) -> wit::Error {
    wit::Error {
        kind: error.kind,
        message: error.message,
        code: error.code,
        retry_after_ms: error.retry_after_ms,
        cause: error.cause,
    }
}
