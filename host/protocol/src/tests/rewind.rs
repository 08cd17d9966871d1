//! Rewinds: which are allowed, and how many records they duplicate.

use super::*;
use crate::decide::{CannotRewind, DECISIONS_PER_SNAPSHOT, rewind, rewindable};
use crate::invariants::{Event, Monitor};

/// `count` epochs of ten records, each visible at both sinks, followed by a new generation.
fn visible(count: u64) -> PipelineFacts {
    let mut facts = no_facts(&["a", "b"]);
    for _ in 0..count {
        let decision = decide(&mut facts);
        confirm(&mut facts, &decision);
    }
    facts.generation = Generation(2);
    facts
}

fn epochs(numbers: impl IntoIterator<Item = u64>) -> std::collections::BTreeSet<Epoch> {
    numbers.into_iter().map(Epoch).collect()
}

#[test]
fn a_rewind_goes_on_in_epochs_and_back_in_positions() {
    let facts = visible(5);
    let found = rewind(&facts, Epoch(2)).unwrap();
    let decision = &found.decision;
    assert_eq!(
        (decision.epoch, decision.base, decision.base_hash),
        (Epoch(6), Epoch(5), facts.head.hash)
    );
    assert_eq!(
        (decision.generation, decision.snapshot, decision.rewound_to),
        (Generation(2), true, Some(Epoch(2)))
    );
    assert_eq!(decision.positions, [(split("s"), position(20))].into());
    assert!(decision.handles.is_empty());
    assert_eq!(
        (found.doubled, found.counted),
        ([(sink("a"), 30), (sink("b"), 30)].into(), true)
    );
}

#[test]
fn after_a_rewind_the_same_records_are_decided_again_and_no_invariant_minds() {
    let mut facts = visible(3);
    let mut monitor = Monitor::from_facts(&facts);
    let back = rewind(&facts, Epoch(1)).unwrap().decision;
    monitor.observe(&Event::DecisionSent(&back)).unwrap();
    monitor.observe(&Event::DecisionMade(&back)).unwrap();
    facts.head = back.head().unwrap();
    facts.decisions.push(back);

    let state = PipelineState::from_facts(&facts).unwrap();
    assert_eq!(state.positions(), &[(split("s"), position(10))].into());
    let again = seal(&facts, lane(&["a", "b"], 2, 5, 10, 20))
        .unwrap()
        .unwrap();
    for mut monitor in [monitor, Monitor::from_facts(&facts)] {
        for handle in &again.handles {
            let begin = Event::Begin {
                transaction: &handle.transaction,
                generation: Generation(2),
                attempt: Attempt::FIRST,
            };
            monitor.observe(&begin).unwrap();
        }
        monitor.observe(&Event::DecisionSent(&again)).unwrap();
    }
}

#[test]
fn rejected_records_are_not_doubled() {
    let mut facts = visible(1);
    let mut decision = seal(&facts, lane(&["a", "b"], 1, 2, 10, 20))
        .unwrap()
        .unwrap();
    let handle = decision
        .handles
        .iter_mut()
        .find(|handle| handle.transaction.sink == sink("a"))
        .unwrap();
    handle.rejected.push(RejectedRecord {
        split: split("s"),
        record: 12,
        reason: "no".to_owned(),
    });
    handle.held = Some(9);
    facts.head = decision.head().unwrap();
    facts.decisions.push(decision.clone());
    confirm(&mut facts, &decision);
    assert_eq!(
        rewind(&facts, Epoch(1)).unwrap().doubled,
        [(sink("a"), 9), (sink("b"), 10)].into()
    );
}

#[test]
fn a_pipeline_with_a_handle_unconfirmed_is_not_set_back() {
    let mut facts = visible(2);
    let open = decide(&mut facts);
    facts.confirmations.push(confirmation(&open.handles[0]));
    match rewind(&facts, Epoch(1)) {
        Err(CannotRewind::Unconfirmed(labels)) => {
            assert_eq!(labels, [open.handles[1].transaction.label.clone()])
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn only_epochs_whose_positions_are_known_are_possible() {
    let mut facts = visible(DECISIONS_PER_SNAPSHOT + 6);
    let newest = facts.head.epoch.0;
    assert_eq!(rewindable(&facts), epochs(0..newest));
    assert!(matches!(
        rewind(&facts, Epoch(newest)),
        Err(CannotRewind::Newest(_))
    ));
    assert!(matches!(
        rewind(&facts, Epoch(newest + 1)),
        Err(CannotRewind::NotKept { .. })
    ));

    // The first snapshot is pruned, so the decisions that build on it are unusable. The second
    // snapshot is still usable.
    facts.decisions.drain(..10);
    let kept = facts
        .decisions
        .iter()
        .map(|decision| decision.epoch)
        .collect::<Vec<_>>();
    facts
        .confirmations
        .retain(|confirmation| kept.contains(&confirmation.epoch));
    let second = facts
        .decisions
        .iter()
        .find(|decision| decision.snapshot)
        .unwrap()
        .epoch
        .0;
    assert_eq!(
        rewindable(&facts),
        epochs(std::iter::once(0).chain(second..newest))
    );
    assert!(matches!(
        rewind(&facts, Epoch(second - 1)),
        Err(CannotRewind::NotKept { .. })
    ));

    // A rewind to the beginning needs no positions, but its duplicates can no longer be counted.
    let all = rewind(&facts, Epoch::GENESIS).unwrap();
    assert!(all.decision.positions.is_empty() && !all.counted);
}

#[test]
fn a_second_rewind_counts_what_it_can_and_says_that_it_is_not_sure() {
    let mut facts = visible(3);
    let back = rewind(&facts, Epoch(1)).unwrap().decision;
    facts.head = back.head().unwrap();
    facts.decisions.push(back);
    let again = rewind(&facts, Epoch(2)).unwrap();
    assert_eq!(
        (again.doubled.get(&sink("a")), again.counted),
        (Some(&10), false)
    );
    assert_eq!(again.decision.epoch, Epoch(5));
}
