//! `weir pause`, `weir resume`, and the commands that change a paused pipeline.

mod many;

use weir_tests::host::{Host, RunningCommand, crash_command, eventually, says, signal, weir};
use weir_tests::webhook::{Reply, Webhook};

use super::fixture::Orders;
use super::job::{DEAD, Job, OUT, orders, sorted};

const FOLLOWED: &str = "file: { path: 'in/*', format: json, validate: true, follow: true }";
const NOT_POSSIBLE: i32 = 8;

/// A job that follows its files, and completes a checkpoint every 100 ms.
fn followed(sinks: &str, more: &str) -> Job {
    let job = Job::new(FOLLOWED, sinks, more);
    job.edit("weir.yaml", "interval: 1m", "interval: 100ms");
    job
}

async fn shows(job: &Job, lines: &str) {
    eventually("the target has the records", async || {
        job.lines("out").len() >= lines.lines().count()
    })
    .await;
    assert_eq!(job.lines("out"), sorted(lines));
}

async fn is_paused(job: &Job) -> bool {
    let status = job.weir(&["status", "--json"], 0).await.json();
    status["pipelines"]["p"]["paused"] == true
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pause_survives_a_restart_and_a_resume_delivers_what_came_meanwhile() {
    let job = followed(OUT, "");
    job.write("in/a", orders(1..=15));
    let mut host = Host::start(&job.config, &[]);
    shows(&job, &orders(1..=15)).await;
    says(
        &job.weir(&["pause", "p"], 0).await.stderr,
        &["p: paused, with no pending commits or aborts"],
    );
    job.write("in/b", orders(16..=30));
    assert!(host.kill().await);

    let host = Host::start_as("second", &job.config, &[], &[]);
    host.says("the pipeline is paused").await;
    job.weir(&["pause", "p"], 0).await;
    let status = job.weir(&["status"], 0).await;
    says(&status.stdout, &["paused"]);
    says(&status.stderr, &["`weir resume p`"]);
    assert_eq!(job.lines("out"), sorted(&orders(1..=15)));

    job.weir(&["resume", "p"], 0).await;
    shows(&job, &orders(1..=30)).await;
    says(
        &job.weir(&["resume", "p"], 0).await.stderr,
        &["was not paused"],
    );
    says(
        &job.weir(&["pause", "q"], 2).await.stderr,
        &["q", "the configuration"],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reload_leaves_a_pipeline_paused_and_the_resume_uses_the_new_configuration() {
    let job = followed(OUT, "");
    job.write("in/a", orders(1..=5));
    let host = Host::start(&job.config, &[]);
    shows(&job, &orders(1..=5)).await;
    job.weir(&["pause", "p"], 0).await;
    job.write("in/b", orders(6..=9));
    job.edit("weir.yaml", "records: 10", "records: 1");
    signal(host.pid(), "HUP");
    host.says("reloaded").await;
    job.weir(&["pause", "p"], 0).await;
    assert_eq!(job.lines("out"), sorted(&orders(1..=5)));

    let files = job.files("out").len();
    job.weir(&["resume", "p"], 0).await;
    shows(&job, &orders(1..=9)).await;
    assert_eq!(job.files("out").len(), files + 4);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resume_reads_a_changed_configuration_and_a_mistake_keeps_the_pause() {
    let job = followed(OUT, "");
    job.write("in/a", orders(1..=5));
    let _host = Host::start(&job.config, &[]);
    shows(&job, &orders(1..=5)).await;
    job.weir(&["pause", "p"], 0).await;
    job.write("in/b", "no json\n".to_owned() + &orders(6..=9));

    job.edit("weir.yaml", "checkpoint:", &format!("{DEAD}, chekpoint:"));
    let refused = job.weir(&["resume", "p"], 3).await;
    says(&refused.stderr, &["reload-refused", "chekpoint"]);
    assert!(is_paused(&job).await);

    job.edit("weir.yaml", "chekpoint:", "checkpoint:");
    let resumed = job.weir(&["resume", "p"], 0).await;
    says(&resumed.stderr, &["reloaded: changed p", "p: resumed"]);
    shows(&job, &orders(1..=9)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pause_and_a_resume_start_a_stopped_pipeline_again() {
    let job = followed(OUT, "");
    let other = "pipelines:\n  other: { source: { generate: { rate: 1 } }, sinks: { out: { plugin: \
                 file, config: { directory: dead, prefix: other } } } }";
    job.edit("weir.yaml", "pipelines:", other);
    job.write("in/a", orders(1..=4));
    let _host = Host::start(&job.config, &[]);
    shows(&job, &orders(1..=4)).await;
    job.weir(&["pause", "p"], 0).await;
    std::fs::remove_dir_all(job.project.join("out")).unwrap();
    job.write("in/b", orders(5..=9));
    job.weir(&["resume", "p"], 0).await;
    eventually("the pipeline has stopped", async || {
        let status = job.weir(&["status", "--json"], 0).await.json();
        status["pipelines"]["p"]["state"] == "stopped"
    })
    .await;

    job.project.folder("out");
    job.weir(&["pause", "p"], 0).await;
    job.weir(&["resume", "p"], 0).await;
    shows(&job, &orders(5..=9)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_host_the_command_commits_and_aborts_what_a_crash_has_left() {
    for point in ["sink.commit.before", "ledger.decide.before"] {
        let job = followed(OUT, "");
        job.edit("weir.yaml", "interval: 100ms", "interval: 1m");
        job.write("in/a", orders(1..=10));
        job.project.crash_at(point).await;
        job.weir(&["pause", "p"], 0).await;
        let committed = match point {
            "sink.commit.before" => orders(1..=10),
            _ => String::new(),
        };
        assert_eq!(job.lines("out"), sorted(&committed), "{point}");
        let left = weir_tests::compare::temporary_files(&job.project.join("out"));
        assert_eq!(left, Vec::<String>::new(), "{point}");

        job.weir(&["resume", "p"], 0).await;
        job.edit("weir.yaml", ", follow: true", "");
        job.delivers(&orders(1..=10)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn replay_and_reset_work_on_a_paused_pipeline_beside_its_host() {
    let job = followed(OUT, DEAD);
    job.write("in/a", orders(1..=3) + "broken\n");
    let mut host = Host::start(&job.config, &[]);
    shows(&job, &orders(1..=3)).await;
    says(
        &job.weir(&["reset", "p", "--yes"], 4).await.stderr,
        &["lease-held", "`weir pause PIPELINE`"],
    );
    job.weir(&["pause", "p"], 0).await;

    let [letter] = &job.files("dead")[..] else {
        panic!("one file of dead letters was expected");
    };
    let text = std::fs::read_to_string(letter).unwrap();
    std::fs::write(letter, text.replace("\"broken\"", r#""{\"id\":4}""#)).unwrap();
    job.weir(&["replay", "p"], 0).await;
    assert_eq!(job.lines("out"), sorted(&orders(1..=4)));

    says(
        &job.weir(&["reset", "p", "--yes"], 0).await.stderr,
        &["after `weir resume p`"],
    );
    job.empty_target();
    job.replace("in/a", orders(1..=5));
    job.weir(&["resume", "p"], 0).await;
    shows(&job, &orders(1..=5)).await;
    assert!(!host.has_ended());
}

#[tokio::test(flavor = "multi_thread")]
async fn close_writes_the_open_windows_of_a_paused_pipeline() {
    let window = "window: { every: 1m, rows: { n: count }, wait: 1h, late: drop }";
    let job = followed(OUT, &format!("time: at, steps: [{{ {window} }}]"));
    job.write("in/a", "{\"at\":\"2024-01-01 12:00:10\"}\n".repeat(3));
    let _host = Host::start(&job.config, &[]);
    eventually("the records are read", async || {
        job.project.last_epoch("p") > 0
    })
    .await;
    job.weir(&["pause", "p"], 0).await;
    job.weir(&["close", "p"], 0).await;
    let [row] = &job.lines("out")[..] else {
        panic!("one row was expected");
    };
    says(row, &["\"n\":3"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_that_crashes_around_its_write_has_all_of_its_effect_or_none() {
    let job = followed(OUT, "");
    job.write("in/a", orders(1..=15));
    let _host = Host::start(&job.config, &[]);
    shows(&job, &orders(1..=15)).await;
    let crash = async |arguments: &[&str], point: &str| {
        crash_command(&job.config, arguments, point).await;
    };

    crash(&["pause", "p"], "ledger.write-pause.before").await;
    assert!(!is_paused(&job).await);
    crash(&["pause", "p"], "ledger.write-pause.after").await;
    assert!(is_paused(&job).await);

    // Each crash leaves the pipeline's lease with a process that has ended.
    let rewind = ["rewind", "p", "--to", "0", "--yes"];
    let epoch = job.project.last_epoch("p");
    crash(&rewind, "ledger.raise-generation.after").await;
    crash(&rewind, "ledger.decide.before").await;
    assert_eq!(job.project.last_epoch("p"), epoch);
    crash(&rewind, "ledger.decide.after").await;
    assert_eq!(job.project.last_epoch("p"), epoch + 1);
    job.empty_target();

    crash(&["resume", "p"], "ledger.write-pause.before").await;
    assert!(is_paused(&job).await);
    job.weir(&["resume", "p"], 0).await;
    shows(&job, &orders(1..=15)).await;
}

mod outages_long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_pause_names_its_pending_commits_and_completes_when_the_target_is_back() {
        let orders = Orders::new(60_000, ", rate: 5_000", "interval: 100ms").await;
        let run = async |arguments: &[&str]| weir(&orders.config, arguments).await;
        let host = Host::start(&orders.config, &[]);
        eventually("some rows are visible", async || orders.visible().await > 0).await;
        orders.emulator.fail_commits(true).await;
        eventually("two epochs wait", async || {
            orders.emulator.unfinished().await >= 2
        })
        .await;
        eventually("the pause lists the pending commits", async || {
            let end = run(&["pause", "orders", "--timeout", "1s"]).await;
            assert_eq!(end.code, Some(NOT_POSSIBLE), "{end:?}");
            says(&end.stderr, &["pause-incomplete"]);
            end.stderr.contains("in sink doris")
        })
        .await;
        let refused = run(&["rewind", "orders", "--to", "0", "--yes"]).await;
        assert_eq!(refused.code, Some(NOT_POSSIBLE), "{refused:?}");

        orders.emulator.fail_commits(false).await;
        let end = run(&["pause", "orders"]).await;
        assert_eq!(end.code, Some(0), "{end:?}");
        assert_eq!(orders.emulator.unfinished().await, 0);
        assert_eq!(run(&["resume", "orders"]).await.code, Some(0));
        let end = host.wait().await;
        assert_eq!(end.code, Some(0), "{}", end.log);
        orders.assert_exactly_once().await;
    }
}

mod kills_long {
    use super::*;

    /// The webhook ignores a key that it has stored, as the sink requires.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_resume_is_refused_during_a_command_and_replaces_a_command_that_is_frozen() {
        let webhook = Webhook::start();
        let sink = format!("out: {{ {}, limits: {{ call: 2s }} }}", webhook.sink(""));
        let job = followed(&sink, DEAD);
        job.write("in/a", orders(1..=3) + "broken\n");
        let _host = Host::start(&job.config, &[]);
        eventually("three records arrive", async || webhook.count() == 3).await;
        job.weir(&["pause", "p"], 0).await;
        for letter in job.files("dead") {
            let text = std::fs::read_to_string(&letter).unwrap();
            std::fs::write(letter, text.replace("\"broken\"", r#""{\"id\":4}""#)).unwrap();
        }

        webhook.reply(|_, _| Reply::status(503, "try later"));
        let replay = RunningCommand::start(&job.config, &["replay", "p"]);
        eventually("the replay sends", async || webhook.not_stored() > 0).await;
        let (resume, rewind) = tokio::join!(
            job.weir(&["resume", "p"], NOT_POSSIBLE),
            job.weir(&["rewind", "p", "--to", "0", "--yes"], NOT_POSSIBLE)
        );
        for refused in [resume, rewind] {
            let holder = format!("process {}", replay.pid());
            says(&refused.stderr, &["pipeline-busy", &holder]);
        }

        freeze_outside_of_a_write(&job, replay.pid()).await;
        webhook.accept();
        job.weir(&["resume", "p"], 0).await;
        job.write("in/b", orders(5..=6));
        eventually("all records arrive", async || webhook.count() >= 6).await;
        signal(replay.pid(), "CONT");
        let end = replay.wait().await;
        assert_eq!(end.code, Some(4), "{end:?}");
        let stored = String::from_iter(webhook.stored().iter().map(|request| request.text()));
        assert_eq!(sorted(&stored), sorted(&orders(1..=6)));
    }

    /// A process that is frozen with SQLite's write lock would block every other one.
    async fn freeze_outside_of_a_write(job: &Job, pid: u32) {
        eventually("the command is frozen without the lock", async || {
            signal(pid, "STOP");
            tokio::time::sleep(std::time::Duration::from_millis(100)).await;
            let writer = weir_tests::sqlite_locks::writer(&job.project.join("weir.db"));
            if writer == Some(pid) {
                signal(pid, "CONT");
            }
            writer != Some(pid)
        })
        .await;
    }
}
