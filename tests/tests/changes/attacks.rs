//! Sequences that could leave a wrong row. docs/reference/cdc.md says what holds in each.

use serde_json::json;
use weir_tests::changes::job::is_owed;
use weir_tests::changes::recorded;
use weir_tests::changes::replica::Replica as _;
use weir_tests::changes::workload::Table;
use weir_tests::emulator::Emulator;
use weir_tests::host::{Host, says};
use weir_tests::kafka::{Kafka, Record};
use weir_tests::{letters, pipeline};

use super::Stream;

const SOFT: &str = "__deleted boolean, primary key (id)";

#[tokio::test(flavor = "multi_thread")]
async fn the_repair_of_an_insert_comes_before_a_later_delete_of_its_partition() {
    let stream = Stream::hard(1);
    let doris = Emulator::start(&stream.project.folder("doris")).await;
    doris.create(
        "t",
        &Table {
            name: "t",
            keys: 1,
            columns: &[("id", "bigint", &[]), ("v", "text", &[])],
        },
        false,
    );
    // Without a version, only the order can keep the row away.
    let sink = doris.sink(json!({ "table": "t", "deleted": "__deleted" }));
    let config = stream.configure_with("metadata: {}, follow: true", &sink, "");
    doris.hold_commits("t").await;
    stream.send(0, 1, &[("c", 1, "old"), ("c", 2, "stays")]);
    let mut host = Host::start(&config, &[]);
    host.runs_until("the inserts are decided", async || {
        doris.unfinished().await > 0 && is_owed(&config, "copy").await
    })
    .await;
    stream.send(0, 2, &[("d", 1, "")]);
    assert!(host.kill().await);
    doris.lose_transactions().await;
    stream.configure_with("metadata: {}", &sink, "");
    says(
        &stream.project.run(0).await,
        &["repairing a lost transaction"],
    );
    assert!(
        matches!(&doris.rows("t")[..], [row] if row.contains("stays")),
        "{:?}",
        doris.rows("t")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_older_insert_of_another_partition_undoes_a_hard_delete_but_no_soft_one() {
    let (hard, soft) = (Stream::hard(2), Stream::new(2, SOFT));
    for stream in [&hard, &soft] {
        stream.send(1, 2, &[("d", 1, "")]);
        stream.run("", "").await;
        stream.send(0, 1, &[("c", 1, "old")]);
        stream.run("", "").await;
    }
    assert_eq!(hard.rows(), ["1|old"]);
    assert_eq!(soft.db.admin("select id, __deleted from t"), ["1|t"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_changed_primary_key_moves_its_row_in_any_order() {
    let stream = Stream::hard(2);
    stream.send(0, 1, &[("c", 7, "moves")]);
    stream.send(1, 2, &[("c", 70, "moves")]);
    assert_eq!(stream.run("", "lanes: 2").await, ["7|moves", "70|moves"]);
    stream.send(0, 2, &[("d", 7, "")]);
    assert_eq!(stream.run("", "lanes: 2").await, ["70|moves"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_old_row_of_a_wider_key_stays_unless_a_map_deletes_it() {
    let map = "steps: [map: 'old = del(.old); if old != null && old.v != .v { gone = .; gone.v = \
               old.v; gone.__deleted = true; . = [gone, .] }']";
    let with_before = "tombstones: skip, metadata: { version: version, before: old }";
    for (source, steps, rows) in [
        ("tombstones: skip", "", &["1|a", "1|b"][..]),
        (with_before, map, &["1|b"]),
    ] {
        let stream = Stream::new(1, "primary key (id, v)");
        stream.send(0, 1, &[("c", 1, "a"), ("c", 2, "a"), ("d", 2, "a")]);
        Kafka::shared()
            .write(&stream.topic, [Record::of(json!({ "op": "u", "before": { "id": 1, "v": "a" }, "after": { "id": 1, "v": "b" } }))]);
        assert_eq!(stream.run_marked(source, steps).await, rows);
    }
}

/// In these events, the update of `north` has a lower LSN than its snapshot row.
#[tokio::test(flavor = "multi_thread")]
async fn the_stream_follows_the_snapshot_and_a_second_snapshot_removes_no_row() {
    let stream = Stream::hard(1);
    stream.db.sql(
        "drop table t; create table t (shop text, item bigint, count int, version bigint, primary \
         key (shop, item))",
    );
    let events = recorded("json-with-schema.jsonl", "stock");
    let north_again = events[0].clone();
    for (events, north) in [(events, "north|1|6"), (vec![north_again], "north|1|5")] {
        Kafka::shared().write_bytes(&stream.topic, events);
        stream.configure("format: connect-json", "");
        stream.project.run(0).await;
        assert_eq!(
            stream
                .db
                .admin("select shop, item, count from t order by 1, 2"),
            ["east|1|1", "east|2|2", north]
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn after_partitions_are_added_the_newer_change_wins() {
    let stream = Stream::hard(1);
    stream.send(0, 1, &[("c", 1, "first")]);
    stream.run("", "").await;
    Kafka::shared().grow(&stream.topic, 2);
    stream.send(1, 3, &[("u", 1, "new")]);
    stream.run("", "").await;
    stream.send(0, 2, &[("u", 1, "old")]);
    stream.project.run(0).await;
    assert_eq!(stream.rows(), ["1|new"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_that_is_made_again_stops_and_then_its_versions_continue_by_time() {
    let stream = Stream::hard(1);
    stream.send(
        0,
        1,
        &[("c", 2, "deleted in the gap"), ("c", 1, "a"), ("u", 1, "b")],
    );
    stream.run("", "").await;
    stream.send(0, 2, &[("d", 2, "")]);
    Kafka::shared().delete(&stream.topic);
    Kafka::shared().create(&stream.topic, 1, &[]);
    stream.send(0, 3, &[("u", 1, "new")]);
    let log = stream.stop().await;
    says(&log, &["kafka-topic-replaced"]);
    assert_eq!(stream.run("", "").await, ["1|new", "2|deleted in the gap"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_truncate_stops_and_the_advice_of_its_error_gives_the_right_table() {
    let stream = Stream::hard(2);
    stream.send(1, 1, &[("c", 1, "gone")]);
    stream.send(0, 2, &[("c", 2, "gone"), ("t", 0, ""), ("c", 3, "after")]);
    stream.send(1, 3, &[("c", 4, "after")]);
    let log = stream.stop().await;
    says(&log, &["change-truncate"]);
    assert_eq!(stream.run_marked("", "").await.len(), 4);
    stream.db.sql(
        &log.split('`')
            .find(|quoted| quoted.starts_with("DELETE"))
            .unwrap()
            .replace('…', "t"),
    );
    assert_eq!(stream.rows(), ["3|after", "4|after"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dead_letter_leaves_the_old_row_and_with_its_version_cannot_undo_a_newer_change() {
    let stream = Stream::new(
        1,
        "primary key (id), constraint short check (length(v) < 5)",
    );
    let (dead, keys) = (
        stream.project.folder("dead"),
        format!("dead_letter: {{ {} }}", pipeline::letters_into_files()),
    );
    stream.send(
        0,
        1,
        &[
            ("c", 1, "old"),
            ("c", 2, "old"),
            ("u", 1, "too long"),
            ("u", 2, "too long"),
            ("u", 2, "new"),
        ],
    );
    stream.send(0, 1, &[("u", 1, "__debezium_unavailable_value")]);
    assert_eq!(
        stream.run("unchanged: reject", &keys).await,
        ["1|old", "2|new"]
    );
    let mut letters = letters::in_folder(&dead);
    let incomplete = letters.pop().unwrap();
    says(
        &incomplete.0.to_string(),
        &[
            "change-incomplete",
            r#"\"op\":\"u\""#,
            r#""key":"{\"id\":1}""#,
        ],
    );
    stream.db.sql("alter table t drop constraint short");
    stream.project.write(
        "again.jsonl",
        letters
            .iter()
            .flat_map(|letter| [letter.value(), b"\n".to_vec()].concat())
            .collect::<Vec<_>>(),
    );
    let mut sink = Stream::keys();
    sink["mode"] = "upsert".into();
    let again = format!(
        "again: {{ source: {{ file: {{ path: again.jsonl, format: json }} }}, sinks: {{ db: {{ {} \
         }} }} }}",
        stream.db.sink(&sink)
    );
    stream.project.config(&weir_tests::paths::steps(), &again);
    stream.project.run(0).await;
    assert_eq!(stream.rows(), ["1|too long", "2|new"]);
}
