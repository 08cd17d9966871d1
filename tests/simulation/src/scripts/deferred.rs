//! A deferred sink. The model fails a script if a record arrives twice or before its decision, or
//! if a key has two bodies.

use std::collections::BTreeSet;
use std::sync::{Arc, RwLockWriteGuard};
use std::time::Duration;

use weir_ledger::{Ledger as _, MemoryLedger};
use weir_protocol::Delivery;
use weir_records::source::SplitOrder;

use super::rig::{Rig, play};
use super::source::GAP;
use crate::deferred::{Deferred, HOOK};
use crate::kinds::Kind;
use crate::plan::name;
use crate::step::TextStep;
use crate::time::Millis;

fn hook(rig: &Rig) -> RwLockWriteGuard<'_, Deferred> {
    rig.world.deferred.borrow_mut()
}

/// Adds the sink, and removes the window.
fn add_hook(rig: &mut Rig, part_records: u32) {
    rig.settings.steps.window = None;
    rig.world.has_deferred.set(true);
    hook(rig).part_records = Some(part_records);
}

/// Appends records that all differ.
fn add(rig: &Rig, split: &str, numbers: std::ops::Range<u32>) {
    numbers.for_each(|number| rig.add(split, &format!("{split}{number} 0:10")));
}

async fn until_stored(rig: &Rig, records: usize) {
    rig.until(|| hook(rig).stored.len() >= records).await;
}

/// Stops the host, and checks that the target has so many records, each once, and that no file is
/// left.
async fn ends_with(rig: &mut Rig, records: usize) {
    until_stored(rig, records).await;
    rig.stop().await;
    let mut hook = hook(rig);
    assert_eq!(
        (hook.stored.len(), BTreeSet::from_iter(&hook.stored).len()),
        (records, records)
    );
    assert!(hook.spool_folders().all(|files| files.is_empty()));
}

/// Changes the files whose names end like this.
fn edit_files(rig: &Rig, suffix: &str, edit: impl Fn(&mut Vec<u8>)) {
    let mut hook = hook(rig);
    let files: Vec<_> = hook
        .spool_folders()
        .flatten()
        .filter(|(name, _)| name.ends_with(suffix))
        .collect();
    assert!(!files.is_empty(), "there is no {suffix}");
    for (_, bytes) in files {
        edit(bytes);
    }
}

/// The time from each request to the next.
fn pauses(rig: &Rig) -> Vec<Millis> {
    hook(rig)
        .requests
        .windows(2)
        .map(|pair| pair[1].at - pair[0].at)
        .collect()
}

#[test]
fn a_crash_repeats_one_part_and_needs_no_source() {
    play(async |rig| {
        add_hook(rig, 2);
        add(rig, "A", 0..30);
        rig.start().await;
        until_stored(rig, 10).await;
        rig.kill();
        rig.edit("A", Vec::clear);
        hook(rig).part_records = Some(7);
        rig.start().await;
        ends_with(rig, 30).await;
        assert!(hook(rig).requests.len() <= 16);
        assert_eq!(rig.world.tally().of(Kind::Replaced), 0);
    });
}

/// Each start has other lanes, batches and limits, and sends a little more of the same transaction.
async fn lose_the_spool_five_times(rig: &mut Rig, records: usize) {
    (rig.settings.lanes, rig.reading.batch_records) = (1, 1);
    // The first epoch takes all records. A later one would have the later limits.
    rig.settings.checkpoint.interval = Duration::from_secs(10);
    for round in 1..=5_u32 {
        hook(rig).holds_at_most = Some(9 * round as usize);
        rig.spawn();
        until_stored(rig, 9 * round as usize).await;
        rig.kill();
        match round % 3 {
            0 => edit_files(rig, ".spool", |bytes| bytes[3] ^= 1),
            1 => hook(rig).folders.clear(),
            _ => edit_files(rig, ".spool", |bytes| bytes.truncate(bytes.len() / 2)),
        }
        (rig.settings.lanes, rig.reading.batch_records) = (1 + round % 3, u64::from(round) * 2);
        hook(rig).part_records = Some(3 + round);
    }
    hook(rig).holds_at_most = None;
    rig.start().await;
    ends_with(rig, records).await;
    assert_eq!(rig.world.tally().of(Kind::Replaced), 5);
    assert!(
        hook(rig)
            .requests
            .iter()
            .all(|request| request.records <= 3)
    );
}

#[test]
fn a_repair_repeats_the_keys_of_interleaved_splits_with_gaps() {
    for order in [SplitOrder::Interleaved, SplitOrder::PerLane] {
        play(async |rig| {
            add_hook(rig, 3);
            rig.reading.order = order;
            for split in ["A", "B", "C"] {
                add(rig, split, 0..20);
                rig.edit(split, |lines| lines.insert(4, GAP.to_owned()));
            }
            lose_the_spool_five_times(rig, 60).await;
        });
    }
}

#[test]
fn a_repair_repeats_the_keys_behind_a_step_that_rejects_a_record() {
    play(async |rig| {
        add_hook(rig, 3);
        rig.settings.steps.before.push(TextStep::map(|line| {
            if line.contains("A3 ") {
                Err("no".to_owned())
            } else {
                Ok(vec![line.to_owned()])
            }
        }));
        ["A", "B", "C"]
            .into_iter()
            .for_each(|split| add(rig, split, 0..20));
        lose_the_spool_five_times(rig, 59).await;
    });
}

#[test]
fn a_repair_repeats_the_keys_of_rows() {
    play(async |rig| {
        let window = rig.settings.steps.window.clone();
        add_hook(rig, 3);
        rig.settings.steps.window = window;
        add(rig, "A", 0..60);
        rig.add("A", "last 5:00");
        lose_the_spool_five_times(rig, 60).await;
    });
}

#[test]
fn a_torn_mark_or_that_of_another_spool_skips_no_part() {
    for bytes_kept in [9, 16] {
        play(async |rig| {
            add_hook(rig, 1);
            add(rig, "A", 0..20);
            rig.start().await;
            until_stored(rig, 18).await;
            let marks = hook(rig)
                .spool_folders()
                .flatten()
                .find(|(name, _)| name.ends_with(".mark"))
                .map(|(_, bytes)| bytes.clone());
            let of_first_epoch = marks.unwrap();
            hook(rig).holds_at_most = Some(25);
            add(rig, "A", 20..40);
            until_stored(rig, 25).await;
            rig.kill();
            edit_files(rig, ".mark", |bytes| {
                *bytes = of_first_epoch[..bytes_kept].to_vec()
            });
            hook(rig).holds_at_most = None;
            rig.start().await;
            ends_with(rig, 40).await;
        });
    }
}

#[test]
fn pauses_stay_short_while_parts_get_through() {
    play(async |rig| {
        add_hook(rig, 1);
        hook(rig).drops_one_in = 5;
        add(rig, "A", 0..1_000);
        rig.start().await;
        ends_with(rig, 1_000).await;
        let pauses = pauses(rig);
        assert!(
            pauses.len() > 1_200 && pauses.iter().all(|pause| *pause < 400),
            "{pauses:?}"
        );
    });
}

#[test]
fn a_commit_waits_as_long_as_the_plugin_asks_and_ten_minutes_at_most() {
    for (asked, waited) in [(7, 7_000), (3_600, 600_000)] {
        play(async |rig| {
            add_hook(rig, 1);
            hook(rig).drops_one_in = 2;
            hook(rig).retry_after = Some(Duration::from_secs(asked));
            add(rig, "A", 0..2);
            rig.start().await;
            rig.wait(waited / 1_000 + 5).await;
            ends_with(rig, 2).await;
            let pauses = pauses(rig);
            assert!(
                pauses.len() == 2 && (waited..waited + 200).contains(&pauses[1]),
                "{pauses:?}"
            );
        });
    }
}

#[test]
fn a_replaced_host_starts_no_further_send() {
    play(async |rig| {
        add_hook(rig, 1);
        // On a disk of its own, the old host's spool would wait for its next start.
        hook(rig).shares_spools = true;
        add(rig, "A", 0..30);
        rig.start().await;
        until_stored(rig, 10).await;
        let frozen = rig.take_over().await;
        let host = frozen.host.clone();
        host.thaw();
        frozen.end().await.unwrap_err();
        ends_with(rig, 30).await;
        assert_eq!(
            hook(rig)
                .requests
                .iter()
                .filter(|request| request.host == host.name)
                .count(),
            10
        );
    });
}

#[test]
fn a_refused_part_becomes_dead_letters_or_waits_for_an_answer() {
    play(async |rig| {
        add_hook(rig, 1);
        rig.settings.dead_letters.as_mut().unwrap().stop_after = 1;
        rig.settings.dead_letters.as_mut().unwrap().window = Duration::from_secs(3_600);
        rig.start().await;
        rig.add("A", "a 0:10, bad 0:11, c 0:12, bad 0:13, e 0:14");
        rig.wait(60).await;
        let notes: String = rig.progress().failing_sends.into_values().collect();
        assert!(notes.contains("`stop_after: 1` [part-refused]"), "{notes}");
        assert_eq!(hook(rig).stored.len(), 2);
        let letters = hook(rig).letters.clone();
        assert!(
            letters.len() == 1 && letters[0].contains("bad 0:11"),
            "{letters:?}"
        );

        assert!(rig.world.answer("skip", None));
        rig.wait(60).await;
        let progress = rig.progress();
        let sink = progress.sinks[&name(HOOK)];
        assert_eq!((sink.committed, sink.dead_letters), (3, 1));
        assert!(progress.failing_sends.is_empty());
        ends_with(rig, 3).await;
    });
}

/// A proxy may close the connection, and never answer 413.
#[test]
fn parts_get_smaller_only_after_they_are_resolved_as_lost() {
    play(async |rig| {
        add_hook(rig, 4);
        hook(rig).takes_at_once = Some(2);
        add(rig, "A", 0..8);
        for is_resolved in [false, true] {
            rig.spawn();
            rig.wait(30).await;
            rig.kill();
            assert!(hook(rig).stored.is_empty());
            hook(rig).part_records = Some(2);
            if is_resolved {
                rig.world.resolve_parts_as_lost();
            }
        }
        rig.start().await;
        ends_with(rig, 8).await;
    });
}

/// The copy is from before the first epoch, so the same epochs come again.
#[test]
fn a_restored_ledger_uses_no_old_key_for_other_records() {
    play(async |rig| {
        add_hook(rig, 2);
        hook(rig).is_alone = true;
        hook(rig).may_double = true;
        rig.reading.bounded = true;
        for (round, epoch_records) in [(0, 4), (1, 4), (2, 3)] {
            rig.edit("A", Vec::clear);
            add(rig, "A", round * 10..round * 10 + 10);
            rig.settings.checkpoint.records = Some(epoch_records);
            rig.other_ledger = Some(Arc::new(MemoryLedger::new(rig.world.ledger.id())));
            rig.run().await;
        }
        assert_eq!(BTreeSet::from_iter(&hook(rig).stored).len(), 30);
    });
}

#[test]
fn a_full_disk_holds_the_pipeline_up_and_loses_nothing() {
    play(async |rig| {
        add_hook(rig, 1);
        add(rig, "A", 0..20);
        rig.start().await;
        until_stored(rig, 5).await;
        hook(rig).disk_is_full = true;
        add(rig, "A", 20..40);
        rig.wait(60).await;
        let note = rig.progress().note.unwrap();
        assert!(
            hook(rig).stored.len() == 20 && note.contains("[spool-folder]"),
            "{note}"
        );
        hook(rig).disk_is_full = false;
        ends_with(rig, 40).await;
    });
}

#[test]
fn the_age_of_keys_goes_on_after_a_repair() {
    play(async |rig| {
        add_hook(rig, 1);
        hook(rig).keys_kept = Some(Duration::from_secs(100));
        hook(rig).disk_is_unreadable = true;
        hook(rig).holds_at_most = Some(0);
        add(rig, "A", 0..3);
        rig.start().await;
        rig.wait(80).await;
        hook(rig).folders.clear();
        hook(rig).disk_is_unreadable = false;
        rig.until(|| !hook(rig).requests.is_empty()).await;
        rig.wait(1).await;
        assert_eq!(rig.world.tally().of(Kind::Replaced), 1);
        assert!(
            rig.progress()
                .prepared
                .unwrap()
                .near_expiry(tokio::time::Instant::now())
        );
        rig.wait(60).await;
        hook(rig).holds_at_most = None;
        ends_with(rig, 3).await;
    });
}

#[test]
fn at_least_once_sends_before_the_decision_and_loses_nothing() {
    play(async |rig| {
        add_hook(rig, 2);
        hook(rig).may_double = true;
        rig.settings.delivery = Delivery::AtLeastOnce;
        add(rig, "A", 0..30);
        rig.start().await;
        until_stored(rig, 10).await;
        rig.kill();
        assert!(rig.facts().decisions.is_empty());
        hook(rig).part_records = Some(3);
        rig.start().await;
        until_stored(rig, 40).await;
        assert_eq!(BTreeSet::from_iter(&hook(rig).stored).len(), 30);
    });
}

/// The second round plants the fault: the late note passes the fence.
#[test]
fn only_the_fence_keeps_the_late_split_of_a_replaced_host_from_doubling_records() {
    for (is_fenced, stored) in [(true, 8), (false, 12)] {
        play(async |rig| {
            add_hook(rig, 4);
            hook(rig).holds_splits = true;
            hook(rig).holds_at_most = Some(4);
            hook(rig).may_double = !is_fenced;
            rig.reading.pace = 0;
            add(rig, "A", 0..8);
            rig.start().await;
            rig.until(|| !hook(rig).held_notes.is_empty()).await;
            let (old, notes) = (rig.facts().generation, hook(rig).held_notes.clone());
            rig.kill();
            hook(rig).holds_splits = false;
            rig.spawn();
            until_stored(rig, 4).await;
            let generation = if is_fenced {
                old
            } else {
                rig.facts().generation
            };
            assert_eq!(
                rig.world
                    .ledger
                    .write_notes(&rig.world.pipeline, generation, &notes, &[])
                    .await
                    .is_err(),
                is_fenced
            );
            rig.kill();
            hook(rig).spool_folders().for_each(|files| files.clear());
            hook(rig).holds_at_most = None;
            rig.start().await;
            rig.wait(60).await;
            assert_eq!(hook(rig).stored.len(), stored);
        });
    }
}

#[test]
fn a_send_is_told_since_when_its_part_may_have_been_sent() {
    play(async |rig| {
        add_hook(rig, 2);
        add(rig, "A", 0..30);
        rig.start().await;
        until_stored(rig, 4).await;
        rig.world
            .targets
            .values()
            .next()
            .unwrap()
            .borrow_mut()
            .down_until = rig.world.now() + 60_000;
        until_stored(rig, 10).await;
        let ages = std::mem::take(&mut hook(rig).ages);
        assert!(
            ages.windows(2)
                .all(|pair| pair[1].1.is_some() == (pair[0].0 == pair[1].0)),
            "{ages:?}"
        );
        assert!(
            (59..120).contains(
                &ages
                    .iter()
                    .filter_map(|(_, age)| *age)
                    .max()
                    .unwrap()
                    .as_secs()
            ),
            "{ages:?}"
        );
        rig.kill();
        rig.start().await;
        ends_with(rig, 30).await;
        assert!(
            hook(rig)
                .ages
                .iter()
                .all(|(_, age)| *age == Some(Duration::MAX)),
            "this ledger keeps no times"
        );
    });
}
