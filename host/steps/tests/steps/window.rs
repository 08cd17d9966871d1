//! The rules of keys and aggregates, case by case.

use std::sync::Arc;
use std::time::Duration;

use weir_records::{Batch, BatchBuilder, Input};
use weir_steps::codes::STEP_INPUT;
use weir_steps::window::{
    Added, Adder, EventTime, Every, Groups, MAX_VALUE_BYTES, Retiming, Window,
};

use crate::{JSON, LINES, csv, split, texts};

pub(crate) const ALL: [&str; 8] = [
    "count v",
    "sum v",
    "min v",
    "max v",
    "avg v",
    "first v",
    "last v",
    "count_distinct v",
];

/// A minute by the seconds in `t`. Each result has the name of its function.
pub(crate) fn window(by: &[&str], rows: &[&str]) -> Window {
    Window {
        time: EventTime {
            field: "t".parse().unwrap(),
            zone: Default::default(),
            unit: "s".parse().ok(),
            takes_first_occurrence: false,
        },
        every: Every::Fixed(Duration::from_secs(60)),
        zone: Default::default(),
        by: by.iter().map(|field| field.parse().unwrap()).collect(),
        rows: rows
            .iter()
            .map(|row| {
                (
                    row.split(' ').next().unwrap().to_owned(),
                    row.parse().unwrap(),
                )
            })
            .collect(),
    }
}

pub(crate) fn batch(records: &[impl AsRef<[u8]>]) -> Batch {
    let mut batch = BatchBuilder::default();
    records.iter().for_each(|record| {
        batch.push(
            Some(record.as_ref()).filter(|record| record != b"NULL"),
            None,
        )
    });
    batch.finish(split(), 0)
}

pub(crate) fn add(window: &Window, input: &Input, records: &[impl AsRef<[u8]>]) -> (Groups, Added) {
    let mut groups = Groups::default();
    let added = Adder::new(Arc::new(window.clone()), input, false)
        .unwrap()
        .add(&mut groups, &batch(records), None, None);
    (groups, added)
}

/// The rows without their bounds and braces, and then the reasons of rejections.
pub(crate) fn results(window: &Window, input: &Input, records: &[impl AsRef<[u8]>]) -> Vec<String> {
    let (mut groups, added) = add(window, input, records);
    let rows = groups.close(window, i64::MAX).rows;
    let rows = rows.iter().flat_map(texts).map(|row| {
        row.splitn(3, ',')
            .last()
            .unwrap()
            .strip_suffix('}')
            .unwrap()
            .to_owned()
    });
    rows.chain(added.rejected.into_iter().map(|rejection| rejection.reason))
        .collect()
}

#[test]
fn a_local_time_that_could_lie_in_two_windows_is_rejected_unless_the_first_is_chosen() {
    let times = [
        "01:59:59",
        "02:00:00",
        "02:59:59",
        "02:30:00+02:00",
        "03:00:00",
    ];
    let records = times.map(|time| format!(r#"{{"t":"2026-10-25 {time}"}}"#));
    for (hours, takes_first, rejected) in
        [(1, false, &[1, 2][..]), (1, true, &[]), (24, false, &[])]
    {
        let mut window = window(&[], &["count"]);
        window.every = Every::Fixed(Duration::from_hours(hours));
        window.zone = "Europe/Berlin".parse().unwrap();
        window.time.zone = window.zone.clone();
        window.time.takes_first_occurrence = takes_first;
        let (_, added) = add(&window, &JSON, &records);
        let indexes = Vec::from_iter(added.rejected.iter().map(|it| it.index));
        assert_eq!(indexes, rejected, "{hours} {takes_first}");
    }
}

fn over(window: &Window, values: &[&str]) -> Vec<String> {
    results(
        window,
        &JSON,
        &values
            .iter()
            .map(|value| format!(r#"{{"t":0,"v":{value}}}"#))
            .collect::<Vec<_>>(),
    )
}

#[test]
fn results_are_exact() {
    let cases: &[(&str, &[&str], &str)] = &[
        ("sum", &["0.1", "0.2"], "0.3"),
        (
            "sum",
            &[
                "15e-1",
                "\" +01.50 \"",
                "\".5\"",
                "\"5.\"",
                "0.315E+2",
                "null",
                "\"\"",
            ],
            "40",
        ),
        (
            "sum",
            &["9007199254740993", "18446744073709551616"],
            "18455751272964292609",
        ),
        (
            "sum",
            &["0.0000000005", "0.00000000049", "1e-999999", "0e999999"],
            "0.000000001",
        ),
        ("sum", &["-0.9999999995"], "-1"),
        (
            "sum",
            &["9e28", "9e28", "9e28", "1e-9"],
            "270000000000000000000000000000.000000001",
        ),
        (
            "sum",
            &["-9e28", "-9e28", "-9e28"],
            "-270000000000000000000000000000",
        ),
        ("sum", &["9e28", "9e28", "-9e28", "-9e28"], "0"),
        (
            "avg",
            &["-9e28", "-9e28", "-8e28"],
            "-86666666666666666666666666666.666666667",
        ),
        ("avg", &["-1e-9", "0", "null"], "-0.000000001"),
        ("avg", &["-1e-9", "0", "0"], "0"),
        ("avg", &["null"], "null"),
        ("min", &["\"10\"", "\"9\""], "9"),
        ("max", &["-2", "-10"], "-2"),
        ("count", &["null", "\"\""], "0"),
        ("count", &["false", "[]", "0"], "3"),
        ("first", &["null", "\"b\"", "\"a\"", "\"c\""], "\"b\""),
        ("last", &["102", "99", "100", "null"], "100"),
        (
            "max",
            &[
                "\"2024-03-01 12:00+01\"",
                "\"1 Mar 2024 11:30\"",
                "\"2024-03-01\"",
            ],
            "\"1 Mar 2024 11:30\"",
        ),
        (
            "min",
            &[
                "\"2024-03-01T00:00:00.0002Z\"",
                "\"2024-03-01T00:00:00.0001Z\"",
            ],
            "\"2024-03-01T00:00:00.0001Z\"",
        ),
        ("min", &["\"1969-01-01\"", "5", "\"1968-01-01\""], "5"),
        ("max", &["5", "\"1969-01-01\"", "6"], "\"1969-01-01\""),
        ("count_distinct", &["null", "\"\""], "0"),
        ("count_distinct", &["1", "1.0"], "1"),
        (
            "count_distinct",
            &["1", "\"1\"", "\"a\"", "\"\\u0061\"", "true", "1e0"],
            "4",
        ),
        ("last", &["[1,\n \"a \\\" b\" ]"], r#"[1,"a \" b"]"#),
    ];
    for (function, values, expected) in cases {
        assert_eq!(
            over(&window(&[], &[&format!("{function} v")]), values),
            [format!("\"{function}\":{expected}")],
            "{values:?}"
        );
    }
}

#[test]
fn a_value_that_a_function_cannot_take_names_the_way_out() {
    assert!(over(&window(&[], &["max v"]), &["\"ada\""])[0].contains("use `first` or `last`"));
    assert!(over(&window(&[], &["count_distinct v"]), &["[]"])[0].contains("an object or a list"));
}

#[test]
fn first_and_last_go_by_the_full_time_and_take_their_fields_from_one_record() {
    let mut window = window(&[], &[]);
    let rows = [
        ("a", "first p"),
        ("b", "first s"),
        ("y", "last p"),
        ("z", "last s"),
        ("n", "last_non_null s"),
        ("m", "first_non_null p"),
    ];
    window.rows = rows
        .map(|(name, row)| (name.to_owned(), row.parse().unwrap()))
        .into();
    let records = [
        r#"{"t":1.000009,"p":100}"#,
        r#"{"t":1.000001,"s":1}"#,
        r#"{"t":1.000005,"p":99,"s":2}"#,
        r#"{"t":2}"#,
    ];
    assert_eq!(
        results(&window, &JSON, &records),
        [r#""a":null,"b":1,"y":100,"z":null,"n":2,"m":99"#]
    );
}

#[test]
fn distinct_values_count_towards_the_memory() {
    let records: Vec<_> = (0..2000)
        .map(|value| format!(r#"{{"t":0,"v":"{:098}"}}"#, value % 1000))
        .collect();
    assert_eq!(
        add(&window(&[], &["count_distinct v"]), &JSON, &records)
            .0
            .memory()
            / 1000,
        100 + 48
    );
}

#[test]
fn a_record_has_its_own_time_or_else_the_one_before_the_filter() {
    let mut adder = Adder::new(Arc::new(window(&[], &["count"])), &JSON, true).unwrap();
    for (record, earlier, expected) in [
        (r#"{"t":1}"#, Ok((1000, 0)), (1000, Retiming::Kept)),
        (r#"{"t":"a label"}"#, Ok((1000, 0)), (1000, Retiming::Kept)),
        (r#"{"t":2}"#, Ok((1000, 0)), (2000, Retiming::Changed)),
        (r#"{"t":2}"#, Err(String::new()), (2000, Retiming::Changed)),
    ] {
        let added = adder.add(
            &mut Groups::default(),
            &batch(&[record]),
            Some(&[earlier]),
            None,
        );
        assert_eq!((added.times[0], added.retiming), expected, "{record}");
    }
}

#[test]
fn equal_values_are_one_key_and_no_key_is_rounded() {
    // The first spelling is the row's.
    let keys: &[&[&str]] = &[
        &["\"\""],
        &["\"1\""],
        &["\"null\""],
        &[r#""ü/\n😀""#, r#""\u00fc\/\u000a\ud83d\ude00""#],
        &["-12.5", "-1250e-2"],
        &["0", "-0.0", "0e5"],
        &["0.00000000001", "1e-11"],
        &["1", "1.0", "10e-1", "0.1E1"],
        &["100", "1e2"],
        &["1234567890123456789012345678901234567890123"],
        &["1234567890123456789012345678901234567890124"],
        &["15e999999", "1.50e1000000"],
        &["null"],
        &["true"],
    ];
    let expected: Vec<_> = keys
        .iter()
        .map(|same| format!(r#""v":{},"count":{}"#, same[0], same.len()))
        .collect();
    assert_eq!(over(&window(&["v"], &["count"]), &keys.concat()), expected);
    let pairs = [r#"{"t":0,"a":1,"b":23}"#, r#"{"t":0,"a":12,"b":3}"#];
    assert_eq!(
        results(&window(&["a", "b"], &[]), &JSON, &pairs),
        [r#""a":1,"b":23"#, r#""a":12,"b":3"#]
    );
}

#[test]
fn a_path_finds_only_its_own_field() {
    let records = [
        r#"{"t":0,"\u0061":{"b":1},"b":2}"#,
        r#"{"t":0}"#,
        r#"{"t":0,"a":{"b":null}}"#,
        r#"{"t":0,"a":[{"b":3}],"c":{"a":{"b":4}}}"#,
        r#"{"t":0,"a":{"b":5},"a":6}"#,
    ];
    assert_eq!(
        results(&window(&["a.b"], &["count a"]), &JSON, &records),
        [r#""a.b":1,"count":1"#, r#""a.b":null,"count":3"#]
    );
}

#[test]
fn csv_fields_are_text_or_null() {
    let rows = [
        "0,1,2.5",
        "\"0\",\"1\",\"3\"\r\n",
        "0,1,",
        "0,,1",
        "0,\\N,\\N",
        "0,\"\\N\",1",
        "0,1",
    ];
    let expected = [
        r#""a.b":"","avg":1"#,
        r#""a.b":"1","avg":2.75"#,
        r#""a.b":"\\N","avg":1"#,
        r#""a.b":null,"avg":null"#,
        "the row has 2 fields, and the header has 3",
    ];
    assert_eq!(
        results(
            &window(&["a.b"], &["avg Unit Price"]),
            &csv(&["t", "a.b", "Unit Price"]),
            &rows
        ),
        expected
    );
}

#[test]
fn a_rejected_record_changes_nothing() {
    let window = window(&["k"], &["count", "last t", "sum v"]);
    let good = r#"{"t":1,"v":1}"#;
    for (record, reason) in [
        ("NULL", "tombstone"),
        ("[]", "not a JSON object"),
        (r#"{"t":2,"v":1,"x":tru}"#, "see its byte 18"),
        (r#"{"t":2,"v":1"#, "ends too early"),
        (
            r#"{"t":2,"v":"1,5"}"#,
            "`v` is \"1,5\", but it must be a number",
        ),
        (r#"{"t":2,"v":"NaN"}"#, "must be a number"),
        (r#"{"t":2,"v":"-."}"#, "must be a number"),
        (r#"{"t":99,"v":1e29}"#, "at most 29 digits"),
        (r#"{"t":2,"k":{}}"#, "an object or a list"),
        (r#"{"t":2,"k":1e9999999999}"#, "exponent is too large"),
        (r#"{"t":2,"k":"\ud800"}"#, "not valid UTF-8"),
        (
            &format!(r#"{{"t":2,"k":"{}"}}"#, "x".repeat(MAX_VALUE_BYTES)),
            "the limit is 65536",
        ),
        (&"[".repeat(100_000), "128 levels"),
    ] {
        let (
            groups,
            Added {
                times, rejected, ..
            },
        ) = add(&window, &JSON, &[good, good, record]);
        assert!(
            matches!(&rejected[..], [only] if only.index == 2 && only.reason.contains(reason) && only.reason.len() < 200),
            "{rejected:?}"
        );
        assert_eq!(
            (bytes(&groups), times),
            (bytes(&add(&window, &JSON, &[good, good]).0), vec![1000; 2])
        );
    }
}

#[test]
fn a_record_is_late_exactly_if_its_window_closes() {
    let window = Arc::new(window(&[], &["count"]));
    let mut groups = Groups::default();
    let times = [
        Ok((59_999, 0)),
        Ok((120_000, 0)),
        Err("no time".to_owned()),
        Ok((60_000, 0)),
    ];
    let mut adder = Adder::new(window.clone(), &JSON, true).unwrap();
    let added = adder.add(&mut groups, &batch(&["{}"; 4]), Some(&times), Some(60_000));
    assert_eq!(
        (
            added.late,
            added.times.into_iter().max(),
            added.rejected[0].reason.as_str()
        ),
        (vec![0], Some(120_000), "no time")
    );
    assert_eq!(
        groups.windows().rev().collect::<Vec<_>>(),
        [(120_000, 1), (60_000, 1)]
    );
    assert!(groups.close(&window, 60_000).rows.is_empty());
    assert_eq!(
        (groups.close(&window, 60_001).records, groups.records()),
        (1, 1)
    );
    assert_eq!(
        adder
            .add(
                &mut groups,
                &batch(&["{}"]),
                Some(&[Ok((119_000, 0))]),
                Some(60_001)
            )
            .late,
        [0]
    );
}

#[test]
fn a_window_must_fit_its_input() {
    let open = |input: &Input, times_given| {
        Adder::new(Arc::new(window(&["k"], &["sum v"])), input, times_given)
    };
    assert_eq!(open(&LINES, false).unwrap_err().code, STEP_INPUT);
    assert_eq!(
        open(&csv(&["k", "v"]), false).unwrap_err().message,
        "window: the input has no column `t`. Its columns are: k, v"
    );
    assert!(open(&csv(&["k", "v"]), true).is_ok() && open(&csv(&[]), false).is_ok());
}

#[test]
fn many_keys_take_the_documented_memory_and_close_in_pieces() {
    let window = window(&["k"], &["count"]);
    let records: Vec<_> = (0..2500)
        .map(|key| format!(r#"{{"t":0,"k":"{key:0997}"}}"#))
        .collect();
    let (mut groups, _) = add(&window, &JSON, &records);
    assert_eq!(groups.memory() / 2500, 112 + 1000 + 48);
    let pieces = groups.close(&window, 1).rows;
    let rows: Vec<_> = pieces.iter().flat_map(texts).collect();
    assert!(rows.is_sorted() && pieces.iter().all(|piece| piece.bytes.len() <= 1 << 20));
    assert_eq!((pieces.len(), rows.len(), groups.memory()), (3, 2500, 0));
}

pub(crate) fn bytes(groups: &Groups) -> Vec<u8> {
    postcard::to_vec(groups).unwrap()
}

#[test]
fn the_durable_format_does_not_change() {
    let window = window(
        &["k"],
        &[
            "count",
            "sum v",
            "min v",
            "last v",
            "max none",
            "count_distinct k",
            "count_distinct n",
        ],
    );
    let records = [1, 2].map(|n| format!(r#"{{"t":60,"k":"a","v":3e-9,"n":{n}}}"#));
    let hash = twox_hash::XxHash3_64::oneshot(records[1].as_bytes()).to_be_bytes();
    let parts: [&[u8]; 14] = [
        &[1, 0xc0, 0xa9, 7],                       // one window, at 60,000 ms
        b"\x01\x04\"a\"\n",                        // one key
        &[2, 7],                                   // two records, seven cells
        &[1, 2],                                   // count
        &[2, 0, 6, 2],                             // sum
        &[3, 6],                                   // min
        &[5, 39, 0x80, 0, 0, 0, 0, 0, 0xea, 0x60], // last: the milliseconds,
        &[0; 4],                                   // the nanoseconds,
        &1_u64.to_be_bytes(),                      // the record's number,
        &hash,                                     // its hash,
        b"0.000000003",                            // and the value
        &[0],                                      // no value
        b"\x06\x03\"a\"",                          // one distinct value
        b"\x07\x02\x011\x012",                     // two
    ];
    assert_eq!(bytes(&add(&window, &JSON, &records).0), parts.concat());
    assert_eq!(
        bytes(&postcard::from_bytes(&parts.concat()).unwrap()),
        parts.concat()
    );
}

#[test]
fn first_and_last_of_version_0_2_0_go_on() {
    let window = window(&[], &["first v", "last v"]);
    let seven = b"\x04\xc0\xa9\x07\x017";
    let mut groups: Groups =
        postcard::from_bytes(&[[1, 0xc0, 0xa9, 7, 1, 0, 1, 2].as_slice(), seven, seven].concat())
            .unwrap();
    groups.merge(&window, add(&window, &JSON, &[r#"{"t":60,"v":1}"#]).0);
    assert!(texts(&groups.close(&window, i64::MAX).rows[0])[0].ends_with(r#""first":7,"last":1}"#));
}
