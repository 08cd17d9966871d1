//! The tests that every exactly-once sink passes. Unlike `weir verify`, they look at the content of
//! the target after each call.

use weir_protocol::Verdict::{AlreadyCommitted, Committed, Lost, Unknown};
use weir_records::codes;

use super::{RECORDS, Rig, Target};
use crate::batches::{bare, rows};

/// Declares the [`common`](crate::rig::common) tests in a module. Each test evaluates the
/// expression, which gives an empty [`Target`].
#[macro_export]
macro_rules! sink_tests {
    ($module:ident, $target:expr) => {
        $crate::sink_tests!($module, $target;
            records_are_invisible_until_the_commit_and_a_committed_label_is_final
            an_abort_leaves_nothing_of_a_transaction_that_is_new_open_or_prepared
            three_commits_at_once_all_succeed
            one_writer_prepares_ahead_of_the_commits
        );
    };
    ($module:ident, $target:expr; $($test:ident)+) => {
        mod $module {
            use super::*;
            $(
                #[tokio::test(flavor = "multi_thread")]
                async fn $test() {
                    $crate::rig::common::$test($crate::rig::Rig::new($target).await).await;
                }
            )+
        }
    };
}

/// A repeated commit, a late abort and a second writer change nothing.
pub async fn records_are_invisible_until_the_commit_and_a_committed_label_is_final(
    mut rig: Rig<impl Target>,
) {
    assert_eq!(rig.prepare(&RECORDS).await, []);
    assert_eq!(rig.visible(), [""; 0]);
    assert_ne!(rig.leftovers(), [""; 0]);
    assert_eq!(
        [rig.commit().await, rig.commit().await],
        [Committed, AlreadyCommitted]
    );
    assert!(!rig.abort().await);
    assert_eq!(
        rig.send(&[bare(&RECORDS)]).await.unwrap_err().code(),
        codes::PLUGIN_CONFLICT
    );
    shows(&rig, &RECORDS);
}

/// An abort can be repeated, and a later commit does not claim success.
pub async fn an_abort_leaves_nothing_of_a_transaction_that_is_new_open_or_prepared(
    mut rig: Rig<impl Target>,
) {
    assert!(rig.abort().await);
    rig.next_epoch();
    rig.fill(rig.writer().await, &[bare(&RECORDS)])
        .await
        .unwrap()
        .close()
        .await
        .unwrap();
    assert!(rig.abort().await);
    rig.next_epoch();
    assert_eq!(rig.prepare(&RECORDS).await, []);
    assert!(rig.abort().await && rig.abort().await);
    assert!([Lost, Unknown].contains(&rig.commit().await));
    shows(&rig, &[]);
}

/// As when a frozen host wakes while its successor recovers.
pub async fn three_commits_at_once_all_succeed(mut rig: Rig<impl Target>) {
    assert_eq!(rig.prepare(&RECORDS).await, []);
    let verdicts = <[_; 3]>::from(tokio::join!(rig.commit(), rig.commit(), rig.commit()));
    assert!(
        verdicts.contains(&Committed)
            && verdicts
                .iter()
                .all(|verdict| [Committed, AlreadyCommitted].contains(verdict)),
        "{verdicts:?}"
    );
    shows(&rig, &RECORDS);
}

/// Each commit shows its own epoch, and no later one.
pub async fn one_writer_prepares_ahead_of_the_commits(mut rig: Rig<impl Target>) {
    let (mut writer, mut permits) = (rig.writer().await, Vec::new());
    for record in RECORDS {
        writer = rig.send_by(writer, &[rows(&[record])]).await.unwrap();
        assert_eq!(rig.prepared.records, Some(1));
        permits.push(rig.permit());
        rig.next_epoch();
    }
    for (committed, permit) in permits.into_iter().enumerate() {
        assert_eq!(rig.visible(), RECORDS[..committed]);
        assert_eq!(rig.commit_by(permit).await.unwrap(), Committed);
    }
    writer.close().await.unwrap();
    shows(&rig, &RECORDS);
}

#[track_caller]
fn shows(rig: &Rig<impl Target>, records: &[&str]) {
    let mut visible = rig.visible();
    visible.sort();
    assert_eq!(visible, records);
    assert_eq!(rig.leftovers(), [""; 0]);
}
