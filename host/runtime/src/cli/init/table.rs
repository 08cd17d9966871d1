//! Turns the layout of a CSV file into the source's keys, and into questions about what the file
//! does not prove.

use std::collections::BTreeSet;

use weir_sources::layout::{Header, Table};
use weir_sources::sample::FileSample;
use weir_steps::names::{bare, plain};

use super::complete::MAX_COLUMN_BYTES;
use super::questions::{Answers, Question, SEPARATORS};
use super::yaml::YamlEntry;

/// The questions about the separator, the title and the header that `answers` leaves open.
pub(super) fn table_questions(
    table: &Table,
    sample: &FileSample,
    answers: &Answers,
) -> Vec<Question> {
    let text = String::from_utf8_lossy(&sample.text);
    let lines = || text.split(if text.contains('\n') { '\n' } else { '\r' });
    let first_rows = |count| {
        lines()
            .skip(table.skip_lines)
            .filter(|it| !it.trim().is_empty())
            .take(count)
    };
    let skip = |lines: usize| format!("--skip-lines {lines}");
    let mut questions = Vec::new();
    if let Some(other) = table.other_separator {
        let mut question = Question::new("Which character separates the fields?", first_rows(3));
        for separator in [table.separator, other] {
            if let Some((name, _)) = SEPARATORS.iter().find(|(_, own)| *own == separator) {
                question =
                    question.choice(&[&format!("--separator {name}")], format!("{separator:?}"));
            }
        }
        questions.push(question);
    }
    if table.may_skip_rows {
        let what = "These lines stand above the table. Are they a title?";
        questions.push(
            Question::new(what, lines().take(table.skip_lines))
                .choice(&[&skip(table.skip_lines)], "yes; skip them")
                .choice(&[&skip(0)], "no; the table begins with them"),
        );
    }
    let lines_of = |rows: usize| {
        table
            .row_ends
            .iter()
            .take(rows)
            .max()
            .copied()
            .unwrap_or(rows)
    };
    let one = "the first row has the names of the columns";
    let none = "the first row is a record";
    questions.extend(match table.header {
        Header::Misfit => {
            let what = "The first row has another number of fields than the rows below it. Correct \
                        that row, or leave it out:";
            Some(Question::new(what, first_rows(3)).choice(
                &[&skip(lines_of(1)), "--header-rows 0"],
                "skip the first row, and number the columns",
            ))
        }
        _ if answers.header_rows.is_some() => None,
        Header::Found | Header::Missing => None,
        Header::Unproven => Some(
            Question::new("Is the first row a header?", first_rows(3))
                .choice(&["--header-rows 1"], one)
                .choice(&["--header-rows 0"], none),
        ),
        Header::Several(rows) => Some(
            Question::new("How many rows does the header have?", first_rows(rows + 2))
                .choice(
                    &[&format!("--header-rows {rows}")],
                    format!("{one}, and row {} is the first record", rows + 1),
                )
                .choice(
                    &[&skip(lines_of(rows - 1)), "--header-rows 1"],
                    format!("row {rows} has the names of the columns, below a title"),
                )
                .choice(
                    &["--header-rows 1"],
                    format!("{one}, and row 2 is the first record"),
                )
                .choice(&["--header-rows 0"], none),
        ),
    });
    questions
}

/// The source's keys for a table.
pub(super) fn table_keys(table: &Table, answers: &Answers) -> Vec<YamlEntry> {
    let Table {
        separator,
        first_row,
        ..
    } = table;
    let mut keys = vec![YamlEntry::new(
        "format",
        if *separator == '\t' { "tsv" } else { "csv" },
    )];
    match separator {
        ' ' => keys.push(YamlEntry::new("separator", "space")),
        '\t' => {}
        ',' if answers.separator.is_none() => {}
        _ => keys.push(YamlEntry::new("separator", separator.to_string())),
    }
    let header_rows = answers.header_rows.unwrap_or(match table.header {
        Header::Missing => 0,
        Header::Several(rows) => rows,
        Header::Found | Header::Unproven | Header::Misfit => 1,
    });
    // The source knows only headers of one row, so it skips a longer one like a title.
    let header_end = table.row_ends.iter().take(header_rows).next_back();
    let skip_lines = *header_end
        .filter(|_| header_rows > 1)
        .unwrap_or(&table.skip_lines);
    if skip_lines > 0 {
        let note = "these first lines, such as a title, are not loaded";
        keys.push(YamlEntry::new("skip_lines", skip_lines).with_note(note));
    }
    if header_rows == 1 {
        keys.extend(
            table
                .has_unusual_names()
                .then(|| YamlEntry::new("header", true)),
        );
        keys.extend(wants_plain_names(first_row).then(|| YamlEntry::new("plain_names", true)));
    } else {
        let unnamed = vec![String::new(); first_row.len()];
        let names = if header_rows == 0 {
            &unnamed
        } else {
            first_row
        };
        keys.extend([
            YamlEntry::new("header", false),
            YamlEntry::new("columns", plain(names)),
        ]);
    }
    keys
}

/// Whether a header's names should be simplified. `Price ($)` and `Price (€)` stay as they are,
/// because only their positions would tell their plain names apart.
fn wants_plain_names(names: &[String]) -> bool {
    let distinct =
        |simplify: fn(&String) -> String| BTreeSet::from_iter(names.iter().map(simplify)).len();
    let are_usable = distinct(|name| bare(name)) == names.len()
        && names
            .iter()
            .all(|name| (1..=MAX_COLUMN_BYTES).contains(&name.len()));
    let collide = distinct(|name| plain(std::slice::from_ref(name)).concat()) < names.len();
    plain(names) != names && !(collide && are_usable)
}
