//! Finds the records that ClickHouse would change in silence. It drops unknown fields, stores zeros for
//! missing ones, lets integers wrap around, cuts decimals, and guesses at times.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use weir_sdk::deferred::Part;
use weir_sdk::error::bad_data;
use weir_sdk::formats::time::{Parts, Unit};
use weir_sdk::formats::{csv, json};
use weir_sdk::table::{Unknown, number, respell};
use weir_sdk::{Error, Format, Input, warn};

use crate::catalogue::Column;
use crate::config::{Config, Missing};

/// How many dropped fields an instance names.
const MAX_NAMED: usize = 20;

pub(crate) struct Fields {
    rules: Vec<Rule>,
    places: BTreeMap<String, usize>,
    named: RefCell<BTreeSet<String>>,
}

struct Rule {
    name: String,
    is_required: bool,
    is_text: bool,
    range: Option<RangeInclusive<i128>>,
    scale: Option<i64>,
    time: Option<Time>,
}

#[derive(Clone, Copy)]
enum Time {
    Day,
    /// With the unit in which the server reads a number.
    Instant(Option<Unit>),
}

impl Fields {
    pub(crate) fn new(columns: Vec<Column>) -> Self {
        let places = columns.iter().enumerate().map(|(place, column)| (column.name.clone(), place)).collect();
        Self { rules: columns.into_iter().map(Rule::of).collect(), places, named: RefCell::default() }
    }

    /// Gives a CSV header the spelling of the columns.
    pub(crate) fn respelled(&self, input: &Input) -> Input {
        let names: Vec<_> = self.places.keys().filter(|_| input.format == Format::Csv).cloned().collect();
        let by_field: BTreeMap<_, _> = respell(&names, &input.columns).into_iter().zip(names).collect();
        Input { format: input.format, columns: input.columns.iter().map(|field| by_field.get(field).unwrap_or(field).clone()).collect() }
    }

    /// `names` are the fields of the first records.
    pub(crate) fn warn_of_misfit(&self, config: &Config, names: &[String]) {
        if let Err(why) = self.check_row(config, names.iter().map(|name| (name, Some(b"0"))))
            && !names.is_empty()
        {
            warn!("some of the first records would be refused: {why}");
        }
    }

    pub(crate) fn check(&self, config: &Config, part: Part<'_>) -> Result<(), Error> {
        let header = self.respelled(part.input).columns;
        part.records()?.try_for_each(|record| {
            let checked = match record.value() {
                None => Err("it is null".to_owned()),
                Some(row) if part.input.format == Format::Csv => {
                    self.check_row(config, header.iter().zip(csv::fields(row).map_while(Result::ok)))
                }
                Some(object) => json::members(object).and_then(|members| {
                    self.check_row(config, members.map(|(name, written)| (name, (written != "null").then(|| written.trim_matches('"')))))
                }),
            };
            checked.map_err(|why| bad_data(format!("the record {} does not fit: {why}", record.id())))
        })
    }

    fn check_row(&self, config: &Config, fields: impl Iterator<Item = (impl AsRef<str>, Option<impl AsRef<[u8]>>)>) -> Result<(), String> {
        let mut is_filled = vec![false; self.rules.len()];
        for (index, (name, value)) in fields.enumerate() {
            // Fields usually come in the order of the columns.
            let name = name.as_ref();
            let place = self.rules.get(index).filter(|rule| rule.name == name).map(|_| index).or_else(|| self.places.get(name).copied());
            let Some((rule, is_filled)) = place.and_then(|place| self.rules.get(place).zip(is_filled.get_mut(place))) else {
                self.allow_unknown(config, name)?;
                continue;
            };
            if let Some(value) = value.as_ref().map(AsRef::as_ref).filter(|value| rule.is_text || !value.is_empty()) {
                *is_filled = true;
                rule.check(config, value).map_err(|why| format!("column {name}: {why}"))?;
            }
        }
        match self
            .rules
            .iter()
            .zip(is_filled)
            .find(|(rule, is_filled)| rule.is_required && !is_filled && config.missing_fields == Missing::Reject)
        {
            Some((Rule { name, .. }, _)) => {
                Err(format!("the field {name:?} is missing or null; give its column a DEFAULT, or set `missing_fields: default`"))
            }
            None => Ok(()),
        }
    }

    fn allow_unknown(&self, config: &Config, name: &str) -> Result<(), String> {
        if config.unknown_fields == Unknown::Reject {
            return Err(format!("the field {name:?} has no written column; add one, or set `unknown_fields: ignore` to drop it"));
        }
        let mut named = self.named.borrow_mut();
        if named.len() < MAX_NAMED && !named.contains(name) && named.insert(name.to_owned()) {
            warn!("the field {name:?} is dropped, because it has no written column");
        }
        Ok(())
    }
}

impl Rule {
    fn of(Column { name, kind, default_kind }: Column) -> Self {
        let kind = kind.trim_start_matches("LowCardinality(").trim_end_matches(')');
        let is_required = default_kind.is_empty() && !["Nullable(", "Variant(", "Dynamic"].iter().any(|start| kind.starts_with(start));
        let base = kind.trim_start_matches("Nullable(");
        let bits = |start: &str| base.strip_prefix(start)?.parse::<u32>().ok().filter(|bits| (8..=64).contains(bits));
        let range =
            bits("UInt").map(|bits| 0..=(1 << bits) - 1).or_else(|| bits("Int").map(|bits| -(1 << (bits - 1))..=(1 << (bits - 1)) - 1));
        let scale = base.strip_prefix("Decimal(").and_then(|sizes| sizes.split_once(", ")?.1.parse().ok());
        let time = base.strip_prefix("Date").map(|rest| match rest.strip_prefix("Time64(").and_then(|scale| scale.chars().next()) {
            None if !rest.starts_with("Time") => Time::Day,
            None | Some('0') => Time::Instant(Some(Unit::Seconds)),
            Some('3') => Time::Instant(Some(Unit::Milliseconds)),
            Some('6') => Time::Instant(Some(Unit::Microseconds)),
            Some(scale) => Time::Instant((scale == '9').then_some(Unit::Nanoseconds)),
        });
        Self { name, time, is_required, is_text: base.contains("String") || base.starts_with("Enum"), range, scale }
    }

    fn check(&self, config: &Config, value: &[u8]) -> Result<(), &'static str> {
        match (&self.range, self.scale) {
            (Some(range), _) if !matches!(value, b"true" | b"false") => number::units(value, 0, false)
                .ok()
                .filter(|number| range.contains(number))
                .map(drop)
                .ok_or("the value is no integer that fits"),
            (_, Some(scale)) if !config.round.contains(&self.name) => number::check_scale(value, scale),
            _ => self.time.map_or(Ok(()), |time| time.check(value)),
        }
    }
}

impl Time {
    fn check(self, value: &[u8]) -> Result<(), &'static str> {
        if Parts::from_number(value, Some(Unit::Nanoseconds)).is_err() {
            let unclear = "the value is no valid date, or its order is unclear; write it like 2026-03-01 in a `map` step";
            return Parts::parse(value).and_then(|parts| parts.date).map(drop).ok_or(unclear);
        }
        let fits = match self {
            Self::Day => number::units(value, 0, false).is_ok_and(|days| u16::try_from(days).is_ok()),
            Self::Instant(unit) => {
                value == b"0"
                    || unit.is_some() && Parts::from_number(value, None).is_ok_and(|time| Parts::from_number(value, unit) == Ok(time))
            }
        };
        fits.then_some(()).ok_or("the number does not count in the column's unit; change the column's type, or convert it in a `map` step")
    }
}
