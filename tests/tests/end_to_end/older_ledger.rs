//! Ledgers that do not know what the target shows, and ledgers that must not touch each other.

use weir_tests::host::{Host, eventually};

use crate::end_to_end::fixture::{Orders, generated_orders, orders_config};
use weir_tests::compare::{Comparison, Records};
use weir_tests::project::Project;

#[tokio::test(flavor = "multi_thread")]
async fn a_ledger_restored_from_an_older_copy_stops_and_doubles_nothing() {
    let orders = Orders::new(300_000, ", rate: 60_000", "interval: 100ms").await;
    let mut host = Host::start(&orders.config, &[]);
    eventually("some epochs are visible", async || {
        orders.emulator.visible_rows("shop", "orders").await > 20_000
    })
    .await;
    assert!(host.kill().await);
    let copy = Copy::at_rest(&orders);

    let before = orders.emulator.visible_rows("shop", "orders").await;
    let mut host = Host::start(&orders.config, &[]);
    eventually("more epochs are visible", async || {
        orders.emulator.visible_rows("shop", "orders").await > before + 10_000
    })
    .await;
    assert!(host.kill().await);
    copy.restore_and_start().await;

    let read = generated_orders(300_000).await;
    let mut shown = read.same_hashes();
    orders
        .emulator
        .add_visible("shop", "orders", &mut shown)
        .await;
    assert_eq!(read.compare(&shown).duplicated, 0, "nothing is there twice");
}

/// A copy of a ledger.
struct Copy<'a>(&'a Orders);

impl<'a> Copy<'a> {
    const FILES: [&'static str; 2] = ["weir.db", "weir.db-wal"];

    fn at_rest(orders: &'a Orders) -> Self {
        let copy = orders.project.folder("copy");
        for name in Self::FILES {
            std::fs::copy(orders.project.join(name), copy.join(name)).unwrap();
        }
        Self(orders)
    }

    async fn of(orders: &'a Orders, host: &Host) -> Self {
        // Both files at one moment.
        host.freeze().await;
        let copy = Self::at_rest(orders);
        host.wake();
        copy
    }

    /// The witness stops the first start. The second has no witness, so a target must stop it.
    async fn restore_and_start(&self) {
        let Orders {
            project, config, ..
        } = self.0;
        for name in ["weir.db", "weir.db-wal", "weir.db-shm"] {
            let _ = std::fs::remove_file(project.join(name));
        }
        for name in Self::FILES {
            std::fs::copy(project.join("copy").join(name), project.join(name)).unwrap();
        }
        for (name, words) in [
            (
                "remembers",
                "the ledger is older than the one that weir used before",
            ),
            ("asks", "the ledger is older than the target"),
        ] {
            let end = Host::start_as(name, config, &[], &[]).wait().await;
            assert_eq!(end.code, Some(5), "{}", end.log);
            assert!(
                end.log.contains("error[ledger-is-older]")
                    && end.log.to_lowercase().contains(words),
                "{}",
                end.log
            );
            for entry in std::fs::read_dir(project.path()).unwrap() {
                let path = entry.unwrap().path();
                if path
                    .extension()
                    .is_some_and(|extension| extension == "witness")
                {
                    std::fs::remove_file(path).unwrap();
                }
            }
        }
    }

    /// The same, and neither start may make a record visible.
    async fn comes_back(self) {
        let before = self.0.visible().await;
        self.restore_and_start().await;
        assert_eq!(self.0.visible().await, before, "something is there twice");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_made_while_a_host_ran_is_noticed_under_at_most_once() {
    is_noticed_under("at-most-once").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_made_while_a_host_ran_is_noticed_under_at_least_once() {
    is_noticed_under("at-least-once").await;
}

async fn is_noticed_under(delivery: &str) {
    let orders = Orders::new(300_000, ", rate: 20_000", "interval: 200ms").await;
    orders.deliver(delivery);
    let mut host = Host::start(&orders.config, &[]);
    eventually("some epochs are visible", async || {
        orders.visible().await > 10_000
    })
    .await;
    let copy = Copy::of(&orders, &host).await;
    let decided = orders.project.epochs("orders").len();
    eventually("more epochs are decided", async || {
        orders.project.epochs("orders").len() > decided + 3
    })
    .await;
    assert!(host.kill().await);
    copy.comes_back().await;
}

/// The copy knows that the epoch was decided, and not that Doris lost it and that it was written
/// again.
#[tokio::test(flavor = "multi_thread")]
async fn a_copy_that_does_not_know_of_a_repair_is_noticed_before_another_one() {
    const RECORDS: u64 = 1_000;
    let orders = Orders::new(RECORDS, "", "interval: 1h").await;
    orders.emulator.fail_commits(true).await;
    let host = Host::start(&orders.config, &[]);
    host.says("commit failed").await;
    let copy = Copy::of(&orders, &host).await;
    orders.emulator.forget_prepared().await;
    orders.emulator.fail_commits(false).await;
    let end = host.wait().await;
    assert_eq!(
        (end.code, orders.visible().await),
        (Some(0), RECORDS),
        "{}",
        end.log
    );
    copy.comes_back().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_ledgers_with_one_pipeline_name_do_not_touch_each_others_transactions() {
    let one = Orders::new(100_000, ", rate: 25_000", "interval: 100ms").await;
    let two = Project::default();
    let config = orders_config(
        &two,
        &one.emulator,
        "generate: { records: 100000, rate: 25_000 }",
        "interval: 100ms",
    );
    // A pipeline's first start fails with the error `earlier-run` if the table already has rows,
    // such as those of the other host. So each host first records its pipeline in its ledger, and
    // crashes before it writes a row.
    for config in [&one.config, &config] {
        let host = Host::start_to_crash(config, "ledger.raise-generation.after:1");
        let end = host.wait().await;
        assert_eq!(end.code, None, "{}", end.log);
    }
    let mut first = Host::start(&one.config, &[]);
    let mut second = Host::start(&config, &[]);
    for _ in 0..4 {
        tokio::time::sleep(std::time::Duration::from_millis(300)).await;
        assert!(first.kill().await && second.kill().await);
        first = Host::start(&one.config, &[]);
        second = Host::start(&config, &[]);
    }
    let (first, second) = (first.wait().await, second.wait().await);
    assert_eq!(
        (first.code, second.code),
        (Some(0), Some(0)),
        "{}\n{}",
        first.log,
        second.log
    );

    let mut read = Records::default();
    for _ in 0..2 {
        weir_tests::orders::each(100_000, |line| read.add(line)).await;
    }
    let mut shown = read.same_hashes();
    one.emulator.add_visible("shop", "orders", &mut shown).await;
    assert_eq!(
        read.compare(&shown),
        Comparison {
            found: 200_000,
            missing: 0,
            duplicated: 0
        }
    );
    assert_eq!(one.emulator.unfinished().await, 0);
}
