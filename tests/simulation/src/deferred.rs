//! A deferred sink beside a run's other sinks: its target, which ignores the keys that it knows,
//! and the model that compares what arrives there with the decisions.
//!
//! The adapter's transactions never reach a target, so the monitor of all hosts cannot follow them.
//! It is off in such a run. Each host's own monitor, and the checks of all contents, stay on.

mod disk;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::FutureExt as _;
use weir_ledger::Ledger as _;
use weir_ledger::letters::Refused;
use weir_protocol::notes::Note;
use weir_protocol::{Answer, Decision, PipelineState, Resolution, SplitId};

use crate::Sabotage;
use crate::dice::Dice;
use crate::kinds::Kind;
use crate::records::is_one_in;
use crate::target::Trouble;
use crate::time::Millis;
use crate::world::{By, World};

pub(crate) use disk::HostDisk;

/// The name of the deferred sink.
pub(crate) const HOOK: &str = "hook";

/// A record's split and number.
pub(crate) type Id = (SplitId, u64);
/// The records of a part, with their text.
pub(crate) type Body = Vec<(Id, String)>;

/// The default has no fault.
#[derive(Debug, Default)]
pub(crate) struct Deferred {
    /// The limit of a part. Without it, each instance draws another one.
    pub(crate) part_records: Option<u32>,
    pub(crate) keys_kept: Option<Duration>,
    /// The pipeline has no other sink of records.
    pub(crate) is_alone: bool,
    /// Less than exactly-once is promised, so only the bodies of keys are compared.
    pub(crate) may_double: bool,

    /// The target refuses a part with one record in so many, or with the word `bad`.
    refuses_one_in: u64,
    /// The plugin tells when a refusal has stored nothing, and the target refuses some requests at
    /// random.
    pub(crate) splits: bool,
    /// It refuses every request with "stored nothing", and the notes of the splits stay on their
    /// way to the ledger.
    pub(crate) holds_splits: bool,
    pub(crate) held_notes: Vec<Note>,
    /// The key of each `send`, and what it was told of earlier ones.
    pub(crate) ages: Vec<(String, Option<Duration>)>,
    /// It takes no new part once it holds so many records.
    pub(crate) holds_at_most: Option<usize>,
    /// It breaks the connection for a part with more records.
    pub(crate) takes_at_once: Option<usize>,
    /// It drops one answer in so many; none if 0.
    pub(crate) drops_one_in: usize,
    pub(crate) retry_after: Option<Duration>,

    /// Whether all machines have the same spool folder.
    pub(crate) shares_spools: bool,
    /// How often a call to a folder fails, in [`crate::dice::RATE_BASE`].
    disk_fails: u32,
    /// How often a file is gone or damaged when it is opened.
    file_harmed: u32,
    pub(crate) disk_is_full: bool,
    pub(crate) disk_is_unreadable: bool,

    /// The files of each folder.
    pub(crate) folders: BTreeMap<String, BTreeMap<String, Vec<u8>>>,
    synced: BTreeSet<String>,
    pub(crate) requests: Vec<Request>,
    /// The records that the target holds, in the order of their arrival.
    pub(crate) stored: Vec<String>,
    /// The dead letters that the ledger has queued, as JSON lines.
    pub(crate) letters: Vec<String>,
    pub(crate) bodies: BTreeMap<String, Body>,
    /// The keys whose records are stored, skipped or dead letters.
    done: BTreeSet<String>,
    /// How often each record is decided, and how often it is stored, skipped or a dead letter.
    counts: BTreeMap<Id, (u64, u64)>,
}

#[derive(Debug)]
#[cfg_attr(not(test), expect(dead_code, reason = "only the scripts read it"))]
pub(crate) struct Request {
    pub(crate) at: Millis,
    pub(crate) host: String,
    pub(crate) records: usize,
}

impl Deferred {
    pub(crate) fn draw(dice: &Dice) -> Self {
        Self {
            refuses_one_in: dice.one_of([0, 40]),
            splits: dice.percent(50),
            shares_spools: dice.percent(50),
            disk_fails: dice.one_of([0, 0, 1_000, 5_000]),
            file_harmed: dice.one_of([0, 5_000, 20_000]),
            ..Self::default()
        }
    }

    /// The files of all spool folders.
    pub(crate) fn spool_folders(&mut self) -> impl Iterator<Item = &mut BTreeMap<String, Vec<u8>>> {
        self.folders.values_mut()
    }

    /// Counts the records of a key, unless it is known. Returns whether it was new.
    fn take(&mut self, world: &World, key: &str) -> bool {
        if !self.done.insert(key.to_owned()) {
            world.count(Kind::PartRepeated);
            return false;
        }
        for (id, _) in &self.bodies[key] {
            let (decided, arrived) = self.counts.entry(id.clone()).or_default();
            *arrived += 1;
            if *arrived > *decided && !self.may_double {
                let what = format!(
                    "record {} of {} has arrived {arrived} times at {HOOK}, and is decided \
                     {decided} times",
                    id.1, id.0
                );
                world.fail(
                    Some(if *decided == 0 { "EO-1" } else { "EO-6" }),
                    By::Contents,
                    what,
                );
            }
        }
        true
    }
}

impl World {
    /// A request arrives at the deferred sink's target.
    pub(crate) fn receives(
        &self,
        host: &str,
        key: &str,
        body: &Body,
        refuses: bool,
    ) -> Result<(), Trouble> {
        let mut target = self.deferred.borrow_mut();
        target.requests.push(Request {
            at: self.now(),
            host: host.to_owned(),
            records: body.len(),
        });
        if *target
            .bodies
            .entry(key.to_owned())
            .or_insert_with(|| body.clone())
            != *body
        {
            self.fail(
                Some("EO-6"),
                By::Contents,
                format!("the key {key} has two bodies"),
            );
        }
        if refuses
            || body.iter().any(|((split, number), text)| {
                text.contains("bad") || is_one_in(split, *number, target.refuses_one_in, "part")
            })
        {
            return Err(Trouble::BadData);
        }
        let is_full = target
            .holds_at_most
            .is_some_and(|most| target.stored.len() >= most)
            && !target.done.contains(key);
        if is_full || target.takes_at_once.is_some_and(|most| body.len() > most) {
            return Err(Trouble::Unavailable);
        }
        if target.take(self, key) {
            target
                .stored
                .extend(body.iter().map(|(_, text)| text.clone()));
        }
        if target.requests.len().is_multiple_of(target.drops_one_in) {
            Err(Trouble::Unavailable)
        } else {
            Ok(())
        }
    }

    /// The ledger has stored a note that a part is never sent again, with these dead letters.
    pub(crate) fn part_refused(&self, key: &str, letters: &[(Refused, Vec<u8>)]) {
        let mut deferred = self.deferred.borrow_mut();
        if self.sabotages(Sabotage::QueuesNoLateLetters) || !deferred.take(self, key) {
            return;
        }
        self.count(Kind::PartRefused);
        let named = letters.iter().map(|(it, _)| (it.split.clone(), it.record));
        let sent = deferred.bodies[key].iter().map(|(id, _)| id.clone());
        assert!(letters.is_empty() || named.eq(sent), "the letters of {key}");
        let lines = letters.iter().map(|(_, it)| String::from_utf8_lossy(it));
        deferred.letters.extend(lines.map(String::from));
    }

    /// A decision is new and durable.
    pub(crate) fn parts_decided(&self, decision: &Decision) {
        let mut deferred = self.deferred.borrow_mut();
        for handle in decision
            .handles
            .iter()
            .filter(|handle| handle.transaction.sink.as_str() == HOOK)
        {
            let spool = format!("{}.spool", handle.transaction.label);
            if !deferred.synced.contains(&spool) {
                self.fail(
                    Some("EO-3"),
                    By::Contents,
                    format!(
                        "epoch {} names {spool}, which is not durable",
                        decision.epoch
                    ),
                );
            }
            let is_held = |id: &Id| {
                !handle
                    .rejected
                    .iter()
                    .any(|rejected| rejected.split == id.0 && rejected.record == id.1)
            };
            for slice in &handle.slices {
                for id in (slice.first..slice.end())
                    .map(|number| (slice.split.clone(), number))
                    .filter(is_held)
                {
                    deferred.counts.entry(id).or_default().0 += 1;
                }
            }
        }
    }

    /// The end: each decided record is at the target, was skipped, or is a dead letter.
    pub(crate) fn judge_parts(&self) {
        let deferred = self.deferred.borrow();
        if let Some(((split, number), _)) = deferred
            .counts
            .iter()
            .find(|(_, (decided, arrived))| arrived < decided)
        {
            self.fail(
                Some("EO-6"),
                By::Contents,
                format!("record {number} of {split} is missing at {HOOK}"),
            );
        }
    }

    /// As `weir resolve --as lost` does, for each unconfirmed transaction of the deferred sink.
    pub(crate) fn resolve_parts_as_lost(&self) {
        let Some(Ok(Some(facts))) = self.ledger.peek(&self.pipeline).now_or_never() else {
            return;
        };
        for handle in PipelineState::from_facts(&facts)
            .unwrap()
            .unconfirmed()
            .filter(|handle| handle.transaction.sink.as_str() == HOOK)
        {
            let resolution = Resolution {
                label: handle.transaction.label.clone(),
                answer: Answer::Lost,
            };
            drop(
                self.ledger
                    .resolve(&self.pipeline, &resolution)
                    .now_or_never(),
            );
        }
    }
}
