//! The columns that `weir check --columns` prints, and the types that `weir init` writes.

use weir_formats::Mark;
use weir_formats::guess::{Conventions, Guess, Reading};
use weir_formats::time::Order;

fn kind(mut guess: Guess, records: impl Iterator<Item = String>) -> String {
    records.for_each(|record| guess.add(record.as_bytes()));
    guess
        .columns()
        .into_iter()
        .map(|column| column.kind)
        .collect()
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
        (
            r#""2026-03-01"|"2026-03-01T10:00:00.123456+01:00""#,
            "timestamp",
        ),
        (
            r#""2026-03-01 10:00:00"|"2026-03-01T10:00:00.123456789Z""#,
            "string",
        ),
        (r#""2026.3.1""#, "string"),
        (r#""20260301120000""#, "string"),
        (r#""10:00:00""#, "string"),
        (r#"1|"one""#, "string"),
        (r#""one"|[1]|2"#, "json"),
        ("null", "string"),
    ] {
        assert_eq!(
            kind(
                Guess::json(),
                values.split('|').map(|value| format!(r#"{{"a":{value}}}"#))
            ),
            expected,
            "{values}"
        );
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
        assert_eq!(
            kind(
                Guess::csv(&["a".to_owned()]),
                cells.split('|').map(str::to_owned)
            ),
            expected,
            "{cells}"
        );
    }
}

#[test]
fn columns_keep_the_order_of_the_fields_and_bad_records_add_none() {
    let mut guess = Guess::json();
    for record in [
        r#"{"z":1,"a":null}"#,
        "[1]",
        r#"{"cut":"#,
        r#"{"m":"x","z":2,"":3}"#,
    ] {
        guess.add(record.as_bytes());
    }
    let columns: Vec<_> = guess
        .columns()
        .into_iter()
        .map(|column| (column.name, column.note.is_some()))
        .collect();
    assert_eq!(
        columns,
        [
            ("z".to_owned(), false),
            ("a".to_owned(), true),
            ("m".to_owned(), false)
        ]
    );
}

/// Guesses twice, as `weir init` does. Rows are divided by `|`, and cells by `;`.
fn with_conventions(rows: &str, reading: Reading) -> (Conventions, String) {
    let guess = |reading, null: Option<&str>| {
        let header = Vec::from_iter(
            (0..rows
                .split('|')
                .next()
                .unwrap_or_default()
                .split(';')
                .count())
                .map(|number| format!("c{number}")),
        );
        let mut guess = Guess::csv(&header).with(reading);
        for row in rows.split('|') {
            let cells = row.split(';').map(|cell| {
                if Some(cell) == null {
                    r"\N".to_owned()
                } else {
                    format!("\"{cell}\"")
                }
            });
            guess.add(Vec::from_iter(cells).join(",").as_bytes());
        }
        guess
    };
    let conventions = guess(reading, None).conventions();
    let columns = guess(
        Reading {
            decimal_mark: conventions.decimal_mark,
            date_order: conventions.date_order,
            ..reading
        },
        conventions.null,
    )
    .columns();
    (
        conventions,
        Vec::from_iter(columns.into_iter().map(|column| column.kind)).join(" "),
    )
}

const FOR_TABLES: Reading = Reading {
    date_order: None,
    decimal_mark: None,
    is_strict: false,
    keeps_local_times: true,
    is_order_given: false,
    is_mark_given: false,
    separator: None,
};

#[test]
fn each_field_proves_its_own_convention() {
    let none = Conventions::default();
    for (rows, conventions, kinds) in [
        (
            "1;a|NA;NA",
            Conventions {
                null: Some("NA"),
                ..none
            },
            "long string",
        ),
        (
            "1;|;b",
            Conventions {
                null: Some(""),
                ..none
            },
            "long string",
        ),
        (
            "1.234,50;3|19,99;1.200",
            Conventions {
                decimal_mark: Some(Mark::Comma),
                ..none
            },
            "decimal(18,2) string",
        ),
        (
            "1,234,567;1,200|3;4",
            Conventions {
                decimal_mark: Some(Mark::Point),
                ..none
            },
            "long string",
        ),
        (
            "1,5;555 123 456",
            Conventions {
                decimal_mark: Some(Mark::Comma),
                ..none
            },
            "double string",
        ),
        (
            "13/02/2024;01.02.2024",
            Conventions {
                date_order: Some(Order::DayFirst),
                ..none
            },
            "date string",
        ),
        (
            "6/1/1930 22:00|6/30/1930 22:00",
            Conventions {
                date_order: Some(Order::MonthFirst),
                ..none
            },
            "local_timestamp",
        ),
        (
            "Jun 12 1998;10:00:00; 12;2024-01-01T10:00Z",
            none,
            "date time long timestamp",
        ),
    ] {
        assert_eq!(
            with_conventions(rows, FOR_TABLES),
            (conventions, kinds.to_owned()),
            "{rows}"
        );
    }
}

#[test]
fn what_is_ambiguous_stays_text() {
    for (rows, kinds) in [
        ("1|NA|?", "string"),
        ("1,200|3", "string"),
        ("1.200|3", "string"),
        ("2025.10|2025.1|2025.11", "string"),
        ("12E3|4", "string"),
        ("2|2,2|0", "string"),
        ("19,99;3.14;1.200", "string double string"),
        ("01/02/2024", "string"),
        ("13/02/2024;02/13/2024", "string string"),
        ("12:30", "string"),
        ("2024-01-01 10:00|2024-01-01T10:00Z", "string"),
    ] {
        assert_eq!(
            with_conventions(rows, FOR_TABLES),
            (Conventions::default(), kinds.to_owned()),
            "{rows}"
        );
    }
    for rows in ["48.137|52.521", "3.10|3.1|3.05", "1e-05|1.2E3"] {
        assert_eq!(with_conventions(rows, FOR_TABLES).1, "double", "{rows}");
    }
    assert_eq!(
        with_conventions(
            "2|2,2|0",
            Reading {
                separator: Some(';'),
                ..FOR_TABLES
            }
        )
        .1,
        "double"
    );
    assert_eq!(
        with_conventions(
            "48.137|52.521",
            Reading {
                separator: Some(';'),
                ..FOR_TABLES
            }
        )
        .1,
        "string"
    );
    assert_eq!(
        with_conventions(
            "Jun 12 1998; 12;2024-01-01",
            Reading {
                is_strict: true,
                ..FOR_TABLES
            }
        )
        .1,
        "string string date"
    );
}
