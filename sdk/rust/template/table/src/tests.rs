//! `make test` runs these natively, without a host. `make verify` also tests values and crashes.

use super::*;

fn open(folder: &tempfile::TempDir) -> Result<Folder, Error> {
    let config = Config {
        directory: folder.path().display().to_string(),
    };
    Ok(Folder::open(config, &weir_sdk::testing::setup("{}"))?.0)
}

#[test]
fn a_created_table_has_its_columns() -> Result<(), Error> {
    let folder = tempfile::tempdir()?;
    let mut sink = open(&folder)?;
    assert_eq!(sink.read_table()?.columns, []);
    sink.execute("bigint order id\n")?;

    let columns = open(&folder)?.read_table()?.columns;
    let found: Vec<_> = columns
        .iter()
        .map(|it| (&*it.name, it.data_type.kind))
        .collect();
    assert_eq!(found, [("order id", Kind::Signed)]);
    Ok(())
}

#[test]
fn rows_show_once_after_their_commit() -> Result<(), Error> {
    let folder = tempfile::tempdir()?;
    let (mut sink, transaction) = (open(&folder)?, Transaction::from("first"));
    let columns = ["price", "paid", "note"].map(String::from);
    let rows = Rows {
        count: 1,
        columns: Vec::new(),
        json: b"{\"price\":1.50,\"paid\":true}\n".into(),
        key: Vec::new(),
        version: None,
        updated: Vec::new(),
        deletes: Vec::new(),
    };
    let mut open = sink.begin(&transaction)?;
    sink.write(&mut open, &rows)?;
    let handle = sink.precommit(open)?.handle;
    assert!(sink.read_rows(&columns, 0)?.is_empty());

    assert_eq!(sink.commit(&transaction, &handle)?, Verdict::Committed);
    assert_eq!(
        sink.commit(&transaction, &handle)?,
        Verdict::AlreadyCommitted
    );
    assert_eq!(
        sink.read_rows(&columns, 0)?,
        [[Some("1.50".into()), Some("true".into()), None]]
    );
    assert!(sink.read_rows(&columns, 1)?.is_empty());
    Ok(())
}
