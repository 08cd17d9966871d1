//! Classifies Doris's messages with phrase tables, without I/O.
//!
//! The texts differ between versions: a `TStatus:` prefix since 2.1, C++ stacks in 2.0,
//! `Internal error` as a status in 1.x, and other suffixes in cloud mode. So a phrase may match
//! anywhere in a message, and the earliest match counts. Only the literal `Success` is success.
//! Sources: FE `DatabaseTransactionMgr.java`, `FrontendServiceImpl.java`,
//! `CloudGlobalTransactionMgr.java`; BE `stream_load_2pc.cpp`, `thrift_rpc_helper.cpp`; cloud
//! `meta_service_txn.cpp`.

use weir_sdk::Error;
use weir_sdk::error::{bad_data, conflict, refused, unavailable};

use crate::client::messages::sanitize;
use crate::client::reply::{DorisLoadReply, DorisReply};

/// The advice for a user who has set `version` for a table without a sequence column.
pub(crate) const NEEDS_SEQUENCE: &str =
    "`version` needs a table that was created with the property `function_column.sequence_col`";

const TOO_MANY_PARTITIONS: &str = "drop old partitions, or raise the frontend's \
                                   `max_auto_partition_num`. A refused load can leave empty \
                                   partitions behind. For a new table, choose a longer `unit` in \
                                   `partition_by`";

/// The meaning of Doris's reply to a commit, by label or by transaction id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum DorisCommitAnswer {
    Committed,
    /// The transaction was committed before. Even a first request can get this answer, because a
    /// back end repeats its call to the front end when the reply is late.
    AlreadyCommitted,
    /// The transaction was aborted by a request or a timeout, for the given reason. This is final.
    Aborted(String),
    /// Doris knows the label, but its transaction was already committed or aborted.
    NothingPrepared(String),
    /// The transaction never existed, or has ended and been forgotten.
    Missing,
    /// The transaction's table was dropped.
    TableGone(String),
    /// The transaction is a partial update, and a VARCHAR column has changed its length since the
    /// load. Doris will never commit it.
    Outdated(String),
    /// The failure is temporary, or the outcome is unknown, so the commit should be retried.
    Retry(String),
    /// Doris refuses the commit until the user fixes something, such as a privilege.
    Refused(String),
}

/// The meaning of Doris's reply to an abort by label.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum DorisAbortAnswer {
    /// The abort succeeded, or no running transaction has the label; the label's state shows which.
    /// Cloud mode always gives this answer.
    CheckState,
    /// The transaction was aborted before, or never existed.
    Gone,
    /// The transaction is committed, which contradicts the decision to abort it.
    Committed(String),
    Retry(String),
    Refused(String),
}

/// A phrase's meaning in a two-phase commit reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PhraseMeaning {
    Finished,
    Aborted,
    NotPrepared,
    NothingRuns,
    NoSuchLabel,
    NoSuchTransaction,
    NoTable,
    Outdated,
    Denied,
    Retry,
}

/// The phrases of replies to a commit or an abort, in lower case. If two phrases match at the same
/// offset, the earlier entry wins.
const PHRASES: &[(&str, PhraseMeaning)] = &[
    ("is already committed", PhraseMeaning::Finished),
    ("is already visible", PhraseMeaning::Finished),
    ("is already aborted", PhraseMeaning::Aborted),
    ("is prepare, not pre-committed", PhraseMeaning::NotPrepared),
    ("running transaction not found", PhraseMeaning::NothingRuns),
    ("transaction not found, label=", PhraseMeaning::NoSuchLabel),
    ("transaction not found", PhraseMeaning::NoSuchTransaction),
    ("access denied", PhraseMeaning::Denied),
    ("unauthorized", PhraseMeaning::Denied),
    ("no valid basic authorization", PhraseMeaning::Denied),
    ("need auth information", PhraseMeaning::Denied),
    ("unknown database", PhraseMeaning::Denied),
    ("unknown table", PhraseMeaning::NoTable),
    ("table not found", PhraseMeaning::NoTable),
    ("check schema compatibility failed", PhraseMeaning::Outdated),
    ("illegal input", PhraseMeaning::Denied),
    ("transaction operation", PhraseMeaning::Denied),
    ("convert txn_id", PhraseMeaning::Denied),
    ("lock timeout", PhraseMeaning::Retry),
    ("not master", PhraseMeaning::Retry),
    ("failed to call frontend service", PhraseMeaning::Retry),
];

/// The meaning of the known phrase that occurs first in `msg`.
fn meaning(msg: &str) -> Option<PhraseMeaning> {
    let lower = msg.to_ascii_lowercase();
    let missing = missing_transaction(&lower).map(|at| (at, PhraseMeaning::NoSuchTransaction));
    let phrases = PHRASES
        .iter()
        .filter_map(|(phrase, meaning)| lower.find(phrase).map(|at| (at, *meaning)));
    // `min_by_key` keeps the first of equals, which is the table's order.
    phrases
        .chain(missing)
        .min_by_key(|(at, _)| *at)
        .map(|(_, meaning)| meaning)
}

/// The offset of the phrase `transaction [N] not found` in a lower-case message, for any number N.
fn missing_transaction(lower: &str) -> Option<usize> {
    lower
        .match_indices("transaction [")
        .find_map(|(at, opening)| {
            let (id, rest) = lower.get(at + opening.len()..)?.split_once(']')?;
            let number = !id.is_empty() && id.bytes().all(|byte| byte.is_ascii_digit());
            (number && rest.starts_with(" not found")).then_some(at)
        })
}

/// The text after `abort reason:`, or else the whole message.
fn abort_reason(message: &str) -> String {
    message
        .split_once("abort reason: ")
        .map_or(message, |(_, reason)| reason)
        .to_owned()
}

/// Classifies Doris's reply to a commit.
pub(crate) fn commit_answer(reply: &DorisReply) -> DorisCommitAnswer {
    let message = reply.summary();
    let DorisReply::Short { msg, .. } = reply else {
        return if is_refusal(reply) {
            DorisCommitAnswer::Refused(message)
        } else {
            DorisCommitAnswer::Retry(message)
        };
    };
    if is_success(reply) {
        return DorisCommitAnswer::Committed;
    }
    match meaning(msg) {
        Some(PhraseMeaning::Finished) => DorisCommitAnswer::AlreadyCommitted,
        Some(PhraseMeaning::Aborted) => DorisCommitAnswer::Aborted(abort_reason(&message)),
        Some(PhraseMeaning::NothingRuns) => DorisCommitAnswer::NothingPrepared(message),
        Some(PhraseMeaning::NoSuchTransaction | PhraseMeaning::NoSuchLabel) => {
            DorisCommitAnswer::Missing
        }
        Some(PhraseMeaning::NoTable) => DorisCommitAnswer::TableGone(message),
        Some(PhraseMeaning::Outdated) => DorisCommitAnswer::Outdated(message),
        Some(PhraseMeaning::Denied) => DorisCommitAnswer::Refused(message),
        Some(PhraseMeaning::NotPrepared | PhraseMeaning::Retry) | None => {
            DorisCommitAnswer::Retry(message)
        }
    }
}

/// Classifies Doris's reply to an abort by label.
pub(crate) fn abort_answer(reply: &DorisReply) -> DorisAbortAnswer {
    let message = reply.summary();
    let DorisReply::Short { msg, .. } = reply else {
        return if is_refusal(reply) {
            DorisAbortAnswer::Refused(message)
        } else {
            DorisAbortAnswer::Retry(message)
        };
    };
    if is_success(reply) {
        return DorisAbortAnswer::CheckState;
    }
    match meaning(msg) {
        Some(PhraseMeaning::Finished) => DorisAbortAnswer::Committed(message),
        Some(
            PhraseMeaning::Aborted | PhraseMeaning::NoSuchLabel | PhraseMeaning::NoSuchTransaction,
        ) => DorisAbortAnswer::Gone,
        Some(PhraseMeaning::NothingRuns) => DorisAbortAnswer::CheckState,
        Some(PhraseMeaning::Denied | PhraseMeaning::NoTable | PhraseMeaning::Outdated) => {
            DorisAbortAnswer::Refused(message)
        }
        Some(PhraseMeaning::NotPrepared | PhraseMeaning::Retry) | None => {
            DorisAbortAnswer::Retry(message)
        }
    }
}

/// Whether Doris reports success for a commit or an abort.
pub(crate) fn is_success(reply: &DorisReply) -> bool {
    matches!(reply, DorisReply::Short { status, .. } if status == "Success")
}

/// Whether a reply in an unexpected dialect is an error that the user must fix.
fn is_refusal(reply: &DorisReply) -> bool {
    match reply {
        DorisReply::Load(_) | DorisReply::Short { .. } => false,
        DorisReply::Entity { code, .. } => matches!(code, 401 | 403 | 404),
        DorisReply::Other { http_status, .. } => {
            (400..500).contains(http_status) && !matches!(http_status, 408 | 425 | 429)
        }
    }
}

/// Converts an unsuccessful reply, such as a front end's refusal or a proxy's page, into an error.
pub(crate) fn refusal(reply: &DorisReply) -> Error {
    let message = reply.summary();
    let code = match reply {
        DorisReply::Load(load) => load.status.clone(),
        DorisReply::Short { status, .. } => status.clone(),
        DorisReply::Entity { code, .. } => code.to_string(),
        DorisReply::Other { http_status, .. } => http_status.to_string(),
    };
    // Doris reports a missing back end, which is temporary, in the same format as a refusal. Only
    // the text tells them apart.
    let text = message.to_ascii_lowercase();
    let is_transient = TRANSIENT_PHRASES.iter().any(|phrase| text.contains(phrase));
    let is_user_error = is_refusal(reply)
        || matches!(reply, DorisReply::Short { .. })
        || USER_ERROR_PHRASES
            .iter()
            .any(|phrase| text.contains(phrase));
    let error = if is_user_error && !is_transient {
        refused(message)
    } else {
        unavailable(message)
    };
    error.with_code(code)
}

/// Phrases of temporary conditions, in lower case.
const TRANSIENT_PHRASES: &[&str] = &[
    "current running txns on db",
    "current committed txns on table",
    "lock timeout",
    "not master",
    "failed to call frontend service",
    "thrift_rpc_error",
    "have not get fe master heartbeat",
    "too many versions",
    "e-235",
    "e-240",
    "succ replica num",
    "please try again later",
    "no backend",
    "no available backend",
    "no alive backend",
    "network_error",
    "timeout by txn manager",
    "user abort",
    "user cancel",
    "cancelled",
    "mem_limit_exceeded",
    "mem_alloc_failed",
];

/// Phrases of failures caused by bad records, in lower case.
const BAD_DATA_PHRASES: &[&str] = &[
    "data_quality_error",
    "too many filtered rows",
    "unqualified data",
    "parse json data",
    // With `max_filter_ratio` 0, a back end stops reading at the 52nd bad row (BE
    // `runtime_state.cpp`, `MAX_ERROR_NUM`). Before March 2025 (apache/doris#47617), it reports
    // only this phrase if the body is still being sent (#43241). Other causes put their reason
    // after `cancelled:` (BE `pipeline_fragment_context.cpp`, `cancel`).
    "cancelled: closed",
];

/// Phrases of errors that the user must fix, in lower case.
const USER_ERROR_PHRASES: &[&str] = &[
    "access denied",
    "not_authorized",
    "no valid basic authorization",
    "unknown database",
    "unknown table",
    "table not found",
    "table type is not olap",
    "unknown column",
    "column has no default value",
    "duplicate column",
    "unknown partition",
    "can not found function",
    "can not cast from origin type",
    "unknown data format",
    "unsupported for mow table",
    "not_implemented_error",
    "invalid_argument",
    "label format error",
    "invalid timeout",
    "merge type",
    // The next four phrases are mistakes with unique-key tables (FE
    // `NereidsStreamLoadPlanner.java`, BE `stream_load.cpp`).
    "sequence column",
    "load by merge or delete",
    "delete on clause",
    "partial update",
    "is not sum aggregatetype",
    "unknown or incorrect time zone",
    "e-1101",
    "e-217",
    "syntax error",
    "syntaxparseexception",
];

/// Converts a failed load's reply into an error. Checks `Message` for bad data, then temporary
/// conditions, then errors that the user must fix. Unknown messages are retried, because a needless
/// stop is worse than a logged retry.
pub(crate) fn load_failure(load: &DorisLoadReply) -> Error {
    let message = sanitize(&format!("{} ({})", load.message, load.status));
    let error = match load.status.as_str() {
        "Label Already Exists" => conflict(format!(
            "Doris already has a load with the label {}{}: {message}",
            load.label,
            if load.existing_job_status.is_empty() {
                String::new()
            } else {
                format!(", and it is {}", load.existing_job_status)
            }
        )),
        "Publish Timeout" => conflict(format!(
            "Doris committed {} although the sink did not request a commit: {message}",
            load.label
        )),
        _ => {
            let text = message.to_ascii_lowercase();
            let has = |phrases: &[&str]| phrases.iter().any(|phrase| text.contains(phrase));
            if has(BAD_DATA_PHRASES) {
                bad_data(message)
            } else if text.contains("max_auto_partition_num") {
                refused(message).with_advice(TOO_MANY_PARTITIONS)
            } else if has(TRANSIENT_PHRASES) {
                unavailable(message)
            } else if text.contains("no sequence column") {
                refused(message).with_advice(NEEDS_SEQUENCE)
            } else if has(USER_ERROR_PHRASES) {
                refused(message)
            } else {
                unavailable(message)
            }
        }
    };
    error.with_code(load.status.clone())
}

/// Whether Doris has refused a load for its compression, before it took the label (BE
/// `stream_load.cpp`, until apache/doris#48990).
pub(crate) fn refuses_compression(reply: &DorisReply) -> bool {
    matches!(reply, DorisReply::Load(load) if load.txn_id < 0 && load.message.contains("compress data of JSON format is not supported"))
}

/// Whether decoupled storage says that it does not know a label (cloud `meta_service_txn.cpp`).
pub(crate) fn lacks_label(reply: &DorisReply, label: &str) -> bool {
    reply
        .summary()
        .contains(&format!("Label [{label}] has not found"))
}

#[cfg(test)]
mod tests;
