//! The `clickhouse` sink on ClickHouse's own HTTP handler.

mod row_binary;
mod users;

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::Value;
use weir_tests::clickhouse::{ClickHouse, PASSWORD};
use weir_tests::host::{Host, eventually, says, weir};
use weir_tests::letters::{self, Letter};
use weir_tests::moments::Moments;
use weir_tests::paths;
use weir_tests::project::Project;
use weir_tests::soak::size;
use weir_tests::webhook::{Reply, Webhook};

const ENGINE: &str =
    "ENGINE = MergeTree ORDER BY tuple() SETTINGS non_replicated_deduplication_window = 10000";

/// Loads the folder `in` into the table `t`. `keys` has more keys of the sink's config.
fn configure(project: &Project, server: &ClickHouse, format: &str, epoch: u64, keys: &str) {
    let address = &server.address;
    let pipeline = format!(
        "orders:\n  source: {{ file: {{ path: in/*, format: {format} }} }}\n  checkpoint: {{ records: {epoch} }}\n  sinks:\n    out:\n      \
         plugin: clickhouse\n      config: {{ url: 'http://{address}', table: t, user: weir, password: {PASSWORD}, {keys} }}\n      \
         grant: {{ http: ['{address}'] }}\n  {}\n",
        letters::TO_FOLDER
    );
    project.folder("in");
    project.folder("refused");
    project.config_with("ledger: sqlite://weir.db\n", &paths::plugins(), &pipeline);
}

fn dead_letters(project: &Project) -> Vec<Letter> {
    letters::visible_in_folder(&project.join("refused"))
}

/// The mock responds as ClickHouse 18.16 does.
#[tokio::test(flavor = "multi_thread")]
async fn a_very_old_server_is_refused_with_the_version_that_the_sink_needs() {
    let (server, project) = (Webhook::start(), Project::default());
    server.reply(|_, request| match request.text().contains("uuid") {
        true => Reply::status(404, "Code: 47, Unknown identifier: uuid"),
        false => Reply::status(200, ""),
    });
    let sink = format!(
        "plugin: clickhouse, config: {{ url: 'http://{0}', table: t }}, grant: {{ http: \
         ['{0}'] }}",
        server.address
    );
    let config = project.quick_config("generate: { records: 1 }", &sink, "");
    let end = weir(&config, &["check", "--connect"]).await;
    says(&(end.stdout + &end.stderr), &["ClickHouse 22.2 or later"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_printed_statements_mend_a_table_and_its_views() {
    let (server, project) = (ClickHouse::start(), Project::default());
    server.sql("CREATE TABLE t (id UInt64) ENGINE = MergeTree ORDER BY id");
    server.sql(
        "CREATE TABLE `a sum` (n UInt64) ENGINE = SummingMergeTree ORDER BY tuple() SETTINGS \
         allow_suspicious_primary_key = 1",
    );
    server.sql("CREATE MATERIALIZED VIEW outer TO `a sum` AS SELECT count() AS n FROM t");
    server.sql("CREATE MATERIALIZED VIEW twin TO `a sum` AS SELECT count() AS n FROM t");
    server.sql(
        "CREATE MATERIALIZED VIEW chained ENGINE = MergeTree ORDER BY n AS SELECT n FROM `a sum`",
    );
    configure(&project, &server, "csv", 1000, "max_records: 2");
    project.write("in/a.csv", "ID \n1\n2\n3\n4\n");
    let check = async || weir(&project.join("weir.yaml"), &["check", "--connect"]).await;
    let refused = check().await;
    let said = refused.stdout + &refused.stderr;
    let statements: BTreeSet<_> = said
        .split("; run ")
        .skip(1)
        .map(|rest| rest.split_inclusive("= 10000").next().unwrap())
        .collect();
    assert!(refused.code != Some(0) && statements.len() == 3, "{said}");
    for statement in statements {
        server.sql(statement);
    }
    project.crash_at("sink.send.after").await;
    project.run(0).await;
    assert_eq!(
        server.sql(
            "SELECT count(), (SELECT sum(n) FROM `a sum`), (SELECT sum(n) FROM chained) FROM t"
        ),
        ["4\t8\t8"]
    );

    server.sql("CREATE MATERIALIZED VIEW late ENGINE = Log AS SELECT id FROM t");
    says(&format!("{:?}", check().await), &["the engine Log"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_early_bad_cell_in_a_large_insert_is_refused_alone() {
    let (server, project) = (ClickHouse::start(), Project::default());
    server.sql(&format!(
        "CREATE TABLE t (id Int64, speed Nullable(Float64), note String) {ENGINE}"
    ));
    configure(&project, &server, "csv", 100_000, "");
    let rows =
        (1..=10_000).map(|id| format!("{id},{},n{id:080}\n", if id == 100 { "NA" } else { "1.5" }));
    project.write(
        "in/a.csv",
        "id,speed,note\n".to_owned() + &String::from_iter(rows),
    );
    project.run(0).await;
    assert_eq!(
        (
            server.sql("SELECT count(), uniqExact(id) FROM t").concat(),
            dead_letters(&project).len()
        ),
        ("9999\t9999".to_owned(), 1)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn no_value_changes_in_silence() {
    let (server, project) = (ClickHouse::start(), Project::default());
    let columns = "id UInt8, price Nullable(Decimal(6, 2)), at Nullable(DateTime64(3, 'UTC')), \
                   day Nullable(Date), n Int8 DEFAULT 7, deep Array(Tuple(`a, b` Enum8(')' = 1), \
                   m Map(String, UInt8))) DEFAULT [], CONSTRAINT lucky CHECK id != 13";
    server.sql(&format!("CREATE TABLE t ({columns}) {ENGINE}"));
    configure(&project, &server, "json", 1000, "");
    let bad = [
        (r#"{"ID":3}"#, "`unknown_fields: ignore`"),
        (r#"{"id":null}"#, "`missing_fields: default`"),
        (r#"{"id":256}"#, "not an integer in the range"),
        (r#"{"id":4,"price":0.005}"#, "column price"),
        (
            r#"{"id":5,"day":"1950-03-01"}"#,
            "outside the range of Date",
        ),
        (r#"{"id":6,"day":"2026-02-30"}"#, "not a valid date"),
        (r#"{"id":7,"day":1772366400}"#, "a different time unit"),
        (r#"{"id":8,"at":1772366400}"#, "a different time unit"),
        (
            r#"{"id":9,"at":"01/02/2026"}"#,
            "day and month is ambiguous",
        ),
        (r#"{"id":10,"n":null}"#, "a null would become"),
        (
            r#"{"id":11,"deep":[{"a, b":")","m":{"x":300}}]}"#,
            "not an integer in the range",
        ),
        (
            r#"{"id":12,"deep":[{"a, b":")","m":{},"z":1}]}"#,
            "the tuple lacks",
        ),
        (r#"{"id":13}"#, "lucky"),
        (r#"{"id":14,"deep":[{"a, b":"x","m":{}}]}"#, "Code: 691"),
    ];
    let good = [
        r#"{"id":1,"price":"0.50","at":"2026-03-01T12:00:00+01:00"}"#,
        r#"{"id":2,"at":1772366400123,"day":20513,"deep":[{"m":{"x":255},"a, b":")"}]}"#,
    ];
    project.write(
        "in/a.jsonl",
        [
            good[0],
            &bad.map(|(record, _)| record).join("\n"),
            good[1],
            "",
        ]
        .join("\n"),
    );
    says(&project.run(0).await, &["14 of them dead letters"]);
    assert_eq!(
        server.sql("SELECT * FROM t ORDER BY id"),
        [
            "1\t0.5\t2026-03-01 11:00:00.000\t\\N\t7\t[]",
            "2\t\\N\t2026-03-01 12:00:00.123\t2026-03-01\t7\t[(')',{'x':255})]"
        ]
    );
    for (record, reason) in bad {
        says(
            dead_letters(&project)
                .iter()
                .find(|letter| letter.value() == record.as_bytes())
                .expect(record)
                .reason(),
            &[reason],
        );
    }

    configure(
        &project,
        &server,
        "json",
        1000,
        "unknown_fields: ignore, missing_fields: default, round: [price]",
    );
    project.write("in/b.jsonl", "{\"ID\":3,\"price\":1.001}\n");
    says(&project.run(0).await, &["is dropped"]);
    assert_eq!(server.sql("SELECT price FROM t WHERE id = 0"), ["1"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_shared_options_for_tables_apply() {
    let (server, project) = (ClickHouse::start(), Project::default());
    server.sql(&format!(
        "CREATE TABLE t (at DateTime('UTC'), day Date, total Decimal(8, 2), origin String \
         DEFAULT 'weir') {ENGINE}"
    ));
    let keys = "time_unit: ms, date_order: dmy, decimal_mark: comma, columns: { total: sum }, \
                omit: [origin]";
    configure(&project, &server, "json", 1000, keys);
    let record = r#"{"at":1700000000000,"day":"01/02/2024","sum":"1.234,5"}"#;
    project.write("in/a.jsonl", format!("{record}\n"));
    project.run(0).await;
    let row = "2023-11-14 22:13:20\t2024-02-01\t1234.5\tweir";
    assert_eq!(server.sql("SELECT * FROM t"), [row]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_time_outside_the_range_of_its_column_is_rejected() {
    let (server, project) = (ClickHouse::start(), Project::default());
    // Each column has its first and its last value, and then the values beyond those.
    #[rustfmt::skip]
    let columns = [
        ("Date", r#""1970-01-01"|"2149-06-06"|"1969-12-31"|"2149-06-07""#),
        ("Date32", r#""1900-01-01"|"2299-12-31"|"1899-12-31"|"2300-01-01""#),
        ("DateTime", r#"0|4294967295|"1970-01-01T00:59:59+01:00"|4294967296"#),
        ("DateTime('Asia/Tokyo')", r#""1970-01-01 09:00:00"|"2106-02-07 15:28:15"|"1970-01-01 08:59:59"|"2106-02-07 15:28:16""#),
        ("Array(Tuple(d Map(String, Date)))", r#"[{"d":{"a":"1970-01-01"}}]|[]|[{"d":{"a":"1969-12-31"}}]|[[{"a":"2149-06-07"}]]"#),
    ];
    let mut records = String::new();
    server.sql(&format!("CREATE TABLE t (id UInt8) {ENGINE}"));
    for (place, (sql, values)) in columns.iter().enumerate() {
        server.sql(&format!("ALTER TABLE t ADD COLUMN c{place} {sql}"));
        let record = |(value, id)| format!("{{\"id\":{id},\"c{place}\":{value}}}\n");
        records.extend(values.split('|').zip(0..).map(record));
    }
    let keys = "max_records: 1, missing_fields: default";
    configure(&project, &server, "json", 1000, keys);
    project.write("in/a.jsonl", records);
    says(&project.run(0).await, &["10 of them dead letters"]);
    assert_eq!(server.sql("SELECT count(), max(id) FROM t"), ["10\t1"]);
    for letter in dead_letters(&project) {
        says(letter.reason(), &["outside the range"]);
    }
}

/// One record in 10,000 is bad, and only the server can tell. Returns how many are dead letters.
async fn load(records: u64, kills: u64) -> usize {
    let (server, project, mut moments) = (
        ClickHouse::start(),
        Project::default(),
        Moments::new("kills of the ClickHouse sink"),
    );
    server.sql(&format!(
        "CREATE TABLE t (id UInt64, day Enum8('Monday' = 1)) {ENGINE}"
    ));
    server.sql(&format!(
        "CREATE MATERIALIZED VIEW v {ENGINE} AS SELECT id FROM t"
    ));
    if kills > 0 {
        server.drop_answers(7);
        server.cut_bodies(11);
    }
    let is_bad = |id: u64| id % 10_000 == 1234;
    let share = records / kills.max(1);
    configure(
        &project,
        &server,
        if kills > 0 {
            "json, follow: true"
        } else {
            "json"
        },
        share / 2,
        "max_records: 500",
    );
    for round in 0..kills.max(1) {
        let line = |id| {
            format!(
                "{{\"id\":{id},\"day\":\"{}\"}}\n",
                if is_bad(id) { "Someday" } else { "Monday" }
            )
        };
        project.write(
            &format!("in/{round:03}.jsonl"),
            (round * share..(round + 1) * share)
                .map(line)
                .collect::<String>(),
        );
        if kills > 0 {
            let (before, mut host) = (
                server.sql("SELECT count() FROM t"),
                Host::start(&project.join("weir.yaml"), &[]),
            );
            host.runs_until("a new part arrives", async || {
                server.sql("SELECT count() FROM t") != before
            })
            .await;
            tokio::time::sleep(moments.within(Duration::from_millis(600))).await;
            assert!(host.kill().await);
        }
    }
    // A part whose response is lost can become dead letters as a whole, and must stay below their limit.
    let keys = if kills > 0 { "max_records: 300" } else { "" };
    configure(&project, &server, "json", records, keys);
    let mut host = Host::start(&project.join("weir.yaml"), &[]);
    while !host.has_ended() {
        let before = dead_letters(&project).len();
        eventually("the run goes on", async || {
            host.has_ended() || dead_letters(&project).len() > before
        })
        .await;
    }
    let end = host.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);

    let [rows, in_view] =
        ["t", "v"].map(|table| server.sql(&format!("SELECT id FROM {table} ORDER BY id")));
    let mut ids: BTreeSet<u64> = rows.iter().map(|id| id.parse().unwrap()).collect();
    assert!(
        rows == in_view && ids.len() == rows.len(),
        "{} rows with {} ids, and {} in the view",
        rows.len(),
        ids.len(),
        in_view.len()
    );
    let letters = dead_letters(&project);
    for letter in &letters {
        let id = serde_json::from_slice::<Value>(&letter.value()).unwrap()["id"]
            .as_u64()
            .unwrap();
        says(
            letter.reason(),
            &[if is_bad(id) {
                "key day"
            } else {
                "the response to an earlier attempt was lost"
            }],
        );
        assert!(ids.insert(id), "{id} is there twice");
    }
    assert!(ids.into_iter().eq(0..records));
    println!(
        "{kills} kills, {records} records: {} dead letters, 0 lost, 0 doubled",
        letters.len()
    );
    letters.len()
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_bad_records_are_refused() {
    assert_eq!(load(size(20_000, 300_000), 0).await, size(2, 30));
}

#[tokio::test(flavor = "multi_thread")]
async fn kills_and_lost_answers_double_no_row_in_a_table_or_its_view() {
    load(size(12_000, 300_000), size(4, 100)).await;
}
