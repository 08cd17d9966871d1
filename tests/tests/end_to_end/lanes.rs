//! Several lanes: one source, cut into splits; the same epochs, decided together.

use std::path::Path;
use std::time::Duration;

use doris_emulator::{Fault, FaultName};
use weir_tests::compare::{Comparison, Records};
use weir_tests::host::{Host, eventually};
use weir_tests::orders;
use weir_tests::paths;
use weir_tests::project::Project;

use crate::end_to_end::fixture::Orders;

/// Orders in some 40 MiB, enough for two ranges.
const LARGE: u64 = 400_000;

/// Configures a pipeline from one large file into files.
fn archive(project: &Project, lanes: u32) {
    let pipeline = format!(
        r#"orders:
  source:
    file: {{ path: orders.jsonl, format: json }}
  lanes: {lanes}
  checkpoint: {{ interval: 1m, records: 20_000 }}
  sinks:
    archive:
      plugin: file
      config: {{ directory: /out, prefix: orders }}
      grant: {{ folders: {{ /out: ./out }} }}
"#
    );
    project.folder("out");
    project.config(&paths::plugins(), &pipeline);
}

/// The numbers of the orders, in the order of the epochs that wrote them.
fn numbers(folder: &Path) -> Vec<u64> {
    let names = std::fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut files: Vec<(u64, String)> = names
        .filter(|name| !name.starts_with('.'))
        .map(|name| (epoch(&name), name))
        .collect();
    files.sort();
    let number = |line: &str| {
        serde_json::from_str::<serde_json::Value>(line).unwrap()["id"]
            .as_u64()
            .unwrap()
    };
    files
        .iter()
        .flat_map(|(_, name)| {
            std::fs::read_to_string(folder.join(name))
                .unwrap()
                .lines()
                .map(number)
                .collect::<Vec<_>>()
        })
        .collect()
}

/// The epoch in a file's name.
fn epoch(name: &str) -> u64 {
    let part = name
        .split(['-', '.'])
        .find_map(|part| part.strip_prefix('e')?.parse().ok());
    part.unwrap_or_else(|| panic!("{name} names no epoch"))
}

/// Starts a host, and waits until it writes a second epoch while Doris holds back the first.
async fn start_two_epochs(orders: &Orders) -> Host {
    orders
        .emulator
        .arm(Fault::new(FaultName::LoadHoldPrecommit).times(1))
        .await;
    let host = Host::start(&orders.config, &[]);
    eventually("the first epoch waits to be prepared", async || {
        orders.emulator.held_loads().await == 1
    })
    .await;
    eventually("the second one is being written", async || {
        orders.emulator.loads_begun().await == 2
    })
    .await;
    assert!(
        orders.project.epochs("orders").is_empty(),
        "the first one is not decided before it is prepared"
    );
    host
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_epoch_is_written_while_a_target_takes_its_time_to_prepare_the_one_before() {
    // On a busy machine, the source can fall behind its `rate`, and then deliver all overdue records
    // at once. `records: 5_000` keeps the first epoch from taking the whole input.
    let orders = Orders::new(40_000, ", rate: 20_000", "interval: 200ms, records: 5_000").await;
    let host = start_two_epochs(&orders).await;
    orders.emulator.release_held_loads().await;
    let end = host.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    orders.assert_exactly_once().await;
}

/// If both epochs had one number, or one were missing, the sweep could miss a transaction.
#[tokio::test(flavor = "multi_thread")]
async fn the_next_epoch_also_begins_if_the_first_record_comes_after_the_barrier_and_a_kill_then_leaves_nothing()
 {
    // The first record takes a second. A busy machine must get to the second read within the
    // interval.
    let orders = Orders::new(4, ", rate: 1", "interval: 700ms").await;
    let mut host = start_two_epochs(&orders).await;
    let labels = orders.emulator.open_labels().await;
    assert!(
        ["-g1-e1-", "-g1-e2-"]
            .iter()
            .all(|epoch| labels.iter().any(|label| label.contains(epoch))),
        "{labels:?}"
    );
    assert!(host.kill().await);
    orders.emulator.release_held_loads().await;
    let end = Host::start(&orders.config, &[]).wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    orders.assert_exactly_once().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_lane_holds_the_others_at_the_barrier_after_the_next_one_and_nothing_piles_up() {
    let orders = Orders::new(100_000, ", splits: 2", "interval: 1m, records: 5_000").await;
    orders.lanes(2);
    orders
        .emulator
        .arm(Fault::new(FaultName::LoadHoldPrecommit).times(1))
        .await;
    let host = Host::start(&orders.config, &[]);
    eventually("one lane waits to be prepared", async || {
        orders.emulator.held_loads().await == 1
    })
    .await;
    let begun = async |epoch: &str| {
        let labels = [
            orders.emulator.open_labels().await,
            orders.emulator.prepared_labels().await,
        ]
        .concat();
        labels.iter().any(|label| label.contains(epoch))
    };
    eventually("the next epoch is written", async || begun("-e2-").await).await;
    for _ in 0..20 {
        tokio::time::sleep(Duration::from_millis(50)).await;
        assert!(!begun("-e3-").await, "a third epoch has begun");
    }
    orders.emulator.release_held_loads().await;
    let end = host.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    orders.assert_exactly_once().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_two_lanes_had_of_two_undecided_epochs_is_swept_by_a_host_with_one() {
    let orders = Orders::new(100_000, ", splits: 2", "interval: 1m, records: 5_000").await;
    orders.lanes(2);
    orders
        .emulator
        .arm(Fault::new(FaultName::LoadHoldPrecommit).times(1))
        .await;
    let mut host = Host::start(&orders.config, &[]);
    let second = async || {
        orders
            .emulator
            .open_labels()
            .await
            .iter()
            .filter(|label| label.contains("-e2-"))
            .count()
            > 0
    };
    eventually(
        "the second epoch is written while the first is prepared",
        second,
    )
    .await;
    assert!(host.kill().await);
    assert!(
        orders.project.epochs("orders").is_empty(),
        "something is decided"
    );
    orders.emulator.release_held_loads().await;
    orders.lanes(1);
    let end = Host::start(&orders.config, &[]).wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    orders.assert_exactly_once().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_one_of_two_lanes_lost_is_filled_anew_and_the_other_sees_nothing_of_it() {
    let orders = Orders::new(20_000, ", splits: 2", "interval: 1m, records: 5_000").await;
    orders.lanes(2);
    orders.emulator.fail_commits(true).await;
    let mut host = Host::start(&orders.config, &[]);
    eventually("an epoch is decided", async || {
        !orders.project.epochs("orders").is_empty()
    })
    .await;
    assert!(host.kill().await);
    orders
        .emulator
        .abort_prepared_by_hand("shop", |label| label.contains("-e1-l1-"))
        .await;
    orders.emulator.fail_commits(false).await;
    // Also by a host that has no such lane any more.
    orders.lanes(1);
    let end = Host::start(&orders.config, &[]).wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    orders.assert_exactly_once().await;
    let labels = orders.emulator.visible_labels().await;
    let again: Vec<&String> = labels
        .iter()
        .filter(|label| label.ends_with("-a2"))
        .collect();
    assert!(
        matches!(again[..], [label] if label.contains("-l1-")),
        "{again:?}"
    );
}

mod on_release_build {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn one_large_file_is_read_by_two_lanes_and_by_another_number_after_a_kill_each_record_once_and_in_order()
     {
        let project = Project::default();
        let text = orders::lines(LARGE).await;
        project.write("orders.jsonl", &text);
        for lanes in [2, 3] {
            archive(&project, lanes);
            let end = Host::start_to_crash(&project.join("weir.yaml"), "sink.commit.before:3")
                .wait()
                .await;
            assert_ne!(end.code, Some(0), "{}", end.log);
        }
        let splits = project.epochs("orders")[0]["positions"]
            .as_object()
            .unwrap()
            .keys()
            .cloned()
            .collect::<Vec<_>>();
        assert_eq!(
            splits.len(),
            2,
            "the first decision lists both ranges: {splits:?}"
        );
        archive(&project, 1);
        let end = Host::start(&project.join("weir.yaml"), &[]).wait().await;
        assert_eq!(end.code, Some(0), "{}", end.log);

        let mut read = Records::default();
        read.add_lines(&text[..]);
        let mut shown = read.same_hashes();
        shown.add_folder(&project.join("out"), None);
        assert_eq!(
            read.compare(&shown),
            Comparison {
                found: LARGE,
                missing: 0,
                duplicated: 0
            }
        );

        let cut: usize = splits
            .iter()
            .find_map(|split| split.split_once("@0-")?.1.parse().ok())
            .unwrap();
        let first = text[..cut].iter().filter(|byte| **byte == b'\n').count() as u64;
        let numbers = numbers(&project.join("out"));
        let (below, above): (Vec<u64>, Vec<u64>) =
            numbers.into_iter().partition(|number| *number < first);
        assert!(
            below.is_sorted() && above.is_sorted(),
            "the records of a range are not in its order"
        );
    }
}
