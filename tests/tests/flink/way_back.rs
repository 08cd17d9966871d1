//! From a host to a cluster, and back.

use weir_tests::changes::round_trip;
use weir_tests::flink::commands::outcome;
use weir_tests::host::{Host, weir};
use weir_tests::paths;

use super::rig::{Rig, refused};

#[tokio::test(flavor = "multi_thread")]
async fn a_pipeline_comes_back_only_at_the_last_savepoint_of_an_ended_job() {
    let rig = Rig::new(&["a", "b"]);
    rig.on_a_host("").await;
    let job = rig.deliver(&[]);
    let older = rig.cluster().savepoint(&job).unwrap();
    refused(rig.revert(&["--savepoint", &older]), "still has a job");
    rig.feed();
    rig.has_each_once();
    let last = rig.stop(&job);
    refused(rig.revert(&["--savepoint", &older]), "flink-older-state");
    rig.revert(&["--savepoint", &last]).unwrap();
    rig.on_a_host("").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paused_pipeline_goes_to_flink_and_back_while_its_host_runs() {
    let rig = Rig::new(&["a"]);
    let config = rig.project.join("weir.yaml");
    let mut host = Host::start(&config, &[]);
    rig.feed();
    rig.has_each_once();
    refused(rig.submit(&[]), "`weir pause PIPELINE`");
    let succeeds = async |command: &str| {
        let end = weir(&config, &[command, &rig.name]).await;
        assert_eq!(end.code, Some(0), "{end:?}");
    };
    succeeds("pause").await;

    let job = rig.deliver(&[]);
    let savepoint = rig.stop(&job);
    rig.revert(&["--savepoint", &savepoint]).unwrap();
    succeeds("resume").await;
    rig.feed();
    rig.has_each_once();
    assert!(!host.has_ended());
}

mod flink_long {
    use super::*;

    /// No checkpoint follows the savepoint, so the job never commits its transactions.
    #[tokio::test(flavor = "multi_thread")]
    async fn after_a_cancel_it_commits_what_the_savepoint_has_and_aborts_the_rest() {
        let rig = Rig::new(&["a"]);
        let job = rig
            .submit(&["--parallelism=1", "-Dexecution.checkpointing.interval=100d"])
            .unwrap();
        let [first, _] = [1, 2].map(|_| {
            let (before, mut path) = (rig.db.unfinished(), String::new());
            rig.feed();
            rig.until("a transaction is prepared", || {
                path = rig.cluster().savepoint(&job).unwrap();
                rig.db.unfinished() > before
            });
            path
        });
        rig.cluster().cancel(&job).unwrap();
        assert_eq!(rig.db.count("a"), 0);
        rig.revert(&["--savepoint", &first]).unwrap();
        assert!((1..=10).contains(&rig.db.count("a")));
        rig.on_a_host("").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn of_two_jobs_from_one_description_one_writes_and_none_after_the_way_back() {
        let rig = Rig::new(&["a"]);
        let (cluster, file) = (
            rig.cluster(),
            rig.project.join("job.properties").display().to_string(),
        );
        refused(
            rig.submit(&["--describe", &file]),
            "the secret in `password`",
        );
        rig.project.write("secret", &rig.db.password);
        rig.project.write(
            "weir.yaml",
            std::fs::read_to_string(rig.project.join("weir.yaml"))
                .unwrap()
                .replace(&rig.db.password, "${file:secret}"),
        );
        rig.submit(&["--describe", &file, "--parallelism=1"])
            .unwrap();
        assert!(
            !std::fs::read_to_string(&file)
                .unwrap()
                .contains(&rig.db.password)
        );
        let run = |flags: &[&str]| {
            let mut flink = cluster.client(&cluster.home.join("bin/flink"));
            flink
                .args(["run", "-d", "-c", "weir.flink.job.PipelineJob"])
                .args(flags)
                .arg(paths::connector())
                .args(["run", &file]);
            outcome(&mut flink).unwrap().split("JobID ").nth(1).unwrap()[..32].to_owned()
        };
        let mut jobs = [run(&[]), run(&[])];
        rig.feed();
        rig.has_each_once();
        let refusals = |job: &String| cluster.failures(job).matches("flink-committed").count();
        let has_failed =
            |job: &String| cluster.get(&format!("jobs/{job}/status"))["status"] == "FAILED";
        rig.until("one job is refused", || {
            jobs.iter().any(|job| refusals(job) > 5 || has_failed(job))
        });
        jobs.sort_by_key(|job| (has_failed(job), refusals(job)));
        assert!(has_failed(&jobs[1]) || cluster.cancel(&jobs[1]).is_ok());
        let last = rig.stop(&jobs[0]);
        rig.revert(&["--savepoint", &last]).unwrap();
        rig.on_a_host("").await;
        for late in [run(&["-s", &last]), run(&[])] {
            cluster.reaches(&late, "FAILED").unwrap();
            rig.until("it says why", || {
                cluster.failures(&late).contains("flink-ended")
            });
        }
        rig.has_each_once();
    }
}

mod servers_long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_change_stream_goes_there_and_back_through_kills_and_a_rescale() {
        round_trip::run(4).await.unwrap();
    }
}
