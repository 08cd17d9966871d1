//! Starts with a changed configuration.

use super::*;
use crate::decide::unsettled;
use crate::past::{Gap, MAX_SINKS_REMEMBERED, Missed};

/// A manifest in which the target of sink `a` has these names. The first is the main name.
fn called(names: &[&str]) -> Manifest {
    let mut manifest = manifest(&["a"]);
    manifest.sinks[0].target = names[0].to_owned();
    manifest.sinks[0].also_known_as = names[1..].iter().map(|name| (*name).to_owned()).collect();
    manifest
}

/// Raises a generation with these sinks, as a ledger would. Returns the gaps.
fn start(facts: &mut PipelineFacts, mut wanted: Manifest) -> Vec<Gap> {
    let gaps = wanted.succeed(facts).unwrap();
    facts.debts.extend(facts.under_way());
    facts.generation = facts.generation.next();
    facts.manifest = wanted;
    facts.undecided_may_exist = true;
    gaps
}

/// The events of the obligations that a start with this manifest could not settle.
fn left_by(facts: &PipelineFacts, mut wanted: Manifest) -> Vec<String> {
    wanted.succeed(facts).unwrap();
    let all = unsettled(facts, &wanted).unwrap();
    all.iter().map(|it| it.event().unwrap()).collect()
}

#[test]
fn a_target_is_the_same_by_any_of_its_names_on_either_side() {
    let mut facts = PipelineFacts {
        manifest: called(&["x", "old"]),
        ..no_facts(&["a"])
    };
    decide(&mut facts);
    for (same, names) in [
        (true, vec!["x"]),
        (true, vec!["new", "x"]),
        (true, vec!["old"]),
        (true, vec!["new", "newer", "old"]),
        (false, vec!["new"]),
        (false, vec!["new", "X"]),
    ] {
        assert_eq!(
            left_by(&facts, called(&names)).is_empty(),
            same,
            "{names:?}"
        );
    }
}

#[test]
fn what_is_owed_under_a_first_name_is_settled_under_a_third() {
    let mut facts = PipelineFacts {
        manifest: called(&["one"]),
        ..no_facts(&["a"])
    };
    decide(&mut facts);
    start(&mut facts, called(&["two", "one"]));
    start(&mut facts, called(&["three", "two"]));
    assert_eq!(facts.debts.len(), 2);
    assert_eq!(
        left_by(&facts, called(&["three"])),
        [""; 0],
        "the first generation's sweep is owed at a target that was called one"
    );

    // Nothing is owed any more, so the names need not be kept.
    let decision = facts.decisions[0].clone();
    confirm(&mut facts, &decision);
    facts.debts.clear();
    facts.undecided_may_exist = false;
    start(&mut facts, called(&["three"]));
    assert_eq!(facts.manifest.sinks[0].also_known_as, Vec::<String>::new());
}

#[test]
fn a_person_can_say_that_a_target_has_another_name_now() {
    let mut facts = PipelineFacts {
        manifest: called(&["x"]),
        ..no_facts(&["a"])
    };
    decide(&mut facts);
    let same = |pairs: &[(&str, &str)]| {
        let mut wanted = called(&["z"]);
        let pairs: Vec<_> = pairs
            .iter()
            .map(|(was, now)| ((*was).to_owned(), (*now).to_owned()))
            .collect();
        wanted.rename_targets(&pairs);
        left_by(&facts, wanted).is_empty()
    };
    assert!(same(&[("x", "z")]));
    assert!(
        same(&[("z", "x")]),
        "it has its old name back, and the line is still there"
    );
    assert!(same(&[("x", "y"), ("y", "z")]));
    assert!(same(&[("y", "z"), ("x", "y")]));
    assert!(!same(&[("x", "y")]));
    assert!(!same(&[]));
}

#[test]
fn an_answer_gives_up_what_was_owed_then_and_nothing_later() {
    let here = || called(&["here"]);
    let there = || called(&["there"]);
    let mut facts = PipelineFacts {
        manifest: here(),
        ..no_facts(&["a"])
    };
    decide(&mut facts);
    let answered = left_by(&facts, there());
    assert_eq!(answered.len(), 2);

    // The answer has taken effect, but the sweep is still owed when the next generation is raised.
    let decision = facts.decisions[0].clone();
    start(&mut facts, there());
    confirm(&mut facts, &decision);
    assert_eq!(left_by(&facts, there()), answered[1..]);
    facts.debts.clear();

    // The sink returns to the target, and gets new obligations.
    start(&mut facts, here());
    facts.debts.clear();
    decide(&mut facts);
    let later = left_by(&facts, there());
    assert_eq!(later.len(), 2);
    assert!(later.iter().all(|event| !answered.contains(event)));
}

fn gap(name: &str, first: u64, last: u64, from: u64, why: Missed) -> Gap {
    Gap {
        sink: sink(name),
        first: Epoch(first),
        last: Epoch(last),
        from: Epoch(from),
        why,
    }
}

#[test]
fn a_sink_that_is_new_or_comes_back_is_told_what_it_misses() {
    let new = Missed::New;
    let mut facts = no_facts(&["a"]);
    assert_eq!(
        start(&mut facts, manifest(&["a", "b"])),
        [],
        "nothing has been read yet"
    );
    decide(&mut facts);
    decide(&mut facts);
    assert_eq!(
        start(&mut facts, manifest(&["a", "b", "c"])),
        [gap("c", 1, 2, 3, new.clone())]
    );
    assert_eq!(
        start(&mut facts, manifest(&["a", "b", "c"])),
        [],
        "it is said once"
    );
    assert_eq!(facts.manifest.past.joined, [(sink("c"), Epoch(3))].into());

    assert_eq!(start(&mut facts, manifest(&["a"])), []);
    assert_eq!(
        start(&mut facts, manifest(&["a", "b", "c"])),
        [],
        "nothing was read while they were away"
    );
    assert_eq!(facts.manifest.past.joined, [(sink("c"), Epoch(3))].into());

    decide(&mut facts);
    start(&mut facts, manifest(&["a"]));
    decide(&mut facts);
    // The sink is away for several starts.
    start(&mut facts, manifest(&["a"]));
    decide(&mut facts);
    let back = [
        gap("b", 4, 5, 6, Missed::Away),
        gap("c", 4, 5, 6, Missed::Away),
    ];
    assert_eq!(start(&mut facts, manifest(&["a", "b", "c"])), back);
    assert!(facts.manifest.past.left.is_empty());

    let renamed = gap("d", 1, 5, 6, Missed::New);
    assert_eq!(
        start(&mut facts, manifest(&["a", "b", "c", "d"])),
        [renamed]
    );
    let mut same_place = manifest(&["a", "b", "c", "e"]);
    same_place.sinks[3].target = manifest(&["d"]).sinks[0].target.clone();
    assert_eq!(start(&mut facts, same_place), [], "it is the same sink");
    assert_eq!(facts.manifest.past.joined[&sink("e")], Epoch(6));
}

#[test]
fn a_sink_that_changes_its_target_and_returns_is_told_too() {
    let mut facts = PipelineFacts {
        manifest: called(&["one"]),
        ..no_facts(&["a"])
    };
    decide(&mut facts);
    assert_eq!(
        start(&mut facts, called(&["two"])),
        [gap(
            "a",
            1,
            1,
            2,
            Missed::Moved {
                from: "one".to_owned()
            }
        )]
    );
    decide(&mut facts);
    assert_eq!(
        start(&mut facts, called(&["uno", "one"])),
        [gap("a", 2, 2, 3, Missed::Away)]
    );
    assert_eq!(start(&mut facts, called(&["uno"])), []);
}

#[test]
fn what_is_read_again_is_missed_by_nobody() {
    let mut facts = no_facts(&["a"]);
    for _ in 0..3 {
        decide(&mut facts);
    }
    let rewound = |to: u64| {
        let mut facts = facts.clone();
        let mut decision = facts.decisions[0].clone();
        (decision.base, decision.base_hash, decision.epoch) =
            (facts.head.epoch, facts.head.hash, facts.head.epoch.next());
        (decision.handles, decision.rewound_to) = (vec![], Some(Epoch(to)));
        facts.head = decision.head().unwrap();
        facts.decisions.push(decision);
        facts
    };
    let mut wanted = manifest(&["a", "b"]);
    assert_eq!(wanted.succeed(&rewound(0)).unwrap(), []);
    assert_eq!(
        wanted.succeed(&rewound(2)).unwrap(),
        [gap("b", 1, 2, 5, Missed::New)]
    );
}

#[test]
fn dead_letters_have_no_gap_and_few_sinks_are_remembered() {
    let mut facts = no_facts(&["a"]);
    decide(&mut facts);
    let mut letters = manifest(&["a", "letters"]);
    letters.sinks[1].dead_letters = true;
    assert_eq!(start(&mut facts, letters), []);
    for number in 0..MAX_SINKS_REMEMBERED + 10 {
        let name = format!("s{number}");
        assert_eq!(start(&mut facts, manifest(&["a", &name])).len(), 1);
    }
    assert_eq!(facts.manifest.past.left.len(), MAX_SINKS_REMEMBERED);
    assert_eq!(facts.manifest.past.left.last().unwrap().sink, sink("s108"));
}

#[test]
fn a_manifest_of_an_older_version_reads_back_and_keeps_its_bytes() {
    let old = r#"{"lanes":1,"source":"data/*","delivery":"exactly-once","sinks":[]}"#;
    let manifest: Manifest = serde_json::from_str(old).unwrap();
    assert_eq!(serde_json::to_string(&manifest).unwrap(), old);
}

#[test]
fn a_manifest_with_the_entries_of_abandon_still_opens() {
    let old = r#"{"lanes":1,"source":"s","delivery":"exactly-once","sinks":[],
        "past":{"given_up":[{"what":{"sink":"a","target":"t"},"since":3}]}}"#;
    let manifest: Manifest = serde_json::from_str(old).unwrap();
    assert!(
        !serde_json::to_string(&manifest)
            .unwrap()
            .contains("given_up")
    );
}
