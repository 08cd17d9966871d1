//! `weir compare --fix`: its crashes, its refusals, and the events that must not undo it.

mod on_postgres {
    use std::time::Duration;

    use serde_json::json;
    use weir_tests::database::{Database, Postgres};
    use weir_tests::host::{Host, crash_command, says};

    use crate::tables::compare::on_postgres::small_copy;
    use crate::tables::compare::{Copy, change, row, values};
    use crate::tables::target::Kind;

    /// The fault points around the write that adds a fix's rows to the ledger.
    const VERSIONS_RAISED: &str = "ledger.note.before";
    const ROWS_STORED: &str = "ledger.note.after";

    fn fix(copy: &Copy<Postgres>) -> String {
        format!("{} --fix --max-deletes 10", copy.command("0s"))
    }

    fn ids(copy: &Copy<Postgres>) -> Vec<u32> {
        let mut ids = Vec::from_iter(
            copy.job
                .target
                .rows()
                .iter()
                .map(|row| row["id"].parse().unwrap()),
        );
        ids.sort_unstable();
        ids
    }

    /// The source deletes a row that the interrupted fix has read. No stored row may bring it back.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_crash_of_a_fix_undoes_no_later_delete() {
        for point in [
            VERSIONS_RAISED,
            ROWS_STORED,
            "ledger.decide.before",
            "sink.commit.before",
            "sink.commit.after",
        ] {
            let mut copy = Copy::new(Kind::Postgres, Database::default(), 4).await;
            copy.job.target.run("DELETE FROM @ WHERE id IN (1, 2)");
            let command = fix(&copy);
            crash_command(
                &copy.job.config(),
                &Vec::from_iter(command.split(' ').skip(1)),
                point,
            )
            .await;
            assert_eq!(copy.job.marks().await, [""], "{point}");

            copy.source.sql("delete from t where id = 1");
            copy.job.send(change("d", &row(1)));
            copy.job.succeed("weir resume copy").await.unwrap();
            assert_eq!(copy.job.run().await, None, "{point}");
            assert!(!ids(&copy).contains(&1), "{point}");
            assert_eq!(copy.job.marks().await, [""], "{point}");

            copy.job.succeed(&command).await.unwrap();
            assert_eq!(ids(&copy), [0, 2, 3], "{point}");
            assert_eq!(copy.job.marks().await, [""; 0], "{point}");
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_second_fix_discards_the_rows_that_the_sink_has_rejected() {
        let mut copy = small_copy().await;
        copy.job.target.run("DELETE FROM @ WHERE id = 1");
        let command = fix(&copy);
        let words = Vec::from_iter(command.split(' ').skip(1));
        crash_command(&copy.job.config(), &words, ROWS_STORED).await;
        copy.job.target.run("ALTER TABLE @ ADD CHECK (id <> 1)");
        copy.job.succeed("weir resume copy").await.unwrap();
        let mut host = Host::start(&copy.job.config(), &[]);
        host.says("fix-pending").await;
        host.kill().await;

        copy.source.sql("delete from t where id = 1");
        copy.job.succeed(&command).await.unwrap();
        copy.job.send(change("c", &row(100)));
        assert_eq!(copy.job.run().await, None);
        assert_eq!(ids(&copy).len(), 100);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_fix_loses_no_change_that_happens_meanwhile() {
        let copy = small_copy().await;
        copy.job.edit("follow: false", "follow: true");
        copy.job.edit("interval: 1m", "interval: 300ms");
        copy.job.target.run("UPDATE @ SET ratio = 1");
        let mut host = Host::start(&copy.job.config(), &[]);
        host.says("pipeline=copy").await;
        let mut next = 100;
        let write = async {
            loop {
                let (id, old) = (next, next - 90);
                copy.source.sql(&format!(
                    "insert into t values {}; delete from t where id = {old}",
                    values(id)
                ));
                copy.job
                    .send([change("c", &row(id)), change("d", &row(old))].concat());
                next += 1;
                tokio::time::sleep(Duration::from_millis(200)).await;
            }
        };
        let command = format!("{} --fix", copy.command("3s"));
        tokio::select! {
            end = copy.job.command(&command) => says(&end.stdout, &["has written"]),
            () = write => unreachable!(),
        }
        let due = Vec::from_iter((0..10).chain(next - 90..next));
        host.runs_until("the copy has the source's keys", async || ids(&copy) == due)
            .await;
        assert_eq!(copy.compare("0s").await.0, 0);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn no_rewind_brings_back_what_a_fix_has_deleted() {
        let mut copy = small_copy().await;
        copy.source.sql("delete from t where id = 1");
        copy.job.succeed(&fix(&copy)).await.unwrap();
        for place in ["--to 0", "--to-offset earliest"] {
            let end = copy
                .job
                .command(&format!("weir rewind copy {place} --yes"))
                .await;
            says(&end.stderr, &["would bring back rows", "--accept-old-rows"]);
        }
        let rewind = "weir rewind copy --to 0 --yes --accept-old-rows";
        copy.job.succeed(rewind).await.unwrap();
        assert_eq!(copy.job.run().await, None);
        assert_eq!(copy.job.marks().await, [""]);
        copy.job.succeed(&fix(&copy)).await.unwrap();
        assert!(!ids(&copy).contains(&1));
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_fix_writes_no_column_that_the_events_lack() {
        let copy = small_copy().await;
        copy.source
            .sql("alter table t add column secret text default 'hidden'; update t set ratio = 1");
        copy.job.target.run("ALTER TABLE @ ADD COLUMN secret text");
        let end = copy.job.command(&format!("{} --json", fix(&copy))).await;
        let result = &end.json()["copies"][0];
        assert_eq!(
            (&result["fixed"]["written"], &result["verdict"]),
            (&json!(99), &json!("unproven")),
            "{result}"
        );
        assert!(
            copy.job
                .target
                .rows()
                .iter()
                .all(|row| !row.contains_key("secret"))
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_fix_refuses_a_copy_that_several_shards_may_fill() {
        let copy = small_copy().await;
        copy.job.target.run("DELETE FROM @ WHERE id = 1");
        copy.job
            .edit("changes: debezium", "changes: debezium, whole_key: true");
        let end = copy.job.command(&fix(&copy)).await;
        says(&end.stderr, &["fix-not-possible", "weir resync"]);
        assert_eq!(ids(&copy).len(), 99);
    }
}
