//! Most records differ from the one before only in their values. Then the text between the values
//! needs only a comparison, and no name needs a look-up.

use std::ops::Range;

use crate::short;

/// One comparison covers this many bytes. In WebAssembly, `memcmp` would go byte by byte.
const PIECE_BYTES: usize = size_of::<u128>();

/// The range of `record` at which `value` lies. The value must be a slice of that record, such as
/// one from [`members`](super::members).
#[inline(always)]
pub fn range_in(record: &[u8], value: &str) -> Range<usize> {
    let start = value.as_ptr().addr() - record.as_ptr().addr();
    start..start + value.len()
}

/// The text around the values of a JSON object. Each value has a note `T` of the caller.
#[derive(Debug)]
pub struct Layout<T = ()>(Vec<Piece<T>>);

#[derive(Debug)]
struct Piece<T> {
    text: [u8; PIECE_BYTES],
    mask: u128,
    length: usize,
    /// The note of the value that follows, if one does.
    value: Option<T>,
}

impl<T> Default for Layout<T> {
    /// A layout that no record has.
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl Layout {
    /// Learns from a valid object and its values, as [`members`](super::members) gives them.
    pub fn learn_members<'a>(&mut self, record: &'a [u8], values: impl Iterator<Item = &'a str>) {
        self.learn(record, values.map(|value| (range_in(record, value), ())));
    }
}

impl<T> Layout<T> {
    /// The layout of an object with these names in this order. `comma` stands between its members.
    pub fn of_names<'a>(names: impl IntoIterator<Item = (&'a str, T)>, comma: &str) -> Self {
        let mut text = vec![b'{'];
        let mut values = Vec::new();
        for (name, note) in names {
            if !values.is_empty() {
                text.extend_from_slice(comma.as_bytes());
            }
            super::write_text(name, &mut text);
            text.extend_from_slice(b":0");
            values.push((text.len() - 1..text.len(), note));
        }
        text.push(b'}');
        let mut layout = Self::default();
        layout.learn(&text, values);
        layout
    }

    /// Takes the layout of a valid object, whose values lie at these places.
    pub fn learn(&mut self, record: &[u8], values: impl IntoIterator<Item = (Range<usize>, T)>) {
        self.0.clear();
        let mut done = 0;
        for (place, note) in values {
            self.push(record, done..place.start, Some(note));
            done = place.end;
        }
        self.push(record, done..record.len(), None);
    }

    fn push(&mut self, record: &[u8], gap: Range<usize>, mut note: Option<T>) {
        for start in gap.clone().step_by(PIECE_BYTES) {
            let rest = record.get(start..).unwrap_or_default();
            let length = PIECE_BYTES.min(gap.end - start);
            let text = rest
                .first_chunk()
                .copied()
                .unwrap_or_else(|| std::array::from_fn(|at| rest.get(at).copied().unwrap_or(0)));
            let mask = u128::MAX >> (8 * (PIECE_BYTES - length));
            self.0.push(Piece {
                text,
                mask,
                length,
                value: note.take_if(|_| start + length == gap.end),
            });
        }
    }

    /// The end of the record that begins at `at`, if it has this layout. `value` gets the start of
    /// each value, and returns its end. So the caller decides how closely it checks the values.
    #[inline(always)]
    pub fn walk(
        &self,
        bytes: &[u8],
        mut at: usize,
        mut value: impl FnMut(usize, &T) -> Option<usize>,
    ) -> Option<usize> {
        for piece in &self.0 {
            let rest = bytes.get(at..)?;
            let is_same = match rest.first_chunk() {
                Some(found) => {
                    (u128::from_le_bytes(*found) ^ u128::from_le_bytes(piece.text)) & piece.mask
                        == 0
                }
                None => short::is_same(rest.get(..piece.length)?, piece.text.get(..piece.length)?),
            };
            if !is_same {
                return None;
            }
            at += piece.length;
            if let Some(note) = &piece.value {
                at = value(at, note)?;
            }
        }
        (!self.0.is_empty()).then_some(at)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
    use super::*;
    use crate::json::{digits, members};

    fn fits(layout: &Layout, record: &[u8]) -> bool {
        layout.walk(record, 0, |at, ()| digits(record, at).ok()) == Some(record.len())
    }

    #[test]
    fn only_the_values_may_differ_for_names_of_any_length() {
        assert!(!fits(&Layout::default(), b""));
        for length in 0..3 * PIECE_BYTES {
            let mut layout = Layout::default();
            let record = format!(r#"{{"{0}":1, "b{0}" :1}} "#, "a".repeat(length));
            layout.learn_members(
                record.as_bytes(),
                members(record.as_bytes()).unwrap().map(|(_, value)| value),
            );
            for digits in [1, 7, 40] {
                let other = record.replace('1', &"2".repeat(digits)).into_bytes();
                assert!(
                    fits(&layout, &other) && !fits(&layout, &[&other[..], b" "].concat()),
                    "{record}"
                );
                for (before, after) in (0..other.len()).map(|at| other.split_at(at)) {
                    let changed = [before, b"x", after.split_at(1).1].concat();
                    assert!(
                        !fits(&layout, before) && !fits(&layout, &changed),
                        "{}",
                        changed.escape_ascii()
                    );
                }
            }
        }
    }
}
