//! Wall clocks that are set forward and back by an hour: nothing depends on them.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use weir_tests::host::{Host, eventually};

use crate::end_to_end::fixture::{Database, Orders, SHORT_LEASE, on_both_databases};
use crate::end_to_end::frozen_with_locks::freeze_without_locks;
use crate::end_to_end::zombie::taken_over;

on_both_databases! {
    hosts_whose_clocks_are_an_hour_off_and_are_set_back_and_forward_neither_take_over_early_nor_late,
}

/// A host's wall clock, as a file that libfaketime reads again every second. Its monotonic clocks
/// stay what they are, and so do the machine's.
struct WallClock {
    library: String,
    file: PathBuf,
}

impl WallClock {
    fn new(file: PathBuf, offset: &str) -> Self {
        let clock = Self {
            library: library(),
            file,
        };
        clock.set(offset);
        clock
    }

    /// Sets the offset from the machine's clock, such as `-1h`.
    fn set(&self, offset: &str) {
        let next = self.file.with_extension("next");
        std::fs::write(&next, format!("{offset}\n")).unwrap();
        std::fs::rename(&next, &self.file).unwrap();
    }

    fn start(&self, name: &str, config: &Path) -> Host {
        let file = self.file.to_str().unwrap();
        let environment = [
            ("LD_PRELOAD", self.library.as_str()),
            ("FAKETIME_TIMESTAMP_FILE", file),
            ("FAKETIME_CACHE_DURATION", "1"),
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
            ("DONT_FAKE_MONOTONIC", "1"),
        ];
        Host::start_as(name, config, &[], &environment)
    }
}

/// The library, which the script installs where it is not there.
fn library() -> String {
    let script = weir_tests::paths::root().join("scripts/faketime.sh");
    let said = Command::new(script)
        .stderr(Stdio::inherit())
        .output()
        .unwrap();
    assert!(
        said.status.success(),
        "there is no libfaketime; scripts/faketime.sh says why"
    );
    String::from_utf8(said.stdout).unwrap().trim().to_owned()
}

/// The day and hour that log lines begin with, at this offset from now.
fn hour(offset: &str) -> String {
    let date = Command::new("date")
        .args(["--utc", "--date", offset, "+%Y-%m-%dT%H:"])
        .output()
        .unwrap();
    String::from_utf8(date.stdout).unwrap().trim().to_owned()
}

/// Whether a log line has a time at this offset from now. The hour may have changed since it was
/// written.
fn logged_at(host: &Host, offset: &str) -> bool {
    let log = host.read_log();
    [offset.to_owned(), format!("{offset} 2 minutes ago")]
        .iter()
        .any(|then| log.lines().any(|line| line.starts_with(&hour(then))))
}

async fn hosts_whose_clocks_are_an_hour_off_and_are_set_back_and_forward_neither_take_over_early_nor_late(
    database: Database,
) {
    let source = "generate: { records: 500_000, rate: 30_000 }";
    let orders = Orders::with_short_lease(database, 500_000, source, "interval: 100ms").await;
    let fast = WallClock::new(orders.project.join("fast"), "+1h");
    let slow = WallClock::new(orders.project.join("slow"), "-1h");
    let first = fast.start("first", &orders.config);
    eventually("the first host has decided an epoch", async || {
        orders.visible().await > 0
    })
    .await;
    assert!(
        logged_at(&first, "1 hour"),
        "the first host's clock is not an hour ahead: {}",
        first.read_log()
    );
    let second = slow.start("second", &orders.config);
    second.says("standing by").await;
    assert!(
        logged_at(&second, "1 hour ago"),
        "the second host's clock is not an hour behind: {}",
        second.read_log()
    );

    // Both hosts' clocks and the target's clock jump while the first host runs. No takeover
    // follows.
    fast.set("-1h");
    slow.set("+1h");
    tokio::task::block_in_place(|| {
        orders
            .emulator
            .client
            .advance_clock(Duration::from_secs(1_200))
    })
    .unwrap();
    let before = orders.visible().await;
    tokio::time::sleep(SHORT_LEASE + Duration::from_secs(1)).await;
    eventually("the first host goes on", async || {
        orders.visible().await > before
    })
    .await;
    assert!(
        !second.read_log().contains("taking over"),
        "{}",
        second.read_log()
    );

    // One more jump in the middle of the wait; the frozen host is replaced in time.
    let frozen = Instant::now();
    freeze_without_locks(&first, &orders).await;
    slow.set("-1h");
    taken_over(&second, frozen).await;
    assert!(frozen.elapsed() > SHORT_LEASE / 2, "{:?}", frozen.elapsed());
    fast.set("+1h");
    first.wake();
    let end = first.wait().await;
    assert_eq!(end.code, Some(4), "{}", end.log);
    let end = second.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    orders.assert_exactly_once().await;
}
