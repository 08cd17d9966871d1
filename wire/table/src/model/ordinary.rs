//! Recognises, in one pass, the JSON records that need no further check. Most records have the same
//! fields as an earlier one, and only *ordinary* values: those that fit their columns as they are
//! written. Any other record takes the sink's general path, which also words the errors.

use std::ops::RangeInclusive;

use weir_formats::json::{self, Layout, quick};
use weir_formats::plain;
use weir_formats::short::find;
use weir_formats::time::{iso_days, iso_micros};

use super::{Domain, Scalar};
use weir_contract::schema::Clock;

/// Some of the values that a [`Checker`](super::Checker) accepts for a column, whatever its
/// settings are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OrdinaryValues {
    form: Form,
    has_null: bool,
    /// Whether a number may also be written as text.
    has_numerals: bool,
}

/// How an ordinary value other than null is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    Nothing,
    Anything,
    Boolean,
    /// An integer or a decimal. The limits are in units of its last decimal place.
    Exact {
        scale: usize,
        min: i64,
        max: i64,
        /// Each number with at most this many digits before its point lies within the limits.
        safe_digits: usize,
    },
    Double,
    Text {
        max_bytes: usize,
    },
    Date,
    Timestamp {
        step_micros: i64,
        may_have_zone: bool,
    },
    /// An object or a list.
    Document,
    /// A list without white space and without nulls.
    List(Items),
}

/// The items of an ordinary list. Doris's syntax for arrays spells them as JSON does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Items {
    /// Each item is a JSON string without an escape or a single quote. Doris would misread those, so
    /// its sink must rewrite them.
    Text { max_bytes: usize },
    /// Each item is an integer with so few digits that it is within the range of the item's type.
    Integers { max_digits: usize },
}

impl OrdinaryValues {
    /// Every valid value, for a field that is not checked.
    pub const ALL: Self = Self {
        form: Form::Anything,
        has_null: true,
        has_numerals: true,
    };
    /// No value, for a field that always needs the general path.
    pub const NONE: Self = Self {
        form: Form::Nothing,
        has_null: false,
        has_numerals: false,
    };

    /// The ordinary values of a column. They include null.
    pub fn of(domain: &Domain) -> Self {
        let form = match domain {
            Domain::List(item) => item.domain.scalar().and_then(Form::of_list),
            _ => domain.scalar().and_then(Form::of),
        };
        Self {
            form: form.unwrap_or(Form::Nothing),
            has_null: true,
            has_numerals: false,
        }
    }

    /// The same values, and each of the numbers as text, as in a CSV field or in a decimal from
    /// Debezium. These are ordinary only without the option `decimal_mark`.
    #[must_use]
    pub fn with_numerals(self) -> Self {
        Self {
            has_numerals: true,
            ..self
        }
    }

    /// The same values, except null.
    #[must_use]
    pub fn without_null(self) -> Self {
        Self {
            has_null: false,
            ..self
        }
    }

    /// The same values, except timestamps that have a time zone.
    #[must_use]
    pub fn without_zones(mut self) -> Self {
        if let Form::Timestamp { may_have_zone, .. } = &mut self.form {
            *may_have_zone = false;
        }
        self
    }

    /// Values that are ordinary for both columns.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        let form = match (self.form, other.form) {
            (one, other) if one.includes(other) => other,
            (one, other) if other.includes(one) => one,
            _ => Form::Nothing,
        };
        Self {
            form,
            has_null: self.has_null && other.has_null,
            has_numerals: self.has_numerals && other.has_numerals,
        }
    }

    /// The end of the JSON value that begins at `start`, if it is valid and ordinary. The caller
    /// checks its UTF-8.
    #[inline(always)]
    pub fn end_of(&self, json: &[u8], start: usize) -> Option<usize> {
        let is_numeric = matches!(self.form, Form::Exact { .. } | Form::Double);
        let (end, is_ordinary) = match *json.get(start)? {
            b'n' => (quick::value(json, start)?.0, self.has_null),
            b'"' if is_numeric => {
                let end = self.end_of_number(json, start + 1)?;
                (end + 1, self.has_numerals && json.get(end) == Some(&b'"'))
            }
            _ if is_numeric => (self.end_of_number(json, start)?, true),
            b'"' => {
                let (end, is_plain) = quick::value(json, start)?;
                let text = json.get(start + 1..end - 1)?;
                // The escape `\u` can be half of a surrogate pair.
                let is_unicode = is_plain || !has_unicode_escape(text);
                let is_unchecked = self.form == Form::Anything;
                (end, is_unchecked || is_unicode && self.has_string(text))
            }
            b'[' if let Form::List(items) = self.form => (items.end_of_list(json, start)?, true),
            first => {
                let is_ordinary = matches!(
                    (self.form, first),
                    (Form::Anything, _)
                        | (Form::Boolean, b't' | b'f')
                        | (Form::Document, b'{' | b'[')
                );
                (is_ordinary.then(|| quick::value(json, start))??.0, true)
            }
        };
        is_ordinary.then_some(end)
    }

    /// Whether the column takes this text of a CSV field or a JSON string unchanged, without further
    /// checks. The caller must check that the text is UTF-8.
    #[inline]
    pub fn has_text(&self, text: &[u8]) -> bool {
        self.has_string(text)
            || self.has_numerals && self.end_of_number(text, 0) == Some(text.len())
    }

    #[inline(always)]
    fn has_string(&self, text: &[u8]) -> bool {
        match self.form {
            Form::Text { max_bytes } => text.len() <= max_bytes,
            Form::Date => iso_days(text).is_some(),
            Form::Timestamp {
                step_micros,
                may_have_zone,
            } => iso_micros(text).is_some_and(|(micros, zone)| {
                (step_micros == 1 || micros % step_micros == 0) && (may_have_zone || zone.is_none())
            }),
            _ => false,
        }
    }

    #[inline(always)]
    fn end_of_number(&self, json: &[u8], start: usize) -> Option<usize> {
        let digits = quick::digits(json, start)?;
        let is_ordinary = match self.form {
            Form::Double => digits.end - start <= plain::DOUBLE_DIGITS,
            Form::Exact {
                scale, safe_digits, ..
            } if digits.whole <= safe_digits => digits.decimals <= scale,
            Form::Exact {
                scale, min, max, ..
            } => is_within(json.get(start..digits.end)?, scale, min..=max),
            _ => false,
        };
        is_ordinary.then_some(digits.end)
    }
}

/// Whether a number needs no rounding, and lies within limits in units of its last decimal place.
#[inline(never)]
fn is_within(number: &[u8], scale: usize, limits: RangeInclusive<i64>) -> bool {
    plain::units(number, scale).is_some_and(|units| limits.contains(&units))
}

impl Items {
    /// The end of the list that begins at `start`, if it has only such items.
    #[inline(never)]
    fn end_of_list(self, json: &[u8], start: usize) -> Option<usize> {
        let mut at = start + 1;
        if json.get(at) != Some(&b']') {
            at = self.end_of_item(json, at)?;
            while json.get(at) == Some(&b',') {
                at = self.end_of_item(json, at + 1)?;
            }
        }
        (json.get(at) == Some(&b']')).then_some(at + 1)
    }

    fn end_of_item(self, json: &[u8], start: usize) -> Option<usize> {
        match self {
            Self::Text { max_bytes } => {
                let (end, is_plain) = quick::value(json, start)?;
                let text = json.get(start..end - 1)?.strip_prefix(b"\"")?;
                (is_plain && text.len() <= max_bytes && find(text, b'\'').is_none()).then_some(end)
            }
            Self::Integers { max_digits } => {
                let digits = quick::digits(json, start)?;
                (digits.whole <= max_digits && digits.decimals == 0).then_some(digits.end)
            }
        }
    }
}

impl Form {
    fn of_list(item: Scalar) -> Option<Self> {
        Some(Self::List(match Self::of(item)? {
            Self::Text { max_bytes } => Items::Text { max_bytes },
            Self::Exact { safe_digits, .. } => Items::Integers {
                max_digits: safe_digits,
            },
            _ => return None,
        }))
    }

    fn of(scalar: Scalar) -> Option<Self> {
        let within_i64 = |limit: i128| limit.clamp(i64::MIN.into(), i64::MAX.into()) as i64;
        let exact = |scale, min: i128, max: i128| {
            let (min, max) = (within_i64(min), within_i64(max));
            // An unsigned column has no safe size, because a number's digits do not tell its sign.
            let safe = max.min(min.saturating_neg()).saturating_add(1).ilog10() as usize;
            Self::Exact {
                scale,
                min,
                max,
                safe_digits: safe.saturating_sub(scale),
            }
        };
        Some(match scalar {
            Scalar::Boolean => Self::Boolean,
            Scalar::Signed(_) | Scalar::Unsigned(_) => {
                let (min, max) = scalar.range()?.into_inner();
                exact(0, min, max)
            }
            Scalar::Decimal(digits, scale) if (0..=digits).contains(&scale) => {
                let max = 10_i128.saturating_pow(digits.try_into().ok()?) - 1;
                exact(scale.try_into().ok()?, -max, max)
            }
            Scalar::Double => Self::Double,
            Scalar::Text(most) => Self::Text {
                max_bytes: most.unwrap_or(usize::MAX),
            },
            Scalar::Json => Self::Document,
            Scalar::Time(Clock::Date, _) => Self::Date,
            Scalar::Time(clock @ (Clock::Utc | Clock::Local), decimals) => Self::Timestamp {
                step_micros: 10_i64.pow(6_usize.saturating_sub(decimals) as u32),
                may_have_zone: clock == Clock::Utc,
            },
            _ => return None,
        })
    }

    /// Whether each value of the form `other` is known to have this form, too.
    fn includes(self, other: Self) -> bool {
        match (self, other) {
            (Self::Anything, _) => true,
            (Self::Text { max_bytes }, Self::Text { max_bytes: other }) => max_bytes >= other,
            (
                Self::Exact {
                    scale, min, max, ..
                },
                Self::Exact {
                    scale: other_scale,
                    min: other_min,
                    max: other_max,
                    ..
                },
            ) => scale == other_scale && min <= other_min && max >= other_max,
            (
                Self::Timestamp {
                    step_micros,
                    may_have_zone,
                },
                Self::Timestamp {
                    step_micros: other_step,
                    may_have_zone: other_may_have_zone,
                },
            ) => step_micros <= other_step && (may_have_zone || !other_may_have_zone),
            _ => self == other,
        }
    }
}

#[inline(never)]
fn has_unicode_escape(mut text: &[u8]) -> bool {
    while let Some([_, letter, rest @ ..]) = find(text, b'\\').and_then(|at| text.get(at..)) {
        if *letter == b'u' {
            return true;
        }
        text = rest;
    }
    false
}

/// The records that have the fields of an accepted record, and only ordinary values.
#[derive(Debug, Default)]
pub struct OrdinaryRecords {
    layout: Layout<OrdinaryValues>,
    /// The number of calls of `learn`.
    examples: u32,
}

impl OrdinaryRecords {
    /// Whether `record` is one of them. It is then a valid JSON object.
    #[inline]
    pub fn contains(&self, record: &[u8]) -> bool {
        let end = self
            .layout
            .walk(record, 0, |start, values| values.end_of(record, start));
        end == Some(record.len()) && json::utf8(record).is_ok()
    }

    /// Takes the fields of a record that the general path has accepted as it is. `values_of`
    /// returns the ordinary values of the field with a name.
    ///
    /// Only the calls 1, 2, 4, 8 and so on have an effect. So records whose fields always differ
    /// cost little more than the general path does.
    pub fn learn(&mut self, record: &[u8], mut values_of: impl FnMut(&str) -> OrdinaryValues) {
        self.examples += 1;
        if !self.examples.is_power_of_two() {
            return;
        }
        if let Ok(members) = json::members(record) {
            let values =
                members.map(|(name, written)| (json::range_in(record, written), values_of(&name)));
            self.layout.learn(record, values);
        }
    }
}

#[cfg(test)]
mod tests;
