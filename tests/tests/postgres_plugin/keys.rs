//! Unique keys, upserts, and the locks that they take.

use std::time::Duration;

use serde_json::{Value, json};
use weir_protocol::Verdict::{AlreadyCommitted, Committed, Lost};
use weir_records::codes;
use weir_tests::batches::bare;
use weir_tests::database::Database;
use weir_tests::host::{eventually, says};
use weir_tests::rig::{RECORDS, Rig};

use crate::postgres_plugin::target::{NOTES, Table};

const LATER: [&str; 2] = [r#"{"id":2,"note":"later"}"#, r#"{"id":3,"note":"later"}"#];

/// Loses a transaction of [`RECORDS`], and returns the next one, which has prepared [`LATER`].
async fn after_a_loss<'a>(db: &'a Database, keys: &Value) -> Rig<Table<&'a Database>> {
    let (lost, mut next) = (
        Rig::prepared(Table::of(db, keys)).await,
        Rig::new(Table::of(db, keys)).await,
    );
    db.roll_back_by_hand().await;
    assert_eq!(
        (next.prepare(&LATER).await, lost.commit().await),
        (Vec::new(), Lost)
    );
    next
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repair_that_waits_for_a_key_of_the_next_epoch_fails_in_time_and_its_advice_works() {
    let (db, keys) = (Database::default(), json!({}));
    db.sql("create table orders (id int primary key, note text)");
    let (next, mut waiter) = (
        after_a_loss(&db, &keys).await,
        Rig::new(Table::of(&db, &keys)).await,
    );
    waiter.limits.call = Duration::from_secs(8);
    let error = waiter
        .begin()
        .await
        .unwrap()
        .invoke(&bare(&RECORDS))
        .await
        .unwrap_err();
    assert_eq!(
        (error.code(), error.target_code()),
        (codes::PLUGIN_UNAVAILABLE, Some("55P03"))
    );
    says(
        error.message(),
        &["same unique key", "`mode: upsert`", "ROLLBACK PREPARED"],
    );

    db.sql(&format!("rollback prepared '{}'", next.label));
    Rig::new(Table::of(&db, &keys))
        .await
        .write(&RECORDS, &[])
        .await;
    assert_eq!(next.commit().await, Lost);
    // A host stops here until the key is free: see `pipelines.rs`.
    db.sql("delete from orders where id = 2");
    Rig::new(Table::of(&db, &keys))
        .await
        .write(&LATER, &[])
        .await;
    assert_eq!(next.rows(), ["(1,one)", "(2,later)", "(3,later)"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_record_of_a_key_wins_and_a_repeated_commit_does_not_undo_it() {
    let db = Database::default();
    let keys = db.table("orders", NOTES, "upsert");
    let first = Rig::prepared(Table::of(&db, &keys)).await;
    assert_eq!(first.commit().await, Committed);
    let mut records: Vec<_> = (0..1000)
        .map(|number| json!({ "id": 2 + number % 2, "note": number }).to_string())
        .collect();
    records[500] = r#"{"id":null,"note":"no key"}"#.to_owned();
    Rig::new(Table::of(&db, &keys))
        .await
        .write(&records, &[(500, "23502")])
        .await;
    assert_eq!(first.commit().await, AlreadyCommitted);
    assert_eq!(first.rows(), ["(1,one)", "(2,998)", "(3,999)"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_upsert_is_written_again_while_the_next_epoch_has_the_same_keys() {
    let db = Database::default();
    let keys = db.table("orders", NOTES, "upsert");
    let next = after_a_loss(&db, &keys).await;
    Rig::new(Table::of(&db, &keys))
        .await
        .write(&RECORDS, &[])
        .await;
    assert_eq!(next.commit().await, Committed);
    assert_eq!(next.rows(), ["(1,one)", "(2,later)", "(3,later)"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn two_upserts_with_the_same_keys_in_opposite_order_do_not_deadlock() {
    let db = Database::default();
    let mut keys = db.table("orders", NOTES, "upsert");
    keys["trust_triggers"] = json!(true);
    // In the order of their records, each commit would wait here with the other's last key.
    db.trigger(
        "before insert",
        "orders",
        "if new.id = 2 then perform pg_advisory_xact_lock_shared(1); end if",
    );
    db.admin("select pg_advisory_lock(1)");
    let (mut up, mut down) = (
        Rig::new(Table::of(&db, &keys)).await,
        Rig::new(Table::of(&db, &keys)).await,
    );
    for (rig, ids) in [(&mut up, [1, 2, 3]), (&mut down, [3, 2, 1])] {
        rig.prepare(&ids.map(|id| json!({ "id": id, "note": "" }).to_string()))
            .await;
    }
    let release = async {
        eventually("both commits wait", async || {
            db.sessions("wait_event_type = 'Lock'") == 2
        })
        .await;
        db.admin("select pg_advisory_unlock(1)");
    };
    assert_eq!(
        tokio::join!(up.commit(), down.commit(), release),
        (Committed, Committed, ())
    );
    assert_eq!(db.count("orders"), 3);
}
