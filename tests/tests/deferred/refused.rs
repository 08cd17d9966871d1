//! Parts that the target will never take.

use std::fs;

use weir_tests::compare::Comparison;
use weir_tests::host::{Host, says, weir};
use weir_tests::letters;
use weir_tests::webhook::Reply;

use super::fixture::{Keys, Pipeline, RECORDS, USUAL, files_below, record};

const SET_ASIDE: Keys<'static> = Keys {
    sink: "set_aside: { folder: ./refused, at_most: 1 }",
    ..USUAL
};

/// The target refuses each part with one of these records.
pub(super) fn refusing(keys: Keys<'_>, ids: &'static [u64]) -> Pipeline {
    let pipeline = Pipeline::with_files(keys);
    pipeline.webhook.reply(move |_, request| {
        let is_bad = ids.iter().any(|id| request.text().contains(&record(*id)));
        if is_bad {
            Reply::status(422, "an order lacks its price")
        } else {
            Reply::Accept
        }
    });
    pipeline
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_part_waits_with_the_answer_in_the_status() {
    let pipeline = refusing(USUAL, &[25]);
    let mut host = Host::start(&pipeline.config, &[]);
    host.runs_until("the part is repeated", async || pipeline.repeats() >= 2)
        .await;
    host.runs_until("the status has the answer", async || {
        let status = weir(&pipeline.config, &["status"]).await;
        (status.stdout + &status.stderr).contains("an order lacks its price")
    })
    .await;
    assert_eq!(
        pipeline.webhook.count(),
        20,
        "a later part has overtaken it"
    );

    pipeline.webhook.accept();
    let end = host.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    pipeline.assert_done();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crash_around_setting_a_part_aside_leaves_one_file() {
    for point in ["spool.set-aside.before", "spool.set-aside.after"] {
        let pipeline = refusing(SET_ASIDE, &[25]);
        pipeline.project.crash_at(point).await;
        pipeline.project.run(0).await;
        assert_eq!(
            pipeline.webhook.compare(&pipeline.read),
            Comparison {
                found: RECORDS - 10,
                missing: 10,
                duplicated: 0
            }
        );

        let (folder, key) = (
            pipeline.project.join("refused"),
            pipeline.webhook.requests()[2].key.clone().unwrap(),
        );
        assert_eq!(
            files_below(&folder),
            [folder.join(format!("{key}.jsonl"))],
            "{point}"
        );
        let letters = letters::visible_in_folder(&folder);
        let mut values: Vec<Vec<u8>> = letters.iter().map(|letter| letter.value()).collect();
        values.sort();
        assert_eq!(
            values,
            (20..30)
                .map(|id| record(id).into_bytes())
                .collect::<Vec<_>>()
        );
        assert!(
            letters
                .iter()
                .all(|letter| letter.reason().contains("an order lacks its price")),
            "{letters:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_part_waits_while_the_folder_has_its_most_files() {
    let pipeline = refusing(SET_ASIDE, &[15, 35]);
    let host = Host::start(&pipeline.config, &[]);
    host.says("`at_most` is 1").await;
    let files = files_below(&pipeline.project.join("refused"));
    assert_eq!((files.len(), pipeline.webhook.count()), (1, 20));

    fs::remove_file(&files[0]).unwrap();
    let end = host.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    assert_eq!(
        pipeline.webhook.compare(&pipeline.read),
        Comparison {
            found: RECORDS - 20,
            missing: 20,
            duplicated: 0
        }
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn after_413_a_lower_limit_applies_once_the_transaction_is_resolved_as_lost() {
    let pipeline = Pipeline::with_files(USUAL);
    pipeline.webhook.reply(|_, request| {
        if request.lines().count() > 4 {
            Reply::status(413, "")
        } else {
            Reply::Accept
        }
    });
    pipeline.project.crash_at("sink.send.after").await;

    // The limit alone changes nothing, because a smaller part would have a new key.
    pipeline.configure(Keys {
        config: "max_records: 4",
        ..USUAL
    });
    let mut host = Host::start(&pipeline.config, &[]);
    host.says("lower `max_bytes`").await;
    assert!(host.kill().await);
    assert_eq!(pipeline.webhook.count(), 0);

    let owed = weir(&pipeline.config, &["transactions", "orders", "--json"])
        .await
        .json();
    pipeline
        .command(&[
            "resolve",
            "orders",
            owed["transactions"][0]["label"].as_str().unwrap(),
            "--as",
            "lost",
            "--yes",
        ])
        .await;
    pipeline.finish().await;
    assert_eq!(pipeline.webhook.stored().len() as u64, RECORDS / 4);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_that_only_sets_parts_aside_fails() {
    let pipeline = refusing(
        Keys {
            config: "",
            ..SET_ASIDE
        },
        &[25],
    );
    says(
        &pipeline.project.run(5).await,
        &["60 set aside", "rejected every part"],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_gives_a_new_key_to_a_part_whose_error_the_target_remembers() {
    let pipeline = Pipeline::with_files(USUAL);
    let mut failed = None;
    pipeline.webhook.reply(move |_, request| {
        if *failed.get_or_insert(request.key.clone()) == request.key {
            Reply::status(500, "as before")
        } else {
            Reply::Accept
        }
    });
    let mut host = Host::start(&pipeline.config, &[]);
    host.runs_until("the part is repeated", async || pipeline.repeats() >= 2)
        .await;
    let key = pipeline.webhook.requests()[0].key.clone().unwrap();
    host.says(&key).await;
    host.says("--as new-key").await;
    assert!(host.kill().await);
    pipeline.project.answer("new-key").await;
    pipeline.project.crash_at("ledger.question.after").await;
    pipeline.project.crash_at("sink.send.after").await;
    pipeline.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_owed_to_an_address_that_never_answered() {
    let pipeline = Pipeline::with_files(USUAL);
    let closed = std::net::TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap()
        .to_string();
    fs::write(
        &pipeline.config,
        fs::read_to_string(&pipeline.config)
            .unwrap()
            .replace(&pipeline.webhook.address, &closed),
    )
    .unwrap();
    let mut host = Host::start(&pipeline.config, &[]);
    host.says("plugin-unavailable").await;
    assert!(host.kill().await);
    pipeline.configure(USUAL);
    pipeline.finish().await;
}
