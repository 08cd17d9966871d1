#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

use std::collections::BTreeSet;

use weir_config::verify::VerifyConfig;
use weir_ledger::Rights;
use weir_protocol::{LedgerId, SinkId, SplitId};
use weir_records::{Format, Framing, Profile};

use crate::cases::{LONGEST_NAME, all, deferred};
use crate::samples::{BatchCapacity, Samples};

fn rights(pipeline: &str) -> Rights {
    Rights::new(
        LedgerId::from_random([7; 8]),
        pipeline.parse().unwrap(),
        Rights::manifest(2, &[sink()], "f"),
    )
    .unwrap()
}

fn sink() -> SinkId {
    "sink".parse().unwrap()
}

#[test]
fn every_case_has_a_name_of_its_own() {
    for cases in [all(), deferred()] {
        let names: BTreeSet<&String> = cases.iter().map(|case| &case.name).collect();
        assert_eq!(names.len(), cases.len());
    }
}

#[test]
fn one_transaction_can_be_committed_with_any_handle_and_aborted_and_no_label_comes_twice() {
    let mut rights = rights("verify");
    let mut labels = BTreeSet::new();
    for _ in 0..300 {
        for claim in rights.claim(&sink()).unwrap() {
            assert!(labels.insert(claim.transaction().label.clone()));
            for handle in [&b"one"[..], b"another"] {
                let permit = claim.to_commit("f", handle).unwrap();
                assert_eq!(
                    (permit.transaction(), permit.handle()),
                    (claim.transaction(), handle)
                );
            }
            assert_eq!(claim.to_abort().unwrap().transaction(), claim.transaction());
        }
    }
}

#[test]
fn the_longest_name_makes_labels_of_64_characters() {
    let claim = rights(LONGEST_NAME).claim(&sink()).unwrap().remove(0);
    assert_eq!(claim.transaction().label.as_str().len(), 64);
}

fn config(format: Format, samples: &[&str]) -> VerifyConfig {
    VerifyConfig {
        sink: weir_config::SinkConfig {
            implied_grant: None,
            plugin: "p".to_owned(),
            config_json: "{}".to_owned(),
            grants: weir_engine::Grants::default(),
            limits: weir_engine::Limits::default(),
            set_aside: None,
        },
        format,
        columns: Vec::new(),
        samples: samples
            .iter()
            .map(|sample| sample.as_bytes().to_vec().into())
            .collect(),
        table: None,
        refused: None,
        failures: Vec::new(),
        keeps_missing_fields: false,
        forgets_commits: false,
        count: Vec::new(),
        read: Vec::new(),
        folder: "/".into(),
    }
}

#[tokio::test]
async fn records_are_made_up_for_every_format() {
    for format in [Format::Opaque, Format::Lines, Format::Json, Format::Csv] {
        let samples = Samples::new(&config(format, &[])).await.unwrap();
        assert_eq!(samples.input.format, format);
        assert_eq!(samples.input.columns.is_empty(), format != Format::Csv);
        let split = SplitId::try_from("split".to_owned()).unwrap();
        let distinct: BTreeSet<_> = (0..1_000)
            .map(|number| samples.record(&split, number))
            .collect();
        assert_eq!(distinct.len(), 1_000, "{format:?}");
        assert!(
            distinct
                .iter()
                .all(|record| !record.is_empty() && !record.contains(&b'\n')),
            "{format:?}"
        );
    }
}

#[tokio::test]
async fn a_batch_has_what_fits_and_says_where_each_record_ends() {
    let samples = Samples::new(&config(Format::Lines, &["a", "bcd"]))
        .await
        .unwrap();
    let capacity = BatchCapacity {
        bytes: 8,
        records: 10,
    };
    let split = SplitId::try_from("split".to_owned()).unwrap();
    let batch = samples.batch(&split, 1, 5, capacity, Framing::LineFeed);
    assert_eq!(
        (batch.first, batch.count, &batch.bytes[..]),
        (1, 2, &b"bcd\na\n"[..])
    );
    assert_eq!(batch.ends.as_deref(), Some(&[4, 6][..]));
    let batch = samples.batch(&split, 0, 2, capacity, Framing::Bare);
    assert_eq!(
        (batch.count, &batch.bytes[..], batch.ends.as_deref()),
        (2, &b"abcd"[..], Some(&[1, 4][..]))
    );
    assert_eq!(
        samples
            .batch(
                &split,
                0,
                9,
                BatchCapacity {
                    bytes: 100,
                    records: 3
                },
                Framing::Bare
            )
            .count,
        3
    );
    assert_eq!(samples.largest(), 4);
}

#[test]
fn a_profiles_wishes_set_the_size_of_a_batch_within_the_hosts_limits() {
    let wishes = |bytes, records| {
        BatchCapacity::of(&Profile {
            max_batch_bytes: bytes,
            max_batch_records: records,
            ..Profile::default()
        })
    };
    assert_eq!(
        wishes(None, None),
        BatchCapacity {
            bytes: 1 << 20,
            records: 65_536
        }
    );
    assert_eq!(
        wishes(Some(1), Some(7)),
        BatchCapacity {
            bytes: 1,
            records: 7
        }
    );
    assert_eq!(
        wishes(Some(u32::MAX), Some(u32::MAX)),
        BatchCapacity {
            bytes: 4 << 20,
            records: 65_536
        }
    );
}
