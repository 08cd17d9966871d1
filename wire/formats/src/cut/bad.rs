//! Locates the record that caused a problem, so that reading can continue after it.

use std::ops::Range;

use memchr::{memchr, memrchr};

use super::{BYTE_ORDER_MARK, Cutter, Format, Problem, ProblemKind, Window};

/// The location of an undecodable record in the window.
#[derive(Debug, PartialEq, Eq)]
pub struct Bad {
    /// The bytes before this offset can be cut normally.
    pub start: usize,
    /// The record's bytes, without the line end.
    pub content: Range<usize>,
    /// Whether `content` is truncated.
    pub is_cut: bool,
    /// The end of the record's part in the window, including the line end.
    pub end: usize,
    /// Where its line ends.
    pub ending: Ending,
}

/// How a record that cannot be decoded ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// At a line end in the window.
    LineEnd,
    /// At the end of the file.
    File,
    /// At the next line feed, beyond the window.
    Later,
}

impl Cutter {
    /// Locates the record that caused `problem`. Of an oversized record, `keep` bytes are kept.
    ///
    /// A record ends at its line feed, unless that is inside a quoted CSV field. A row that is too
    /// long or has an unclosed quote ends at its first line feed, so that one stray quote does not
    /// swallow the following rows.
    pub fn bad_record(&mut self, window: Window<'_>, problem: &Problem, keep: usize) -> Bad {
        let Some(decoded) = self
            .encoding
            .convert(window.bytes, window.first, window.last)
        else {
            return self.format.bad_record(window, problem.at, problem, keep);
        };
        let inner = Window {
            bytes: &decoded.text,
            first: false,
            ..window
        };
        let bad = self
            .format
            .bad_record(inner, decoded.inside(problem.at), problem, keep);
        let content = decoded.outside(bad.content.start)..decoded.outside(bad.content.end);
        Bad {
            start: decoded.outside(bad.start),
            content,
            end: decoded.outside(bad.end),
            ..bad
        }
    }
}

impl Format {
    fn bad_record(&mut self, window: Window<'_>, at: usize, problem: &Problem, keep: usize) -> Bad {
        let start = self.start(window, at);
        let rest = window.bytes.get(start..).unwrap_or_default();
        let line_end = self.line_end();
        if let Self::Csv(csv) = self {
            csv.note_bad_row();
        }
        let length = match (&problem.kind, &mut *self) {
            (
                ProblemKind::Fields { .. }
                | ProblemKind::MisplacedQuote
                | ProblemKind::BadEscape
                | ProblemKind::NotUtf8,
                Self::Csv(csv),
            ) => csv.row_length(rest, window.last),
            (_, Self::Lines | Self::Json { .. } | Self::List { .. } | Self::Csv(_)) => {
                memchr(line_end, rest).map(|end| end + 1)
            }
        };
        let ended = rest.get(..length.unwrap_or(rest.len())).unwrap_or(rest);
        let content = match self {
            Self::Csv(csv) => csv.content(ended),
            Self::Lines | Self::Json { .. } | Self::List { .. } => {
                ended.strip_suffix(b"\n").unwrap_or(ended)
            }
        };
        // The kept part of an oversized record must not depend on how much has been read so far.
        let most = match problem.kind {
            ProblemKind::TooLong { .. } => keep,
            _ => usize::MAX,
        };
        let ending = match length {
            Some(_) if ended.last() == Some(&line_end) => Ending::LineEnd,
            _ if window.last => Ending::File,
            _ => Ending::Later,
        };
        let kept = content.len().min(most);
        Bad {
            start,
            content: start..start + kept,
            is_cut: content.len() >= most,
            end: start + ended.len(),
            ending,
        }
    }

    fn start(&self, window: Window<'_>, at: usize) -> usize {
        let before = window.bytes.get(..at).unwrap_or(window.bytes);
        let begin = memrchr(b'\n', before).map_or(0, |feed| feed + 1);
        match self {
            Self::Csv(_) | Self::List { .. } => at,
            Self::Json { .. }
                if begin == 0 && window.first && window.bytes.starts_with(BYTE_ORDER_MARK) =>
            {
                BYTE_ORDER_MARK.len()
            }
            Self::Json { .. } | Self::Lines => begin,
        }
    }
}
