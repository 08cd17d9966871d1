//! A released contract never changes.

use std::fs;
use std::path::{Path, PathBuf};

use weir_protocol::Hash;

/// Folders of `wit/` that `make bless` must leave alone, even if their list of hashes is deleted.
const RELEASED: [&str; 7] = [
    "deferred/since-v0.2.0",
    "net/since-v0.1.0",
    "schema/since-v0.1.0",
    "sink/since-v0.3.0",
    "step/since-v0.1.0",
    "timer/since-v0.1.0",
    "trust/since-v0.1.0",
];

fn wit() -> PathBuf {
    weir_tests::paths::root().join("wit")
}

#[test]
fn every_version_of_a_contract_is_the_one_that_was_written_down() {
    let folders: Vec<PathBuf> = entries(&wit())
        .iter()
        .filter(|path| path.is_dir())
        .flat_map(|package| entries(package))
        .collect();
    for known in RELEASED {
        assert!(
            folders.contains(&wit().join(known)),
            "wit/{known} is missing"
        );
    }
    for folder in folders {
        let bless = std::env::var_os("BLESS").is_some()
            && !RELEASED.iter().any(|released| folder.ends_with(released));
        assert!(
            is_unchanged(&folder, bless),
            "{} changed. Put the change into a new version, and run `make bless`",
            folder.display()
        );
    }
}

#[test]
fn blessing_does_not_hide_an_edit() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("sink.wit");
    fs::write(&file, "package a:b;").unwrap();
    assert!(!is_unchanged(folder.path(), false));
    assert!(is_unchanged(folder.path(), true));
    fs::write(&file, "package a:c;").unwrap();
    assert!(!is_unchanged(folder.path(), true));
}

/// Compares a folder with its list of hashes. `bless` writes the list only if there is none.
fn is_unchanged(folder: &Path, bless: bool) -> bool {
    let line = |file: &PathBuf| {
        format!(
            "{} {}\n",
            Hash::of(&fs::read(file).unwrap()),
            file.strip_prefix(folder).unwrap().display()
        )
    };
    let hashes: String = wit_files(folder).iter().map(line).collect();
    let list = folder.join("hashes.txt");
    if bless && !list.exists() {
        fs::write(&list, &hashes).unwrap();
    }
    fs::read_to_string(list).is_ok_and(|written| written == hashes)
}

fn wit_files(folder: &Path) -> Vec<PathBuf> {
    let files = entries(folder).into_iter().flat_map(|path| {
        if path.is_dir() {
            wit_files(&path)
        } else {
            vec![path]
        }
    });
    files
        .filter(|path| path.extension().is_some_and(|extension| extension == "wit"))
        .collect()
}

/// Sorted, and without links.
fn entries(folder: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<_> = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| !path.is_symlink())
        .collect();
    paths.sort();
    paths
}
