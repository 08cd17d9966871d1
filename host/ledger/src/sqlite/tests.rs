//! Tests that need internals: answers lost at the commit, and how each connection syncs and waits
//! for the write lock.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test may"
)]

use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use sqlx::{AssertSqlSafe, ConnectOptions, Connection, query, query_scalar};
use tempfile::TempDir;
use weir_protocol::{
    Decision, Delivery, Generation, LedgerId, Manifest, Position, Positions, SplitId,
};

use super::*;
use crate::memory::LostAnswer;
use crate::{Decided, Ledger};

fn pipeline() -> PipelineId {
    "orders".parse().unwrap()
}

async fn ledger() -> (TempDir, Arc<SqliteLedger>) {
    let folder = tempfile::tempdir().unwrap();
    let (ledger, _) = SqliteLedger::open(&folder.path().join("weir.db"), true)
        .await
        .unwrap();
    raise(&ledger, 0).await;
    (folder, Arc::new(ledger))
}

async fn raise(ledger: &SqliteLedger, seen: u64) {
    let manifest = Manifest {
        lanes: 1,
        source: "data".to_owned(),
        delivery: Delivery::ExactlyOnce,
        sinks: vec![],
        after_silence: false,
        window: None,
        past: Default::default(),
    };
    ledger
        .raise_generation(&pipeline(), Generation(seen), &manifest)
        .await
        .unwrap();
}

/// The next decision of generation 1, which moves one split to `to`.
async fn draft(ledger: &SqliteLedger, to: u8) -> Decision {
    let head = ledger.peek(&pipeline()).await.unwrap().unwrap().head;
    let positions = Positions::from([(
        SplitId::try_from("a".to_owned()).unwrap(),
        Position(vec![to].into()),
    )]);
    Decision {
        pipeline: pipeline(),
        generation: Generation(1),
        epoch: head.epoch.next(),
        base: head.epoch,
        base_hash: head.hash,
        snapshot: true,
        positions,
        handles: vec![],
        once: Vec::new(),
        rewound_to: None,
        seeks: Default::default(),
        finished: Vec::new(),
        state: None,
        routed: Default::default(),
    }
}

async fn decisions(ledger: &SqliteLedger) -> u64 {
    ledger
        .peek(&pipeline())
        .await
        .unwrap()
        .unwrap()
        .head
        .epoch
        .0
}

#[tokio::test]
async fn a_decision_whose_answer_to_commit_was_lost_is_made_once_when_it_is_sent_again() {
    for how in [LostAnswer::Made, LostAnswer::NotMade] {
        let (_folder, ledger) = ledger().await;
        let decision = draft(&ledger, 1).await;
        ledger.lost_answers.lock().unwrap().push_back(how);
        let answer = ledger.decide(&decision, &[]).await;
        assert!(
            matches!(answer, Err(LedgerError::Unavailable { .. })),
            "{answer:?}"
        );
        assert_eq!(decisions(&ledger).await, u64::from(how == LostAnswer::Made));
        for _ in 0..2 {
            assert!(
                matches!(ledger.decide(&decision, &[]).await.unwrap(), Decided::Made(made) if *made.get() == decision)
            );
        }
        assert_eq!(decisions(&ledger).await, 1);
    }
}

#[tokio::test]
async fn a_lost_answer_to_commit_is_told_apart_after_another_generation_came() {
    for how in [LostAnswer::Made, LostAnswer::NotMade] {
        let (_folder, ledger) = ledger().await;
        let decision = draft(&ledger, 1).await;
        ledger.lost_answers.lock().unwrap().push_back(how);
        ledger.decide(&decision, &[]).await.unwrap_err();
        raise(&ledger, 1).await;
        match (how, ledger.decide(&decision, &[]).await.unwrap()) {
            (LostAnswer::Made, Decided::Made(made)) => assert_eq!(*made.get(), decision),
            (
                LostAnswer::NotMade,
                Decided::Refused {
                    generation: Generation(2),
                    ..
                },
            ) => {}
            (how, other) => panic!("{how:?}: {other:?}"),
        }
    }
}

/// A caller can cancel a decision before its transaction, during it, or at the commit. Each case
/// really loses the answer.
#[tokio::test]
async fn a_decision_that_nobody_waited_for_is_found_made_or_can_still_be_made() {
    let (_folder, ledger) = ledger().await;
    let mut abandoned = 0;
    let mut polls = 0;
    for point in 0..200_u8 {
        let before = decisions(&ledger).await;
        let decision = draft(&ledger, point).await;
        {
            let mut call = pin!(ledger.decide(&decision, &[]));
            let mut finished = false;
            for _ in 0..polls {
                if let Poll::Ready(answer) =
                    call.as_mut().poll(&mut Context::from_waker(Waker::noop()))
                {
                    answer.unwrap();
                    finished = true;
                    break;
                }
                // The connection's own thread works meanwhile.
                std::thread::yield_now();
            }
            abandoned += u32::from(!finished);
            // The polls that a call needs depend on the machine. More of them would test nothing.
            polls = if finished { 0 } else { polls + 1 };
        }
        assert!(
            matches!(
                ledger.decide(&decision, &[]).await.unwrap(),
                Decided::Made(_)
            ),
            "point {point}"
        );
        assert_eq!(decisions(&ledger).await, before + 1, "point {point}");
    }
    assert!(abandoned > 50, "{abandoned}");
}

#[tokio::test]
async fn only_a_connection_that_decides_syncs_and_checkpoints() {
    let (_folder, ledger) = ledger().await;
    for (slot, synchronous, checkpoint_pages) in [(&ledger.decides, 2, 1000), (&ledger.beats, 1, 0)]
    {
        let mut session = slot.connection().await.unwrap();
        let found: i64 = query_scalar("PRAGMA synchronous")
            .fetch_one(session.conn())
            .await
            .unwrap();
        let pages: i64 = query_scalar("PRAGMA wal_autocheckpoint")
            .fetch_one(session.conn())
            .await
            .unwrap();
        assert_eq!((found, pages), (synchronous, checkpoint_pages));
        session.keep();
    }
    let mut session = ledger.reads.connection().await.unwrap();
    let written = query("DELETE FROM pipeline").execute(session.conn()).await;
    assert!(written.is_err(), "a reading connection cannot write");
}

/// With many pipelines, the connection that decides begins each transaction as soon as its last one
/// has ended. Heartbeats and scan states must still get the write lock.
#[tokio::test]
async fn a_connection_that_waits_for_the_write_lock_gets_it_before_the_next_decision() {
    let (_folder, ledger) = ledger().await;
    for waiting in [&ledger.beats, &ledger.sights] {
        waiting.connection().await.unwrap().keep();
        let first_decision = ledger.decides.begin().await.unwrap();
        let write = async { waiting.begin().await?.rollback().await };
        let begin_next_decision = async {
            // After this time, SQLite retries the waiting connection only at long intervals.
            tokio::time::sleep(Duration::from_millis(200)).await;
            first_decision.rollback().await.unwrap();
            ledger.decides.begin().await.unwrap()
        };
        // The next decision keeps its lock until the write has ended, so the write must come first.
        let (written, next_decision) = tokio::join!(write, begin_next_decision);
        written.unwrap();
        next_decision.rollback().await.unwrap();
    }
}

/// A new connection refuses a ledger whose journal mode another program has changed.
#[tokio::test]
async fn a_ledger_whose_journal_mode_was_changed_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("weir.db");
    let mut conn = session::options(&path)
        .create_if_missing(true)
        .connect()
        .await
        .unwrap();
    query("CREATE TABLE ledger (id TEXT)")
        .execute(&mut conn)
        .await
        .unwrap();
    query("INSERT INTO ledger VALUES (?)")
        .bind(LedgerId::from_random([1; 8]).to_string())
        .execute(&mut conn)
        .await
        .unwrap();
    query("PRAGMA application_id = 0x57656972")
        .execute(&mut conn)
        .await
        .unwrap();
    query(AssertSqlSafe(format!(
        "PRAGMA user_version = {}",
        crate::contents::schema_version(&crate::migrations::SQLITE)
    )))
    .execute(&mut conn)
    .await
    .unwrap();
    conn.close().await.unwrap();
    let error = SqliteLedger::open(&path, true).await.unwrap_err();
    assert!(
        error.to_string().contains("journal mode is delete"),
        "{error}"
    );
}

/// A repeated call that reports a write as durable must sync it, whichever process committed it.
/// The test watches the log grow, because SQLite syncs only a commit that writes.
#[tokio::test]
async fn a_call_that_finds_its_fact_already_there_writes_and_syncs_all_the_same() {
    let (folder, ledger) = ledger().await;
    let log = || {
        std::fs::metadata(folder.path().join("weir.db-wal"))
            .unwrap()
            .len()
    };
    let decision = draft(&ledger, 1).await;
    ledger.decide(&decision, &[]).await.unwrap();
    for _ in 0..3 {
        let before = log();
        ledger.decide(&decision, &[]).await.unwrap();
        assert!(log() > before, "nothing was written, so nothing was synced");
    }
    ledger
        .save_scan_state(&pipeline(), Generation(1), b"seen", false)
        .await
        .unwrap();
    let before = log();
    ledger
        .save_scan_state(&pipeline(), Generation(1), b"seen", true)
        .await
        .unwrap();
    assert!(log() > before, "nothing was written, so nothing was synced");
}
