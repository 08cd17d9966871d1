//! Everything that hosts share: the clock, the source, the targets, the ledger, and the judge who
//! sees all of it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::FutureExt as _;
use tokio::sync::Notify;
use weir_ledger::{Holder, Ledger as _, MemoryLedger, codes as ledger_codes};
use weir_pipeline::codes;
use weir_pipeline::window::FileName;
use weir_protocol::decide::Rewind;
use weir_protocol::invariants::{Event, Monitor, Violation};
use weir_protocol::{
    Attempt, Code, Decision, Delivery, Epoch, Generation, Label, LedgerId, Manifest, PipelineId,
    Replacement, SinkId,
};

use crate::Sabotage;
use crate::books::{Balance, Books, Problem};
use crate::deferred::{Deferred, HOOK};
use crate::dice::Dice;
use crate::folder::Folder;
use crate::host::Host;
use crate::kinds::{Kind, Tally};
use crate::plan::Plan;
use crate::records::{Record, Records};
use crate::shared::{Shared, Value};
use crate::sums::{Shown, Sums};
use crate::target::Target;
use crate::time::{Clock, Millis};

/// Who noticed that something is wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum By {
    /// The monitor that sees what all hosts do.
    Monitor,
    /// One host, by its own monitor or by the protocol's checks.
    Host,
    /// The ledger, which refuses what contradicts the protocol.
    Protocol,
    /// The targets' contents.
    Contents,
    /// A run that does not come to its end.
    Liveness,
    /// A panic.
    Panic,
}

/// What is wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The invariant, where it is one.
    pub invariant: Option<&'static str>,
    /// Who noticed.
    pub by: By,
    /// What happened, with the names.
    pub what: String,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}, seen by {:?}: {}",
            self.invariant.unwrap_or("no invariant"),
            self.by,
            self.what
        )
    }
}

/// One run's world.
pub(crate) struct World {
    pub(crate) clock: Clock,
    steps: AtomicU64,
    pub(crate) dice: Dice,
    pub(crate) plan: Plan,
    pub(crate) sabotage: Option<Sabotage>,
    pub(crate) pipeline: PipelineId,
    pub(crate) records: Shared<Records>,
    pub(crate) targets: BTreeMap<SinkId, Shared<Target>>,
    pub(crate) ledger: MemoryLedger,
    pub(crate) ledger_down_until: Value<Millis>,
    /// Nothing goes wrong any more.
    pub(crate) calm: Value<bool>,
    pub(crate) rewinds_left: Value<u32>,
    /// Whether operators may still pause or rewind the pipeline.
    pub(crate) has_operators: Value<bool>,
    /// The operator has lifted the limit on dead letters.
    pub(crate) any_letters: Value<bool>,
    pub(crate) machines: Vec<Machine>,
    /// Which try a transaction is, where it is not the first of its sink, lane and epoch.
    pub(crate) attempts: Shared<BTreeMap<Label, Attempt>>,
    monitor: Shared<Monitor>,
    pub(crate) books: Shared<Books>,
    pub(crate) sums: Shared<Sums>,
    pub(crate) folder: Shared<Folder>,
    /// Whether the pipeline has the deferred sink.
    pub(crate) has_deferred: Value<bool>,
    pub(crate) deferred: Shared<Deferred>,
    pub(crate) limit: Value<Option<crate::limited::Limit>>,
    confirmed: Shared<BTreeSet<Label>>,
    failure: Value<Option<Failure>>,
    failed: Notify,
    tally: Shared<Tally>,
    log: Option<Shared<String>>,
}

/// Where hosts run, one at a time.
#[derive(Default)]
pub(crate) struct Machine {
    pub(crate) host: Value<Option<Arc<Host>>>,
    pub(crate) starts: Value<u32>,
}

impl World {
    pub(crate) fn new(plan: Plan, dice: Dice, log: bool, sabotage: Option<Sabotage>) -> Arc<Self> {
        let targets = plan
            .sinks
            .iter()
            .map(|(id, sink)| {
                (
                    id.clone(),
                    Shared::new(Target::new(id.clone(), sink.clone())),
                )
            })
            .collect();
        let world = Self {
            sabotage,
            pipeline: "orders".parse().unwrap(),
            records: Shared::new(Records::new(plan.splits.clone(), plan.undecodable_one_in)),
            targets,
            ledger: MemoryLedger::new(LedgerId::from_random(dice.bytes())),
            ledger_down_until: Value::new(0),
            calm: Value::new(false),
            rewinds_left: Value::new(plan.rewinds),
            has_operators: Value::new(plan.has_pauses),
            any_letters: Value::new(false),
            machines: (0..plan.machines).map(|_| Machine::default()).collect(),
            attempts: Shared::default(),
            monitor: Shared::default(),
            books: Shared::new(Books::new(
                plan.sinks
                    .iter()
                    .filter(|(_, sink)| !sink.dead_letters)
                    .map(|(id, _)| id.clone())
                    .collect(),
                plan.routing.clone(),
            )),
            sums: Shared::default(),
            folder: Shared::default(),
            has_deferred: Value::new(false),
            deferred: Shared::default(),
            limit: Value::default(),
            confirmed: Shared::default(),
            failure: Value::default(),
            failed: Notify::new(),
            tally: Shared::default(),
            log: log.then(Shared::default),
            clock: Clock::start(),
            steps: AtomicU64::new(0),
            dice,
            plan,
        };
        world.note("plan", || format!("{:?}", world.plan));
        Arc::new(world)
    }

    pub(crate) fn now(&self) -> Millis {
        self.clock.now()
    }

    /// Does something at that time, whatever becomes of the host that asks for it: a request that
    /// has left.
    pub(crate) fn at(
        self: &Arc<Self>,
        time: Millis,
        effect: impl FnOnce(&Arc<Self>) + Send + 'static,
    ) {
        let world = self.clone();
        tokio::spawn(async move {
            world.clock.sleep_until(time).await;
            world.step();
            if let Err(panic) = catch_unwind(AssertUnwindSafe(|| effect(&world))) {
                world.panicked(panic.as_ref());
            }
        });
    }

    /// Something has happened that is worth counting.
    pub(crate) fn step(&self) {
        self.steps.fetch_add(1, Ordering::Relaxed);
    }

    /// How many things have happened.
    pub(crate) fn steps(&self) -> u64 {
        self.steps.load(Ordering::Relaxed)
    }

    /// A panic belongs to its seed like any other failure.
    pub(crate) fn panicked(&self, panic: &(dyn std::any::Any + Send)) {
        let said = panic
            .downcast_ref::<String>()
            .map(String::as_str)
            .or_else(|| panic.downcast_ref::<&str>().copied());
        self.fail(None, By::Panic, said.unwrap_or("no words"));
    }

    pub(crate) fn count(&self, kind: Kind) {
        self.tally.borrow_mut().count(kind);
    }

    pub(crate) fn tally(&self) -> Tally {
        self.tally.borrow().clone()
    }

    /// Does something of that rate go wrong now? Never in the calm after the chaos.
    pub(crate) fn goes_wrong(&self, rate: u32) -> bool {
        !self.calm.get() && self.dice.happens(rate)
    }

    pub(crate) fn sabotages(&self, sabotage: Sabotage) -> bool {
        self.sabotage == Some(sabotage)
    }

    /// Writes a line of the event log.
    pub(crate) fn note(&self, who: &str, what: impl FnOnce() -> String) {
        if let Some(log) = &self.log {
            let now = self.now();
            log.borrow_mut().push_str(&format!(
                "{:>4}.{:03} {who:<10} {}\n",
                now / 1000,
                now % 1000,
                what()
            ));
        }
    }

    pub(crate) fn log(&self) -> String {
        self.log
            .as_ref()
            .map(|log| log.borrow().clone())
            .unwrap_or_default()
    }

    pub(crate) fn failure(&self) -> Option<Failure> {
        self.failure.get()
    }

    /// The first one counts; what comes after follows from it.
    pub(crate) fn fail(&self, invariant: Option<&'static str>, by: By, what: impl Into<String>) {
        let failure = Failure {
            invariant,
            by,
            what: what.into(),
        };
        self.note("judge", || format!("FAILURE {failure}"));
        let first = self.failure.get().unwrap_or(failure);
        self.failure.set(Some(first));
        self.failed.notify_one();
    }

    /// Returns when something is wrong.
    pub(crate) async fn has_failed(&self) {
        self.failed.notified().await;
    }

    /// Something happened, on any host.
    pub(crate) fn observe(&self, event: &Event<'_>) {
        if self.has_deferred.get() {
            return;
        }
        if let Err(Violation { invariant, what }) = self.monitor.borrow_mut().observe(event) {
            self.fail(Some(invariant), By::Monitor, what);
        }
    }

    /// Records a durable decision. Returns true if it is new.
    pub(crate) fn decision_made(&self, decision: &Decision) -> bool {
        if !self.books.borrow_mut().decided(decision, &self.plan) {
            return false;
        }
        self.count(Kind::Decided);
        for handle in decision.prepared() {
            (0..handle.dead_letters.len()).for_each(|_| self.count(Kind::Buried));
        }
        if let Some(to) = decision.rewound_to {
            self.count(Kind::Rewound);
            self.note("ledger", || format!("set back to epoch {to}"));
            self.rewinds_left
                .set(self.rewinds_left.get().saturating_sub(1));
            // An operator who rewinds has checked the source first.
            self.records.borrow_mut().restore();
        }
        self.observe(&Event::DecisionMade(decision));
        self.steps_decided(decision);
        self.parts_decided(decision);
        true
    }

    /// Checks that a new decision's files are durable, and counts what the steps did.
    fn steps_decided(&self, decision: &Decision) {
        self.sums.borrow_mut().decided(decision);
        if let Some(name) = self.folder.borrow().lacks(decision) {
            self.fail(
                Some("EO-3"),
                By::Contents,
                format!(
                    "epoch {} names {name}, which is not durable",
                    decision.epoch
                ),
            );
        }
        let has_read = || {
            decision
                .positions
                .iter()
                .any(|(split, position)| self.plan.output_at(split, position) > 0)
        };
        if self.plan.flow.window.is_some() && decision.state.is_none() && has_read() {
            self.fail(
                Some("EO-3"),
                By::Contents,
                format!("epoch {} has positions without a state", decision.epoch),
            );
        }
        let change = decision
            .state
            .as_ref()
            .and_then(|state| state.change.as_ref());
        let files = decision.state.as_ref().map_or(0, |state| state.files.len());
        let kinds = [
            (change.is_some() && files > 1, Kind::ChangeDecided),
            (
                change.is_some_and(|change| (2..=change.base.len()).contains(&files)),
                Kind::ChangesFolded,
            ),
            (
                self.plan.flow.has_stateless_steps(),
                Kind::DecidedBehindSteps,
            ),
            (
                change.is_some_and(|change| change.rows > 0),
                Kind::WindowClosed,
            ),
            (
                change.is_some_and(|change| change.late > 0 && change.keeps_late),
                Kind::LateKept,
            ),
            (
                change.is_some_and(|change| change.late > 0 && !change.keeps_late),
                Kind::LateDropped,
            ),
            (
                decision.state.is_some() && decision.rewound_to.is_some(),
                Kind::StateRewound,
            ),
        ];
        kinds
            .into_iter()
            .filter(|(is_so, _)| *is_so)
            .for_each(|(_, kind)| self.count(kind));
    }

    pub(crate) fn replacement_made(
        &self,
        replacement @ Replacement { lost, handle, rest }: &Replacement,
    ) {
        if !self.books.borrow_mut().replaced(replacement) {
            return;
        }
        let kinds = [
            (true, Kind::Replaced),
            (!rest.is_empty(), Kind::Rewritten),
            (
                handle.piece.is_some_and(|piece| piece.first > 0),
                Kind::PieceReplaced,
            ),
            (
                handle
                    .slices
                    .iter()
                    .any(|slice| weir_steps::position::is_behind_steps(&slice.to)),
                Kind::StepsRefilled,
            ),
            (
                handle
                    .slices
                    .iter()
                    .any(|slice| FileName::of_split(&slice.split).is_some()),
                Kind::OutputRefilled,
            ),
            (!handle.dead_letters.is_empty(), Kind::LettersRefilled),
            (!handle.rejected.is_empty(), Kind::RejectedRefilled),
            (
                self.attempts.borrow().contains_key(lost),
                Kind::ReplacementLost,
            ),
        ];
        kinds
            .into_iter()
            .filter(|(is_so, _)| *is_so)
            .for_each(|(_, kind)| self.count(kind));
        self.observe(&Event::from(replacement));
    }

    /// Does another host hold the lease by now?
    pub(crate) fn is_replaced(&self, holder: &Holder) -> bool {
        self.ledger
            .heartbeat(holder)
            .now_or_never()
            .is_some_and(|answer| answer.is_err())
    }

    /// A generation or a host ended with that code. A correct host never comes to some of them,
    /// whatever goes wrong around it.
    pub(crate) fn stopped_with(&self, code: &str, message: &str) {
        const BUGS: [Code; 8] = [
            ledger_codes::INVARIANT_VIOLATED,
            ledger_codes::LEDGER_IS_OLDER,
            ledger_codes::LEDGER_CORRUPT,
            codes::INTERNAL,
            codes::PREPARED_WRONG,
            codes::DECISION_TOO_LARGE,
            codes::STATE_GONE,
            codes::WINDOW_CHANGED,
        ];
        if BUGS.iter().any(|bug| bug.text == code) {
            self.fail(invariant_in(message), By::Host, message);
        }
        Kind::of_code(code)
            .into_iter()
            .for_each(|kind| self.count(kind));
    }

    /// Was something decided, and has become visible?
    pub(crate) fn is_confirmed(&self, label: &Label) -> bool {
        self.confirmed.borrow().contains(label)
    }

    pub(crate) fn confirmed(&self, label: &Label) {
        if self.confirmed.borrow_mut().insert(label.clone()) {
            self.observe(&Event::Confirmed(label));
        }
    }

    /// A generation was raised that delivers this.
    pub(crate) fn delivers(&self, generation: Generation, manifest: &Manifest) {
        self.books.borrow_mut().delivers(generation, manifest);
        self.observe(&Event::Delivers(generation, manifest.delivery));
    }

    /// A transaction became visible. The sink's next epoch waits for that, and so does the decision
    /// under at-least-once. Under at-most-once the host must get the answer first.
    pub(crate) fn shows(&self, label: &Label) {
        let (is_owed, delivery) = {
            let books = self.books.borrow();
            (books.is_owed(label), books.delivery_of(label))
        };
        if is_owed {
            self.confirmed(label);
        } else if delivery == Delivery::AtLeastOnce {
            self.observe(&Event::Confirmed(label));
        }
    }

    /// Under at-most-once, the committing host must learn the result. A replaced host's leftovers
    /// are swept.
    pub(crate) fn answered_once(&self, generation: Generation, event: &Event<'_>) {
        let runs = self.books.borrow().runs(generation);
        if runs {
            self.observe(event);
        }
    }

    /// A target was told to abort, and has done so, or has found it committed.
    pub(crate) fn aborted(&self, label: &Label, was_committed: bool) {
        let (heard_by_its_host, may_be_committed) = {
            let books = self.books.borrow();
            (
                books.is_committed_once_now(label),
                books.delivery_of(label).commits_without_decided_handle(),
            )
        };
        if !heard_by_its_host && (may_be_committed || !was_committed) {
            self.observe(&Event::Aborted(label));
        }
    }

    /// Records have become visible at a target.
    pub(crate) fn became_visible(&self, at: &SinkId, label: &Label, records: &[Record]) {
        if let Err((invariant, what)) = self.books.borrow_mut().became_visible(at, label, records) {
            self.fail(Some(invariant), By::Contents, what);
        }
        if let Some(epoch) = self.books.borrow().epoch_of(label) {
            let json = records.iter().filter(|record| !record.json.is_empty());
            self.sums
                .borrow_mut()
                .shown
                .extend(json.map(|record| Shown {
                    epoch,
                    at: at.clone(),
                    record: record.clone(),
                }));
        }
    }

    /// Checks the number of duplicates that a rewind reports for each sink.
    pub(crate) fn check_what_is_doubled(&self, found: &Rewind, to: Epoch) {
        let Some(shown) = self
            .books
            .borrow()
            .shown_since(to)
            .filter(|_| found.counted)
        else {
            return;
        };
        let in_books = found
            .doubled
            .iter()
            .filter(|(sink, records)| **records > 0 && sink.as_str() != HOOK);
        let doubled: BTreeMap<_, _> = in_books
            .map(|(sink, records)| (sink.clone(), *records))
            .collect();
        if doubled != shown {
            self.fail(
                None,
                By::Contents,
                format!(
                    "a rewind to epoch {to} says that it doubles {doubled:?}, and the targets \
                     show {shown:?}"
                ),
            );
        }
    }

    fn balance(&self) -> Result<Balance, Problem> {
        let plan = &self.plan;
        if let Some(window) = &plan.flow.window {
            return self
                .sums
                .borrow()
                .balance(plan, window)
                .map(|()| Balance::default())
                .map_err(|what| ("EO-10", what));
        }
        self.books.borrow().balance(
            &plan
                .splits
                .iter()
                .map(|(split, length)| (split.clone(), plan.first_output(split, *length)))
                .collect(),
        )
    }

    /// The end: nothing is under way any more. What do the targets show, and what is left in them?
    pub(crate) fn judge_the_end(&self) {
        if let Err(Violation { invariant, what }) = self.monitor.borrow().finish() {
            self.fail(Some(invariant), By::Monitor, what);
        }
        match self.balance() {
            Ok(Balance {
                missing,
                doubled,
                on_purpose,
                not_given,
            }) => {
                (0..not_given).for_each(|_| self.count(Kind::NotGivenAtTheEnd));
                (0..on_purpose).for_each(|_| self.count(Kind::RewoundAtTheEnd));
                (0..missing).for_each(|_| self.count(Kind::MissingAtTheEnd));
                (0..doubled).for_each(|_| self.count(Kind::DoubledAtTheEnd));
            }
            Err((invariant, what)) => self.fail(Some(invariant), By::Contents, what),
        }
        self.judge_parts();
        for target in self.targets.values() {
            let target = target.borrow();
            let left = target
                .transactions
                .iter()
                .find(|(_, held)| !held.stage.is_over());
            if let Some((label, held)) = left {
                self.fail(
                    Some("EO-7"),
                    By::Contents,
                    format!(
                        "{label} is left {:?} at {}, and no debt is",
                        held.stage, target.sink
                    ),
                );
            }
        }
        let facts = self.ledger.peek(&self.pipeline).now_or_never();
        if let Some(Ok(Some(facts))) = facts
            && !facts.debts.is_empty()
        {
            self.fail(
                Some("EO-7"),
                By::Liveness,
                format!(
                    "{} debts are left after a successful end",
                    facts.debts.len()
                ),
            );
        }
    }
}

/// The invariant that an error's words name.
pub(crate) fn invariant_in(error: &str) -> Option<&'static str> {
    [
        "EO-10", "EO-1", "EO-2", "EO-3", "EO-4", "EO-5", "EO-6", "EO-7", "EO-8", "EO-9",
    ]
    .into_iter()
    .find(|name| error.contains(name))
}
