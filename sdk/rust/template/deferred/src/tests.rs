//! These tests run natively, without a host: `make test`.

use serde_json::json;
use weir_sdk::{ErrorKind, testing};

use super::*;

#[test]
fn a_repeat_adds_nothing_and_a_new_key_adds_the_records_again() -> Result<(), Error> {
    let folder = tempfile::tempdir()?;
    let mut sink = testing::open_deferred::<Folder>(json!({ "directory": folder.path() }))?;
    for key in ["one", "one", "two"] {
        testing::send(
            &mut sink,
            key,
            &[
                testing::batch("east", 0, ["a"]),
                testing::batch("west", 7, ["b"]),
            ],
        )?;
        assert_eq!(
            fs::read_to_string(folder.path().join(format!("{key}.jsonl")))?,
            "a\nb\n"
        );
    }
    assert_eq!(fs::read_dir(folder.path())?.count(), 2);
    Ok(())
}

#[test]
fn a_value_that_is_not_one_line_refuses_the_whole_part() -> Result<(), Error> {
    let folder = tempfile::tempdir()?;
    let mut sink = testing::open_deferred::<Folder>(json!({ "directory": folder.path() }))?;
    for value in [None, Some("b\nc")] {
        let sent = testing::send(
            &mut sink,
            "one",
            &[testing::batch("orders", 0, [Some("a"), value])],
        );
        assert_eq!(sent.err().map(|error| error.kind), Some(ErrorKind::BadData));
    }
    assert_eq!(fs::read_dir(folder.path())?.count(), 0);
    Ok(())
}

#[test]
fn a_missing_folder_is_refused() -> Result<(), Error> {
    let sink = testing::open_deferred::<Folder>(
        json!({ "directory": tempfile::tempdir()?.path().join("missing") }),
    );
    assert_eq!(sink.err().map(|error| error.kind), Some(ErrorKind::Refused));
    Ok(())
}
