//! Finds a list of records inside a JSON document, such as the `features` of GeoJSON.

use super::BYTE_ORDER_MARK;
use super::list::{begins_list, value};
use crate::json::{Depth, check, plain_text, space, unescape};

/// [`list_in_document`] looks so many objects deep.
const MAX_DEPTH: usize = 3;

/// Why the bytes cannot be passed.
pub(super) enum Stuck {
    /// More bytes are needed.
    Open,
    Damaged,
    NoList,
}

/// The bytes of a document before the bracket of the list at `path`.
pub(super) fn before_list(bytes: &[u8], path: &[String]) -> Result<usize, Stuck> {
    let mut at = 0;
    for wanted in path {
        expect(bytes, at, b'{')?;
        loop {
            let (name, start) = member(bytes, at)?.ok_or(Stuck::NoList)?;
            if name == *wanted {
                at = start;
                break;
            }
            at = skip_value(bytes, start)?;
        }
    }
    expect(bytes, at, b'[').map(|()| at)
}

/// The bytes behind a list that lies in `depth` objects, up to the end of its document.
pub(super) fn after_list(bytes: &[u8], depth: usize) -> Result<usize, Stuck> {
    let mut at = 0;
    for _ in 0..depth {
        at = space(bytes, at);
        if bytes.get(at) == Some(&b'{') {
            return Err(Stuck::Damaged);
        }
        while let Some((_, start)) = member(bytes, at)? {
            at = skip_value(bytes, start)?;
        }
        at += 1;
    }
    Ok(at)
}

/// The path of the longest list of objects, if a file holds one document. `beginning` is as much of
/// it as was read. So a file with several short values has none: each of them is a record.
pub fn list_in_document(beginning: &[u8]) -> Option<Vec<String>> {
    let bytes = beginning
        .strip_prefix(BYTE_ORDER_MARK)
        .unwrap_or(beginning)
        .trim_ascii();
    let is_alone = value(bytes).is_none_or(|first| first.len() == bytes.len());
    longest_list(bytes, MAX_DEPTH)
        .filter(|_| is_alone)
        .map(|(path, _)| path)
}

/// The names of a document's top-level fields other than `outer`, which holds its list of records.
/// `beginning` is as much of the document as was read.
pub fn fields_beside_list(beginning: &[u8], outer: &str) -> Vec<String> {
    let object = beginning.trim_ascii();
    let mut names = Vec::new();
    let mut at = 0;
    while let Ok(Some((name, start))) = member(object, at) {
        at = skip_value(object, start).unwrap_or(object.len());
        names.extend((name != outer).then_some(name));
    }
    names
}

/// Also its length.
fn longest_list(object: &[u8], depth: usize) -> Option<(Vec<String>, usize)> {
    expect(object, 0, b'{').ok().filter(|()| depth > 0)?;
    let mut found = Vec::new();
    let mut at = 0;
    while let Ok(Some((name, start))) = member(object, at) {
        at = skip_value(object, start).unwrap_or(object.len());
        let inner = object.get(start..at).unwrap_or_default();
        let is_list =
            inner.starts_with(b"[") && begins_list(inner) == Some(true) && inner.contains(&b'{');
        let list = if is_list {
            Some((Vec::new(), inner.len()))
        } else {
            longest_list(inner, depth - 1)
        };
        // A dot divides the names of a path.
        found.extend(
            list.filter(|_| !name.contains('.'))
                .map(|(path, length)| ([vec![name], path].concat(), length)),
        );
    }
    found.into_iter().max_by_key(|(_, length)| *length)
}

fn expect(bytes: &[u8], at: usize, byte: u8) -> Result<(), Stuck> {
    if *bytes.get(at).ok_or(Stuck::Open)? == byte {
        Ok(())
    } else {
        Err(Stuck::NoList)
    }
}

/// The name of the member behind the brace or comma at `at`, and where its value begins. `None` at
/// the object's end.
fn member(bytes: &[u8], at: usize) -> Result<Option<(String, usize)>, Stuck> {
    let byte = |at: usize| bytes.get(at).copied().ok_or(Stuck::Open);
    let start = space(bytes, at + 1);
    match byte(at)? {
        b'}' => return Ok(None),
        b'{' if byte(start)? == b'}' => return Ok(None),
        b'{' | b',' if byte(start)? == b'"' => {}
        _ => return Err(Stuck::Damaged),
    }
    let mut end = plain_text(bytes, start + 1);
    while byte(end)? != b'"' {
        end = plain_text(bytes, (end + 2).min(bytes.len()));
    }
    let colon = space(bytes, end + 1);
    match (bytes.get(start..=end).and_then(unescape), byte(colon)?) {
        (Some(name), b':') => Ok(Some((name, space(bytes, colon + 1)))),
        _ => Err(Stuck::Damaged),
    }
}

/// Where the comma or brace behind a value is.
fn skip_value(bytes: &[u8], start: usize) -> Result<usize, Stuck> {
    let value = bytes.get(start..).and_then(value).ok_or(Stuck::Open)?;
    check(value, Depth::Any).map_err(|_| Stuck::Damaged)?;
    let behind = space(bytes, start + value.len());
    if bytes.get(behind) == Some(&b'{') {
        Err(Stuck::Damaged)
    } else {
        Ok(behind)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_single_document_has_a_list_of_records() {
        for (text, path) in [
            (
                r#"{"type":"FeatureCollection","bbox":[1,2],"features":[{"a":1},{"a""#,
                Some("features"),
            ),
            (
                r#"{"links":[{}],"data":{"n":2,"rows":[{"a":1},{"a":2}]}}"#,
                Some("data.rows"),
            ),
            ("{\"id\":1,\"items\":[{}]}\n{\"id\":2,", None),
            (r#"{"id":1,"tags":[],"point":[1,2]}"#, None),
            (r#"[{"items":[{}]}]"#, None),
        ] {
            assert_eq!(
                list_in_document(text.as_bytes())
                    .map(|path| path.join("."))
                    .as_deref(),
                path,
                "{text}"
            );
        }
    }
}
