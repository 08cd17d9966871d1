//! Guesses the columns of a Parquet file from a few records. A guessed type takes every value of these
//! records without a change.

use crate::time::Parts;
use crate::{Number, Value, csv, json};

/// The most digits of a decimal that fits 64 bits, and of any decimal.
const SHORT_PRECISION: usize = 18;
const MAX_PRECISION: usize = 38;
/// The digits that a guessed decimal leaves free for larger numbers.
const SPARE_DIGITS: usize = 3;

/// A longer word is unlikely to stand for a missing value.
const LONGEST_NULL: usize = 8;

/// A guessed column.
#[derive(Debug, PartialEq, Eq)]
pub struct Column {
    /// The name of its field.
    pub name: String,
    /// Its type, as the key `columns` spells it.
    pub kind: String,
    /// Why it has this type, if that may surprise.
    pub note: Option<String>,
}

/// Collects what the values of each field have in common. A record that cannot be read adds nothing.
#[derive(Default)]
pub struct Guess {
    /// In the order of their first appearance.
    fields: Vec<(String, Seen)>,
    is_csv: bool,
}

#[derive(Default)]
struct Seen {
    class: Class,
    /// The most digits that a number needs before its point, and behind it.
    whole_digits: usize,
    scale: usize,
    beyond_long: bool,
    beyond_double: bool,
    /// The least and the most decimals that were written.
    written_decimals: Option<(usize, usize)>,
    /// Whether a number ends like `1.50`, as sums of money do.
    is_padded: bool,
    /// Whether a time of day came with a zone, and whether one came without.
    has_zone: bool,
    lacks_zone: bool,
    /// The short word, such as `NA`, that is the only text of a CSV column.
    word: Option<String>,
    has_other_text: bool,
    has_empty_cell: bool,
    /// Its type in the records' schema.
    declared: Option<String>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Class {
    #[default]
    Nothing,
    Boolean,
    Number,
    Date,
    Time,
    /// A time that microseconds cannot hold.
    FineTime,
    /// Digits such as `007`.
    Code,
    /// A JSON string that holds a number.
    Quoted,
    Text,
    Mixed,
    Nested,
}

impl Guess {
    /// For JSON objects.
    pub fn json() -> Self {
        Self::default()
    }

    /// For CSV rows under this header.
    pub fn csv(header: &[String]) -> Self {
        Self { fields: header.iter().map(|name| (name.clone(), Seen::default())).collect(), is_csv: true }
    }

    /// Takes one record.
    pub fn add(&mut self, record: &[u8]) {
        if self.is_csv {
            for ((_, seen), field) in self.fields.iter_mut().zip(csv::fields(record).map_while(Result::ok)) {
                field.iter().for_each(|cell| seen.add_cell(&String::from_utf8_lossy(cell)));
            }
            return;
        }
        for (name, written) in json::members(record).into_iter().flatten() {
            if self.fields.iter().all(|(known, _)| *known != name) {
                self.fields.push((name.to_string(), Seen::default()));
            }
            if let Some(((_, seen), value)) = self.fields.iter_mut().find(|(known, _)| *known == name).zip(json::value(written)) {
                seen.add_value(&value);
            }
        }
    }

    /// Takes a field's type from the records' schema.
    pub fn declare(&mut self, name: &str, kind: &str) {
        self.fields.iter_mut().filter(|(known, _)| known == name).for_each(|(_, seen)| seen.declared = Some(kind.to_owned()));
    }

    /// Whether a sink would reject a record for a field without a name, such as the index that pandas writes.
    pub fn has_unnamed_values(&self) -> bool {
        self.fields.iter().any(|(name, seen)| name.is_empty() && (!self.is_csv || seen.class != Class::Nothing))
    }

    /// One column for each field that has a name.
    pub fn columns(self) -> Vec<Column> {
        let named = self.fields.into_iter().filter(|(name, _)| !name.is_empty());
        named.map(|(name, seen)| Column { name, kind: seen.kind(), note: seen.note() }).collect()
    }
}

impl Seen {
    fn add_value(&mut self, value: &Value<'_>) {
        match value {
            Value::Missing | Value::Null => {}
            Value::Boolean(_) => self.add_class(Class::Boolean),
            Value::Number(text) => self.add_number(text),
            Value::Text(text) if is_number(text) => {
                self.whole_digits = self.whole_digits.max(text.bytes().filter(u8::is_ascii_digit).count());
                self.add_class(Class::Quoted);
            }
            Value::Text(text) => self.add_text(text),
            Value::Nested(_) => self.add_class(Class::Nested),
        }
    }

    fn add_text(&mut self, text: &str) {
        let class = class_of_text(text);
        if class == Class::Time {
            let has_zone = Parts::parse(text.as_bytes()).is_some_and(|parts| parts.zone.is_some());
            *(if has_zone { &mut self.has_zone } else { &mut self.lacks_zone }) = true;
        }
        self.add_class(class);
    }

    fn add_cell(&mut self, cell: &str) {
        match Number::parse(cell.as_bytes()) {
            _ if cell.is_empty() => self.has_empty_cell = true,
            Some(_) if is_number(cell) => self.add_number(cell),
            Some(_) => self.add_class(Class::Code),
            None if ["true", "false"].iter().any(|word| cell.eq_ignore_ascii_case(word)) => self.add_class(Class::Boolean),
            None => {
                if class_of_text(cell) == Class::Text {
                    self.has_other_text |= cell.len() > LONGEST_NULL || self.word.get_or_insert_with(|| cell.to_owned()) != cell;
                }
                self.add_text(cell);
            }
        }
    }

    fn add_number(&mut self, text: &str) {
        let Some(plain) = spelling(text) else { return self.add_class(Class::Text) };
        self.add_class(Class::Number);
        let size = plain.trim_start_matches('-');
        let (whole, fraction) = size.split_once('.').unwrap_or((size, ""));
        // Only a huge or a tiny number keeps an exponent.
        self.whole_digits = self.whole_digits.max(if size.contains('e') { MAX_PRECISION + 1 } else { whole.len() });
        self.scale = self.scale.max(fraction.len());
        self.beyond_long |= text.parse::<i64>().is_err();
        self.beyond_double |= text.parse::<f64>().ok().and_then(|float| spelling(&format!("{float:e}"))) != Some(plain);
        let decimals = text.split_once('.').filter(|_| !text.contains(['e', 'E'])).map_or(0, |(_, fraction)| fraction.len());
        let (least, most) = self.written_decimals.unwrap_or((decimals, decimals));
        self.written_decimals = Some((least.min(decimals), most.max(decimals)));
        self.is_padded |= decimals >= 2 && text.ends_with('0');
    }

    fn add_class(&mut self, class: Class) {
        use Class::{Code, Date, FineTime, Mixed, Nested, Nothing, Number, Quoted, Text, Time};
        self.class = match (self.class, class) {
            (Nothing, _) => class,
            (known, _) if known == class => class,
            (Nested, _) | (_, Nested) => Nested,
            (Date | Time, Date | Time) => Time,
            (Date | Time | FineTime, Date | Time | FineTime) => FineTime,
            (Number | Code, Number | Code) => Code,
            (Quoted | Text, Quoted | Text) => Text,
            _ => Mixed,
        };
    }

    /// The schema's type, unless a value speaks against it.
    fn declared(&self) -> Option<&String> {
        self.declared.as_ref().filter(|kind| {
            self.class == Class::Nothing || self.class == Class::Quoted && kind.starts_with("decimal") && self.whole_digits <= MAX_PRECISION
        })
    }

    fn kind(&self) -> String {
        if let Some(kind) = self.declared() {
            return kind.clone();
        }
        match self.class {
            Class::Boolean => "boolean".into(),
            Class::Number => self.number_kind().unwrap_or_else(|| "string".into()),
            Class::Date => "date".into(),
            Class::Time => "timestamp".into(),
            Class::Nested => "json".into(),
            Class::Nothing | Class::FineTime | Class::Code | Class::Quoted | Class::Text | Class::Mixed => "string".into(),
        }
    }

    fn number_kind(&self) -> Option<String> {
        let decimal = |scale: usize| {
            let digits = self.whole_digits + scale;
            let precision = if digits + SPARE_DIGITS <= SHORT_PRECISION { SHORT_PRECISION } else { MAX_PRECISION };
            (digits <= precision).then(|| format!("decimal({precision},{scale})"))
        };
        let double = || (!self.beyond_double).then(|| "double".to_owned());
        match self.written_decimals? {
            _ if !self.beyond_long => Some("long".into()),
            (least, most) if least == most && self.is_padded => decimal(most).or_else(double),
            (0, 0) if self.scale == 0 => decimal(0).or_else(double),
            _ => double().or_else(|| decimal(self.scale)),
        }
    }

    fn note(&self) -> Option<String> {
        if let Some(word) = self.word.as_ref().filter(|_| self.class == Class::Mixed && !self.has_other_text) {
            return Some(format!("the only text is {word:?}; if that means no value, set `null: {word:?}` at the source, and guess again"));
        }
        let note = match self.class {
            _ if self.declared().is_some() => None,
            Class::Quoted => Some("every value is a number in quotes, which long or a decimal would take, too"),
            Class::Time if self.lacks_zone && self.has_zone => Some("times without a zone count as UTC, unless you set `time_zone`"),
            Class::Time if self.lacks_zone => Some("the times count as UTC; set `time_zone`, or keep them as written with local_timestamp"),
            Class::Text if self.has_empty_cell => Some("an empty cell stays empty text; for null, set `null: \"\"` at the source"),
            Class::Nothing => Some("no record has a value"),
            Class::FineTime => Some("finer than microseconds; timestamp needs `round`"),
            Class::Code => Some("a number would lose a leading zero or sign"),
            Class::Mixed => Some("the values have several types"),
            Class::Number if self.number_kind().is_none() => Some("too many digits for a number"),
            _ => None,
        };
        note.map(str::to_owned)
    }
}

/// As JSON would spell it, or without the zero before its point. `007` and `+49` are codes.
fn is_number(text: &str) -> bool {
    let is_json = || json::check(text.as_bytes(), json::Depth::Limited).is_ok();
    Number::parse(text.as_bytes()).is_some() && (text.trim_start_matches('-').starts_with('.') || is_json())
}

/// The one spelling of a number's value.
fn spelling(number: &str) -> Option<String> {
    let mut plain = Vec::new();
    Number::parse(number.as_bytes())?.write(&mut plain);
    String::from_utf8(plain).ok()
}

/// Digits alone are no time here, and a date needs its hyphens, because `2026.3.1` may be a version.
fn class_of_text(text: &str) -> Class {
    let parts = Parts::parse(text.as_bytes()).filter(|parts| parts.date.is_some() && Number::parse(text.trim().as_bytes()).is_none());
    match parts.map(|parts| parts.clock) {
        Some(Some(clock)) if clock.is_cut || clock.nanos % 1000 != 0 || clock.second > 59 => Class::FineTime,
        Some(Some(_)) => Class::Time,
        Some(None) if text.len() == "2026-03-01".len() && text.matches('-').count() == 2 => Class::Date,
        Some(None) | None => Class::Text,
    }
}
