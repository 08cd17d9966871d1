//! `weir check --connect` tries the first records, and a sink creates its table for dead letters.

use serde_json::json;
use weir_tests::host::{says, weir};
use weir_tests::paths;
use weir_tests::project::Project;

use super::target::Kind;

/// With a table that is still to be made, and with one that exists.
async fn check(kind: Kind) {
    let project = Project::default();
    let target = kind.open(&project);
    let sink = target.sink(&json!({}));
    let pipeline = format!(
        "p: {{ source: {{ file: {{ path: 'in/*', format: csv }} }}, types: {{ id: long, n: long \
         }}, sinks: {{ t: {{ {sink} }} }} }}"
    );
    let config = project.config(&paths::plugins(), &pipeline);
    for (file, stored) in [("in/a", 0), ("in/b", 3)] {
        let path = project.write(
            file,
            format!("id,n\n{stored}1,1\n{stored}2,NA\n{stored}3,NA\n").replace("\n0", "\n"),
        );
        let end = weir(&config, &["check", "--connect"]).await;
        assert_eq!(end.code, Some(8), "{end:?}");
        says(
            &end.stderr,
            &[
                "record-rejected",
                "sink t would reject 2 of the next 3 records",
                &format!("the record in line 3 of {}", path.display()),
            ],
        );
        if stored > 0 {
            assert_eq!(target.rows().len(), stored);
        }
        project.write(
            file,
            format!("id,n\n{stored}1,1\n{stored}2,2\n{stored}3,3\n").replace("\n0", "\n"),
        );
        let end = weir(&config, &["check", "--connect"]).await;
        assert_eq!(end.code, Some(0), "{end:?}");
        project.run(0).await;
    }
}

/// The table's own columns count, too.
async fn check_without_types(kind: Kind) {
    let project = Project::default();
    let sink = kind.open(&project);
    let pipeline = |types| {
        format!(
            "p: {{ source: {{ file: {{ path: 'in/*', format: csv }} }}, {types} sinks: {{ t: {{ \
             {} }} }} }}",
            sink.sink(&json!({}))
        )
    };
    project.config(
        &paths::plugins(),
        &pipeline("types: { id: long, n: long },"),
    );
    project.write("in/a", "id,n\n1,1\n");
    project.run(0).await;
    project.write("in/b", "id,n\n2,2\n3,NA\n");
    let end = weir(
        &project.config(&paths::plugins(), &pipeline("")),
        &["check", "--connect"],
    )
    .await;
    says(
        &end.stderr,
        &[
            "record-rejected",
            "would reject 1 of the next 2 records",
            "the value is a word",
        ],
    );
}

mod without_types {
    mod on_postgres {
        #[tokio::test(flavor = "multi_thread")]
        async fn a_word_in_a_column_of_numbers_is_named() {
            super::super::check_without_types(super::super::Kind::Postgres).await;
        }
    }
}

async fn letters(kind: Kind) {
    let project = Project::default();
    let target = kind.open(&project);
    project.folder("rows");
    let sink = target.sink(&json!({ "add_columns": false }));
    let keys = "source: { file: { path: 'in/*', format: csv } }, sinks: { out: { plugin: file, \
                config: { directory: /rows, prefix: r }, grant: { folders: { /rows: rows } } } }";
    project.config(
        &paths::plugins(),
        &format!("p: {{ {keys}, dead_letter: {{ {} }} }}", sink),
    );
    project.write("in/a", "id,n\n1,1\nshort\n");
    project.run(0).await;
    let rows = target.rows();
    assert_eq!(
        (rows.len(), &*rows[0]["value"], &*rows[0]["record"]),
        (1, "short", "1")
    );
    says(&rows[0]["refusals"], &["source-csv-fields"]);
    assert_eq!(
        weir(&project.join("weir.yaml"), &["letters", "p", "--json"])
            .await
            .json()["open"],
        1
    );
}

macro_rules! on {
    ($($module:ident: $kind:ident),*) => {$(
        mod $module {
            #[tokio::test(flavor = "multi_thread")]
            async fn a_check_names_the_records_that_a_run_would_reject() {
                super::check(super::Kind::$kind).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            async fn a_table_for_dead_letters_is_created() {
                super::letters(super::Kind::$kind).await;
            }
        }
    )*};
}

on!(on_doris: Doris, on_decoupled_doris: Decoupled, on_postgres: Postgres, on_mysql: MySql, on_clickhouse: ClickHouse, on_iceberg: Iceberg);

mod with_parquet {
    #[tokio::test(flavor = "multi_thread")]
    async fn a_check_names_the_records_that_a_run_would_reject() {
        super::check(super::Kind::Parquet).await;
    }
}
