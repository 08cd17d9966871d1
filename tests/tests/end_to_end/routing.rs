//! `route` from files into files and the Doris emulator, with the advice of its errors.

mod on_release_build;

use std::path::PathBuf;

use serde_json::{Value, json};
use weir_tests::host::{Host, answer, says, weir};
use weir_tests::pipeline::edit;
use weir_tests::project::Project;
use weir_tests::{doris, letters, paths};

const STOPPED: i32 = 5;
const FILES: &str = "plugin: file, config: { directory: /out, prefix: '${route}.part' }, grant: { \
                     folders: { /out: ./out } }";
const LETTERS: &str = "dead_letter: { plugin: file, config: { directory: /dead, prefix: letters \
                       }, grant: { folders: { /dead: ./dead } } }";

/// The pipeline `events`, which reads JSON lines from the folder `in`.
struct Routed(Project);

impl Routed {
    fn new() -> Self {
        let project = Project::default();
        for folder in ["in", "out", "dead"] {
            project.folder(folder);
        }
        Self(project)
    }

    /// Writes an input file with one JSON record for each pair of an id and a kind.
    fn send(&self, file: &str, records: &[(u32, &str)]) {
        let line = |(id, kind): &(u32, &str)| format!("{}\n", json!({ "id": id, "kind": kind }));
        self.0.write(
            &format!("in/{file}"),
            String::from_iter(records.iter().map(line)),
        );
    }

    fn configure(&self, sink: &str, keys: &str) -> PathBuf {
        let pipeline = format!(
            "events: {{ source: {{ file: {{ path: in/*, format: json }} }}, sinks: {{ out: {{ \
             {sink} }} }}, {keys} }}"
        );
        self.0.config(&paths::plugins(), &pipeline)
    }

    /// Runs it into files, and returns the log of all runs.
    async fn run(&self, keys: &str, code: i32) -> String {
        self.configure(FILES, keys);
        self.0.run(code).await
    }

    /// Each visible record, with the name of its table.
    fn visible_records(&self) -> Vec<(String, Value)> {
        let mut records = Vec::new();
        for file in self.0.join("out").read_dir().unwrap().map(Result::unwrap) {
            let name = file.file_name().into_string().unwrap();
            let Some((table, _)) = name.split_once(".part").filter(|_| !name.starts_with('.'))
            else {
                continue;
            };
            for line in std::fs::read_to_string(file.path()).unwrap().lines() {
                records.push((table.to_owned(), line.parse().unwrap()));
            }
        }
        records
    }

    /// Each visible record as `TABLE:ID`, sorted.
    fn shown(&self) -> Vec<String> {
        let records = self.visible_records();
        let mut shown = Vec::from_iter(
            records
                .iter()
                .map(|(table, record)| format!("{table}:{}", record["id"])),
        );
        shown.sort();
        shown
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_table_has_its_own_types_and_an_idle_table_uses_no_label() {
    let (routed, mut doris) = (Routed::new(), doris::Table::emulated("doris", &json!({})));
    routed.0.write(
        "in/1",
        "{\"kind\":\"Clicks\",\"id\":1,\"url\":\"/a\"}\n{\"kind\":\"sales\",\"id\":2,\"price\":\"\
         9.50\"}\n",
    );
    let config = routed.configure(
        &doris.sink(&json!({ "table": "${route.lower}", "create": true })),
        "types: { id: long }, route: { field: kind, keep_field: false, types: { Clicks: { url: \
         string }, sales: { price: 'decimal(6,2)' } } }",
    );
    assert_eq!(weir(&config, &["check", "--connect"]).await.code, Some(0));
    routed.0.run(0).await;
    routed
        .0
        .write("in/2", "{\"kind\":\"sales\",\"id\":3,\"price\":\"1.25\"}\n");
    routed.0.run(0).await;
    let checked = weir(&config, &["check", "--connect"]).await;
    assert_eq!(checked.code, Some(0), "{}", checked.stderr);
    let mut rows = |table: &str| {
        doris.name = table.to_owned();
        json!(doris.rows())
    };
    assert_eq!(rows("clicks"), json!([{ "id": "1", "url": "/a" }]));
    assert_eq!(
        rows("sales"),
        json!([{ "id": "2", "price": "9.50" }, { "id": "3", "price": "1.25" }])
    );
    let newest = routed
        .0
        .epochs("events")
        .into_iter()
        .max_by_key(|it| it["epoch"].as_u64());
    let newest = newest.unwrap().to_string();
    assert!(
        newest.contains("out-sales") && !newest.contains("out-clicks"),
        "{newest}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_record_without_a_valid_table_is_a_bad_record_and_can_be_replayed() {
    let routed = Routed::new();
    routed.send("1", &[(1, "a"), (2, "b")]);
    routed.run("route: { field: kind }", 0).await;
    routed.send(
        "2",
        &[(3, "../up"), (4, "a"), (5, "x; drop table a"), (6, "")],
    );
    let log = routed.run("route: { field: kind }", STOPPED).await;
    says(&log, &["route-missing", "dead_letter"]);
    routed
        .run(&format!("route: {{ field: kind }}, {LETTERS}"), 0)
        .await;
    assert_eq!(routed.shown(), ["a:1", "a:4", "b:2"]);
    assert_eq!(letters::in_folder(&routed.0.join("dead")).len(), 3);

    let file = routed
        .0
        .join("dead")
        .read_dir()
        .unwrap()
        .map(|it| it.unwrap().path());
    let file = file
        .into_iter()
        .find(|it| it.extension().is_some_and(|it| it == "jsonl"))
        .unwrap();
    let corrected = std::fs::read_to_string(&file).unwrap();
    std::fs::write(
        file,
        corrected
            .replace("../up", "b")
            .replace("x; drop table a", "c"),
    )
    .unwrap();
    for _ in 0..2 {
        let replayed = weir(&routed.0.join("weir.yaml"), &["replay", "events"]).await;
        says(
            &replayed.stderr,
            &["names the table c", "is still rejected"],
        );
        assert_eq!(routed.shown(), ["a:1", "a:4", "b:2", "b:3"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replay_removes_the_routing_field_as_the_pipeline_does() {
    let routed = Routed::new();
    let keys = |pattern: &str| {
        format!("route: {{ field: kind, keep_field: false, pattern: '{pattern}' }}, {LETTERS}")
    };
    routed.send("1", &[(1, "a"), (2, "b")]);
    routed.run(&keys("a"), 0).await;
    routed.send("2", &[(3, "b")]);
    routed.run(&keys("a|b"), 0).await;

    let replayed = weir(&routed.0.join("weir.yaml"), &["replay", "events"]).await;
    assert_eq!(replayed.code, Some(0), "{}", replayed.stderr);
    assert_eq!(routed.shown(), ["a:1", "b:2", "b:3"]);
    for (table, record) in routed.visible_records() {
        assert_eq!(record, json!({ "id": record["id"] }), "in table {table}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn too_many_tables_stop_until_the_limit_is_raised() {
    let routed = Routed::new();
    routed.send("1", &[(1, "a"), (2, "b")]);
    routed.run("route: { field: kind, max_tables: 2 }", 0).await;
    routed.send("2", &[(3, "c"), (4, "a"), (5, "d")]);
    let log = routed
        .run("route: { field: kind, max_tables: 2 }", STOPPED)
        .await;
    says(&log, &["route-limit", "route.max_tables"]);
    routed
        .run("route: { field: kind, max_tables: 3, skip: [d] }", 0)
        .await;
    assert_eq!(routed.shown(), ["a:1", "a:4", "b:2", "c:3"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn names_that_differ_only_in_case_stop_until_one_is_skipped() {
    let routed = Routed::new();
    routed.send("1", &[(1, "orders")]);
    routed.run("route: { field: kind }", 0).await;
    routed.send("2", &[(2, "Orders"), (3, "orders")]);
    let log = routed.run("route: { field: kind }", STOPPED).await;
    says(&log, &["route-same-table", "route.skip"]);
    routed
        .run("route: { field: kind, skip: [Orders] }", 0)
        .await;
    assert_eq!(routed.shown(), ["orders:1", "orders:3"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_must_stop_says_how_the_others_continue() {
    let (routed, mut doris) = (Routed::new(), doris::Table::emulated("doris", &json!({})));
    doris.name = "known".to_owned();
    doris.run(
        "CREATE TABLE @ (id BIGINT, kind STRING) DUPLICATE KEY(id) DISTRIBUTED BY RANDOM BUCKETS \
         1 PROPERTIES (\"replication_num\" = \"1\")",
    );
    let sink = doris.sink(&json!({ "table": "${route}" }));
    routed.send("1", &[(1, "known"), (2, "absent"), (3, "known")]);
    routed.configure(&sink, "route: { field: kind }");
    says(
        &routed.0.run(STOPPED).await,
        &["add `skip: [\"absent\"]` to `route`"],
    );
    routed.configure(&sink, "route: { field: kind, skip: [\"absent\"] }");
    routed.0.run(0).await;
    assert_eq!(
        Vec::from_iter(doris.rows().iter().map(|row| row["id"].clone())),
        ["1", "3"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn one_command_leaves_a_stopped_table_out_and_the_status_says_how_it_returns() {
    let (routed, mut doris) = (Routed::new(), doris::Table::emulated("doris", &json!({})));
    let create = "CREATE TABLE @ (id BIGINT, kind STRING) DUPLICATE KEY(id) DISTRIBUTED BY RANDOM \
                  BUCKETS 1 PROPERTIES (\"replication_num\" = \"1\")";
    doris.name = "known".to_owned();
    doris.run(create);
    let config = routed.configure(
        &doris.sink(&json!({ "table": "${route}" })),
        "route: { field: kind }, checkpoint: { interval: 100ms }",
    );
    edit(&config, "format: json", "format: json, follow: true");
    routed.send("1", &[(1, "known"), (2, "absent"), (3, "known")]);
    let mut host = Host::start(&config, &[]);
    answer(&config, "skip").await;
    host.runs_until("the other table goes on", async || doris.rows().len() == 2)
        .await;

    doris.name = "absent".to_owned();
    doris.run(create);
    let status = weir(&config, &["status"]).await.stderr;
    let advice = status.lines().find(|it| it.contains("absent are left out"));
    for command in advice.expect(&status).split('`').skip(1).step_by(2) {
        let mut words = Vec::from_iter(command.split(' ').skip(1));
        words.extend((words[0] == "resolve").then_some("--yes"));
        let end = weir(&config, &words).await;
        assert_eq!(end.code, Some(0), "{end:?}");
    }
    routed.send("2", &[(4, "absent")]);
    // The table has missed a record, which the operator must accept.
    answer(&config, "skip").await;
    host.runs_until("the table is back", async || doris.rows().len() == 1)
        .await;
    assert_eq!(doris.rows()[0]["id"], "4");
}

#[tokio::test(flavor = "multi_thread")]
async fn later_tables_join_the_running_generation() {
    let routed = Routed::new();
    let names = Vec::from_iter((0..20).map(|number| format!("t{number:02}")));
    let records = Vec::from_iter((0..).zip(names.iter().map(String::as_str)));
    routed.send("1", &records);
    let keys = "route: { field: kind }, checkpoint: { records: 1 }";
    let log = routed.run(keys, 0).await;
    let due = records.iter().map(|(id, table)| format!("{table}:{id}"));
    assert_eq!(routed.shown(), Vec::from_iter(due));
    assert_eq!(log.matches("routing to new tables").count(), 20, "{log}");
    assert_eq!(log.matches("generation raised").count(), 2, "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn pipelines_take_turns_at_a_transaction_quota() {
    let quota = json!({ "max_running_txn_num_per_db": 3 });
    let (routed, mut doris) = (Routed::new(), doris::Table::emulated("doris", &quota));
    routed.send("1", &Vec::from_iter((0..20).map(|id| (id, "a"))));
    let names = Vec::from_iter((0..12).map(|number| format!("t{number}")));
    routed.configure(
        &doris.sink(&json!({ "table": "${each}", "create": true })),
        &format!(
            "each: {names:?}, types: {{ id: long, kind: string }}, checkpoint: {{ records: 1 }}, \
             restart: {{ backoff: 10ms, attempts: 5 }}"
        ),
    );
    let log = routed.0.run(0).await;
    says(&log, &["take turns", "transaction quota"]);
    for name in names {
        doris.name = name;
        assert_eq!(doris.rows().len(), 20);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repair_routes_as_the_first_read_did() {
    let (routed, mut doris) = (Routed::new(), doris::Table::emulated("doris", &json!({})));
    let sink = doris.sink(&json!({ "table": "t${route}", "create": true }));
    let types = "types: { id: long, kind: string }";
    routed.send("1", &[(1, "2"), (2, "1"), (3, "2")]);
    routed.configure(&sink, &format!("route: {{ field: kind }}, {types}"));
    routed.0.crash_at("sink.commit.before").await;
    let two_hours = std::time::Duration::from_secs(2 * 3600);
    doris.control().advance_clock(two_hours).unwrap();
    routed.configure(&sink, &format!("route: {{ field: id }}, {types}"));
    says(&routed.0.run(0).await, &["repairing a lost"]);
    for (table, ids) in [("t1", &["2"][..]), ("t2", &["1", "3"])] {
        doris.name = table.to_owned();
        assert_eq!(
            Vec::from_iter(doris.rows().iter().map(|row| row["id"].clone())),
            ids
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_record_chooses_no_server_and_no_folder() {
    let routed = Routed::new();
    for (sink, message) in [
        (
            "plugin: file, config: { directory: /out, prefix: part }, grant: { folders: { /out: \
             ./out } }",
            "does not use `${route}`",
        ),
        (
            "plugin: http, config: { url: 'http://${route}:1/', keys_kept: 1h }, grant: { http: ['127.0.0.1:1'] }",
            "not a server or a folder",
        ),
        (
            "plugin: file, config: { directory: '/out/${route}', prefix: part }, grant: { \
             folders: { /out: ./out } }",
            "not a server or a folder",
        ),
    ] {
        let checked = weir(
            &routed.configure(sink, "route: { field: kind }"),
            &["check"],
        )
        .await;
        assert_ne!(checked.code, Some(0));
        says(&checked.stderr, &[message]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn epochs_shrink_to_fit_the_transaction_quota_or_the_pipeline_names_it() {
    let quota = |most: u32| json!({ "max_running_txn_num_per_db": most });
    let (routed, mut doris) = (Routed::new(), doris::Table::emulated("doris", &quota(4)));
    routed.configure(
        &doris.sink(&json!({ "table": "${route}", "create": true })),
        "route: { field: kind }, types: { id: long, kind: string }, restart: { backoff: 10ms }",
    );
    let tables = ["a", "b", "c", "d", "e", "f"];
    let send = |file, ids: std::ops::Range<u32>, per_table: u32| {
        let table = |id: u32| tables[(id / per_table) as usize % tables.len()];
        routed.send(file, &Vec::from_iter(ids.map(|id| (id, table(id)))));
    };
    // One table follows the other, so a shorter epoch has fewer of them.
    send("1", 0..6000, 1000);
    says(&routed.0.run(0).await, &["Weir limits each epoch"]);
    send("2", 6000..6012, 1);
    says(
        &routed.0.run(STOPPED).await,
        &["transaction-limit", "up to 6 at once", "transaction quota"],
    );
    doris.control().change_settings(&quota(10)).unwrap();
    routed.0.run(0).await;
    for table in tables {
        doris.name = table.to_owned();
        assert_eq!(doris.rows().len(), 1002, "{table}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_that_does_not_exist_leaves_no_abort_that_never_ends() {
    let (routed, doris) = (Routed::new(), doris::Table::emulated("doris", &json!({})));
    let sink = doris.sink(&json!({ "database": "${route}", "create": true }));
    let configure = |more: &str| {
        let keys = format!("route: {{ field: kind, {more} }}, types: {{ id: long, kind: string }}");
        routed.configure(&sink, &keys)
    };
    routed.send("1", &[(1, "shop"), (2, "stray")]);
    configure("");
    says(&routed.0.run(STOPPED).await, &["`skip: [\"stray\"]`"]);
    configure("skip: [stray]");
    routed.0.run(0).await;
    assert_eq!(doris.rows().len(), 1);
}

mod on_postgres {
    use weir_tests::database::Database;
    use weir_tests::postgres::Server;

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn more_tables_than_prepared_transactions_stop_until_the_limit_is_raised() {
        let mut server = Server::start();
        let (routed, db) = (Routed::new(), Database::on(&server));
        let mut allow = |most: u32| {
            db.admin(&format!(
                "alter system set max_prepared_transactions = {most}"
            ));
            server.crash();
            db.recover(&mut server);
        };
        allow(2);
        routed.configure(
            &db.sink(&json!({ "table": "${route}", "create": true })),
            "route: { field: kind }, types: { id: long, kind: string }, restart: { backoff: 10ms }",
        );
        routed.send("1", &[(1, "a"), (2, "b"), (3, "c")]);
        says(
            &routed.0.run(STOPPED).await,
            &[
                "up to 3 at once",
                "Raise PostgreSQL's `max_prepared_transactions`",
            ],
        );
        assert_eq!(db.unfinished(), 0);
        allow(5);
        routed.0.run(0).await;
        assert_eq!(["a", "b", "c"].map(|table| db.count(table)), [1; 3]);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_reload_tries_the_sink_of_a_table_that_exists() {
        let (routed, db) = (Routed::new(), Database::default());
        db.sql("create table a (id int, kind text)");
        let keys = json!({ "table": "${route}" });
        let config = routed.configure(
            &db.sink(&keys),
            "route: { field: kind }, checkpoint: { interval: 100ms }",
        );
        edit(&config, "format: json", "format: json, follow: true");
        routed.send("1", &[(1, "a")]);
        let mut host = Host::start(&config, &[]);
        host.runs_until("the row is visible", async || db.count("a") == 1)
            .await;
        edit(
            &config,
            &db.config(&keys).0["password"].to_string(),
            "wrong",
        );
        says(
            &weir(&config, &["reload"]).await.stderr,
            &["reload-refused"],
        );
        routed.send("2", &[(2, "a")]);
        host.runs_until("the next row is visible", async || db.count("a") == 2)
            .await;
    }
}
