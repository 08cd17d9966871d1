//! Finds the type that takes all values of one field.

use std::borrow::Cow;

use super::Reading;
use crate::short::is_same;
use crate::time::{Order, Parts};
use crate::{Mark, Number, Value};

/// The most digits of a decimal that fits 64 bits, and of any decimal.
const SHORT_PRECISION: usize = 18;
const MAX_PRECISION: usize = 38;
/// The digits that a guessed decimal leaves free for larger numbers.
const SPARE_DIGITS: usize = 3;

/// A longer word is unlikely to stand for a missing value.
const LONGEST_NULL: usize = 8;

/// What one number needs of its column.
#[derive(Clone, Copy, Default)]
pub(super) struct NumberSize {
    /// The digits that the value needs before its point.
    pub(super) whole_digits: usize,
    /// The digits that the value needs after its point.
    pub(super) scale: usize,
    pub(super) beyond_long: bool,
    pub(super) beyond_double: bool,
    /// The digits that are written after the point, also zeros at the end.
    pub(super) written_decimals: usize,
    /// Whether it ends like `1.50`.
    pub(super) is_padded: bool,
}

#[derive(Clone, Default)]
pub(super) struct Seen {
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
    /// The values that are text, less the others. A few numbers among text surprise no one.
    text_lead: i64,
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
    TimeOfDay,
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

impl Class {
    /// The class of a field that has values of both classes.
    #[inline]
    fn joined(self, other: Self) -> Self {
        use Class::{Code, Date, FineTime, Mixed, Nested, Nothing, Number, Quoted, Text, Time};
        match (self, other) {
            _ if self == other => self,
            (Nothing, class) | (class, Nothing) => class,
            (Nested, _) | (_, Nested) => Nested,
            (Date | Time, Date | Time) => Time,
            (Date | Time | FineTime, Date | Time | FineTime) => FineTime,
            (Number | Code, Number | Code) => Code,
            (Quoted | Text, Quoted | Text) => Text,
            _ => Mixed,
        }
    }
}

impl Seen {
    pub(super) fn has_values(&self) -> bool {
        self.class != Class::Nothing
    }

    pub(super) fn is_beyond_double(&self) -> bool {
        self.beyond_double
    }

    pub(super) fn declare(&mut self, kind: &str) {
        self.declared = Some(kind.to_owned());
    }

    pub(super) fn add_value(&mut self, value: &Value<'_>, reading: Reading) {
        match value {
            Value::Missing | Value::Null => {}
            Value::Boolean(_) => self.add_class(Class::Boolean),
            Value::Number(text) => self.add_number(text),
            Value::Text(text) if is_number(text) => {
                self.whole_digits = self
                    .whole_digits
                    .max(text.bytes().filter(u8::is_ascii_digit).count());
                self.add_class(Class::Quoted);
            }
            Value::Text(text) => self.add_text(text, reading),
            Value::Nested(_) => self.add_class(Class::Nested),
        }
    }

    fn add_text(&mut self, text: &str, reading: Reading) {
        match class_of_text(text, reading) {
            (Class::Date, _) => self.add_date(reading),
            (Class::Time, has_zone) => self.add_timestamp(has_zone),
            (class, _) => self.add_class(class),
        }
    }

    pub(super) fn add_date(&mut self, reading: Reading) {
        self.lacks_zone |= reading.keeps_local_times;
        self.add_class(Class::Date);
    }

    pub(super) fn add_timestamp(&mut self, has_zone: bool) {
        self.has_zone |= has_zone;
        self.lacks_zone |= !has_zone;
        self.add_class(Class::Time);
    }

    /// Adds a JSON string that is neither a number nor a time.
    pub(super) fn add_string(&mut self) {
        self.add_class(Class::Text);
    }

    /// Adds `count` CSV cells with this text, which is no number, boolean or time.
    #[inline(always)]
    pub(super) fn add_text_cells(&mut self, cell: &[u8], count: u64) {
        if !self.has_other_text {
            self.note_cell(cell);
        }
        self.text_lead += count as i64;
        self.class = self.class.joined(Class::Text);
    }

    /// Passes a CSV cell to [`Seen::note_word`]. A cell that equals the known word changes nothing,
    /// so it is not converted to UTF-8 text.
    #[inline(never)]
    fn note_cell(&mut self, cell: &[u8]) {
        let is_known_word = |word: &String| is_same(word.as_bytes(), cell);
        if !self.word.as_ref().is_some_and(is_known_word) {
            self.note_word(&String::from_utf8_lossy(cell));
        }
    }

    fn note_word(&mut self, text: &str) {
        self.has_other_text |=
            text.len() > LONGEST_NULL || self.word.get_or_insert_with(|| text.to_owned()) != text;
    }

    pub(super) fn add_cell(&mut self, cell: &str, reading: Reading) {
        if cell.is_empty() {
            return;
        }
        let number = match reading.decimal_mark {
            Some(mark) => with_point(cell, mark).map(Cow::Owned),
            None => Some(Cow::Borrowed(if reading.is_strict {
                cell
            } else {
                cell.trim_ascii()
            })),
        };
        // `12E3` is more likely a code than a number, which has a point or a signed exponent.
        let is_code =
            cell.contains(['e', 'E']) && cell.bytes().all(|it| it.is_ascii_alphanumeric());
        match number.filter(|number| !is_code && Number::parse(number.as_bytes()).is_some()) {
            Some(number) if is_number(&number) => self.add_number(&number),
            Some(_) => self.add_class(Class::Code),
            None if is_boolean(cell) => self.add_class(Class::Boolean),
            None => {
                if !self.has_other_text && class_of_text(cell, reading).0 == Class::Text {
                    self.note_word(cell);
                }
                self.add_text(cell, reading);
            }
        }
    }

    fn add_number(&mut self, text: &str) {
        let Some(plain) = spelling(text) else {
            return self.add_class(Class::Text);
        };
        let size = plain.trim_start_matches('-');
        let (whole, fraction) = size.split_once('.').unwrap_or((size, ""));
        // Only a huge or a tiny number keeps an exponent.
        let whole_digits = if size.contains('e') {
            MAX_PRECISION + 1
        } else {
            whole.len()
        };
        let double = text.parse::<f64>().ok();
        let as_double = double.and_then(|double| spelling(&format!("{double:e}")));
        let written_decimals = text
            .split_once('.')
            .filter(|_| !text.contains(['e', 'E']))
            .map_or(0, |(_, fraction)| fraction.len());
        self.add_number_size(NumberSize {
            whole_digits,
            scale: fraction.len(),
            beyond_long: text.parse::<i64>().is_err(),
            beyond_double: as_double.as_ref() != Some(&plain),
            written_decimals,
            is_padded: written_decimals >= 2 && text.ends_with('0'),
        });
    }

    #[inline]
    pub(super) fn add_number_size(&mut self, size: NumberSize) {
        self.add_class(Class::Number);
        self.whole_digits = self.whole_digits.max(size.whole_digits);
        self.scale = self.scale.max(size.scale);
        self.beyond_long |= size.beyond_long;
        self.beyond_double |= size.beyond_double;
        self.add_written_decimals(size.written_decimals, size.written_decimals);
        self.is_padded |= size.is_padded;
    }

    #[inline]
    fn add_written_decimals(&mut self, least: usize, most: usize) {
        let (known_least, known_most) = self.written_decimals.unwrap_or((least, most));
        self.written_decimals = Some((known_least.min(least), known_most.max(most)));
    }

    #[inline]
    fn add_class(&mut self, class: Class) {
        self.text_lead += if class == Class::Text { 1 } else { -1 };
        self.class = self.class.joined(class);
    }

    /// Adds all values that `other` has seen.
    pub(super) fn merge(&mut self, other: &Self) {
        self.class = self.class.joined(other.class);
        self.whole_digits = self.whole_digits.max(other.whole_digits);
        self.scale = self.scale.max(other.scale);
        self.beyond_long |= other.beyond_long;
        self.beyond_double |= other.beyond_double;
        if let Some((least, most)) = other.written_decimals {
            self.add_written_decimals(least, most);
        }
        self.is_padded |= other.is_padded;
        self.has_zone |= other.has_zone;
        self.lacks_zone |= other.lacks_zone;
        if let Some(word) = &other.word {
            self.note_word(word);
        }
        self.has_other_text |= other.has_other_text;
        self.text_lead += other.text_lead;
        self.declared = self.declared.take().or_else(|| other.declared.clone());
    }

    /// The schema's type, unless a value speaks against it.
    fn declared(&self) -> Option<&String> {
        self.declared.as_ref().filter(|kind| {
            self.class == Class::Nothing
                || self.class == Class::Quoted
                    && kind.starts_with("decimal")
                    && self.whole_digits <= MAX_PRECISION
        })
    }

    pub(super) fn kind(&self, reading: Reading) -> String {
        if let Some(kind) = self.declared() {
            return kind.clone();
        }
        match self.class {
            Class::Boolean => "boolean".into(),
            Class::Number => self.number_kind().unwrap_or_else(|| "string".into()),
            Class::Date => "date".into(),
            Class::Time if reading.keeps_local_times && self.lacks_zone => if self.has_zone {
                "string"
            } else {
                "local_timestamp"
            }
            .into(),
            Class::Time => "timestamp".into(),
            Class::TimeOfDay => "time".into(),
            Class::Nested => "json".into(),
            Class::Nothing
            | Class::FineTime
            | Class::Code
            | Class::Quoted
            | Class::Text
            | Class::Mixed => "string".into(),
        }
    }

    fn number_kind(&self) -> Option<String> {
        let decimal = |scale: usize| {
            let digits = self.whole_digits + scale;
            let precision = if digits + SPARE_DIGITS <= SHORT_PRECISION {
                SHORT_PRECISION
            } else {
                MAX_PRECISION
            };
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

    pub(super) fn note(&self, reading: Reading) -> Option<String> {
        if let Some(word) = self
            .word
            .as_ref()
            .filter(|_| self.class == Class::Mixed && !self.has_other_text)
        {
            return Some(format!(
                "the only text is {word:?}; the source's option `null` can make that mean no value, \
                 but only where it has no quotes"
            ));
        }
        let note = match self.class {
            _ if self.declared().is_some() => None,
            Class::Quoted => Some(
                "every value is a number in quotes, so the type long or a decimal would also work",
            ),
            Class::Time if reading.keeps_local_times => (self.lacks_zone && self.has_zone)
                .then_some(
                    "only some times have a zone; with the type timestamp, the others need \
                     `time_zone`",
                ),
            Class::Time if self.lacks_zone && self.has_zone => {
                Some("some times have no zone, so they need `time_zone`")
            }
            Class::Time if self.lacks_zone => Some(
                "the times have no zone; set `time_zone`, or keep them as written with \
                 local_timestamp",
            ),
            Class::Nothing => Some("no record has a value"),
            Class::FineTime => {
                Some("the times are finer than microseconds; the type timestamp needs `round`")
            }
            Class::Code => Some("as a number, a value would lose a leading zero or sign"),
            Class::Mixed if self.text_lead <= 0 => Some("the values have several types"),
            Class::Number if self.number_kind().is_none() => {
                Some("the values have too many digits for a number type")
            }
            _ => None,
        };
        note.map(str::to_owned)
    }
}

/// `007` and `+49` are codes, and `1.` may be an ordinal.
fn is_number(text: &str) -> bool {
    Number::parse(text.as_bytes()).is_some()
        && !Number::is_code(text.as_bytes())
        && !text.ends_with('.')
}

/// The one spelling of a number's value.
fn spelling(number: &str) -> Option<String> {
    let mut plain = Vec::new();
    Number::parse(number.as_bytes())?.write(&mut plain);
    String::from_utf8(plain).ok()
}

/// The number, if the text is one with this mark. `555 123 456` is more likely a telephone number.
pub(super) fn with_point(text: &str, mark: Mark) -> Option<String> {
    let has_spaces = text.trim().contains(' ') && !text.contains([',', '.']);
    mark.with_point(text)
        .filter(|number| !has_spaces && Number::parse(number.as_bytes()).is_some())
}

pub(super) fn is_boolean(text: &str) -> bool {
    ["true", "false"]
        .iter()
        .any(|word| text.eq_ignore_ascii_case(word))
}

/// Digits alone are no time here, and neither is `2026.3.1`, which may be a version.
pub(super) fn time(text: &str, order: Option<Order>) -> Option<Parts> {
    let bytes = text.trim().as_bytes();
    let is_version = bytes.get(4) == Some(&b'.')
        && bytes
            .iter()
            .all(|byte| byte.is_ascii_digit() || *byte == b'.')
        && Parts::parse(bytes).is_some();
    Parts::parse_in(bytes, order).filter(|_| !is_version && Number::parse(bytes).is_none())
}

/// Also whether it has a zone.
fn class_of_text(text: &str, reading: Reading) -> (Class, bool) {
    let is_iso = matches!(
        text.as_bytes(),
        [_, _, _, _, b'-', _, _, b'-', _, _]
            | [
                _,
                _,
                _,
                _,
                b'-',
                _,
                _,
                b'-',
                _,
                _,
                b' ' | b'T',
                _,
                _,
                b':',
                _,
                _,
                b':',
                ..
            ]
    );
    let Some(Parts { date, clock, zone }) =
        time(text, reading.date_order).filter(|_| is_iso || !reading.is_strict)
    else {
        return (Class::Text, false);
    };
    let is_fine =
        clock.is_some_and(|clock| clock.is_cut || clock.nanos % 1000 != 0 || clock.second > 59);
    let class = match (date, clock) {
        // `12:30` may be minutes and seconds, or a score.
        (None, _)
            if !reading.keeps_local_times
                || is_fine
                || zone.is_some()
                || text.matches(':').count() < 2 =>
        {
            Class::Text
        }
        (None, _) => Class::TimeOfDay,
        (Some(_), None) => Class::Date,
        (Some(_), Some(_)) if is_fine => Class::FineTime,
        (Some(_), Some(_)) => Class::Time,
    };
    (class, zone.is_some())
}
