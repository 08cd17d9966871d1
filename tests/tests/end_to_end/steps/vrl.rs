//! The rules in plugins/vrl/README.md.

mod exact;

use serde_json::json;
use weir_tests::paths;

use super::fixture::{CSV, JSON, LINES, Pipeline, yaml};

const SYSLOG: &str = r#"map: 'line = parse_syslog!(.message); . = { "at": [line.timestamp, line.timestamp_text], "host": line.hostname }'"#;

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
    ("read-in-filter", JSON, "filter: exists(.a) && .a != 1", r#"input: ['{"a":1e999}', '{"a":"\ud83d"}', '[1]', '{"a":2,}'], output: [], rejected: 4"#),
    ("length-in-filter", JSON, "filter: length!(.a) == 2", r#"input: [{ a: [1, [2, 3]] }, { a: [1] }, { a: xy }, { a: 2 }, '{"a":[1,1e999]}'], output: [{ a: [1, [2, 3]] }, { a: xy }], rejected: 2"#),
    ("half-a-pair", JSON, "map: .a = 1", r#"input: ['{"b":"\ud83d"}', '{"\ud83d":1}', '{"b":[{"\ud83d":1}]}'], output: [], rejected: 3"#),
    ("syslog", LINES, SYSLOG, "input: ['<1>1 2024-01-05T12:00:00Z h b - - - c', 'Jan 5 2024 12:00:00 h b: c'], output: [{ at: ['2024-01-05T12:00:00Z', null], host: h }, { at: ['2024-01-05T12:00:00Z', null], host: h }]"),
    ("syslog-without-time", LINES, SYSLOG, "input: ['<7>1 - h b - - - c', 'no syslog'], output: { at: [null, null], host: h }, rejected: 1"),
    ("classic-syslog", LINES, "map: . = parse_syslog!(.message)", "input: '<30>Mar  4 10:15:02 h b[1]: c', output: { facility: daemon, severity: info, timestamp_text: 'Mar  4 10:15:02', hostname: h, appname: b, procid: 1, message: c }"),
    ("leap-day", LINES, SYSLOG, "input: ['<1> Feb 29 14:07:19 h b: c', 'Feb 30 14:07:19 h b: c'], output: { at: [null, 'Feb 29 14:07:19'], host: h }, rejected: 1"),
    ("syslog-fraction", LINES, SYSLOG, "input: 'Dec 31 23:59:59.250 h b: c', output: { at: [null, 'Dec 31 23:59:59.250'], host: h }"),
];

#[tokio::test(flavor = "multi_thread")]
async fn programs_follow_the_documented_rules() {
    let pipeline = Pipeline::with_vrl(JSON, "").await;
    let rules = RULES.iter().map(|(name, source, step, test)| {
        yaml(
            name,
            source,
            &format!("steps:\n  - {step}\ntests: [{{ {test} }}]"),
        )
    });
    pipeline
        .project
        .config(&paths::steps(), &rules.collect::<String>());
    let report = pipeline.succeeds(&["test"]).await.stdout;
    assert!(
        report.contains(&format!("{} passed", RULES.len())),
        "{report}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn deep_nesting_rejects_only_its_record() {
    let (arrays, path) = ("[".repeat(5000) + &"]".repeat(5000), ["a"; 5000].join("."));
    for (program, deep) in [
        (".", format!("{{\"a\":{arrays}}}")),
        ("parse_json!(.a)", json!({ "a": arrays }).to_string()),
        (
            r#"set!({}, split!(.a, "."), 1)"#,
            json!({ "a": path }).to_string(),
        ),
        ("unflatten(.)", json!({ &path: 1 }).to_string()),
    ] {
        let test = json!({ "input": [deep, { "a": "1" }], "output": { "a": "1" }, "rejected": 1 });
        Pipeline::with_vrl(
            JSON,
            &format!("steps:\n  - map: x = {program}\ntests: [{test}]"),
        )
        .await
        .succeeds(&["test"])
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rejection_names_its_cause() {
    let berlin = r#"map: '.a = parse_timestamp!(.a, "%F %R", timezone: "Europe/Berlin")'"#;
    for (step, record, cause) in [
        (
            berlin,
            r#"{"a":"2024-10-27 02:30"}"#,
            "daylight saving repeats this hour",
        ),
        (
            berlin,
            r#"{"a":"2024-03-31 02:30"}"#,
            "daylight saving skips this hour",
        ),
        (
            "filter: .a.b == 1",
            r#"{"a":{"b":1e999}}"#,
            "field `a.b`: VRL cannot hold the number 1e999",
        ),
        (
            "map: .c = .a.b",
            r#"{"a":{"b":1e999}}"#,
            "field `a.b`: VRL cannot hold the number 1e999",
        ),
    ] {
        let pipeline = Pipeline::with_vrl(JSON, &format!("steps:\n  - {step}")).await;
        pipeline.append("a", record);
        pipeline.ends(&["run"], 5, &["step-rejected", cause]).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_map_leaves_out_the_unnamed_columns_of_a_spreadsheet() {
    let pipeline = Pipeline::with_vrl(CSV, "steps: [map: .id = to_int!(.id)]").await;
    pipeline.append("a", "id,,\n1,,\n");
    pipeline.succeeds(&["run"]).await;
    assert_eq!(pipeline.lines("out"), [r#"{"id":1}"#]);
}
