//! Parquet in a stage. The SDK tests the contents of the files.

use serde_json::{Value, json};
use weir_sdk::{ErrorKind, Verdict};

use super::crashes::crash_everywhere;
use super::memory::Memory;
use super::rig::*;
use super::*;
use crate::name::is_visible;

fn parquet(mut keys: Value) -> String {
    keys.as_object_mut().unwrap().extend([
        ("format".into(), "parquet".into()),
        ("columns".into(), json!({ "text": "string" })),
    ]);
    config(keys)
}

/// The visible files. Each must have one beginning and one end.
fn whole_files(folder: &Memory) -> Vec<String> {
    let paths: Vec<_> = folder
        .paths()
        .into_iter()
        .filter(|path| is_visible(path))
        .collect();
    for path in &paths {
        let bytes = folder.read(path, 0, u64::MAX).unwrap().unwrap();
        let marks: Vec<_> = bytes
            .windows(4)
            .enumerate()
            .filter(|(_, four)| four == b"PAR1")
            .map(|(at, _)| at)
            .collect();
        assert_eq!(marks, [0, bytes.len() - 4], "{path}");
    }
    paths
}

#[test]
fn a_file_ends_only_behind_its_footer() {
    let record = json!({ "text": "x".repeat(1000) }).to_string();
    for (keys, expected) in [
        (json!({}), &["orders-l.parquet"][..]),
        (
            json!({ "roll_bytes": 1 }),
            &[
                "orders-l.00000.parquet",
                "orders-l.00001.parquet",
                "orders-l.00002.parquet",
            ],
        ),
        // Each batch is a row group, which Snappy makes much smaller than this.
        (json!({ "roll_bytes": 1000 }), &["orders-l.00000.parquet"]),
    ] {
        let folder = Memory::new();
        let config = parquet(keys);
        let mut writer = open(&config, Role::Writer, folder.clone());
        writer.begin("l").unwrap();
        for _ in 0..3 {
            assert_eq!(
                writer
                    .invoke(
                        "l",
                        Batch {
                            framing: Framing::Bare,
                            ends: &ends(&[&record]),
                            ..lines(&record)
                        }
                    )
                    .unwrap(),
                []
            );
        }
        let prepared = writer.precommit("l").unwrap();
        assert_eq!((prepared.records, whole_files(&folder).len()), (Some(3), 0));
        assert_eq!(
            committer(PLAIN, &folder)
                .commit("l", &prepared.handle)
                .unwrap(),
            Verdict::Committed
        );
        assert_eq!(whole_files(&folder), expected);
    }
}

#[test]
fn a_writer_that_crashes_at_any_step_leaves_no_half_file() {
    let config = parquet(json!({ "prefix": "{k}/o" }));
    crash_everywhere(
        &Memory::new(),
        |folder| {
            stage(
                &config,
                &folder,
                "l",
                &[r#"{"k":1,"text":"a"}"#, r#"{"k":2}"#],
            )
            .is_ok()
        },
        |after, step| {
            committer(PLAIN, after).abort("l").unwrap();
            assert_once(after, Vec::new(), &[], &format!("step {step}"));
        },
    );
}

#[test]
fn rolls_are_refused_with_the_other_way_to_large_files() {
    let error = Config::parse(&parquet(json!({ "roll_interval": "10m" }))).unwrap_err();
    assert!(
        error.kind() == ErrorKind::Refused && error.to_string().contains("checkpoint.interval"),
        "{error}"
    );
}
