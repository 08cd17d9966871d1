//! What a window's configuration may say, and how times are read.

use std::time::Duration;

use weir_steps::window::{
    Aggregate, EventTime, Every, Field, TimeReader, TimeZone, Unit, Window, format_time,
};

use crate::JSON;
use crate::window::window;

#[test]
fn a_field_has_one_spelling() {
    for (written, spelling, name) in [
        (".a.b", "a.b", "a.b"),
        (r#""a".b"#, "a.b", "a.b"),
        (r#"a."b.c""#, r#"a."b.c""#, "a.b.c"),
        ("Price [EUR]", r#""Price [EUR]""#, "Price [EUR]"),
        (r#""a[0]""#, r#""a[0]""#, "a[0]"),
    ] {
        let field: Field = written.parse().unwrap();
        assert_eq!(
            (field.to_string().as_str(), field.name().as_str()),
            (spelling, name)
        );
        assert_eq!(spelling.parse(), Ok(field));
    }
    for bad in [
        "",
        ".",
        "a..b",
        "a.",
        "\"a",
        "\"a\"b",
        "a[0].b",
        &["a"; 129].join("."),
    ] {
        assert!(bad.parse::<Field>().is_err(), "{bad}");
    }
}

#[test]
fn mistakes_say_what_to_write() {
    let every = |every| {
        Window {
            every: Every::Fixed(every),
            ..window(&[], &["count"])
        }
        .check()
        .err()
    };
    for (error, expected) in [
        (
            "summ v".parse::<Aggregate>().err(),
            "one of count, sum, min",
        ),
        ("sum".parse::<Aggregate>().err(), "`sum price`"),
        (
            "count distinct v".parse::<Aggregate>().err(),
            "`count_distinct customer`",
        ),
        ("Berlin".parse::<TimeZone>().err(), "`Europe/Berlin`"),
        (
            Window {
                every: Every::Months(13),
                ..window(&[], &["count"])
            }
            .check()
            .err(),
            "to 12mo",
        ),
        (
            Window {
                every: Every::Weeks(0),
                ..window(&[], &["count"])
            }
            .check()
            .err(),
            "from 1w",
        ),
        ("+24:00".parse::<TimeZone>().err(), "+01:00"),
        ("sec".parse::<Unit>().err(), "s, ms, us or ns"),
        (
            window(&["count"], &["count"]).check().err(),
            "`count` twice",
        ),
        (
            window(&["window_end"], &["count"]).check().err(),
            "already has a field `window_end`",
        ),
        (window(&[], &[]).check().err(), "computes nothing"),
        (window(&["k"; 257], &[]).check().err(), "the limit is 256"),
        (every(Duration::ZERO), "from 1ms"),
        (every(Duration::from_micros(1500)), "whole milliseconds"),
        (every(Duration::from_hours(366 * 24 + 1)), "to 366d"),
    ] {
        assert!(
            error.as_ref().is_some_and(|error| error.contains(expected)),
            "{error:?} lacks {expected}"
        );
    }
    assert_eq!(every(Duration::from_hours(366 * 24)), None);
}

#[test]
fn the_durable_definition_does_not_change() {
    let mut window = window(&[".k", "a b"], &["count", "sum  .v.w"]);
    window.time.zone = "-0330".parse().unwrap();
    let rest = r#"by: [k, "a b"], rows: { count: count, sum: sum v.w }"#;
    assert_eq!(
        window.to_string(),
        format!(r#"time: {{ field: t, zone: "-03:30", unit: s }}, every: 1m, {rest}"#)
    );
    (window.time.zone, window.time.unit, window.every) = (
        "UTC".parse().unwrap(),
        None,
        Every::Fixed(Duration::from_millis(1500)),
    );
    assert_eq!(
        window.to_string(),
        format!("time: t, every: 1500ms, {rest}")
    );
    (window.zone, window.every) = ("asia/shanghai".parse().unwrap(), Every::Months(3));
    assert_eq!(
        window.to_string(),
        format!(r#"time: t, every: 3mo, zone: "Asia/Shanghai", {rest}"#)
    );
}

#[test]
fn a_window_includes_its_start_also_before_1970() {
    let starts =
        [-60_001, -60_000, -1, 0, 59_999, 60_000].map(|time| window(&[], &[]).bounds(time).start);
    assert_eq!(starts, [-120_000, -60_000, -60_000, 0, 0, 60_000]);
}

fn read(value: &str, unit: &str) -> Result<i64, String> {
    let time = EventTime {
        field: "t".parse().unwrap(),
        zone: "+01:00".parse().unwrap(),
        unit: unit.parse().ok(),
        takes_first_occurrence: false,
    };
    TimeReader::new(&time, &JSON)
        .unwrap()
        .read(Some(format!(r#"{{"t":{value}}}"#).as_bytes()))
        .map(|(ms, _)| ms)
}

#[test]
fn times_are_read_in_their_zone_and_rounded_down() {
    for (text, unit, expected) in [
        ("2024-03-01 00:00:00", "", "2024-02-29T23:00:00Z"),
        ("2024-01-01T12:00:00.5Z", "s", "2024-01-01T12:00:00.500Z"),
        (
            "2024-01-01t12:00:59.9999999-05:30",
            "",
            "2024-01-01T17:30:59.999Z",
        ),
        ("2024-01-01 12:00:00+02", "", "2024-01-01T10:00:00Z"),
        ("1969-12-31 12:00:00 +0200", "", "1969-12-31T10:00:00Z"),
        ("2016-12-31 23:59:60 UTC", "", "2016-12-31T23:59:59.999Z"),
        ("2024-03-01", "s", "2024-02-29T23:00:00Z"),
        ("01/Mar/2024:12:00:00 +0000", "", "2024-03-01T12:00:00Z"),
        ("Fri, 01 Mar 2024 12:00:00 GMT", "", "2024-03-01T12:00:00Z"),
        ("1704110400000", "", "2024-01-01T12:00:00Z"),
        ("1704110400.25", "s", "2024-01-01T12:00:00.250Z"),
        ("1.7041104e12", "ms", "2024-01-01T12:00:00Z"),
        ("-1", "us", "1969-12-31T23:59:59.999Z"),
        ("1704110459999999999", "ns", "2024-01-01T12:00:59.999Z"),
    ] {
        assert_eq!(
            format_time(read(&format!("\"{text}\""), unit).unwrap()),
            expected
        );
    }
    let first = -62_135_596_800_000;
    let last = 253_402_300_799_999;
    let mut random = fastrand::Rng::with_seed(1);
    for time in (0..1000)
        .map(|_| random.i64(first..last))
        .chain([first, last])
    {
        assert_eq!(read(&format!("\"{}\"", format_time(time)), ""), Ok(time));
    }
}

#[test]
fn an_unreadable_time_has_a_reason() {
    for text in [
        "",
        "01/02/2024",
        "2023-02-29 00:00:00",
        "2024-01-01 24:00:00",
        "2024-01-01 12:00:00.",
        "2024-01-01 12:00:00 CET",
    ] {
        assert!(
            read(&format!("\"{text}\""), "s")
                .unwrap_err()
                .contains("must be a time"),
            "{text}"
        );
    }
    assert!(
        read("null", "")
            .unwrap_err()
            .starts_with("`t` is missing or null")
    );
    assert!(read("45356", "").unwrap_err().contains("needs a unit"));
    assert!(
        read("1704110400000", "s")
            .unwrap_err()
            .contains("Check the `unit`")
    );
    assert!(
        read("\"0000-12-31 23:59:59Z\"", "")
            .unwrap_err()
            .contains("years 1 to 9999")
    );
}
