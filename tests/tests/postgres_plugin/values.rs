//! A value is stored as it is, or rejected.

use serde_json::{Value, json};
use weir_tests::database::Database;
use weir_tests::rig::Rig;

use crate::postgres_plugin::target::Table;

/// A column's type, a JSON value, and the stored text or a part of the reason for its rejection.
const CASES: &[(&str, &str, Result<&str, &str>)] = &[
    (
        "text",
        r#"" a\tb\r\n\\.\n\\ ü\ud83d\ude00\u0001 ""#,
        Ok(" a\tb\r\n\\.\n\\ ü😀\u{1} "),
    ),
    ("text", r#""a\u0000b""#, Err("NUL")),
    ("text", r#""\ud83d""#, Err("Unicode")),
    ("text", r#"{"a":1}"#, Err("nested")),
    ("varchar(3)", r#""äöü""#, Ok("äöü")),
    ("varchar(3)", r#""abcd""#, Err("too long")),
    ("varchar(3)", r#""abc ""#, Err("too long")),
    ("bigint", "9223372036854775807", Ok("9223372036854775807")),
    ("bigint", "9223372036854775808", Err("out of range")),
    ("int", "1.5", Err("rounded")),
    ("int", r#""""#, Err("invalid input syntax")),
    (
        "numeric",
        "123456789012345678901234567890.10",
        Ok("123456789012345678901234567890.10"),
    ),
    ("numeric(4,2)", "1.230", Ok("1.23")),
    ("numeric(4,2)", "1.235", Err("rounded")),
    ("numeric(4,2)", "1e-3", Err("rounded")),
    ("numeric(4,2)", "100", Err("overflow")),
    ("cents", "1.235", Err("rounded")),
    ("cents[]", r#""{1.23,1.235}""#, Err("rounded")),
    ("money", r#""1,5""#, Err("`decimal_mark`")),
    ("money", r#""$5""#, Err("plain number")),
    ("real", "16777217", Err("rounded")),
    ("float8", "0.30000000000000004", Ok("0.30000000000000004")),
    ("float8", "1e999", Err("rounded")),
    ("boolean", "false", Ok("false")),
    ("date", r#""2024-02-03""#, Ok("2024-02-03")),
    ("date", r#""01/02/03""#, Err("not have a format like")),
    ("date", r#""03.02.2024""#, Err("`date_order`")),
    ("date", r#""3 Feb 2024""#, Ok("2024-02-03")),
    ("date", r#""today""#, Err("not have a format like")),
    ("date", r#""2024-02-30""#, Err("out of range")),
    ("date", r#""2024-02-03 12:00""#, Err("only the date")),
    (
        "daterange",
        r#""[01/02/03,)""#,
        Err("not have a format like"),
    ),
    (
        "timestamp",
        r#""2024-02-03T12:00:00+01:00""#,
        Ok("2024-02-03 11:00:00"),
    ),
    ("timestamp(0)", r#""2024-02-03 12:00:00.5""#, Err("rounded")),
    (
        "timestamptz",
        r#""2024-02-03T12:00:00.5+01:00""#,
        Ok("2024-02-03 11:00:00.5+00"),
    ),
    (
        "timestamptz",
        r#""2024-02-03 12:00""#,
        Ok("2024-02-03 12:00:00+00"),
    ),
    ("interval", r#""-1 2:00:00""#, Ok("-1 days +02:00:00")),
    (
        "timestamptz",
        r#""2024-02-03 13:00:00 +0100""#,
        Ok("2024-02-03 12:00:00+00"),
    ),
    (
        "timestamptz",
        r#""2024-02-03 12:00:00 UTC""#,
        Ok("2024-02-03 12:00:00+00"),
    ),
    ("timestamptz", "1706961600", Err("`time_unit`")),
    (
        "timestamp",
        r#""2024-02-03T12:00:00Z""#,
        Ok("2024-02-03 12:00:00"),
    ),
    ("timetz", r#""12:00""#, Ok("12:00:00+00")),
    ("date", r#""2024/02/03 00:00:00""#, Ok("2024-02-03")),
    ("int", "3.0", Ok("3")),
    ("money", "1234.5", Ok("$1,234.50")),
    (
        "text[]",
        r#"["a,\"b\"\\", null, "NULL", "\t"]"#,
        Ok("{\"a,\\\"b\\\"\\\\\",NULL,\"NULL\",\"\t\"}"),
    ),
    ("int[]", "[[1,2],[3,4]]", Ok("{{1,2},{3,4}}")),
    ("int[]", "[]", Ok("{}")),
    ("cents[]", "[1.235]", Err("rounded")),
    ("text[]", r#""{a,NULL}""#, Ok("{a,NULL}")),
    ("bytea", r#""\\x00ff""#, Ok(r"\x00ff")),
    (
        "json",
        r#"{"b": [1.10, "\n"], "a":null}"#,
        Ok(r#"{"b": [1.10, "\n"], "a":null}"#),
    ),
    ("jsonb", r#""1""#, Ok(r#""1""#)),
    ("jsonb", r#"["\u0000"]"#, Err("22P05")),
];

/// Each would change a value above, or break a transaction.
const DEFAULTS: [&str; 7] = [
    "DateStyle = 'SQL, DMY'",
    "TimeZone = 'Asia/Tokyo'",
    "IntervalStyle = sql_standard",
    "array_nulls = off",
    "client_encoding = LATIN1",
    "default_transaction_isolation = serializable",
    "standard_conforming_strings = off",
];

#[tokio::test(flavor = "multi_thread")]
async fn no_value_is_changed_whatever_the_defaults_of_the_login() {
    no_value_is_changed(&Database::default()).await;
}

pub(crate) async fn no_value_is_changed(db: &Database) {
    db.sql(
        &DEFAULTS
            .map(|setting| format!("alter role current_user set {setting};"))
            .concat(),
    );
    db.sql("create domain cents as numeric(4,2); set TimeZone = UTC");
    // Each case has its own column and its own record.
    let cases = || (0_u32..).zip(CASES);
    let columns: String = cases()
        .map(|(id, (kind, ..))| format!(", c{id} {kind}"))
        .collect();
    let records: Vec<_> = cases()
        .map(|(id, (_, value, _))| format!(r#"{{"id":{id},"c{id}":{value}}}"#))
        .collect();
    let rejected: Vec<_> = cases()
        .filter_map(|(id, (.., outcome))| Some((id, outcome.err()?)))
        .collect();
    for mode in ["prepared", "staged"] {
        let mut keys = db.table(mode, &format!("id int{columns}"), mode);
        keys["missing_fields"] = json!("set_null");
        keys["time_zone"] = json!("UTC");
        Rig::new(Table::of(db, &keys))
            .await
            .write(&records, &rejected)
            .await;
        for (id, (kind, value, outcome)) in cases() {
            let stored = db.sql(&format!(
                "select to_json(c{id}::text) from {mode} where id = {id}"
            ));
            let stored: Vec<Value> = stored
                .iter()
                .map(|text| serde_json::from_str(text).unwrap())
                .collect();
            assert_eq!(stored, outcome.ok().as_slice(), "{value} in {kind}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_sets_its_own_isolation_durability_and_time_outs() {
    let db = Database::default();
    for (setting, default, expected) in [
        (
            "default_transaction_isolation",
            "serializable",
            "read committed",
        ),
        ("synchronous_commit", "off", "on"),
        ("statement_timeout", "1min", "0"),
        ("idle_in_transaction_session_timeout", "1min", "0"),
    ] {
        db.sql(&format!(
            "alter role current_user set {setting} = '{default}'"
        ));
        let mut keys = db.table(
            setting,
            &format!("id int, found text default current_setting('{setting}')"),
            "prepared",
        );
        keys["omit"] = json!(["found"]);
        Rig::new(Table::of(&db, &keys))
            .await
            .write(&[r#"{"id":1}"#], &[])
            .await;
        assert_eq!(db.sql(&format!("select found from {setting}")), [expected]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn keys_allow_rounding_numbers_as_times_and_base64() {
    let db = Database::default();
    let table = db.table(
        "orders",
        "id int, price numeric(4,2), at timestamp(0), day date, bytes bytea",
        "prepared",
    );
    let keys = json!({ "table": table["table"], "round": ["id", "price", "at", "day"], "time_unit": "ms", "binary": "base64" });
    let mut rig = Rig::new(Table::of(&db, &keys)).await;
    rig.write(&[r#"{"id":0.5,"price":-1.235,"at":1798761599999,"day":"2026-12-31T23:59:59-05:00","bytes":"AP8="}"#], &[]).await;
    assert_eq!(
        db.sql("table orders"),
        [r"1|-1.24|2026-12-31 23:59:59|2026-12-31|\x00ff"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn nine_mebibytes_of_base64_arrive_whole() {
    let db = Database::default();
    let table = db.table("orders", "bytes bytea", "prepared");
    let mut rig = Rig::new(Table::of(
        &db,
        &json!({ "table": table["table"], "binary": "base64" }),
    ))
    .await;
    rig.write(
        &[&json!({ "bytes": "YWJj".repeat(3 << 20) }).to_string()],
        &[],
    )
    .await;
    assert_eq!(
        db.sql("select bytes = repeat('abc', 3 << 20)::bytea from orders"),
        ["t"]
    );
}
