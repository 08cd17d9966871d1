//! Tests of finished files that come again under their names.

use std::os::unix::fs::MetadataExt as _;
use std::time::SystemTime;

use serde_json::json;

use super::*;
use crate::common::identity::{FileStamp, short_hash};

/// An export in which line 100 has `price`, far from the bytes that a scan samples.
fn export(lines: usize, price: &str) -> String {
    String::from_iter(
        (0..lines).map(|id| format!("{id},item,{}\n", if id == 100 { price } else { "9.50" })),
    )
}

/// Writes a file in place or as a new inode, with a later modification time.
fn deliver(folder: &Folder, text: &str, in_place: bool) {
    let before = fs::metadata(folder.path("in")).and_then(|meta| meta.modified());
    let name = if in_place { "in" } else { "new" };
    folder.write(name, text);
    let file = fs::File::options()
        .write(true)
        .open(folder.path(name))
        .unwrap();
    file.set_modified(before.unwrap_or(SystemTime::now()) + Duration::from_secs(60))
        .unwrap();
    folder.rename(name, "in");
}

/// Runs a new process, and returns the number of records that it has delivered.
async fn run(folder: &mut Folder) -> Result<usize, SourceError> {
    let mut run = folder.start().await?;
    let records = run.read(&folder.known).await?;
    folder.decide(&run);
    run.source.discover(&folder.known).await?;
    folder.forget(&run);
    Ok(records.len())
}

async fn finished(keys: serde_json::Value) -> Folder {
    let mut folder = Folder::with_keys(keys);
    folder.write("in", export(400, "9.50"));
    assert_eq!(run(&mut folder).await.unwrap(), 400);
    folder
}

fn changes() -> impl Iterator<Item = (String, bool)> {
    let texts = [
        export(400, "7.25"),
        export(401, "7.25"),
        export(399, "7.25"),
        export(400, "17.25"),
        "new\n".to_owned() + &export(400, "9.50"),
    ];
    texts
        .into_iter()
        .flat_map(|text| [(text.clone(), true), (text, false)])
}

#[tokio::test]
async fn other_contents_stop_until_the_earlier_ones_are_back() {
    for (text, in_place) in changes() {
        let mut folder = finished(json!({ "replaced": "stop" })).await;
        deliver(&folder, &text, in_place);
        for _ in 0..2 {
            assert_error(
                &run(&mut folder).await.unwrap_err(),
                codes::REPLACED,
                &["(400)", "weir reset", "upsert"],
            );
        }
        deliver(&folder, &export(400, "9.50"), in_place);
        assert_eq!(run(&mut folder).await.unwrap(), 0);
        deliver(&folder, &export(403, "9.50"), in_place);
        assert_eq!(run(&mut folder).await.unwrap(), 3);
    }
}

#[tokio::test]
async fn other_contents_are_read_exactly_once_after_an_answer_and_with_read() {
    for keys in [json!({}), json!({ "replaced": "read" })] {
        let asks = keys == json!({});
        for (text, in_place) in changes() {
            let mut folder = finished(keys.clone()).await;
            deliver(&folder, &text, in_place);
            if asks {
                folder.answer("read").await;
            }
            folder.limits.records = 150;
            assert!(
                folder.read_with_restarts().await.unwrap() == Vec::from_iter(text.lines()),
                "{keys} {in_place}"
            );
            assert_eq!(run(&mut folder).await.unwrap(), 0);
            deliver(&folder, &export(400, "9.50"), in_place);
            if asks {
                folder.answer("read").await;
            }
            assert_eq!(
                run(&mut folder).await.unwrap(),
                400,
                "a correction that is undone is a correction"
            );
        }
    }
}

#[tokio::test]
async fn ignored_contents_deliver_nothing() {
    for (text, in_place) in changes() {
        let mut folder = finished(json!({ "replaced": "ignore" })).await;
        deliver(&folder, &text, in_place);
        for _ in 0..2 {
            assert_eq!(run(&mut folder).await.unwrap(), 0);
        }
    }
}

#[tokio::test]
async fn a_name_stays_known_while_its_file_is_gone() {
    let mut folder = finished(json!({ "replaced": "stop" })).await;
    folder.remove("in");
    assert_eq!(run(&mut folder).await.unwrap(), 0);
    deliver(&folder, &export(400, "7.25"), false);
    assert_error(&run(&mut folder).await.unwrap_err(), codes::REPLACED, &[]);
    deliver(&folder, &export(402, "9.50"), false);
    assert_eq!(run(&mut folder).await.unwrap(), 2);
}

#[tokio::test]
async fn a_file_is_compared_once_after_each_change_of_its_metadata() {
    let mut folder = finished(json!({ "replaced": "stop" })).await;
    deliver(&folder, &export(400, "9.50"), false);
    assert_eq!(run(&mut folder).await.unwrap(), 0);
    // A change that keeps all metadata goes unnoticed, which shows that the file is not read.
    let modified = fs::metadata(folder.path("in")).unwrap().modified().unwrap();
    folder.write("in", export(400, "7.25"));
    let keep_time = |name| {
        fs::File::open(folder.path(name))
            .unwrap()
            .set_modified(modified)
            .unwrap()
    };
    keep_time("in");
    assert!(
        folder
            .start()
            .await
            .unwrap()
            .read(&folder.known)
            .await
            .unwrap()
            .is_empty()
    );
    folder.write("new", export(400, "7.25"));
    keep_time("new");
    folder.rename("new", "in");
    assert_error(&folder.refused().await, codes::REPLACED, &[]);
}

#[tokio::test]
async fn a_copy_of_the_folder_reads_its_own_corrected_file() {
    let mut original = Folder::new(FileFormat::Csv);
    let delivered = "a,b,c\n".to_owned() + &export(50, "");
    original.write("in", delivered.clone() + "bad\n");
    original.limits.records = 50;
    let mut run = original.start().await.unwrap();
    let split = run
        .source
        .discover(&original.known)
        .await
        .unwrap()
        .remove(0);
    let mut reader = run.source.open(&split, None).await.unwrap();
    reader.read(&original.limits).await.unwrap();
    original.known.insert(split, reader.position());
    reader.read(&original.limits).await.unwrap();

    let mut copy = Folder::new(FileFormat::Csv);
    copy.known = original.known.clone();
    copy.write("in", delivered + "1,2,3\n");
    copy.forget(&run);
    assert_eq!(copy.read().await.unwrap(), ["1,2,3"]);
    assert!(copy.read().await.unwrap().is_empty());
}

/// Stores the position that release 0.5.0 has at the end of the file `in`, which it took for
/// uncompressed.
fn finish_as_0_5_0(folder: &mut Folder, bytes: &[u8]) {
    folder.write("in", bytes);
    let meta = fs::metadata(folder.path("in")).unwrap();
    let stamp = FileStamp::of(&meta);
    let head = bytes.split_inclusive(|byte| *byte == b'\n').next().unwrap();
    let head = &head[..head.len().min(1024)];
    let split = format!(
        "file:{}:{}:{}:1766570400",
        meta.ino(),
        head.len(),
        short_hash(head)
    );
    let position = json!({
        "v": 2, "offset": bytes.len(), "record": 400, "line": 400,
        "tail": short_hash(&bytes[bytes.len().saturating_sub(256)..]), "seen": bytes.len(),
        "born": stamp.created_nanos, "changed": stamp.modified_nanos,
        "sum": crc32fast::hash(bytes), "path": folder.path("in"),
    });
    folder.known.insert(
        split.try_into().unwrap(),
        Position(position.to_string().into_bytes().into()),
    );
}

#[tokio::test]
async fn files_that_0_5_0_has_finished_stay_finished() {
    let text = export(400, "9.50");
    for bytes in [
        text.clone().into_bytes(),
        compressed::compress(".gz", text.as_bytes()),
        archives::zip(&[("a", text.as_bytes())]),
    ] {
        let mut folder = Folder::new(FileFormat::Lines);
        finish_as_0_5_0(&mut folder, &bytes);
        for _ in 0..2 {
            assert_eq!(run(&mut folder).await.unwrap(), 0);
        }
    }
    let mut folder = Folder::with_keys(json!({ "replaced": "stop" }));
    finish_as_0_5_0(&mut folder, text.as_bytes());
    deliver(&folder, &export(401, "7.25"), true);
    assert_error(&run(&mut folder).await.unwrap_err(), codes::REPLACED, &[]);
    deliver(&folder, &export(401, "9.50"), true);
    assert_eq!(run(&mut folder).await.unwrap(), 1);
}
