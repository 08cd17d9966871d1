//! These tests run natively, without a host: `make test`.

use serde_json::json;
use weir_sdk::{ErrorKind, testing};

use super::*;

#[test]
fn records_show_once_and_only_after_the_commit() -> Result<(), Error> {
    let folder = tempfile::tempdir()?;
    let mut sink = testing::open::<Folder>(json!({ "directory": folder.path() }))?;
    sink.begin("one")?;
    sink.invoke("one", &testing::batch("orders", 0, ["a", "b"]))?;
    sink.invoke("one", &testing::batch("orders", 2, ["c"]))?;
    let handle = sink.precommit("one")?.handle;
    assert!(!folder.path().join("one.jsonl").exists());

    assert_eq!(sink.commit("one", &handle)?, Verdict::Committed);
    assert_eq!(sink.commit("one", &handle)?, Verdict::AlreadyCommitted);
    let aborted = sink.abort("one").map_err(|error| error.kind);
    assert_eq!(aborted, Err(ErrorKind::Conflict));
    assert_eq!(
        fs::read_to_string(folder.path().join("one.jsonl"))?,
        "a\nb\nc\n"
    );
    Ok(())
}

#[test]
fn an_aborted_transaction_is_not_called_committed() -> Result<(), Error> {
    let folder = tempfile::tempdir()?;
    let mut sink = testing::open::<Folder>(json!({ "directory": folder.path() }))?;
    sink.begin("one")?;
    sink.invoke("one", &testing::batch("orders", 0, ["a"]))?;
    let handle = sink.precommit("one")?.handle;
    sink.abort("one")?;

    assert_eq!(sink.commit("one", &handle)?, Verdict::Unknown);
    assert_eq!(fs::read_dir(folder.path())?.count(), 0);
    Ok(())
}

#[test]
fn a_value_that_is_not_one_line_is_rejected() -> Result<(), Error> {
    let folder = tempfile::tempdir()?;
    let mut sink = testing::open::<Folder>(json!({ "directory": folder.path() }))?;
    let rejections = testing::deliver(
        &mut sink,
        "one",
        &testing::batch("orders", 0, [None, Some("a"), Some("b\nc")]),
    )?;

    assert_eq!(
        rejections
            .iter()
            .map(|rejection| rejection.index)
            .collect::<Vec<_>>(),
        [0, 2]
    );
    assert_eq!(fs::read_to_string(folder.path().join("one.jsonl"))?, "a\n");
    Ok(())
}

#[test]
fn a_missing_folder_is_refused() -> Result<(), Error> {
    let sink = testing::open::<Folder>(
        json!({ "directory": tempfile::tempdir()?.path().join("missing") }),
    );
    assert_eq!(sink.err().map(|error| error.kind), Some(ErrorKind::Refused));
    Ok(())
}
