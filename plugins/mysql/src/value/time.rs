//! Writes dates and times. The literals have no time zone, so the sink converts timestamps itself.

use std::cell::Cell;
use std::io::Write as _;

use weir_sdk::formats::short;
use weir_table::time::Shape;
use weir_table::zone::TableZone;

use super::Checked;

const DATE_BYTES: usize = "2024-01-31".len();
const CLOCK_BYTES: usize = "23:59:59".len();

/// A column for dates, times or timestamps.
pub(super) struct TimeColumn {
    shape: Shape,
    /// The session's UTC offset in minutes. Only a TIMESTAMP column has it, because the server
    /// reads its values in the session's time zone.
    session_offset: Option<i32>,
    zone: TableZone,
    /// Whether the column's field has the type `local_timestamp` in the current batch.
    pub(super) is_local: Cell<bool>,
}

impl TimeColumn {
    pub(super) fn new(shape: Shape, session_offset: Option<i32>, zone: &TableZone) -> Self {
        Self {
            shape,
            session_offset,
            zone: zone.clone(),
            is_local: Cell::default(),
        }
    }

    /// A value for a required column in the row of a soft delete.
    pub(super) fn zero(&self) -> &'static str {
        match self.session_offset {
            _ if !self.shape.date => "'00:00:00'",
            _ if !self.shape.clock => "'1970-01-01'",
            // This is the earliest valid TIMESTAMP.
            None | Some(0) => "'1970-01-01 00:00:01'",
            Some(_) => "from_unixtime(1)",
        }
    }

    pub(super) fn write(&self, value: &[u8], out: &mut Vec<u8>) -> Checked {
        let shape = self.shape;
        let (excess, value) = value.split_at(if shape.date {
            0
        } else {
            excess_of_duration(value)
        });
        out.push(b'\'');
        short::append(out, excess);
        let start = out.len();
        match self.session_offset {
            Some(_) => shape.write_instant(value, &self.zone, out),
            None if self.is_local.get() => shape.write_utc(value, out),
            None => shape.write_local(value, &self.zone, out),
        }?;
        // The server would accept a zero date. The session allows it, as the table may hold some.
        if shape.date
            && matches!(
                out.split_at(start).1,
                [_, _, _, _, _, b'0', b'0', ..] | [_, _, _, _, _, _, _, _, b'0', b'0', ..]
            )
        {
            return Err("the month or the day is 0; make such a date null in a `map` step".into());
        }
        if let Some(mark) = out.get_mut(start + DATE_BYTES).filter(|_| shape.date) {
            *mark = b' ';
        }
        // Any further decimals are zeros, but MariaDB would still warn that it drops them.
        let seconds_end = start + CLOCK_BYTES + if shape.date { DATE_BYTES + 1 } else { 0 };
        out.truncate(seconds_end + shape.decimals + usize::from(shape.decimals > 0));
        out.push(b'\'');
        if let Some(offset) = self.session_offset.filter(|offset| *offset != 0) {
            write!(out, "+interval {offset} minute").ok();
        }
        Ok(())
    }
}

/// A TIME can also be a duration, such as `-838:59:59`. Returns the length of its sign and of the
/// hundreds digit of its hours.
fn excess_of_duration(value: &[u8]) -> usize {
    let size = value.strip_prefix(b"-").unwrap_or(value);
    match size.iter().position(|byte| *byte == b':') {
        Some(hours @ (2 | 3))
            if size
                .iter()
                .all(|byte| byte.is_ascii_digit() || b":.".contains(byte)) =>
        {
            value.len() - size.len() + hours - 2
        }
        _ => 0,
    }
}
