//! Files that are edited while they are half read.

use super::*;
use crate::file::scan::ranges::MIN_RANGE_BYTES;

const LANES: u64 = 4;
const LINE_BYTES: u64 = 16_000;

async fn start(folder: &Folder) -> Run {
    let mut run = folder.start().await.unwrap();
    run.source = FileSource::new(
        folder.config.clone(),
        folder.dir.path(),
        LANES as u32,
        folder.state.clone(),
    )
    .unwrap();
    run.source.prepare().await.unwrap();
    run
}

/// Prepares a file in which each range has delivered the number of records in `counts`, and has
/// read further. Returns the folder, the file's lines and the delivered records.
async fn half_read(counts: [u32; 4]) -> (Folder, Vec<String>, Records) {
    let filler = "x".repeat(LINE_BYTES as usize);
    let lines = Vec::from_iter(
        (0..=LANES * MIN_RANGE_BYTES / LINE_BYTES).map(|number| format!("{filler} {number:08}")),
    );
    half_read_of(Folder::new(FileFormat::Lines), lines, counts).await
}

/// Like [`half_read`], for a file with these records.
async fn half_read_of(
    mut folder: Folder,
    lines: Vec<String>,
    counts: [u32; 4],
) -> (Folder, Vec<String>, Records) {
    let mut delivered = Records::new();
    folder.write("in.txt", lines.join("\n") + "\n");
    let run = &mut start(&folder).await;
    let splits = run.source.discover(&folder.known).await.unwrap();
    folder.known = run.source.beginnings();
    for (split, count) in splits.iter().zip(counts) {
        let mut reader = run
            .source
            .open(split, folder.known.get(split))
            .await
            .unwrap();
        while reader.next_record() < count.into() {
            let limits = BatchLimits {
                records: count - reader.next_record() as u32,
                ..LIMITS
            };
            let Read::Batch(batch) = reader.read(&limits).await.unwrap() else {
                break;
            };
            collect(&batch, &mut delivered);
            folder.known.insert(split.clone(), reader.position());
        }
        reader.read(&LIMITS).await.unwrap();
    }
    folder.forget(run);
    (folder, lines, delivered)
}

/// Reads the rest, also in a new process. All records together must be the file's lines, each with
/// one id.
async fn finish(mut folder: Folder, lines: &[String], mut records: Records) {
    folder.write("new", lines.join("\n") + "\n");
    folder.rename("new", "in.txt");
    let mut run = start(&folder).await;
    for (id, record) in run.read(&folder.known).await.unwrap() {
        assert!(records.insert(id, record).is_none(), "an id was used twice");
    }
    let mut found = texts(&records);
    let mut lines = lines.to_vec();
    found.sort();
    lines.sort();
    assert!(
        found == lines,
        "{} records for {} lines",
        found.len(),
        lines.len()
    );
    folder.decide(&run);
    folder.state.restart();
    assert!(
        start(&folder)
            .await
            .read(&folder.known)
            .await
            .unwrap()
            .is_empty()
    );
}

#[tokio::test]
async fn it_goes_on_after_any_edit_of_its_undelivered_lines() {
    for (seed, counts) in [
        [100, 200, 300, 1],
        [0, 0, 500, 0],
        [0, 0, 0, 0],
        [9999, 9999, 3, 9999],
    ]
    .into_iter()
    .enumerate()
    {
        let (folder, lines, delivered) = half_read(counts).await;
        let known = std::collections::BTreeSet::from_iter(texts(&delivered));
        let edit = |(number, line): (usize, String)| match (number * 7 + seed) % 11 {
            _ if known.contains(&line) => vec![line],
            0 => vec![],
            1 => vec![format!("short {number}")],
            2 => vec![format!("new {number}"), line + " longer"],
            _ => vec![line],
        };
        finish(
            folder,
            &Vec::from_iter(lines.into_iter().enumerate().flat_map(edit)),
            delivered,
        )
        .await;
    }
}

#[tokio::test]
async fn an_unread_range_of_an_edited_csv_file_does_not_begin_inside_quotes() {
    // Each line inside the quotes is a valid row, too.
    let note = format!("1,{}\n", "x".repeat(1000)).repeat(16);
    let rows = (0..=LANES * MIN_RANGE_BYTES / LINE_BYTES).map(|id| format!("{id},\"{note}{id}\""));
    let rows = Vec::from_iter(rows);
    for counts in [[100, 0, 0, 0], [0, 0, 0, 0], [0, 0, 100, 0]] {
        let mut folder = Folder::new(FileFormat::Csv);
        folder.config.header = false;
        folder.config.columns = vec!["id".to_owned(), "note".to_owned()];
        let (folder, rows, delivered) = half_read_of(folder, rows.clone(), counts).await;
        let known = std::collections::BTreeSet::from_iter(texts(&delivered));
        let edit = |row: String| match known.contains(&row) {
            true => row,
            false => row.replace('x', "y").replacen('y', "", 7),
        };
        let edited = Vec::from_iter(rows.into_iter().map(edit));
        finish(folder, &edited, delivered).await;
    }
}

#[tokio::test]
async fn ranges_keep_their_first_lines_and_may_lose_all_the_others() {
    let (folder, mut lines, delivered) = half_read([100, 0, 0, 100]).await;
    lines[500] = "corrected".to_owned();
    finish(folder, &lines, delivered).await;
    let (folder, lines, delivered) = half_read([100, 0, 0, 100]).await;
    let known = std::collections::BTreeSet::from_iter(texts(&delivered));
    finish(
        folder,
        &Vec::from_iter(lines.into_iter().filter(|line| known.contains(line))),
        delivered,
    )
    .await;
}

#[tokio::test]
async fn a_changed_byte_in_the_middle_of_a_delivered_part_stops_it() {
    let (folder, mut lines, _) = half_read([100, 100, 100, 100]).await;
    lines[500] = "corrected".to_owned();
    let middle = lines.len() / 2 + 50;
    lines[middle].replace_range(..1, "y");
    folder.write("in.txt", lines.join("\n") + "\n");
    let error = start(&folder).await.read(&folder.known).await.unwrap_err();
    assert_error(
        &error,
        codes::TRUNCATED,
        &[
            "has changed within the records that Weir has delivered (400)",
            "weir reset",
        ],
    );
}

#[tokio::test]
async fn a_followed_file_goes_on_after_its_corrected_line() {
    let lines = |third: &str| ["{\"a\":1}", "{\"a\":2}", third, "{\"a\":4}"].map(str::to_owned);
    for case in 0..16 {
        let [has_delivered, is_shorter, is_in_place, restarts] =
            [1, 2, 4, 8].map(|bit| case & bit != 0);
        let mut folder = Folder::followed(FileFormat::Json);
        let old = lines("{\"a\":\"wrong\"}");
        let delivered = if has_delivered { 2 } else { 0 };
        folder.write("in", "");
        for line in &old[..delivered] {
            folder.append("in", format!("{line}\n"));
        }
        assert_eq!(folder.read().await.unwrap(), old[..delivered]);
        folder.append("in", old[delivered..].join("\n") + "\n");
        let mut failed = folder.start().await.unwrap();
        failed.read(&folder.known).await.unwrap();
        if restarts {
            folder.forget(&failed);
        }
        drop(failed);

        let new = lines(["{\"a\":33333333333}", "{\"a\":3}"][usize::from(is_shorter)]);
        if is_in_place {
            folder.write("in", new.join("\n") + "\n");
        } else {
            folder.write("new", new.join("\n") + "\n");
            folder.rename("new", "in");
        }
        if is_in_place && is_shorter {
            assert_error(
                &folder.answer("skip").await,
                codes::TRUNCATED,
                &["correction"],
            );
        }
        assert_eq!(folder.read().await.unwrap(), new[delivered..], "{case}");
        folder.append("in", "{}\n");
        assert_eq!(folder.read().await.unwrap(), ["{}"], "{case}");
    }
}
