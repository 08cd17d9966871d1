//! Aborts and commits stop the other sessions of a label, whatever those are doing.

use serde_json::json;
use weir_protocol::Verdict::{AlreadyCommitted, Committed};
use weir_records::codes;
use weir_tests::batches::bare;
use weir_tests::host::{eventually, says};
use weir_tests::mysql::Flavor;
use weir_tests::rig::{RECORDS, Rig};
use weir_tests::sql::MODES;
use weir_tests::sql::target::Table;

use super::gate::Gate;
use super::{ROWS, on_both, redirect};

on_both!(
    an_abort_before_each_query_of_a_writer_leaves_nothing,
    two_commits_succeed_while_the_writer_stays_connected,
    a_frozen_committer_is_ended_by_the_next_one,
    the_session_of_another_login_is_named,
);

async fn an_abort_before_each_query_of_a_writer_leaves_nothing(flavor: Flavor) {
    tokio::join!(
        abort_at_each_query(flavor, "prepared"),
        abort_at_each_query(flavor, "staged"),
        abort_at_each_query(flavor, "upsert")
    );
}

async fn abort_at_each_query(flavor: Flavor, mode: &str) {
    let db = flavor.database();
    let mut rig = Rig::new(Table::notes(&db, mode)).await;
    let (port, batches) = (rig.config["port"].clone(), [bare(&RECORDS)]);
    for step in 0.. {
        // The first step is before the lock. Reads of the catalogue change nothing.
        let mut count = 0;
        let gate = Gate::new(&port, move |query| {
            count += u32::from(
                (count > 0 || query.contains("get_lock")) && !query.contains("information_schema"),
            );
            count > step
        });
        rig.next_epoch();
        redirect(&mut rig, &gate.port);
        let writer = rig.writer().await;
        redirect(&mut rig, &port);
        let mut writing = Box::pin(async {
            rig.fill(writer, &batches)
                .await?
                .precommit()
                .await
                .map(drop)
        });
        let has_finished = tokio::select! {
            answer = &mut writing => answer.map(|()| true).unwrap(),
            () = eventually("the writer is held", async || gate.is_holding()) => false,
        };
        assert!(rig.abort().await);
        drop(gate);
        assert!(
            has_finished || writing.await.is_err(),
            "{mode}, step {step}"
        );
        assert_eq!(
            (rig.state().as_str(), db.unfinished(), db.count(mode)),
            ("aborted", 0, 0),
            "{mode}, step {step}"
        );
        if has_finished {
            return assert!(step >= 6, "{mode} has only {step} steps");
        }
    }
}

async fn two_commits_succeed_while_the_writer_stays_connected(flavor: Flavor) {
    let db = flavor.database();
    for mode in MODES {
        let mut rig = Rig::new(Table::notes(&db, mode)).await;
        let writer = rig
            .send_by(rig.writer().await, &[bare(&RECORDS)])
            .await
            .unwrap();
        let session = db
            .admin(&format!(
                "select max(id) from information_schema.processlist where user = '{}'",
                db.name
            ))
            .concat();
        assert_eq!(
            rig.begin().await.err().unwrap().code(),
            codes::PLUGIN_CONFLICT
        );
        let verdicts = <[_; 2]>::from(tokio::join!(rig.commit(), rig.commit()));
        assert!(
            verdicts.contains(&Committed) && verdicts.contains(&AlreadyCommitted),
            "{verdicts:?}"
        );
        assert_eq!(
            (rig.rows(), db.sessions(&format!("id = {session}"))),
            (ROWS.map(String::from).into(), 1)
        );
        writer.close().await.unwrap();
    }
}

async fn a_frozen_committer_is_ended_by_the_next_one(flavor: Flavor) {
    let freeze = async |mode: &str, before: &'static str, verdict| {
        let db = flavor.database();
        let mut rig = Rig::prepared(Table::notes(&db, mode)).await;
        let port = rig.config["port"].clone();
        let gate = Gate::new(&port, move |query| query[1..].starts_with(before));
        redirect(&mut rig, &gate.port);
        let mut frozen = rig.committer().await;
        redirect(&mut rig, &port);
        let mut call = Box::pin(frozen.commit(rig.permit()));
        tokio::select! {
            _ = &mut call => panic!("the committer was not held before {before}"),
            () = eventually("the committer is held", async || gate.is_holding()) => {}
        }
        assert_eq!(rig.commit().await, verdict);
        drop(gate);
        assert!(call.await.is_err());
        assert_eq!(
            (rig.rows(), db.unfinished()),
            (ROWS.map(String::from).into(), 0)
        );
    };
    tokio::join!(
        freeze("prepared", "xa commit", Committed),
        freeze("staged", "commit", Committed),
        freeze("upsert", "commit", Committed),
        freeze("staged", "delete from weir_stage", AlreadyCommitted),
    );
}

async fn the_session_of_another_login_is_named(flavor: Flavor) {
    let db = flavor.database();
    let mut rig = Rig::new(Table::notes(&db, "prepared")).await;
    let writer = rig.begin().await.unwrap();
    let (name, session) = (
        &db.name,
        db.admin(&format!("select is_used_lock('{}')", rig.label))
            .concat(),
    );
    db.admin(&format!(
        "create user {name}_new identified by '{}'; grant all on {name}.* to {name}_new",
        db.password
    ));
    rig.config["user"] = json!(format!("{name}_new"));
    says(
        rig.try_abort().await.unwrap_err().message(),
        &[&format!("KILL {session}")],
    );
    db.admin(&format!("kill {session}"));
    assert!(rig.abort().await && writer.precommit().await.is_err());
}
