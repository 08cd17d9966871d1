//! `weir verify` on sinks that repeat the mistakes of public connectors.
//!
//! The mistakes were chosen from bug reports, without regard to the suite's test cases. All sinks
//! of a pattern get the same ordinary `verify.yaml`. Each mistake is a test of its own, so
//! `make test-faults-long ONLY=mistakes::faults_long::NAME` runs one.

use weir_tests::bulk_store::BulkStore;
use weir_tests::paths;
use weir_tests::project::Project;

use crate::conformance::verification::{Verification, verify};

/// The SDK's pattern that a sink is built on.
#[derive(Clone, Copy)]
enum Pattern {
    Changes,
    Keyed,
    Simple,
}

/// Runs the whole suite against an empty store. `mistake` is the value of the sink's option.
async fn run(pattern: Pattern, mistake: Option<&str>) -> Verification {
    let store = BulkStore::start();
    let address = store.address();
    let read = store.command("/rows");
    let failure = |kind: &str| {
        let start = store.command(&format!("/fail/{kind}/1000"));
        let stop = store.command("/heal");
        format!("  - {{ kind: {kind}, start: {start}, stop: {stop} }}")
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
        "failures:".to_owned(),
        failure("transient"),
        failure("permanent"),
        format!("read: {read}"),
        types.to_owned(),
    ];
    let project = Project::default();
    let config = project.write("verify.yaml", lines.join("\n"));
    let plugin = paths::test_guests().join(plugin);
    let plugin = plugin.to_str().unwrap();
    verify(&[plugin, "--config", config.to_str().unwrap()]).await
}

async fn assert_passes(pattern: Pattern) {
    let run = run(pattern, None).await;
    assert_eq!(run.code, Some(0), "\n{}{}", run.stdout, run.stderr);
    assert!(!run.stderr.contains("`failures`"), "{}", run.stderr);
}

async fn assert_fails(test: &str, pattern: Pattern, source: &str) {
    let mistake = test.replace('_', "-");
    let run = run(pattern, Some(&mistake)).await;
    println!("{}{}", run.stdout, run.stderr);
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
        cuts_longs_to_ints, Changes, "ClickHouse/flink-connector-clickhouse#109";
        defers_throttled_items, Changes, "confluentinc/kafka-connect-elasticsearch#587";
        does_not_escape_deleted_ids, Changes, "ruflin/Elastica#321";
        does_not_flush_at_checkpoints, Simple, "itinycheng/flink-connector-clickhouse#156";
        drops_oversized_requests, Changes, "elastic/beats#29778";
        ignores_conflicts, Changes, "confluentinc/kafka-connect-elasticsearch#499";
        joins_key_columns, Changes, "dlt-hub/dlt#4274";
        lets_the_store_choose_ids, Keyed, "uken/fluent-plugin-elasticsearch#318";
        omits_the_split_from_ids, Keyed, "svix/svix-webhooks#2429";
        rejects_throttled_items, Changes, "neo4j/neo4j-kafka-connector#729";
        replaces_non_ascii_characters, Simple, "apache/doris#66771";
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
