//! `weir flink` with a script in the place of Flink's command. The script keeps what it is given.

use std::os::unix::fs::PermissionsExt as _;

use weir_tests::host::{CommandEnd, Host, says, weir};
use weir_tests::kafka::{Kafka, Pipe, Record};
use weir_tests::paths;
use weir_tests::project::Project;

const FLINK: &str = r#"#!/bin/bash
cd "$(dirname "$0")/.." || exit
if [ "$1" = list ]; then cat jobs 2>/dev/null; exit 0; fi
if [ -e "fail-${*: -2:1}" ]; then echo "Caused by: no way" >&2; exit 1; fi
{ echo "$*"; cat "${*: -1}"; } > given
echo "Job has been submitted with JobID 42"
"#;

async fn submit(project: &Project, flags: &[&str]) -> CommandEnd {
    if !project.join("bin").exists() {
        project.folder("bin");
        std::fs::set_permissions(
            project.write("bin/flink", FLINK),
            std::fs::Permissions::from_mode(0o755),
        )
        .unwrap();
    }
    let (home, jar) = (
        project.path().display().to_string(),
        project.write("weir-flink.jar", "").display().to_string(),
    );
    weir(
        &project.join("weir.yaml"),
        &[
            &["flink", "submit", "--flink-home", &home, "--jar", &jar],
            flags,
        ]
        .concat(),
    )
    .await
}

/// Returns the arguments and the description that Flink got.
async fn submitted(project: &Project, flags: &[&str]) -> String {
    let end = submit(project, flags).await;
    assert_eq!(
        (end.code, end.stdout.as_str()),
        (Some(0), "42\n"),
        "{}",
        end.stderr
    );
    std::fs::read_to_string(project.join("given")).unwrap()
}

async fn refused(project: &Project, flags: &[&str], parts: &[&str]) {
    let end = submit(project, flags).await;
    assert_ne!(end.code, Some(0));
    says(&end.stderr, parts);
}

fn configure(pipe: &Pipe<'_>, keys: &str) {
    let (source, sink) = (
        pipe.source(keys),
        "plugin: file, config: { directory: /out, prefix: '${file:secret}' }, grant: { folders: { \
         /out: ./out } }",
    );
    pipe.project.folder("out");
    pipe.project.write("secret", "hunter2");
    pipe.project.config(
        &paths::plugins(),
        &format!("orders: {{ source: {{ {source} }}, sinks: {{ out: {{ {sink} }} }} }}"),
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_starts_at_the_ledgers_offsets_and_hosts_refuse_the_pipeline_until_it_is_reverted() {
    let pipe = Pipe::new(Kafka::shared());
    let (project, offset) = (&pipe.project, format!("\noffset.{}.0=3\n", pipe.input));
    pipe.kafka.write(&pipe.input, (0..3).map(Record::of));
    configure(&pipe, "follow: false, format: lines");
    project.run(0).await;
    pipe.kafka.write(&pipe.input, (3..5).map(Record::of));
    refused(
        project,
        &["--savepoint", "/old"],
        &["move-not-possible", "has not moved"],
    )
    .await;
    project.write("fail-check", "");
    refused(
        project,
        &[],
        &["flink-refused", "nothing was changed", "no way"],
    )
    .await;
    std::fs::rename(project.join("fail-check"), project.join("fail-run")).unwrap();
    refused(project, &[], &["flink-refused", "--again"]).await;
    std::fs::remove_file(project.join("fail-run")).unwrap();

    says(&project.run(5).await, &["pipeline-moved"]);
    refused(project, &[], &["move-not-possible", "--savepoint"]).await;
    let given = submitted(project, &["--again", "--parallelism", "7"]).await;
    says(
        &given,
        &[
            &offset,
            "-Dparallelism.default=7",
            "RETAIN_ON_CANCELLATION",
            "kafka.isolation.level=read_committed",
            "secret}",
        ],
    );
    assert!(!given.contains("hunter2"), "{given}");
    says(
        &submitted(project, &["--savepoint", "/new"]).await,
        &["-s file:///new"],
    );
    project.write(
        "jobs",
        "01.03.2026 12:00:00 : 42 : weir-orders (RESTARTING)\n",
    );
    refused(project, &["--savepoint", "/new"], &["still has a job"]).await;
    project.write("jobs", "");

    assert_eq!(
        weir(
            &project.join("weir.yaml"),
            &["flink", "revert", "orders", "--yes"]
        )
        .await
        .code,
        Some(0)
    );
    says(&project.run(0).await, &["orders: done, 2 records read"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_pipeline_keeps_the_offsets_that_were_the_latest_at_its_first_submit() {
    let pipe = Pipe::new(Kafka::shared());
    let offset = format!("\noffset.{}.0=2\n", pipe.input);
    configure(&pipe, "start: latest, format: lines");
    for flags in [&[][..], &["--again"]] {
        pipe.kafka.write(&pipe.input, (0..2).map(Record::of));
        says(&submitted(&pipe.project, flags).await, &[&offset]);
    }
    pipe.kafka.delete_before(&pipe.input, 3);
    refused(&pipe.project, &["--again"], &["kafka-records-gone"]).await;
    pipe.kafka.delete(&pipe.input);
    pipe.kafka.create(&pipe.input, 1, &[]);
    refused(&pipe.project, &["--again"], &["kafka-topic-replaced"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_pipeline_of_each_moves_with_its_own_name() {
    let pipe = Pipe::new(Kafka::shared());
    let (name, source) = (
        &pipe.input,
        pipe.kafka.source("topics: ['${each}'], format: lines"),
    );
    let sink = "plugin: file, config: { directory: /out, prefix: 'of-${each}' }, grant: { \
                folders: { /out: ./out } }";
    pipe.project.folder("out");
    let pipeline = format!(
        "shop: {{ each: ['{name}', other], source: {{ {source} }}, sinks: {{ out: {{ {sink} }} }} \
         }}"
    );
    pipe.project.config(&paths::plugins(), &pipeline);
    let given = submitted(&pipe.project, &["--pipeline", &format!("shop-{name}")]).await;
    says(
        &given,
        &[&format!("\ntopics={name}\n"), &format!("of-{name}")],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_or_killed_host_keeps_its_pipeline() {
    let pipe = Pipe::new(Kafka::shared());
    configure(&pipe, "format: lines");
    let mut host = Host::start(&pipe.project.join("weir.yaml"), &[]);
    host.says("generation raised").await;
    refused(&pipe.project, &[], &["lease-held"]).await;
    host.kill().await;
    refused(
        &pipe.project,
        &[],
        &["move-not-possible", "may have left transactions"],
    )
    .await;
    assert!(!pipe.project.join("given").exists());
}

#[tokio::test]
async fn all_that_cannot_run_on_flink_is_refused_by_name_before_a_ledger_exists() {
    let project = Project::default();
    let source = "kafka: { brokers: ['127.0.0.1:1'], topics: [a], format: json }";
    let window = "time: t, steps: [{ window: { every: 1m, rows: { n: count }, late: drop } }]";
    project.quick_config(
        source,
        "plugin: file, config: { directory: /out }",
        &format!("{window}, delivery: at-most-once"),
    );
    let named = [
        "`window` cannot",
        "Flink SQL",
        "`records` cannot",
        "`at-most-once`",
    ];
    refused(&project, &[], &named).await;
    project.quick_config(
        "generate: { records: 1 }",
        "plugin: file, config: { directory: /out }",
        "",
    );
    refused(
        &project,
        &[],
        &["config-not-on-flink", "`generate` cannot run on Flink"],
    )
    .await;
    assert!(!project.join("weir.db").exists());
}

mod servers_long {
    use super::*;

    /// The job's graph is made of the description alone.
    #[tokio::test(flavor = "multi_thread")]
    async fn the_description_has_no_secret_of_the_source() {
        let pipe = crate::kafka::access::secure_pipe();
        let password = std::fs::read_to_string(pipe.kafka.folder.join("password")).unwrap();
        pipe.project.write("secret", &password);
        let keys = "tls: true, ca_file: ca.pem, cert_file: client.pem, key_file: client.key, sasl: { mechanism: PLAIN, user: weir, password: '${file:secret}' }, \
                format: registry, registry: { url: 'https://127.0.0.1:1', user: weir, password: '${file:secret}' }";
        let source = format!(
            "kafka: {{ brokers: ['{}'], topics: [{}], {keys} }}",
            pipe.kafka.secure[1], pipe.input
        );
        pipe.project.config(
            &paths::plugins(),
            &format!(
                "orders: {{ source: {{ {source} }}, sinks: {{ out: {{ {} }} }} }}",
                pipe.sink("")
            ),
        );
        let given = submitted(&pipe.project, &[]).await;
        assert!(
            given.contains("secret}") && !given.contains(&password) && !given.contains("PRIVATE"),
            "{given}"
        );
    }
}
