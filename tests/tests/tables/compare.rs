//! `weir compare` finds each row that differs from a real source, and no other. `--fix` corrects them.

use serde_json::{Value, json};
use weir_tests::host::says;
use weir_tests::kafka::Record;
use weir_tests::sql::{Database, Product};

use super::job::{Job, MAY_DIFFER};
use super::migrations::fields;
use super::source::{events, snapshot};
use super::target::Kind;

pub(super) const FIELDS: &str =
    "name string; price decimal(10,2); ratio double; at local_timestamp";
/// These fill more than one page of 1 MiB.
const ROWS: u32 = 3000;

/// A source table, and the pipeline that copies it.
pub(super) struct Copy<P> {
    pub(super) source: Database<P>,
    pub(super) job: Job,
}

/// A row as Debezium sends it. Its price is `id % 100` cents, and every third row has only nulls.
pub(super) fn row(id: u32) -> Value {
    if id % 3 == 2 {
        return json!({ "id": id });
    }
    json!({
        "id": id,
        "name": format!("名 {id:<600}."),
        "price": data_encoding::BASE64.encode(&[(id % 100) as u8]),
        "ratio": f64::from(id) / 7.0,
        "at": 1_700_000_000_123_456_i64,
    })
}

/// The same row in SQL.
pub(super) fn values(id: u32) -> String {
    let row = row(id);
    match row["name"].as_str() {
        None => format!("({id}, null, null, null, null)"),
        Some(name) => format!(
            "({id}, '{name}', 0.{:02}, {}, '2023-11-14 22:13:20.123456')",
            id % 100,
            row["ratio"]
        ),
    }
}

pub(super) fn change(op: &str, row: &Value) -> Vec<Record> {
    events(op, &fields(FIELDS), row)
}

impl<P: Product> Copy<P> {
    pub(super) async fn new(kind: Kind, source: Database<P>, rows: u32) -> Self {
        let time = if P::PLUGIN == "mysql" {
            "datetime"
        } else {
            "timestamp"
        };
        source.sql(&format!(
            "create table t (id int primary key, name text, price decimal(10,2), ratio double \
             precision, at {time}(6))"
        ));
        let ids = Vec::from_iter(0..rows);
        for chunk in ids.chunks(1000) {
            let all = Vec::from_iter(chunk.iter().copied().map(values)).join(", ");
            source.sql(&format!("insert into t values {all}"));
        }
        let mut job = Job::new(kind, &json!({}), 2);
        job.send(snapshot(
            &fields(FIELDS),
            &Vec::from_iter((0..rows).map(row)),
        ));
        assert_eq!(job.run().await, None);
        Self { source, job }
    }

    pub(super) fn command(&self, delay: &str) -> String {
        let url = self.source.login_url();
        format!("weir compare copy --source {url} --source-table t --delay {delay}")
    }

    /// Returns the exit code, and the result for the only copy.
    pub(super) async fn compare(&self, delay: &str) -> (i32, Value) {
        let end = self
            .job
            .command(&format!("{} --json", self.command(delay)))
            .await;
        assert!(end.stdout.contains("copies"), "{end:?}");
        (end.code.unwrap(), end.json()["copies"][0].take())
    }
}

fn examples(result: &Value) -> [String; 3] {
    ["missing", "surplus", "different"].map(|kind| result[kind]["examples"].to_string())
}

async fn finds_what_events_have_not_shown<P: Product>(kind: Kind, source: Database<P>) {
    let mut copy = Copy::new(kind, source, ROWS).await;
    let (code, result) = copy.compare("0s").await;
    assert_eq!((code, &result["rows"]), (0, &json!(ROWS)), "{result}");
    says(
        &copy.job.command("weir status").await.stderr,
        &["last proven equal"],
    );

    copy.source.sql(&format!(
        "delete from t where id = 4; insert into t values {}; update t set price = 0.08 where id \
         = 7; update t set name = '' where id = 8",
        values(ROWS)
    ));
    let (code, result) = copy.compare("0s").await;
    let due = [r#"["id=3000"]"#, r#"["id=4"]"#, r#"["id=7","id=8"]"#];
    assert_eq!(
        (code, examples(&result)),
        (MAY_DIFFER, due.map(String::from))
    );
    assert_eq!(result["columns"], json!(["name", "price"]));
    assert_eq!(copy.job.marks().await, [""]);

    copy.source
        .sql("update t set price = 0.07 where id = 7; update t set name = null where id = 8");
    copy.job
        .send([change("d", &row(4)), change("c", &row(ROWS))].concat());
    assert_eq!(copy.job.run().await, None);
    let end = copy.job.succeed(&copy.command("0s")).await.unwrap();
    says(&end.stdout, &["equals", "in all 3000 rows"]);
    assert_eq!(copy.job.marks().await, [""; 0]);

    fixes_them(copy).await;
}

/// The fixed rows must replace the copy's, and give way to each later event.
async fn fixes_them<P: Product>(mut copy: Copy<P>) {
    copy.source.sql(&format!(
        "delete from t where id in (10, 11); insert into t values {}; update t set price = 0.5, \
         name = 'it''s fixed' where id < 1200",
        values(4)
    ));
    let fix = format!("{} --fix --json", copy.command("0s"));
    let before = copy.job.target.rows();
    says(
        &copy.job.command(&fix).await.stdout,
        &["deletes 2 rows", "--max-deletes 2"],
    );
    assert_eq!(copy.job.target.rows(), before);
    let end = copy
        .job
        .succeed(&format!("{fix} --max-deletes 2"))
        .await
        .unwrap();
    assert_eq!(
        end.json()["copies"][0]["fixed"],
        json!({ "written": 1198, "deleted": 2 })
    );
    assert_eq!(copy.job.marks().await, [""; 0]);

    copy.job.send(
        [
            change("u", &row(0)),
            change("d", &row(1)),
            change("c", &row(11)),
        ]
        .concat(),
    );
    assert_eq!(copy.job.run().await, None);
    let rows = copy.job.target.rows();
    let is_fixed = |id: u32| {
        let row = rows.iter().find(|row| row["id"] == id.to_string());
        row.map(|row| row.get("name").is_some_and(|name| name == "it's fixed"))
    };
    let due = [Some(false), None, Some(true), Some(true), None, Some(false)];
    assert_eq!([0, 1, 3, 4, 10, 11].map(is_fixed), due);
}

/// Debezium sends the lowest byte of a bit string first. A target may spell a JSON number with an
/// exponent or with all its zeros, and a JSON string keeps its quotes.
async fn finds_bits_and_documents_equal(kind: Kind) {
    let source = weir_tests::database::Database::default();
    source.sql("create table t (id int primary key, flags bytea, doc jsonb)");
    let rows = [(1, r#""123""#), (2, "[1e299]")].map(|(id, doc)| {
        source.sql(&format!(r"insert into t values ({id}, '\x0102', '{doc}')"));
        json!({ "id": id, "flags": data_encoding::BASE64.encode(&[2, 1]), "doc": doc })
    });
    let mut job = Job::new(kind, &json!({}), 2);
    job.send(snapshot(&fields("flags bits; doc json"), &rows));
    assert_eq!(job.run().await, None);
    let copy = Copy { source, job };
    let (code, result) = copy.compare("0s").await;
    assert_eq!(code, 0, "{result}");
    copy.source.sql("update t set doc = '123' where id = 1");
    assert_eq!(copy.compare("0s").await.1["columns"], json!(["doc"]));
}

mod on_doris {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn bits_and_documents_keep_their_values() {
        finds_bits_and_documents_equal(Kind::Doris).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn differences_from_postgres_are_found_and_fixed() {
        let source = weir_tests::database::Database::default();
        finds_what_events_have_not_shown(Kind::Doris, source).await;
    }
}

mod on_clickhouse {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn bits_and_documents_keep_their_values() {
        finds_bits_and_documents_equal(Kind::ClickHouse).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn differences_from_postgres_are_found_and_fixed() {
        let source = weir_tests::database::Database::default();
        finds_what_events_have_not_shown(Kind::ClickHouse, source).await;
    }
}

mod in_python {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn differences_from_postgres_are_found_and_fixed() {
        let source = weir_tests::database::Database::default();
        finds_what_events_have_not_shown(Kind::Example("python"), source).await;
    }
}

mod on_mysql {
    use weir_tests::mysql::Flavor;

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn differences_from_mysql_and_mariadb_are_found_and_fixed() {
        for flavor in [Flavor::MySql, Flavor::MariaDb] {
            finds_what_events_have_not_shown(Kind::MySql, flavor.database()).await;
        }
    }
}

pub(super) mod on_postgres {
    use std::time::Duration;

    use weir_tests::database::{Database, Postgres};
    use weir_tests::host::Host;

    use super::*;

    pub(in crate::tables) async fn small_copy() -> Copy<Postgres> {
        Copy::new(Kind::Postgres, Database::default(), 100).await
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn differences_from_postgres_are_found_and_fixed() {
        finds_what_events_have_not_shown(Kind::Postgres, Database::default()).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn rows_on_their_way_do_not_count_as_differences() {
        let copy = small_copy().await;
        copy.job.edit("follow: false", "follow: true");
        copy.job.edit("interval: 1m", "interval: 300ms");
        copy.job.target.run("UPDATE @ SET ratio = 1 WHERE id = 3");
        let mut host = Host::start(&copy.job.config(), &[]);
        host.says("pipeline=copy").await;
        let write = async {
            for id in 100..100_000 {
                let old = id - 90;
                let sql = format!(
                    "insert into t values {}; delete from t where id = {old}",
                    values(id)
                );
                copy.source.sql(&sql);
                tokio::time::sleep(Duration::from_millis(100)).await;
                copy.job
                    .send([change("c", &row(id)), change("d", &row(old))].concat());
            }
        };
        let (_, result) = tokio::select! {
            result = copy.compare("3s") => result,
            () = write => unreachable!(),
        };
        assert_eq!(examples(&result), ["[]", "[]", r#"["id=3"]"#], "{result}");
        assert_eq!(copy.job.marks().await, [""]);
        let before = copy.job.target.rows().len();
        copy.job.send(change("c", &row(1_000_000)));
        let has_arrived = async || {
            copy.job
                .target
                .rows()
                .iter()
                .any(|it| it["id"] == "1000000")
        };
        host.runs_until(&format!("the copy of {before} rows goes on"), has_arrived)
            .await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_undelivered_event_proves_no_difference() {
        let mut copy = small_copy().await;
        copy.source.sql("delete from t where id = 1");
        copy.job.send(change("d", &row(1)));
        let end = copy.job.command(&copy.command("0s")).await;
        says(&end.stderr, &["compare-not-possible", "Let it run"]);
        assert_eq!(copy.job.marks().await, [""; 0]);
        assert_eq!(copy.job.run().await, None);
        assert_eq!(copy.compare("0s").await.0, 0);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_column_that_the_copy_lacks_is_never_equal() {
        let copy = small_copy().await;
        copy.source.sql("alter table t add column place point");
        let (code, result) = copy.compare("0s").await;
        assert_eq!((code, &result["verdict"]), (MAY_DIFFER, &json!("unproven")));
        assert_eq!(
            result["not_compared"],
            json!({ "place": "the copy has no such column" })
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_account_needs_only_select_and_its_password_is_never_shown() {
        let copy = small_copy().await;
        let reader = format!("{}_reader", copy.source.name);
        copy.source.admin(&format!(
            "create role {reader} login password 'right-secret'"
        ));
        let address = copy.source.config(&json!({})).1;
        let compare = async |password: &str| {
            let url = format!(
                "postgres://{reader}:{password}@{address}/{}",
                copy.source.name
            );
            let end = copy
                .job
                .command(&format!("weir compare copy --source {url}"))
                .await;
            assert!(
                !format!("{}{}", end.stdout, end.stderr).contains("-secret"),
                "{end:?}"
            );
            end
        };
        says(&compare("wrong-secret").await.stderr, &["password"]);
        says(
            &compare("right-secret").await.stderr,
            &["permission denied"],
        );
        copy.source.sql(&format!("grant select on t to {reader}"));
        assert_eq!(compare("right-secret").await.code, Some(0));
        // A policy would make each row of the copy look surplus.
        copy.source.sql("alter table t enable row level security");
        says(
            &compare("right-secret").await.stderr,
            &["row-level security"],
        );
        assert_eq!(copy.job.marks().await, [""; 0]);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_copy_that_begins_behind_the_retention_is_marked_until_it_is_equal() {
        let mut job = Job::new(Kind::Postgres, &json!({}), 1);
        job.send(
            [0, 2]
                .into_iter()
                .flat_map(|id| change("c", &row(id)))
                .collect(),
        );
        job.delete_events_before(1);
        assert_eq!(job.run().await, None);
        assert_eq!(job.marks().await, [""]);
        let source = Database::default();
        source.sql("create table t (id int primary key); insert into t values (2)");
        let copy = Copy { source, job };
        assert_eq!(copy.compare("0s").await.0, 0);
        assert_eq!(copy.job.marks().await, [""; 0]);
    }
}
