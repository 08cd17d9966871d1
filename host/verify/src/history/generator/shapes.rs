//! The epochs of each [`Shape`] of history.

use weir_config::verify::{FailureKind, FailureTrigger, Operation};
use weir_engine::{Fault, WriteFailure};

use super::{Generator, Mix};
use crate::history::themes::{Dimension, Shape};
use crate::history::{Action, Event, Key, PlannedBatch};

/// The number of epochs in a history with small batches, unless it has more events.
const EPOCHS: usize = 5;
/// The number of records in a batch with a failure. It exceeds the usual limit of 100 for a
/// request.
const MEDIUM_BATCH: usize = 130;
/// The usual limits on the items of a request.
const ROUND_SIZES: [usize; 6] = [10, 25, 50, 100, 500, 1_000];
/// The number of records in the batch of long texts. With the longest text, it has about 1 MB.
const WIDE_BATCH: usize = 14;
/// The most attempts of one epoch that get a fault.
const FAULTY_ATTEMPTS: usize = 5;

/// The ways in which a request fails as a whole.
#[derive(Clone, Copy)]
enum RequestFailure {
    LostRequest,
    LostResponse,
    /// A status that says nothing about the records, so the sink must not reject them.
    Transient(u16),
    /// A status after which a sink may reject the records, but must not report them as stored.
    Permanent(u16),
}

const REQUEST_FAILURES: [RequestFailure; 9] = [
    RequestFailure::LostRequest,
    RequestFailure::LostResponse,
    RequestFailure::Transient(401),
    RequestFailure::Transient(429),
    RequestFailure::Transient(500),
    RequestFailure::Transient(503),
    RequestFailure::Permanent(307),
    RequestFailure::Permanent(400),
    RequestFailure::Permanent(413),
];

impl Generator<'_> {
    pub(super) fn fill(&mut self, shape: Shape) {
        match shape {
            Shape::Mixed => self.mixed(EPOCHS),
            Shape::EachField => {
                self.each_field();
                self.mixed(2);
            }
            Shape::EachFault => self.each_fault(),
            Shape::EachFailure => self.each_failure(),
            Shape::Large => self.large(),
        }
    }

    /// Epochs with small batches. Each event that the history varies happens once, after the first
    /// epoch has stored some rows.
    fn mixed(&mut self, epochs: usize) {
        let mut events = self.events();
        events.resize(events.len().max(epochs - 1), None);
        self.rng.shuffle(&mut events);
        events.insert(0, None);
        for event in events {
            let mut batches = Vec::new();
            for _ in 0..self.rng.usize(..=3) {
                let largest = self.rng.choice([1, 8, 40]).unwrap_or(1);
                let size = self.rng.usize(1..=largest);
                let mix = self.any_mix();
                batches.push(self.busy_batch(size, mix));
            }
            // One batch of each epoch has all kinds of changes.
            let mix = self.usual_mix();
            let full = self.busy_batch(40, mix);
            batches.insert(self.rng.usize(..=batches.len()), full);
            if event == Some(Event::Overlap) {
                // The player does not search for bad records in epochs that overlap.
                for batch in &mut batches {
                    batch.changes.retain(|it| it.action != Action::Refused);
                }
            }
            self.push_with(batches, event);
        }
    }

    fn events(&mut self) -> Vec<Option<Event>> {
        let mut events = Vec::new();
        if self.varies(Dimension::Overlap) {
            events.push(Event::Overlap);
        }
        if self.varies(Dimension::Replays) {
            let batch_size = self.rng.usize(3..30);
            events.push(Event::Abort { batch_size });
            if self.variations.may_repeat {
                events.push(Event::Repeat {
                    records: self.rng.usize(20..150),
                    batch_size: self.rng.usize(3..30),
                });
            }
        }
        events.extend(self.any_faults());
        events.into_iter().map(Some).collect()
    }

    /// Inserts a row for each unusual field, updates it to that field, and then back.
    fn each_field(&mut self) {
        let variations = self.variations;
        let edits = [
            variations.nulls.as_slice(),
            &variations.missing_fields,
            &variations.values,
        ]
        .concat();
        let keys = self.new_keys(edits.len().max(1));
        self.push_plain(&keys);
        let mut updates = self.batch_for(&keys, Mix::default());
        for (change, edit) in updates.changes.iter_mut().zip(edits) {
            change.edits = vec![edit];
        }
        self.rng.shuffle(&mut updates.changes);
        self.push(vec![updates]);
        self.push_plain(&keys);
    }

    fn each_fault(&mut self) {
        let mut keys = self.new_keys(MEDIUM_BATCH.min(self.variations.largest_batch));
        self.push_plain(&keys);
        for failure in REQUEST_FAILURES {
            self.rng.shuffle(&mut keys);
            let size = self.rng.usize(keys.len().div_ceil(2)..=keys.len());
            let mix = self.usual_mix();
            let batch = self.batch_for(keys.split_at(size).0, mix);
            let event = self.faults(failure);
            self.push_with(vec![batch], Some(event));
        }
    }

    /// Provokes each failure for an insert, for updates and for deletes. The deleted rows exist, so
    /// that a lost delete is visible.
    fn each_failure(&mut self) {
        for (index, failure) in self.variations.failures.iter().enumerate() {
            let size = match failure.trigger {
                FailureTrigger::Response(_) => 1,
                FailureTrigger::Commands { .. } => MEDIUM_BATCH.min(self.variations.largest_batch),
            };
            let keys = self.new_keys(size + 1);
            self.push_plain(&keys);
            let (one, many) = keys.split_at(1);
            let mut batches = Vec::new();
            if failure.only != Some(Operation::Deletes) {
                let new = self.new_keys(1);
                batches.push(self.batch_for(&new, Mix::default()));
                batches.push(self.batch_for(many, Mix::default()));
                if size > 1 && self.varies(Dimension::Refusals) {
                    // With the larger share, an item that fails at first is refused in its retry.
                    for refusals in [0.2, 0.8] {
                        let mix = Mix {
                            refusals,
                            ..Mix::default()
                        };
                        batches.push(self.batch_for(many, mix));
                    }
                    batches.push(self.every_third_refused(many));
                }
            }
            if failure.only != Some(Operation::Upserts) && self.varies(Dimension::Deletes) {
                batches.push(self.deletes_for(one));
                batches.push(self.deletes_for(many));
            }
            for batch in batches {
                self.push_with(vec![batch], Some(Event::Failure(index)));
            }
        }
    }

    /// Of any three neighbours that fail at first, one is refused in its retry. A sink that then
    /// reports a wrong index probably rejects a valid record.
    fn every_third_refused(&mut self, keys: &[Key]) -> PlannedBatch {
        let mut batch = self.batch_for(keys, Mix::default());
        let first = self.rng.usize(..3);
        for change in batch.changes.iter_mut().skip(first).step_by(3) {
            change.action = Action::Refused;
        }
        batch
    }

    fn large(&mut self) {
        let mut keys = self.new_keys(self.variations.largest_batch);
        let few_refusals = Mix {
            refusals: self.share(Dimension::Refusals, &[0.03]),
            ..Mix::default()
        };
        let mut inserts = self.batch_for(&keys, few_refusals);
        if let Some(last) = inserts.changes.last_mut()
            && self.varies(Dimension::Refusals)
        {
            last.action = Action::Refused;
        }
        self.push(vec![inserts]);
        if self.varies(Dimension::Updates) {
            self.round_batches(&keys);
        }
        self.rng.shuffle(&mut keys);
        let mix = self.usual_mix();
        let changes = self.batch_for(&keys, Mix { edits: 0.0, ..mix });
        let event = self.any_faults();
        self.push_with(vec![changes], event);
        if self.varies(Dimension::Fields) {
            self.wide_batch(&keys);
            self.oversized_record(&keys);
        }
        if self.varies(Dimension::Deletes) {
            let deletes = self.deletes_for(&keys);
            let event = self.any_faults();
            self.push_with(vec![deletes], event);
        }
    }

    /// One batch that exactly fills its requests, and one with a single record more.
    fn round_batches(&mut self, keys: &[Key]) {
        let fits = |size: &usize| 2 * size < keys.len();
        if let Some(size) = ROUND_SIZES.into_iter().rfind(fits) {
            let (exact, rest) = keys.split_at(size);
            let (one_more, _) = rest.split_at(size + 1);
            let batches = [exact, one_more].map(|keys| self.batch_for(keys, Mix::default()));
            self.push(batches.into());
        }
    }

    /// A batch that has few records, but many bytes.
    fn wide_batch(&mut self, keys: &[Key]) {
        if let Some(long_text) = &self.variations.long_text {
            let (keys, _) = keys.split_at(WIDE_BATCH.min(keys.len()));
            let mut batch = self.batch_for(keys, Mix::default());
            for change in &mut batch.changes {
                change.edits = vec![long_text.clone()];
            }
            self.push(vec![batch]);
        }
    }

    /// A batch in which one record is too large for the target.
    fn oversized_record(&mut self, keys: &[Key]) {
        if let Some(oversized_text) = &self.variations.oversized_text {
            let (keys, _) = keys.split_at(WIDE_BATCH.min(keys.len()));
            let mut batch = self.batch_for(keys, Mix::default());
            let position = self.rng.usize(..=keys.len() / 2);
            if let Some(change) = batch.changes.get_mut(position) {
                change.action = Action::Refused;
                change.edits = vec![oversized_text.clone()];
            }
            self.push(vec![batch]);
        }
    }

    /// A mix with every kind of change that the history varies.
    fn usual_mix(&mut self) -> Mix {
        Mix {
            deletes: self.share(Dimension::Deletes, &[0.3]),
            refusals: self.share(Dimension::Refusals, &[0.15]),
            null_records: self.share(Dimension::NullRecords, &[0.05]),
            edits: self.share(Dimension::Fields, &[0.4]),
            old_versions: self.share(Dimension::Versions, &[0.3]),
        }
    }

    fn deletes_for(&mut self, keys: &[Key]) -> PlannedBatch {
        let mix = Mix {
            deletes: 1.0,
            ..Mix::default()
        };
        self.batch_for(keys, mix)
    }

    fn push_plain(&mut self, keys: &[Key]) {
        let batch = self.batch_for(keys, Mix::default());
        self.push(vec![batch]);
    }

    fn push_with(&mut self, batches: Vec<PlannedBatch>, event: Option<Event>) {
        if let Some(epoch) = self.push(batches) {
            epoch.event = event;
        }
    }

    fn any_faults(&mut self) -> Option<Event> {
        let failure = self.rng.choice(REQUEST_FAILURES)?;
        self.varies(Dimension::Faults).then(|| self.faults(failure))
    }

    /// The same failure at rising points. The first point varies, because a sink that retries by
    /// itself meets only that one.
    fn faults(&mut self, failure: RequestFailure) -> Event {
        let mut point = self.rng.choice([1, 1, 2, 3]).unwrap_or(1);
        let mut faults = Vec::new();
        for _ in 0..FAULTY_ATTEMPTS {
            faults.push(match failure {
                RequestFailure::LostRequest => Fault::FailWrite(point, WriteFailure::Lost),
                RequestFailure::LostResponse => Fault::DropAnswer(point),
                RequestFailure::Transient(status) | RequestFailure::Permanent(status) => {
                    Fault::FailWrite(point, WriteFailure::status(status))
                }
            });
            point += self.rng.choice([1, 1, 1, 2, 7]).unwrap_or(1);
        }
        let kind = match failure {
            RequestFailure::Permanent(_) => FailureKind::Permanent,
            _ => FailureKind::Transient,
        };
        Event::Faults { faults, kind }
    }
}
