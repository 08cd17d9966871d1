use std::time::Duration;

use proptest::prelude::*;
use weir_records::batch::Metadata;
use weir_records::{Batch, BatchBuilder};

use super::{PartLimits, bare, cut, key, runs, split, text};
use crate::base::settings::CheckpointConfig;

#[test]
fn a_part_is_filled_across_batches_gaps_and_splits() {
    let batches = [
        text("a", 0, &["1", "2"]),
        text("a", 2, &["3"]),
        text("a", 7, &["4", "5"]),
        text("b", 9, &["6"]),
    ];
    let parts = cut(
        PartLimits {
            records: 4,
            bytes: 100,
        },
        batches,
    );
    assert_eq!(runs(&parts), ["a0+3 a7+1", "a8+1 b9+1"]);
    assert_eq!(
        (&parts[0][0].bytes[..], parts[0][0].ends.as_deref()),
        (&b"1\n2\n3\n"[..], Some(&[2, 4, 6][..]))
    );
}

#[test]
fn line_feeds_do_not_count_and_a_longer_record_goes_alone() {
    let values = ["ab", "cd", "", "e", "long!", "", "fghi"];
    for batch in [text("a", 0, &values), bare("a", 0, &values.map(Some))] {
        assert_eq!(
            runs(&cut(
                PartLimits {
                    records: 100,
                    bytes: 4
                },
                [batch]
            )),
            ["a0+3", "a3+1", "a4+1", "a5+2"]
        );
    }
}

#[test]
fn keys_and_headers_count_and_stay_with_their_records() {
    let metadata = Metadata {
        key: Some(&b"kk"[..]),
        timestamp: 5,
        headers: vec![[Some(&b"n"[..]), Some(&b"v"[..])]],
    };
    let batches = (0..3).map(|first| {
        let mut batch = BatchBuilder::default();
        batch.push(Some(&b"x"[..]), Some(&metadata));
        batch.finish(split("a"), first)
    });
    let parts = cut(
        PartLimits {
            records: 100,
            bytes: 14,
        },
        batches,
    );
    assert_eq!(runs(&parts), ["a0+2", "a2+1"]);
    assert_eq!(parts[0][0].metadata(1).as_ref(), Some(&metadata));
}

#[test]
fn an_epoch_ends_at_a_thousand_parts_or_256_mib() {
    let shortened = |records, bytes, (most_records, most_bytes)| {
        let checkpoint = CheckpointConfig {
            interval: Duration::from_secs(5),
            records: most_records,
            bytes: most_bytes,
        };
        let CheckpointConfig { records, bytes, .. } =
            PartLimits { records, bytes }.shorten(checkpoint);
        (records.unwrap(), bytes.unwrap())
    };
    assert_eq!(shortened(1, 100, (None, None)), (1_000, 100_000));
    assert_eq!(
        shortened(1_000, 1 << 20, (None, Some(4 << 30))),
        (1_000_000, 256 << 20)
    );
    assert_eq!(shortened(1_000, 1 << 20, (Some(7), Some(9))), (7, 9));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::with_cases(300) })]

    /// A repair reads the same records in other batches.
    #[test]
    fn batches_do_not_change_the_parts(
        lengths in prop::collection::vec(0..12_usize, 1..40),
        (records, bytes, per_batch) in (1..9_u32, 1..30_usize, 1..9_usize),
    ) {
        let values: Vec<String> = lengths.iter().map(|length| "x".repeat(*length)).collect();
        let values: Vec<&str> = values.iter().map(String::as_str).collect();
        let limits = PartLimits { records, bytes };
        let pieces = values.chunks(per_batch).enumerate().map(|(index, piece)| text("a", (index * per_batch) as u64, piece));
        let whole = cut(limits, [text("a", 0, &values)]);
        let in_pieces = cut(limits, pieces);
        let keys = |parts: &[Vec<Batch>]| parts.iter().map(|part| key(part)).collect::<Vec<_>>();
        prop_assert_eq!(keys(&whole), keys(&in_pieces));

        let sent: Vec<usize> = in_pieces.iter().flatten().flat_map(|run| run.values()).map(|value| value.unwrap().len()).collect();
        prop_assert_eq!(&sent, &lengths);
        for run in in_pieces.iter().flatten() {
            prop_assert!(run.count == 1 || (run.count <= records && run.bytes.len() - run.count as usize <= bytes));
        }
    }
}
