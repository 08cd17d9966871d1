//! Failed requests, frozen instances and expired uploads.

use weir_protocol::Verdict::{AlreadyCommitted, Committed, Lost, Unknown};
use weir_records::codes;
use weir_tests::host::says;
use weir_tests::s3::{Fault, Gate, Proxy, STORES, Store, refusal};
use weir_tests::soak::size;

use super::{batch, clear, records, rig, shows};

const COMPLETE: &str = "CompleteMultipartUpload";
/// The requests for one small file, in a new writer and in a committer.
const WRITING: usize = 7;
const COMMITTING: usize = 5;

/// Gives the fault to one request, counted from now.
fn fail_request(proxy: &Proxy, index: usize, fault: Fault) {
    let mut indexes = 0..;
    proxy.when(move |_| (indexes.next() == Some(index)).then(|| fault.clone()));
}

async fn fail_each_request(store: Store) {
    let records = records(size(1, 50));
    let (mut rig, proxy) = rig(store).await;
    let requests = WRITING + COMMITTING + 4 * (records.len() - 1);
    rig.write(&records, &[]).await;
    let sent = Vec::from_iter(
        proxy
            .requests()
            .into_iter()
            .map(|seen| format!("{} {}", seen.method, seen.path)),
    );
    assert_eq!(sent.len(), requests, "{sent:#?}");
    for index in 0..requests {
        for fault in [Fault::LoseRequest, Fault::LoseAnswer] {
            clear(&mut rig);
            fail_request(&proxy, index, fault);
            rig.write(&records, &[]).await;
            shows(&rig, &records);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_request_to_minio_may_fail_before_or_after_its_effect() {
    fail_each_request(Store::MinIo).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_request_to_seaweedfs_may_fail_before_or_after_its_effect() {
    fail_each_request(Store::SeaweedFs).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_writer_that_wakes_after_a_sweep_leaves_no_part() {
    for store in STORES {
        let (mut rig, proxy) = rig(store).await;
        for index in 0..WRITING {
            let gate = Gate::default();
            fail_request(&proxy, index, Fault::HoldRequest(gate.clone()));
            let write = async {
                rig.fill(rig.writer().await, &[batch(&records(1))])
                    .await?
                    .precommit()
                    .await
            };
            let sweep = async {
                gate.reached().await;
                assert!(rig.abort().await);
                gate.open();
            };
            assert!(
                tokio::join!(write, sweep).0.is_err(),
                "{store:?}, request {index}"
            );
            shows(&rig, &[]);
            clear(&mut rig);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_committer_that_wakes_after_a_compaction_brings_nothing_back() {
    for store in STORES {
        let (mut rig, proxy) = rig(store).await;
        for index in 0..COMMITTING {
            rig.prepare(&records(1)).await;
            let gate = Gate::default();
            fail_request(&proxy, index, Fault::HoldRequest(gate.clone()));
            let overtake = async {
                gate.reached().await;
                assert_eq!(rig.commit().await, Committed);
                shows(&rig, &records(1));
                rig.files().iter().for_each(|key| rig.bucket.delete(key));
                gate.open();
            };
            let (verdict, ()) = tokio::join!(rig.commit(), overtake);
            assert!(
                [Committed, AlreadyCommitted].contains(&verdict),
                "{store:?}, request {index}: {verdict:?}"
            );
            shows(&rig, &[]);
            clear(&mut rig);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_that_expires_is_lost_before_the_commit_and_unknown_during_it() {
    for store in STORES {
        let (mut rig, proxy) = rig(store).await;
        rig.config["settle"] = "200ms".into();
        rig.prepare(&records(3)).await;
        rig.bucket.abort(&rig.bucket.uploads()[2]);
        assert_eq!(rig.commit().await, Lost);
        shows(&rig, &[]);

        rig.next_epoch();
        rig.prepare(&records(3)).await;
        let (bucket, mut last) = (rig.bucket.clone(), rig.bucket.uploads_with_parts().pop());
        proxy.when(move |request| {
            if let Some(upload) = last.take_if(|_| request.operation() == COMPLETE) {
                bucket.abort(&upload);
            }
            None
        });
        assert_eq!(rig.commit().await, Unknown);
        shows(&rig, &records(2));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_abort_finishes_a_cut_commit_before_it_reports_the_conflict() {
    for store in STORES {
        let (mut rig, proxy) = rig(store).await;
        rig.prepare(&records(3)).await;
        let mut completions = 0..;
        proxy.when(move |request| {
            (request.operation() == COMPLETE && completions.next() != Some(0))
                .then(|| Fault::Answer(refusal(403, "AccessDenied")))
        });
        assert_eq!(
            (rig.try_commit().await.is_err(), rig.files().len()),
            (true, 1)
        );
        proxy.heal();
        assert!(!rig.abort().await);
        shows(&rig, &records(3));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_outlasts_the_answers_of_other_stores() {
    let (mut rig, proxy) = rig(Store::MinIo).await;
    rig.prepare(&records(1)).await;
    proxy.fail("ListParts", Fault::Answer(refusal(403, "AccessDenied")));
    says(
        rig.try_commit().await.unwrap_err().message(),
        &["s3:ListMultipartUploadParts"],
    );

    // The third completion is slow: another committer finishes before its answer comes.
    let gate = Gate::default();
    let mut faults = vec![
        Fault::HoldAnswer(gate.clone()),
        Fault::Answer(refusal(429, "SlowDown")),
        Fault::Answer(refusal(200, "InternalError")),
    ];
    proxy.when(move |request| {
        if request.operation() == COMPLETE {
            faults.pop()
        } else {
            None
        }
    });
    let overtake = async {
        gate.reached().await;
        let verdict = rig.commit().await;
        gate.open();
        verdict
    };
    let verdicts = <[_; 2]>::from(tokio::join!(rig.commit(), overtake));
    assert!(
        verdicts
            .iter()
            .all(|verdict| [Committed, AlreadyCommitted].contains(verdict)),
        "{verdicts:?}"
    );
    shows(&rig, &records(1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_that_ignores_conditions_gets_no_record() {
    let (mut rig, proxy) = rig(Store::MinIo).await;
    proxy.fail("PutObject", Fault::IgnoreConditions);
    let error = rig.send(&[batch(&records(1))]).await.unwrap_err();
    assert_eq!(error.code(), codes::PLUGIN_REFUSED);
    says(error.message(), &["ignores `If-None-Match`"]);
    assert_eq!(rig.bucket.uploads(), []);
}
