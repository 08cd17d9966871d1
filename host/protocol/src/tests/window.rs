//! A window's state is durable with the positions (EO-3), and accounts for every record (EO-10).

use super::*;
use crate::invariants::{Event, Monitor, Violation};
use crate::window::{
    LATE_LANE, OUTPUT_LANES, ROWS_LANE, StateChange, StateFile, WindowManifest, WindowState,
};

const READER: Lane = Lane(OUTPUT_LANES);

/// Breaks a decision on purpose.
type Fault = fn(&mut Decision);

fn files(epoch: u64) -> Vec<StateFile> {
    vec![StateFile {
        name: format!("e{epoch}.state"),
        bytes: 100,
        hash: epoch,
    }]
}

fn sealed(
    facts: &PipelineFacts,
    lanes: Vec<(Lane, LaneEpoch)>,
    window: Option<WindowState>,
) -> Result<Option<Decision>, ProtocolError> {
    let state = PipelineState::from_facts(facts).unwrap();
    let lanes = lanes.into_iter().collect();
    EpochDraft {
        pipeline: &facts.pipeline,
        generation: facts.generation,
        manifest: &facts.manifest,
        state: &state,
        lanes,
    }
    .seal_with(&Default::default(), window.map(Box::new))
}

fn with(mut facts: PipelineFacts, decision: &Decision) -> PipelineFacts {
    facts.head = decision.head().unwrap();
    facts.decisions.push(decision.clone());
    facts
}

/// Sink `a` gets rows, and `b` late records. Epoch 1 has added ten records to open windows.
fn after_first() -> PipelineFacts {
    let mut facts = no_facts(&["a", "b"]);
    (facts.manifest.lanes, facts.manifest.window) = (
        OUTPUT_LANES + 1,
        Some(WindowManifest {
            late: Some(sink("b")),
            steps: Vec::new(),
        }),
    );
    let state = WindowState {
        files: files(1),
        held: 10,
        closed_ms: Some(0),
        change: Some(StateChange::default()),
        ..WindowState::default()
    };
    let first = sealed(&facts, vec![(READER, lane(&[], 1, 1, 0, 10))], Some(state))
        .unwrap()
        .unwrap();
    with(facts, &first)
}

/// A lane that has written an output file of epoch 2 to a sink.
fn output(lane: Lane, to: &str, records: u64) -> (Lane, LaneEpoch) {
    let file = split(&format!("window:{lane}"));
    let read = vec![Slice {
        split: file.clone(),
        ..slice(0, records)
    }];
    let transaction = labels()
        .transaction(&sink(to), Generation(1), Epoch(2), lane, Attempt::FIRST)
        .unwrap();
    (
        lane,
        LaneEpoch {
            positions: [(file, position(records))].into(),
            prepared: [(sink(to), prepared(transaction, read.clone()))].into(),
            read,
            routes: None,
        },
    )
}

/// Epoch 2 reads ten more records. Of the twenty, 11 stay, 7 leave in three rows, and 2 are late.
fn second() -> Decision {
    let change = StateChange {
        base: files(1),
        late: 2,
        keeps_late: true,
        closed: 7,
        rows: 3,
        ..StateChange::default()
    };
    let state = WindowState {
        files: files(2),
        held: 11,
        closed_ms: Some(60_000),
        change: Some(change),
        ..WindowState::default()
    };
    let lanes = vec![
        output(ROWS_LANE, "a", 3),
        output(LATE_LANE, "b", 2),
        (READER, lane(&[], 1, 2, 10, 20)),
    ];
    sealed(&after_first(), lanes, Some(state)).unwrap().unwrap()
}

fn judge_second(fault: impl FnOnce(&mut Decision)) -> Result<(), Violation> {
    let mut decision = second();
    fault(&mut decision);
    Monitor::from_facts(&after_first()).observe(&Event::DecisionMade(&decision))
}

fn state(decision: &mut Decision) -> &mut WindowState {
    decision.state.as_mut().unwrap()
}

fn change(decision: &mut Decision) -> &mut StateChange {
    state(decision).change.as_mut().unwrap()
}

fn all_break(invariant: &str, faults: &[(&str, Fault)]) {
    for (words, fault) in faults {
        let found = judge_second(fault).expect_err(words);
        assert!(
            found.invariant == invariant && found.what.contains(words),
            "expected `{words}`, found {found}"
        );
    }
}

#[test]
fn one_decision_holds_positions_handles_and_state() {
    let mut decision = second();
    assert_eq!(
        decision.positions,
        [(split("s"), position(20))].into(),
        "output files keep no position"
    );
    assert_eq!(decision.handles.len(), 2);
    assert_eq!(change(&mut decision).read, [slice(10, 20)]);
    assert_eq!(
        Decision::from_bytes(&decision.to_bytes().unwrap()).unwrap(),
        decision
    );
    assert_eq!(judge_second(|_| ()), Ok(()));
    assert_eq!(
        judge_second(|decision| state(decision).files = [files(1), files(2)].concat()),
        Ok(())
    );
    assert_eq!(
        PipelineState::from_facts(&with(after_first(), &decision))
            .unwrap()
            .window()
            .unwrap()
            .files,
        files(2)
    );
}

#[test]
fn eo_3_state_and_positions_are_durable_together() {
    all_break(
        "EO-3",
        &[
            ("refers to no state", |decision| decision.state = None),
            ("without their position", |decision| {
                decision.positions.clear()
            }),
            ("without their position", |decision| {
                decision.positions = [(split("s"), position(21))].into()
            }),
        ],
    );
}

#[test]
fn eo_3_a_file_stays_while_a_start_or_a_repair_may_need_it() {
    let remove = |facts: &PipelineFacts, name, epoch| {
        Monitor::from_facts(facts)
            .observe(&Event::RemoveFile {
                name,
                epoch: Epoch(epoch),
            })
            .map_err(|found| found.invariant)
    };
    let mut facts = with(after_first(), &second());
    assert_eq!(remove(&facts, "e1.state", 1), Ok(()));
    assert_eq!(remove(&facts, "e2.rows", 2), Err("EO-3"));
    confirm(&mut facts, &second());
    assert_eq!(remove(&facts, "e2.rows", 2), Ok(()));
    assert_eq!(remove(&facts, "e2.state", 2), Err("EO-3"));
    assert_eq!(
        remove(&facts, "e3.state", 3),
        Err("EO-3"),
        "the next decision may name it"
    );
}

#[test]
fn eo_10_the_state_takes_in_each_record_once() {
    all_break(
        "EO-10",
        &[
            ("but 1 are in open windows", |decision| {
                state(decision).held -= 10
            }),
            ("but 21 are in open windows", |decision| {
                state(decision).held += 10
            }),
            ("8 in rows", |decision| change(decision).closed += 1),
            ("1 late", |decision| change(decision).late -= 1),
            ("on top of 0", |decision| change(decision).abandoned = true),
            ("resumes at record 9", |decision| {
                change(decision).read = vec![slice(9, 20)]
            }),
            ("resumes at record 11", |decision| {
                change(decision).read = vec![slice(11, 20)]
            }),
            ("that epoch 1 does not refer to", |decision| {
                change(decision).base = files(7)
            }),
            ("not the start of the chain", |decision| {
                state(decision).files = [files(7), files(2)].concat()
            }),
            ("opens windows again", |decision| {
                state(decision).closed_ms = Some(-60_000)
            }),
            ("no record counts", |decision| state(decision).change = None),
        ],
    );
}

#[test]
fn eo_10_dead_letters_and_abandoned_records_leave_the_account() {
    let buried = judge_second(|decision| {
        let letter = DeadLetter {
            has_details: false,
            split: split("s"),
            record: 12,
            refusals: vec![Refusal {
                stage: None,
                sink: None,
                reason: "no time".to_owned(),
            }],
            source_record: None,
            has_envelope: false,
        };
        let transaction = labels()
            .transaction(
                &sink("dead"),
                Generation(1),
                Epoch(2),
                READER,
                Attempt::FIRST,
            )
            .unwrap();
        decision.handles.push(PreparedHandle {
            dead_letters: vec![letter],
            held: Some(1),
            ..prepared(transaction, vec![slice(10, 20)])
        });
        state(decision).held -= 1;
    });
    let abandoned = judge_second(|decision| {
        change(decision).abandoned = true;
        state(decision).held -= 10;
    });
    assert_eq!((buried, abandoned), (Ok(()), Ok(())));
}

#[test]
fn eo_10_records_without_a_new_state_are_not_sealed() {
    assert!(
        words(sealed(
            &after_first(),
            vec![(READER, lane(&[], 1, 2, 10, 20))],
            None
        ))
        .starts_with("EO-10")
    );
}

#[test]
fn eo_6_rows_and_late_records_reach_their_own_sinks() {
    all_break(
        "EO-6",
        &[
            ("has 4 rows, but its handles hold 3", |decision| {
                change(decision).rows += 1
            }),
            ("has 2 late records, but its handles hold 0", |decision| {
                decision.handles.truncate(1)
            }),
        ],
    );
    assert!(
        words(sealed(
            &after_first(),
            vec![output(ROWS_LANE, "b", 3)],
            None
        ))
        .starts_with("EO-6")
    );
}

#[test]
fn an_epoch_that_only_moves_a_position_repeats_the_state() {
    let facts = after_first();
    assert_eq!(sealed(&facts, Vec::new(), None).unwrap(), None);
    let moved = LaneEpoch {
        positions: [(split("empty"), position(0))].into(),
        ..LaneEpoch::default()
    };
    let mut decision = sealed(&facts, vec![(READER, moved)], None)
        .unwrap()
        .unwrap();
    assert_eq!(state(&mut decision).files, files(1));
    assert_eq!(
        Monitor::from_facts(&facts).observe(&Event::DecisionMade(&decision)),
        Ok(())
    );
}

#[test]
fn a_rewind_names_the_state_of_its_epoch() {
    let mut facts = with(after_first(), &second());
    confirm(&mut facts, &second());
    let named = |to| {
        crate::decide::rewind(&facts, to)
            .unwrap()
            .decision
            .state
            .map(|state| (state.files, state.change))
    };
    assert_eq!(named(Epoch(1)), Some((files(1), None)));
    assert_eq!(named(Epoch::GENESIS), None);
}

/// Stored decisions are hashed again at each start, and older hosts refuse unknown fields.
#[test]
fn decisions_and_manifests_without_a_window_keep_their_bytes() {
    let facts = no_facts(&[]);
    let decision = seal(&facts, lane(&[], 1, 1, 0, 10)).unwrap().unwrap();
    let written = [
        String::from_utf8(decision.to_bytes().unwrap()).unwrap(),
        serde_json::to_string(&facts.manifest).unwrap(),
    ];
    let before_windows = [
        concat!(
            r#"{"pipeline":"orders","generation":1,"epoch":1,"base":0,"#,
            r#""base_hash":"0000000000000000000000000000000000000000000000000000000000000000","#,
            r#""snapshot":true,"positions":{"s":"MTA="},"handles":[]}"#
        ),
        r#"{"lanes":1,"source":"data/*","delivery":"exactly-once","sinks":[]}"#,
    ];
    assert_eq!(written, before_windows);
    assert_eq!(
        Decision::from_bytes(before_windows[0].as_bytes()).unwrap(),
        decision
    );
    assert_eq!(
        serde_json::from_str::<Manifest>(before_windows[1]).unwrap(),
        facts.manifest
    );
}
