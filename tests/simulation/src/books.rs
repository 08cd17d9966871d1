//! Tracks where the decisions place each record and where the targets show it, so that the two can
//! be compared. It uses only durable and visible facts, never a host's state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use weir_protocol::pieces::Piece;
use weir_protocol::{
    Decision, Delivery, Epoch, Generation, Hash, Label, Manifest, PreparedHandle, Replacement,
    SinkId, SplitId, Transaction,
};

use crate::plan::Plan;
use crate::records::Record;
use crate::routing::Routing;

/// A record, and a sink that it is for.
pub(crate) type Given = (SinkId, SplitId, u64);

/// What is wrong: the invariant, and what happened.
pub(crate) type Problem = (&'static str, String);

/// Everything that is durable or visible.
#[derive(Debug)]
pub(crate) struct Books {
    /// The sinks that get every record, unless a generation leaves one out.
    sinks: Vec<SinkId>,
    /// Present if each sink gets only the records of its table.
    routing: Option<Routing>,
    made: BTreeSet<Hash>,
    /// What each generation delivers; the newest is the one that runs.
    deliveries: BTreeMap<Generation, Delivery>,
    /// The sinks that it leaves out.
    leaving_out: BTreeMap<Generation, BTreeSet<SinkId>>,
    /// The newest epoch of which anything was begun.
    newest_begun: Epoch,
    /// The generation that began each transaction.
    begun: BTreeMap<Label, Generation>,
    /// The transactions that a durable decision or replacement names, with their decided contents.
    named: BTreeMap<Label, Named>,
    /// Which record a split goes on with after each epoch.
    reached: BTreeMap<Epoch, BTreeMap<SplitId, u64>>,
    /// How often each record was decided to be read again on purpose.
    again: BTreeMap<(SplitId, u64), usize>,
    /// How often a record was decided by a generation that leaves a sink out.
    left_out: BTreeMap<Given, usize>,
    /// How many records each transaction has made visible.
    brought: BTreeMap<Label, u64>,
    /// The transactions that made each record visible for a sink, in its target or as a dead
    /// letter.
    shown: BTreeMap<Given, Vec<Label>>,
    /// The records that a sink has answered it can never take.
    refused: BTreeSet<Given>,
}

#[derive(Clone, Debug)]
struct Named {
    says: Arc<PreparedHandle>,
    /// Its share of those records, if it has not all.
    piece: Option<Piece>,
    /// It was lost, and another stands in.
    is_replaced: bool,
    /// It is committed once, and may be missing if that fails.
    is_once: bool,
}

/// The permitted duplicates and losses at the end of a run.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Balance {
    pub(crate) missing: u64,
    pub(crate) doubled: u64,
    /// Doubled because the pipeline was set back.
    pub(crate) on_purpose: u64,
    /// Missing because the sink was left out.
    pub(crate) not_given: u64,
}

impl Books {
    pub(crate) fn new(sinks: Vec<SinkId>, routing: Option<Routing>) -> Self {
        Self {
            sinks,
            routing,
            made: BTreeSet::new(),
            deliveries: BTreeMap::new(),
            leaving_out: BTreeMap::new(),
            newest_begun: Epoch::GENESIS,
            begun: BTreeMap::new(),
            named: BTreeMap::new(),
            reached: BTreeMap::from([(Epoch::GENESIS, BTreeMap::new())]),
            again: BTreeMap::new(),
            left_out: BTreeMap::new(),
            brought: BTreeMap::new(),
            shown: BTreeMap::new(),
            refused: BTreeSet::new(),
        }
    }

    /// A generation was raised.
    pub(crate) fn delivers(&mut self, generation: Generation, manifest: &Manifest) {
        self.deliveries.insert(generation, manifest.delivery);
        let left_out = self
            .sinks
            .iter()
            .filter(|sink| self.routing.is_none() && manifest.sink(sink).is_none())
            .cloned()
            .collect();
        self.leaving_out.insert(generation, left_out);
    }

    /// The sinks that get the records that a transaction was begun with.
    fn sinks_of(&self, label: &Label) -> impl Iterator<Item = &SinkId> {
        let label = self
            .named
            .get(label)
            .map_or(label, |named| &named.says.transaction.label);
        let left_out = self
            .begun
            .get(label)
            .and_then(|generation| self.leaving_out.get(generation));
        self.sinks
            .iter()
            .filter(move |sink| left_out.is_none_or(|left_out| !left_out.contains(*sink)))
    }

    /// Is it the newest generation?
    pub(crate) fn runs(&self, generation: Generation) -> bool {
        self.deliveries.keys().next_back() == Some(&generation)
    }

    /// Is that epoch decided?
    pub(crate) fn is_decided(&self, epoch: Epoch) -> bool {
        self.reached
            .keys()
            .next_back()
            .is_some_and(|newest| epoch <= *newest)
    }

    /// Has anything been begun of a later epoch?
    pub(crate) fn has_begun_after(&self, epoch: Epoch) -> bool {
        self.newest_begun > epoch
    }

    /// A transaction is about to be begun. True: while the epoch before its own is not decided.
    pub(crate) fn begins(&mut self, transaction: &Transaction) -> bool {
        self.newest_begun = self.newest_begun.max(transaction.epoch);
        !self.is_decided(Epoch(transaction.epoch.0.saturating_sub(1)))
    }

    /// A transaction is begun.
    pub(crate) fn begun(&mut self, label: &Label, by: Generation) {
        self.begun.insert(label.clone(), by);
    }

    /// The delivery of the generation that began the transaction.
    pub(crate) fn delivery_of(&self, label: &Label) -> Delivery {
        self.begun
            .get(label)
            .and_then(|generation| self.deliveries.get(generation))
            .copied()
            .unwrap_or(Delivery::ExactlyOnce)
    }

    /// Does a decision or a replacement name it, for a commit that is tried until it succeeds?
    pub(crate) fn is_owed(&self, label: &Label) -> bool {
        self.named.get(label).is_some_and(|named| !named.is_once)
    }

    /// The epoch of a transaction that a decision or a replacement names.
    pub(crate) fn epoch_of(&self, label: &Label) -> Option<Epoch> {
        self.named
            .get(label)
            .map(|named| named.says.transaction.epoch)
    }

    /// Is it to be committed once by the generation that runs?
    pub(crate) fn is_committed_once_now(&self, label: &Label) -> bool {
        self.named.get(label).is_some_and(|named| named.is_once)
            && self
                .begun
                .get(label)
                .is_some_and(|generation| self.runs(*generation))
    }

    /// Records a durable decision. Returns true if it is new.
    pub(crate) fn decided(&mut self, decision: &Decision, plan: &Plan) -> bool {
        let hash = decision
            .head()
            .map(|head| head.hash)
            .unwrap_or(Hash::GENESIS);
        if !self.made.insert(hash) {
            return false;
        }
        let mut reached = self
            .reached
            .get(&decision.base)
            .cloned()
            .unwrap_or_default();
        match decision.rewound_to {
            Some(to) => reached = self.set_back(&reached, to),
            None => self.go_on(&mut reached, decision, plan),
        }
        self.reached.insert(decision.epoch, reached);
        for (handle, is_once) in decision
            .handles
            .iter()
            .map(|handle| (handle, false))
            .chain(decision.once.iter().map(|once| (once, true)))
        {
            let named = Named {
                says: Arc::new(handle.clone()),
                piece: None,
                is_replaced: false,
                is_once,
            };
            self.named.insert(handle.transaction.label.clone(), named);
        }
        true
    }

    /// Marks the records up to these positions as decided, except for sinks that are left out.
    fn go_on(&mut self, reached: &mut BTreeMap<SplitId, u64>, decision: &Decision, plan: &Plan) {
        let left_out = self
            .leaving_out
            .get(&decision.generation)
            .cloned()
            .unwrap_or_default();
        for (split, position) in &decision.positions {
            let (from, to) = (
                reached.get(split).copied().unwrap_or_default(),
                plan.output_at(split, position),
            );
            for (sink, number) in left_out
                .iter()
                .flat_map(|sink| (from..to).map(move |number| (sink, number)))
            {
                *self
                    .left_out
                    .entry((sink.clone(), split.clone(), number))
                    .or_default() += 1;
            }
            reached.insert(split.clone(), to);
        }
    }

    /// Everything since that epoch is read again, whatever positions the decision says.
    fn set_back(&mut self, reached: &BTreeMap<SplitId, u64>, to: Epoch) -> BTreeMap<SplitId, u64> {
        let back = self.reached.get(&to).cloned().unwrap_or_default();
        for (split, end) in reached {
            for number in back.get(split).copied().unwrap_or_default()..*end {
                *self.again.entry((split.clone(), number)).or_default() += 1;
            }
        }
        back
    }

    /// How often a sink must get a record: once, plus once for each deliberate re-read. Reads by a
    /// generation that leaves the sink out do not count.
    fn due(&self, given: &Given) -> usize {
        let (sink, split, number) = given;
        if self
            .routing
            .iter()
            .any(|it| !it.concerns(sink, split, *number))
        {
            return 0;
        }
        let read = 1 + self
            .again
            .get(&(split.clone(), *number))
            .copied()
            .unwrap_or_default();
        read.saturating_sub(self.left_out.get(given).copied().unwrap_or_default())
    }

    /// How many records each sink shows of the epochs since. Not known where some were to be
    /// committed once, since those may be missing.
    pub(crate) fn shown_since(&self, to: Epoch) -> Option<BTreeMap<SinkId, u64>> {
        let mut shown: BTreeMap<SinkId, u64> = BTreeMap::new();
        for (label, named) in self
            .named
            .iter()
            .filter(|(_, named)| named.says.transaction.epoch > to)
        {
            if named.is_once {
                return None;
            }
            if let Some(records) = self.brought.get(label) {
                *shown
                    .entry(named.says.transaction.sink.clone())
                    .or_default() += records;
            }
        }
        Some(shown)
    }

    /// Records a durable replacement, which must hold the lost transaction's records regardless of
    /// its claims. Returns true if it is new.
    pub(crate) fn replaced(&mut self, replacement: &Replacement) -> bool {
        // Recorded again, after another one may have taken its place in turn.
        if self
            .named
            .contains_key(&replacement.handle.transaction.label)
        {
            return false;
        }
        let Some(named) = self.named.get_mut(&replacement.lost) else {
            return false;
        };
        named.is_replaced = true;
        let says = named.says.clone();
        for handle in replacement.handles() {
            let stands_in = Named {
                says: says.clone(),
                piece: handle.piece,
                is_replaced: false,
                is_once: false,
            };
            self.named
                .insert(handle.transaction.label.clone(), stands_in);
        }
        true
    }

    /// A sink has answered that it can never take a record.
    pub(crate) fn refused(&mut self, sink: &SinkId, record: &Record) {
        self.refused
            .insert((sink.clone(), record.split.clone(), record.number));
    }

    /// Whether any record of the transaction is visible.
    pub(crate) fn shows(&self, label: &Label) -> bool {
        self.shown
            .values()
            .flatten()
            .any(|brought_by| brought_by == label)
    }

    /// Records have become visible at a sink's target, or as dead letters.
    pub(crate) fn became_visible(
        &mut self,
        at: &SinkId,
        label: &Label,
        records: &[Record],
    ) -> Result<(), Problem> {
        let is_free = self.may_be_doubled(label);
        if !is_free && !self.named.contains_key(label) {
            return Err((
                "EO-1",
                format!("{label} is visible at {at}, and nothing durable names it"),
            ));
        }
        if !records.is_empty() {
            *self.brought.entry(label.clone()).or_default() += records.len() as u64;
        }
        for record in records {
            let Record { split, number, .. } = record;
            if record.changed {
                return Err((
                    "EO-8",
                    format!("record {number} of {split} is visible at {at} with other bytes"),
                ));
            }
            for sink in self.concerned(at, label, record)? {
                let given = (sink.clone(), split.clone(), *number);
                let shown = self
                    .shown
                    .get(&given)
                    .map(Vec::as_slice)
                    .unwrap_or_default();
                let bound: Vec<_> = shown
                    .iter()
                    .filter(|before| !self.may_be_doubled(before))
                    .collect();
                if shown.contains(label) || (!is_free && bound.len() >= self.due(&given)) {
                    let what = format!(
                        "record {number} of {split} is there too often for {sink}: by {label} at \
                         {at}, and before by {shown:?}"
                    );
                    return Err(("EO-6", what));
                }
                self.shown.entry(given).or_default().push(label.clone());
            }
        }
        Ok(())
    }

    /// May others have brought, or bring, the same records? Only before what may be visible without
    /// being decided is decided.
    fn may_be_doubled(&self, label: &Label) -> bool {
        self.delivery_of(label) == Delivery::AtLeastOnce
    }

    /// The sinks that a record shows for at a target: the target's own, or, for a dead letter,
    /// those that have refused it.
    fn concerned(
        &self,
        at: &SinkId,
        label: &Label,
        record: &Record,
    ) -> Result<Vec<SinkId>, Problem> {
        if self.sinks.contains(at) {
            return Ok(vec![at.clone()]);
        }
        let mut sinks = BTreeSet::new();
        for by in &record.refused_by {
            let Some(sink) = by else {
                sinks.extend(self.sinks_of(label).cloned());
                continue;
            };
            let Record { split, number, .. } = record;
            if !self
                .refused
                .contains(&(sink.clone(), split.clone(), *number))
            {
                return Err((
                    "EO-6",
                    format!(
                        "record {number} of {split} is a dead letter because of {sink}, which \
                         never refused it"
                    ),
                ));
            }
            sinks.insert(sink.clone());
        }
        Ok(sinks.into_iter().collect())
    }

    /// The final check: each sink has each record once, where the decisions place it. A record may
    /// be missing only under at-most-once. A duplicate must come from an undecided transaction
    /// under at-least-once.
    pub(crate) fn balance(&self, lengths: &BTreeMap<SplitId, u64>) -> Result<Balance, Problem> {
        let mut balance = Balance::default();
        let by_record = self.by_record();
        for (split, length) in lengths {
            for (sink, number) in self
                .sinks
                .iter()
                .flat_map(|sink| (0..*length).map(move |number| (sink, number)))
            {
                let given = (sink.clone(), split.clone(), number);
                let decided: &[&Label] =
                    by_record.get(&given).map(Vec::as_slice).unwrap_or_default();
                let shown = self
                    .shown
                    .get(&given)
                    .map(Vec::as_slice)
                    .unwrap_or_default();
                let wrong = |what: String| {
                    Err((
                        "EO-6",
                        format!("record {number} of {split}, sink {sink}: {what}"),
                    ))
                };
                let due = self.due(&given);
                if decided.len() != due {
                    return wrong(format!(
                        "it is decided {} times, and {due} times due",
                        decided.len()
                    ));
                }
                balance.on_purpose += due.saturating_sub(1) as u64;
                balance.not_given += u64::from(due == 0);
                for label in decided.iter().filter(|label| !shown.contains(label)) {
                    if !self.named.get(label).is_some_and(|named| named.is_once) {
                        return wrong(format!("it is not visible, and {label} was to bring it"));
                    }
                    balance.missing += 1;
                }
                for label in shown.iter().filter(|label| !decided.contains(label)) {
                    if !self.may_be_doubled(label) || self.named.contains_key(label) {
                        return wrong(format!("{label} has brought it, and was not to"));
                    }
                    balance.doubled += 1;
                }
            }
        }
        Ok(balance)
    }

    /// Where each record is to be, by the decisions.
    fn by_record(&self) -> BTreeMap<Given, Vec<&Label>> {
        let mut all: BTreeMap<Given, Vec<&Label>> = BTreeMap::new();
        for (label, Named { says, piece, .. }) in
            self.named.iter().filter(|(_, named)| !named.is_replaced)
        {
            for given in self.given_by(says, *piece) {
                all.entry(given).or_default().push(label);
            }
        }
        all
    }

    /// The records of a handle, with the sinks that they are there for.
    fn given_by(&self, handle: &PreparedHandle, piece: Option<Piece>) -> Vec<Given> {
        let (first, records) = piece.map_or((0, usize::MAX), |piece| {
            (piece.first as usize, piece.records as usize)
        });
        if handle.dead_letters.is_empty() {
            let sink = &handle.transaction.sink;
            let rejected: BTreeSet<_> = handle
                .rejected
                .iter()
                .map(|record| (&record.split, record.record))
                .collect();
            let read = handle.slices.iter().flat_map(|slice| {
                (slice.first..slice.first + slice.records).map(|number| (&slice.split, number))
            });
            return read
                .filter(|record| !rejected.contains(record))
                .filter(|(split, number)| {
                    self.routing
                        .iter()
                        .all(|it| it.is_in_table(sink, split, *number))
                })
                .skip(first)
                .take(records)
                .map(|(split, number)| (sink.clone(), split.clone(), number))
                .collect();
        }
        let mut all = Vec::new();
        let letters = handle.slices.iter().flat_map(|slice| {
            handle
                .dead_letters
                .iter()
                .filter(|letter| slice.covers(&letter.split, letter.record))
        });
        for letter in letters.skip(first).take(records) {
            let by = |sink: &&SinkId| {
                letter
                    .refusals
                    .iter()
                    .any(|refusal| refusal.sink.as_ref().is_none_or(|by| by == *sink))
            };
            all.extend(
                self.sinks_of(&handle.transaction.label)
                    .filter(by)
                    .map(|sink| (sink.clone(), letter.split.clone(), letter.record)),
            );
        }
        all
    }
}
