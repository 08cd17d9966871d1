//! A refused part is split, but only if none of its records can be at the target.

use weir_tests::compare::Comparison;
use weir_tests::host::says;
use weir_tests::letters;
use weir_tests::webhook::Reply;

use super::fixture::{Keys, Pipeline, RECORDS, REPAIR, WITH_LETTERS, record};
use super::refused::refusing;

const SPLIT: Keys<'static> = Keys {
    config: "max_records: 10, split: true",
    ..WITH_LETTERS
};

/// These records are dead letters, and each other one has arrived once.
#[track_caller]
fn assert_refused(pipeline: &Pipeline, ids: impl IntoIterator<Item = u64>) {
    let mut values: Vec<_> = letters::visible_in_folder(&pipeline.project.join("refused"))
        .iter()
        .map(|letter| letter.value())
        .collect();
    values.sort();
    assert_eq!(
        values,
        ids.into_iter()
            .map(|id| record(id).into_bytes())
            .collect::<Vec<_>>()
    );
    let missing = values.len() as u64;
    assert_eq!(
        pipeline.webhook.compare(&pipeline.read),
        Comparison {
            found: RECORDS - missing,
            missing,
            duplicated: 0
        }
    );
    assert!(pipeline.webhook.keys_with_two_bodies().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn one_bad_record_costs_one_record() {
    let pipeline = refusing(SPLIT, &[10, 24, 25, 59]);
    says(
        &pipeline.project.run(0).await,
        &["60 records read, 4 of them dead letters"],
    );
    assert_refused(&pipeline, [10, 24, 25, 59]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_part_that_is_too_large_arrives_in_pieces_and_in_order() {
    let mut pipeline = Pipeline::new(SPLIT);
    pipeline.add_file(0..RECORDS);
    pipeline.webhook.reply(|_, request| {
        if request.lines().count() > 3 {
            Reply::status(413, "")
        } else {
            Reply::Accept
        }
    });
    pipeline.finish().await;
    let bodies: String = pipeline
        .webhook
        .stored()
        .iter()
        .map(|request| request.text())
        .collect();
    assert!(bodies.lines().eq((0..RECORDS).map(record)), "{bodies}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_host_obeys_a_noted_split_and_makes_none_of_its_own() {
    // The first note says that the target was reached.
    for (point, refused) in [
        ("ledger.note.before:2", 20..30),
        ("ledger.note.after:2", 25..30),
    ] {
        let pipeline = refusing(SPLIT, &[27]);
        pipeline.project.crash_at(point).await;
        pipeline.project.run(0).await;
        assert_refused(&pipeline, refused);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repair_sends_the_halves_although_the_target_would_now_take_the_whole() {
    let pipeline = refusing(SPLIT, &[27]);
    pipeline.project.crash_at("sink.send.after:4").await;
    assert_eq!(pipeline.webhook.count(), 25);
    pipeline.delete_spools();
    pipeline.webhook.accept();
    says(&pipeline.finish().await, &[REPAIR]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_part_stays_whole_after_a_lost_answer() {
    let pipeline = Pipeline::with_files(SPLIT);
    pipeline.webhook.reply(|number, _| match number {
        3 => Reply::DropAnswer,
        4 => Reply::status(422, "the schema has changed"),
        _ => Reply::Accept,
    });
    says(
        &pipeline.finish().await,
        &[
            "the response to an earlier attempt was lost",
            "10 of them dead letters",
        ],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_success_with_failed_items_makes_dead_letters_of_the_whole_part() {
    for body in [
        r#"{"errors":true,"items":[{"index":{"status":201}},{"index":{"status":400}}]}"#,
        r#"{"took":1, "errors" : true}"#,
    ] {
        let pipeline = Pipeline::with_files(SPLIT);
        pipeline.webhook.reply(move |number, _| {
            if number == 3 {
                Reply::status(200, body)
            } else {
                Reply::Accept
            }
        });
        pipeline.project.run(0).await;
        assert_refused(&pipeline, 20..30);
    }
}
