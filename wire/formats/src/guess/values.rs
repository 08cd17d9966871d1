//! Collects the values of one field for each decimal mark, order of dates and word for null at
//! once. Only all records together prove these conventions, and so one pass over them is enough.

use super::Reading;
use super::conventions::{FieldStats, null_word};
use super::seen::{Seen, time};
use super::usual::{PlainNumber, Usual, is_number_with_some_mark, is_time_in_some_order};
use crate::time::{Order, begins_with_other_word};
use crate::{Mark, Value, csv, json};

const MARKS: [Option<Mark>; 3] = [None, Some(Mark::Point), Some(Mark::Comma)];
const ORDERS: [Option<Order>; 3] = [None, Some(Order::DayFirst), Some(Order::MonthFirst)];

/// What some values are under each of [`MARKS`] or [`ORDERS`]. Most fields have no such values.
type Alternatives = Option<Box<[Seen; 3]>>;

/// Each value is counted in one of the last four fields.
#[derive(Default)]
pub(super) struct FieldValues {
    pub(super) stats: FieldStats,
    /// Whether a CSV cell has ordinary text in quotes, and whether one has it without.
    pub(super) has_quoted_text: bool,
    pub(super) has_unquoted_text: bool,
    /// The values whose type depends on no convention.
    common: Seen,
    by_mark: Alternatives,
    by_order: Alternatives,
    /// Each word for null that CSV cells have without quotes, and the number of those cells.
    null_words: Vec<(&'static str, u64)>,
}

impl FieldValues {
    /// Adds a CSV field as it is written, with its quotes.
    #[inline]
    pub(super) fn add_cell(&mut self, written: &[u8], reading: Reading) {
        if let Some(number) = PlainNumber::parse(written) {
            return self.add_number_cell(&number, written);
        }
        let Some(cell) = csv::decode(written) else {
            return;
        };
        match str::from_utf8(&cell) {
            Ok(cell) => self.add_text_cell(cell, written.starts_with(b"\""), reading),
            Err(_) => self.add_text_cell(&String::from_utf8_lossy(&cell), true, reading),
        }
    }

    fn add_text_cell(&mut self, cell: &str, has_quotes: bool, reading: Reading) {
        let Some(usual) = Usual::of(cell) else {
            return self.add_unusual_cell(cell, has_quotes, reading);
        };
        match &usual {
            Usual::Number(number) => return self.add_number_cell(number, cell.as_bytes()),
            Usual::Boolean => self.common.add_value(&Value::Boolean(cell), reading),
            Usual::Date => self.common.add_date(reading),
            Usual::Timestamp { has_zone } => self.common.add_timestamp(*has_zone),
            Usual::Text => {
                self.has_quoted_text |= has_quotes;
                self.has_unquoted_text |= !has_quotes;
                self.common.add_text_cells(cell.as_bytes(), 1);
            }
        }
        self.stats.add_usual_cell(&usual);
    }

    #[inline(always)]
    fn add_number_cell(&mut self, number: &PlainNumber<'_>, cell: &[u8]) {
        self.stats.add_number_cell(number);
        let Some(own_mark) = number.mark else {
            let size = number.size(self.common.is_beyond_double());
            return self.common.add_number_size(size);
        };
        let [without, with_point, with_comma] = &mut **self.by_mark.get_or_insert_default();
        let (as_decimal, as_thousands) = match own_mark {
            Mark::Point => (with_point, with_comma),
            Mark::Comma => (with_comma, with_point),
        };
        let is_beyond_double = as_decimal.is_beyond_double()
            && (own_mark == Mark::Comma || without.is_beyond_double());
        let size = number.size(is_beyond_double);
        as_decimal.add_number_size(size);
        match own_mark {
            Mark::Point => without.add_number_size(size),
            Mark::Comma => without.add_text_cells(cell, 1),
        }
        match number.size_with_thousands() {
            Some(size) => as_thousands.add_number_size(size),
            None => as_thousands.add_text_cells(cell, 1),
        }
    }

    fn add_unusual_cell(&mut self, cell: &str, has_quotes: bool, reading: Reading) {
        self.stats.add_cell(cell);
        if cell.is_empty() {
            self.common.add_cell(cell, reading);
        } else if let Some(word) = null_word(cell).filter(|_| !has_quotes) {
            self.count_null_word(word, 1);
        } else if is_number_with_some_mark(cell) {
            let all = self.by_mark.get_or_insert_default();
            for (seen, decimal_mark) in all.iter_mut().zip(MARKS) {
                let reading = Reading {
                    decimal_mark,
                    ..reading
                };
                seen.add_cell(cell, reading);
            }
        } else {
            self.add_in_each_order(cell, reading, |seen, reading| seen.add_cell(cell, reading));
        }
    }

    /// Adds the value of a JSON member as it is written.
    #[inline]
    pub(super) fn add_member(&mut self, written: &str, reading: Reading) {
        // Most text shows with its first letters that it is no number or time, and is not decoded.
        if let [b'"', inside @ ..] = written.as_bytes()
            && begins_with_other_word(inside)
        {
            self.common.add_string();
            return self.stats.add_usual_text(&Usual::Text);
        }
        let Some(value) = &json::value(written) else {
            return;
        };
        match value {
            Value::Number(text) => match PlainNumber::parse(text.as_bytes()) {
                Some(number) => {
                    let size = number.size(self.common.is_beyond_double());
                    self.common.add_number_size(size);
                }
                None => self.common.add_value(value, reading),
            },
            Value::Text(text) => self.add_string(value, text, reading),
            _ => self.common.add_value(value, reading),
        }
    }

    fn add_string(&mut self, value: &Value<'_>, text: &str, reading: Reading) {
        let Some(usual) = Usual::of(text) else {
            self.stats.add_text(text);
            let add = |seen: &mut Seen, reading| seen.add_value(value, reading);
            return self.add_in_each_order(text, reading, add);
        };
        match &usual {
            Usual::Number(_) => self.common.add_value(value, reading),
            Usual::Date => self.common.add_date(reading),
            Usual::Timestamp { has_zone } => self.common.add_timestamp(*has_zone),
            Usual::Boolean | Usual::Text => self.common.add_string(),
        }
        self.stats.add_usual_text(&usual);
    }

    /// Calls `add` once, or for each order of dates if the meaning of `text` depends on that.
    fn add_in_each_order(
        &mut self,
        text: &str,
        reading: Reading,
        add: impl Fn(&mut Seen, Reading),
    ) {
        let needs_order = time(text, None).is_none() && is_time_in_some_order(text);
        if !needs_order {
            return add(&mut self.common, reading);
        }
        let all = self.by_order.get_or_insert_default();
        for (seen, date_order) in all.iter_mut().zip(ORDERS) {
            let reading = Reading {
                date_order,
                ..reading
            };
            add(seen, reading);
        }
    }

    fn count_null_word(&mut self, word: &'static str, cells: u64) {
        match self.null_words.iter_mut().find(|(known, _)| *known == word) {
            Some((_, count)) => *count += cells,
            None => self.null_words.push((word, cells)),
        }
    }

    /// The words for null that CSV cells have without quotes.
    pub(super) fn null_words(&self) -> impl Iterator<Item = &'static str> {
        self.null_words.iter().map(|(word, _)| *word)
    }

    pub(super) fn declare(&mut self, kind: &str) {
        self.common.declare(kind);
    }

    pub(super) fn merge(&mut self, other: &Self) {
        self.stats.merge(&other.stats);
        self.has_quoted_text |= other.has_quoted_text;
        self.has_unquoted_text |= other.has_unquoted_text;
        self.common.merge(&other.common);
        merge_alternatives(&mut self.by_mark, &other.by_mark);
        merge_alternatives(&mut self.by_order, &other.by_order);
        for (word, cells) in &other.null_words {
            self.count_null_word(word, *cells);
        }
    }

    /// What all values have in common if they are read in this way, and `null` means no value.
    pub(super) fn seen(&self, reading: Reading, null: Option<&str>) -> Seen {
        let mut all = self.common.clone();
        for (seen, mark) in self.by_mark.iter().flat_map(|it| it.iter().zip(MARKS)) {
            if mark == reading.decimal_mark {
                all.merge(seen);
            }
        }
        for (seen, order) in self.by_order.iter().flat_map(|it| it.iter().zip(ORDERS)) {
            if order == reading.date_order {
                all.merge(seen);
            }
        }
        for (word, cells) in &self.null_words {
            if Some(*word) != null {
                all.add_text_cells(word.as_bytes(), *cells);
            }
        }
        all
    }
}

fn merge_alternatives(own: &mut Alternatives, other: &Alternatives) {
    let Some(other) = other else {
        return;
    };
    for (seen, other) in own.get_or_insert_default().iter_mut().zip(other.iter()) {
        seen.merge(other);
    }
}
