//! Labels that only a newer ledger than this one can have used.

use super::*;

#[test]
fn a_generation_with_fewer_lanes_looks_at_what_it_would_have_written_in_the_others() {
    let looked_at = |facts: &PipelineFacts| {
        let permits = durable(facts.clone()).in_other_lanes().unwrap();
        assert!(
            permits.iter().all(|permit| !permit.may_be_committed(true)),
            "no host can have committed it"
        );
        permits
            .into_iter()
            .map(|permit| permit.transaction().clone())
            .collect::<Vec<_>>()
    };
    let mut facts = no_facts(&["a", "b"]);
    decide(&mut facts);
    assert_eq!(looked_at(&facts), []);
    let before = Manifest {
        lanes: 2,
        ..facts.manifest.clone()
    };
    facts.debts.push(SweepDebt {
        generation: Generation(1),
        base: Epoch(1),
        manifest: before,
        attempts: vec![],
    });
    facts.generation = Generation(2);
    let in_second = |name, epoch| {
        labels()
            .transaction(
                &sink(name),
                Generation(2),
                Epoch(epoch),
                Lane(1),
                Attempt::FIRST,
            )
            .unwrap()
    };
    let expected = [
        in_second("a", 2),
        in_second("b", 2),
        in_second("a", 3),
        in_second("b", 3),
    ];
    assert_eq!(looked_at(&facts), expected);
    // A host that stepped down owes nothing, but its decisions still show the number of lanes.
    facts.debts.clear();
    for handle in &mut facts.decisions[0].handles {
        handle.transaction.lane = Lane(1);
    }
    assert_eq!(looked_at(&facts), expected);
}

#[test]
fn a_repair_that_a_newer_ledger_knows_of_is_looked_for_under_its_label() {
    let mut facts = no_facts(&["a", "b"]);
    let decision = decide(&mut facts);
    let looked_for = |facts: &PipelineFacts| durable(facts.clone()).unheard_of_repairs().unwrap();
    assert!(
        looked_for(&facts).is_empty(),
        "the running generation finds its own labels taken"
    );
    facts.confirmations.push(confirmation(&decision.handles[1]));
    facts.debts.push(SweepDebt {
        generation: Generation(1),
        base: Epoch(1),
        manifest: facts.manifest.clone(),
        attempts: vec![],
    });
    facts.generation = Generation(2);
    let [lost, repair] = [1, 2].map(|attempt| transaction("a", 1, 1, attempt));
    let found = looked_for(&facts);
    assert_eq!(
        found.keys().collect::<Vec<_>>(),
        [&lost.label],
        "the host does not rewrite visible records"
    );
    let under: Vec<_> = found[&lost.label]
        .iter()
        .map(|permit| permit.transaction().clone())
        .collect();
    assert_eq!(
        under,
        [2, 3, 4].map(|attempt| transaction("a", 1, 1, attempt))
    );
    // A repair that this ledger knows must be committed, never aborted.
    let handle = prepared(repair.clone(), decision.handles[0].slices.clone());
    facts
        .replacements
        .push(Replacement::new(lost.label, handle));
    let found = looked_for(&facts);
    assert_eq!(found.keys().collect::<Vec<_>>(), [&repair.label]);
    assert!(
        found[&repair.label]
            .iter()
            .all(|permit| permit.transaction() != &repair)
    );
}
