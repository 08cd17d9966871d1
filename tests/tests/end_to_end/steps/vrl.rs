//! The rules in plugins/vrl/README.md.

use serde_json::json;
use weir_tests::paths;

use super::fixture::{CSV, JSON, LINES, Pipeline, yaml};

/// Name, source, step, and the keys of one test.
#[rustfmt::skip]
const RULES: &[(&str, &str, &str, &str)] = &[
    ("filter", JSON, "filter: .a == 1", "input: [{ a: 1 }, { a: 2 }, {}], output: { a: 1 }"),
    ("array", JSON, "map: . = .a", "input: [{ a: [{ b: 1 }, 2] }, { a: [] }], output: [{ b: 1 }, { message: 2 }]"),
    ("abort", JSON, "map: if .a == 1 { abort }", "input: [{ a: 1 }, { a: 2 }], output: { a: 2 }"),
    ("error", JSON, "map: .a = to_int!(.a)", "input: [{ a: x }, { a: '2' }], output: { a: 2 }, rejected: 1"),
    ("null-in-filter", JSON, "filter: .a == 1", "input: [null], output: [null]"),
    ("null-in-map", JSON, "map: .a = 1", "input: [null, {}], output: [null, { a: 1 }]"),
    ("metadata", JSON, "map: .a = %a; %a = 1", "input: [{}, {}], output: [{ a: null }, { a: null }]"),
    ("utc", JSON, r#"map: .a = parse_timestamp!(.a, "%F %R")"#, "input: { a: '2024-01-01 12:00' }, output: { a: '2024-01-01T12:00:00Z' }"),
    ("equal-keys", JSON, "map: .b = del(.a)", r#"input: '{"a":1,"a":2}', output: { b: 2 }"#),
    ("no-object", JSON, "map: .a = 1", "input: ['[1]', '1', '{'], output: [], rejected: 3"),
    ("csv", CSV, "map: .", r#"input: { a: 1, b: null, c: '\N', d: 'x,"y"' }, output: { a: '1', b: null, c: '\N', d: 'x,"y"' }"#),
    ("new-column", CSV, "map: .a = del(.A); .b = .a", "input: { A: x }, output: { a: x, b: x }"),
    ("new-record", CSV, "map: . = parse_json!(.a); .c = .b", r#"input: { a: '{"b":1}' }, output: { b: 1, c: 1 }"#),
    ("optional-column", CSV, r#"map: .a = get!(., ["b"])"#, "input: { a: x }, output: { a: null }"),
    ("lines", LINES, "map: .message = upcase!(.message)", "input: zoë, output: { message: ZOË }"),
    ("large-number", JSON, "map: .b = .a", r#"input: '{"a":18446744073709551615}', output: [], rejected: 1"#),
    ("parse-json", LINES, "map: . = parse_json!(del(.message))", "input: ['0.12345678901234567890', '1'], output: { message: 1 }, rejected: 1"),
    ("infinity", JSON, "map: .a = float!(.a) * float!(.a)", r#"input: '{"a":1e300}', output: [], rejected: 1"#),
    ("no-utf8", JSON, "map: . = [1, decode_base64!(.a)]", "input: { a: /w== }, output: [], rejected: 1"),
    ("syslog", LINES, "map: . = parse_syslog!(.message).hostname", "input: ['<1>Jan 5 12:00:00 a b: c', '<1>1 2024-01-05T12:00:00Z h b - - - c'], output: { message: h }, rejected: 1"),
];

#[tokio::test(flavor = "multi_thread")]
async fn programs_follow_the_documented_rules() {
    let pipeline = Pipeline::with_vrl(JSON, "").await;
    let rules = RULES.iter().map(|(name, source, step, test)| yaml(name, source, &format!("steps:\n  - {step}\ntests: [{{ {test} }}]")));
    pipeline.project.config(&paths::steps(), &rules.collect::<String>());
    let report = pipeline.succeeds(&["test"]).await.stdout;
    assert!(report.contains(&format!("{} passed", RULES.len())), "{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn deep_nesting_rejects_only_its_record() {
    let (arrays, path) = ("[".repeat(5000) + &"]".repeat(5000), ["a"; 5000].join("."));
    for (program, deep) in [
        (".", format!("{{\"a\":{arrays}}}")),
        ("parse_json!(.a)", json!({ "a": arrays }).to_string()),
        (r#"set!({}, split!(.a, "."), 1)"#, json!({ "a": path }).to_string()),
        ("unflatten(.)", json!({ &path: 1 }).to_string()),
    ] {
        let test = json!({ "input": [deep, { "a": "1" }], "output": { "a": "1" }, "rejected": 1 });
        Pipeline::with_vrl(JSON, &format!("steps:\n  - map: x = {program}\ntests: [{test}]")).await.succeeds(&["test"]).await;
    }
}

/// `weir test` compares values, so this needs a run.
#[tokio::test(flavor = "multi_thread")]
async fn a_filter_keeps_the_bytes_and_a_map_keeps_numbers_that_it_does_not_use() {
    let input = r#"{"z": 1.50, "id": 18446744073709551615}"#;
    for (step, output) in [("filter: .z == 1.5", input), ("map: .a = 1", r#"{"a":1,"id":18446744073709551615,"z":1.5}"#)] {
        let pipeline = Pipeline::with_vrl(JSON, &format!("steps: [{step}]")).await;
        pipeline.append("a", input);
        pipeline.succeeds(&["run"]).await;
        assert_eq!(pipeline.lines("out"), [output]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_map_leaves_out_the_unnamed_columns_of_a_spreadsheet() {
    let pipeline = Pipeline::with_vrl(CSV, "steps: [map: .id = to_int!(.id)]").await;
    pipeline.append("a", "id,,\n1,,\n");
    pipeline.succeeds(&["run"]).await;
    assert_eq!(pipeline.lines("out"), [r#"{"id":1}"#]);
}
