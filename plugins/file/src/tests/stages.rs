//! Transactions with templates, compression or `roll_interval`, up to their commit.

use serde_json::json;
use weir_sdk::files::Compression;
use weir_sdk::{ErrorKind, Verdict};

use super::crashes::crash_everywhere;
use super::memory::{Memory, Plan};
use super::rig::*;
use super::*;

const RECORDS: [&str; 3] = [r#"{"k":1}"#, r#"{"k":2}"#, r#"{"k":1,"n":2}"#];

fn modes() -> [String; 2] {
    [
        config(json!({ "prefix": "%Y/{k}/o" })),
        config(json!({ "prefix": "%Y/{k}/o", "roll_interval": "10m" })),
    ]
}

fn prepared(config: &str) -> (Memory, Vec<u8>) {
    let folder = Memory::new();
    let handle = stage(config, &folder, "l", &RECORDS).unwrap();
    folder.lose_power(|_| 0);
    (folder, handle)
}

#[test]
fn the_date_is_the_timestamp_or_else_the_clock_and_a_bad_one_rejects_only_its_record() {
    let folder = Memory::new();
    let config =
        config(json!({ "prefix": "dt=%F/o", "compression": "gzip", "extension": "log.gz" }));
    let mut writer = open(&config, Role::Writer, folder.clone());
    writer.begin("l").unwrap();
    let rejected = writer
        .invoke(
            "l",
            Batch {
                ends: &[2, 4, 6],
                timestamps: &[-1, i64::MAX, i64::MIN],
                ..lines("1\n2\n3\n")
            },
        )
        .unwrap();
    let prepared = writer.precommit("l").unwrap();
    assert_eq!(
        (rejected[0].index, prepared.records, shown(&folder).len()),
        (1, Some(2), 0)
    );
    committer(PLAIN, &folder)
        .commit("l", &prepared.handle)
        .unwrap();
    assert_eq!(
        shown(&folder),
        [
            "dt=1969-12-31/o-l.log.gz: 1\n",
            "dt=2026-03-01/o-l.log.gz: 3\n"
        ]
    );
}

#[test]
fn ten_years_by_day_fit_one_transaction_with_a_small_handle() {
    let folder = Memory::new();
    let config = config(json!({ "prefix": "%F-o", "time_field": "t" }));
    let records: Vec<_> = (0..7_300)
        .map(|n| json!({ "t": 1_000_000_000 + n % 3_650 * 86_400 }).to_string())
        .collect();
    let handle = stage(
        &config,
        &folder,
        "l",
        &records.iter().map(String::as_str).collect::<Vec<_>>(),
    )
    .unwrap();
    assert!(handle.len() < 256);
    committer(&config, &folder).commit("l", &handle).unwrap();
    assert_eq!(
        shown(&folder)
            .iter()
            .map(|file| file.lines().count())
            .collect::<Vec<_>>(),
        [2; 3_650]
    );
}

#[test]
fn too_many_names_are_refused_before_the_decision() {
    let records: Vec<_> = (0..=crate::staged::FILES)
        .map(|k| json!({ "k": k }).to_string())
        .collect();
    for config in modes() {
        let outcome = stage(
            &config,
            &Memory::new(),
            "l",
            &records.iter().map(String::as_str).collect::<Vec<_>>(),
        );
        assert!(matches!(outcome, Err(Error::TooManyFiles { .. })));
    }
}

#[test]
fn a_writer_that_crashes_at_any_step_can_be_aborted_with_any_config() {
    for config in modes() {
        crash_everywhere(
            &Memory::new(),
            |folder| stage(&config, &folder, "l", &RECORDS).is_ok(),
            |after, step| {
                committer(PLAIN, after).tick(true).unwrap();
                committer(PLAIN, after).abort("l").unwrap();
                assert_once(after, Vec::new(), &[], &format!("step {step}"));
            },
        );
    }
}

#[test]
fn a_commit_that_crashes_at_any_step_can_be_repeated_and_an_abort_tells_the_truth() {
    for config in modes() {
        let (folder, handle) = prepared(&config);
        crash_everywhere(
            &folder,
            |folder| committer(&config, &folder).commit("l", &handle).is_ok(),
            |after, step| {
                let case = format!("{config}, step {step}");
                let aborted = after.copy();
                let read = after.copy();
                match committer(PLAIN, &aborted).abort("l") {
                    Ok(()) => {
                        assert_eq!(
                            committer(PLAIN, &aborted).commit("l", &handle).unwrap(),
                            Verdict::Unknown,
                            "{case}"
                        );
                        assert_once(&aborted, Vec::new(), &[], &case);
                    }
                    Err(error) => assert_eq!(error.kind(), ErrorKind::Conflict, "{case}"),
                }
                committer(PLAIN, &read).tick(true).unwrap();
                for (folder, taken) in [(after, Vec::new()), (&read, read.take_visible())] {
                    assert_ne!(
                        committer(PLAIN, folder).commit("l", &handle).unwrap(),
                        Verdict::Unknown,
                        "{case}"
                    );
                    folder.lose_power(|_| 0);
                    assert_once(folder, taken, &RECORDS, &case);
                }
            },
        );
    }
}

#[test]
fn a_reader_that_removes_empty_folders_at_any_step_of_a_commit_causes_no_loss() {
    for config in modes() {
        let (start, handle) = prepared(&config);
        let alone = start.copy();
        committer(&config, &alone).commit("l", &handle).unwrap();
        for step in 0..alone.steps() {
            let folder = start.copy();
            let reader = folder.clone();
            let process = folder.frozen_at(step, move || {
                drop(
                    ["2026/1", ".weir-queue/orders.archive"].map(|path| reader.remove_folder(path)),
                )
            });
            committer(&config, &process)
                .commit("l", &handle)
                .or_else(|_| committer(&config, &folder).commit("l", &handle))
                .unwrap();
            assert_once(&folder, Vec::new(), &RECORDS, &format!("step {step}"));
        }
    }
}

#[test]
fn a_deleted_file_a_wrong_folder_or_a_wrong_handle_is_never_a_success() {
    for config in modes() {
        let (start, handle) = prepared(&config);
        for name in start.names_in(".l.stage").unwrap() {
            let folder = start.copy();
            let path = format!(".l.stage/{name}");
            folder.remove(&path).unwrap();
            assert_eq!(
                committer(&config, &folder).commit("l", &handle).unwrap(),
                Verdict::Unknown,
                "{path}"
            );
            folder.create(&path).unwrap();
            assert_eq!(
                committer(&config, &folder)
                    .commit("l", &handle)
                    .unwrap_err()
                    .kind(),
                ErrorKind::Refused,
                "{path}"
            );
            assert_eq!(shown(&folder), [""; 0]);
        }
        assert!(matches!(
            committer(&config, &Memory::new()).commit("l", &handle),
            Err(Error::OtherFolder { .. })
        ));
        stage(&config, &start, "m", &RECORDS).unwrap();
        assert!(matches!(
            committer(&config, &start).commit("m", &handle),
            Err(Error::Handle(_))
        ));
    }
}

#[test]
fn an_older_ledger_is_a_conflict_with_any_config_after_readers_took_the_files() {
    for config in modes() {
        let folder = Memory::new();
        let used = ["g1-e7-l0", "g1-e65544-l0", "other"];
        used.iter()
            .for_each(|label| commit(&config, &folder, label, &RECORDS));
        assert_once(&folder, Vec::new(), &RECORDS.repeat(3), &config);
        for config in [&config, PLAIN] {
            for label in used {
                assert_eq!(
                    stage(config, &folder, label, &RECORDS).unwrap_err().kind(),
                    ErrorKind::Conflict
                );
                assert_eq!(
                    committer(config, &folder).abort(label).unwrap_err().kind(),
                    ErrorKind::Conflict
                );
            }
        }
        for label in ["g1-e6-l0", "g1-e8-l0", "g1-e07-l0", "g1-e7-l1", "g2-e7-l0"] {
            commit(&config, &folder, label, &RECORDS);
        }
    }
}

#[test]
fn files_deleted_after_a_commit_failed_to_make_their_folders_are_never_a_success() {
    let [config, _] = modes();
    let (start, handle) = prepared(&config);
    for step in 0.. {
        let folder = start.copy();
        let failing = folder.process(Plan::Fail {
            step,
            cause: crate::folder::Cause::Denied,
            done: false,
        });
        committer(&config, &failing)
            .commit("l", &handle)
            .unwrap_err();
        if folder.size("2026/2").unwrap().is_some() {
            break;
        }
        crate::folder::steps::remove_with_files(&folder, ".l.stage").unwrap();
        assert_eq!(
            committer(&config, &folder).commit("l", &handle).unwrap(),
            Verdict::Unknown,
            "step {step}"
        );
    }
}

#[test]
fn many_tiny_batches_take_no_more_steps_than_one() {
    for keys in [
        json!({}),
        json!({ "compression": "gzip" }),
        json!({ "prefix": "{k}/o" }),
        json!({ "roll_interval": "1m" }),
    ] {
        let config = config(keys);
        let records = [r#"{"k":1}"#, r#"{"k":2}"#].repeat(10_000);
        let whole = Memory::new();
        let tiny = Memory::new();
        stage(&config, &whole, "a", &records).unwrap();
        let mut writer = open(&config, Role::Writer, tiny.clone());
        writer.begin("a").unwrap();
        for record in &records {
            assert_eq!(
                writer
                    .invoke(
                        "a",
                        Batch {
                            framing: Framing::Bare,
                            ends: &[7],
                            ..lines(record)
                        }
                    )
                    .unwrap(),
                []
            );
        }
        assert_eq!(writer.precommit("a").unwrap().records, Some(20_000));
        assert_eq!(tiny.steps(), whole.steps(), "{config}");
    }
}

proptest::proptest! {
    #![proptest_config(proptest::prelude::ProptestConfig { failure_persistence: None, ..Default::default() })]

    #[test]
    fn compressed_chunks_decode_to_their_bytes(runs in proptest::collection::vec(("a|[ab]{1,9}|.{1,60}", 1..3_000_usize), 1..6)) {
        let text: String = runs.iter().map(|(text, count)| text.repeat(*count)).collect();
        for compression in [Compression::Gzip, Compression::Zstd] {
            assert!(unpack(&compression.extend("txt"), &compression.apply(text.clone().into()).unwrap()) == text);
        }
    }
}
