//! Deferred sinks deliver exactly once on a real cluster.

use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use weir_tests::flink::commands::outcome;
use weir_tests::host::says;
use weir_tests::letters;
use weir_tests::webhook::{Reply, Webhook};

use super::deferred_job::{DeferredJob, ids_at, ids_of, until};
use super::deferred_targets::{DeferredTarget as _, DorisTable};
use super::rig::{refused, shared_cluster};

#[tokio::test(flavor = "multi_thread")]
async fn a_pipeline_goes_to_flink_is_rescaled_and_comes_back_despite_lost_responses() {
    let shared = shared_cluster();
    let cluster = &shared.0;
    let webhook = Webhook::start();
    webhook.reply(|number, _| match number % 5 {
        3 => Reply::DropAnswer,
        _ => Reply::Accept,
    });
    let sink = webhook.sink("max_records: 10");
    let job = DeferredJob::new(&sink, 3);
    let on_a_host = async || {
        job.feed(50);
        job.configure(&sink, "follow: false");
        job.project.run(0).await;
        job.configure(&sink, "");
    };
    let duplicates = || job.duplicates(cluster, &[], || ids_at(&webhook));

    on_a_host().await;
    job.feed(100);
    let first = job.submit(cluster, &["--parallelism", "2"]).unwrap();
    assert_eq!(duplicates(), 0);
    job.feed(100);
    let savepoint = cluster.stop(&first, false).unwrap();
    let flags = ["--parallelism", "3", "--savepoint", &savepoint];
    let second = job.submit(cluster, &flags).unwrap();
    job.feed(100);
    assert_eq!(duplicates(), 0);
    let savepoint = cluster.stop(&second, false).unwrap();
    let mut revert = cluster.revert(&job.project, &job.name);
    outcome(revert.args(["--savepoint", &savepoint])).unwrap();
    on_a_host().await;

    assert_eq!(duplicates(), 0);
    assert!(webhook.keys_with_two_bodies().is_empty());
    let left = job.files("/spools/");
    assert!(left.is_empty(), "{left:?}");
}

/// The job is cancelled while the first half of a refused part is on its way. The next job must not
/// send the whole part again, and must still find the bad record in the second half.
#[tokio::test(flavor = "multi_thread")]
async fn a_bad_record_is_set_aside_alone_although_the_job_ends_between_the_halves() {
    const BAD: u64 = 13;
    let shared = shared_cluster();
    let cluster = &shared.0;
    let webhook = Webhook::start();
    // A barrier can cut the records, so a part without the bad record may come first.
    let has_sent_a_half = Arc::new(AtomicBool::new(false));
    let refuses_bad = |to_halves: Reply| {
        let (has_sent_a_half, mut has_refused) = (has_sent_a_half.clone(), false);
        webhook.reply(move |_, request| {
            if ids_of(request).contains(&BAD) {
                has_refused = true;
                Reply::status(400, "a bad record")
            } else if has_refused {
                has_sent_a_half.store(true, Ordering::Relaxed);
                to_halves.clone()
            } else {
                Reply::Accept
            }
        });
    };
    refuses_bad(Reply::Hold);
    let sink = webhook.sink("split: true");
    let job = DeferredJob::new(&sink, 1).with_dead_letters(&sink);
    job.feed(16);
    let first = job.submit(cluster, &[]).unwrap();
    until(cluster, "a half is sent", || {
        has_sent_a_half.load(Ordering::Relaxed)
    });
    let checkpoint = cluster.cancel(&first).unwrap().unwrap();
    assert_eq!(job.files(".split.").len(), 1);

    refuses_bad(Reply::Accept);
    webhook.release();
    let second = job.submit(cluster, &["--savepoint", &checkpoint]).unwrap();
    assert_eq!(job.duplicates(cluster, &[BAD], || ids_at(&webhook)), 0);
    cluster.stop(&second, false).unwrap();
    let set_aside = letters::in_folder(&job.project.join("refused"));
    let values = Vec::from_iter(set_aside.iter().map(|letter| letter.value()));
    assert_eq!(values, [format!(r#"{{"id":{BAD}}}"#).into_bytes()]);
}

/// A savepoint of a running job holds a transaction that the job then commits. A target without
/// any memory of idempotency keys would duplicate its records if a restore sent them again.
#[tokio::test(flavor = "multi_thread")]
async fn a_restore_sends_nothing_that_is_marked_and_stops_without_mark_and_spool() {
    let shared = shared_cluster();
    let cluster = &shared.0;
    let webhook = Webhook::start();
    webhook.reply(|_, _| Reply::Hold);
    let job = DeferredJob::new(&webhook.sink(""), 1);
    // A barrier could fall between two records. The restored job would then commit the second one,
    // and a further restore would be refused.
    job.feed(1);
    let first = job.submit(cluster, &[]).unwrap();
    until(cluster, "the part is sent", || !ids_at(&webhook).is_empty());
    let checkpoint = cluster.cancel(&first).unwrap().unwrap();
    let kept = job.project.join("kept").display().to_string();
    let original = checkpoint.trim_start_matches("file:");
    outcome(Command::new("cp").args(["-r", original, &kept])).ok();
    webhook.accept();
    webhook.release();
    let restore = || job.submit(cluster, &["--savepoint", &kept]);
    let second = restore().unwrap();
    until(cluster, "the spool is deleted", || {
        job.files("/spools/").is_empty()
    });
    cluster.cancel(&second).unwrap();

    let requests = webhook.requests().len();
    let third = restore().unwrap();
    cluster.stop(&third, false).unwrap();
    assert_eq!(webhook.requests().len(), requests);
    assert_eq!(job.duplicates(cluster, &[], || ids_at(&webhook)), 0);

    for mark in job.files(".done") {
        std::fs::remove_file(mark).unwrap();
    }
    refused(restore(), "neither an intact spool nor a mark");
    assert_eq!(webhook.requests().len(), requests);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_part_fails_the_job_and_a_dead_letter_sink_lets_it_continue() {
    let shared = shared_cluster();
    let cluster = &shared.0;
    let webhook = Webhook::start();
    let sink = webhook.sink("split: true");
    let job = DeferredJob::new(&sink, 1);
    let first = job.submit(cluster, &[]).unwrap();
    webhook.reply(|_, request| match ids_of(request).contains(&2) {
        true => Reply::status(400, "a bad record"),
        false => Reply::Accept,
    });
    job.feed(8);
    cluster.reaches(&first, "FAILED").unwrap();
    says(
        &cluster.failures(&first),
        &["part-refused", "dead-letter sink"],
    );

    let job = job.with_dead_letters(&sink);
    let flags = ["--savepoint", &job.last_checkpoint()];
    let second = job.submit(cluster, &flags).unwrap();
    assert_eq!(job.duplicates(cluster, &[2], || ids_at(&webhook)), 0);
    cluster.stop(&second, false).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn exactly_once_needs_retained_checkpoints() {
    let shared = shared_cluster();
    let cluster = &shared.0;
    let webhook = Webhook::start();
    let job = DeferredJob::new(&webhook.sink(""), 1);
    job.feed(3);
    let retention = "-Dexecution.checkpointing.externalized-checkpoint-retention=";
    let without = format!("{retention}NO_EXTERNALIZED_CHECKPOINTS");
    refused(job.submit(cluster, &[&without]), "RETAIN_ON_CANCELLATION");
    let with = format!("{retention}RETAIN_ON_CANCELLATION");
    let second = job.submit(cluster, &[&with, "--again"]).unwrap();
    assert_eq!(job.duplicates(cluster, &[], || ids_at(&webhook)), 0);
    cluster.stop(&second, false).unwrap();
}

/// Doris forgets its labels while the job is down in the middle of a commit. Only the operator can
/// tell whether the table has the part, and the test follows the error's advice for both answers.
#[tokio::test(flavor = "multi_thread")]
async fn the_option_resolve_answers_for_a_part_that_doris_has_forgotten() {
    let shared = shared_cluster();
    let cluster = &shared.0;
    let doris = DorisTable::start().await;
    let job = DeferredJob::new(&doris.sink(), 1);
    let mut running = job.submit(cluster, &[]).unwrap();
    // An empty table would prove that a part has not arrived.
    job.feed(1);
    assert_eq!(job.duplicates(cluster, &[], || doris.ids()), 0);
    for answer in ["committed", "lost"] {
        until(cluster, "all spools are sent", || {
            job.files("/spools/").is_empty()
        });
        let stored = doris.ids().len();
        match answer {
            "committed" => doris.stop_responding(),
            _ => doris.hold_loads(),
        }
        job.feed(1);
        until(cluster, "the part is sent", || {
            doris.ids().len() > stored || doris.holds_a_load()
        });
        let checkpoint = cluster.cancel(&running).unwrap().unwrap();
        doris.lose_some_responses();
        doris.forget_keys();

        let failure = match job.submit(cluster, &["--savepoint", &checkpoint]) {
            Err(error) => error.to_string(),
            Ok(restored) => {
                cluster.reaches(&restored, "FAILED").unwrap();
                cluster.failures(&restored)
            }
        };
        says(&failure, &["part-unknown", "the option `resolve`"]);
        let mut quoted = failure.split('`').skip(1).step_by(2);
        let advised = quoted.find(|text| text.contains(answer)).expect(&failure);
        let option = format!("--option=resolve={advised}");
        let flags = ["--savepoint", &checkpoint, &option];
        running = job.submit(cluster, &flags).unwrap();
        job.feed(1);
        assert_eq!(job.duplicates(cluster, &[], || doris.ids()), 0);
    }
    cluster.stop(&running, false).unwrap();
}
