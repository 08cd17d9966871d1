//! Answers that are lost, late, or ask for a pause.

use std::time::Duration;

use weir_tests::host::{Host, eventually};
use weir_tests::soak::size;
use weir_tests::webhook::Reply;

use super::fixture::{Keys, PARTS, Pipeline, USUAL, WITH_LETTERS};

/// If the pauses grew from one lost answer to the next, a hundred parts would take ten minutes.
#[tokio::test(flavor = "multi_thread")]
async fn pauses_stay_short_when_every_fifth_answer_is_lost() {
    let parts = size(100, 1_000);
    let mut pipeline = Pipeline::new(Keys {
        config: "max_records: 2",
        ..USUAL
    });
    pipeline.add_file(0..2 * parts);
    pipeline.webhook.reply(|number, _| {
        if number.is_multiple_of(5) {
            Reply::DropAnswer
        } else {
            Reply::Accept
        }
    });
    let host = Host::start(&pipeline.config, &[]);
    for goal in (100..=parts).step_by(100) {
        eventually("a hundred more parts have arrived", async || {
            pipeline.webhook.count() >= 2 * goal
        })
        .await;
    }
    let end = host.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    pipeline.assert_done();
    assert_eq!(
        pipeline.repeats(),
        pipeline.webhook.requests().len() / 5,
        "only the parts without an answer are repeated"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn no_repeat_comes_before_retry_after() {
    let pipeline = Pipeline::with_files(USUAL);
    let header = |name, value: &str| (name, value.to_owned());
    let by_date = vec![
        header("date", "Sun, 06 Nov 1994 08:49:37 GMT"),
        header("retry-after", "Sun, 06 Nov 1994 08:49:39 GMT"),
    ];
    pipeline.webhook.reply(move |number, _| match number {
        2 => Reply::Answer(429, vec![("retry-after", "2".to_owned())], String::new()),
        5 => Reply::Answer(503, by_date.clone(), String::new()),
        _ => Reply::Accept,
    });
    pipeline.finish().await;
    let requests = pipeline.webhook.requests();
    for pair in [&requests[1..3], &requests[4..6]] {
        let pause = pair[1].at - pair[0].at;
        assert!(
            pair[0].key == pair[1].key && pause >= Duration::from_secs(2),
            "{pause:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_passing_failure_of_any_kind_drops_nothing_and_a_redirect_is_not_followed() {
    let pipeline = Pipeline::with_files(WITH_LETTERS);
    let mut failures = vec![
        Reply::status(403, ""),
        Reply::status(422, "Idempotency-Key is already used"),
        Reply::status(408, ""),
        Reply::status(409, ""),
        Reply::Answer(
            307,
            vec![("location", pipeline.webhook.url("/elsewhere"))],
            String::new(),
        ),
        Reply::Answer(
            200,
            vec![("x-clickhouse-exception-code", "241".to_owned())],
            "Code: 241".to_owned(),
        ),
    ];
    pipeline.webhook.reply(move |number, _| {
        if number.is_multiple_of(2) {
            Reply::Accept
        } else {
            failures.pop().unwrap_or(Reply::Accept)
        }
    });
    pipeline.finish().await;
    assert_eq!(pipeline.repeats(), PARTS);
    assert!(
        pipeline
            .webhook
            .requests()
            .iter()
            .all(|request| request.path == "/orders")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_without_an_answer_times_out_and_is_repeated() {
    let pipeline = Pipeline::with_files(Keys {
        config: "max_records: 10, timeout: 2s",
        ..USUAL
    });
    pipeline.webhook.reply(|number, _| {
        if number == 2 {
            Reply::Hold
        } else {
            Reply::Accept
        }
    });
    let log = pipeline.finish().await;
    assert!(
        pipeline.repeats() > 0 && !log.contains("plugin-timeout"),
        "{log}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_answer_that_breaks_off_is_named_with_its_status_and_repeated() {
    let pipeline = Pipeline::with_files(Keys {
        config: "max_records: 10, timeout: 5s",
        ..USUAL
    });
    let short = || {
        Reply::Answer(
            200,
            vec![("content-length", "9".to_owned())],
            "ok".to_owned(),
        )
    };
    pipeline
        .webhook
        .reply(move |number, _| if number == 2 { short() } else { Reply::Accept });
    let log = pipeline.finish().await;
    assert!(
        log.contains("responded with 200, but the response is incomplete"),
        "{log}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn redirects_are_followed_only_within_the_server() {
    let pipeline = Pipeline::with_files(Keys {
        config: "max_records: 10, redirects: true",
        ..USUAL
    });
    let (other, to) = (weir_tests::webhook::Webhook::start(), |status, place| {
        Reply::Answer(status, vec![("location", place)], String::new())
    });
    let elsewhere = other.url("/orders/");
    pipeline.webhook.reply(
        move |number, request| match (number, request.path.as_str()) {
            (1, _) => to(307, elsewhere.clone()),
            (_, "/orders") => to(308, "/orders/".to_owned()),
            _ => Reply::Accept,
        },
    );
    assert!(
        pipeline
            .finish()
            .await
            .contains("does not follow this kind of redirect")
            && other.requests().is_empty()
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_early_success_counts_only_after_a_lost_answer_or_by_its_key() {
    assert_eq!(posts_to_an_early_server("").await, Some(4));
    assert_eq!(
        posts_to_an_early_server("accept_early: true").await,
        Some(1)
    );
}

/// The server answers each request after its head, but reads the third one whole and drops the
/// connection.
async fn posts_to_an_early_server(keys: &str) -> Option<usize> {
    use std::io::{BufRead as _, BufReader, Write as _};
    let (project, listener) = (
        weir_tests::project::Project::default(),
        std::net::TcpListener::bind("127.0.0.1:0").unwrap(),
    );
    project.write("in.txt", "x".repeat(15 << 20) + "\n");
    let sink = format!(
        "plugin: http, config: {{ url: 'http://{}/', keys_kept: 24h, {keys} }}",
        listener.local_addr().unwrap()
    );
    project.write(
        "weir.yaml",
        format!(
            "pipelines: {{ a: {{ source: {{ file: {{ path: in.txt, max_record_bytes: 16MiB }} }}, \
             sinks: {{ out: {{ {sink} }} }} }} }}"
        ),
    );
    let (sender, posts) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        let mut count = 0;
        for mut socket in listener.incoming().flatten().take(20) {
            let mut lines = BufReader::new(socket.try_clone().unwrap())
                .lines()
                .map_while(Result::ok);
            count += lines
                .by_ref()
                .take_while(|line| !line.is_empty())
                .filter(|line| line.starts_with("POST"))
                .count();
            if count == 3 {
                lines.next();
            } else {
                socket
                    .write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\nconnection: close\r\n\r\n")
                    .ok();
                sender.send((count, socket)).ok();
            }
        }
    });
    project.run(0).await;
    posts.try_iter().map(|(count, _)| count).max()
}
