//! Cuts UTF-8 lines that contain one JSON value each. Blank lines are skipped and get no record
//! number.

mod block;

use memchr::{memchr_iter, memrchr};
use serde::de::IgnoredAny;

use super::{
    BYTE_ORDER_MARK, Cut, CutLimits, Problem, ProblemKind, Records, Window, batch_buffer, too_long,
    unterminated,
};
use crate::json::{self, Layout, quick};

pub(super) fn cut(window: Window<'_>, validate: bool, limits: &CutLimits) -> Result<Cut, Problem> {
    let begin = match mark_length(window) {
        Some(length) => length,
        None => return Ok(Cut::default()),
    };
    let bytes = window.bytes.get(begin..).unwrap_or_default();
    let window = Window {
        bytes,
        first: false,
        ..window
    };
    let shift = |problem: Problem| Problem {
        at: problem.at + begin,
        ..problem
    };
    let mut cut = cut_lines(window, validate, limits).map_err(shift)?;
    if let Records::Window(range) = &mut cut.records {
        *range = range.start + begin..range.end + begin;
    }
    cut.taken += begin;
    Ok(cut)
}

/// The length of the byte order mark. `None`: more bytes are needed.
fn mark_length(window: Window<'_>) -> Option<usize> {
    let mark = window
        .bytes
        .iter()
        .zip(BYTE_ORDER_MARK)
        .take_while(|(a, b)| a == b)
        .count();
    match (window.first, mark) {
        (true, 3) => Some(3),
        (true, _) if mark == window.bytes.len() && !window.last => None,
        (true | false, _) => Some(0),
    }
}

fn cut_lines(window: Window<'_>, validate: bool, limits: &CutLimits) -> Result<Cut, Problem> {
    let bytes = window.bytes;
    let fits = bytes.get(..limits.bytes).unwrap_or(bytes);
    let whole = memrchr(b'\n', fits)
        .and_then(|feed| fits.get(..=feed))
        .unwrap_or_default();
    if !validate && let Some(cut) = cut_block(whole, limits) {
        return Ok(cut);
    }
    let mut found = Values::new(limits.ends);
    let mut start = 0;
    let mut lines = 0;
    let mut layout = None;
    for feed in memchr_iter(b'\n', fits) {
        let line = fits.get(start..feed).unwrap_or_default();
        if found.count == limits.records || feed + 1 - start > limits.record_bytes {
            break;
        }
        if is_blank(line) {
            found.leave_out(fits);
        } else {
            if validate
                && !has_layout(line, layout.get_or_insert_with(|| layout_of(line)))
                && let Err(problem) = check_value(line, start)
            {
                // Report bad UTF-8 first. It is the more serious problem, and it has an exact
                // offset.
                check_utf8(fits.get(..feed).unwrap_or(fits))?;
                return Err(problem);
            }
            found.add(start, feed + 1, fits);
        }
        start = feed + 1;
        lines += 1;
    }
    if start > 0 {
        check_utf8(fits.get(..start).unwrap_or(fits))?;
        let (records, ends) = found.records_and_ends();
        return Ok(Cut {
            taken: start,
            lines,
            count: found.count,
            skipped: lines - u64::from(found.count),
            records,
            ends,
            ..Cut::default()
        });
    }
    without_feed(window, validate, limits)
}

/// Takes complete lines in bulk. `None`: a line may be blank or invalid UTF-8, or the limits
/// require a check of each line.
fn cut_block(whole: &[u8], limits: &CutLimits) -> Option<Cut> {
    if limits.ends || whole.len() > limits.record_bytes {
        return None;
    }
    let taken = whole.len();
    let count = block::count_records(whole, limits.records)?;
    Some(Cut {
        taken,
        lines: u64::from(count),
        count,
        records: Records::Window(0..taken),
        ..Cut::default()
    })
}

/// The first line does not end within the limit, or not yet.
fn without_feed(window: Window<'_>, validate: bool, limits: &CutLimits) -> Result<Cut, Problem> {
    let bytes = window.bytes;
    if bytes.is_empty() {
        return Ok(Cut::default());
    }
    let ends_here = window.last && memchr::memchr(b'\n', bytes).is_none();
    if ends_here && is_blank(bytes) {
        return Ok(Cut {
            taken: bytes.len(),
            skipped: 1,
            ..Cut::default()
        });
    }
    if let Some(problem) = too_long(bytes, limits, true) {
        return Err(problem);
    }
    if !ends_here {
        return Ok(Cut::default());
    }
    check_utf8(bytes)?;
    if validate {
        check_value(bytes, 0)?;
    }
    Ok(unterminated(bytes, bytes.len(), 0, limits.ends))
}

/// The records found so far. They are a range of the window until a blank line forces a copy.
struct Values {
    count: u32,
    stretch: std::ops::Range<usize>,
    copied: Option<Vec<u8>>,
    ends: Option<Vec<u32>>,
}

impl Values {
    fn new(ends: bool) -> Self {
        Self {
            count: 0,
            stretch: 0..0,
            copied: None,
            ends: ends.then(Vec::new),
        }
    }

    fn add(&mut self, start: usize, end: usize, window: &[u8]) {
        let length = match &mut self.copied {
            Some(copy) => {
                copy.extend_from_slice(window.get(start..end).unwrap_or_default());
                copy.len()
            }
            None => {
                if self.count == 0 {
                    self.stretch.start = start;
                }
                self.stretch.end = end;
                end - self.stretch.start
            }
        };
        self.count += 1;
        if let Some(ends) = &mut self.ends {
            ends.push(length as u32);
        }
    }

    /// Switches to a copy, because skipped bytes separate the next record from the earlier ones.
    fn leave_out(&mut self, window: &[u8]) {
        if self.count > 0 && self.copied.is_none() {
            self.copied = Some(batch_buffer(
                window.get(self.stretch.clone()).unwrap_or_default(),
            ));
        }
    }

    fn records_and_ends(&mut self) -> (Records, Option<Vec<u32>>) {
        let records = match self.copied.take() {
            Some(copy) => Records::Copied(copy),
            None => Records::Window(self.stretch.clone()),
        };
        (records, self.ends.take())
    }
}

/// Usually checks only one byte, because few lines begin with white space.
fn is_blank(line: &[u8]) -> bool {
    line.iter().all(|byte| matches!(byte, b' ' | b'\t' | b'\r'))
}

fn check_utf8(bytes: &[u8]) -> Result<(), Problem> {
    // Only the slow check reports the error's offset.
    match simdutf8::basic::from_utf8(bytes).or_else(|_| std::str::from_utf8(bytes)) {
        Ok(_) => Ok(()),
        Err(error) => Err(Problem {
            at: error.valid_up_to(),
            kind: ProblemKind::NotUtf8,
        }),
    }
}

/// The layout of a valid object. For any other line, it is a layout that no line has.
fn layout_of(line: &[u8]) -> Layout {
    let mut layout = Layout::default();
    if let Ok(members) = json::members(line) {
        layout.learn_members(line, members.map(|(_, value)| value));
    }
    layout
}

/// Whether a line has this layout and valid values. It is then valid JSON, except for its UTF-8.
fn has_layout(line: &[u8], layout: &Layout) -> bool {
    let end = layout.walk(line, 0, |start, ()| Some(quick::value(line, start)?.0));
    end == Some(line.len())
}

fn check_value(line: &[u8], start: usize) -> Result<(), Problem> {
    if quick::is_value(line) {
        return Ok(());
    }
    match serde_json::from_slice::<IgnoredAny>(line) {
        Ok(_) => Ok(()),
        Err(error) => Err(Problem {
            at: start,
            kind: ProblemKind::NotJson {
                why: format!("{error}"),
            },
        }),
    }
}
