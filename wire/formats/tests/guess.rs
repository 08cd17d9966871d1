//! The columns that `weir check --columns` prints.

use weir_formats::guess::Guess;

fn kind(mut guess: Guess, records: impl Iterator<Item = String>) -> String {
    records.for_each(|record| guess.add(record.as_bytes()));
    guess.columns().into_iter().map(|column| column.kind).collect()
}

#[test]
fn json_values_get_the_type_that_keeps_them_all() {
    for (values, expected) in [
        ("true|null|false", "boolean"),
        ("1|-9223372036854775808", "long"),
        ("1|9223372036854775808", "decimal(38,0)"),
        ("100000000000000000000000000000000000001", "string"),
        ("1|0.25|1e-7", "double"),
        ("1.0|2.0", "double"),
        ("1e300", "double"),
        ("1e999", "string"),
        ("12.50|3.99", "decimal(18,2)"),
        ("12.50|3.995", "double"),
        ("0.5|9007199254740993", "decimal(38,1)"),
        (r#""12"|"007""#, "string"),
        (r#""2026-03-01"|null"#, "date"),
        (r#""2026-03-01"|"2026-03-01T10:00:00.123456+01:00""#, "timestamp"),
        (r#""2026-03-01 10:00:00"|"2026-03-01T10:00:00.123456789Z""#, "string"),
        (r#""2026.3.1""#, "string"),
        (r#""20260301120000""#, "string"),
        (r#""10:00:00""#, "string"),
        (r#"1|"one""#, "string"),
        (r#""one"|[1]|2"#, "json"),
        ("null", "string"),
    ] {
        assert_eq!(kind(Guess::json(), values.split('|').map(|value| format!(r#"{{"a":{value}}}"#))), expected, "{values}");
    }
}

#[test]
fn a_csv_field_is_a_number_unless_that_would_lose_a_character() {
    for (cells, expected) in [
        (r"1||\N|-2", "long"),
        ("10115|02134", "string"),
        ("+4930123", "string"),
        ("0.50|12.00", "decimal(18,2)"),
        (".5|1.25|-.125", "double"),
        ("TRUE|false", "boolean"),
        ("2026-03-01 10:00|", "timestamp"),
        ("1|n/a", "string"),
        ("|", "string"),
    ] {
        assert_eq!(kind(Guess::csv(&["a".to_owned()]), cells.split('|').map(str::to_owned)), expected, "{cells}");
    }
}

#[test]
fn columns_keep_the_order_of_the_fields_and_bad_records_add_none() {
    let mut guess = Guess::json();
    for record in [r#"{"z":1,"a":null}"#, "[1]", r#"{"cut":"#, r#"{"m":"x","z":2,"":3}"#] {
        guess.add(record.as_bytes());
    }
    let columns: Vec<_> = guess.columns().into_iter().map(|column| (column.name, column.note.is_some())).collect();
    assert_eq!(columns, [("z".to_owned(), false), ("a".to_owned(), true), ("m".to_owned(), false)]);
}
