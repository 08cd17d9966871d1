//! Converts between the host's types and those of `weir:sink/types`. To *lower* a value is to pass
//! it to a plugin, and to *lift* one is to receive it.

use std::time::Duration;

use weir_protocol::{Transaction, Verdict};
use weir_records::{
    Batch, Bounds, Cause, Column, Format, Framing, Guarantee, OpenRequest, Profile, Rejection, Role,
};

use super::sink::wit;
use super::{ErrorKind, RawDescription, RawError};

pub(super) fn lower(transaction: &Transaction) -> wit::Transaction<'_> {
    wit::Transaction {
        label: transaction.label.as_str(),
        epoch: transaction.epoch.0,
    }
}

/// A committer must work while the source is unavailable, so it never gets the columns.
pub(super) fn columns_for(request: &OpenRequest, role: Role) -> Vec<&str> {
    request
        .input
        .columns
        .iter()
        .filter(|_| role != Role::Committer)
        .map(String::as_str)
        .collect()
}

pub(super) fn lower_setup<'a>(
    request: &'a OpenRequest,
    role: Role,
    columns: &'a [&'a str],
    limit_ms: u32,
) -> wit::Setup<'a> {
    let arrival = &request.arrival;
    wit::Setup {
        pipeline: request.pipeline.as_str(),
        sink: request.sink.as_str(),
        lane: if role == Role::Writer {
            request.lane.0
        } else {
            0
        },
        lanes: request.lanes,
        role: match role {
            Role::Writer => wit::Role::Writer,
            Role::Committer => wit::Role::Committer,
            Role::Probe => wit::Role::Probe,
        },
        input: lower_input(request.input.format, columns),
        config: &request.config_json,
        call_limit_ms: limit_ms,
        unordered: arrival.unordered.as_deref().unwrap_or_default(),
        updates: arrival.updates,
        replay: arrival.replay,
    }
}

pub(super) fn lower_input<'a>(format: Format, columns: &'a [&'a str]) -> wit::Input<'a> {
    let format = match format {
        Format::Opaque => wit::Format::Opaque,
        Format::Lines => wit::Format::Lines,
        Format::Json => wit::Format::Json,
        Format::Csv => wit::Format::Csv,
    };
    wit::Input { format, columns }
}

pub(super) fn lower_batch<'a>(
    batch: &'a Batch,
    profile: &Profile,
    numbers: &'a [u64],
) -> wit::RecordBatch<'a> {
    let ends = batch
        .ends
        .as_deref()
        .filter(|_| profile.wants_ends(batch.framing));
    wit::RecordBatch {
        split: batch.split.as_str(),
        first: batch.first,
        count: batch.count,
        framing: match batch.framing {
            Framing::Bare => wit::Framing::Bare,
            Framing::LineFeed => wit::Framing::LineFeed,
        },
        values: wit::Column {
            bytes: &batch.bytes,
            ends: ends.unwrap_or_default(),
            absent: batch.absent.as_deref().unwrap_or_default(),
        },
        keys: batch
            .keys
            .as_ref()
            .filter(|_| profile.keys)
            .map(lower_column),
        timestamps: batch.timestamps.as_deref().filter(|_| profile.timestamps),
        headers: batch
            .headers
            .as_ref()
            .filter(|_| profile.headers)
            .map(|headers| wit::HeaderColumns {
                ends: &headers.ends,
                names: lower_column(&headers.names),
                values: lower_column(&headers.values),
            }),
        numbers,
    }
}

fn lower_column(column: &Column) -> wit::Column<'_> {
    wit::Column {
        bytes: &column.bytes,
        ends: &column.ends,
        absent: &column.absent,
    }
}

pub(super) fn lift_verdict(verdict: wit::Verdict) -> Verdict {
    match verdict {
        wit::Verdict::Committed => Verdict::Committed,
        wit::Verdict::AlreadyCommitted => Verdict::AlreadyCommitted,
        wit::Verdict::Lost => Verdict::Lost,
        wit::Verdict::Unknown => Verdict::Unknown,
    }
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

/// In a profile, the number 0 leaves a limit to the host.
fn wish(number: u32) -> Option<u32> {
    (number != 0).then_some(number)
}

fn seconds(number: u32) -> Duration {
    Duration::from_secs(number.into())
}

impl From<wit::Profile> for Profile {
    fn from(from: wit::Profile) -> Self {
        Self {
            target: from.target,
            ends: from.ends,
            keys: from.keys,
            timestamps: from.timestamps,
            headers: from.headers,
            max_batch_bytes: wish(from.max_batch_bytes),
            max_batch_records: wish(from.max_batch_records),
            prepared_lifetime: from.prepared_lifetime_s.map(seconds),
            settle_ms: from.settle_ms,
            also_known_as: from.also_known_as,
            labels_kept: from.labels_kept_s.map(seconds),
            gaps: from.gaps,
            joint_commit: from.joint_commit,
            bounds: Bounds {
                records: wish(from.max_transaction_records).map(u64::from),
                bytes: wish(from.max_transaction_bytes).map(u64::from),
            },
            max_part_bytes: wish(from.max_part_bytes),
            ..Self::default()
        }
    }
}

impl From<wit::Description> for RawDescription {
    fn from(from: wit::Description) -> Self {
        Self {
            name: from.name,
            version: from.version,
            summary: from.summary,
            documentation: from.documentation,
            config_schema: from.config_schema,
            guarantee: match from.guarantee {
                wit::Guarantee::ExactlyOnce => Guarantee::ExactlyOnce,
                wit::Guarantee::Idempotent => Guarantee::Idempotent,
                wit::Guarantee::AtLeastOnce => Guarantee::AtLeastOnce,
            },
            handle_formats: from.handle_formats,
            needs: from
                .needs
                .into_iter()
                .map(|need| (need.name, need.why))
                .collect(),
        }
    }
}

impl From<wit::Rejection> for Rejection {
    fn from(wit::Rejection { index, reason }: wit::Rejection) -> Self {
        Self { index, reason }
    }
}

impl From<wit::Error> for RawError {
    fn from(from: wit::Error) -> Self {
        Self {
            cause: from.cause.map(lift_cause),
            kind: match from.kind {
                wit::ErrorKind::Unavailable => ErrorKind::Unavailable,
                wit::ErrorKind::Refused => ErrorKind::Refused,
                wit::ErrorKind::BadData => ErrorKind::BadData,
                wit::ErrorKind::Conflict => ErrorKind::Conflict,
                wit::ErrorKind::Broken => ErrorKind::Broken,
            },
            message: from.message,
            code: from.code,
            retry_after_ms: from.retry_after_ms,
        }
    }
}
