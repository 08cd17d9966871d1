//! Writes times, also those outside the years 1 to 9999. ISO 8601 gives such a year a sign, and
//! calls 1 BC the year 0.

use std::cell::Cell;

use weir_table::time::{Shape, infinity};
use weir_table::zone::TableZone;

use super::Checked;

/// Replaces the year while the rest is checked. It is a leap year, so February 29 is valid.
const LEAP_YEAR: &str = "2000";
const OTHER_YEAR: &str = "`time_zone` would move a time outside the years 1 to 9999 into another \
                          year; convert it in a `map` step";

/// A column for dates, times or timestamps.
pub(super) struct TimeColumn {
    shape: Shape,
    zone: TableZone,
    /// Whether the column's field has the type `local_timestamp` in the current batch.
    pub(super) is_local: Cell<bool>,
}

impl TimeColumn {
    pub(super) fn new(shape: Shape, zone: &TableZone) -> Self {
        Self {
            shape,
            zone: zone.clone(),
            is_local: Cell::default(),
        }
    }

    #[inline]
    pub(super) fn write(&self, value: &[u8], out: &mut Vec<u8>) -> Checked {
        let is_usual = matches!(value, [b'1'..=b'9', _, _, _, b'-', .., last] if *last != b'C');
        if is_usual || !self.shape.date {
            self.write_usual(value, out)
        } else {
            write_any(self, value, out)
        }
    }

    #[inline]
    fn write_usual(&self, value: &[u8], out: &mut Vec<u8>) -> Checked {
        if self.shape.zone {
            self.shape.write_instant(value, &self.zone, out)
        } else if self.is_local.get() {
            self.shape.write(value, out)
        } else {
            self.shape.write_local(value, &self.zone, out)
        }
    }
}

fn write_any(column: &TimeColumn, value: &[u8], out: &mut Vec<u8>) -> Checked {
    if let Some(word) = infinity(value) {
        out.extend_from_slice(word.as_bytes());
        return Ok(());
    }
    let Some((year, rest)) = far_year(value) else {
        return column.write_usual(value, out);
    };
    let start = out.len();
    column.write_usual(format!("{LEAP_YEAR}{rest}").as_bytes(), out)?;
    if !out.split_at(start).1.starts_with(LEAP_YEAR.as_bytes()) {
        return Err(OTHER_YEAR.into());
    }
    out.splice(
        start..start + LEAP_YEAR.len(),
        format!("{:04}", if year > 0 { year } else { 1 - year }).into_bytes(),
    );
    out.extend_from_slice(if year > 0 { b"" } else { b" BC" });
    Ok(())
}

/// Returns a year outside 1 to 9999, as ISO 8601 counts it, and the text after it.
fn far_year(value: &[u8]) -> Option<(i64, &str)> {
    let text = str::from_utf8(value).ok()?;
    let (text, is_bc) = text
        .strip_suffix(" BC")
        .map_or((text, false), |text| (text, true));
    let (digits, rest) = text.split_at(text.get(1..)?.find('-')? + 1);
    let year = i64::from(
        digits
            .parse::<i32>()
            .ok()
            .filter(|_| digits.len() >= 4 && rest.get(3..4) == Some("-"))?,
    );
    if is_bc {
        (year > 0).then_some((1 - year, rest))
    } else {
        (!(1..=9999).contains(&year)).then_some((year, rest))
    }
}
