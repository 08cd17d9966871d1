//! Merges of manifests. The tests on a real catalog add deletes, row ids, and the manifests of
//! Java.

use serde_json::json;

use super::world::World;
use super::{deliver, sink};

fn append(world: &World, ids: std::ops::Range<i64>) {
    ids.for_each(|id| deliver(&mut sink(world), &format!("t{id}"), &[json!({ "id": id })]));
}

/// The next commit merges.
fn with_three_manifests() -> World {
    let world = World::default();
    append(&world, 0..3);
    assert_eq!(world.state().manifests().len(), 3);
    world
}

#[test]
fn an_entry_keeps_its_snapshot_and_its_sequence_numbers_through_several_merges() {
    let world = with_three_manifests();
    append(&world, 3..8);
    let state = world.state();
    let [_, merged] = &state.manifests()[..] else {
        panic!("no merge")
    };
    assert_eq!(
        [504, 505, 512, 513, 515, 516].map(|id| merged.number(id).unwrap()),
        [0, 7, 0, 7, 9, 2]
    );
    for entry in state.entries(merged) {
        let row = state.ids_in(entry.get(2))[0];
        let snapshot = state.table["snapshots"][row as usize + 1]["snapshot-id"]
            .as_i64()
            .unwrap();
        assert_eq!(
            [0, 1, 3, 4].map(|id| entry.number(id).unwrap()),
            [0, snapshot, row + 2, row + 2]
        );
    }
}

#[test]
fn a_manifest_that_is_damaged_or_has_an_unknown_field_stays_in_the_list() {
    fn place(file: &[u8], text: &[u8]) -> usize {
        file.windows(text.len())
            .position(|some| some == text)
            .unwrap()
    }
    let edits: [fn(&mut Vec<u8>); 4] = [
        |file| file.clear(),
        |file| file.truncate(file.len() - 20),
        |file| file.truncate(place(file, b"\xffweir") + 16),
        |file| {
            let digit = place(file, b":140") + 1;
            file[digit] = b'9';
        },
    ];
    for edit in edits {
        let world = with_three_manifests();
        let odd = world.state().manifests().remove(1);
        let path = odd.get(500).text().unwrap();
        let whole = world.state().objects[path].clone();
        edit(world.state().objects.get_mut(path).unwrap());
        append(&world, 3..4);
        let mut state = world.state();
        state.objects.insert(path.into(), whole);
        assert_eq!(
            (&state.manifests()[2..], state.ids()),
            (&[odd][..], vec![0, 1, 2, 3])
        );
    }
}

#[test]
fn a_failed_merge_leaves_the_commit_its_time_and_the_next_one_merges() {
    for (method, status) in [("GET", 403), ("GET", 429), ("PUT", 500)] {
        let world = with_three_manifests();
        let own = crate::manifest::uuid("t3");
        world.intercept(move |state, call| {
            let fails = call.method == method
                && call.path.ends_with("-m0.avro")
                && !call.path.contains(&own);
            state.now_ms += if fails { 4000 } else { 0 };
            fails.then_some((status, Vec::new()))
        });
        append(&world, 3..4);
        assert_eq!(world.state().manifests().len(), 4);
        world.intercept(|_, _| None);
        append(&world, 4..5);
        assert_eq!(world.state().manifests().len(), 2);
    }
}

#[test]
fn after_a_conflict_a_merge_counts_only_if_its_sources_are_still_there() {
    for (compacts, manifests) in [(true, 1), (false, 2)] {
        let world = with_three_manifests();
        let mut conflicts = 0..3;
        world.intercept(move |state, call| {
            if call.method == "POST" && conflicts.next().is_some() {
                if compacts {
                    state.compact()
                } else {
                    state.write_beside(state.head()["manifest-list"].clone())
                }
            }
            None
        });
        append(&world, 3..4);
        let state = world.state();
        assert_eq!(
            (state.manifests().len(), state.ids()),
            (manifests, vec![0, 1, 2, 3])
        );
    }
}

#[test]
fn the_table_can_turn_merges_off_or_limit_their_size() {
    for (key, value) in [
        ("commit.manifest-merge.enabled", "False"),
        ("commit.manifest.target-size-bytes", "1000"),
    ] {
        let world = with_three_manifests();
        world.state().table["properties"][key] = value.into();
        append(&world, 3..5);
        assert_eq!(world.state().manifests().len(), 5, "{key}");
    }
}
