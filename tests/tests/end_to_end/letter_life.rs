//! A dead letter is open until it is replayed or discarded, or until its record is read again.

use std::fs;

use serde_json::Value;
use weir_tests::host::{Host, says};

use super::job::{DEAD, JSON, Job, OUT, orders, sorted};

const CSV: &str = "file: { path: 'in/*', format: csv }";
const PARQUET: &str =
    "strict: { plugin: file, config: { directory: strict, prefix: s, format: parquet } }";

async fn open(job: &Job) -> u64 {
    let (listed, status) = (
        job.weir(&["letters", "p", "--json"], 0).await.json(),
        job.weir(&["status", "--json"], 0).await.json(),
    );
    assert_eq!(
        listed["open"],
        status["pipelines"]["p"]
            .get("open_letters")
            .cloned()
            .unwrap_or(0.into()),
        "{listed}"
    );
    listed["open"].as_u64().unwrap()
}

fn correct_letters(job: &Job, old: &str, new: &str) {
    job.files("dead").iter().for_each(|file| {
        fs::write(file, fs::read_to_string(file).unwrap().replace(old, new)).unwrap()
    });
}

/// Three rows are too short, and two have no number.
async fn with_letters() -> Job {
    let job = Job::new(
        CSV,
        &format!("{OUT}, {PARQUET}"),
        &format!("types: {{ id: long, n: long }}, {DEAD}"),
    );
    job.project.folder("strict");
    job.write("in/a", "id,n\n1,1\nshort2\n3,NA\nshort4\n5,NA\nshort6\n");
    says(&job.run(0).await, &["`weir letters p` lists the reasons"]);
    job
}

#[tokio::test(flavor = "multi_thread")]
async fn open_letters_are_listed_by_reason_and_a_filter_or_a_dry_run_leaves_the_others() {
    let job = with_letters().await;
    let listed = job.weir(&["letters", "p", "--json"], 0).await.json();
    let groups = Vec::from_iter(
        listed["reasons"]
            .as_array()
            .unwrap()
            .iter()
            .map(|group| (group["letters"].clone(), group["sinks"].to_string())),
    );
    assert_eq!(
        groups,
        [
            (Value::from(3), r#"["out","strict"]"#.to_owned()),
            (2.into(), r#"["strict"]"#.to_owned())
        ]
    );
    says(
        &job.weir(&["status"], 0).await.stderr,
        &["5 dead letters are unresolved"],
    );

    correct_letters(&job, "\"short", "\"0,");
    says(
        &job.weir(&["replay", "p", "--dry"], 0).await.stderr,
        &[
            "sink out: would replay 3 dead letters",
            "sink strict: would replay 5 dead letters",
        ],
    );
    assert_eq!((open(&job).await, job.lines("out").len()), (5, 3));
    job.weir(&["replay", "p", "--reason", "source-csv-fields"], 0)
        .await;
    assert_eq!(
        (open(&job).await, job.lines("out")),
        (2, sorted("0,2\n0,4\n0,6\n1,1\n3,NA\n5,NA"))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_discard_is_noted_and_deletes_no_file() {
    let job = with_letters().await;
    let letters = job.lines("dead");
    says(
        &job.weir(&["replay", "p", "--discard"], 2).await.stderr,
        &["discards 5 dead letters", "--yes"],
    );
    job.weir(&["replay", "p", "--discard", "--dry"], 0).await;
    job.weir(
        &[
            "replay",
            "p",
            "--discard",
            "--reason",
            "source-csv-fields",
            "--yes",
        ],
        0,
    )
    .await;
    assert_eq!((open(&job).await, job.lines("dead")), (2, letters));
    correct_letters(&job, "\"short", "\"0,");
    job.weir(&["replay", "p", "--sink", "out"], 0).await;
    assert_eq!(job.lines("out").len(), 3);

    job.files("dead")
        .iter()
        .for_each(|file| fs::remove_file(file).unwrap());
    says(
        &job.weir(&["replay", "p"], 0).await.stderr,
        &[
            "2 dead letters: unresolved, but not in any of the files",
            "--discard",
        ],
    );
    job.weir(&["replay", "p", "--discard", "--yes"], 0).await;
    assert_eq!(open(&job).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_record_that_is_refused_again_passes_the_new_null_with_the_advised_option() {
    let job = with_letters().await;
    job.weir(
        &[
            "replay",
            "p",
            "--discard",
            "--reason",
            "source-csv-fields",
            "--yes",
        ],
        0,
    )
    .await;
    job.edit("weir.yaml", "format: csv", "format: csv, null: NA");
    says(
        &job.weir(&["replay", "p"], 8).await.stderr,
        &["rejected 2 records again", "`--reprocess`"],
    );
    assert_eq!(open(&job).await, 2);
    says(
        &job.weir(&["replay", "p", "--reprocess"], 0).await.stderr,
        &["sink strict: replayed 2 dead letters"],
    );
    correct_letters(&job, "NA", "0");
    says(
        &job.weir(&["replay", "p"], 0).await.stderr,
        &["edited after they were replayed"],
    );
    assert_eq!(open(&job).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn undecoded_rows_pass_the_sources_keys() {
    let job = Job::new(
        "file: { path: 'in/*', format: csv, separator: ';', null: NA, max_record_bytes: 99 }",
        OUT,
        DEAD,
    );
    job.write("in/a", "id;note\n1;a\n2\n");
    job.run(0).await;
    correct_letters(&job, "\"value\":\"2\"", "\"value\":\"2,5;NA\"");
    says(
        &job.weir(&["replay", "p"], 8).await.stderr,
        &["`--reprocess`"],
    );
    job.weir(&["replay", "p", "--reprocess"], 0).await;
    assert_eq!(job.lines("out"), ["\"2,5\",\\N", "1,a"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_letter_passes_new_steps_once_and_never_twice() {
    let strict = "out: { plugin: file, config: { directory: out, prefix: s, format: parquet } }";
    let job = Job::new(
        "file: { path: 'in/*' }",
        strict,
        &format!("types: {{ word: long }}, steps: [{{ plugin: words-rust }}], {DEAD}"),
    );
    job.write("in/a", "one\n");
    job.run(0).await;
    says(
        &job.weir(&["replay", "p", "--reprocess"], 8).await.stderr,
        &["may already have passed through the steps"],
    );
    // As in a table without that column.
    correct_letters(&job, ",\"stage\":\"after-steps\"", "");
    says(
        &job.weir(&["replay", "p", "--reprocess"], 8).await.stderr,
        &["may already have passed through the steps"],
    );
    says(
        &job.weir(&["replay", "p"], 8).await.stderr,
        &["rejected 1 record again"],
    );
    says(
        &job.weir(&["replay", "p", "--reprocess"], 8).await.stderr,
        &["may already have passed through the steps"],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_record_that_is_read_again_is_not_replayed_too() {
    for way in ["rewind", "reset", "new ledger"] {
        let job = Job::new(JSON, OUT, DEAD);
        job.write("in/a", orders(1..=3) + "not json\n");
        job.run(0).await;
        match way {
            "rewind" => drop(job.weir(&["rewind", "p", "--to", "0", "--yes"], 0).await),
            "reset" => drop(job.weir(&["reset", "p", "--yes"], 0).await),
            _ => {
                job.edit("weir.yaml", "weir.db", "new.db");
                says(&job.run(5).await, &["earlier-run"]);
                job.project.answer("load").await;
            }
        }
        fs::remove_dir_all(job.project.join("out")).unwrap();
        job.project.folder("out");
        job.edit("weir.yaml", "format: json, validate: true", "format: lines");
        job.delivers(&job.read("in/a")).await;
        says(
            &job.weir(&["replay", "p"], 0).await.stderr,
            &["1 dead letter: from before a rewind or from another ledger"],
        );
        assert_eq!((open(&job).await, job.lines("out").len()), (0, 4), "{way}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_rewind_a_replayed_record_that_is_refused_again_has_an_open_letter() {
    let job = Job::new(JSON, OUT, DEAD);
    job.write("in/a", String::from("bad\n") + &orders(2..=25) + "worse\n");
    job.run(0).await;
    correct_letters(&job, "\"worse\"", "\"26\"");
    job.weir(&["replay", "p"], 8).await;
    job.weir(&["rewind", "p", "--to", "1", "--yes"], 0).await;
    job.empty_target();
    job.run(0).await;
    assert_eq!(open(&job).await, 2);
    correct_letters(&job, "\"worse\"", "\"26\"");
    correct_letters(&job, "\"bad\"", "\"1\"");
    job.weir(&["replay", "p"], 0).await;
    assert_eq!(job.lines("out"), sorted(&(orders(12..=25) + "1\n26\n")));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_letter_whose_file_is_gone_after_a_reset_needs_an_answer() {
    let job = Job::new(JSON, OUT, DEAD);
    job.write("in/a", "bad\n");
    job.run(0).await;
    fs::remove_file(job.project.join("in/a")).unwrap();
    job.weir(&["reset", "p", "--yes"], 0).await;
    correct_letters(&job, "\"bad\"", "\"1\"");
    says(
        &job.weir(&["replay", "p"], 8).await.stderr,
        &["--accept read-again"],
    );
    job.weir(&["replay", "p", "--accept", "read-again"], 0)
        .await;
    assert_eq!(job.lines("out"), ["1"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pipeline_that_refuses_most_records_is_not_healthy_until_its_letters_are_closed() {
    let job = Job::new(
        &JSON.replace("validate", "follow: true, validate"),
        OUT,
        DEAD,
    );
    job.write(
        "weir.yaml",
        format!(
            "admin: 127.0.0.1:0\n{}",
            job.read("weir.yaml")
                .replace("interval: 1m", "interval: 100ms")
        ),
    );
    job.write("in/a", orders(1..=1) + &"bad\n".repeat(39));
    let mut host = Host::start(&job.config, &[]);
    let admin = host.admin().await;
    let get = |path: &str| {
        let asked = std::process::Command::new("curl")
            .args(["-s", "--noproxy", "*", &format!("http://{admin}{path}")])
            .output();
        String::from_utf8(asked.unwrap().stdout).unwrap()
    };
    host.runs_until("all letters are counted", async || {
        get("/pipelines/p").contains("<dt>Unresolved dead letters</dt><dd>39</dd>")
    })
    .await;
    says(
        &get("/health"),
        &[
            "\"healthy\":false",
            "mostly-refused",
            "97 % of the newest records were rejected",
        ],
    );
    says(
        &get("/"),
        &["Pipelines with problems: 1 of 1", "weir letters p"],
    );
    says(
        &job.weir(&["status"], 0).await.stderr,
        &["most records were rejected, and 39 dead letters are unresolved"],
    );
    job.weir(&["replay", "p", "--discard", "--yes"], 0).await;
    host.runs_until("it is healthy", async || {
        get("/health").contains("\"healthy\":true")
    })
    .await;
}
