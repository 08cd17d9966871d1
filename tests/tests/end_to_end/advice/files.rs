//! The errors of the file source.

use std::fs;
use std::io::Write as _;

use flate2::write::GzEncoder;
use weir_tests::host::says;

use super::stops_with;
use crate::end_to_end::job::{JSON, Job, OUT, STOPPED, orders};

fn rows(ids: std::ops::RangeInclusive<u32>) -> String {
    ids.map(|id| format!("{id},a\n")).collect()
}

fn packed(text: &str) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(text.as_bytes()).unwrap();
    encoder.finish().unwrap()
}

/// A job that has delivered its first file.
async fn after_a_file() -> Job {
    let job = Job::new(JSON, OUT, "");
    job.write("in/a", orders(1..=20));
    job.run(0).await;
    job
}

/// What a user does about a bad record.
enum Advice {
    /// Writes this in its place.
    Record(&'static str),
    /// Replaces a key of the source.
    Key(&'static str, &'static str),
}

/// The bad record stands between 35 good ones and 5 more. `delivered` is what the target gets for
/// it.
async fn follow(keys: &str, bad: &[u8], code: &str, advice: Advice, delivered: &str) {
    let job = Job::new(&format!("file: {{ path: 'in/*', {keys} }}"), OUT, "");
    let (header, [before, after]) = match keys.contains("csv") {
        true => ("id,note\n", [rows(1..=35), rows(37..=41)]),
        false => ("", [orders(1..=35), orders(37..=41)]),
    };
    let with = |record: &[u8]| {
        [
            header.as_bytes(),
            before.as_bytes(),
            record,
            b"\n",
            after.as_bytes(),
        ]
        .concat()
    };
    job.write("in/a", with(bad));
    stops_with(&job, code).await;
    match advice {
        Advice::Record(good) => job.replace("in/a", with(good.as_bytes())),
        Advice::Key(old, new) => job.edit("weir.yaml", old, new),
    }
    job.delivers(&format!("{before}{delivered}\n{after}")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_record_is_too_long() {
    let (keys, long) = (
        "format: json, max_record_bytes: 64",
        format!("\"{}\"", "x".repeat(70)),
    );
    follow(
        keys,
        long.as_bytes(),
        "source-record-too-long",
        Advice::Key("bytes: 64", "bytes: 1KiB"),
        &long,
    )
    .await;
    follow(
        keys,
        long.as_bytes(),
        "source-record-too-long",
        Advice::Record("\"x\""),
        "\"x\"",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_line_is_not_utf8() {
    follow(
        "format: json",
        b"\"K\xf6ln\"",
        "source-bad-utf8",
        Advice::Record("\"Köln\""),
        "\"Köln\"",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_line_is_not_json() {
    let keys = "format: json, validate: true";
    follow(
        keys,
        b"{id:36}",
        "source-bad-json",
        Advice::Record("{\"id\":36}"),
        "{\"id\":36}",
    )
    .await;
    follow(
        keys,
        b"{id:36}",
        "source-bad-json",
        Advice::Key("validate: true", "validate: false"),
        "{id:36}",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_row_has_too_many_fields() {
    follow(
        "format: csv",
        b"36,a,b",
        "source-csv-fields",
        Advice::Record("36,\"a,b\""),
        "36,\"a,b\"",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quote_is_open() {
    let keys = "format: csv, multiline: false";
    follow(
        keys,
        b"36,\"a",
        "source-csv-quote",
        Advice::Record("36,\"a\""),
        "36,\"a\"",
    )
    .await;
    follow(
        keys,
        b"36,\"a",
        "source-csv-quote",
        Advice::Key("multiline: false", "quote: none"),
        "36,\"\"\"a\"",
    )
    .await;
    follow(
        keys,
        b"36,\"a\nb\"",
        "source-csv-quote",
        Advice::Key(", multiline: false", ""),
        "36,\"a\nb\"",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backslash_begins_no_escape() {
    let keys = "format: csv, quote: none";
    follow(
        keys,
        br"36,C:\x",
        "source-csv-escape",
        Advice::Record(r"36,C:\\x"),
        r"36,C:\x",
    )
    .await;
    follow(
        keys,
        br"36,C:\x",
        "source-csv-escape",
        Advice::Key("quote: none", "quote: none, escape: none"),
        r"36,C:\x",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_header_differs() {
    let job = Job::new("file: { path: 'in/*', format: csv }", OUT, "");
    job.write("in/a", String::from("id,note\n") + &rows(1..=35));
    job.write("in/b", String::from("ID,remark\n") + &rows(36..=40));
    stops_with(&job, "source-csv-header").await;
    job.edit("in/b", "ID,remark", "id,note");
    job.delivers(&rows(1..=40)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_is_of_the_wrong_kind() {
    for advice in ["convert", "exclude"] {
        let job = after_a_file().await;
        job.write("in/b", b"\xfd7zXZ\0\0\x04\xe6\xd6");
        stops_with(&job, "source-wrong-kind").await;
        match advice {
            "convert" => job.replace("in/b", orders(21..=30)),
            _ => job.edit("weir.yaml", "format: json", "exclude: b, format: json"),
        }
        job.delivers(&orders(1..=if advice == "exclude" { 20 } else { 30 }))
            .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_compressed_file_is_cut_off() {
    let job = Job::new(JSON, OUT, "");
    job.edit("weir.yaml", "records: 10,", "records: 10000,");
    let whole = packed(&orders(1..=100_000));
    job.write("in/a.gz", &whole[..whole.len() * 3 / 4]);
    stops_with(&job, "source-compressed-broken").await;
    job.replace("in/a.gz", &whole);
    job.delivers(&orders(1..=100_000)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_is_broken() {
    let job = after_a_file().await;
    std::os::unix::fs::symlink("../elsewhere", job.project.join("in/b")).unwrap();
    stops_with(&job, "source-unreadable").await;
    job.write("elsewhere", orders(21..=30));
    job.delivers(&orders(1..=30)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_pattern_matches_a_folder() {
    let job = after_a_file().await;
    job.project.folder("in/old");
    job.write("in/b", orders(21..=30));
    stops_with(&job, "source-not-a-file").await;
    job.edit("weir.yaml", "'in/*'", "'in/?'");
    job.delivers(&orders(1..=30)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_csv_file_matches() {
    let job = Job::new("file: { path: 'in/*', format: csv }", OUT, "");
    job.write("new/a", String::from("id,note\n") + &rows(1..=5));
    says(&job.run(STOPPED).await, &["source-no-files"]);
    job.edit("weir.yaml", "'in/*'", "'new/*'");
    job.delivers(&rows(1..=5)).await;
    // A day without a file is no error once the pipeline knows its columns.
    fs::remove_file(job.project.join("new/a")).unwrap();
    job.delivers(&rows(1..=5)).await;
    job.delivers(&rows(1..=5)).await;
    job.write("new/b", String::from("id,note\n") + &rows(6..=9));
    job.delivers(&rows(1..=9)).await;
}

/// A job that has died in the middle of its file, and what that holds.
async fn half_read() -> (Job, String) {
    let (job, text) = (Job::new(JSON, OUT, ""), orders(1..=200));
    job.write("in/a", &text);
    job.project.crash_at("sink.invoke.after:8").await;
    (job, text)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_is_lost() {
    let (job, text) = half_read().await;
    fs::rename(job.project.join("in/a"), job.project.join("away")).unwrap();
    stops_with(&job, "source-lost-file").await;
    fs::rename(job.project.join("away"), job.project.join("in/back")).unwrap();
    job.delivers(&text).await;

    let (job, _) = half_read().await;
    fs::remove_file(job.project.join("in/a")).unwrap();
    job.write("in/b", orders(901..=905));
    stops_with(&job, "source-lost-file").await;
    let delivered = job.lines("out").join("\n");
    job.project.answer("skip").await;
    job.delivers(&format!("{delivered}\n{}", orders(901..=905)))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_is_truncated() {
    let (job, text) = half_read().await;
    job.write("in/a", "");
    stops_with(&job, "source-truncated").await;
    job.write("in/a.1", &text);
    job.delivers(&text).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_delivered_part_has_changed() {
    let (job, text) = half_read().await;
    job.write("in/a", text.replace(":20}", ":99}"));
    stops_with(&job, "source-changed").await;
    job.write("in/a", &text);
    job.delivers(&text).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_source_is_of_another_kind() {
    let job = Job::new("generate: { records: 5 }", OUT, "");
    job.run(0).await;
    let generated = job.lines("out").join("\n");
    job.write("in/a", orders(1..=5));
    job.edit("weir.yaml", "generate: { records: 5 }", JSON);
    stops_with(&job, "source-bad-position").await;
    job.edit("weir.yaml", "  p:", "  q:");
    stops_with(&job, "earlier-run").await;
    job.project.answer("load").await;
    job.delivers(&format!("{generated}\n{}", orders(1..=5)))
        .await;
}
