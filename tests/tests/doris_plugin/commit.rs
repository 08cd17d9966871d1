//! Commit: in any process, any number of times, through any fault.

use std::time::Duration;

use doris_emulator::{Fault, FaultName, TransactionState};
use serde_json::json;
use weir_protocol::Verdict;
use weir_records::{CommitProblem, InstanceState, codes};
use weir_tests::rig::{Rig, Target as _};

use crate::doris_plugin::target::{DB, DIALECTS, Doris, TABLE, lines, orders};

/// A prepared epoch of ten rows.
async fn prepared() -> Rig<Doris> {
    let mut rig = Rig::new(Doris::new()).await;
    rig.send(&[lines(&orders(0..10))]).await.unwrap();
    rig
}

#[tokio::test(flavor = "multi_thread")]
async fn every_fault_of_a_commit_ends_in_rows_that_are_visible_once() {
    let thrift_undone = Fault {
        param: "not-done".into(),
        ..Fault::new(FaultName::CommitThriftError)
    };
    for (fault, verdict) in [
        (Fault::new(FaultName::CommitDropBefore), Verdict::Committed),
        (
            Fault::new(FaultName::CommitDropAfter),
            Verdict::AlreadyCommitted,
        ),
        (
            Fault::new(FaultName::CommitThriftError),
            Verdict::AlreadyCommitted,
        ),
        (thrift_undone, Verdict::Committed),
        (
            Fault::new(FaultName::CommitLockTimeout).times(3),
            Verdict::Committed,
        ),
        (
            Fault::new(FaultName::CommitNotMaster).times(2),
            Verdict::Committed,
        ),
        (
            Fault::new(FaultName::CommitDoubleSend),
            Verdict::AlreadyCommitted,
        ),
        (
            Fault::new(FaultName::CommitDelay).delay(Duration::from_millis(300)),
            Verdict::Committed,
        ),
        (Fault::new(FaultName::FeDrop), Verdict::Committed),
        (Fault::new(FaultName::FeUnavailable), Verdict::Committed),
        (
            Fault::new(FaultName::FeRedirectDead).times(2),
            Verdict::Committed,
        ),
        (Fault::new(FaultName::Outage).times(3), Verdict::Committed),
    ] {
        // The last is not written to, and what an older version has left there is committed.
        for dialect in DIALECTS.into_iter().chain(["cloud"]) {
            let rig = prepared().await;
            // So that a second commit can find it committed and not visible yet.
            rig.doris
                .change_settings(&json!({ "dialect": dialect, "publish_delay_ms": 50 }))
                .unwrap();
            rig.doris.arm(&fault).unwrap();
            assert_eq!(rig.commit().await, verdict, "{} of {dialect}", fault.name);
            rig.doris.advance_clock(Duration::from_secs(1)).unwrap();
            assert_eq!(rig.visible(), orders(0..10), "{} of {dialect}", fault.name);
            assert_eq!(rig.state().unwrap().state, TransactionState::Visible);
            rig.assert_clean();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_is_repeated_from_two_processes_at_once() {
    let rig = prepared().await;
    let (first, second) = tokio::join!(rig.commit(), rig.commit());
    let mut verdicts = [first, second];
    verdicts.sort_by_key(|verdict| *verdict as u8);
    assert_eq!(verdicts, [Verdict::Committed, Verdict::AlreadyCommitted]);
    assert_eq!(rig.commit().await, Verdict::AlreadyCommitted);
    assert_eq!(rig.visible(), orders(0..10));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_that_cannot_get_through_is_unavailable_and_works_later() {
    let mut rig = prepared().await;
    rig.limits.call = Duration::from_secs(2);
    rig.doris
        .arm(&Fault::new(FaultName::Outage).times(1_000_000))
        .unwrap();
    let failure = rig
        .committer()
        .await
        .commit(rig.permit())
        .await
        .unwrap_err();
    let CommitProblem::Failed(error) = &failure.problem else {
        panic!("{failure:?}")
    };
    assert_eq!(
        (error.code(), error.instance()),
        (codes::PLUGIN_UNAVAILABLE, InstanceState::Usable),
        "{error}"
    );
    rig.doris.clear_faults().unwrap();
    assert_eq!(
        rig.commit_by(failure.permit).await.unwrap(),
        Verdict::Committed
    );
    assert_eq!(rig.visible(), orders(0..10));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_that_doris_gave_up_is_lost() {
    for dialect in DIALECTS.into_iter().chain(["cloud"]) {
        let rig = prepared().await;
        rig.doris
            .change_settings(&json!({ "dialect": dialect }))
            .unwrap();
        rig.doris.advance_clock(Duration::from_secs(3_700)).unwrap();
        assert_eq!(rig.commit().await, Verdict::Lost, "{dialect}");
        assert_eq!(rig.state().unwrap().state, TransactionState::Aborted);
        assert_eq!(rig.visible(), [""; 0]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_that_doris_has_forgotten_is_unknown() {
    let twelve_hours = Duration::from_secs(13 * 3_600);
    // Once Doris forgets a transaction, committed and aborted look the same.
    for committed in [true, false] {
        let rig = prepared().await;
        if committed {
            assert_eq!(rig.commit().await, Verdict::Committed);
        } else {
            rig.doris.advance_clock(Duration::from_secs(3_700)).unwrap();
            assert_eq!(rig.commit().await, Verdict::Lost);
        }
        rig.doris.advance_clock(twelve_hours).unwrap();
        assert_eq!(
            rig.commit().await,
            Verdict::Unknown,
            "committed: {committed}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_survives_restarts_of_doris() {
    let rig = prepared().await;
    rig.doris.restart_fe().unwrap();
    rig.doris.restart_be(0).unwrap();
    assert_eq!(rig.commit().await, Verdict::Committed);
    assert_eq!(rig.visible(), orders(0..10));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_id_that_is_somebody_elses_by_now_is_never_committed() {
    let mut rig = prepared().await;
    // The cluster is set up again and counts from the beginning, and another load is prepared
    // there.
    let mut anew = Rig::new(Doris::new()).await;
    anew.send(&[lines(&orders(500..510))]).await.unwrap();
    assert_eq!(anew.state().unwrap().id, rig.state().unwrap().id);

    (rig.config, rig.grants) = (anew.config.clone(), anew.grants.clone());
    assert_eq!(rig.commit().await, Verdict::Unknown);
    assert_eq!(anew.state().unwrap().state, TransactionState::Precommitted);
    assert_eq!(anew.visible(), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_into_a_dropped_table_stops_and_says_how_to_get_it_back() {
    let rig = prepared().await;
    rig.doris.drop_table(DB, TABLE).unwrap();
    let error = rig.try_commit().await.unwrap_err();
    assert_eq!(error.code(), codes::PLUGIN_REFUSED, "{error}");
    assert!(
        error.message().contains("table not found") && error.message().contains("RECOVER TABLE"),
        "{error}"
    );
}
