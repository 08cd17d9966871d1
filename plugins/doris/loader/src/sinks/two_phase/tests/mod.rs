//! Runs sink calls against a scripted Doris, and checks the requests, their order and the results.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a failed unwrap is a failed test"
)]

mod changes;
mod keys;
mod probe;
mod script;
mod settle;
mod write;

use weir_sdk::http::TransportError;
use weir_sdk::{Column, ErrorKind, Format, Framing, Input, Instance, RecordBatch};

use super::*;
use script::{
    Script, Step, UploadScript, answer, connection_broke, load, load_ended, not_granted, ok,
    redirect, timed_out, unreachable,
};

const LOAD: &str = "/api/shop/orders/_stream_load";
const TWO_PHASE: &str = "/api/shop/_stream_load_2pc";
const BE: &str = "http://be1:8040";
const LABEL: &str = "weir-l";
const CALL_MS: u32 = 10_000;

/// The setup for a script that need not describe the table.
fn setup(role: Role, format: Format, more: &str) -> Setup {
    checked_setup(role, format, &format!(r#","unchecked":true{more}"#))
}

fn checked_setup(role: Role, format: Format, more: &str) -> Setup {
    let config = format!(
        r#"{{"fe":["http://fe1:8030","http://fe2:8030"],"database":"shop","table":"orders","user":"root","password":"s3cret"{more}}}"#
    );
    let input = Input {
        format,
        columns: vec![],
    };
    Setup {
        pipeline: "p".into(),
        sink: "s".into(),
        lane: 0,
        lanes: 1,
        role,
        input,
        config,
        call_limit_ms: CALL_MS,
    }
}

fn instance(setup: &Setup, script: Script) -> Result<(Instance<TwoPhase<Script>>, Profile), Error> {
    let (sink, profile) = TwoPhase::new(weir_sdk::config::parse(&setup.config)?, setup, script)?;
    Ok((Instance::new(sink, setup.role), profile))
}

fn open(role: Role, more: &str, steps: Vec<Step>) -> (Instance<TwoPhase<Script>>, Script) {
    let script = Script::new(if matches!(role, Role::Writer) {
        vec![integrated(), table_without_columns()]
    } else {
        vec![]
    });
    let (sink, _) = instance(&setup(role, Format::Json, more), script.clone()).unwrap();
    script.assert_used_up();
    script.forget();
    script.then(steps);
    (sink, script)
}

/// The reply to the abort of an unused label, from a cluster whose back ends store the tables.
fn integrated() -> Step {
    two_phase(
        "ANALYSIS_ERROR",
        "TStatus: errCode = 2, detailMessage = transaction not found, label=weir-probe",
    )
}

/// A schema reply that makes the sink skip the check of names.
fn table_without_columns() -> Step {
    answer(r#"{"msg":"success","code":0,"data":{"properties":[],"status":200}}"#)
}

fn transaction() -> Transaction {
    Transaction {
        label: LABEL.into(),
        epoch: 7,
    }
}

fn lines(records: &[&str]) -> RecordBatch {
    let bytes: Vec<u8> = records
        .iter()
        .flat_map(|record| [record.as_bytes(), b"\n"].concat())
        .collect();
    let values = Column {
        bytes,
        ends: vec![],
        absent: vec![],
    };
    let count = records.len() as u32;
    RecordBatch {
        split: "s".into(),
        first: 0,
        count,
        framing: Framing::LineFeed,
        values,
        keys: None,
        timestamps: None,
        headers: None,
    }
}

fn success(rows: u32) -> String {
    format!(
        r#"{{"TxnId": 18036, "Label": "{LABEL}", "TwoPhaseCommit": "true", "Status": "Success", "Message": "OK", "NumberTotalRows": {rows},
            "NumberFilteredRows": 0, "BeginTxnTimeMs": 3, "StreamLoadPutTimeMs": 4}}"#
    )
}

fn fail(message: &str) -> String {
    format!(
        r#"{{"TxnId": -1, "Label": "{LABEL}", "TwoPhaseCommit": "true", "Status": "Fail", "Message": "{message}"}}"#
    )
}

fn two_phase(status: &str, msg: &str) -> Step {
    answer(&format!(r#"{{"status": "{status}", "msg": "{msg}"}}"#))
}

fn state(state: &str) -> Step {
    answer(&format!(
        r#"{{"msg":"success","code":0,"data":"{state}","count":0}}"#
    ))
}

fn to_be() -> Step {
    redirect(BE, LOAD)
}

fn to_be_2pc() -> Step {
    redirect(BE, TWO_PHASE)
}

fn handle() -> Vec<u8> {
    br#"{"v":1,"db":"shop","label":"weir-l","txn":18036}"#.to_vec()
}

fn begun(more: &str, mut steps: Vec<Step>) -> (Instance<TwoPhase<Script>>, Script) {
    steps.insert(0, to_be());
    let (mut sink, script) = open(Role::Writer, more, steps);
    sink.begin(transaction()).unwrap();
    (sink, script)
}

#[test]
fn a_committer_opens_without_the_target() {
    let profile = instance(
        &setup(Role::Committer, Format::Csv, r#","settle":5"#),
        Script::default(),
    )
    .unwrap()
    .1;
    assert_eq!(
        (profile.target.as_str(), profile.settle_ms),
        ("doris://shop.orders@fe1:8030,fe2:8030", 5_000)
    );
    assert_eq!(
        profile.also_known_as,
        [
            "doris://shop.orders@fe1:8030",
            "doris://shop.orders@fe2:8030"
        ]
    );
    assert_eq!(
        (
            profile.prepared_lifetime_s,
            profile.labels_kept_s,
            profile.max_batch_bytes
        ),
        (Some(3_600), Some(43_200), 1 << 20)
    );
}

#[test]
fn storage_that_is_a_service_of_its_own_is_refused_as_soon_as_somebody_tells() {
    let decoupled = || two_phase("Success", "label [weir-probe] abort successfully.");
    let script = Script::new([to_be_2pc(), decoupled()]);
    let error = instance(&setup(Role::Writer, Format::Json, ""), script.clone())
        .err()
        .unwrap();
    assert!(
        error.kind == ErrorKind::Refused && error.message.contains("decoupled"),
        "{}",
        error.message
    );
    assert_eq!(
        (
            script.header(1, "label").as_deref(),
            script.header(1, "txn_operation").as_deref()
        ),
        (Some("weir-probe"), Some("abort"))
    );

    // If the response is unclear, the sink asks again before the first load.
    let script = Script::new([two_phase("Fail", "unclear"), table_without_columns()]);
    let (mut sink, _) = instance(&setup(Role::Writer, Format::Json, ""), script.clone()).unwrap();
    script.then([decoupled()]);
    assert_eq!(
        sink.begin(transaction()).unwrap_err().kind,
        ErrorKind::Refused
    );
    script.then([
        integrated(),
        to_be(),
        load(&success(0)),
        to_be(),
        load(&success(0)),
    ]);
    for _ in 0..2 {
        sink.begin(transaction()).unwrap();
        sink.precommit(LABEL).unwrap();
    }
    script.assert_used_up();
}

#[test]
fn records_without_fields_are_refused_at_open_but_old_debts_are_settled() {
    for role in [Role::Writer, Role::Probe] {
        let error = instance(&setup(role, Format::Lines, ""), Script::default())
            .err()
            .unwrap();
        assert_eq!(error.kind, ErrorKind::Refused);
    }
    assert!(
        instance(
            &setup(Role::Committer, Format::Lines, ""),
            Script::default()
        )
        .is_ok()
    );
    let error = instance(
        &setup(
            Role::Writer,
            Format::Json,
            r#","load_headers":{"Label":"x"}"#,
        ),
        Script::default(),
    )
    .err()
    .unwrap();
    assert!(error.message.contains("Label"), "{}", error.message);
}

#[test]
fn calls_out_of_order_are_the_callers_bug() {
    let (mut sink, _) = open(Role::Writer, "", vec![to_be(), load(&success(0))]);
    assert_eq!(
        sink.invoke(LABEL, &lines(&["1"])).unwrap_err().kind,
        ErrorKind::Broken
    );
    assert_eq!(sink.precommit(LABEL).unwrap_err().kind, ErrorKind::Broken);
    sink.begin(transaction()).unwrap();
    assert_eq!(
        sink.begin(transaction()).unwrap_err().kind,
        ErrorKind::Broken
    );
    assert_eq!(
        sink.invoke("other", &lines(&["1"])).unwrap_err().kind,
        ErrorKind::Broken
    );
    sink.precommit(LABEL).unwrap();
    let (mut sink, _) = open(Role::Committer, "", vec![]);
    assert_eq!(
        sink.begin(transaction()).unwrap_err().kind,
        ErrorKind::Broken
    );
}
