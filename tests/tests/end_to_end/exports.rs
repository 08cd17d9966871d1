//! Files as exports and cloud services deliver them: in other encodings, in archives, and again
//! under the same name.

use std::io::Write as _;
use std::ops::RangeInclusive;

use flate2::write::DeflateEncoder;
use weir_tests::host::says;

use super::job::{DEAD, Job, OUT, STOPPED, orders};

const HEADER: &str = "编号,城市\n";
/// The points at which a host dies, one after the other. Each lets it get a little further.
const CRASHES: [&str; 5] = [
    "sink.invoke.after:3",
    "ledger.decide.before:2",
    "ledger.decide.after:2",
    "sink.commit.before:2",
    "ledger.decide.after:3",
];

/// Rows with characters of two and of four bytes in GB18030. The second byte of 東 is a pipe.
fn rows(ids: RangeInclusive<u32>) -> String {
    ids.map(|id| format!("{id},北京東😀\n")).collect()
}

fn gb18030(text: &str) -> Vec<u8> {
    encoding_rs::GB18030.encode(text).0.into_owned()
}

pub(super) fn zip(members: &[(&str, Vec<u8>)]) -> Vec<u8> {
    let mut archive = rawzip::ZipArchiveWriter::new(Vec::new());
    for (name, bytes) in members {
        let file = archive
            .new_file(name)
            .compression_method(rawzip::CompressionMethod::DEFLATE);
        let (mut entry, config) = file.start().unwrap();
        let mut writer = config.wrap(DeflateEncoder::new(&mut entry, flate2::Compression::fast()));
        writer.write_all(bytes).unwrap();
        let (encoder, descriptor) = writer.finish().unwrap();
        encoder.finish().unwrap();
        entry.finish(descriptor).unwrap();
    }
    archive.finish().unwrap()
}

fn csv_job(keys: &str, more: &str) -> Job {
    Job::new(
        &format!("file: {{ path: 'in/*', format: csv, {keys} }}"),
        OUT,
        more,
    )
}

/// Kills the host at each of the [`CRASHES`], and checks that it had not finished.
async fn crash_repeatedly(job: &Job, records: usize) {
    for point in CRASHES {
        job.project.crash_at(point).await;
    }
    let delivered = job.lines("out").len();
    assert!((1..records).contains(&delivered), "{delivered}");
}

#[tokio::test(flavor = "multi_thread")]
async fn kills_in_the_middle_of_a_gb18030_file_lose_and_double_nothing() {
    let job = csv_job("encoding: gb18030", "");
    job.write("in/a.csv", gb18030(&(HEADER.to_owned() + &rows(1..=300))));
    crash_repeatedly(&job, 300).await;
    job.delivers(&rows(1..=300)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn kills_in_the_middle_of_a_zip_archive_lose_and_double_nothing() {
    // With `metadata`, the archive is read as an object of a bucket is.
    for keys in ["", ", metadata: {}"] {
        let job = csv_job(&format!("encoding: gb18030, members: '*.csv'{keys}"), "");
        let member = |ids| gb18030((HEADER.to_owned() + &rows(ids)).trim_end());
        job.write(
            "in/export",
            zip(&[
                ("a.csv", member(1..=20)),
                ("README.txt", b"Read me\n".to_vec()),
                ("b.csv", member(21..=35)),
                ("c.csv", member(36..=300)),
            ]),
        );
        crash_repeatedly(&job, 300).await;
        job.delivers(&rows(1..=300)).await;
        job.delivers(&rows(1..=300)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_is_not_in_the_configured_encoding() {
    let job = csv_job("header: true", "");
    job.write(
        "in/a.csv",
        gb18030(&(HEADER.to_owned() + &rows(1..=5).replace("東😀", "上海"))),
    );
    says(
        &job.run(STOPPED).await,
        &["source-bad-utf8", "`gb18030` (simplified Chinese)"],
    );
    job.edit("weir.yaml", "header: true", "encoding: gb18030");
    let first = rows(1..=5).replace("東😀", "上海");
    job.delivers(&first).await;

    job.write("in/b.csv", HEADER.to_owned() + &rows(6..=9));
    says(
        &job.run(STOPPED).await,
        &["source-bad-encoding", "b.csv", "valid UTF-8"],
    );
    job.replace("in/b.csv", gb18030(&(HEADER.to_owned() + &rows(6..=9))));
    job.delivers(&(first + &rows(6..=9))).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_bytes_become_a_dead_letter_but_a_workbook_does_not() {
    let job = csv_job("encoding: gb18030, footer: '共*'", DEAD);
    let before = gb18030(&(HEADER.to_owned() + &rows(1..=5)));
    job.write(
        "in/a.csv",
        [
            before,
            b"6,\xff\n".to_vec(),
            gb18030(&(rows(7..=9) + "共9笔\n")),
        ]
        .concat(),
    );
    job.delivers(&(rows(1..=5) + &rows(7..=9))).await;
    job.write(
        "in/b.xlsx",
        zip(&[("xl/workbook.xml", b"<workbook/>".to_vec())]),
    );
    says(
        &job.run(STOPPED).await,
        &["source-wrong-kind", "save the sheet as CSV"],
    );
    let letters = job.lines("dead");
    assert_eq!(letters.len(), 1);
    says(&letters.concat(), &["source-bad-encoding"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_corrected_export_stops_until_it_is_ignored_or_read() {
    let job = Job::new(
        "file: { path: 'in/*', format: json, replaced: stop }",
        OUT,
        "",
    );
    job.write("in/a", orders(1..=200));
    job.run(0).await;
    job.replace("in/a", orders(1..=205));
    job.delivers(&orders(1..=205)).await;
    let corrected = orders(1..=206).replace(":110}", ":999}");
    job.write("in/a", &corrected);
    says(&job.run(STOPPED).await, &["source-replaced", "weir reset"]);
    assert_eq!(job.lines("out").len(), 205);
    job.edit("weir.yaml", "replaced: stop", "replaced: ignore");
    job.delivers(&orders(1..=205)).await;
    job.edit("weir.yaml", "replaced: ignore", "replaced: read");
    job.delivers(&(orders(1..=205) + &corrected)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn kills_while_a_corrected_export_is_read_again_deliver_it_once() {
    let job = Job::new("file: { path: 'in/*', format: json }", OUT, "");
    job.write("in/a", orders(1..=300));
    job.run(0).await;
    let corrected = orders(1..=300).replace(":150}", ":999}");
    job.write("in/a", &corrected);
    says(&job.run(STOPPED).await, &["source-replaced"]);
    job.project.answer("read").await;
    crash_repeatedly(&job, 600).await;
    let both = orders(1..=300) + &corrected;
    job.delivers(&both).await;
    job.write("in/a", orders(1..=3));
    says(&job.run(STOPPED).await, &["source-replaced"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn kills_in_a_grown_object_lose_and_double_nothing() {
    let job = Job::new(
        "file: { path: 'in/*', format: json, metadata: {} }",
        OUT,
        "",
    );
    job.write("in/a", orders(1..=25));
    job.run(0).await;
    job.replace("in/a", orders(1..=300));
    job.project.crash_at("ledger.decide.before").await;
    crash_repeatedly(&job, 300).await;
    job.replace("in/a", orders(1..=310));
    job.delivers(&orders(1..=310)).await;
    job.delivers(&orders(1..=310)).await;
}
