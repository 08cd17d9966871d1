//! Quotes text for SQL. Every name and value from outside passes through here. It relies on the
//! session's `utf8mb4`, and on its `sql_mode` without `NO_BACKSLASH_ESCAPES`.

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
#[inline]
pub(crate) fn write_text(text: &[u8], out: &mut Vec<u8>) -> Result<(), weir_table::Misfit> {
    out.push(b'\'');
    if text
        .iter()
        .all(|byte| matches!(byte, 1..=0x7f) && !matches!(byte, b'\'' | b'\\'))
    {
        out.extend_from_slice(text);
    } else {
        escape(
            str::from_utf8(text)
                .map_err(|_| "the text is not valid UTF-8")?
                .as_bytes(),
            out,
        );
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
