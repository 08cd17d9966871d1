//! Recognises, in one pass, the JSON records that need no further check. Most records have the same
//! fields as an earlier one, and only *ordinary* values: those that fit their columns as they are
//! written. Any other record takes the sink's general path, which also words the errors.

use weir_formats::json::{self, Layout, quick};
use weir_formats::plain;
use weir_formats::time::{iso_days, iso_micros};

use super::{Domain, Scalar};
use weir_contract::schema::Clock;

/// Some of the values that a [`Checker`](super::Checker) accepts for a column, whatever its
/// settings are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OrdinaryValues {
    form: Form,
    has_null: bool,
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
}

impl OrdinaryValues {
    /// Every valid value, for a field that is not checked.
    pub const ALL: Self = Self {
        form: Form::Anything,
        has_null: true,
    };
    /// No value, for a field that always needs the general path.
    pub const NONE: Self = Self {
        form: Form::Nothing,
        has_null: false,
    };

    /// The ordinary values of a column. They include null.
    pub fn of(domain: &Domain) -> Self {
        Self {
            form: domain.scalar().and_then(Form::of).unwrap_or(Form::Nothing),
            has_null: true,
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
        }
    }

    /// `written` is a valid JSON value, and `is_plain` has the meaning of [`quick::value`].
    #[inline(always)]
    fn contains(&self, written: &[u8], is_plain: bool) -> bool {
        match (self.form, written) {
            (_, [b'n', ..]) => self.has_null,
            (Form::Anything, _)
            | (Form::Boolean, [b't' | b'f', ..])
            | (Form::Document, [b'{' | b'[', ..]) => true,
            (Form::Double, [b'-' | b'0'..=b'9', ..]) => is_plain,
            (Form::Exact { scale, min, max }, [b'-' | b'0'..=b'9', ..]) => {
                plain::units(written, scale).is_some_and(|units| (min..=max).contains(&units))
            }
            // The escape `\u` can be half of a surrogate pair.
            (Form::Text { max_bytes }, [b'"', text @ .., b'"']) => {
                text.len() <= max_bytes && (is_plain || !has_unicode_escape(text))
            }
            (Form::Date, [b'"', text @ .., b'"']) => iso_days(text).is_some(),
            (
                Form::Timestamp {
                    step_micros,
                    may_have_zone,
                },
                [b'"', text @ .., b'"'],
            ) => iso_micros(text).is_some_and(|(micros, zone)| {
                micros % step_micros == 0 && (may_have_zone || zone.is_none())
            }),
            _ => false,
        }
    }
}

impl Form {
    fn of(scalar: Scalar) -> Option<Self> {
        let within_i64 = |limit: i128| limit.clamp(i64::MIN.into(), i64::MAX.into()) as i64;
        let exact = |scale, min, max| Self::Exact {
            scale,
            min: within_i64(min),
            max: within_i64(max),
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
                Self::Exact { scale, min, max },
                Self::Exact {
                    scale: other_scale,
                    min: other_min,
                    max: other_max,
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
fn has_unicode_escape(text: &[u8]) -> bool {
    text.windows(2).any(|pair| matches!(pair, [b'\\', b'u']))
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
        let end = self.layout.walk(record, 0, |start, values| {
            let (end, is_plain) = quick::value(record, start)?;
            let is_ordinary = values.contains(record.get(start..end)?, is_plain);
            is_ordinary.then_some(end)
        });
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
