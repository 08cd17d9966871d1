//! Finds the bad rows of a failed statement, and writes the others in their order.
//!
//! A row is rejected only if it fails alone, after all rows before it are settled. The server's
//! line number is just a short cut: the server checks keys late, so an earlier row may be bad, too.
//!
//! Each bad row costs round trips. If a search meets its [`Deadline`], the sink notes that beside
//! its labels, as for [`Gaps`](super::Gaps), and fails. The next writers then ask for [smaller
//! batches](careful_ms).

use std::ops::Range;
use std::time::{Duration, Instant};

use crate::Error;
use crate::error::unavailable;

const TOO_SLOW: &str = "slow-search";
/// A record costs up to two attempts of two round trips each. The rest is a margin.
const TRIPS_PER_RECORD: u32 = 8;

/// The time at which a call gives up its search.
#[derive(Clone, Copy)]
pub struct Deadline(Instant);

impl Deadline {
    /// For a call that begins now.
    pub fn of_call(limit: Duration) -> Self {
        Self(Instant::now() + limit * 3 / 4)
    }

    /// Call it before each attempt.
    pub fn check(self) -> Result<(), Error> {
        let why = "the server refuses too many rows for one call, so the epoch is written again \
                   in smaller batches";
        if Instant::now() < self.0 {
            Ok(())
        } else {
            Err(unavailable(why).with_code(TOO_SLOW))
        }
    }

    /// Whether [`Deadline::check`] gave this error.
    pub fn has_caused(error: &Error) -> bool {
        error.code == TOO_SLOW
    }
}

/// The milliseconds to allow for a bad record, after `usual_ms` were too few. `ping` makes one
/// round trip.
pub fn careful_ms(
    usual_ms: u32,
    mut ping: impl FnMut() -> Result<(), Error>,
) -> Result<u32, Error> {
    let start = Instant::now();
    ping().and_then(|()| ping())?;
    Ok(4 * usual_ms + (start.elapsed() / 2 * TRIPS_PER_RECORD).as_millis() as u32)
}

/// Why a statement was undone.
pub struct Refusal {
    /// From 1. Foreign keys and skipped rows have none.
    pub line: Option<usize>,
    /// The server's words.
    pub reason: String,
}

/// `first` is the refusal of all `count` rows. `send` writes all of a range or nothing. Returns the
/// bad rows with their reasons.
pub fn search(
    count: usize,
    first: Refusal,
    mut send: impl FnMut(Range<usize>) -> Result<Option<Refusal>, Error>,
) -> Result<Vec<(usize, String)>, Error> {
    let (mut bad, mut suspects) = (Vec::new(), 0..0);
    let (mut sent, mut answer) = (0..count, Some(first));
    // The good rows since the last bad one, and between the last two. They limit each attempt, so
    // that the resent rows grow with the batch and not with its square.
    let (mut run, mut last_run) = (0, 0);
    loop {
        let next = match answer {
            None => {
                run += sent.len();
                sent.end
            }
            Some(Refusal { reason, .. }) if sent.len() == 1 => {
                bad.push((sent.start, reason));
                (suspects, last_run, run) = (0..0, run, 0);
                sent.end
            }
            Some(Refusal { line, .. }) => {
                suspects = line
                    .and_then(|line| sent.clone().nth(line.checked_sub(1)?))
                    .map_or(sent.clone(), |row| row..row + 1);
                sent.start
            }
        };
        let length = match next {
            _ if next == count => return Ok(bad),
            _ if next < suspects.start => suspects.start - next,
            _ if next < suspects.end => (suspects.end - next) / 2,
            _ => 2 * run.max(last_run),
        };
        sent = next..count.min(next + length.max(1));
        answer = send(sent.clone())?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of rows that were sent.
    fn check(
        count: usize,
        is_bad: impl Fn(usize) -> bool,
        line: impl Fn(usize) -> Option<usize>,
    ) -> Result<usize, Error> {
        let refusal = |mut rows: Range<usize>| {
            rows.position(&is_bad).map(|at| Refusal {
                line: line(at + 1),
                reason: String::new(),
            })
        };
        let Some(first) = refusal(0..count) else {
            return Ok(0);
        };
        let (mut written, mut sent) = (Vec::new(), 0);
        let bad = search(count, first, |rows| {
            let answer = refusal(rows.clone());
            sent += rows.len();
            written.extend(rows.filter(|_| answer.is_none()));
            Ok(answer)
        })?;
        assert_eq!(
            (bad.into_iter().map(|(row, _)| row).collect(), written),
            (0..count).partition(|row| is_bad(*row))
        );
        Ok(sent)
    }

    #[test]
    fn each_row_is_written_or_rejected_once_even_if_the_line_is_wrong() -> Result<(), Error> {
        for line in [
            Some,
            |_| None,
            |_| Some(0),
            |_| Some(1),
            |line| Some(line + 2),
        ] {
            for set in 1..1 << 10 {
                check(10, |row| set >> row & 1 == 1, line)?;
            }
        }
        Ok(())
    }

    #[test]
    fn many_bad_rows_take_linear_time() -> Result<(), Error> {
        for line in [Some, |_| None] {
            for every in [1, 2, 7, 100, 3000] {
                assert!(
                    check(10_000, |row| row % every == 0, line)? < 80_000,
                    "{every}"
                );
            }
        }
        Ok(())
    }
}
