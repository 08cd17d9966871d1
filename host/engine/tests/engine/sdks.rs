//! Each SDK carries the contract's values in both directions. The guests are in
//! `tests/sdk-guests/mirror-*`.

use serde_json::json;
use weir_engine::{Grants, Limits};
use weir_protocol::Verdict;
use weir_records::{Arrival, Batch, Bounds, Cause};

use crate::support::{commit_permit, failed, lines, plugin, request, transaction};

/// A guest's `commit` fails with the cause whose index is the handle, and adds context to the
/// error.
const CAUSES: [Cause; 8] = [
    Cause::LockConflict,
    Cause::EpochTooLarge,
    Cause::NewColumns,
    Cause::AnswerLost,
    Cause::StoredNothing,
    Cause::PartlyStored,
    Cause::Unknown,
    Cause::DataLost,
];

async fn mirrors(language: &str) {
    let plugin = plugin(&format!("test-guests/mirror-{language}.wasm")).await;
    assert_eq!(
        plugin.description().config_schema["x-weir-needs-fields"],
        true
    );
    let mut request = request(json!({}));
    let grants = Grants::default();
    let limits = Limits::default();
    for flag in [false, true] {
        request.arrival = Arrival {
            unordered: Some("why".to_owned()),
            updates: flag,
            replay: !flag,
        };
        let profile = plugin.probe(&request, &grants, &limits).await.unwrap();
        assert_eq!(profile.target, format!("why {flag} {}", !flag));
        assert!(profile.gaps && profile.joint_commit);
        assert_eq!(
            (profile.bounds, profile.max_part_bytes),
            (
                Bounds {
                    records: Some(100),
                    bytes: Some(2000)
                },
                Some(30_000)
            )
        );

        let mut writer = plugin
            .open_writer(&request, &grants, &limits)
            .await
            .unwrap();
        if flag {
            writer.announce_repairs();
        }
        let mut writer = writer.begin(&transaction(1)).await.unwrap();
        let mut reasons = Vec::new();
        // A double cannot hold this number.
        let high = (1 << 60) + 1;
        for batch in [
            lines(3, &["a", "b"]),
            Batch {
                gaps: Some([(1, high)].into()),
                ..lines(7, &["c", "d", "e"])
            },
        ] {
            reasons.extend(
                writer
                    .invoke(&batch)
                    .await
                    .unwrap()
                    .into_iter()
                    .map(|rejection| rejection.reason),
            );
        }
        assert_eq!(
            reasons,
            [3, 4, 7, high, high + 1].map(|number| format!("orders.txt:{number} {number} {flag}"))
        );
    }

    let committer = async || {
        plugin
            .open_committer(&request, &grants, &limits)
            .await
            .unwrap()
    };
    let permits = [(1, 1), (2, 9), (3, 3)].map(|(epoch, said)| {
        commit_permit(
            &transaction(epoch),
            "f",
            format!("{} {said}", transaction(epoch).label).into(),
        )
    });
    assert_eq!(
        committer().await.commit_all(&permits).await.unwrap(),
        [Verdict::Committed, Verdict::Lost, Verdict::Committed]
    );
    for (index, cause) in (0..).zip(CAUSES) {
        let failure = committer()
            .await
            .commit(commit_permit(&transaction(1), "f", vec![index]))
            .await
            .unwrap_err();
        let error = failed(&failure);
        assert!(
            error.known_cause() == Some(cause) && error.message().contains("context"),
            "{cause:?}: {error}"
        );
    }
}

mod with_all_plugins {
    #[tokio::test(flavor = "multi_thread")]
    async fn in_c() {
        super::mirrors("c").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn in_go() {
        super::mirrors("go").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn in_python() {
        super::mirrors("python").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn in_typescript() {
        super::mirrors("typescript").await;
    }
}
