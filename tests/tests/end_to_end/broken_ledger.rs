//! Ledger files that were cut, changed, lost or exchanged, while the host was stopped and while it
//! ran.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use weir_tests::compare::Comparison;
use weir_tests::host::{Host, HostEnd, eventually};
use weir_tests::other_program::into_one_file;

use crate::end_to_end::fixture::{Orders, generated_orders};
use crate::end_to_end::frozen_with_locks::freeze_without_locks;

const RECORDS: u64 = 400_000;
/// What a SQLite ledger consists of while it is in use.
const FILES: [&str; 3] = ["weir.db", "weir.db-wal", "weir.db-shm"];

async fn orders() -> Orders {
    Orders::new(RECORDS, ", rate: 40_000", "interval: 100ms").await
}

/// A host that has decided some epochs more.
async fn running(orders: &Orders) -> Host {
    let before = orders.visible().await;
    let host = Host::start(&orders.config, &[]);
    eventually("some more epochs are visible", async || {
        orders.visible().await > before + 5_000
    })
    .await;
    host
}

fn ledger(orders: &Orders) -> PathBuf {
    orders.project.join("weir.db")
}

/// Keeps the ledger of a host that does not run.
fn keep(orders: &Orders) -> PathBuf {
    let kept = orders.project.folder("kept");
    for name in FILES {
        let _ = std::fs::remove_file(kept.join(name));
        if orders.project.join(name).exists() {
            std::fs::copy(orders.project.join(name), kept.join(name)).unwrap();
        }
    }
    kept
}

/// Brings it back.
fn bring_back(orders: &Orders, kept: &Path) {
    for name in FILES {
        let _ = std::fs::remove_file(orders.project.join(name));
        if kept.join(name).exists() {
            std::fs::copy(kept.join(name), orders.project.join(name)).unwrap();
        }
    }
}

/// Every outcome is a stop with a code and an exit code; here it is one of these.
fn stopped_with(end: &HostEnd, codes: &[&str]) {
    assert!(
        matches!(end.code, Some(4 | 5)),
        "{:?}: {}",
        end.code,
        end.log
    );
    assert!(
        codes
            .iter()
            .any(|code| end.log.contains(&format!("error[{code}]"))),
        "none of {codes:?}: {}",
        end.log
    );
}

/// Nothing is shown twice, and nothing that was never read.
async fn nothing_is_doubled(orders: &Orders) {
    let read = generated_orders(RECORDS).await;
    let mut shown = read.same_hashes();
    orders
        .emulator
        .add_visible("shop", "orders", &mut shown)
        .await;
    let Comparison { duplicated, .. } = read.compare(&shown);
    assert_eq!(duplicated, 0, "in doris");
    let mut files = read.same_hashes();
    files.add_folder(&orders.out(), None);
    assert_eq!(read.compare(&files).duplicated, 0, "in files");
}

/// The good ledger is back: the rest is shown, each record once.
async fn goes_on_to_the_end(orders: &Orders) {
    let end = Host::start_as("mended", &orders.config, &[], &[])
        .wait()
        .await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    orders.assert_exactly_once().await;
}

/// Records of one try.
const FEW: u64 = 30_000;
/// How many places are tried.
const PLACES: u64 = 12;

/// Flips every bit of a byte: in the file's header, in the newest decision's handle, and then here
/// and there.
fn flip(path: &Path, number: u64) {
    let bytes = std::fs::read(path).unwrap();
    let handle = || {
        let name = b"\"handles\":[{";
        bytes
            .windows(name.len())
            .rposition(|window| window == name)
            .unwrap() as u64
            + 40
    };
    let at = match number {
        0 => 18,
        1 => handle(),
        _ => (bytes.len() as u64 - 1) * (number - 1) / (PLACES - 1),
    };
    let file = File::options().write(true).open(path).unwrap();
    file.write_all_at(&[!bytes[usize::try_from(at).unwrap()]], at)
        .unwrap();
}

mod faults_long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_flipped_byte_anywhere_in_the_ledger_is_harmless_or_stops_the_host_before_it_does_anything_wrong()
     {
        let (mut noticed, mut harmless) = (0, 0);
        for number in 0..PLACES {
            let orders = Orders::new(FEW, ", rate: 15_000", "interval: 50ms").await;
            let host = Host::start(&orders.config, &[]);
            eventually("some epochs are visible", async || {
                orders.visible().await > FEW / 5
            })
            .await;
            host.terminate();
            let end = host.wait().await;
            assert_eq!(end.code, Some(0), "{}", end.log);
            into_one_file(&ledger(&orders));
            let kept = keep(&orders);
            let before = orders.visible().await;
            flip(&ledger(&orders), number);
            let end = Host::start_as("flipped", &orders.config, &[], &[])
                .wait()
                .await;
            if end.code == Some(0) {
                harmless += 1;
                orders.assert_exactly_once().await;
                continue;
            }
            noticed += 1;
            stopped_with(
                &end,
                &[
                    "ledger-cannot-open",
                    "ledger-corrupt",
                    "ledger-is-older",
                    "ledger-unavailable",
                    "unsettled-obligations",
                ],
            );
            assert_eq!(
                orders.visible().await,
                before,
                "place {number}: it decided something first: {}",
                end.log
            );
            bring_back(&orders, &kept);
            goes_on_to_the_end(&orders).await;
        }
        assert!(
            noticed > 0 && harmless > 0,
            "{noticed} noticed, {harmless} harmless"
        );
    }
}

mod on_release_build {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_ledger_that_is_cut_while_the_host_runs_stops_it() {
        let orders = orders().await;
        for kept_percent in [0, 40, 90] {
            let host = running(&orders).await;
            // Frozen, so that the copy is of the very state that is cut. In the middle of a
            // decision it would still make that, and the copy would not have it.
            freeze_without_locks(&host, &orders).await;
            let kept = keep(&orders);
            let file = File::options().write(true).open(ledger(&orders)).unwrap();
            let size = file.metadata().unwrap().len();
            file.set_len(size * kept_percent / 100).unwrap();
            host.wake();
            let end = host.wait().await;
            stopped_with(&end, &["ledger-corrupt"]);
            nothing_is_doubled(&orders).await;
            bring_back(&orders, &kept);
        }
        goes_on_to_the_end(&orders).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_ledger_that_was_cut_while_no_host_ran_is_refused() {
        let orders = orders().await;
        let host = running(&orders).await;
        host.terminate();
        let end = host.wait().await;
        assert_eq!(end.code, Some(0), "{}", end.log);
        into_one_file(&ledger(&orders));
        let kept = keep(&orders);
        let size = std::fs::metadata(ledger(&orders)).unwrap().len();
        for length in [0, 100, 4_096, size / 2, size - 4_096] {
            File::options()
                .write(true)
                .open(ledger(&orders))
                .unwrap()
                .set_len(length)
                .unwrap();
            let before = orders.emulator.traffic().await;
            let end = Host::start_as(&format!("cut-{length}"), &orders.config, &[], &[])
                .wait()
                .await;
            stopped_with(
                &end,
                &["ledger-cannot-open", "ledger-corrupt", "ledger-unavailable"],
            );
            assert_eq!(
                orders.emulator.traffic().await.loads_begun,
                before.loads_begun,
                "{length}"
            );
            bring_back(&orders, &kept);
        }
        nothing_is_doubled(&orders).await;
        goes_on_to_the_end(&orders).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_ledger_that_was_exchanged_while_the_host_runs_stops_it() {
        let orders = orders().await;
        let mut host = running(&orders).await;
        assert!(host.kill().await);
        let older = keep(&orders);
        let host = running(&orders).await;
        host.freeze().await;
        let good = orders.project.folder("good");
        for name in FILES {
            std::fs::rename(orders.project.join(name), good.join(name)).unwrap();
        }
        bring_back(&orders, &older);
        host.wake();
        let end = host.wait().await;
        stopped_with(&end, &["ledger-corrupt"]);
        assert!(end.log.contains("replaced"), "{}", end.log);
        nothing_is_doubled(&orders).await;
        for name in FILES {
            let _ = std::fs::remove_file(orders.project.join(name));
            std::fs::rename(good.join(name), orders.project.join(name)).unwrap();
        }
        goes_on_to_the_end(&orders).await;
    }
}

mod outages_long {
    use super::*;

    /// Starts a host, and kills it while its last checkpoints are only in SQLite's write-ahead log.
    /// During a pause between checkpoints, the host copies that log into `weir.db`. A busy machine
    /// can cause such a pause, and this function then tries again.
    async fn kill_with_decisions_only_in_the_log(orders: &Orders) {
        let main_file = || std::fs::read(ledger(orders)).unwrap();
        for _ in 0..10 {
            let mut host = running(orders).await;
            let before = main_file();
            // Wait for three commits, because the first may complete a checkpoint that `weir.db`
            // already has.
            for _ in 0..3 {
                let visible = orders.visible().await;
                eventually("another epoch is visible", async || {
                    orders.visible().await > visible
                })
                .await;
            }
            assert!(host.kill().await);
            if main_file() == before {
                return;
            }
        }
        panic!("the host has moved its log in each of ten runs");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_ledger_whose_log_was_lost_is_older_than_the_target_and_says_so() {
        let orders = orders().await;
        kill_with_decisions_only_in_the_log(&orders).await;
        let kept = keep(&orders);
        assert!(
            std::fs::metadata(kept.join("weir.db-wal")).unwrap().len() > 0,
            "there is no log to lose"
        );
        for name in ["weir.db-wal", "weir.db-shm"] {
            std::fs::remove_file(orders.project.join(name)).unwrap();
        }
        let end = Host::start_as("lost", &orders.config, &[], &[])
            .wait()
            .await;
        stopped_with(&end, &["ledger-is-older"]);
        nothing_is_doubled(&orders).await;
        bring_back(&orders, &kept);
        goes_on_to_the_end(&orders).await;
    }
}
