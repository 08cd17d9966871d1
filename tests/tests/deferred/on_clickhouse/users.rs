//! The users of `tests/clickhouse/users.xml`, with their privileges and profiles.

use weir_tests::clickhouse::ClickHouse;
use weir_tests::host::{Host, says, weir};
use weir_tests::pipeline::edit;
use weir_tests::project::Project;

use super::{ENGINE, configure, dead_letters};

const ROWS_AND_COPIES: &str = "SELECT count(), uniqExact(id), (SELECT count() FROM copy) FROM t";

/// Creates the table `t`, and the view `v`, which fills `copy` and rejects the id 0.
fn start_with_view() -> (ClickHouse, Project) {
    let server = ClickHouse::start();
    server.sql(&format!(
        "CREATE TABLE t (id UInt64, day Nullable(Enum8('Monday' = 1)), was_async Bool DEFAULT \
         getSetting('async_insert')) {ENGINE}"
    ));
    server.sql(&format!("CREATE TABLE copy (id UInt64) {ENGINE}"));
    server.sql("CREATE MATERIALIZED VIEW v TO copy AS SELECT id FROM t WHERE NOT throwIf(id = 0)");
    (server, Project::default())
}

fn configure_as(user: &str, project: &Project, server: &ClickHouse, keys: &str) {
    configure(project, server, "json", 1_000_000, keys);
    let user = format!("user: {user}");
    edit(&project.join("weir.yaml"), "user: weir", &user);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_without_select_creates_a_table_and_finds_an_earlier_run() {
    let (server, project) = (ClickHouse::start(), Project::default());
    let config = project.join("weir.yaml");
    configure_as(
        "loader",
        &project,
        &server,
        "create: true, add_columns: true",
    );
    let types = "types: { id: long, n: long }\n    checkpoint:";
    edit(&config, "checkpoint:", types);
    project.write("in/a.jsonl", "{\"id\":1}\n");
    project.run(0).await;
    server.sql("ALTER TABLE t DROP COLUMN n");
    project.write("in/b.jsonl", "{\"id\":2,\"n\":7}\n");
    project.run(0).await;

    project.folder("elsewhere");
    edit(&config, "weir.db", "elsewhere/weir.db");
    says(&project.run(5).await, &["earlier-run", "already has rows"]);
    assert_eq!(
        server.sql("SELECT * FROM t ORDER BY id"),
        ["1\t\\N", "2\t7"]
    );
}

/// ClickHouse refuses these inserts before it has read their bodies.
#[tokio::test(flavor = "multi_thread")]
async fn records_wait_for_a_user_who_may_insert_synchronously() {
    let (server, project) = start_with_view();
    let config = project.join("weir.yaml");
    project.folder("in");
    let lines = (1..=50_000).map(|id| format!("{{\"id\":{id}}}\n"));
    project.write("in/a.jsonl", String::from_iter(lines));
    for (user, refusal) in [
        ("reader", "necessary to have the grant INSERT"),
        ("always_async", "async_insert should not be changed"),
    ] {
        configure_as(user, &project, &server, "");
        let mut host = Host::start(&config, &[]);
        host.says(refusal).await;
        assert!(host.kill().await);
    }
    configure_as("view_loader", &project, &server, "");
    project.run(0).await;
    assert_eq!(server.sql(ROWS_AND_COPIES), ["50000\t50000\t50000"]);

    server.sql("CREATE MATERIALIZED VIEW hidden ENGINE = Log AS SELECT id FROM t");
    let check = weir(&config, &["check", "--connect"]).await;
    says(&format!("{check:?}"), &["hidden", "grant SHOW TABLES"]);
}

/// With progress in its headers, ClickHouse sends the status before an insert ends.
#[tokio::test(flavor = "multi_thread")]
async fn neither_a_careless_profile_nor_status_200_hides_an_error_or_duplicates_a_row() {
    let (server, project) = start_with_view();
    configure_as("careless", &project, &server, "max_records: 1");
    let progress = "/?send_progress_in_http_headers=1&http_headers_progress_interval_ms=0', table";
    edit(&project.join("weir.yaml"), "', table", progress);
    project.write("in/a.jsonl", "{\"id\":1}\n");
    project.crash_at("sink.send.after").await;
    project.run(0).await;
    assert_eq!(server.sql(ROWS_AND_COPIES), ["1\t1\t1"]);

    let records = "{\"id\":2}\n{\"id\":0}\n{\"id\":3,\"day\":\"Someday\"}\n";
    project.write("in/b.jsonl", records);
    says(&project.run(0).await, &["2 of them dead letters"]);
    let letters = dead_letters(&project);
    let of_view = letters.iter().find(|it| it.value() == b"{\"id\":0}");
    says(of_view.unwrap().reason(), &["answered 200", "'throwIf'"]);
    assert_eq!(server.sql("SELECT id FROM copy ORDER BY id"), ["1", "2"]);
    assert_eq!(server.sql("SELECT countIf(was_async) FROM t"), ["0"]);
}
