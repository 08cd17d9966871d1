//! `weir letters` shows the open letters, with one row for each reason.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::json;
use weir_protocol::SinkId;
use weir_records::text::clean_line;
use weir_service::units::{counted, grouped};

use super::open::Open;
use super::{Failure, Found, LettersArgs};
use crate::cli::output::{Output, table};
use crate::error::Exit;

/// The table shows so many bytes of a reason, and so many reasons. JSON has all.
const REASON_BYTES: usize = 400;
const ROWS: usize = 50;

/// Letters whose reasons differ only in numbers and quoted values.
#[derive(Serialize)]
struct Group<'a> {
    letters: u64,
    sinks: &'a [SinkId],
    /// The place and the reason of the first.
    first: String,
    reason: &'a str,
}

pub(in crate::cli) async fn list(args: LettersArgs, output: Output) -> Result<Exit, Failure> {
    let Found {
        ends,
        letters,
        left_out,
        ..
    } = Found::of(&args, &[], false).await?;
    let (id, count) = (&ends.id, letters.count());
    let unsure = letters
        .open
        .iter()
        .filter(|open| open.may_be_read_again)
        .count() as u64;
    let unsure = (unsure > 0).then(|| {
        format!(
            "{}: a rewind or a new ledger may read their records again",
            counted(unsure, "letter")
        )
    });
    let notes = Vec::from_iter(
        letters
            .notes()
            .into_iter()
            .chain(unsure)
            .chain(left_out.lines()),
    );
    if output.json {
        output.data(&json!({ "pipeline": id, "open": count, "reasons": groups(&letters.open), "notes": notes }).to_string());
        return Ok(Exit::Done);
    }
    if count > 0 {
        output.data(&by_reason(&letters.open));
    }
    notes
        .iter()
        .for_each(|note| output.tell(&format!("{id}: {note}")));
    output.tell(&match count {
        0 => format!("{id}: no letter is open"),
        _ => format!(
            "{id}: {} open; mend the cause, and run `weir replay {id}`",
            counted(count, "letter")
        ),
    });
    Ok(Exit::Done)
}

pub(super) fn by_reason(open: &[Open]) -> String {
    let groups = groups(open);
    let row = |group: &Group<'_>| {
        let sinks = Vec::from_iter(group.sinks.iter().map(SinkId::as_str)).join(", ");
        vec![
            grouped(group.letters),
            sinks,
            clean_line(&group.first, REASON_BYTES),
            clean_line(group.reason, REASON_BYTES),
        ]
    };
    let text = table(
        &["LETTERS", "SINK", "FIRST", "REASON"],
        &Vec::from_iter(groups.iter().take(ROWS).map(row)),
    );
    if groups.len() > ROWS {
        format!("{text}\n… and {} more reasons", groups.len() - ROWS)
    } else {
        text
    }
}

/// The largest first.
fn groups(open: &[Open]) -> Vec<Group<'_>> {
    let mut groups = BTreeMap::new();
    for one in open {
        let new = || Group {
            letters: 0,
            sinks: &one.sinks,
            first: one.place(),
            reason: &one.reason,
        };
        groups
            .entry((&one.sinks, pattern(&one.reason)))
            .or_insert_with(new)
            .letters += 1;
    }
    let mut groups = Vec::from_iter(groups.into_values());
    groups.sort_by_key(|group| Reverse(group.letters));
    groups
}

/// A reason without what differs from record to record: words with digits, and quoted text unless
/// it names a column.
fn pattern(reason: &str) -> String {
    let mut kept = String::new();
    for (index, part) in reason.split(['"', '`']).enumerate() {
        if index % 2 == 1
            && ["column ", "field "]
                .iter()
                .any(|word| kept.ends_with(word))
        {
            kept += part;
        } else if index % 2 == 0 {
            for word in part.split_inclusive(' ') {
                let is_name = kept.ends_with("column ");
                kept += if is_name || !word.contains(|letter: char| letter.is_ascii_digit()) {
                    word
                } else {
                    ""
                };
            }
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::pattern;

    #[test]
    fn reasons_differ_in_their_columns_but_not_in_their_values() {
        assert_eq!(
            pattern("a.csv, line 3: invalid syntax: \"x\""),
            pattern("a.csv, line 41: invalid syntax: \"y z\"")
        );
        assert_ne!(
            pattern("column q1: no number"),
            pattern("column q2: no number")
        );
        assert_ne!(
            pattern("null in column \"a\" of t"),
            pattern("null in column \"b\" of t")
        );
    }
}
