//! These tests run natively, without a host: `make test`.

use std::path::Path;

use serde_json::json;
use weir_sdk::{ErrorKind, testing};

use super::*;

/// The contents of all files, sorted.
fn contents(folder: &Path) -> io::Result<Vec<String>> {
    let mut contents = fs::read_dir(folder)?
        .map(|entry| fs::read_to_string(entry?.path()))
        .collect::<io::Result<Vec<_>>>()?;
    contents.sort();
    Ok(contents)
}

#[test]
fn a_replay_adds_nothing_and_another_split_does() -> Result<(), Error> {
    let folder = tempfile::tempdir()?;
    let mut sink = testing::open::<Keyed<Folder>>(json!({ "directory": folder.path() }))?;
    testing::deliver(&mut sink, "one", &testing::batch("orders", 0, ["a", "b"]))?;
    testing::deliver(&mut sink, "two", &testing::batch("orders", 1, ["b", "c"]))?;
    testing::deliver(&mut sink, "three", &testing::batch("returns", 0, ["d"]))?;

    assert_eq!(contents(folder.path())?, ["a\n", "b\n", "c\n", "d\n"]);
    Ok(())
}

#[test]
fn a_value_that_is_not_one_line_is_rejected() -> Result<(), Error> {
    let folder = tempfile::tempdir()?;
    let mut sink = testing::open::<Keyed<Folder>>(json!({ "directory": folder.path() }))?;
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
    assert_eq!(contents(folder.path())?, ["a\n"]);
    Ok(())
}

#[test]
fn a_missing_folder_is_refused() -> Result<(), Error> {
    let sink = testing::open::<Keyed<Folder>>(
        json!({ "directory": tempfile::tempdir()?.path().join("missing") }),
    );
    assert_eq!(sink.err().map(|error| error.kind), Some(ErrorKind::Refused));
    Ok(())
}
