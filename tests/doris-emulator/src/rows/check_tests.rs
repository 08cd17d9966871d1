#![allow(clippy::unwrap_used, reason = "tests may panic")]

use std::sync::Arc;

use super::{Checker, Fits, PlanError, Rules};
use crate::rows::offset;
use crate::rows::unique::Row;
use crate::table::{ColumnType, TableSpec};
use crate::types::{CsvShape, RowFormat};

fn table() -> Arc<TableSpec> {
    let table = TableSpec::any("shop", "orders")
        .column("id", ColumnType::Bigint)
        .nullable("price", ColumnType::Double);
    Arc::new(table.nullable("at", ColumnType::Datetime).unique(&["id"]))
}

fn csv(columns: &[&str]) -> RowFormat {
    let columns = columns.iter().map(|&it| it.to_owned()).collect();
    RowFormat::Csv(CsvShape {
        column_separator: b",".to_vec(),
        enclose: None,
        escape: None,
        old_quotes: false,
        empty_as_null: false,
        columns,
    })
}

fn checker(table: Arc<TableSpec>, format: RowFormat, strict: bool) -> Result<Checker, PlanError> {
    let columns = if let RowFormat::Csv(shape) = &format {
        shape.columns.clone()
    } else {
        Vec::new()
    };
    Checker::new(
        table,
        format,
        Rules {
            strict,
            zone: offset("UTC").unwrap(),
            columns,
            reads_delete_sign: false,
            string_bytes: 10 << 20,
            names_sequence: false,
            is_old: false,
            reads_escaped_quotes: true,
        },
    )
}

fn is_datetime(text: &[u8]) -> bool {
    checker(table(), csv(&["id", "at"]), true)
        .unwrap()
        .check(&[b"1,", text].concat())
        .is_ok()
}

/// Whether a row is kept, strictly and not.
fn kept(format: &RowFormat, row: &str) -> (bool, bool) {
    let check = |strict| {
        checker(table(), format.clone(), strict)
            .unwrap()
            .check(row.as_bytes())
            .is_ok()
    };
    (check(true), check(false))
}

#[test]
fn csv_values_must_fit_their_columns() {
    let format = csv(&[]);
    assert_eq!(kept(&format, "1,2.5,2024-02-29 23:59:59"), (true, true));
    assert_eq!(kept(&format, "1,\\N,\\N"), (true, true));
    assert_eq!(kept(&format, "1,2.5"), (false, false));
    assert_eq!(kept(&format, "1,2.5,2024-02-29,x"), (false, false));
    assert_eq!(kept(&format, "x,2.5,2024-02-29"), (false, false));
    assert_eq!(kept(&format, "\\N,2.5,2024-02-29"), (false, false));
    // What does not convert becomes NULL in a nullable column unless the load is strict.
    assert_eq!(kept(&format, "1,cheap,2024-02-29"), (false, true));
}

#[test]
fn json_values_must_fit_their_columns() {
    let format = RowFormat::Json;
    assert_eq!(
        kept(
            &format,
            r#"{"id": 1, "price": "2.5", "more": [1, {"x": null}]}"#
        ),
        (true, true)
    );
    assert_eq!(kept(&format, r#"{"id": "12"}"#), (true, true));
    assert_eq!(kept(&format, r#"{"price": 1}"#), (false, false));
    assert_eq!(kept(&format, r#"{"id": 1.5}"#), (true, true));
    assert_eq!(
        kept(&format, r#"{"id": 1, "at": "yesterday"}"#),
        (false, true)
    );
    assert_eq!(kept(&format, r#"{"id": 1"#), (false, false));
    assert_eq!(kept(&format, r#"{"id": 1} {"id": 2}"#), (true, true));
    assert_eq!(kept(&format, "[1]"), (false, false));
}

#[test]
fn columns_name_the_fields() {
    let format = csv(&["unused", "at", "id"]);
    assert_eq!(kept(&format, "x,2024-01-01,7"), (true, true));
    assert_eq!(
        Row::read(b"x,2024-01-01,7", &table(), &format).key,
        [Some(b"7".to_vec())]
    );
    assert_eq!(
        Row::read(br#"{"id": 7}"#, &table(), &RowFormat::Json).key,
        [Some(b"7".to_vec())]
    );
    let missing = checker(table(), csv(&["price"]), false).unwrap_err();
    assert_eq!(
        missing.to_string(),
        "Column has no default value, column=id"
    );
}

#[test]
fn a_table_without_columns_takes_every_row_that_parses() {
    let any = Arc::new(TableSpec::any("shop", "any"));
    let json = checker(any.clone(), RowFormat::Json, true).unwrap();
    assert!(json.check(br#"{"x": {"y": []}}"#).is_ok());
    assert!(json.check(br#"{"x": {"y": []}"#).is_err());
    let text = checker(any, csv(&[]), true).unwrap();
    assert!(text.check(b"a,b").is_ok() && text.check(b"a").is_ok());
}

#[test]
fn rows_of_a_partition_that_takes_no_loads_fit_and_are_left_out() {
    let table = TableSpec::any("shop", "orders")
        .column("id", ColumnType::Bigint)
        .nullable("year", ColumnType::Int)
        .immutable("year", "2023");
    let table = Arc::new(table);
    let check = |format: RowFormat, row: &str| {
        checker(table.clone(), format, true)
            .unwrap()
            .check(row.as_bytes())
            .map(|fits| fits == Fits::Unselected)
    };
    for (csv_row, json_row, left_out) in [
        ("1,2023", r#"{"id": 1, "year": 2023}"#, Ok(true)),
        ("1,2024", r#"{"id": 1, "year": "2024"}"#, Ok(false)),
        ("1,\\N", r#"{"id": 1}"#, Ok(false)),
    ] {
        assert_eq!(check(csv(&[]), csv_row), left_out);
        assert_eq!(check(RowFormat::Json, json_row), left_out);
    }
    assert!(
        check(csv(&[]), "x,2023").is_err(),
        "a row that does not fit is filtered wherever it belongs"
    );
}

#[test]
fn datetimes_are_checked_to_the_day() {
    for good in [
        "2024-02-29",
        "2023-12-31 00:00:00",
        "2023-12-31T23:59:59.123456",
    ] {
        assert!(is_datetime(good.as_bytes()), "{good}");
    }
    for bad in [
        "",
        "2023-02-29",
        "2023-13-01",
        "2023-12-31 24:00:00",
        "2023-12-31 00:00",
        "2023-12-31 00:00:00.",
    ] {
        assert!(!is_datetime(bad.as_bytes()), "{bad}");
    }
}
