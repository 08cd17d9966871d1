//! Every plugin that ships and every example passes every case, under each kind of input that it
//! takes.

use std::path::Path;

use doris_emulator::ColumnType;
use weir_tests::database::{Database, ORDERS};
use weir_tests::emulator::{Emulator, ORDERS_COLUMNS};
use weir_tests::kafka::Kafka;
use weir_tests::paths;
use weir_tests::project::Project;

use crate::conformance::verification::{components, sink_cases, verify};

/// What this file and `steps.rs` test. A component that is missing here fails a test below.
const PLUGINS: &[&str] = &["doris", "file", "kafka", "postgres"];
const EXAMPLES: &[&str] = &["count-js", "count-python", "count-rust", "words-python", "words-rust"];

/// Counts the lines of the files that readers may look at.
const COUNT_LINES: &str = r#"count: ["sh", "-c", "cat out/orders-* 2>/dev/null | wc -l"]"#;
/// The same without the headers of CSV.
const COUNT_ROWS: &str = r#"count: ["sh", "-c", "cat out/orders-* 2>/dev/null | grep -vc '^id,customer,' || true"]"#;

#[test]
fn every_plugin_and_every_example_is_put_to_the_test() {
    assert_eq!(components(&paths::plugins()), PLUGINS, "a shipped plugin is not in this file's lists");
    assert_eq!(components(&paths::guests()), EXAMPLES, "an example is not in this file's lists");
}

/// The plugin passes, and only these cases have nothing to say.
async fn passes(plugin: &Path, project: &Project, config: &str, not_applicable: &[&str]) {
    let config = project.write("verify.yaml", config);
    let run = verify(&[plugin.to_str().unwrap(), "--config", config.to_str().unwrap(), "--json"]).await;
    let skipped = run.cases("not-applicable");
    assert_eq!(run.cases("failed"), [""; 0], "{run:#?}");
    assert_eq!(skipped, not_applicable, "{run:#?}");
    let all = sink_cases().await;
    assert_eq!(run.cases("passed").len() + skipped.len(), all.len(), "{run:#?}");
    assert_eq!((run.code, run.report()["counted"].as_bool()), (Some(0), Some(true)), "{run:#?}");
}

async fn file(input: &str, more: &str, count: &str, not_applicable: &[&str]) {
    let project = Project::default();
    project.folder("out");
    let config = format!(
        "config: {{ directory: /out, prefix: orders{more} }}\ngrant: {{ folders: {{ /out: ./out }} }}\nlimits: {{ memory: 64MiB, call: 30s }}\n\
         input: {input}\n{count}\n"
    );
    passes(&paths::plugins().join("file.wasm"), &project, &config, not_applicable).await;
    let left: Vec<String> = weir_tests::compare::temporary_files(&project.join("out"));
    assert_eq!(left, [""; 0], "the suite leaves transactions behind");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_file_sink_with_json() {
    file("{ format: json }", "", COUNT_LINES, &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_file_sink_with_csv_in_files_of_limited_size() {
    file("{ format: csv }", ", roll_bytes: 1000", COUNT_ROWS, &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_file_sink_with_lines() {
    file("{ format: lines }", "", COUNT_LINES, &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_file_sink_with_bytes() {
    file("{ format: opaque }", "", COUNT_LINES, &["records-with-and-without-line-feeds-are-taken"]).await;
}

/// In every dialect of Doris that the sink writes to.
async fn doris(input: &str, columns: &[(&str, ColumnType)]) {
    tokio::join!(doris_of("2.1", input, columns), doris_of("4.0", input, columns), doris_of("4.1", input, columns));
}

async fn doris_of(dialect: &str, input: &str, columns: &[(&str, ColumnType)]) {
    let project = Project::default();
    let emulator = Emulator::start(&project.folder("doris")).await;
    emulator.speak(dialect).await;
    emulator.create_table("shop", "orders", columns).await;
    let config = format!(
        r#"config: {{ fe: ["{fe}"], database: shop, table: orders, user: root, settle: 1 }}
grant: {{ http: {grants} }}
limits: {{ memory: 64MiB, call: 30s }}
input: {input}
count: ["{count}", "{control}", shop, orders]
"#,
        fe = emulator.fe(),
        grants = emulator.grants(),
        count = paths::binary("count_rows").display(),
        control = emulator.control(),
    );
    passes(&paths::plugins().join("doris.wasm"), &project, &config, &[]).await;
    assert_eq!(emulator.unfinished().await, 0, "the suite leaves transactions behind");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_doris_sink_with_json() {
    doris("{ format: json }", ORDERS_COLUMNS).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_doris_sink_with_csv_of_ones_own() {
    let columns = [("id", ColumnType::Bigint), ("note", ColumnType::String)];
    doris(r#"{ format: csv, columns: [id, note], records: ["1,one", "2,\"two, and more\"", "3,"] }"#, &columns).await;
}

async fn counts(language: &str) {
    let project = Project::default();
    project.folder("out");
    let config = "config: { directory: /out }\ngrant: { folders: { /out: ./out } }\nlimits: { memory: 128MiB, call: 30s }\n\
                  count: [\"sh\", \"-c\", \"cat out/*.count 2>/dev/null | awk '{ sum += $1 } END { print sum + 0 }'\"]\n";
    passes(&paths::guests().join(format!("count-{language}.wasm")), &project, config, &[]).await;
    let left: Vec<String> = weir_tests::compare::temporary_files(&project.join("out"));
    assert_eq!(left, [""; 0], "the suite leaves transactions behind");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_in_rust() {
    counts("rust").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_in_python() {
    counts("python").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_in_javascript() {
    counts("js").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_kafka_sink() {
    let kafka = Kafka::shared();
    let (brokers, topic) = (&kafka.brokers, kafka.topic(3));
    let count = [env!("CARGO_BIN_EXE_kafka"), "count", &brokers.join(","), &topic].map(str::to_owned);
    let config =
        format!("config: {{ brokers: {brokers:?}, topic: {topic}, timestamp: now }}\ngrant: {{ tcp: {brokers:?} }}\ncount: {count:?}\n");
    passes(&paths::plugins().join("kafka.wasm"), &Project::default(), &config, &[]).await;
    assert_eq!(kafka.open_labels(&topic), [""; 0], "the suite leaves transactions behind");
}

/// The suite repeats keys, so the rows of an upsert say little. This counts the staged rows of each
/// commit, in the commit's own transaction.
const COUNT_MOVES: &str = "
    create table moves (rows bigint);
    create function count_move() returns trigger language plpgsql as $$ begin
        execute 'insert into moves select count(*) from weir.' || (
            select distinct relname from pg_locks join pg_class on oid = relation
            where pid = pg_backend_pid() and relname ~ '^stage_' and relkind = 'r');
        return null;
    end $$;
    create trigger count_move after insert on orders execute function count_move()";

async fn postgres(mode: &str, format: &str) {
    let db = Database::default();
    let mut keys = db.table("orders", ORDERS, mode);
    let query = if mode == "upsert" {
        db.sql(COUNT_MOVES);
        keys["trust_triggers"] = true.into();
        "select coalesce(sum(rows), 0) from moves"
    } else {
        "select count(*) from orders"
    };
    let ((config, address), script) = (db.config(&keys), paths::root().join("scripts/postgres.sh"));
    let count = [script.to_str().unwrap(), "sql", &db.url, "-c", query];
    let config = format!("config: {config}\ngrant: {{ tcp: ['{address}'] }}\ninput: {{ format: {format} }}\ncount: {count:?}\n");
    passes(&paths::plugins().join("postgres.wasm"), &Project::default(), &config, &[]).await;
    assert_eq!(db.unfinished(), 0, "the suite leaves transactions behind");
}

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
