//! Whole pipelines with templates, compression and `roll_interval`.

use std::fs::{self, File};
use std::io::{Write, read_to_string};
use std::path::{Path, PathBuf};
use std::time::Duration;

use flate2::read::MultiGzDecoder;
use weir_tests::host::{Host, eventually};
use weir_tests::paths;
use weir_tests::project::Project;

const FOLLOW: &str = ", follow: true, poll: 50ms";

/// `source` and `sink` are further keys, each after a comma.
fn config(project: &Project, source: &str, sink: &str) -> PathBuf {
    let pipeline = format!(
        "orders:\n  source: {{ file: {{ path: orders.jsonl, format: json{source} }} }}\n  \
         checkpoint: {{ interval: 100ms }}\n  sinks:\n    archive:\n      plugin: file\n      \
         grant: {{ folders: {{ /out: ./out }} }}\n      config: {{ directory: /out, prefix: \
         \"dt=%F/shop={{shop}}/orders\", time_field: at, compression: gzip{sink} }}\n"
    );
    project.config(&paths::plugins(), &pipeline)
}

/// Adds 60 orders for six folders to the source, and to `expected` in the form of [`shown`].
fn append(project: &Project, expected: &mut Vec<String>) {
    let (mut text, first) = (String::new(), expected.len());
    for id in first..first + 60 {
        let (day, shop) = (id % 3 + 1, id % 2);
        let line = format!(r#"{{"id":{id},"at":"2026-03-0{day}T10:00:00Z","shop":{shop}}}"#);
        expected.push(format!("dt=2026-03-0{day}/shop={shop} {line}"));
        text.extend([line.as_str(), "\n"]);
    }
    expected.sort();
    File::options()
        .append(true)
        .create(true)
        .open(project.join("orders.jsonl"))
        .unwrap()
        .write_all(text.as_bytes())
        .unwrap();
}

/// The entries of a folder that are not hidden.
fn entries(folder: &Path) -> Vec<PathBuf> {
    let all = fs::read_dir(folder)
        .into_iter()
        .flatten()
        .map(Result::unwrap);
    all.filter(|entry| !entry.file_name().to_string_lossy().starts_with('.'))
        .map(|entry| entry.path())
        .collect()
}

fn files(folder: &Path) -> Vec<PathBuf> {
    entries(folder)
        .into_iter()
        .flat_map(|path| {
            if path.is_dir() {
                files(&path)
            } else {
                vec![path]
            }
        })
        .collect()
}

/// Each visible record after the name of its folder, sorted.
fn shown(out: &Path) -> Vec<String> {
    let mut records = Vec::new();
    for path in files(out) {
        let folder = path.parent().unwrap().strip_prefix(out).unwrap().display();
        let text = read_to_string(MultiGzDecoder::new(File::open(&path).unwrap())).unwrap();
        records.extend(text.lines().map(|line| format!("{folder} {line}")));
    }
    records.sort();
    records
}

fn queued(out: &Path) -> usize {
    entries(&out.join(".weir-queue/orders.archive")).len()
}

async fn ends_with(host: Host, out: &Path, expected: &[String]) {
    let end = host.wait().await;
    assert_eq!((end.code, queued(out)), (Some(0), 0), "{}", end.log);
    assert_eq!(shown(out), expected, "{}", end.log);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bounded_run_leaves_nothing_hidden() {
    for sink in ["", ", roll_interval: 1h"] {
        let (project, mut expected) = (Project::default(), Vec::new());
        let out = project.folder("out");
        append(&project, &mut expected);
        ends_with(
            Host::start(&config(&project, "", sink), &[]),
            &out,
            &expected,
        )
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn files_appear_after_the_interval_while_the_source_is_idle() {
    let (project, mut expected) = (Project::default(), Vec::new());
    let out = project.folder("out");
    append(&project, &mut expected);
    let host = Host::start(&config(&project, FOLLOW, ", roll_interval: 1s"), &[]);
    eventually("the records are visible", async || shown(&out) == expected).await;
    host.terminate();
    ends_with(host, &out, &expected).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_epochs_of_a_killed_host_are_joined_after_the_interval_was_removed() {
    let (project, mut expected) = (Project::default(), Vec::new());
    let out = project.folder("out");
    append(&project, &mut expected);
    let mut host = Host::start(&config(&project, FOLLOW, ", roll_interval: 1h"), &[]);
    eventually("one epoch is committed", async || queued(&out) == 1).await;
    append(&project, &mut expected);
    eventually("two epochs are committed", async || queued(&out) == 2).await;
    host.kill().await;
    assert_eq!(files(&out).len(), 0);

    let host = Host::start(&config(&project, FOLLOW, ""), &[]);
    eventually("the records are visible", async || shown(&out) == expected).await;
    host.terminate();
    ends_with(host, &out, &expected).await;
    assert_eq!(files(&out).len(), 6);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_record_is_in_its_folder_once_after_repeated_kills() {
    let (project, mut expected) = (Project::default(), Vec::new());
    let out = project.folder("out");
    let config = config(&project, FOLLOW, ", roll_interval: 200ms");
    append(&project, &mut expected);
    for round in 0..5 {
        let before = files(&out).len();
        let mut host = Host::start(&config, &[]);
        eventually("a roll publishes", async || {
            append(&project, &mut expected);
            files(&out).len() > before
        })
        .await;
        // Spreads the kills over the interval.
        tokio::time::sleep(Duration::from_millis(round * 70)).await;
        host.kill().await;
    }
    append(&project, &mut expected);
    let host = Host::start(&config, &[]);
    eventually("the records are visible", async || {
        shown(&out).len() >= expected.len()
    })
    .await;
    host.terminate();
    ends_with(host, &out, &expected).await;
}
