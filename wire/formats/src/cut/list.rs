//! Cuts JSON that is not one value a line. Each item of a list is a record, and so is each object
//! outside a list. A record loses its white space, so it becomes one line.
//!
//! An item is taken only once the comma or bracket behind it is there, and the comma stays. So the
//! next byte tells whether a list is open, and a cut needs no state. With a `path`, each list lies
//! in a document, and its last item is taken together with the rest of that document.

use super::document::{self, Stuck};
use super::{
    BYTE_ORDER_MARK, Cut, CutLimits, Problem, ProblemKind, Records, Window, batch_buffer,
    line_feeds,
};
use crate::json::{Depth, check, space, write_compact};

/// Whether a file begins with a list of objects, or with an object over several lines. `None`: more
/// bytes are needed.
pub fn begins_list(text: &[u8]) -> Option<bool> {
    match text
        .strip_prefix(BYTE_ORDER_MARK)
        .unwrap_or(text)
        .trim_ascii_start()
    {
        [b'[', rest @ ..] => rest
            .trim_ascii_start()
            .first()
            .map(|next| b"{]".contains(next)),
        [b'{', rest @ ..] => rest.first().map(|next| b"\r\n".contains(next)),
        rest => (!BYTE_ORDER_MARK.starts_with(rest)).then_some(false),
    }
}

/// Whether a file's first line has an object that another one follows, as Amazon Data Firehose
/// writes them. `None`: more bytes are needed.
pub fn begins_joined(text: &[u8]) -> Option<bool> {
    let text = text
        .strip_prefix(BYTE_ORDER_MARK)
        .unwrap_or(text)
        .trim_ascii_start();
    if *text.first()? != b'{' {
        return Some(false);
    }
    let end = memchr::memchr(b'\n', text);
    let line = text.get(..end.unwrap_or(text.len()))?;
    let next = value(line).and_then(|first| {
        let rest = line.get(first.len()..)?;
        rest.iter().find(|byte| !matches!(byte, b' ' | b'\t'))
    });
    next.map(|next| *next == b'{').or(end.map(|_| false))
}

pub(super) fn cut(window: Window<'_>, path: &[String], limits: &CutLimits) -> Result<Cut, Problem> {
    let bytes = window.bytes;
    let mut taken = if window.first && bytes.starts_with(BYTE_ORDER_MARK) {
        BYTE_ORDER_MARK.len()
    } else {
        0
    };
    let mut records = batch_buffer(&[]);
    let mut ends = Vec::new();
    while ends.len() < limits.records as usize {
        taken = space(bytes, taken);
        let limit = limits.record_bytes.min(limits.bytes);
        match if path.is_empty() {
            next(window, taken, limit)
        } else {
            next_inside(window, taken, path, limit)
        } {
            Ok(Some(([], end))) => taken = end,
            Ok(Some((value, end))) if records.len() + value.len() < limits.bytes => {
                write_compact(value, &mut records);
                records.push(b'\n');
                ends.push(records.len() as u32);
                taken = end;
            }
            Err(problem) if ends.is_empty() => return Err(problem),
            Ok(_) | Err(_) => break,
        }
    }
    let lines = line_feeds(bytes.get(..taken).unwrap_or(bytes));
    let count = ends.len() as u32;
    Ok(Cut {
        taken,
        lines,
        count,
        records: Records::Copied(records),
        ends: limits.ends.then_some(ends),
        ..Cut::default()
    })
}

/// The next value, and where the one after it is looked for. An empty list gives no bytes.
fn next(
    Window { bytes, last, .. }: Window<'_>,
    at: usize,
    limit: usize,
) -> Result<Option<(&[u8], usize)>, Problem> {
    let Some(first) = bytes.get(at) else {
        return Ok(None);
    };
    let is_item = b"[,".contains(first);
    let start = if is_item { space(bytes, at + 1) } else { at };
    let rest = bytes.get(start..).unwrap_or_default();
    if *first == b'[' && rest.starts_with(b"]") {
        return Ok(Some((b"".as_slice(), start + 1)));
    }
    let bad = |at, why: &str| Problem {
        at,
        kind: ProblemKind::BadList {
            why: why.to_owned(),
        },
    };
    let open = || {
        if last {
            Err(bad(start, "the file ends before its last closing bracket"))
        } else {
            Ok(None)
        }
    };
    let Some(value) = value(rest.get(..limit.saturating_sub(1)).unwrap_or(rest)) else {
        return if rest.len() >= limit {
            Err(Problem {
                at: start,
                kind: ProblemKind::TooLong { limit },
            })
        } else {
            open()
        };
    };
    if value.is_empty() {
        return Err(bad(
            start,
            "a value is missing here, or there is an extra comma or bracket",
        ));
    }
    check(value, Depth::Any).map_err(|why| bad(start, &why))?;
    let behind = space(bytes, start + value.len());
    match bytes.get(behind) {
        _ if !is_item => Ok(Some((value, start + value.len()))),
        Some(b',') => Ok(Some((value, behind))),
        Some(b']') => Ok(Some((value, behind + 1))),
        Some(_) => Err(bad(behind, "a comma or a closing bracket is missing here")),
        None => open(),
    }
}

/// Like [`next`], for the list at `path` in each document. It passes the beginning of a document
/// only together with the first item.
fn next_inside<'a>(
    window: Window<'a>,
    at: usize,
    path: &[String],
    limit: usize,
) -> Result<Option<(&'a [u8], usize)>, Problem> {
    let within = |from: usize, skip: &dyn Fn(&[u8]) -> Result<usize, Stuck>| {
        let rest = window.bytes.get(from..).unwrap_or_default();
        let bad = |why: String| {
            Err(Problem {
                at: from,
                kind: ProblemKind::BadList { why },
            })
        };
        match skip(rest.get(..limit).unwrap_or(rest)) {
            Ok(length) => Ok(Some(from + length)),
            Err(Stuck::Open) if rest.len() >= limit => Err(Problem {
                at: from,
                kind: ProblemKind::TooLong { limit },
            }),
            Err(Stuck::Open) if window.last => {
                bad("the file ends before its last closing bracket".to_owned())
            }
            Err(Stuck::Open) => Ok(None),
            Err(Stuck::Damaged) => bad("the document around the list is not valid JSON".to_owned()),
            Err(Stuck::NoList) => Err(Problem {
                at: from,
                kind: ProblemKind::NoList {
                    path: path.join("."),
                },
            }),
        }
    };
    let start = match window.bytes.get(at) {
        None | Some(b',') => Some(at),
        Some(_) if window.first && !window.last && BYTE_ORDER_MARK.starts_with(window.bytes) => {
            None
        }
        Some(_) => within(at, &|rest| document::before_list(rest, path))?,
    };
    let Some(start) = start else { return Ok(None) };
    let Some((item, end)) = next(window, start, limit)? else {
        return Ok(None);
    };
    // An item that is a list also ends in a bracket, so the byte after it decides.
    let item_end = space(window.bytes, space(window.bytes, start + 1) + item.len());
    if window.bytes.get(item_end) == Some(&b',') {
        return Ok(Some((item, end)));
    }
    Ok(within(end, &|rest| document::after_list(rest, path.len()))?.map(|end| (item, end)))
}

/// The first value, unchecked. It ends with its closing bracket, or else before a comma or a
/// bracket.
pub(super) fn value(bytes: &[u8]) -> Option<&[u8]> {
    let mut depth = 0_usize;
    let mut is_text = false;
    let mut is_escaped = false;
    for (at, byte) in bytes.iter().enumerate() {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'"' => is_text = !is_text,
            _ if is_text => is_escaped = *byte == b'\\',
            b',' | b']' | b'}' if depth == 0 => return bytes.get(..at),
            b']' | b'}' if depth == 1 => return bytes.get(..=at),
            b']' | b'}' => depth -= 1,
            b'[' | b'{' => depth += 1,
            _ => {}
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads `text` as it arrives, `step` bytes at a time.
    fn read(text: &str, step: usize) -> Result<String, ProblemKind> {
        read_at(&[], text, step)
    }

    fn read_at(path: &[String], text: &str, step: usize) -> Result<String, ProblemKind> {
        let limits = CutLimits {
            bytes: 50,
            records: 2,
            record_bytes: 50,
            longest: 50,
            ends: false,
        };
        let mut out = String::new();
        let mut from = 0;
        let mut to = 0;
        while from < text.len() {
            to = text.len().min(to + step);
            let bytes = text.as_bytes().get(from..to).unwrap_or_default();
            let cut = cut(
                Window {
                    bytes,
                    first: from == 0,
                    last: to == text.len(),
                },
                path,
                &limits,
            )
            .map_err(|problem| problem.kind)?;
            if let Records::Copied(records) = &cut.records {
                out += &String::from_utf8_lossy(records);
            }
            from += cut.taken;
        }
        Ok(out)
    }

    #[test]
    fn items_are_the_same_however_the_bytes_arrive() {
        for text in [
            r#"[{"a":1.50},{"b":["], \"\\",{}]},{}]"#,
            "\u{feff}[\r\n  {\r\n \"a\": 1.50 } ,\n{\"b\": [\"], \\\"\\\\\", {}]},\n{}\n]\n",
            "{\n\"a\":1.50\n}\n[]\n[{\"b\":[\"], \\\"\\\\\",{}]}]{}",
        ] {
            assert_eq!(begins_list(text.as_bytes()), Some(true), "{text}");
            for step in 1..=text.len() {
                assert_eq!(
                    read(text, step).as_deref(),
                    Ok("{\"a\":1.50}\n{\"b\":[\"], \\\"\\\\\",{}]}\n{}\n"),
                    "{text} {step}"
                );
            }
        }
    }

    #[test]
    fn items_inside_documents_are_the_same_however_the_bytes_arrive() {
        let path = ["a", "b"].map(String::from);
        for text in [
            r#"{"a":{"b":[{"n":1},[2]]}}"#,
            "\u{feff}{ \"b\" : [{}] , \"a\" : {\"b\": [ {\"n\": 1} ,\n[2] ] , \"c\":\"]}\" \
             },\"d\":[{}]}\n",
            "{\"a\":{\"b\":[{\"n\":1}]},\"next\":2}\n{\"a\":{\"b\":[]}}\n{\"a\":{\"b\":[[2]]}}",
        ] {
            for step in 1..=text.len() {
                assert_eq!(
                    read_at(&path, text, step).as_deref(),
                    Ok("{\"n\":1}\n[2]\n"),
                    "{text} {step}"
                );
            }
        }
        for text in [
            "[{}]",
            "{}",
            r#"{"a":1}"#,
            r#"{"a":{"b":{}}}"#,
            r#"{"a":{"b":[{}]}"#,
            r#"{"a":{"b":[{}]}]"#,
            r#"{"a":{"b":[{}]}}{"c":[]}"#,
        ] {
            assert!(
                matches!(
                    read_at(&path, text, 1),
                    Err(ProblemKind::BadList { .. } | ProblemKind::NoList { .. })
                ),
                "{text}"
            );
        }
    }

    #[test]
    fn a_list_that_is_cut_off_or_damaged_is_a_problem() {
        for text in [
            "[{}",
            "[{},",
            "[{},{\"a\"",
            "[{},]",
            "[{} {}]",
            "[{}]]",
            "[{\"a\":}]",
            "[{},,{}]",
        ] {
            assert!(
                matches!(read(text, 1), Err(ProblemKind::BadList { .. })),
                "{text}"
            );
        }
        assert_eq!(
            read(&format!("[{{\"a\":\"{}\"}}]", "x".repeat(50)), 7),
            Err(ProblemKind::TooLong { limit: 50 })
        );
    }

    #[test]
    fn objects_with_nothing_between_them_are_told_from_lines() {
        for (text, expected) in [
            (r#"{"a":"}{"}{"#, Some(true)),
            ("\u{feff}\n{} {}\n", Some(true)),
            (r#"{"a":"}{"}"#, None),
            ("{}\n{}", Some(false)),
            ("{}\r{}", Some(false)),
            ("{\"a\":\n", Some(false)),
            ("[]{}", Some(false)),
        ] {
            assert_eq!(begins_joined(text.as_bytes()), expected, "{text}");
        }
    }

    #[test]
    fn json_lines_and_logs_begin_no_list() {
        assert_eq!(
            ["{\"a\":[{}]}", "{}", "[1,2]", "[INFO] x"].map(|text| begins_list(text.as_bytes())),
            [Some(false); 4]
        );
        assert_eq!(
            ["", "\u{feff}\n", "[ ", "{"].map(|text| begins_list(text.as_bytes())),
            [None; 4]
        );
    }
}
