//! A later CSV file has more columns, in another order.

use serde_json::json;
use weir_tests::host::{says, weir};
use weir_tests::project::Project;

use super::target::{Kind, Target, dead_letters};

const SOURCE: &str = "file: { path: 'in/*', format: csv }";
const TYPES: &str = "types: { id: int, a: int, b: int, c: string }";

fn files() -> Project {
    let project = Project::default();
    project.write("in/1.csv", "id,a,b\n1,10,20\n");
    project.write("in/2.csv", "b,c,id,a\n21,x,2,11\n");
    project.write("in/3.csv", "ID,B ,a\n3,22,12\n");
    project
}

fn rows(target: &Target) -> Vec<String> {
    let mut rows = Vec::from_iter(
        target
            .rows()
            .into_iter()
            .map(|row| Vec::from_iter(row.into_values()).join(" ")),
    );
    rows.sort();
    rows
}

pub(super) async fn check(kind: Kind) {
    let project = files();
    let target = kind.open(&project);
    project.quick_config(SOURCE, &target.sink(&json!({})), TYPES);
    // A spool has one header.
    if kind.is_deferred() {
        return says(&project.run(5).await, &["2.csv", "header"]);
    }
    project.crash_at("sink.commit.before").await;
    project.run(0).await;
    assert_eq!(rows(&target), ["10 20 1", "11 21 x 2", "12 22 3"]);
}

mod on_postgres {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_sink_that_has_not_asked_keeps_the_error() {
        let project = files();
        let table = Kind::Postgres.open(&project).sink(&json!({}));
        let copy = "plugin: file, config: { directory: /out, prefix: t }, grant: { folders: { \
                    /out: ./letters } }";
        project.quick_config(SOURCE, &format!("{table} }}, copy: {{ {copy}"), TYPES);
        says(&project.run(5).await, &["2.csv", "header"]);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_repair_and_a_replay_know_the_header_of_each_row() {
        let project = files();
        let target @ Target::Postgres(db) = &Kind::Postgres.open(&project) else {
            panic!()
        };
        db.sql("create table t (id int, a int constraint small check (a < 12), b int, c text)");
        let config = project.quick_config(
            SOURCE,
            &target.sink(&json!({ "mode": "prepared" })),
            &format!("{TYPES}, {}", dead_letters()),
        );
        project.crash_at("sink.commit.before").await;
        db.roll_back_by_hand().await;
        says(&project.run(0).await, &["repairing a lost"]);
        assert_eq!(rows(target), ["10 20 1", "11 21 x 2"]);
        db.sql("alter table t drop constraint small");
        let replay = weir(&config, &["replay", "orders"]).await;
        assert_eq!(
            rows(target),
            ["10 20 1", "11 21 x 2", "12 22 3"],
            "{replay:?}"
        );
    }
}
