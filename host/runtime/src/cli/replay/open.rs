//! Finds a pipeline's open dead letters, which are neither replayed nor discarded. The files hold
//! their values, and the ledger knows their states.

use std::collections::{BTreeMap, BTreeSet};

use weir_ledger::letters::{Book, Closed, Listed, State, Unlisted, name, short_reason};
use weir_ledger::queues::{Queue, Queues};
use weir_pipeline::schema_history::SchemaHistory;
use weir_protocol::{Epoch, Hash, PipelineFacts, SinkId};
use weir_service::endpoints::ConfiguredPipeline;
use weir_service::units::counted;

use super::letters::{StoredLetter, StoredRefusal};
use super::reread::{Reread, RereadCheck};
use super::{Failure, LettersArgs, ReplayRisk, queues_of};

/// An open dead letter: one refusal of a record that is neither replayed nor discarded.
pub(super) struct OpenLetter {
    /// The id of the refused record: its split and its number.
    pub(super) name: String,
    /// The key under which the ledger closes this dead letter: `name`, plus the epoch that read the
    /// record if the ledger lists it. The epoch tells apart two reads of the same record.
    pub(super) key: String,
    /// The epoch that read the record, if the ledger lists the dead letter.
    pub(super) epoch: Option<Epoch>,
    pub(super) reason: String,
    /// The sinks that still lack the record.
    pub(super) sinks: Vec<SinkId>,
    /// The copies of this dead letter in the files, one for each distinct value. Empty if only the
    /// ledger lists the dead letter.
    pub(super) copies: Vec<StoredLetter>,
    /// The queue of the earlier replay, if the record was replayed and then refused again.
    pub(super) earlier_queue: Option<Queue>,
    /// Whether the pipeline had steps when the record was refused. `None` if the ledger does not
    /// list the dead letter.
    pub(super) is_behind_steps: Option<bool>,
    /// Whether the pipeline may read the record again, after a rewind or with a new ledger. A
    /// replay could then duplicate the record.
    pub(super) may_be_read_again: bool,
}

/// The open dead letters of a pipeline, and a summary of the dead letters that a replay skips.
#[derive(Default)]
pub(super) struct OpenLetters {
    /// The open dead letters: first those in the files, by split and record, and then those that
    /// only the ledger lists.
    pub(super) open: Vec<OpenLetter>,
    /// For each sink, the number of dead letters in the files that are already replayed or
    /// discarded.
    pub(super) closed: BTreeMap<SinkId, u64>,
    /// The names of the dead letters whose values were edited after their replay.
    edited: BTreeSet<String>,
    /// The names of the dead letters whose records the pipeline reads again from the source.
    read_again: BTreeSet<String>,
}

/// Identifies one refusal of a record. The order of the fields is the order of a replay.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RefusalKey {
    split: String,
    record: u64,
    /// The sink that refused the record. `None` if the record reached no sink.
    refused_by: Option<SinkId>,
}

/// A dead letter from a file, with the reason of one of its refusals.
struct RefusalCopy {
    letter: StoredLetter,
    reason: String,
}

impl OpenLetters {
    /// Compares the dead letters from the files with the ledger's list, and keeps the open ones
    /// that match `filter`. Dead letters of other pipelines are ignored.
    pub(super) async fn of(
        endpoints: &ConfiguredPipeline,
        store: &dyn Queues,
        facts: Option<&PipelineFacts>,
        letters: Vec<StoredLetter>,
        filter: &LettersArgs,
        accepted: &[ReplayRisk],
    ) -> Result<Self, Failure> {
        let mut book = store.book(&endpoints.id).await?;
        let queues = queues_of(store, &endpoints.id).await?;
        let queue_of = |letter: &StoredLetter| {
            queues
                .iter()
                .find(|queue| queue.id.as_str() == letter.pipeline)
        };
        let own = letters.into_iter().filter(|letter| {
            letter.pipeline == endpoints.id.as_str() || queue_of(letter).is_some()
        });
        let mut found = Self::default();
        let mut reread = RereadCheck::new(endpoints, facts);
        for (refusal, copies) in group_by_refusal(own) {
            let name = name(&refusal.split, refusal.record);
            let listed = book
                .listed
                .remove(&(name.clone(), refusal.refused_by.clone()));
            let copies = distinct_copies(copies, listed.as_ref());
            let mut open = OpenLetter::new(name, listed.as_ref(), copies);
            open.earlier_queue = open.copies.first().and_then(queue_of).cloned();
            let queue_sink = open.earlier_queue.as_ref().map(|queue| &queue.sink);
            open.sinks = destination_sinks(
                endpoints,
                queue_sink.or(refusal.refused_by.as_ref()),
                filter,
            );
            if !open.matches(filter) || !found.keep_waiting_sinks(&mut open, &book) {
                continue;
            }
            let is_pruned = listed.is_none() && book.is_pruned(&refusal.split, refusal.record);
            // A Flink job may have written other dead letters in a pruned range.
            if is_pruned && book.unlisted == Unlisted::None {
                for sink in open.sinks {
                    *found.closed.entry(sink).or_default() += 1;
                }
                continue;
            }
            let again = if accepted.contains(&ReplayRisk::ReadAgain) {
                Reread::No
            } else if is_pruned {
                Reread::Maybe
            } else {
                let state = listed.map(|listed| listed.state);
                open.will_be_reread(state, book.unlisted, &mut reread).await
            };
            if again == Reread::Yes {
                found.read_again.insert(open.name);
            } else {
                open.may_be_read_again = again == Reread::Maybe;
                found.open.push(open);
            }
        }
        // The entries that remain in the ledger's list are in none of the files.
        for ((name, refused_by), listed) in &book.listed {
            if listed.state != State::Open {
                continue;
            }
            let mut open = OpenLetter::new(name.clone(), Some(listed), Vec::new());
            open.sinks = destination_sinks(endpoints, refused_by.as_ref(), filter);
            if open.matches(filter) && !open.sinks.is_empty() {
                found.open.push(open);
            }
        }
        Ok(found)
    }

    /// The number of open dead letters. A record that several sinks have refused counts once.
    pub(super) fn count(&self) -> u64 {
        BTreeSet::from_iter(self.open.iter().map(|open| &open.name)).len() as u64
    }

    /// Messages for the operator about the dead letters that a replay skips without an error.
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
                 again, so `weir replay` skips them",
            ),
            (
                self.edited.len(),
                "edited after they were replayed, which has no effect. If a record was rejected \
                 again, correct its newer dead letter",
            ),
            (
                without_file.len(),
                "unresolved, but not in any of the files that were read. Pass their files or an \
                 export to the command, or discard them with `weir replay --discard`",
            ),
        ];
        all.iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, what)| format!("{}: {what}", counted(*count as u64, "dead letter")))
            .collect()
    }

    /// Removes from `open` the sinks for which the dead letter is already replayed or discarded,
    /// and counts them in `closed`. Returns whether any sink is left.
    fn keep_waiting_sinks(&mut self, open: &mut OpenLetter, book: &Book) -> bool {
        open.sinks.retain(|sink| {
            let Some(closed) = book.closed.get(&(open.key.clone(), sink.clone())) else {
                return true;
            };
            *self.closed.entry(sink.clone()).or_default() += 1;
            if let Closed::Replayed(hash) = closed
                && open.copies.iter().all(|letter| letter.hash() != *hash)
            {
                self.edited.insert(open.name.clone());
            }
            false
        });
        !open.sinks.is_empty()
    }
}

impl OpenLetter {
    /// Whether the dead letter could bring an old row or an unconverted value back into the table
    /// with this history. The epoch of a record that a replay has refused again is unknown, so such
    /// a record counts too.
    pub(super) fn is_outdated(&self, history: &SchemaHistory) -> bool {
        history.last_outdated_epoch().is_some_and(|last| {
            self.earlier_queue.is_some() || self.epoch.is_none_or(|epoch| epoch <= last)
        })
    }

    fn new(name: String, listed: Option<&Listed>, copies: Vec<RefusalCopy>) -> Self {
        let reason = copies
            .first()
            .map(|copy| &copy.reason)
            .or(listed.map(|listed| &listed.reason));
        Self {
            key: listed.map_or_else(|| name.clone(), |listed| listed.key(&name)),
            epoch: listed.map(|listed| listed.epoch),
            name,
            reason: reason.cloned().unwrap_or_default(),
            sinks: Vec::new(),
            copies: copies.into_iter().map(|copy| copy.letter).collect(),
            earlier_queue: None,
            is_behind_steps: listed.map(|listed| listed.is_behind_steps),
            may_be_read_again: false,
        }
    }

    /// Whether the pipeline will read this dead letter's record from the source again. `state` is
    /// the dead letter's state in the ledger, or `None` if the ledger does not list it.
    async fn will_be_reread(
        &self,
        state: Option<State>,
        unlisted: Unlisted,
        reread: &mut RereadCheck<'_>,
    ) -> Reread {
        let Some(letter) = self.copies.first() else {
            return Reread::No;
        };
        let is_from_replay = self.earlier_queue.is_some();
        match (state, unlisted) {
            (Some(State::Open | State::Closed), _) | (None, Unlisted::Possible) => Reread::No,
            (Some(State::MaybeRewound), _) | (None, Unlisted::MaybeRewound) => Reread::Maybe,
            (Some(State::Rewound), _) => reread.after_rewind(letter, is_from_replay).await,
            (None, Unlisted::None) => reread.of_other_ledger(letter, is_from_replay).await,
        }
    }

    /// Whether the reason contains the text of `--reason`. True without that flag.
    fn matches(&self, filter: &LettersArgs) -> bool {
        filter
            .reason
            .as_ref()
            .is_none_or(|text| self.reason.contains(text))
    }

    /// Names the dead letter in messages: by its file and its number there, or by its record's id
    /// if no file has it.
    pub(super) fn location(&self) -> String {
        self.copies.first().map_or_else(
            || format!("record {}", self.name),
            |letter| letter.location.clone(),
        )
    }
}

/// The sinks to which a dead letter's record must go: the sink that refused it, or all sinks if the
/// record reached none. `--sink` narrows the result.
fn destination_sinks(
    endpoints: &ConfiguredPipeline,
    refused_by: Option<&SinkId>,
    filter: &LettersArgs,
) -> Vec<SinkId> {
    let all = match refused_by {
        Some(sink) => vec![sink],
        None => endpoints.config.sinks.keys().collect(),
    };
    all.into_iter()
        .filter(|sink| filter.sink.as_ref().is_none_or(|only| only == *sink))
        .cloned()
        .collect()
}

/// Groups the dead letters from the files by record and by refusing sink. A dead letter without a
/// record id is identified by the hash of its value, and equal values are numbered from 0.
fn group_by_refusal(
    letters: impl Iterator<Item = StoredLetter>,
) -> BTreeMap<RefusalKey, Vec<RefusalCopy>> {
    let mut groups = BTreeMap::<RefusalKey, Vec<RefusalCopy>>::new();
    let mut repeats = BTreeMap::<String, u64>::new();
    for letter in letters {
        let (split, record) = match (&letter.split, letter.record) {
            (Some(split), Some(record)) => (split.clone(), record),
            _ => {
                let split = format!("value:{}", letter.hash());
                let repeat = repeats
                    .entry(split.clone())
                    .and_modify(|count| *count += 1)
                    .or_default();
                (split, *repeat)
            }
        };
        // A refusal without a sink applies to all sinks, so it replaces the other refusals.
        let without_sink = letter
            .refusals
            .iter()
            .find(|refusal| refusal.sink.is_none());
        let refusals = without_sink.map_or(&letter.refusals[..], std::slice::from_ref);
        for StoredRefusal { sink, reason, .. } in refusals {
            let key = RefusalKey {
                split: split.clone(),
                record,
                refused_by: sink.clone(),
            };
            groups.entry(key).or_default().push(RefusalCopy {
                letter: letter.clone(),
                reason: reason.clone(),
            });
        }
    }
    groups
}

/// Keeps one copy of a dead letter for each distinct value. After a rewind, the files can hold an
/// older and a newer dead letter of the same record. If any copy has the reason that the ledger
/// lists, the copies with other reasons are dropped as older.
fn distinct_copies(mut copies: Vec<RefusalCopy>, listed: Option<&Listed>) -> Vec<RefusalCopy> {
    let is_listed = |copy: &RefusalCopy| {
        listed.is_some_and(|listed| listed.reason == short_reason(&copy.reason))
    };
    if copies.iter().any(is_listed) {
        copies.retain(is_listed);
    }
    let mut seen = BTreeSet::<Hash>::new();
    copies.retain(|copy| seen.insert(copy.letter.hash()));
    copies
}
