//! Converts between the contract's values and the public ones.

use super::wit;
use crate::error::Cause;
use crate::{
    Column, Error, ErrorKind, Format, Framing, HeaderColumns, Input, Profile, RecordBatch,
    Rejection, Role, Setup, Wishes, context,
};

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
        role: match role {
            wit::Role::Writer => Role::Writer,
            wit::Role::Committer => Role::Committer,
            wit::Role::Probe => Role::Probe,
        },
        input: self::input(input),
        config,
        call_limit_ms,
    }
}

pub(super) fn input(wit::Input { format, columns }: wit::Input) -> Input {
    let format = match format {
        wit::Format::Opaque => Format::Opaque,
        wit::Format::Lines => Format::Lines,
        wit::Format::Json => Format::Json,
        wit::Format::Csv => Format::Csv,
    };
    Input { format, columns }
}

pub(super) fn batch(batch: wit::RecordBatch) -> RecordBatch {
    RecordBatch {
        split: batch.split,
        first: batch.first,
        count: batch.count,
        framing: match batch.framing {
            wit::Framing::Bare => Framing::Bare,
            wit::Framing::LineFeed => Framing::LineFeed,
        },
        values: column(batch.values),
        keys: batch.keys.map(column),
        timestamps: batch.timestamps,
        headers: batch.headers.map(|headers| HeaderColumns {
            ends: headers.ends,
            names: column(headers.names),
            values: column(headers.values),
        }),
    }
}

fn column(column: wit::Column) -> Column {
    Column {
        bytes: column.bytes,
        ends: column.ends,
        absent: column.absent,
    }
}

pub(super) fn rejections(all: Vec<Rejection>) -> Vec<wit::Rejection> {
    let lower = |Rejection { index, reason }| wit::Rejection { index, reason };
    all.into_iter().map(lower).collect()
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
        kind: match error.kind {
            ErrorKind::Unavailable => wit::ErrorKind::Unavailable,
            ErrorKind::Refused => wit::ErrorKind::Refused,
            ErrorKind::BadData => wit::ErrorKind::BadData,
            ErrorKind::Conflict => wit::ErrorKind::Conflict,
            ErrorKind::Broken => wit::ErrorKind::Broken,
        },
        message: error.message,
        code: error.code,
        retry_after_ms: error.retry_after_ms,
        cause: error.cause.map(|cause| match cause {
            Cause::LockConflict => wit::Cause::LockConflict,
            Cause::EpochTooLarge => wit::Cause::EpochTooLarge,
            Cause::NewColumns => wit::Cause::NewColumns,
            Cause::AnswerLost => wit::Cause::AnswerLost,
            Cause::StoredNothing => wit::Cause::StoredNothing,
            Cause::PartlyStored => wit::Cause::PartlyStored,
            Cause::Unknown => wit::Cause::Unknown,
            Cause::DataLost => wit::Cause::DataLost,
        }),
    }
}
