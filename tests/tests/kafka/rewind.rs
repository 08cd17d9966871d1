//! `weir offsets`, and `weir rewind` to a time or to offsets.

use std::collections::BTreeMap;
use std::ops::Range;

use serde_json::{Value, json};
use weir_tests::host::{Host, eventually, says};
use weir_tests::kafka::{Kafka, Record};

use crate::end_to_end::job::{DEAD, JSON, Job, KEYED, OUT};

const USAGE: i32 = 2;
const NOT_POSSIBLE: i32 = 8;
/// This step makes a record of each word, so its output has other numbers than the source.
const WORDS: &str = "steps: [{ plugin: words-rust }]";

/// A job that reads a topic into the folder `out`.
struct Reader {
    job: Job,
    topic: String,
}

impl Reader {
    fn new(partitions: i32, source: &str, sinks: &str, more: &str) -> Self {
        let topic = Kafka::shared().topic(partitions);
        let keys = format!("topics: [{topic}], format: json, follow: false, {source}");
        let job = Job::new(&Kafka::shared().source(&keys), sinks, more);
        Self { job, topic }
    }

    /// Writes records whose timestamp is their id, in seconds.
    fn write(&self, partition: i32, ids: Range<i64>) {
        self.write_as(partition, ids, |id| json!({ "id": id }).to_string());
    }

    fn write_as(&self, partition: i32, ids: Range<i64>, value: impl Fn(i64) -> String) {
        let record = |id| Record {
            partition,
            timestamp: id * 1000,
            ..Record::of(value(id))
        };
        Kafka::shared().write(&self.topic, ids.map(record));
    }

    fn rows(&self) -> Vec<Value> {
        let lines = self.job.lines("out");
        lines.iter().map(|line| line.parse().unwrap()).collect()
    }

    fn ids(&self) -> Vec<i64> {
        let mut ids = Vec::from_iter(self.rows().iter().map(|row| row["id"].as_i64().unwrap()));
        ids.sort_unstable();
        ids
    }

    /// Empties the target, runs to the end, and returns the ids that this run has written.
    async fn next_ids(&self) -> Vec<i64> {
        self.job.empty_target();
        self.job.run(0).await;
        self.ids()
    }

    /// Moves partition 0, and returns the command's messages.
    async fn seek(&self, offset: i64, code: i32) -> String {
        let place = format!("{}/0={offset}", self.topic);
        let arguments = ["rewind", "p", "--to-offset", &place, "--yes"];
        self.job.weir(&arguments, code).await.stderr
    }

    async fn open_letters(&self) -> u64 {
        let letters = self.job.weir(&["letters", "p", "--json"], 0).await.json();
        letters["open"].as_u64().unwrap()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn offsets_and_lags_are_printed_before_a_run_after_it_and_without_brokers() {
    let reader = Reader::new(2, "timeout: 1s", OUT, "");
    let figures = async || {
        let all = reader.job.weir(&["offsets", "p", "--json"], 0).await.json();
        let figures = |one: &Value| ["offset", "end", "lag"].map(|key| one[key].as_i64().unwrap());
        Vec::from_iter(all["partitions"].as_array().unwrap().iter().map(figures))
    };
    reader.write(0, 1..6);
    assert_eq!(figures().await, [[0, 5, 5], [0, 0, 0]]);
    reader.job.run(0).await;
    reader.write(0, 6..8);
    reader.write(1, 8..11);
    assert_eq!(figures().await, [[5, 7, 2], [0, 3, 3]]);

    let brokers = Kafka::shared().brokers.join(",");
    reader.job.edit("weir.yaml", &brokers, "127.0.0.1:1");
    let end = reader.job.weir(&["offsets", "p"], NOT_POSSIBLE).await;
    says(&end.stdout, &[&reader.topic, "5", "unknown"]);
    says(&end.stderr, &["kafka-unavailable"]);

    let of_files = Job::new(JSON, OUT, "");
    let end = of_files.weir(&["offsets", "p"], USAGE).await;
    says(&end.stderr, &["usage-not-kafka", "`weir epochs p`"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paused_pipeline_reads_again_from_a_time_and_asks_first() {
    let reader = Reader::new(4, "", OUT, "lanes: 2");
    let job = &reader.job;
    job.edit("weir.yaml", "follow: false", "follow: true");
    job.edit("weir.yaml", "interval: 1m", "interval: 100ms");
    reader.write(0, 1..10);
    reader.write(1, 10..20);
    reader.write(2, 20..30);
    let _host = Host::start(&job.config, &[]);
    eventually("all records arrive", async || reader.ids().len() >= 29).await;
    job.weir(&["pause", "p"], 0).await;

    // Partitions 0 and 3 have no record from that time on, so they stay at their ends.
    let rewind = ["rewind", "p", "--to-time", "1970-01-01T00:00:15Z"];
    let question = job.weir(&rewind, USAGE).await.stderr;
    says(&question, &["reads up to 15 records again", "--yes"]);
    job.weir(&[&rewind[..], &["--yes"]].concat(), 0).await;
    job.empty_target();
    reader.write(0, 30..31);
    job.weir(&["resume", "p"], 0).await;
    eventually("they arrive again", async || reader.ids().len() >= 16).await;
    job.weir(&["pause", "p"], 0).await;
    assert_eq!(reader.ids(), Vec::from_iter(15..31));
}

#[tokio::test(flavor = "multi_thread")]
async fn offsets_move_one_partition_in_either_direction_and_only_within_its_log() {
    let reader = Reader::new(2, "", OUT, "");
    reader.write(0, 1..6);
    reader.write(1, 11..16);
    reader.job.run(0).await;
    reader.write(0, 6..11);
    let forwards = format!("{}/0=8", reader.topic);
    let arguments = ["rewind", "p", "--to-offset", &forwards];
    let question = reader.job.weir(&arguments, USAGE).await.stderr;
    says(&question, &["skips up to 3 records"]);
    reader.seek(8, 0).await;
    assert_eq!(reader.next_ids().await, [9, 10]);

    Kafka::shared().delete_before(&reader.topic, 4);
    for outside in [3, 11] {
        says(
            &reader.seek(outside, NOT_POSSIBLE).await,
            &["kafka-bad-offset", "the possible offsets are 4 to 10"],
        );
    }
    reader.seek(4, 0).await;
    assert_eq!(reader.next_ids().await, Vec::from_iter(5..11));
    let earliest = ["rewind", "p", "--to-offset", "earliest", "--yes"];
    reader.job.weir(&earliest, 0).await;
    assert_eq!(reader.next_ids().await, Vec::from_iter(5..16));
}

#[tokio::test(flavor = "multi_thread")]
async fn exactly_the_dead_letters_that_are_read_again_are_left_out_of_a_replay() {
    let strict = "out: { plugin: file, config: { directory: out, prefix: s, format: parquet } }";
    for steps in ["", WORDS] {
        let more = format!("types: {{ word: long }}, {DEAD}, {steps}");
        let reader = Reader::new(1, "", strict, &more);
        let job = &reader.job;
        if steps == WORDS {
            job.edit("weir.yaml", "format: json", "format: lines");
        }
        reader.write_as(0, 1..10, |id| match (id, steps) {
            (3 | 4 | 8, WORDS) => "bad".to_owned(),
            (3 | 4 | 8, _) => json!({ "word": "bad" }).to_string(),
            (_, WORDS) => "1 2 3".to_owned(),
            _ => json!({ "word": 1 }).to_string(),
        });
        job.run(0).await;
        assert_eq!(reader.open_letters().await, 3, "{steps}");

        // The record with id 4 has offset 3.
        reader.seek(3, 0).await;
        assert_eq!(reader.open_letters().await, 1, "{steps}");
        // The pipeline has not read that record again, and now never will.
        reader.seek(4, 0).await;
        assert_eq!(reader.open_letters().await, 2, "{steps}");
        job.run(0).await;
        assert_eq!(reader.open_letters().await, 3, "{steps}");
        says(
            &job.weir(&["replay", "p", "--dry"], 0).await.stderr,
            &["would replay 3 dead letters"],
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_is_read_again_keeps_its_number_and_gets_no_higher_version() {
    let reader = Reader::new(1, "changes: debezium, metadata: { version: v }", OUT, "");
    let event = |id| json!({ "op": "c", "after": { "id": id } }).to_string();
    // Records of one millisecond get their versions from a count.
    let write = |ids: Range<i64>| {
        let record = |id| Record {
            timestamp: 1000,
            ..Record::of(event(id))
        };
        Kafka::shared().write(&reader.topic, ids.map(record));
    };
    let versions = async || {
        reader.next_ids().await;
        let pair = |row: &Value| (row["id"].as_i64().unwrap(), row["v"].as_i64().unwrap());
        BTreeMap::from_iter(reader.rows().iter().map(pair))
    };
    write(0..20);
    let first = versions().await;
    reader.seek(12, 0).await;
    write(20..22);
    let second = versions().await;
    assert!(second.keys().copied().eq(12..22));
    assert!((12..20).all(|id| second[&id] <= first[&id]), "{second:?}");
    assert!(second.values().is_sorted_by(|a, b| a < b), "{second:?}");
    assert!(second[&20] > first[&19]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idempotent_sink_gets_no_second_row_from_a_rewind() {
    let reader = Reader::new(1, "", KEYED, "");
    reader.write(0, 1..10);
    reader.job.run(0).await;
    let before = reader.job.lines("out");
    reader.seek(3, 0).await;
    reader.job.run(0).await;
    assert_eq!((before.len(), reader.job.lines("out")), (9, before));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_window_and_new_record_ids_refuse_offsets_and_the_advised_epoch_works() {
    let window = "time: at, steps: [window: { every: 1m, rows: { n: count }, late: drop }]";
    for (sink, steps, words) in [
        (OUT, window, "it has a window"),
        (KEYED, WORDS, "under their ids"),
    ] {
        let reader = Reader::new(1, "", sink, steps);
        if steps == WORDS {
            reader
                .job
                .edit("weir.yaml", "format: json", "format: lines");
        }
        reader.write_as(0, 1..10, |id| {
            json!({ "id": id, "at": "2024-01-01 12:00:00" }).to_string()
        });
        reader.job.run(0).await;
        let before = reader.job.lines("out");
        says(&reader.seek(3, NOT_POSSIBLE).await, &[words]);
        let to_epoch = ["rewind", "p", "--to", "0", "--yes"];
        reader.job.weir(&to_epoch, 0).await;
        reader.job.empty_target();
        reader.job.run(0).await;
        assert_eq!(reader.job.lines("out"), before);
    }
}
