//! Reads ordinary JSON without allocations. `None` leaves a text to the full parser, which also
//! words the errors.

use super::{Depth, Scanner, number, plain_text, space, string, word};
use crate::search;
use crate::short::append;

/// Checks the value that begins at `at`, except for its UTF-8, and gives its end. It also says
/// whether the value is *plain*: without escapes, exponents, numbers of over 15 characters, or more
/// than 100 levels.
#[inline(always)]
pub fn value(bytes: &[u8], at: usize) -> Option<(usize, bool)> {
    let (end, is_unusual) = match bytes.get(at)? {
        b'"' => string(bytes, at + 1).ok()?,
        b'-' | b'0'..=b'9' => number(bytes, at).ok()?,
        b'n' => (word(bytes, at, b"null").ok()?, false),
        _ => return other_value(bytes, at),
    };
    Some((end, !is_unusual))
}

/// The size of a number without an exponent.
#[derive(Clone, Copy, Debug)]
pub struct Digits {
    /// The number of digits before the point.
    pub whole: usize,
    /// The number of digits after the point.
    pub decimals: usize,
    /// The offset after the last digit.
    pub end: usize,
}

/// Checks and counts the digits of the number that begins at `at`. `None` if it has an exponent.
#[inline(always)]
pub fn digits(bytes: &[u8], at: usize) -> Option<Digits> {
    let start = at + usize::from(bytes.get(at) == Some(&b'-'));
    let point = search::digits(bytes, start);
    let whole = point - start;
    if whole != 1 && (whole == 0 || bytes.get(start) == Some(&b'0')) {
        return None;
    }
    let (decimals, end) = if bytes.get(point) == Some(&b'.') {
        let end = super::digits(bytes, point + 1).ok()?;
        (end - point - 1, end)
    } else {
        (0, point)
    };
    let has_exponent = matches!(bytes.get(end), Some(b'e' | b'E'));
    (!has_exponent).then_some(Digits {
        whole,
        decimals,
        end,
    })
}

/// Whether the bytes are one valid value, except for its UTF-8. White space may surround it.
#[inline]
pub fn is_value(bytes: &[u8]) -> bool {
    value(bytes, space(bytes, 0)).is_some_and(|(end, _)| space(bytes, end) == bytes.len())
}

/// A boolean, an object or a list.
#[inline(never)]
fn other_value(bytes: &[u8], start: usize) -> Option<(usize, bool)> {
    // `open` has a bit for each level, which is set for an object. One more bit lies above them.
    let mut at = start;
    let mut open = 1_u64;
    let mut is_plain = true;
    loop {
        let (mut end, is_unusual) = match *bytes.get(at)? {
            b'"' => string(bytes, at + 1).ok()?,
            b'-' | b'0'..=b'9' => number(bytes, at).ok()?,
            b'{' | b'[' if open.leading_zeros() == 0 => return deep_value(bytes, start),
            bracket @ (b'{' | b'[') => match behind(bytes, at + 1, closing(bracket == b'{')) {
                Some(end) => (end, false),
                None => {
                    open = open << 1 | u64::from(bracket == b'{');
                    at = item(bytes, at + 1, bracket == b'{', &mut is_plain)?;
                    continue;
                }
            },
            b't' => (word(bytes, at, b"true").ok()?, false),
            b'f' => (word(bytes, at, b"false").ok()?, false),
            _ => (word(bytes, at, b"null").ok()?, false),
        };
        is_plain &= !is_unusual;
        at = loop {
            if open == 1 {
                return Some((end, is_plain));
            }
            match behind(bytes, end, b',') {
                Some(next) => break item(bytes, next, open & 1 == 1, &mut is_plain)?,
                None => (end, open) = (behind(bytes, end, closing(open & 1 == 1))?, open >> 1),
            }
        };
    }
}

#[inline(always)]
fn closing(is_object: bool) -> u8 {
    if is_object { b'}' } else { b']' }
}

/// The start of the next value in an object or a list.
#[inline(always)]
fn item(bytes: &[u8], at: usize, has_name: bool, is_plain: &mut bool) -> Option<usize> {
    if !has_name {
        return Some(space(bytes, at));
    }
    let (end, has_escapes) = string(bytes, behind(bytes, at, b'"')?).ok()?;
    *is_plain &= !has_escapes;
    Some(space(bytes, behind(bytes, end, b':')?))
}

#[cold]
fn deep_value(bytes: &[u8], at: usize) -> Option<(usize, bool)> {
    let mut scanner = Scanner {
        spans: &mut [],
        depth: 1,
        allowed: Depth::Any,
        top: &mut Vec::new(),
        is_plain: true,
    };
    Some((scanner.value(bytes, at, &[]).ok()?, scanner.is_plain))
}

/// Checks one object, and gives each name, its value as written, and whether that is plain. It
/// takes no name with escapes.
#[inline(always)]
pub fn members<'a>(
    object: &'a str,
    mut take: impl FnMut(&'a [u8], &'a str, bool) -> Option<()>,
) -> Option<()> {
    let bytes = object.as_bytes();
    let mut at = behind(bytes, 0, b'{')?;
    loop {
        let name = behind(bytes, at, b'"')?;
        let quote = Some(plain_text(bytes, name)).filter(|end| bytes.get(*end) == Some(&b'"'))?;
        let start = space(bytes, behind(bytes, quote + 1, b':')?);
        let (end, is_plain) = value(bytes, start)?;
        take(bytes.get(name..quote)?, object.get(start..end)?, is_plain)?;
        match behind(bytes, end, b',') {
            Some(next) => at = next,
            None => return (space(bytes, behind(bytes, end, b'}')?) == bytes.len()).then_some(()),
        }
    }
}

/// Reads the last member of a JSON object without a scan, so the caller must know that the object is
/// valid. If it ends in `,"name":value}` and that value has no colon, this returns the bytes before
/// the comma, and the value.
#[inline]
pub fn last_member<'a>(object: &'a [u8], name: &str) -> Option<(&'a [u8], &'a [u8])> {
    let open = object.strip_suffix(b"}")?;
    let (label, written) = open.split_at(open.iter().rposition(|byte| *byte == b':')? + 1);
    let before = label.strip_suffix(b"\":")?.strip_suffix(name.as_bytes())?;
    // A nested object would leave its closing brace after the value.
    let is_outermost = value(written, 0)?.0 == written.len();
    let needs_no_escape = plain_text(name.as_bytes(), 0) == name.len();
    (is_outermost && needs_no_escape).then_some((before.strip_suffix(b",\"")?, written))
}

/// Skips white space and one mark.
#[inline(always)]
pub(super) fn behind(bytes: &[u8], at: usize, mark: u8) -> Option<usize> {
    if bytes.get(at) == Some(&mark) {
        Some(at + 1)
    } else {
        Some(space(bytes, at) + 1).filter(|next| bytes.get(next - 1) == Some(&mark))
    }
}

/// Appends the text of a valid string, which comes without its quotes. `None` for half a surrogate
/// pair.
#[inline]
pub fn unescape(mut inside: &[u8], out: &mut Vec<u8>) -> Option<()> {
    loop {
        let (plain, rest) = inside.split_at_checked(plain_text(inside, 0))?;
        append(out, plain);
        inside = match rest {
            [_, b'u', rest @ ..] => {
                let (letter, rest) = escaped_letter(rest)?;
                append(out, letter.encode_utf8(&mut [0; 4]).as_bytes());
                rest
            }
            [_, letter, rest @ ..] => {
                out.push(match letter {
                    b'b' => 0x08,
                    b'f' => 0x0c,
                    b'n' => b'\n',
                    b'r' => b'\r',
                    b't' => b'\t',
                    itself => *itself,
                });
                rest
            }
            _ => return Some(()),
        };
    }
}

/// Takes what follows a `\u`.
fn escaped_letter(text: &[u8]) -> Option<(char, &[u8])> {
    let unit = |digits: &[u8; 4]| {
        digits.iter().try_fold(0, |unit, digit| {
            Some(unit << 4 | char::from(*digit).to_digit(16)? as u16)
        })
    };
    let (first, rest) = text.split_first_chunk()?;
    if let Some(letter) = char::from_u32(unit(first)?.into()) {
        return Some((letter, rest));
    }
    let (second, rest) = rest.strip_prefix(b"\\u")?.split_first_chunk()?;
    Some((
        char::decode_utf16([unit(first)?, unit(second)?])
            .next()?
            .ok()?,
        rest,
    ))
}
