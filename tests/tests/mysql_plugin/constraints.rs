//! Tables whose constraints depend on other rows.

use std::time::Duration;

use serde_json::json;
use weir_protocol::Verdict::AlreadyCommitted;
use weir_tests::host::says;
use weir_tests::mysql::{Database, Flavor};
use weir_tests::paths;
use weir_tests::project::Project;
use weir_tests::rig::Rig;
use weir_tests::rig::changes::{delete, put};
use weir_tests::sql::target::{Table, check};

use super::{on_both, rig};

on_both!(
    an_unknown_error_blames_a_row_only_if_others_pass,
    a_unique_value_passes_between_keys_but_changes_no_other_row,
    keys_that_the_collation_treats_as_equal_never_share_a_row,
    foreign_keys_cost_only_the_rows_that_they_refuse,
    a_delete_in_a_tree_waits_for_earlier_moves,
    a_long_search_at_the_commit_goes_on_in_the_next_call,
);

/// Empties the tables of refused rows.
fn refused(db: &Database) -> Vec<String> {
    let take = |table: &String| {
        db.admin(&format!(
            "select id, weir_is_delete from {table} order by id; delete from {table}"
        ))
    };
    db.admin("show tables like 'weir_refused%'")
        .iter()
        .flat_map(take)
        .collect()
}

async fn a_unique_value_passes_between_keys_but_changes_no_other_row(flavor: Flavor) {
    let (db, keys) = (
        flavor.database(),
        json!({ "mode": "upsert", "deleted": "__deleted", "version": "version" }),
    );
    let mut rig = rig(
        &db,
        "id int primary key, note varchar(9) not null unique, version int",
        keys,
    )
    .await;
    let swap = vec![
        put(1, "free", 2),
        put(2, "a", 2),
        put(1, "b", 3),
        delete(3, 2),
        put(4, "c", 1),
    ];
    let (early, replaced) = (
        [put(6, "a", 1), put(2, "d", 3)],
        [put(7, "b", 1), put(7, "e", 2)],
    );
    for (records, rows, aside) in [
        (
            vec![put(1, "a", 1), put(2, "b", 1), put(3, "c", 1)],
            "1|a|1 2|b|1 3|c|1",
            "",
        ),
        (swap, "1|b|3 2|a|2 4|c|1", ""),
        (
            [[put(5, "b", 9), put(4, "b", 9)], early, replaced].concat(),
            "1|b|3 2|d|3 4|c|1 6|a|1 7|e|2",
            "4|0 5|0",
        ),
    ] {
        rig.next_epoch();
        rig.write(&records, &[]).await;
        assert_eq!(
            (
                rig.commit().await,
                rig.rows().join(" "),
                refused(&db).join(" ")
            ),
            (AlreadyCommitted, rows.into(), aside.into())
        );
    }
}

async fn keys_that_the_collation_treats_as_equal_never_share_a_row(flavor: Flavor) {
    let write = |id: &str, n: u32| json!({ "id": id, "n": n, "__deleted": false }).to_string();
    let remove = |id: &str| json!({ "id": id, "__deleted": true }).to_string();
    let keys = json!({ "mode": "upsert", "deleted": "__deleted" });
    for (column, other) in [
        ("varchar(9)", "A"),
        ("char(9)", "á"),
        ("varchar(9) collate utf8mb4_bin", "a "),
    ] {
        let db = flavor.database();
        let columns = format!("id {column} primary key, n int");
        let mut rig = rig(&db, &columns, keys.clone()).await;
        let other_refused = vec![format!("{other}|0")];
        for (records, row, refused_rows) in [
            (
                vec![write("a", 1), write(other, 2)],
                "a|1".to_owned(),
                other_refused.clone(),
            ),
            (vec![write(other, 3)], "a|1".to_owned(), other_refused),
            (vec![write("a", 4), remove(other)], "a|4".to_owned(), vec![]),
            (
                vec![remove("a"), write(other, 5)],
                format!("{other}|5"),
                vec![],
            ),
            (
                vec![remove(other), remove("a"), write("b", 6)],
                "b|6".to_owned(),
                vec![],
            ),
        ] {
            rig.next_epoch();
            rig.write(&records, &[]).await;
            assert_eq!(
                (rig.commit().await, rig.rows(), refused(&db)),
                (AlreadyCommitted, vec![row], refused_rows),
                "{column}: {records:?}"
            );
        }
    }
}

async fn foreign_keys_cost_only_the_rows_that_they_refuse(flavor: Flavor) {
    let (db, keys) = (
        flavor.database(),
        json!({ "mode": "upsert", "deleted": "__deleted" }),
    );
    db.sql(
        "create table notes (note char(1) primary key); insert into notes values ('a');
         create table orders (id int primary key, note char(1), version int, foreign key (note) \
         references notes (note));
         create table items (id int primary key, foreign key (id) references orders (id) on delete \
         cascade);
         create table shipments (id int, foreign key (id) references items (id));
         insert into orders values (1, 'a', 0), (2, 'a', 0); insert into items values (1), (2); \
         insert into shipments values (1)",
    );
    let (mut rig, records) = (
        Rig::new(Table::of(&db, &keys)).await,
        [delete(1, 1), delete(2, 1), put(3, "a", 1), put(4, "b", 1)],
    );
    rig.write(&records, &[]).await;
    // The input of the check has no `__deleted`.
    says(
        &check(&db.sink(&keys), false).await,
        &[
            "holds rows that",
            "`ignore_foreign_keys: true`",
            "record-rejected",
        ],
    );
    assert_eq!(
        [rig.rows(), refused(&db)],
        [["1|a|0", "3|a|1"], ["1|1", "4|0"]]
    );
    rig.next_epoch();
    rig.config["ignore_foreign_keys"] = json!(true);
    rig.write(&records, &[]).await;
    assert_eq!(rig.rows(), ["3|a|1", "4|b|1"]);
}

async fn a_delete_in_a_tree_waits_for_earlier_moves(flavor: Flavor) {
    let db = flavor.database();
    db.sql(
        "create table orders (id int primary key, parent int, foreign key (parent) references \
         orders (id) on delete cascade);
         insert into orders values (1, null), (2, 1), (3, 2)",
    );
    let mut rig = Rig::new(Table::of(
        &db,
        &json!({ "mode": "upsert", "deleted": "gone" }),
    ))
    .await;
    rig.write(
        &[r#"{"id":2,"parent":null,"gone":0}"#, r#"{"id":1,"gone":1}"#],
        &[],
    )
    .await;
    assert_eq!(rig.rows(), ["2|NULL", "3|2"]);
}

async fn a_long_search_at_the_commit_goes_on_in_the_next_call(flavor: Flavor) {
    let db = flavor.database();
    let mut rig = rig(
        &db,
        "id int primary key",
        json!({ "mode": "staged", "trust_triggers": true }),
    )
    .await;
    let records: Vec<_> = (0..42).map(|id| json!({ "id": id }).to_string()).collect();
    rig.write(&records[1..41], &[]).await;
    db.sql(&format!(
        "create trigger slow before insert on {} for each row do sleep(0.1)",
        rig.config["table"].as_str().unwrap()
    ));
    rig.next_epoch();
    rig.prepare(&records).await;
    let usual = std::mem::replace(&mut rig.limits.call, Duration::from_secs(8));
    says(
        rig.try_commit().await.unwrap_err().message(),
        &["continues to search"],
    );
    assert_eq!(rig.rows().len(), 40);
    assert_ne!(
        db.count(&format!(
            "{} where weir_refusal is not null",
            db.staged()[0]
        )),
        0
    );
    db.sql("drop trigger slow");
    rig.limits.call = usual;
    rig.commit().await;
    assert_eq!((rig.rows().len(), refused(&db).len()), (42, 40));
}

/// Loads two files with these ids, and returns the log.
async fn load(db: &Database, files: [std::ops::Range<u32>; 2], lanes: u32) -> String {
    let project = Project::default();
    project.folder("in");
    for (number, ids) in files.into_iter().enumerate() {
        project.write(
            &format!("in/{number}.jsonl"),
            ids.map(|id| format!("{{\"id\":{id}}}\n"))
                .collect::<String>(),
        );
    }
    project.folder("dead");
    let dead = "plugin: file, config: { directory: /dead, prefix: d }, grant: { folders: { /dead: \
                ./dead } }";
    let pipeline = format!(
        "orders: {{ source: {{ file: {{ path: 'in/*', format: json }} }}, lanes: {lanes}, \
         restart: {{ backoff: 100ms, attempts: 5 }}, sinks: {{ db: {{ {}, limits: {{ call: 6s }} \
         }} }}, dead_letter: {{ {dead} }} }}",
        db.sink(&json!({}))
    );
    project.config(&paths::plugins(), &pipeline);
    project.run(0).await
}

#[tokio::test(flavor = "multi_thread")]
async fn lanes_that_block_each_other_become_one() {
    let db = Flavor::MariaDb.database();
    db.sql("create table orders (id int primary key)");
    says(&load(&db, [0..9, 8..20], 2).await, &["has one lane"]);
    assert_eq!(db.count("orders"), 20);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_search_leads_to_smaller_batches() {
    let db = Flavor::MariaDb.database();
    db.sql(
        "create table orders (id int check (id >= 150)); create trigger slow before insert on \
         orders for each row do sleep(0.031)",
    );
    says(
        &load(&db, [0..151, 151..152], 1).await,
        &["in smaller batches"],
    );
    assert_eq!(db.count("orders"), 2);
}

async fn an_unknown_error_blames_a_row_only_if_others_pass(flavor: Flavor) {
    let db = flavor.database();
    let mut rig = rig(&db, "id int", json!({})).await;
    db.admin(&format!(
        "delimiter //\ncreate trigger odd before insert on {} for each row if new.id < 0 then \
         signal sqlstate 'HY000' set mysql_errno = 9999, message_text = 'strange'; end \
         if//\ndelimiter ;\ndo 0",
        rig.config["table"].as_str().unwrap()
    ));
    rig.write(
        &[r#"{"id":-1}"#, r#"{"id":2}"#, r#"{"id":-3}"#],
        &[(0, "strange"), (2, "strange")],
    )
    .await;
    rig.next_epoch();
    let error = rig
        .send(&[weir_tests::batches::rows(&[r#"{"id":-4}"#, r#"{"id":-5}"#])])
        .await
        .unwrap_err();
    assert_eq!(
        (error.code(), rig.rows()),
        (
            weir_records::codes::PLUGIN_UNAVAILABLE,
            vec!["2".to_owned()]
        )
    );
}
