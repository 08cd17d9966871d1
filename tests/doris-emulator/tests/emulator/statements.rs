//! Statements, and the values that their columns keep.

use std::time::Duration;

use doris_emulator::{Dialect, Sql, User};
use serde_json::{Value, json};

use crate::support::{Doris, load};

const ONE_REPLICA: &str = r#"PROPERTIES ("replication_num" = "1")"#;

fn sql(doris: &Doris, user: &str) -> Sql {
    Sql::new(&format!("http://{}", doris.fe()), user, "")
}

/// Ids and times differ from run to run.
fn mask(answer: &mut Value) {
    let is_jobs = answer["meta"][0]["name"] == "JobId";
    for job in answer
        .get_mut("data")
        .and_then(Value::as_array_mut)
        .into_iter()
        .flatten()
        .filter(|_| is_jobs)
    {
        [0, 2, 3, 5, 6, 7, 8]
            .into_iter()
            .for_each(|at| job[at] = job[at].is_null().into());
    }
    match answer {
        Value::String(text) if let Some((before, after)) = text.split_once("(conn=") => {
            *text = format!("{before}{}", after.trim_start_matches(char::is_numeric));
        }
        Value::Object(fields) => {
            for (key, value) in fields {
                if ["time", "schema_hash", "index_id"].contains(&key.as_str()) {
                    *value = value.is_number().into()
                } else {
                    mask(value)
                }
            }
        }
        _ => {}
    }
}

#[test]
fn it_gives_the_recorded_answers_of_a_real_front_end() {
    let doris = Doris::with_settings(|settings| {
        (settings.time_zone, settings.rewrite_ms) = ("Asia/Shanghai".into(), 600_000)
    });
    doris
        .client
        .add_user(&User {
            name: "load_only".into(),
            password: String::new(),
            may_load: true,
            may_select: false,
        })
        .unwrap();
    let lines: Vec<Value> = include_str!("../../answers.jsonl")
        .lines()
        .map(|line| line.parse().unwrap())
        .collect();
    assert_eq!(lines.len(), 37);
    for line in lines {
        let statement = line["statement"].as_str();
        let given = sql(&doris, line["login"].as_str().unwrap())
            .ask(line["path"].as_str().unwrap(), statement)
            .unwrap();
        let mut both = [given, line["answer"].clone()];
        both.iter_mut().for_each(mask);
        assert!(
            both[0] == both[1],
            "{statement:?}\n{}\n{}",
            both[0],
            both[1]
        );
        if statement.is_some_and(|sql| sql.starts_with("SHOW ALTER")) {
            doris
                .client
                .advance_clock(Duration::from_secs(300))
                .unwrap();
        }
    }
}

#[test]
fn it_runs_two_statements_at_a_time() {
    let doris = Doris::with_settings(|settings| settings.statement_ms = 5_000);
    let ask = |root: Sql| {
        std::thread::spawn(move || {
            root.ask(
                "/api/query/default_cluster/shop",
                Some("SELECT @@time_zone"),
            )
            .unwrap()
        })
    };
    let mut codes = [(); 3]
        .map(|()| ask(sql(&doris, "root")))
        .map(|asking| asking.join().unwrap()["code"].as_u64().unwrap());
    codes.sort_unstable();
    assert_eq!(codes, [0, 0, 500]);
}

#[test]
fn it_refuses_the_changes_that_doris_refuses() {
    let doris = Doris::with_settings(|settings| settings.rewrite_ms = 600_000);
    let run = |statement: &str| sql(&doris, "root").run("shop", statement);
    run(&format!(
        "CREATE TABLE t (c INT, d INT DEFAULT '1', n INT, b BOOLEAN) UNIQUE KEY(c) DISTRIBUTED BY \
         HASH(c) {ONE_REPLICA}"
    ))
    .unwrap();
    for (column, why) in [
        ("c BIGINT KEY", "Can not modify distribution column[c]"),
        ("d BIGINT", "Can not change default value"),
        ("n DECIMAL(12,2)", "Can not change INT to DECIMAL64"),
        ("b INT", "Can not change BOOLEAN to INT"),
    ] {
        assert!(
            run(&format!("ALTER TABLE t MODIFY COLUMN {column}"))
                .unwrap_err()
                .contains(why),
            "{column}"
        );
    }
    run("ALTER TABLE t MODIFY COLUMN n BIGINT").unwrap();
    assert!(
        run("ALTER TABLE t ADD COLUMN m INT")
            .unwrap_err()
            .contains("state(SCHEMA_CHANGE) is not NORMAL")
    );
}

#[test]
fn it_changes_the_values_that_doris_changes() {
    let (old, new, long) = (
        Dialect::V2_1,
        Dialect::V4_1,
        json!("x".repeat((1 << 20) + 1)).to_string(),
    );
    let long_key = format!("1,\"{}\":1", "k".repeat(256));
    for (dialect, header, kind, value, expected) in [
        (new, "strict_mode: true", "STRING", "true", "1"),
        (new, "strict_mode: true", "DOUBLE", r#""NaN""#, "NaN"),
        (old, "strict_mode: true", "DOUBLE", r#""NaN""#, "fails"),
        (old, "strict_mode: true", "STRING", &long, "fails"),
        (new, "strict_mode: true", "INT", &long_key, "fails"),
        (new, "strict_mode: false", "VARCHAR(2)", r#""abc""#, "ab"),
        (new, "strict_mode: false", "VARCHAR(2)", r#""äbc""#, "fails"),
        (
            new,
            "strict_mode: true",
            "DATETIME",
            r#""2024-12-31 23:59:59.5""#,
            "2025-01-01 00:00:00",
        ),
        (
            new,
            "strict_mode: true",
            "DATETIME",
            r#""20241231120000""#,
            "2024-12-31 12:00:00",
        ),
        (
            old,
            "timezone: Europe/Berlin",
            "DATETIME",
            r#""2024-07-01T12:00:00Z""#,
            "2024-07-01 13:00:00",
        ),
        (
            old,
            "timezone: +08:00",
            "DATE",
            r#""2024-07-01T20:00:00Z""#,
            "2024-07-02",
        ),
        (
            new,
            "strict_mode: true",
            "ARRAY<STRING>",
            r#"["caf\u00e9","a\nb"]"#,
            r#"["cafu00e9","anb"]"#,
        ),
        (
            new,
            "strict_mode: true",
            "MAP<STRING,INT>",
            r#"{"a":"x","b":1}"#,
            r#"{"a":null,"b":1}"#,
        ),
        (new, "columns: `a.b`", "INT", "1", "NULL"),
        (old, "columns: `a.b`", "INT", "1", "1"),
    ] {
        let doris = Doris::with_settings(|settings| settings.dialect = dialect);
        let run = |statement: &str| sql(&doris, "root").run("shop", statement).unwrap();
        run(&format!(
            "CREATE TABLE t (`a.b` {kind}) DISTRIBUTED BY RANDOM {ONE_REPLICA}"
        ));
        let reply = load(
            doris.be(),
            "t",
            "l",
            &["format: json", header],
            &format!(r#"{{"a.b":{value}}}"#),
        );
        doris.commit(reply["TxnId"].as_i64().unwrap());
        let rows = run("SELECT CAST(`a.b` AS STRING) FROM t");
        assert_eq!(
            rows.first()
                .map_or("fails", |row| row[0].as_deref().unwrap_or("NULL")),
            expected,
            "{kind} {value:.40}"
        );
    }
}
