use std::io::Read as _;

use serde_json::{Value, json};
use weir_sdk::testing::batch;
use weir_sdk::{Error, ErrorKind, Format, Framing, RecordBatch};

use super::{call, open};

/// The media type and the body.
fn sent(format: Format, keys: &Value, batches: &[RecordBatch]) -> Result<String, Error> {
    let call = call(format, keys, batches)?.unwrap();
    let (_, media_type) = call
        .headers
        .iter()
        .find(|(name, _)| name == "content-type")
        .unwrap();
    Ok(format!(
        "{media_type} {}",
        String::from_utf8_lossy(call.body.bytes())
    ))
}

fn framed(first: u64, lines: &[&str]) -> RecordBatch {
    RecordBatch {
        framing: Framing::LineFeed,
        ..batch("a", first, lines.iter().copied())
    }
}

#[test]
fn a_body_does_not_depend_on_batches_or_framing() {
    let cuts = [
        vec![framed(0, &["1\n", "\"b\"\n", "3\n"])],
        vec![batch("a", 0, ["1", "\"b\""]), framed(2, &["3\n"])],
    ];
    for (format, keys, expected) in [
        (
            Format::Json,
            json!({}),
            "application/x-ndjson 1\n\"b\"\n3\n",
        ),
        (
            Format::Json,
            json!({ "body": "array" }),
            "application/json [1,\"b\",3]",
        ),
        (
            Format::Json,
            json!({ "body": "array", "wrap": "a\"" }),
            r#"application/json {"a\"":[1,"b",3]}"#,
        ),
        (
            Format::Lines,
            json!({}),
            "text/plain; charset=utf-8 1\n\"b\"\n3\n",
        ),
        (
            Format::Opaque,
            json!({}),
            "application/octet-stream 1\n\"b\"\n3\n",
        ),
        (Format::Csv, json!({}), "text/csv id,\"a,b\"\n1\n\"b\"\n3\n"),
        (
            Format::Csv,
            json!({ "csv_header": false }),
            "text/csv 1\n\"b\"\n3\n",
        ),
    ] {
        cuts.iter()
            .for_each(|cut| assert_eq!(sent(format, &keys, cut).unwrap(), expected));
    }
}

#[test]
fn line_feeds_in_json_become_spaces_and_stay_in_quoted_csv() {
    let pretty = [batch("a", 0, ["{\n \"a\": 1.0\n}\n", "2\n"])];
    assert_eq!(
        sent(Format::Json, &json!({}), &pretty).unwrap(),
        "application/x-ndjson {  \"a\": 1.0 }\n2\n"
    );
    assert_eq!(
        sent(
            Format::Csv,
            &json!({ "csv_header": false }),
            &[batch("a", 0, ["1,\"a\nb\""])]
        )
        .unwrap(),
        "text/csv 1,\"a\nb\"\n"
    );
}

#[test]
fn a_record_that_would_change_its_neighbours_is_bad_data() {
    let array = json!({ "body": "array", "wrap": "rows" });
    for (format, keys, record) in [
        (Format::Json, &json!({}), Some("1\n2")),
        (Format::Json, &json!({}), Some("\"a\nb\"")),
        (Format::Json, &array, Some("1,2")),
        (Format::Json, &array, Some("1],\"admin\":[1")),
        (Format::Json, &array, Some("")),
        (Format::Lines, &json!({}), Some("a\nb")),
        (Format::Csv, &json!({}), Some("1,\"a")),
        (Format::Json, &json!({}), None),
    ] {
        let error = sent(format, keys, &[batch("a", 6, [Some("0"), record])]).unwrap_err();
        assert!(
            error.kind == ErrorKind::BadData && error.message.starts_with("the record a:7 "),
            "{record:?}: {error:?}"
        );
    }
}

#[test]
fn skipped_nulls_leave_no_trace_and_need_no_request() {
    let keys = json!({ "nulls": "skip", "body": "array" });
    assert_eq!(
        sent(
            Format::Json,
            &keys,
            &[batch("a", 0, [None, Some("1"), None])]
        )
        .unwrap(),
        "application/json [1]"
    );
    assert!(
        call(Format::Json, &keys, &[batch("a", 0, [None::<&str>])])
            .unwrap()
            .is_none()
    );
    let mut lines = framed(0, &["1\n", "\n", "\n"]);
    lines.values.absent = vec![1];
    assert_eq!(
        sent(Format::Lines, &json!({ "nulls": "skip" }), &[lines]).unwrap(),
        "text/plain; charset=utf-8 1\n\n"
    );
}

#[test]
fn one_record_goes_as_it_is_and_an_owed_part_of_two_is_refused() {
    let keys = json!({ "body": "record" });
    assert_eq!(
        sent(Format::Opaque, &keys, &[batch("a", 0, ["a\nb\n"])]).unwrap(),
        "application/octet-stream a\nb\n"
    );
    assert_eq!(
        sent(Format::Json, &keys, &[framed(0, &["{}\n"])]).unwrap(),
        "application/json {}"
    );
    assert_eq!(
        sent(
            Format::Json,
            &keys,
            &[batch("a", 0, ["1"]), batch("b", 0, ["2"])]
        )
        .unwrap_err()
        .kind,
        ErrorKind::Refused
    );
}

#[test]
fn gzip_is_named_and_gives_the_same_bytes_each_time() {
    let packed = || {
        call(
            Format::Json,
            &json!({ "gzip": true }),
            &[batch("a", 0, ["1", "2"])],
        )
        .unwrap()
        .unwrap()
    };
    let (first, mut text) = (packed(), String::new());
    flate2::read::GzDecoder::new(first.body.bytes())
        .read_to_string(&mut text)
        .unwrap();
    assert_eq!(
        (text.as_str(), first.body.bytes()),
        ("1\n2\n", packed().body.bytes())
    );
    assert_eq!(
        first.body.bytes().get(4..8),
        Some(&[0_u8; 4][..]),
        "the header has no time"
    );
    assert!(
        first
            .headers
            .contains(&("content-encoding".into(), "gzip".into()))
    );
}

#[test]
fn the_fullest_part_fits_max_bytes() {
    for (shape, max_records) in [
        (json!({}), 7),
        (json!({}), 1000),
        (json!({ "body": "array", "wrap": "rows" }), 1000),
    ] {
        let mut keys = json!({ "max_bytes": 200, "max_records": max_records });
        keys.as_object_mut()
            .unwrap()
            .extend(shape.as_object().unwrap().clone());
        let room = open(&keys).unwrap().1.max_batch_bytes as usize;
        let count = room.min(max_records);
        let last = "1".repeat(room - count + 1);
        let records = std::iter::repeat_n("1", count - 1).chain([last.as_str()]);
        let length = call(Format::Json, &keys, &[batch("a", 0, records)])
            .unwrap()
            .unwrap()
            .body
            .bytes()
            .len();
        assert!((195..=200).contains(&length), "{keys}: {length}");
    }
}
