//! The names that templates give to records.

use serde_json::json;
use weir_sdk::Input;
use weir_sdk::files::{Router, Template};

use super::rig::config;
use super::*;

fn stem(template: &str, time_field: Option<&str>, record: &str) -> Result<String, String> {
    let mut router = Router::new(
        &Template::parse(template).unwrap(),
        time_field,
        Format::Json,
        &[],
    )
    .unwrap();
    router
        .stem(record.as_bytes(), NOW_MS.get())
        .map(str::to_owned)
}

#[test]
fn date_parts_mean_the_same_as_in_strftime() {
    let found = stem(
        "%Y/%y/%m/%d/%F/%j/%G-%V/%H%M%S/%s",
        Some("t"),
        r#"{"t":"2021-01-02T03:04:05Z"}"#,
    );
    assert_eq!(
        found.unwrap(),
        "2021/21/01/02/2021-01-02/002/2020-53/030405/1609556645"
    );
}

#[test]
fn common_spellings_of_a_time_give_the_same_moment_in_utc() {
    let time = |json: &str| stem("%F_%H%M", Some("t"), &format!(r#"{{"t":{json}}}"#));
    for text in [
        "2026-03-01T12:00:00Z",
        "2026-03-02T01:00:00.5+13:00",
        "2026-03-01T12:00:00",
        "2026-03-01 12:00",
        "2026-03-01 14:00:00.123456+02",
        "2026-03-01 07:00:00 -0500",
        "2026-03-01 12:00:00 UTC",
        "2026-03-01 12:00:00,123",
        "2026/03/01 12:00:00",
        "20260301T120000Z",
        "20260301120000",
        "01/Mar/2026:13:00:00 +0100",
        "Sun, 01 Mar 2026 12:00:00 GMT",
        "March 1, 2026 12:00 PM",
        "1772366400",
    ] {
        assert_eq!(
            time(&format!("{text:?}")).as_deref(),
            Ok("2026-03-01_1200"),
            "{text}"
        );
    }
    for number in [
        "1772366400",
        "1772366400.25",
        "1.7723664e9",
        "1772366400000",
        "1772366400000000",
        "1772366400000000000",
    ] {
        assert_eq!(time(number).as_deref(), Ok("2026-03-01_1200"), "{number}");
    }
    for date in ["\"2026-03-01\"", "\"2026.3.1\"", "20260301"] {
        assert_eq!(time(date).as_deref(), Ok("2026-03-01_0000"), "{date}");
    }
    for bad in [
        "null",
        "\"\"",
        "true",
        "[]",
        "1e99",
        "2026",
        "\"NaN\"",
        "\"01/02/03\"",
        "\"2026-02-30\"",
        "\"2026-03-01 13:00 PM\"",
        "\"2026-03-01 12:00 CET\"",
    ] {
        assert!(time(bad).expect_err(bad).contains("`t`"), "{bad}");
    }
}

/// For CSV with the one column `t`.
fn router(config: &Config) -> Router {
    config
        .files
        .router(&Input {
            format: Format::Csv,
            columns: vec!["t".to_owned()],
        })
        .unwrap()
}

#[test]
fn a_number_that_is_no_plausible_time_needs_a_unit() {
    let stem = |unit: Option<&str>, number: &str| {
        let config = Config::parse(&config(
            json!({ "prefix": "%F", "time_field": "t", "time_unit": unit }),
        ))
        .unwrap();
        router(&config)
            .stem(number.as_bytes(), 0)
            .map(str::to_owned)
    };
    for number in [
        "45356",
        "45356.5",
        "0",
        "-1",
        "2024030",
        "63072000000",
        "2026030112",
        "202603011200",
    ] {
        assert!(
            stem(None, number)
                .expect_err(number)
                .contains("set `time_unit`"),
            "{number}"
        );
    }
    assert_eq!(stem(Some("s"), "0").unwrap(), "1970-01-01");
    assert_eq!(stem(Some("ms"), "63072000000").unwrap(), "1972-01-01");
    assert_eq!(stem(Some("ms"), "2026-03-01").unwrap(), "2026-03-01");
    assert!(
        stem(Some("s"), "1772366400000")
            .unwrap_err()
            .contains("Check `time_unit`")
    );
}

#[test]
fn seconds_that_spell_a_date_are_a_count_while_they_are_current() {
    let config = Config::parse(&config(json!({ "prefix": "%F", "time_field": "t" }))).unwrap();
    let mut router = router(&config);
    assert_eq!(
        router.stem(b"2026030112", 2_026_100_000_000).unwrap(),
        "2034-03-15"
    );
    assert!(
        router
            .stem(b"2026030112", 1_772_366_400_000)
            .unwrap_err()
            .contains("a date with an hour")
    );
}

#[test]
fn dates_follow_the_zone_also_when_the_clocks_change() {
    let parse = |zone: &str, of_text: Option<&str>| {
        Config::parse(&config(
            json!({ "prefix": "%F_%H_%s", "time_field": "t", "zone": zone, "time_zone": of_text }),
        ))
    };
    for (zone, of_text, time, expected) in [
        (
            "Asia/Shanghai",
            None,
            "2024-02-29T16:00:00Z",
            "2024-03-01_00_1709222400",
        ),
        (
            "+08:00",
            None,
            "2024-03-01 00:00:00",
            "2024-03-01_00_1709222400",
        ),
        (
            "+08:00",
            Some("UTC"),
            "2024-02-29 16:00:00",
            "2024-03-01_00_1709222400",
        ),
        (
            "America/New_York",
            None,
            "2024-03-01",
            "2024-03-01_00_1709269200",
        ),
        (
            "America/New_York",
            None,
            "2024-11-03T05:00:00Z",
            "2024-11-03_01_1730610000",
        ),
        (
            "America/New_York",
            None,
            "2024-11-03T06:00:00Z",
            "2024-11-03_01_1730613600",
        ),
    ] {
        let mut router = router(&parse(zone, of_text).unwrap());
        assert_eq!(
            router.stem(time.as_bytes(), 0),
            Ok(expected),
            "{time} in {zone}"
        );
    }
    assert!(
        parse("Shanghai", None)
            .unwrap_err()
            .to_string()
            .contains("`Asia/Shanghai`")
    );
    assert!(
        Config::parse(&config(json!({ "zone": "UTC" })))
            .unwrap_err()
            .to_string()
            .contains("zone needs a date")
    );
}

#[test]
fn values_stay_text() {
    for (json, expected) in [
        (r#""DE""#, "k=DE/DE"),
        ("1.50", "k=1.50/1.50"),
        ("true", "k=true/true"),
        (r#""..""#, "k=../%2E."),
        (r#""_a/%Y""#, "k=_a%2F%25Y/%5Fa%2F%25Y"),
        (r#""K\u00f6ln\n""#, "k=Köln%0A/Köln%0A"),
        ("null", "k=__HIVE_DEFAULT_PARTITION__/null"),
        (r#""""#, "k=__HIVE_DEFAULT_PARTITION__/null"),
    ] {
        assert_eq!(
            stem("k={k}/{k}", None, &format!(r#"{{"k": {json} }}"#)).unwrap(),
            expected
        );
    }
    assert_eq!(
        stem("{a.b}/{c.d}/{a.x}", None, r#"{"a":{"b":1},"c.d":2}"#).unwrap(),
        "1/2/null"
    );
    assert!(stem("{k}/o", None, &json!({ "k": "x".repeat(255) }).to_string()).is_ok());
    for (record, words) in [
        (json!({ "k": "x".repeat(256) }), "too long"),
        (json!({ "k": [] }), "`k`"),
        (json!(3), "not a JSON object"),
    ] {
        assert!(
            stem("{k}/o", None, &record.to_string())
                .unwrap_err()
                .contains(words),
            "{record}"
        );
    }
}

#[test]
fn csv_fields_are_found_by_the_header() {
    let template = Template::parse("{b}/{a}").unwrap();
    let columns = ["a".to_owned(), "b".to_owned()];
    let mut router = Router::new(&template, None, Format::Csv, &columns).unwrap();
    for (row, expected) in [
        (&b"1,2\n"[..], "2/1"),
        (b"1,23", "23/1"),
        (b"1,2,3,4\n", "2/1"),
        (b"1,2\r\n", "2/1"),
        (b"\"x,\n\"\"\",\xff\n", "%FF/x%2C%0A%22"),
        (b"1\n", "null/1"),
        (b"\"\\N\",\\N\n", "null/%5CN"),
        (b"", "null/null"),
    ] {
        assert_eq!(router.stem(row, 0).unwrap(), expected);
    }
    for (format, columns, words) in [
        (Format::Csv, &columns[..1], "no column `b`"),
        (Format::Csv, &[], "with a header"),
        (Format::Lines, &[], "needs JSON"),
    ] {
        assert!(
            Router::new(&template, None, format, columns)
                .err()
                .unwrap()
                .message
                .contains(words)
        );
    }
}

#[test]
fn a_config_that_cannot_work_is_refused_with_its_key() {
    let prefixes = [
        "../%Y", "/%Y", "%Y/", "%Y//a", "%Y/.a", "%Q", "a%", "{a", "{}", "{{a}}", "%Y a",
    ]
    .map(|text| ("prefix", text));
    for (key, value) in prefixes.into_iter().chain([
        ("time_field", "t"),
        ("time_unit", "s"),
        ("roll_interval", "0s"),
        ("roll_interval", "25h"),
        ("roll_interval", "10"),
    ]) {
        assert!(
            Config::parse(&config(json!({ key: value })))
                .unwrap_err()
                .to_string()
                .contains(key),
            "{value}"
        );
    }
}

proptest::proptest! {
    #![proptest_config(proptest::prelude::ProptestConfig { failure_persistence: None, ..Default::default() })]

    #[test]
    fn any_value_becomes_one_visible_name_that_decodes_to_it(value in "([./%_]|(?s:.)){1,20}") {
        let stem = stem("{k}/o", None, &json!({ "k": value }).to_string()).unwrap();
        let (name, rest) = stem.split_once('/').unwrap();
        assert!(rest == "o" && !name.starts_with(['.', '_']) && !name.contains(char::is_control));
        assert_eq!(percent_encoding::percent_decode_str(name).decode_utf8().unwrap(), value);
    }
}
