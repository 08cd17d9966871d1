//! A job with an error that no restart can fix, and what an operator sees of a job.

use serde_json::json;
use weir_tests::host::{Host, says, weir};
use weir_tests::kafka::Record;

use super::rig::Rig;

/// The way on from the manual: add a dead-letter queue, and start from the retained checkpoint.
#[tokio::test(flavor = "multi_thread")]
async fn a_rejected_record_fails_the_job_and_is_replayed_beside_a_running_host() {
    let rig = Rig::new(&["a"]);
    let config = rig.project.join("weir.yaml");
    let succeeds = async |arguments: &[&str]| {
        let end = weir(&config, arguments).await;
        assert_eq!(end.code, Some(0), "{end:?}");
        end.stdout + &end.stderr
    };
    let mut host = Host::start(&config, &[]);
    rig.feed();
    rig.has_each_once();
    succeeds(&["pause", &rig.name]).await;
    let first = rig.deliver(&[]);
    let status = succeeds(&["status"]).await;
    let row = status.lines().find(|line| line.contains("kafka")).unwrap();
    says(row, &["on Flink"]);
    assert!(!row.split_whitespace().any(|cell| cell == "10"), "{row}");

    let too_large = json!({ "id": 1_u64 << 40 });
    rig.kafka.write(&rig.name, [Record::of(too_large)]);
    rig.cluster().reaches(&first, "FAILED").unwrap();
    let failures = rig.cluster().failures(&first);
    says(&failures, &["record-rejected", "add a dead-letter sink"]);

    let checkpoint = rig.cluster().last_checkpoint(&first).unwrap();
    rig.configure("", &rig.letters(""));
    let second = rig.deliver(&["--savepoint", &checkpoint]);
    let dead = rig.project.join("dead");
    rig.until("the dead letter is written", || {
        !weir_tests::letters::visible_in_folder(&dead).is_empty()
    });
    rig.db.sql("alter table a alter id type bigint");
    succeeds(&["replay", &rig.name]).await;
    succeeds(&["replay", &rig.name]).await;
    assert_eq!(rig.db.count("a where id > 1000"), 1);
    rig.stop(&second);
    assert!(!host.has_ended());
}

mod flink_long {
    use weir_tests::flink::Cluster;
    use weir_tests::project::Project;
    use weir_tests::webhook::{Reply, Webhook};

    use crate::flink::deferred_job::DeferredJob;

    use super::*;

    #[test]
    fn without_retained_checkpoints_a_metric_names_the_error_and_each_alert_has_its_metric() {
        let folder = Project::default();
        let mut cluster = Cluster::of(&folder, 1, 1).unwrap();
        let urls = cluster.report_to_prometheus().unwrap();
        let webhook = Webhook::start();
        webhook.reply(|_, _| Reply::status(400, "a bad record"));
        let job = DeferredJob::new(&webhook.sink(""), 1);
        let flags = [
            "--option=delivery=at-least-once",
            "-Dexecution.checkpointing.\
             externalized-checkpoint-retention=NO_EXTERNALIZED_CHECKPOINTS",
        ];
        let id = job.submit(&cluster, &flags).unwrap();
        job.feed(1);
        let scrape = |url| ureq::get(url).call()?.body_mut().read_to_string();
        let shown = cluster.until("a metric names the error", || {
            // Flink's reporter can drop a request while a restart replaces the job's metrics.
            let (Ok(of_job_manager), Ok(of_task_manager)) = (scrape(&urls[0]), scrape(&urls[1]))
            else {
                return Ok(None);
            };
            let all = of_job_manager + &of_task_manager;
            Ok(all.contains(r#"code="plugin_bad_data""#).then_some(all))
        });
        let shown = shown.unwrap();

        let rules = include_str!("../../../docs/flink-alerts.yml");
        let words = rules.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
        let metrics = words.filter(|word| word.starts_with("flink_"));
        for metric in metrics {
            says(&shown, &[&format!("\n{metric}{{")]);
        }
        says(&shown, &[r#"job_name="weir_"#]);
        assert_ne!(
            cluster.get(&format!("jobs/{id}/status"))["status"],
            "FAILED"
        );
    }
}
