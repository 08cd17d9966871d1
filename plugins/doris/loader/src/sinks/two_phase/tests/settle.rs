//! Tests how the sink commits and aborts transactions, including retries and failover.

use super::*;

fn committer(steps: Vec<Step>) -> (Result<Verdict, Error>, Script) {
    let (mut sink, script) = open(Role::Committer, "", steps);
    let start = script.now_ms();
    let verdict = sink.commit(transaction(), &handle());
    assert!(
        script.now_ms() - start < u64::from(CALL_MS),
        "the call is over its limit"
    );
    script.assert_used_up();
    (verdict, script)
}

/// A redirect to a back end, and its reply to a commit or an abort, with Doris's usual prefix
/// before `msg`.
fn said(status: &str, msg: &str) -> Vec<Step> {
    vec![
        to_be_2pc(),
        two_phase(
            status,
            &format!("TStatus: errCode = 2, detailMessage = {msg}"),
        ),
    ]
}

fn refused(msg: &str) -> Vec<Step> {
    said("ANALYSIS_ERROR", msg)
}

#[test]
fn commit_answers_with_a_verdict_after_whatever_came_before() {
    let done = || {
        vec![
            to_be_2pc(),
            two_phase("Success", "transaction [18036] commit successfully."),
        ]
    };
    let done_by_label = || {
        vec![
            to_be_2pc(),
            two_phase("Success", "label [weir-l] commit successfully."),
        ]
    };
    let nothing_prepared = || refused("running transaction not found, label=weir-l");
    let unknown_id = || refused("transaction [18036] not found");
    let visible = || refused("transaction [18036] is already visible, not pre-committed.");
    let committed = || refused("transaction [18036] is already committed, not pre-committed.");
    let timed_out =
        || refused("transaction [18036] is already aborted. abort reason: timeout by txn manager");
    let busy = || refused("get tableList write lock timeout, tableList=(Table [id=1])");
    let rpc = || {
        vec![
            to_be_2pc(),
            two_phase(
                "THRIFT_RPC_ERROR",
                "failed to call frontend service, FE address=h:9020, reason: x",
            ),
        ]
    };
    let not_master = || {
        vec![
            to_be_2pc(),
            two_phase("NOT_MASTER", "TStatus: FE is not master"),
        ]
    };
    let broke = || {
        vec![
            to_be_2pc(),
            Step::Fail(connection_broke("be1:8040")),
            to_be_2pc(),
            Step::Fail(connection_broke("be1:8040")),
        ]
    };
    let is = |word| vec![state(word)];
    let unknown_label = || {
        vec![
            is("UNKNOWN"),
            refused("transaction not found, label=weir-l"),
            is("UNKNOWN"),
        ]
    };
    let nobody_tells = || vec![Step::Fail(connection_broke("fe1:8030")), answer("<html>")];
    use Verdict::{AlreadyCommitted, Committed, Lost, Unknown};
    // Each case has a scenario, Doris's replies, and the verdict. The handle's id is sent only to a
    // cluster that knows the label.
    let prepared = || is("PRECOMMITTED");
    let cases: Vec<(&str, Vec<Vec<Step>>, Verdict)> = vec![
        (
            "prepared, and asked for the first time",
            vec![prepared(), done()],
            Committed,
        ),
        ("a busy table", vec![prepared(), busy(), done()], Committed),
        (
            "a changing master",
            vec![prepared(), not_master(), not_master(), done()],
            Committed,
        ),
        (
            "an unreadable answer",
            vec![prepared(), vec![to_be_2pc(), answer("<html>")], done()],
            Committed,
        ),
        (
            "the back end called twice",
            vec![prepared(), visible()],
            AlreadyCommitted,
        ),
        (
            "an answer lost inside of Doris",
            vec![prepared(), rpc(), visible()],
            AlreadyCommitted,
        ),
        (
            "an answer lost on the way",
            vec![prepared(), broke(), committed()],
            AlreadyCommitted,
        ),
        (
            "committed by another process",
            vec![is("VISIBLE")],
            AlreadyCommitted,
        ),
        (
            "the same, and not visible yet",
            vec![is("COMMITTED"), committed()],
            AlreadyCommitted,
        ),
        (
            "committed by a master that is gone, and prepared under the next",
            vec![is("COMMITTED"), done()],
            Committed,
        ),
        (
            "aborted by Doris after its time",
            vec![is("ABORTED"), timed_out()],
            Lost,
        ),
        (
            "aborted between two tries",
            vec![prepared(), rpc(), timed_out()],
            Lost,
        ),
        (
            "aborted, and its label used again",
            vec![prepared(), timed_out()],
            Lost,
        ),
        (
            "forgotten after it had ended: 12 hours, or 2000 others",
            unknown_label(),
            Unknown,
        ),
        (
            "forgotten between two questions",
            vec![is("ABORTED"), unknown_id(), is("UNKNOWN")],
            Unknown,
        ),
        (
            "the cluster was recreated: the id is free, or another load's",
            unknown_label(),
            Unknown,
        ),
        (
            "the cluster's metadata is from before the load: likewise",
            unknown_label(),
            Unknown,
        ),
        (
            "the cluster's metadata is from before the commit",
            vec![prepared(), done()],
            Committed,
        ),
        (
            "a front end that does not know yet",
            vec![is("UNKNOWN"), done_by_label()],
            Committed,
        ),
        (
            "no front end tells: prepared",
            vec![nobody_tells(), done_by_label()],
            Committed,
        ),
        (
            "no front end tells: visible",
            vec![nobody_tells(), nothing_prepared(), visible()],
            AlreadyCommitted,
        ),
        (
            "no front end tells: aborted",
            vec![nobody_tells(), nothing_prepared(), timed_out()],
            Lost,
        ),
        (
            "no front end tells: another cluster",
            vec![
                nobody_tells(),
                refused("transaction not found, label=weir-l"),
                is("UNKNOWN"),
            ],
            Unknown,
        ),
    ];
    for (case, steps, verdict) in cases {
        let known = !matches!(verdict, Unknown) || case.contains("between");
        let (answer, script) = committer(steps.into_iter().flatten().collect());
        assert_eq!(answer.unwrap(), verdict, "{case}");
        let sent =
            (0..script.lines().len()).any(|request| script.header(request, "txn_id").is_some());
        assert!(
            known || !sent,
            "{case}: the id was sent to a cluster that does not know the label"
        );
    }
}

#[test]
fn commit_into_a_dropped_table_says_how_to_get_it_back() {
    let gone = "TStatus: errCode = 7, detailMessage = table not found, tableId=1798125830036";
    let error = committer(vec![
        state("PRECOMMITTED"),
        to_be_2pc(),
        two_phase("ANALYSIS_ERROR", gone),
    ])
    .0
    .unwrap_err();
    assert_eq!(error.kind, ErrorKind::Refused);
    assert!(
        error.message.contains("RECOVER TABLE") && error.message.contains("tableId=1798125830036"),
        "{}",
        error.message
    );
}

#[test]
fn commit_that_stays_unclear_is_resolved_by_label_or_unavailable() {
    let unknown_outcome = || {
        vec![
            state("PRECOMMITTED"),
            to_be_2pc(),
            Step::Fail(timed_out("be1:8040")),
            to_be_2pc(),
            Step::Fail(timed_out("be1:8040")),
        ]
    };
    for (word, expected) in [
        ("VISIBLE", Some(Verdict::AlreadyCommitted)),
        ("ABORTED", Some(Verdict::Lost)),
        // COMMITTED gives no verdict, because it may not be on the master's disk yet.
        ("COMMITTED", None),
        ("PRECOMMITTED", None),
        ("UNKNOWN", None),
    ] {
        let steps = unknown_outcome().into_iter().chain([state(word)]).collect();
        let (mut sink, script) = open(Role::Committer, r#","request_timeout":600"#, steps);
        let answer = sink.commit(transaction(), &handle());
        assert!(
            script.now_ms() < u64::from(CALL_MS),
            "the call is over its limit"
        );
        match expected {
            Some(verdict) => assert_eq!(answer.unwrap(), verdict, "{word}"),
            None => assert_eq!(answer.unwrap_err().kind, ErrorKind::Unavailable, "{word}"),
        }
    }
}

#[test]
fn commit_that_only_a_person_can_help_is_refused() {
    let denied = "TStatus: errCode = 2, detailMessage = Access denied; you need (at least one of) \
                  the (LOAD) privilege(s) for this operation";
    let (answer, _) = committer(vec![
        state("PRECOMMITTED"),
        to_be_2pc(),
        two_phase("ANALYSIS_ERROR", denied),
    ]);
    assert_eq!(answer.unwrap_err().kind, ErrorKind::Refused);
    let nowhere = || {
        [
            Step::Fail(not_granted("fe1:8030")),
            Step::Fail(not_granted("fe2:8030")),
        ]
    };
    let (answer, _) = committer(nowhere().into_iter().chain(nowhere()).collect());
    assert_eq!(answer.unwrap_err().kind, ErrorKind::Refused);
}

#[test]
fn a_handle_that_cannot_be_meant_is_never_sent() {
    for handle in [
        &br#"{"v":1,"db":"shop","label":"weir-l","txn":-1}"#[..],
        br#"{"v":1,"db":"shop","label":"other","txn":5}"#,
        b"x",
    ] {
        let (mut sink, script) = open(Role::Committer, "", vec![]);
        assert_eq!(
            sink.commit(transaction(), handle).unwrap_err().kind,
            ErrorKind::Broken
        );
        assert_eq!(script.lines().len(), 0);
    }
}

fn aborter(steps: Vec<Step>) -> Result<(), Error> {
    let (mut sink, script) = open(Role::Committer, "", steps);
    let answer = sink.abort(transaction());
    assert!(
        script.now_ms() < u64::from(CALL_MS),
        "the call is over its limit"
    );
    script.assert_used_up();
    assert_eq!(script.header(0, "label").as_deref(), Some(LABEL));
    assert_eq!(script.header(0, "txn_operation").as_deref(), Some("abort"));
    assert_eq!(script.header(0, "txn_id"), None);
    answer
}

#[test]
fn abort_is_done_only_when_nothing_is_left() {
    let said = |status, msg| vec![to_be_2pc(), two_phase(status, msg)];
    let done = || said("Success", "label [weir-l] abort successfully.");
    let not_running = || {
        said(
            "ANALYSIS_ERROR",
            "TStatus: errCode = 2, detailMessage = running transaction not found, label=weir-l",
        )
    };
    let rpc = || {
        said(
            "THRIFT_RPC_ERROR",
            "failed to call frontend service, FE address=h:9020, reason: x",
        )
    };
    let with = |mut steps: Vec<Step>, word| {
        steps.push(state(word));
        steps
    };
    type Tries = Vec<Vec<Step>>;
    let cases: Vec<(&str, Tries, Option<ErrorKind>)> = vec![
        ("aborted", vec![with(done(), "ABORTED")], None),
        (
            "never there",
            vec![said(
                "ANALYSIS_ERROR",
                "TStatus: errCode = 2, detailMessage = transaction not found, label=weir-l",
            )],
            None,
        ),
        ("aborted before", vec![with(not_running(), "ABORTED")], None),
        (
            "aborted before and forgotten",
            vec![with(not_running(), "UNKNOWN")],
            None,
        ),
        (
            "the back end called twice",
            vec![said(
                "ANALYSIS_ERROR",
                "transaction [18036] is already aborted, abort reason: User Abort",
            )],
            None,
        ),
        (
            "committed",
            vec![
                with(not_running(), "COMMITTED"),
                with(not_running(), "VISIBLE"),
            ],
            Some(ErrorKind::Conflict),
        ),
        (
            "committed under a master that is gone, and prepared again",
            vec![with(not_running(), "COMMITTED"), with(done(), "ABORTED")],
            None,
        ),
        (
            "visible",
            vec![said(
                "ANALYSIS_ERROR",
                "TStatus: errCode = 2, detailMessage = transaction [18036] is already VISIBLE, \
                 could not abort.",
            )],
            Some(ErrorKind::Conflict),
        ),
        (
            "cloud mode says success though it is visible",
            vec![with(done(), "VISIBLE")],
            Some(ErrorKind::Conflict),
        ),
        (
            "cloud mode says success though it is prepared",
            vec![with(done(), "PRECOMMITTED"), with(done(), "ABORTED")],
            None,
        ),
        (
            "an answer lost inside of Doris",
            vec![with(rpc(), "ABORTED")],
            None,
        ),
        (
            "not aborted yet",
            vec![with(rpc(), "PRECOMMITTED"), with(done(), "ABORTED")],
            None,
        ),
        (
            "lost, and it is committed",
            vec![with(rpc(), "VISIBLE")],
            Some(ErrorKind::Conflict),
        ),
        (
            "no right to",
            vec![said(
                "ANALYSIS_ERROR",
                "TStatus: errCode = 2, detailMessage = Access denied for user 'root@1.2.3.4'",
            )],
            Some(ErrorKind::Refused),
        ),
    ];
    for (case, steps, expected) in cases {
        assert_eq!(
            aborter(steps.into_iter().flatten().collect())
                .err()
                .map(|error| error.kind),
            expected,
            "{case}"
        );
    }
}

#[test]
fn abort_asks_the_next_front_end_what_one_cannot_tell() {
    const STATE: &str = "/api/shop/get_load_state";
    let said = || {
        vec![
            to_be_2pc(),
            two_phase(
                "ANALYSIS_ERROR",
                "running transaction not found, label=weir-l",
            ),
        ]
    };
    let cannot = r#"I/O error on GET request for \"http://root:s3cret@10.0.0.1:8030/api/shop/get_load_state\": Connection refused"#;
    let listed = r#","addresses":{"be1:8040":"http://be1:8040"}"#;
    for (case, more, steps) in [
        (
            "a follower that cannot reach its master",
            "",
            vec![answer(&format!(
                r#"{{"msg":"Error","code":1,"data":"{cannot}","count":0}}"#
            ))],
        ),
        (
            "a master's address that is not granted",
            "",
            vec![
                redirect("http://10.0.0.1:8030", STATE),
                Step::Fail(not_granted("10.0.0.1:8030")),
            ],
        ),
        (
            "a master's address that is not listed",
            listed,
            vec![redirect("http://10.0.0.1:8030", STATE)],
        ),
        (
            "a front end that answers over https alone",
            "",
            vec![
                redirect("https://fe1:8050", STATE),
                Step::Fail(not_granted("fe1:8050")),
            ],
        ),
        ("a page of something in between", "", vec![answer("<html>")]),
    ] {
        let (mut sink, script) = open(
            Role::Committer,
            more,
            said()
                .into_iter()
                .chain(steps)
                .chain([state("ABORTED")])
                .collect(),
        );
        sink.abort(transaction())
            .unwrap_or_else(|error| panic!("{case}: {error:?}"));
        script.assert_used_up();
        assert!(
            script
                .lines()
                .last()
                .unwrap()
                .starts_with("Get http://fe2:8030/"),
            "{case}: {:?}",
            script.lines()
        );
    }
    // One address serves several front ends, and only the master knows the label's state.
    let config = r#"{"fe":["http://doris:8030"],"database":"shop","table":"orders","user":"root"}"#
        .to_owned();
    let follower = [
        redirect("http://10.0.0.1:8030", STATE),
        Step::Fail(not_granted("10.0.0.1:8030")),
    ];
    let script = Script::new(
        said()
            .into_iter()
            .chain(follower)
            .chain(said())
            .chain([state("ABORTED")]),
    );
    let setup = Setup {
        config,
        ..setup(Role::Committer, Format::Json, "")
    };
    instance(&setup, script.clone())
        .unwrap()
        .0
        .abort(transaction())
        .unwrap();
    script.assert_used_up();

    let everywhere = || {
        answer(&format!(
            r#"{{"msg":"Error","code":1,"data":"{cannot}","count":0}}"#
        ))
    };
    let tries = (0..8)
        .flat_map(|_| said().into_iter().chain([everywhere(), everywhere()]))
        .collect();
    let (mut sink, _) = open(Role::Committer, "", tries);
    let error = sink.abort(transaction()).unwrap_err();
    assert_eq!(error.kind, ErrorKind::Unavailable);
    assert!(
        error.message.contains("Connection refused") && !error.message.contains("s3cret"),
        "{}",
        error.message
    );
}

#[test]
fn abort_cuts_off_a_load_of_its_own_first() {
    let (mut sink, script) = begun("", vec![load(&success(1))]);
    sink.invoke(LABEL, &lines(&["1"])).unwrap();
    script.then([
        to_be_2pc(),
        two_phase("Success", "label [weir-l] abort successfully."),
        state("ABORTED"),
    ]);
    sink.abort(transaction()).unwrap();
    assert_eq!(script.bodies(), (0, 1));
    assert_eq!(sink.precommit(LABEL).unwrap_err().kind, ErrorKind::Broken);
    script.then([to_be(), load(&success(0))]);
    sink.begin(Transaction {
        label: LABEL.into(),
        epoch: 8,
    })
    .unwrap();
}

#[test]
fn abort_of_another_label_leaves_the_open_load_alone() {
    let (mut sink, script) = begun("", vec![load(&success(1))]);
    script.then([
        to_be_2pc(),
        two_phase("ANALYSIS_ERROR", "transaction not found, label=other"),
    ]);
    sink.abort(Transaction {
        label: "other".into(),
        epoch: 6,
    })
    .unwrap();
    sink.invoke(LABEL, &lines(&["1"])).unwrap();
    sink.precommit(LABEL).unwrap();
    assert_eq!(script.bodies(), (1, 0));
}

#[test]
fn a_commit_with_an_old_schema_is_lost_only_once_doris_shows_its_abort() {
    let outdated = "TStatus: errCode = 2, detailMessage = transaction [7] check schema \
                    compatibility failed, partial update can't commit";
    for shown in ["ABORTED", "PRECOMMITTED", "UNKNOWN", "COMMITTED", "VISIBLE"] {
        let steps = vec![
            state("PRECOMMITTED"),
            two_phase("ANALYSIS_ERROR", outdated),
            two_phase("Success", "abort successfully."),
            state(shown),
        ];
        let (mut sink, script) = open(Role::Committer, "", steps);
        let verdict = sink
            .commit(transaction(), &handle())
            .map_err(|error| error.kind);
        assert_eq!(
            verdict,
            if shown == "ABORTED" {
                Ok(Verdict::Lost)
            } else {
                Err(ErrorKind::Unavailable)
            }
        );
        assert_eq!(script.header(2, "txn_operation").as_deref(), Some("abort"));
    }
}
