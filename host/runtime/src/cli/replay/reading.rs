//! Tells whether the source gives the record of an old letter again.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::Path;

use weir_pipeline::Endpoints as _;
use weir_protocol::{Epoch, PipelineFacts, Positions};
use weir_records::source::SourceError;
use weir_service::endpoints::ConfiguredPipeline;
use weir_service::sample::{self, Unread};

use super::letters::Letter;

/// Whether it does.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Again {
    No,
    Maybe,
    Yes,
}

/// Asks the source once, and only if a letter needs it.
pub(super) struct Reading<'a> {
    ends: &'a ConfiguredPipeline,
    decided: Positions,
    /// False if no decided split has given a record.
    has_delivered: bool,
    splits: Option<Splits>,
}

/// Those that the pipeline has read, or will read.
#[derive(Default)]
struct Splits {
    ids: BTreeSet<String>,
    /// A corrected or copied file has another id, but the same name.
    names: BTreeSet<OsString>,
    /// Whether each is read from its first record. A partition may begin at its end.
    begin_at_first: bool,
    /// Whether the source has answered.
    are_all: bool,
}

impl<'a> Reading<'a> {
    pub(super) fn new(ends: &'a ConfiguredPipeline, facts: Option<&PipelineFacts>) -> Self {
        let decisions = facts.map_or(&[][..], |facts| &facts.decisions);
        let are_all = decisions
            .first()
            .is_none_or(|first| first.base == Epoch::GENESIS);
        let has_delivered = !are_all
            || decisions
                .iter()
                .any(|decision| decision.state.is_some() || decision.prepared().next().is_some());
        Self {
            ends,
            decided: sample::decided(facts),
            has_delivered,
            splits: None,
        }
    }

    /// For a letter that a rewind has gone back behind. That of a replay does not name its first
    /// split.
    pub(super) async fn after_rewind(&mut self, letter: &Letter, is_of_replay: bool) -> Again {
        let splits = self.splits().await;
        if is_of_replay || splits.has_id(letter) || splits.has_name(letter) {
            Again::Yes
        } else {
            Again::Maybe
        }
    }

    /// For a letter that this ledger has not made.
    pub(super) async fn of_other_ledger(&mut self, letter: &Letter, is_of_replay: bool) -> Again {
        if !letter.has_id() {
            return Again::No;
        }
        let splits = self.splits().await;
        match splits.has_id(letter) {
            true if splits.begin_at_first => Again::Yes,
            false if splits.are_all && !splits.has_name(letter) && !is_of_replay => Again::No,
            _ => Again::Maybe,
        }
    }

    async fn splits(&mut self) -> &Splits {
        if self.splits.is_none() {
            let mut splits = Splits {
                ids: self.decided.keys().map(ToString::to_string).collect(),
                ..Splits::default()
            };
            splits.are_all = matches!(
                tokio::time::timeout(sample::TIME_LIMIT, self.ask(&mut splits)).await,
                Ok(Ok(()))
            );
            self.splits = Some(splits);
        }
        self.splits.get_or_insert_default()
    }

    async fn ask(&self, splits: &mut Splits) -> Result<(), SourceError> {
        let mut source = self.ends.source()?;
        splits.begin_at_first = !source.splits_precede_records();
        let name = |place: String| Path::new(&place).file_name().map(OsString::from);
        if splits.begin_at_first {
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

impl Splits {
    fn has_id(&self, letter: &Letter) -> bool {
        letter
            .split
            .as_ref()
            .is_some_and(|split| self.ids.contains(split))
    }

    fn has_name(&self, letter: &Letter) -> bool {
        letter
            .place
            .as_ref()
            .and_then(|place| Path::new(place).file_name())
            .is_some_and(|name| self.names.contains(name))
    }
}
