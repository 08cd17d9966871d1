//! The released differences in how a window, the file sink and the Kafka sink read the same
//! records.

use weir_tests::kafka::{Kafka, Pipe, Record};
use weir_tests::{letters, pipeline};

const RECORDS: &str = r#"{"a":{"b":2},"t":"2026-03-01 12:00:00"}
{"a.b":1,"t":"2026-03-01 12:00:00"}
{"a.b":3,"t":"2026/03/01"}
{"a.b":4,"t":1772366400}
"#;

/// Returns the reasons of the dead letters, in the order of the records.
async fn run(pipe: &Pipe<'_>, sink: &str, keys: &str) -> Vec<String> {
    let dead = pipe.project.folder("dead");
    pipe.project.write("in.json", RECORDS);
    let keys = format!(
        "dead_letter: {{ {} }}, {keys}",
        pipeline::letters_into_files()
    );
    pipe.config_of("file: { path: in.json, format: json }", sink, &keys);
    pipe.run_as_configured(0).await;
    let mut letters = letters::in_folder(&dead);
    letters.sort_by_key(letters::Letter::record);
    letters
        .iter()
        .map(|letter| letter.reason().to_owned())
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_window_reads_paths_and_lenient_times() {
    let pipe = Pipe::new(Kafka::shared());
    let reasons = run(
        &pipe,
        &pipe.sink(""),
        "time: t, steps: [window: { every: 1d, by: [a.b], rows: { n: count }, wait: 1h, late: \
         drop }]",
    )
    .await;
    assert_eq!(reasons, [""; 0]);
    let rows = pipe.kafka.values(&pipe.output);
    assert_eq!(
        rows.iter()
            .filter_map(|row| row.splitn(3, ',').nth(2))
            .collect::<Vec<_>>(),
        [r#""a.b":2,"n":1}"#, r#""a.b":null,"n":3}"#]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_file_sink_reads_keys_or_paths_and_lenient_times() {
    let pipe = Pipe::new(Kafka::shared());
    let out = pipe.project.folder("out");
    let sink = "plugin: file, config: { directory: /out, prefix: '%F/{a.b}/o', time_field: t }, \
                grant: { folders: { /out: ./out } }";
    assert_eq!(run(&pipe, sink, "").await, [""; 0]);
    for (value, record) in ["2", "1", "3", "4"].into_iter().zip(RECORDS.lines()) {
        let file = out
            .join("2026-03-01")
            .join(value)
            .read_dir()
            .unwrap()
            .next()
            .unwrap()
            .unwrap();
        assert_eq!(
            std::fs::read_to_string(file.path()).unwrap().trim_end(),
            record
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_kafka_sink_reads_keys() {
    let pipe = Pipe::new(Kafka::shared());
    let reasons = run(&pipe, &pipe.sink("key_field: a.b"), "").await;
    assert!(
        matches!(&reasons[..], [nested] if nested.contains("no field a.b")),
        "{reasons:?}"
    );
    assert_eq!(
        pipe.kafka
            .read(&pipe.output)
            .into_iter()
            .filter_map(|record| record.key)
            .collect::<Vec<_>>(),
        ["1", "3", "4"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replayed_letter_keeps_its_key_and_headers() {
    let pipe = Pipe::new(Kafka::shared());
    let (dead, headers) = (
        pipe.project.folder("dead"),
        vec![
            ("a".to_owned(), Some("1".to_owned())),
            ("a".to_owned(), None),
        ],
    );
    pipe.kafka.write(
        &pipe.input,
        [Record {
            key: Some("k\0".into()),
            headers: headers.clone(),
            ..Record::of("broken")
        }],
    );
    let keys = format!("dead_letter: {{ {} }}", pipeline::letters_into_files());
    let config = pipe.config_of(
        &pipe.source("follow: false, format: json, validate: true"),
        &pipe.sink(""),
        &keys,
    );
    pipe.run_as_configured(0).await;
    for file in std::fs::read_dir(dead)
        .unwrap()
        .flatten()
        .filter(|file| !file.file_name().to_string_lossy().starts_with('.'))
    {
        std::fs::write(
            file.path(),
            std::fs::read_to_string(file.path())
                .unwrap()
                .replace("broken", "{}"),
        )
        .unwrap();
    }
    let end = weir_tests::host::weir(&config, &["replay", pipeline::PIPELINE]).await;
    assert_eq!(end.code, Some(0), "{end:?}");
    pipe.shows(1).await;
    let record = pipe.kafka.read(&pipe.output).remove(0);
    assert_eq!(
        (
            record.key.as_deref(),
            record.value.as_deref(),
            record.headers
        ),
        (Some("k\0"), Some("{}"), headers)
    );
}
