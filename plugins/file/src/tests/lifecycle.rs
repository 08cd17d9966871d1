//! Transactions in a real folder, one call after the other.

use std::fs;

use weir_sdk::{ErrorKind, Verdict};

use super::native::NativeFolder;
use super::*;
use crate::transaction::{BUFFER_BYTES, FILES};

fn folder() -> (tempfile::TempDir, NativeFolder) {
    let directory = tempfile::tempdir().unwrap();
    let folder = NativeFolder(directory.path().to_owned());
    (directory, folder)
}

#[test]
fn records_are_invisible_until_commit_and_then_in_one_file() {
    let (_directory, folder) = folder();
    let mut writer = open(PLAIN, Role::Writer, folder.clone());
    let prepared = prepare(&mut writer, "l-1", &["{\"a\":1}\n{\"a\":2}\n", "3\n"]).unwrap();
    assert_eq!(prepared.records, Some(3));
    assert_eq!(
        (visible(&folder).len(), hidden(&folder)),
        (0, vec![".l-1.0.open".to_owned()])
    );

    let mut committer = open(PLAIN, Role::Committer, folder.clone());
    assert_eq!(
        committer.commit("l-1", &prepared.handle).unwrap(),
        Verdict::Committed
    );
    let expected = [(
        "orders-l-1.jsonl".to_owned(),
        "{\"a\":1}\n{\"a\":2}\n3\n".to_owned(),
    )];
    assert_eq!(visible(&folder), expected);
    assert!(hidden(&folder).is_empty());
    assert_eq!(
        committer.commit("l-1", &prepared.handle).unwrap(),
        Verdict::AlreadyCommitted
    );
    assert_eq!(visible(&folder), expected);
}

#[test]
fn a_rolled_transaction_is_several_numbered_files_under_one_handle() {
    let (_directory, folder) = folder();
    let mut writer = open(ROLLING, Role::Writer, folder.clone());
    let prepared = prepare(&mut writer, "l", &["1\n", "2\n2\n", "3\n"]).unwrap();
    open(ROLLING, Role::Committer, folder.clone())
        .commit("l", &prepared.handle)
        .unwrap();
    let files = visible(&folder);
    assert_eq!(contents(&files), ["1\n", "2\n2\n", "3\n"]);
    assert_eq!(files[2].0, "orders-l.00002.jsonl");
}

#[test]
fn a_file_ends_at_the_first_batch_that_reaches_the_size() {
    let (_directory, folder) = folder();
    let config = r#"{"directory":"/out","prefix":"p","roll_bytes":4}"#;
    let prepared = prepare(
        &mut open(config, Role::Writer, folder.clone()),
        "l",
        &["1\n", "2\n", "3\n"],
    )
    .unwrap();
    open(config, Role::Committer, folder.clone())
        .commit("l", &prepared.handle)
        .unwrap();
    assert_eq!(contents(&visible(&folder)), ["1\n2\n", "3\n"]);
}

#[test]
fn a_handle_has_the_same_size_for_a_thousand_files() {
    let (_directory, folder) = folder();
    let batches = vec!["1\n"; 1000];
    let prepared = prepare(
        &mut open(ROLLING, Role::Writer, folder.clone()),
        "l",
        &batches,
    )
    .unwrap();
    assert!(prepared.handle.len() < 200);
    open(ROLLING, Role::Committer, folder.clone())
        .commit("l", &prepared.handle)
        .unwrap();
    assert_eq!(visible(&folder).len(), 1000);
    assert!(hidden(&folder).is_empty());
}

#[test]
fn a_transaction_with_too_many_files_is_refused_and_can_be_aborted() {
    let memory = super::memory::Memory::new();
    let mut writer = open(ROLLING, Role::Writer, memory.clone());
    writer.begin("l").unwrap();
    for _ in 0..FILES {
        writer.invoke("l", lines("1\n")).unwrap();
    }
    let error = writer.invoke("l", lines("1\n")).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Refused);
    writer.abort("l").unwrap();
    assert!(hidden(&memory).is_empty());
}

#[test]
fn batches_larger_and_smaller_than_the_buffer_arrive_whole_and_in_order() {
    let (_directory, folder) = folder();
    let mut writer = open(PLAIN, Role::Writer, folder.clone());
    writer.begin("l").unwrap();
    let mut expected = String::new();
    for (index, size) in [
        1,
        10,
        BUFFER_BYTES / 4,
        5,
        BUFFER_BYTES / 4 - 3,
        BUFFER_BYTES - 20,
        5,
        3 * BUFFER_BYTES + 7,
        2,
        BUFFER_BYTES,
    ]
    .iter()
    .enumerate()
    {
        let line = format!("{index}{}\n", "x".repeat(*size));
        writer.invoke("l", lines(&line)).unwrap();
        expected.push_str(&line);
    }
    let prepared = writer.precommit("l").unwrap();
    open(PLAIN, Role::Committer, folder.clone())
        .commit("l", &prepared.handle)
        .unwrap();
    assert!(contents(&visible(&folder)) == [expected.as_str()]);
}

#[test]
fn every_csv_file_begins_with_the_header() {
    let (_directory, folder) = folder();
    let columns = ["id".to_owned(), "a name".to_owned()];
    for (label, config, expected) in [
        (
            "on",
            r#"{"directory":"/out","prefix":"p","roll_bytes":1}"#,
            ["id,a name\n1,x\n", "id,a name\n2,y\n"],
        ),
        (
            "off",
            r#"{"directory":"/out","prefix":"q","roll_bytes":1,"header":false}"#,
            ["1,x\n", "2,y\n"],
        ),
    ] {
        let sink = |role| {
            open_with(
                Config::parse(config).unwrap(),
                Format::Csv,
                &columns,
                role,
                folder.clone(),
                instance(),
            )
            .unwrap()
        };
        let prepared = prepare(&mut sink(Role::Writer), label, &["1,x\n", "2,y\n"]).unwrap();
        sink(Role::Committer)
            .commit(label, &prepared.handle)
            .unwrap();
        let files = visible(&folder);
        assert_eq!(contents(&files)[files.len() - 2..], expected);
        assert!(files[0].0.ends_with(".csv"));
    }
}

#[test]
fn a_label_that_the_folder_knows_is_a_conflict() {
    let (_directory, folder) = folder();
    let mut writer = open(PLAIN, Role::Writer, folder.clone());
    let prepared = prepare(&mut writer, "l", &["1\n"]).unwrap();
    assert_eq!(writer.begin("l").unwrap_err().kind(), ErrorKind::Conflict);
    let mut committer = open(PLAIN, Role::Committer, folder.clone());
    committer.commit("l", &prepared.handle).unwrap();
    for config in [PLAIN, ROLLING] {
        assert_eq!(
            open(config, Role::Writer, folder.clone())
                .begin("l")
                .unwrap_err()
                .kind(),
            ErrorKind::Conflict
        );
        assert_eq!(
            open(config, Role::Committer, folder.clone())
                .abort("l")
                .unwrap_err()
                .kind(),
            ErrorKind::Conflict
        );
    }
    assert_eq!(contents(&visible(&folder)), ["1\n"]);
    writer.begin("another").unwrap();
}

#[test]
fn abort_removes_what_is_under_way_and_what_is_prepared_and_knows_no_more() {
    let (_directory, folder) = folder();
    let mut writer = open(ROLLING, Role::Writer, folder.clone());
    prepare(&mut writer, "prepared", &["1\n", "2\n"]).unwrap();
    writer.begin("under-way").unwrap();
    writer.invoke("under-way", lines("1\n")).unwrap();
    // Another label, and one that this one is the beginning of, are left alone.
    prepare(
        &mut open(PLAIN, Role::Writer, folder.clone()),
        "prepared-2",
        &["1\n"],
    )
    .unwrap();
    writer.abort("under-way").unwrap();
    open(PLAIN, Role::Committer, folder.clone())
        .abort("prepared")
        .unwrap();
    assert_eq!(hidden(&folder), [".prepared-2.0.open"]);
    for label in ["under-way", "prepared", "never-begun"] {
        writer.abort(label).unwrap();
    }
    // The writer is free again.
    prepare(&mut writer, "next", &["1\n"]).unwrap();
}

#[test]
fn a_file_that_a_reader_took_away_stays_committed() {
    let (_directory, folder) = folder();
    let prepared = prepare(
        &mut open(ROLLING, Role::Writer, folder.clone()),
        "l",
        &["1\n", "2\n"],
    )
    .unwrap();
    let mut committer = open(ROLLING, Role::Committer, folder.clone());
    committer.commit("l", &prepared.handle).unwrap();
    folder.remove("orders-l.00000.jsonl").unwrap();
    assert_eq!(
        committer.commit("l", &prepared.handle).unwrap(),
        Verdict::AlreadyCommitted
    );
    assert_eq!(contents(&visible(&folder)), ["2\n"]);
}

#[test]
fn another_folder_or_an_empty_one_is_refused_and_never_called_committed() {
    let (_directory, folder) = folder();
    let prepared = prepare(
        &mut open(PLAIN, Role::Writer, folder.clone()),
        "l",
        &["1\n"],
    )
    .unwrap();

    let (_unmounted, empty) = self::folder();
    let error = open(PLAIN, Role::Committer, empty.clone())
        .commit("l", &prepared.handle)
        .unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Refused);
    assert!(
        error.to_string().contains("is missing") && error.to_string().contains("010101"),
        "{error}"
    );
    assert!(
        fs::read_dir(&empty.0).unwrap().next().is_none(),
        "commit makes no marker"
    );

    begin_with_id(&mut open(PLAIN, Role::Writer, empty.clone()), "other", 2).unwrap();
    let error = open(PLAIN, Role::Committer, empty)
        .commit("l", &prepared.handle)
        .unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Refused);
    assert!(error.to_string().contains("says 020202"), "{error}");

    assert_eq!(
        open(PLAIN, Role::Committer, folder)
            .commit("l", &prepared.handle)
            .unwrap(),
        Verdict::Committed
    );
}

#[test]
fn files_that_are_there_are_committed_whatever_became_of_the_marker() {
    for marker in [
        None,
        Some(""),
        Some(r#"{"format":"weir-folder-1","id":"<id>"}"#),
    ] {
        let (_directory, folder) = folder();
        let prepared = prepare(
            &mut open(ROLLING, Role::Writer, folder.clone()),
            "l",
            &["1\n", "2\n"],
        )
        .unwrap();
        fs::remove_file(folder.0.join(marker::NAME)).unwrap();
        if let Some(content) = marker {
            fs::write(
                folder.0.join(marker::NAME),
                content.replace("<id>", &"02".repeat(16)),
            )
            .unwrap();
        }
        let mut committer = open(ROLLING, Role::Committer, folder.clone());
        assert_eq!(
            committer.commit("l", &prepared.handle).unwrap(),
            Verdict::Committed
        );
        assert_eq!(contents(&visible(&folder)), ["1\n", "2\n"]);
        // Nor does it matter when a reader has taken some or all of them, and the host asks again.
        for name in ["orders-l.00000.jsonl", "orders-l.00001.jsonl"] {
            folder.remove(name).unwrap();
            assert_eq!(
                committer.commit("l", &prepared.handle).unwrap(),
                Verdict::AlreadyCommitted
            );
        }
    }
}

#[test]
fn a_folder_that_was_set_aside_and_made_anew_takes_the_prepared_files_back() {
    let (_directory, aside) = folder();
    let prepared = prepare(&mut open(PLAIN, Role::Writer, aside.clone()), "l", &["1\n"]).unwrap();
    let (_directory, anew) = folder();
    begin_with_id(&mut open(PLAIN, Role::Writer, anew.clone()), "m", 2).unwrap();
    let mut committer = open(PLAIN, Role::Committer, anew.clone());
    assert_eq!(
        committer.commit("l", &prepared.handle).unwrap_err().kind(),
        ErrorKind::Refused
    );
    fs::rename(aside.0.join(".l.0.open"), anew.0.join(".l.0.open")).unwrap();
    assert_eq!(
        committer.commit("l", &prepared.handle).unwrap(),
        Verdict::Committed
    );
    assert_eq!(contents(&visible(&anew)), ["1\n"]);
}

#[test]
fn prepared_files_that_were_deleted_are_never_called_committed() {
    for deleted in [vec![0], vec![1], vec![0, 1, 2]] {
        let (_directory, folder) = folder();
        let prepared = prepare(
            &mut open(ROLLING, Role::Writer, folder.clone()),
            "l",
            &["1\n", "2\n", "3\n"],
        )
        .unwrap();
        // Another sink uses the folder and keeps what is there to stay.
        prepare(
            &mut open(PLAIN, Role::Writer, folder.clone()),
            "m",
            &["1\n"],
        )
        .unwrap();
        for number in deleted {
            folder.remove(&format!(".l.{number}.open")).unwrap();
        }
        let mut committer = open(ROLLING, Role::Committer, folder.clone());
        assert_eq!(
            committer.commit("l", &prepared.handle).unwrap(),
            Verdict::Unknown
        );
        assert_eq!(visible(&folder), []);
        // The job took everything: this may as well be an empty folder under a missing mount.
        for name in folder.names(&|_| true).unwrap() {
            folder.remove(&name).unwrap();
        }
        let error = committer.commit("l", &prepared.handle).unwrap_err();
        assert!(
            error.kind() == ErrorKind::Refused && error.to_string().contains("weir resolve"),
            "{error}"
        );
    }
}

#[test]
fn what_a_version_without_a_record_has_committed_stays_committed() {
    let (_directory, folder) = folder();
    let prepared = prepare(
        &mut open(PLAIN, Role::Writer, folder.clone()),
        "l",
        &["1\n"],
    )
    .unwrap();
    let handle = String::from_utf8(prepared.handle)
        .unwrap()
        .replace("file-2", "file-1");
    // That version renamed it, and a reader has taken it.
    folder.remove(".l.0.open").unwrap();
    assert_eq!(
        open(PLAIN, Role::Committer, folder)
            .commit("l", handle.as_bytes())
            .unwrap(),
        Verdict::AlreadyCommitted
    );
}

#[test]
fn a_ledger_older_than_the_folder_is_a_conflict_also_when_readers_took_the_files() {
    let (_directory, folder) = folder();
    let mut writer = open(PLAIN, Role::Writer, folder.clone());
    let prepared = prepare(&mut writer, "l", &["1\n"]).unwrap();
    open(PLAIN, Role::Committer, folder.clone())
        .commit("l", &prepared.handle)
        .unwrap();
    folder.remove("orders-l.jsonl").unwrap();
    assert_eq!(writer.begin("l").unwrap_err().kind(), ErrorKind::Conflict);
    assert_eq!(writer.abort("l").unwrap_err().kind(), ErrorKind::Conflict);
    writer.begin("m").unwrap();
}

#[test]
fn a_commit_that_published_nothing_yet_can_still_be_aborted() {
    let folder = super::memory::Memory::new();
    let prepared = prepare(
        &mut open(ROLLING, Role::Writer, folder.clone()),
        "l",
        &["1\n", "2\n"],
    )
    .unwrap();
    let label = crate::name::Label::parse("l").unwrap();
    // The committer ended between its note and the first renaming.
    record::note(&folder, &label).unwrap();
    let mut committer = open(ROLLING, Role::Committer, folder.clone());
    committer.abort("l").unwrap();
    committer.abort("l").unwrap();
    assert_eq!((visible(&folder), hidden(&folder)), (vec![], vec![]));
    assert_eq!(
        committer.commit("l", &prepared.handle).unwrap(),
        Verdict::Unknown
    );
}

#[test]
fn the_marker_is_never_old_while_the_folder_is_written_to() {
    let (_directory, folder) = folder();
    let mut writer = open(PLAIN, Role::Writer, folder.clone());
    prepare(&mut writer, "l", &["1\n"]).unwrap();
    let marker = fs::File::open(folder.0.join(marker::NAME)).unwrap();
    let week_ago = std::time::SystemTime::now() - std::time::Duration::from_secs(8 * 24 * 60 * 60);
    marker.set_modified(week_ago).unwrap();
    prepare(&mut writer, "m", &["1\n"]).unwrap();
    assert!(
        marker.metadata().unwrap().modified().unwrap()
            > week_ago + std::time::Duration::from_secs(24 * 60 * 60)
    );
}

#[test]
fn a_changed_config_commits_and_aborts_what_was_prepared_before() {
    let (_directory, folder) = folder();
    let mut writer = open(ROLLING, Role::Writer, folder.clone());
    let prepared = prepare(&mut writer, "one", &["1\n", "2\n"]).unwrap();
    prepare(&mut writer, "two", &["3\n"]).unwrap();
    let renamed = r#"{"directory":"/out","prefix":"new","extension":"log"}"#;
    let mut committer = open(renamed, Role::Committer, folder.clone());
    committer.commit("one", &prepared.handle).unwrap();
    committer.abort("two").unwrap();
    let names: Vec<String> = visible(&folder).into_iter().map(|(name, _)| name).collect();
    assert_eq!(names, ["orders-one.00000.jsonl", "orders-one.00001.jsonl"]);
    assert!(hidden(&folder).is_empty());
}

#[test]
fn commit_overwrites_no_file_and_says_which_two_there_are() {
    let (_directory, folder) = folder();
    let prepared = prepare(
        &mut open(PLAIN, Role::Writer, folder.clone()),
        "l",
        &["1\n"],
    )
    .unwrap();
    fs::write(folder.0.join("orders-l.jsonl"), "somebody's").unwrap();
    let mut committer = open(PLAIN, Role::Committer, folder.clone());
    let error = committer.commit("l", &prepared.handle).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Refused);
    assert!(
        error.to_string().contains(".l.0.open") && error.to_string().contains("orders-l.jsonl"),
        "{error}"
    );
    assert_eq!(contents(&visible(&folder)), ["somebody's"]);
    fs::remove_file(folder.0.join("orders-l.jsonl")).unwrap();
    assert_eq!(
        committer.commit("l", &prepared.handle).unwrap(),
        Verdict::Committed
    );
}

#[test]
fn prepared_files_that_somebody_changed_are_not_published() {
    let (_directory, folder) = folder();
    let prepared = prepare(
        &mut open(PLAIN, Role::Writer, folder.clone()),
        "l",
        &["1\n"],
    )
    .unwrap();
    fs::write(folder.0.join(".l.0.open"), "").unwrap();
    let error = open(PLAIN, Role::Committer, folder.clone())
        .commit("l", &prepared.handle)
        .unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Refused);
    assert!(visible(&folder).is_empty());
}

#[test]
fn a_file_removed_while_it_is_written_is_noticed_before_anything_is_decided() {
    let (_directory, folder) = folder();
    let mut writer = open(ROLLING, Role::Writer, folder.clone());
    writer.begin("l").unwrap();
    writer.invoke("l", lines("1\n")).unwrap();
    writer.invoke("l", lines("2\n")).unwrap();
    fs::remove_file(folder.0.join(".l.0.open")).unwrap();
    assert_eq!(
        writer.precommit("l").unwrap_err().kind(),
        ErrorKind::Unavailable
    );
    writer.abort("l").unwrap();
    assert!(hidden(&folder).is_empty());
}

#[test]
fn a_transaction_of_which_every_record_was_rejected_is_an_empty_file() {
    let (_directory, folder) = folder();
    let mut writer = open(PLAIN, Role::Writer, folder.clone());
    writer.begin("l").unwrap();
    let batch = Batch {
        framing: Framing::Bare,
        count: 1,
        bytes: b"a\nb",
        ends: &[3],
        ..Batch::EMPTY
    };
    assert_eq!(writer.invoke("l", batch).unwrap().len(), 1);
    let prepared = writer.precommit("l").unwrap();
    assert_eq!(prepared.records, Some(0));
    open(PLAIN, Role::Committer, folder.clone())
        .commit("l", &prepared.handle)
        .unwrap();
    assert_eq!(contents(&visible(&folder)), [""]);
}

#[test]
fn two_writers_share_one_marker() {
    let (_directory, folder) = folder();
    let one = prepare(
        &mut open(PLAIN, Role::Writer, folder.clone()),
        "one",
        &["1\n"],
    )
    .unwrap();
    let mut writer = open(PLAIN, Role::Writer, folder.clone());
    begin_with_id(&mut writer, "two", 2).unwrap();
    let two = writer.precommit("two").unwrap();
    let mut committer = open(PLAIN, Role::Committer, folder.clone());
    for (label, prepared) in [("one", one), ("two", two)] {
        assert_eq!(
            committer.commit(label, &prepared.handle).unwrap(),
            Verdict::Committed
        );
    }
}

#[test]
fn calls_out_of_order_are_the_hosts_fault_and_change_nothing() {
    let (_directory, folder) = folder();
    let mut writer = open(PLAIN, Role::Writer, folder.clone());
    let broken =
        |outcome: Result<(), Error>| assert_eq!(outcome.unwrap_err().kind(), ErrorKind::Broken);
    broken(writer.invoke("l", lines("1\n")).map(drop));
    broken(writer.precommit("l").map(drop));
    broken(writer.commit("l", b"{}").map(drop));
    broken(writer.begin("../l"));
    broken(writer.abort("../l"));
    writer.begin("l").unwrap();
    broken(writer.begin("m"));
    broken(writer.invoke("m", lines("1\n")).map(drop));
    writer.invoke("l", lines("1\n")).unwrap();
    let mut committer = open(PLAIN, Role::Committer, folder.clone());
    broken(committer.begin("m"));
    broken(committer.commit("l", b"not a handle").map(drop));
    assert_eq!(writer.precommit("l").unwrap().records, Some(1));
}

#[test]
fn a_probe_finds_a_folder_that_is_there_and_changes_nothing() {
    let (_directory, folder) = folder();
    open(PLAIN, Role::Probe, folder.clone());
    assert!(fs::read_dir(&folder.0).unwrap().next().is_none());
    open(PLAIN, Role::Writer, folder.clone())
        .begin("l")
        .unwrap();
    let before = fs::read(folder.0.join(marker::NAME)).unwrap();
    let mut probe = open(PLAIN, Role::Probe, folder.clone());
    assert_eq!(fs::read(folder.0.join(marker::NAME)).unwrap(), before);
    assert_eq!(probe.abort("l").unwrap_err().kind(), ErrorKind::Broken);
}

#[test]
fn the_folder_in_memory_behaves_as_a_real_one() {
    use crate::folder::{Fault, OutputFile};
    let (_directory, real) = folder();
    let memory = super::memory::Memory::new();
    fn script<F: Folder>(folder: &F) -> Vec<Result<Option<Vec<u8>>, crate::folder::Cause>> {
        let done = |outcome: Result<(), Fault>| outcome.map(|()| None).map_err(|fault| fault.cause);
        let sizes = |name: &str| Ok(folder.size(name).unwrap().map(|size| vec![size as u8]));
        let names = || {
            let mut names = folder.names(&|_| true).unwrap();
            names.sort();
            names.concat().into_bytes()
        };
        let mut file = folder.create("a").unwrap();
        vec![
            done(file.write_at(b"one", 0).map(drop)),
            done(file.sync()),
            done(folder.create("a").map(drop)),
            done(folder.link("a", "b")),
            done(folder.link("a", "b")),
            done(folder.link("x", "c")),
            done(folder.rename("x", "c")),
            done(folder.rename("a", "c")),
            sizes("a"),
            sizes("c"),
            done(folder.rename("c", "d")),
            done(folder.remove("x")),
            done(folder.remove("b")),
            Ok(folder.read("d", 0, 2).unwrap()),
            Ok(folder.read("d", 1, 9).unwrap()),
            Ok(folder.read("d", 9, 9).unwrap()),
            Ok(folder.read("x", 0, 2).unwrap()),
            done(
                folder
                    .open("d")
                    .and_then(|mut file| file.write_at(b"ON", 0))
                    .map(drop),
            ),
            done(
                folder
                    .open("e")
                    .and_then(|mut file| file.write_at(b"E", 2))
                    .map(drop),
            ),
            Ok(folder.read("d", 0, 9).unwrap()),
            Ok(folder.read("e", 0, 9).unwrap()),
            done(folder.touch("d")),
            done(folder.touch("x")),
            done(folder.check_changeable("x", Some("d"))),
            done(folder.sync()),
            done(folder.reopen("x").map(drop)),
            done(folder.make_folder("f/g")),
            done(folder.rename("d", "f/d")),
            done(folder.make_folder("f")),
            done(folder.make_folder("f")),
            done(folder.rename("d", "f/d")),
            done(folder.remove_folder("f")),
            done(folder.rename("f", "g")),
            sizes("f/d"),
            sizes("g/d"),
            done(folder.sync_folder("f")),
            done(folder.names_in("f").map(drop)),
            Ok(Some(folder.names_in("g").unwrap().concat().into_bytes())),
            Ok(Some(names())),
        ]
    }
    assert_eq!(script(&memory), script(&real));
}
