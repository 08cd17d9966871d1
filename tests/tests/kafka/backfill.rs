//! The keys `end` and `rate`.

use weir_tests::host::{says, weir};
use weir_tests::kafka::{Kafka, Pipe, Record};

/// Twelve records, one a second, which alternate between two partitions.
fn twelve_seconds() -> Pipe<'static> {
    let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    kafka.grow(&pipe.input, 2);
    let record = |second: i32| Record {
        timestamp: i64::from(second) * 1000,
        partition: second % 2,
        ..Record::of(second)
    };
    kafka.write(&pipe.input, (1..=12).map(record));
    pipe
}

fn sorted(pipe: &Pipe<'_>) -> Vec<u32> {
    let mut numbers = pipe.numbers();
    numbers.sort_unstable();
    numbers
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backfill_ends_before_its_time_through_a_crash_and_a_later_end_goes_on_from_there() {
    let pipe = twelve_seconds();
    let from_three_to = |end: &str| {
        pipe.config(&format!(
            "start: '1970-01-01T00:00:03Z', end: '1970-01-01T00:00:{end}Z'"
        ));
    };
    from_three_to("08");
    pipe.crash_at("sink.commit.before").await;
    for end in ["08", "08", "05"] {
        from_three_to(end);
        pipe.run_as_configured(0).await;
        assert_eq!(sorted(&pipe), [3, 4, 5, 6, 7], "{end}");
    }
    from_three_to("59");
    pipe.run_as_configured(0).await;
    assert_eq!(sorted(&pipe), Vec::from_iter(3..=12));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_end_that_the_topic_has_not_reached_stops_until_it_is_corrected() {
    let pipe = twelve_seconds();
    let offsets = |ends: &str| format!("{{ offsets: {{ {}: {{ {ends} }} }} }}", pipe.input);
    for (end, words) in [
        ("'2999-01-01T00:00:00Z'".to_owned(), "lies in the future"),
        (offsets("0: 2, 1: 7"), "which ends at offset 6"),
        (offsets("0: 2"), "has no offset for"),
        (offsets("0: 2, 1: 3, 2: 1"), "which does not exist"),
    ] {
        let config = pipe.config(&format!("end: {end}"));
        let checked = weir(&config, &["check", "--connect"]).await;
        says(&checked.stderr, &["kafka-bad-end", words]);
        says(&pipe.run_as_configured(5).await, &["kafka-bad-end", words]);
    }
    pipe.config(&format!("end: {}", offsets("0: 2, 1: 3")));
    pipe.run_as_configured(0).await;
    assert_eq!(sorted(&pipe), [1, 2, 3, 4, 5]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_end_among_transaction_markers_and_an_empty_partition_do_not_hold_up_the_run() {
    let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    kafka.grow(&pipe.input, 2);
    // The markers have the offsets 2, 5 and 8.
    for (numbers, commits) in [(0..2, true), (3..5, false), (6..8, true)] {
        let transaction = kafka.write_open(&pipe.input, numbers.map(Record::of));
        kafka.end(&transaction, commits);
    }
    let expected: [(u32, &[u32]); 5] = [
        (0, &[]),
        (3, &[0, 1]),
        (4, &[0, 1]),
        (7, &[0, 1, 6]),
        (9, &[0, 1, 6, 7]),
    ];
    for (end, numbers) in expected {
        let input = &pipe.input;
        pipe.config(&format!(
            "end: {{ offsets: {{ {input}: {{ 0: {end}, 1: 0 }} }} }}"
        ));
        pipe.run_as_configured(0).await;
        assert_eq!(pipe.numbers(), numbers, "{end}");
    }
}

/// The test asserts only a lower limit of the time, which a slow machine cannot break.
#[tokio::test(flavor = "multi_thread")]
async fn the_rate_is_shared_by_all_lanes_and_loses_nothing() {
    let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    kafka.grow(&pipe.input, 2);
    let record = |number: i32| Record {
        partition: number % 2,
        ..Record::of(number)
    };
    kafka.write(&pipe.input, (0..400).map(record));
    let source = pipe.source("follow: false, rate: 100");
    pipe.config_of(&source, &pipe.sink(""), "lanes: 2");
    let started = std::time::Instant::now();
    pipe.run_as_configured(0).await;
    assert!(started.elapsed().as_secs() >= 3, "{:?}", started.elapsed());
    assert_eq!(sorted(&pipe), Vec::from_iter(0..400));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_time_is_that_of_a_committed_record_and_never_that_of_a_marker() {
    let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    // Each marker has the broker's time, which is later than that of every record.
    for (seconds, commits) in [(1..4, true), (20..22, false), (4..7, true), (7..10, true)] {
        let records = seconds.map(|second| Record {
            timestamp: second * 1000,
            ..Record::of(second)
        });
        kafka.end(&kafka.write_open(&pipe.input, records), commits);
    }
    let config = pipe.config("start: '1970-01-01T00:00:05Z', end: '1970-01-01T00:00:09Z'");
    pipe.run_as_configured(0).await;
    assert_eq!(pipe.numbers(), [5, 6, 7, 8]);

    let rewind = [
        "rewind",
        "orders",
        "--to-time",
        "1970-01-01T00:00:08Z",
        "--yes",
    ];
    let rewound = weir(&config, &rewind).await;
    assert_eq!(rewound.code, Some(0), "{rewound:?}");
    pipe.config("end: '1970-01-01T00:00:15Z'");
    pipe.run_as_configured(0).await;
    assert_eq!(pipe.numbers(), [5, 6, 7, 8, 8, 9]);
}
