//! `create` and `add_columns`, with the sequences of docs/internals/design/schema-evolution.md.

use serde_json::{Value, json};
use weir_tests::changes::replica::Replica as _;
use weir_tests::emulator::Emulator;
use weir_tests::host::{Host, says, weir};
use weir_tests::mysql::Flavor;
use weir_tests::sql::{Database, Product, with};

use super::typed::{CHANGES, Typed};

const ODD: &str = "Größe\"`'); drop table t; --";

fn keys(more: Value) -> Value {
    with(
        &json!({ "table": "t", "create": true, "add_columns": true }),
        &more,
    )
}

fn of_changes(more: Value) -> Value {
    keys(with(
        &json!({ "deleted": "__deleted", "version": "__version" }),
        &more,
    ))
}

fn rows<P: Product>(db: &Database<P>, columns: &str) -> Vec<String> {
    db.admin(&format!(
        "select concat_ws(' ', id, {columns}) from t order by id"
    ))
}

/// The statement at the end of the last error.
fn advised(log: &str) -> &str {
    log.rsplit_once("run: ")
        .unwrap()
        .1
        .lines()
        .next()
        .unwrap()
        .split(" (target")
        .next()
        .unwrap()
        .split(" [")
        .next()
        .unwrap()
}

/// Each lane meets the column in the middle of its epoch, in which it holds the table.
async fn two_lanes_add_one_column<P: Product>(db: Database<P>) {
    let typed = Typed::new();
    let config = typed.configure(
        "",
        &db.sink(&keys(json!({ "mode": "prepared", "omit": ["secret"] }))),
        "",
    );
    for lane in 0..2 {
        typed.send(lane, &format!("a{lane}"), json!({ "n:int32": 1 }));
        typed.send(
            lane,
            &format!("b{lane}"),
            json!({ "n:int32": 2, "late:string:x": "y", "secret:string": "", format!("{ODD}:bytes"): "AP8=" }),
        );
    }
    says(
        &weir(&config, &["check", "--connect", "--ddl"]).await.stdout,
        &["CREATE TABLE", "late", "drop table t; --"],
    );
    let log = typed.run(0).await;
    assert_eq!(
        [
            "plugin: ran CREATE",
            "plugin: ran ALTER",
            "secret",
            "must wait"
        ]
        .map(|words| log.matches(words).count()),
        [1, 1, 0, 0],
        "{log}"
    );
    says(&log, &["\"late\" has a default"]);
    assert_eq!(
        (rows(&db, "n, late"), db.unfinished()),
        (
            ["a0 1", "a1 1", "b0 2 y", "b1 2 y"]
                .map(String::from)
                .into(),
            0
        )
    );
    for (number, point) in [
        "sink.begin.after",
        "sink.precommit.after",
        "sink.commit.before",
    ]
    .into_iter()
    .enumerate()
    {
        typed.send(
            0,
            &format!("c{number}"),
            json!({ format!("k{number}:int64"): 7 }),
        );
        typed.project.crash_at(point).await;
    }
    typed.run(0).await;
    says(
        &std::fs::read_to_string(typed.project.join("weir.log")).unwrap(),
        &["some records lacks"],
    );
    assert_eq!(rows(&db, "k0, k1, k2")[4..], ["c0 7", "c1 7", "c2 7"]);
}

async fn old_records_leave_a_newer_column<P: Product>(db: Database<P>) {
    let typed = Typed::new();
    let config = typed.configure(
        CHANGES,
        &db.sink(&of_changes(json!({ "mode": "upsert" }))),
        "on_migration: continue",
    );
    typed.send(0, "gone", Value::Null);
    typed.send(0, "a", json!({ "n:int32": 1, "first:string": "kept" }));
    typed.run(0).await;
    for (column, is_lost) in [("second", false), ("third", true)] {
        ["a", &column.to_uppercase()]
            .into_iter()
            .for_each(|id| typed.send(0, id, json!({ "n:int32": column.len() })));
        typed.project.crash_at("sink.commit.before").await;
        typed.send(1, column, json!({ format!("{column}:int32"): 9 }));
        db.sql(&weir(&config, &["check", "--connect", "--ddl"]).await.stdout);
        if is_lost {
            db.roll_back_by_hand().await;
        }
        // The copy has the mark that it may differ.
        assert_eq!(typed.run(10).await.contains("repairing a lost"), is_lost);
    }
    let mut found = rows(&db, "n, first, t.second, third");
    found.sort();
    assert_eq!(
        found,
        ["SECOND 6", "THIRD 5", "a 5 kept", "second 9", "third 9"]
    );
}

/// `revoke` takes the right to change the table.
async fn each_printed_statement_helps<P: Product>(db: Database<P>, revoke: &str) {
    let typed = Typed::new();
    let configure = |more| {
        typed.configure(
            "",
            &db.sink(&with(&keys(more), &json!({ "mode": "prepared" }))),
            "dead_letter: { plugin: file, config: { directory: . , prefix: dead } }",
        )
    };
    configure(json!({ "add_columns": false }));
    typed.send(0, "a", json!({ "n:int32": 1 }));
    typed.run(0).await;
    typed.send(0, "b", json!({ "n:int64": 2 }));
    typed.run(0).await;
    for (id, row, why) in [
        (
            "c",
            json!({ "n:int64": 1_u64 << 40 }),
            "cannot hold the value",
        ),
        (
            "d",
            json!({ "n:int64": 3, "m:int32": 4 }),
            "`add_columns: true`",
        ),
        ("e", json!({ "k:int32": 5 }), "an administrator"),
    ] {
        if id == "e" {
            configure(json!({}));
            db.admin(&revoke.replace("USER", &db.name));
        }
        typed.send(0, id, row);
        let log = typed.run(5).await;
        says(&log, &[why]);
        db.admin(advised(&log));
        typed.run(0).await;
    }
    assert_eq!(
        rows(&db, "n, m, k"),
        ["a 1", "b 2", "c 1099511627776", "d 3 4", "e 5"]
    );
}

async fn a_long_reader_only_delays_a_column<P: Product>(db: Database<P>) {
    let typed = Typed::new();
    let config = typed.configure(
        "",
        &db.sink(&keys(json!({ "mode": "staged" }))),
        "types: { day: date(days), doc: json }",
    );
    typed.send(0, "a", json!({ "day:int32": 19_782, "doc:string": null }));
    db.sql("create table t (id text)");
    db.admin("begin; select * from t");
    let host = Host::start(&config, &[]);
    host.says("must wait").await;
    db.admin("commit");
    let end = host.wait().await;
    assert_eq!(
        (end.code, rows(&db, "day")),
        (Some(0), vec!["a 2024-02-29".into()]),
        "{}",
        end.log
    );
}

async fn all<P: Product>(database: impl Fn() -> Database<P>, revoke: &str) {
    two_lanes_add_one_column(database()).await;
    old_records_leave_a_newer_column(database()).await;
    each_printed_statement_helps(database(), revoke).await;
    a_long_reader_only_delays_a_column(database()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn in_postgres() {
    all(
        weir_tests::database::Database::default,
        "alter table t owner to current_user; grant all on t to USER",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn in_mysql() {
    all(
        || Flavor::MySql.database(),
        "revoke alter on USER.* from USER",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn in_mariadb() {
    all(
        || Flavor::MariaDb.database(),
        "revoke alter on USER.* from USER",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_cannot_become_a_column_stops_with_advice() {
    let db = weir_tests::database::Database::default();
    db.sql("create table t (id text, user_id int)");
    let wide: Value = (0..1000)
        .map(|number| (format!("c{number}:int32"), 0))
        .collect();
    for (row, more, why) in [
        (wide, "", "more than 1000 columns"),
        (
            json!({ format!("{}:int32", "x".repeat(64)): 1 }),
            "",
            "1 to 63 bytes",
        ),
        (
            json!({ "n:int32": 1 }),
            "steps: [{ map: '.n = \"text\"' }]",
            "\"n\" has no type",
        ),
    ] {
        let typed = Typed::new();
        typed.send(0, "a", row);
        typed.configure("", &db.sink(&keys(json!({}))), more);
        says(&typed.run(5).await, &[why]);
    }
    assert_eq!(
        (
            db.count("t"),
            db.count("information_schema.columns where table_name = 't'")
        ),
        (0, 2)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn in_doris() {
    let (typed, plain, single) = (
        Typed::new(),
        Typed::new(),
        json!({ "table_properties": { "replication_num": "1" } }),
    );
    let doris = Emulator::start(&typed.project.folder("doris")).await;
    doris.create_table("shop", "other", &[]).await;
    doris
        .client
        .add_user(&doris_emulator::User {
            name: "loader".into(),
            password: String::new(),
            may_load: true,
            may_select: true,
        })
        .unwrap();
    for (topic, lane) in [&typed, &plain]
        .into_iter()
        .flat_map(|topic| [(topic, 0), (topic, 1)])
    {
        topic.send(lane, &format!("a{lane}"), json!({ "n:int32": 1 }));
        topic.send(
            lane,
            &format!("b{lane}"),
            json!({ "n:int32": 2, format!("{ODD}:string"): "late" }),
        );
    }
    typed.send(0, "a0", Value::Null);
    for (sink, why) in [
        (
            doris.sink(keys(json!({}))),
            r#"sequence_col" = "__version""#,
        ),
        (doris.sink(of_changes(json!({}))), "replication_num"),
        (
            doris
                .sink(of_changes(single.clone()))
                .replace("root", "loader"),
            "an administrator run: CREATE TABLE",
        ),
    ] {
        typed.configure(CHANGES, &sink, "");
        says(&typed.run(5).await, &[why]);
    }
    typed.configure(CHANGES, &doris.sink(of_changes(single.clone())), "");
    plain.configure(
        "",
        &doris.sink(keys(with(&single, &json!({ "table": "log" })))),
        "",
    );
    says(
        &typed.run(0).await,
        &[
            "UNIQUE KEY(`id`)",
            r#"sequence_col" = "__version""#,
            "ran ALTER",
        ],
    );
    says(&plain.run(0).await, &["DUPLICATE KEY(`n`)", "ran ALTER"]);
    assert_eq!(
        ["t", "log"].map(|table| (
            doris.rows(table).len(),
            doris.rows(table).concat().matches("late").count()
        )),
        [(3, 2), (4, 2)]
    );
    plain.send(0, "c", json!({ "n:double": 1.5 }));
    says(&plain.run(5).await, &["MODIFY COLUMN `n`"]);
}
