//! Unique keys, upserts, and the locks that they take.

use std::time::Duration;

use serde_json::json;
use weir_protocol::Verdict::{AlreadyCommitted, Committed, Lost};
use weir_records::codes;
use weir_tests::bench::bare;
use weir_tests::database::Database;
use weir_tests::host::{eventually, says};

use crate::rig::{NOTES, RECORDS, ROWS, Rig};

#[tokio::test(flavor = "multi_thread")]
async fn an_insert_that_waits_for_a_prepared_key_fails_before_the_call_limit_and_names_the_cause() {
    let (db, keys) = (Database::default(), json!({}));
    db.sql("create table orders (id int primary key, note text)");
    let (mut holder, mut waiter) = (Rig::prepared(&db, &keys).await, Rig::new(&db, &keys).await);
    waiter.bench.limits.call = Duration::from_secs(8);
    let error = waiter.begin().await.unwrap().invoke(&bare(&RECORDS)).await.unwrap_err();
    assert_eq!((error.code(), error.target_code()), (codes::PLUGIN_UNAVAILABLE, Some("55P03")));
    says(error.message(), &["same unique key", "`mode: upsert`"]);
    assert_eq!(holder.commit().await, Committed);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_record_of_a_key_wins_and_a_repeated_commit_does_not_undo_it() {
    let db = Database::default();
    let keys = db.table("orders", NOTES, "upsert");
    let mut first = Rig::prepared(&db, &keys).await;
    assert_eq!(first.commit().await, Committed);
    let mut records: Vec<_> = (0..1000).map(|number| json!({ "id": 2 + number % 2, "note": number }).to_string()).collect();
    records[500] = r#"{"id":null,"note":"no key"}"#.to_owned();
    Rig::new(&db, &keys).await.write(&records, &[(500, "23502")]).await;
    assert_eq!(first.commit().await, AlreadyCommitted);
    assert_eq!(first.rows(), ["(1,one)", "(2,998)", "(3,999)"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_upsert_is_written_again_while_the_next_epoch_has_the_same_keys() {
    let db = Database::default();
    let keys = db.table("orders", NOTES, "upsert");
    let mut lost = Rig::prepared(&db, &keys).await;
    db.roll_back_by_hand().await;
    let mut next = Rig::prepared(&db, &keys).await;
    assert_eq!(lost.commit().await, Lost);
    Rig::new(&db, &keys).await.write(&RECORDS, &[]).await;
    assert_eq!(next.commit().await, Committed);
    assert_eq!(next.rows(), ROWS);
}

#[tokio::test(flavor = "multi_thread")]
async fn two_upserts_with_the_same_keys_in_opposite_order_do_not_deadlock() {
    let db = Database::default();
    let mut keys = db.table("orders", NOTES, "upsert");
    keys["trust_triggers"] = json!(true);
    // In the order of their records, each commit would wait here with the other's last key.
    db.trigger("before insert", "orders", "if new.id = 2 then perform pg_advisory_xact_lock_shared(1); end if");
    db.admin("select pg_advisory_lock(1)");
    let (mut up, mut down) = (Rig::new(&db, &keys).await, Rig::new(&db, &keys).await);
    for (rig, ids) in [(&mut up, [1, 2, 3]), (&mut down, [3, 2, 1])] {
        rig.prepare(&ids.map(|id| json!({ "id": id, "note": "" }).to_string())).await;
    }
    let release = async {
        eventually("both commits wait", async || db.sessions("wait_event_type = 'Lock'") == 2).await;
        db.admin("select pg_advisory_unlock(1)");
    };
    assert_eq!(tokio::join!(up.commit(), down.commit(), release), (Committed, Committed, ()));
    assert_eq!(db.count("orders"), 3);
}
