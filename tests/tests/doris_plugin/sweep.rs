//! Abort by label, including unknown labels.

use std::time::Duration;

use doris_emulator::{Fault, FaultName, TransactionState};
use serde_json::json;
use weir_records::{AbortAnswer, codes};
use weir_tests::rig::{Rig, Target as _};

use crate::doris_plugin::target::{DIALECTS, Doris, lines, orders};

#[tokio::test(flavor = "multi_thread")]
async fn every_fault_of_an_abort_ends_in_nothing_left() {
    let thrift_undone = Fault {
        param: "not-done".into(),
        ..Fault::new(FaultName::AbortThriftError)
    };
    for fault in [
        Fault::new(FaultName::AbortDropBefore),
        Fault::new(FaultName::AbortDropAfter),
        Fault::new(FaultName::AbortThriftError),
        thrift_undone,
        Fault::new(FaultName::AbortLockTimeout).times(3),
        Fault::new(FaultName::AbortNotMaster).times(2),
        Fault::new(FaultName::AbortDoubleSend),
        Fault::new(FaultName::AbortDelay).delay(Duration::from_millis(300)),
        Fault::new(FaultName::StateDrop),
        Fault::new(FaultName::Outage).times(3),
    ] {
        for dialect in DIALECTS {
            let mut rig = Rig::new(Doris::new()).await;
            rig.doris
                .change_settings(&json!({ "dialect": dialect }))
                .unwrap();
            rig.send(&[lines(&orders(0..10))]).await.unwrap();
            rig.doris.arm(&fault).unwrap();
            assert_eq!(
                rig.try_abort().await.unwrap(),
                AbortAnswer::Done,
                "{} of {dialect}",
                fault.name
            );
            assert_eq!(
                rig.state().unwrap().state,
                TransactionState::Aborted,
                "{} of {dialect}",
                fault.name
            );
            // A repeat, in the next generation.
            assert_eq!(
                rig.try_abort().await.unwrap(),
                AbortAnswer::Done,
                "{} of {dialect}",
                fault.name
            );
            assert_eq!(rig.visible(), [""; 0]);
            rig.assert_clean();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_label_that_was_never_used_is_aborted_without_an_error() {
    for dialect in DIALECTS {
        let rig = Rig::new(Doris::new()).await;
        rig.doris
            .change_settings(&json!({ "dialect": dialect }))
            .unwrap();
        assert_eq!(rig.try_abort().await.unwrap(), AbortAnswer::Done);
        assert!(rig.state().is_none());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_abort_of_what_is_committed_says_so() {
    for (dialect, publish_delay_ms) in [("2.1", 0), ("4.0", 0), ("4.1", 0), ("4.1", 60_000)] {
        let mut rig = Rig::new(Doris::new()).await;
        rig.doris
            .change_settings(&json!({ "dialect": dialect, "publish_delay_ms": publish_delay_ms }))
            .unwrap();
        rig.send(&[lines(&orders(0..10))]).await.unwrap();
        rig.commit().await;
        if publish_delay_ms > 0 {
            // Until it is visible, the next master could have it prepared again, and then it is
            // aborted.
            rig.limits.call = Duration::from_secs(2);
            let error = rig.try_abort().await.unwrap_err();
            assert_eq!(error.code(), codes::PLUGIN_UNAVAILABLE, "{error}");
            rig.doris.advance_clock(Duration::from_secs(120)).unwrap();
        }
        let answer = rig.try_abort().await.unwrap();
        assert!(
            matches!(answer, AbortAnswer::Committed { .. }),
            "{answer:?} of {dialect}"
        );
        assert_eq!(rig.visible(), orders(0..10));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_abort_that_cannot_get_through_is_unavailable() {
    let mut rig = Rig::new(Doris::new()).await;
    rig.limits.call = Duration::from_secs(2);
    rig.doris
        .arm(&Fault::new(FaultName::Outage).times(1_000_000))
        .unwrap();
    let error = rig.try_abort().await.unwrap_err();
    assert_eq!(error.code(), codes::PLUGIN_UNAVAILABLE, "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn doris_that_cannot_abort_by_label_is_refused() {
    let rig = Rig::new(Doris::new()).await;
    rig.doris
        .change_settings(&json!({ "dialect": "2.0" }))
        .unwrap();
    let error = rig.try_abort().await.unwrap_err();
    assert_eq!(error.code(), codes::PLUGIN_REFUSED, "{error}");
}
