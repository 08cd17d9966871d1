//! Tests of local files that are read like the objects of a bucket, and of commit logs.

use serde_json::json;

use super::compressed::compress;
use super::*;
use crate::kind::{SourceKind, SourceState};

/// A folder whose files are known by their names, because the source has `metadata`.
fn objects(format: &str, path: &str) -> Folder {
    Folder::with_keys(json!({ "path": path, "format": format, "detect": true, "metadata": {} }))
}

/// Reads everything, with a new source for each batch.
async fn read(folder: &mut Folder) -> Result<Vec<String>, SourceError> {
    let mut all = Vec::new();
    loop {
        let mut source = folder
            .config
            .open(folder.dir.path(), 1, &SourceState::default())?;
        source.prepare().await?;
        source.recall(&folder.known, None);
        let splits = source.discover(&folder.known).await?;
        let Some(split) = splits.first() else {
            return Ok(all);
        };
        let mut reader = source.open(split, folder.known.get(split)).await?;
        let mut records = Records::new();
        match reader
            .read(&BatchLimits {
                records: 1,
                ..LIMITS
            })
            .await?
        {
            Read::Batch(batch) => collect(&batch, &mut records),
            Read::Undecodable(bad) => return Err(bad.error),
            Read::Skipped | Read::Idle | Read::End => {}
        }
        all.extend(texts(&records));
        folder.known.insert(split.clone(), reader.position());
    }
}

#[tokio::test]
async fn objects_are_unpacked_and_decoded_as_files_are() {
    let mut folder = objects("csv", "in*");
    folder.config.encoding = Some("gb18030".to_owned());
    let gbk = |text| encodings::encode("gbk", text);
    folder.write("in-1", compress(".gz", &gbk("城市\n北京\n上海\n")));
    folder.write(
        "in-2",
        archives::zip(&[("a", &gbk("城市\n广州\n深圳")), ("b", &gbk("城市\n南京\n"))]),
    );
    folder.write("in-3.gz", "");
    assert_eq!(
        read(&mut folder).await.unwrap(),
        ["北京", "上海", "广州", "深圳", "南京"]
    );
}

#[tokio::test]
async fn an_empty_parquet_file_has_no_records() {
    let mut folder = objects("parquet", "in*");
    folder.write("in", "");
    assert!(read(&mut folder).await.unwrap().is_empty());
}

#[tokio::test]
async fn a_finished_object_that_has_grown_goes_on() {
    for suffix in ["", ".gz"] {
        let mut folder = objects("csv", "in*");
        for (text, expected) in [
            ("id\n1\n2", vec!["1", "2"]),
            ("id\n1\n2\n3\n4\n", vec!["3", "4"]),
            ("id\n1\n2\n3\n4\n\n\n", vec![]),
            ("id\n1\n2\n3\n4\n5\n6\n7\n", vec!["5", "6", "7"]),
        ] {
            folder.write("new", compress(suffix, text.as_bytes()));
            folder.rename("new", "in");
            assert_eq!(read(&mut folder).await.unwrap(), expected, "{text:?}");
        }
        for text in [
            "id\n9\n2\n3\n4\n5\n6\n7\n8\n",
            "id\n1\n2\n3\n4\n5\n6\n78\n",
            "id\n1\n",
        ] {
            folder.write("new", compress(suffix, text.as_bytes()));
            folder.rename("new", "in");
            assert_error(
                &read(&mut folder).await.unwrap_err(),
                codes::REPLACED,
                &["(7)"],
            );
        }
    }
}

#[tokio::test]
async fn an_object_that_0_5_0_has_finished_goes_on_after_its_records() {
    let mut folder = objects("json", "in*");
    let digest = <sha2::Sha256 as sha2::Digest>::digest("in");
    let split = format!("object:{}:0", data_encoding::HEXLOWER.encode(&digest[..16]));
    let stored = json!({ "object": "in", "tag": "1-2.3", "size": 4, "record": 2, "sum": crc32fast::hash(b"1\n2\n"), "done": true });
    folder.known.insert(
        split.try_into().unwrap(),
        Position(stored.to_string().into_bytes().into()),
    );
    folder.write("in", "1\n2\n");
    assert!(read(&mut folder).await.unwrap().is_empty());
    folder.append("in", "3\n");
    assert_eq!(read(&mut folder).await.unwrap(), ["3"]);
}

#[tokio::test]
async fn a_link_to_the_latest_folder_reads_nothing_twice() {
    let mut folder = objects("json", "*/a");
    for day in ["x1", "x2"] {
        fs::create_dir(folder.path(day)).unwrap();
        folder.write(&format!("{day}/a"), format!("\"{day}\"\n"));
        std::os::unix::fs::symlink(day, folder.path("link")).unwrap();
        folder.rename("link", "latest");
        assert_eq!(read(&mut folder).await.unwrap(), [format!("\"{day}\"")]);
    }
}

#[tokio::test]
async fn only_committed_files_of_databricks_are_read() {
    for mut folder in [
        objects("json", "part-*"),
        Folder::with_keys(json!({ "path": "part-*" })),
    ] {
        for (name, text) in [
            ("part-0-tid-1-a.json", "1\n"),
            ("_started_2", ""),
            ("part-0-tid-2-a.json", "2\n"),
            (
                "_committed_3",
                r#"{"added":["part-0-tid-3-a.json"],"removed":[]}"#,
            ),
            ("part-0-tid-3-a.json", "3\n"),
            (
                "_committed_4",
                r#"{"added":["part-0-tid-4-b.json"],"removed":["part-0-tid-3-a.json"]}"#,
            ),
            ("part-0-tid-4-a.json", "40\n"),
            ("part-0-tid-4-b.json", "4\n"),
        ] {
            folder.write(name, text);
        }
        let mut records = read(&mut folder).await.unwrap();
        records.sort();
        assert_eq!(records, ["1", "4"]);
        folder.write(
            "_committed_2",
            r#"{"added":["part-0-tid-2-a.json"],"removed":[]}"#,
        );
        assert_eq!(read(&mut folder).await.unwrap(), ["2"]);
        fs::create_dir(folder.path("_spark_metadata")).unwrap();
        folder.write("_spark_metadata/0", "v1\n");
        assert_error(
            &read(&mut folder).await.unwrap_err(),
            codes::TABLE_FOLDER,
            &["Spark streaming"],
        );
    }
}
