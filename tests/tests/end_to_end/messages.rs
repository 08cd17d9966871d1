//! Weir names common mistakes in the input and in the configuration.

use std::io::Write as _;
use std::os::unix::fs::symlink;

use weir_tests::host::{Host, weir};
use weir_tests::project::Project;

use crate::end_to_end::as_saved::utf16;
use crate::end_to_end::fixture::{files_config, files_show};

/// The first bytes of an `.xls` workbook.
const WORKBOOK: &[u8] = b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1\n\0";

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_kind_of_file_and_a_bad_record_are_named() {
    let (pretty, list) = ("{\n  \"id\": 1\n}\n", "[{\"id\":1},{\"id\":2}]");
    for (format, data, code, message) in [
        ("json", WORKBOOK.to_vec(), 5, "save the sheet as CSV"),
        ("csv", WORKBOOK.to_vec(), 5, "save the sheet as CSV"),
        ("json", pretty.into(), 5, "JSON that spans several lines"),
        (
            "json",
            utf16(&format!("\u{feff}{pretty}")),
            5,
            "JSON that spans several lines",
        ),
        ("json", list.into(), 0, "the first line is a JSON list"),
        (
            "json, validate: true",
            utf16(&format!("\u{feff}{list}\r\n")),
            0,
            "the first line is a JSON list",
        ),
        (
            "csv",
            "Report\nid,name\n1,a\n".into(),
            5,
            "a title above the header",
        ),
        (
            "csv",
            "Report,,\nid,name,price\n1,a,2\n".into(),
            5,
            "If that is a title",
        ),
        (
            "json, validate: true",
            "{}\nno json\n".into(),
            5,
            "add a `dead_letter` sink",
        ),
    ] {
        let project = Project::default();
        project.write("data", data);
        let end = weir(
            &files_config(
                &project,
                &format!("file: {{ path: data, format: {format} }}"),
            ),
            &["run"],
        )
        .await;
        assert!(
            end.code == Some(code) && end.stderr.contains(message),
            "{format}, {message}: {end:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_names_a_configuration_in_utf16() {
    let project = Project::default();
    let text = std::fs::read_to_string(files_config(&project, "generate: { records: 1 }")).unwrap();
    let end = weir(
        &project.write("weir.yaml", utf16(&format!("\u{feff}{text}"))),
        &["check"],
    )
    .await;
    assert!(
        end.code == Some(3) && end.stderr.contains("the file is UTF-16"),
        "{end:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_refuses_max_record_bytes_above_the_limit() {
    let project = Project::default();
    project.write("data", "{}\n");
    for (size, code) in [("32MiB", 0), ("33MiB", 8)] {
        let config = files_config(
            &project,
            &format!("file: {{ path: data, format: json, max_record_bytes: {size} }}"),
        );
        let end = weir(&config, &["check"]).await;
        assert_eq!(
            (end.code, end.stderr.contains("at most `32MiB`")),
            (Some(code), code != 0),
            "{end:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_and_unreadable_followed_files_warn_once_and_are_read_later() {
    let warnings @ [missing, unreadable, half_line, _] = [
        "nothing matches",
        "a.jsonl cannot be read",
        "has no line feed",
        "this path is skipped: it is",
    ];
    let project = Project::default();
    project.folder("in");
    let host = Host::start(
        &files_config(
            &project,
            "file: { path: in/*.jsonl, format: json, follow: true }",
        ),
        &[],
    );
    host.says(missing).await;
    // Even root cannot read a link to itself.
    symlink("a.jsonl", project.join("in/a.jsonl")).unwrap();
    host.says(unreadable).await;
    project.folder("in/folder.jsonl");
    // The scan that finds this file meets the link again.
    project.write("in/b.jsonl", "{\"id\":1}\n{\"id\":");
    host.says(half_line).await;
    files_show(&project, 1).await;
    std::fs::rename(
        project.write("mended", "{\"id\":2}\n"),
        project.join("in/a.jsonl"),
    )
    .unwrap();
    files_show(&project, 2).await;
    let log = host.read_log();
    assert_eq!(
        warnings.map(|warning| log.matches(warning).count()),
        [1; 4],
        "{log}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn each_start_reports_a_file_that_was_removed_before_it_was_delivered() {
    let project = Project::default();
    let log = project.write("app.log", "{}\n");
    let config = files_config(
        &project,
        "file: { path: app.log, format: json, validate: true, follow: true }",
    );
    let host = Host::start(&config, &[]);
    files_show(&project, 1).await;
    // The bad record ends the host, so no decision names the new lines.
    std::fs::File::options()
        .append(true)
        .open(&log)
        .unwrap()
        .write_all(b"no json\n{}\n")
        .unwrap();
    assert_eq!(host.wait().await.code, Some(5));
    std::fs::rename(project.write("new", "{\"id\":2}\n"), &log).unwrap();
    for name in ["second", "third"] {
        let mut host = Host::start_as(name, &config, &[], &[]);
        host.says("source-lost-file").await;
        assert!(host.kill().await, "the host waits for an answer");
    }
}
