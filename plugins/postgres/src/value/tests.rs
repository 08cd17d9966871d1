use super::*;
use crate::config::tests::config;
use crate::ddl::HEADER;
use crate::table::Kind;

/// The column `c`. A type may end in `range` and `[]`.
fn column(name: &str, modifier: i32, keys: &str) -> Result<Type, Error> {
    let is_array = name.ends_with("[]");
    let is_range = name.contains("range");
    let point = name.contains(',').then_some(',');
    let kind = Kind {
        base: name.replace("range", "").replace(['[', ']', ','], ""),
        is_array,
        is_range,
        modifier,
        point,
        ..Kind::default()
    };
    Type::of(
        &Column {
            name: "c".into(),
            kind,
            ..Column::default()
        },
        &config(keys)?,
    )
}

fn write(kind: &Type, value: &str) -> Result<String, String> {
    let mut out = Vec::new();
    kind.write(value.as_bytes(), &mut out)
        .map(|()| String::from_utf8_lossy(&out).into())
        .map_err(|why| why.to_string())
}

#[test]
fn a_value_passes_only_if_the_server_keeps_it() -> Result<(), Error> {
    let scale = |scale: i32| (10 << 16 | scale & 0x7ff) + HEADER;
    for (base, modifier, kept, changed) in [
        (
            "numeric",
            scale(2),
            "1.23|-1.2300|1.234e1|100e-4|0e-9|NaN",
            "1.234|1e-3| .001 |1e-99999999999",
        ),
        ("numeric", scale(-2), "1200|0|1.2e3", "1210|100.1|0x100"),
        ("money", 2, "1.50", "|1,5|1.505"),
        (
            "float4",
            -1,
            "0.1|16777216|-Infinity|1e10",
            "16777217|3.14159265358979|1.2e-45",
        ),
        (
            "float8",
            -1,
            "0.30000000000000004|0.10000000000000001|0.0000000000000000",
            "9007199254740993|1e999",
        ),
        ("varchar", 2 + HEADER, "é |ab", "ab "),
        (
            "date",
            -1,
            "2024-01-31|infinity",
            "01/02/03|01-02-03|today|2024-01-31 10:00|",
        ),
        (
            "timestamp",
            0,
            "2024-01-31|2024-01-31T10:00:00.000",
            "2024-01-31 10:00:00.5|2016-12-31 23:59:60",
        ),
        (
            "timestamptz",
            -1,
            "2024-01-31 10:00:00.123456+01:00|2024-01-31 10:00",
            "2024-01-31 10:00 IST|2024-01-31 10:00:00.1234567Z",
        ),
        ("time", -1, "10:00", "now|10:00+01|10:00.5|2024-01-31 10:00"),
        ("interval", 0x7fff << 16 | 1, "1.5 s", "1.55 s"),
        ("numeric[]", scale(1), "{1.5, NULL}", r#"{1,"1.55"}"#),
        (
            "daterange[]",
            -1,
            r#"[2024-01-01,)|empty|{"[2024-01-01,2024-01-02)"}"#,
            "[2024-01-01,today)",
        ),
        ("varchar[]", 3 + HEADER, r#"{"a, ", b}"#, r#"{"a,\" "}"#),
    ] {
        let kind = column(base, modifier, "")?;
        kept.split('|').for_each(|value| {
            assert!(
                write(&kind, value).is_ok_and(|out| out.starts_with(value)),
                "{base} {value}"
            )
        });
        changed
            .split('|')
            .for_each(|value| assert!(write(&kind, value).is_err(), "{base} {value}"));
    }
    Ok(())
}

#[test]
fn a_value_is_spelled_for_the_server_and_rounded_only_on_request() -> Result<(), Error> {
    let round = r#""round":["c"],"#;
    let seconds = r#""time_unit":"s","#;
    let base64 = r#""binary":"base64","#;
    for (base, modifier, keys, value, expected) in [
        ("int4", -1, "", "3.0", Ok("3")),
        ("int4", -1, "", "-1.2e3", Ok("-1200")),
        ("int4", -1, "", "1.5", Err("`round`")),
        ("int4", -1, round, "-2.5", Ok("-3")),
        ("int4", -1, round, "-0.49999999999999999999", Ok("0")),
        ("int4", -1, round, "1e-99", Ok("0")),
        ("money", 0, "", "1500.00", Ok("1500")),
        ("money", 0, "", "1500.5", Err("`round`")),
        ("money,", 2, round, "-0.995", Ok("-1,00")),
        ("money,[]", 2, "", "{1.5,NULL}", Ok(r#"{"1,50",NULL}"#)),
        ("date", -1, "", "2026/03/01", Ok("2026-03-01")),
        ("date", -1, "", "2026-03-01T00:00:00.000Z", Ok("2026-03-01")),
        (
            "date",
            -1,
            "",
            "2026-03-01T00:00:00+01:00",
            Err("only the date"),
        ),
        (
            "date",
            -1,
            round,
            "2026-03-01T23:59:59-05:00",
            Ok("2026-03-01"),
        ),
        (
            "timestamp",
            -1,
            "",
            "2026-03-01T12:00:00Z",
            Ok("2026-03-01T12:00:00"),
        ),
        (
            "timestamp",
            -1,
            "",
            "2026-03-01 12:00:00,5+00:00",
            Ok("2026-03-01T12:00:00.5"),
        ),
        (
            "timestamp",
            -1,
            round,
            "2026-03-01 12:00:00+01",
            Ok("2026-03-01T11:00:00"),
        ),
        (
            "timestamp",
            0,
            round,
            "2026-12-31 23:59:59.9",
            Ok("2026-12-31T23:59:59"),
        ),
        (
            "timestamp",
            3,
            round,
            "2016-12-31 23:59:60",
            Ok("2016-12-31T23:59:59.999"),
        ),
        ("date", -1, "", "31 Jan 2024", Ok("2024-01-31")),
        ("date", -1, "", "31.01.2024", Err("set `date_order`")),
        (
            "date",
            -1,
            r#""date_order":"dmy","#,
            "1/2/2024",
            Ok("2024-02-01"),
        ),
        (
            "date",
            -1,
            r#""date_order":"dmy","#,
            "1/31/2024",
            Err("does not match `date_order`"),
        ),
        (
            "timestamp",
            -1,
            r#""date_order":"mdy","#,
            "1/2/2024 1:05 PM",
            Ok("2024-01-02T13:05:00"),
        ),
        (
            "timestamp",
            -1,
            "",
            "202603011200",
            Err("a date with an hour"),
        ),
        ("date", -1, "", "46095", Err("day number in a `map` step")),
        ("timestamp", -1, "", "1772366400", Err("`time_unit`")),
        (
            "timestamp",
            -1,
            seconds,
            "1772366400.25",
            Ok("2026-03-01T12:00:00.25"),
        ),
        (
            "timestamp",
            -1,
            seconds,
            "1772366400000",
            Err("check `time_unit`"),
        ),
        ("timestamptz", -1, "", "2026-03-01", Ok("2026-03-01T00:00Z")),
        (
            "timestamptz",
            -1,
            "",
            "2026-03-01 13:00:00 +0100",
            Ok("2026-03-01T13:00:00+01:00"),
        ),
        (
            "timestamptz",
            -1,
            round,
            "2026-03-01T12:00:00.123456789Z",
            Ok("2026-03-01T12:00:00.123456+00:00"),
        ),
        (
            "timestamptzrange[]",
            -1,
            "",
            r#"{"[\"2026-03-01 12:00\",)"}"#,
            Ok(r#"{"[\"2026-03-01 12:00Z\",)"}"#),
        ),
        (
            "timestamptzrange[]",
            -1,
            "",
            r#"["[2026-03-01,infinity)"]"#,
            Ok(r#"{"[2026-03-01T00:00Z,infinity)"}"#),
        ),
        (
            "text[]",
            -1,
            "",
            r#"["a\"\\", null, "NULL", 1]"#,
            Ok(r#"{"a\"\\",NULL,"NULL","1"}"#),
        ),
        ("text[]", -1, "", "[0:1]={a,b}", Ok("[0:1]={a,b}")),
        ("text[]", -1, "", "[{}]", Err("nested")),
        (
            "int4[]",
            -1,
            "",
            "[[1,2.0],[3,4]]",
            Ok(r#"{{"1","2"},{"3","4"}}"#),
        ),
        ("int4[]", -1, "", "[[[[[[[1]]]]]]]", Err("nested")),
        ("jsonb[]", -1, "", r#"[[1],"a"]"#, Ok(r#"{"[1]","\"a\""}"#)),
        ("vector[]", -1, "", "[[0.1, -2]]", Ok(r#"{"[0.1,-2]"}"#)),
        ("vector[]", -1, "", "[[0.123456789012]]", Err("`round`")),
        ("vector[]", -1, round, "[[null]]", Err("only numbers")),
        (
            "halfvec[]",
            -1,
            "",
            "[[0,0.1,0.0999755859375]]",
            Ok(r#"{"[0,0.1,0.0999755859375]"}"#),
        ),
        ("halfvec[]", -1, "", "[[0.12345]]", Err("`round`")),
        ("bytea", -1, base64, "AP8=", Ok(r"\x00ff")),
        ("bytea", -1, base64, "_w", Ok(r"\xff")),
        ("bytea", -1, base64, r"\x00", Err("not base64")),
    ] {
        let written = write(&column(base, modifier, keys)?, value);
        match expected {
            Ok(text) => assert_eq!(written, Ok(text.into()), "{base} {value}"),
            Err(why) => assert!(
                written.as_ref().is_err_and(|said| said.contains(why)),
                "{base} {value}: {written:?}"
            ),
        }
    }
    Ok(())
}
