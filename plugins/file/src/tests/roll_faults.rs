//! Rolls under crashes, power losses, errors, frozen hosts and races.

use std::sync::{Arc, Mutex};

use proptest::collection::vec;
use proptest::prelude::*;
use weir_sdk::Verdict;

use super::crashes::crash_everywhere;
use super::memory::{Memory, Plan, Turns};
use super::rig::*;
use super::schedules::lose;
use super::*;
use crate::folder::Cause;

const CONFIG: &str = r#"{"directory":"/out","prefix":"{k}/o","roll_interval":"10m"}"#;
const RECORDS: [&str; 4] = [
    r#"{"k":1}"#,
    r#"{"k":2}"#,
    r#"{"k":1,"n":2}"#,
    r#"{"k":2,"n":2}"#,
];

/// A folder in which all records but the last are committed, and the number of steps of its roll.
fn queued() -> (Memory, u32) {
    let folder = Memory::new();
    commit(CONFIG, &folder, "a", &RECORDS[..2]);
    commit(CONFIG, &folder, "b", &RECORDS[2..3]);
    let alone = folder.copy();
    roll(&alone).unwrap();
    (folder, alone.steps())
}

fn roll(folder: &Memory) -> Result<Option<u32>, Error> {
    committer(CONFIG, folder).tick(true)
}

#[test]
fn a_roll_that_crashes_at_any_step_is_finished_by_the_next() {
    crash_everywhere(
        &queued().0,
        |folder| roll(&folder).is_ok(),
        |after, step| {
            assert_once(
                &after.copy(),
                Vec::new(),
                &RECORDS[..3],
                &format!("step {step}"),
            );
            let taken = after.take_visible();
            commit(CONFIG, after, "c", &RECORDS[3..]);
            assert_once(
                after,
                taken,
                &RECORDS,
                &format!("step {step}, with a reader"),
            );
        },
    );
}

#[test]
fn a_segment_that_the_winner_did_not_copy_survives_a_crash_on_its_way_back() {
    let start = queued().0;
    let queue = ".weir-queue/orders.archive";
    let segment = start.names_in(queue).unwrap().remove(0);
    let done = format!("{queue}/1.0.done");
    start.make_folder(&done).unwrap();
    start
        .rename(&format!("{queue}/{segment}"), &format!("{done}/{segment}"))
        .unwrap();
    start.lose_power(|all| all);
    crash_everywhere(
        &start,
        |folder| roll(&folder).is_ok(),
        |after, step| assert_once(after, Vec::new(), &RECORDS[..3], &format!("step {step}")),
    );
}

#[test]
fn an_error_at_any_step_of_a_roll_loses_nothing_even_if_the_step_happened() {
    let (start, steps) = queued();
    for (step, done) in (0..steps).flat_map(|step| [(step, false), (step, true)]) {
        let folder = start.copy();
        let outcome = roll(&folder.process(Plan::Fail {
            step,
            cause: Cause::Failed,
            done,
        }));
        assert!(outcome.is_err(), "step {step}");
        assert_once(
            &folder,
            folder.take_visible(),
            &RECORDS[..3],
            &format!("step {step}"),
        );
    }
}

#[test]
fn a_host_that_freezes_at_any_step_can_wake_up_at_any_step_of_its_successor() {
    let (start, steps) = queued();
    for (frozen, reached) in
        (0..steps).flat_map(|frozen| (0..2 * steps).map(move |reached| (frozen, reached)))
    {
        let folder = start.copy();
        let taken = Arc::new(Mutex::new(Vec::new()));
        let successor = folder.clone();
        let reader = taken.clone();
        let old = folder.frozen_at(frozen, move || {
            commit(CONFIG, &successor, "c", &RECORDS[3..]);
            roll(&successor.process(Plan::Crash(reached))).ok();
            *reader.lock().unwrap() = successor.take_visible();
        });
        let case = format!("frozen at {frozen}, successor at {reached}");
        roll(&old).expect(&case);
        assert_once(&folder, taken.lock().unwrap().clone(), &RECORDS, &case);
    }
}

#[test]
fn deleting_the_hidden_files_after_a_crash_is_reported_unless_all_records_were_published() {
    let (start, steps) = queued();
    for step in 0..steps {
        let folder = start.copy();
        roll(&folder.process(Plan::Crash(step))).unwrap_err();
        folder
            .paths()
            .iter()
            .filter(|path| path.starts_with('.'))
            .for_each(|path| folder.remove(path).unwrap());
        if !matches!(roll(&folder), Err(Error::Damaged { .. })) {
            assert_once(&folder, Vec::new(), &RECORDS[..3], &format!("step {step}"));
        }
    }
}

/// Crashes a roll as soon as it has a copy in this state. Also returns the copy's path.
fn crashed_with_copy(state: &str) -> (Memory, String) {
    let (start, steps) = queued();
    let crash = |step| {
        let folder = start.copy();
        roll(&folder.process(Plan::Crash(step))).unwrap_err();
        folder
            .paths()
            .into_iter()
            .find(|path| path.contains(state) && path.ends_with(".0"))
            .map(|path| (folder, path))
    };
    (0..steps).find_map(crash).unwrap()
}

#[test]
fn a_full_disk_frees_the_copies_of_attempts_that_were_cut_off() {
    let (folder, _) = crashed_with_copy(".joining/");
    folder.limit_space(Some(0));
    roll(&folder).unwrap_err();
    let with_space = folder.copy();
    roll(&folder).unwrap_err();
    assert_eq!(folder.paths().len(), queued().0.paths().len());
    with_space.limit_space(None);
    crash_everywhere(
        &with_space,
        |folder| roll(&folder).is_ok(),
        |after, step| assert_once(after, Vec::new(), &RECORDS[..3], &format!("step {step}")),
    );
}

#[test]
fn a_frozen_host_can_wake_up_after_its_roll_was_given_up() {
    let (start, steps) = queued();
    for (frozen, tries) in (0..steps).flat_map(|frozen| [(frozen, 1), (frozen, 2)]) {
        let folder = start.copy();
        let successor = folder.clone();
        let old = folder.frozen_at(frozen, move || {
            successor.limit_space(Some(0));
            (0..tries).for_each(|_| drop(roll(&successor)));
            successor.limit_space(None);
        });
        let case = format!("frozen at {frozen}, {tries} tries");
        roll(&old).expect(&case);
        assert_once(&folder, Vec::new(), &RECORDS[..3], &case);
    }
}

#[test]
fn a_truncated_joined_file_is_reported_until_it_is_restored_and_blocks_no_other() {
    let (folder, path) = crashed_with_copy(".joined/");
    let bytes = folder.read(&path, 0, u64::MAX).unwrap().unwrap();
    folder.remove(&path).unwrap();
    let mut truncated = folder.create(&path).unwrap();
    commit(CONFIG, &folder, "c", &RECORDS[3..]);
    let Err(Error::Damaged { first, count: 1 }) = roll(&folder) else {
        panic!("the roll was not set aside")
    };
    assert_eq!(shown(&folder).len(), 2);
    crate::folder::write_all(&mut truncated, &bytes, 0).unwrap();
    crate::folder::OutputFile::sync(&mut truncated).unwrap();
    folder
        .rename(&first, first.trim_end_matches(".damaged"))
        .unwrap();
    assert_once(&folder, Vec::new(), &RECORDS, "restored");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 500, failure_persistence: None, ..Default::default() })]

    #[test]
    fn three_hosts_that_commit_and_roll_at_once_show_each_record_once(runs in vec((0..4_usize, 1..16_usize), 80), rolled: bool) {
        let folder = queued().0;
        let handle = stage(if rolled { CONFIG } else { r#"{"directory":"/out","prefix":"{k}/o"}"# }, &folder, "c", &RECORDS[3..]).unwrap();
        let turns = Turns::new(runs.iter().flat_map(|&(actor, steps)| vec![actor; if actor == 3 { 1 } else { steps }]).collect());
        let host = |actor| {
            let mut host = committer(CONFIG, &folder.in_turns(&turns, actor));
            let outcome = (host.tick(actor == 0), host.commit("c", &handle), host.tick(true));
            turns.end(actor);
            assert!(matches!(outcome, (Ok(_), Ok(Verdict::Committed | Verdict::AlreadyCommitted), Ok(None))), "{outcome:?}");
        };
        let mut taken = Vec::new();
        std::thread::scope(|scope| {
            for actor in 0..3 {
                scope.spawn(move || host(actor));
            }
            for _ in &runs {
                let _turn = turns.take(3);
                taken.extend(folder.take_visible());
            }
            turns.end(3);
        });
        assert_once(&folder, taken, &RECORDS, "race");
    }

    #[test]
    fn a_history_of_crashes_power_losses_and_config_changes_shows_each_record_once(
        epochs in vec((0..5_usize, vec((0..20_u32, 0..90_u32, any::<Option<u64>>(), any::<bool>()), 0..4)), 1..8),
    ) {
        let folder = Memory::new();
        let mut taken = Vec::new();
        let records: Vec<_> = (0..2 * epochs.len()).map(|n| format!(r#"{{"k":{},"n":{n}}}"#, n % 3)).collect();
        let records: Vec<_> = records.iter().map(String::as_str).collect();
        let small = CONFIG.replace("\"10m\"", "\"1m\",\"roll_bytes\":20");
        let direct = CONFIG.replace("\"10m\"", "null");
        for (epoch, (config, crashes)) in epochs.into_iter().enumerate() {
            let config = [CONFIG, CONFIG, &small, &direct, ROLLING][config];
            let label = format!("g-e{epoch}-l0");
            let handle = stage(config, &folder, &label, &records[2 * epoch..][..2]).unwrap();
            for (in_commit, in_tick, power, reader) in crashes {
                committer(config, &folder.process(Plan::Crash(in_commit))).commit(&label, &handle).ok();
                pass(4);
                committer(config, &folder.process(Plan::Crash(in_tick))).tick(false).ok();
                lose(&folder, power);
                if reader {
                    taken.extend(folder.take_visible());
                }
            }
            assert_ne!(committer(config, &folder).commit(&label, &handle).unwrap(), Verdict::Unknown);
        }
        assert_once(&folder, taken, &records, "history");
    }
}
