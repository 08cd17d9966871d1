//! Every plugin that ships and every example passes every case, under each kind of input that it
//! takes.

use std::path::Path;

use doris_emulator::ColumnType;
use weir_tests::database::{Database, ORDERS};
use weir_tests::emulator::{Emulator, ORDERS_COLUMNS};
use weir_tests::kafka::Kafka;
use weir_tests::lake::{self, Lake};
use weir_tests::languages::LANGUAGES;
use weir_tests::mysql::{self, Flavor};
use weir_tests::parquet::{self, Place};
use weir_tests::paths;
use weir_tests::project::Project;
use weir_tests::rig::Target as _;
use weir_tests::soak::size;
use weir_tests::sql::{self, MODES, Product as _};
use weir_tests::valkey::{LIST, Valkey};
use weir_tests::webhook::Webhook;

use crate::conformance::verification::{
    AWKWARD, REPLAYS, WISHES, components, sender_cases, sink_cases, verify,
};
use crate::s3_plugin::stores;

/// What this file, `steps.rs` and the tests in `languages/` test. A component that is missing here
/// fails a test below.
const PLUGINS: &[&str] = &[
    "clickhouse",
    "doris",
    "doris-decoupled",
    "file",
    "http",
    "iceberg",
    "kafka",
    "mysql",
    "postgres",
    "s3",
];
const EXAMPLES: &[&str] = &[
    "boto3-python",
    "count-rust",
    "doris-java",
    "fetch-typescript",
    "files-cpp",
    "files-java",
    "files-kotlin",
    "files-zig",
    "meilisearch-typescript",
    "mongodb-go",
    "pg8000-python",
    "postgres-go",
    "postgres-python",
    "valkey-c",
    "valkey-go",
    "valkey-python",
    "valkey-rust",
    "valkey-typescript",
    "webhook-java",
    "webhook-kotlin",
    "words-python",
    "words-rust",
];

/// Prints the files that readers may look at.
const READ_FILES: &str = r#"read: [find, out, -name, "orders-*", -exec, cat, "{}", +]"#;

/// The plugin passes, and only these cases and those for idempotent sinks have nothing to say.
async fn passes(plugin: &Path, project: &Project, config: &str, not_applicable: &[&str]) {
    let reads = config.lines().any(|line| line.starts_with("read:"));
    let config = project.write("verify.yaml", config);
    let run = verify(&[
        plugin.to_str().unwrap(),
        "--config",
        config.to_str().unwrap(),
        "--json",
    ])
    .await;
    let skipped = run.cases("not-applicable");
    assert_eq!(run.cases("failed"), [""; 0], "{run:#?}");
    let others: Vec<&str> = skipped
        .iter()
        .map(String::as_str)
        .filter(|case| !REPLAYS.contains(case) && !WISHES[1..].contains(case))
        .collect();
    assert_eq!(others, not_applicable, "{run:#?}");
    let all = sink_cases().await;
    assert_eq!(
        run.cases("passed").len() + skipped.len(),
        all.len(),
        "{run:#?}"
    );
    assert_eq!(
        (run.code, run.report()["counted"].as_bool()),
        (Some(0), Some(true)),
        "{run:#?}"
    );
    assert!(
        run.not_checked()
            .iter()
            .all(|what| !what.starts_with("a record with")),
        "{run:#?}"
    );
    assert_eq!(run.report()["compared"], reads, "{run:#?}");
    // The suite has seen the plugin's way to its target, be it files, sockets or HTTP.
    for points in ["writes", "answers"] {
        let report = run.report();
        let notes = report["cases"]
            .as_array()
            .unwrap()
            .iter()
            .filter_map(|case| case["notes"].as_array())
            .flatten();
        let mut notes = notes.map(|note| note.as_str().unwrap());
        assert!(
            notes.any(|note| note.starts_with("interrupted commit at") && note.ends_with(points)),
            "{run:#?}"
        );
    }
}

/// A deferred sink passes all cases of its kind. Returns the report.
async fn passes_as_sender(plugin: &str, project: &Project, config: &str) -> String {
    let config = project.write("verify.yaml", config);
    let run = verify(&[plugin, "--config", config.to_str().unwrap(), "--json"]).await;
    assert_eq!(
        (run.cases("failed"), run.cases("not-applicable"), run.code),
        (vec![], vec![], Some(0)),
        "{run:#?}"
    );
    let passed = run.cases("passed");
    assert!(
        sender_cases()
            .await
            .iter()
            .all(|case| passed.contains(case)),
        "{run:#?}"
    );
    assert_eq!(run.report()["compared"], true, "{run:#?}");
    run.stdout
}

async fn file(input: &str, more: &str, not_applicable: &[&str]) {
    let project = Project::default();
    project.folder("out");
    let config = format!(
        "config: {{ directory: /out, prefix: orders{more} }}\ngrant: {{ folders: {{ /out: ./out \
         }} }}\nlimits: {{ memory: 64MiB, call: 30s }}\ninput: {input}\n{READ_FILES}\n"
    );
    passes(
        &paths::plugins().join("file.wasm"),
        &project,
        &config,
        not_applicable,
    )
    .await;
    let left: Vec<String> = weir_tests::compare::temporary_files(&project.join("out"));
    assert_eq!(left, [""; 0], "the suite leaves transactions behind");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_file_sink_with_json() {
    file("{ format: json }", "", &[]).await;
}

/// `keys` has more keys of the sink's config.
async fn http(format: &str, keys: &str) {
    let (project, webhook) = (Project::default(), Webhook::start());
    let read = serde_json::json!(webhook.read_command());
    let (url, grant) = (webhook.url("/orders"), webhook.grant());
    let config = format!(
        "config: {{ url: '{url}', keys_kept: 24h, {keys} }}\n{grant}\ninput: {{ format: {format} }}\nread: \
         {read}\n"
    );
    let report = passes_as_sender("http", &project, &config).await;
    assert!(
        report.contains("interrupted send at 1 of 1 answers"),
        "{report}"
    );
    assert!(
        webhook.keys_with_two_bodies().is_empty(),
        "a repeat had other bytes"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_http_sink_with_json() {
    http("json", size("max_records: 100", "")).await;
}

/// In every dialect of Doris that the sink writes to.
async fn doris(input: &str, columns: &[(&str, ColumnType)]) {
    tokio::join!(
        doris_of("2.1", input, columns),
        doris_of("4.0", input, columns),
        doris_of("4.1", input, columns)
    );
}

async fn doris_of(dialect: &str, input: &str, columns: &[(&str, ColumnType)]) {
    let project = Project::default();
    let emulator = Emulator::start(&project.folder("doris")).await;
    emulator.speak(dialect).await;
    emulator.create_table("shop", "orders", columns).await;
    // The sink sends CSV records as JSON, so they are converted back.
    let csv_columns = columns.iter().filter(|_| input.contains("format: csv"));
    let csv_columns = String::from_iter(csv_columns.map(|(name, _)| format!(", {name}")));
    // The second sink holds a part of 32 MiB twice.
    let memory = if dialect == "cloud" { "96MiB" } else { "64MiB" };
    let config = format!(
        r#"config: {{ fe: ["{fe}"], database: shop, table: orders, user: root, settle: 1 }}
grant: {{ http: {grants} }}
limits: {{ memory: {memory}, call: 30s }}
input: {input}
read: ["{read}", "{control}", shop, orders{csv_columns}]
"#,
        fe = emulator.fe(),
        grants = emulator.grants(),
        read = paths::binary("read_rows").display(),
        control = emulator.control(),
    );
    if dialect == "cloud" {
        passes_as_sender(
            paths::plugins()
                .join("doris-decoupled.wasm")
                .to_str()
                .unwrap(),
            &project,
            &config,
        )
        .await;
    } else {
        passes(
            &paths::plugins().join("doris.wasm"),
            &project,
            &config,
            if input.contains("records:") {
                &[AWKWARD]
            } else {
                &[]
            },
        )
        .await;
    }
    assert_eq!(
        emulator.unfinished().await,
        0,
        "the suite leaves transactions behind"
    );
}

mod on_decoupled_doris {
    #[tokio::test(flavor = "multi_thread")]
    async fn the_sink() {
        super::doris_of("cloud", "{ format: json }", super::ORDERS_COLUMNS).await;
    }
}

/// It stores no records, so it can only be counted.
#[tokio::test(flavor = "multi_thread")]
async fn the_example_that_counts() {
    let project = Project::default();
    project.folder("out");
    let config = "config: { directory: /out }\ngrant: { folders: { /out: ./out } }\nlimits: { \
                  memory: 128MiB, call: 30s }\ncount: [\"sh\", \"-c\", \"cat out/*.count \
                  2>/dev/null | awk '{ sum += $1 } END { print sum + 0 }'\"]\n";
    passes(
        &paths::guests().join("count-rust.wasm"),
        &project,
        config,
        &[],
    )
    .await;
    let left: Vec<String> = weir_tests::compare::temporary_files(&project.join("out"));
    assert_eq!(left, [""; 0], "the suite leaves transactions behind");
}

async fn valkey(language: &str) {
    let (valkey, script) = (Valkey::start(), paths::root().join("scripts/valkey.sh"));
    let read = [script.to_str().unwrap(), "list", &valkey.address, LIST];
    let config = format!(
        "{}\nread: {read:?}\n",
        valkey.sink().replace(", grant:", "\ngrant:")
    );
    passes(
        &paths::guests().join(format!("valkey-{language}.wasm")),
        &Project::default(),
        &config,
        &[],
    )
    .await;
    assert_eq!(
        valkey.staged(),
        [""; 0],
        "the suite leaves transactions behind"
    );
}

/// `keys` replace the prefix in the sink's config.
async fn s3(keys: &str, read: impl Fn(&Lake) -> Vec<String>) {
    for store in stores() {
        let lake = Lake::new(store.bucket(), &serde_json::json!({ "settle": "3s" }));
        let config = format!(
            "config: {}\ngrant: {}\nread: {:?}\n",
            lake.config,
            lake.grant,
            read(&lake)
        );
        passes(
            &paths::plugins().join("s3.wasm"),
            &Project::default(),
            &config.replace(lake::PREFIX, keys),
            &[],
        )
        .await;
        assert_eq!(
            lake.leftovers(),
            [""; 0],
            "the suite leaves transactions behind"
        );
    }
}

/// The suite repeats keys, so the rows of an upsert say little. This copies the staged rows of each
/// commit, in the commit's own transaction.
const COPY_MOVES: &str = "
    create table moves (like orders);
    create function copy_move() returns trigger language plpgsql as $$ begin
        execute 'insert into moves select id, customer, product, quantity, price, created from \
                          weir.' || (
            select distinct relname from pg_locks join pg_class on oid = relation
            where pid = pg_backend_pid() and relname ~ '^stage_' and relkind = 'r');
        return null;
    end $$;
    create trigger copy_move after insert on orders execute function copy_move()";

async fn postgres(mode: &str, format: &str) {
    let db = Database::default();
    let mut keys = db.table("orders", ORDERS, mode);
    let table = if mode == "upsert" {
        db.sql(COPY_MOVES);
        keys["trust_triggers"] = true.into();
        "moves"
    } else {
        "orders"
    };
    let query = match format {
        "csv" => format!("copy {table} to stdout csv"),
        _ => format!(
            "select row_to_json(o) from (select id, customer, product, quantity, price, \
             created::text from {table}) o"
        ),
    };
    passes_at(&db, &keys, format, &["-c", &query]).await;
}

/// With `missing_fields: default`, an upsert applies each record, so a trigger can copy them all.
async fn mysql(flavor: Flavor, mode: &str) {
    let db = flavor.database();
    let mut keys = db.table("orders", mysql::ORDERS, mode);
    if mode == "upsert" {
        db.sql(&format!(
            "create table moves ({}); create trigger copy_move before insert on orders for each \
             row
             insert into moves values (new.id, new.customer, new.product, new.quantity, new.price, \
             new.created)",
            mysql::ORDERS
        ));
        (keys["trust_triggers"], keys["missing_fields"]) = (true.into(), "default".into());
    }
    let query = Flavor::orders_as_json(if mode == "upsert" { "moves" } else { "orders" });
    passes_at(&db, &keys, "json", &[&db.name, "-e", &query]).await;
}

/// `read` has the arguments of the server's client.
async fn passes_at<P: sql::Product>(
    db: &sql::Database<P>,
    keys: &serde_json::Value,
    format: &str,
    read: &[&str],
) {
    let ((config, address), script) = (
        db.config(keys),
        paths::root().join(format!("scripts/{}.sh", P::PLUGIN)),
    );
    let read = [&[script.to_str().unwrap(), "sql", &db.url], read].concat();
    let config = format!(
        "config: {config}\ngrant: {{ tcp: ['{address}'] }}\ninput: {{ format: {format} }}\nread: \
         {read:?}\n"
    );
    passes(
        &paths::plugins().join(format!("{}.wasm", P::PLUGIN)),
        &Project::default(),
        &config,
        &[],
    )
    .await;
    assert_eq!(db.unfinished(), 0, "the suite leaves transactions behind");
}

mod with_all_plugins {
    use super::*;

    #[test]
    fn every_plugin_and_every_example_is_put_to_the_test() {
        assert_eq!(
            components(&paths::plugins()),
            PLUGINS,
            "a shipped plugin is not in this file's lists"
        );
        assert_eq!(
            components(&paths::guests()),
            EXAMPLES,
            "an example is not in this file's lists"
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_valkey_sink_in_each_language() {
        for language in LANGUAGES {
            valkey(language).await;
        }
    }
}

mod on_kafka {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn the_kafka_sink() {
        let kafka = Kafka::shared();
        let (brokers, topic) = (&kafka.brokers, kafka.topic(3));
        let read = [
            env!("CARGO_BIN_EXE_kafka"),
            "read",
            &brokers.join(","),
            &topic,
        ]
        .map(str::to_owned);
        let config = format!(
            "config: {{ brokers: {brokers:?}, topic: {topic}, timestamp: now }}\ngrant: {{ tcp: \
             {brokers:?} }}\nread: {read:?}\n"
        );
        passes(
            &paths::plugins().join("kafka.wasm"),
            &Project::default(),
            &config,
            &[],
        )
        .await;
        assert_eq!(
            kafka.open_labels(&topic),
            [""; 0],
            "the suite leaves transactions behind"
        );
    }
}

mod on_s3 {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn the_s3_sink_with_json() {
        s3("prefix: orders", Lake::read_command).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_s3_sink_with_parquet() {
        s3(
            &format!(
                "prefix: orders, format: parquet, columns: {}",
                weir_tests::parquet::ORDERS
            ),
            |lake| lake.place().read_command(),
        )
        .await;
    }
}

mod on_iceberg {
    use weir_tests::iceberg::Catalog;

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn the_iceberg_sink() {
        let table =
            Catalog::shared().table(&serde_json::json!({ "partition_by": ["bucket(2, id)"] }));
        let servers = table.servers();
        let (keys, rows) = (
            table
                .sink_without_grant(weir_tests::parquet::ORDERS)
                .replace("plugin: iceberg, ", ""),
            table.engine_url("rows"),
        );
        let config = format!(
            "{keys}\ngrant: {{ http: {servers:?} }}\nread: [curl, -sf, --noproxy, '*', '{rows}']\n"
        );
        passes(
            &paths::plugins().join("iceberg.wasm"),
            &Project::default(),
            &config,
            &[],
        )
        .await;
    }
}

mod on_clickhouse {
    use weir_tests::clickhouse::{ClickHouse, PASSWORD};

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn the_clickhouse_sink() {
        let (project, server) = (Project::default(), ClickHouse::start());
        server.sql(
            &std::fs::read_to_string(paths::root().join("examples/files-to-clickhouse/orders.sql"))
                .unwrap(),
        );
        let (address, query) = (&server.address, "SELECT * FROM orders FORMAT JSONEachRow");
        let config = format!(
            "config: {{ url: 'http://{address}', table: orders, user: weir, password: {PASSWORD}, \
             max_records: 1000 }}\ngrant: {{ http: ['{address}'] }}\nread: [curl, -sf, --noproxy, \
             '*', -u, 'weir:{PASSWORD}', -d, '{query}', '{address}']\n"
        );
        let run = verify(&[
            "clickhouse",
            "--config",
            project.write("verify.yaml", config).to_str().unwrap(),
            "--json",
        ])
        .await;
        assert_eq!(
            (
                run.cases("failed"),
                run.code,
                run.report()["compared"].as_bool()
            ),
            (vec![], Some(0), Some(true)),
            "{run:#?}"
        );
    }
}

mod on_postgres {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn the_postgres_sink_with_prepared_transactions() {
        postgres("prepared", "json").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_postgres_sink_with_staging_tables_and_csv() {
        postgres("staged", "csv").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_postgres_sink_with_upserts() {
        postgres("upsert", "json").await;
    }
}

mod on_mysql {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn the_mysql_sink_at_mysql() {
        for mode in size(&MODES[..1], &MODES) {
            mysql(Flavor::MySql, mode).await;
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_mysql_sink_at_mariadb() {
        for mode in size(&MODES[..1], &MODES) {
            mysql(Flavor::MariaDb, mode).await;
        }
    }
}

mod faults_long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn the_doris_sink_with_json() {
        doris("{ format: json }", ORDERS_COLUMNS).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_doris_sink_with_csv_of_ones_own() {
        let columns = [("id", ColumnType::Bigint), ("note", ColumnType::String)];
        // The cases about memory fill whole batches. With short records, they write millions of
        // rows, which the unoptimised `read_rows` cannot print within the time limit of `read`.
        let note = "a long note ".repeat(20);
        let records = format!(r#"["1,{note}", "2,\"two, and more\"", "3,"]"#);
        let input = format!("{{ format: csv, columns: [id, note], records: {records} }}");
        doris(&input, &columns).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_file_sink_with_bytes() {
        file(
            "{ format: opaque }",
            "",
            &["records-with-and-without-line-feeds-are-taken"],
        )
        .await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_file_sink_with_csv_in_files_of_limited_size() {
        file("{ format: csv }", ", roll_bytes: 1000", &[]).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_file_sink_with_lines() {
        file("{ format: lines }", "", &[]).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_file_sink_with_parquet() {
        let project = Project::default();
        let (out, columns) = (project.folder("out"), parquet::ORDERS);
        let config = format!(
            "config: {{ directory: /out, prefix: orders, format: parquet, columns: {columns} \
             }}\ngrant: {{ folders: {{ /out: ./out }} }}\nlimits: {{ memory: 64MiB, call: 30s \
             }}\nread: {:?}\n",
            Place::folder(&out).read_command()
        );
        passes(&paths::plugins().join("file.wasm"), &project, &config, &[]).await;
        assert_eq!(
            weir_tests::compare::temporary_files(&out),
            [""; 0],
            "the suite leaves transactions behind"
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_http_sink_with_compressed_lines_and_the_key_in_the_query() {
        http(
            "lines",
            "max_records: 100, gzip: true, chunked: true, nulls: skip, key: { query: key }",
        )
        .await;
    }
}
