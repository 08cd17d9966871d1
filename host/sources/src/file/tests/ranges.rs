//! One large file that several lanes read.

use std::collections::{BTreeMap, BTreeSet};

use super::*;
use crate::file::scan::ranges::MIN_RANGE_BYTES;

/// Numbered lines of a few kilobytes each, slightly more than fill the given number of ranges.
fn lines(ranges: u64) -> String {
    let filler = "x".repeat(4000);
    let count = (ranges * MIN_RANGE_BYTES).div_ceil(4000);
    (0..count)
        .map(|number| format!("{number:08} {filler}\n"))
        .collect()
}

fn folder(text: &str) -> Folder {
    let folder = Folder::new(FileFormat::Lines);
    folder.write("in.txt", text);
    folder
}

async fn start(folder: &Folder, lanes: u32) -> Run {
    let mut run = folder.start().await.unwrap();
    run.source = FileSource::new(
        folder.config.clone(),
        folder.dir.path(),
        lanes,
        folder.state.clone(),
    )
    .unwrap();
    run.source.prepare().await.unwrap();
    run
}

/// Every line, by split, in the order in which it was read.
fn by_split(records: &Records) -> BTreeMap<&SplitId, Vec<&[u8]>> {
    let mut splits: BTreeMap<&SplitId, Vec<&[u8]>> = BTreeMap::new();
    for ((split, _), record) in records {
        splits.entry(split).or_default().push(record);
    }
    splits
}

#[tokio::test]
async fn a_large_file_is_as_many_splits_as_there_are_lanes_and_they_hold_each_line_once_in_order() {
    let text = lines(4);
    let folder = folder(&text);
    let mut run = start(&folder, 4).await;
    let splits = run.source.discover(&folder.known).await.unwrap();
    assert_eq!(splits.len(), 4);
    let beginnings = run.source.beginnings();
    assert_eq!(
        beginnings.keys().collect::<Vec<_>>(),
        splits
            .iter()
            .collect::<BTreeSet<_>>()
            .into_iter()
            .collect::<Vec<_>>()
    );

    let mut records = Records::new();
    for split in splits.iter().rev() {
        run.read_split(split, &mut records).await.unwrap();
    }
    let found = by_split(&records);
    let read: Vec<&[u8]> = splits
        .iter()
        .flat_map(|split| found[split].iter().copied())
        .collect();
    assert!(
        read.iter().copied().eq(text.lines().map(str::as_bytes)),
        "not the file's lines in the file's order"
    );
}

#[tokio::test]
async fn what_is_cut_is_never_cut_again_whatever_the_number_of_lanes() {
    let text = lines(4);
    let mut folder = folder(&text);
    let mut run = start(&folder, 4).await;
    let splits = run.source.discover(&folder.known).await.unwrap();
    // The first decision: one range was read, all are listed.
    let mut records = Records::new();
    run.read_split(&splits[1], &mut records).await.unwrap();
    run.positions.extend(
        run.source
            .beginnings()
            .into_iter()
            .filter(|(split, _)| *split != splits[1]),
    );
    folder.decide(&run);

    for lanes in [1, 2, 8] {
        let mut run = start(&folder, lanes).await;
        let left = run.source.discover(&folder.known).await.unwrap();
        assert_eq!(
            left,
            [splits[0].clone(), splits[2].clone(), splits[3].clone()],
            "{lanes} lanes"
        );
        assert_eq!(run.source.beginnings(), Positions::new());
        let mut again = records.clone();
        for split in &left {
            run.read_split(split, &mut again).await.unwrap();
        }
        assert_eq!(again.len(), text.lines().count());
    }
}

#[tokio::test]
async fn a_file_that_was_begun_whole_stays_whole() {
    let mut folder = folder(&lines(4));
    let mut run = start(&folder, 1).await;
    let splits = run.source.discover(&folder.known).await.unwrap();
    assert_eq!(splits.len(), 1);
    let mut reader = run.source.open(&splits[0], None).await.unwrap();
    assert!(matches!(
        reader.read(&folder.limits).await.unwrap(),
        Read::Batch(_)
    ));
    run.positions.insert(splits[0].clone(), reader.position());
    folder.decide(&run);
    let mut run = start(&folder, 4).await;
    assert_eq!(run.source.discover(&folder.known).await.unwrap(), splits);
}

#[tokio::test]
async fn a_cut_file_that_is_followed_from_now_on_is_read_once_and_goes_on_in_its_last_range() {
    let text = lines(2);
    let mut folder = folder(&text);
    let mut run = start(&folder, 2).await;
    let splits = run.source.discover(&folder.known).await.unwrap();
    let mut records = Records::new();
    let mut reader = run.source.open(&splits[0], None).await.unwrap();
    let Read::Batch(batch) = reader.read(&folder.limits).await.unwrap() else {
        panic!("a batch was expected")
    };
    collect(&batch, &mut records);
    run.positions.extend(run.source.beginnings());
    run.positions.insert(splits[0].clone(), reader.position());
    folder.decide(&run);

    folder.config = folder.config.clone().followed();
    let mut run = start(&folder, 2).await;
    for split in run.source.discover(&folder.known).await.unwrap() {
        run.read_split(&split, &mut records).await.unwrap();
    }
    assert_eq!(records.len(), text.lines().count());
    folder.append("in.txt", "one more\n");
    assert_eq!(
        run.source.discover(&folder.known).await.unwrap().last(),
        Some(&splits[1])
    );
    run.read_split(&splits[1], &mut records).await.unwrap();
    assert_eq!(records.len(), text.lines().count() + 1);
}

#[tokio::test]
async fn a_file_that_is_written_anew_in_place_before_anything_of_it_is_decided_is_not_read_from_the_middle_of_a_line()
 {
    let text = lines(2);
    let folder = folder(&text);
    assert_eq!(
        start(&folder, 2)
            .await
            .source
            .discover(&folder.known)
            .await
            .unwrap()
            .len(),
        2
    );
    // Rewrite the file with its old first line, followed by lines of another length.
    let first = text.lines().next().unwrap();
    let text = format!(
        "{first}\n{}",
        format!("{}\n", "another sort of line".repeat(100)).repeat(text.len() / 1000)
    );
    folder.write("in.txt", &text);
    let mut run = start(&folder, 2).await;
    let mut records = Records::new();
    let splits = run.source.discover(&folder.known).await.unwrap();
    for split in &splits {
        run.read_split(split, &mut records).await.unwrap();
    }
    let found = by_split(&records);
    assert!(
        splits
            .iter()
            .flat_map(|split| found[split].iter().copied())
            .eq(text.lines().map(str::as_bytes)),
        "{splits:?}"
    );
}

#[tokio::test]
async fn a_file_that_is_little_beside_the_others_is_left_whole() {
    let text = lines(2);
    let folder = folder(&text);
    // The large file has no line feed, so that it is not divided into ranges itself.
    fs::File::create(folder.path("in-much-more.txt"))
        .unwrap()
        .set_len(8 * text.len() as u64)
        .unwrap();
    assert_eq!(
        start(&folder, 2)
            .await
            .source
            .discover(&folder.known)
            .await
            .unwrap()
            .len(),
        2
    );
}

#[tokio::test]
async fn a_csv_file_whose_rows_are_lines_is_cut_and_read_by_its_header() {
    let text = lines(2);
    let mut folder = Folder::new(FileFormat::Csv);
    folder.config.multiline = false;
    folder.write("in.txt", format!("a\n{text}"));
    let mut run = start(&folder, 2).await;
    let splits = run.source.discover(&folder.known).await.unwrap();
    assert_eq!(splits.len(), 2);
    let mut records = Records::new();
    for split in splits.iter().rev() {
        run.read_split(split, &mut records).await.unwrap();
    }
    let found = by_split(&records);
    let read: Vec<&[u8]> = splits
        .iter()
        .flat_map(|split| found[split].iter().copied())
        .collect();
    assert!(
        read.iter().copied().eq(text.lines().map(str::as_bytes)),
        "not the file's rows in the file's order"
    );
}

/// The rows of a CSV file that a source with so many lanes reads, and its number of splits.
async fn csv_rows(folder: &Folder, lanes: u32) -> (Vec<Vec<u8>>, usize) {
    let mut run = start(folder, lanes).await;
    let splits = run.source.discover(&folder.known).await.unwrap();
    let mut rows = Vec::new();
    for split in &splits {
        let mut records = Records::new();
        run.read_split(split, &mut records).await.unwrap();
        rows.extend(records.into_values());
    }
    (rows, splits.len())
}

#[tokio::test]
async fn csv_with_line_feeds_in_quotes_gives_the_same_rows_in_ranges_as_in_one_split() {
    for (separator, line_end) in [(',', "\n"), (';', "\r\n")] {
        // Nearly each line feed lies inside quotes, and the line after it looks like a row.
        let inner_line = format!("1{separator}\"\"{}\"\"{line_end}", "x".repeat(500));
        let mut text = format!("id{separator}note{line_end}");
        while (text.len() as u64) < 3 * MIN_RANGE_BYTES {
            let note = inner_line.repeat(text.len() % 19);
            text += &format!("{}{separator}\"{note}\"{line_end}", text.len());
        }
        let keys = serde_json::json!({ "format": "csv", "separator": separator });
        let read = async |lanes| {
            let folder = Folder::with_keys(keys.clone());
            folder.write("in.txt", &text);
            csv_rows(&folder, lanes).await
        };
        let (whole, _) = read(1).await;
        let (divided, splits) = read(3).await;
        assert_eq!(splits, 3);
        assert!(divided == whole, "the ranges have other rows");
    }
}

#[tokio::test]
async fn no_range_of_a_csv_file_begins_after_a_bad_row() {
    let rows = lines(1).replace(' ', ",");
    // The reader refuses text after a quote only if it converts the rows, as it does for `null`.
    for (bad, word) in [("1,2,3", None), ("1,\"open\"quote", Some("NA"))] {
        for (rows_before, expected) in [(1, 1), (2, 2)] {
            let folder = Folder::with_keys(serde_json::json!({ "format": "csv", "null": word }));
            let [before, after] = [rows_before, 3 - rows_before].map(|it| rows.repeat(it));
            folder.write("in.txt", format!("a,b\n{before}{bad}\n{after}"));
            let mut run = start(&folder, 2).await;
            let splits = run.source.discover(&folder.known).await.unwrap();
            assert_eq!(splits.len(), expected, "{bad}");
        }
    }
}

#[tokio::test]
async fn followed_and_compressed_files_are_left_whole() {
    let text = lines(2);
    let mut followed = folder(&text);
    followed.config = followed.config.clone().followed();
    assert_eq!(
        start(&followed, 2)
            .await
            .source
            .discover(&followed.known)
            .await
            .unwrap()
            .len(),
        1
    );

    let packed = Folder::new(FileFormat::Lines);
    // Random bytes, so that compression does not shrink the file.
    let mut state = 1_u64;
    let mut byte = || {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (state >> 56) as u8
    };
    let random: Vec<u8> = (0..3 * MIN_RANGE_BYTES).map(|_| byte()).collect();
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(&random).unwrap();
    packed.write("in.gz", encoder.finish().unwrap());
    assert_eq!(
        start(&packed, 2)
            .await
            .source
            .discover(&packed.known)
            .await
            .unwrap()
            .len(),
        1
    );
}

#[tokio::test]
async fn a_bad_line_in_a_range_is_named_by_the_byte_that_the_range_begins_with() {
    let mut text = lines(2).into_bytes();
    let last = text.len() - 100;
    text[last] = 0xff;
    let folder = Folder::new(FileFormat::Json);
    folder.write("in.txt", &text);
    let mut run = start(&folder, 2).await;
    let splits = run.source.discover(&folder.known).await.unwrap();
    let mut records = Records::new();
    let error = run.read_split(&splits[1], &mut records).await.unwrap_err();
    let begins = place(&run.source.beginnings()[&splits[1]])["begins"]
        .as_u64()
        .unwrap();
    assert_error(
        &error,
        codes::BAD_UTF8,
        &[&format!("after byte {begins}"), "UTF-8"],
    );
}

#[tokio::test]
async fn a_position_of_some_ranges_only_is_refused() {
    let mut folder = folder(&lines(2));
    let mut run = start(&folder, 2).await;
    run.source.discover(&folder.known).await.unwrap();
    let (split, begins) = run.source.beginnings().pop_first().unwrap();
    folder.known = [(split, begins)].into();
    // Continue in a new process, which remembers nothing of the other range.
    folder.state.restart();
    let error = start(&folder, 2)
        .await
        .source
        .discover(&folder.known)
        .await
        .unwrap_err();
    assert_error(&error, codes::BAD_POSITION, &["every byte range"]);
}
