//! `weir verify` on sinks that repeat the mistakes of public connectors.
//!
//! The mistakes were chosen from bug reports, without regard to the suite's test cases. All sinks
//! of a pattern get the same ordinary `verify.yaml`. Each mistake is a test of its own, so
//! `make test-faults-long ONLY=mistakes::faults_long::NAME` runs one.

use weir_tests::bulk_store::BulkStore;
use weir_tests::paths;
use weir_tests::project::Project;

use crate::conformance::verification::{HISTORIES, Verification, verify};

/// The SDK's pattern that a sink is built on.
#[derive(Clone, Copy)]
enum Pattern {
    Changes,
    Keyed,
    Simple,
}

/// How a `verify.yaml` makes single items fail.
#[derive(Clone, Copy)]
enum Failures {
    /// The store fails all items or a few, between two commands.
    Commands,
    /// The suite responds in place of the store.
    Responses,
}

/// Runs the suite against an empty store. `mistake` is the value of the sink's option.
async fn run(
    pattern: Pattern,
    mistake: Option<&str>,
    failures: Failures,
    flags: &[&str],
) -> Verification {
    let store = BulkStore::start();
    let address = store.address();
    let read = store.command("/rows");
    let commands = |kind: &str, items: &str| {
        let start = store.command(&format!("/fail/{kind}/{items}"));
        let stop = store.command("/heal");
        format!("{{ kind: {kind}, start: {start}, stop: {stop} }}")
    };
    let response = |kind: &str, status: u16| {
        format!("{{ kind: {kind}, response: {{ status: 200, body: '[{status}]' }} }}")
    };
    let failures = match failures {
        Failures::Commands => vec![
            commands("transient", "1000"),
            commands("transient", "3/after/70"),
            commands("permanent", "1000"),
        ],
        Failures::Responses => vec![response("transient", 429), response("permanent", 409)],
    };
    let mistake = mistake.map_or(String::new(), |name| format!(", mistake: {name}"));
    let (plugin, deleted, types) = match pattern {
        Pattern::Changes => (
            "mistaken-sink.wasm",
            ", deleted: __deleted",
            "types: { shop: string key, id: long key }",
        ),
        Pattern::Keyed => ("mistaken-keyed.wasm", "", ""),
        Pattern::Simple => ("mistaken-simple.wasm", "", ""),
    };
    let lines = [
        format!("config: {{ server: '{address}'{mistake}{deleted} }}"),
        format!("grant: {{ http: ['{address}'] }}"),
        "limits: { call: 120s }".to_owned(),
        "refused: { quantity: -1 }".to_owned(),
        format!("failures: [{}]", failures.join(", ")),
        format!("read: {read}"),
        types.to_owned(),
    ];
    let project = Project::default();
    let config = project.write("verify.yaml", lines.join("\n"));
    let plugin = paths::test_guests().join(plugin);
    let plugin = plugin.to_str().unwrap();
    verify(&[&[plugin, "--config", config.to_str().unwrap()], flags].concat()).await
}

async fn assert_passes(pattern: Pattern) {
    let run = run(pattern, None, Failures::Commands, &[]).await;
    assert_eq!(run.code, Some(0), "\n{}{}", run.stdout, run.stderr);
    // The sink retries the few throttled items of the second entry by itself.
    for entry in ["entry 1", "entry 3", "no such entry"] {
        assert!(!run.stderr.contains(entry), "{}", run.stderr);
    }
}

async fn assert_fails(test: &str, pattern: Pattern, source: &str) {
    let mistake = test.replace('_', "-");
    let run = run(pattern, Some(&mistake), Failures::Commands, &[]).await;
    assert_eq!(
        run.code,
        Some(7),
        "weir verify misses {mistake}, from {source}:\n{}{}",
        run.stdout,
        run.stderr
    );
}

/// Defines a test for each row: the mistake, the sink's pattern, and the report or fix on GitHub.
macro_rules! mistakes {
    ($($name:ident, $pattern:ident, $source:literal;)*) => {$(
        #[tokio::test(flavor = "multi_thread")]
        async fn $name() {
            assert_fails(stringify!($name), Pattern::$pattern, $source).await;
        }
    )*};
}

mod faults_long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_described_response_finds_the_mistakes_about_one_item() {
        let flags = ["--only", HISTORIES, "--json"];
        for (mistake, code) in [
            (None, 0),
            (Some("rejects-throttled-items"), 7),
            (Some("ignores-conflicts"), 7),
        ] {
            let run = run(Pattern::Changes, mistake, Failures::Responses, &flags).await;
            assert_eq!(run.code, Some(code), "{mistake:?}: {run:#?}");
            let gaps = run.not_checked();
            assert!(
                gaps.iter().any(|it| it.contains("some items fail")),
                "{run:#?}"
            );
            assert!(!gaps.iter().any(|it| it.contains("failures")), "{run:#?}");
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_changes_sink_passes_without_a_mistake() {
        assert_passes(Pattern::Changes).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_keyed_sink_passes_without_a_mistake() {
        assert_passes(Pattern::Keyed).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_simple_sink_passes_without_a_mistake() {
        assert_passes(Pattern::Simple).await;
    }

    // `tests/guests/mistaken-client/src/mistake.rs` describes each mistake.
    mistakes! {
        caches_columns, Changes, "Altinity/clickhouse-sink-connector#924";
        cuts_long_strings, Changes, "confluentinc/kafka-connect-jdbc#363";
        cuts_longs_to_ints, Changes, "ClickHouse/flink-connector-clickhouse#109";
        defers_throttled_items, Changes, "confluentinc/kafka-connect-elasticsearch#587";
        does_not_escape_deleted_ids, Changes, "ruflin/Elastica#321";
        does_not_flush_at_checkpoints, Simple, "itinycheng/flink-connector-clickhouse#156";
        drops_items_after_an_oversized_one, Keyed, "open-telemetry/opentelemetry-collector#15936";
        drops_leading_zeros_of_fractions, Changes, "wepay/kafka-connect-bigquery#287";
        drops_oversized_requests, Changes, "elastic/beats#29778";
        drops_throttled_items, Changes, "vectordotdev/vector#2968";
        ignores_conflicts, Changes, "confluentinc/kafka-connect-elasticsearch#499";
        ignores_item_statuses, Simple, "elastic/logstash#1631";
        joins_key_columns, Changes, "dlt-hub/dlt#4274";
        lets_the_store_choose_ids, Keyed, "uken/fluent-plugin-elasticsearch#318";
        miscounts_after_a_retry, Changes, "apache/beam#39999";
        miscounts_after_skipped_records, Keyed, "uken/fluent-plugin-elasticsearch#437";
        omits_the_split_from_ids, Keyed, "svix/svix-webhooks#2429";
        rejects_the_whole_request, Changes, "confluentinc/kafka-connect-elasticsearch#447";
        rejects_throttled_items, Changes, "neo4j/neo4j-kafka-connector#729";
        replaces_non_ascii_characters, Simple, "apache/doris#66771";
        replaces_nulls_with_defaults, Changes, "confluentinc/kafka-connect-jdbc#1433";
        reports_one_failed_request, Changes, "mapbox/dyno#80";
        retries_an_empty_buffer, Simple, "turbolytics/sql-flow#220";
        retries_the_wrong_items, Changes, "apache/beam#20891";
        rounds_decimals, Changes, "confluentinc/kafka-connect-elasticsearch#654";
        rounds_nested_integers, Changes, "xataio/pgstream#686";
        succeeds_after_the_last_retry, Changes, "ClickHouse/flink-connector-clickhouse#117";
        takes_columns_from_the_first_row, Changes, "drt-hub/drt#1091";
        trims_strings, Changes, "airbytehq/airbyte#77795";
        writes_empty_strings_as_nulls, Changes, "airbytehq/airbyte#82729";
    }
}
