//! Step plugins in the sandbox: their limits, and the validation of their answers.

use std::time::Duration;

use crate::support::{component, engine};
use serde_json::{Value, json};
use weir_engine::{Limits, StepPlugin, StepSetup};
use weir_records::sink::MAX_REASON_BYTES;
use weir_records::source::{MAX_RECORD_BYTES, SourceError};
use weir_records::step::Passed;
use weir_records::{Column, Format, Input, codes};

const UNRULY: &str = "test-guests/unruly-step.wasm";
const LINES: Input = Input {
    format: Format::Lines,
    columns: Vec::new(),
};

async fn unruly() -> StepPlugin {
    static PLUGIN: tokio::sync::OnceCell<StepPlugin> = tokio::sync::OnceCell::const_new();
    PLUGIN
        .get_or_init(|| async { engine().await.load_step(&component(UNRULY)).await.unwrap() })
        .await
        .clone()
}

fn setup(config: Value) -> StepSetup {
    StepSetup {
        pipeline: "orders".into(),
        name: "step 1".into(),
        is_filter: false,
        config_json: config.to_string(),
        limits: Limits::default(),
    }
}

async fn apply(config: Value, records: &[Option<&str>]) -> Result<Passed, SourceError> {
    let records: Column = records
        .iter()
        .map(|record| record.map(str::as_bytes))
        .collect();
    unruly()
        .await
        .step(setup(config))
        .open(&LINES)
        .await?
        .apply(&records)
        .await
}

#[tokio::test]
async fn null_and_empty_records_line_feeds_and_the_longest_record_pass() {
    let longest = "x".repeat(MAX_RECORD_BYTES);
    let records = [None, Some(""), Some("a\nb"), None, Some(longest.as_str())];
    let passed = apply(json!({}), &records).await.unwrap();
    assert!(
        passed
            .values
            .values()
            .eq(records.map(|record| record.map(str::as_bytes)))
    );
    assert_eq!(passed.origins, [0, 1, 2, 3, 4]);
}

#[tokio::test]
async fn a_step_is_not_a_sink_and_a_sink_is_not_a_step() {
    let engine = engine().await;
    let error = engine.load(&component(UNRULY)).await.unwrap_err();
    assert!(
        error.to_string().contains("a step plugin, not a sink"),
        "{error}"
    );
    // Its `describe` would trap, so the engine refuses it before it runs.
    let error = engine
        .load_step(&component("test-guests/describe-trap.wasm"))
        .await
        .unwrap_err();
    assert!(
        error.to_string().contains("a sink plugin, not a step"),
        "{error}"
    );
}

#[tokio::test]
async fn a_malformed_answer_is_refused() {
    let answer = codes::PLUGIN_ANSWER;
    let rejection = codes::PLUGIN_REJECTION;
    for (given, code, words) in [
        (json!({ "bytes": "ab" }), answer, "`ends`"),
        (
            json!({ "bytes": "ab", "ends": [3], "origins": [0] }),
            answer,
            "`ends`",
        ),
        (
            json!({ "bytes": "ab", "ends": [3, 2], "origins": [0, 1] }),
            answer,
            "`ends`",
        ),
        (
            json!({ "bytes": "ab", "ends": [2], "origins": [0], "absent": [0] }),
            answer,
            "`absent` lists",
        ),
        (
            json!({ "ends": [0], "origins": [0], "absent": [1] }),
            answer,
            "`absent` lists",
        ),
        (
            json!({ "ends": [0], "origins": [0], "absent": [0, 0] }),
            answer,
            "`absent` must increase",
        ),
        (
            json!({ "ends": [0, 0], "origins": [0] }),
            answer,
            "1 origins for 2",
        ),
        (
            json!({ "ends": [0, 0], "origins": [1, 0] }),
            answer,
            "`origins` must never decrease",
        ),
        (
            json!({ "ends": [0], "origins": [2] }),
            answer,
            "record 2 (counted from 0), but the batch has 2",
        ),
        (
            json!({ "bytes": "a\n", "ends": [2], "origins": [0] }),
            answer,
            "line feed",
        ),
        (
            json!({ "rejected": [2] }),
            rejection,
            "record 2 of a batch of 2",
        ),
        (json!({ "rejected": [1, 0] }), rejection, "must increase"),
        (json!({ "rejected": [1, 1] }), rejection, "twice"),
        (
            json!({ "ends": [0], "origins": [1], "rejected": [1] }),
            rejection,
            "also returned output",
        ),
    ] {
        let error = apply(json!({ "answer": given }), &[Some("a"), Some("b\n")])
            .await
            .unwrap_err();
        assert!(
            error.code == code && !error.retry && error.message.contains(words),
            "{given}: {error:?}"
        );
    }
}

#[tokio::test]
async fn a_reason_is_cleaned_and_cut() {
    let passed = apply(
        json!({ "answer": { "rejected": [0], "reason": "\u{1b}[31m".repeat(1000) } }),
        &[Some("a")],
    )
    .await
    .unwrap();
    let reason = &passed.rejected[0].reason;
    assert!(
        reason.len() <= MAX_REASON_BYTES && reason.starts_with("\u{fffd}[31m"),
        "{reason}"
    );
}

#[tokio::test]
async fn each_failure_has_its_code() {
    for (breach, code, retry, words) in [
        ("traps", codes::PLUGIN_TRAP, true, "apply: it crashed"),
        ("hoards", codes::PLUGIN_MEMORY, false, "of the step"),
        (
            "refuses",
            codes::STEP_REFUSED,
            false,
            "apply: as the config says",
        ),
        (
            "says-csv",
            codes::PLUGIN_ANSWER,
            false,
            "without column names",
        ),
        ("says-one-column", codes::PLUGIN_ANSWER, false, "is not CSV"),
        (
            "says-huge-header",
            codes::PLUGIN_ANSWER,
            false,
            "more than 1048576 bytes",
        ),
    ] {
        let error = apply(json!({ "breach": breach }), &[Some("a")])
            .await
            .unwrap_err();
        assert!(
            error.code == code && error.retry == retry && error.message.contains(words),
            "{breach}: {error:?}"
        );
    }
}

#[tokio::test]
async fn an_endless_loop_ends_its_instance() {
    let mut setup = setup(json!({ "breach": "spins" }));
    setup.limits.call = Duration::from_secs(2);
    let mut step = unruly().await.open(&setup, &LINES).await.unwrap();
    for code in [codes::PLUGIN_TIMEOUT, codes::PLUGIN_DEAD] {
        assert_eq!(
            step.call(&Column::default()).await.unwrap_err().code(),
            code
        );
    }
}

#[tokio::test]
async fn clocks_stand_still_and_every_instance_draws_the_same_numbers() {
    let output = async |breach| {
        apply(json!({ "breach": breach }), &[Some("a")])
            .await
            .unwrap()
            .values
            .bytes
    };
    assert_eq!(output("reads-clocks").await, "Ok(0ns) 0ns");
    assert_eq!(output("draws").await, output("draws").await);
}

#[tokio::test]
async fn a_span_is_fitted_to_the_config() {
    for (span, range) in [
        (("/map", 1, 3), Some(1..3)),
        (("/map", 2, 99), Some(1..4)),
        (("/map", 3, 0), Some(3..3)),
        (("/span", 1, 2), Some(0..0)),
        (("/missing", 0, 1), None),
    ] {
        let failed = unruly()
            .await
            .check(&setup(json!({ "map": "aüb", "span": span })), &LINES)
            .await
            .unwrap_err();
        assert_eq!(
            (failed.error.code(), failed.span.map(|span| span.range)),
            (codes::STEP_REFUSED, range),
            "{span:?}"
        );
    }
}
