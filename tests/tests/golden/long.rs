//! `tests/long.txt` names only tests that exist. Otherwise a renamed test would return to CI unseen.

use std::collections::BTreeSet;
use std::fs;

use weir_tests::paths::root;

use super::manual::files;

#[test]
fn each_line_ends_with_the_beginning_of_a_name_in_the_sources() {
    let sources = files().into_iter().filter(|file| file.extension().is_some_and(|extension| extension == "rs"));
    let text: String = sources.map(|file| fs::read_to_string(file).unwrap()).collect();
    let words: BTreeSet<&str> = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_').collect();
    let is_known = |line: &str| {
        let name = line.trim_end_matches(':').rsplit(':').next().unwrap();
        words.range(name..).next().is_some_and(|word| word.starts_with(name))
    };
    let long = fs::read_to_string(root().join("tests/long.txt")).unwrap();
    let stale: Vec<&str> = long.lines().filter(|line| !line.starts_with('#') && !is_known(line)).collect();
    assert_eq!(stale, [""; 0]);
    assert!(!is_known(&["end_to_end::renamed", "since"].join("_")));
}
