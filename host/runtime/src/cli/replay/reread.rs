//! Tells whether the pipeline will read the record of an old dead letter from the source again.
//! That can happen after a rewind, or with a new ledger. A replay would then duplicate the record.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::Path;

use weir_pipeline::Endpoints as _;
use weir_protocol::{Epoch, PipelineFacts, Positions};
use weir_records::source::SourceError;
use weir_service::endpoints::ConfiguredPipeline;
use weir_service::sample::{self, Unread};

use super::letters::StoredLetter;

/// Whether the pipeline will read a dead letter's record from the source again.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reread {
    No,
    Maybe,
    Yes,
}

/// Compares dead letters with the source's splits, to tell whether their records will be read
/// again. The source is queried at most once, and only if a dead letter requires it.
pub(super) struct RereadCheck<'a> {
    endpoints: &'a ConfiguredPipeline,
    /// The source's positions after the pipeline's newest decision.
    decided: Positions,
    /// Whether the pipeline may have delivered records. False only if the ledger has all decisions
    /// since the first, and none has a transaction or window state.
    has_delivered: bool,
    /// The cached answer of the source.
    splits: Option<SourceSplits>,
}

/// The splits that the pipeline has read, or will read.
#[derive(Default)]
struct SourceSplits {
    ids: BTreeSet<String>,
    /// The splits' file names. A corrected or copied file has another split id, but the same name.
    names: BTreeSet<OsString>,
    /// Whether every split is read from its first record, as a file is. Reading of a partition may
    /// start at its end.
    start_at_first_record: bool,
    /// Whether the source has answered in time and without an error. If not, splits may be missing.
    is_complete: bool,
}

impl<'a> RereadCheck<'a> {
    pub(super) fn new(endpoints: &'a ConfiguredPipeline, facts: Option<&PipelineFacts>) -> Self {
        let decisions = facts.map_or(&[][..], |facts| &facts.decisions);
        let has_full_history = decisions
            .first()
            .is_none_or(|first| first.base == Epoch::GENESIS);
        let has_delivered = !has_full_history
            || decisions
                .iter()
                .any(|decision| decision.state.is_some() || decision.prepared().next().is_some());
        Self {
            endpoints,
            decided: sample::decided(facts),
            has_delivered,
            splits: None,
        }
    }

    /// Whether a dead letter's record will be read again, given that a rewind has gone back to
    /// before that record. A dead letter from a replay does not name the record's original split,
    /// so its record is assumed to be read again.
    pub(super) async fn after_rewind(
        &mut self,
        letter: &StoredLetter,
        is_from_replay: bool,
    ) -> Reread {
        let splits = self.splits().await;
        if is_from_replay || splits.has_id(letter) || splits.has_name(letter) {
            Reread::Yes
        } else {
            Reread::Maybe
        }
    }

    /// Whether a dead letter's record will be read again, given that the dead letter was not
    /// written under this ledger.
    pub(super) async fn of_other_ledger(
        &mut self,
        letter: &StoredLetter,
        is_from_replay: bool,
    ) -> Reread {
        if !letter.has_id() {
            return Reread::No;
        }
        let splits = self.splits().await;
        let has_split = splits.has_id(letter);
        let is_surely_absent =
            !has_split && splits.is_complete && !splits.has_name(letter) && !is_from_replay;
        if has_split && splits.start_at_first_record {
            Reread::Yes
        } else if is_surely_absent {
            Reread::No
        } else {
            Reread::Maybe
        }
    }

    /// Returns the source's splits. The first call queries the source, for at most
    /// [`sample::TIME_LIMIT`].
    async fn splits(&mut self) -> &SourceSplits {
        if self.splits.is_none() {
            let mut splits = SourceSplits {
                ids: self.decided.keys().map(ToString::to_string).collect(),
                ..SourceSplits::default()
            };
            let answer =
                tokio::time::timeout(sample::TIME_LIMIT, self.query_source(&mut splits)).await;
            splits.is_complete = matches!(answer, Ok(Ok(())));
            self.splits = Some(splits);
        }
        self.splits.get_or_insert_default()
    }

    /// Opens the source, and adds the splits that it has left to read to `splits`. For files, also
    /// adds the file names.
    async fn query_source(&self, splits: &mut SourceSplits) -> Result<(), SourceError> {
        let mut source = self.endpoints.source()?;
        splits.start_at_first_record = !source.splits_precede_records();
        let name = |place: String| Path::new(&place).file_name().map(OsString::from);
        if splits.start_at_first_record {
            // A file source can list its files without `prepare`, which may wait for a CSV header.
            let unread = Unread::of(&mut *source, &self.decided).await;
            if unread
                .as_ref()
                .is_err_and(|error| error.code == weir_sources::codes::NO_FILES)
            {
                return Ok(());
            }
            let mut all = unread?.splits;
            if self.has_delivered {
                all.extend(self.decided.keys().cloned());
            }
            splits.names.extend(
                all.iter()
                    .filter_map(|split| name(source.describe(split, None))),
            );
            splits.ids.extend(all.iter().map(ToString::to_string));
        } else {
            source.prepare().await?;
            let unread = Unread::of(&mut *source, &self.decided).await?;
            splits
                .ids
                .extend(unread.splits.iter().map(ToString::to_string));
        }
        Ok(())
    }
}

impl SourceSplits {
    /// Whether the dead letter's split is one of these splits.
    fn has_id(&self, letter: &StoredLetter) -> bool {
        letter
            .split
            .as_ref()
            .is_some_and(|split| self.ids.contains(split))
    }

    /// Whether one of these splits has the name of the file that the dead letter's record came
    /// from.
    fn has_name(&self, letter: &StoredLetter) -> bool {
        letter
            .place
            .as_ref()
            .and_then(|place| Path::new(place).file_name())
            .is_some_and(|name| self.names.contains(name))
    }
}
