//! One sink in five languages, on a real server.

use std::path::PathBuf;

use weir_tests::compare::Records;
use weir_tests::host::{Host, eventually, says};
use weir_tests::languages::{LANGUAGES, block_of_the_page, run_with_kills, slow_pipeline};
use weir_tests::project::Project;
use weir_tests::valkey::{LIST, Valkey};
use weir_tests::{orders, paths, pipeline};

fn example(language: &str) -> PathBuf {
    paths::guests().join(format!("valkey-{language}.wasm"))
}

/// A project whose plugin `valkey` is the example in a language.
fn project_with(language: &str) -> Project {
    let project = Project::default();
    std::fs::copy(
        example(language),
        project.folder("plugins").join("valkey.wasm"),
    )
    .unwrap();
    project
}

#[track_caller]
fn assert_exactly_once(valkey: &Valkey, read: &Records) {
    let compared = read.compare(&valkey.visible(read));
    assert_eq!(
        (compared.missing, compared.duplicated, valkey.staged()),
        (0, 0, Vec::new())
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn each_example_delivers_each_record_once_through_kills() {
    for language in LANGUAGES {
        let (valkey, project) = (Valkey::start(), project_with(language));
        let config = project.config(
            &project.join("plugins"),
            &slow_pipeline(&format!("plugin: valkey, {}", valkey.sink())),
        );
        assert_exactly_once(&valkey, &run_with_kills(&config, || valkey.count()).await);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copied_file_replaces_a_sink_under_load() {
    const RECORDS: u64 = 200_000;
    const RATE: &str = ", rate: 1000";
    let (valkey, project) = (Valkey::start(), project_with("typescript"));
    let source = format!(
        "source: {{ generate: {{ records: {RECORDS}{RATE} }} }}, checkpoint: {{ interval: 50ms }}"
    );
    let sinks = format!("sinks: {{ out: {{ plugin: valkey, {} }} }}", valkey.sink());
    let config = project.config(
        &project.join("plugins"),
        &format!("orders: {{ {source}, {sinks} }}"),
    );
    let mut host = Host::start(&config, &["--watch"]);
    for (done, language) in LANGUAGES.into_iter().enumerate() {
        let before = valkey.count();
        host.runs_until("the sink writes", async || valkey.count() > before + 200)
            .await;
        std::fs::copy(example(language), project.join("plugins/valkey.wasm")).unwrap();
        eventually(
            &format!("the host loads the sink in {language}"),
            async || {
                host.read_log()
                    .matches(r#"changed_plugins=["valkey"]"#)
                    .count()
                    > done
            },
        )
        .await;
    }
    assert!(
        valkey.count() < RECORDS,
        "the source ended before the last change"
    );
    pipeline::edit(&config, RATE, "");
    let end = host.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    assert_exactly_once(&valkey, &orders::first(RECORDS).await);
}

/// The list has another type at first, so the server refuses the script.
#[tokio::test(flavor = "multi_thread")]
async fn the_records_show_after_a_failed_commit() {
    for language in LANGUAGES {
        let (valkey, project) = (Valkey::start(), project_with(language));
        valkey.call(&["SET", LIST, "text"], |_| {});
        let sinks = format!("sinks: {{ out: {{ plugin: valkey, {} }} }}", valkey.sink());
        let config = project.config(
            &project.join("plugins"),
            &format!("orders: {{ source: {{ generate: {{ records: 100 }} }}, {sinks} }}"),
        );
        let host = Host::start(&config, &[]);
        host.says("WRONGTYPE").await;
        valkey.call(&["DEL", LIST], |_| {});
        let end = host.wait().await;
        assert_eq!(end.code, Some(0), "{language}: {}", end.log);
        assert!(!end.log.contains("repair"), "{language}: {}", end.log);
        assert_exactly_once(&valkey, &orders::first(100).await);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_grant_shows_the_line_to_add() {
    let valkey = Valkey::start();
    for language in LANGUAGES {
        let project = project_with(language);
        let sink = valkey.sink().replace(
            &format!("tcp: ['{}']", valkey.address),
            "tcp: ['127.0.0.1:1']",
        );
        let pipeline = format!(
            "orders: {{ source: {{ generate: {{}} }}, sinks: {{ out: {{ plugin: valkey, {sink} }} \
             }} }}"
        );
        let end = weir_tests::host::weir(
            &project.config(&project.join("plugins"), &pipeline),
            &["check", "--connect"],
        )
        .await;
        assert_ne!(end.code, Some(0), "{language}: {end:?}");
        says(
            &(end.stdout + &end.stderr),
            &[&format!("grant: {{ tcp: [\"{}\"] }}", valkey.address)],
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_sink_and_the_pipeline_of_the_page_work() {
    let source =
        std::fs::read_to_string(paths::root().join("guest-examples/valkey-python/sink.py"))
            .unwrap();
    assert_eq!(block_of_the_page("python"), source);
    let (valkey, project) = (Valkey::start(), Project::default());
    std::fs::copy(
        example("python"),
        project.folder("plugins").join("orders.wasm"),
    )
    .unwrap();
    project.write(
        "weir.yaml",
        block_of_the_page("yaml").replace("127.0.0.1:6379", &valkey.address),
    );
    project.run(0).await;
    assert_exactly_once(&valkey, &orders::first(10_000).await);
}
