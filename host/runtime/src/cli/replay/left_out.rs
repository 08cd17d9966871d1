//! Collects the dead letters that a replay leaves out, with the reasons, for the report to the
//! operator.

use std::collections::BTreeMap;

use weir_protocol::{ProtocolError, SinkId};

use super::ReplayRisk;

/// Why a replay leaves a dead letter out. Each message continues a sentence that begins with the
/// location of the dead letter, such as "letter 3 of a.json", and says what to do.
#[derive(Debug, thiserror::Error)]
pub(super) enum LeftOutReason {
    #[error("is no JSON with `pipeline`, `value` and `refusals`; correct it")]
    NoLetter,
    #[error("has a copy with another value; remove one of the two")]
    CopiesDiffer,
    #[error(
        "has passed steps, or may have; replay it without `--reprocess`. If it has not, add \
         `\"stage\": \"before-steps\"`"
    )]
    HasPassedSteps,
    #[error("{}", advice(*.0))]
    NotAccepted(ReplayRisk),
    #[error("is for sink {0}, which the pipeline lacks; put it back")]
    SinkIsGone(SinkId),
    #[error("would have to pass a window; write its record to the source again")]
    BeforeWindow,
    #[error(
        "has not passed the source's decoder; pass `--reprocess`, or write its `value` as plain \
         JSON or CSV, and add `\"stage\": \"before-steps\"`"
    )]
    Undecoded,
    #[error(
        "cannot be decoded with the source's keys; write its `value` as plain JSON or CSV, and \
         add `\"stage\": \"before-steps\"`"
    )]
    StillUndecoded,
    #[error(
        "names no `columns`, and the source has no header now; add them, or put a file with the \
         header back"
    )]
    NoColumns,
    #[error("{0}; correct its `value`")]
    BadValue(String),
    #[error("cannot pass the steps: {0}")]
    StepsFail(String),
    #[error("is still rejected: {0}")]
    StillRejected(String),
    #[error(
        "is a change for sink {0}: only a sink with `version` and soft deletes can take it late; \
         update its row at the source instead"
    )]
    UncheckedChange(SinkId),
    #[error("is a change for sink {0}: {1}")]
    RefusedChange(SinkId, String),
    #[error("would wait for sink {0}: {1}")]
    SinkRefuses(SinkId, String),
    #[error(transparent)]
    NoQueue(ProtocolError),
}

/// The message for a dead letter with a `risk` that the operator has not accepted with `--accept`.
fn advice(risk: ReplayRisk) -> &'static str {
    match risk {
        ReplayRisk::Cut => {
            "has a cut value; complete it and remove `value_is_cut`, or pass `--accept cut`"
        }
        ReplayRisk::NoId => {
            "has no lasting id, so its record may have another letter; `--accept no-id` replays it"
        }
        ReplayRisk::ReadAgain => {
            "is from before a rewind or from another ledger, and the pipeline may read its record \
             again; if the target lacks that after a run, pass `--accept read-again`, and \
             otherwise `--discard`"
        }
        ReplayRisk::MaybeStored => {
            "may be in its target already; remove the letters of the records that are, and pass \
             `--accept maybe-stored`"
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
                format!("left out {count}, of which {first_location} {why}")
            })
            .collect()
    }
}
