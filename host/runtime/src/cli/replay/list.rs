//! `weir letters` shows the open letters, with one row for each reason.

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

/// The table shows so many bytes of a reason, and so many reasons. JSON has all.
const MAX_REASON_BYTES: usize = 400;
const MAX_ROWS: usize = 50;

/// Letters whose reasons differ only in numbers and quoted values.
#[derive(Serialize)]
struct ReasonGroup<'a> {
    letters: u64,
    sinks: &'a [SinkId],
    /// The place and the reason of the first.
    first: String,
    reason: &'a str,
}

pub(in crate::cli) async fn list(args: LettersArgs, output: Output) -> Result<Exit, Failure> {
    let ReplayContext {
        endpoints,
        letters,
        left_out,
        ..
    } = ReplayContext::of(&args, &[], false).await?;
    let (id, count) = (&endpoints.id, letters.count());
    let uncertain = letters
        .open
        .iter()
        .filter(|open| open.may_be_read_again)
        .count() as u64;
    let uncertain = (uncertain > 0).then(|| {
        format!(
            "{}: a rewind or a new ledger may read their records again",
            counted(uncertain, "letter")
        )
    });
    let notes = Vec::from_iter(
        letters
            .notes()
            .into_iter()
            .chain(uncertain)
            .chain(left_out.lines()),
    );
    if output.json {
        output.data(&json!({ "pipeline": id, "open": count, "reasons": groups(&letters.open), "notes": notes }).to_string());
        return Ok(Exit::Done);
    }
    if count > 0 {
        output.data(&reason_table(&letters.open));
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

/// The largest first.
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

/// A reason without what differs from record to record: words with digits, and quoted text unless
/// it names a column.
fn reason_pattern(reason: &str) -> String {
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
