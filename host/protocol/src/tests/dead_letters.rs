//! Refused and undecodable records. Each sink either holds or rejects a record, and every rejected
//! record is a dead letter.

use super::*;
use crate::invariants::{Event, Monitor};

/// Two sinks that get every record, and `dead`, which gets those that they can never take.
fn facts() -> PipelineFacts {
    let mut facts = no_facts(&["a", "b", "dead"]);
    facts.manifest.sinks[2].dead_letters = true;
    facts
}

fn refusal(by: Option<&str>) -> Refusal {
    Refusal {
        stage: None,
        sink: by.map(sink),
        reason: "bad".to_owned(),
    }
}

fn letter(record: u64, by: &[Option<&str>]) -> DeadLetter {
    DeadLetter {
        has_details: false,
        split: split("s"),
        record,
        refusals: by.iter().map(|by| refusal(*by)).collect(),
        source_record: None,
        has_envelope: false,
    }
}

fn reject(handle: &mut PreparedHandle, records: &[u64]) {
    handle.rejected = records
        .iter()
        .map(|record| RejectedRecord {
            split: split("s"),
            record: *record,
            reason: "bad".to_owned(),
        })
        .collect();
    handle.held = Some(handle.records_read() - records.len() as u64);
}

/// One lane's part of the first epoch: records 0 to 9 in two slices, of which 2 cannot be decoded,
/// `a` refuses 3, and both refuse 7.
fn part() -> LaneEpoch {
    let read = vec![slice(0, 5), slice(5, 8), slice(8, 10)];
    let hold = |name: &str, rejected: &[u64]| {
        let mut handle = prepared(transaction(name, 1, 1, 1), read.clone());
        reject(&mut handle, rejected);
        (sink(name), handle)
    };
    let letters = vec![
        letter(2, &[None]),
        letter(3, &[Some("a")]),
        letter(7, &[Some("a"), Some("b")]),
    ];
    let dead = PreparedHandle {
        held: Some(3),
        dead_letters: letters,
        ..prepared(transaction("dead", 1, 1, 1), read[..2].to_vec())
    };
    let prepared = [
        hold("a", &[2, 3, 7]),
        hold("b", &[2, 7]),
        (sink("dead"), dead),
    ]
    .into();
    LaneEpoch {
        positions: [(split("s"), position(10))].into(),
        read,
        prepared,
        routes: None,
    }
}

/// An epoch in which every record is a dead letter.
fn all_refused(by: &[Option<&str>]) -> LaneEpoch {
    let mut part = part();
    part.prepared.retain(|name, _| *name == sink("dead"));
    let dead = part.prepared.get_mut(&sink("dead")).unwrap();
    dead.dead_letters = (0..10).map(|record| letter(record, by)).collect();
    (dead.slices, dead.held) = (part.read.clone(), Some(10));
    part
}

fn handle<'a>(part: &'a mut LaneEpoch, name: &str) -> &'a mut PreparedHandle {
    part.prepared.get_mut(&sink(name)).unwrap()
}

fn letters(part: &mut LaneEpoch) -> &mut Vec<DeadLetter> {
    &mut handle(part, "dead").dead_letters
}

/// A monitor that has seen the `begin` of every transaction in the decision.
fn monitor(decision: &Decision) -> Monitor {
    let mut monitor = Monitor::default();
    monitor
        .observe(&Event::GenerationRaised(Generation(1)))
        .unwrap();
    for handle in &decision.handles {
        let begin = Event::Begin {
            transaction: &handle.transaction,
            generation: Generation(1),
            attempt: Attempt::FIRST,
        };
        monitor.observe(&begin).unwrap();
    }
    monitor
}

/// Seals it, and shows the decision to a monitor.
fn accepted(part: LaneEpoch) -> Decision {
    let decision = seal(&facts(), part).unwrap().unwrap();
    let mut monitor = monitor(&decision);
    monitor.observe(&Event::DecisionSent(&decision)).unwrap();
    monitor.observe(&Event::DecisionMade(&decision)).unwrap();
    decision
}

#[test]
fn what_is_refused_is_a_dead_letter_and_held_by_nobody_who_refuses_it() {
    let decision = accepted(part());
    assert_eq!(
        decision
            .handles
            .iter()
            .map(|handle| handle.transaction.sink.to_string())
            .collect::<Vec<_>>(),
        ["a", "b", "dead"]
    );
    let mut uncounted = part();
    for handle in uncounted.prepared.values_mut() {
        handle.held = None;
    }
    accepted(uncounted);
}

#[test]
fn an_epoch_that_nobody_can_decode_or_take_has_dead_letters_alone() {
    for by in [vec![None], vec![Some("a"), Some("b")]] {
        assert_eq!(accepted(all_refused(&by)).handles.len(), 1, "{by:?}");
    }
    // One sink refuses every record. It prepares either nothing or an empty transaction.
    for prepares in [false, true] {
        let mut part = all_refused(&[Some("a")]);
        let read = part.read.clone();
        part.prepared
            .insert(sink("b"), prepared(transaction("b", 1, 1, 1), read.clone()));
        if prepares {
            let mut empty = prepared(transaction("a", 1, 1, 1), read);
            reject(&mut empty, &(0..10).collect::<Vec<_>>());
            part.prepared.insert(sink("a"), empty);
        }
        assert_eq!(accepted(part).handles.len(), 2 + usize::from(prepares));
    }
}

fn forget_letter_of_3(part: &mut LaneEpoch) {
    letters(part).remove(1);
    handle(part, "dead").held = Some(2);
}

#[test]
fn what_does_not_add_up_is_refused() {
    type Break = fn(&mut LaneEpoch);
    let table: &[(&str, Break, &str)] = &[
        (
            "a refused record is nowhere",
            forget_letter_of_3,
            "a, lane 0: it does not hold record 3",
        ),
        (
            "a refused record is held, too",
            |part| reject(handle(part, "b"), &[2]),
            "b, lane 0: it holds record 7",
        ),
        (
            "a sink holds an undecodable record",
            |part| reject(handle(part, "b"), &[7]),
            "b, lane 0: it holds record 2",
        ),
        (
            "a record is missing that is a dead letter for another",
            |part| reject(handle(part, "b"), &[2, 3, 7]),
            "does not hold record 3",
        ),
        (
            "a dead letter lists no refusal",
            |part| letters(part)[1].refusals.clear(),
            "without a rejection",
        ),
        (
            "a dead letter names a sink twice",
            |part| letters(part)[1] = letter(3, &[Some("a"), Some("a")]),
            "duplicate rejection",
        ),
        (
            "a sink was given an undecodable record",
            |part| letters(part)[1] = letter(3, &[None, Some("a")]),
            "cannot be decoded, but",
        ),
        (
            "a dead letter names a stranger",
            |part| letters(part)[1] = letter(3, &[Some("a"), Some("c")]),
            "did not receive it",
        ),
        (
            "a dead letter is refused by where it goes",
            |part| letters(part)[1] = letter(3, &[Some("dead")]),
            "did not receive it",
        ),
        (
            "a dead letter is there twice",
            |part| letters(part)[1] = letter(2, &[None]),
            "a dead letter twice, or out of order",
        ),
        (
            "dead letters are out of order",
            |part| letters(part).swap(0, 1),
            "a dead letter twice, or out of order",
        ),
        (
            "a dead letter was not read",
            |part| letters(part)[2] = letter(10, &[Some("a"), Some("b")]),
            "was not read",
        ),
        (
            "too few are held",
            |part| handle(part, "dead").held = Some(2),
            "holds 2 records, but 3 were sent and 0 rejected",
        ),
        (
            "too many are held",
            |part| handle(part, "dead").held = Some(10),
            "holds 10 records, but 3 were sent",
        ),
        (
            "a slice without dead letters is listed",
            |part| handle(part, "dead").slices.push(slice(8, 10)),
            "not those with dead letters",
        ),
        (
            "a slice with dead letters is not",
            |part| drop(handle(part, "dead").slices.pop()),
            "not those with dead letters",
        ),
        (
            "a dead letter is rejected",
            |part| reject(handle(part, "dead"), &[3]),
            "3 were sent and 1 rejected",
        ),
        (
            "there are none, and a handle",
            |part| letters(part).clear(),
            "there are no dead letters, but it prepared some",
        ),
        (
            "there are some, and no handle",
            |part| drop(part.prepared.remove(&sink("dead"))),
            "does not hold record 2",
        ),
        (
            "a sink holds letters instead",
            |part| handle(part, "a").dead_letters = vec![letter(3, &[Some("b")])],
            "a, lane 0: ",
        ),
        (
            "a sink with something to hold is missing",
            |part| drop(part.prepared.remove(&sink("b"))),
            "10 records were read and 2 rejected",
        ),
        (
            "a slice of a sink is another",
            |part| drop(handle(part, "a").slices.pop()),
            "not those that were read",
        ),
        (
            "the dead letters are due elsewhere",
            |part| handle(part, "dead").transaction.epoch = Epoch(2),
            "was not expected",
        ),
    ];
    for (situation, break_it, expected) in table {
        let mut part = part();
        break_it(&mut part);
        let found = words(seal(&facts(), part));
        assert!(
            found.contains(expected) && found.contains("EO-6"),
            "{situation}: {found}"
        );
    }
}

#[test]
fn without_a_sink_for_dead_letters_nothing_can_be_refused() {
    let mut part = lane(&["a", "b"], 1, 1, 0, 10);
    reject(handle(&mut part, "a"), &[3]);
    let found = words(seal(&no_facts(&["a", "b"]), part));
    assert!(
        found.contains("it does not hold record 3 of split s, which is not a dead letter"),
        "{found}"
    );
}

#[test]
fn the_monitor_catches_in_a_decision_what_a_barrier_refuses() {
    type Break = fn(&mut Decision);
    fn dead(decision: &mut Decision) -> &mut PreparedHandle {
        decision.handles.last_mut().unwrap()
    }
    let table: &[(&str, Break)] = &[
        ("a refused record is nowhere", |decision| {
            drop(dead(decision).dead_letters.remove(1))
        }),
        ("a refused record is held, too", |decision| {
            reject(&mut decision.handles[1], &[2])
        }),
        ("a sink holds an undecodable record", |decision| {
            reject(&mut decision.handles[1], &[7])
        }),
        (
            "a record is missing that is a dead letter for another",
            |decision| reject(&mut decision.handles[1], &[2, 3, 7]),
        ),
        ("there are dead letters, and no handle", |decision| {
            drop(decision.handles.pop())
        }),
        ("a dead letter is there twice", |decision| {
            dead(decision).dead_letters[1] = letter(2, &[None])
        }),
        ("a sink with something to hold is missing", |decision| {
            drop(decision.handles.remove(1))
        }),
        ("the dead letters are in two transactions", |decision| {
            decision.handles.push(decision.handles[2].clone())
        }),
        ("the dead letters are where every record goes", |decision| {
            dead(decision).transaction.sink = sink("a")
        }),
    ];
    let good = seal(&facts(), part()).unwrap().unwrap();
    for (situation, break_it) in table {
        let mut decision = good.clone();
        break_it(&mut decision);
        for event in [
            Event::DecisionSent(&decision),
            Event::DecisionMade(&decision),
        ] {
            let violation = monitor(&good).observe(&event).expect_err(situation);
            assert_eq!(violation.invariant, "EO-6", "{situation}: {violation}");
        }
    }
}

#[test]
fn a_sink_that_refused_all_of_an_epoch_goes_on_with_the_next() {
    let facts = facts();
    let first = seal(&facts, all_refused(&[Some("a"), Some("b")]))
        .unwrap()
        .unwrap();
    let mut monitor = monitor(&first);
    monitor.observe(&Event::DecisionMade(&first)).unwrap();
    let later = PipelineFacts {
        head: first.head().unwrap(),
        decisions: vec![first],
        ..facts
    };
    let due = seal(&later, lane(&["a", "b"], 1, 2, 10, 20))
        .unwrap()
        .unwrap();
    let mut skipping = due.clone();
    for handle in &mut skipping.handles {
        let begin = Event::Begin {
            transaction: &handle.transaction,
            generation: Generation(1),
            attempt: Attempt::FIRST,
        };
        monitor.observe(&begin).unwrap();
        handle.slices = vec![slice(11, 20)];
    }
    assert_eq!(
        monitor
            .clone()
            .observe(&Event::DecisionSent(&skipping))
            .unwrap_err()
            .invariant,
        "EO-6"
    );
    monitor.observe(&Event::DecisionSent(&due)).unwrap();
}

/// The decision names no ordinary sink. Earlier decisions of its generation may have named some.
#[test]
fn after_an_epoch_that_nobody_can_decode_each_sink_goes_on_behind_it() {
    for raised in [false, true] {
        let mut facts = facts();
        let mut monitor = Monitor::default();
        monitor
            .observe(&Event::GenerationRaised(Generation(1)))
            .unwrap();
        let undecodable = (10..20).map(|record| letter(record, &[None])).collect();
        let dead = PreparedHandle {
            held: Some(10),
            dead_letters: undecodable,
            ..prepared(transaction("dead", 1, 2, 1), vec![slice(10, 20)])
        };
        let letters = LaneEpoch {
            positions: [(split("s"), position(20))].into(),
            read: vec![slice(10, 20)],
            prepared: [(sink("dead"), dead)].into(),
            routes: None,
        };
        for part in [
            lane(&["a", "b"], 1, 1, 0, 10),
            letters,
            lane(&["a", "b"], 1, 3, 20, 30),
        ] {
            let decision = seal(&facts, part).unwrap().unwrap();
            if raised {
                monitor = Monitor::from_facts(&facts);
            }
            for handle in &decision.handles {
                let begin = Event::Begin {
                    transaction: &handle.transaction,
                    generation: Generation(1),
                    attempt: Attempt::FIRST,
                };
                monitor.observe(&begin).unwrap();
            }
            monitor.observe(&Event::DecisionSent(&decision)).unwrap();
            monitor.observe(&Event::DecisionMade(&decision)).unwrap();
            facts.head = decision.head().unwrap();
            facts.decisions.push(decision);
        }
    }
}

#[test]
fn what_is_given_up_before_the_decision_may_be_aborted_and_can_never_be_decided() {
    let decision = seal(&facts(), part()).unwrap().unwrap();
    let probe = transaction("a", 1, 1, 2);
    let mut monitor = monitor(&decision);
    assert_eq!(
        monitor.give_up(&probe).unwrap_err().invariant,
        "EO-2",
        "it was never begun"
    );
    monitor.observe(&Event::AttemptRecorded(&probe)).unwrap();
    monitor
        .observe(&Event::Begin {
            transaction: &probe,
            generation: Generation(1),
            attempt: Attempt(2),
        })
        .unwrap();
    assert_eq!(monitor.give_up(&probe).unwrap().transaction(), &probe);
    let mut named = decision.clone();
    named.handles[0].transaction = probe.clone();
    assert_eq!(
        monitor
            .observe(&Event::DecisionSent(&named))
            .unwrap_err()
            .invariant,
        "EO-2",
        "its abort may be under way"
    );
    monitor.observe(&Event::Abort(&probe.label)).unwrap();
    monitor.observe(&Event::Aborted(&probe.label)).unwrap();
    assert_eq!(
        monitor
            .observe(&Event::DecisionSent(&named))
            .unwrap_err()
            .invariant,
        "EO-2",
        "it is aborted"
    );
    assert_eq!(
        monitor.give_up(&probe).unwrap_err().invariant,
        "EO-2",
        "it is gone"
    );
    // The first attempt can also be given up, until a decision that names it is sent.
    let first = &decision.handles[0].transaction;
    assert!(monitor.clone().give_up(first).is_ok());
    monitor.observe(&Event::DecisionSent(&decision)).unwrap();
    assert_eq!(
        monitor.clone().give_up(first).unwrap_err().invariant,
        "EO-2",
        "it may be decided"
    );
    monitor.observe(&Event::DecisionMade(&decision)).unwrap();
    assert_eq!(
        monitor.give_up(first).unwrap_err().invariant,
        "EO-2",
        "it is decided"
    );
}

#[test]
fn what_is_committed_before_it_is_decided_is_not_given_up() {
    let decision = seal(&facts(), part()).unwrap().unwrap();
    let first = &decision.handles[0].transaction;
    let mut monitor = monitor(&decision);
    monitor
        .observe(&Event::Delivers(Generation(1), Delivery::AtLeastOnce))
        .unwrap();
    assert!(monitor.clone().give_up(first).is_ok());
    monitor.observe(&Event::Commit(&first.label)).unwrap();
    assert_eq!(monitor.give_up(first).unwrap_err().invariant, "EO-2");
}

#[test]
fn another_generations_transactions_are_not_given_up_but_swept() {
    let decision = seal(&facts(), part()).unwrap().unwrap();
    let mut monitor = monitor(&decision);
    monitor.observe(&Event::DebtOwed(Generation(1))).unwrap();
    monitor
        .observe(&Event::GenerationRaised(Generation(2)))
        .unwrap();
    assert_eq!(
        monitor
            .give_up(&decision.handles[0].transaction)
            .unwrap_err()
            .invariant,
        "EO-2"
    );
}
