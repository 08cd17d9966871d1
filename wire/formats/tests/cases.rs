//! Every option of the readers, as tables of cases.

#![allow(clippy::unwrap_used, reason = "tests")]

use weir_formats::json::Depth;
use weir_formats::time::{self, Order, Parts, Problem, Unit};
use weir_formats::{Field, Picker, Rows, csv, json};

/// The value, or the reason. The second pass takes the shortcut for records of the same shape.
fn picked(mut picker: Picker, field: &Field, record: &str) -> String {
    let slot = picker.want(field).unwrap();
    let mut pass = || match picker
        .pick(record.as_bytes())
        .and_then(|record| record.get(&slot))
    {
        Ok(value) => format!("{value:?}").replace('"', ""),
        Err(reason) => reason,
    };
    let first = pass();
    assert_eq!(pass(), first, "{record}");
    first
}

#[test]
fn the_kind_of_field_decides_what_a_dot_means() {
    for (name, record, expected) in [
        // As a path, as a key, and as a key or a path.
        (
            "a.b",
            r#"{"a":{"b":2}}"#,
            ["Number(2)", "Missing", "Number(2)"],
        ),
        ("a.b", r#"{"a.b":1}"#, ["Missing", "Number(1)", "Number(1)"]),
        (
            "a.b",
            r#"{"a.b":null,"a":{"b":2}}"#,
            ["Number(2)", "Null", "Null"],
        ),
        (
            "a.b.c",
            r#"{"a":{"b.c":true,"b":{"c":[]}}}"#,
            ["Nested([])", "Missing", "Boolean(true)"],
        ),
        ("a.b", r#"{"a":{"b":1},"a":{}}"#, ["Missing"; 3]),
        ("a.b", r#"{"a":[{"b":1}]}"#, ["Missing"; 3]),
        ("a", r#" {"a":1, "\u0061" : "\u00e4"} "#, ["Text(ä)"; 3]),
        ("a", r#"{"a":1.10e400}"#, ["Number(1.10e400)"; 3]),
        ("a", r#"{"a":"\ud800"}"#, ["`a` is not valid UTF-8 text"; 3]),
        (
            "a",
            r#"{"a":1}{"a":2}"#,
            ["the record is not valid JSON: see its byte 8"; 3],
        ),
        ("a", "[1]", ["the record is not a JSON object"; 3]),
    ] {
        let fields = [
            Field::path(name).unwrap(),
            Field::key(name),
            Field::key_or_path(name),
        ];
        assert_eq!(
            fields.map(|field| picked(Picker::json(), &field, record)),
            expected,
            "{name} of {record}"
        );
    }
}

#[test]
fn only_a_limited_depth_rejects_deep_records() {
    let too_deep = "the record is nested more than 128 levels deep";
    for (open, close, expected) in [
        (127, 127, ["Number(1)"; 2]),
        (128, 128, [too_deep, "Number(1)"]),
        (100_000, 100_000, [too_deep, "Number(1)"]),
        (
            200,
            1,
            [too_deep, "the record is not valid JSON: see its byte 133"],
        ),
    ] {
        let record = format!(r#"{{"x":{}{},"a":1}}"#, "[".repeat(open), "]".repeat(close));
        assert_eq!(
            [Depth::Limited, Depth::Any].map(|depth| picked(
                Picker::json_with(depth),
                &Field::key("a"),
                &record
            )),
            expected
        );
    }
}

#[test]
fn only_exact_rows_must_match_the_header() {
    for (row, expected) in [
        ("1,\"x\"\"\",3\r\n", ["Text(x\\)"; 2]),
        (r"1,\N,3", ["Null"; 2]),
        ("1,,3", ["Text()"; 2]),
        (
            "1",
            ["the row has 1 fields, and the header has 3", "Missing"],
        ),
        (
            "1,2\r",
            ["the row has 2 fields, and the header has 3", "Text(2)"],
        ),
        (
            "1,2,3,4",
            ["the row has 4 fields, and the header has 3", "Text(2)"],
        ),
        (
            "1,2,\"3",
            ["the quote of field 3 is never closed", "Text(2)"],
        ),
        (
            "1,\"2\"x,3",
            ["field 2 has text after its closing quote"; 2],
        ),
    ] {
        let picker = |rows| Picker::csv(["a", "b.c", "d"].map(String::from).into(), rows);
        assert_eq!(
            [Rows::Exact, Rows::Loose].map(|rows| picked(
                picker(rows),
                &Field::path("b.c").unwrap(),
                row
            )),
            expected,
            "{row}"
        );
    }
}

#[test]
fn a_csv_field_keeps_its_encoding_as_bytes() {
    let mut picker = Picker::csv(vec!["a".into()], Rows::Loose);
    let slot = picker.want(&Field::key("a")).unwrap();
    assert_eq!(
        picker
            .pick(b"\"\xe4\"")
            .unwrap()
            .bytes(&slot)
            .unwrap()
            .unwrap(),
        &b"\xe4"[..]
    );
}

#[test]
fn quotes_are_removed_and_tell_text_from_null() {
    for (row, expected) in [
        ("", &[""][..]),
        ("1,,\r\n", &["1", "", ""]),
        (r#"\N,"\N",\\N,"""#, &["NULL", r"\N", r"\\N", ""]),
        (
            "\"a,\"\"b\"\"\r\n\",\"\"\"\",5\" nail\n",
            &["a,\"b\"\r\n", "\"", "5\" nail"],
        ),
        (r#""""""a""#, &[r#"""a"#]),
        ("1,\"a,2", &["1", "error: a quote is not closed"]),
        (
            "\"a\"b,2",
            &["error: a value continues after its closing quote"],
        ),
    ] {
        let show = |field: csv::Field<'_>| {
            field.map_or("NULL".to_owned(), |text| {
                String::from_utf8_lossy(&text).into_owned()
            })
        };
        let fields: Vec<_> = csv::fields(row.as_bytes())
            .map(|field| field.map_or_else(|why| format!("error: {why}"), show))
            .collect();
        assert_eq!(fields, expected, "{row}");
    }
}

#[test]
fn quotes_are_checked_in_every_row_of_a_record() {
    for (record, expected) in [
        ("5\" nail,\"a,\n\"\"\"\r\n\"b\",,\"\"\r", Ok(())),
        ("1,2\n\"3", Err(csv::OPEN_QUOTE)),
        ("1,\"Weird\" Al", Err(csv::AFTER_QUOTE)),
        ("1,\"Blue\n2,\"Green\n", Err(csv::AFTER_QUOTE)),
    ] {
        assert_eq!(csv::check_quotes(record.as_bytes()), expected, "{record}");
    }
}

#[test]
fn members_and_items_come_in_order_and_as_written() {
    let members =
        json::members(br#" { "b" : 1.0 , "\"\u00e4":{"c": [1]},"":"x","b":null}"#).unwrap();
    assert_eq!(
        members
            .map(|(name, value)| format!("{name}={value}"))
            .collect::<Vec<_>>(),
        ["b=1.0", r#""ä={"c": [1]}"#, "=\"x\"", "b=null"]
    );
    assert_eq!(
        json::items(br#"[1, [2,3] ,{"a":"]"}]"#)
            .unwrap()
            .collect::<Vec<_>>(),
        ["1", "[2,3]", r#"{"a":"]"}"#]
    );
    assert!(
        json::members(b"[]").is_err()
            && json::members(br#"{"a":1,}"#).is_err()
            && json::items(b"{}").is_err()
    );
}

#[test]
fn only_valid_json_loses_its_line_feeds() {
    for (record, expected) in [
        ("{ not checked", Some("{ not checked")),
        (
            "{\r\n  \"a\": \"b c\\n\"\r\n}\r\n",
            Some(r#"{"a":"b c\n"}"#),
        ),
        ("{\"a\":\"b\nc\"}", None),
        ("1\n2", None),
    ] {
        let mut out = Vec::new();
        assert_eq!(
            json::write_line(record.as_bytes(), &mut out).is_ok(),
            expected.is_some(),
            "{record}"
        );
        assert_eq!(out, expected.unwrap_or_default().as_bytes());
    }
}

#[test]
fn a_spelling_or_a_number_gives_its_instant_or_the_problem() {
    use Problem::{Ambiguous, NeedsUnit, Unreadable, Year, YearInUnit};
    const NOON: i64 = 1_772_366_400_000;
    const MIDNIGHT: i64 = NOON - 12 * 3_600_000;
    let read = |text: &str, zone: &str, unit| {
        time::read(text.as_bytes(), &zone.parse().unwrap(), unit).map(|time| time.ms)
    };
    for (text, unit, expected) in [
        (" 2026-03-01T13:00:00.0019+01:00 ", None, Ok(NOON + 1)),
        ("2026-03-01 11:59:60 UTC", None, Ok(NOON - 1)),
        ("2026/03/01", None, Ok(MIDNIGHT)),
        ("01/Mar/2026:13:00:00 +0100", None, Ok(NOON)),
        ("Sun, 01 Mar 2026 12:00:00 GMT", None, Ok(NOON)),
        ("01/03/2026", None, Err(Unreadable)),
        ("12:00:00", None, Err(Unreadable)),
        ("0000-01-01T00:00:00Z", None, Ok(-62_167_219_200_000)),
        ("9999-12-31T23:00:00-01:00", None, Err(Year)),
        ("20260301", None, Ok(MIDNIGHT)),
        ("20260301", Some(Unit::Milliseconds), Ok(20_260_301)),
        ("1772366400", None, Ok(NOON)),
        ("1.7723664e12", None, Ok(NOON)),
        ("1772366400000999", None, Ok(NOON)),
        ("1772366400001000000", None, Ok(NOON + 1)),
        ("-315619200", None, Ok(-315_619_200_000)),
        // A spreadsheet's day, a time that was never set, and a date or milliseconds of 1972.
        ("45356", None, Err(NeedsUnit)),
        ("0", None, Err(NeedsUnit)),
        ("20261301", None, Err(NeedsUnit)),
        ("63072000000", None, Err(NeedsUnit)),
        ("202603011200", None, Err(Ambiguous(202_603_011_200))),
        ("2026030112", None, Err(Ambiguous(2_026_030_112_000))),
        ("202603011260", None, Ok(202_603_011_260)),
        ("1701011200", None, Ok(1_701_011_200_000)),
        (
            "202603011200",
            Some(Unit::Milliseconds),
            Ok(202_603_011_200),
        ),
        ("-0.0001", Some(Unit::Seconds), Ok(-1)),
        ("1772366400000", Some(Unit::Seconds), Err(YearInUnit)),
    ] {
        assert_eq!(read(text, "UTC", unit), expected, "{text}");
    }
    assert_eq!(read("2026-03-01 13:00", "+01:00", None), Ok(NOON));
}

#[test]
fn parts_keep_what_was_written() {
    let show = |parts: Parts| {
        format!(
            "{parts}{}",
            if parts.clock.is_some_and(|clock| clock.is_cut) {
                " cut"
            } else {
                ""
            }
        )
    };
    for (text, expected) in [
        ("2026-03-01 12:00:00 UTC", "2026-03-01T12:00:00+00:00"),
        (
            "2026-03-01 13:00:00.5 +0100 CET",
            "2026-03-01T13:00:00.5+01:00",
        ),
        (
            "2026-03-01T12:00:00.123456789000-03:30",
            "2026-03-01T12:00:00.123456789-03:30",
        ),
        ("2026-03-01T12:00:00.0000000001", "2026-03-01T12:00:00 cut"),
        (
            "2026-03-31T03:17:37.260514+00:00",
            "2026-03-31T03:17:37.260514+00:00",
        ),
        ("2026.3.1  9:05:10,25", "2026-03-01T09:05:10.25"),
        ("20260301T120000Z", "2026-03-01T12:00:00+00:00"),
        ("20260301120000", "2026-03-01T12:00:00"),
        ("2026/03/01", "2026-03-01"),
        ("23:59:60+01", "23:59:60+01:00"),
        ("9:30", "09:30:00"),
        ("31 Jan 2024", "2024-01-31"),
        ("5-SEPT-2024 12:05 am", "2024-09-05T00:05:00"),
        (
            "Wednesday, January 31, 2024, 1:05:09\u{202f}PM",
            "2024-01-31T13:05:09",
        ),
        ("Sun, 01 Mar 2026 12:00:00 GMT", "2026-03-01T12:00:00+00:00"),
        ("12:30 PM", "12:30:00"),
    ] {
        assert_eq!(
            Parts::parse(text.as_bytes()).map(show).as_deref(),
            Some(expected),
            "{text}"
        );
    }
    let bad = [
        "",
        "2026",
        "2026-02-30",
        "2026-03/01",
        "26-03-01",
        "2026-03-01Z",
        "24:00",
        "12:00.5",
        "0:00 PM",
        "12:00 CST",
        "12:00 +0100 BC",
    ];
    assert_eq!(bad.map(|text| Parts::parse(text.as_bytes())), [None; 11]);
    let bad = [
        "31 Jan 24",
        "31 Ju 2024",
        "Jan 2024",
        "Mon, 31 Jan 2024",
        "30 Feb 2024",
        "31 Jan 20241:00",
        "31/01/2024",
        "13:00 PM",
    ];
    assert_eq!(bad.map(|text| Parts::parse(text.as_bytes())), [None; 8]);
    let in_order = |text: &str| {
        [Order::DayFirst, Order::MonthFirst]
            .map(|order| Parts::parse_in(text.as_bytes(), Some(order)).map(show))
    };
    assert_eq!(
        in_order("1.2.2024"),
        [Some("2024-02-01".into()), Some("2024-01-02".into())]
    );
    assert_eq!(
        in_order("1/31/2024 1:05 PM"),
        [None, Some("2024-01-31T13:05:00".into())]
    );
    assert_eq!(
        ["01/02/03", "1/122024"].map(in_order),
        [[None, None], [None, None]]
    );
    for (text, unit, expected) in [
        (
            "1772366400123456789",
            None,
            "2026-03-01T12:00:00.123456789+00:00",
        ),
        (
            "1772366400.0000000001",
            None,
            "2026-03-01T12:00:00+00:00 cut",
        ),
        ("-6795364578871000", None, "1754-08-30T22:43:41.129+00:00"),
        (
            "-1",
            Some(Unit::Microseconds),
            "1969-12-31T23:59:59.999999+00:00",
        ),
        (
            "1.5",
            Some(Unit::Nanoseconds),
            "1970-01-01T00:00:00.000000001+00:00 cut",
        ),
    ] {
        assert_eq!(
            Parts::from_number(text.as_bytes(), unit)
                .map(show)
                .as_deref(),
            Ok(expected),
            "{text}"
        );
    }
    assert_eq!(Parts::from_number(b"45356", None), Err(Problem::NeedsUnit));
}
