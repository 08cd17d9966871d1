//! Tests that reading ahead in a Parquet file loses and repeats no row.

use std::sync::Arc;

use ::parquet::data_type::Int64Type;
use ::parquet::file::writer::SerializedFileWriter;
use ::parquet::schema::parser::parse_message_type;
use serde_json::json;

use super::*;
use crate::kind::{SourceKind, SourceState};

const GROUP_ROWS: i64 = 10;
const GROUPS: i64 = 5;

/// A file whose column `id` counts from 0, and the offset of each row group's first page.
fn numbered_rows() -> (Vec<u8>, Vec<usize>) {
    let schema = Arc::new(parse_message_type("message rows { required int64 id; }").unwrap());
    let mut file = SerializedFileWriter::new(Vec::new(), schema, Arc::default()).unwrap();
    let mut offsets = Vec::new();
    for number in 0..GROUPS {
        offsets.push(file.bytes_written());
        let ids = Vec::from_iter(number * GROUP_ROWS..(number + 1) * GROUP_ROWS);
        let mut group = file.next_row_group().unwrap();
        let mut column = group.next_column().unwrap().unwrap();
        let values = column.typed::<Int64Type>();
        values.write_batch(&ids, None, None).unwrap();
        column.close().unwrap();
        group.close().unwrap();
    }
    (file.into_inner().unwrap(), offsets)
}

/// Opens the only split of a file.
async fn open(file: &[u8]) -> (Folder, Box<dyn SplitReader>) {
    let folder = Folder::with_keys(json!({ "format": "parquet" }));
    folder.write("in", file);
    let state = SourceState::default();
    let mut source = folder.config.open(folder.dir.path(), 1, &state).unwrap();
    source.prepare().await.unwrap();
    let splits = source.discover(&folder.known).await.unwrap();
    let reader = source.open(&splits[0], None).await.unwrap();
    (folder, reader)
}

/// Reads at most `records` rows, and asserts that they are the ones that follow `next`.
async fn read_next(reader: &mut dyn SplitReader, records: u32, next: &mut u64) {
    let limits = BatchLimits { records, ..LIMITS };
    let end = (*next + u64::from(records)).min((GROUPS * GROUP_ROWS) as u64);
    let expected = String::from_iter((*next..end).map(|id| format!("{{\"id\":{id}}}\n")));
    match reader.read(&limits).await.unwrap() {
        Read::Batch(batch) => {
            assert_eq!((batch.first, &*batch.bytes), (*next, expected.as_bytes()))
        }
        other => panic!("{other:?} came instead of {expected}"),
    }
    assert_eq!(reader.next_record(), end);
    *next = end;
}

#[tokio::test]
async fn a_change_of_the_limits_loses_and_repeats_no_row() {
    let (file, _) = numbered_rows();
    for steady_reads in 0..8 {
        for (before, after) in [(4, 1), (4, 7), (5, 3)] {
            let (_folder, mut reader) = open(&file).await;
            let mut next = 0;
            for _ in 0..steady_reads {
                read_next(reader.as_mut(), before, &mut next).await;
            }
            while next < (GROUPS * GROUP_ROWS) as u64 {
                read_next(reader.as_mut(), after, &mut next).await;
            }
            assert!(matches!(reader.read(&LIMITS).await, Ok(Read::End)));
        }
    }
}

#[tokio::test]
async fn damage_is_reported_only_when_its_rows_are_asked_for() {
    let (mut file, offsets) = numbered_rows();
    file[offsets[3]..offsets[4]].fill(0xff);
    let (_folder, mut reader) = open(&file).await;
    let mut next = 0;
    // A third batch of twelve rows would reach the damaged row group, which begins at row 30.
    for records in [12, 12, 6] {
        read_next(reader.as_mut(), records, &mut next).await;
    }
    let error = reader.read(&LIMITS).await.unwrap_err();
    assert_eq!(error.code, codes::BAD_PARQUET);

    let (_folder, mut reader) = open(&file).await;
    let mut next = 0;
    for _ in 0..2 {
        read_next(reader.as_mut(), 12, &mut next).await;
    }
    let limits = BatchLimits {
        records: 12,
        ..LIMITS
    };
    let error = reader.read(&limits).await.unwrap_err();
    assert_eq!((error.code, reader.next_record()), (codes::BAD_PARQUET, 24));
}
