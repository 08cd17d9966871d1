//! Tests of ZIP archives, and of compression that only the first bytes show.

use flate2::write::DeflateEncoder;
use serde_json::json;

use super::compressed::compress;
use super::*;

pub(super) fn zip(members: &[(&str, &[u8])]) -> Vec<u8> {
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

/// The offset of the first entry in an archive's directory.
fn directory(archive: &[u8]) -> usize {
    memchr::memmem::find(archive, b"PK\x01\x02").unwrap()
}

#[tokio::test]
async fn each_member_has_its_own_header_and_last_line() {
    let archive = zip(&[
        ("a.csv", b"id,n\n1,a\n2,b"),
        ("__MACOSX/._a.csv", b"\0\x05\x16\x07"),
        ("empty.csv", b""),
        ("blank.csv", b"\n\n"),
        ("x/b.csv", "\u{feff}id;n\r\n3;c\r\n;\r\n".as_bytes()),
        ("header.csv", b"id,n"),
        ("c.csv", b"id,n\n4,d\n5,e\n"),
        (".DS_Store", b"\0\0\0\x01"),
    ]);
    for records in [1, 2, 100] {
        let mut folder = Folder::with_keys(json!({ "format": "csv", "detect": true }));
        folder.limits.records = records;
        folder.write("in", &archive);
        let expected = ["1,a", "2,b", "3,c", "4,d", "5,e"];
        assert_eq!(folder.read_with_restarts().await.unwrap(), expected);
        assert!(folder.read().await.unwrap().is_empty());
        folder.known.clear();
        folder.state.restart();
        assert_eq!(folder.read().await.unwrap(), expected);
    }
}

#[tokio::test]
async fn each_member_has_its_own_json_layout() {
    let mut folder = Folder::with_keys(json!({ "format": "json", "detect": true }));
    folder.limits.records = 1;
    folder.write(
        "in.zip",
        zip(&[
            ("a", br#"[{"n":1},{"n":2}]"#),
            ("b", b"3\n4"),
            ("c", br#"{"n":5}{"n":6}"#),
        ]),
    );
    assert_eq!(
        folder.read_with_restarts().await.unwrap(),
        [
            r#"{"n":1}"#,
            r#"{"n":2}"#,
            "3",
            "4",
            r#"{"n":5}"#,
            r#"{"n":6}"#
        ]
    );
}

#[tokio::test]
async fn a_member_of_another_table_stops_until_members_leaves_it_out() {
    let mut folder = Folder::new(FileFormat::Csv);
    folder.write(
        "in.zip",
        zip(&[
            ("d/a.csv", b"id,n\n1,a\n"),
            ("README.txt", b"Hello\n"),
            ("d/b.csv", b"id,n\n2,b\n"),
        ]),
    );
    let error = folder.read_with_restarts().await.unwrap_err();
    assert_error(
        &error,
        codes::CSV_HEADER,
        &["in.zip (member \"README.txt\")", "`members`"],
    );
    folder.config.members = "*.tsv".into();
    assert_error(
        &folder.refused().await,
        codes::WRONG_KIND,
        &["matches none"],
    );
    folder.config.members = "*.csv".into();
    assert_eq!(folder.read().await.unwrap(), ["2,b"]);
}

#[tokio::test]
async fn an_archive_that_has_gained_rows_and_a_member_goes_on() {
    let mut folder = Folder::with_keys(json!({ "format": "csv", "replaced": "stop" }));
    folder.write("in.zip", zip(&[("a", b"id\n1\n")]));
    assert_eq!(folder.read().await.unwrap(), ["1"]);
    folder.write("in.zip", zip(&[("a", b"id\n1\n2\n"), ("b", b"id\n3\n")]));
    assert_eq!(folder.read().await.unwrap(), ["2", "3"]);
    folder.write("in.zip", zip(&[("a", b"id\n1\n9\n"), ("b", b"id\n3\n4\n")]));
    assert_error(&folder.refused().await, codes::REPLACED, &["in.zip"]);
}

#[tokio::test]
async fn files_that_weir_does_not_read_stop_and_never_become_records() {
    let changed = |offset: usize, byte: u8| {
        let mut archive = zip(&[("a", b"1\n")]);
        let at = directory(&archive) + offset;
        archive[at] = byte;
        archive
    };
    for (bytes, words) in [
        (
            zip(&[
                ("[Content_Types].xml", b"<a/>"),
                ("xl/workbook.xml", b"<a/>"),
            ]),
            "CSV UTF-8",
        ),
        (
            b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1\n\0".to_vec(),
            "CSV UTF-8",
        ),
        (changed(8, 9), "encrypted"),
        (changed(10, 9), "method 9 (DEFLATE64)"),
        (
            zip(&[("inner.zip", &zip(&[("a", b"1\n")]))]),
            "inside a compressed file",
        ),
        (compress(".gz", &compress(".gz", b"1\n")), "outer layer"),
        (b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR".to_vec(), "binary"),
    ] {
        for format in [FileFormat::Csv, FileFormat::Json] {
            let mut folder = Folder::new(format);
            folder.write("in", &bytes);
            assert_error(
                &folder.read_with_restarts().await.unwrap_err(),
                codes::WRONG_KIND,
                &[words],
            );
        }
    }
}

#[tokio::test]
async fn an_archive_with_too_many_members_is_refused() {
    let mut archive = rawzip::ZipArchiveWriter::new(Vec::new());
    for _ in 0..=100_000 {
        archive.new_dir("a/").create().unwrap();
    }
    let mut folder = Folder::new(FileFormat::Lines);
    folder.write("in", archive.finish().unwrap());
    assert_error(
        &folder.refused().await,
        codes::WRONG_KIND,
        &["more than 100000 members"],
    );
}

#[tokio::test]
async fn a_cut_or_damaged_archive_never_gives_other_records() {
    let whole = zip(&[("a", b"1\n2\n"), ("b", b"3\n")]);
    for at in 4..whole.len() {
        let mut folder = Folder::new(FileFormat::Lines);
        folder.write("in", &whole[..at]);
        assert_error(&folder.refused().await, codes::COMPRESSED_BROKEN, &[]);
        let mut damaged = whole.clone();
        damaged[at] ^= 0x42;
        let mut folder = Folder::new(FileFormat::Lines);
        folder.write("in", damaged);
        match folder.read().await {
            Ok(records) => assert_eq!(records, ["1", "2", "3"], "byte {at}"),
            Err(error) => assert!(
                [codes::COMPRESSED_BROKEN, codes::WRONG_KIND].contains(&error.code),
                "byte {at}: {error}"
            ),
        }
    }
}

#[tokio::test]
async fn the_first_bytes_tell_the_compression_whatever_the_name() {
    let text = b"id\n1\n2\n";
    for (name, bytes) in [
        ("in", compress(".gz", text)),
        ("in.gz", compress(".zst", text)),
        ("in.csv", zip(&[("a", text)])),
        ("in.gz", text.to_vec()),
    ] {
        let mut folder = Folder::new(FileFormat::Csv);
        folder.limits.records = 1;
        folder.write(name, bytes);
        assert_eq!(
            folder.read_with_restarts().await.unwrap(),
            ["1", "2"],
            "{name}"
        );
        let mut run = folder.start().await.unwrap();
        for _ in 0..3 {
            assert!(run.read(&folder.known).await.unwrap().is_empty(), "{name}");
        }
    }
}

#[tokio::test]
async fn a_followed_archive_is_read_once_it_is_complete() {
    let mut folder = Folder::patient(FileFormat::Lines);
    folder.config.path = "in*.zip".into();
    let whole = zip(&[("a", b"1\n2")]);
    let mut run = folder.start().await.unwrap();
    folder.write("in.zip", &whole[..whole.len() / 2]);
    assert!(run.read(&folder.known).await.unwrap().is_empty());
    folder.append("in.zip", &whole[whole.len() / 2..]);
    assert_eq!(texts(&run.read(&folder.known).await.unwrap()), ["1", "2"]);
    assert!(run.read(&folder.known).await.unwrap().is_empty());
}
