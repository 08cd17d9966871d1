//! `weir resync`: its refusals, its crashes, and the records that must not come back.

mod on_postgres {
    use serde_json::json;
    use weir_tests::host::{Host, crash_command, says};

    use crate::tables::job::{Job, RESYNC};
    use crate::tables::migrations::{column, fields, inserts};
    use crate::tables::source::snapshot;
    use crate::tables::target::{Kind, dead_letters};

    /// Returns a pipeline that has stopped at a conversion, with a further old event behind it.
    async fn stopped_job() -> Job {
        let mut job = Job::new(Kind::Postgres, &json!({}), 2);
        job.send(inserts(
            "n int",
            &[json!({ "id": 0, "n": 1 }), json!({ "id": 1, "n": 2 })],
        ));
        job.send(inserts("n string", &[json!({ "id": 2, "n": "three" })]));
        says(
            &job.run().await.unwrap(),
            &["migration-unclear", "weir resync copy"],
        );
        job.send(inserts(
            "n string",
            &[json!({ "id": 5, "n": "deleted since" })],
        ));
        job
    }

    fn new_snapshot() -> Vec<weir_tests::kafka::Record> {
        let rows =
            [(0, "one"), (1, "two"), (2, "three")].map(|(id, n)| json!({ "id": id, "n": n }));
        snapshot(&fields("n string"), &rows)
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_copy_is_incomplete_until_the_whole_snapshot_has_arrived() {
        let mut job = stopped_job().await;
        says(&job.command(RESYNC).await.stderr, &["resync-table-exists"]);
        job.move_table_aside().await.unwrap();
        let signal = job.succeed(RESYNC).await.unwrap().stdout;
        says(
            &signal,
            &[
                "INSERT INTO debezium_signal",
                r#""data-collections":["public.t"]"#,
            ],
        );
        let mut events = new_snapshot();
        let last = events.split_off(2);
        job.send(events);
        assert_eq!(job.run().await, None);
        assert_eq!(job.marks().await, [""]);
        // A second resync begins again, so the rest of the first snapshot does not end it.
        job.resync().await.unwrap();
        job.send(last);
        job.send(new_snapshot().split_off(1));
        assert_eq!(job.run().await, None);
        assert_eq!(job.marks().await, [""]);
        job.send(new_snapshot());
        assert_eq!(job.run().await, None);
        assert_eq!(column(&job, "n"), ["one", "two", "three"]);
        assert_eq!(job.marks().await, [""; 0]);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_interrupted_resync_is_finished_by_the_next() {
        for (point, is_incomplete) in [
            ("ledger.schema-history.before", false),
            ("ledger.schema-history.after", true),
            ("ledger.decide.before", true),
            ("ledger.decide.after", true),
            ("ledger.schema-history.before:2", true),
            ("ledger.schema-history.after:2", false),
        ] {
            let mut job = stopped_job().await;
            job.move_table_aside().await.unwrap();
            crash_command(&job.config(), &["resync", "copy", "--yes"], point).await;
            if is_incomplete {
                job.succeed("weir resume copy").await.unwrap();
                says(&job.run().await.expect(point), &["resync-incomplete"]);
            }
            job.succeed(RESYNC).await.unwrap();
            job.send(new_snapshot());
            job.crash_at("sink.commit.before").await;
            assert_eq!(job.run().await, None, "{point}");
            assert_eq!(column(&job, "n"), ["one", "two", "three"], "{point}");
            assert_eq!(job.marks().await, [""; 0], "{point}");
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_dead_letter_gets_a_rename_but_does_not_outlive_a_resync() {
        for resyncs in [false, true] {
            let mut job = Job::new(Kind::Postgres, &json!({}), 1);
            job.edit("lanes: 1", &format!("lanes: 1, {}", dead_letters()));
            job.send(inserts("n int", &[json!({ "id": 0, "n": 1 })]));
            assert_eq!(job.run().await, None);
            job.target
                .run("ALTER TABLE @ ADD CONSTRAINT small CHECK (n < 100)");
            job.send(inserts("n int", &[json!({ "id": 2, "n": 200 })]));
            job.send(inserts(
                "m int; k int required default:7",
                &[json!({ "id": 4, "m": 3, "k": 1 })],
            ));
            says(&job.run().await.unwrap(), &["--renamed n=m"]);
            job.target.run("ALTER TABLE @ DROP CONSTRAINT small");
            if resyncs {
                job.resync().await.unwrap();
                let rows = [
                    json!({ "id": 0, "m": 1, "k": 7 }),
                    json!({ "id": 4, "m": 3, "k": 1 }),
                ];
                job.send(snapshot(&fields("m int; k int required default:7"), &rows));
            } else {
                job.succeed("weir migration copy --renamed n=m")
                    .await
                    .unwrap();
            }
            assert_eq!(job.run().await, None);
            // A replay needs soft deletes.
            job.target.run("ALTER TABLE @ ADD COLUMN __deleted boolean");
            let replay = job.command("weir replay copy").await;
            let found = [column(&job, "m").join(" "), column(&job, "k").join(" ")];
            let due = if resyncs {
                ["1 3", "7 1"]
            } else {
                ["1 200 3", "7 7 1"]
            };
            assert_eq!(found, due, "{replay:?}");
            assert_eq!(replay.code, Some(0), "{replay:?}");
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_archive_needs_a_pipeline_of_its_own() {
        let mut job = Job::new(Kind::Postgres, &json!({}), 1);
        let archive = "archive: { plugin: file, config: { directory: /out, prefix: a }, grant: { \
                       folders: { /out: ./out } } }, ";
        let out = job.project.folder("out");
        let config = std::fs::read_to_string(job.config()).unwrap();
        job.edit("sinks: { ", &format!("sinks: {{ {archive}"));
        job.send(inserts("n int", &[json!({ "id": 0, "n": 1 })]));
        assert_eq!(job.run().await, None);
        let refusal = job.command(RESYNC).await.stderr;
        says(
            &refusal,
            &["resync-not-possible", "sink archive", "Split the pipeline"],
        );
        job.send(inserts("n int", &[json!({ "id": 2, "n": 2 })]));
        assert_eq!(job.run().await, None);
        assert_eq!(column(&job, "n"), ["1", "2"]);

        // Follow the advice: the archive stays, and the copy gets a new pipeline and a new table.
        let copy = config
            .lines()
            .find(|line| line.contains("copy: {"))
            .unwrap();
        let (source, _) = copy.split_once("sinks: { ").unwrap();
        let new = copy
            .replace("copy: {", "new: {")
            .replace("follow: false", "follow: false, start: latest");
        let split = format!("{source}sinks: {{ {archive}}} }}\n{new}");
        job.project.write("weir.yaml", config.replace(copy, &split));
        job.target.run("ALTER TABLE @ RENAME TO old_copy");
        assert_eq!(job.run().await, None);
        job.send(snapshot(&fields("n int"), &[json!({ "id": 2, "n": 20 })]));
        assert_eq!(job.run().await, None);
        assert_eq!(column(&job, "n"), ["20"]);
        let files = std::fs::read_dir(out).unwrap().map(|it| it.unwrap().path());
        let archived = files.filter_map(|path| std::fs::read_to_string(path).ok());
        assert_eq!(String::from_iter(archived).matches("\"n\":").count(), 3);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_host_and_its_other_pipelines_run_on() {
        let job = stopped_job().await;
        job.edit("follow: false", "follow: true");
        job.edit("interval: 1m", "interval: 100ms");
        let out = job.project.folder("out");
        let other = "other: { source: { generate: { records: 1000000, rate: 100 } }, sinks: { \
                     out: { plugin: file, config: { directory: /out, prefix: o }, grant: { \
                     folders: { /out: ./out } } } }, checkpoint: { interval: 200ms } }";
        job.edit("pipelines:", &format!("pipelines:\n  {other}"));
        let files = || std::fs::read_dir(&out).unwrap().count();
        let mut host = Host::start(&job.config(), &[]);
        host.runs_until("the other pipeline writes", async || files() > 1)
            .await;
        job.resync().await.unwrap();
        let before = files();
        job.send(new_snapshot());
        host.runs_until("the snapshot has arrived", async || {
            job.marks().await.is_empty()
        })
        .await;
        assert_eq!(column(&job, "n"), ["one", "two", "three"]);
        assert!(files() > before);
    }
}
