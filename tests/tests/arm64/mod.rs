//! The build for arm64, which `scripts/arm64.sh` makes and runs under `qemu-user`. Its results must
//! equal those of the build for this machine.

use std::fmt::Write as _;
use std::process::Command;

use weir_tests::compare::Records;
use weir_tests::host::Host;
use weir_tests::parquet::Place;
use weir_tests::paths;
use weir_tests::project::Project;
use weir_tests::webhook::Webhook;

const NATIVE: &str = "weir";
const ARM64: &str = "weir-arm64";
const ORDERS: u64 = 20_000;
const SHORT_EPOCHS: &str = "checkpoint: { records: 500 }";

/// Returns the input, with one order for each second. `line` formats an order from its id, its time,
/// its product and its price.
fn orders(line: impl Fn(u64, &str, &str, &str) -> String) -> String {
    let mut text = String::new();
    for id in 0..ORDERS {
        let (hour, minute, second) = (id / 3600, id / 60 % 60, id % 60);
        let created = format!("2024-01-01 {hour:02}:{minute:02}:{second:02}");
        let product = ["drill", "Größe M", "螺丝"][id as usize % 3];
        let price = format!("{}.{:02}", id % 977, id % 100);
        writeln!(text, "{}", line(id, &created, product, &price)).unwrap();
    }
    text
}

/// Kills the host three times, each after it has added a file to `out`. Then lets it finish.
async fn run_with_kills(project: &Project) {
    let config = project.join("weir.yaml");
    let files = || std::fs::read_dir(project.join("out")).map_or(0, Iterator::count);
    for _ in 0..3 {
        let before = files();
        let mut host = Host::start_binary(ARM64, &config);
        host.runs_until("more files arrive", async || files() > before + 1)
            .await;
        assert!(host.kill().await, "the kill came too late");
    }
    run_to_the_end(project).await;
}

async fn run_to_the_end(project: &Project) {
    let host = Host::start_binary(ARM64, &project.join("weir.yaml"));
    let end = host.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
}

fn init(binary: &str, project: &Project) -> String {
    let mut command = Command::new(paths::binary(binary));
    command.args(["init", "--from", "orders.csv", "--to", "parquet:out"]);
    let output = command.current_dir(project.path()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    std::fs::read_to_string(project.join("weir.yaml")).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_job_loads_each_row_once_through_kills() {
    let rows = orders(|id, created, product, price| format!("{id},{created},{product},{price}"));
    let (native, arm64) = (Project::default(), Project::default());
    for project in [&native, &arm64] {
        project.write("orders.csv", format!("id,created,product,price\n{rows}"));
    }
    let config = init(ARM64, &arm64);
    assert_eq!(config, init(NATIVE, &native));

    native.run(0).await;
    arm64.write("weir.yaml", format!("{config}    {SHORT_EPOCHS}\n"));
    run_with_kills(&arm64).await;
    let digest = Place::folder(&arm64.join("out")).digest();
    assert!(digest.starts_with(&format!("{ORDERS} ")), "{digest}");
    assert_eq!(digest, Place::folder(&native.join("out")).digest());
}

/// A pipeline of JSON orders, with these further keys.
fn json_project(keys: &str) -> (Project, String) {
    let input = orders(|id, created, product, price| {
        format!(r#"{{"id":{id},"created":"{created}","product":"{product}","price":{price}}}"#)
    });
    let project = Project::default();
    project.write("orders.json", &input);
    project.folder("out");
    let source = "source: { file: { path: orders.json, format: json } }";
    let pipeline = format!("orders: {{ {source}, {SHORT_EPOCHS}, {keys} }}");
    project.config(&paths::plugins(), &pipeline);
    (project, input)
}

const FILES: &str = "files: { plugin: file, config: { directory: /out, prefix: part }, grant: { folders: { /out: ./out } } }";

#[tokio::test(flavor = "multi_thread")]
async fn it_commits_the_transactions_and_spools_of_a_crashed_host_of_this_machine() {
    let webhook = Webhook::start();
    let sinks = format!("sinks: {{ {FILES}, hook: {{ {} }} }}", webhook.sink(""));
    let (project, input) = json_project(&sinks);
    project.crash_at("sink.commit.before:5").await;
    run_with_kills(&project).await;

    let mut read = Records::default();
    read.add_lines(input.as_bytes());
    webhook.assert_exactly_once(&read);
    assert_eq!(lines_of_files(&project), sorted(input.lines()));
}

#[tokio::test(flavor = "multi_thread")]
async fn it_continues_the_open_windows_of_a_crashed_host_of_this_machine() {
    let keys = format!(
        "time: created, sinks: {{ {FILES} }}, steps: [{{ window: {{ every: 10m, by: \
         [product], rows: {{ orders: count, revenue: sum price }}, late: drop }} }}]"
    );
    let ((native, _), (mixed, _)) = (json_project(&keys), json_project(&keys));
    native.run(0).await;
    mixed.crash_at("ledger.decide.after:20").await;
    run_to_the_end(&mixed).await;

    let rows = lines_of_files(&mixed);
    assert_eq!(rows.len() as u64, 3 * ORDERS.div_ceil(10 * 60));
    assert_eq!(rows, lines_of_files(&native));
}

/// The sorted lines of the visible files in `out`.
fn lines_of_files(project: &Project) -> Vec<String> {
    let mut text = String::new();
    for entry in std::fs::read_dir(project.join("out")).unwrap() {
        let entry = entry.unwrap();
        if !entry.file_name().as_encoded_bytes().starts_with(b".") {
            text += &std::fs::read_to_string(entry.path()).unwrap();
        }
    }
    sorted(text.lines())
}

fn sorted<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<String> {
    let mut lines = Vec::from_iter(lines.map(str::to_owned));
    lines.sort();
    lines
}
