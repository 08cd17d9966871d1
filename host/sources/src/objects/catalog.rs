//! Compares a listing with the decided positions. It never forgets a name, so a short listing loses
//! nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use weir_protocol::{Positions, SplitId};
use weir_records::source::SourceError;

use super::context::Opener;
use super::position::{Mark, ObjectPlace, Part, hash};
use crate::codes;
use crate::common::config::{FileSourceConfig, Replaced};
use crate::common::errors::stop;
use crate::store::{Entry, gone};
use crate::tasks::blocking;

/// A sighting names so many unread objects.
const MAX_SIGHTED: usize = 10_000;
/// Weir warns of a file without an end that has not changed for so long.
const WRITER_SILENCE: Duration = Duration::from_secs(60);

/// An object that this generation has listed, and that is not finished.
struct Unfinished {
    entry: Entry,
    parts: Vec<Part>,
}

pub(super) struct Catalog {
    pub(super) config: FileSourceConfig,
    marks: BTreeMap<Part, Mark>,
    unfinished: BTreeMap<u128, Unfinished>,
    /// The places that replace decided ones, until a decision has them: in a new content, or at an
    /// abandoned end.
    renewed: BTreeMap<Part, ObjectPlace>,
    /// The names and tags of contents that `replaced: ignore` passes over.
    ignored: BTreeSet<(u128, u128)>,
    /// Those of files that lack their end, and since when.
    open_ended: BTreeMap<(u128, u128), Instant>,
    /// The unread objects that an earlier generation has seen, until a listing has been compared
    /// with them.
    sighted: Option<Vec<String>>,
    unread_bytes: u64,
}

impl Catalog {
    pub(super) fn new(config: FileSourceConfig) -> Self {
        Self {
            config,
            marks: BTreeMap::new(),
            unfinished: BTreeMap::new(),
            renewed: BTreeMap::new(),
            ignored: BTreeSet::new(),
            open_ended: BTreeMap::new(),
            sighted: Some(Vec::new()),
            unread_bytes: 0,
        }
    }

    /// Whether it has neither read nor seen an object.
    pub(super) fn is_new(&self) -> bool {
        self.marks.is_empty()
            && self.unfinished.is_empty()
            && self.sighted.as_ref().is_none_or(Vec::is_empty)
    }

    pub(super) fn has_compared(&self) -> bool {
        self.sighted.is_none()
    }

    pub(super) fn learn(&mut self, decided: &Positions) -> Result<(), SourceError> {
        for (split, position) in decided {
            let part = Part::of(split)?;
            if self.marks.get(&part).is_some_and(|mark| mark.done)
                && !self.renewed.contains_key(&part)
            {
                continue;
            }
            let place = ObjectPlace::decode(split, position)?;
            if self
                .renewed
                .get(&part)
                .is_none_or(|new| new.tag == place.tag && (place.done || !new.done))
            {
                self.renewed.remove(&part);
                self.marks.insert(part, Mark::of(&place));
            }
        }
        self.count_unread();
        Ok(())
    }

    pub(super) fn recall(&mut self, sighting: Option<&[u8]>) {
        self.sighted = Some(
            sighting
                .and_then(|bytes| serde_json::from_slice(bytes).ok())
                .unwrap_or_default(),
        );
    }

    /// An earlier one stays until all its names are accounted for.
    pub(super) fn sighting(&self) -> Option<Vec<u8>> {
        if !self.has_compared() {
            return None;
        }
        let names = Vec::from_iter(
            self.unfinished
                .values()
                .map(|object| &object.entry.name)
                .take(MAX_SIGHTED),
        );
        serde_json::to_vec(&names).ok()
    }

    pub(super) fn unread_bytes(&self) -> u64 {
        self.unread_bytes
    }

    pub(super) fn renewed(&self, is_wanted: impl Fn(&SplitId, &ObjectPlace) -> bool) -> Positions {
        let all = self
            .renewed
            .iter()
            .filter_map(|(part, place)| Some((part.id().ok()?, place)));
        all.filter(|(split, place)| is_wanted(split, place))
            .map(|(split, place)| (split, place.encode()))
            .collect()
    }

    /// Whether its name has a decided position in a later content.
    pub(super) fn is_superseded(&self, split: &SplitId) -> bool {
        Part::of(split).is_ok_and(|part| {
            self.newest(part.name)
                .iter()
                .any(|(newest, _)| newest.edition > part.edition)
        })
    }

    pub(super) fn name_of(&self, split: &SplitId) -> Option<String> {
        Some(
            self.unfinished
                .get(&Part::of(split).ok()?.name)?
                .entry
                .name
                .clone(),
        )
    }

    /// Where a reader begins that was asked for this place.
    pub(super) fn start(
        &self,
        split: &SplitId,
        from: Option<ObjectPlace>,
    ) -> Result<ObjectPlace, SourceError> {
        let part = Part::of(split)?;
        match (from, self.renewed.get(&part)) {
            (Some(from), Some(new)) if from.record == new.record && !from.done => Ok(new.clone()),
            (Some(from), _) => Ok(from),
            (None, _) => {
                let listed = self
                    .unfinished
                    .get(&part.name)
                    .filter(|object| object.parts.contains(&part));
                Ok(ObjectPlace::default()
                    .within(&listed.ok_or_else(|| gone(split.as_str()))?.entry))
            }
        }
    }

    /// Returns the splits to read.
    pub(super) async fn compare(
        &mut self,
        listing: Vec<Entry>,
        known: &Positions,
        opener: &Opener,
    ) -> Result<Vec<SplitId>, SourceError> {
        if !self.has_compared() {
            self.miss_nothing(&listing, known, opener)?;
        }
        let mut splits = Vec::new();
        for entry in listing {
            let name = hash(&entry.name);
            if !self.unfinished.contains_key(&name)
                && let Some(edition) = self.edition_to_read(&entry, name, opener).await?
            {
                self.unfinished.insert(
                    name,
                    Unfinished {
                        parts: Part::all(&entry, edition, &self.config).collect(),
                        entry,
                    },
                );
            }
            let parts = self
                .unfinished
                .get(&name)
                .into_iter()
                .flat_map(|object| &object.parts);
            for part in parts.filter(|part| !self.marks.get(part).is_some_and(|mark| mark.done)) {
                splits.push(part.id()?);
            }
        }
        self.sighted = None;
        self.count_unread();
        Ok(splits)
    }

    /// The marks of the last content that was read under a name.
    fn newest(&self, name: u128) -> Vec<(Part, Mark)> {
        let all = self.marks.range(Part::of_name(name));
        let edition = all.clone().next_back().map(|(part, _)| part.edition);
        all.filter(|(part, _)| Some(part.edition) == edition)
            .map(|(part, mark)| (*part, *mark))
            .collect()
    }

    /// Fails if an object with unread records has vanished since an earlier generation. In this
    /// one, its reader fails.
    fn miss_nothing(
        &mut self,
        listing: &[Entry],
        known: &Positions,
        opener: &Opener,
    ) -> Result<(), SourceError> {
        let listed = BTreeSet::from_iter(listing.iter().map(|entry| &entry.name));
        let mut places = Vec::new();
        for (split, position) in known.iter().filter(|(split, _)| !self.is_superseded(split)) {
            places.push((Part::of(split)?, ObjectPlace::decode(split, position)?));
        }
        let names = places
            .iter()
            .map(|(_, place)| &place.object)
            .chain(self.sighted.iter().flatten());
        let missing = BTreeSet::from_iter(
            names
                .filter(|name| !listed.contains(name) && opener.store.selects(name))
                .cloned(),
        );
        for name in missing {
            let marks = self.newest(hash(&name));
            if is_finished(&marks) {
                continue;
            }
            if !self.config.abandon.contains(&name) {
                return Err(gone(&name));
            }
            tracing::warn!(object = %name, "its unread records are given up, as configured in `abandon`");
            let Some((first, place)) = places.iter().find(|(_, place)| place.object == name) else {
                continue;
            };
            for part in (0..first.count).map(|number| Part { number, ..*first }) {
                let (record, sum) = self
                    .marks
                    .get(&part)
                    .map_or((0, 0), |mark| (mark.record, mark.sum));
                self.renew(
                    part,
                    ObjectPlace {
                        record,
                        sum,
                        done: true,
                        text: None,
                        ..place.clone()
                    },
                );
            }
        }
        Ok(())
    }

    /// `None` if there is nothing to read now.
    async fn edition_to_read(
        &mut self,
        entry: &Entry,
        name: u128,
        opener: &Opener,
    ) -> Result<Option<u32>, SourceError> {
        let marks = self.newest(name);
        let tag = hash(&entry.tag);
        let is_current = |mark: &Mark| mark.tag == tag as u64 && mark.size == entry.size;
        let edition = marks.first().map_or(0, |(part, _)| part.edition);
        let replaced = self.config.replaced.unwrap_or_default();
        if !marks.is_empty() && marks.iter().all(|(_, mark)| is_current(mark)) {
            return Ok((!is_finished(&marks)).then_some(edition));
        }
        let store = opener.store.clone();
        let asked = entry.clone();
        if self.ignored.contains(&(name, tag)) {
            return Ok(None);
        }
        if !blocking(move || Ok(store.is_whole(&asked))).await? {
            self.await_writer(entry, name, tag, opener);
            return Ok(None);
        }
        let can_be_same = match is_finished(&marks) {
            true => {
                replaced != Replaced::Ignore
                    && marks.iter().all(|(_, mark)| mark.size == entry.size)
            }
            false => marks.iter().all(|(part, _)| {
                usize::from(part.count) == Part::all(entry, edition, &self.config).len()
            }),
        };
        let outdated = Vec::from_iter(marks.iter().copied().filter(|(_, mark)| !is_current(mark)));
        if can_be_same && let Some(places) = opener.find_again(entry, &outdated).await? {
            if !places.is_empty() && !is_finished(&marks) {
                tracing::warn!(object = %entry.name, "it was replaced, and its delivered records are the same; reading goes on after them");
            }
            for (part, place) in places {
                self.renew(part, place);
            }
            return Ok((!is_finished(&marks)).then_some(edition));
        }
        let records: u64 = marks.iter().map(|(_, mark)| mark.record).sum();
        let what = format!(
            "{} was replaced after Weir had delivered records of it ({records})",
            entry.name
        );
        match replaced {
            Replaced::Stop if records > 0 => Err(stop(codes::REPLACED, what)),
            Replaced::Ignore if records > 0 => {
                self.ignored.insert((name, tag));
                tracing::warn!("{what}; the new content is ignored, as configured in `replaced`");
                Ok(None)
            }
            _ => {
                tracing::info!("{what}; it is read as a new one");
                Ok(Some(edition + 1))
            }
        }
    }

    /// Notes a Parquet file that lacks its end, and warns if it has not changed for
    /// [`WRITER_SILENCE`].
    fn await_writer(&mut self, entry: &Entry, name: u128, tag: u128, opener: &Opener) {
        // Each write gives the file a new tag, so the time restarts while the file grows.
        let unchanged_since = self
            .open_ended
            .entry((name, tag))
            .or_insert_with(Instant::now);
        if unchanged_since.elapsed() > WRITER_SILENCE {
            opener.warn_once(format!(
                "{} lacks the end of a Parquet file, and no longer grows; Weir waits for it",
                entry.name
            ));
        }
        self.open_ended
            .retain(|(other_name, other_tag), _| *other_name != name || *other_tag == tag);
    }

    /// Replaces the decided position of a split.
    fn renew(&mut self, part: Part, place: ObjectPlace) {
        self.marks.insert(part, Mark::of(&place));
        self.renewed.insert(part, place);
    }

    /// Also drops the objects that are finished now.
    fn count_unread(&mut self) {
        let mut unread = 0;
        self.unfinished.retain(|_, Unfinished { entry, parts }| {
            let marks = || {
                parts
                    .iter()
                    .map(|part| self.marks.get(part))
                    .filter(|mark| !mark.is_some_and(|mark| mark.done))
            };
            let share = entry.size / parts.len() as u64;
            // The offset in compressed text soon passes the size.
            unread += marks()
                .map(|mark| {
                    share
                        .checked_sub(mark.map_or(0, |mark| mark.offset))
                        .unwrap_or(1)
                })
                .sum::<u64>();
            marks().next().is_some()
        });
        self.unread_bytes = unread;
    }
}

fn is_finished(marks: &[(Part, Mark)]) -> bool {
    marks
        .first()
        .is_some_and(|(part, _)| usize::from(part.count) == marks.len())
        && marks.iter().all(|(_, mark)| mark.done)
}
