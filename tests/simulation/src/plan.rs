//! What one seed decides before its run begins: the pipeline, its targets, and how often what goes
//! wrong. A seed switches some kinds of trouble off altogether, so that what only shows in good
//! weather, or only in one kind of bad weather, shows too.

use std::collections::BTreeMap;

use weir_pipeline::settings::DEAD_LETTER_SINK;
use weir_protocol::{Delivery, SinkId, SplitId};

use crate::Sabotage;
use crate::dice::Dice;
use crate::flow::{Flow, LATE_SINK};
use crate::routing::Routing;
use crate::time::Millis;

/// One run's circumstances.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub(crate) sinks: BTreeMap<SinkId, SinkPlan>,
    /// One that some generations leave out, and others put back.
    pub(crate) left_out: Option<SinkId>,
    /// How many machines want to run the pipeline.
    pub(crate) machines: usize,
    /// Whether a host can tell that the one before it on its machine is gone.
    pub(crate) death_is_provable: bool,
    /// The splits with their numbers of records.
    pub(crate) splits: BTreeMap<SplitId, u64>,
    /// Whether the ledger keeps the finished ones in its table, as for objects.
    pub(crate) finishes_splits: bool,
    /// One record in so many cannot be decoded; none if 0.
    pub(crate) undecodable_one_in: u64,
    /// The configured limit of dead letters per minute, until an operator raises it.
    pub(crate) letters_allowed: u64,
    /// The number of lanes that a process starts with is drawn from these.
    pub(crate) lanes: [u32; 2],
    /// What a process delivers is drawn from these.
    pub(crate) deliveries: [Delivery; 2],
    /// How often an operator rewinds the pipeline to an older epoch.
    pub(crate) rewinds: u32,
    /// Whether operators pause and resume the pipeline.
    pub(crate) has_pauses: bool,
    /// An epoch ends after so many records of all lanes, or after this time.
    pub(crate) epoch_records: u64,
    pub(crate) epoch_interval: Millis,
    pub(crate) batch_records: u64,
    /// The longest that a lane rests between two batches.
    pub(crate) pace: Millis,
    /// When nothing more goes wrong.
    pub(crate) chaos_ends: Millis,
    /// The longest pause between two of the nemesis's acts.
    pub(crate) act_every: Millis,
    /// Which of them it may choose from.
    pub(crate) acts: Vec<Act>,
    pub(crate) rates: Rates,
    pub(crate) flow: Flow,
    pub(crate) routing: Option<Routing>,
}

/// One sink and its target.
#[derive(Clone, Debug, Default)]
pub(crate) struct SinkPlan {
    /// How long a request that was sent can take effect.
    pub(crate) settle: Millis,
    /// How long the target keeps a prepared transaction.
    pub(crate) lifetime: Option<Millis>,
    /// Whether precommit says how many records it holds.
    pub(crate) says_held: bool,
    /// Whether a label can be begun again after it was aborted.
    pub(crate) reuses_aborted: bool,
    /// One record in so many is rejected; none if 0.
    pub(crate) rejects_one_in: u64,
    /// One record in so many is refused, and the target does not say which of a transaction's; none
    /// if 0.
    pub(crate) refuses_one_in: u64,
    /// It rejects a dead letter that shows a key.
    pub(crate) lacks_key_column: bool,
    /// It gets the dead letters, and nothing else.
    pub(crate) dead_letters: bool,
    /// It shows records as soon as they are written. Only where nothing more than at-least-once is
    /// promised.
    pub(crate) shows_at_once: bool,
}

/// How often something goes wrong, in [`crate::dice::RATE_BASE`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rates {
    pub(crate) call_lost: u32,
    pub(crate) reply_lost: u32,
    pub(crate) call_late: u32,
    pub(crate) call_twice: u32,
    pub(crate) call_slow: u32,
    pub(crate) call_busy: u32,
    pub(crate) trap: u32,
    pub(crate) ledger_not_done: u32,
    pub(crate) ledger_done: u32,
    pub(crate) ledger_late: u32,
    pub(crate) ledger_slow: u32,
    /// Wherever a process touches something outside.
    pub(crate) crash: u32,
    pub(crate) freeze: u32,
    /// Before each write to the ledger: for so long that another host takes over.
    pub(crate) freeze_before_write: u32,
    /// At each named step of a repair.
    pub(crate) crash_in_repair: u32,
}

/// What the nemesis does at a moment of its choice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Act {
    Crash,
    Freeze,
    Shutdown,
    Reload,
    LedgerDown,
    LedgerApart,
    TargetDown,
    TargetLags,
    TargetForgets,
    TargetForgetsLabels,
    /// It takes for a while what it rejects otherwise.
    TargetIsLenient,
    ChangeSource,
    /// The two together, which is what a replay has to notice.
    ForgetAndChange,
}

const ACTS: [Act; 13] = [
    Act::Crash,
    Act::Freeze,
    Act::Shutdown,
    Act::Reload,
    Act::LedgerDown,
    Act::LedgerApart,
    Act::TargetDown,
    Act::TargetLags,
    Act::TargetForgets,
    Act::TargetForgetsLabels,
    Act::TargetIsLenient,
    Act::ChangeSource,
    Act::ForgetAndChange,
];

impl Plan {
    /// The circumstances of a run whose hosts do nothing wrong, or always the same.
    pub(crate) fn draw(dice: &Dice, sabotage: Option<Sabotage>) -> Self {
        let mut plan = Self::draw_any(dice);
        plan.draw_steps(&dice.aside(), sabotage);
        if let Some(sabotage) = sabotage {
            plan.deliveries = [sabotage.delivery(); 2];
            plan.left_out = None;
            plan.rewinds = 0;
            plan.provoke(sabotage);
        }
        if plan.deliveries != [Delivery::AtLeastOnce; 2] {
            plan.sinks
                .values_mut()
                .for_each(|sink| sink.shows_at_once = false);
        }
        plan
    }

    /// Adjusts the plan so that the planted bug `sabotage` takes effect in many runs. Some bugs show
    /// only in circumstances that a random plan rarely has.
    fn provoke(&mut self, sabotage: Sabotage) {
        match sabotage {
            // This bug shows only if a host loses its ledger during a call to a target, and
            // another host takes over meanwhile.
            Sabotage::ForgetsWhoIsSilent => {
                (self.machines, self.death_is_provable) = (2, false);
                self.rates.call_busy = 5_000;
                self.sinks.values_mut().for_each(|sink| sink.settle = 100);
            }
            // Most rewinds succeed in a pause. With finished splits, the simulated ledger would
            // notice a wrong position before the check of the targets' contents does.
            Sabotage::SetsBackToOtherPositions => {
                (self.rewinds, self.has_pauses, self.finishes_splits) = (2, true, false);
            }
            _ => {}
        }
    }

    /// A quarter of the runs has a window, and a fifth of the others has only stateless steps.
    fn draw_steps(&mut self, dice: &Dice, sabotage: Option<Sabotage>) {
        let has_window = sabotage.map_or_else(|| dice.percent(25), Sabotage::needs_a_window);
        if has_window || sabotage.is_none() && dice.percent(20) {
            self.flow = Flow::draw(dice, has_window, self.has_letters());
        }
        let Some(window) = &self.flow.window else {
            return;
        };
        (self.deliveries, self.left_out) = ([Delivery::ExactlyOnce; 2], None);
        if window.keeps_late {
            let sink = SinkPlan::draw(dice);
            let sink = if self.has_letters() {
                sink
            } else {
                SinkPlan {
                    rejects_one_in: 0,
                    refuses_one_in: 0,
                    ..sink
                }
            };
            self.sinks.insert(name(LATE_SINK), sink);
        }
    }

    pub(crate) fn promise_exactly_once(&mut self) {
        self.deliveries = [Delivery::ExactlyOnce; 2];
        self.sinks
            .values_mut()
            .for_each(|sink| sink.shows_at_once = false);
    }

    /// Gives the parts that a deferred sink's target refuses a place, so that none waits for ever.
    pub(crate) fn allow_any_letters(&mut self, dice: &Dice) {
        let sink = self.sinks.entry(name(DEAD_LETTER_SINK));
        sink.or_insert_with(|| SinkPlan::for_letters(dice));
        self.letters_allowed = u64::MAX;
    }

    pub(crate) fn has_letters(&self) -> bool {
        self.sinks.values().any(|sink| sink.dead_letters)
    }

    fn draw_any(dice: &Dice) -> Self {
        let mut sinks: BTreeMap<_, _> = (1..=dice.between(1..=3))
            .map(|number| (name(&format!("s{number}")), SinkPlan::draw(dice)))
            .collect();
        let undecodable_one_in = dice.one_of([0, 0, 0, 20]);
        // What is refused has to go somewhere; where nothing is, there may be a sink for it all the
        // same.
        if undecodable_one_in > 0
            || sinks
                .values()
                .any(|sink| sink.rejects_one_in + sink.refuses_one_in > 0)
            || dice.percent(20)
        {
            sinks.insert(name(DEAD_LETTER_SINK), SinkPlan::for_letters(dice));
        }
        // A few runs are long enough for a second snapshot.
        let long = dice.percent(2);
        let splits: BTreeMap<_, _> = (1..=dice.between(1..=5))
            .map(|number| (split(&format!("p{number}")), dice.between(0..=100)))
            .collect();
        let acts = ACTS.iter().copied().filter(|_| dice.percent(50)).collect();
        // Always keep the first regular sink, so that one sink still receives the records.
        let others: Vec<_> = sinks
            .iter()
            .filter(|(_, sink)| !sink.dead_letters)
            .map(|(id, _)| id.clone())
            .skip(1)
            .collect();
        let left_out = dice.pick(&others).filter(|_| dice.percent(30)).cloned();
        Self {
            sinks,
            left_out,
            machines: dice.one_of([1, 2]),
            death_is_provable: dice.percent(70),
            finishes_splits: splits.values().sum::<u64>() % 3 == 0,
            splits,
            undecodable_one_in,
            letters_allowed: dice.one_of([u64::MAX, u64::MAX, 3, 20]),
            lanes: [0; 2].map(|_| u32::try_from(dice.between(1..=3)).unwrap_or(1)),
            deliveries: draw_deliveries(dice),
            rewinds: dice.one_of([0, 0, 0, 1, 2]),
            has_pauses: false,
            epoch_records: if long { 1 } else { dice.between(3..=24) },
            epoch_interval: dice.one_of([100, 500, 2_000, 8_000]),
            batch_records: if long { 1 } else { dice.between(1..=6) },
            pace: dice.one_of([20, 200, 1_000]),
            chaos_ends: dice.between(5_000..=120_000),
            act_every: dice.one_of([2_000, 6_000, 20_000]),
            acts,
            rates: Rates::draw(dice),
            flow: Flow::default(),
            routing: None,
        }
    }
}

/// Exactly-once in most runs; in some another one, or another one after a restart.
fn draw_deliveries(dice: &Dice) -> [Delivery; 2] {
    let any = || {
        dice.one_of([
            Delivery::ExactlyOnce,
            Delivery::AtLeastOnce,
            Delivery::AtMostOnce,
        ])
    };
    match dice.between(0..=9) {
        0..=5 => [Delivery::ExactlyOnce; 2],
        6..=7 => [any(); 2],
        _ => [any(), any()],
    }
}

impl SinkPlan {
    fn for_letters(dice: &Dice) -> Self {
        Self {
            rejects_one_in: 0,
            refuses_one_in: 0,
            dead_letters: true,
            ..Self::draw(dice)
        }
    }

    fn draw(dice: &Dice) -> Self {
        Self {
            settle: dice.one_of([100, 2_000, 15_000]),
            lifetime: dice.one_of([None, None, Some(20_000), Some(120_000)]),
            says_held: dice.percent(70),
            reuses_aborted: dice.percent(50),
            rejects_one_in: dice.one_of([0, 0, 4, 15]),
            refuses_one_in: dice.one_of([0, 0, 0, 30]),
            lacks_key_column: false,
            dead_letters: false,
            shows_at_once: dice.percent(40),
        }
    }
}

impl Rates {
    fn draw(dice: &Dice) -> Self {
        // None, rarely, often.
        let call = || dice.one_of([0, 0, 300, 3_000]);
        let step = || dice.one_of([0, 0, 100, 500]);
        Self {
            call_lost: call(),
            reply_lost: call(),
            call_late: call(),
            call_twice: call(),
            call_slow: call(),
            call_busy: call(),
            trap: call(),
            ledger_not_done: call(),
            ledger_done: call(),
            ledger_late: call(),
            ledger_slow: call(),
            crash: step(),
            freeze: step() / 2,
            freeze_before_write: dice.one_of([0, 0, 1_000, 5_000]),
            crash_in_repair: dice.one_of([0, 5_000, 20_000]),
        }
    }
}

/// A sink's name.
pub(crate) fn name(text: &str) -> SinkId {
    text.parse().unwrap()
}

/// A split's name.
pub(crate) fn split(text: &str) -> SplitId {
    SplitId::try_from(text.to_owned()).unwrap()
}
