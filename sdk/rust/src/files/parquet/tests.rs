//! Reads the files back with the `parquet` crate. The system tests do so with DuckDB and pyarrow.

#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    reason = "a test may stop at the first surprise"
)]

use bytes::Bytes;
use parquet::basic::{ColumnOrder, Compression, Encoding};
use parquet::column::page::Page;
use parquet::file::metadata::ParquetMetaData;
use parquet::file::reader::{FileReader, SerializedFileReader};
use parquet::record::Field;

use super::blocks::BLOCK_ROWS;
use super::{GROUP_BYTES, GROUP_ROWS};
use crate::files::tests::{JSON, csv, files, settings, write};
use crate::files::{Settings, Writer};
use crate::{Input, Role};

pub(super) fn parquet(prefix: &str, keys: &str) -> Settings {
    settings(prefix, &format!(r#""format":"parquet",{keys}"#)).unwrap()
}

/// Dates, times and decimals are shown as the numbers that the file has.
fn show(field: &Field) -> String {
    match field {
        Field::Str(text) => text.clone(),
        Field::Float(float) => format!("{float:?}"),
        Field::Double(float) => format!("{float:?}"),
        Field::Date(days) => days.to_string(),
        Field::TimestampMicros(micros) => micros.to_string(),
        Field::Decimal(decimal) => {
            let sign = -i128::from(decimal.data()[0] >> 7);
            decimal
                .data()
                .iter()
                .fold(sign, |units, byte| units << 8 | i128::from(*byte))
                .to_string()
        }
        other => other.to_string(),
    }
}

pub(super) fn read(file: Vec<u8>) -> (ParquetMetaData, Vec<String>) {
    let reader = SerializedFileReader::new(Bytes::from(file)).unwrap();
    let row = |row: parquet::record::Row| {
        row.get_column_iter()
            .map(|(_, field)| show(field))
            .collect::<Vec<_>>()
            .join("|")
    };
    (
        reader.metadata().clone(),
        reader
            .get_row_iter(None)
            .unwrap()
            .map(Result::unwrap)
            .map(row)
            .collect(),
    )
}

/// The reasons of the rejections, and the file if there is one.
pub(super) fn convert(
    keys: &str,
    input: &Input,
    records: &[impl AsRef<[u8]>],
) -> (Vec<String>, Option<Vec<u8>>) {
    let mut writer = Writer::new(&parquet("o", keys), input).unwrap();
    let reasons = write(&mut writer, records)
        .into_iter()
        .map(|rejection| rejection.reason)
        .collect();
    (reasons, files(&mut writer).pop().map(|(_, file)| file))
}

/// The value of the one column `a`, or the reason for the rejection.
fn value(kind: &str, keys: &str, input: &Input, record: &[u8]) -> Result<String, String> {
    let (mut reasons, file) = convert(
        &format!(r#""columns":{{"a":"{kind}"}}{keys}"#),
        input,
        &[record],
    );
    assert_ne!(reasons.is_empty(), file.is_none());
    file.map(|file| read(file).1.concat())
        .ok_or_else(|| reasons.remove(0))
}

fn json_value(kind: &str, keys: &str, written: &str) -> Result<String, String> {
    value(
        kind,
        keys,
        &JSON,
        format!(r#"{{"a":{written}}}"#).as_bytes(),
    )
}

const ROUND: &str = r#","round":["a"]"#;

#[test]
fn a_value_that_fits_is_kept() {
    for (kind, written, expected) in [
        ("boolean", "true", "true"),
        ("boolean", r#""FALSE""#, "false"),
        ("boolean", "1", "true"),
        ("int", "-2147483648", "-2147483648"),
        ("int", "3.0", "3"),
        ("int", "1e3", "1000"),
        ("int", r#"" 12 ""#, "12"),
        ("long", "9223372036854775807", "9223372036854775807"),
        ("long", "-9223372036854775808", "-9223372036854775808"),
        ("long", "null", "null"),
        ("float", "0.1", "0.1"),
        ("float", "16777216", "16777216.0"),
        ("double", "-0.0", "-0.0"),
        ("double", "0.30000000000000004", "0.30000000000000004"),
        ("double", r#""-Infinity""#, "-inf"),
        ("double", r#""NaN""#, "NaN"),
        ("decimal(9,2)", "-9999999.99", "-999999999"),
        ("decimal(12,2)", "1.5", "150"),
        ("decimal(12,2)", "1.5000", "150"),
        ("decimal(12,2)", r#""125e-1""#, "1250"),
        (
            "decimal(19,0)",
            "9999999999999999999",
            "9999999999999999999",
        ),
        (
            "decimal(20,0)",
            "18446744073709551616",
            "18446744073709551616",
        ),
        (
            "decimal(38,38)",
            "-0.00000000000000000000000000000000000001",
            "-1",
        ),
        ("string", r#""a\"\u00fc\n""#, "a\"ü\n"),
        ("string", r#""""#, ""),
        ("string", "1.50", "1.50"),
        ("string", "true", "true"),
        (
            "json",
            r#"{"b": [1.0, "\u00fc"]}"#,
            r#"{"b": [1.0, "\u00fc"]}"#,
        ),
        ("json", r#""text""#, r#""text""#),
        ("json", "null", "null"),
        ("date", r#""1969-12-31""#, "-1"),
        ("date", r#""1970-01-03T00:00:00Z""#, "2"),
        ("timestamp", r#""1970-01-01T01:00:00.000001+01:00""#, "1"),
        ("timestamp", r#""1969-12-31 23:59:59.999999000Z""#, "-1"),
        ("timestamp", r#""Thu, 01 Jan 1970 00:00:01 GMT""#, "1000000"),
        (
            "timestamp",
            r#""9999-12-31T23:59:59.999999Z""#,
            "253402300799999999",
        ),
    ] {
        assert_eq!(
            json_value(kind, "", written).as_deref(),
            Ok(expected),
            "{written} as {kind}"
        );
    }
}

#[test]
fn a_value_that_would_change_is_rejected_unless_its_column_may_round() {
    for (kind, written, rounded) in [
        ("int", "2.5", "3"),
        ("long", "-2.5", "-3"),
        ("float", "16777217", "16777216.0"),
        ("float", "0.123456789", "0.12345679"),
        ("double", "9007199254740993", "9007199254740992.0"),
        ("double", "1e-400", "0.0"),
        ("decimal(12,2)", "1.005", "101"),
        ("decimal(12,2)", "1e-99", "0"),
        ("date", r#""1970-01-01T23:59:59-05:00""#, "0"),
        ("timestamp", r#""1969-12-31T23:59:59.9999999Z""#, "-1"),
        ("timestamp", r#""1970-01-01T00:00:00.0000000001Z""#, "0"),
        ("timestamp", r#""1970-01-01T00:00:60Z""#, "59999999"),
    ] {
        let reason = json_value(kind, "", written).unwrap_err();
        assert!(
            reason.starts_with("column a: ") && reason.contains("`round`"),
            "{written} as {kind}: {reason}"
        );
        assert_eq!(
            json_value(kind, ROUND, written).as_deref(),
            Ok(rounded),
            "{written} as {kind}"
        );
    }
}

#[test]
fn a_value_that_no_rounding_helps_is_rejected_with_a_remedy() {
    for (kind, written, remedy) in [
        ("boolean", "2", "type string"),
        ("int", "2147483648", "type long"),
        ("int", "true", "not a number"),
        ("int", r#""""#, "not a number"),
        ("int", r#""-""#, "not a number"),
        ("int", r#""1,5""#, "`decimal_mark`"),
        ("long", "9223372036854775808", "decimal(38,0)"),
        ("long", "36893488147419103233", "decimal(38,0)"),
        ("long", "1e999", "wider type"),
        ("float", "1e39", "wider type"),
        ("double", "1e99999999999", "wider type"),
        ("decimal(7,2)", "123456.00", "wider decimal"),
        ("decimal(3,2)", "9.995", "wider decimal"),
        ("decimal(12,2)", r#""NaN""#, "not a number"),
        ("string", "[1]", "type json"),
        ("string", r#""\ud800""#, "Unicode"),
        ("date", r#""2026-02-30""#, "`map` step"),
        ("date", r#""01/02/2026""#, "`date_order`"),
        ("timestamp", "1772366400", "`time_unit`"),
        ("timestamp", r#""10:00:00""#, "`map` step"),
    ] {
        let reason = json_value(kind, ROUND, written).unwrap_err();
        assert!(
            reason.starts_with("column a: ") && reason.contains(remedy),
            "{written} as {kind}: {reason}"
        );
    }
    for (input, record) in [(&JSON, &b"{\"a\":\"\xff\"}"[..]), (&csv(&["a"]), b"\xff")] {
        assert!(
            value("string", "", input, record)
                .unwrap_err()
                .contains("UTF-8")
        );
    }
}

#[test]
fn keys_say_how_times_and_numbers_are_spelled() {
    for (kind, key, written, expected) in [
        (
            "timestamp",
            r#""time_unit":"ms","round":["a"]"#,
            "-1.5",
            "-1500",
        ),
        (
            "timestamp",
            r#""time_unit":"ms","column_units":{"a":"s"}"#,
            "1772366400",
            "1772366400000000",
        ),
        (
            "date",
            r#""time_unit":"ms","column_units":{"a":"days"}"#,
            "20513",
            "20513",
        ),
        (
            "local_timestamp",
            r#""time_zone":"+01:00""#,
            r#""1970-01-01 01:00:00""#,
            "3600000000",
        ),
        (
            "timestamp",
            r#""time_unit":"ns""#,
            "1772366400123456000",
            "1772366400123456",
        ),
        (
            "timestamp",
            r#""time_zone":"+01:00""#,
            r#""1970-01-01 01:00:00.5""#,
            "500000",
        ),
        (
            "timestamp",
            r#""time_zone":"+01:00""#,
            r#""1970-01-01T00:00:00Z""#,
            "0",
        ),
        ("date", r#""time_zone":"+01:00""#, r#""1970-01-01""#, "0"),
        ("date", r#""date_order":"dmy""#, r#""02/01/1970""#, "1"),
        (
            "decimal(12,2)",
            r#""decimal_mark":"comma""#,
            r#""1.234,5""#,
            "123450",
        ),
        ("decimal(12,2)", r#""decimal_mark":"comma""#, "1.25", "125"),
    ] {
        assert_eq!(
            json_value(kind, &format!(",{key}"), written).as_deref(),
            Ok(expected),
            "{written} with {key}"
        );
    }
}

#[test]
fn a_rejected_record_leaves_no_value_in_any_column() {
    let records = [
        r#"{"z":1,"a":"x"}"#,
        r#"{"z":2,"a":[]}"#,
        r#"{"a":"y"}"#,
        r#"{"z":4,"b":1}"#,
        r#"{"z":5,"z":6}"#,
        "[7]",
        r#"{"a":"","z":8}"#,
    ];
    let (reasons, file) = convert(r#""columns":{"z":"int","a":"string"}"#, &JSON, &records);
    assert_eq!(read(file.unwrap()).1, ["1|x", "null|y", "8|"]);
    assert_eq!(reasons.len(), 4);
    assert!(
        reasons[1].contains(r#""b""#)
            && reasons[1].contains(
                "`columns`, or to `types` if the sink has none, or set `unknown_fields: ignore`"
            ),
        "{reasons:?}"
    );

    let keys =
        r#""columns":{"z":"int","a":"string"},"missing_fields":"reject","unknown_fields":"ignore""#;
    let (reasons, file) = convert(keys, &JSON, &[r#"{"z":1}"#, r#"{"z":2,"a":null,"b":3}"#]);
    assert_eq!(read(file.unwrap()).1, ["2|null"]);
    assert!(
        reasons[0].contains("remove `missing_fields: reject`"),
        "{reasons:?}"
    );
}

#[test]
fn csv_fills_the_columns_in_their_order_and_not_in_the_headers() {
    let keys = r#""columns":{"id":"long","absent":"date","note":"string","more":"json"}"#;
    let (reasons, file) = convert(
        keys,
        &csv(&["more", "Note", "id"]),
        &[r#""[1]",a,1"#, ",,", r"\N,\N,3", "{,b,4", "1,c"],
    );
    assert_eq!(
        read(file.unwrap()).1,
        ["1|null|a|[1]", "null|null|null|null", "3|null|null|null"]
    );
    assert!(
        reasons[0].contains("not valid JSON") && reasons[1].contains("fewer fields"),
        "{reasons:?}"
    );
    assert!(
        parquet("o", keys)
            .check_input(&csv(&["id", "other"]), Role::Probe)
            .unwrap_err()
            .message
            .contains(r#""other""#)
    );
}

#[test]
fn a_field_of_the_prefix_needs_no_column_but_the_object_around_it_does() {
    let keys = r#""columns":{"id":"int"},"missing_fields":"reject""#;
    let mut writer = Writer::new(&parquet("shop={shop}/o", keys), &JSON).unwrap();
    assert_eq!(
        write(
            &mut writer,
            &[r#"{"shop":"a","id":1}"#, r#"{"id":2,"shop":"b"}"#]
        ),
        []
    );
    let found: Vec<_> = files(&mut writer)
        .into_iter()
        .map(|(name, file)| format!("{name} {}", read(file).1.concat()))
        .collect();
    assert_eq!(found, ["shop=a/o.0 1", "shop=b/o.0 2"]);

    let record = [r#"{"id":1,"shop":{"name":"a","city":"b"}}"#];
    assert_eq!(
        write(
            &mut Writer::new(&parquet("{shop.name}/o", keys), &JSON).unwrap(),
            &record
        )
        .len(),
        1
    );
    let keys = r#""columns":{"id":"int","shop":"json"},"missing_fields":"reject""#;
    assert_eq!(
        write(
            &mut Writer::new(&parquet("{shop.name}/o", keys), &JSON).unwrap(),
            &record
        ),
        []
    );
}

#[test]
fn names_that_readers_would_confuse_are_found() {
    let settings = parquet(
        "dt=%F/shop={shop}/{city}/id=x",
        r#""columns":{"dt":"date","id":"int","city":"string","ID":"int"}"#,
    );
    let table = settings.table.as_ref().unwrap();
    assert_eq!(
        super::Encoder::new(table, &settings.prefix, None, &JSON)
            .unwrap()
            .also_folders,
        ["dt"]
    );
    assert_eq!(
        table.same_but_for_case(),
        Some((&"id".to_owned(), &"ID".to_owned()))
    );
}

#[test]
fn keys_that_cannot_work_are_refused_with_a_remedy() {
    let many: Vec<_> = (0..=2000)
        .map(|number| format!(r#""c{number}":"int""#))
        .collect();
    for (keys, remedy) in [
        (r#""format":"parquet""#, "weir check --connect --columns"),
        (
            r#""format":"parquet","columns":{}"#,
            "weir check --connect --columns",
        ),
        (
            r#""format":"parquet","columns":{"a":"bigint"}"#,
            "write boolean, int, long",
        ),
        (
            r#""format":"parquet","columns":{"a":"decimal(12"}"#,
            "in quotes",
        ),
        (
            r#""format":"parquet","columns":{"a":"decimal(39,0)"}"#,
            "1 to 38",
        ),
        (
            r#""format":"parquet","columns":{"a":"decimal(2,3)"}"#,
            "how many of them are decimals",
        ),
        (r#""format":"parquet","columns":{"":"int"}"#, "empty name"),
        (
            r#""format":"parquet","columns":{"a":"int"},"round":["b"]"#,
            "not in `columns`",
        ),
        (
            &format!(r#""format":"parquet","columns":{{{}}}"#, many.join(",")),
            "more than 2000",
        ),
        (r#""columns":{"a":"int"}"#, "needs `format: parquet`"),
        (r#""compression":"snappy""#, "needs `format: parquet`"),
    ] {
        let message = settings("o", keys).unwrap_err().message;
        assert!(message.contains(remedy), "{message}");
    }
    let lines = Input {
        format: crate::Format::Lines,
        ..JSON
    };
    assert!(
        parquet("o", r#""columns":{"a":"int"}"#)
            .check_input(&lines, Role::Writer)
            .unwrap_err()
            .message
            .contains("needs fields")
    );
}

#[test]
fn the_pages_are_compressed_and_the_name_has_no_suffix() {
    for (key, expected) in [
        ("", "SNAPPY"),
        (r#","compression":"gzip""#, "GZIP"),
        (r#","compression":"none""#, "UNCOMPRESSED"),
    ] {
        let keys = format!(r#""columns":{{"a":"int"}}{key}"#);
        let (metadata, rows) = read(convert(&keys, &JSON, &[r#"{"a":1}"#]).1.unwrap());
        let codec: Compression = metadata.row_group(0).column(0).compression();
        assert!(
            rows == ["1"] && format!("{codec:?}").starts_with(expected),
            "{codec:?}"
        );
        assert_eq!(parquet("o", &keys).extension(JSON.format), "parquet");
    }
}

#[test]
fn statistics_bound_every_value_in_an_order_that_old_readers_know() {
    let keys =
        r#""columns":{"wide":"decimal(38,0)","real":"double","nan":"float","text":"string"}"#;
    let long = format!(
        r#"{{"wide":-300,"real":-1,"nan":1,"text":"{}"}}"#,
        "ü".repeat(1000)
    );
    let (metadata, _) = read(
        convert(
            keys,
            &JSON,
            &[&long, r#"{"wide":2,"real":0.5,"nan":"NaN"}"#],
        )
        .1
        .unwrap(),
    );
    let statistics = |column| metadata.row_group(0).column(column).statistics();
    let bounds = |column| {
        statistics(column).map(|found| {
            [found.min_bytes_opt(), found.max_bytes_opt()].map(|bound| bound.unwrap().to_vec())
        })
    };
    assert_eq!(
        bounds(0),
        Some([-300_i128, 2].map(|units| units.to_be_bytes().to_vec()))
    );
    assert_eq!(
        bounds(1),
        Some([-1_f64, 0.5].map(|float| float.to_le_bytes().to_vec()))
    );
    assert_eq!(bounds(2), None);
    let [least, most] = bounds(3).unwrap();
    assert!(most.len() <= 64 && (least..most).contains(&"ü".repeat(1000).into_bytes()));
    assert_eq!(statistics(3).unwrap().null_count_opt(), Some(1));
    let orders = metadata.file_metadata().column_orders().unwrap();
    assert!(
        orders
            .iter()
            .all(|order| matches!(order, ColumnOrder::TYPE_DEFINED_ORDER(_))),
        "{orders:?}"
    );
}

#[test]
fn a_row_group_ends_at_its_rows_or_bytes_and_only_repeated_values_get_a_dictionary() {
    let records: Vec<_> = (0..GROUP_ROWS + 1)
        .map(|id| format!(r#"{{"id":{id},"kind":{}}}"#, id % 7))
        .collect();
    let (metadata, rows) = read(
        convert(
            r#""columns":{"id":"long","kind":"string"}"#,
            &JSON,
            &records,
        )
        .1
        .unwrap(),
    );
    assert!(
        rows.into_iter()
            .eq((0..GROUP_ROWS + 1).map(|id| format!("{id}|{}", id % 7)))
    );
    assert_eq!(
        metadata
            .row_groups()
            .iter()
            .map(|group| group.num_rows() as usize)
            .collect::<Vec<_>>(),
        [GROUP_ROWS, 1]
    );
    assert_eq!(
        [0, 1].map(|column| metadata
            .row_group(0)
            .column(column)
            .dictionary_page_offset()
            .is_some()),
        [false, true]
    );

    let large = vec![format!(r#"{{"a":"{}"}}"#, "x".repeat(GROUP_BYTES / 16)); 17];
    let (metadata, _) = read(
        convert(
            r#""columns":{"a":"string"},"compression":"none""#,
            &JSON,
            &large,
        )
        .1
        .unwrap(),
    );
    assert_eq!(
        metadata
            .row_groups()
            .iter()
            .map(|group| group.num_rows())
            .collect::<Vec<_>>(),
        [16, 1]
    );
}

#[test]
fn a_dictionary_is_given_up_if_values_repeat_only_among_neighbours() {
    let row = |id: usize| (id - usize::from(id % 32 == 1), id % 1000);
    let records: Vec<_> = (0..16 * BLOCK_ROWS)
        .map(row)
        .map(|(time, kind)| format!(r#"{{"kind":{kind},"time":{time}}}"#))
        .collect();
    let file = convert(
        r#""columns":{"kind":"long","time":"long"}"#,
        &JSON,
        &records,
    )
    .1
    .unwrap();
    let reader = SerializedFileReader::new(Bytes::from(file.clone())).unwrap();
    let data_pages = |column| {
        let pages = reader
            .get_row_group(0)
            .unwrap()
            .get_column_page_reader(column)
            .unwrap()
            .map(Result::unwrap);
        pages
            .filter(Page::is_data_page)
            .map(|page| (page.encoding(), page.num_values() as usize / BLOCK_ROWS))
            .collect::<Vec<_>>()
    };
    assert_eq!(data_pages(0), [(Encoding::RLE_DICTIONARY, 16)]);
    assert_eq!(
        data_pages(1),
        [(Encoding::RLE_DICTIONARY, 8), (Encoding::PLAIN, 8)]
    );
    assert!(
        read(file).1.into_iter().eq((0..16 * BLOCK_ROWS)
            .map(row)
            .map(|(time, kind)| format!("{kind}|{time}")))
    );
}

#[test]
fn many_folders_stay_within_the_limit_and_every_file_is_whole() {
    const LIMIT_BYTES: usize = 256 << 10;
    for (folders, roll) in [(3, ""), (3, r#","roll_bytes":20000"#), (300, "")] {
        let mut writer = Writer::new(
            &parquet(
                "{k}/o",
                &format!(r#""columns":{{"id":"long","pad":"string"}}{roll}"#),
            ),
            &JSON,
        )
        .unwrap();
        let records: Vec<_> = (0..6000)
            .map(|id| format!(r#"{{"id":{id},"pad":"{id:0200}","k":{}}}"#, id % folders))
            .collect();
        for batch in records.chunks(100) {
            assert_eq!(write(&mut writer, batch), []);
            writer.shrink(LIMIT_BYTES).unwrap();
            assert!(writer.held_bytes() <= LIMIT_BYTES, "{folders} folders");
        }
        let files = files(&mut writer);
        assert_eq!(
            files.len() > folders,
            folders == 300 || !roll.is_empty(),
            "{} files",
            files.len()
        );
        let mut ids: Vec<usize> = files
            .into_iter()
            .flat_map(|(_, file)| read(file).1)
            .map(|row| row.split('|').next().unwrap().parse().unwrap())
            .collect();
        ids.sort_unstable();
        assert!(ids.into_iter().eq(0..6000));
    }
}
