//! What real brokers do in ordinary operation: restarts, open transactions, other tools' groups,
//! deleted topics, and records that are no plain JSON.

use weir_tests::host::{Host, eventually, says, weir};
use weir_tests::kafka::{Kafka, Pipe, Record, restarts, unique_name};

#[tokio::test(flavor = "multi_thread")]
async fn an_open_transaction_is_named_in_status_metrics_and_the_log_and_its_records_count_as_lag() {
    let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    kafka.write(&pipe.input, [Record::of(0)]);
    let open = kafka.write_open(&pipe.input, [Record::of(1)]);
    kafka.write(&pipe.input, (2..9).map(Record::of));
    says(
        &pipe.run("", 0).await,
        &[&open, "open since offset 1; 8 later records cannot be read"],
    );

    let config = pipe.config("start: earliest");
    std::fs::write(
        &config,
        std::fs::read_to_string(&config).unwrap() + "admin: 127.0.0.1:0\n",
    )
    .unwrap();
    let host = Host::start(&config, &[]);
    let url = format!("http://{}/metrics", host.admin().await);
    let metrics = || {
        ureq::get(&url)
            .call()
            .unwrap()
            .body_mut()
            .read_to_string()
            .unwrap()
    };
    let shows = |name: &str, value: &str| {
        metrics()
            .lines()
            .any(|line| line.starts_with(name) && line.ends_with(value))
    };
    let slowly = async |holds: bool| {
        tokio::time::sleep(std::time::Duration::from_millis(200)).await;
        holds
    };
    eventually("the metrics show it", async || {
        slowly(shows("weir_source_blocked", " 1")).await
    })
    .await;
    assert!(shows("weir_source_lag_records", " 8"), "{}", metrics());
    eventually("status shows it", async || {
        weir(&config, &["status"]).await.stderr.contains(&open)
    })
    .await;
    kafka.end(&open, true);
    pipe.shows(9).await;
    eventually("it is gone", async || {
        slowly(!shows("weir_source_blocked", " 1")).await
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pipeline_takes_over_from_a_group_and_a_rewind_returns_to_the_same_offsets() {
    let (kafka, pipe, group) = (Kafka::shared(), Pipe::new(Kafka::shared()), unique_name());
    kafka.write(&pipe.input, (0..5).map(Record::of));
    kafka.commit_offset(&group, &pipe.input, 3);
    let keys = format!("start: {{ group: {group} }}, group: {group}");
    assert!(!pipe.run(&keys, 0).await.contains("overwrites"));
    let rewound = weir(
        &pipe.project.join("weir.yaml"),
        &["rewind", "orders", "--to", "0", "--yes"],
    )
    .await;
    assert_eq!(rewound.code, Some(0), "{rewound:?}");
    pipe.run(&keys, 0).await;
    assert_eq!(pipe.numbers(), [3, 4, 3, 4]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_offsets_of_another_program_are_logged_in_the_form_that_start_takes() {
    let (kafka, mut pipe, group) = (Kafka::shared(), Pipe::new(Kafka::shared()), unique_name());
    kafka.write(&pipe.input, (0..3).map(Record::of));
    kafka.commit_offset(&group, &pipe.input, 2);
    let log = pipe.run(&format!("group: {group}"), 0).await;
    pipe.project = weir_tests::project::Project::default();
    pipe.run(
        log.split('`')
            .find(|quoted| quoted.starts_with("start: "))
            .unwrap_or_else(|| panic!("{log}")),
        0,
    )
    .await;
    assert_eq!(pipe.numbers(), [0, 1, 2, 2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pattern_in_may_vanish_lets_read_topics_be_deleted_and_logs_each_once() {
    let (kafka, pipe, day) = (Kafka::shared(), Pipe::new(Kafka::shared()), unique_name());
    let [first, second] = [1, 2].map(|number| kafka.create(&format!("{day}-{number}"), 1, &[]));
    kafka.write(&first, [Record::of(1)]);
    let config = |keys: &str| {
        pipe.config_of(
            &kafka.source(&format!(
                "pattern: '{day}-.', may_vanish: ['{day}-*'], {keys}"
            )),
            &pipe.sink(""),
            "",
        )
    };
    let host = Host::start(&config(""), &[]);
    pipe.shows(1).await;
    kafka.delete(&first);
    host.says("was deleted").await;
    kafka.write(&second, [Record::of(2)]);
    pipe.shows(2).await;
    host.terminate();
    assert_eq!(host.wait().await.code, Some(0));
    config("follow: false");
    assert_eq!(
        (
            pipe.run_as_configured(0)
                .await
                .matches("was deleted")
                .count(),
            pipe.numbers()
        ),
        (1, vec![1, 2])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_transaction_is_written_again_with_its_metadata_and_without_tombstones() {
    let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    let values = [Some("{}"), None, Some("\0\0\0\0\x07{\"a\":1}"), None];
    kafka.write(
        &pipe.input,
        values.map(|value| Record {
            value: value.map(str::to_owned),
            key: Some("k".to_owned()),
            ..Record::of("")
        }),
    );
    let config = pipe.config(
        "follow: false, format: json, tombstones: skip, schema_prefix: strip, metadata: { offset: \
         at, key: id }",
    );
    std::fs::write(
        &config,
        std::fs::read_to_string(&config)
            .unwrap()
            .replace("interval: 100ms", "interval: 1m"),
    )
    .unwrap();
    pipe.crash_at("sink.commit.before").await;
    let [label] = &kafka.open_labels(&pipe.output)[..] else {
        panic!("one transaction was expected")
    };
    kafka.init(label);
    pipe.run_as_configured(0).await;
    assert_eq!(
        kafka.values(&pipe.output),
        [r#"{"at":0,"id":"k"}"#, r#"{"a":1,"at":2,"id":"k"}"#]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pipeline_that_would_read_its_own_output_or_dead_letters_is_refused() {
    let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    let back = kafka.sink(&format!("topic: {}", pipe.input));
    for (sink, keys, name) in [
        (&back, String::new(), "sink out"),
        (
            &pipe.sink(""),
            format!("dead_letter: {{ {back} }}"),
            "dead-letter sink",
        ),
    ] {
        let checked = weir(&pipe.config_of(&pipe.source(""), sink, &keys), &["check"]).await;
        says(
            &checked.stderr,
            &[
                "kafka-own-output",
                &format!("{name} writes to topic {}", pipe.input),
            ],
        );
        assert_ne!(checked.code, Some(0));
    }
}

mod outages_long {
    use super::*;

    #[test]
    fn a_rolling_restart_and_a_restart_of_the_whole_cluster_stop_nothing_and_double_nothing() {
        println!("{}", restarts::run(1));
    }
}
