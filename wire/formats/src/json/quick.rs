//! Reads ordinary JSON without allocations. `None` leaves a text to the full parser, which also words the errors.

use super::{Depth, Scanner, plain_text, space, string};
use crate::short::append;

/// Checks one object, and gives each name, its value as written, and whether that is a string with escapes. It takes no
/// name with escapes.
#[inline(always)]
pub fn members<'a>(object: &'a str, mut take: impl FnMut(&'a [u8], &'a str, bool) -> Option<()>) -> Option<()> {
    let (bytes, mut scanner) = (object.as_bytes(), Scanner { spans: &mut [], depth: 1, allowed: Depth::Any, top: &mut Vec::new() });
    let mut at = behind(bytes, 0, b'{')?;
    loop {
        let name = behind(bytes, at, b'"')?;
        let quote = Some(plain_text(bytes, name)).filter(|end| bytes.get(*end) == Some(&b'"'))?;
        let colon = behind(bytes, quote + 1, b':')?;
        let start = if *bytes.get(colon)? > b' ' { colon } else { space(bytes, colon) };
        let (end, has_escapes) = match bytes.get(start)? {
            b'"' => string(bytes, start + 1).ok()?,
            _ => (scanner.value(bytes, start, &[]).ok()?, false),
        };
        take(bytes.get(name..quote)?, object.get(start..end)?, has_escapes)?;
        match behind(bytes, end, b',') {
            Some(next) => at = next,
            None => return (space(bytes, behind(bytes, end, b'}')?) == bytes.len()).then_some(()),
        }
    }
}

/// Skips white space and one mark.
#[inline(always)]
fn behind(bytes: &[u8], at: usize, mark: u8) -> Option<usize> {
    if bytes.get(at) == Some(&mark) { Some(at + 1) } else { Some(space(bytes, at) + 1).filter(|next| bytes.get(next - 1) == Some(&mark)) }
}

/// Appends the text of a valid string, which comes without its quotes. It takes no surrogates.
#[inline]
pub fn unescape(mut inside: &[u8], out: &mut Vec<u8>) -> Option<()> {
    loop {
        let (plain, rest) = inside.split_at_checked(plain_text(inside, 0))?;
        append(out, plain);
        inside = match rest {
            [_, b'u', rest @ ..] => {
                let (digits, rest) = rest.split_first_chunk::<4>()?;
                let code = digits.iter().try_fold(0, |code, digit| Some(code << 4 | char::from(*digit).to_digit(16)?))?;
                append(out, char::from_u32(code)?.encode_utf8(&mut [0; 4]).as_bytes());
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
