//! Finds the letters that still wait, from their files and from the ledger's list.

use std::collections::{BTreeMap, BTreeSet};

use weir_ledger::letters::{Book, Closed, Listed, State, Unlisted, name, short_reason};
use weir_ledger::queues::{Queue, Queues};
use weir_protocol::{Hash, PipelineFacts, Refusal, SinkId};
use weir_service::endpoints::ConfiguredPipeline;
use weir_service::units::counted;

use super::letters::Letter;
use super::reading::{Again, Reading};
use super::{Failure, LettersArgs, Risk, queues_of};
use crate::cli::ledger::refused;

/// One refusal of a record that is neither replayed nor discarded.
pub(super) struct Open {
    /// Its record's id.
    pub(super) name: String,
    /// Tells it from the letter of another reading.
    pub(super) key: String,
    pub(super) reason: String,
    /// Those that lack its record.
    pub(super) sinks: Vec<SinkId>,
    /// Its letters with different values. None if no file has it.
    pub(super) copies: Vec<Letter>,
    /// The queue of a record that was refused again.
    pub(super) earlier: Option<Queue>,
    /// `None` if the ledger does not list it.
    pub(super) is_behind_steps: Option<bool>,
    /// Whether a rewind or a new ledger may give its record to the sinks, too.
    pub(super) may_be_read_again: bool,
}

#[derive(Default)]
pub(super) struct OpenLetters {
    /// In the order of their records.
    pub(super) open: Vec<Open>,
    /// For each sink: the letters in the files that were replayed or discarded.
    pub(super) closed: BTreeMap<SinkId, u64>,
    /// The names of those whose values were edited after their replay.
    edited: BTreeSet<String>,
    /// The names of those whose records the source gives again.
    read_again: BTreeSet<String>,
}

/// The copies of each refusal, by split, record and sink.
type Copies = BTreeMap<(String, u64, Option<SinkId>), Vec<(Letter, String)>>;

impl OpenLetters {
    pub(super) async fn of(
        ends: &ConfiguredPipeline,
        store: &dyn Queues,
        facts: Option<&PipelineFacts>,
        letters: Vec<Letter>,
        filter: &LettersArgs,
        accepted: &[Risk],
    ) -> Result<Self, Failure> {
        let (mut book, queues) = (
            store.book(&ends.id).await.map_err(refused)?,
            queues_of(store, &ends.id).await?,
        );
        let queue_of = |letter: &Letter| {
            queues
                .iter()
                .find(|queue| queue.id.as_str() == letter.pipeline)
        };
        let own = letters
            .into_iter()
            .filter(|letter| letter.pipeline == ends.id.as_str() || queue_of(letter).is_some());
        let (mut found, mut reading) = (Self::default(), Reading::new(ends, facts));
        for ((split, record, by), copies) in by_refusal(own) {
            let listed = book.listed.remove(&(name(&split, record), by.clone()));
            let mut open = Open::new(
                name(&split, record),
                listed.as_ref(),
                current(copies, listed.as_ref()),
            );
            open.earlier = open.copies.first().and_then(queue_of).cloned();
            open.sinks = sinks(
                ends,
                open.earlier
                    .as_ref()
                    .map(|queue| &queue.sink)
                    .or(by.as_ref()),
                filter,
            );
            if !open.matches(filter) || !found.keep_waiting_sinks(&mut open, &book) {
                continue;
            }
            let again = match (
                listed.map(|listed| listed.state),
                book.unlisted,
                open.copies.first(),
            ) {
                _ if accepted.contains(&Risk::ReadAgain) => Again::No,
                (Some(State::Open | State::Closed), ..)
                | (None, Unlisted::Possible, _)
                | (.., None) => Again::No,
                (Some(State::MaybeRewound), ..) | (None, Unlisted::MaybeRewound, _) => Again::Maybe,
                (Some(State::Rewound), _, Some(letter)) => {
                    reading.after_rewind(letter, open.earlier.is_some()).await
                }
                (None, Unlisted::None, Some(letter)) => {
                    reading
                        .of_other_ledger(letter, open.earlier.is_some())
                        .await
                }
            };
            match again {
                Again::Yes => drop(found.read_again.insert(open.name)),
                _ => found.open.push(Open {
                    may_be_read_again: again == Again::Maybe,
                    ..open
                }),
            }
        }
        for ((name, by), listed) in book
            .listed
            .iter()
            .filter(|(_, listed)| listed.state == State::Open)
        {
            let open = Open {
                sinks: sinks(ends, by.as_ref(), filter),
                ..Open::new(name.clone(), Some(listed), Vec::new())
            };
            found
                .open
                .extend((open.matches(filter) && !open.sinks.is_empty()).then_some(open));
        }
        Ok(found)
    }

    /// A letter that several sinks have refused counts once.
    pub(super) fn count(&self) -> u64 {
        BTreeSet::from_iter(self.open.iter().map(|open| &open.name)).len() as u64
    }

    /// Sentences about the letters that a replay passes over without an error.
    pub(super) fn notes(&self) -> Vec<String> {
        let without_file = BTreeSet::from_iter(
            self.open
                .iter()
                .filter(|open| open.copies.is_empty())
                .map(|open| &open.name),
        );
        let all = [
            (
                self.read_again.len(),
                "from before a rewind or from another ledger. The pipeline reads their records \
                 again, so a replay passes over them",
            ),
            (
                self.edited.len(),
                "edited after their replay, which has no effect. If a record was refused again, \
                 correct its newer letter",
            ),
            (
                without_file.len(),
                "open, but in none of these files. Name their files or an export, or give them up \
                 with `--discard`",
            ),
        ];
        all.iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, what)| format!("{}: {what}", counted(*count as u64, "letter")))
            .collect()
    }

    /// Removes the sinks for which a letter is closed. Returns whether any is left.
    fn keep_waiting_sinks(&mut self, open: &mut Open, book: &Book) -> bool {
        open.sinks.retain(|sink| {
            let Some(closed) = book.closed.get(&(open.key.clone(), sink.clone())) else { return true };
            *self.closed.entry(sink.clone()).or_default() += 1;
            if matches!(closed, Closed::Replayed(hash) if open.copies.iter().all(|letter| letter.hash() != *hash)) {
                self.edited.insert(open.name.clone());
            }
            false
        });
        !open.sinks.is_empty()
    }
}

impl Open {
    fn new(name: String, listed: Option<&Listed>, copies: Vec<(Letter, String)>) -> Self {
        let reason = copies
            .first()
            .map(|(_, reason)| reason)
            .or(listed.map(|listed| &listed.reason));
        Self {
            key: listed.map_or_else(|| name.clone(), |listed| format!("{name} {}", listed.epoch)),
            name,
            reason: reason.cloned().unwrap_or_default(),
            sinks: Vec::new(),
            copies: copies.into_iter().map(|(letter, _)| letter).collect(),
            earlier: None,
            is_behind_steps: listed.map(|listed| listed.is_behind_steps),
            may_be_read_again: false,
        }
    }

    fn matches(&self, filter: &LettersArgs) -> bool {
        filter
            .reason
            .as_ref()
            .is_none_or(|text| self.reason.contains(text))
    }

    /// Its file and its number there, for messages.
    pub(super) fn place(&self) -> String {
        self.copies.first().map_or_else(
            || format!("record {}", self.name),
            |letter| letter.at.clone(),
        )
    }
}

/// A record that no sink has got is for all of them.
fn sinks(ends: &ConfiguredPipeline, by: Option<&SinkId>, filter: &LettersArgs) -> Vec<SinkId> {
    let all = by.map_or_else(|| ends.config.sinks.keys().collect(), |sink| vec![sink]);
    all.into_iter()
        .filter(|sink| filter.sink.as_ref().is_none_or(|only| only == *sink))
        .cloned()
        .collect()
}

/// Letters without an id go by their values, and equal values are counted.
fn by_refusal(letters: impl Iterator<Item = Letter>) -> Copies {
    let (mut all, mut repeats) = (Copies::new(), BTreeMap::new());
    for letter in letters {
        let (split, record) = letter.split.clone().zip(letter.record).unwrap_or_else(|| {
            let split = format!("value:{}", letter.hash());
            (
                split.clone(),
                *repeats
                    .entry(split)
                    .and_modify(|count| *count += 1)
                    .or_default(),
            )
        });
        let of_none = letter
            .refusals
            .iter()
            .find(|refusal| refusal.sink.is_none());
        for Refusal { sink, reason } in of_none.map_or(&letter.refusals[..], std::slice::from_ref) {
            all.entry((split.clone(), record, sink.clone()))
                .or_default()
                .push((letter.clone(), reason.clone()));
        }
    }
    all
}

/// One copy of each value. After a rewind, the ledger's reason tells the newer letter from the
/// older.
fn current(mut copies: Vec<(Letter, String)>, listed: Option<&Listed>) -> Vec<(Letter, String)> {
    let is_listed = |(_, reason): &(Letter, String)| {
        listed.is_some_and(|listed| listed.reason == short_reason(reason))
    };
    if copies.iter().any(is_listed) {
        copies.retain(is_listed);
    }
    let mut seen = BTreeSet::<Hash>::new();
    copies.retain(|(letter, _)| seen.insert(letter.hash()));
    copies
}
