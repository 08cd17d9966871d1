//! `create`, and the rights that it needs.

use serde_json::json;
use weir_tests::host::{Host, says, weir};

use super::Job;

const TYPES: &str =
    "types: { item: string, shop: int, at: timestamp, tags: list<string>, more: json }";

fn job(settings: serde_json::Value) -> Job {
    let mut job = Job::new(settings);
    job.add_file(json!({ "item": "a", "shop": 1, "at": "2024-05-01T02:00:00Z", "tags": ["x"], "more": { "a": 1 } }));
    job
}

#[tokio::test(flavor = "multi_thread")]
async fn twelve_tables_with_four_lanes_each_create_themselves_and_their_database() {
    let mut job = Job::new(json!({ "statement_ms": 50 }));
    (0..4).for_each(|id| job.add_file(json!({ "id": id })));
    let tables: Vec<_> = (0..12).map(|number| format!("t{number}")).collect();
    let more = format!("each: {tables:?}, lanes: 4, types: {{ id: long }}");
    let mut keys = json!({ "database": "new", "table": "${each}", "create": true });
    says(
        &job.run(keys.clone(), &more, 5).await,
        &["`create_database: true`"],
    );
    keys["create_database"] = json!(true);
    job.run(keys, &more, 0).await;
    let doris = job.table.control();
    assert_eq!(
        Vec::from_iter(
            tables
                .iter()
                .map(|table| doris.rows("new", table).unwrap().len())
        ),
        [4; 12]
    );
    assert!(doris.traffic().unwrap().statements_refused > 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crash_before_the_database_and_a_late_back_end_stop_nothing() {
    let job = job(json!({ "back_ends_down": 1 }));
    let config = job.configure(
        &json!({ "database": "new", "create": true, "create_database": true }),
        TYPES,
    );
    job.project.crash_at("sink.begin.before").await;
    let host = Host::start(&config, &[]);
    host.says("available backend num is 0").await;
    job.set(json!({ "back_ends_down": 0 }));
    assert_eq!(
        (
            host.wait().await.code,
            job.table.control().rows("new", "t").unwrap().len()
        ),
        (Some(0), 1)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_keys_lay_out_the_table() {
    let by_month = json!({ "column": "at", "unit": "month" });
    let job = job(json!({}));
    let mut keys = json!({ "create": true, "key": ["shop", "item"], "partition_by": by_month, "distribute_by": ["shop"], "buckets": 4 });
    says(
        &job.run(keys.clone(), TYPES, 5).await,
        &["a column of the unique key for `partition_by`"],
    );
    keys["key"] = json!(["shop", "item", "at"]);
    job.run(keys, TYPES, 0).await;
    says(
        &job.definition(),
        &[
            "`shop` bigint NOT",
            "UNIQUE KEY(`shop`, `item`, `at`)",
            "(`at`, 'month')",
            "HASH(`shop`) BUCKETS 4",
            "`tags` json",
        ],
    );

    let job = self::job(json!({}));
    let keys = json!({ "create": true, "sort_by": ["item"], "partition_by": by_month, "nested_columns": true, "variant_columns": true });
    job.run(keys, TYPES, 0).await;
    says(
        &job.definition(),
        &[
            "DUPLICATE KEY(`item`)",
            "`at` datetime(6) NOT NULL",
            "RANDOM BUCKETS AUTO",
            "array<text>",
            "`more` variant",
        ],
    );
    assert_eq!(
        [job.column("tags"), job.column("more")].concat(),
        [r#"["x"]"#, r#"{"a":1}"#]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_job_of_weir_init_runs_on_one_node() {
    let job = Job::new(json!({}));
    let (config, file) = (
        job.project.join("weir.yaml"),
        job.project.write("t.csv", "id,Sepal.Length\n1,5.1\n"),
    );
    weir(
        &config,
        &["init", "--from", file.to_str().unwrap(), "--to", "doris"],
    )
    .await;
    let text = std::fs::read_to_string(&config).unwrap();
    let text = text
        .replace("localhost:8030", &job.table.servers[0])
        .replace("localhost:8040", &job.table.servers[1]);
    job.project.write("weir.yaml", &text);
    says(
        &job.project.run(5).await,
        &["weir check --connect --columns"],
    );
    let guess = weir(&config, &["check", "--connect", "--columns"])
        .await
        .stdout;
    let types = guess
        .lines()
        .skip_while(|line| !line.trim().starts_with("types:"))
        .take(3);
    let indented = types.enumerate().map(|(at, line)| {
        format!(
            "{}{}\n",
            " ".repeat(if at == 0 { 4 } else { 6 }),
            line.trim()
        )
    });
    job.project
        .write("weir.yaml", text + &String::from_iter(indented));
    job.project.run(0).await;
    assert_eq!(job.column("Sepal.Length")[0].parse(), Ok(5.1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_without_statements_learns_why_and_loads_with_its_types() {
    for (setting, why) in [
        (
            "enable_all_http_auth",
            "only a user with the ADMIN privilege",
        ),
        ("binds_users", "from 127.0.0.1"),
    ] {
        let job = job(json!({ setting: true }));
        let keys = || json!({ "user": "loader", "create": true, "time_zone": "UTC" });
        job.add_loader(false);
        says(&job.run(keys(), TYPES, 5).await, &["grant the user SELECT"]);
        job.add_loader(true);
        says(
            &job.command(&["check", "--connect"], keys(), TYPES, 8).await,
            &[why],
        );
        job.obey(&job.run(keys(), TYPES, 5).await);
        job.run(keys(), TYPES, 0).await;
        assert_eq!(job.column("item"), ["a"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_name_that_doris_refuses_gets_advice() {
    let mut job = Job::new(json!({ "enable_unicode_name_support": false }));
    job.add_file(json!({ "größe": 1 }));
    says(
        &job.run(json!({ "create": true }), "types: { größe: int }", 5)
            .await,
        &["`enable_unicode_name_support`"],
    );
    job.set(json!({ "enable_unicode_name_support": true }));
    job.run(json!({ "create": true }), "types: { größe: int }", 0)
        .await;
    assert_eq!(job.column("größe"), ["1"]);
}
