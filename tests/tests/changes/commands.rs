//! `weir check`, `weir run --dry` and `weir test` with change streams.

use weir_tests::changes::{Registry, recorded};
use weir_tests::host::{says, weir};
use weir_tests::kafka::Kafka;
use weir_tests::paths;
use weir_tests::pipeline::edit;
use weir_tests::project::Project;

use super::Stream;

const FILES: &str =
    "plugin: file, config: { directory: /out, prefix: o }, grant: { folders: { /out: . } }";

#[tokio::test(flavor = "multi_thread")]
async fn a_registry_with_tls_and_a_login_is_checked_and_serves_a_dry_run() {
    let stream = Stream::hard(1);
    let certificates = stream.db.folder();
    let registry = Registry::start(Some((&certificates, "weir:p@ss/wörd 1"))).with_recorded();
    let files = [
        "ca_file: @/ca.pem",
        "cert_file: @/client.pem",
        "key_file: @/client.key",
    ]
    .join(", ")
    .replace('@', certificates.to_str().unwrap());
    let source = format!(
        "format: registry, registry: {{ url: '{}', user: weir, password: 'not-this-one', {files} \
         }}",
        registry.url
    );
    let config = stream.configure_with(&source, FILES, "");
    let refused = weir(&config, &["check", "--connect"]).await;
    says(&refused.stderr, &["error[registry-refused]", "HTTP 401"]);
    assert!(!refused.stderr.contains("not-this-one"));
    edit(&config, "not-this-one", "p@ss/wörd 1");
    Kafka::shared().write_bytes(&stream.topic, recorded("avro.jsonl", "stock"));
    let dry = weir(&config, &["run", "--dry"]).await;
    says(
        &dry.stdout,
        &[
            r#"{"shop":"north","item":1,"count":6,"__deleted":false,"version":"#,
            r#"{"shop":"south","item":1,"__deleted":true,"#,
        ],
    );
    edit(
        &config,
        &format!("ca_file: {}/ca.pem, ", certificates.display()),
        "",
    );
    says(
        &weir(&config, &["check", "--connect"]).await.stderr,
        &["error[registry-refused]", "`ca_file`"],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_test_takes_events_and_the_check_warns_of_what_could_leave_wrong_rows() {
    let tables: Vec<String> = (0..10).map(|number| format!("T{number}")).collect();
    let doris = "plugin: doris, config: { fe: ['http://127.0.0.1:1'], database: shop, table: \
                 '${each}', user: u, deleted: __deleted }, grant: { http: ['127.0.0.1:1'] }";
    let source = "kafka: { brokers: ['127.0.0.1:1'], topics: [t], format: json, changes: \
                  debezium, metadata: { version: v } }";
    let test = "{ key: { id: 1 }, input: [{ op: c, after: { id: 0 } }, { id: 1 }, null], output: \
                { id: 1, __deleted: true, v: 3 }, rejected: 1 }";
    let pipelines = format!(
        "shop: {{ each: {tables:?}, source: {{ {source} }}, lanes: 5, sinks: {{ doris: {{ {doris} \
         }} }} }}\nlog: {{ source: {{ {source} }}, steps: [filter: .id != 0], sinks: {{ files: {{ \
         {FILES} }} }}, tests: [{test}] }}"
    );
    let project = Project::default();
    let config = project.config(&paths::steps(), &pipelines);
    let check = weir(&config, &["check"]).await;
    assert_eq!(check.code, Some(0), "{check:?}");
    says(
        &check.stderr,
        &["log: sink files deletes nothing", "decimals in base64"],
    );
    says(
        &check.stderr,
        &["10 sinks", "in 3m 20s", "label_num_threshold = 432000"],
    );
    let test = weir(&config, &["test"]).await;
    assert_eq!(test.code, Some(0), "{test:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_check_asks_for_a_version_only_if_the_sink_would_get_none() {
    let source = "kafka: { brokers: ['127.0.0.1:1'], topics: [t], format: connect-json, changes: \
                  debezium }";
    let sink = "plugin: clickhouse, config: { url: 'http://127.0.0.1:1', table: t, deleted: \
                __deleted, create: true }";
    let pipeline = format!("copy: {{ source: {{ {source} }}, sinks: {{ out: {{ {sink} }} }} }}");
    let project = Project::default();
    let config = project.config(&paths::steps(), &pipeline);
    let check = weir(&config, &["check"]).await;
    assert_eq!(check.code, Some(0), "{check:?}");

    // A `map` step could drop the version field, so with that step the source adds none by default.
    edit(&config, "sinks:", "steps: [map: .seen = true], sinks:");
    says(
        &weir(&config, &["check"]).await.stderr,
        &["error[plugin-refused]", "`version: __version` to the sink"],
    );
    let metadata = "debezium, metadata: { version: __version }";
    edit(&config, "debezium", metadata);
    edit(&config, "table: t", "table: t, version: __version");
    let check = weir(&config, &["check"]).await;
    assert_eq!(check.code, Some(0), "{check:?}");
}
