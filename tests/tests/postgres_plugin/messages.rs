//! `weir check --connect` names the cause of an ordinary mistake, and warns of side effects.

use serde_json::json;
use weir_tests::database::{Database, PREPARED_SLOTS};
use weir_tests::host::says;
use weir_tests::postgres::Server;
use weir_tests::project::Project;
use weir_tests::rig::{RECORDS, Rig};

use crate::postgres_plugin::target::{NOTES, ROWS, Table, check, login, project};

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_table_name_and_a_read_only_role_are_named() {
    let db = Database::default();
    db.table("orders", NOTES, "prepared");
    let reader = login(&db, "reader", &format!("in role {}", db.name));
    db.admin(&format!(
        "alter role {reader} set default_transaction_read_only = on"
    ));
    for (keys, why) in [
        (
            json!({ "table": "public.orders" }),
            "`schema: public, table: orders`",
        ),
        (
            json!({ "table": "Orders" }),
            "names must match exactly, so write `schema: public, table: orders`",
        ),
        (json!({ "user": reader }), "default_transaction_read_only"),
    ] {
        says(
            &check(&db.sink(&keys), false).await,
            &["plugin-refused", why],
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_url_connects_and_is_refused_in_host_without_its_password() {
    let (db, project) = (Database::default(), project());
    db.table("orders", NOTES, "prepared");
    let address = db.config(&json!({})).1;
    let url = format!(
        "postgres://{0}:{1}@{address}/{0}?sslmode=disable&options=-c%20jit%3Doff",
        db.name, db.password
    );
    let sink = |keys: &str| {
        format!(
            "plugin: postgres, config: {{ {keys}, table: orders }}, grant: {{ tcp: ['{address}'] \
             }}"
        )
    };
    project.quick_config(
        "file: { path: input, format: json }",
        &sink(&format!("url: '{url}'")),
        "",
    );
    project.run(0).await;
    assert_eq!(db.count("orders"), 2);
    let said = check(
        &sink(&format!("host: '{url}', database: d, user: u")),
        false,
    )
    .await;
    assert!(
        said.contains("connection URL into `url`") && !said.contains(&db.password),
        "{said}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_demands_tls_is_named() {
    let server = Server::start_with(&[PREPARED_SLOTS]);
    let db = Database::on(&server);
    std::fs::write(
        db.folder().join("pg_hba.conf"),
        "hostssl all all samehost scram-sha-256\n",
    )
    .unwrap();
    let loaded = db.admin("select pg_conf_load_time()");
    db.admin("select pg_reload_conf()");
    weir_tests::host::eventually("the server reloads", async || {
        db.admin("select pg_conf_load_time()") != loaded
    })
    .await;
    says(
        &check(&db.sink(&json!({ "tls": false })), false).await,
        &["`tls: true`"],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn publications_are_named_before_they_stop_a_commit_or_a_subscriber() {
    let db = Database::default();
    let keys = db.table("orders", NOTES, "upsert");
    db.admin("set client_min_messages = error; create publication everything for all tables");
    says(
        &check(&db.sink(&keys), false).await,
        &["could fail for ever", "replica identity"],
    );
    db.sql("alter table orders replica identity full");
    says(
        &check(&db.sink(&keys), true).await,
        &[
            "publication everything",
            "staging table",
            "`mode: prepared`",
        ],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upsert_gets_its_files_in_order_and_warns_only_if_that_is_turned_off() {
    for source in ["", "ordered: false"] {
        let (db, project) = (Database::default(), Project::default());
        db.sql("create table days (id int primary key, day int)");
        for day in 1..=12 {
            project.write(
                &format!("day-{day}"),
                format!("{{\"id\":1,\"day\":{day}}}\n"),
            );
        }
        project.quick_config(
            &format!("file: {{ path: 'day-*', format: json, {source} }}"),
            &db.sink(&json!({ "table": "days", "mode": "upsert" })),
            "lanes: 2",
        );
        let log = project.run(0).await;
        assert_eq!(log.contains("no fixed order"), !source.is_empty(), "{log}");
        if source.is_empty() {
            assert_eq!(db.admin("select day from days"), ["12"]);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_delete_with_the_version_zero_counts_only_with_the_values_of_its_row() {
    let db = Database::default();
    db.sql("create table t (id int primary key, note text, version int)");
    let keys = json!({ "table": "t", "mode": "upsert", "version": "version", "deleted": "gone" });
    let records = [
        (1, "a", false),
        (2, "b", false),
        (1, "a", true),
        (2, "", true),
    ]
    .map(|(id, note, gone)| json!({ "id": id, "note": note, "version": 0, "gone": gone }))
    .map(|record| record.to_string());
    let mut rig = Rig::new(Table::of(&db, &keys)).await;
    rig.write(&records, &[(3, "REPLICA IDENTITY FULL")]).await;
    assert_eq!(db.admin("select id from t"), ["2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_schema_of_the_labels_hides_no_table_from_the_triggers_of_a_role_named_weir() {
    let db = Database::default();
    let mut keys = db.table("orders", NOTES, "prepared");
    db.sql("create table labels (name text)");
    db.trigger(
        "before insert",
        "orders",
        "insert into labels (name) values (new.note)",
    );
    // The server's superuser has that name.
    let password = db.url.split([':', '@']).nth(2).unwrap();
    (keys["user"], keys["password"]) = (json!("weir"), json!(password));
    let mut rig = Rig::new(Table::of(&db, &keys)).await;
    rig.write(&RECORDS, &[]).await;
    assert_eq!(
        (rig.rows(), db.count("public.labels")),
        (ROWS.map(String::from).into(), 2)
    );
    says(
        &check(&db.sink(&keys), true).await,
        &["ALTER ROLE weir SET search_path"],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trigger_that_talks_at_each_row_does_not_block_the_copy() {
    let db = Database::default();
    let mut rig = Rig::new(Table::of(&db, &db.table("orders", NOTES, "prepared"))).await;
    // Both the batch and the answers are larger than the sockets' buffers.
    db.trigger("before insert", "orders", "raise info '%', new.note");
    let record = json!({ "id": 1, "note": "x".repeat(24_000) }).to_string();
    rig.write(&[record.as_str(); 1000], &[]).await;
}
