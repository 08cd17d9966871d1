//! Quotes text for SQL. Every name and value from outside passes through here. It relies on the
//! session's `utf8mb4`, and on its `sql_mode` without `NO_BACKSLASH_ESCAPES`.

use weir_sdk::formats::{search, short};

pub(crate) fn name(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

pub(crate) fn names<'a>(all: impl IntoIterator<Item = &'a String>) -> String {
    list(all, ", ", |one| name(one))
}

pub(crate) fn list<T>(
    all: impl IntoIterator<Item = T>,
    between: &str,
    spell: impl FnMut(T) -> String,
) -> String {
    all.into_iter().map(spell).collect::<Vec<_>>().join(between)
}

pub(crate) fn text(text: &str) -> String {
    let mut out = vec![b'\''];
    escape(text.as_bytes(), &mut out);
    String::from_utf8_lossy(&out).into_owned() + "'"
}

/// Appends a string literal.
pub(crate) fn write_text(text: &[u8], out: &mut Vec<u8>) -> Result<(), weir_table::Misfit> {
    if !short::is_ascii(text) {
        str::from_utf8(text).map_err(|_| "the text is not valid UTF-8")?;
    }
    out.push(b'\'');
    let (start, end) = (out.len(), out.len() + text.len());
    short::append(out, text);
    // Scan the copy, because a vector search needs a buffer of at least sixteen bytes. The two
    // quotes are sentinels, one for each search: without a match, a search takes its slower path.
    out.extend(*b"'\"");
    let special = search::plain_text(out, start).min(search::byte(out, start, b'\''));
    out.truncate(end);
    if special < end {
        out.truncate(start);
        escape(text, out);
    }
    out.push(b'\'');
    Ok(())
}

fn escape(text: &[u8], out: &mut Vec<u8>) {
    for &byte in text {
        match byte {
            b'\'' | b'\\' => out.extend_from_slice(&[byte, byte]),
            0 => out.extend_from_slice(b"\\0"),
            _ => out.push(byte),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_special_character_is_escaped_at_each_place_of_a_text() {
        for special in ["'", "\\", "\0", "\"", "\n", "é", ""] {
            for (before, after) in (0..40).flat_map(|one| (0..20).map(move |other| (one, other))) {
                let value = ["a".repeat(before), "b".repeat(after)].join(special);
                let mut out = b"('\\\\',".to_vec();
                assert!(write_text(value.as_bytes(), &mut out).is_ok());
                assert_eq!(out, format!("('\\\\',{}", text(&value)).as_bytes());
            }
        }
        assert!(write_text(b"caf\xe9", &mut Vec::new()).is_err());
    }
}
