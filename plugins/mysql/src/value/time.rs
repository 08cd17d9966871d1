//! Writes dates and times. The servers take no zone, so a timestamp is converted to UTC.

use std::io::Write as _;

use weir_sdk::table::time::Shape;

use super::Checked;

const DATE_BYTES: usize = "2024-01-31".len();
const CLOCK_BYTES: usize = "23:59:59".len();

#[inline]
pub(super) fn write(shape: Shape, offset: i32, value: &[u8], out: &mut Vec<u8>) -> Checked {
    let (excess, value) = value.split_at(if shape.date {
        0
    } else {
        excess_of_duration(value)
    });
    out.push(b'\'');
    out.extend_from_slice(excess);
    let start = out.len();
    shape.write_utc(value, out)?;
    // The session allows zero dates, because the table may hold some.
    if shape.date
        && matches!(
            out.split_at(start).1,
            [_, _, _, _, _, b'0', b'0', ..] | [_, _, _, _, _, _, _, _, b'0', b'0', ..]
        )
    {
        return Err("the month or the day is 0; make such a date null in a `map` step");
    }
    if let Some(mark) = out.get_mut(start + DATE_BYTES).filter(|_| shape.date) {
        *mark = b' ';
    }
    // Further decimals are zeros, but MariaDB reports their loss.
    let seconds_end = start + CLOCK_BYTES + if shape.date { DATE_BYTES + 1 } else { 0 };
    out.truncate(seconds_end + shape.decimals + usize::from(shape.decimals > 0));
    out.push(b'\'');
    if offset != 0 {
        write!(out, "+interval {offset} minute").ok();
    }
    Ok(())
}

/// A TIME is also a duration, such as `-838:59:59`. Returns the length of its sign and its
/// hundreds.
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
