//! What becomes of bodies: formats, values, filtered rows, error logs.

use doris_emulator::{ColumnType, TableSpec};
use serde_json::{Value, json};

use crate::support::{Connection, Doris, LIMIT, ROOT, load, load_bytes};

/// An emulator with a table `shop.typed` of an id, a nullable price and a nullable time.
fn typed() -> Doris {
    let doris = Doris::start();
    let table = TableSpec::any("shop", "typed")
        .column("id", ColumnType::Bigint)
        .nullable("price", ColumnType::Double);
    doris
        .client
        .create_table(&table.nullable("at", ColumnType::Datetime))
        .unwrap();
    doris
}

/// Loads, commits and shows the table's rows.
fn loaded(doris: &Doris, table: &str, headers: &[&str], body: &str) -> Vec<String> {
    let before = doris.client.rows("shop", table).unwrap().len();
    let reply = load(
        doris.be(),
        table,
        &format!("{table}-{before}"),
        headers,
        body,
    );
    assert_eq!(reply["Status"], "Success", "{reply}");
    doris.commit(reply["TxnId"].as_i64().unwrap());
    doris.client.rows("shop", table).unwrap().split_off(before)
}

fn counts(reply: &Value) -> [u64; 3] {
    ["NumberTotalRows", "NumberLoadedRows", "NumberFilteredRows"]
        .map(|name| reply[name].as_u64().unwrap())
}

#[test]
fn csv_comes_back_as_its_values_whatever_the_delimiters() {
    let doris = typed();
    let comma = "column_separator: ,";
    assert_eq!(
        loaded(&doris, "typed", &[comma], "1,2.5,2024-01-01\n2,\\N,\\N"),
        ["1,2.5,2024-01-01", "2,\\N,\\N"]
    );
    // CRLF is tolerated with the default delimiter, and empty lines do not count.
    assert_eq!(
        loaded(
            &doris,
            "typed",
            &[comma],
            "3,1,2024-01-01\r\n\r\n4,1,2024-01-01\r\n"
        )
        .len(),
        2
    );
    assert_eq!(
        loaded(
            &doris,
            "typed",
            &["column_separator: ||", "line_delimiter: \\x0102"],
            "5||1||\\N\u{1}\u{2}6||1||\\N"
        ),
        ["5,1,\\N", "6,1,\\N"]
    );
    assert_eq!(loaded(&doris, "typed", &[], "7\t1\t\\N\n"), ["7,1,\\N"]);
    let quoted = [comma, "enclose: \"", "escape: \\"];
    assert_eq!(
        loaded(&doris, "orders", &quoted, "1,\"a\nb\"\n2,\"c,\\\"d\"\n"),
        ["1,\"a\nb\"", "2,\"c,\"\"d\""]
    );
    let control = ["column_separator: \\x1f", "line_delimiter: \\x1e"];
    assert_eq!(
        loaded(
            &doris,
            "orders",
            &control,
            "3\u{1f}a,\"b\"\n\u{1e}4\u{1f}\r\u{1e}"
        ),
        ["3,\"a,\"\"b\"\"\n\"", "4,\"\r\""]
    );
}

#[test]
fn quotes_mean_what_they_do_in_each_version() {
    let doris = Doris::start();
    let rows = "1,\"a,b\"\n2,\"say \"\"hi\"\"\"\n";
    let headers = ["column_separator: ,", "enclose: \""];
    // Shown by RFC 4180: one quote in a value is two here.
    for (dialect, more, expected) in [
        ("4.0", None, ["1,\"a,b\"", "2,\"say \"\"\"\"hi\"\"\"\"\""]),
        (
            "4.0",
            Some("escape: \""),
            ["1,\"a,b\"", "2,\"say \"\"hi\"\"\""],
        ),
        (
            "2.1",
            None,
            ["1,\"\"\"a,b\"\"\"", "2,\"\"\"say \"\"\"\"hi\"\"\"\"\"\"\""],
        ),
    ] {
        doris
            .client
            .change_settings(&json!({ "dialect": dialect }))
            .unwrap();
        let headers: Vec<&str> = headers.into_iter().chain(more).collect();
        assert_eq!(
            loaded(&doris, "orders", &headers, rows),
            expected,
            "{dialect} {more:?}"
        );
    }
}

#[test]
fn rows_of_a_partition_that_takes_no_loads_are_left_out_of_a_success() {
    let doris = Doris::start();
    let table = TableSpec::any("shop", "years")
        .column("id", ColumnType::Bigint)
        .column("year", ColumnType::Int)
        .immutable("year", "2023");
    doris.client.create_table(&table).unwrap();
    let reply = load(
        doris.be(),
        "years",
        "L",
        &["column_separator: ,"],
        "1,2023\n2,2024\n3,2023\n",
    );
    assert_eq!(
        (
            reply["Status"].as_str(),
            counts(&reply),
            &reply["NumberUnselectedRows"]
        ),
        (Some("Success"), [3, 1, 0], &2.into())
    );
    assert!(reply.get("ErrorURL").is_none(), "{reply}");
    doris.commit(reply["TxnId"].as_i64().unwrap());
    assert_eq!(doris.client.rows("shop", "years").unwrap(), ["2,2024"]);
}

#[test]
fn a_load_that_tolerates_no_bad_row_is_not_read_to_its_end() {
    let doris = typed();
    let bad = |count: usize| "x\n".repeat(count);
    let send = |label: &str, more: &[&str], pieces: &[String]| {
        let label = format!("label: {label}");
        let headers = [
            &[
                ROOT,
                "Expect: 100-continue",
                "two_phase_commit: true",
                "Transfer-Encoding: chunked",
                &label,
            ],
            more,
        ]
        .concat();
        let mut connection = Connection::open(doris.be());
        connection.send_head("PUT", "/api/shop/typed/_stream_load", &headers);
        assert_eq!(connection.read_reply().status, 100);
        for piece in pieces {
            let received = doris.client.traffic().unwrap().body_bytes;
            connection.send(format!("{:x}\r\n{piece}\r\n", piece.len()).as_bytes());
            doris
                .client
                .wait_for("body_bytes", received + piece.len() as u64, LIMIT)
                .unwrap();
        }
        connection.send(b"0\r\n\r\n");
        connection.read_reply().json()
    };
    // Three cases: too many bad rows, but the body ends before the BE notices; few enough bad rows;
    // and a load that allows any number of them.
    for (label, more, pieces) in [
        ("end", &[][..], &[bad(60)][..]),
        ("few", &[], &[bad(51), bad(1)]),
        ("ratio", &["max_filter_ratio: 0.5"], &[bad(60), bad(1)]),
    ] {
        let reply = send(label, more, pieces);
        assert_eq!(
            reply["Message"], "[DATA_QUALITY_ERROR]too many filtered rows",
            "{label}"
        );
    }
    let reply = send("new", &[], &[bad(52), bad(8)]);
    assert!(
        reply["Message"]
            .as_str()
            .unwrap()
            .starts_with("[CANCELLED]cancelled: [DATA_QUALITY_ERROR]Encountered unqualified data")
    );
    assert_eq!(
        (counts(&reply), reply["ErrorURL"].is_string()),
        ([52, 0, 52], true)
    );
    doris
        .client
        .change_settings(&json!({ "dialect": "2.1" }))
        .unwrap();
    let reply = send("old", &[], &[bad(52), bad(8)]);
    assert_eq!(
        (&reply["Status"], &reply["Message"]),
        (&"Fail".into(), &"[INTERNAL_ERROR]cancelled: closed".into())
    );
    assert_eq!((counts(&reply), reply.get("ErrorURL")), ([0, 0, 0], None));
    assert_eq!(doris.label_state("old"), "ABORTED");
}

#[test]
fn the_columns_header_orders_the_fields() {
    let doris = typed();
    let headers = ["column_separator: ,", "columns: at, unused, id"];
    assert_eq!(
        loaded(&doris, "typed", &headers, "2024-01-01,x,1\n").len(),
        1
    );
    let missing = load(doris.be(), "typed", "missing", &["columns: price"], "1\n");
    assert!(
        missing["Message"]
            .as_str()
            .unwrap()
            .contains("Column has no default value, column=id"),
        "{missing}"
    );
    assert_eq!(doris.label_state("missing"), "ABORTED");
}

#[test]
fn names_of_columns_are_sql_and_values_are_utf8() {
    let doris = Doris::start();
    let table = TableSpec::any("shop", "people")
        .column("id", ColumnType::Bigint)
        .nullable("Full Name", ColumnType::String);
    doris.client.create_table(&table).unwrap();
    let headers = ["column_separator: ,", "columns: `ID`,`full name`"];
    assert_eq!(
        loaded(&doris, "people", &headers, "1,Anna\n2,\n"),
        ["1,Anna", "2,"]
    );
    let latin1 = load_bytes(doris.be(), "people", "latin1", &headers, b"4,Zo\xeb\n");
    assert!(
        latin1["FirstErrorMsg"]
            .as_str()
            .unwrap()
            .contains("only support csv data in utf8 codec"),
        "{latin1}"
    );
    assert_eq!(loaded(&doris, "people", &headers, "4,Zoë\n"), ["4,Zoë"]);
    let as_null = [headers[0], headers[1], "empty_field_as_null: true"];
    assert_eq!(loaded(&doris, "people", &as_null, "3,\n"), ["3,\\N"]);
    let json = ["format: json", "read_json_by_line: true"];
    let unknown = load(doris.be(), "people", "unknown", &json, "{\"people\":[1]}\n");
    assert_eq!(
        unknown["Message"], "[DATA_QUALITY_ERROR]too many filtered rows",
        "{unknown}"
    );
}

#[test]
fn json_comes_by_line_as_an_array_or_as_one_object() {
    let doris = typed();
    let by_line = ["format: json", "read_json_by_line: true"];
    assert_eq!(
        loaded(
            &doris,
            "typed",
            &by_line,
            "{\"id\": 1}\n\n{\"id\":2, \"price\": null}"
        ),
        ["{\"id\": 1}", "{\"id\":2, \"price\": null}"]
    );
    let array = ["format: json", "strip_outer_array: true"];
    let body = "[{\"id\": 3},\n {\n  \"id\": 4,\n  \"at\": \"2024-01-01 10:00:00\"\n }\n]";
    assert_eq!(
        loaded(&doris, "typed", &array, body),
        ["{\"id\": 3}", "{\"id\":4,\"at\":\"2024-01-01 10:00:00\"}"]
    );
    let document = ["format: JSON", "read_json_by_line: false"];
    assert_eq!(
        loaded(&doris, "typed", &document, "{\"id\": 5}"),
        ["{\"id\": 5}"]
    );
    let refused = load(doris.be(), "typed", "array", &document, "[{\"id\": 5}]");
    assert!(
        refused["Message"]
            .as_str()
            .unwrap()
            .contains("`strip_outer_array` must be TRUE"),
        "{refused}"
    );
    // By line is the default of the newest versions.
    assert_eq!(
        loaded(
            &doris,
            "typed",
            &["format: json"],
            "{\"id\": 6}\n{\"id\": 7}\n"
        )
        .len(),
        2
    );
}

#[test]
fn an_empty_body_is_a_success_without_rows() {
    let doris = typed();
    let json = "format: json";
    for (label, headers) in [
        ("csv", &[][..]),
        ("lines", &[json, "read_json_by_line: true"]),
        ("array", &[json, "strip_outer_array: true"]),
    ] {
        let reply = load(doris.be(), "typed", label, headers, "");
        assert_eq!(
            (reply["Status"].as_str(), counts(&reply)),
            (Some("Success"), [0, 0, 0])
        );
    }
}

#[test]
fn one_bad_row_fails_a_load_and_the_error_log_names_it() {
    let doris = typed();
    let reply = load(
        doris.be(),
        "typed",
        "bad",
        &["column_separator: ,"],
        "1,1,\\N\nseven,1,\\N\n3,1,\\N\n",
    );
    assert_eq!(
        (&reply["Status"], &reply["Message"]),
        (
            &"Fail".into(),
            &"[DATA_QUALITY_ERROR]too many filtered rows".into()
        )
    );
    assert_eq!(counts(&reply), [3, 0, 1]);
    assert!(
        reply["FirstErrorMsg"]
            .as_str()
            .unwrap()
            .ends_with(". Src line: seven,1,\\N"),
        "{reply}"
    );
    assert_eq!(doris.label_state("bad"), "ABORTED");
    let url = reply["ErrorURL"].as_str().unwrap();
    let path = url.strip_prefix(&format!("http://{}", doris.be())).unwrap();
    assert!(
        path.starts_with("/api/_load_error_log?file=__shard_0/error_log_insert_stmt_"),
        "{url}"
    );
    let log = Connection::open(doris.be()).request("GET", path, &[ROOT]);
    assert!(
        log.text().starts_with("Reason: ") && log.text().contains("src line [seven,1,\\N]; "),
        "{}",
        log.text()
    );
    let outside = Connection::open(doris.be()).request(
        "GET",
        "/api/_load_error_log?file=__shard_0/../journal.jsonl",
        &[],
    );
    assert!(
        outside.text().starts_with("file not exist"),
        "{}",
        outside.text()
    );
}

#[test]
fn the_filter_ratio_is_compared_strictly() {
    let doris = typed();
    let body = "{\"id\": 1}\n{\"id\": 2}\n{\"id\": 3}\n{\"id\": \"x\"}\n";
    let json = ["format: json", "read_json_by_line: true"];
    let reply = load(
        doris.be(),
        "typed",
        "ratio-1",
        &[&json[..], &["max_filter_ratio: 0.25"]].concat(),
        body,
    );
    assert_eq!(
        (reply["Status"].as_str(), counts(&reply)),
        (Some("Success"), [4, 3, 1])
    );
    assert!(reply.get("ErrorURL").is_some());
    doris.commit(reply["TxnId"].as_i64().unwrap());
    assert_eq!(doris.client.rows("shop", "typed").unwrap().len(), 3);
    let reply = load(
        doris.be(),
        "typed",
        "ratio-2",
        &[&json[..], &["max_filter_ratio: 0.24"]].concat(),
        body,
    );
    assert_eq!(
        (reply["Status"].as_str(), counts(&reply)),
        (Some("Fail"), [4, 0, 1])
    );
}

#[test]
fn strictness_decides_about_bad_values_in_nullable_columns() {
    let doris = typed();
    let body = "1,cheap,\\N\n";
    let loose = load(doris.be(), "typed", "loose", &["column_separator: ,"], body);
    assert_eq!(counts(&loose), [1, 1, 0]);
    let strict = load(
        doris.be(),
        "typed",
        "strict",
        &["column_separator: ,", "strict_mode: true"],
        body,
    );
    assert_eq!(
        (strict["Status"].as_str(), counts(&strict)),
        (Some("Fail"), [1, 0, 1])
    );
}

#[test]
fn values_are_stored_as_doris_casts_them() {
    let doris = Doris::start();
    let mut table = TableSpec::any("shop", "t")
        .column("n", ColumnType::Int)
        .nullable("at", ColumnType::Datetime);
    table = table.nullable("text", ColumnType::String);
    table.columns[2].length = Some(3);
    doris.client.create_table(&table).unwrap();
    let (json, strict) = ("format: json", "strict_mode: true");
    let zoned = r#"{"n":1,"at":"2024-01-01T00:30:00.5+01:00"}"#;
    for (headers, sent, stored) in [
        (
            &[json, strict][..],
            r#"{"n":1}{"n":2} and more"#,
            r#"{"n":1}"#,
        ),
        (&[json, strict], r#"{"n":1,"n":"x"}"#, r#"{"n":1}"#),
        (&[json, strict], r#"{"n":2.9}"#, r#"{"n":2}"#),
        (&[json, strict], r#"{"n":true}"#, r#"{"n":1}"#),
        (
            &[json],
            r#"{"n":1,"at":"soon","text":"abcü"}"#,
            r#"{"n":1,"at":null,"text":"abc"}"#,
        ),
        (
            &[json, strict],
            zoned,
            r#"{"n":1,"at":"2023-12-31 23:30:00.5"}"#,
        ),
        (
            &[json, "timezone: +02:00"],
            zoned,
            r#"{"n":1,"at":"2024-01-01 01:30:00.5"}"#,
        ),
        (
            &[json, "columns: N", "hidden_columns: __DORIS_DELETE_SIGN__"],
            r#"{"n":2,"N":1,"text":"a"}"#,
            r#"{"n":1}"#,
        ),
        (&[], "-2.9\tsoon\tabcd", "-2,\\N,abc"),
    ] {
        assert_eq!(loaded(&doris, "t", headers, sent), [stored], "{sent}");
    }
    for (label, sent) in [
        ("long", r#"{"n":1,"text":"abcd"}"#),
        ("word", r#"{"n":"true"}"#),
        ("large", r#"{"n":2147483648.5}"#),
    ] {
        assert_eq!(
            counts(&load(doris.be(), "t", label, &[json, strict], sent)),
            [1, 0, 1],
            "{sent}"
        );
    }
    for (settings, stored) in [
        (json!({ "time_zone": "-05:00" }), "2023-12-31 19:00:00"),
        (json!({ "dialect": "4.0" }), "2024-01-01 08:00:00"),
    ] {
        doris.client.change_settings(&settings).unwrap();
        assert_eq!(
            loaded(&doris, "t", &[], "1\t2024-01-01T00:00:00Z\ta"),
            [format!("1,{stored},a")]
        );
    }
}
