//! Finds the word for null, the decimal mark and the order of dates. One key serves all fields, so
//! one field can settle what another leaves open, and two that disagree settle nothing.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::Reading;
use super::seen::{is_boolean, time, with_point};
use crate::time::Order;
use crate::{Mark, Number};

/// The words that programs write for a missing value. Of two that are equally frequent, the first
/// wins.
const NULLS: [&str; 15] = [
    "NA", "NULL", "null", "N/A", "n/a", "#N/A", "NaN", "nan", "None", "?", "-", "--", ".", "..",
    "***",
];

/// How the records are written, as far as they prove it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Conventions {
    /// For a CSV source's `null`. A word other than the empty one applies only to the
    /// [typed fields](super::Guess::typed_fields), because `NA` may be a real value among text.
    pub null: Option<&'static str>,
    /// For the sink's `decimal_mark`.
    pub decimal_mark: Option<Mark>,
    /// For the sink's `date_order`.
    pub date_order: Option<Order>,
}

/// Statistics about the values of one field. Each `is_` flag says whether all values can be parsed
/// in that way, apart from empty values and the words for null.
pub(super) struct FieldStats {
    words: BTreeSet<&'static str>,
    has_empty_cell: bool,
    has_values: bool,
    has_point: bool,
    /// The number of cells with a comma, minus the number of cells without one.
    comma_lead: i64,
    is_plain_number: bool,
    is_comma_number: bool,
    is_point_number: bool,
    is_day_first: bool,
    is_month_first: bool,
    is_plain_time: bool,
    is_boolean: bool,
}

impl Default for FieldStats {
    fn default() -> Self {
        Self {
            words: BTreeSet::new(),
            has_empty_cell: false,
            has_values: false,
            has_point: false,
            comma_lead: 0,
            is_plain_number: true,
            is_comma_number: true,
            is_point_number: true,
            is_day_first: true,
            is_month_first: true,
            is_plain_time: true,
            is_boolean: true,
        }
    }
}

impl FieldStats {
    pub(super) fn add_cell(&mut self, cell: &str) {
        if cell.is_empty() {
            self.has_empty_cell = true;
        } else if let Some(word) = NULLS.into_iter().find(|word| *word == cell) {
            self.words.insert(word);
        } else {
            let is_integer = cell.bytes().all(|byte| byte.is_ascii_digit());
            self.has_point |= cell.contains('.');
            self.comma_lead += if cell.contains(',') { 1 } else { -1 };
            self.is_plain_number =
                self.is_plain_number && Number::parse(cell.trim_ascii().as_bytes()).is_some();
            self.is_comma_number =
                self.is_comma_number && (is_integer || with_point(cell, Mark::Comma).is_some());
            self.is_point_number =
                self.is_point_number && (is_integer || with_point(cell, Mark::Point).is_some());
            self.is_boolean = self.is_boolean && is_boolean(cell);
            self.add_time(cell);
        }
    }

    /// Adds a JSON string, which is never read as a number or as null.
    pub(super) fn add_text(&mut self, text: &str) {
        self.is_plain_number = false;
        self.is_comma_number = false;
        self.is_point_number = false;
        self.add_time(text);
    }

    fn add_time(&mut self, text: &str) {
        self.has_values = true;
        self.is_plain_time = self.is_plain_time && time(text, None).is_some();
        self.is_day_first = self.is_day_first
            && (self.is_plain_time || time(text, Some(Order::DayFirst)).is_some());
        self.is_month_first = self.is_month_first
            && (self.is_plain_time || time(text, Some(Order::MonthFirst)).is_some());
    }

    /// Whether the field has a number such as `19,99`.
    fn has_decimal_commas(&self) -> bool {
        self.is_comma_number && !self.is_point_number
    }

    /// Whether the field proves that commas are decimal separators. A few values such as `2,2`
    /// among integers prove nothing, because they may be lists.
    pub(super) fn proves_decimal_commas(&self, reading: Reading) -> bool {
        self.has_decimal_commas() && (reading.has_semicolons || self.comma_lead > 0)
    }

    /// Whether the field has a number such as `19.99` or `1,234,567`.
    pub(super) fn has_decimal_points(&self) -> bool {
        self.is_point_number && !self.is_comma_number
    }

    /// Whether the field's values have points that could all be thousands separators.
    pub(super) fn has_doubtful_points(&self) -> bool {
        self.has_point && self.is_comma_number && self.is_point_number
    }

    /// For a field that stays text, returns advice on the configuration key that would give it a
    /// type.
    pub(super) fn doubt(&self, reading: Reading) -> Option<&'static str> {
        let has_marks = !self.is_plain_number && (self.is_comma_number || self.is_point_number)
            || self.has_doubtful_points();
        let has_order = !self.is_plain_time && (self.is_day_first || self.is_month_first);
        match (
            has_marks && reading.decimal_mark.is_none(),
            has_order && reading.date_order.is_none(),
        ) {
            (false, false) => None,
            _ if reading.is_strict => Some(
                "this sink cannot parse the format of these values; a `map` step can convert it",
            ),
            (true, _) if self.has_decimal_commas() => Some(
                "the numbers have a decimal comma; to load them as numbers, change this type, and \
                 give the sink `decimal_mark: comma`",
            ),
            (true, _) => Some(
                "the comma or point may be a decimal mark or a thousands separator; to load \
                 numbers, change this type, and give the sink `decimal_mark: comma` or `point`",
            ),
            (false, true) => Some(
                "the day or the month may come first; to load dates, change this type, and give \
                 the sink `date_order: dmy` or `mdy`",
            ),
        }
    }

    /// Whether the field's values are numbers, times or booleans, so that a word among them can
    /// only mean null.
    pub(super) fn is_typed(&self) -> bool {
        self.has_values
            && (self.is_comma_number
                || self.is_point_number
                || self.is_day_first
                || self.is_month_first
                || self.is_boolean)
    }
}

impl Conventions {
    pub(super) fn of(fields: &[&FieldStats], reading: Reading) -> Self {
        let any = |test: fn(&FieldStats) -> bool| fields.iter().any(|field| test(field));
        let decimal_mark = match (
            any(FieldStats::has_decimal_commas),
            any(FieldStats::has_decimal_points),
        ) {
            (true, false)
                if fields
                    .iter()
                    .any(|field| field.proves_decimal_commas(reading)) =>
            {
                Some(Mark::Comma)
            }
            (false, true) if any(|field| field.is_point_number && !field.is_plain_number) => {
                Some(Mark::Point)
            }
            _ => None,
        };
        let day_first = any(|field| field.is_day_first && !field.is_month_first);
        let month_first = any(|field| field.is_month_first && !field.is_day_first);
        let date_order = (day_first != month_first).then_some(if day_first {
            Order::DayFirst
        } else {
            Order::MonthFirst
        });
        Self {
            null: null_word(fields).or(any(|field| field.has_empty_cell).then_some("")),
            decimal_mark,
            date_order,
        }
    }
}

/// The word that keeps the most fields from their types.
fn null_word(fields: &[&FieldStats]) -> Option<&'static str> {
    let count = |word: &str| {
        fields
            .iter()
            .filter(|field| {
                field.is_typed() && field.words.len() == 1 && field.words.contains(word)
            })
            .count()
    };
    NULLS
        .into_iter()
        .filter(|word| count(word) > 0)
        .min_by_key(|word| Reverse(count(word)))
}
