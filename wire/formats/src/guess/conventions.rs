//! Finds the word for null, the decimal mark and the order of dates. One key serves all fields, so
//! two fields that disagree settle nothing. A field that proves no convention itself stays text.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::Reading;
use super::seen::{is_boolean, time, with_point};
use super::usual::{PlainNumber, Usual};
use crate::time::Order;
use crate::{Mark, Number};

/// The words that programs write for a missing value. Of two that are equally frequent, the first
/// wins.
const NULLS: [&str; 15] = [
    "NA", "NULL", "null", "N/A", "n/a", "#N/A", "NaN", "nan", "None", "?", "-", "--", ".", "..",
    "***",
];

pub(super) const NEEDS_MARK: &str = "the comma or point may be a decimal mark or a thousands separator; to load \
    numbers, change this type, and give the sink `decimal_mark: comma` or `point`";
pub(super) const NEEDS_ORDER: &str = "the day or the month may come first; to load dates, change this type, \
    and give the sink `date_order: dmy` or `mdy`";
const NEEDS_STEP: &str =
    "this sink cannot parse the format of these values; a `map` step can convert it";

/// The bit for a fraction such as that of `3.9`.
const ONE_DIGIT: u8 = 1;
/// The bit for a fraction such as that of `3.10`.
const TENS: u8 = 2;
/// The bit for a fraction that no month or version has, such as that of `3.05` or `3.142`.
const DECIMAL: u8 = 4;

/// Classifies the digits after a point, to tell months and versions from numbers.
#[inline]
fn fraction_kind(fraction: &[u8]) -> u8 {
    match fraction {
        [_] => ONE_DIGIT,
        [b'1' | b'2', b'0'] => TENS,
        [b'1'..=b'5', b'1'..=b'9'] => 0,
        _ => DECIMAL,
    }
}

/// The word for a missing value that a cell has, if it has one.
#[inline]
pub fn null_word(cell: &str) -> Option<&'static str> {
    NULLS.into_iter().find(|word| *word == cell)
}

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
    has_comma: bool,
    has_integer: bool,
    /// The kinds of digits that stand after a point, as the bits that [`fraction_kind`] returns.
    fractions: u8,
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
            has_comma: false,
            has_integer: false,
            fractions: 0,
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
        } else if let Some(word) = null_word(cell) {
            self.words.insert(word);
        } else {
            let is_integer = cell.bytes().all(|byte| byte.is_ascii_digit());
            let fraction = cell
                .split_once('.')
                .map(|(_, fraction)| fraction.as_bytes());
            self.add_marks(fraction, cell.contains(','));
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
        self.add_no_number();
        self.add_time(text);
    }

    /// Adds a CSV cell that is already parsed as a number.
    #[inline]
    pub(super) fn add_number_cell(&mut self, number: &PlainNumber<'_>) {
        let has_point = number.mark == Some(Mark::Point);
        let has_comma = number.mark == Some(Mark::Comma);
        let may_have_thousands = number.size_with_thousands().is_some();
        self.add_marks(has_point.then_some(number.fraction), has_comma);
        self.is_plain_number &= !has_comma;
        self.is_comma_number &= !has_point || may_have_thousands;
        self.is_point_number &= !has_comma || may_have_thousands;
        self.is_boolean = false;
        self.add_no_time();
    }

    /// Adds a CSV cell that [`Usual::of`] has classified as something other than a number.
    pub(super) fn add_usual_cell(&mut self, usual: &Usual<'_>) {
        self.is_boolean &= matches!(usual, Usual::Boolean);
        self.add_usual_text(usual);
    }

    /// Adds a JSON string that [`Usual::of`] has classified, without parsing it again.
    pub(super) fn add_usual_text(&mut self, usual: &Usual<'_>) {
        self.add_no_number();
        match usual {
            Usual::Date | Usual::Timestamp { .. } => self.has_values = true,
            Usual::Number(_) | Usual::Boolean | Usual::Text => self.add_no_time(),
        }
    }

    /// Notes the marks of a CSV cell. `fraction` is the text after its point.
    #[inline]
    fn add_marks(&mut self, fraction: Option<&[u8]>, has_comma: bool) {
        self.has_point |= fraction.is_some();
        self.has_comma |= has_comma;
        self.has_integer |= fraction.is_none() && !has_comma;
        self.fractions |= fraction.map_or(0, fraction_kind);
        self.comma_lead += if has_comma { 1 } else { -1 };
    }

    fn add_no_number(&mut self) {
        self.is_plain_number = false;
        self.is_comma_number = false;
        self.is_point_number = false;
    }

    #[inline]
    fn add_no_time(&mut self) {
        self.has_values = true;
        self.is_plain_time = false;
        self.is_day_first = false;
        self.is_month_first = false;
    }

    /// Adds all values that `other` has counted.
    pub(super) fn merge(&mut self, other: &Self) {
        self.words.extend(&other.words);
        self.has_empty_cell |= other.has_empty_cell;
        self.has_values |= other.has_values;
        self.has_point |= other.has_point;
        self.has_comma |= other.has_comma;
        self.has_integer |= other.has_integer;
        self.fractions |= other.fractions;
        self.comma_lead += other.comma_lead;
        self.is_plain_number &= other.is_plain_number;
        self.is_comma_number &= other.is_comma_number;
        self.is_point_number &= other.is_point_number;
        self.is_day_first &= other.is_day_first;
        self.is_month_first &= other.is_month_first;
        self.is_plain_time &= other.is_plain_time;
        self.is_boolean &= other.is_boolean;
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
        self.has_decimal_commas() && (reading.separator == Some(';') || self.comma_lead > 0)
    }

    /// Whether the field has a number such as `19.99` or `1,234,567`.
    pub(super) fn has_decimal_points(&self) -> bool {
        self.is_point_number && !self.is_comma_number
    }

    /// Says why the field must stay text, if its values can be read in two ways. `may_have_commas`
    /// says that the file may come from a country that writes a point between thousands.
    pub(super) fn ambiguity(
        &self,
        reading: Reading,
        may_have_commas: bool,
    ) -> Option<&'static str> {
        let doubts_point = self.has_point && (may_have_commas || self.has_integer);
        let has_two_marks =
            self.is_comma_number && self.is_point_number && (self.has_comma || doubts_point);
        let has_two_orders = self.is_day_first && self.is_month_first && !self.is_plain_time;
        if self.is_plain_number && self.fractions == ONE_DIGIT | TENS {
            Some("as numbers, values such as 2025.1 and 2025.10 would be equal")
        } else if has_two_marks && !reading.is_mark_given {
            Some(if reading.is_strict {
                NEEDS_STEP
            } else {
                NEEDS_MARK
            })
        } else if has_two_orders && !reading.is_order_given && !reading.is_strict {
            Some(NEEDS_ORDER)
        } else {
            None
        }
    }

    /// For a field that stays text, names the key without which the sink cannot parse its values.
    pub(super) fn missing_key(&self, reading: Reading) -> Option<&'static str> {
        let needs_mark = !self.is_plain_number
            && (self.is_comma_number || self.is_point_number)
            && reading.decimal_mark.is_none();
        let needs_order = !self.is_plain_time
            && (self.is_day_first || self.is_month_first)
            && reading.date_order.is_none();
        match (needs_mark, needs_order) {
            (false, false) => None,
            _ if reading.is_strict => Some(NEEDS_STEP),
            (true, _) if self.has_decimal_commas() => Some(
                "the numbers have a decimal comma; to load them as numbers, change this type, and \
                 give the sink `decimal_mark: comma`",
            ),
            (true, _) => Some(
                "the numbers have thousands separators; to load them as numbers, change this \
                 type, and give the sink `decimal_mark: point`",
            ),
            (false, true) => Some(NEEDS_ORDER),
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
            null: likeliest_null(fields).or(any(|field| field.has_empty_cell).then_some("")),
            decimal_mark,
            date_order,
        }
    }
}

/// The word that keeps the most fields from their types.
fn likeliest_null(fields: &[&FieldStats]) -> Option<&'static str> {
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
