//! Classifies the fields of a CSV file, and weighs the evidence that a row is a header.

use std::collections::BTreeSet;

use weir_formats::Number;
use weir_formats::guess::null_word;
use weir_formats::names::plain;
use weir_formats::time::{Order, Parts};

/// The last words of many column names, and of few values.
const NAME_WORDS: [&str; 7] = ["code", "description", "id", "label", "name", "text", "type"];
/// The weight of evidence that one column can give on its own. Weaker evidence has the weight 1.
const PROOF: usize = 2;

/// What a field looks like.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CellKind {
    /// No text, or a word such as `NA`.
    Empty,
    /// Text without digits.
    Text,
    /// Text with digits, such as `A-17`.
    Code,
    /// A whole number.
    Integer,
    /// Any other number, or an amount of money such as `($1,200.50)` or `-144,75 kr`.
    Amount,
    /// A date or a time.
    Time,
}

impl CellKind {
    /// Classifies a field.
    pub fn of(field: &str) -> Self {
        let text = field.trim();
        let is_time = |order| Parts::parse_in(text.as_bytes(), Some(order)).is_some();
        let letters = text.chars().filter(|it| it.is_alphabetic()).count();
        let is_amount = letters <= 3
            && !text.starts_with(char::is_alphabetic)
            && text.contains(['.', ',', '$', '€', '£', '¥']);
        match text {
            "" => Self::Empty,
            _ if null_word(text).is_some() => Self::Empty,
            _ if !text.contains(|it: char| it.is_ascii_digit()) => Self::Text,
            _ if text.parse::<i128>().is_ok() => Self::Integer,
            _ if Number::parse(text.replace(',', ".").as_bytes()).is_some() => Self::Amount,
            _ if is_time(Order::DayFirst) || is_time(Order::MonthFirst) => Self::Time,
            _ if is_amount => Self::Amount,
            _ => Self::Code,
        }
    }

    /// Whether the field is a number or a time.
    pub fn is_value(self) -> bool {
        matches!(self, Self::Integer | Self::Amount | Self::Time)
    }
}

/// The fields of one column that are not empty.
struct Column<'a>(Vec<(&'a str, CellKind)>);

impl<'a> Column<'a> {
    fn of(rows: &[&'a [String]], index: usize) -> Self {
        let fields = rows.iter().filter_map(|row| row.get(index));
        let cells = fields.map(|field| (field.trim(), CellKind::of(field)));
        Self(cells.filter(|(_, kind)| *kind != CellKind::Empty).collect())
    }

    /// Whether it has fields, and at least four of five pass the test. The others may be notes.
    fn is_mostly(&self, test: impl Fn(&str, CellKind) -> bool) -> bool {
        let passing = self.0.iter().filter(|(text, kind)| test(text, *kind));
        !self.0.is_empty() && 5 * passing.count() >= 4 * self.0.len()
    }

    fn is_typed(&self) -> bool {
        self.is_mostly(|_, kind| kind.is_value())
    }
}

/// The number of columns in `rows` that have numbers or times.
pub(super) fn typed_columns(rows: &[&[String]]) -> usize {
    let width = rows.first().map_or(0, |row| row.len());
    (0..width)
        .filter(|index| Column::of(rows, *index).is_typed())
        .count()
}

/// The weights of the evidence that a row is a header, and that it is a record.
#[derive(Clone, Copy, Default)]
pub(super) struct Evidence {
    pub(super) header: usize,
    pub(super) record: usize,
}

impl Evidence {
    /// Compares each field of `row` with the column below it. An empty field proves nothing.
    pub(super) fn about(row: &[String], below: &[&[String]]) -> Self {
        let below = Vec::from_iter(below.iter().copied().filter(|other| *other != row));
        let mut all = Self::default();
        for (index, field) in row.iter().enumerate() {
            let (header, record) = weigh(field.trim(), &Column::of(&below, index));
            all.header += header;
            all.record += record;
        }
        // Columns may be named after months, ages or wavelengths.
        let numbers = Vec::from_iter(row.iter().filter_map(|it| it.trim().parse::<f64>().ok()));
        if numbers.len() > 2 && numbers.is_sorted_by(|one, next| one < next) {
            all.record = all.record.min(1);
        }
        all
    }

    pub(super) fn proves_header(self) -> bool {
        self.header >= PROOF && self.header > 2 * self.record
    }

    pub(super) fn proves_record(self) -> bool {
        self.record >= PROOF && self.record > 2 * self.header
    }
}

/// The evidence that `field` is the name of the column, and that it is one of its values.
fn weigh(field: &str, column: &Column<'_>) -> (usize, usize) {
    use CellKind::{Amount, Code, Empty, Integer, Text, Time};
    let kind = CellKind::of(field);
    let is_year = |text: &str| {
        text.parse()
            .is_ok_and(|year: u32| (1800..2200).contains(&year))
    };
    let distinct = BTreeSet::from_iter(column.0.iter().map(|(text, _)| *text));
    let lengths = BTreeSet::from_iter(distinct.iter().map(|text| text.len()));
    let has_one_length = column.0.len() > 2 && lengths.len() == 1;
    let is_category = 4 * distinct.len() <= column.0.len();
    let name = plain(&[field.to_owned()]).concat();
    let is_usual_name = name.split('_').count() <= 3
        && name
            .rsplit('_')
            .next()
            .is_some_and(|word| NAME_WORDS.contains(&word));
    match kind {
        Empty => (0, 0),
        Text | Code if distinct.contains(field) => (0, 1),
        Text | Code if column.is_typed() || is_usual_name => (PROOF, 0),
        Text if column.is_mostly(|_, own| own != Text) => (1, 0),
        Text | Code if has_one_length && !lengths.contains(&field.len()) => (1, 0),
        Text | Code => (usize::from(is_category), 0),
        _ if !column.is_typed() => (0, 0),
        _ if (kind == Time) != column.is_mostly(|_, own| own == Time) => (1, 0),
        Integer if is_year(field) && !column.is_mostly(|text, _| is_year(text)) => (1, 0),
        Integer => (
            0,
            usize::from(column.0.iter().any(|(_, own)| *own == Integer)),
        ),
        Amount | Time => (0, PROOF),
    }
}
