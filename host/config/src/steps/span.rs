//! Maps a byte range of a parsed string back to its location in the YAML file, so that an error can
//! point at a mistake inside a program.
//!
//! YAML's indentation and folding change only white space. This module therefore counts the visible
//! characters, which are all characters except white space. The n-th visible character of the
//! string is the n-th one in the file, once escapes and variables are accounted for.

use std::ops::Range;

use crate::node::{FileLocation, YamlNode, YamlString};

/// Finds where the bytes `range` of a node's string are written in `file`. If they cannot be found,
/// as with an alias, returns the location of the whole node.
pub(super) fn locate(file: &str, node: &YamlNode, range: &Range<usize>) -> FileLocation {
    find(file, node, range).unwrap_or(node.location)
}

fn find(file: &str, node: &YamlNode, range: &Range<usize>) -> Option<FileLocation> {
    let text = node.text()?;
    let written = file
        .get(node.location.offset..)?
        .get(..node.location.length)?;
    let all = visible_before(text, text.text.len())?;
    // A block scalar may begin with a quote too, so the number of visible characters decides
    // whether the string is quoted.
    let visible = [Some(visible_in_plain(written)), visible_in_quoted(written)]
        .into_iter()
        .flatten()
        .find(|visible| visible.len() == all)?;
    let first = visible
        .get(visible_before(text, range.start)?)
        .or(visible.last())?;
    let end = visible
        .get(visible_before(text, range.end)?.saturating_sub(1))?
        .end
        .max(first.end);
    let before = written.get(..first.start)?;
    let column = before.rsplit_once('\n').map_or(
        node.location.column + before.chars().count(),
        |(_, line)| 1 + line.chars().count(),
    );
    Some(FileLocation {
        line: node.location.line + before.matches('\n').count(),
        column,
        offset: node.location.offset + first.start,
        length: end - first.start,
    })
}

/// Counts the visible characters that the file has before the byte `offset` of the expanded string.
/// A byte inside a variable's value counts as the start of the variable.
fn visible_before(text: &YamlString, offset: usize) -> Option<usize> {
    let count = |range: Range<usize>| Some(visible_in_plain(text.text.get(range)?).len());
    let mut visible = 0;
    let mut from = 0;
    for substitutions in text
        .substitutions
        .iter()
        .take_while(|substitutions| substitutions.value.start <= offset)
    {
        visible += count(from..substitutions.value.start)?;
        if offset < substitutions.value.end {
            return Some(visible);
        }
        visible += visible_in_plain(&substitutions.written).len();
        from = substitutions.value.end;
    }
    Some(visible + count(from..offset)?)
}

/// The byte range of each visible character of an unquoted string.
fn visible_in_plain(written: &str) -> Vec<Range<usize>> {
    written
        .char_indices()
        .filter(|(_, character)| !character.is_whitespace())
        .map(|(at, character)| at..at + character.len_utf8())
        .collect()
}

/// The byte range of each visible character of a quoted string, or `None` if the string is not
/// quoted. An escape counts as the character that it stands for (YAML 1.2.2, 5.7).
fn visible_in_quoted(written: &str) -> Option<Vec<Range<usize>>> {
    let mut rest = written.char_indices();
    let (_, quote) = rest
        .next()
        .filter(|(_, first)| matches!(first, '"' | '\''))?;
    let mut visible = Vec::new();
    loop {
        let (start, character) = rest.next()?;
        let character = match (quote, character) {
            ('\'', '\'') if rest.as_str().starts_with('\'') => rest.next()?.1,
            ('"', '\\') => match rest.next()?.1 {
                't' | 'n' | 'v' | 'f' | 'r' | 'N' | '_' | 'L' | 'P' => ' ',
                'x' => from_hex(rest.by_ref().take(2))?,
                'u' => from_hex(rest.by_ref().take(4))?,
                'U' => from_hex(rest.by_ref().take(8))?,
                other => other,
            },
            _ if character == quote => return Some(visible),
            _ => character,
        };
        if !character.is_whitespace() {
            visible.push(start..rest.offset());
        }
    }
}

fn from_hex(mut digits: impl Iterator<Item = (usize, char)>) -> Option<char> {
    char::from_u32(digits.try_fold(0, |number, (_, digit)| {
        Some(number * 16 + digit.to_digit(16)?)
    })?)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::collections::BTreeMap;

    use super::*;
    use crate::{variables, yaml};

    #[test]
    fn a_word_is_found_in_every_style_of_string() {
        let variables = BTreeMap::from(
            [("A", "a long\nvalue"), ("EMPTY", ""), ("B", "x now y")]
                .map(|(k, v)| (k.to_owned(), v.to_owned())),
        );
        for (file, expected) in [
            ("map: .é = now()", (1, 11, "now")),
            ("map: .a =\n  now()", (2, 3, "now")),
            (
                "map: | # comment\n\n    \"a\"\n    # é\n      now()\nnext: 1",
                (5, 7, "now"),
            ),
            ("map: |\r\n  .a = 1\r\n  now()\r\n", (3, 3, "now")),
            ("map: |2\n    now()\n", (2, 5, "now")),
            ("map: >-\n  .a =\n  1 +\n\n  now()\n", (5, 3, "now")),
            ("map: 'r''a'' now' # comment", (1, 14, "now")),
            (r#"map: "\"\u00e9\x20\\\nnow""#, (1, 23, "now")),
            ("map: a ${A} $${b} $1 ${EMPTY}now ${A}", (1, 30, "now")),
            ("map: a ${B}", (1, 8, "$")),
            ("a: &a x now\nmap: *a", (2, 6, "*a")),
        ] {
            let mut errors = Vec::new();
            let mut root = yaml::parse(file, &mut errors).unwrap();
            variables::resolve(
                &mut root,
                &variables,
                std::path::Path::new("."),
                &mut Vec::new(),
                &mut errors,
            );
            let node = root.get("map").unwrap();
            let start = node.text().unwrap().text.find("now").unwrap();
            let location = locate(file, node, &(start..start + 3));
            assert_eq!(
                (
                    location.line,
                    location.column,
                    file.get(location.offset..location.offset + location.length)
                        .unwrap()
                ),
                expected,
                "{file}"
            );
        }
    }
}
