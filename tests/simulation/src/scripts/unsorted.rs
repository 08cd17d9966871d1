//! A bounded input gives the rows of a sort-and-group, in any order and in any zone.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use weir_steps::window::{Every, format_time};

use super::rig::{ROWS_SINK, play_seed};
use crate::dice::Dice;
use crate::sums::same;

const HOUR: i64 = 3_600;
const DAY: i64 = 24 * HOUR;

/// A change of clocks, in seconds. The model knows no other rule of a zone.
#[derive(Clone, Copy)]
struct Change {
    zone: &'static str,
    at: i64,
    offsets: [i64; 2],
}

/// All are on a Sunday, and those in Berlin at the end of a month.
const CHANGES: [Change; 5] = [
    Change {
        zone: "UTC",
        at: 1_711_846_800,
        offsets: [0, 0],
    },
    Change {
        zone: "Europe/Berlin",
        at: 1_711_846_800,
        offsets: [HOUR, 2 * HOUR],
    },
    Change {
        zone: "Europe/Berlin",
        at: 1_635_642_000,
        offsets: [2 * HOUR, HOUR],
    },
    Change {
        zone: "America/New_York",
        at: 1_730_613_600,
        offsets: [-4 * HOUR, -5 * HOUR],
    },
    Change {
        zone: "America/Sao_Paulo",
        at: 1_476_586_800,
        offsets: [-3 * HOUR, -2 * HOUR],
    },
];

impl Change {
    fn offset(self, second: i64) -> i64 {
        self.offsets[usize::from(second >= self.at)]
    }

    /// What all times of one window have in common.
    fn label(self, every: Every, second: i64) -> String {
        let local = second + self.offset(second);
        match every {
            Every::Fixed(length) if length.as_secs() <= 3_600 => {
                (second / length.as_secs().cast_signed()).to_string()
            }
            Every::Fixed(length) => (local / length.as_secs().cast_signed()).to_string(),
            Every::Weeks(_) => ((local / DAY + 3) / 7).to_string(),
            Every::Months(_) => format_time(local * 1_000)[..7].to_owned(),
        }
    }

    /// The start and the end, found by walking in half hours.
    fn bounds(self, every: Every, second: i64) -> [String; 2] {
        let (label, from) = (self.label(every, second), second / 1_800);
        let edge = |step: i64| {
            (0..)
                .map(|steps| from + steps * step)
                .find(|half| self.label(every, half * 1_800) != label)
                .unwrap()
        };
        [edge(-1) + 1, edge(1)].map(|half| match self.offset(half * 1_800) {
            0 => format_time(half * 1_800_000),
            offset => format_time((half * 1_800 + offset) * 1_000)
                .replace('Z', &format!("{:+03}:00", offset / HOUR)),
        })
    }
}

/// Its place is unique, so the fields up to it give the order of `first` and `last`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Sale {
    second: i64,
    /// The microseconds are the number of the split.
    split: u64,
    place: u64,
    key: u64,
    amount: u64,
}

fn sort_and_group(change: Change, every: Every, mut sales: Vec<Sale>) -> Vec<String> {
    sales.sort();
    let mut groups: BTreeMap<_, Vec<Sale>> = BTreeMap::new();
    sales.into_iter().for_each(|sale| {
        groups
            .entry((change.label(every, sale.second), sale.key))
            .or_default()
            .push(sale)
    });
    let row = |sales: Vec<Sale>| {
        let ([start, end], amounts) = (
            change.bounds(every, sales[0].second),
            sales.iter().map(|sale| sale.amount),
        );
        let row = json!({
            "window_start": start, "window_end": end, "key": sales[0].key, "count": sales.len(), "sum": amounts.clone().sum::<u64>(),
            "first": sales[0].amount, "last": amounts.clone().next_back(), "count_distinct": amounts.collect::<BTreeSet<_>>().len(),
        });
        row.to_string()
    };
    groups.into_values().map(row).collect()
}

#[test]
fn any_order_epochs_lanes_restarts_and_zone_give_the_rows_of_a_sort_and_group() {
    let minutes = |minutes| Every::Fixed(Duration::from_mins(minutes));
    let lengths = [
        minutes(30),
        minutes(60),
        minutes(360),
        minutes(1_440),
        Every::Weeks(1),
        Every::Months(1),
    ];
    let cases = CHANGES
        .into_iter()
        .flat_map(|change| lengths.map(|every| (change, every)));
    for (seed, (change, every)) in (0..60).zip(cases.cycle()) {
        play_seed(seed, async |rig| {
            let dice = Dice::new(seed);
            let (window, splits) = (Arc::make_mut(&mut rig.window().window), dice.between(1..=4));
            let rows = ["count", "sum", "first", "last", "count_distinct"];
            window.rows = rows
                .map(|name| (name.to_owned(), format!("{name} amount").parse().unwrap()))
                .into();
            (window.every, window.zone, rig.clock_began_ms) =
                (every, change.zone.parse().unwrap(), 2_000_000_000_000);
            let sale = |place| {
                let quarters = dice.one_of([8, 200]);
                let second = change.at
                    + (dice.between(0..=2 * quarters).cast_signed() - quarters.cast_signed()) * 900;
                Sale {
                    second,
                    split: dice.between(1..=splits),
                    place,
                    key: dice.between(1..=3),
                    amount: dice.between(1..=9),
                }
            };
            let sales: Vec<_> = (0..120).map(sale).collect();
            for Sale {
                second,
                split,
                key,
                amount,
                ..
            } in &sales
            {
                let at = format_time(second * 1_000).replace('Z', &format!(".00000{split}Z"));
                rig.edit(&split.to_string(), |lines| {
                    lines.push(json!({ "at": at, "key": key, "amount": amount }).to_string())
                });
            }
            rig.run_with_restarts(&dice).await;
            let found = rig
                .lines(ROWS_SINK)
                .into_iter()
                .map(|row| serde_json::from_str::<Value>(&row).unwrap().to_string());
            same(
                &format!("seed {seed}"),
                found,
                sort_and_group(change, every, sales),
            )
            .unwrap();
        });
    }
}
