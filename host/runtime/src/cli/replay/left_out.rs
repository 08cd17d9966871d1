//! Collects the dead letters that a replay leaves out, with the reasons, for the report to the
//! operator.

use std::collections::BTreeMap;

use weir_protocol::{ProtocolError, SinkId};

use super::ReplayRisk;

/// Why a replay leaves a dead letter out. Each message continues a sentence that begins with the
/// location of the dead letter, such as "dead letter 3 of a.json", and says what to do.
#[derive(Debug, thiserror::Error)]
pub(super) enum LeftOutReason {
    #[error("is not a JSON object with `pipeline`, `value` and `refusals`; correct it")]
    NoLetter,
    #[error("has a copy with another value; remove one of the two")]
    CopiesDiffer,
    #[error(
        "may already have passed through the steps; replay it without `--reprocess`. If you know \
         that it has not, add `\"stage\": \"before-steps\"` to it"
    )]
    HasPassedSteps,
    #[error("{}", advice(*.0))]
    NotAccepted(ReplayRisk),
    #[error(
        "is for sink {0}, which the pipeline no longer has; add that sink to the pipeline again"
    )]
    SinkIsGone(SinkId),
    #[error(
        "would have to pass through a window, which a replay cannot do; write its record to the \
         source again"
    )]
    BeforeWindow,
    #[error(
        "was never decoded by the source; pass `--reprocess`, or write its `value` as plain JSON \
         or CSV and add `\"stage\": \"before-steps\"`"
    )]
    Undecoded,
    #[error(
        "cannot be decoded with the source's current options; write its `value` as plain JSON or \
         CSV, and add `\"stage\": \"before-steps\"`"
    )]
    StillUndecoded,
    #[error(
        "has no `columns`, and the source has no CSV header now; add `columns` to the dead \
         letter, or put a file with the header back into the source"
    )]
    NoColumns,
    #[error(
        "names the table {0}, which the pipeline does not write yet, or which is not the table that \
         has rejected it; write its record to the source again, and pass `--discard`"
    )]
    OtherTable(String),
    #[error("{0}; correct its `value`")]
    BadValue(String),
    #[error("fails in the pipeline's steps: {0}")]
    StepsFail(String),
    #[error("is still rejected: {0}")]
    StillRejected(String),
    #[error(
        "is a change event for sink {0}: only a sink with `version` and soft deletes can safely \
         apply a change out of order; update the row in the source database instead"
    )]
    UncheckedChange(SinkId),
    #[error(
        "is a change event from before a resync, or from before a migration that has converted the \
         table's values; update the row in the source database instead, and pass `--discard`"
    )]
    Outdated,
    #[error("is a change event for sink {0}: {1}")]
    RefusedChange(SinkId, String),
    #[error("could not be delivered now, because sink {0} reports an error: {1}")]
    SinkRefuses(SinkId, String),
    #[error(transparent)]
    NoQueue(ProtocolError),
}

/// The message for a dead letter with a `risk` that the operator has not accepted with `--accept`.
fn advice(risk: ReplayRisk) -> &'static str {
    match risk {
        ReplayRisk::Cut => {
            "has a truncated value; complete the value and remove `value_is_cut`, or pass \
             `--accept cut`"
        }
        ReplayRisk::NoId => {
            "has no stable record id, so the same record may have a second dead letter; pass \
             `--accept no-id` to replay it anyway"
        }
        ReplayRisk::ReadAgain => {
            "is from before a rewind or from another ledger, so the pipeline may read its record \
             again. Run the pipeline first. If the target then still lacks the record, pass \
             `--accept read-again`; otherwise pass `--discard`"
        }
        ReplayRisk::MaybeStored => {
            "may already be in its target; remove the dead letters of the records that the target \
             has, and pass `--accept maybe-stored`"
        }
    }
}

/// The dead letters that a replay leaves out, grouped by the message of their reason.
#[derive(Default)]
pub(super) struct LeftOut(BTreeMap<String, LeftOutGroup>);

/// The dead letters that are left out for the same reason.
struct LeftOutGroup {
    count: u64,
    first_location: String,
}

impl LeftOut {
    pub(super) fn add(&mut self, reason: &LeftOutReason, location: &str) {
        let group = self
            .0
            .entry(reason.to_string())
            .or_insert_with(|| LeftOutGroup {
                count: 0,
                first_location: location.to_owned(),
            });
        group.count += 1;
    }

    /// One line of the report for each reason, with the number of dead letters and the location of
    /// the first.
    pub(super) fn lines(&self) -> Vec<String> {
        self.0
            .iter()
            .map(|(why, group)| {
                let LeftOutGroup {
                    count,
                    first_location,
                } = group;
                format!("skipped {count}; for example, {first_location} {why}")
            })
            .collect()
    }
}
