//! Finds the letters that still wait, from their files and from the ledger's list.

use std::collections::{BTreeMap, BTreeSet};

use weir_ledger::letters::{Book, Closed, Listed, State, Unlisted, name, short_reason};
use weir_ledger::queues::{Queue, Queues};
use weir_protocol::{Hash, PipelineFacts, Refusal, SinkId};
use weir_service::endpoints::ConfiguredPipeline;
use weir_service::units::counted;

use super::letters::StoredLetter;
use super::reread::{Reread, RereadCheck};
use super::{Failure, LettersArgs, ReplayRisk, queues_of};
use crate::cli::ledger::ledger_failure;

/// One refusal of a record that is neither replayed nor discarded.
pub(super) struct OpenLetter {
    /// Its record's id.
    pub(super) name: String,
    /// Tells it from the letter of another reading.
    pub(super) key: String,
    pub(super) reason: String,
    /// Those that lack its record.
    pub(super) sinks: Vec<SinkId>,
    /// Its letters with different values. None if no file has it.
    pub(super) copies: Vec<StoredLetter>,
    /// The queue of a record that was refused again.
    pub(super) earlier_queue: Option<Queue>,
    /// `None` if the ledger does not list it.
    pub(super) is_behind_steps: Option<bool>,
    /// Whether a rewind or a new ledger may give its record to the sinks, too.
    pub(super) may_be_read_again: bool,
}

#[derive(Default)]
pub(super) struct OpenLetters {
    /// In the order of their records.
    pub(super) open: Vec<OpenLetter>,
    /// For each sink: the letters in the files that were replayed or discarded.
    pub(super) closed: BTreeMap<SinkId, u64>,
    /// The names of those whose values were edited after their replay.
    edited: BTreeSet<String>,
    /// The names of those whose records the source gives again.
    read_again: BTreeSet<String>,
}

/// The copies of each refusal, by split, record and sink.
type CopiesByRefusal = BTreeMap<(String, u64, Option<SinkId>), Vec<(StoredLetter, String)>>;

impl OpenLetters {
    pub(super) async fn of(
        endpoints: &ConfiguredPipeline,
        store: &dyn Queues,
        facts: Option<&PipelineFacts>,
        letters: Vec<StoredLetter>,
        filter: &LettersArgs,
        accepted: &[ReplayRisk],
    ) -> Result<Self, Failure> {
        let (mut book, queues) = (
            store.book(&endpoints.id).await.map_err(ledger_failure)?,
            queues_of(store, &endpoints.id).await?,
        );
        let queue_of = |letter: &StoredLetter| {
            queues
                .iter()
                .find(|queue| queue.id.as_str() == letter.pipeline)
        };
        let own = letters.into_iter().filter(|letter| {
            letter.pipeline == endpoints.id.as_str() || queue_of(letter).is_some()
        });
        let (mut found, mut reread) = (Self::default(), RereadCheck::new(endpoints, facts));
        for ((split, record, by), copies) in group_by_refusal(own) {
            let listed = book.listed.remove(&(name(&split, record), by.clone()));
            let mut open = OpenLetter::new(
                name(&split, record),
                listed.as_ref(),
                distinct_copies(copies, listed.as_ref()),
            );
            open.earlier_queue = open.copies.first().and_then(queue_of).cloned();
            open.sinks = sinks(
                endpoints,
                open.earlier_queue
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
                _ if accepted.contains(&ReplayRisk::ReadAgain) => Reread::No,
                (Some(State::Open | State::Closed), ..)
                | (None, Unlisted::Possible, _)
                | (.., None) => Reread::No,
                (Some(State::MaybeRewound), ..) | (None, Unlisted::MaybeRewound, _) => {
                    Reread::Maybe
                }
                (Some(State::Rewound), _, Some(letter)) => {
                    reread
                        .after_rewind(letter, open.earlier_queue.is_some())
                        .await
                }
                (None, Unlisted::None, Some(letter)) => {
                    reread
                        .of_other_ledger(letter, open.earlier_queue.is_some())
                        .await
                }
            };
            match again {
                Reread::Yes => drop(found.read_again.insert(open.name)),
                _ => found.open.push(OpenLetter {
                    may_be_read_again: again == Reread::Maybe,
                    ..open
                }),
            }
        }
        for ((name, by), listed) in book
            .listed
            .iter()
            .filter(|(_, listed)| listed.state == State::Open)
        {
            let open = OpenLetter {
                sinks: sinks(endpoints, by.as_ref(), filter),
                ..OpenLetter::new(name.clone(), Some(listed), Vec::new())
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
    fn keep_waiting_sinks(&mut self, open: &mut OpenLetter, book: &Book) -> bool {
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

impl OpenLetter {
    fn new(name: String, listed: Option<&Listed>, copies: Vec<(StoredLetter, String)>) -> Self {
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
            earlier_queue: None,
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
    pub(super) fn location(&self) -> String {
        self.copies.first().map_or_else(
            || format!("record {}", self.name),
            |letter| letter.location.clone(),
        )
    }
}

/// A record that no sink has got is for all of them.
fn sinks(endpoints: &ConfiguredPipeline, by: Option<&SinkId>, filter: &LettersArgs) -> Vec<SinkId> {
    let all = by.map_or_else(
        || endpoints.config.sinks.keys().collect(),
        |sink| vec![sink],
    );
    all.into_iter()
        .filter(|sink| filter.sink.as_ref().is_none_or(|only| only == *sink))
        .cloned()
        .collect()
}

/// Letters without an id go by their values, and equal values are counted.
fn group_by_refusal(letters: impl Iterator<Item = StoredLetter>) -> CopiesByRefusal {
    let (mut all, mut repeats) = (CopiesByRefusal::new(), BTreeMap::new());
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
fn distinct_copies(
    mut copies: Vec<(StoredLetter, String)>,
    listed: Option<&Listed>,
) -> Vec<(StoredLetter, String)> {
    let is_listed = |(_, reason): &(StoredLetter, String)| {
        listed.is_some_and(|listed| listed.reason == short_reason(reason))
    };
    if copies.iter().any(is_listed) {
        copies.retain(is_listed);
    }
    let mut seen = BTreeSet::<Hash>::new();
    copies.retain(|(letter, _)| seen.insert(letter.hash()));
    copies
}
