//! Local Parquet files.

use std::fs;
use std::ops::RangeInclusive;

use serde_json::{Value, json};
use weir_tests::host::{Host, eventually, says, weir};

use super::parquet_of;
use crate::end_to_end::job::{DEAD, Job, OUT, STOPPED, orders, sorted};

const PARQUET: &str = "file: { path: './in/**/*', format: parquet }";

async fn file(ids: RangeInclusive<u32>) -> Vec<u8> {
    parquet_of(&orders(ids), "id: long", "").await
}

fn random_row(dice: &mut fastrand::Rng) -> Value {
    let text = |dice: &mut fastrand::Rng| {
        String::from_iter((0..dice.usize(..6)).map(|_| {
            dice.choice(['a', '"', '\\', '\n', 'ß', '😀', '\0'])
                .unwrap()
        }))
    };
    let or_null = |dice: &mut fastrand::Rng, value: Value| {
        if dice.u8(..5) == 0 {
            Value::Null
        } else {
            value
        }
    };
    let item = |dice: &mut fastrand::Rng| {
        let item = json!({ "n": dice.i32(..), "tags": Vec::from_iter((0..dice.usize(..3)).map(|_| text(dice))) });
        or_null(dice, item)
    };
    let (day, clock) = (
        format!(
            "{:04}-{:02}-{:02}",
            dice.u32(1..=9999),
            dice.u8(1..=12),
            dice.u8(1..=28)
        ),
        format!(
            "{:02}:{:02}:00.{:06}",
            dice.u8(..24),
            dice.u8(..60),
            dice.u32(..1_000_000)
        ),
    );
    let mut row = json!({
        "yes": dice.bool(), "long": dice.i64(..), "double": f64::from(dice.i32(..)) / 1024.0, "text": text(dice),
        "price": format!("{}.{:02}", dice.i64(1..1 << 50) * if dice.bool() { 1 } else { -1 }, dice.u8(..100)),
        "wide": format!("{}.{:010}", dice.u64(..), dice.u32(..)), "bytes": dice.choice(["", "AP8=", "aGk="]),
        "uuid": format!("{:08x}-0000-4000-8000-{:012x}", dice.u32(..), dice.u32(..)),
        "day": day, "time": clock, "at": format!("{day}T{clock}Z"), "local": format!("{day}T{clock}"),
        "items": Vec::from_iter((0..dice.usize(..4)).map(|_| item(dice))),
        "map": serde_json::Map::from_iter((0..dice.usize(..3)).map(|key| (format!("k{key}"), json!(dice.i32(..))))),
    });
    row.as_object_mut()
        .unwrap()
        .values_mut()
        .for_each(|value| *value = or_null(dice, value.take()));
    row
}

#[tokio::test(flavor = "multi_thread")]
async fn what_the_sink_writes_comes_back_equal_and_with_its_types() {
    const TYPES: &str = "yes: boolean, long: long, double: double, text: string, price: \
                         'decimal(18,2)', wide: 'decimal(38,10)', bytes: bytes, uuid: uuid, day: \
                         date, time: time, at: timestamp, local: local_timestamp, items: \
                         'list<struct<n int, tags list<string>>>', map: map<int>";
    for (seed, compression) in (0..).zip(["snappy", "gzip", "zstd", "none"]) {
        let mut dice = fastrand::Rng::with_seed(seed);
        let lines = String::from_iter((0..1500).map(|_| format!("{}\n", random_row(&mut dice))));
        let written = parquet_of(&lines, TYPES, &format!("compression: {compression}")).await;
        let copy = format!(
            "copy: {{ plugin: file, config: {{ directory: dead, prefix: o, format: parquet, \
             compression: {compression} }} }}"
        );
        let job = Job::new(PARQUET, &format!("{OUT}, {copy}"), "lanes: 1");
        job.edit("weir.yaml", "records: 10,", "");
        job.write("in/a", &written);
        job.delivers(&lines).await;
        assert_eq!(
            job.files("dead").len(),
            1,
            "the second sink needs no `columns`"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crash_a_rewind_and_a_copy_double_nothing() {
    let (a, b) = (file(1..=45).await, file(46..=60).await);
    for point in [
        "ledger.decide.before:3",
        "ledger.decide.after:3",
        "ledger.decide.after:5",
        "sink.commit.before:6",
    ] {
        let job = Job::new(PARQUET, OUT, "lanes: 1");
        job.write("in/a", &a);
        job.write("in/b", &b);
        job.project.crash_at(point).await;
        job.replace("in/a", &a);
        job.delivers(&orders(1..=60)).await;
        job.replace("in/b", &b);
        job.delivers(&orders(1..=60)).await;
        job.weir(&["rewind", "p", "--to", "2", "--yes"], 0).await;
        job.empty_target();
        job.delivers(&orders(21..=60)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn lanes_share_the_row_groups_of_a_large_file() {
    let lines = String::from_iter(
        (0..3000).map(|id| format!("{{\"id\":{id},\"text\":\"{id}{}\"}}\n", "x".repeat(13_000))),
    );
    let written = parquet_of(&lines, "id: long, text: string", "compression: none").await;
    let job = Job::new(PARQUET, OUT, "lanes: 2");
    job.edit("weir.yaml", "records: 10,", "records: 250,");
    job.write("in/a", &written);
    job.project.crash_at("ledger.decide.after:2").await;
    job.replace("in/a", &written);
    job.edit("weir.yaml", "lanes: 2", "lanes: 3");
    job.run(0).await;
    assert!(job.lines("out") == sorted(&lines));
    let handles = String::from_iter(
        job.project
            .epochs("p")
            .iter()
            .map(|epoch| epoch["handles"].to_string()),
    );
    says(&handles, &["@0/4", "@1/4", "@3/4"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replaced_file_stops_until_a_key_says_what_to_do() {
    let (old, new) = (file(1..=5).await, file(6..=9).await);
    for (advice, last) in [("back", 5), ("ignore", 5), ("read", 9)] {
        let job = Job::new(PARQUET, OUT, "");
        job.write("in/a", &old);
        job.run(0).await;
        job.replace("in/a", &new);
        says(&job.run(STOPPED).await, &["source-replaced", "in/a"]);
        match advice {
            "back" => job.replace("in/a", &old),
            _ => job.edit(
                "weir.yaml",
                "format: parquet",
                &format!("format: parquet, replaced: {advice}"),
            ),
        }
        for _ in 0..2 {
            job.delivers(&orders(1..=last)).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_vanished_file_stops_until_it_is_back_or_skipped() {
    let (a, b) = (file(1..=45).await, file(46..=60).await);
    for gone in ["in/a", "in/b"] {
        let job = Job::new(PARQUET, OUT, "lanes: 1");
        job.write("in/a", &a);
        job.write("in/b", &b);
        job.write("in/a2", "damaged");
        job.run(STOPPED).await;
        job.edit(
            "weir.yaml",
            "format: parquet",
            "format: parquet, exclude: a2",
        );
        job.weir(&["rewind", "p", "--to", "2", "--yes"], 0).await;
        job.empty_target();
        fs::remove_file(job.project.join(gone)).unwrap();
        for _ in 0..2 {
            says(&job.run(STOPPED).await, &["source-object-gone", gone]);
        }
        if gone == "in/b" {
            job.write(gone, &b);
            job.delivers(&orders(21..=60)).await;
        } else {
            job.project.answer("skip").await;
            job.delivers(&orders(46..=60)).await;
            job.delivers(&orders(46..=60)).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_file_stops_until_it_is_written_again() {
    let (job, whole) = (Job::new(PARQUET, OUT, "lanes: 1"), file(21..=40).await);
    job.write("in/a", file(1..=20).await);
    job.run(0).await;
    let mut long_footer = whole.clone();
    long_footer[whole.len() - 5] = 0x7f;
    for (bytes, words) in [
        (&whole[..whole.len() - 1], "cut off"),
        (&whole[..4], "cut off"),
        (&long_footer, "longer than the file"),
    ] {
        job.write("in/b", bytes);
        says(
            &job.run(STOPPED).await,
            &["source-bad-parquet", "in/b", words],
        );
    }
    job.write("in/b", &whole);
    job.delivers(&orders(1..=40)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn text_that_is_not_utf8_and_a_long_row_become_dead_letters() {
    let long = "x".repeat(3000);
    let lines = format!(
        "{{\"t\":\"first\"}}\n{{\"t\":\"wrong\"}}\n{{\"t\":\"{long}\"}}\n{{\"t\":\"last\"}}\n"
    );
    let mut bytes = parquet_of(&lines, "t: string", "compression: none").await;
    let at = bytes.windows(5).position(|text| text == b"wrong").unwrap();
    bytes[at] = 0xff;
    let job = Job::new(
        "file: { path: in/*, format: parquet, max_record_bytes: 2KiB }",
        OUT,
        "lanes: 1",
    );
    job.write("in/a", bytes);
    says(
        &job.run(STOPPED).await,
        &["source-parquet-value", "column \"t\"", "record 1"],
    );
    job.edit("weir.yaml", "lanes: 1", DEAD);
    job.delivers("{\"t\":\"first\"}\n{\"t\":\"last\"}").await;
    says(
        &job.lines("dead").concat(),
        &[
            "/3Jvbmc=",
            "source-record-too-long",
            "\"value_is_cut\":true",
        ],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_that_is_being_written_is_waited_for() {
    let (job, late) = (
        Job::new(
            "file: { path: in/*, format: parquet, follow: true, poll: 50ms }",
            OUT,
            "",
        ),
        file(1..=5).await,
    );
    job.edit("weir.yaml", "interval: 1m", "interval: 50ms");
    job.write("in/a", &late[..late.len() - 9]);
    job.write("in/b", file(6..=9).await);
    let mut host = Host::start(&job.config, &[]);
    host.runs_until("the whole file arrives", async || {
        job.lines("out") == sorted(&orders(6..=9))
    })
    .await;
    job.write("in/a", &late);
    eventually("the other one arrives", async || {
        job.lines("out") == sorted(&orders(1..=9))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn folders_become_fields_and_markers_are_left_out() {
    let job = Job::new(
        "file: { path: 'in/**/*', format: parquet, metadata: { folders: [dt, id], file: from } }",
        OUT,
        "",
    );
    for name in ["in/dt=a%2Fb/id=7/x", "in/dt=__HIVE_DEFAULT_PARTITION__/x"] {
        job.write(name, file(1..=1).await);
    }
    for marker in [
        "_SUCCESS",
        "dt=1/.x.crc",
        "_temporary/0/dt=1/x",
        "x._COPYING_",
        "dt=1_$folder$",
        ".spark-staging/x",
    ] {
        job.write(&format!("in/{marker}"), "no Parquet");
    }
    let rows = [
        json!({ "id": 1, "dt": "a/b", "from": "in/dt=a%2Fb/id=7/x" }),
        json!({ "id": 1, "dt": null, "from": "in/dt=__HIVE_DEFAULT_PARTITION__/x" }),
    ];
    job.delivers(&format!("{}\n{}", rows[0], rows[1])).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_folder_of_a_table_is_refused_until_it_is_excluded() {
    let data = file(1..=3).await;
    for (log, format) in [
        ("_delta_log/0.json", "Delta"),
        ("metadata/v1.metadata.json", "Iceberg"),
    ] {
        let job = Job::new(
            "file: { path: 'in/**/*.parquet', format: parquet }",
            OUT,
            "",
        );
        job.write("in/a.parquet", &data);
        job.run(0).await;
        job.write("in/t/data/a.parquet", &data);
        job.write(&format!("in/t/{log}"), "{}");
        says(
            &job.run(STOPPED).await,
            &["source-table-folder", format, "in/t/"],
        );
        job.edit(
            "weir.yaml",
            "format: parquet",
            "format: parquet, exclude: 'in/t/**/*'",
        );
        job.delivers(&orders(1..=3)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pipeline_that_would_read_its_own_output_is_refused() {
    for (pattern, is_refused) in [
        ("'**/*.parquet'", true),
        ("'out/dt=*/*'", true),
        ("'*.parquet'", false),
        ("'**/*.parquet', exclude: 'out/**/*'", false),
    ] {
        let sink = "out: { plugin: file, config: { directory: ./out, prefix: 'dt=%Y/o', format: \
                    parquet } }";
        let job = Job::new(
            &format!("file: {{ path: {pattern}, format: parquet }}"),
            sink,
            "",
        );
        let end = weir(&job.config, &["check"]).await;
        assert_eq!(
            (
                end.stderr.contains("source-own-output"),
                end.code != Some(0)
            ),
            (is_refused, is_refused),
            "{pattern}: {end:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn init_declares_the_columns_on_which_the_files_differ() {
    let project = weir_tests::project::Project::default();
    let pattern = format!("{}/*.parquet", project.folder("in").display());
    project.write(
        "in/1.parquet",
        parquet_of("{\"id\":1,\"n\":2}\n", "id: long, n: long", "").await,
    );
    project.write(
        "in/2.parquet",
        parquet_of(
            "{\"id\":2,\"n\":2.5,\"note\":\"x\"}\n",
            "id: long, n: double, note: string",
            "",
        )
        .await,
    );
    let config = project.join("weir.yaml");
    let target = format!("parquet:{}", project.join("out").display());
    says(
        &weir(&config, &["init", "--from", &pattern, "--to", &target])
            .await
            .stderr,
        &["ROW 2", "2.5"],
    );
    let written = fs::read_to_string(config).unwrap();
    says(&written, &[": double", "note: string"]);
    assert!(!written.contains("id: long"), "{written}");
    project.run(0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_field_of_a_struct_is_rejected_on_request() {
    let sink = "out: { plugin: file, config: { directory: out, prefix: o, format: parquet, \
                missing_fields: reject, columns: { address: 'struct<city string, zip string>' } } \
                }";
    let job = Job::new(crate::end_to_end::job::JSON, sink, "lanes: 1");
    job.write("in/a", "{\"address\":{\"city\":\"Porto\"}}\n");
    says(&job.run(STOPPED).await, &["zip", "is missing"]);
    job.edit("weir.yaml", "missing_fields: reject,", "");
    job.run(0).await;
    assert_eq!(job.files("out").len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_integer_column_rejects_a_point_between_thousands_only_after_semicolons() {
    let sink = "out: { plugin: file, config: { directory: out, prefix: o, format: parquet, \
                columns: { id: long, count: long } } }";
    // With `metadata`, the file is read as an object of a bucket is.
    for keys in ["", ", metadata: {}"] {
        let source = format!("file: {{ path: 'in/*', format: csv{keys} }}");
        let job = Job::new(&source, sink, "");
        job.write("in/a", "id;count\n1;2.000\n");
        says(&job.run(STOPPED).await, &["semicolons", "decimal_mark"]);
        job.edit("weir.yaml", "prefix: o", "prefix: o, decimal_mark: comma");
        job.run(0).await;

        let job = Job::new(&source, sink, "");
        job.write("in/a", "id,count\n1,2.000\n");
        job.run(0).await;
        assert_eq!(job.files("out").len(), 1);
    }
}

mod with_parquet {
    use std::process::Command;

    use weir_tests::script::script;

    use super::*;

    /// Lets pyarrow write the file `in/NAME`. `table` is a Python expression.
    fn write(job: &Job, name: &str, table: &str) {
        let packages = script("parquet.sh").arg("install").output().unwrap().stdout;
        let program = format!(
            "import pyarrow as pa, pyarrow.parquet as pq; pq.write_table({table}, 'in/{name}')"
        );
        let status = Command::new("python3")
            .args(["-B", "-s", "-c", &program])
            .env("PYTHONPATH", String::from_utf8(packages).unwrap().trim())
            .current_dir(job.project.path())
            .status();
        assert!(status.unwrap().success());
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn durations_and_old_dates_mean_what_the_footer_says() {
        let job = Job::new(PARQUET, OUT, "lanes: 1");
        write(
            &job,
            "a",
            "pa.table({'id': [1], 'took': pa.array([90_000], pa.duration('ms'))})",
        );
        write(
            &job,
            "b",
            "pa.table({'laps': pa.array([[1500]], pa.list_(pa.duration('us')))})",
        );
        let days = "pa.table({'born': pa.array([-171595], pa.date32())})";
        write(&job, "c", days);
        write(
            &job,
            "d",
            &format!("{days}.replace_schema_metadata({{'org.apache.spark.version': '2.4.8'}})"),
        );
        let expected = [
            r#"{"id":1,"took":"PT90.000000000S"}"#,
            r#"{"laps":["PT0.001500000S"]}"#,
            r#"{"born":"1500-03-11"}"#,
            r#"{"born":"1500-03-01"}"#,
        ];
        job.delivers(&expected.join("\n")).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_column_of_only_nulls_keeps_its_earlier_type() {
        let sink = "out: { plugin: file, config: { directory: out, prefix: o, format: parquet } }";
        let job = Job::new(PARQUET, sink, "lanes: 1");
        write(&job, "a", "pa.table({'id': [1], 'score': [7]})");
        write(&job, "b", "pa.table({'id': [2], 'score': [None]})");
        job.run(0).await;
        // Another type would have begun a second file.
        assert_eq!(job.files("out").len(), 1);
    }
}
