//! Tests the probe, which checks the target before a run.

use super::*;

const SCHEMA: &str = r#"{"msg":"success","code":0,"data":{"properties":[{"name":"id","type":"INT","is_nullable":"No"},{"name":"Amount","type":"INT"}],"keysType":"DUP_KEYS","status":200},"count":0}"#;

fn probe(columns: &[&str], more: &str, steps: Vec<Step>) -> (Option<Error>, Script) {
    let script = Script::new(steps);
    let input = Input {
        format: Format::Csv,
        columns: columns.iter().map(|name| (*name).to_owned()).collect(),
    };
    let setup = Setup {
        input,
        ..setup(Role::Probe, Format::Csv, more)
    };
    let error = instance(&setup, script.clone()).err();
    script.assert_used_up();
    (error, script)
}

#[test]
fn a_probe_checks_without_writing() {
    let no_such = "TStatus: errCode = 2, detailMessage = transaction not found, label=weir-probe";
    let steps = vec![
        answer(SCHEMA),
        answer(SCHEMA),
        to_be(),
        to_be_2pc(),
        two_phase("ANALYSIS_ERROR", no_such),
        state("UNKNOWN"),
        state("UNKNOWN"),
    ];
    let (error, script) = probe(&["ID", "amount"], "", steps);
    assert!(error.is_none(), "{error:?}");
    assert_eq!(
        script.lines(),
        [
            "Get http://fe1:8030/api/shop/orders/_schema",
            "Get http://fe2:8030/api/shop/orders/_schema",
            "Put http://fe1:8030/api/shop/orders/_stream_load",
            "Put http://fe1:8030/api/shop/_stream_load_2pc",
            "Put http://be1:8040/api/shop/_stream_load_2pc",
            "Get http://fe1:8030/api/shop/get_load_state?label=weir-probe",
            "Get http://fe2:8030/api/shop/get_load_state?label=weir-probe",
        ]
    );
}

#[test]
fn a_probe_finds_what_would_stop_the_run() {
    let denied = r#"{"msg":"Unauthorized","code":401,"data":"Access denied for user 'root@1.2.3.4'","count":0}"#;
    let (error, _) = probe(&[], "", vec![answer(denied), answer(denied)]);
    assert_eq!(error.unwrap().kind, ErrorKind::Refused);
    let (error, _) = probe(&["id", "price"], "", vec![answer(SCHEMA), answer(SCHEMA)]);
    let error = error.unwrap();
    assert!(
        error.kind == ErrorKind::Refused
            && error.message.contains("price")
            && error.message.contains("Amount"),
        "{}",
        error.message
    );
    let (error, _) = probe(&[], "", vec![Step::Fail(not_granted("fe1:8030"))]);
    assert_eq!(error.unwrap().kind, ErrorKind::Refused);
    let (error, _) = probe(
        &[],
        "",
        vec![
            answer(SCHEMA),
            answer(SCHEMA),
            answer(
                r#"{"status":"FAILED","msg":"Access denied; you need (at least one of) the (LOAD) privilege(s) for this operation"}"#,
            ),
        ],
    );
    assert_eq!(error.unwrap().kind, ErrorKind::Refused);
    let old = vec![
        answer(SCHEMA),
        answer(SCHEMA),
        to_be(),
        answer(r#"{"status":"FAILED","msg":"No transaction id selected."}"#),
    ];
    let (error, _) = probe(&[], "", old);
    assert!(error.unwrap().message.contains("2.1"));
    let down: TransportError = unreachable("fe2:8030");
    let no_such = "transaction not found, label=weir-probe";
    let steps = vec![
        answer(SCHEMA),
        Step::Fail(down.clone()),
        to_be(),
        to_be_2pc(),
        two_phase("ANALYSIS_ERROR", no_such),
    ];
    let steps = steps
        .into_iter()
        .chain([state("UNKNOWN"), Step::Fail(down)])
        .collect();
    let (error, _) = probe(&["id"], "", steps);
    assert!(error.is_none(), "one front end is enough: {error:?}");
}

/// Doris's responses to a successful probe, after those for the table's schema.
fn fine() -> Vec<Step> {
    vec![
        to_be(),
        to_be_2pc(),
        integrated(),
        state("UNKNOWN"),
        state("UNKNOWN"),
    ]
}

#[test]
fn a_probe_does_not_need_the_right_to_read_the_table() {
    let denied = "Access denied; you need (at least one of) the Admin_priv,Select_priv \
                  privilege(s) for this operation";
    let unseen = || {
        answer(&format!(
            r#"{{"msg":"Unauthorized","code":401,"data":"{denied}","count":0}}"#
        ))
    };
    let (error, _) = probe(
        &["id", "price"],
        "",
        [unseen(), unseen()].into_iter().chain(fine()).collect(),
    );
    assert!(error.is_none(), "{error:?}");
}

#[test]
fn a_probe_accepts_any_first_records_but_no_load_that_it_cannot_check() {
    let probe = |keys: &[&str], more: &str, steps: Vec<Step>| {
        let script = Script::new([answer(SCHEMA), answer(SCHEMA)].into_iter().chain(steps));
        let input = Input {
            format: Format::Json,
            columns: keys.iter().map(|name| (*name).to_owned()).collect(),
        };
        let error = instance(
            &Setup {
                input,
                ..checked_setup(Role::Probe, Format::Json, more)
            },
            script.clone(),
        )
        .err();
        script.assert_used_up();
        error
    };
    for keys in [
        &["id", "Amount"][..],
        &["id", "amount"],
        &["id", "goes_nowhere"],
        &[],
    ] {
        let error = probe(keys, "", fine());
        assert!(error.is_none(), "{keys:?}: {error:?}");
    }
    let paths = r#","load_headers":{"jsonpaths":"[\"$.id\",\"$.amount\"]"}"#;
    let error = probe(&["id"], paths, vec![]).unwrap();
    assert!(error.message.contains("`unchecked: true`"), "{error:?}");
    let accepted = format!(r#"{paths},"unchecked":true"#);
    assert_eq!(probe(&["id"], &accepted, fine()), None);
}

#[test]
fn a_probe_refuses_decoupled_storage() {
    let steps = vec![
        answer(SCHEMA),
        answer(SCHEMA),
        to_be(),
        to_be_2pc(),
        two_phase("Success", "label [weir-probe] abort successfully."),
    ];
    let (error, _) = probe(&["id"], "", steps);
    assert!(error.unwrap().message.contains("decoupled"));
}

#[test]
fn a_follower_that_cannot_pass_on_the_password_is_explained() {
    let bad = || answer(r#"{"msg":"Error","code":1,"data":"Bad authority","count":0}"#);
    let (error, _) = probe(
        &["id"],
        "",
        vec![
            answer(SCHEMA),
            answer(SCHEMA),
            to_be(),
            to_be_2pc(),
            integrated(),
            bad(),
            bad(),
        ],
    );
    let error = error.unwrap();
    assert!(
        error
            .message
            .contains("List every frontend in `fe`, or change the password"),
        "{}",
        error.message
    );
}

#[test]
fn a_probe_finds_a_master_that_cannot_be_asked() {
    let to_master = || redirect("http://10.0.0.1:8030", "/api/shop/get_load_state");
    let no_such = "transaction not found, label=weir-probe";
    let before = || {
        vec![
            answer(SCHEMA),
            answer(SCHEMA),
            to_be(),
            to_be_2pc(),
            two_phase("ANALYSIS_ERROR", no_such),
        ]
    };
    let (error, _) = probe(
        &["id"],
        "",
        before()
            .into_iter()
            .chain([
                to_master(),
                Step::Fail(not_granted("10.0.0.1:8030")),
                to_master(),
                Step::Fail(not_granted("10.0.0.1:8030")),
            ])
            .collect(),
    );
    let error = error.unwrap();
    assert_eq!(error.kind, ErrorKind::Refused);
    assert!(
        error.message.contains("add `10.0.0.1:8030`"),
        "{}",
        error.message
    );
    let (error, _) = probe(
        &["id"],
        "",
        before()
            .into_iter()
            .chain([
                to_master(),
                Step::Fail(not_granted("10.0.0.1:8030")),
                state("UNKNOWN"),
            ])
            .collect(),
    );
    assert!(
        error.is_none(),
        "the master is the other front end: {error:?}"
    );
}
