//! Rows that end in one more separator than the header, as some exports write every row.
//!
//! In a file whose other rows match the header, such a row more likely has a value with an unquoted
//! separator, and its later values have shifted. So the file's first row decides.

use super::super::{Dialect, Quoting};
use super::rows::{Row, Rows};
use super::{blank_lines, content};

/// A first row that is longer than this counts as one without a trailing separator.
const MAX_ROW_BYTES: usize = 1024 * 1024;

/// Whether the first row in `bytes` has an empty field after the header's `fields`. `None`: more
/// bytes are needed. `rows` is the caller's parser, because a new one is expensive.
pub(super) fn in_first_row(
    rows: &mut Rows,
    bytes: &[u8],
    last: bool,
    fields: usize,
    dialect: &Dialect,
) -> Option<bool> {
    let rest = bytes.get(blank_lines(bytes, dialect)..)?;
    if rest.is_empty() {
        return None;
    }
    let line = memchr::memchr(dialect.line_end(), rest).filter(|_| !dialect.multiline);
    let most = line.map_or(MAX_ROW_BYTES, |end| MAX_ROW_BYTES.min(end + 1));
    let reach = rest.get(..most).unwrap_or(rest);
    match rows.next(reach, last && reach.len() == rest.len()) {
        Row::Whole {
            length,
            fields: found,
        } => {
            let row = content(reach.get(..length)?, dialect);
            Some(fields > 1 && found == fields + 1 && strip(row, dialect).is_some())
        }
        Row::Open { .. } => (last || reach.len() == most).then_some(false),
    }
}

/// The row without its last separator, if only blanks follow that.
pub(super) fn strip<'a>(row: &'a [u8], dialect: &Dialect) -> Option<&'a [u8]> {
    let last = row.iter().rposition(|byte| !dialect.is_blank(*byte))?;
    let shorter = row.get(..=last)?.strip_suffix(&[dialect.separator])?;
    let may_be_escaped = dialect.quoting == Quoting::Backslashes && shorter.ends_with(b"\\");
    (!may_be_escaped).then_some(shorter)
}
