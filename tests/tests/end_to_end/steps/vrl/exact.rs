//! The bytes that filters and maps write. They must never change, because a repair compares them.
//! `weir test` compares values, so these tests need a run.

use fastrand::Rng;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::end_to_end::steps::fixture::{CSV, JSON, LINES, Pipeline};

/// Sorted.
async fn output(source: &str, step: &str, program: &str, input: impl AsRef<[u8]>) -> Vec<String> {
    let pipeline =
        Pipeline::with_vrl(source, &format!("steps: [{}]", json!({ step: program }))).await;
    pipeline.append("a", input);
    pipeline.succeeds(&["run"]).await;
    pipeline.lines("out")
}

/// Program, input and output.
#[rustfmt::skip]
const MAPS: &[(&str, &str, &str)] = &[
    (".a = 1", r#"{"z": 1.50, "id": 18446744073709551615}"#, r#"{"a":1,"id":18446744073709551615,"z":1.5}"#),
    (".a = 1", r#"{"n":[-0,-0.0,1.00,1E2,0.00001,0.000001,1e21,9007199254740993]}"#, r#"{"a":1,"n":[-0.0,-0.0,1.0,100.0,0.00001,1e-6,1e+21,9007199254740993]}"#),
    (".a = 1", r#"{"\u0062":"\u00e9\/\u001F\ud83d\ude00","":{"y":1, "x":{},"y":[ ]}}"#, r#"{"":{"x":{},"y":[]},"a":1,"b":"é/\u001f😀"}"#),
    (".a = 1", "{\"k\":{ \"y\":1.50,\r\"x\":1e999,\"x\":\"\\ud800\"}}", r#"{"a":1,"k":{ "y":1.50, "x":1e999,"x":"\ud800"}}"#),
    (".b = length(.)", r#"{"a":1e999,"a":1}"#, r#"{"a":1,"b":1}"#),
    (". = { \"n\": [length!(.a), length!(.a[1]), length!(.b), length!(.b.x), length!(.c)] }", r#"{"a":[ "],", [ ] ,{}],"b":{"x":1,"\u0078":"é","y":[]},"c":"abcd"}"#, r#"{"n":[3,0,2,2,4]}"#),
    (". = { \"n\": [length!(.a.b), length!(.a.b[1]), length!(.a.c)], \"x\": [.a.b[0], .a.b[1][2], .a.c[0]] }", r#"{"a":{"b":[9],"b":[7,[1,"],",3,[4,5]],{}],"c":[ ]}}"#, r#"{"n":[3,4,0],"x":[7,3,null]}"#),
    (".a[3] = 1; del(.b.x); .n = [length(.a), length!(.b)]", r#"{"a":[1],"b":{"x":1,"y":2}}"#, r#"{"a":[1,null,null,1],"b":{"y":2},"n":[4,1]}"#),
    (".a.c = del(.a.x)", r#"{"a":{"x":1,"d":2.0,"b":"\u0041"}}"#, r#"{"a":{"b":"A","c":1,"d":2.0}}"#),
    ("del(.a.x, compact: true); del(.b.x, compact: true)", r#"{"a":{"x":1},"b":{"x":1,"y":2}}"#, r#"{"b":{"y":2}}"#),
    ("if .a == 1 { . = { \"c\": .b } }", r#"{"a":1,"b":2,"z":3}"#, r#"{"c":2}"#),
    ("if .a == 1 { . = { \"c\": .b } }", r#"{"a":0,"b":2,"z":3}"#, r#"{"a":0,"b":2,"z":3}"#),
    (". |= { \"a\": 1 }", r#"{"z":3}"#, r#"{"a":1,"z":3}"#),
    (". = unnest!(.a)", r#"{"a":[1],"z":3}"#, r#"{"a":1,"z":3}"#),
    (".a, .e = parse_timestamp(.a, \"%F\")", r#"{"a":"2024-01-01"}"#, r#"{"a":"1970-01-01T00:00:00Z","e":"function call error for \"parse_timestamp\" at (9:34): Invalid timestamp \"2024-01-01\": input is not enough for unique date and time"}"#),
];

#[tokio::test(flavor = "multi_thread")]
async fn a_map_spells_its_output_as_before() {
    for (program, input, expected) in MAPS {
        // The second record has a known layout.
        assert_eq!(
            output(JSON, "map", program, [*input; 2].join("\n")).await,
            [*expected; 2],
            "{program}"
        );
    }
    let row = "z,a,m,b\n1.50,\"x,\"\"y\"\"\",\\N,\"\\N\"\n";
    assert_eq!(
        output(CSV, "map", ".c = del(.z)", row).await,
        [r#"{"a":"x,\"y\"","b":"\\N","c":"1.50","m":null}"#]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_map_keeps_a_number_beside_the_nested_field_that_it_uses() {
    let input = r#"{"payload":{"op":"c","id":18446744073709551615}}"#;
    assert_eq!(
        output(JSON, "map", ".op = del(.payload.op)", input).await,
        [r#"{"op":"c","payload":{"id":18446744073709551615}}"#]
    );
    assert_eq!(
        output(JSON, "map", r#". = { "op": .payload.op }"#, input).await,
        [r#"{"op":"c"}"#]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_filter_passes_values_that_it_never_reads() {
    let deep = "[".repeat(500) + &"]".repeat(500);
    let values = [
        "1.50",
        "18446744073709551615",
        "0.10000000000000001",
        "1e999",
        r#""\ud83d""#,
        &deep,
    ];
    let mut input = values.map(|value| {
        format!(r#"{{"p": {{"op":"c", "x":{value}, "list":[{value},{{"op":"c","x":{value}}}]}}}}"#)
    });
    input.sort();
    for program in [
        r#".p.op == "c""#,
        r#".p.list[-1].op == "c""#,
        r#".p.op == "c" || .p.x == 1"#,
        "exists(.p.x) && !exists(.p.x.y)",
    ] {
        assert_eq!(
            output(JSON, "filter", program, input.join("\n")).await,
            input,
            "{program}"
        );
    }
}

/// A program that reads `.` makes VRL decode the whole record, and `encode_json` writes it without
/// the plugin's shortcuts.
#[tokio::test(flavor = "multi_thread")]
async fn reading_only_the_used_fields_changes_no_result() {
    let mut draw = Rng::with_seed(29);
    let mut record = |index: usize| match index % 2 {
        0 => format!(
            "{{\"c\": {}, \"z\": {}, \"a\": {}}}\n",
            value(&mut draw, 1),
            value(&mut draw, 0),
            value(&mut draw, 0)
        ),
        _ => object(&mut draw, 3) + "\n",
    };
    let input: String = (0..500).map(&mut record).collect();
    let decoded = |lines: Vec<String>| {
        let message = |line: &String| {
            serde_json::from_str::<Value>(line).unwrap()["message"]
                .as_str()
                .unwrap()
                .to_owned()
        };
        let mut texts: Vec<_> = lines.iter().map(message).collect();
        texts.sort();
        texts
    };
    for program in [
        ".b = del(.a)",
        ".a.b = .c[-1]",
        "del(.a.b.c, compact: true); .a.c.a = del(.b.a)",
        "if exists(.a.a) { . = {} }",
        ".x = .a.b; .y = .c[0].a; .z = .a; del(.a); del(.c)",
        ".x = .a.a; del(.a); .a.b = .a.a; .c[1] = .x",
        "if .a.a == null { del(.a) } else { .b = del(.c); del(.c) }; .d = exists(.a.b) || \
         exists(.c[0])",
        ".x = del(.c[0], compact: true); del(.a.a, compact: true); del(.b.a); .y = .b",
        ". = { \"a\": .a.b, \"b\": .b }; del(.a); .c = .b.c",
        ".x = [length(.a) ?? -1, length(.a.b) ?? -1, length(.c[-1]) ?? -1]; del(.c[0]); .y = \
         length(.c) ?? -1",
        "%a = .a; del(%a.b); .b = %a; del(.ab)",
        ".x = [.a.a.b, .a.a, .a.b[1], .a[0].a, .a[1][-1], .c[-1].b, .c[-2], .c.c.c]; del(.a); \
         del(.c[0]); del(.b.b[-1])",
    ] {
        let whole = decoded(
            output(
                JSON,
                "map",
                &format!("{program}; . = encode_json(.)"),
                &input,
            )
            .await,
        );
        assert_eq!(
            output(JSON, "map", program, &input).await,
            whole,
            "{program}"
        );
    }
    for condition in [
        "$.a == $.b",
        "is_string($.a.b) || is_float($.c[0])",
        "exists($.a[-1].b) || exists($.b.c)",
    ] {
        let whole = output(
            JSON,
            "filter",
            &format!("record = .; {}", condition.replace('$', "record")),
            &input,
        )
        .await;
        assert!((1..500).contains(&whole.len()), "{condition}");
        assert_eq!(
            output(JSON, "filter", &condition.replace('$', ""), &input).await,
            whole,
            "{condition}"
        );
    }
}

/// The digests are those of the output of 0.4.0's plugin.
#[tokio::test(flavor = "multi_thread")]
async fn seeded_records_give_the_bytes_of_0_4_0() {
    let mut draw = Rng::with_seed(66);
    let mut record = |index: usize| match index % 1000 < 500 {
        true => format!(
            "{{\"c\":{},\"b\":{},\"a\":{}}}\n",
            value(&mut draw, 2),
            value(&mut draw, 0),
            object(&mut draw, 2)
        ),
        false => object(&mut draw, 3) + "\n",
    };
    let records: String = (0..4000).map(&mut record).collect();
    let rows = csv_rows(&mut draw);
    let (mut found, mut expected) = (Vec::new(), Vec::new());
    for (source, step, program, digest) in [
        (JSON, "map", ".z = del(.a); del(.c)", "d76d06427cdae6fa"),
        (
            JSON,
            "map",
            ".x = .a.a.b; .y = .c[0].a; .z = [.a.b[-1], .c.c]; del(.a); del(.c)",
            "ba3f47494bad1138",
        ),
        (
            JSON,
            "map",
            ".x = (to_float(.b) ?? 1.0) * 3; .a.b = to_string(.a.c) ?? null; del(.c[1]); del(.c.a)",
            "5ecdd93aaf2833a5",
        ),
        (
            JSON,
            "map",
            "del(.a.a, compact: true); .n = length(.); .e = exists(.c[1])",
            "9f9af3a0983f184b",
        ),
        (
            JSON,
            "filter",
            "(to_float(.b) ?? 0.0) > 0.05 || is_object(.a.a) || .c[0] != null",
            "5e4601d671d2b660",
        ),
        (
            CSV,
            "map",
            ".e = upcase(.b) ?? 0; del(.c)",
            "0dc4f767757a6c79",
        ),
        (CSV, "filter", ".a == .b || .c == null", "76b3103245258941"),
    ] {
        let lines = output(
            source,
            step,
            program,
            if source == CSV { &rows } else { &records },
        )
        .await;
        assert!(lines.len() > 100, "{program}");
        found.push(String::from_iter(
            Sha256::digest(lines.join("\n"))
                .iter()
                .take(8)
                .map(|byte| format!("{byte:02x}")),
        ));
        expected.push(digest);
    }
    assert_eq!(found, expected);
}

/// Only plugins search sixteen bytes at a time, so the tests of `wire/formats` do not reach that
/// code.
#[tokio::test(flavor = "multi_thread")]
async fn an_escape_and_the_end_of_a_value_are_found_at_each_place() {
    let (mut records, mut rows, mut expected) = (String::new(), "a,b\n".to_owned(), Vec::new());
    for (length, place) in (0..50).flat_map(|length| (0..=length).map(move |place| (length, place)))
    {
        for mark in ["", "\"", "\\", "\u{1f}", ",", "é"] {
            let (text, number) = (
                "#".repeat(place) + mark + &" ".repeat(length - place),
                10_i64.pow(place as u32 % 19) - 1,
            );
            records += &format!("{{\"a\":{},\"b\":{number}}}\n", json!(text));
            rows += &format!("\"{}\",{number}\n", text.replace('"', "\"\""));
            expected.push(format!(r#"{{"a":{0},"b":{number},"c":{0}}}"#, json!(text)));
        }
    }
    expected.sort();
    for (source, input) in [(JSON, records), (CSV, rows)] {
        assert!(
            output(source, "map", ".c = .a; .b = to_int!(.b)", input).await == expected,
            "{source}"
        );
    }
}

/// A filter remembers its results, rests while the values do not repeat, and then tries again.
#[tokio::test(flavor = "multi_thread")]
async fn a_filter_gives_the_same_results_while_values_repeat_and_while_they_do_not() {
    let number = |index: u32| {
        if (1000..10_000).contains(&index) {
            index
        } else {
            index % 7
        }
    };
    let record = |index| format!(r#"{{"i":{index},"n":{}}}"#, number(index));
    let mut expected = Vec::from_iter(
        (0..140_000)
            .filter(|index| number(*index) % 3 == 0)
            .map(record),
    );
    expected.sort();
    assert!(
        output(
            JSON,
            "filter",
            "mod(to_int!(.n), 3) == 0",
            Vec::from_iter((0..140_000).map(record)).join("\n")
        )
        .await
            == expected
    );
}

/// More sets of names than the plugin remembers, and two spacings of each.
#[tokio::test(flavor = "multi_thread")]
async fn records_with_changing_names_keep_their_fields() {
    let mut draw = Rng::with_seed(66);
    let (mut input, mut expected) = (String::new(), Vec::new());
    for _ in 0..6000 {
        let (name, space, number) = (
            draw.u16(..1500),
            draw.choice(["", " "]).unwrap(),
            draw.u8(..),
        );
        input += &format!("{{\"n{name}\":{space}{number},\"a\":{{\"b\":{name}}}}}\n");
        expected.push(format!(r#"{{"m":{name},"n{name}":{number}}}"#));
    }
    expected.sort();
    assert_eq!(
        output(JSON, "map", ".m = .a.b; del(.a)", input).await,
        expected
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_map_writes_each_csv_field_as_vrl_would() {
    let input = csv_rows(&mut Rng::with_seed(66));
    let whole = output(CSV, "map", ".e = .b; del(.c); . |= {}", &input).await;
    assert_eq!(
        (
            whole.len(),
            output(CSV, "map", ".e = .b; del(.c)", &input).await
        ),
        (2000, whole)
    );
}

/// A variable keeps a program from the path that only copies bytes.
#[tokio::test(flavor = "multi_thread")]
async fn splicing_changes_no_result() {
    let mut draw = Rng::with_seed(48);
    let names = [
        ["a", "b", "c"],
        ["c", "é", "a"],
        ["b", "b", "x y"],
        ["\\u0061", "\\u00010", "a"],
    ];
    let mut record = |_| {
        let members = draw
            .choice(names)
            .unwrap()
            .map(|name| format!("\"{name}\": {}", value(&mut draw, 1)));
        format!("{{{}}}\n", members.join(","))
    };
    let input: String = (0..2000).map(&mut record).collect();
    for program in [
        ".z = del(.a)",
        "del(.a); del(.b); del(.c)",
        ".t = del(.a)\n# swap; both\n.a = del(.b)\n.b = del(.t)",
        r#".a = "é = 0"; .n = -1.50; .@m = null; ."x y" = .c; .d = .c"#,
        ".a = .b == .c",
    ] {
        assert_eq!(
            output(JSON, "map", program, &input).await,
            output(JSON, "map", &format!("x = 1\n{program}"), &input).await,
            "{program}"
        );
    }
}

/// With a function call as its argument, every line goes to VRL's regular expression.
#[tokio::test(flavor = "multi_thread")]
async fn the_shortcut_for_nginx_changes_no_result() {
    let mut draw = Rng::with_seed(29);
    let mut line = |_| {
        let mut line =
            r#"::1 - ada [01/Mar/2024:10:11:12 +0100] "GET / HTTP/1.1" 200 7 "-" "curl/8""#
                .to_owned();
        line += draw.choice(["", "", r#" "-""#, r#" "2.5""#]).unwrap();
        let at = draw.usize(..line.len());
        line.replace_range(
            at..(at + draw.usize(..4)).min(line.len()),
            draw.choice(["", " ", "-", "\"", "]", "0", "+", "\t", "é"])
                .unwrap(),
        );
        line + "\n"
    };
    let input: String = (0..2000).map(&mut line).collect();
    let program =
        |argument| format!(r#".fields = parse_nginx_log({argument}, "combined") ?? null"#);
    let general = output(LINES, "map", &program("string!(.message)"), &input).await;
    assert!(
        general
            .iter()
            .filter(|line| line.contains("status"))
            .count()
            > 200
    );
    assert_eq!(
        output(LINES, "map", &program(".message"), &input).await,
        general
    );
}

fn csv_rows(draw: &mut Rng) -> String {
    let fields = [
        "",
        "plain text of some length",
        "é",
        r"\N",
        r"a\b",
        "a\tb",
        r#"5" disk"#,
        r#""""#,
        r#""a,b""#,
        r#""a""b""#,
        r#""\N""#,
        "\"a\nb\"",
    ];
    let mut row = |_| [(); 4].map(|()| draw.choice(fields).unwrap()).join(",") + "\n";
    "d,b,c,a\n".to_owned() + &String::from_iter((0..2000).map(&mut row))
}

fn object(draw: &mut Rng, levels: u8) -> String {
    let names = ["a", "b", "c", "\\u0061", "ab", "", "é"];
    let members: Vec<_> = (0..draw.u8(..6))
        .map(|_| {
            format!(
                "\"{}\" :{}",
                draw.choice(names).unwrap(),
                value(draw, levels - 1)
            )
        })
        .collect();
    format!("{{{}}}", members.join(", "))
}

fn value(draw: &mut Rng, levels: u8) -> String {
    match draw.u8(if levels == 0 { 3..7 } else { 0..7 }) {
        0 | 1 => object(draw, levels),
        2 => format!(
            "[{} ]",
            (0..draw.u8(..3))
                .map(|_| value(draw, levels - 1))
                .collect::<Vec<_>>()
                .join(",")
        ),
        3 => format!("{}.{:02$}", draw.i8(-1..2), draw.u8(..), draw.usize(1..10)),
        4 => draw
            .choice([
                "0",
                "-0",
                "-0.00",
                "1e3",
                "-2.5E-7",
                "9223372036854775807",
                "0.30000000000000004",
            ])
            .unwrap()
            .to_owned(),
        5 => draw
            .choice([r#""""#, r#""é""#, r#""\u00e9\/""#, r#""\"\n\u0000""#])
            .unwrap()
            .to_owned(),
        _ => draw.choice(["true", "false", "null"]).unwrap().to_owned(),
    }
}
