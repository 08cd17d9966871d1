//! Compares a listing of objects with the decided positions, to find the splits to read. The
//! catalog never forgets a name, so an incomplete listing loses nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use weir_protocol::question::Question;
use weir_protocol::{Positions, SplitId};
use weir_records::source::SourceError;

use super::context::ReaderContext;
use super::position::{ObjectPosition, ObjectSplit, PositionSummary, hash};
use crate::codes;
use crate::common::config::{FileFormat, FileSourceConfig, Replaced};
use crate::common::errors::stop;
use crate::common::pattern::natural_key;
use crate::common::questions::{READ, about_replacement, ask_together, undoes_later_file};
use crate::store::{ObjectEntry, gone, loss_event};
use crate::tasks::blocking;

/// The maximum number of unread objects whose names the scan state stores.
const MAX_STORED_NAMES: usize = 10_000;
/// Weir warns about a Parquet file without a footer after it has been unchanged for this long.
const WRITER_SILENCE: Duration = Duration::from_secs(60);

/// What the ledger stores about a source's objects in addition to positions, as JSON.
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum ObjectScanState {
    /// The names of the unfinished objects.
    Names(Vec<String>),
    /// The same for CSV, with the first row of the first object.
    Csv {
        names: Vec<String>,
        first_row: Vec<String>,
    },
}

/// The first CSV row that a stored scan state remembers.
pub(super) fn first_row_in(scan_state: &[u8]) -> Option<Vec<String>> {
    match serde_json::from_slice(scan_state).ok()? {
        ObjectScanState::Names(_) => None,
        ObjectScanState::Csv { first_row, .. } => Some(first_row),
    }
}

/// Which content of an object is read, and from which record on.
#[derive(Clone, Copy)]
struct Edition {
    number: u32,
    /// The number of records that earlier editions have delivered. See [`ObjectSplit::after`].
    after: u64,
}

/// An object that this generation has listed, and that is not finished.
struct UnfinishedObject {
    entry: ObjectEntry,
    object_splits: Vec<ObjectSplit>,
}

/// What a generation knows about each object: its decided positions, and whether it is finished.
pub(super) struct ObjectCatalog {
    pub(super) config: FileSourceConfig,
    summaries: BTreeMap<ObjectSplit, PositionSummary>,
    unfinished: BTreeMap<u128, UnfinishedObject>,
    /// The positions that replace decided ones, until a decision stores them. Each is either in an
    /// object's new content, or at the end of an object that has vanished.
    renewed: BTreeMap<ObjectSplit, ObjectPosition>,
    /// The hashes of name and tag of each content that `replaced: ignore` skips.
    ignored: BTreeSet<(u128, u128)>,
    /// When each Parquet file without a footer was first seen, by the hashes of its name and tag.
    awaiting_footer: BTreeMap<(u128, u128), Instant>,
    /// The names of the unread objects that an earlier generation has seen. This becomes `None`
    /// once a listing has been compared with them.
    seen_earlier: Option<Vec<String>>,
    unread_bytes: u64,
    /// The name of one object that has a decided position.
    example: Option<String>,
    /// With `ordered`: the last object of the listing that has a position.
    last_delivered: Option<String>,
}

impl ObjectCatalog {
    pub(super) fn new(config: FileSourceConfig) -> Self {
        Self {
            config,
            summaries: BTreeMap::new(),
            unfinished: BTreeMap::new(),
            renewed: BTreeMap::new(),
            ignored: BTreeSet::new(),
            awaiting_footer: BTreeMap::new(),
            seen_earlier: Some(Vec::new()),
            unread_bytes: 0,
            example: None,
            last_delivered: None,
        }
    }

    /// Whether the pipeline has neither read nor seen any object.
    pub(super) fn is_new(&self) -> bool {
        self.summaries.is_empty()
            && self.unfinished.is_empty()
            && self.seen_earlier.as_ref().is_none_or(Vec::is_empty)
    }

    pub(super) fn has_compared(&self) -> bool {
        self.seen_earlier.is_none()
    }

    /// Takes over the decided positions, unless a newer replacement is still waiting for its
    /// decision.
    pub(super) fn merge_decided(&mut self, decided: &Positions) -> Result<(), SourceError> {
        for (split, position) in decided {
            let object_split = ObjectSplit::of(split)?;
            if self
                .summaries
                .get(&object_split)
                .is_some_and(|summary| summary.done)
                && !self.renewed.contains_key(&object_split)
            {
                continue;
            }
            let position = ObjectPosition::decode(split, position)?;
            self.example.get_or_insert_with(|| position.object.clone());
            if self
                .renewed
                .get(&object_split)
                .is_none_or(|new| new.tag == position.tag && (position.done || !new.done))
            {
                self.renewed.remove(&object_split);
                self.summaries
                    .insert(object_split, PositionSummary::of(&position));
            }
        }
        self.count_unread();
        Ok(())
    }

    pub(super) fn recall(&mut self, scan_state: Option<&[u8]>) {
        self.seen_earlier = Some(
            match scan_state.and_then(|bytes| serde_json::from_slice(bytes).ok()) {
                Some(ObjectScanState::Names(names) | ObjectScanState::Csv { names, .. }) => names,
                None => Vec::new(),
            },
        );
    }

    /// Encodes the names of the unfinished objects as the scan state. Returns `None` before the
    /// first comparison, so that the ledger keeps the earlier state until all its names are
    /// accounted for.
    pub(super) fn scan_state(&self, first_row: &[String]) -> Option<Vec<u8>> {
        if !self.has_compared() {
            return None;
        }
        let names = Vec::from_iter(
            self.unfinished
                .values()
                .map(|object| object.entry.name.clone())
                .take(MAX_STORED_NAMES),
        );
        let scan_state = match first_row {
            [] => ObjectScanState::Names(names),
            _ => ObjectScanState::Csv {
                names,
                first_row: first_row.to_vec(),
            },
        };
        serde_json::to_vec(&scan_state).ok()
    }

    pub(super) fn unread_bytes(&self) -> u64 {
        self.unread_bytes
    }

    /// The positions that replace decided ones, as far as `is_wanted` accepts them.
    pub(super) fn renewed(
        &self,
        is_wanted: impl Fn(&SplitId, &ObjectPosition) -> bool,
    ) -> Positions {
        let all = self
            .renewed
            .iter()
            .filter_map(|(object_split, position)| Some((object_split.id().ok()?, position)));
        all.filter(|(split, position)| is_wanted(split, position))
            .map(|(split, position)| (split, position.encode()))
            .collect()
    }

    /// Whether a later content of the split's object already has a decided position.
    pub(super) fn is_superseded(&self, split: &SplitId) -> bool {
        ObjectSplit::of(split).is_ok_and(|object_split| {
            self.newest(object_split.name)
                .iter()
                .any(|(newest, _)| newest.edition > object_split.edition)
        })
    }

    pub(super) fn name_of(&self, split: &SplitId) -> Option<String> {
        Some(
            self.unfinished
                .get(&ObjectSplit::of(split).ok()?.name)?
                .entry
                .name
                .clone(),
        )
    }

    /// The position at which a reader of `split` really begins when it is opened at `from`. The two
    /// differ if the object was replaced by a content with the same delivered records.
    pub(super) fn start(
        &self,
        split: &SplitId,
        from: Option<ObjectPosition>,
    ) -> Result<ObjectPosition, SourceError> {
        let object_split = ObjectSplit::of(split)?;
        match (from, self.renewed.get(&object_split)) {
            (Some(from), Some(new)) if from.record == new.record && !from.done => Ok(new.clone()),
            (Some(from), _) => Ok(from),
            (None, _) => {
                let listed = self
                    .unfinished
                    .get(&object_split.name)
                    .filter(|object| object.object_splits.contains(&object_split));
                Ok(ObjectPosition::default()
                    .within(&listed.ok_or_else(|| gone(split.as_str()))?.entry))
            }
        }
    }

    /// Compares a listing with the known positions, and returns the splits that are not finished.
    pub(super) async fn compare(
        &mut self,
        mut listing: Vec<ObjectEntry>,
        known: &Positions,
        context: &ReaderContext,
    ) -> Result<Vec<SplitId>, SourceError> {
        if self.config.ordered {
            listing.sort_by_cached_key(|entry| natural_key(entry.name.as_bytes()));
            let mut names = listing.iter().map(|entry| &entry.name);
            self.last_delivered = names
                .rfind(|name| !self.newest(hash(name)).is_empty())
                .cloned();
        }
        if !self.has_compared() {
            self.refuse_vanished(&listing, known, context)?;
            self.refuse_move(&listing, context)?;
        }
        let mut splits = Vec::new();
        let mut unanswered = Vec::new();
        for entry in listing {
            let name = hash(&entry.name);
            let edition = match self.unfinished.contains_key(&name) {
                true => Ok(None),
                false => self.edition_to_read(&entry, name, context).await,
            };
            let edition = match edition {
                Err(error) if error.code == codes::REPLACED => {
                    unanswered.push(error);
                    continue;
                }
                edition => edition?,
            };
            if let Some(edition) = edition {
                self.unfinished.insert(
                    name,
                    UnfinishedObject {
                        object_splits: ObjectSplit::all(&entry, edition.number, &self.config)
                            .map(|object_split| ObjectSplit {
                                after: edition.after,
                                ..object_split
                            })
                            .collect(),
                        entry,
                    },
                );
            }
            let object_splits = self
                .unfinished
                .get(&name)
                .into_iter()
                .flat_map(|object| &object.object_splits);
            for object_split in object_splits.filter(|object_split| {
                !self
                    .summaries
                    .get(object_split)
                    .is_some_and(|summary| summary.done)
            }) {
                splits.push(object_split.id()?);
            }
        }
        ask_together(unanswered)?;
        self.seen_earlier = None;
        self.count_unread();
        Ok(splits)
    }

    /// Asks if the source now selects other names than before, and knows none of them. After a
    /// move to another bucket, it would deliver all records again.
    fn refuse_move(
        &self,
        listing: &[ObjectEntry],
        context: &ReaderContext,
    ) -> Result<(), SourceError> {
        let is_new = |entry: &ObjectEntry| self.newest(hash(&entry.name)).is_empty();
        if let Some(earlier) = &self.example
            && let Some(first) = listing.first()
            && !context.store.selects(earlier)
            && listing.iter().all(is_new)
            && let event = format!("move from {earlier} to {}", context.store.pattern())
            && !self.config.answers.covers(&event)
        {
            let message = format!(
                "this pipeline has read objects from another place before, such as {earlier}. \
                 Weir knows objects by their full names, so {} and all others are new to it. Skip \
                 the copies among them with `exclude`",
                first.name
            );
            let effect = "Weir reads all selected objects. The records of copies are duplicated.";
            let question = Question::about([event]).choice(READ, effect);
            return Err(SourceError::stop(codes::REPLACED, message).asking(question));
        }
        Ok(())
    }

    /// The splits and positions of the last content that was read under the name with this hash.
    fn newest(&self, name: u128) -> Vec<(ObjectSplit, PositionSummary)> {
        let all = self.summaries.range(ObjectSplit::of_name(name));
        let edition = all
            .clone()
            .next_back()
            .map(|(object_split, _)| object_split.edition);
        all.filter(|(object_split, _)| Some(object_split.edition) == edition)
            .map(|(object_split, summary)| (*object_split, *summary))
            .collect()
    }

    /// Fails if an object with unread records has vanished since an earlier generation, unless
    /// that loss is accepted. If an object vanishes during this generation, its reader fails instead.
    fn refuse_vanished(
        &mut self,
        listing: &[ObjectEntry],
        known: &Positions,
        context: &ReaderContext,
    ) -> Result<(), SourceError> {
        let listed = BTreeSet::from_iter(listing.iter().map(|entry| &entry.name));
        let mut positions = Vec::new();
        for (split, position) in known.iter().filter(|(split, _)| !self.is_superseded(split)) {
            positions.push((
                ObjectSplit::of(split)?,
                ObjectPosition::decode(split, position)?,
            ));
        }
        let names = positions
            .iter()
            .map(|(_, position)| &position.object)
            .chain(self.seen_earlier.iter().flatten());
        let missing = BTreeSet::from_iter(
            names
                .filter(|name| !listed.contains(name) && context.store.selects(name))
                .cloned(),
        );
        let mut unanswered = Vec::new();
        for name in missing {
            let summaries = self.newest(hash(&name));
            if is_finished(&summaries) {
                continue;
            }
            if !self.config.may_vanish(&name) && !self.config.answers.covers(&loss_event(&name)) {
                unanswered.push(gone(&name));
                continue;
            }
            tracing::info!(object = %name, "continuing after the accepted loss of an object");
            let Some((first, position)) = positions
                .iter()
                .find(|(_, position)| position.object == name)
            else {
                continue;
            };
            for object_split in (0..first.count).map(|number| ObjectSplit { number, ..*first }) {
                let (record, sum) = self
                    .summaries
                    .get(&object_split)
                    .map_or((0, 0), |summary| (summary.record, summary.sum));
                self.renew(
                    object_split,
                    ObjectPosition {
                        record,
                        sum,
                        done: true,
                        text: None,
                        ..position.clone()
                    },
                );
            }
        }
        ask_together(unanswered)
    }

    /// Decides whether a listed object continues its last edition or starts a new one, and returns
    /// that edition. Returns `None` if the object has nothing to read now.
    async fn edition_to_read(
        &mut self,
        entry: &ObjectEntry,
        name: u128,
        context: &ReaderContext,
    ) -> Result<Option<Edition>, SourceError> {
        let summaries = self.newest(name);
        let tag = hash(&entry.tag);
        let is_current =
            |summary: &PositionSummary| summary.tag == tag as u64 && summary.size == entry.size;
        let edition = Edition {
            number: summaries
                .first()
                .map_or(0, |(object_split, _)| object_split.edition),
            after: summaries
                .first()
                .map_or(0, |(object_split, _)| object_split.after),
        };
        let replaced = self.config.replaced.unwrap_or_default();
        if !summaries.is_empty() && summaries.iter().all(|(_, summary)| is_current(summary)) {
            return Ok((!is_finished(&summaries)).then_some(edition));
        }
        let store = context.store.clone();
        let asked = entry.clone();
        if self.ignored.contains(&(name, tag)) {
            return Ok(None);
        }
        if !blocking(move || Ok(store.is_whole(&asked))).await? {
            self.await_writer(entry, name, tag, context);
            return Ok(None);
        }
        let can_be_same = match is_finished(&summaries) {
            true => {
                replaced != Replaced::Ignore
                    && summaries
                        .iter()
                        .all(|(_, summary)| summary.size == entry.size)
            }
            false => summaries.iter().all(|(object_split, _)| {
                usize::from(object_split.count)
                    == ObjectSplit::all(entry, edition.number, &self.config).len()
            }),
        };
        let outdated = Vec::from_iter(
            summaries
                .iter()
                .copied()
                .filter(|(_, summary)| !is_current(summary)),
        );
        if can_be_same
            && let Some(positions) = context.find_in_new_content(entry, &outdated).await?
        {
            if !positions.is_empty() && !is_finished(&summaries) {
                tracing::warn!(object = %entry.name, "the object was replaced, but the records \
                    that Weir has delivered are the same; reading continues after them");
            }
            for (object_split, position) in positions {
                self.renew(object_split, position);
            }
            return Ok((!is_finished(&summaries)).then_some(edition));
        }
        self.next_edition(entry, edition, &summaries, context).await
    }

    /// Decides what to do with a content that differs from the `last` edition, whose positions are
    /// in `summaries`. Returns `None` if the content is skipped.
    async fn next_edition(
        &mut self,
        entry: &ObjectEntry,
        last: Edition,
        summaries: &[(ObjectSplit, PositionSummary)],
        context: &ReaderContext,
    ) -> Result<Option<Edition>, SourceError> {
        let replaced = self.config.replaced.unwrap_or_default();
        let number = last.number + 1;
        let records = last.after
            + summaries
                .iter()
                .map(|(_, summary)| summary.record)
                .sum::<u64>();
        let may_have_grown = records > 0
            && is_finished(summaries)
            && replaced != Replaced::Ignore
            && self.config.format != FileFormat::Parquet;
        if may_have_grown {
            let unfinished = Vec::from_iter(summaries.iter().map(|(object_split, summary)| {
                (
                    *object_split,
                    PositionSummary {
                        done: false,
                        ..*summary
                    },
                )
            }));
            if context
                .find_in_new_content(entry, &unfinished)
                .await?
                .is_some()
            {
                tracing::info!(object = %entry.name, "the object was replaced, and begins with the \
                    {records} records that Weir has delivered; reading continues after them");
                return Ok(Some(Edition {
                    number,
                    after: records,
                }));
            }
        }
        let what = format!(
            "{} was replaced after Weir had delivered records of it ({records})",
            entry.name
        );
        let event = format!(
            "replacement of edition {} of {} by {}",
            last.number, entry.name, entry.tag
        );
        let replaced = match self.config.answers.choice(&event) {
            Some(READ) => Replaced::Read,
            Some(_) => Replaced::Ignore,
            None => match self
                .last_delivered
                .as_ref()
                .filter(|last| **last != entry.name)
            {
                Some(later) if replaced == Replaced::Read && records > 0 => {
                    return Err(undoes_later_file(&what, later, event));
                }
                _ => replaced,
            },
        };
        match replaced {
            Replaced::Stop if records > 0 => {
                Err(stop(codes::REPLACED, what).asking(about_replacement(event)))
            }
            Replaced::Ignore if records > 0 => {
                self.ignored.insert((hash(&entry.name), hash(&entry.tag)));
                tracing::info!("{what}; the new content is ignored");
                Ok(None)
            }
            _ => {
                tracing::info!("{what}; it is read as a new object");
                Ok(Some(Edition { number, after: 0 }))
            }
        }
    }

    /// Notes a Parquet file that lacks its end, and warns if it has not changed for
    /// [`WRITER_SILENCE`].
    fn await_writer(
        &mut self,
        entry: &ObjectEntry,
        name: u128,
        tag: u128,
        context: &ReaderContext,
    ) {
        // Each write gives the file a new tag, so the time restarts while the file grows.
        let unchanged_since = self
            .awaiting_footer
            .entry((name, tag))
            .or_insert_with(Instant::now);
        if unchanged_since.elapsed() > WRITER_SILENCE {
            context.warn_once(format!(
                "{} has no Parquet footer, and no longer grows; Weir waits until it is complete",
                entry.name
            ));
        }
        self.awaiting_footer
            .retain(|(other_name, other_tag), _| *other_name != name || *other_tag == tag);
    }

    /// Replaces the decided position of a split.
    fn renew(&mut self, object_split: ObjectSplit, position: ObjectPosition) {
        self.summaries
            .insert(object_split, PositionSummary::of(&position));
        self.renewed.insert(object_split, position);
    }

    /// Recomputes the number of unread bytes, and drops the objects that are now finished.
    fn count_unread(&mut self) {
        let mut unread = 0;
        self.unfinished.retain(
            |_,
             UnfinishedObject {
                 entry,
                 object_splits,
             }| {
                let summaries = || {
                    object_splits
                        .iter()
                        .map(|object_split| self.summaries.get(object_split))
                        .filter(|summary| !summary.is_some_and(|summary| summary.done))
                };
                let share = entry.size / object_splits.len() as u64;
                // The offset in compressed text soon exceeds the object's size. Such a split counts
                // as one byte.
                unread += summaries()
                    .map(|summary| {
                        share
                            .checked_sub(summary.map_or(0, |summary| summary.offset))
                            .unwrap_or(1)
                    })
                    .sum::<u64>();
                summaries().next().is_some()
            },
        );
        self.unread_bytes = unread;
    }
}

fn is_finished(summaries: &[(ObjectSplit, PositionSummary)]) -> bool {
    summaries
        .first()
        .is_some_and(|(object_split, _)| usize::from(object_split.count) == summaries.len())
        && summaries.iter().all(|(_, summary)| summary.done)
}
