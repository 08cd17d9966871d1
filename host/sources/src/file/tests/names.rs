//! Tests of which file names a pattern matches.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::symlink;

use super::*;

/// Creates files that contain their own names, and reads those that match a pattern.
async fn read(names: &[&str], links: &[(&str, &str)], pattern: &str) -> Vec<String> {
    let mut folder = Folder::new(FileFormat::Lines);
    for name in names {
        fs::create_dir_all(folder.path(name).parent().unwrap()).unwrap();
        folder.write(name, format!("{name}\n"));
    }
    for (link, to) in links {
        symlink(to, folder.path(link)).unwrap();
    }
    folder.config.path = pattern.into();
    let mut run = folder.start().await.unwrap();
    let mut all = Vec::new();
    for split in run.source.discover(&folder.known).await.unwrap() {
        let mut records = Records::new();
        run.read_split(&split, &mut records).await.unwrap();
        all.extend(texts(&records));
    }
    all
}

#[tokio::test]
async fn a_pattern_names_files_as_it_says() {
    let names = [
        "a",
        "b.log",
        ".c.log",
        "d/a.log",
        "d/e/a.log",
        "d/.f/a.log",
        "d/g.log/a.log",
    ];
    for (pattern, expected) in [
        ("a", &["a"][..]),
        ("./d/../a", &["a"]),
        ("[ab]*", &["a", "b.log"]),
        (".*.log", &[".c.log"]),
        ("*/a.log", &["d/a.log"]),
        ("*/*/a.log", &["d/e/a.log", "d/g.log/a.log"]),
        ("**/a.log", &["d/a.log", "d/e/a.log", "d/g.log/a.log"]),
        ("d/**/a.*", &["d/a.log", "d/e/a.log", "d/g.log/a.log"]),
        ("d/.f/*", &["d/.f/a.log"]),
    ] {
        assert_eq!(read(&names, &[], pattern).await, expected, "{pattern}");
    }
}

#[tokio::test]
async fn links_that_lead_back_up_are_walked_once() {
    let links = [("d/up", ".."), ("d/again", "../d"), ("d/self", "self")];
    assert_eq!(
        read(&["a.log", "d/b.log"], &links, "**/*.log").await,
        ["a.log", "d/b.log"]
    );
    assert_eq!(
        read(&["a.log", "d/b.log"], &links, "d/up/*.log").await,
        ["a.log"]
    );
}

#[tokio::test]
async fn names_need_not_be_utf_8() {
    let mut folder = Folder::new(FileFormat::Lines);
    fs::write(
        folder.dir.path().join(OsStr::from_bytes(b"other-\xff")),
        "no\n",
    )
    .unwrap();
    fs::write(
        folder.dir.path().join(OsStr::from_bytes(b"in-\xff")),
        "yes\n",
    )
    .unwrap();
    let mut run = folder.start().await.unwrap();
    assert_eq!(texts(&run.read(&folder.known).await.unwrap()), ["yes"]);
    folder.decide(&run);
    assert!(folder.read().await.unwrap().is_empty());
}
