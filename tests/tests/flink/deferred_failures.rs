//! Each deferred sink delivers each record once, through all failures of a real cluster.

mod flink_long {
    use weir_tests::flink::Cluster;
    use weir_tests::letters;
    use weir_tests::moments::Moments;
    use weir_tests::project::Project;
    use weir_tests::webhook::Webhook;

    use crate::flink::deferred_job::{BAD_RECORD, DeferredJob, until};
    use crate::flink::deferred_targets::{ClickHouseTable, DeferredTarget, DorisTable};

    const RECORDS: u64 = 300_000;
    /// The records are fed in six portions: one before each of five kills, and one before the stop.
    const PORTION: u64 = RECORDS / 6;

    struct Trial<'a> {
        cluster: Cluster,
        job: DeferredJob,
        target: &'a dyn DeferredTarget,
        _folder: Project,
    }

    impl Trial<'_> {
        fn assert_each_id_once(&self, after: &str) {
            let ids = || self.target.ids();
            let duplicates = self.job.duplicates(&self.cluster, &[], ids);
            assert_eq!(duplicates, 0, "duplicates after {after}");
        }

        fn feed_until_a_commit_begins(&self) {
            let earlier = self.job.files(".begun.");
            self.job.feed(PORTION);
            until(&self.cluster, "a commit begins", || {
                let begun = self.job.files(".begun.");
                begun.iter().any(|note| !earlier.contains(note))
            });
        }

        fn kill_workers_and_task_managers(&mut self) {
            let mut moments = Moments::new("deferred sinks on Flink");
            for number in 0..4 {
                self.feed_until_a_commit_begins();
                self.cluster.kill(number, &mut moments).unwrap();
            }
            self.assert_each_id_once("kills of workers and TaskManagers");
        }

        /// When the target refuses a part (one request of records), the sink splits it and sends
        /// the halves. This kills the TaskManagers after the target has stored one half, and before
        /// the sink has reached the bad record in a later half.
        ///
        /// A checkpoint can separate the bad record from the records before it, above all on a busy
        /// machine. The target then accepts those records as a whole part, and the kill comes
        /// before any split. In that case, the kill is repeated with new records.
        fn kill_between_the_halves(&mut self) {
            for attempt in 1..=3 {
                let was_split = self.kill_after_the_next_stored_part();
                self.assert_each_id_once("a kill before the bad record is set aside");
                assert_eq!(self.set_aside(), [BAD_RECORD.as_bytes()].repeat(attempt));
                if was_split {
                    return;
                }
            }
            panic!("the sink has split no part before any of the kills");
        }

        /// Feeds records with a bad one among them, and replaces both TaskManagers as soon as the
        /// target has stored some. Returns whether the sink had split a part by then.
        fn kill_after_the_next_stored_part(&mut self) -> bool {
            until(&self.cluster, "all spools are sent", || {
                self.job.files("/spools/").is_empty()
            });
            let stored = self.target.ids().len();
            let earlier_set_aside = self.set_aside();
            self.target.stop_responding();
            self.job.feed_with_bad_record();
            until(&self.cluster, "a part is stored", || {
                self.target.ids().len() > stored
            });
            let is_split = !self.job.files(".split.").is_empty();
            assert_eq!(self.set_aside(), earlier_set_aside);
            for index in 0..2 {
                self.cluster.replace_task_manager(index).unwrap();
            }
            self.target.lose_some_responses();
            is_split
        }

        fn set_aside(&self) -> Vec<Vec<u8>> {
            let letters = letters::visible_in_folder(&self.job.project.join("refused"));
            letters.iter().map(|letter| letter.value()).collect()
        }

        /// Continues with three subtasks, and returns the id of that job. It makes no checkpoints,
        /// so the savepoint of its stop will hold transactions.
        fn kill_the_job_manager_and_rescale(&mut self) -> String {
            self.feed_until_a_commit_begins();
            self.cluster.replace_job_manager().unwrap();
            let checkpoint = self.job.last_checkpoint();
            let flags = [
                "--parallelism=3",
                "-Dexecution.checkpointing.interval=100d",
                "--savepoint",
                &checkpoint,
            ];
            self.job.submit(&self.cluster, &flags).unwrap()
        }

        fn restore_after_the_keys_are_forgotten(&self, running: &str) {
            self.job.feed(PORTION);
            until(&self.cluster, "the job has read new records", || {
                self.cluster.records_read(running) > 0
            });
            let stored = self.target.ids().len();
            let savepoint = self.cluster.stop(running, false).unwrap();
            assert!(self.target.ids().len() > stored, "the savepoint is empty");
            self.target.forget_keys();
            let flags = ["--parallelism=3", "--savepoint", &savepoint];
            let last = self.job.submit(&self.cluster, &flags).unwrap();
            self.job.feed(10);
            self.assert_each_id_once("a rescale and a restore");
            self.cluster.stop(&last, false).unwrap();
            self.assert_each_id_once("the last stop");
        }
    }

    fn each_record_arrives_once(target: &dyn DeferredTarget) {
        let folder = Project::default();
        let mut trial = Trial {
            cluster: Cluster::of(&folder, 2, 2).unwrap(),
            job: DeferredJob::new(&target.sink(), 6).with_dead_letters(&target.sink()),
            target,
            _folder: folder,
        };
        target.lose_some_responses();
        let flags = ["--parallelism=2"];
        trial.job.submit(&trial.cluster, &flags).unwrap();
        trial.kill_workers_and_task_managers();
        trial.kill_between_the_halves();
        let rescaled = trial.kill_the_job_manager_and_rescale();
        trial.restore_after_the_keys_are_forgotten(&rescaled);
    }

    #[test]
    fn each_record_arrives_once_at_an_http_target() {
        let webhook = Webhook::start();
        each_record_arrives_once(&webhook);
        assert!(webhook.keys_with_two_bodies().is_empty());
    }

    #[test]
    fn each_record_arrives_once_in_clickhouse() {
        each_record_arrives_once(&ClickHouseTable::start());
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn each_record_arrives_once_in_decoupled_doris() {
        each_record_arrives_once(&DorisTable::start().await);
    }
}
