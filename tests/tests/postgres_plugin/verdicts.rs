//! What commit and abort answer in each state of a transaction.

use serde_json::json;
use weir_protocol::Verdict::{AlreadyCommitted, Committed, Lost};
use weir_records::codes;
use weir_tests::database::{Database, MODES, PREPARED_SLOTS};
use weir_tests::host::{eventually, says};
use weir_tests::postgres::Server;
use weir_tests::rig::Rig;

use crate::postgres_plugin::target::{NOTES, ROWS, Table, check};

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_is_invisible_until_its_commit_and_ends_once() {
    let db = Database::default();
    for mode in MODES {
        let keys = db.table(mode, NOTES, mode);
        let rig = Rig::prepared(Table::of(&db, &keys)).await;
        let expected = if mode == "prepared" {
            (vec![rig.label.clone()], 0, "")
        } else {
            (Vec::new(), 1, "prepared")
        };
        assert_eq!(
            (db.prepared(), db.staged().len(), rig.state().as_str()),
            expected
        );
        assert!(rig.abort().await && rig.abort().await);
        assert_eq!(
            (rig.commit().await, rig.state().as_str(), db.unfinished()),
            (Lost, "aborted", 0)
        );

        let rig = Rig::prepared(Table::of(&db, &keys)).await;
        assert_eq!(db.count(mode), 0);
        assert_eq!(
            [rig.commit().await, rig.commit().await],
            [Committed, AlreadyCommitted]
        );
        assert!(!rig.abort().await);
        assert_eq!(
            rig.begin().await.err().unwrap().code(),
            codes::PLUGIN_CONFLICT
        );
        assert_eq!((rig.state().as_str(), db.unfinished()), ("committed", 0));
        assert_eq!(rig.rows(), ROWS);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_staging_table_that_lacks_rows_is_lost() {
    let db = Database::default();
    let rig = Rig::prepared(Table::of(&db, &db.table("orders", NOTES, "staged"))).await;
    db.sql(&format!("delete from {} where id = 1", db.staged()[0]));
    assert_eq!(
        (rig.commit().await, db.count("orders"), db.unfinished()),
        (Lost, 0, 0)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_precommit_survives_a_server_crash_and_commits_once_the_standby_is_promoted() {
    let mut server = Server::start_with(&[
        PREPARED_SLOTS,
        "synchronous_commit=off",
        "wal_writer_delay=10s",
    ]);
    let db = Database::on(&server);
    std::fs::write(db.folder().join("standby.signal"), "").unwrap();
    let mut rigs = Vec::new();
    for mode in MODES {
        rigs.push(Rig::prepared(Table::of(&db, &db.table(mode, NOTES, mode))).await);
    }
    server.crash();
    db.recover(&mut server);
    says(
        &check(&db.sink(&json!({ "table": "prepared" })), false).await,
        &["in recovery", "primary"],
    );
    assert_eq!(db.admin("select pg_promote()"), ["t"]);
    for rig in rigs {
        assert_eq!(rig.commit().await, Committed);
        assert_eq!(rig.rows(), ROWS);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_is_not_confirmed_before_the_synchronous_standby_has_it() {
    let server = Server::start_with(&[PREPARED_SLOTS, "synchronous_commit=local"]);
    let db = Database::on(&server);
    let require_standby = async |name: &str| {
        db.admin(&format!(
            "alter system set synchronous_standby_names = '{name}'; select pg_reload_conf()"
        ));
        eventually("the server reloads", async || {
            db.admin("show synchronous_standby_names") == [name]
        })
        .await;
        // The checkpointer is the process that puts this setting into effect.
        db.admin("checkpoint");
    };
    let cancel_waits = async || {
        db.admin(
            "select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'",
        );
        false
    };
    for mode in MODES {
        let rig = Rig::prepared(Table::of(&db, &db.table(mode, NOTES, mode))).await;
        require_standby("absent").await;
        // The second call finds the transaction committed, but only at the primary.
        for _ in 0..2 {
            tokio::select! {
                answer = rig.try_commit() => assert_eq!(answer.unwrap_err().code(), codes::PLUGIN_UNAVAILABLE),
                () = eventually("the commit ends", cancel_waits) => {}
            }
            assert_eq!(rig.rows(), ROWS);
        }
        require_standby("").await;
        assert_eq!(rig.commit().await, AlreadyCommitted);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_target_is_named_after_the_cluster_and_not_its_address() {
    let db = Database::default();
    db.table("orders", NOTES, "prepared");
    let target = format!(
        "postgres://{}/{}/public.orders",
        db.admin("select system_identifier from pg_control_system()")[0],
        db.name
    );
    for host in ["localhost", "127.0.0.1"] {
        let (sink, project) = (
            db.sink(&json!({ "host": host })),
            weir_tests::sql::target::project(),
        );
        says(&check(&sink, true).await, &[&format!("postgres://{host}:")]);
        let config = project.quick_config(weir_tests::sql::target::JSON_FILE, &sink, "");
        says(
            &weir_tests::host::weir(&config, &["check", "--connect", "--json"])
                .await
                .stdout,
            &[&target],
        );
    }
}
