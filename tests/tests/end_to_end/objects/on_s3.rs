//! Objects in MinIO.

use std::io::Write as _;
use std::time::Duration;

use doris_emulator::ColumnType;
use serde_json::{Value, json};
use weir_tests::emulator::Emulator;
use weir_tests::host::{Host, advances_until, eventually, says};
use weir_tests::postgres::{Server, Session};
use weir_tests::project::Project;
use weir_tests::s3::{
    ACCESS_KEY, Bucket, Fault, Proxy, SECRET_KEY, STORES, Store, answer, credentials_file, refusal,
};
use weir_tests::{paths, pipeline};

use super::parquet_of;
use crate::end_to_end::job::{DEAD, Job, OUT, STOPPED, orders, sorted};

fn source(mut config: Value, keys: &Value) -> String {
    config
        .as_object_mut()
        .unwrap()
        .extend(keys.as_object().unwrap().clone());
    format!("s3: {config}")
}

fn packed(text: &str) -> Vec<u8> {
    let mut packer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    packer.write_all(text.as_bytes()).unwrap();
    packer.finish().unwrap()
}

/// A job behind a proxy that has delivered `in/a`, and will find `in/b`.
async fn after_an_object() -> (Job, Bucket, Proxy) {
    let bucket = Store::MinIo.bucket();
    let proxy = Proxy::before(&bucket);
    let job = Job::new(
        &source(
            proxy.config("in/"),
            &json!({ "format": "json", "validate": true }),
        ),
        OUT,
        "lanes: 1",
    );
    bucket.put("in/a", orders(1..=20));
    job.run(0).await;
    bucket.put("in/b", orders(21..=50));
    (job, bucket, proxy)
}

#[tokio::test(flavor = "multi_thread")]
async fn each_format_goes_on_in_the_middle_of_an_object() {
    let rows = String::from_iter((1..=50).map(|id| format!("{id};\"a\nb\"\n")));
    let list = format!("[\n{}]", orders(1..=50).trim_end().replace('\n', ",\n"));
    let parquet = parquet_of(&orders(1..=50), "id: long", "").await;
    let csv = json!({ "format": "csv", "separator": ";", "metadata": { "folders": ["dt"] } });
    let cases = [
        (
            "a.csv.gz",
            packed(&format!("id;text\n{rows}")),
            csv.clone(),
            rows.replace(';', ",").replace("b\"", "b\",1"),
        ),
        (
            "a.csv",
            format!("\u{feff}id;text\n{rows}").into(),
            csv,
            rows.replace(';', ",").replace("b\"", "b\",1"),
        ),
        (
            "a + ü%20&.json",
            list.into(),
            json!({ "format": "json", "detect": true }),
            orders(1..=50),
        ),
        (
            "a.gz.parquet",
            parquet,
            json!({ "format": "parquet" }),
            orders(1..=50),
        ),
    ];
    for store in STORES {
        for (name, bytes, keys, records) in &cases {
            let bucket = store.bucket();
            bucket.put(&format!("in/dt=1/{name}"), bytes.clone());
            bucket.put("in/_SUCCESS", "marker");
            let job = Job::new(&source(bucket.config("in/**/*"), keys), OUT, "");
            job.project.crash_at("ledger.decide.after:2").await;
            job.delivers(records).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_corrected_object_goes_on_and_one_with_other_delivered_records_stops() {
    let (job, bucket, _proxy) = after_an_object().await;
    bucket.put("in/b", orders(21..=44) + "bad\n");
    says(
        &job.run(STOPPED).await,
        &[
            "source-bad-json",
            &format!("s3://{}/in/b, line 25", bucket.name),
        ],
    );
    bucket.put("in/b", orders(22..=50));
    says(&job.run(STOPPED).await, &["source-replaced"]);
    bucket.put("in/b", orders(21..=50));
    job.delivers(&orders(1..=50)).await;
    bucket.put("in/c", orders(51..=52) + "{\"id\":53\n");
    job.edit("weir.yaml", "lanes: 1", DEAD);
    job.delivers(&orders(1..=52)).await;
    let letters = job.files("dead").remove(0);
    pipeline::edit(&letters, ":53", ":53}");
    job.weir(&["replay", "p"], 0).await;
    job.delivers(&orders(1..=53)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_corrected_object_never_undoes_a_later_one() {
    let bucket = Store::MinIo.bucket();
    let keys = json!({ "format": "json", "ordered": true, "replaced": "read" });
    let job = Job::new(&source(bucket.config("in/"), &keys), OUT, "");
    bucket.put("in/day-9", orders(1..=2));
    bucket.put("in/day-10", orders(3..=4));
    job.delivers(&orders(1..=4)).await;
    bucket.put("in/day-10", orders(5..=6));
    job.delivers(&orders(1..=6)).await;
    bucket.put("in/day-9", orders(7..=8));
    says(
        &job.run(STOPPED).await,
        &["source-replaced", "would undo", "in/day-10"],
    );
    assert_eq!(job.lines("out"), sorted(&orders(1..=6)));
    job.project.answer("read").await;
    job.delivers(&orders(1..=8)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_object_that_cannot_be_read_is_named_and_arrives_later() {
    let cases = [
        (403, "InvalidObjectState", "source-archived"),
        (403, "AccessDenied", "source-store-refused"),
        (404, "NoSuchKey", "source-object-gone"),
    ];
    for (status, answer, code) in cases {
        let (job, bucket, proxy) = after_an_object().await;
        proxy.fail("GetObject", Fault::Answer(refusal(status, answer)));
        says(
            &job.run(STOPPED).await,
            &[code, &format!("s3://{}/in/b", bucket.name)],
        );
        proxy.heal();
        job.delivers(&orders(1..=50)).await;
        let requests = proxy.requests();
        assert!(
            requests
                .iter()
                .all(|request| request.operation() == "ListObjects"
                    || request.operation() == "GetObject" && request.header("if-match").is_some())
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_transaction_is_repaired_only_from_the_same_records() {
    let bucket = Store::MinIo.bucket();
    let sink = |keys| {
        format!(
            "out: {{ plugin: unruly, grant: {{ folders: {{ /out: ./out }} }}, config: {{ \
             directory: /out, {keys} }} }}"
        )
    };
    let job = Job::new(
        &source(bucket.config("in/"), &json!({ "format": "json" })),
        &sink("abuse: verdict, verdict: lost, times: 2"),
        "",
    );
    std::fs::copy(
        paths::test_guests().join("unruly.wasm"),
        job.project.join("plugins/unruly.wasm"),
    )
    .unwrap();
    bucket.put("in/a", orders(1..=25));
    job.project.crash_at("ledger.decide.after").await;
    bucket.put("in/a", orders(2..=26));
    says(&job.run(STOPPED).await, &["range-changed", "in/a"]);
    bucket.put("in/a", orders(1..=25));
    job.edit("weir.yaml", "times: 2", "times: 4");
    says(&job.run(0).await, &["has lost a transaction"]);
    let data = job
        .files("out")
        .into_iter()
        .filter(|file| file.extension().is_some_and(|ending| ending == "data"));
    assert_eq!(
        sorted(&String::from_iter(
            data.map(|file| std::fs::read_to_string(file).unwrap())
        )),
        sorted(&orders(1..=25))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_short_listing_makes_it_forget_nothing() {
    let (job, _bucket, proxy) = after_an_object().await;
    job.delivers(&orders(1..=50)).await;
    proxy.fail(
        "ListObjects",
        Fault::Answer(answer(200, "<ListBucketResult/>")),
    );
    job.delivers(&orders(1..=50)).await;
    proxy.heal();
    job.delivers(&orders(1..=50)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_that_ignores_the_condition_mixes_no_contents() {
    let (job, _bucket, proxy) = after_an_object().await;
    let other = |response| weir_s3::Response {
        headers: vec![("etag".to_owned(), "\"other\"".to_owned())],
        ..response
    };
    proxy.fail("GetObject", Fault::Rewrite(other));
    says(
        &job.run(STOPPED).await,
        &["source-store-refused", "returns it with the ETag"],
    );
    assert_eq!(job.lines("out"), sorted(&orders(1..=20)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_around_the_pattern_and_the_own_output_are_refused() {
    let bucket = Store::MinIo.bucket();
    bucket.put("t/data/a.parquet", "x");
    bucket.put("t/metadata/00000.metadata.json", "{}");
    let from = source(
        bucket.config("t/data/*.parquet"),
        &json!({ "format": "parquet" }),
    );
    says(
        &Job::new(&from, OUT, "").run(STOPPED).await,
        &["source-table-folder", "Iceberg"],
    );
    let mut config = bucket.config("t");
    config.as_object_mut().unwrap().extend([
        ("prefix".to_owned(), json!("data/o")),
        ("format".to_owned(), json!("parquet")),
    ]);
    let job = Job::new(
        &from,
        &format!("out: {{ plugin: s3, config: {config} }}"),
        "",
    );
    says(
        &job.weir(&["check"], 3).await.stderr,
        &["source-own-output"],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn compressed_and_joined_objects_of_firehose_arrive_and_may_grow() {
    let bucket = Store::MinIo.bucket();
    let joined = |ids| packed(&orders(ids).replace('\n', ""));
    let keys = json!({ "format": "json", "detect": true });
    let job = Job::new(&source(bucket.config("in/"), &keys), OUT, "");
    bucket.put("in/stream-1-2026-03-01", joined(1..=50));
    job.project.crash_at("ledger.decide.after:2").await;
    job.delivers(&orders(1..=50)).await;
    bucket.put("in/stream-1-2026-03-01", joined(1..=60));
    job.delivers(&orders(1..=60)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_committed_files_of_a_spark_job_are_read() {
    let bucket = Store::MinIo.bucket();
    let from = source(bucket.config("in/"), &json!({ "format": "json" }));
    let job = Job::new(&from, OUT, "");
    let commit = |id: u32, file: &str| {
        bucket.put(
            &format!("in/_committed_{id}"),
            json!({ "added": [file], "removed": [] }).to_string(),
        );
    };
    bucket.put("in/_started_1", "");
    bucket.put("in/part-0-tid-1-failed.json", orders(1..=3));
    bucket.put("in/part-0-tid-1-retried.json", orders(1..=5));
    commit(1, "part-0-tid-1-retried.json");
    bucket.put("in/_started_2", "");
    bucket.put("in/part-0-tid-2-running.json", orders(6..=9));
    says(&job.delivers(&orders(1..=5)).await, &["_committed_2"]);
    commit(2, "part-0-tid-2-running.json");
    job.delivers(&orders(1..=9)).await;
    bucket.put("in/_spark_metadata/0", "v1");
    says(&job.run(STOPPED).await, &["source-table-folder", "Spark"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_slash_a_skipped_name_and_a_moved_url_stop_the_run() {
    let bucket = Store::MinIo.bucket();
    let from = source(bucket.config("old"), &json!({ "format": "json" }));
    let job = Job::new(&from, OUT, "");
    bucket.put("old/a", orders(1..=5));
    bucket.put("old/_b", orders(6..=9));
    says(&job.run(STOPPED).await, &["source-no-files", "/old/`"]);
    job.edit("weir.yaml", "/old", "/old/");
    says(&job.run(STOPPED).await, &["old/_b", "`exclude`"]);
    job.edit("weir.yaml", "\"format\":", "\"exclude\":\"_*\",\"format\":");
    job.delivers(&orders(1..=5)).await;
    bucket.put("new/a", orders(10..=12));
    job.edit("weir.yaml", "/old/", "/new/");
    says(&job.run(STOPPED).await, &["from another place"]);
    job.project.answer("read").await;
    job.delivers(&(orders(1..=5) + &orders(10..=12))).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_csv_source_starts_after_its_objects_were_archived() {
    let bucket = Store::MinIo.bucket();
    let proxy = Proxy::before(&bucket);
    let from = source(proxy.config("in/"), &json!({ "format": "csv" }));
    let job = Job::new(&from, OUT, "");
    bucket.put("in/a", "id,name\n1,a\n");
    job.delivers("1,a\n").await;
    proxy.fail(
        "GetObject",
        Fault::Answer(refusal(403, "InvalidObjectState")),
    );
    job.delivers("1,a\n").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn finished_objects_leave_the_decisions_and_a_rewind_brings_them_back() {
    let bucket = Store::MinIo.bucket();
    (0..70).for_each(|number| {
        bucket.put(
            &format!("in/{number:02}"),
            orders(10 * number + 1..=10 * number + 10),
        )
    });
    let job = Job::new(
        &source(bucket.config("in/"), &json!({ "format": "json" })),
        OUT,
        "lanes: 1",
    );
    job.delivers(&orders(1..=700)).await;
    let snapshot = job
        .project
        .epochs("p")
        .into_iter()
        .rfind(|epoch| epoch["snapshot"] == true)
        .unwrap();
    assert!(
        snapshot["epoch"].as_u64() > Some(60)
            && snapshot["positions"].to_string().matches("object:").count() < 10,
        "{snapshot}"
    );
    job.delivers(&orders(1..=700)).await;
    for (to, first) in [("68", 681), ("3", 31)] {
        job.weir(&["rewind", "p", "--to", to, "--yes"], 0).await;
        job.empty_target();
        job.delivers(&orders(first..=700)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn init_writes_a_job_that_runs() {
    let (bucket, server) = (Store::MinIo.bucket(), Server::start());
    bucket.put(
        "rows/dt=2026-01-01/a.csv.gz",
        packed("Order ID;Price\n1;2,50\n"),
    );
    bucket.put(
        "typed/dt=2026-01-01/a.parquet",
        parquet_of("{\"price\":2.5}\n", "price: 'decimal(9,2)'", "").await,
    );
    let project = Project::default();
    let weir = |arguments: &[&str]| {
        let login = [
            ("AWS_ACCESS_KEY_ID", ACCESS_KEY),
            ("AWS_SECRET_ACCESS_KEY", SECRET_KEY),
        ];
        let mut command = std::process::Command::new(paths::binary("weir"));
        let end = command
            .args(arguments)
            .envs(login)
            .env_remove("AWS_SESSION_TOKEN")
            .current_dir(project.path())
            .output()
            .unwrap();
        assert!(
            end.status.success(),
            "{}",
            String::from_utf8_lossy(&end.stderr)
        );
    };
    for pattern in ["rows/**/*.csv.gz", "typed/"] {
        weir(&[
            "init",
            "--from",
            &format!(
                "s3://{}/{pattern}?endpoint={}",
                bucket.name, bucket.endpoint
            ),
            "--to",
            server.url(),
        ]);
    }
    assert!(
        !std::fs::read_to_string(project.join("weir.yaml"))
            .unwrap()
            .contains(SECRET_KEY)
    );
    weir(&["check", "--connect"]);
    weir(&["run"]);
    let mut session = Session::connect(server.url());
    assert_eq!(
        session.run("select order_id, price + 1, dt + 1 from rows"),
        ["1|3.50|2026-01-02"]
    );
    assert_eq!(
        session.run("select price + 1, dt from typed"),
        ["3.50|2026-01-01"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_loads_a_bucket_into_doris() {
    let (bucket, project) = (Store::MinIo.bucket(), Project::default());
    let doris = Emulator::start(&project.folder("doris")).await;
    doris
        .create_table(
            "shop",
            "orders",
            &[
                ("id", ColumnType::Bigint),
                ("price", ColumnType::Double),
                ("dt", ColumnType::Date),
            ],
        )
        .await;
    bucket.put(
        "orders/dt=2026-03-01/a.parquet",
        parquet_of("{\"id\":1,\"price\":2.5}\n", "id: long, price: double", "").await,
    );
    let config = project.write(
        "weir.yaml",
        std::fs::read(paths::root().join("examples/bucket-to-doris/weir.yaml")).unwrap(),
    );
    pipeline::edit(&config, "s3://lake/", &format!("s3://{}/", bucket.name));
    project.write("credentials", credentials_file(ACCESS_KEY, SECRET_KEY));
    let (store, fe, be) = (
        bucket.address(),
        doris.fe().replace("http://", ""),
        doris.be().to_string(),
    );
    let mut host = Host::start_as(
        "example",
        &config,
        &[],
        &[("S3", &store), ("DORIS_FE", &fe), ("DORIS_BE", &be)],
    );
    host.runs_until("the row arrives", async || {
        doris.visible_rows("shop", "orders").await == 1
    })
    .await;
    let rows = tokio::task::block_in_place(|| doris.client.rows("shop", "orders")).unwrap();
    assert_eq!(
        rows[0].parse::<Value>().unwrap(),
        json!({ "id": 1, "price": 2.5, "dt": "2026-03-01" })
    );
}

mod servers_long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn two_thousand_objects_arrive_once_through_kills_broken_downloads_and_a_takeover() {
        const OBJECTS: u32 = 2000;
        const KILLS: usize = 50;
        let (bucket, server, project) =
            (Store::MinIo.bucket(), Server::start(), Project::default());
        let (proxy, mut dice, mut faults) = (
            Proxy::before(&bucket),
            fastrand::Rng::with_seed(65),
            fastrand::Rng::with_seed(66),
        );
        let cut_short = |response: weir_s3::Response| weir_s3::Response {
            body: response.body[..response.body.len() / 2].to_vec(),
            ..response
        };
        proxy.when(move |request| match faults.u8(..100) {
            0 => Some(Fault::LoseAnswer),
            1 => Some(Fault::Answer(refusal(503, "SlowDown"))),
            2 if request.operation() == "GetObject" => Some(Fault::Rewrite(cut_short)),
            _ => None,
        });
        let from = source(
            proxy.config("in/*"),
            &json!({ "format": "json", "follow": true, "poll": "200ms" }),
        );
        let sink = format!(
            "plugin: postgres, config: {{ url: '{}', table: t, mode: staged }}",
            server.url()
        );
        let keys = "lanes: 2, checkpoint: { interval: 100ms, records: 25 }, restart: { backoff: \
                    50ms, max_backoff: 200ms }";
        let head = format!(
            "ledger: '{}'\nlease: {{ period: 2s }}",
            weir_tests::postgres::with_schema(server.url())
        );
        let config = project.config_with(
            &head,
            &project.folder("plugins"),
            &format!("p: {{ source: {{ {from} }}, sinks: {{ t: {{ {sink} }} }}, {keys} }}"),
        );
        let mut session = Session::connect(server.url());
        session.run("create table t (id bigint)");
        let mut count = move || {
            session
                .run("select count(*), count(distinct id), max(id) from t")
                .remove(0)
        };
        let mut numbers = Vec::from_iter(0..OBJECTS);
        dice.shuffle(&mut numbers);
        let put = |numbers: &[u32]| {
            numbers.iter().for_each(|number| {
                bucket.put(
                    &format!("in/{number:04}"),
                    orders(3 * number + 1..=3 * number + 3),
                )
            })
        };
        let (early, late) = numbers.split_at(38 * KILLS);
        for some in early.chunks(38) {
            let (before, mut host) = (count(), Host::start(&config, &[]));
            put(some);
            host.runs_until("more rows arrive", async || count() != before)
                .await;
            tokio::time::sleep(Duration::from_millis(dice.u64(..200))).await;
            assert!(host.kill().await);
        }
        let mut first = Host::start_as("first", &config, &[], &[]);
        first.says("generation raised").await;
        let standby = Host::start_as("standby", &config, &[], &[]);
        put(late);
        first.freeze().await;
        standby.says("generation raised").await;
        first.wake();
        eventually("the first host ends", async || first.has_ended()).await;
        advances_until("rows arrive", &mut count, |counts| {
            counts.ends_with("|6000|6000")
        })
        .await;
        standby.terminate();
        assert_eq!(
            (standby.wait().await.code, count()),
            (Some(0), "6000|6000|6000".to_owned())
        );
    }
}
