//! Unfinished work that both 0.4.0 and 0.5.0 have left: a split part, and a half-done replay.

use std::collections::BTreeMap;
use std::fs;

use weir_tests::host::{says, weir};
use weir_tests::postgres::Server;
use weir_tests::webhook::Webhook;

use super::left::{Left, files};

pub(super) fn port(address: &str) -> &str {
    address.rsplit_once(':').unwrap().1
}

/// The ledger is on `server`, or else in SQLite.
pub(super) fn unpack(version: &str, name: &str, server: Option<&Server>, port: &str) -> Left {
    let Some(server) = server else {
        return Left::unpack(
            version,
            name,
            &[("PORT", port), ("LEDGER", "sqlite://weir.db")],
        );
    };
    let ledger = format!("{}&schema=upgraded", server.url());
    let left = Left::unpack(
        version,
        &format!("{name}-postgres"),
        &[("PORT", port), ("LEDGER", &ledger)],
    );
    left.load_ledger(server);
    left
}

/// The requests of both versions. A repeated key must have its first body.
pub(super) fn all_requests(left: &Left, webhook: &Webhook) -> BTreeMap<String, String> {
    let mut stored = left.requests("sent");
    for request in webhook.stored() {
        assert_eq!(
            *stored
                .entry(request.key.clone().unwrap())
                .or_insert_with(|| request.text()),
            request.text()
        );
    }
    stored
}

pub(super) fn records(requests: &BTreeMap<String, String>) -> Vec<&str> {
    let mut records: Vec<_> = requests.values().flat_map(|body| body.lines()).collect();
    records.sort_unstable();
    records
}

/// The target would now take the whole part. That would double the piece that it has stored.
pub(super) async fn finish_split(version: &str, server: Option<&Server>, loses_spools: bool) {
    let webhook = Webhook::start();
    let left = unpack(version, "split", server, port(&webhook.address));
    assert!(
        left.requests("sent")
            .values()
            .any(|body| body.lines().count() < 25),
        "no piece was stored"
    );
    if loses_spools {
        files(&left.project.join("spools"))
            .iter()
            .for_each(|file| fs::remove_file(file).unwrap());
    }
    let log = left.finish().await;
    assert_eq!(
        log.contains("reads its records from the source again"),
        loses_spools,
        "{log}"
    );
    assert_eq!(records(&all_requests(&left, &webhook)), left.input());
}

pub(super) async fn finish_replay(version: &str, server: Option<&Server>) {
    let left = unpack(version, "replay", server, "");
    assert!(
        (501..600).contains(&left.visible("out").len()),
        "the replay is not half done"
    );
    // The holder of the lease has died on another machine.
    says(
        &weir(&left.config, &["replay", "p"]).await.stderr,
        &[
            "error[replay-incomplete]",
            "has stopped renewing it. Start `weir run`",
        ],
    );
    left.assert_same_files(&left.project.run(0).await);
    let end = weir(&left.config, &["replay", "p"]).await;
    assert_eq!(end.code, Some(0), "{}", end.stderr);
    says(&end.stderr, &["replayed 0 dead letters, and skipped 100"]);
    left.assert_same_files(&end.stderr);
}
