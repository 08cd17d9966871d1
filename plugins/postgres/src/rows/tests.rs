use weir_sdk::{Error, Format, Input};
use weir_table::{Converter, Fill};

use super::*;
use crate::config::tests::config;
use crate::table::{Column, Kind, Mapping};

/// Converts one record, which is JSON if `header` is empty and CSV otherwise.
fn convert(keys: &str, header: &str, record: &str) -> Result<String, String> {
    let columns = [
        ("id", "int8", Fill::Sequence),
        ("a", "text", Fill::Null),
        ("j", "json", Fill::Default),
        ("g", "int4", Fill::Generated),
    ];
    let columns = columns.map(|(name, base, fill)| Column {
        name: name.into(),
        kind: Kind {
            base: base.into(),
            has_empty: base == "text",
            ..Kind::default()
        },
        fill,
        ..Column::default()
    });
    let format = if header.is_empty() {
        Format::Json
    } else {
        Format::Csv
    };
    let input = Input {
        format,
        columns: header.split(',').map(String::from).collect(),
    };
    let mapping = config(keys)
        .and_then(|config| {
            Mapping::new(
                columns.into(),
                |column| Type::of(column, &config),
                &config.options,
                &config.relation(),
                &input,
            )
        })
        .map_err(|error| error.message)?;
    let mut out = Vec::new();
    Converter::new(CopyText, &mapping)
        .append(Some(record.as_bytes()), &mut out)
        .inspect_err(|_| assert_eq!(out, b""))
        .map_err(|reason| reason.to_string())?;
    Ok(String::from_utf8_lossy(&out).replace('\t', "|"))
}

#[test]
fn values_arrive_unchanged() {
    for (keys, header, record, row) in [
        (
            "",
            "",
            r#"{"j":{"x":"\n"},"\u0061":"\t\r\n\\."}"#,
            r#"\t\r\n\\.|{"x":"\\n"}"#,
        ),
        (
            "",
            "",
            r#"{"a":12345678901234567890123.10,"j":"1"}"#,
            r#"12345678901234567890123.10|"1""#,
        ),
        ("", "", r#"{"a":"","j":null}"#, r"|\N"),
        (
            r#""columns":{"id":"n"},"omit":["j"],"#,
            "",
            r#"{"a":true,"n":7}"#,
            "7|true",
        ),
        (
            r#""missing_fields":"set_null","unknown_fields":"ignore","#,
            "",
            r#"{"j":1,"x":2}"#,
            r"\N|1",
        ),
        (
            r#""missing_fields":"default","#,
            "",
            r#"{"a":null}"#,
            "\\N|\0",
        ),
        ("", "J ,A", "1,x", "1|x"),
        (
            r#""missing_fields":"set_null","unknown_fields":"ignore","#,
            "A,J",
            "x,1",
            "x|1",
        ),
        (r#""unknown_fields":"ignore","#, "a,J", "x,1", "x"),
        ("", "j,a", r#"\N,"\N""#, r"\N|\\N"),
        (r#""columns":{"id":"id"},"#, "id,a,j", ",,", r"\N|\N|\N"),
        (
            r#""columns":{"id":"id"},"#,
            "id,a,j",
            r#""","","""#,
            r"\N||\N",
        ),
        ("", "a,", "\"x,\"\"\n\",", r#"x,"\n"#),
        (
            r#""missing_fields":"set_null","unknown_fields":"ignore","#,
            "x,j",
            "1,2",
            r"2|\N",
        ),
    ] {
        assert_eq!(convert(keys, header, record), Ok(format!("{row}\n")));
    }
}

#[test]
fn marks_in_numbers_count_only_as_the_key_says() {
    let with = |mark: &str| format!(r#""columns":{{"id":"id"}},"omit":["a","j"],{mark}"#);
    let none = with("");
    let comma = with(r#""decimal_mark":"comma","#);
    let point = with(r#""decimal_mark":"point","#);
    for (keys, value, expected) in [
        (&comma, r#""-1.234.567,0""#, Ok("-1234567")),
        (&comma, "\"1\u{a0}234\"", Ok("1234")),
        (&comma, "1.000", Ok("1")),
        (&comma, r#""1.000""#, Ok("1000")),
        (&point, r#""1,234.00""#, Ok("1234")),
        (&comma, r#""1.5""#, Err("groups of three")),
        (&comma, r#""0.500""#, Err("groups of three")),
        (&comma, r#""1,234.5""#, Err("groups of three")),
        (&point, r#""12,34""#, Err("groups of three")),
        (&none, r#""1,234""#, Err("set `decimal_mark`")),
    ] {
        let row = convert(keys, "", &format!(r#"{{"id":{value}}}"#));
        match expected {
            Ok(number) => assert_eq!(row, Ok(format!("{number}\n")), "{value}"),
            Err(why) => assert!(
                row.as_ref().is_err_and(|said| said.contains(why)),
                "{value}: {row:?}"
            ),
        }
    }
}

#[test]
fn nothing_is_dropped_silently() {
    for (header, record, reason) in [
        ("", r#"{"a":1}"#, "\"j\" is missing"),
        (
            "",
            r#"{"a":1,"j":1,"id":1}"#,
            "no column that the sink writes",
        ),
        ("", r#"{"a":1,"j":1,"a":2}"#, "twice"),
        ("", r#"{"a":"x\u0000","j":1}"#, "NUL"),
        ("", r#"{"a":"\ud800","j":1}"#, "Unicode"),
        ("", r#"{"a":[],"j":1}"#, "nested"),
        ("", r#"{"a":1,"j":1}{}"#, "not valid JSON"),
        (
            "",
            r#"{"a":1,"j":1,"id":1}"#,
            "serial or an identity, so the rows get new numbers; to keep the values from the \
             records, set `columns: { id: id }`",
        ),
        ("", r#"{"A":1,"j":1}"#, "`columns: { a: A }`"),
        ("ID,A", "1,2", "serial or an identity"),
        ("a,A", "1,2", "no column that the sink writes"),
        ("a,g", "1,2", "no column that the sink writes"),
        ("j", "1", "\"a\" is missing"),
        ("a", "1,", "more fields"),
        ("a,j", "1", "fewer fields"),
        ("a,", "1,2", "without a name"),
        ("a", "\"1", "not closed"),
        ("a", "\"1\"2", "closing quote"),
    ] {
        assert!(
            convert("", header, record).is_err_and(|why| why.contains(reason)),
            "{record}"
        );
    }
}

#[test]
fn a_header_without_any_column_is_refused_with_its_likely_cause() {
    let lenient = r#""missing_fields":"set_null","unknown_fields":"ignore","#;
    for (header, advice) in [
        ("a;j", "`separator`"),
        ("a\tj", "`separator`"),
        ("a , j", "spaces"),
        ("1,2", "`header: false`"),
        ("Report,", "`skip_lines`"),
    ] {
        for keys in ["", lenient] {
            let refusal = convert(keys, header, "1,2");
            assert!(
                refusal
                    .as_ref()
                    .is_err_and(|why| why.contains(advice) && why.contains(&format!("{header:?}"))),
                "{refusal:?}"
            );
        }
    }
}

#[test]
fn csv_without_column_names_is_refused() -> Result<(), Error> {
    let config = config("")?;
    let mapping = Mapping::new(
        Vec::new(),
        |column| Type::of(column, &config),
        &config.options,
        &config.relation(),
        &Input {
            format: Format::Csv,
            columns: Vec::new(),
        },
    );
    assert!(mapping.is_err_and(|error| error.message.contains("set `columns` at the source")));
    Ok(())
}

#[test]
fn the_fast_path_agrees_with_the_full_parser() {
    let convert = |record: &str| convert(r#""columns":{"id":"n"},"omit":["j"],"#, "", record).ok();
    for record in [
        r#"{"n":-10.0,"a":"xn"}"#,
        r#"{"n": null, "a": true}"#,
        r#"{"n":0,"a":false}"#,
    ] {
        assert!(convert(record).is_some());
        for (at, length) in (0..record.len()).flat_map(|at| [(at, 0), (at, 1)]) {
            for typo in [
                "", "0", "-", ".", "e", "\"", "\\", "\t", "\0", " ", ",", ":", "}", "é",
            ] {
                let mut record = record.to_owned();
                record.replace_range(at..at + length, typo);
                // Only the full parser takes a leading space.
                assert_eq!(convert(&record), convert(&format!(" {record}")), "{record}");
            }
        }
    }
}
