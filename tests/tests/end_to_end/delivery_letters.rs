//! Dead letters under the weaker deliveries. A refused record may be duplicated or lost, like the
//! rest of its epoch. It is never both in a target and in that target's dead letters.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use serde_json::Value;
use weir_pipeline::settings::DEAD_LETTER_SINK;
use weir_tests::compare::{Comparison, Records};
use weir_tests::host::Host;
use weir_tests::letters::{cut_off, poisoned, visible_in_folder};
use weir_tests::pipeline;

use crate::end_to_end::letters::{Pipeline, write_orders};

const SOURCE: &str = "file: { path: in/a.jsonl, format: json, validate: true }";
/// Orders in the input.
const RECORDS: u64 = 4_000;
/// A line that is no JSON is in front of each order with a number that this divides, so that every
/// epoch has dead letters.
const UNDECODABLE_EVERY: u64 = 100;
/// An order that Doris alone refuses is in the middle between two of them, this often. The first
/// epochs have none: to find it takes longer than a host lives that is killed, and those have to
/// show something, too.
const POISONED_EVERY: u64 = 1_000;

/// A pipeline whose every epoch has dead letters, and its lines in their order.
struct Running {
    pipeline: Pipeline,
    lines: Vec<Vec<u8>>,
}

impl Running {
    async fn new(delivery: &str) -> Self {
        // Records alone end an epoch, so that three commits are always one.
        let pipeline = Pipeline::into_doris(SOURCE, "interval: 1h, records: 500", "").await;
        pipeline::deliver(&pipeline.config, delivery);
        let mut others: BTreeMap<u64, Vec<u8>> = (0..RECORDS)
            .step_by(UNDECODABLE_EVERY as usize)
            .map(|number| (number, cut_off(number)))
            .collect();
        others.extend(
            (POISONED_EVERY..RECORDS)
                .step_by(POISONED_EVERY as usize)
                .map(|number| (number + UNDECODABLE_EVERY / 2, poisoned(number))),
        );
        write_orders(&pipeline.project.join("in/a.jsonl"), RECORDS, &others).await;
        let text = std::fs::read(pipeline.project.join("in/a.jsonl")).unwrap();
        let lines = text
            .split(|byte| *byte == b'\n')
            .filter(|line| !line.is_empty())
            .map(<[u8]>::to_vec)
            .collect();
        Self { pipeline, lines }
    }

    /// Runs a host to a fault point, which ends it.
    async fn crash_at(&self, point: &str) {
        let end = Host::start_to_crash(&self.pipeline.config, point)
            .wait()
            .await;
        assert_eq!(
            end.code, None,
            "the host did not end at {point}:\n{}",
            end.log
        );
    }

    /// The lines, each as often as its number says.
    fn read(&self, often: impl Fn(u64) -> u64) -> Records {
        let mut read = Records::default();
        for (number, line) in (0..).zip(&self.lines) {
            (0..often(number)).for_each(|_| read.add(line));
        }
        read
    }

    /// How many lines of a range begin so.
    fn count(&self, range: &Range<u64>, beginning: &str) -> u64 {
        let lines = &self.lines[range.start as usize..range.end as usize];
        lines
            .iter()
            .filter(|line| line.starts_with(beginning.as_bytes()))
            .count() as u64
    }

    /// What every target shows with its dead letters is exactly this.
    async fn assert_placed(&self, expected: &Records) {
        for (target, found) in self.pipeline.placed(expected).await {
            assert_eq!(
                found,
                Comparison {
                    found: expected.len(),
                    missing: 0,
                    duplicated: 0
                },
                "{target}"
            );
        }
        self.pipeline.assert_nothing_is_left().await;
    }

    /// Each dead letter is of a line that is refused, and names who refuses it.
    fn assert_letters_are_the_refused(&self) {
        for letter in self.pipeline.dead_letters() {
            let value = letter.value();
            let refused_by = ["archive", "doris"].map(|sink| letter.refused_by(sink));
            let expected = match () {
                () if value.starts_with(CUT_OFF.as_bytes()) => [true, true],
                () if value.starts_with(POISON.as_bytes()) => [false, true],
                () => panic!("no sink should refuse {letter:?}"),
            };
            assert_eq!(refused_by, expected, "{letter:?}");
        }
    }

    /// Kills hosts at random moments, and lets the last one come to the end.
    async fn kill_ten_times(&self) {
        self.pipeline.kill_at_work(10, Duration::from_secs(2)).await;
        self.pipeline.run_to_the_end().await;
    }
}

/// How the lines begin that become dead letters.
const CUT_OFF: &str = "{\"cut off\"";
const POISON: &str = "{\"customer\":\"poison";

/// The lines that a decision names as one sink's: a list of handles, as `weir epochs` shows it.
fn lines_of(handles: &Value, sink: &str) -> Range<u64> {
    let handle = handles
        .as_array()
        .unwrap()
        .iter()
        .find(|handle| handle["sink"] == sink)
        .unwrap();
    let slices = handle["slices"].as_array().unwrap();
    let number = |slice: &Value, key: &str| slice[key].as_u64().unwrap();
    let last = slices.last().unwrap();
    number(&slices[0], "first")..number(last, "first") + number(last, "records")
}

#[tokio::test(flavor = "multi_thread")]
async fn at_least_once_doubles_an_epochs_dead_letters_with_its_records_and_loses_none() {
    let running = Running::new("at-least-once").await;
    // The last of the third epoch's three commits has been answered, and nothing is made of it.
    running.crash_at("sink.commit.after:9").await;
    let epochs = running.pipeline.project.epochs("orders");
    let decided = lines_of(&epochs.last().unwrap()["handles"], "archive").end;
    // The next epoch may be prepared already.
    let letters = visible_in_folder(&running.pipeline.project.join("dead"));
    let refused = letters
        .iter()
        .filter(|letter| letter.refused_by("archive"))
        .count() as u64;
    let mut visible = Records::default();
    visible.add_folder(&running.pipeline.project.join("out"), None);
    let visible = visible.len() + refused;
    let epoch = decided..visible;
    assert!(
        epochs.len() == 2 && running.count(&epoch, CUT_OFF) > 0,
        "{epoch:?}"
    );

    running.pipeline.run_to_the_end().await;
    running
        .assert_placed(&running.read(|number| 1 + u64::from(epoch.contains(&number))))
        .await;
    running.assert_letters_are_the_refused();
}

#[tokio::test(flavor = "multi_thread")]
async fn at_least_once_loses_nothing_and_leaves_nothing_when_it_is_killed_ten_times() {
    let running = Running::new("at-least-once").await;
    running.kill_ten_times().await;
    for (target, found) in running.pipeline.placed(&running.read(|_| 1)).await {
        assert_eq!(found.missing, 0, "{target}");
    }
    running.assert_letters_are_the_refused();
    running.pipeline.assert_nothing_is_left().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn at_most_once_loses_an_epochs_dead_letters_with_its_records_and_says_so_and_doubles_none() {
    let running = Running::new("at-most-once").await;
    // The third epoch is decided, and none of its commits was called.
    running.crash_at("sink.commit.before:7").await;
    let lost = lines_of(
        &running.pipeline.project.epochs("orders").last().unwrap()["once"],
        "archive",
    );

    let log = running.pipeline.run_to_the_end().await;
    running
        .assert_placed(&running.read(|number| u64::from(!lost.contains(&number))))
        .await;
    running.assert_letters_are_the_refused();
    let (undecodable, poisoned) = (running.count(&lost, CUT_OFF), running.count(&lost, POISON));
    let taken = lost.end - lost.start - undecodable;
    for (sink, records) in [
        ("archive", taken),
        ("doris", taken - poisoned),
        (DEAD_LETTER_SINK, undecodable + poisoned),
    ] {
        let told = log.lines().filter(|line| {
            line.contains("lost, which at-most-once delivery allows")
                && line.contains(&format!("sink={sink} "))
        });
        let told: Vec<&str> = told.collect();
        assert!(
            told.len() == 1 && told[0].contains(&format!("records={records} ")),
            "{records} records of {sink}: {told:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn at_most_once_may_lose_the_dead_letters_alone_and_never_moves_a_record_between_them_and_its_target()
 {
    let running = Running::new("at-most-once").await;
    // One or two of the third epoch's three commits are made.
    running.crash_at("sink.commit.after:7").await;
    running.pipeline.run_to_the_end().await;
    for (target, found) in running.pipeline.placed(&running.read(|_| 1)).await {
        assert_eq!(found.duplicated, 0, "{target}");
    }
    running.assert_letters_are_the_refused();
    running.pipeline.assert_nothing_is_left().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn at_most_once_doubles_nothing_and_leaves_nothing_when_it_is_killed_ten_times() {
    let running = Running::new("at-most-once").await;
    running.kill_ten_times().await;
    for (target, found) in running.pipeline.placed(&running.read(|_| 1)).await {
        assert_eq!(found.duplicated, 0, "{target}");
    }
    running.assert_letters_are_the_refused();
    running.pipeline.assert_nothing_is_left().await;
}
