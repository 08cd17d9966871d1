//! The `format` step.

use serde_json::json;
use weir_records::Format::{self, Csv, Json, Lines};
use weir_records::Input;
use weir_records::step::Step;
use weir_steps::codes::STEP_INPUT;
use weir_steps::format::Convert;

use crate::{JSON, LINES, csv, text};

pub(crate) fn step(to: Format, columns: &[&str]) -> Convert {
    Convert::new("format".to_owned(), to, csv(columns).columns)
}

/// The result, or the reason of the rejection. A null record behind it must pass.
async fn convert(input: &Input, step: Convert, record: impl AsRef<[u8]>) -> String {
    let mut passed = step
        .open(input)
        .await
        .unwrap()
        .apply(&[Some(record.as_ref()), None].into_iter().collect())
        .await
        .unwrap();
    assert_eq!(
        (passed.values.values().last(), &passed.origins[..]),
        (Some(None), &[0, 1][passed.rejected.len()..])
    );
    passed.rejected.pop().map_or_else(
        || text(passed.values.value(0)),
        |rejection| rejection.reason,
    )
}

#[tokio::test]
async fn each_format_becomes_each_other() {
    let table = &csv(&["a", "b.c", ""]);
    for (input, step, record, expected) in [
        (
            &LINES,
            step(Json, &[]),
            "a \"b\"",
            r#"{"message":"a \"b\""}"#,
        ),
        (&LINES, step(Csv, &[]), "", "\"\""),
        (&JSON, step(Json, &[]), "{ }", "{ }"),
        (
            &JSON,
            step(Lines, &[]),
            r#"{ "message": "a \"b\"" }"#,
            "a \"b\"",
        ),
        (
            &JSON,
            step(Lines, &[]),
            "{\"message\": \"a\",\n\"b\": \"c\"}",
            r#"{"message":"a","b":"c"}"#,
        ),
        (
            &JSON,
            step(Lines, &[]),
            r#"{"message":"a\nb"}"#,
            "the text has a line feed, so it cannot be one line",
        ),
        (
            &JSON,
            step(Lines, &[]),
            "{",
            "the record is not valid JSON: it ends too early",
        ),
        (
            &JSON,
            step(Csv, &["a.b", "a", "c.d", "e"]),
            r#"{"a":{"b": 1.50},"c.d":true}"#,
            r#"1.50,"{""b"":1.50}",true,\N"#,
        ),
        (
            &JSON,
            step(Csv, &["a"]),
            "1",
            "the record is not a JSON object",
        ),
        (
            table,
            step(Json, &[]),
            "007,\\N,",
            r#"{"a":"007","b.c":null}"#,
        ),
        (
            table,
            step(Csv, &["b.c", "a"]),
            "5\",\"x,y\",",
            r#""x,y","5""""#,
        ),
        (table, step(Lines, &[]), "1,\"2\",", "1,\"2\","),
        (
            table,
            step(Json, &[]),
            "1,\"2,",
            "the quote of field 2 is never closed",
        ),
        (
            table,
            step(Json, &[]),
            "1,\"2\"x,",
            "field 2 has text after its closing quote",
        ),
        (
            table,
            step(Json, &[]),
            "1,2,,",
            "the row has 4 fields, and the header has 3",
        ),
    ] {
        assert_eq!(convert(input, step, record).await, expected);
    }
    assert_eq!(
        convert(&LINES, step(Json, &[]), b"\xff").await,
        "the record is not valid UTF-8"
    );
    assert_eq!(
        convert(table, step(Json, &[]), b"\xff,,").await,
        "`a` is not valid UTF-8 text"
    );
}

#[tokio::test]
async fn a_field_that_no_instance_has_found_is_named_after_enough_records() {
    let step = step(Csv, &["a", "b", "c.d", "prize"]);
    // Null is a value. A rejected record and a null record do not count.
    for record in [r#"{"a":null}"#, "1", r#"{"b":1,"c.d":2}"#] {
        assert_eq!(step.missing_fields(2), [""; 0]);
        convert(&JSON, step.clone(), record).await;
    }
    let sentence = "format reads the field `prize`, but no record has it";
    assert_eq!(step.missing_fields(2), [sentence]);
    convert(&JSON, step.clone(), r#"{"prize":1}"#).await;
    assert_eq!(step.missing_fields(1), [""; 0]);
}

#[tokio::test]
async fn any_text_survives_csv() {
    let mut random = fastrand::Rng::with_seed(1);
    for _ in 0..1000 {
        let pieces = ["\"", ",", "\\N", "\n", "\r", " ", "ü", "{"];
        let mut field = || {
            (random.u8(..8) > 0).then(|| {
                (0..random.u8(..4))
                    .filter_map(|_| random.choice(pieces))
                    .collect::<String>()
            })
        };
        let record = json!({ "a": field(), "b": field() }).to_string();
        let row = convert(&JSON, step(Csv, &["a", "b"]), &record).await;
        assert_eq!(
            convert(&csv(&["a", "b"]), step(Json, &[]), row).await,
            record
        );
    }
}

#[tokio::test]
async fn columns_must_fit_the_input() {
    for (input, step, expected) in [
        (JSON, step(Csv, &[]), "List the CSV columns"),
        (JSON, step(Json, &["a"]), "needs `to: csv`"),
        (JSON, step(Csv, &["a", ".a"]), "twice"),
        (LINES, step(Csv, &["a"]), "only `message`"),
        (csv(&["a", "b"]), step(Csv, &["c"]), "Its columns are: a, b"),
    ] {
        let error = step.open(&input).await.err().unwrap();
        assert!(
            error.code == STEP_INPUT && error.message.contains(expected),
            "{error}"
        );
    }
    assert_eq!(
        step(Csv, &[".a"]).open(&csv(&[])).await.unwrap().output(),
        &csv(&["a"])
    );
    assert_eq!(
        step(Csv, &[]).open(&csv(&["a"])).await.unwrap().output(),
        &csv(&["a"])
    );
}

#[test]
fn records_are_counted_only_while_a_field_is_missing() {
    let missing = weir_steps::MissingFields::default();
    let prize = ["prize".to_owned()].into();
    missing.add(&prize, || 2);
    assert_eq!(missing.describe("format", 2).len(), 1);
    weir_steps::MissingFields::default()
        .add(&[].into(), || panic!("counted, and nothing is missing"));
}
