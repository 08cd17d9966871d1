//! Compares each fast path with the plain one, on seeded input.

#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    reason = "a test may stop at the first surprise"
)]

use std::cell::RefCell;

use fastrand::Rng;

use super::Encoder;
use super::cells::Cells;
use super::tests::{convert, parquet, read};
use crate::files::encoding::Encoding as _;
use crate::files::lines::{self, Separator};
use crate::files::tests::JSON;
use crate::{Batch, Error, Framing};
use weir_table::{Converter, Value};

/// Half of them stay as they are.
fn damaged(draw: &mut Rng, text: &str, letters: &[u8]) -> Vec<u8> {
    let mut bytes = text.as_bytes().to_vec();
    while draw.bool() && !bytes.is_empty() {
        let at = draw.usize(..bytes.len());
        let letter = *draw.choice(letters).unwrap();
        bytes.splice(
            at..at + draw.usize(..2),
            (draw.u8(..4) > 0).then_some(letter),
        );
    }
    bytes
}

fn record(draw: &mut Rng) -> Vec<u8> {
    let texts = [
        r#""""#,
        r#""é b""#,
        r#""\"\\\/\b\f\n\r\t""#,
        r#""a\u00fc\u20AC""#,
        r#""\ud83d\ude00""#,
        r#""\ud83d""#,
        "1.50",
        "null",
        "[{}]",
    ];
    let mut fields = vec![
        format!(
            r#""n":{}"#,
            draw.choice(["0", "-12", "1e3", "null", r#""7""#]).unwrap()
        ),
        format!(r#""s":{}"#, draw.choice(texts).unwrap()),
        format!(
            r#""a name of more than sixteen bytes"{}{}"#,
            draw.choice([":", ": ", " :\t"]).unwrap(),
            draw.choice(texts).unwrap()
        ),
        format!(
            r#""t":"2026-03-01T12:0{}:0{}Z""#,
            draw.u8(..3),
            draw.u8(..3)
        ),
        format!(r#""{}":1"#, draw.choice(["other", "n", r"\u0073"]).unwrap()),
    ];
    fields.truncate(draw.usize(3..=5));
    if draw.bool() {
        draw.shuffle(&mut fields);
    }
    damaged(
        draw,
        &format!("{{{}}}", fields.join(",")),
        b"\"\\,:{} 0u\n\xff",
    )
}

const COLUMNS: &str = r#""columns":{"n":"int","s":"string","a name of more than sixteen bytes":"json","t":"timestamp"}"#;

#[test]
fn a_quick_cell_is_the_plain_cell() {
    let columns = r#""columns":{"a":"int","b":"long","c":"decimal(9,2)","d":"decimal(18,3)","e":"decimal(30,1)","f":"string","g":"timestamp","h":"local_timestamp","i":"double","j":"date"}"#;
    let numbers = [
        "0",
        "-2147483648",
        "2147483647",
        "9999999.99",
        "-0.5",
        "9223372036854775807",
        "999999999999999.999",
        "-0.0",
        "0.1234567890123",
        "é",
    ];
    let times = [
        "2024-02-29T23:59:59Z",
        "2024-02-29",
        "0001-01-01",
        "0000-01-01 00:00:00",
        "1969-12-31 23:59:59.999999",
        "9999-12-31T12:30:00.5-01:30",
    ];
    let mut draw = Rng::with_seed(48);
    let inputs = RefCell::default();
    let mut compared = [0; 10];
    for keys in [
        "",
        r#","time_zone":"+05:45","time_unit":"ms""#,
        r#","decimal_mark":"comma""#,
    ] {
        let table = parquet("o", &format!("{columns}{keys}")).table.unwrap();
        for text in numbers
            .iter()
            .chain(&times)
            .cycle()
            .take(24_000)
            .map(|text| damaged(&mut draw, text, b"0123456789.,-+: TZ/\xff"))
        {
            for (_, column) in &table.columns {
                let cells = Cells(&table, &inputs);
                let mut quick = Vec::new();
                let mut plain = Vec::new();
                if cells
                    .quick(column, Value::Text(&text), &mut quick)
                    .is_some()
                {
                    assert_eq!(
                        cells.cell(column, Value::Text(&text), &mut plain),
                        Ok(()),
                        "{}",
                        text.escape_ascii()
                    );
                    compared[column.place] += 1;
                }
                assert_eq!(quick, plain, "{} as {:?}", text.escape_ascii(), column.kind);
            }
        }
    }
    assert_eq!(
        compared.iter().filter(|count| **count > 1000).count(),
        9,
        "{compared:?}"
    );
}

#[test]
fn fields_in_any_order_give_the_row_or_the_reason_of_the_full_parser() {
    let mut draw = Rng::with_seed(48);
    let inputs = RefCell::default();
    for keys in [
        "",
        r#","unknown_fields":"ignore""#,
        r#","missing_fields":"reject""#,
    ] {
        let settings = parquet("o", &format!("{COLUMNS}{keys}"));
        let records = Vec::from_iter((0..10_000).map(|_| record(&mut draw)));
        let encoder = Encoder::new(
            settings.table.as_ref().unwrap(),
            &settings.prefix,
            None,
            &JSON,
        )
        .unwrap();
        let mut converter = Converter::new(Cells(&encoder.table, &inputs), &encoder.mapping);
        let mut taken = 0;
        for record in &records {
            let mut quick = Vec::new();
            let mut plain = Vec::new();
            let quick = converter.append(Some(record), &mut quick).map(|()| quick);
            assert_eq!(
                quick,
                converter.json(record, &mut plain).map(|()| plain),
                "{}",
                record.escape_ascii()
            );
            taken += usize::from(quick.is_ok());
        }
        assert!(taken > 1000);
    }
}

#[test]
fn a_remembered_stem_is_the_one_that_a_new_router_finds() {
    let mut draw = Rng::with_seed(48);
    for prefix in [
        "{s}/{n}/%H%M",
        "{s}{other}/%S",
        "{s}/{s}/%s",
        "{a name of more than sixteen bytes}/%F",
    ] {
        let settings = parquet(prefix, &format!(r#"{COLUMNS},"time_field":"t""#));
        let encoder = Encoder::new(
            settings.table.as_ref().unwrap(),
            &settings.prefix,
            Some("t"),
            &JSON,
        )
        .unwrap();
        let mut router = settings.router(&JSON).unwrap();
        let records = Vec::from_iter((0..3000).map(|_| record(&mut draw)));
        let rejections = with_batch(&records, |batch| {
            encoder.each_record(batch, &mut |_, seen, _| {
                assert_eq!(
                    router.stem_of(seen, 0),
                    settings.router(&JSON)?.stem(seen.record, 0),
                    "{}",
                    seen.record.escape_ascii()
                );
                Ok(None)
            })
        });
        assert!(rejections.unwrap().len() < 2500);
    }
}

#[test]
fn a_batch_of_lines_has_the_bytes_of_its_single_records() {
    let mut draw = Rng::with_seed(48);
    let text = |records: &[Vec<u8>]| {
        let mut text = Vec::new();
        let out = |bytes: &[u8]| {
            std::io::Write::write_all(&mut text, bytes).map_err(crate::error::broken)
        };
        with_batch(records, |batch| {
            lines::write::<Error>(batch, JSON.format, Separator::LineFeed, out)
        })
        .unwrap();
        text
    };
    for count in (0..9).cycle().take(1000) {
        let records = Vec::from_iter((0..count).map(|_| record(&mut draw)));
        assert_eq!(
            text(&records),
            records.chunks(1).flat_map(text).collect::<Vec<_>>()
        );
    }
}

fn with_batch<T>(records: &[Vec<u8>], then: impl FnOnce(Batch<'_>) -> T) -> T {
    let mut bytes = Vec::new();
    let mut ends = Vec::new();
    for record in records {
        bytes.extend(record);
        ends.push(bytes.len() as u32);
    }
    then(Batch {
        framing: Framing::Bare,
        count: ends.len() as u32,
        bytes: &bytes,
        ends: &ends,
        ..Batch::EMPTY
    })
}

/// The longest have several pages, and a dictionary that fills up.
#[test]
fn the_reader_of_the_parquet_crate_finds_each_value_in_runs_and_packed_bits() {
    let mut draw = Rng::with_seed(48);
    for count in (1..40).chain([503, 504, 505, 1024, 1025, 40_000]) {
        let mut number = 0;
        let most = 1 << draw.u8(1..12);
        let change = if count > 2000 { 2 } else { draw.u8(1..30) };
        let mut row = |at: usize| {
            number = if draw.u8(..change) == 0 {
                draw.i64(0..most + at as i64 * 9)
            } else {
                number
            };
            let list = format!("{:?}", vec![number; number as usize % 4]);
            let values = [
                (number % 2 == 0).to_string(),
                at.to_string(),
                number.to_string(),
                format!("1{number:099}"),
                list,
            ];
            values.map(|value| {
                if number % 7 == 3 && draw.bool() {
                    "null".to_owned()
                } else {
                    value
                }
            })
        };
        let rows: Vec<_> = (0..count).map(&mut row).collect();
        let records: Vec<_> = rows
            .iter()
            .map(|[a, b, c, d, e]| format!(r#"{{"a":{a},"b":{b},"c":{c},"d":{d},"e":{e}}}"#))
            .collect();
        let (_, file) = convert(
            r#""columns":{"a":"boolean","b":"long","c":"decimal(30,0)","d":"string","e":"list<int>"}"#,
            &JSON,
            &records,
        );
        assert!(
            read(file.unwrap())
                .1
                .into_iter()
                .eq(rows.iter().map(|row| row.join("|"))),
            "{count} rows"
        );
    }
}
