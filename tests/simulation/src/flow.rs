//! What a run's steps make of each record. The steps and the checks both ask here.

use std::sync::Arc;
use std::time::Duration;

use weir_protocol::{Position, SplitId};
use weir_records::{Format, Input};
use weir_steps::window::{EventTime, Every, Window};
use weir_steps::{BeforeEnd, Steps, WindowStep};

use crate::Sabotage;
use crate::dice::Dice;
use crate::plan::{Plan, name};
use crate::records::{Record, is_one_in, record_at, scatter};
use crate::step::TextStep;
use crate::world::World;

/// The sink of late records.
pub(crate) const LATE_SINK: &str = "late";

/// The steps of a run. The default has none.
#[derive(Clone, Debug, Default)]
pub(crate) struct Flow {
    /// A filter drops one record in so many; there is no filter if 0.
    pub(crate) drops_one_in: u64,
    /// The next step makes up to so many records of one; there is no such step if 0.
    most_copies: u64,
    /// That step rejects one record in so many; none if 0.
    rejects_one_in: u64,
    pub(crate) window: Option<WindowPlan>,
    /// How often a call to the state folder fails, in [`crate::dice::RATE_BASE`].
    pub(crate) folder_fails: u32,
    /// How often it takes seconds.
    pub(crate) folder_slow: u32,
}

/// A window and its records. Times are in milliseconds.
#[derive(Clone, Debug)]
pub(crate) struct WindowPlan {
    pub(crate) every: i64,
    pub(crate) wait: i64,
    pub(crate) keeps_late: bool,
    before_end: BeforeEnd,
    /// How far the records of a split are out of order.
    disorder: u64,
    keys: u64,
    /// One record in so many has no time; none if 0.
    timeless_one_in: u64,
}

/// The fields of a record that a window reads.
#[derive(serde::Serialize)]
pub(crate) struct Order {
    /// The record as it reads in a run without a window.
    id: String,
    pub(crate) at: Option<i64>,
    pub(crate) key: String,
    pub(crate) amount: i64,
}

impl Flow {
    /// Bad records need a sink for dead letters.
    pub(crate) fn draw(dice: &Dice, has_window: bool, has_letters: bool) -> Self {
        let bad = || if has_letters { dice.one_of([0, 25]) } else { 0 };
        let most_copies = if has_window {
            dice.one_of([0, 0, 2])
        } else {
            dice.between(1..=3)
        };
        Self {
            drops_one_in: dice.one_of([0, 0, 2, 5]),
            most_copies,
            rejects_one_in: if most_copies > 0 { bad() } else { 0 },
            window: has_window.then(|| WindowPlan {
                every: dice.one_of([1_000, 2_000, 5_000]),
                wait: dice.one_of([0, 500, 3_000]),
                keeps_late: dice.percent(60),
                before_end: dice.one_of([BeforeEnd::Close, BeforeEnd::Close, BeforeEnd::Keep]),
                disorder: dice.one_of([1, 1_000, 3_000]),
                keys: dice.between(1..=5),
                timeless_one_in: bad(),
            }),
            folder_fails: dice.one_of([0, 0, 1_000, 10_000]),
            folder_slow: dice.one_of([0, 0, 300, 3_000]),
        }
    }

    pub(crate) fn has_stateless_steps(&self) -> bool {
        self.drops_one_in + self.most_copies > 0
    }
}

impl WindowPlan {
    /// The first records of each split are from before 1970.
    pub(crate) fn order(&self, record: &Record) -> Order {
        let below =
            |end: u64, reason| (scatter(&record.split, record.number, reason) % end).cast_signed();
        let at = record.number.cast_signed() * 100 - 1_000 - below(self.disorder, "disorder");
        Order {
            id: record.id(),
            at: (!record.is_one_in(self.timeless_one_in, "timeless")).then_some(at),
            key: format!("k{}", below(self.keys, "key")),
            amount: below(100_000, "amount"),
        }
    }
}

impl Order {
    pub(crate) fn line(&self) -> String {
        serde_json::to_string(self).unwrap()
    }
}

impl Plan {
    pub(crate) fn input(&self) -> Input {
        let has_fields = self.flow.window.is_some() || self.routing.is_some();
        Input {
            format: if has_fields {
                Format::Json
            } else {
                Format::Lines
            },
            columns: Vec::new(),
        }
    }

    /// How many records the stateless steps make of one; `None` if it becomes a dead letter.
    pub(crate) fn copies(&self, split: &SplitId, number: u64) -> Option<u64> {
        let is = |one_in, reason| is_one_in(split, number, one_in, reason);
        if is(self.undecodable_one_in, "source") {
            None
        } else if is(self.flow.drops_one_in, "filter") {
            Some(0)
        } else {
            (!is(self.flow.rejects_one_in, "step"))
                .then(|| 1 + scatter(split, number, "copies") % self.flow.most_copies.max(1))
        }
    }

    /// The number that the first output of an input record must get.
    pub(crate) fn first_output(&self, split: &SplitId, input: u64) -> u64 {
        if self.flow.has_stateless_steps() {
            (0..input)
                .map(|number| self.copies(split, number).unwrap_or(1))
                .sum()
        } else {
            input
        }
    }

    pub(crate) fn output_at(&self, split: &SplitId, position: &Position) -> u64 {
        self.first_output(split, record_at(position))
    }
}

impl World {
    /// A record as the source gives it, without its line feed.
    pub(crate) fn line(&self, record: &Record) -> String {
        if let Some(routing) = &self.plan.routing {
            return routing.line(record);
        }
        let Some(mut order) = self
            .plan
            .flow
            .window
            .as_ref()
            .map(|window| window.order(record))
        else {
            return record.id();
        };
        order.amount +=
            i64::from(self.sabotages(Sabotage::AddsAnotherAmount) && record.number == 0);
        order.line()
    }

    pub(crate) fn steps_of_plan(self: &Arc<Self>) -> Steps {
        let (flow, mut before) = (&self.plan.flow, Vec::new());
        if flow.drops_one_in > 0 {
            let (one_in, loses) = (
                flow.drops_one_in,
                self.sabotages(Sabotage::LosesARecordBeforeTheWindow),
            );
            before.push(TextStep::filter(move |line| {
                let record = Record::plain(id_in(line));
                !(record.is_one_in(one_in, "filter") || loses && record.number == 0)
            }));
        }
        if flow.most_copies > 0 {
            let plan = self.plan.clone();
            before.push(TextStep::map(move |line| multiply(&plan, line)));
        }
        let window = flow.window.as_ref().map(|plan| WindowStep {
            wait: Duration::from_millis(plan.wait.cast_unsigned()),
            late: plan.keeps_late.then(|| name(LATE_SINK)),
            before_end: plan.before_end,
            // A split with unread records is never silent, however short this is.
            silence: Duration::from_secs(1),
            ..window(Duration::from_millis(plan.every.cast_unsigned()))
        });
        Steps {
            before,
            window,
            ..Steps::default()
        }
    }
}

pub(crate) fn id_in(line: &str) -> &str {
    line.split('"').nth(3).unwrap_or(line)
}

/// Without a window, each copy carries the number that the host must give it.
fn multiply(plan: &Plan, line: &str) -> Result<Vec<String>, String> {
    let record = Record::plain(id_in(line));
    let copies = plan
        .copies(&record.split, record.number)
        .ok_or("the step cannot read it")?;
    if plan.flow.window.is_some() {
        return Ok((0..copies).map(|_| line.to_owned()).collect());
    }
    let first = plan.first_output(&record.split, record.number);
    Ok((first..first + copies)
        .map(|number| {
            Record {
                number,
                ..record.clone()
            }
            .id()
        })
        .collect())
}

/// A window over [`Order`]s whose rows read as [`crate::sums::Row`].
pub(crate) fn window(every: Duration) -> WindowStep {
    let time = EventTime {
        field: "at".parse().unwrap(),
        zone: Default::default(),
        unit: Some("ms".parse().unwrap()),
        takes_first_occurrence: false,
    };
    let rows = [
        ("count", "count"),
        ("sum", "sum amount"),
        ("min", "min amount"),
        ("max", "max amount"),
    ];
    let rows = rows
        .map(|(name, aggregate)| (name.to_owned(), aggregate.parse().unwrap()))
        .into();
    let window = Window {
        time,
        every: Every::Fixed(every),
        zone: Default::default(),
        by: vec!["key".parse().unwrap()],
        rows,
    };
    WindowStep {
        silence: Duration::from_secs(60),
        late: Some(name(LATE_SINK)),
        ..WindowStep::new(window)
    }
}
