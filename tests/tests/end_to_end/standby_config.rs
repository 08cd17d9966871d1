//! A standby does not take over with a configuration that the active host has replaced.

use std::fs;
use std::path::PathBuf;

use weir_tests::host::{Host, eventually, says, signal, weir};
use weir_tests::pipeline::edit;

use super::job::{Job, OUT, orders, sorted};

const SINKS: &str = "sinks: { ";
const WITH_SECOND: &str =
    "sinks: { second: { plugin: file, config: { directory: second, prefix: s } }, ";

/// A pipeline into the folder `out` that has no input yet, and a copy of its configuration, as
/// another machine would have it.
fn job() -> (Job, PathBuf) {
    let job = Job::new(
        "file: { path: 'in/*', format: json, follow: true }",
        OUT,
        "",
    );
    job.edit("weir.yaml", "interval: 1m", "interval: 100ms");
    job.project.folder("second");
    let copy = job.project.write("copy.yaml", job.read("weir.yaml"));
    (job, copy)
}

/// Adds one record, and waits until `host` has delivered it to `folder`.
async fn delivers(job: &Job, host: &mut Host, id: u32, folder: &str) {
    job.replace(&format!("in/{id}"), orders(id..=id));
    let line = format!("{{\"id\":{id}}}");
    host.runs_until("the record is delivered", async || {
        job.lines(folder).contains(&line)
    })
    .await;
}

async fn add_second_sink(job: &Job, active: &mut Host) {
    job.edit("weir.yaml", SINKS, WITH_SECOND);
    signal(active.pid(), "HUP");
    active.says("sink second is new").await;
    job.project.answer("skip").await;
    delivers(job, active, 2, "second").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_that_missed_a_reload_takes_over_with_the_new_sink() {
    let (job, _) = job();
    let mut active = Host::start(&job.config, &[]);
    delivers(&job, &mut active, 1, "out").await;
    let mut standby = Host::start_as("standby", &job.config, &[], &[]);
    standby.says("standing by").await;
    add_second_sink(&job, &mut active).await;
    assert!(active.kill().await);
    delivers(&job, &mut standby, 3, "out").await;
    delivers(&job, &mut standby, 4, "second").await;
    assert_eq!(job.lines("second"), sorted(&orders(2..=4)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_with_old_files_waits_for_the_new_ones_even_after_a_crash_in_the_reload() {
    let (job, copy) = job();
    let mut active = Host::start_to_crash(&job.config, "ledger.write-configurations.after:2");
    delivers(&job, &mut active, 1, "out").await;
    let mut standby = Host::start_as("standby", &copy, &[], &[]);
    standby.says("standing by").await;
    job.edit("weir.yaml", SINKS, WITH_SECOND);
    signal(active.pid(), "HUP");
    assert_eq!(active.wait().await.code, None);
    standby.says("standby-outdated").await;

    // A reload of the same old file, as for a new password, is no decision to return to it.
    signal(standby.pid(), "HUP");
    standby.says("reloaded the configuration").await;
    job.replace("in/2", orders(2..=2));
    eventually("the standby has given the lease back", async || {
        let status = weir(&job.config, &["status"]).await;
        !(status.stdout + &status.stderr).contains(&format!("process {} ", standby.pid()))
    })
    .await;
    assert!(!standby.read_log().contains("generation raised"));

    fs::copy(&job.config, &copy).unwrap();
    job.project.answer("skip").await;
    delivers(&job, &mut standby, 3, "second").await;
    assert_eq!(job.lines("second"), sorted(&orders(2..=3)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_that_is_started_with_an_older_configuration_returns_to_it() {
    let (job, copy) = job();
    let mut active = Host::start(&job.config, &[]);
    delivers(&job, &mut active, 1, "out").await;
    add_second_sink(&job, &mut active).await;
    let mut standby = Host::start_as("standby", &copy, &[], &[]);
    standby.says("returns to the older configuration").await;
    active.terminate();
    assert_eq!(active.wait().await.code, Some(0));
    delivers(&job, &mut standby, 3, "out").await;
    assert_eq!(job.lines("second"), sorted(&orders(2..=2)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_with_other_pipelines_is_told_to_use_its_own_ledger() {
    const ADVICE: &str = "give each host its own `ledger`";
    let (job, copy) = job();
    let mut active = Host::start(&job.config, &[]);
    delivers(&job, &mut active, 1, "out").await;
    edit(&copy, "p: {", "other: {");
    edit(&copy, "directory: out", "directory: second");
    let mut other = Host::start_as("other", &copy, &[], &[]);
    other.says(ADVICE).await;
    let check = weir(&copy, &["check", "--connect"]).await;
    says(&(check.stdout + &check.stderr), &[ADVICE]);
    assert!(other.kill().await);

    edit(&copy, "weir.db", "other.db");
    let mut other = Host::start_as("alone", &copy, &[], &[]);
    delivers(&job, &mut other, 2, "second").await;
    delivers(&job, &mut active, 3, "out").await;
}
