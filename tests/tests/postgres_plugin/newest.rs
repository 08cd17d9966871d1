//! The newest PostgreSQL, with pgvector. `WEIR_TEST_NEWEST_POSTGRES=1` runs all other tests on it,
//! too.

use std::sync::LazyLock;

use serde_json::json;
use weir_tests::batches::csv;
use weir_tests::database::{Database, PREPARED_SLOTS};
use weir_tests::host::says;
use weir_tests::postgres::Server;
use weir_tests::rig::{RECORDS, Rig};

use crate::postgres_plugin::target::{NOTES, Table};
use crate::postgres_plugin::{defaults, migrations, refused_rows, values};

fn database() -> Database {
    static SERVER: LazyLock<Server> =
        LazyLock::new(|| Server::start_with(&["--newest", PREPARED_SLOTS]));
    let db = Database::on(&SERVER);
    assert_eq!(
        db.admin("select current_setting('server_version_num')::int >= 180000"),
        ["t"]
    );
    db
}

#[tokio::test(flavor = "multi_thread")]
async fn values_defaults_and_migrations_work_as_in_older_versions() {
    values::no_value_is_changed(&database()).await;
    defaults::missing_fields_get_defaults(&database()).await;
    migrations::decided_rows_follow_migrations(&database()).await;
    refused_rows::narrowing_sets_rows_aside(&database()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn its_new_constraints_are_met_before_the_decision() {
    let db = database();
    let virtual_column =
        format!("{NOTES}, other int generated always as (nullif(id, 1)) virtual not null");
    Rig::new(Table::of(
        &db,
        &db.table("orders", &virtual_column, "upsert"),
    ))
    .await
    .write(&RECORDS, &[(0, "23502")])
    .await;
    db.sql(
        "create table periods (id int4range, at daterange, primary key (id, at without overlaps));
         create table loose (id int primary key, note text, old text default 'x'); insert into \
         loose values (1, '', null);
         alter table loose add not null old not valid",
    );
    for (keys, why) in [
        (
            json!({ "table": "periods", "mode": "upsert", "key": ["id", "at"] }),
            "WITHOUT OVERLAPS",
        ),
        (
            json!({ "table": "loose", "mode": "upsert", "key": ["id"], "omit": ["old"] }),
            "NOT VALID",
        ),
    ] {
        says(
            Rig::new(Table::of(&db, &keys))
                .await
                .begin()
                .await
                .err()
                .unwrap()
                .message(),
            &["could fail for ever", why],
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn lists_fill_vectors_and_an_extension_tells_whether_it_has_an_empty_value() {
    let db = database();
    db.admin("create extension vector; create extension hstore");
    let mut keys = db.table(
        "orders",
        "id int, embedding vector(2), tags hstore",
        "prepared",
    );
    let records = [
        r#"{"id":1,"embedding":[0.5, -1e-3],"tags":null}"#,
        r#"{"id":2,"embedding":[0.123456789012,1],"tags":null}"#,
    ];
    Rig::new(Table::of(&db, &keys))
        .await
        .write(&records, &[(1, "`round`")])
        .await;
    keys["round"] = json!(["embedding"]);
    Rig::new(Table::of(&db, &keys))
        .await
        .write(&records[1..], &[])
        .await;
    let mut rig = Rig::new(Table::of(&db, &keys)).await;
    rig.input = csv(&["id", "embedding", "tags"]);
    rig.write(&[r#"3,,"""#, "4,,"], &[]).await;
    assert_eq!(
        rig.rows(),
        [
            r#"(1,"[0.5,-0.001]",)"#,
            r#"(2,"[0.12345679,1]",)"#,
            r#"(3,,"")"#,
            "(4,,)"
        ]
    );
}
