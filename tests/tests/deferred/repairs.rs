//! A spool is lost when some of its parts have arrived. The repair must cut the same parts,
//! whatever the configuration says by then.

use std::fs;

use weir_tests::host::says;
use weir_tests::kafka::{Kafka, Record};
use weir_tests::letters::{self, cut_off};
use weir_tests::pipeline::letters_into_files;
use weir_tests::webhook::Webhook;
use weir_tests::{orders, window};

use super::fixture::{Keys, Pipeline, RECORDS, REPAIR, USUAL, record};

const VALIDATING: &str = "file: { path: in/*, format: json, validate: true }";

#[derive(Clone, Copy)]
enum Harm {
    Delete,
    FlipByte,
    Truncate,
}

/// Other lanes, smaller batches and smaller parts.
fn edited(keys: Keys<'_>) -> Keys<'_> {
    Keys {
        lanes: keys.lanes + 1,
        checkpoint: "interval: 1h, records: 7",
        config: "max_records: 3, max_bytes: 500",
        ..keys
    }
}

/// Crashes after the third part, harms the spools, and finishes with the keys `then`.
async fn repair(pipeline: &Pipeline, harm: Harm, then: Keys<'_>) {
    pipeline.project.crash_at("sink.send.after:3").await;
    assert!(
        pipeline.webhook.count() < pipeline.read.len(),
        "all records were sent before the crash"
    );
    for spool in pipeline.files("spool") {
        let mut bytes = fs::read(&spool).unwrap();
        let middle = bytes.len() / 2;
        match harm {
            Harm::Delete => fs::remove_file(spool).unwrap(),
            Harm::Truncate => fs::write(spool, &bytes[..middle]).unwrap(),
            Harm::FlipByte => {
                bytes[middle] ^= 1;
                fs::write(spool, bytes).unwrap();
            }
        }
    }
    pipeline.configure(then);
    let log = pipeline.finish().await;
    says(
        &log,
        &[
            REPAIR,
            if matches!(harm, Harm::Delete) {
                ".spool is missing"
            } else {
                ".spool is damaged"
            },
        ],
    );
    assert!(
        pipeline.repeats() > 0 && !log.contains("the target has lost"),
        "{log}"
    );
}

fn dead_letters() -> String {
    format!("  dead_letter: {{ {} }}", letters_into_files())
}

/// Every seventh record of its three files is cut off.
fn with_undecodable_records(keys: Keys<'_>) -> Pipeline {
    let mut pipeline = Pipeline::new(keys);
    for file in 0..3 {
        let mut text = Vec::new();
        for id in 20 * file..20 * (file + 1) {
            let line = if id % 7 == 3 {
                cut_off(id)
            } else {
                record(id).into_bytes()
            };
            if id % 7 != 3 {
                pipeline.read.add(&line);
            }
            text.extend(line.into_iter().chain(*b"\n"));
        }
        pipeline.project.write(&format!("in/{file}.jsonl"), text);
    }
    pipeline
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repair_of_dead_letters_repeats_their_keys() {
    let letters = Webhook::start();
    let more = format!("  dead_letter: {{ {} }}", letters.sink("max_records: 2"));
    let pipeline = with_undecodable_records(Keys {
        source: VALIDATING,
        config: "max_records: 100",
        more: &more,
        ..USUAL
    });
    pipeline.project.crash_at("sink.send.after:3").await;
    let sent = letters.requests().len();
    assert!((2..=3).contains(&sent), "{sent}");
    pipeline.delete_spools();
    says(&pipeline.finish().await, &[REPAIR]);
    assert_eq!(
        (letters.count(), letters.keys_with_two_bodies().len()),
        (RECORDS - pipeline.read.len(), 0)
    );
    assert_eq!(letters.requests().len(), letters.stored().len() + sent);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_or_damaged_spool_is_repaired_around_undecodable_records() {
    for harm in [Harm::Delete, Harm::FlipByte, Harm::Truncate] {
        let more = dead_letters();
        let keys = Keys {
            source: VALIDATING,
            more: &more,
            ..USUAL
        };
        let pipeline = with_undecodable_records(keys);
        repair(&pipeline, harm, edited(keys)).await;
        assert_eq!(
            letters::in_folder(&pipeline.project.join("dead")).len() as u64,
            RECORDS - pipeline.read.len()
        );
    }
}

/// At this rate, a lane turns to the next split after about 64 records. A repair reads each split
/// whole.
#[tokio::test(flavor = "multi_thread")]
async fn the_parts_of_interleaved_splits_do_not_depend_on_their_turns() {
    let keys = Keys {
        source: "generate: { records: 450, splits: 3, rate: 200 }",
        config: "max_records: 50",
        ..USUAL
    };
    let pipeline = Pipeline {
        read: orders::first(450).await,
        ..Pipeline::new(keys)
    };
    repair(
        &pipeline,
        Harm::Delete,
        edited(Keys {
            source: "generate: { records: 450, splits: 3 }",
            ..keys
        }),
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repair_behind_a_window_gives_the_same_parts() {
    let steps = window::yaml("drop");
    let keys = Keys {
        more: &steps,
        ..USUAL
    };
    let mut pipeline = Pipeline::new(keys);
    let orders = || {
        (0..120).map(|id| window::Order {
            id,
            second: 10 * id,
            product: id % 3,
        })
    };
    pipeline.project.write(
        "in/orders.jsonl",
        orders()
            .map(|order| format!("{order}\n"))
            .collect::<String>(),
    );
    window::rows(orders())
        .iter()
        .for_each(|row| pipeline.read.add(row.as_bytes()));
    repair(&pipeline, Harm::Delete, edited(keys)).await;
}

/// One generation repairs a transaction at most three times.
#[tokio::test(flavor = "multi_thread")]
async fn five_generations_in_a_row_lose_the_spool_of_one_transaction() {
    let pipeline = Pipeline::with_files(USUAL);
    for generation in 1..=5 {
        pipeline
            .project
            .crash_at(&format!("sink.send.after:{generation}"))
            .await;
        pipeline.delete_spools();
        pipeline.configure(Keys {
            lanes: 1 + generation % 2,
            config: &format!("max_records: {}", generation + 1),
            ..USUAL
        });
    }
    let log = pipeline.finish().await;
    assert_eq!(
        (log.matches(REPAIR).count(), pipeline.repeats()),
        (5, 1 + 2 + 3 + 4 + 5),
        "{log}"
    );
}

mod with_vrl {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_repair_behind_a_filter_gives_the_same_parts() {
        let keys = Keys {
            more: "  steps: [filter: .a == 1]",
            ..USUAL
        };
        let mut pipeline = Pipeline::with_files(keys);
        pipeline.read = pipeline.read.same_hashes();
        (0..RECORDS)
            .filter(|id| !id.is_multiple_of(3))
            .for_each(|id| pipeline.read.add(record(id).as_bytes()));
        repair(&pipeline, Harm::Delete, edited(keys)).await;
    }
}

mod servers_long {
    use super::*;

    /// The marker of each Kafka transaction leaves a gap in the offsets.
    #[tokio::test(flavor = "multi_thread")]
    async fn partitions_with_gaps_and_undecodable_records_give_the_same_parts_again() {
        let kafka = Kafka::shared();
        let (topic, more) = (kafka.topic(3), dead_letters());
        let source = kafka.source(&format!(
            "topics: [{topic}], format: json, validate: true, follow: false"
        ));
        let keys = Keys {
            source: &source,
            more: &more,
            ..USUAL
        };
        let mut pipeline = Pipeline::new(keys);
        let in_turn = |id: u64, value: String| Record {
            partition: (id % 3) as i32,
            ..Record::of(value)
        };
        for first in [0, 20, 40] {
            let label = kafka.write_open(
                &topic,
                (first..first + 20).map(|id| in_turn(id, record(id))),
            );
            kafka.end(&label, true);
            kafka.write(&topic, [in_turn(first, "{".to_owned())]);
        }
        (0..RECORDS).for_each(|id| pipeline.read.add(record(id).as_bytes()));
        repair(&pipeline, Harm::Delete, edited(keys)).await;
        assert_eq!(letters::in_folder(&pipeline.project.join("dead")).len(), 3);
    }
}
