//! Whole pipelines into Parquet, which DuckDB and pyarrow read back.

use std::path::PathBuf;

use serde_json::json;
use weir_tests::host::{says, weir};
use weir_tests::parquet::{self, ORDERS, Place, READERS};
use weir_tests::project::Project;
use weir_tests::{letters, orders, pipeline};

const JSON_FILE: &str = "file: { path: in.txt, format: json }";
const CSV_FILE: &str = "file: { path: in.txt, format: csv }";

fn with_input(records: impl AsRef<[u8]>) -> (Project, Place) {
    let project = Project::default();
    project.write("in.txt", records);
    let place = Place::folder(&project.folder("out"));
    (project, place)
}

/// `config` has the sink's keys, and `more` the pipeline's.
fn configure(project: &Project, source: &str, config: &str, more: &str) -> PathBuf {
    let sink = format!(
        "plugin: file, config: {{ directory: /out, {config} }}, grant: {{ folders: {{ /out: ./out \
         }} }}"
    );
    project.quick_config(source, &sink, more)
}

fn row<const N: usize>(values: [&str; N]) -> Vec<Option<String>> {
    values
        .map(|value| (value != "null").then(|| value.to_owned()))
        .to_vec()
}

#[tokio::test(flavor = "multi_thread")]
async fn duckdb_and_pyarrow_read_every_value_of_every_type() {
    for compression in ["", ", compression: gzip", ", compression: none"] {
        let (project, place) = with_input(parquet::every_type_records());
        configure(
            &project,
            JSON_FILE,
            &format!("{}{compression}", parquet::every_type_keys()),
            "",
        );
        project.run(0).await;
        parquet::assert_every_type(&place);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_value_that_would_change_stops_the_pipeline_or_becomes_a_dead_letter() {
    let (project, place) =
        with_input("id,price,at\n1,1.5,2026-03-01 12:00:00.1234567\n2,1.005,\n3000000000,1,\n");
    let config = r#"prefix: orders, format: parquet, columns: { id: int, price: "decimal(6,2)", at: timestamp }, round: [at], time_zone: Europe/Berlin"#;
    configure(&project, CSV_FILE, config, "");
    says(&project.run(5).await, &["column price", "`round`"]);
    assert_eq!(place.json_lines(), b"");

    let dead = project.folder("dead");
    configure(
        &project,
        CSV_FILE,
        config,
        &format!("dead_letter: {{ {} }}", pipeline::letters_into_files()),
    );
    project.run(0).await;
    let letters = letters::in_folder(&dead);
    assert_eq!(letters.len(), 2);
    says(letters[1].reason(), &["column id", "type long"]);
    for reader in READERS {
        assert_eq!(
            place.table(reader).rows,
            [row(["1", "1.50", "2026-03-01 11:00:00.123456"])],
            "{reader}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn semicolons_and_lists_are_detected_for_parquet_and_copied_into_text() {
    for (source, input) in [
        (CSV_FILE, "id;note\n1;a\n"),
        (JSON_FILE, "[{\"id\":1,\"note\":\"a\"}]\n"),
    ] {
        let (project, place) = with_input(input);
        configure(
            &project,
            source,
            "prefix: orders, format: parquet, columns: { id: int, note: string }",
            "",
        );
        project.run(0).await;
        assert_eq!(place.table(READERS[0]).rows, [row(["1", "a"])]);

        let (project, _) = with_input(input);
        configure(&project, source, "prefix: orders, extension: copy", "");
        project.run(0).await;
        let mut files = std::fs::read_dir(project.join("out"))
            .unwrap()
            .map(|entry| entry.unwrap().path());
        let copy = files
            .find(|file| {
                file.extension()
                    .is_some_and(|extension| extension == "copy")
            })
            .unwrap();
        assert_eq!(std::fs::read_to_string(copy).unwrap(), input);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_order_is_in_a_whole_file_once_after_crashes_around_the_decision() {
    const RECORDS: u64 = 600;
    let (project, place) = with_input(orders::lines(RECORDS).await);
    configure(
        &project,
        JSON_FILE,
        &format!("prefix: \"{{product}}/orders\", format: parquet, columns: {ORDERS}"),
        "",
    );
    for point in [
        "sink.precommit.after",
        "sink.commit.before",
        "sink.commit.after",
    ] {
        project.crash_at(point).await;
    }
    project.run(0).await;
    for reader in READERS {
        let mut ids: Vec<u64> = place
            .table(reader)
            .rows
            .iter()
            .map(|row| row[0].as_ref().unwrap().parse().unwrap())
            .collect();
        ids.sort_unstable();
        assert!(ids.into_iter().eq(0..RECORDS), "{reader}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_guessed_columns_are_those_after_the_steps_and_take_the_records() {
    let (project, place) = with_input(
        "id,zip,unit price,at,secret\n1,02134,1.50,2026-03-01T12:00:00Z,a\n2,10115,,2026-03-02,b\n",
    );
    let steps = "steps: [{ format: { to: csv, columns: [id, zip, unit price, at] } }]";
    let config = configure(&project, CSV_FILE, "prefix: orders, format: parquet", steps);
    let refused = weir(&config, &["check", "--connect"]).await;
    assert_eq!(refused.code, Some(8), "{refused:?}");
    says(
        &refused.stderr,
        &["needs `columns`", "weir check --connect --columns"],
    );

    let guessed = weir(&config, &["check", "--connect", "--columns"]).await;
    let block = "# pipeline orders: guessed from 2 records\ncolumns:\n  id: long\n  zip: string # \
                 as a number, a value would lose a leading zero or sign\n  \"unit price\": \
                 \"decimal(18,2)\"\n  at: timestamp\n";
    assert_eq!(
        (guessed.code, guessed.stdout.as_str()),
        (Some(0), block),
        "{guessed:?}"
    );
    let as_json = weir(&config, &["check", "--connect", "--columns", "--json"])
        .await
        .json();
    let columns =
        json!({ "id": "long", "zip": "string", "unit price": "decimal(18,2)", "at": "timestamp" });
    assert_eq!(
        as_json,
        json!({ "pipelines": { "orders": { "records": 2, "columns": columns } }, "errors": [] })
    );

    configure(
        &project,
        CSV_FILE,
        &format!("prefix: orders, format: parquet, time_zone: UTC, columns: {columns}"),
        steps,
    );
    project.run(0).await;
    let rows = [
        row(["1", "02134", "1.50", "2026-03-01 12:00:00"]),
        row(["2", "10115", "null", "2026-03-02 00:00:00"]),
    ];
    assert_eq!(place.table("pyarrow").rows, rows);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_columns_are_guessed_without_fields_or_records() {
    for (source, records, why) in [
        ("file: { path: in.txt }", "a line\n", "no fields"),
        (CSV_FILE, "id,name\n", "no record"),
    ] {
        let (project, _) = with_input(records);
        let end = weir(
            &configure(&project, source, "prefix: orders", ""),
            &["check", "--connect", "--columns"],
        )
        .await;
        assert_eq!((end.code, end.stdout.as_str()), (Some(8), ""), "{end:?}");
        says(
            &end.stderr,
            &["error[check-no-columns]: pipeline orders", why],
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_names_what_would_break_the_files_or_their_readers() {
    let (project, _) = with_input("{\"id\":1,\"shop\":\"a\",\"extra\":2}\n");
    for (keys, code, parts) in [
        (
            "prefix: o, columns: { id: bigint }",
            3,
            &["is not the type of a column", "boolean, int, long"][..],
        ),
        (
            "prefix: o, columns: { id: decimal(12,2) }",
            3,
            &["put a decimal in quotes"],
        ),
        (
            "prefix: o, columns: { id: long }, roll_interval: 10m",
            8,
            &["would corrupt Parquet", "checkpoint.interval"],
        ),
        (
            "prefix: \"shop={shop}/o\", columns: { id: long, shop: string }",
            8,
            &["pyarrow cannot read", "would be rejected", "extra"],
        ),
    ] {
        let end = weir(
            &configure(&project, JSON_FILE, &format!("format: parquet, {keys}"), ""),
            &["check", "--connect"],
        )
        .await;
        assert_eq!(end.code, Some(code), "{end:?}");
        says(&end.stderr, parts);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_guess_reads_a_small_file_whole_and_another_source_on_request() {
    let (project, _) = with_input(format!("id,n\n{}2,many\n", "1,1\n".repeat(2000)));
    let config = configure(&project, CSV_FILE, "prefix: orders", "");
    says(
        &weir(&config, &["check", "--connect", "--columns"])
            .await
            .stdout,
        &["n: string"],
    );

    let config = configure(
        &project,
        "generate: { records: 2000 }",
        "prefix: orders",
        "",
    );
    says(
        &weir(&config, &["check", "--connect", "--columns"])
            .await
            .stdout,
        &["from 1_000 records"],
    );
    says(
        &weir(&config, &["check", "--connect", "--columns", "--all"])
            .await
            .stdout,
        &["from 2_000 records"],
    );
}
