//! With `--log-format json`, the lines that explain why a run has ended are JSON too.

use std::path::Path;

use serde_json::Value;
use weir_tests::host::{Host, weir};
use weir_tests::pipeline::edit;
use weir_tests::project::Project;

use crate::end_to_end::fixture::{files_config, files_show};

/// Runs a configuration to its end, checks that all of stderr is JSON, and returns those lines.
async fn log_of_run(config: &Path, exit_code: i32) -> Vec<Value> {
    let end = weir(config, &["run", "--no-wait", "--log-format", "json"]).await;
    assert_eq!(end.code, Some(exit_code), "{end:?}");
    let parse = |line: &str| {
        let object: Value = serde_json::from_str(line).expect(line);
        for field in ["timestamp", "level", "message"] {
            assert!(object[field].is_string(), "{line}");
        }
        object
    };
    end.stderr.lines().map(parse).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_summary_and_the_error_of_a_stopped_pipeline_are_json() {
    let project = Project::default();
    project.write("a.jsonl", "no json\n");
    let config = files_config(
        &project,
        "file: { path: a.jsonl, format: json, validate: true }",
    );
    let log = log_of_run(&config, 5).await;
    let [.., summary, error] = log.as_slice() else {
        panic!("{log:?}")
    };
    assert!(
        summary["message"]
            .as_str()
            .unwrap()
            .starts_with("orders: stopped")
    );
    assert_eq!([&summary["level"], &error["level"]], ["INFO", "ERROR"]);
    assert!(error["code"].as_str().unwrap().starts_with("source-"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_final_error_and_each_mistake_in_the_configuration_are_json() {
    let project = Project::default();
    project.write("a.jsonl", "{\"id\":1}\n");
    let config = files_config(
        &project,
        "file: { path: a.jsonl, format: json, follow: true }",
    );
    let _holder = Host::start(&config, &[]);
    files_show(&project, 1).await;
    assert_eq!(
        log_of_run(&config, 4).await.last().unwrap()["code"],
        "lease-held"
    );

    edit(
        &config,
        "pipelines:\n",
        "colour: red\nsize: 3\npipelines:\n",
    );
    let log = log_of_run(&config, 3).await;
    assert_eq!(log.len(), 2, "{log:?}");
    for mistake in log {
        assert_eq!(mistake["file"], config.to_str().unwrap());
        assert!(
            mistake["line"].is_u64() && mistake["help"].is_string(),
            "{mistake}"
        );
    }
}
