//! The examples in Java and Kotlin, which have no SDK.

mod doris;

use std::fs;

use serde_json::json;
use weir_tests::host::{Host, HostEnd, says};
use weir_tests::languages::{run, shell};
use weir_tests::project::Project;
use weir_tests::webhook::{Reply, Webhook};
use weir_tests::{orders, paths};

use crate::languages::folder_sink::{delivers_once_and_passes_verify, passes_verify};

/// So many that a request's body needs several writes.
const RECORDS: u64 = 500;

async fn writes_files(name: &str) {
    let plugin = paths::guests().join(format!("{name}.wasm"));
    delivers_once_and_passes_verify(&plugin, &json!({ "directory": "/out" })).await;

    // These records are near the largest size, and together they make the garbage collector run
    // several times. `weir verify` allocates too little for that.
    let input: String = ["a", "b", "c", "d"]
        .map(|letter| letter.repeat(30 << 20) + "\nshort\n")
        .concat();
    let project = Project::default();
    let out = project.folder("out");
    project.write("in.txt", &input);
    let pipeline = format!(
        "source: {{ file: {{ path: in.txt, format: lines, max_record_bytes: 32MiB }} }}, restart: \
         {{ attempts: 0 }}, sinks: {{ out: {{ plugin: {name}, config: {{ directory: /out }}, \
         grant: {{ folders: {{ /out: ./out }} }} }} }}"
    );
    let end = run_pipeline(&project, name, &pipeline).await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    let output: String = fs::read_dir(out)
        .unwrap()
        .map(|entry| fs::read_to_string(entry.unwrap().path()).unwrap())
        .collect();
    assert!(sorted_lines(&output) == sorted_lines(&input));
}

fn sorted_lines(text: &str) -> Vec<&str> {
    let mut lines = Vec::from_iter(text.lines());
    lines.sort_unstable();
    lines
}

/// Runs a pipeline to its end. `pipeline` is the contents of a YAML flow mapping.
async fn run_pipeline(project: &Project, plugin: &str, pipeline: &str) -> HostEnd {
    let plugins = project.folder("plugins");
    let file = format!("{plugin}.wasm");
    fs::copy(paths::guests().join(&file), plugins.join(&file)).unwrap();
    let config = project.config(&plugins, &format!("orders: {{ {pipeline} }}"));
    Host::start(&config, &[]).wait().await
}

/// Sends the orders to `webhook` in a new pipeline, which makes three attempts.
async fn send_orders(name: &str, webhook: &Webhook) -> HostEnd {
    let pipeline = format!(
        "source: {{ generate: {{ records: {RECORDS} }} }}, delivery: at-least-once, restart: {{ \
         attempts: 2 }}, sinks: {{ out: {{ plugin: {name}, config: {{ url: '{}' }}, {} }} }}",
        webhook.url("/orders?shop=1"),
        webhook.grant()
    );
    run_pipeline(&Project::default(), name, &pipeline).await
}

async fn posts_to_a_server(name: &str) {
    let webhook = Webhook::start();
    webhook.reply(|number, _| match number {
        1 => Reply::status(503, "the queue is full"),
        2 => Reply::DropAnswer,
        _ => Reply::Accept,
    });
    let end = send_orders(name, &webhook).await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    says(
        &end.log,
        &["status 503: the queue is full", "the request failed"],
    );
    let compared = webhook.compare(&orders::first(RECORDS).await);
    assert_eq!(compared.missing, 0);
    let request = &webhook.requests()[0];
    assert_eq!(
        (&*request.method, &*request.path),
        ("POST", "/orders?shop=1")
    );
    assert_eq!(request.header("content-type"), Some("application/x-ndjson"));

    webhook.reply(|_, _| Reply::status(403, "no entry"));
    let end = send_orders(name, &webhook).await;
    says(&end.log, &["plugin-refused", "status 403: no entry"]);

    let webhook = Webhook::start();
    let setup = json!({
        "config": { "url": webhook.url("/orders") },
        "grant": { "http": [webhook.address] },
        "read": webhook.read_command(),
    });
    passes_verify(&paths::guests().join(format!("{name}.wasm")), &setup).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn java_writes_files_exactly_once() {
    writes_files("files-java").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn kotlin_writes_files_exactly_once() {
    writes_files("files-kotlin").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn java_posts_through_the_http_client_of_the_host() {
    posts_to_a_server("webhook-java").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn kotlin_posts_through_the_http_client_of_the_host() {
    posts_to_a_server("webhook-kotlin").await;
}

/// The host finds the message by the layout of Kotlin's objects, which a new compiler can change.
#[tokio::test(flavor = "multi_thread")]
async fn an_uncaught_kotlin_exception_shows_its_message() {
    let project = Project::default();
    let example = paths::root().join("guest-examples/kotlin");
    let copy = format!(
        "cp -R '{}'/Makefile '{0}'/pom.xml '{0}'/src .",
        example.display()
    );
    run(project.path(), &copy).await;
    let file = "src/main/kotlin/example/FileSink.kt";
    let source = fs::read_to_string(project.join(file)).unwrap();
    let mistake = r#"name = error("no name for " + hidden("ü€"))"#;
    project.write(file, source.replace(r#"name = "files-kotlin""#, mistake));
    run(project.path(), "make plugins/files-kotlin.wasm").await;

    let mut inspect = shell(
        project.path(),
        "weir plugins inspect plugins/files-kotlin.wasm",
    );
    let stderr = inspect.output().await.unwrap().stderr;
    says(
        &String::from_utf8(stderr).unwrap(),
        &["did not catch an exception, in weir.describe: no name for .ü€"],
    );
}
