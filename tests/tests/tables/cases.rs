//! Reads the cases, and makes the manual's page of them.

use std::fs;

use serde_json::Value;
use weir_tests::paths::root;

use super::target::{KINDS, Kind};

/// The cells of each line. Missing ones are empty.
pub(super) fn read<const N: usize>(name: &str) -> Vec<[String; N]> {
    // `weir verify` has the values built in.
    let folder = if name == "values" {
        "host/verify/src/table"
    } else {
        "tests/data/tables"
    };
    let text = fs::read_to_string(root().join(format!("{folder}/{name}.txt"))).unwrap();
    let cells = |line: &str| {
        std::array::from_fn(|index| line.split(" | ").nth(index).unwrap_or_default().to_owned())
    };
    text.lines()
        .filter(|line| !line.starts_with('#'))
        .map(cells)
        .collect()
}

/// From a cell such as `equal, MySQL rejected`. The examples can have an exception of their own.
pub(super) fn outcome(cell: &str, kind: Kind) -> &str {
    let exception = |name| cell.split(", ").find_map(|part| part.strip_prefix(name));
    let own = exception("examples").filter(|_| matches!(kind, Kind::Example(_)));
    own.or_else(|| exception(kind.name()))
        .map_or(cell.split(", ").next().unwrap(), str::trim)
}

/// A value as a client shows it.
pub(super) fn text(value: &Value) -> Option<String> {
    (!value.is_null()).then(|| {
        value
            .as_str()
            .map_or_else(|| value.to_string(), str::to_owned)
    })
}

/// One spelling for each value of a type. It shares no code with Weir.
pub(super) fn plain(kind: &str, shown: &str) -> String {
    let without_zeros = |text: &str| {
        if text.contains('.') {
            text.trim_end_matches('0').trim_end_matches('.')
        } else {
            text
        }
        .to_owned()
    };
    match (kind.split(['(', '<']).next().unwrap(), shown) {
        ("boolean", "0" | "1") => (shown == "1").to_string(),
        ("float", _) if let Ok(number) = shown.parse::<f32>() => number.to_string(),
        ("double", _) if let Ok(number) = shown.parse::<f64>() => number.to_string(),
        ("decimal", _) => without_zeros(shown),
        ("bytes", _) if let Some(hex) = shown.strip_prefix("\\x") => {
            data_encoding::BASE64.encode(&data_encoding::HEXLOWER.decode(hex.as_bytes()).unwrap())
        }
        ("time" | "timestamp" | "local_timestamp", _) => without_zeros(
            shown
                .replace('T', " ")
                .trim_end_matches('Z')
                .trim_end_matches("+00:00"),
        ),
        ("json" | "list" | "map" | "struct", _)
            if let Ok(mut document) = shown.parse::<Value>() =>
        {
            document.sort_all_objects();
            document.to_string()
        }
        _ => shown.to_owned(),
    }
}

fn changes_table() -> String {
    let row = |[what, _, _, cell]: [String; 4]| {
        format!(
            "| {what} | {} |\n",
            KINDS
                .map(|kind| outcome(&cell, kind).replace("none", "–"))
                .join(" | ")
        )
    };
    format!(
        "| change | {} |\n|{}\n{}",
        KINDS.map(Kind::name).join(" | "),
        " --- |".repeat(KINDS.len() + 1),
        String::from_iter(read("changes").into_iter().map(row))
    )
}

fn values_table() -> String {
    let list = |cases: &[[String; 3]], usual: &str| {
        let item = |[_, value, cell]: &[String; 3]| {
            let exceptions = cell
                .strip_prefix(usual)?
                .strip_prefix(", ")
                .map(|rest| format!(" ({})", rest.replace(" rejected", ": rejected")));
            Some(format!("`{value}`{}", exceptions.unwrap_or_default()))
        };
        Vec::from_iter(cases.iter().filter_map(item)).join(", ")
    };
    let cases = read("values");
    let rows = cases
        .chunk_by(|one: &[String; 3], next| one[0] == next[0])
        .map(|own| {
            format!(
                "| `{}` | {} | {} |\n",
                own[0][0],
                list(own, "equal"),
                list(own, "rejected")
            )
        });
    format!(
        "| type | equal | rejected |\n| --- | --- | --- |\n{}",
        String::from_iter(rows)
    )
}

#[test]
fn the_manual_has_the_outcomes() {
    let path = root().join("docs/reference/outcomes.md");
    let page = fs::read_to_string(&path).unwrap();
    let due = format!(
        "{}## Values\n\n{}\n## Changes\n\n{}",
        page.split("## Values").next().unwrap(),
        values_table(),
        changes_table()
    );
    if std::env::var_os("BLESS").is_some() {
        fs::write(&path, &due).unwrap();
    }
    assert_eq!(fs::read_to_string(&path).unwrap(), due, "run `make bless`");
}
