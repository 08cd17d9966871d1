//! Tests that any text can be read without a panic, that every error points inside the file, and
//! that no error shows a secret.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use futures_util::FutureExt as _;
use proptest::prelude::*;
use proptest::sample::Index;

use crate::catalog::LoadedPlugins;
use crate::{Draft, ProcessVariables, Report};

const WHOLE: &str = include_str!("../../../tests/golden/config/every-key/weir.yaml");

/// Fragments that have a meaning in YAML or in the configuration. The test inserts them at random.
const PIECES: &[&str] = &[
    "\n",
    "  ",
    "{",
    "}",
    "[",
    "]",
    ": ",
    "- ",
    ",",
    "\"",
    "'",
    "&a ",
    "*a",
    "!!str ",
    "# ",
    "|\n",
    "---\n",
    "null",
    "true",
    "-1",
    "1e999",
    "0x",
    "${A}",
    "${",
    "$${",
    "ä",
    "\u{1f600}",
    "\t",
    "\r\n",
    "\0",
    "pipelines",
    "sinks",
    "config",
    "grant",
    "filter: !",
    "window",
    "folders",
    "999999999999999999999999",
];

/// A random edit: a position, the number of characters to delete there, and the index of the
/// fragment to insert.
type Edit = (Index, usize, Index);

fn edited(edits: &[Edit]) -> String {
    let mut text: Vec<char> = WHOLE.chars().collect();
    for (position, deleted, piece) in edits {
        let start = position.index(text.len() + 1);
        let end = (start + deleted).min(text.len());
        text.splice(start..end, PIECES[piece.index(PIECES.len())].chars());
    }
    text.into_iter().collect()
}

fn check(text: &str) -> Result<(), Report> {
    let variables = BTreeMap::from([("A".to_owned(), "secret-value".to_owned())]);
    let draft = Draft::from_text(
        Path::new("weir.yaml"),
        PathBuf::from("/"),
        text.to_owned(),
        &variables,
    )?;
    draft
        .check(&LoadedPlugins::default())
        .now_or_never()
        .unwrap()
        .map(|_| ())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]
    #[test]
    fn whatever_a_file_holds_its_errors_have_places_in_it(edits in prop::collection::vec(any::<Edit>(), 1..8), cut in 0_usize..12) {
        let edits: Vec<Edit> = edits
            .into_iter()
            .map(|(position, deleted, piece)| (position, deleted % (cut + 1), piece))
            .collect();
        let text = edited(&edits);
        // The catalog has no plugins, so every file fails the check.
        let report = check(&text).unwrap_err();
        prop_assert!(!report.errors().is_empty());
        for error in report.errors() {
            if let Some(location) = error.location {
                prop_assert!(text.is_char_boundary(location.offset) && text.is_char_boundary(location.offset + location.length), "{error:?}");
                prop_assert!(location.line >= 1 && location.column >= 1);
            }
        }
        let all = report.plain() + &report.fancy() + &report.json().to_string();
        prop_assert!(!all.contains("secret-value"), "{all}");
    }
}

#[test]
fn a_mistyped_ledger_url_is_not_repeated_with_its_password() {
    let text = "ledger: postgre://weir:hunter2@db/weir".to_owned();
    let draft = Draft::from_text(
        Path::new("weir.yaml"),
        PathBuf::from("/"),
        text,
        &ProcessVariables,
    )
    .unwrap();
    let report = draft.ledger().unwrap_err().plain();
    assert!(
        report.contains("is not a ledger") && !report.contains("hunter2"),
        "{report}"
    );
}
