//! Filters, maps, formats and step plugins in a running pipeline.

use std::time::Duration;

use serde_json::{Value, json};
use weir_tests::compare::{Comparison, Records, temporary_files};
use weir_tests::host::{Host, eventually};
use weir_tests::moments::Moments;
use weir_tests::{letters, orders, paths};

use super::fixture::{JSON, LINES, Pipeline, files};

#[tokio::test(flavor = "multi_thread")]
async fn a_filter_and_a_map_lose_nothing_and_double_nothing_when_the_host_is_killed() {
    const RECORDS: u64 = 30_000;
    const RATE: &str = ", rate: 300";
    let steps =
        r#"steps: [filter: 'to_int!(.quantity) >= 3', map: '. = [{"bill": .id}, {"ship": .id}]']"#;
    let pipeline =
        Pipeline::with_vrl(&format!("generate: {{ records: {RECORDS}{RATE} }}"), steps).await;
    let mut moments = Moments::new("kills behind steps");
    for _ in 0..5 {
        let before = pipeline.lines("out").len();
        let mut host = Host::start(&pipeline.config, &[]);
        eventually("the host has written more", async || {
            pipeline.lines("out").len() > before
        })
        .await;
        tokio::time::sleep(moments.within(Duration::from_millis(200))).await;
        assert!(host.kill().await);
    }
    pipeline.edit(RATE, "");
    pipeline.succeeds(&["run"]).await;

    let mut expected = Records::default();
    orders::each(RECORDS, |line| {
        let order: Value = serde_json::from_slice(line).unwrap();
        if order["quantity"].as_u64().unwrap() >= 3 {
            for key in ["bill", "ship"] {
                expected.add(json!({ key: order["id"] }).to_string().as_bytes());
            }
        }
    })
    .await;
    assert!(
        (1..2 * RECORDS).contains(&expected.len()),
        "the filter must pass some orders and drop others"
    );
    let (out, mut written) = (pipeline.project.join("out"), expected.same_hashes());
    written.add_folder(&out, None);
    assert_eq!(
        expected.compare(&written),
        Comparison {
            found: expected.len(),
            missing: 0,
            duplicated: 0
        }
    );
    assert_eq!(temporary_files(&out), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_map_can_be_added_edited_and_removed_between_runs() {
    let pipeline = Pipeline::with_vrl(JSON, "steps: []").await;
    let mut before = "steps: []";
    for (id, steps) in [
        before,
        "steps: [map: '. = [., .]']",
        "steps: [map: .new = true]",
        before,
    ]
    .into_iter()
    .enumerate()
    {
        pipeline.edit(std::mem::replace(&mut before, steps), steps);
        pipeline.append("a", format!("{{\"id\":{id}}}\n"));
        pipeline.succeeds(&["run"]).await;
    }
    assert_eq!(
        pipeline.lines("out"),
        [
            r#"{"id":0}"#,
            r#"{"id":1}"#,
            r#"{"id":1}"#,
            r#"{"id":2,"new":true}"#,
            r#"{"id":3}"#
        ]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn json_becomes_csv_files_with_a_header() {
    let pipeline = Pipeline::new(JSON, "steps: [format: { to: csv, columns: [id, name] }]");
    pipeline.append(
        "a",
        format!(
            "{}\n{}\n",
            json!({ "id": 1, "name": "a, \"b\"", "other": 0 }),
            json!({ "id": 2 })
        ),
    );
    pipeline.edit("interval: 50ms", "interval: 1m");
    pipeline.succeeds(&["run"]).await;
    assert_eq!(
        pipeline.lines("out"),
        [r#"1,"a, ""b""""#, r"2,\N", "id,name"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rejected_record_stops_the_pipeline_until_it_has_dead_letters() {
    let pipeline = Pipeline::with_vrl(
        JSON,
        "steps: [filter: .n != 0, map: .seen = true, map: '.n = to_int!(.n)']",
    )
    .await;
    pipeline.append(
        "a",
        "{\"n\":0}\n{\"n\":\"1\"}\n{\"n\":\"two\"}\n{\"n\":3}\n",
    );
    pipeline
        .ends(
            &["run"],
            5,
            &["step-rejected", "record 2 of", "to_int", "`dead_letter`"],
        )
        .await;
    pipeline.edit(
        "steps: [",
        &format!("dead_letter: {}\n    steps: [", files("dead")),
    );
    pipeline.succeeds(&["run"]).await;
    assert_eq!(
        pipeline.lines("out"),
        [r#"{"n":1,"seen":true}"#, r#"{"n":3,"seen":true}"#]
    );
    let [letter] = letters::in_folder(&pipeline.project.join("dead"))
        .try_into()
        .unwrap();
    // The letter's number counts the output, and its reason names the input.
    assert_eq!(
        (letter.record(), letter.value()),
        (1, br#"{"n":"two"}"#.to_vec())
    );
    assert!(letter.reason().contains("record 2 of"), "{letter:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_column_of_format_that_no_record_has_is_a_question() {
    const MESSAGE: &str = "step 1 (format) reads the field `prize`, but no record has it";
    let pipeline = Pipeline::new(JSON, "steps: [format: { to: csv, columns: [id, prize] }]");
    pipeline.append("a", "{\"id\":1,\"price\":2}\n");
    pipeline.ends(&["check", "--connect"], 0, &[MESSAGE]).await;
    pipeline
        .ends(&["run"], 5, &[MESSAGE, "field-missing"])
        .await;
    assert_eq!(pipeline.lines("out"), [""; 0]);
    pipeline.project.answer("accept").await;
    pipeline.ends(&["run"], 0, &[]).await;
    assert_eq!(pipeline.lines("out"), [r"1,\N", "id,prize"]);

    pipeline.edit("prize]", "prize, Price]");
    pipeline.append("b", "{\"id\":2,\"price\":3}\n");
    pipeline
        .ends(&["run"], 5, &["`Price`", "field-missing"])
        .await;
    pipeline.edit("Price", "price");
    pipeline.ends(&["run"], 0, &[]).await;
    assert!(pipeline.lines("out").contains(&r"2,\N,3".to_owned()));

    pipeline.edit("price]", "price, tax]");
    pipeline.append("c", "{\"id\":3,\"price\":4}\n");
    pipeline.ends(&["run"], 5, &["`tax`"]).await;
    pipeline.project.answer("accept").await;
    pipeline.ends(&["run"], 0, &[]).await;
    assert!(pipeline.lines("out").contains(&r"3,\N,4,\N".to_owned()));
}

mod with_all_plugins {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn steps_in_rust_and_python_split_lines_into_words() {
        for plugin in ["words-rust", "words-python"] {
            let keys = format!(
                "steps: [{{ plugin: {plugin}, config: {{ min_length: 2 }} }}]\ndead_letter: {}",
                files("dead")
            );
            let pipeline = Pipeline::new(LINES, &keys);
            pipeline.edit(
                paths::steps().to_str().unwrap(),
                paths::guests().to_str().unwrap(),
            );
            pipeline.append("a", b"a low dam\n\xff\nriver\n");
            pipeline.succeeds(&["run"]).await;
            assert_eq!(
                pipeline.lines("out"),
                ["dam", "low", "river"].map(|word| json!({ "word": word }).to_string()),
                "{plugin}"
            );
            let [letter] = letters::in_folder(&pipeline.project.join("dead"))
                .try_into()
                .unwrap();
            assert_eq!(letter.value(), b"\xff", "{plugin}");
        }
    }
}
