//! Correct hosts keep every promise, whatever goes wrong around them.

use weir_simulation::{Kind, run, run_many};

/// How many seeds are played here.
const SEEDS: u64 = 440;

#[test]
fn every_seed_keeps_every_promise_and_comes_to_its_end() {
    let summary = run_many(0..SEEDS);
    if let Some((seed, failure)) = summary.failed {
        panic!("seed {seed}: {failure}\nreplay it with: sim --seed {seed} --log");
    }
    assert_eq!(summary.runs, SEEDS);
    let never = summary.tally.never();
    assert!(
        never.len() <= Kind::ALL.len() / 10,
        "the seeds are too tame; in none of them happened: {never:?}"
    );
    assert!(
        [
            Kind::PartRepeated,
            Kind::PartRefused,
            Kind::SpoolHarmed,
            Kind::JointCommit,
            Kind::Rewritten,
            Kind::PieceReplaced,
            Kind::RewoundInPause,
            Kind::Resumed
        ]
        .iter()
        .all(|kind| !never.contains(kind)),
        "{never:?}"
    );
}

/// In these seeds, a search for refused records outlasts another sink's prepared transaction.
#[test]
fn at_least_once_finishes_an_epoch_that_outlasts_a_prepared_transaction() {
    for seed in [2030, 3870, 5531] {
        let report = run(seed, false, None);
        assert!(
            report.failure.is_none(),
            "seed {seed}: {:?}",
            report.failure
        );
        assert!(
            !report.tally.never().contains(&Kind::Expired),
            "seed {seed} plays another run now"
        );
    }
}
