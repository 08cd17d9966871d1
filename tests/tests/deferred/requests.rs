//! The requests as the target gets them.

use std::collections::BTreeSet;

use weir_tests::host::{says, weir};
use weir_tests::pipeline::edit;
use weir_tests::soak::size;

use super::fixture::{Keys, PARTS, Pipeline, USUAL, record};

#[tokio::test(flavor = "multi_thread")]
async fn each_part_is_posted_in_order_with_a_quoted_uuid() {
    let pipeline = Pipeline::with_files(USUAL);
    pipeline.finish().await;
    let requests = pipeline.webhook.requests();
    assert_eq!(requests.len(), PARTS);
    for (first, request) in (0..).step_by(10).zip(&requests) {
        let body: String = (first..first + 10).map(|id| record(id) + "\n").collect();
        assert_eq!(
            (request.method.as_str(), request.header("content-type")),
            ("POST", Some("application/x-ndjson"))
        );
        assert_eq!(
            (request.header("content-length"), request.text()),
            (Some(body.len().to_string().as_str()), body.clone())
        );
        let key = request.header("idempotency-key").unwrap();
        let shape: String = key
            .chars()
            .map(|letter| {
                if matches!(letter, '0'..='9' | 'a'..='f') {
                    'x'
                } else {
                    letter
                }
            })
            .collect();
        assert_eq!(
            (shape.as_str(), key.chars().nth(15)),
            ("\"xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx\"", Some('8'))
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_record_slices_fill_whole_parts() {
    let part = size(100, 1_000);
    let mut pipeline = Pipeline::new(Keys {
        config: &format!("max_records: {part}"),
        ..USUAL
    });
    (0..4 * part).for_each(|id| pipeline.add_file(id..id + 1));
    pipeline.finish().await;
    assert_eq!(
        pipeline
            .webhook
            .requests()
            .iter()
            .map(|request| request.lines().count() as u64)
            .collect::<Vec<_>>(),
        [part; 4]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn no_body_exceeds_max_bytes_unless_its_record_does() {
    let source = "file: { path: in/*, format: json, max_record_bytes: 4MiB }";
    for encoding in [
        "gzip: false",
        "gzip: true, chunked: true, method: PUT, key: { query: key }",
    ] {
        let mut pipeline = Pipeline::new(Keys {
            source,
            config: &format!("max_records: 50, max_bytes: 500, {encoding}"),
            ..USUAL
        });
        pipeline.add_file(0..100);
        // Longer than one write to a body.
        let long = format!("\"{}\"\n", "x".repeat(1_200_000));
        pipeline.read.add_lines(long.as_bytes());
        pipeline.project.write("in/long.jsonl", &long);
        pipeline.finish().await;
        for request in pipeline.webhook.requests() {
            assert!(
                request.body.len() <= 500 || request.body == long.as_bytes(),
                "{}",
                request.body.len()
            );
            let is_packed = request.method == "PUT";
            let encodings = (
                request.header("content-encoding"),
                request.header("transfer-encoding"),
            );
            assert_eq!(
                encodings,
                (is_packed.then_some("gzip"), is_packed.then_some("chunked"))
            );
            assert_eq!(
                (is_packed, request.path.starts_with("/orders?key=")),
                (encoding.contains("PUT"), is_packed)
            );
        }
    }
}

/// A committer's setup has no columns, so they must come from the spool.
#[tokio::test(flavor = "multi_thread")]
async fn each_csv_body_has_the_header_also_after_a_crash() {
    let pipeline = Pipeline::new(Keys {
        source: "file: { path: in/*, format: csv }",
        config: "max_records: 2",
        ..USUAL
    });
    pipeline
        .project
        .write("in/a.csv", "id,note\n1,a\n2,\"b\nc\"\n3,d\n");
    pipeline.project.crash_at("sink.send.after").await;
    pipeline.project.run(0).await;
    let bodies: Vec<String> = pipeline
        .webhook
        .requests()
        .iter()
        .map(|request| request.text())
        .collect();
    assert_eq!(
        bodies,
        [
            "id,note\n1,a\n2,\"b\nc\"\n",
            "id,note\n1,a\n2,\"b\nc\"\n",
            "id,note\n3,d\n"
        ]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn text_of_records_adds_no_header_and_changes_no_url() {
    let text =
        "\r\nX-Evil: 1\r\n\r\n0\r\n\r\nPOST /other?key=1 HTTP/1.1\r\nContent-Length: 0\r\n\r\n";
    for (chunked, length) in [(false, "content-length"), (true, "transfer-encoding")] {
        let config = format!("body: record, key: {{ query: key }}, chunked: {chunked}");
        let pipeline = Pipeline::new(Keys {
            source: "file: { path: in/*, format: csv }",
            config: &config,
            ..USUAL
        });
        pipeline.project.write(
            "in/a?key=1&b=#.csv",
            format!("url,X-Evil\n\"{text}\",1\n/../other?key=${{HOME}},{{{{url}}}}\n"),
        );
        pipeline.project.run(0).await;
        let requests = pipeline.webhook.requests();
        assert_eq!(requests.len(), 2);
        says(
            &(requests[0].text() + &requests[1].text()),
            &["X-Evil: 1", "POST /other", "/../other?key=${HOME},{{url}}"],
        );
        for request in requests {
            let names: BTreeSet<&str> = request
                .headers
                .iter()
                .map(|(name, _)| name.as_str())
                .collect();
            assert_eq!(
                names,
                BTreeSet::from(["content-type", "host", "user-agent", length])
            );
            let key = request.path.strip_prefix("/orders?key=").unwrap();
            assert!(
                key.len() == 36
                    && key
                        .bytes()
                        .all(|byte| byte == b'-' || byte.is_ascii_hexdigit()),
                "{key}"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_takes_any_status_sends_no_record_and_names_a_missing_grant() {
    let pipeline = Pipeline::with_files(USUAL);
    pipeline.command(&["check", "--connect"]).await;
    assert!(pipeline.webhook.requests().is_empty());

    edit(
        &pipeline.config,
        &pipeline.webhook.grant(),
        "grant: { http: ['127.0.0.1:1'] }",
    );
    let end = weir(&pipeline.config, &["check", "--connect"]).await;
    assert_ne!(end.code, Some(0), "{end:?}");
    says(
        &(end.stdout + &end.stderr),
        &["grant", &pipeline.webhook.address],
    );
}
