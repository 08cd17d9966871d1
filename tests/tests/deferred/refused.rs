//! Parts that the target will never take.

use std::fs;

use weir_tests::compare::Comparison;
use weir_tests::host::{Host, says, weir};
use weir_tests::letters;
use weir_tests::webhook::Reply;

use super::fixture::{Keys, Pipeline, RECORDS, USUAL, WITH_LETTERS, record};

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
    let keys = Keys {
        source: "file: { path: in/*, format: json, follow: true }",
        checkpoint: "interval: 1h, records: 60",
        ..USUAL
    };
    let pipeline = refusing(keys, &[25]);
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
    host.runs_until("all parts arrive", async || {
        pipeline.webhook.count() == RECORDS
    })
    .await;
    host.terminate();
    let end = host.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    pipeline.assert_done();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crash_leaves_each_record_at_the_target_or_as_one_dead_letter() {
    // The second commit, and the second checkpoint, are those of the dead letters.
    for (point, is_refused) in [
        ("ledger.late-letters.before", false),
        ("ledger.late-letters.after", true),
        ("ledger.decide.before:2", true),
        ("ledger.decide.after:2", true),
        ("sink.commit.after:2", true),
    ] {
        let pipeline = refusing(WITH_LETTERS, &[25]);
        pipeline.project.crash_at(point).await;
        pipeline.webhook.accept();
        pipeline.project.run(0).await;
        let refused = if is_refused { 20..30 } else { 0..0 };
        let missing = refused.end - refused.start;
        let expected = Comparison {
            found: RECORDS - missing,
            missing,
            duplicated: 0,
        };
        assert_eq!(
            pipeline.webhook.compare(&pipeline.read),
            expected,
            "{point}"
        );
        let letters = letters::in_folder(&pipeline.project.join("refused"));
        let mut values = Vec::from_iter(letters.iter().map(|letter| letter.value()));
        values.sort();
        let records = refused.map(|id| record(id).into_bytes());
        assert_eq!(values, Vec::from_iter(records), "{point}");
        for letter in &letters {
            says(letter.reason(), &["an order lacks its price"]);
        }
        assert_eq!(delivered(&pipeline).await, expected.found, "{point}");
    }
}

/// The number in the column DELIVERED of `weir status`.
async fn delivered(pipeline: &Pipeline) -> u64 {
    let status = pipeline.command(&["status", "orders"]).await.stdout;
    let mut lines = status.lines();
    let column = lines.next().unwrap().find("DELIVERED").unwrap();
    let cells = &lines.next().unwrap()[column..];
    cells.split_whitespace().next().unwrap().parse().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn without_dead_letters_each_refused_part_is_a_question() {
    let pipeline = refusing(USUAL, &[15, 35]);
    for stored in [10, 20] {
        says(
            &pipeline.project.run(5).await,
            &["no `dead_letter`", "--as skip"],
        );
        assert_eq!(pipeline.webhook.count(), stored);
        pipeline.project.answer("skip").await;
    }
    pipeline.project.run(0).await;
    let expected = Comparison {
        found: RECORDS - 20,
        missing: 20,
        duplicated: 0,
    };
    assert_eq!(pipeline.webhook.compare(&pipeline.read), expected);
    assert_eq!(delivered(&pipeline).await, RECORDS - 20);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_part_waits_until_the_limit_on_dead_letters_allows_it() {
    let more = WITH_LETTERS
        .more
        .replace("plugin:", "stop_after: 15, plugin:");
    let keys = Keys {
        more: &more,
        ..USUAL
    };
    let pipeline = refusing(keys, &[15, 35]);
    says(&pipeline.project.run(5).await, &["`stop_after: 15`"]);
    pipeline.configure(WITH_LETTERS);
    pipeline.project.run(0).await;
    let letters = letters::in_folder(&pipeline.project.join("refused"));
    assert_eq!(
        (letters.len(), pipeline.webhook.count()),
        (20, RECORDS - 20)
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
    says(&pipeline.project.run(5).await, &["lower `max_bytes`"]);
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
async fn a_run_that_only_makes_dead_letters_fails() {
    let pipeline = refusing(
        Keys {
            config: "",
            ..WITH_LETTERS
        },
        &[25],
    );
    says(
        &pipeline.project.run(5).await,
        &["60 of them dead letters", "rejected every part"],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_key_that_fails_too_needs_another_answer() {
    let pipeline = Pipeline::with_files(USUAL);
    let mut failed = Vec::new();
    pipeline.webhook.reply(move |_, request| {
        let is_first_part = request.lines().any(|line| line == record(0).as_bytes());
        if is_first_part && failed.len() < 2 && !failed.contains(&request.key) {
            failed.push(request.key.clone());
        }
        match failed.contains(&request.key) {
            true => Reply::status(500, "as before"),
            false => Reply::Accept,
        }
    });
    for round in ["first", "second"] {
        let mut host = Host::start_as(round, &pipeline.config, &[], &[]);
        host.asks(&pipeline.config, "new-key").await;
        assert!(host.kill().await);
        pipeline.project.answer("new-key").await;
        pipeline.project.crash_at("ledger.question.after").await;
    }
    pipeline.finish().await;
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
    host.asks(&pipeline.config, "new-key").await;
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
