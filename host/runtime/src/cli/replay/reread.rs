//! Tells whether the source gives the record of an old letter again.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::Path;

use weir_pipeline::Endpoints as _;
use weir_protocol::{Epoch, PipelineFacts, Positions};
use weir_records::source::SourceError;
use weir_service::endpoints::ConfiguredPipeline;
use weir_service::sample::{self, Unread};

use super::letters::StoredLetter;

/// Whether it does.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reread {
    No,
    Maybe,
    Yes,
}

/// Asks the source once, and only if a letter needs it.
pub(super) struct RereadCheck<'a> {
    endpoints: &'a ConfiguredPipeline,
    decided: Positions,
    /// False if no decided split has given a record.
    has_delivered: bool,
    splits: Option<SourceSplits>,
}

/// Those that the pipeline has read, or will read.
#[derive(Default)]
struct SourceSplits {
    ids: BTreeSet<String>,
    /// A corrected or copied file has another id, but the same name.
    names: BTreeSet<OsString>,
    /// Whether each is read from its first record. A partition may begin at its end.
    start_at_first_record: bool,
    /// Whether the source has answered.
    is_complete: bool,
}

impl<'a> RereadCheck<'a> {
    pub(super) fn new(endpoints: &'a ConfiguredPipeline, facts: Option<&PipelineFacts>) -> Self {
        let decisions = facts.map_or(&[][..], |facts| &facts.decisions);
        let is_complete = decisions
            .first()
            .is_none_or(|first| first.base == Epoch::GENESIS);
        let has_delivered = !is_complete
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

    /// For a letter that a rewind has gone back behind. That of a replay does not name its first
    /// split.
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

    /// For a letter that this ledger has not made.
    pub(super) async fn of_other_ledger(
        &mut self,
        letter: &StoredLetter,
        is_from_replay: bool,
    ) -> Reread {
        if !letter.has_id() {
            return Reread::No;
        }
        let splits = self.splits().await;
        match splits.has_id(letter) {
            true if splits.start_at_first_record => Reread::Yes,
            false if splits.is_complete && !splits.has_name(letter) && !is_from_replay => {
                Reread::No
            }
            _ => Reread::Maybe,
        }
    }

    async fn splits(&mut self) -> &SourceSplits {
        if self.splits.is_none() {
            let mut splits = SourceSplits {
                ids: self.decided.keys().map(ToString::to_string).collect(),
                ..SourceSplits::default()
            };
            splits.is_complete = matches!(
                tokio::time::timeout(sample::TIME_LIMIT, self.query_source(&mut splits)).await,
                Ok(Ok(()))
            );
            self.splits = Some(splits);
        }
        self.splits.get_or_insert_default()
    }

    async fn query_source(&self, splits: &mut SourceSplits) -> Result<(), SourceError> {
        let mut source = self.endpoints.source()?;
        splits.start_at_first_record = !source.splits_precede_records();
        let name = |place: String| Path::new(&place).file_name().map(OsString::from);
        if splits.start_at_first_record {
            // A file source can list its files without a header.
            let unread = Unread::of(&mut *source, &self.decided).await;
            if unread
                .as_ref()
                .is_err_and(|error| error.code == weir_sources::codes::NO_FILES)
            {
                return Ok(());
            }
            let all = Vec::from_iter(
                unread?
                    .splits
                    .into_iter()
                    .chain(self.decided.keys().filter(|_| self.has_delivered).cloned()),
            );
            splits.names.extend(
                all.iter()
                    .filter_map(|split| name(source.describe(split, None))),
            );
            splits.ids.extend(all.iter().map(ToString::to_string));
        } else {
            source.prepare().await?;
            splits.ids.extend(
                Unread::of(&mut *source, &self.decided)
                    .await?
                    .splits
                    .iter()
                    .map(ToString::to_string),
            );
        }
        Ok(())
    }
}

impl SourceSplits {
    fn has_id(&self, letter: &StoredLetter) -> bool {
        letter
            .split
            .as_ref()
            .is_some_and(|split| self.ids.contains(split))
    }

    fn has_name(&self, letter: &StoredLetter) -> bool {
        letter
            .place
            .as_ref()
            .and_then(|place| Path::new(place).file_name())
            .is_some_and(|name| self.names.contains(name))
    }
}
