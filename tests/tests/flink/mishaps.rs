//! Each mishap on a cluster ends with right data, or with a clear stop.

use std::time::Duration;

use weir_tests::flink::commands::outcome;
use weir_tests::kafka::Record;

use super::rig::{Rig, refused};

const BAD: &str = r#"{"id":"no number"}"#;

#[test]
fn a_restore_refuses_a_removed_topic_and_obeys_the_start_of_an_added_one() {
    let rig = Rig::new(&["a"]);
    let (savepoint, other) = (rig.stop(&rig.deliver(&[])), rig.kafka.topic(1));
    rig.kafka.write(&other, [Record::of(r#"{"id":0}"#)]);
    let read = |topics: &str| {
        rig.read_from(
            &rig.kafka
                .source(&format!("topics: [{topics}], format: json, start: latest")),
            "",
        )
    };
    read(&other);
    refused(rig.submit(&["--savepoint", &savepoint]), "flink-state");
    read(&format!("{other}, {}", rig.name));
    let job = rig.deliver(&["--savepoint", &savepoint]);
    rig.feed_to(&other, &[0]);
    rig.has_each_once();
    rig.stop(&job);
}

#[test]
fn a_finished_job_is_not_repeated() {
    let rig = Rig::new(&["a"]);
    rig.configure("follow: false", "");
    rig.cluster()
        .reaches(&rig.deliver(&[]), "FINISHED")
        .unwrap();
    refused(rig.submit(&["--again"]), "flink-committed");
    refused(rig.revert(&[]), "flink-committed");
}

#[test]
fn an_older_savepoint_needs_a_fork_for_each_sink() {
    let rig = Rig::new(&["a", "b"]);
    let job = rig.deliver(&[]);
    let older = rig.cluster().savepoint(&job).unwrap();
    rig.feed();
    rig.has_each_once();
    rig.stop(&job);
    let advised = |flags: &[&str]| {
        let message = refused(
            rig.submit(&[&["--savepoint", &older], flags].concat()),
            "flink-older-state",
        );
        format!("--option=fork={}", message.rsplit('`').nth(1).unwrap())
    };
    let job = rig
        .submit(&["--savepoint", &older, &advised(&[&advised(&[])])])
        .unwrap();
    rig.until("the later ids come again", || {
        rig.sinks.iter().all(|table| rig.db.count(table) == 30)
    });
    rig.stop(&job);
}

#[test]
fn too_many_dead_letters_end_the_job() {
    let rig = Rig::new(&["a"]);
    rig.configure("", &rig.letters("stop_after: 5"));
    let job = rig.deliver(&[]);
    let has_failed = || rig.cluster().get(&format!("jobs/{job}/status"))["status"] == "FAILED";
    let letters = || weir_tests::letters::visible_in_folder(&rig.project.join("dead")).len();
    for sent in [2, 4, 6] {
        rig.kafka.write(&rig.name, [BAD; 2].map(Record::of));
        rig.until("they become letters, or the job ends", || {
            letters() >= sent || has_failed()
        });
    }
    assert!(
        letters() <= 5
            && rig
                .cluster()
                .failures(&job)
                .contains("dead-letter-threshold"),
        "{} letters",
        letters()
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_answer_takes_a_savepoint_past_deleted_records() {
    let rig = Rig::new(&["a"]);
    let savepoint = rig.stop(&rig.deliver(&[]));
    rig.kafka.write(&rig.name, [BAD; 3].map(Record::of));
    rig.kafka.delete_before(&rig.name, 8);
    let message = refused(
        rig.submit(&["--savepoint", &savepoint]),
        "kafka-records-gone",
    );
    assert!(message.contains("--as skip"), "{message}");
    rig.project.answer("skip").await;
    rig.stop(&rig.deliver(&["--savepoint", &savepoint]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failing_lane_piles_nothing_up_until_the_job_fails() {
    let rig = Rig::new(&["a"]);
    let job = rig.deliver(&["--parallelism=2", "-Dexecution.checkpointing.interval=50ms"]);
    rig.kafka.write(&rig.name, [Record::of(BAD)]);
    rig.until("the lane fails", || {
        rig.cluster().failures(&job).contains("record-rejected")
    });
    for _ in 0..100 {
        rig.feed_to(&rig.name, &[1]);
        std::thread::sleep(Duration::from_millis(200));
        assert!(rig.db.unfinished() <= 10);
    }
    rig.cluster().reaches(&job, "FAILED").unwrap();
    let checkpoint = rig.cluster().last_checkpoint(&job).unwrap();
    rig.revert(&["--savepoint", &checkpoint]).unwrap();
    rig.on_a_host(&rig.letters("")).await;
}

#[test]
fn submit_shows_why_a_worker_cannot_open() {
    let rig = Rig::new(&["a"]);
    rig.project.write(
        "weir.yaml",
        std::fs::read_to_string(rig.project.join("weir.yaml"))
            .unwrap()
            .replace(&rig.db.password, "${ONLY_HERE}"),
    );
    refused(
        outcome(
            rig.cluster()
                .submit(&rig.project)
                .env("ONLY_HERE", &rig.db.password),
        ),
        "ONLY_HERE",
    );
    rig.configure("", "");
    rig.stop(&rig.deliver(&["--again"]));
}

/// A sink's name is its uid.
#[test]
fn a_drained_job_goes_on_with_more_partitions_and_lanes_but_not_under_another_uid() {
    let mut rig = Rig::new(&["a"]);
    let savepoint = rig.cluster().stop(&rig.deliver(&[]), true).unwrap();
    rig.sinks = &["b"];
    rig.configure("", "");
    refused(rig.submit(&["--savepoint", &savepoint]), "Cannot map");
    rig.sinks = &["a"];
    rig.configure("start: latest", "");
    rig.kafka.grow(&rig.name, 3);
    rig.feed_to(&rig.name, &[2]);
    rig.stop(&rig.deliver(&["--savepoint", &savepoint, "--parallelism=4"]));
}

#[test]
fn a_commit_that_waits_holds_no_other_sink() {
    let mut rig = Rig::new(&["a", "b", "c"]);
    rig.mode = "staged";
    rig.configure("", "");
    rig.db.sql(
        "create function held() returns trigger language plpgsql as 'begin perform \
         pg_advisory_xact_lock(1); return new; end';
         create trigger held after insert on b for each row execute function held(); select \
         pg_advisory_lock(1)",
    );
    rig.feed();
    let job = rig.submit(&["--parallelism=1"]).unwrap();
    rig.until("the others commit", || {
        rig.db.count("a") > 0 && rig.db.count("c") > 0
    });
    assert_eq!(rig.db.count("b"), 0);
    rig.db.sql("select pg_advisory_unlock(1)");
    rig.has_each_once();
    rig.stop(&job);
}
