//! Weir reads and removes an appended field, such as `__table`, from the end of a record. These tests
//! check that this gives the same table and the same row as a scan of the whole record.

use serde_json::{Value, json};
use weir_records::migration::without_field;
use weir_records::{Batch, Framing};
use weir_steps::route::{Route, TableReader};

use crate::{JSON, split};

const NAMES: [&str; 5] = ["t", "a.b", "a", "b", "\",\"t"];

fn reader(field: &str, is_field_appended: bool) -> TableReader {
    let route = Route {
        field: field.to_owned(),
        is_field_appended,
        pattern: ".*".parse().unwrap(),
        skip: [].into(),
        max_tables: 1,
        buffer_bytes: 1,
    };
    TableReader::new(field, &JSON)
        .unwrap()
        .reading_from_end_if_safe(&route)
}

fn without(record: &str, field: &str, is_appended: bool) -> Vec<u8> {
    let (bytes, ends) = (record.to_owned().into(), [record.len() as u32].into());
    let batch = Batch::new(split(), 0, 1, Framing::Bare, bytes, Some(ends));
    without_field(&batch, field, is_appended)
        .unwrap()
        .bytes
        .into()
}

fn object(random: &mut fastrand::Rng, depth: u8) -> Value {
    let member = |_| {
        let value = match random.u8(..6) {
            0 if depth > 0 => object(random, depth - 1),
            1 if depth > 0 => json!([object(random, depth - 1)]),
            2 => json!(random.i8(..)),
            3 => json!(null),
            _ => json!(random.choice(["x", "", "é\n", "a:b", r#","t":"y"}"#])),
        };
        (random.choice(NAMES).unwrap(), value)
    };
    (0..3).map(member).collect()
}

#[test]
fn a_valid_record_gives_the_same_table_and_row_without_a_scan() {
    let mut random = fastrand::Rng::with_seed(1);
    for _ in 0..2000 {
        let record = object(&mut random, 2).to_string();
        for field in ["t", "a.b", "b"] {
            let [quick, scanned] = [true, false].map(|is_appended| {
                let table = reader(field, is_appended).read(
                    Some(record.as_bytes()),
                    || None,
                    str::to_owned,
                );
                (table, without(&record, field, is_appended))
            });
            assert_eq!(quick, scanned, "{field} in {record}");
        }
    }
}

#[test]
fn only_a_record_with_an_appended_field_is_not_scanned() {
    let invalid = r#"{"a":?,"t":"x"}"#;
    let table = |is_appended| {
        reader("t", is_appended).read(Some(invalid.as_bytes()), || None, str::to_owned)
    };
    assert_eq!(table(true).as_deref(), Ok("x"));
    assert!(table(false).is_err());
    assert_eq!(without(invalid, "t", true), br#"{"a":?}"#);
    assert_eq!(without(invalid, "t", false), invalid.as_bytes());
}
