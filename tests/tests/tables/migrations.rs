//! Single migrations of the source, with crashes and with each answer of the operator.

use serde_json::{Value, json};
use weir_tests::host::{Host, says};
use weir_tests::kafka::Record;

use super::cases::plain;
use super::job::{Job, MAY_DIFFER, statement};
use super::source::{Field, events};
use super::target::Kind;

/// Parses `FIELD; FIELD`, and puts the key `id` first.
pub(super) fn fields(text: &str) -> Vec<Field> {
    let all = ["id int key required"].into_iter().chain(text.split("; "));
    all.map(Field::parse).collect()
}

/// An insert of each row, with the schema that [`fields`] gives.
pub(super) fn inserts(schema: &str, rows: &[Value]) -> Vec<Record> {
    let fields = fields(schema);
    rows.iter()
        .flat_map(|row| events("c", &fields, row))
        .collect()
}

/// The values of a column in the order of the ids, with `-` for a null.
pub(super) fn column(job: &Job, name: &str) -> Vec<String> {
    let mut rows = job.target.rows();
    rows.sort_by_key(|row| row["id"].parse::<i32>().unwrap());
    let cells = rows
        .iter()
        .map(|row| row.get(name).map_or("-", String::as_str));
    cells.map(str::to_owned).collect()
}

/// The source gives the name `n` to a new column with a default, and renames the old one to `m`.
/// That takes two statements, and a repeat of the first would move the wrong column.
async fn crashes_leave_a_rename_and_a_default_right(kind: Kind) {
    let points = [
        "sink.migrate.before",
        "sink.migrate.after",
        "ledger.schema-history.after:2",
    ];
    let mut job = Job::new(kind, &json!({}), 2);
    let old = |id| json!({ "id": id, "n": 10 + id, "s": "x" });
    job.send(inserts("n int; s string", &[old(0), old(1)]));
    let new = json!({ "id": 2, "m": 12, "s": "x", "n": 5 });
    job.send(inserts("m int; s string; n int required default:7", &[new]));
    let stop = job.run().await.unwrap();
    says(
        &stop,
        &["migration-unclear", "`weir migration copy --renamed n=m`"],
    );
    job.succeed("weir migration copy --renamed n=m")
        .await
        .unwrap();
    for point in points {
        job.project.crash_at(point).await;
    }
    job.send(inserts("n int; s string", &[old(3)]));
    assert_eq!(job.run().await, None);
    assert_eq!(column(&job, "m"), ["10", "11", "12", "13"]);
    assert_eq!(column(&job, "n"), ["7", "7", "5", "7"]);
    assert_eq!(job.marks().await, [""; 0]);
}

/// The connections of PostgreSQL's and MySQL's clients have a time zone that is not UTC.
async fn the_printed_cast_keeps_times(kind: Kind, set_zone: &str) {
    let mut job = Job::new(kind, &json!({}), 1);
    job.send(inserts(
        "at local_timestamp",
        &[json!({ "id": 0, "at": 1_782_907_200_000_000_i64 })],
    ));
    job.send(inserts(
        "at timestamp",
        &[json!({ "id": 2, "at": "2026-07-01T12:00:00Z" })],
    ));
    let stop = job.run().await.unwrap();
    match statement(&stop) {
        Some(sql) => job.target.run(&format!("{set_zone}{sql}")),
        None => job.obey(&stop).await.unwrap(),
    }
    assert_eq!(job.run().await, None);
    let times = Vec::from_iter(column(&job, "at").iter().map(|at| plain("timestamp", at)));
    assert_eq!(times, ["2026-07-01 12:00:00"; 2]);
}

/// Names match whatever their underscores are, but `deleted` is not the marker `__deleted`.
async fn a_new_column_may_be_called_deleted(kind: Kind) {
    let mut job = Job::new(kind, &json!({}), 1);
    job.send(inserts("n int", &[json!({ "id": 0, "n": 1 })]));
    assert_eq!(job.run().await, None);
    let schema = "n int; deleted int; version int";
    let row = |id| json!({ "id": id, "n": 1, "deleted": 1, "version": 5 });
    job.send(inserts(schema, &[row(2), row(4)]));
    assert_eq!(job.run().await, None);
    job.send(events("d", &fields(schema), &row(4)));
    assert_eq!(job.run().await, None);
    assert_eq!(
        [column(&job, "deleted"), column(&job, "version")],
        [["-", "1"], ["-", "5"]]
    );
}

macro_rules! suite {
    ($kind:ident, $set_zone:literal) => {
        #[tokio::test(flavor = "multi_thread")]
        async fn crashes_leave_a_rename_and_a_default_right() {
            super::crashes_leave_a_rename_and_a_default_right(Kind::$kind).await;
        }

        #[tokio::test(flavor = "multi_thread")]
        async fn a_new_column_may_be_called_deleted() {
            super::a_new_column_may_be_called_deleted(Kind::$kind).await;
        }

        #[tokio::test(flavor = "multi_thread")]
        async fn the_printed_cast_keeps_times() {
            super::the_printed_cast_keeps_times(Kind::$kind, $set_zone).await;
        }
    };
}

mod on_doris {
    use super::*;

    suite!(Doris, "");
}

mod on_mysql {
    use super::*;

    suite!(MySql, "SET time_zone = '+02:00'; ");
}

mod on_clickhouse {
    use super::*;

    suite!(ClickHouse, "");
}

mod on_postgres {
    use super::*;
    use crate::end_to_end::admin::get;

    suite!(Postgres, "SET timezone = 'Europe/Berlin'; ");

    #[tokio::test(flavor = "multi_thread")]
    async fn an_answer_must_name_columns_of_the_migration() {
        let mut job = Job::new(Kind::Postgres, &json!({}), 1);
        job.send(inserts("n int", &[json!({ "id": 0, "n": 1 })]));
        job.send(inserts("m string", &[json!({ "id": 2, "m": "x" })]));
        let stop = job.run().await.unwrap();
        says(&stop, &["--renamed n=m", "--dropped n", "weir resync copy"]);
        let refused = job.command("weir migration copy --dropped m").await;
        says(&refused.stderr, &["migration-answer", "[\"id\", \"n\"]"]);
        says(
            &job.command("weir migration copy").await.stdout,
            &["--dropped n"],
        );
        job.succeed("weir migration copy --dropped n")
            .await
            .unwrap();
        assert_eq!(job.run().await, None);
        assert_eq!(
            [column(&job, "n"), column(&job, "m")],
            [["1", "-"], ["-", "x"]]
        );
        assert_eq!(job.marks().await, [""; 0]);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_default_for_now_is_not_stored() {
        let mut job = Job::new(Kind::Postgres, &json!({}), 1);
        job.send(inserts("n int", &[json!({ "id": 0, "n": 1 })]));
        let row = json!({ "id": 2, "n": 1, "at": 1_000_000 });
        job.send(inserts(
            "n int; at local_timestamp required default:0",
            &[row],
        ));
        assert_eq!(job.run().await, None);
        assert_eq!(column(&job, "at"), ["-", "1970-01-01T00:00:01"]);
        assert_eq!(job.marks().await, ["at"]);
    }

    /// Debezium reports no default for an array. The application may write a null into a column
    /// whose default has filled all older rows.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_new_array_is_marked_even_if_its_first_event_has_a_null() {
        let mut job = Job::new(Kind::Postgres, &json!({}), 1);
        job.send(inserts("n int", &[json!({ "id": 0, "n": 1 })]));
        job.send(inserts("n int; a list", &[json!({ "id": 2 })]));
        assert_eq!(job.run().await, None);
        assert_eq!(job.marks().await, ["a"]);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_cast_to_json_is_printed_only_if_it_runs() {
        for (stored, is_printed) in [("[1]", true), ("plain words", false)] {
            let mut job = Job::new(Kind::Postgres, &json!({}), 1);
            job.send(inserts("d string", &[json!({ "id": 0, "d": stored })]));
            job.send(inserts("d json", &[json!({ "id": 2, "d": "[2]" })]));
            let stop = job.run().await.unwrap();
            assert_eq!(statement(&stop).is_some(), is_printed, "{stop}");
            job.obey(&stop).await.unwrap();
            assert_eq!(job.run().await, None);
            assert_eq!(column(&job, "d"), [stored, "[2]"]);
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_boolean_fills_a_numeric_column() {
        let mut job = Job::new(Kind::Postgres, &json!({}), 1);
        job.send(inserts("n int", &[json!({ "id": 0, "n": 0 })]));
        job.send(inserts("n boolean", &[json!({ "id": 2, "n": true })]));
        assert_eq!(job.run().await, None);
        assert_eq!(column(&job, "n"), ["0", "1"]);
    }

    /// A pipeline of 0.5.0 has no history in its ledger. Some partitions may still have records
    /// from before a migration that it has passed.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_pipeline_without_a_history_does_not_stop_at_older_migrations() {
        let mut job = Job::new(Kind::Postgres, &json!({}), 1);
        let older = inserts("n int", &[json!({ "id": 1, "n": 1 })]);
        job.send(inserts("n string", &[json!({ "id": 0, "n": "a" })]));
        assert_eq!(job.run().await, None);
        weir_tests::other_program::run(&job.project.join("weir.db"), "DELETE FROM schema_history");
        job.send(older);
        job.send(inserts("n string", &[json!({ "id": 3, "n": "b" })]));
        assert_eq!(job.run().await, None);
        assert_eq!(column(&job, "n"), ["a", "1", "b"]);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_bounded_run_has_its_own_exit_code_while_a_copy_may_differ() {
        let job = Job::new(Kind::Postgres, &json!({}), 1);
        job.edit("lanes: 1", "lanes: 1, on_migration: continue");
        job.send(inserts("n int", &[json!({ "id": 0, "n": 1 })]));
        job.project.run(0).await;
        job.send(inserts("m int", &[json!({ "id": 2, "m": 2 })]));
        for _ in 0..2 {
            job.project.run(MAY_DIFFER).await;
        }
        assert_eq!(column(&job, "m"), ["-", "2"]);
        job.succeed("weir migration copy --clear").await.unwrap();
        job.project.run(0).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_copy_that_continues_says_that_it_may_differ_until_that_is_cleared() {
        let job = Job::new(Kind::Postgres, &json!({}), 1);
        job.edit("lanes: 1", "lanes: 1, on_migration: continue");
        job.edit("follow: false", "follow: true");
        job.edit("interval: 1m", "interval: 100ms");
        job.edit("pipelines:", "admin: 127.0.0.1:0\npipelines:");
        job.send(inserts("n int", &[json!({ "id": 0, "n": 1 })]));
        job.send(inserts("m int", &[json!({ "id": 2, "m": 2 })]));
        let mut host = Host::start(&job.config(), &[]);
        let admin = host.admin().await;
        let metric =
            r#"weir_copy_may_differ{pipeline="copy",sink="db",column="m",reason="the source"#;
        let has_metric = || get(&admin, "/metrics").1.contains(metric);
        host.runs_until("the metric appears", async || has_metric())
            .await;
        let reason = "the source may have renamed";
        says(&get(&admin, "/").1, &["may differ from its source", reason]);
        let status = job.command("weir status").await;
        says(
            &(status.stdout + &status.stderr),
            &["in the column \"m\"", reason],
        );
        assert_eq!(get(&admin, "/health").0, 200);

        job.succeed("weir migration copy --clear m").await.unwrap();
        host.runs_until("the metric disappears", async || !has_metric())
            .await;
        job.send(inserts("m int", &[json!({ "id": 4, "m": 3 })]));
        host.runs_until("the row arrives", async || {
            column(&job, "m") == ["-", "2", "3"]
        })
        .await;
        assert_eq!(job.marks().await, [""; 0]);
    }
}
