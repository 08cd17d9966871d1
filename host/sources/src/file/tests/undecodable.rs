//! Each undecodable record is returned separately with a record number, regardless of how the file
//! is read.

use proptest::prelude::*;
use serde_json::json;

use super::*;
use crate::text::sniff;
use crate::values::Size;
use weir_records::source::{MAX_UNDECODABLE_BYTES, Undecodable};

/// A record's bytes. For an undecodable record: the kept bytes, whether they are complete, and the
/// error code.
type Found = Result<Vec<u8>, (Vec<u8>, bool, Code)>;

/// Reads a split from a position to its end, and also returns the position after each read.
async fn read_on(
    run: &Run,
    split: &SplitId,
    from: Option<&Position>,
    found: &mut BTreeMap<u64, Found>,
) -> Vec<Position> {
    let mut reader = run.source.open(split, from).await.unwrap();
    let mut positions = Vec::new();
    loop {
        let mut records = Records::new();
        let first = reader.next_record();
        match timeout(PATIENCE, reader.read(&run.limits))
            .await
            .unwrap()
            .unwrap()
        {
            Read::Batch(batch) => collect(&batch, &mut records),
            Read::Undecodable(Undecodable {
                record,
                bytes,
                is_cut,
                error,
                ..
            }) => {
                assert_eq!(record, first);
                assert!(
                    found
                        .insert(record, Err((bytes.to_vec(), is_cut, error.code)))
                        .is_none(),
                    "one number twice"
                );
            }
            Read::Skipped => panic!("a file has no gaps"),
            Read::Idle | Read::End => return positions,
        }
        for ((_, record), bytes) in records {
            assert!(
                found.insert(record, Ok(bytes)).is_none(),
                "one number twice"
            );
        }
        assert_eq!(
            found.last_key_value().map(|(last, _)| last + 1),
            Some(reader.next_record()),
            "no number is left out"
        );
        positions.push(reader.position());
    }
}

/// Reads all records of the only file in a folder, and returns them with the positions.
async fn read_all(folder: &Folder) -> (BTreeMap<u64, Found>, Vec<Position>) {
    let mut run = folder.start().await.unwrap();
    let mut found = BTreeMap::new();
    let mut positions = Vec::new();
    for split in run.source.discover(&folder.known).await.unwrap() {
        positions = read_on(&run, &split, None, &mut found).await;
    }
    (found, positions)
}

fn shown(found: &BTreeMap<u64, Found>) -> Vec<String> {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    found
        .values()
        .map(|record| match record {
            Ok(bytes) => text(bytes),
            Err((bytes, false, code)) => format!("{code}: {}", text(bytes)),
            Err((bytes, true, code)) => format!("{code}: {}…", text(bytes)),
        })
        .collect()
}

async fn assert_read(format: FileFormat, limit: u64, data: &[u8], expected: &[&str]) {
    let mut folder = Folder::new(format);
    folder.config.max_record_bytes = Size(limit);
    folder.config.validate = true;
    folder.write("in", data);
    let (found, _) = read_all(&folder).await;
    assert_eq!(shown(&found), expected, "{format:?}");
}

#[tokio::test]
async fn reading_goes_on_behind_what_cannot_be_decoded() {
    assert_read(
        FileFormat::Json,
        20,
        b"{\"a\":1}\n\n{\"a\":}\n\"\xff\"\n{\"b\":\"123456789012345\"}\n7\r\nx",
        &[
            "{\"a\":1}",
            "source-bad-json: {\"a\":}",
            "source-bad-utf8: \"\u{fffd}\"",
            "source-record-too-long: {\"b\":\"12345678901234…",
            "7\r",
            "source-bad-json: x",
        ],
    )
    .await;
    assert_read(
        FileFormat::Csv,
        20,
        b"a,b\r\n1,2\r\n3\r\n\"x\ny\",2,3\n5,6\n\n7,8,9",
        &[
            "1,2",
            "source-csv-fields: 3",
            "source-csv-fields: \"x\ny\",2,3",
            "5,6",
            "source-csv-fields: 7,8,9",
        ],
    )
    .await;
    assert_read(
        FileFormat::Lines,
        4,
        b"123\n1234\n\n12345678\n1",
        &[
            "123",
            "source-record-too-long: 1234…",
            "",
            "source-record-too-long: 1234…",
            "1",
        ],
    )
    .await;
}

#[tokio::test]
async fn the_first_line_may_be_the_one_behind_a_byte_order_mark() {
    assert_read(
        FileFormat::Json,
        20,
        b"\xef\xbb\xbfx\n1\n",
        &["source-bad-json: x", "1"],
    )
    .await;
    assert_read(
        FileFormat::Json,
        20,
        b"\xef\xbb\xbf\xff\n1\n",
        &["source-bad-utf8: \u{fffd}", "1"],
    )
    .await;
}

#[tokio::test]
async fn where_every_row_is_one_line_a_quote_has_to_be_closed_in_it() {
    let mut folder = Folder::new(FileFormat::Csv);
    folder.config.multiline = false;
    folder.write("in", b"a,b\n1,2\n3,\"4\n5\",6\n\"7,7\",8\n");
    let (found, _) = read_all(&folder).await;
    assert_eq!(
        shown(&found),
        ["1,2", "source-csv-quote: 3,\"4", "5\",6", "\"7,7\",8"]
    );
}

/// Reads a file with these keys in the source.
async fn read_with(mut keys: serde_json::Value, data: &str) -> Vec<String> {
    let mut folder = Folder::new(FileFormat::Csv);
    keys["path"] = "in".into();
    folder.config = serde_json::from_value(keys).unwrap();
    folder.write("in", data);
    shown(&read_all(&folder).await.0)
}

#[tokio::test]
async fn rewriting_a_row_does_not_hide_a_misplaced_quote() {
    // The data is long enough to reach the search that uses vector instructions.
    let data = format!(
        "id,title\n1,\"Blue\n2,Plain\n3,\"Green\n4,\"Weird\" Al\n{}",
        "5,\"Last\"\n".repeat(20)
    );
    for (keys, separator, line_end) in [
        (json!({ "format": "csv", "null": "" }), ",", "\n"),
        (json!({ "format": "csv", "separator": ";" }), ";", "\n"),
        (json!({ "format": "tsv" }), "\t", "\n"),
        (json!({ "format": "csv" }), ",", "\r"),
    ] {
        let written = |text: &str| text.replace(',', separator).replace('\n', line_end);
        let mut expected = ["1,\"Blue\n2,Plain\n3,\"Green", "4,\"Weird\" Al"]
            .map(|row| format!("source-csv-quote: {}", written(row)))
            .to_vec();
        expected.extend(vec!["5,\"Last\"".to_owned(); 20]);
        assert_eq!(
            read_with(keys.clone(), &written(&data)).await,
            expected,
            "{keys}"
        );
    }
}

#[tokio::test]
async fn without_quoting_a_quote_is_text_and_an_unknown_escape_costs_its_row() {
    let data = "id\ttitle\n1\t\"Blue\n2\tC:\\Users\n3\t12\"\n4\ta\\tb\n";
    let blue = r#"1,"""Blue""#;
    let inches = r#"3,"12""""#;
    let escaped = read_with(json!({ "format": "tsv", "quote": "none" }), data).await;
    assert_eq!(
        escaped,
        [blue, "source-csv-escape: 2\tC:\\Users", inches, "4,a\tb"]
    );
    let literal = read_with(
        json!({ "format": "tsv", "quote": "none", "escape": "none" }),
        data,
    )
    .await;
    assert_eq!(literal, [blue, r"2,C:\Users", inches, r"4,a\tb"]);
}

#[tokio::test]
async fn a_quote_that_is_never_closed_costs_its_own_line_alone() {
    assert_read(
        FileFormat::Csv,
        1000,
        b"a,b\n1,2\n3,\"4\n5,6\n7,8\n",
        &["1,2", "source-csv-quote: 3,\"4", "5,6", "7,8"],
    )
    .await;
    let many = "5,6\n".repeat(10);
    let mut expected = vec!["1,2", "source-record-too-long: 3,\"4"];
    expected.extend(["5,6"; 10]);
    assert_read(
        FileFormat::Csv,
        20,
        format!("a,b\n1,2\n3,\"4\n{many}").as_bytes(),
        &expected,
    )
    .await;
}

#[tokio::test]
async fn a_record_of_many_blocks_is_passed_over_and_its_beginning_kept() {
    for format in [FileFormat::Lines, FileFormat::Json, FileFormat::Csv] {
        let mut folder = Folder::new(format);
        let head = if format == FileFormat::Csv { "a\n" } else { "" };
        let long = "1".repeat(5_000_000);
        folder.write("in", format!("{head}0\n{long}\n2\n{long}"));
        let (found, positions) = read_all(&folder).await;
        let kept = long.as_bytes()[..MAX_UNDECODABLE_BYTES].to_vec();
        let too_long = Err((kept, true, codes::RECORD_TOO_LONG));
        let expected = [
            Ok(b"0".to_vec()),
            too_long.clone(),
            Ok(b"2".to_vec()),
            too_long,
        ];
        assert_eq!(
            found.into_values().collect::<Vec<_>>(),
            expected,
            "{format:?}"
        );
        // The last record has no line feed yet. Later bytes belong to it up to the next line feed.
        folder.append("in", "333\n4\n");
        let split = folder
            .start()
            .await
            .unwrap()
            .source
            .discover(&Positions::new())
            .await
            .unwrap()
            .remove(0);
        folder.known = [(split.clone(), positions.last().unwrap().clone())].into();
        let mut run = folder.start().await.unwrap();
        run.source.discover(&folder.known).await.unwrap();
        let mut rest = BTreeMap::new();
        read_on(&run, &split, positions.last(), &mut rest).await;
        assert_eq!(rest, [(4, Ok(b"4".to_vec()))].into(), "{format:?}");
    }
}

#[tokio::test]
async fn a_followed_record_that_is_too_long_is_told_before_its_end_is_there() {
    let mut folder = Folder::followed(FileFormat::Lines);
    folder.config.max_record_bytes = Size(4);
    folder.write("in", "1\n22222");
    let mut run = folder.start().await.unwrap();
    let split = run.source.discover(&folder.known).await.unwrap().remove(0);
    let mut found = BTreeMap::new();
    let positions = read_on(&run, &split, None, &mut found).await;
    assert_eq!(shown(&found), ["1", "source-record-too-long: 2222…"]);
    folder.append("in", "2222");
    let mut rest = BTreeMap::new();
    read_on(&run, &split, positions.last(), &mut rest).await;
    assert_eq!(rest, BTreeMap::new());
    folder.append("in", "22\n3\n");
    read_on(&run, &split, positions.last(), &mut rest).await;
    assert_eq!(rest, [(2, Ok(b"3".to_vec()))].into());
}

fn any_data() -> impl Strategy<Value = Vec<u8>> {
    let piece = prop_oneof![
        4 => prop::sample::select(vec!["{}\n", "1,2\n", "\n", "\"a\n", "x,y\r\n", "1", ",", "\"", "12345678901234567890\n", " \n"]).prop_map(|text| text.as_bytes().to_vec()),
        1 => prop::sample::select(vec![b"\xff".to_vec(), b"\xef\xbb\xbf".to_vec(), b"\xc3\xa9".to_vec(), b"\r".to_vec()]),
    ];
    prop::collection::vec(piece, 0..40).prop_map(|pieces| pieces.concat())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    /// Records, numbers and errors do not depend on batch sizes or on where reading resumes.
    #[test]
    fn any_file_reads_the_same_however_it_is_read(
        data in any_data(),
        format in prop::sample::select(vec![FileFormat::Lines, FileFormat::Json, FileFormat::Csv]),
        records in 1..5u32,
    ) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let mut folder = Folder::new(format);
            folder.config.max_record_bytes = Size(16);
            folder.config.validate = true;
            let data = if format == FileFormat::Csv { [b"a,b\n", &data[..]].concat() } else { data };
            if format == FileFormat::Json && sniff::no_json_lines(&data).is_some() {
                return;
            }
            folder.write("in", &data);
            let (whole, _) = read_all(&folder).await;
            folder.limits.records = records;
            folder.limits.ends = records % 2 == 0;
            let (piecemeal, positions) = read_all(&folder).await;
            assert_eq!(&piecemeal, &whole);
            // Only bytes outside records and the tails of oversized records are dropped.
            let kept: usize = whole.values().map(|record| match record { Ok(bytes) | Err((bytes, ..)) => bytes.len() }).sum();
            assert!(kept <= data.len());
            let mut run = folder.start().await.unwrap();
            let splits = run.source.discover(&folder.known).await.unwrap();
            for (split, position) in splits.iter().flat_map(|split| positions.iter().map(move |position| (split, position))) {
                let mut rest = BTreeMap::new();
                read_on(&run, split, Some(position), &mut rest).await;
                let first = place(position)["record"].as_u64().unwrap();
                let expected: BTreeMap<u64, Found> = whole.clone().into_iter().filter(|(record, _)| *record >= first).collect();
                assert_eq!(rest, expected);
            }
        });
    }
}
