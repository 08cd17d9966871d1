//! These tests run natively, without a host: `make test`.

use serde_json::json;
use weir_sdk::testing;

use super::*;

/// Delivers each list of records as a transaction. Returns the sorted rows, and the number of
/// rejections.
fn copy_of(transactions: &[&[&str]]) -> Result<(Vec<String>, usize), Error> {
    let folder = tempfile::tempdir()?;
    testing::types(["id: long key", "item: string"])?;
    let mut sink = testing::open::<Changes<Folder>>(
        json!({ "directory": folder.path(), "deleted": "__deleted" }),
    )?;
    let mut rejected = 0;
    for records in transactions {
        rejected += testing::deliver(
            &mut sink,
            "label",
            &testing::batch("orders", 0, records.iter().copied()),
        )?
        .len();
    }
    let mut rows = fs::read_dir(folder.path())?
        .map(|entry| fs::read_to_string(entry?.path()))
        .collect::<Result<Vec<_>, _>>()?;
    rows.sort();
    Ok((rows, rejected))
}

const LAMP: &str = r#"{"id":1,"item":"lamp","__deleted":false}"#;
const KETTLE: &str = r#"{"id":1,"item":"kettle","__deleted":false}"#;
const GONE: &str = r#"{"id":1,"__deleted":true}"#;

#[test]
fn an_update_replaces_its_row() -> Result<(), Error> {
    assert_eq!(
        copy_of(&[&[LAMP], &[KETTLE]])?,
        (vec!["{\"id\":1,\"item\":\"kettle\"}\n".into()], 0)
    );
    Ok(())
}

#[test]
fn a_delete_removes_its_row_and_may_come_again() -> Result<(), Error> {
    assert_eq!(copy_of(&[&[LAMP], &[GONE], &[GONE]])?, (vec![], 0));
    Ok(())
}

#[test]
fn a_record_without_its_key_is_rejected() -> Result<(), Error> {
    assert_eq!(
        copy_of(&[&[r#"{"item":"lamp","__deleted":false}"#]])?,
        (vec![], 1)
    );
    Ok(())
}
