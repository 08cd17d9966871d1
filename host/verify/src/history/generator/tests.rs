use super::*;
use crate::history::themes::ALL;

fn variations(dimensions: &[Dimension]) -> Variations {
    Variations {
        dimensions: dimensions.iter().copied().collect(),
        key_pairs: vec![0, 2],
        largest_batch: 120,
        ..Variations::default()
    }
}

#[test]
fn a_seed_always_gives_the_same_history_and_another_seed_another() {
    let variations = variations(OPTIONAL);
    let histories = |seed| {
        let history = |theme: &Theme| generate(Rng::with_seed(seed), *theme, &variations, true);
        Vec::from_iter(ALL.iter().map(history))
    };
    assert_eq!(histories(7), histories(7));
    assert_ne!(histories(7), histories(8));
}

#[test]
fn a_history_varies_only_what_the_sink_accepts() {
    let variations = variations(&[Dimension::Updates]);
    for seed in 0..20 {
        for theme in ALL {
            let history = generate(Rng::with_seed(seed), *theme, &variations, true);
            for change in history.changes() {
                let plain = Change {
                    key: Key {
                        similar: None,
                        ..change.key
                    },
                    values: change.values,
                    ..Change::default()
                };
                assert_eq!(*change, plain, "seed {seed}, {theme:?}");
            }
        }
    }
}

#[test]
fn a_key_stays_in_its_split() {
    let variations = variations(OPTIONAL);
    for seed in 0..20 {
        for theme in ALL {
            let history = generate(Rng::with_seed(seed), *theme, &variations, true);
            let mut splits = std::collections::BTreeMap::new();
            for batch in history.epochs.iter().flat_map(|epoch| &epoch.batches) {
                for change in &batch.changes {
                    let split = splits.entry(change.key.row).or_insert(batch.split);
                    assert_eq!(*split, batch.split, "seed {seed}, {theme:?}");
                }
            }
        }
    }
}
