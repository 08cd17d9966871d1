//! The output of steps as a source: its numbers, positions and replays.

use std::sync::Arc;

use fastrand::Rng;
use weir_protocol::{Hash, Position, Slice};
use weir_records::Format;
use weir_records::source::{BatchLimits, Read, Source, SplitReader, Stage};
use weir_records::step::Step;
use weir_steps::{Stepped, Steps, WindowStep, position};

use crate::fakes::{BAD, GAP, Log, filter, filter_with, words};
use crate::{JSON, format, split, text, window};

fn limits(records: u32) -> BatchLimits {
    BatchLimits {
        bytes: 100,
        record_bytes: 20,
        records,
        ends: true,
    }
}

/// The source after a start, with a window behind the steps.
async fn start(
    records: &[&'static str],
    before: &[Arc<dyn Step>],
    decided: Option<&Position>,
) -> Box<dyn Source> {
    let window = WindowStep::new(window::window(&[], &["count"]));
    let steps = Steps {
        before: before.to_vec(),
        window: Some(window),
        ..Steps::default()
    };
    let decided = decided
        .map(|position| (split(), position.clone()))
        .into_iter()
        .collect();
    Stepped::around(
        Box::new(Log {
            records: records.to_vec(),
            next: 0,
        }),
        &steps,
        &steps.inputs(&JSON).await.unwrap(),
        &decided,
    )
    .0
}

async fn open(
    records: &[&'static str],
    before: &[Arc<dyn Step>],
    from: Option<&Position>,
) -> Box<dyn SplitReader> {
    start(records, before, from)
        .await
        .open(&split(), from)
        .await
        .unwrap()
}

/// Reads until a position may be taken, and returns each record behind its number; `None` at the
/// end.
async fn turn(reader: &mut dyn SplitReader, limits: BatchLimits) -> Option<Vec<String>> {
    let mut found = Vec::new();
    loop {
        match reader.read(&limits).await.unwrap() {
            Read::Batch(batch) => {
                assert!(
                    batch.count <= limits.records
                        && (batch.count == 1 || batch.bytes.len() <= limits.bytes)
                );
                found.extend(
                    (batch.first..)
                        .zip(batch.values())
                        .map(|(number, value)| format!("{number} {}", text(value))),
                );
            }
            Read::Undecodable(bad) => found.push(format!(
                "{} {} ({})",
                bad.record,
                text(Some(&bad.bytes)),
                bad.error
            )),
            Read::Skipped => {}
            Read::Idle | Read::End => return None,
        }
        if !reader.has_pending() {
            return Some(found);
        }
    }
}

async fn rest(reader: &mut dyn SplitReader, limits: BatchLimits) -> Vec<String> {
    let mut found = Vec::new();
    while let Some(more) = turn(reader, limits).await {
        found.extend(more);
    }
    found
}

/// Replays as the pipeline does: up to the slice's count, and no read may come back empty.
async fn replay(
    source: &dyn Source,
    (from, first): &(Position, u64),
    to: &Position,
    records: u64,
    limits: BatchLimits,
) -> Vec<String> {
    let from = Some(from.clone());
    let to = to.clone();
    let tail = Hash::of(&[]);
    let slice = Slice {
        split: split(),
        from,
        to,
        first: *first,
        skipped: 0,
        records,
        gaps: 0,
        bytes: 0,
        tail,
        content: None,
    };
    let mut reader = source.replay(&slice).await.unwrap();
    let mut found = Vec::new();
    while found.len() < records as usize
        && let Some(more) = turn(reader.as_mut(), limits)
            .await
            .filter(|more| !more.is_empty())
    {
        found.extend(more);
    }
    found.truncate(records as usize);
    found
}

#[tokio::test]
async fn the_output_is_numbered_without_gaps_and_a_record_is_rejected_whole() {
    let mut reader = open(
        &[
            "a x b",
            GAP,
            "x",
            "c ! d !",
            "e",
            BAD,
            "f 123456789012345678901",
        ],
        &[words(), filter()],
        None,
    )
    .await;
    let too_long = "6 123456789012345678901 (record 6 of log: the steps made a record of 21 \
                    bytes, and the limit is 20)";
    let expected = [
        "0 a",
        "1 b",
        "2 c ! d ! (record 3 of log: filter: no)",
        "3 e",
        "4 BAD (undecodable)",
        "5 f",
        too_long,
    ];
    assert_eq!(rest(reader.as_mut(), limits(9)).await, expected);
}

#[tokio::test]
async fn restarts_and_replays_give_the_same_records_whatever_the_limits() {
    for seed in 0..100 {
        let random = &mut Rng::with_seed(seed);
        let records: Vec<_> = (0..30)
            .filter_map(|_| random.choice(["a", "bb c x dddd e", "x", "", "f !", GAP, BAD]))
            .collect();
        let any_limits = |random: &mut Rng| BatchLimits {
            bytes: random.usize(1..60),
            ..limits(random.u32(1..6))
        };
        let source = start(&records, &[words(), filter()], None).await;
        let mut reader = source.open(&split(), None).await.unwrap();
        let mut stops = vec![(reader.position(), 0)];
        let mut found = Vec::new();
        while let Some(more) = turn(reader.as_mut(), any_limits(random)).await {
            found.extend(more);
            stops.push((reader.position(), reader.next_record()));
            if random.bool() {
                reader = source
                    .open(&split(), Some(&reader.position()))
                    .await
                    .unwrap();
            }
        }
        assert_eq!(
            found,
            rest(
                source.open(&split(), None).await.unwrap().as_mut(),
                limits(99)
            )
            .await,
            "seed {seed}"
        );
        for (index, from) in stops.iter().enumerate() {
            let (to, end) = random.choice(&stops[index..]).unwrap();
            let again = replay(source.as_ref(), from, to, end - from.1, any_limits(random)).await;
            assert_eq!(again, found[from.1 as usize..*end as usize], "seed {seed}");
        }
    }
}

#[tokio::test]
async fn steps_can_be_added_edited_and_removed_between_starts() {
    let records = ["a b", GAP, "c d e", "f g", "h x"];
    let starts: [(&[_], &[&str]); 5] = [
        (&[], &["0 a b"]),
        (&[], &[]),
        (&[words()], &["1 c", "2 d", "3 e"]),
        (&[filter()], &["4 f g"]),
        (&[], &["5 h x"]),
    ];
    let mut decided = None;
    for (index, (steps, expected)) in starts.into_iter().enumerate() {
        let mut reader = open(&records, steps, decided.as_ref()).await;
        assert_eq!(turn(reader.as_mut(), limits(1)).await.unwrap(), expected);
        assert_eq!(
            position::is_behind_steps(decided.insert(reader.position())),
            index >= 2
        );
    }
    let mut source = start(&records, &[], decided.as_ref()).await;
    assert_eq!(
        source
            .discover(&[(split(), decided.unwrap())].into())
            .await
            .unwrap(),
        []
    );
}

#[tokio::test]
async fn a_slice_from_before_the_steps_is_replayed_without_them() {
    let mut reader = open(&["a b"], &[], None).await;
    let from = (reader.position(), 0);
    let found = rest(reader.as_mut(), limits(1)).await;
    let source = start(&["a b"], &[words()], None).await;
    assert_eq!(
        replay(source.as_ref(), &from, &reader.position(), 1, limits(1)).await,
        found
    );
}

#[tokio::test]
async fn the_durable_position_does_not_change() {
    let mut reader = open(&["a b"], &[words()], None).await;
    rest(reader.as_mut(), limits(1)).await;
    assert_eq!(
        reader.position().0.to_vec(),
        [
            b"\0weir-steps-1\0\x01\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0".as_slice(),
            &1_usize.to_le_bytes()
        ]
        .concat()
    );
}

#[tokio::test]
async fn a_filter_that_drops_everything_still_moves_position_and_time() {
    let mut reader = open(
        &[r#"{"t":2,"x":0}"#, r#"{"t":1,"x":0}"#, r#"{"t":3,"x":0}"#],
        &[filter()],
        None,
    )
    .await;
    assert!(matches!(reader.read(&limits(2)).await, Ok(Read::Skipped)));
    assert_eq!(
        (
            reader.event_times().unwrap().of_read.iter().max(),
            reader.next_record()
        ),
        (Some(&2000), 0)
    );
    assert_eq!(
        position::of_source(&reader.position()).0.to_vec(),
        2_usize.to_le_bytes()
    );
}

#[tokio::test]
async fn only_records_that_pass_a_filter_on_the_time_move_it() {
    for (program, expected) in [
        (".t < 5", vec![2000]),
        (r#"."t" < 5"#, vec![2000]),
        (".total < 5", vec![2000, 9000]),
    ] {
        let mut reader = open(
            &[r#"{"t":2}"#, r#"{"t":9,"x":0}"#],
            &[filter(), filter_with(program)],
            None,
        )
        .await;
        reader.read(&limits(2)).await.unwrap();
        assert_eq!(reader.event_times().unwrap().of_read, expected, "{program}");
    }
}

#[tokio::test]
async fn each_output_keeps_the_time_and_metadata_of_its_input() {
    let records = [
        r#"{"t":9,"x":0}"#,
        r#"{ "t": 1 }"#,
        r#"{"t":8,"!":0}"#,
        r#"{"t":2,"long":"123456789", "a":0}"#,
        "{}",
    ];
    let mut reader = open(&records, &[filter(), words()], None).await;
    let mut found = Vec::new();
    for _ in 0..6 {
        let Read::Batch(batch) = reader.read(&limits(3)).await.unwrap() else {
            continue;
        };
        for (index, time) in (0..).zip(&reader.event_times().unwrap().of_batch) {
            let metadata = batch.metadata(index).unwrap();
            assert_eq!((metadata.timestamp, metadata.headers.len()), (7, 1));
            found.push((
                records
                    .iter()
                    .position(|record| *record == text(metadata.key))
                    .unwrap(),
                time.clone().ok().map(|(ms, _)| ms),
            ));
        }
    }
    assert_eq!(
        found,
        [&[(1, Some(1000)); 4][..], &[(3, Some(2000)), (4, None)]].concat()
    );
}

#[tokio::test]
async fn an_error_names_its_step() {
    let steps = Steps {
        before: vec![words(), Arc::new(format::step(Format::Csv, &[]))],
        ..Steps::default()
    };
    assert!(
        steps
            .inputs(&JSON)
            .await
            .unwrap_err()
            .message
            .starts_with("format: JSON has no fixed columns")
    );
}

#[tokio::test]
async fn the_reader_says_at_which_stage_each_record_was_refused() {
    let mut reader = open(
        &["no!", BAD, "fine", "far too long for the sinks", "no!"],
        &[filter()],
        None,
    )
    .await;
    let mut stages = Vec::new();
    loop {
        match reader.read(&limits(10)).await.unwrap() {
            Read::Undecodable(_) => stages.push(reader.refusal_stage()),
            Read::Batch(_) | Read::Skipped => {}
            Read::Idle | Read::End => break,
        }
    }
    assert_eq!(
        stages,
        [
            Stage::BeforeSteps,
            Stage::Undecoded,
            Stage::AfterSteps,
            Stage::BeforeSteps
        ]
    );
}
