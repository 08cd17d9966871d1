//! Servers and tables that would break the guarantee.

use serde_json::json;
use weir_protocol::Verdict::Committed;
use weir_tests::batches::{bare, json_lines};
use weir_tests::host::says;
use weir_tests::mysql::Flavor;
use weir_tests::rig::{RECORDS, Rig};
use weir_tests::sql::target::{Table, check};
use weir_tests::sql::with;

use super::gate::Gate;
use super::{ROWS, on_both, redirect, rig};

on_both!(
    each_unsafe_setting_is_named_and_stops_no_commit,
    each_unsafe_table_is_named,
    a_counter_at_its_end_blames_no_record
);

async fn each_unsafe_setting_is_named_and_stops_no_commit(flavor: Flavor) {
    let server = flavor.start(&["log-bin=log", "sync-binlog=1"]);
    let db = flavor.database_on(&server);
    let mut rig = Rig::prepared(Table::notes(&db, "staged")).await;
    let keys = json!({ "table": "staged", "mode": "staged" });
    let by_default = check(&db.sink(&json!({ "table": "staged" })), true).await;
    assert_eq!(
        by_default.contains("uses `mode: staged`"),
        flavor != Flavor::MySql,
        "{by_default}"
    );
    let by_xa = check(
        &db.sink(&json!({ "table": "staged", "mode": "prepared" })),
        flavor == Flavor::MySql,
    )
    .await;
    says(
        &by_xa,
        &[flavor.choose("stop a replica", "MariaDB's binary log")],
    );
    db.admin("set global innodb_flush_log_at_trx_commit = 2, global sync_binlog = 0");
    says(
        &check(&db.sink(&keys), false).await,
        &[
            "innodb_flush_log_at_trx_commit is 2",
            "sync_binlog is 0",
            "`trust_durability: true`",
        ],
    );
    assert_eq!(
        (rig.commit().await, rig.rows()),
        (Committed, ROWS.map(String::from).into())
    );
    rig.config["trust_durability"] = json!(true);
    rig.probe(json_lines(), json!({})).await.unwrap();
    if flavor == Flavor::MySql {
        db.admin(
            "set global sql_require_primary_key = 1, global sql_generate_invisible_primary_key = \
             1, global xa_detach_on_prepare = 0",
        );
        says(
            rig.probe(json_lines(), json!({ "mode": "prepared" }))
                .await
                .unwrap_err()
                .message(),
            &["xa_detach_on_prepare is OFF"],
        );
        says(
            rig.probe(json_lines(), json!({}))
                .await
                .unwrap_err()
                .message(),
            &["no primary key"],
        );
        db.admin(
            "set sql_generate_invisible_primary_key = 1; drop table staged; create table staged \
             (id int, note text)",
        );
        rig.next_epoch();
        rig.write(&RECORDS, &[]).await;
    }
    db.admin("set global binlog_format = 'STATEMENT'");
    let gate = Gate::pooling(&rig.config["port"]);
    redirect(&mut rig, &gate.port);
    says(
        rig.probe(json_lines(), json!({}))
            .await
            .unwrap_err()
            .message(),
        &["binlog_format is STATEMENT", "a proxy"],
    );
}

async fn each_unsafe_table_is_named(flavor: Flavor) {
    let db = flavor.database();
    db.sql(
        "create table Shouting (id int); create view seen as select 1 id;
         create table plain (id int) engine = MyISAM; create table watched (id int primary key);
         create trigger watch before update on watched for each row set @seen = 1",
    );
    let (staged, upsert) = (json!({ "mode": "staged" }), json!({ "mode": "upsert" }));
    let of = |keys| with(&upsert, &keys);
    for (columns, keys, why) in [
        ("id int", json!({ "table": "plain" }), "ENGINE = InnoDB"),
        ("id int", json!({ "table": "seen" }), "not an InnoDB table"),
        (
            "id int",
            json!({ "table": "shouting" }),
            "`table: Shouting`",
        ),
        (
            "id int",
            json!({ "table": "a.b" }),
            "`database: a, table: b`",
        ),
        (
            "id text, unique (id(3))",
            of(json!({ "key": ["id"] })),
            "no plain unique index",
        ),
        (
            "id int primary key, v text",
            of(json!({ "version": "v" })),
            "a number or a time",
        ),
        (
            "id int, a int default 1, check (id > a)",
            with(&staged, &json!({ "omit": ["a"] })),
            "written and omitted",
        ),
        (
            "id int primary key, a int, b int, c int as (a), check (b > c)",
            of(json!({ "missing_fields": "default" })),
            "new and stored",
        ),
        (
            "id int primary key, gone bool, a int not null check (a > 0)",
            of(json!({ "deleted": "gone" })),
            "needs a default",
        ),
        (
            "id int",
            of(json!({ "table": "watched" })),
            "`trust_triggers: true`",
        ),
    ] {
        let rig = rig(&db, columns, json!({})).await;
        says(
            rig.probe(json_lines(), keys)
                .await
                .expect_err(columns)
                .message(),
            &[why],
        );
    }
    db.sql("create table orders (id int, note varchar(9) primary key)");
    says(
        &check(&db.sink(&upsert), true).await,
        &[
            "treats some different keys as equal",
            "`keys_by_collation: true`",
            flavor.choose("utf8mb4_0900_bin", "utf8mb4_nopad_bin"),
        ],
    );
}

async fn a_counter_at_its_end_blames_no_record(flavor: Flavor) {
    let db = flavor.database();
    for mode in ["prepared", "staged"] {
        let rig = rig(
            &db,
            "number tinyint auto_increment primary key, id int, note text",
            json!({ "mode": mode }),
        )
        .await;
        let mut open = rig.begin().await.unwrap();
        // MariaDB blames the rows.
        let error = match open.invoke(&bare(&[RECORDS[0]; 130])).await {
            Ok(_) => open.precommit().await.err().unwrap(),
            Err(error) => error,
        };
        says(error.message(), &["its maximum value", "BIGINT"]);
        assert!(rig.abort().await);
    }
}
