//! Topics that mix the tables of a database: Canal's and Maxwell's messages, and `route`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde_json::{Value, json};
use weir_tests::database::Database;
use weir_tests::host::{says, weir};
use weir_tests::kafka::{Kafka, Pipe, Record};
use weir_tests::project::Project;
use weir_tests::{doris, paths};

use super::MAY_DIFFER;

const STOPPED: i32 = 5;

/// A topic, and the pipeline `shop`, which routes it into PostgreSQL.
struct Mixed {
    topic: String,
    db: Database,
    project: Project,
}

/// A message of Canal for a table with the columns `id` and `v`.
fn canal(table: &str, kind: &str, data: Value, old: Value) -> Value {
    json!({
        "database": "shop", "table": table, "type": kind, "isDdl": false, "pkNames": ["id"],
        "mysqlType": { "id": "int(11)", "v": "varchar(20)" }, "data": data, "old": old,
    })
}

fn insert(table: &str, id: u32, v: &str) -> Value {
    canal(
        table,
        "INSERT",
        json!([{ "id": id.to_string(), "v": v }]),
        Value::Null,
    )
}

fn copy_keys() -> Value {
    json!({ "table": "${route}", "create": true, "add_columns": true, "deleted": "__deleted", "version": "__version" })
}

impl Mixed {
    fn new(partitions: i32) -> Self {
        Self {
            topic: Kafka::shared().topic(partitions),
            db: Database::default(),
            project: Project::default(),
        }
    }

    fn send(&self, messages: impl IntoIterator<Item = Value>) {
        Kafka::shared().write(&self.topic, messages.into_iter().map(Record::of));
    }

    /// `source` and `keys` add to the source and to the pipeline, and `sinks` to its sinks.
    fn configure(&self, source: &str, keys: &str, sinks: &str) -> PathBuf {
        let metadata = if source.contains("metadata") {
            ""
        } else {
            "metadata: { version: __version },"
        };
        let source = Kafka::shared().source(&format!(
            "topics: [{}], format: json, follow: false, {metadata} {source}",
            self.topic
        ));
        let mut config = copy_keys();
        config["mode"] = "upsert".into();
        let pipeline = format!(
            "shop: {{ source: {{ {source} }}, sinks: {{ db: {{ {} }}, {sinks} }}, {keys} }}",
            self.db.sink(&config)
        );
        self.project.config(&paths::steps(), &pipeline)
    }

    async fn run(&self, source: &str, keys: &str, code: i32) -> String {
        self.configure(source, keys, "");
        self.project.run(code).await
    }

    /// The JSON of each mark of a copy.
    async fn marks(&self) -> Vec<String> {
        let config = self.project.join("weir.yaml");
        let shown = weir(&config, &["migration", "shop", "--json"]).await.json();
        let marks = shown["may_differ"].as_array().unwrap();
        marks.iter().map(Value::to_string).collect()
    }

    fn rows(&self, table: &str) -> Vec<String> {
        self.db
            .admin(&format!("select id, v from {table} order by id"))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn fifty_tables_in_a_canal_topic_are_equal_through_crashes() {
    let (mixed, mut doris) = (Mixed::new(3), doris::Table::emulated("doris", &json!({})));
    let further = format!("doris: {{ {} }}", doris.sink(&copy_keys()));
    mixed.configure("changes: canal", "route: {}, lanes: 2", &further);
    let mut rng = fastrand::Rng::with_seed(83);
    let mut tables = vec![BTreeMap::<u32, String>::new(); 50];
    for point in [
        "sink.precommit.after:7",
        "sink.commit.after:9",
        "ledger.decide.after",
    ] {
        let mut records = Vec::new();
        for (number, rows) in tables.iter_mut().enumerate() {
            let table = format!("t{number}");
            let row = |id: u32, v: &str| json!({ "id": id.to_string(), "v": v });
            let first = rows.keys().next_back().map_or(0, |last| last + 1);
            let new =
                Vec::from_iter((first..first + 5).map(|id| (id, format!("v{}", rng.u16(..)))));
            let data = new.iter().map(|(id, v)| row(*id, v)).collect();
            let mut messages = vec![canal(&table, "INSERT", data, Value::Null)];
            rows.extend(new);
            // One statement moves every key up by one, so a new key is the old key of another row.
            let moved = rows
                .iter()
                .rev()
                .map(|(id, v)| (row(id + 1, v), json!({ "id": id.to_string() })));
            let (data, old): (Vec<_>, Vec<_>) = moved.unzip();
            messages.push(canal(&table, "UPDATE", data.into(), old.into()));
            *rows = rows.iter().map(|(id, v)| (id + 1, v.clone())).collect();
            let (id, v) = rows.remove_entry(&(first + rng.u32(1..5))).unwrap();
            messages.push(canal(&table, "DELETE", json!([row(id, &v)]), Value::Null));
            messages.push(json!({ "table": table, "type": "QUERY", "isDdl": false, "data": null }));
            let partition = number as i32 % 3;
            records.extend(messages.into_iter().map(|it| Record {
                partition,
                ..Record::of(it)
            }));
        }
        Kafka::shared().write(&mixed.topic, records);
        mixed.project.crash_at(point).await;
    }
    mixed.project.run(0).await;
    for (number, rows) in tables.iter().enumerate() {
        let due = Vec::from_iter(rows.iter().map(|(id, v)| format!("{id}|{v}")));
        doris.name = format!("t{number}");
        assert_eq!(mixed.rows(&doris.name), due);
        let mut copy = doris.rows();
        copy.sort_by_key(|row| row["id"].parse::<u32>().unwrap());
        assert_eq!(
            Vec::from_iter(copy.iter().map(|row| format!("{}|{}", row["id"], row["v"]))),
            due
        );
    }
    assert_eq!(mixed.db.unfinished(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn canal_gives_each_column_its_type() {
    let mixed = Mixed::new(1);
    let columns = [
        (
            "id",
            "bigint(20) unsigned",
            "18446744073709551615",
            "18446744073709551615",
        ),
        ("price", "decimal(10,2)", "-9.50", "-9.50"),
        (
            "at",
            "datetime(3)",
            "2026-03-01 10:00:00.25",
            "2026-03-01 10:00:00.25",
        ),
        ("size", "enum('S','it''s')", "2", "it's"),
        ("tags", "set('a','b','c')", "5", "a,c"),
        ("raw", "blob", "\u{0}\u{ff}", "\\x00ff"),
        ("doc", "json", "{\"a\":\n1}", "{\"a\": 1}"),
        ("code", "char(5)", "01067", "01067"),
        ("flag", "tinyint(1)", "1", "1"),
    ];
    let mut message = insert("t", 1, "");
    message["mysqlType"] = columns.iter().map(|it| (it.0, it.1)).collect();
    message["data"] = json!([Value::from_iter(columns.iter().map(|it| (it.0, it.2)))]);
    mixed.send([message]);
    mixed.run("changes: canal", "route: {}", 0).await;
    let query = format!("select {} from t", columns.map(|it| it.0).join(", "));
    assert_eq!(mixed.db.admin(&query), [columns.map(|it| it.3).join("|")]);
    let kinds = mixed
        .db
        .admin("select pg_typeof(price), pg_typeof(at), pg_typeof(flag) from t");
    assert_eq!(kinds, ["numeric|timestamp without time zone|integer"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn maxwell_names_the_key_in_lower_case_and_an_update_of_it_deletes_the_old_row() {
    let mixed = Mixed::new(1);
    let message = |kind: &str, id: u32, old: Value| Record {
        key: Some(json!({ "database": "shop", "table": "t", "pk.rowid": id }).to_string()),
        ..Record::of(
            json!({ "database": "shop", "table": "t", "type": kind, "data": { "rowId": id, "v": kind }, "old": old }),
        )
    };
    let records = [
        Record::of(
            json!({ "database": "shop", "table": "t", "type": "bootstrap-start", "data": {} }),
        ),
        message("bootstrap-insert", 1, Value::Null),
        message("insert", 2, Value::Null),
        message("insert", 3, Value::Null),
        message("update", 9, json!({ "rowId": 2, "v": "insert" })),
        message("delete", 3, Value::Null),
        Record::of(json!({ "database": "shop", "table": "t", "type": "table-alter", "sql": "…" })),
    ];
    Kafka::shared().write(&mixed.topic, records);
    mixed
        .run(
            "changes: maxwell",
            "route: { types: { t: { rowId: long, v: string } } }",
            0,
        )
        .await;
    let rows = mixed.db.admin("select \"rowId\", v from t order by 1");
    assert_eq!(rows, ["1|bootstrap-insert", "9|update"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_truncate_stops_unless_its_table_is_skipped() {
    let mixed = Mixed::new(1);
    let truncate =
        |table| json!({ "database": "shop", "table": table, "type": "TRUNCATE", "isDdl": true });
    mixed.send([
        insert("a", 1, "old"),
        insert("b", 1, "kept"),
        truncate("log"),
        truncate("a"),
        insert("a", 2, "new"),
    ]);
    let route = "route: { skip: [log] }";
    let log = mixed.run("changes: canal", route, STOPPED).await;
    says(&log, &["change-truncate", "copies of the table \"a\""]);
    let quoted = |start| log.rsplit('`').find(|it| it.starts_with(start)).unwrap();
    mixed.project.answer("skip").await;
    mixed.run("changes: canal", route, MAY_DIFFER).await;
    mixed.db.sql(&quoted("DELETE FROM").replace('…', "a"));
    assert_eq!([mixed.rows("a"), mixed.rows("b")], [["2|new"], ["1|kept"]]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_statement_that_removes_rows_marks_only_its_table() {
    let mixed = Mixed::new(1);
    let alter = |table: &str, change: &str| {
        let sql = format!("ALTER TABLE `shop`.`{table}` {change}");
        json!({ "database": "shop", "table": table, "type": "ALTER", "isDdl": true, "sql": sql })
    };
    mixed.send([
        insert("a", 1, "old"),
        insert("b", 1, "kept"),
        alter("a", "DROP PARTITION p2020"),
        alter("b", "ADD INDEX by_v (v)"),
        insert("a", 2, "new"),
    ]);
    mixed.configure("changes: canal", "route: {}", "");
    mixed.project.crash_at("ledger.decide.after").await;
    mixed.project.run(MAY_DIFFER).await;
    let marks = mixed.marks().await;
    assert_eq!(marks.len(), 1, "{marks:?}");
    says(&marks[0], &["DROP PARTITION p2020"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_that_changes_among_several_partitions_marks_the_copy() {
    let mixed = Mixed::new(2);
    let moved = canal(
        "t",
        "UPDATE",
        json!([{ "id": "2", "v": "x" }]),
        json!([{ "id": "1" }]),
    );
    let records = [(0, insert("t", 1, "x")), (1, moved)];
    let records = records.map(|(partition, it)| Record {
        partition,
        ..Record::of(it)
    });
    Kafka::shared().write(&mixed.topic, records);
    mixed.run("changes: canal", "route: {}", MAY_DIFFER).await;
    says(&mixed.marks().await.concat(), &["partition by table"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_partial_update_destroys_no_value() {
    let mixed = Mixed::new(1);
    mixed.send([insert("t", 1, "kept")]);
    mixed.run("changes: canal", "route: {}", 0).await;
    let partial = canal("t", "UPDATE", json!([{ "id": "1" }]), json!([{}]));
    mixed.send([insert("t", 2, "whole"), partial]);
    let log = mixed.run("changes: canal", "route: {}", STOPPED).await;
    says(&log, &["kafka-suspect-records", "binlog_row_image=FULL"]);
    assert_eq!(mixed.rows("t")[0], "1|kept");
}

#[tokio::test(flavor = "multi_thread")]
async fn tables_of_one_name_in_two_databases_stop_until_a_step_keeps_them_apart() {
    let mixed = Mixed::new(1);
    mixed.send([insert("t", 1, "shop")]);
    mixed.run("changes: canal", "route: {}", 0).await;
    let mut other = insert("t", 1, "other");
    other["database"] = "other".into();
    mixed.send([other]);
    for _ in 0..2 {
        says(
            &mixed.run("changes: canal", "route: {}", STOPPED).await,
            &["change-same-table-name"],
        );
    }
    let source = "changes: canal, metadata: { version: __version, source_schema: __schema, \
                  source_table: __table }";
    let keys = r#"route: { field: __table, keep_field: false }, steps: [{ map: 'if del(.__schema) == "other" { .__table = "other_" + string!(.__table) }' }]"#;
    mixed.run(source, keys, 0).await;
    assert_eq!(
        [mixed.rows("t"), mixed.rows("other_t")],
        [["1|shop"], ["1|other"]]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resync_of_one_table_skips_only_that_tables_records() {
    let mixed = Mixed::new(1);
    let config = mixed.configure("changes: canal", "route: {}", "");
    mixed.send([insert("a", 1, "old"), insert("b", 1, "first")]);
    mixed.project.run(0).await;
    let mut renamed = insert("a", 2, "");
    renamed["mysqlType"] = json!({ "id": "int(11)", "w": "varchar(20)" });
    renamed["data"] = json!([{ "id": "2", "w": "skipped" }]);
    mixed.send([renamed, insert("b", 2, "unread")]);
    says(
        &mixed.project.run(STOPPED).await,
        &["migration-unclear", "--table=a"],
    );

    says(
        &weir(&config, &["resync", "shop", "--yes"]).await.stderr,
        &["name one with `--table`"],
    );
    let resync = ["resync", "shop", "--table=a", "--yes"];
    let refused = weir(&config, &resync).await.stderr;
    mixed.db.sql(
        refused
            .rsplit_once("run: ")
            .unwrap()
            .1
            .lines()
            .next()
            .unwrap(),
    );
    let done = weir(&config, &resync).await;
    says(&done.stderr, &["weir migration shop --table=a --clear"]);
    mixed.send([insert("a", 7, "again")]);
    // Canal does not mark the end of a snapshot, so the copy may still differ.
    mixed.project.run(10).await;
    assert_eq!(mixed.rows("a"), ["7|again"]);
    assert_eq!(mixed.rows("b"), ["1|first", "2|unread"]);
    says(
        &weir(&config, &["migration", "shop"]).await.stdout,
        &["db-a"],
    );
    assert_eq!(
        weir(&config, &["migration", "shop", "--table=a", "--clear"])
            .await
            .code,
        Some(0)
    );
    says(
        &weir(&config, &["migration", "shop"]).await.stderr,
        &["no difference"],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn flink_refuses_routing_and_canal_by_name() {
    let mixed = Mixed::new(1);
    let config = mixed.configure("changes: canal", "route: {}", "");
    let refused = weir(&config, &["flink", "submit"]).await;
    says(
        &refused.stderr,
        &[
            "`route` cannot run on Flink",
            "`canal` as `changes` cannot run on Flink",
        ],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_whose_rows_would_each_copy_a_large_name_or_key_is_a_dead_letter() {
    let mixed = Mixed::new(1);
    mixed.project.folder("dead");
    let long = "t".repeat(100_000);
    let many = |table: &str| {
        let rows = (0..400).map(|id| json!({ "id": id.to_string() })).collect();
        Record::of(canal(table, "INSERT", rows, Value::Null))
    };
    let with_long_key = Record {
        key: Some(long.clone()),
        ..many("items")
    };
    let usual = Record::of(insert("items", 1, "a"));
    Kafka::shared().write(&mixed.topic, [many(&long), with_long_key, usual]);
    let keys = "route: {}, dead_letter: { plugin: file, config: { directory: dead, prefix: d } }";
    mixed.run("changes: canal", keys, 0).await;
    assert_eq!(mixed.rows("items"), ["1|a"]);
    let letters = weir_tests::letters::in_folder(&mixed.project.join("dead"));
    assert_eq!(letters.len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_would_be_routed_into_the_sources_topic_stops_until_it_is_skipped() {
    let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    let records = [&pipe.output, &pipe.input].map(|topic| Record::of(json!({ "to": topic })));
    kafka.write(&pipe.input, records);
    let run = async |more: &str, code| {
        let source = pipe.source("format: json, follow: false");
        let route = format!("route: {{ field: to, pattern: '.*', {more} }}");
        pipe.config_of(&source, &kafka.sink("topic: '${route}'"), &route);
        pipe.run_as_configured(code).await
    };
    let skip = format!("skip: [\"{}\"]", pipe.input);
    says(&run("", STOPPED).await, &["copied for ever", &skip]);
    says(&run(&skip, 0).await, &["1 left out by `route`"]);
    assert_eq!(
        [&pipe.input, &pipe.output].map(|it| kafka.values(it).len()),
        [2, 1]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_migration_does_not_wait_for_the_newer_records_of_another_partition() {
    const BACKLOG: u32 = 3_000;
    let mixed = Mixed::new(2);
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as i64 - 60_000;
    let at = |partition, timestamp, message| Record {
        partition,
        timestamp: now + timestamp,
        ..Record::of(message)
    };
    let first = [at(0, 0, insert("a", 1, "x")), at(1, 0, insert("b", 0, "x"))];
    Kafka::shared().write(&mixed.topic, first);
    let keys = "route: {}, lanes: 1, checkpoint: { records: 100 }";
    mixed.run("changes: canal", keys, 0).await;

    let mut wider = insert("a", 2, "y");
    wider["mysqlType"]["n"] = "int(11)".into();
    wider["data"][0]["n"] = "7".into();
    let newer = (1..=BACKLOG).map(|id| at(1, 20_000, insert("b", id, "x")));
    Kafka::shared().write(&mixed.topic, newer.chain([at(0, 10_000, wider)]));
    mixed.project.crash_at("ledger.decide.after:10").await;
    assert_eq!(mixed.rows("a"), ["1|x", "2|y"]);
    assert!(mixed.db.count("b") < u64::from(BACKLOG));
    mixed.project.run(MAY_DIFFER).await;
    assert_eq!(mixed.db.count("b"), u64::from(BACKLOG) + 1);
}
