//! Whole pipelines whose output folder is cleaned by a job that deletes old files.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use weir_tests::host::{Host, eventually};
use weir_tests::paths;
use weir_tests::project::Project;

use crate::file_plugin::target::TO_STAY;

fn pipeline(source: &str, checkpoint: &str) -> String {
    format!(
        "orders:\n  source: {{ {source} }}\n  checkpoint: {{ {checkpoint} }}\n  sinks:\n    \
         archive:\n      plugin: file\n      config: {{ directory: /out, prefix: orders }}\n      \
         grant: {{ folders: {{ /out: ./out }} }}\n"
    )
}

/// The files whose names end so.
fn files(folder: &Path, ending: &str) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    paths
        .filter(|path| path.to_str().unwrap().ends_with(ending))
        .collect()
}

fn lines(folder: &Path) -> usize {
    files(folder, ".jsonl")
        .iter()
        .map(|path| fs::read_to_string(path).unwrap().lines().count())
        .sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pipeline_goes_on_when_the_hidden_files_that_stay_are_deleted_again_and_again() {
    let project = Project::default();
    let out = project.folder("out");
    let config = project.config(
        &paths::plugins(),
        &pipeline(
            "generate: { records: 20_000, rate: 10_000 }",
            "interval: 200ms",
        ),
    );
    let mut host = Host::start(&config, &[]);
    let mut deleted = 0;
    while !host.has_ended() {
        deleted += TO_STAY
            .iter()
            .filter(|name| fs::remove_file(out.join(name)).is_ok())
            .count();
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    let end = host.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    assert_eq!(lines(&out), 20_000, "{}", end.log);
    assert!(deleted > 4, "{deleted} files were deleted");
    assert!(
        files(&out, ".open").is_empty(),
        "something is left prepared"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn what_was_deleted_before_its_commit_is_told_and_written_again_when_a_person_says_so() {
    let project = Project::default();
    let out = project.folder("out");
    project.write("orders.jsonl", "{\"id\":1}\n{\"id\":2}\n{\"id\":3}\n");
    let source = "file: { path: orders.jsonl, format: json, follow: true, poll: 50ms }";
    let config = project.config(&paths::plugins(), &pipeline(source, "interval: 1h"));

    // A folder in the place of a file holds up the commit, and the host is killed.
    let mut host = Host::start(&config, &[]);
    eventually("a transaction is under way", async || {
        !files(&out, ".open").is_empty()
    })
    .await;
    fs::remove_file(out.join(TO_STAY[0])).unwrap();
    fs::create_dir(out.join(TO_STAY[0])).unwrap();
    host.terminate();
    host.says("commit failed").await;
    host.kill().await;
    fs::remove_dir(out.join(TO_STAY[0])).unwrap();
    let [prepared] = files(&out, ".open").try_into().unwrap();
    fs::remove_file(prepared).unwrap();

    let host = Host::start(&config, &[]);
    host.says("transaction-unknown").await;
    host.says("does a job delete old or hidden files in /out?")
        .await;
    assert_eq!(lines(&out), 0);
    project.answer("lost").await;
    eventually("its records are there", async || lines(&out) > 0).await;
    host.terminate();
    let end = host.wait().await;
    assert_eq!((end.code, lines(&out)), (Some(0), 3), "{}", end.log);
}
