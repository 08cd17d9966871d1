//! The limits and the bugs of single versions of Doris.

use serde_json::json;
use weir_tests::doris::DECOUPLED;
use weir_tests::host::{Host, says};

use super::Job;

#[tokio::test(flavor = "multi_thread")]
async fn quotes_in_nested_text_survive_the_old_splitter() {
    for dialect in ["2.1", "4.0", "4.1"] {
        let mut job = Job::new(json!({ "dialect": dialect }))
            .with_columns("a ARRAY<STRING>, m MAP<STRING,STRING>");
        let a = json!(["27\" monitor", "it's", "'a'", "\"b\"", "c\\", "cable"]);
        let m = json!({ "5\"": "x, \"y", "k": "v" });
        job.add_file(json!({ "id": 1, "a": a, "m": m }));
        job.run(json!({}), "", 0).await;
        assert_eq!(
            [job.column("a"), job.column("m")].concat(),
            [a.to_string(), m.to_string()],
            "{dialect}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nested_text_with_both_quotes_needs_a_doris_that_reads_escapes() {
    let mut job = Job::new(json!({})).with_columns("a ARRAY<STRING>");
    let a = json!(["5' 9\"", "tall"]);
    job.add_file(json!({ "id": 1, "a": a }));
    says(
        &job.run(json!({}), "", 5).await,
        &["column a: ", "`reads_escaped_quotes: true`"],
    );
    job.run(json!({ "reads_escaped_quotes": true }), "", 0)
        .await;
    assert_eq!(job.column("a"), [a.to_string()]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_nested_time_arrives_in_the_zone_of_the_load() {
    let mut job =
        Job::new(json!({ "dialect": "2.1", "time_zone": "UTC" })).with_columns("a ARRAY<DATETIME>");
    let record = |id| json!({ "id": id, "a": ["2026-03-01T12:00:00+02:00"] });
    for (id, keys) in [(1, json!({})), (2, json!({ "time_zone": "+03:00" }))] {
        job.add_file(record(id));
        job.run(keys, "", 0).await;
    }
    assert_eq!(
        job.column("a"),
        [r#"["2026-03-01 10:00:00"]"#, r#"["2026-03-01 13:00:00"]"#]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn both_spellings_of_the_zones_header_count() {
    let mut job = Job::new(json!({}));
    job.add_file(json!({ "id": 1, "at": "2024-05-01T02:00:00Z" }));
    let keys = json!({ "create": true, "load_headers": { "time_zone": "Asia/Shanghai" } });
    job.run(keys, "types: { id: int, at: timestamp }", 0).await;
    assert_eq!(job.column("at"), ["2024-05-01 10:00:00"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_doris_would_refuse_or_change_gets_advice() {
    let mut job = Job::new(json!({ "dialect": "2.1" }));
    job.add_file(json!({ "id": 1, "price": 10.5, "at": "2026-03-01T10:00:00Z" }));
    let types = "types: { id: long, price: double, at: timestamp }";
    for (keys, advice) in [
        (
            json!({ "create": true, "sort_by": ["price"] }),
            "for `sort_by`, and \"price\" is not one",
        ),
        (
            json!({ "create": true, "distribute_by": ["price"] }),
            "for `distribute_by`, and \"price\" is not one",
        ),
        (
            json!({ "create": true, "table": "2026_orders" }),
            "begins with an ASCII letter",
        ),
    ] {
        says(&job.run(keys, types, 5).await, &[advice]);
    }
    let hourly = json!({ "create": true, "sort_by": ["id"], "partition_by": { "column": "at", "unit": "hour" } });
    let refusal = "[RUNTIME_ERROR]TStatus: partition numbers 2001 exceeded limit of variable \
                   max_auto_partition_num 2000";
    let fault = json!({ "name": "load-fail", "count": 1, "param": refusal });
    job.table
        .control()
        .arm(&serde_json::from_value(fault).unwrap())
        .unwrap();
    says(
        &job.run(hourly.clone(), types, 5).await,
        &["after 83 days", "drop old partitions"],
    );
    job.run(hourly, types, 0).await;
    assert_eq!(job.column("price"), ["10.5"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn partial_updates_work_together_with_deletes() {
    let flexible =
        json!({ "load_headers": { "unique_key_update_mode": "UPDATE_FLEXIBLE_COLUMNS" } });
    let fixed = json!({ "columns": "id,b,v", "load_headers": { "partial_columns": "true" } });
    for partial in [flexible, fixed] {
        let mut job = Job::new(json!({})).with_table(
            "(id INT, a STRING, b STRING, v BIGINT) UNIQUE KEY(id) DISTRIBUTED BY HASH(id)",
            "'function_column.sequence_col' = 'v', 'enable_unique_key_merge_on_write' = 'true', \
             'enable_unique_key_skip_bitmap_column' = 'true', ",
        );
        let changes = json!({ "deleted": "gone", "version": "v" });
        for id in [1, 2] {
            job.add_file(json!({ "id": id, "a": "kept", "b": "old", "v": 1, "gone": false }));
        }
        job.run(changes.clone(), "", 0).await;
        job.add_file(json!({ "id": 1, "b": "new", "v": 2, "gone": false }));
        job.add_file(json!({ "id": 2, "v": 2, "gone": true }));
        job.run(weir_tests::sql::with(&changes, &partial), "", 0)
            .await;
        assert_eq!(
            json!(job.table.rows()),
            json!([{ "id": "1", "a": "kept", "b": "new", "v": "2" }]),
            "{partial}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_an_administrator_creates_needs_no_resolve() {
    let mut job = Job::of(DECOUPLED, json!({}));
    job.add_loader(true);
    job.add_file(json!({ "id": 1, "v": "once" }));
    let (keys, types) = (
        json!({ "create": true, "user": "loader" }),
        "types: { id: int, v: string }",
    );
    let mut host = Host::start(&job.configure(&keys, types), &[]);
    host.says("command denied").await;
    host.kill().await;
    let job = job.with_columns("v STRING");
    job.run(keys, types, 0).await;
    assert_eq!(job.column("v"), ["once"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_may_have_a_chinese_name() {
    let mut job = Job::new(json!({}));
    job.add_file(json!({ "id": 1 }));
    let keys = json!({ "create": true, "table": "销售" });
    job.run(keys, "types: { id: int }", 0).await;
    let counts = job.table.control().table_counts("shop", "销售");
    assert_eq!(counts.unwrap().rows, 1);
}
