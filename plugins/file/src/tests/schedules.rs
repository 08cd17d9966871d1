//! Random histories of epochs, with crashes, power losses and readers.

use proptest::prelude::*;
use weir_sdk::Verdict;

use super::memory::{Memory, Plan};
use super::*;

/// The faults of one epoch.
#[derive(Debug, Clone)]
struct Epoch {
    batches: Vec<u8>,
    /// The writer ends before this step, if it gets there.
    writer_ends: u32,
    /// Committers that end before these steps, one after the other, before one that does not.
    committers_end: Vec<u32>,
    /// For each crash, the seed of a power loss, if there is one.
    power: Vec<Option<u64>>,
    reader_comes: bool,
}

fn epoch() -> impl Strategy<Value = Epoch> {
    let batches = proptest::collection::vec(1..4_u8, 1..4);
    let power = proptest::collection::vec(proptest::option::of(any::<u64>()), 8);
    (
        batches,
        0..40_u32,
        proptest::collection::vec(0..14_u32, 0..3),
        power,
        any::<bool>(),
    )
        .prop_map(
            |(batches, writer_ends, committers_end, power, reader_comes)| Epoch {
                batches,
                writer_ends,
                committers_end,
                power,
                reader_comes,
            },
        )
}

pub(super) fn lose(folder: &Memory, seed: Option<u64>) {
    let Some(mut state) = seed else { return };
    folder.lose_power(|most| {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) as usize % (most + 1)
    });
}

/// Plays the host for one epoch; returns the records that it decided, if it did.
fn run(
    folder: &Memory,
    config: &str,
    number: usize,
    epoch: &Epoch,
    read: &mut Vec<String>,
) -> Option<Vec<String>> {
    let label = format!("g1-e{number}-a0");
    let record = |batch: usize, index: u8| {
        format!("{{\"epoch\":{number},\"batch\":{batch},\"record\":{index}}}")
    };
    let records: Vec<Vec<String>> = epoch
        .batches
        .iter()
        .enumerate()
        .map(|(batch, &count)| (0..count).map(|index| record(batch, index)).collect())
        .collect();
    let texts: Vec<String> = records
        .iter()
        .map(|batch| batch.join("\n") + "\n")
        .collect();
    let texts: Vec<&str> = texts.iter().map(String::as_str).collect();
    let mut power = epoch.power.iter().copied();

    let mut writer = open(
        config,
        Role::Writer,
        folder.process(Plan::Crash(epoch.writer_ends)),
    );
    let Ok(prepared) = prepare(&mut writer, &label, &texts) else {
        lose(folder, power.next().flatten());
        assert!(
            !visible(folder)
                .iter()
                .any(|(name, _)| name.contains(&label)),
            "undecided records are visible"
        );
        open(config, Role::Writer, folder.clone())
            .abort(&label)
            .unwrap();
        return None;
    };
    for &step in &epoch.committers_end {
        let outcome = open(config, Role::Committer, folder.process(Plan::Crash(step)))
            .commit(&label, &prepared.handle);
        lose(folder, power.next().flatten());
        if epoch.reader_comes {
            read.extend(folder.take_visible());
        }
        if outcome.is_ok() {
            // The host's confirmation may be lost with it, so it asks again all the same.
            continue;
        }
    }
    open(config, Role::Committer, folder.clone())
        .commit(&label, &prepared.handle)
        .unwrap();
    lose(folder, power.next().flatten());
    Some(records.concat())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2000, failure_persistence: None, ..Default::default() })]

    #[test]
    fn every_decided_record_is_read_once_and_no_other(epochs in proptest::collection::vec(epoch(), 1..6), rolling in any::<bool>()) {
        let folder = Memory::new();
        let config = if rolling { ROLLING } else { PLAIN };
        let mut decided = Vec::new();
        let mut read = Vec::new();
        for (number, epoch) in epochs.iter().enumerate() {
            decided.extend(run(&folder, config, number, epoch, &mut read).unwrap_or_default());
        }
        read.extend(folder.take_visible());
        let mut found: Vec<String> = read.iter().flat_map(|file| file.lines().map(str::to_owned)).collect();
        found.sort();
        decided.sort();
        prop_assert_eq!(found, decided);
        prop_assert_eq!(hidden(&folder), [""; 0]);
    }
}

/// An event between `precommit` and the final commit.
#[derive(Debug, Clone)]
enum Event {
    /// A committer ends before this step.
    CommitterEnds(u32),
    ReaderComes,
    PowerGoes(u64),
    /// A job deletes old files.
    Cleaned {
        marker: bool,
        record: bool,
        prepared: bool,
    },
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        (0..20_u32).prop_map(Event::CommitterEnds),
        Just(Event::ReaderComes),
        any::<u64>().prop_map(Event::PowerGoes),
        any::<(bool, bool, bool)>().prop_map(|(marker, record, prepared)| Event::Cleaned {
            marker,
            record,
            prepared
        }),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 4000, failure_persistence: None, ..Default::default() })]

    #[test]
    fn a_job_that_deletes_files_stops_no_commit_and_makes_no_loss_look_like_one(
        events in proptest::collection::vec(event(), 0..8), rolling in any::<bool>(), others_marker in any::<bool>(),
    ) {
        let config = if rolling { ROLLING } else { PLAIN };
        let folder = Memory::new();
        let handle = prepare(&mut open(config, Role::Writer, folder.clone()), "l", &["1\n", "2\n", "3\n"]).unwrap().handle;
        let mut read = Vec::new();
        let mut begun = false;
        let mut deleted = false;
        let mut record_deleted = false;
        for event in events {
            match event {
                Event::CommitterEnds(step) => {
                    begun = true;
                    open(config, Role::Committer, folder.process(Plan::Crash(step))).commit("l", &handle).ok();
                }
                Event::ReaderComes => read.extend(folder.take_visible()),
                Event::PowerGoes(seed) => lose(&folder, Some(seed)),
                Event::Cleaned { marker, record, prepared } => {
                    // After an interrupted commit has written its note, deleted files count as
                    // published.
                    let prepared = prepared && !begun;
                    deleted |= prepared;
                    record_deleted |= record;
                    let wanted = |name: &str| match name {
                        marker::NAME => marker,
                        record::NAME => record,
                        name => prepared && name.starts_with(".l."),
                    };
                    for name in folder.names(&wanted).unwrap() {
                        folder.remove(&name).unwrap();
                    }
                    folder.sync().unwrap();
                    if others_marker {
                        // Another pipeline goes on in the folder.
                        begin_with_id(&mut open(PLAIN, Role::Writer, folder.clone()), "other", 7).ok();
                        folder.remove(".other.0.open").ok();
                    }
                }
            }
        }
        let outcome = open(config, Role::Committer, folder.clone()).commit("l", &handle);
        let some_were_taken = !read.is_empty();
        read.extend(folder.take_visible());
        read.sort();
        if let Ok(Verdict::Committed | Verdict::AlreadyCommitted) = outcome {
            prop_assert!(!deleted);
            prop_assert_eq!(read.concat(), "1\n2\n3\n");
        } else {
            prop_assert!(deleted || (record_deleted && some_were_taken), "{:?}", outcome);
            read.dedup();
            prop_assert!(read.concat().len() <= 6 && (!deleted || read.is_empty()), "{:?}", read);
        }
    }
}
