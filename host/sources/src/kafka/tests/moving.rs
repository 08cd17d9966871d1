//! Taking over from another tool or from an earlier Weir, and reading one's own output.

use weir_protocol::Position;

use super::*;
use crate::kafka::{Output, codes};

fn commit(cluster: &Cluster, index: i32, offset: i64) {
    cluster
        .state()
        .group
        .insert(("t".to_owned(), index), (offset, String::new()));
}

#[tokio::test]
async fn a_start_at_a_group_waits_for_its_members_and_a_rewind_uses_the_same_offsets() {
    let cluster = cluster_with(&[&["a", "b", "c"], &["d"]]);
    let mut keys = json!({ "start": { "group": "old" }, "group": "old", "timeout": "500ms" });
    let fails = async |keys: &Value| {
        Run::to_end(&cluster, keys.clone(), &Ledger::default())
            .await
            .err()
            .unwrap()
    };
    assert_eq!(fails(&keys).await.code, codes::BAD_START);
    commit(&cluster, 0, 2);
    cluster.state().members = 1;
    let error = fails(&keys).await;
    assert!(
        error.retry && error.message.contains("still has members"),
        "{error}"
    );
    cluster.state().members = 0;
    keys["answered"] = json!(fails(&keys).await.question.unwrap().events);
    let first = Run::to_end(&cluster, keys.clone(), &Ledger::default())
        .await
        .unwrap();
    assert_eq!(first.values(), ["c", "d"]);
    assert_eq!(
        cluster.state().group.values().cloned().collect::<Vec<_>>(),
        [(3, "weir".to_owned()), (1, "weir".to_owned())]
    );

    // The first generation has crashed before it saved its scan state.
    let second = Run::to_end(
        &cluster,
        keys.clone(),
        &Ledger {
            scan_state: None,
            ..first.ledger
        },
    )
    .await
    .unwrap();
    let rewound = Ledger {
        positions: Positions::new(),
        ..second.ledger
    };
    assert_eq!(
        Run::to_end(&cluster, keys.clone(), &rewound)
            .await
            .unwrap()
            .values(),
        ["c", "d"]
    );
    cluster.state().group.clear();
    assert_eq!(
        Run::to_end(&cluster, keys, &rewound)
            .await
            .unwrap()
            .values(),
        ["c", "d"]
    );
}

#[tokio::test]
async fn a_start_that_decides_nothing_does_not_keep_the_offsets_of_the_group() {
    let cluster = cluster_with(&[&["a", "b", "c"]]);
    let keys = json!({ "start": { "group": "old" } });
    commit(&cluster, 0, 1);
    let mut failed = Run::new(&cluster, keys.clone(), &Ledger::default());
    failed.source.discover(&Positions::new()).await.unwrap();
    commit(&cluster, 0, 2);
    let ledger = Ledger {
        scan_state: failed.source.scan_state(),
        ..Ledger::default()
    };
    assert_eq!(
        Run::to_end(&cluster, keys, &ledger).await.unwrap().values(),
        ["c"]
    );
}

#[tokio::test]
async fn a_start_at_offsets_must_fit_the_topic() {
    let cluster = cluster_with(&[&["a", "b"], &["c"], &["d"]]);
    let run = async |offsets| {
        Run::to_end(
            &cluster,
            json!({ "start": { "offsets": { "t": offsets } } }),
            &Ledger::default(),
        )
        .await
    };
    let all = run(json!({ "0": 1, "1": 1, "2": 0 })).await.unwrap();
    assert_eq!(all.values(), ["b", "d"]);
    let lacking = run(json!({ "0": 1, "1": 1 })).await.err().unwrap();
    assert!(lacking.question.unwrap().offers("load"));
    for wrong in [json!({ "0": 3 }), json!({ "3": 0 })] {
        assert_eq!(run(wrong).await.err().unwrap().code, codes::BAD_START);
    }
    for start in [
        json!({}),
        json!({ "offsets": { "u": { "0": 1 } } }),
        json!({ "offsets": { "t": { "x": 1 } } }),
    ] {
        assert_eq!(
            config(&cluster, json!({ "start": start }))
                .contradiction(Path::new(""))
                .unwrap()
                .key,
            "start"
        );
    }
}

#[tokio::test]
async fn the_check_gives_the_offsets_of_another_program_in_the_form_that_start_takes() {
    let cluster = cluster_with(&[&["a", "b"]]);
    commit(&cluster, 0, 1);
    let warnings = async || {
        Run::new(&cluster, json!({ "group": "old" }), &Ledger::default())
            .source
            .probe(None)
            .await
            .unwrap()
    };
    assert!(warnings().await[0].contains(r#"`start: { offsets: {"t": {0: 1}} }`"#));
    Run::to_end(&cluster, json!({ "group": "old" }), &Ledger::default())
        .await
        .unwrap();
    assert_eq!(warnings().await, [""; 0]);
}

#[tokio::test]
async fn positions_of_version_0_2_0_are_read_and_written_unchanged() {
    let cluster = cluster_with(&[&["a", "b"]]);
    let ledger = |offset: u32| {
        let place = format!(
            r#"{{"partition":{{"topic":"t","id":"AQEBAQEBAQEBAQEBAQEBAQ","index":0}},"offset":{offset},"epoch":0,"skipped":0,"shift":0}}"#
        );
        let all = [
            ("kafka:AQEBAQEBAQEBAQEBAQEBAQ:0", &*place),
            ("kafka:started", "{}"),
        ];
        Positions::from(all.map(|(split, place)| {
            (
                SplitId::try_from(split.to_owned()).unwrap(),
                Position(place.as_bytes().into()),
            )
        }))
    };
    let run = Run::to_end(
        &cluster,
        json!({ "start": "latest" }),
        &Ledger {
            positions: ledger(1),
            ..Ledger::default()
        },
    )
    .await
    .unwrap();
    assert_eq!(
        (run.records, run.ledger.positions),
        (vec![(1, "b".to_owned())], ledger(2))
    );
}

#[tokio::test]
async fn a_sink_that_writes_to_the_sources_topic_is_found_by_any_address_of_its_cluster() {
    let cluster = Cluster::start(2);
    let mut config = config(
        &cluster,
        json!({ "pattern": "t.*", "format": "json", "metadata": { "topic": "from" } }),
    );
    let output = |topic: Option<&str>, field: Option<&str>, broker: &str| Output {
        sink: "sink s".to_owned(),
        topic: topic.map(str::to_owned),
        topic_field: field.map(str::to_owned),
        brokers: vec![broker.to_owned()],
    };
    let own = &cluster.addresses[1];
    assert_eq!(
        config.add_output(output(Some("t2"), None, "elsewhere:9092")),
        None
    );
    assert_eq!(config.add_output(output(Some("u"), None, own)), None);
    assert_eq!(config.add_output(output(None, Some("to"), own)), None);
    assert!(
        config
            .clone()
            .add_output(output(None, Some("from"), own))
            .is_some()
    );
    assert!(
        config
            .add_output(output(Some("t2"), None, own))
            .unwrap()
            .contains("t2")
    );

    let mut config: KafkaSourceConfig =
        serde_json::from_value(json!({ "brokers": [cluster.addresses[0]], "pattern": "t.*" }))
            .unwrap();
    assert_eq!(config.add_output(output(Some("t2"), None, own)), None);
    let error = KafkaSource::new(&config, Path::new(""), Default::default())
        .unwrap()
        .discover(&Positions::new())
        .await
        .unwrap_err();
    assert_eq!(error.code, codes::OWN_OUTPUT);
}

#[tokio::test]
async fn a_new_pipeline_stops_at_weirs_own_offsets_until_the_user_answers() {
    let cluster = cluster_with(&[&["a", "b"]]);
    let keys = json!({ "group": "g", "follow": false });
    let new = |keys: &Value, was_reset: bool, ledger: &Ledger| {
        let mut run = Run::new(&cluster, keys.clone(), &Ledger::default());
        run.source.note_new_pipeline(was_reset);
        run.source
            .recall(&ledger.positions, ledger.scan_state.as_deref());
        run
    };
    let empty = Ledger::default();
    // Neither the offset of another program nor one before the first record shows an earlier run.
    for (offset, mark) in [(2, ""), (0, "weir")] {
        let committed = (offset, mark.to_owned());
        cluster.state().group.insert(("t".to_owned(), 0), committed);
        new(&keys, false, &empty).read().await.unwrap();
    }

    Run::to_end(&cluster, keys.clone(), &empty).await.unwrap();
    let mut refused = new(&keys, false, &empty);
    assert_eq!(
        refused.source.probe(None).await.unwrap_err().code,
        codes::EARLIER_RUN
    );
    assert_eq!(refused.read().await.unwrap_err().code, codes::EARLIER_RUN);

    let mut explicit = json!({ "group": "g", "follow": false, "start": "earliest" });
    let error = new(&explicit, false, &empty).read().await.unwrap_err();
    explicit["answered"] = json!(error.question.unwrap().events);
    // The first generation after a reset has failed before its first checkpoint.
    let after_reset = Ledger {
        scan_state: new(&keys, true, &empty).source.scan_state(),
        ..Ledger::default()
    };
    for mut run in [
        new(&explicit, false, &empty),
        new(&keys, true, &empty),
        new(&keys, false, &after_reset),
    ] {
        run.read().await.unwrap();
        assert_eq!(run.values(), ["a", "b"]);
    }
}

#[tokio::test]
async fn two_sources_share_input_only_if_they_have_a_topic_in_common() {
    let cluster = cluster_with(&[&["a"]]);
    let old = Run::to_end(&cluster, json!({}), &Ledger::default())
        .await
        .unwrap();
    for (pattern, is_shared) in [("t.*", true), ("u.*", false)] {
        let new = Run::new(&cluster, json!({ "pattern": pattern }), &Ledger::default());
        assert_eq!(new.source.shares_input(&old.ledger.positions), is_shared);
    }
}
