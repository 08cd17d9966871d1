//! One pass in several pieces must decide as the general code does, which reads all values again
//! for each convention.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::sync::LazyLock;

use proptest::prelude::*;
use proptest::sample::select;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::{RngSeed, TestRunner};

use super::conventions::FieldStats;
use super::*;
use crate::Value;

const WIDTH: usize = 3;

/// Each pattern is one way to write values.
const SPELLINGS: &[&str] = &[
    "-?[0-9]{1,3}",
    "[-+]?[0-9]{14,21}",
    "922337203685477580[6-9]",
    "-?[0-9]{1,4}[.][0-9]{1,4}",
    "-?[0-9]{1,4},[0-9]{1,4}",
    "[1-9][0-9]?[.][0-9]0",
    "[0-9]{1,3}[.,][0-9]{3}",
    "[1-9]([., '][0-9]{3}){1,2}([.,][0-9]{2})?",
    "[0-9]{1,2}[.,][0-9]{13,18}",
    "0[.](0{0,20}[1-9]0{0,25}|30000000000000004|0{17})",
    "[1-9]0{14,45}",
    " ?-?[0-9]?[.]?[0-9]?([eE]-?[0-9]{1,3})? ?",
    "20260301(120000)?([.,](5|120000))?",
    "202[56]-[01][0-3]-[0-3][019]",
    "2026-03-01[T ]12:00(:[056]0([.][0-9]{1,9})?)?(Z|[+]01:00)?",
    "(Sun, )?[01]?[13][/.-][01]?[13][/.-]2026( 12:00)?",
    "(1 )?Mar(ch)? (1, )?2026",
    "[0-9]{1,2}:[0-5]0(:00)?",
    "(mar|Marc|may|eee|EEE|Non|tru|sun|abc)[a-e0-9 ]{0,6}",
    "true|FALSE|True",
    "|NA|NA|NULL|-|[.]|n/a",
    "[a-fe0-9 ü-]{1,10}",
];

/// Some values of each spelling. Compiling the patterns for each test case would take too long.
static VALUES: LazyLock<Vec<Vec<String>>> = LazyLock::new(|| {
    let mut runner = TestRunner::deterministic();
    let mut values_of = |pattern: &&str| {
        let strategy = prop::string::string_regex(pattern).unwrap();
        let value = |_| strategy.new_tree(&mut runner).unwrap().current();
        (0..200).map(value).collect()
    };
    SPELLINGS.iter().map(&mut values_of).collect()
});

/// A column mostly has one or two spellings, so that some columns get a type.
fn column(rows: usize) -> impl Strategy<Value = Vec<(String, bool)>> {
    let spellings = (
        0..VALUES.len(),
        0..VALUES.len(),
        select(&["NA", "", "7"][..]),
    );
    spellings.prop_flat_map(move |(main, other, null)| {
        let value = prop_oneof![
            12 => select(VALUES[main].as_slice()),
            1 => select(VALUES[other].as_slice()),
            2 => Just(null.to_owned()),
        ];
        prop::collection::vec((value, prop::bool::weighted(0.2)), rows)
    })
}

/// For each column, its values and whether each has quotes.
type Table = Vec<Vec<(String, bool)>>;

fn table() -> impl Strategy<Value = Table> {
    (1..7_usize).prop_flat_map(|rows| prop::collection::vec(column(rows), WIDTH))
}

fn header() -> Vec<String> {
    (0..WIDTH).map(|place| format!("c{place}")).collect()
}

fn cell((text, has_quotes): &(String, bool)) -> String {
    match *has_quotes || text.contains(',') {
        true => format!("\"{text}\""),
        false => text.clone(),
    }
}

fn member((text, has_quotes): &(String, bool)) -> String {
    match !has_quotes && json::check(text.as_bytes(), json::Depth::Any).is_ok() {
        true => text.trim().to_owned(),
        false => format!("\"{text}\""),
    }
}

fn record(table: &Table, row: usize, is_csv: bool) -> String {
    if is_csv {
        return Vec::from_iter(table.iter().map(|column| cell(&column[row]))).join(",");
    }
    let members = header().into_iter().zip(table);
    let members = members.map(|(name, column)| format!("\"{name}\":{}", member(&column[row])));
    format!("{{{}}}", Vec::from_iter(members).join(","))
}

/// Reads a table with the general code. A cell that spells `null` without quotes is no value.
fn read_plainly(
    table: &Table,
    is_csv: bool,
    reading: Reading,
    null: Option<&str>,
) -> Vec<(Seen, FieldStats)> {
    let read_column = |column: &Vec<(String, bool)>| {
        let mut seen = Seen::default();
        let mut stats = FieldStats::default();
        for value in column {
            if is_csv && Some(cell(value).as_str()) != null {
                stats.add_cell(&value.0);
                seen.add_cell(&value.0, reading);
            } else if !is_csv {
                let written = member(value);
                let value = json::value(&written).unwrap();
                if let Value::Text(text) = &value {
                    stats.add_text(text);
                }
                seen.add_value(&value, reading);
            }
        }
        (seen, stats)
    };
    table.iter().map(read_column).collect()
}

fn read_in_two_pieces(table: &Table, is_csv: bool, reading: Reading, cut: usize) -> Guess {
    let new = || match is_csv {
        true => Guess::csv(&header()).with(reading),
        false => Guess::json().with(reading),
    };
    let mut first = new();
    let mut second = new();
    for row in 0..table[0].len() {
        let piece = if row < cut { &mut first } else { &mut second };
        piece.add(record(table, row, is_csv).as_bytes());
    }
    first.merge(&second);
    first
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 3000,
        rng_seed: RngSeed::Fixed(86),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn one_pass_decides_as_a_pass_for_each_convention(
        table in table(),
        cut in 0..7_usize,
        [is_csv, is_strict, keeps_local_times, has_semicolons] in any::<[bool; 4]>(),
    ) {
        let separator = has_semicolons.then_some(';');
        let first = Reading { is_strict, keeps_local_times, separator, ..Reading::default() };
        let mut guess = read_in_two_pieces(&table, is_csv, first, cut);
        let plainly = read_plainly(&table, is_csv, first, None);
        let stats = Vec::from_iter(plainly.iter().map(|(_, stats)| stats));
        let conventions = Conventions::of(&stats, first);
        prop_assert_eq!(guess.conventions(), conventions);
        let typed = header().into_iter().zip(&stats).filter(|(_, stats)| stats.is_typed());
        prop_assert_eq!(guess.typed_fields(), Vec::from_iter(typed.map(|(name, _)| name)));

        if let Some(word) = conventions.null {
            guess.set_null(word, &header());
        }
        for decimal_mark in [None, Some(Mark::Point), Some(Mark::Comma)] {
            for date_order in [None, Some(Order::DayFirst), Some(Order::MonthFirst)] {
                let reading = Reading { decimal_mark, date_order, ..first };
                let plainly = read_plainly(&table, is_csv, reading, conventions.null);
                let names = header();
                let fields = names.iter().zip(&plainly);
                let fields = fields.map(|(name, (seen, stats))| (name.as_str(), seen.clone(), stats));
                guess = guess.with(reading);
                prop_assert_eq!(guess.columns(), columns_of(&Vec::from_iter(fields), reading));
            }
        }
    }
}
