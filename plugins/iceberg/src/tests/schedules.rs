//! Seeded runs with lost, doubled and late requests, beside another writer, compaction and expiry.

use fastrand::Rng;
use serde_json::json;
use weir_sdk::{Error, ErrorKind, Sink as _, Transaction, Verdict};

use super::world::World;
use super::{prepare, sink};

const TRANSACTIONS: i64 = 75;

/// As a host does.
fn retried<T>(mut call: impl FnMut() -> Result<T, Error>) -> Result<T, Error> {
    (0..100)
        .map(|_| call())
        .find(|answer| !matches!(answer, Err(error) if error.kind == ErrorKind::Unavailable))
        .unwrap()
}

fn run(seed: u64, ignores_requirements: bool) {
    let world = World::default();
    let mut draw = Rng::with_seed(seed);
    let mut attempts = 0..;
    world.state().chaos = Some(draw.fork());
    world.state().ignores_requirements = ignores_requirements;
    let commit = |transaction: &Transaction, handle: &[u8]| {
        retried(|| sink(&world).commit(transaction, handle)).unwrap()
    };
    let abort = |transaction: &Transaction| retried(|| sink(&world).abort(transaction));
    let mut id = 0;
    let mut settled = Vec::new();
    while id < TRANSACTIONS {
        let transaction = Transaction {
            label: format!("t{}", attempts.next().unwrap()),
            epoch: id as u64 / 2,
        };
        let Ok(handle) = prepare(&mut sink(&world), &transaction, &[json!({ "id": id })]) else {
            assert_eq!(abort(&transaction), Ok(()));
            continue;
        };
        let fate = draw.u8(..8);
        match fate {
            0 => assert_eq!(abort(&transaction), Ok(())),
            1 => world
                .state()
                .objects
                .retain(|location, _| !location.contains(&format!("/{}-", transaction.label))),
            _ => id += 1,
        }
        let verdict = commit(&transaction, &handle);
        let lasting = if fate < 2 {
            Verdict::Lost
        } else {
            Verdict::AlreadyCommitted
        };
        assert!(
            verdict == lasting || verdict == Verdict::Committed && fate >= 2,
            "seed {seed}: {verdict:?}"
        );
        settled.push((transaction, handle, lasting));

        // A frozen host wakes up.
        let (old, handle, lasting) = draw.choice(&settled).unwrap();
        let verdict = commit(old, handle);
        let is_conflict = abort(old).is_err();
        let is_recent = old.epoch + 8 > id as u64 / 2;
        assert!(
            verdict == *lasting || verdict == Verdict::Unknown && !is_recent,
            "seed {seed}: {verdict:?}"
        );
        assert!(
            is_conflict == (*lasting == Verdict::AlreadyCommitted) || !is_recent,
            "seed {seed}"
        );
    }
    world.state().deliver_late();
    assert_eq!(
        world.state().ids(),
        Vec::from_iter(0..TRANSACTIONS),
        "seed {seed}"
    );
}

#[test]
fn each_row_arrives_once() {
    (0..if std::env::var_os("WEIR_SOAK").is_some() {
        2000
    } else {
        4
    })
        .for_each(|seed| run(seed, false));
}

#[test]
fn a_catalog_that_checks_nothing_is_caught() {
    assert!(std::panic::catch_unwind(|| run(0, true)).is_err());
}
