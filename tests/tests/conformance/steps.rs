//! The shipped step and the examples pass every case, and each breach fails the case for it.

use std::path::Path;

use weir_tests::paths;
use weir_tests::project::Project;

use crate::conformance::verification::{Verification, components, step_cases, verify};

const HEADER: &str = "a-step-opens-before-the-csv-header-is-read";

async fn run(plugin: &Path, config: &str, more: &[&str]) -> Verification {
    let project = Project::default();
    let config = project.write("verify.yaml", config);
    verify(
        &[
            &[
                plugin.to_str().unwrap(),
                "--config",
                config.to_str().unwrap(),
            ],
            more,
        ]
        .concat(),
    )
    .await
}

async fn unruly(config: &str, more: &[&str]) -> Verification {
    run(&paths::test_guests().join("unruly-step.wasm"), config, more).await
}

async fn passes(plugin: &Path, config: &str, format: &str) {
    let run = run(
        plugin,
        &format!("config: {config}\ninput: {{ format: {format} }}\n"),
        &["--json"],
    )
    .await;
    let mut expected = step_cases().await;
    expected.retain(|case| format == "csv" || case != HEADER);
    assert_eq!(
        (run.code, run.cases("passed")),
        (Some(0), expected),
        "{config}, {format}: {run:#?}"
    );
    let [formats] = run.not_checked().try_into().unwrap();
    assert!(
        formats.contains("`json`") != (format == "json")
            && !formats.contains(&format!("`{format}`")),
        "{formats}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_in_rust() {
    passes(
        &paths::guests().join("words-rust.wasm"),
        "{ min_length: 2 }",
        "lines",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_unruly_step_passes_without_a_breach() {
    for format in ["csv", "opaque"] {
        passes(&paths::test_guests().join("unruly-step.wasm"), "{}", format).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_breach_fails_its_case() {
    for (config, case, words) in [
        (
            "breach: needs-header",
            "opens-before-the-csv-header-is-read",
            "as the config says",
        ),
        (
            "breach: says-json",
            "answers-in-its-output-format",
            "expected  one JSON value",
        ),
        (
            "breach: says-one-column",
            "answers-in-its-output-format",
            "expected  one CSV row",
        ),
        (
            "answer: { ends: [0, 0], origins: [1, 0] }",
            "answers-in-its-output-format",
            "plugin-answer",
        ),
        (
            "breach: traps",
            "answers-in-its-output-format",
            "log       as the config says",
        ),
        (
            "breach: refuses-empty",
            "takes-an-empty-batch",
            "a batch of 0",
        ),
        (
            "breach: forgets-nulls",
            "passes-null-records-unchanged",
            "expected  null",
        ),
        (
            "breach: refuses-bad-bytes",
            "survives-bad-bytes",
            "a batch of 1\n",
        ),
        (
            "breach: refuses-large",
            "takes-the-largest-batch",
            "a batch of 65536",
        ),
        (
            "breach: counts",
            "gives-the-same-result-again",
            "answered  `32`",
        ),
        (
            "breach: counts",
            "gives-the-same-result-in-a-new-instance",
            "expected  `16`",
        ),
        (
            "breach: draws",
            "gives-the-same-result-in-a-new-instance",
            "begins in the middle",
        ),
        (
            "breach: counts-in-batch",
            "gives-the-same-result-for-any-cut-into-batches",
            "in batches of 1",
        ),
        (
            "breach: counts-in-batch",
            "gives-the-same-result-in-any-order",
            "in reverse order",
        ),
    ] {
        let config = format!(
            "config: {{ {config} }}\ninput: {{ format: csv, columns: [id, name], records: \
             ['1,one', '2,two'] }}\n"
        );
        let run = unruly(&config, &["--only", &format!("a-step-{case}")]).await;
        assert!(
            run.code == Some(7) && run.stdout.starts_with("FAILED") && run.stdout.contains(words),
            "{config}{run:#?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn samples_without_output_prove_nothing_about_the_format() {
    let run = unruly(
        "config: { answer: {} }",
        &["--only", "a-step-answers-in-its-output-format"],
    )
    .await;
    assert!(
        run.stdout.starts_with("not applicable") && run.stdout.contains("write other records"),
        "{run:#?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn bad_use_is_told_with_a_code() {
    for (config, case, code, words) in [
        (
            "grant: { folders: { /out: . } }",
            HEADER,
            3,
            "verify.yaml:1:1: error[config-unknown-key]",
        ),
        (
            "config: { breach: [] }",
            HEADER,
            3,
            "error[config-plugin-refuses]",
        ),
        (
            "config: { breach: needs-header }",
            HEADER,
            7,
            "error[verify-target]: the step does not open",
        ),
        (
            "config: {}",
            "a-probe-writes-nothing",
            2,
            "there is no case `a-probe-writes-nothing` for a step",
        ),
    ] {
        let run = unruly(config, &["--only", case]).await;
        assert!(
            run.code == Some(code) && run.stderr.contains(words),
            "{config}: {run:#?}"
        );
    }
}

mod with_all_plugins {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn the_example_in_python() {
        passes(
            &paths::guests().join("words-python.wasm"),
            "{ min_length: 2 }",
            "lines",
        )
        .await;
    }
}

mod with_vrl {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn vrl_filters_and_maps_each_format() {
        assert_eq!(
            components(&paths::steps()),
            ["vrl"],
            "a shipped step has no test here"
        );
        for format in ["json", "csv", "lines"] {
            for config in [
                r#"{ filter: 'contains(encode_json(.), "77")' }"#,
                "{ map: .seen = true }",
            ] {
                passes(&paths::steps().join("vrl.wasm"), config, format).await;
            }
        }
    }
}
