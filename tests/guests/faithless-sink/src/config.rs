//! Which promise is broken.

use contract::types::{Error, ErrorKind};
use serde::Deserialize;

pub(crate) const SCHEMA: &str = include_str!("config.schema.json");

#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Config {
    /// A granted folder.
    pub(crate) directory: String,
    /// Absent: none.
    pub(crate) breach: Option<Breach>,
}

/// A promise of the contract, broken. The README says what happens.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Breach {
    OpenCleans,
    ProbeWrites,
    TargetByRole,
    CountsWrongly,
    DropsRecords,
    ChangesBytes,
    RepeatsARecord,
    IgnoresFailedWrites,
    RefusesOneRecord,
    RefusesManyBatches,
    RefusesLargeBatches,
    RefusesBareRecords,
    TrapsOnNull,
    Locks,
    OneEpochOnly,
    RefusesLongLabels,
    VisibleAtPrecommit,
    WritesThrough,
    PreparesInTwoSteps,
    CommitsInTwoSteps,
    ShowsThenNotes,
    NotesThenShows,
    CommitsLargeInParts,
    LostOnErrors,
    CommitsEachTime,
    ForgetsWhatOthersCommitted,
    LosesRaces,
    AbortWantsKnownLabels,
    AbortsOnce,
    AbortTakesBackCommitted,
    AbortDoesNothing,
    SaysCommittedForAborted,
    AssumesCommitted,
    AssumesCommittedDespiteExpiry,
    LostIsNotFinal,
    BeginTakesAnyLabel,
    BelievesAnyHandle,
    BelievesOthersHandles,
    TrapsOnGarbage,
    WritesWithoutBegin,
    WritesInAnyRole,
    KeepsEpochs,
    BuffersEpochs,
    NeverReturns,
}

impl Config {
    pub(crate) fn parse(json: &str) -> Result<Self, Error> {
        serde_json::from_str(json).map_err(|found| {
            crate::error(
                ErrorKind::Refused,
                format!("the configuration does not fit: {found}"),
            )
        })
    }
}
