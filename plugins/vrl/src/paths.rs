//! Finds all paths that a program reads inside a field, in the one pass that checks its JSON.

use std::ops::Range;

use vrl::path::OwnedSegment;
use weir_formats::json::{Cursor, quick};
use weir_formats::short::is_same;

/// With the levels of a plain value below them, these are still fewer than VRL can hold.
const MAX_SEGMENTS: usize = 16;

/// The position of the value at one path, noted while the record's JSON is checked.
#[derive(Clone, Debug, Default)]
pub(crate) struct Span {
    /// Where the value lies in the record. The range is empty if the path is missing.
    pub(crate) range: Range<usize>,
    /// The number of items, if the value is a list and another path leads into it. The pass visits
    /// each item of such a list, so `length` need not read the list again.
    pub(crate) item_count: Option<usize>,
}

/// A value, and those inside it that lie on the way to a path.
#[derive(Debug, Default)]
pub(crate) struct Paths {
    /// The index of its span, if a path ends here.
    span: Option<usize>,
    /// Those of all paths that go on from here.
    later_spans: Vec<usize>,
    inside: Vec<(OwnedSegment, Paths)>,
}

impl Paths {
    /// Adds the part of a path that a pass can follow. Returns the index of its span, and the
    /// number of its segments. `spans` counts those of all fields.
    pub(crate) fn add(&mut self, path: &[OwnedSegment], spans: &mut usize) -> (usize, usize) {
        // A negative index counts from the end.
        let segments = path
            .iter()
            .take(MAX_SEGMENTS)
            .take_while(|segment| !matches!(segment, OwnedSegment::Index(..0)))
            .count();
        (
            self.span_of(path.get(..segments).unwrap_or_default(), spans),
            segments,
        )
    }

    fn span_of(&mut self, path: &[OwnedSegment], spans: &mut usize) -> usize {
        let Some((segment, rest)) = path.split_first() else {
            *spans += usize::from(self.span.is_none());
            return *self.span.get_or_insert(*spans - 1);
        };
        let Some((_, inner)) = self.inside.iter_mut().find(|(known, _)| known == segment) else {
            self.inside.push((segment.clone(), Self::default()));
            return self.span_of(path, spans);
        };
        let span = inner.span_of(rest, spans);
        self.later_spans.push(span);
        span
    }

    /// Like [`quick::value`], and it sets the spans. A missing path gets an empty one.
    #[inline(always)]
    pub(crate) fn find(
        &self,
        record: &str,
        start: usize,
        spans: &mut [Span],
    ) -> Option<(usize, bool)> {
        let ((end, is_plain), item_count) = if self.inside.is_empty() {
            (quick::value(record.as_bytes(), start)?, None)
        } else {
            self.find_inside(record, start, spans)?
        };
        if let Some(span) = self.span.and_then(|span| spans.get_mut(span)) {
            *span = Span {
                range: start..end,
                item_count,
            };
        }
        Some((end, is_plain))
    }

    /// Checks a value that paths lead into, and sets their spans. Returns the value's end, whether
    /// it is [plain](quick::value), and its number of items if it is a list.
    #[inline(never)]
    fn find_inside(
        &self,
        record: &str,
        start: usize,
        spans: &mut [Span],
    ) -> Option<((usize, bool), Option<usize>)> {
        const NO_PATHS: &Paths = &Paths {
            span: None,
            later_spans: Vec::new(),
            inside: Vec::new(),
        };
        // The last of two equal names wins.
        for span in &self.later_spans {
            *spans.get_mut(*span)? = Span::default();
        }
        let (mut cursor, mut is_plain, mut index) = (Cursor::at(record, start), true, 0);
        let is_object = match cursor.peek()? {
            bracket @ (b'{' | b'[') => bracket == b'{',
            _ => return Some((quick::value(record.as_bytes(), start)?, None)),
        };
        cursor.enter();
        loop {
            let mark = cursor.passed();
            if !cursor.has_more(if is_object { b'}' } else { b']' })? {
                let item_count = usize::try_from(index).ok().filter(|_| !is_object);
                return Some(((mark + 1, is_plain), item_count));
            }
            let inner = match if is_object {
                Some(cursor.written_name()?)
            } else {
                None
            } {
                None => self.inner(None, index),
                Some((name, false)) => self.inner(Some(name), index),
                Some((name, true)) => {
                    is_plain = false;
                    self.with_escaped_name(name)
                }
            };
            let (end, is_inner_plain) =
                inner
                    .unwrap_or(NO_PATHS)
                    .find(record, cursor.passed(), spans)?;
            (cursor, is_plain, index) = (
                Cursor::at(record, end),
                is_plain && is_inner_plain,
                index + 1,
            );
        }
    }

    /// For a member with its name, or else an item with its index.
    #[inline(always)]
    fn inner(&self, name: Option<&[u8]>, index: isize) -> Option<&Self> {
        for (segment, inner) in &self.inside {
            match (segment, name) {
                (OwnedSegment::Field(wanted), Some(name)) if is_same(wanted.as_bytes(), name) => {
                    return Some(inner);
                }
                (OwnedSegment::Index(wanted), None) if *wanted == index => return Some(inner),
                _ => {}
            }
        }
        None
    }

    #[cold]
    fn with_escaped_name(&self, written: &[u8]) -> Option<&Self> {
        let mut name = Vec::new();
        quick::unescape(written, &mut name)?;
        self.inner(Some(&name), 0)
    }
}

/// Like `==`, which would call `memcmp` for each name.
#[inline(always)]
pub(crate) fn is_same_path(one: &[OwnedSegment], other: &[OwnedSegment]) -> bool {
    if one.len() != other.len() {
        return false;
    }
    for both in one.iter().zip(other) {
        match both {
            (OwnedSegment::Field(one), OwnedSegment::Field(other))
                if is_same(one.as_bytes(), other.as_bytes()) => {}
            (OwnedSegment::Index(one), OwnedSegment::Index(other)) if one == other => {}
            _ => return false,
        }
    }
    true
}
