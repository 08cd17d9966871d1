//! Every error code has a section in the manual, and `weir explain` prints it.

use std::collections::BTreeSet;
use std::fs;

use weir::error::{all_codes, connector, pages};

#[test]
fn every_code_has_one_section_with_a_remedy_and_every_section_has_a_code() {
    let manual = fs::read_to_string(super::root().join("docs/errors/README.md")).unwrap();
    let mut sections: Vec<&str> = manual
        .lines()
        .filter_map(|line| line.strip_prefix("### "))
        .collect();
    let mut codes: Vec<&str> = all_codes().iter().map(|code| code.text).collect();
    sections.sort_unstable();
    codes.sort_unstable();
    assert_eq!(sections, codes);
    assert_eq!(codes.windows(2).find(|pair| pair[0] == pair[1]), None);
    for code in all_codes() {
        assert!(
            code.advice()
                .is_some_and(|remedy| !remedy.is_empty() && !remedy.contains("](")),
            "{code}"
        );
        assert_eq!(
            pages::page(code).matches("**What to do:**").count(),
            1,
            "{code}"
        );
    }
}

/// An explanation is written once, beside its code. `make bless` copies it below the code's heading.
#[test]
fn the_manual_has_the_explanation_of_each_code() {
    let folder = super::root().join("docs/errors");
    let mut manual = fs::read_to_string(folder.join("README.md")).unwrap();
    for code in all_codes() {
        let heading = format!("\n### {code}\n");
        let start = manual.find(&heading).expect(&heading) + heading.len();
        let end = manual[start..].find("\n##");
        let end = end.map_or(manual.len(), |length| start + length);
        let mut section = format!("\n{}\n", pages::section(code));
        if folder.join(format!("{code}.md")).exists() {
            section += &format!("\nMore: [{code}]({code}.md)\n");
        }
        manual.replace_range(start..end, &section);
    }
    super::compare(&folder.join("README.md"), &manual);
}

#[test]
fn every_longer_page_has_a_code_and_is_printed() {
    let folder = super::root().join("docs/errors");
    for path in fs::read_dir(&folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| !path.ends_with("README.md"))
    {
        let code = all_codes()
            .into_iter()
            .find(|code| path.file_stem().unwrap() == code.text)
            .unwrap_or_else(|| panic!("{path:?} has no code"));
        let page = fs::read_to_string(&path).unwrap();
        assert!(
            pages::page(code).ends_with(page.strip_prefix(&format!("# {code}\n")).unwrap().trim()),
            "{code}"
        );
    }
}

#[test]
fn every_code_has_a_test_of_its_advice_or_a_reason() {
    let list = fs::read_to_string(super::root().join("tests/advice.txt"))
        .unwrap()
        .replace("\n  ", " ");
    let entries = Vec::from_iter(
        list.lines()
            .filter(|line| !line.starts_with('#'))
            .filter_map(|line| line.split_once(": ")),
    );
    let patterns = Vec::from_iter(entries.iter().flat_map(|(codes, _)| codes.split(' ')));
    let fits = |pattern: &str, code: &str| {
        pattern
            .strip_suffix('*')
            .map_or(pattern == code, |start| code.starts_with(start))
    };
    for code in all_codes() {
        assert_eq!(
            patterns
                .iter()
                .filter(|pattern| fits(pattern, code.text))
                .count(),
            1,
            "{code} needs one line in tests/advice.txt"
        );
    }
    for pattern in patterns {
        assert!(
            all_codes().iter().any(|code| fits(pattern, code.text)),
            "{pattern} is no code"
        );
    }
    for (file, test) in entries.iter().filter_map(|(_, test)| test.split_once("::")) {
        let read =
            |folder: &str| fs::read_to_string(super::root().join(format!("{folder}/{file}.rs")));
        assert!(
            read("tests/tests")
                .or_else(|_| read("."))
                .unwrap()
                .contains(&format!("fn {test}")),
            "{file} has no test {test}"
        );
    }
}

/// The connector is written in Java, so only this test keeps its codes known to `weir explain`.
#[test]
fn the_codes_of_the_flink_connector_are_those_that_its_source_raises() {
    let pattern = regex_lite::Regex::new(r#"(?:"|error\[)(flink-[a-z-]+)["\]]"#).unwrap();
    let mut raised = BTreeSet::new();
    let mut paths = vec![super::root().join("connectors/flink/src/main/java")];
    while let Some(path) = paths.pop() {
        if path.is_dir() {
            for entry in fs::read_dir(&path).unwrap() {
                paths.push(entry.unwrap().path());
            }
        } else if path.extension().is_some_and(|ending| ending == "java") {
            let source = fs::read_to_string(&path).unwrap();
            for found in pattern.captures_iter(&source) {
                raised.insert(found[1].to_owned());
            }
        }
    }
    let declared = BTreeSet::from_iter(connector::ALL.iter().map(|code| code.text.to_owned()));
    assert_eq!(raised, declared);
}
