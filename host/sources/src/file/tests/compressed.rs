//! Tests of files that are compressed with gzip or zstd.

use flate2::Compression;
use flate2::write::GzEncoder;

use super::*;

/// Compresses according to the file extension.
pub(super) fn compress(suffix: &str, data: &[u8]) -> Vec<u8> {
    match suffix {
        ".gz" => {
            let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
            encoder.write_all(data).unwrap();
            encoder.finish().unwrap()
        }
        ".zst" => zstd::encode_all(data, 1).unwrap(),
        _ => data.to_vec(),
    }
}

const SUFFIXES: [&str; 2] = [".gz", ".zst"];

#[tokio::test]
async fn several_members_are_one_file() {
    for suffix in SUFFIXES {
        let mut folder = Folder::new(FileFormat::Lines);
        let parts = [
            compress(suffix, b"1\n2"),
            compress(suffix, b""),
            compress(suffix, b"2\n3\n"),
        ];
        folder.write(&format!("in{suffix}"), parts.concat());
        assert_eq!(folder.read().await.unwrap(), ["1", "22", "3"], "{suffix}");
        assert!(folder.read().await.unwrap().is_empty(), "{suffix}");
    }
}

#[tokio::test]
async fn a_file_larger_than_many_blocks_comes_out_whole() {
    for suffix in SUFFIXES {
        let mut folder = Folder::new(FileFormat::Json);
        let lines: Vec<String> = (0..400_000)
            .map(|number| format!("{{\"n\":{number}}}"))
            .collect();
        folder.write(
            &format!("in{suffix}"),
            compress(suffix, lines.join("\n").as_bytes()),
        );
        assert!(folder.read().await.unwrap() == lines, "{suffix}");
    }
}

#[tokio::test]
async fn a_compressed_nothing_is_not_the_beginning_of_every_file() {
    let mut folder = Folder::followed(FileFormat::Lines);
    folder.config.path = "in*.gz".into();
    folder.write("in.log.1.gz", compress(".gz", b""));
    assert!(folder.read().await.unwrap().is_empty());
    folder.remove("in.log.1.gz");
    folder.write("in.log.2.gz", compress(".gz", b"1\n"));
    assert_eq!(folder.read().await.unwrap(), ["1"]);
    assert_eq!(folder.known.len(), 1);
}

#[tokio::test]
async fn a_truncated_file_is_a_coded_stop_at_every_length() {
    for suffix in SUFFIXES {
        let name = format!("in{suffix}");
        let whole = compress(suffix, b"1\n2\n3\n");
        for length in 0..whole.len() {
            let mut folder = Folder::new(FileFormat::Lines);
            folder.write(&name, &whole[..length]);
            assert_error(&folder.refused().await, codes::COMPRESSED_BROKEN, &[&name]);
        }
    }
}

#[tokio::test]
async fn a_damaged_file_is_a_coded_stop() {
    for suffix in SUFFIXES {
        let name = format!("in{suffix}");
        let mut folder = Folder::new(FileFormat::Lines);
        let text: String = (0..2000).map(|number| format!("line {number}\n")).collect();
        let mut bytes = compress(suffix, text.as_bytes());
        let middle = bytes.len() / 2;
        bytes.drain(middle..middle + 8);
        folder.write(&name, &bytes);
        assert_error(&folder.refused().await, codes::COMPRESSED_BROKEN, &[&name]);
        let mut folder = Folder::new(FileFormat::Lines);
        folder.write(
            &name,
            [compress(suffix, b"1\n"), b"rubbish".to_vec()].concat(),
        );
        assert_error(&folder.refused().await, codes::COMPRESSED_BROKEN, &[&name]);
    }
}

#[tokio::test]
async fn a_compressed_file_that_was_replaced_half_read_is_a_coded_stop() {
    for suffix in SUFFIXES {
        let name = format!("in{suffix}");
        let mut folder = Folder::new(FileFormat::Lines);
        folder.limits.records = 1;
        folder.write(&name, compress(suffix, b"1\n2\n3\n"));
        let mut run = folder.start().await.unwrap();
        let split = run.source.discover(&folder.known).await.unwrap().remove(0);
        let mut reader = run.source.open(&split, None).await.unwrap();
        reader.read(&folder.limits).await.unwrap();
        folder.known.insert(split, reader.position());
        folder.write(&name, compress(suffix, b"4\n5\n6\n7\n8\n9\n"));
        assert_error(
            &folder.refused().await,
            codes::TRUNCATED,
            &[&name, "within the records that Weir has delivered (1)"],
        );
    }
}

#[tokio::test]
async fn a_file_that_grew_goes_on() {
    for suffix in SUFFIXES {
        let name = format!("in{suffix}");
        let mut folder = Folder::new(FileFormat::Lines);
        folder.write(&name, compress(suffix, b"1\n2\n"));
        assert_eq!(folder.read().await.unwrap(), ["1", "2"]);
        folder.append(&name, compress(suffix, b"3\n"));
        assert_eq!(folder.read().await.unwrap(), ["3"], "{suffix}");
        folder.append(&name, compress(suffix, b""));
        assert!(folder.read().await.unwrap().is_empty(), "{suffix}");
        assert!(
            folder
                .start()
                .await
                .unwrap()
                .source
                .discover(&folder.known)
                .await
                .unwrap()
                .is_empty(),
            "{suffix}"
        );
        assert_eq!(folder.known.len(), 1);
    }
}

#[tokio::test]
async fn a_file_that_grew_and_holds_something_else_is_another() {
    let mut folder = Folder::new(FileFormat::Lines);
    // Store the data without compressing it, so that the file's first bytes stay the same.
    let first = b"1\n".repeat(1000);
    let stored = |data: &[u8]| {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::none());
        encoder.write_all(data).unwrap();
        encoder.finish().unwrap()
    };
    folder.write("in.gz", [stored(&first), stored(b"2\n")].concat());
    folder.read().await.unwrap();
    folder.write("in.gz", [stored(&first), stored(b"3\n4\n")].concat());
    folder.answer("read").await;
    assert_eq!(
        folder.read().await.unwrap().len(),
        1002,
        "the new content is read"
    );
}

#[tokio::test]
async fn a_file_that_was_renamed_before_its_turn_is_still_decompressed() {
    for suffix in SUFFIXES {
        for found_again in [false, true] {
            let name = format!("in{suffix}");
            let folder = Folder::new(FileFormat::Csv);
            folder.write(&name, compress(suffix, b"id\n1\n"));
            let mut run = folder.start().await.unwrap();
            let mut splits = run.source.discover(&folder.known).await.unwrap();
            folder.rename(&name, "in.done");
            if found_again {
                // The source looks for the header in the files in name order.
                folder.write("in", "id\n");
                run = folder.start().await.unwrap();
                splits = run.source.discover(&folder.known).await.unwrap();
            }
            let mut records = Records::new();
            for split in splits {
                run.read_split(&split, &mut records).await.unwrap();
            }
            assert_eq!(texts(&records), ["1"], "{suffix}");
        }
    }
}
