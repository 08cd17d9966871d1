//! `weir replay` of the records of refused parts.

use weir_tests::host::{says, weir};
use weir_tests::webhook::Reply;

use super::fixture::{Keys, Pipeline, RECORDS, WITH_LETTERS, record};

fn refusing(config: &str) -> Pipeline {
    let pipeline = Pipeline::with_files(Keys {
        config,
        ..WITH_LETTERS
    });
    pipeline.webhook.reply(|_, request| {
        if request.text().contains(&record(27)) {
            Reply::status(400, "")
        } else {
            Reply::Accept
        }
    });
    pipeline
}

#[tokio::test(flavor = "multi_thread")]
async fn a_part_with_dead_letters_is_not_repeated_after_a_crash() {
    let pipeline = refusing("max_records: 10, split: true");
    pipeline.project.crash_at("sink.commit.after").await;
    pipeline
        .files("mark")
        .iter()
        .for_each(|mark| std::fs::remove_file(mark).unwrap());
    pipeline.webhook.accept();
    pipeline.project.run(0).await;
    assert_eq!(pipeline.webhook.count(), RECORDS - 1);
    pipeline.command(&["replay", "orders"]).await;
    pipeline.assert_done();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_part_that_may_be_stored_needs_a_flag() {
    let (pipeline, with_flag) = (
        refusing("max_records: 10"),
        ["replay", "orders", "--accept", "maybe-stored"],
    );
    pipeline.project.run(0).await;
    says(
        &weir(&pipeline.config, &with_flag[..2]).await.stderr,
        &["skipped 10;", "--accept maybe-stored"],
    );
    says(
        &weir(&pipeline.config, &with_flag).await.stderr,
        &["rejected 10 records again"],
    );
    pipeline.webhook.accept();
    pipeline.command(&with_flag).await;
    pipeline.assert_done();
}
