//! `weir letters` shows a pipeline's open dead letters, with one row for each reason.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::json;
use weir_protocol::SinkId;
use weir_records::text::clean_line;
use weir_service::units::{counted, grouped};

use super::open::OpenLetter;
use super::{Failure, LettersArgs, ReplayContext};
use crate::cli::output::{Output, table};
use crate::error::Exit;

/// The most bytes of a reason or a location that the table shows. The JSON output is not cut.
const MAX_REASON_BYTES: usize = 400;
/// The most reasons that the table shows. The JSON output has all of them.
const MAX_ROWS: usize = 50;

/// Dead letters for the same sinks, whose reasons differ only in numbers and quoted values. The
/// field names are keys of the JSON output.
#[derive(Serialize)]
struct ReasonGroup<'a> {
    letters: u64,
    sinks: &'a [SinkId],
    /// The location of the group's first dead letter.
    first: String,
    /// The reason of the group's first dead letter.
    reason: &'a str,
}

/// Runs `weir letters`.
pub(in crate::cli) async fn list(args: LettersArgs, output: Output) -> Result<Exit, Failure> {
    let ReplayContext {
        endpoints,
        letters,
        left_out,
        ..
    } = ReplayContext::of(&args, None, &[], false).await?;
    let id = &endpoints.id;
    let count = letters.count();
    let uncertain = letters
        .open
        .iter()
        .filter(|open| open.may_be_read_again)
        .count() as u64;
    let mut notes = letters.notes();
    if uncertain > 0 {
        notes.push(format!(
            "{}: after a rewind or with a new ledger, the pipeline may read their records again",
            counted(uncertain, "dead letter")
        ));
    }
    notes.extend(left_out.lines());
    if output.json {
        let result = json!({
            "pipeline": id,
            "open": count,
            "reasons": groups(&letters.open),
            "notes": notes,
        });
        output.value(&result);
        return Ok(Exit::Done);
    }
    if count > 0 {
        output.data(&reason_table(&letters.open));
    }
    for note in &notes {
        output.tell(&format!("{id}: {note}"));
    }
    output.tell(&match count {
        0 => format!("{id}: no unresolved dead letters"),
        _ => format!(
            "{id}: {}; fix the cause, and run `weir replay {id}`",
            counted(count, "unresolved dead letter")
        ),
    });
    Ok(Exit::Done)
}

/// Formats open dead letters as a table, with one row for each reason, up to [`MAX_ROWS`].
pub(super) fn reason_table(open: &[OpenLetter]) -> String {
    let groups = groups(open);
    let row = |group: &ReasonGroup<'_>| {
        let sinks = Vec::from_iter(group.sinks.iter().map(SinkId::as_str)).join(", ");
        vec![
            grouped(group.letters),
            sinks,
            clean_line(&group.first, MAX_REASON_BYTES),
            clean_line(group.reason, MAX_REASON_BYTES),
        ]
    };
    let text = table(
        &["LETTERS", "SINK", "FIRST", "REASON"],
        &Vec::from_iter(groups.iter().take(MAX_ROWS).map(row)),
    );
    if groups.len() > MAX_ROWS {
        format!("{text}\n… and {} more reasons", groups.len() - MAX_ROWS)
    } else {
        text
    }
}

/// Groups open dead letters by their sinks and the pattern of their reason. The largest group comes
/// first.
fn groups(open: &[OpenLetter]) -> Vec<ReasonGroup<'_>> {
    let mut groups = BTreeMap::new();
    for one in open {
        let new = || ReasonGroup {
            letters: 0,
            sinks: &one.sinks,
            first: one.location(),
            reason: &one.reason,
        };
        groups
            .entry((&one.sinks, reason_pattern(&one.reason)))
            .or_insert_with(new)
            .letters += 1;
    }
    let mut groups = Vec::from_iter(groups.into_values());
    groups.sort_by_key(|group| Reverse(group.letters));
    groups
}

/// Removes from a reason what differs from record to record: words with digits, and quoted text.
/// The name of a column, and the quoted name of a field, are kept.
fn reason_pattern(reason: &str) -> String {
    let mut kept = String::new();
    for (index, part) in reason.split(['"', '`']).enumerate() {
        let is_quoted = index % 2 == 1;
        if is_quoted {
            if kept.ends_with("column ") || kept.ends_with("field ") {
                kept += part;
            }
        } else {
            for word in part.split_inclusive(' ') {
                let is_name = kept.ends_with("column ");
                let has_digit = word.contains(|character: char| character.is_ascii_digit());
                if is_name || !has_digit {
                    kept += word;
                }
            }
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::reason_pattern;

    #[test]
    fn reasons_differ_in_their_columns_but_not_in_their_values() {
        assert_eq!(
            reason_pattern("a.csv, line 3: invalid syntax: \"x\""),
            reason_pattern("a.csv, line 41: invalid syntax: \"y z\"")
        );
        assert_ne!(
            reason_pattern("column q1: no number"),
            reason_pattern("column q2: no number")
        );
        assert_ne!(
            reason_pattern("null in column \"a\" of t"),
            reason_pattern("null in column \"b\" of t")
        );
    }
}
