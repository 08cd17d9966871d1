//! The errors of the Kafka source that a key or a command mends.

mod on_kafka {
    use serde_json::{Value, json};
    use weir_tests::host::{says, weir};
    use weir_tests::kafka::{Kafka, Record, unique_name};

    use super::super::stops_with;
    use crate::end_to_end::job::{DEAD, Job, OUT};

    /// A job that has delivered the first record of a new topic.
    async fn after(first: Value, keys: &str) -> (Job, String) {
        let topic = Kafka::shared().topic(1);
        Kafka::shared().write(&topic, [Record::of(first)]);
        let job = Job::new(
            &Kafka::shared().source(&format!("topics: [{topic}], follow: false, {keys}")),
            OUT,
            "lanes: 1",
        );
        job.run(0).await;
        (job, topic)
    }

    async fn delivers_both(job: &Job) {
        job.run(0).await;
        assert_eq!(
            Vec::from_iter(
                job.lines("out")
                    .iter()
                    .map(|line| line.parse::<Value>().unwrap()["id"].clone())
            ),
            [1, 2]
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_record_is_not_what_the_keys_expect() {
        let row: fn(u32) -> Value = |id| json!({ "id": id });
        let event: fn(u32) -> Value = |id| json!({ "op": "c", "after": { "id": id } });
        for (code, keys, good) in [
            ("kafka-no-metadata", "metadata: { offset: o }", row),
            ("kafka-bad-record", "changes: debezium", event),
        ] {
            let (job, topic) = after(good(1), &format!("format: json, {keys}")).await;
            Kafka::shared().write(&topic, [Record::of(json!([])), Record::of(good(2))]);
            stops_with(&job, code).await;
            job.edit("weir.yaml", "lanes: 1", DEAD);
            delivers_both(&job).await;
            assert_eq!(
                Vec::from_iter(
                    job.lines("dead")
                        .iter()
                        .map(|line| line.parse::<Value>().unwrap()["value"].clone())
                ),
                ["[]"]
            );
        }
    }

    fn lose_ledger(job: &Job) {
        for file in std::fs::read_dir(job.project.path()).unwrap() {
            let file = file.unwrap();
            let name = file.file_name().into_string().unwrap();
            if name.starts_with("weir.db") || name.ends_with(".witness") {
                std::fs::remove_file(file.path()).unwrap();
            }
        }
        // The names of the sink's files would be a sign of the earlier run, too.
        for file in job.files("out") {
            if file.extension().is_some_and(|it| it == "jsonl") {
                std::fs::rename(&file, file.with_file_name(unique_name())).unwrap();
            }
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_ledger_is_lost_and_the_group_has_weirs_offsets() {
        let group = format!("group: {}", unique_name());
        let (job, topic) = after(json!({ "id": 1 }), &format!("format: json, {group}")).await;
        Kafka::shared().write(&topic, [Record::of(json!({ "id": 2 }))]);
        lose_ledger(&job);
        let check = weir(&job.config, &["check", "--connect"]).await;
        assert_ne!(check.code, Some(0), "{check:?}");
        says(&(check.stdout + &check.stderr), &["kafka-earlier-run"]);
        // Neither a crash nor a refused run makes the pipeline count as known.
        job.project.crash_at("ledger.raise-generation.after").await;
        for _ in 0..2 {
            stops_with(&job, "kafka-earlier-run").await;
        }
        assert_eq!(job.lines("out").len(), 1);
        let with_start = format!("start: {{ {group} }}, {group}");
        job.edit("weir.yaml", &group, &with_start);
        delivers_both(&job).await;

        // A reset lets the run continue, whether or not the pipeline has a checkpoint.
        job.edit("weir.yaml", &with_start, &group);
        for is_lost in [false, true] {
            if is_lost {
                lose_ledger(&job);
                stops_with(&job, "kafka-earlier-run").await;
            }
            job.weir(&["reset", "p", "--yes"], 0).await;
            job.empty_target();
            delivers_both(&job).await;
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_topic_is_missing() {
        let ((job, first), second) = (
            after(json!({ "id": 1 }), "format: json").await,
            unique_name(),
        );
        job.edit("weir.yaml", &first, &format!("{first}, {second}"));
        stops_with(&job, "kafka-no-topic").await;
        Kafka::shared().create(&second, 1, &[]);
        Kafka::shared().write(&second, [Record::of(json!({ "id": 2 }))]);
        delivers_both(&job).await;
    }
}
