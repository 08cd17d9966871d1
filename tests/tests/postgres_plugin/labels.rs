//! Who creates and cleans `weir.labels`, and what a missing row means.

use serde_json::json;
use weir_protocol::Verdict::{AlreadyCommitted, Committed, Lost, Unknown};
use weir_tests::database::{Database, MODES};
use weir_tests::host::eventually;
use weir_tests::rig::{RECORDS, Rig};

use crate::postgres_plugin::target::{NOTES, ROWS, Table, check, login};

#[tokio::test(flavor = "multi_thread")]
async fn begin_creates_the_table_in_its_own_transaction_and_open_creates_nothing() {
    let db = Database::default();
    let keys = db.table("orders", NOTES, "prepared");
    let (one, other) = (
        Rig::new(Table::of(&db, &keys)).await,
        Rig::new(Table::of(&db, &keys)).await,
    );
    check(&db.sink(&keys), true).await;
    one.writer().await;
    one.committer().await;
    assert_eq!(db.count("pg_namespace where nspname = 'weir'"), 0);
    let _writers = tokio::try_join!(one.begin(), other.begin()).unwrap();
    assert_eq!(
        db.sql("select label from weir.labels"),
        ["(complete since)"]
    );
    assert_eq!(
        db.sessions("backend_xid is not null"),
        2,
        "each writer has written its label before any record"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_check_prints_all_the_sql_that_a_login_without_rights_needs() {
    let db = Database::default();
    for mode in MODES {
        let mut keys = db.table(mode, &format!("{NOTES}, number serial"), mode);
        keys["user"] = json!(login(&db, mode, ""));
        let said = check(&db.sink(&keys), false).await;
        for grant in said.split("; run ").skip(1) {
            db.admin(grant.split([';', '\n', '(']).next().unwrap());
        }
        let said = check(&db.sink(&keys), false).await;
        let (_, sql) = said.split_once("administrator run: ").expect(&said);
        assert_eq!(sql.contains("CREATE TABLE"), mode == MODES[0]);
        db.admin(sql.rsplit_once(';').unwrap().0);
        Rig::new(Table::of(&db, &keys))
            .await
            .write(&RECORDS, &[])
            .await;
        assert!(Rig::prepared(Table::of(&db, &keys)).await.abort().await);
        assert_eq!((db.count(mode), db.unfinished()), (2, 0));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_label_is_deleted_after_its_own_time_and_is_then_unknown() {
    let db = Database::default();
    let lasting = Rig::prepared(Table::of(&db, &db.table("orders", NOTES, "prepared"))).await;
    assert_eq!(lasting.commit().await, Committed);
    assert_eq!(
        db.sql("select expires_at - began_at from weir.labels where state = 'committed'"),
        ["30 days"]
    );
    let keys = json!({ "labels_kept": "1s" });
    let waiting = Rig::prepared(Table::of(
        &db,
        &json!({ "labels_kept": "1s", "mode": "staged" }),
    ))
    .await;
    let brief = Rig::prepared(Table::of(&db, &keys)).await;
    assert_eq!(brief.commit().await, Committed);
    eventually("two labels expire", async || {
        db.count("weir.labels where expires_at < now()") == 2
    })
    .await;

    let cleaner = Rig::prepared(Table::of(&db, &keys)).await;
    assert_eq!(brief.state(), "");
    assert_eq!(
        [
            brief.commit().await,
            lasting.commit().await,
            waiting.commit().await
        ],
        [Unknown, AlreadyCommitted, Committed]
    );
    db.roll_back_by_hand().await;
    assert_eq!(
        cleaner.commit().await,
        Lost,
        "the table is complete since this transaction began"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_committed_transaction_is_never_lost_after_the_table_was_emptied_or_dropped() {
    let db = Database::default();
    for mode in ["prepared", "staged"] {
        let keys = db.table(mode, NOTES, mode);
        for (harm, tables) in [("delete from", 1), ("truncate", 1), ("drop table", 0)] {
            db.sql(&format!("truncate {mode}"));
            let rig = Rig::prepared(Table::of(&db, &keys)).await;
            assert_eq!(rig.commit().await, Committed);
            db.sql(&format!("{harm} weir.labels"));
            assert_eq!(
                (
                    rig.commit().await,
                    db.count("pg_tables where schemaname = 'weir'")
                ),
                (Unknown, tables),
                "{harm}"
            );
            assert!(Rig::prepared(Table::of(&db, &keys)).await.abort().await);
            assert_eq!(
                rig.commit().await,
                Unknown,
                "{harm}, and the table is in use again"
            );
            rig.abort().await;
            assert_eq!(
                rig.commit().await,
                Unknown,
                "{harm}, and an abort has written the row"
            );
            assert_eq!(rig.rows(), ROWS);
        }
    }
}
