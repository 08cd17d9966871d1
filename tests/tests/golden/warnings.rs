//! `tests/warnings.txt` lists every warning of the host and the shipped sinks under its kind. Where
//! data may be wrong, missing or repeated, Weir rejects the record or asks a question instead.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use weir_tests::paths::root;

const FOLDERS: [&str; 4] = ["host", "plugins", "sdk/rust/src", "wire"];
/// The calls that log a warning, or collect one for the log.
const CALLS: [&str; 3] = ["warn!(", "warn_once(", "warnings.push("];
/// The list shows so many characters of each message.
const SHOWN: usize = 70;

/// The start of the first string in the arguments of a call. It is empty if they have none.
fn message(arguments: &str) -> String {
    let statement = arguments.split(";\n").next().unwrap();
    let text = statement.split('"').nth(1).unwrap_or_default();
    let words = text.split_whitespace().filter(|word| *word != "\\");
    let shown = String::from_iter(Vec::from_iter(words).join(" ").chars().take(SHOWN));
    shown.trim_end().to_owned()
}

fn collect(path: &Path, found: &mut BTreeSet<String>) {
    let name = path.file_name().unwrap().to_str().unwrap();
    if ["tests", "tests.rs", "target", "build.rs"].contains(&name) {
        return;
    }
    if path.is_dir() {
        for entry in fs::read_dir(path).unwrap() {
            collect(&entry.unwrap().path(), found);
        }
    } else if name.ends_with(".rs") {
        let source = fs::read_to_string(path).unwrap();
        let file = path.strip_prefix(root()).unwrap().display();
        for arguments in CALLS.iter().flat_map(|call| source.split(call).skip(1)) {
            found.insert(
                format!("{file}: {}", message(arguments))
                    .trim_end()
                    .to_owned(),
            );
        }
    }
}

#[test]
fn every_warning_is_listed_under_a_kind_that_is_not_about_the_data() {
    let mut found = BTreeSet::new();
    for folder in FOLDERS {
        collect(&root().join(folder), &mut found);
    }
    let list = fs::read_to_string(root().join("tests/warnings.txt")).unwrap();
    let entries = list
        .lines()
        .filter(|it| !it.is_empty() && !it.starts_with('#'));
    let listed = BTreeSet::from_iter(entries.map(str::to_owned));
    let lines = |some: Vec<&String>| String::from_iter(some.iter().map(|it| format!("{it}\n")));
    assert!(
        found == listed,
        "if a warning says that data may be wrong, missing or repeated, ask a question instead. \
         Otherwise add it to tests/warnings.txt:\n{}\nremove from that file:\n{}",
        lines(found.difference(&listed).collect()),
        lines(listed.difference(&found).collect())
    );
}
