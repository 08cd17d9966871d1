//! A restart changes no row.

use std::time::Duration;

use weir_steps::BeforeEnd;

use super::rig::{MINUTE_MS, ROWS_SINK, play, play_seed};
use crate::dice::Dice;
use crate::sums::{Row, same};

/// Nothing is late here, because no record is further out of order than `wait`.
#[test]
fn any_cut_into_epochs_lanes_and_restarts_gives_the_same_rows() {
    const WAIT_S: u64 = 40;
    let input = Dice::new(0);
    let record = |number: u64| {
        (
            format!("k{}", input.between(1..=3)),
            (number * 3 + input.between(0..=WAIT_S)).cast_signed(),
        )
    };
    let records: Vec<_> = (0..120).map(record).collect();
    let due = Row::all_of(
        records
            .iter()
            .map(|(key, seconds)| (seconds * 1_000, key.clone(), *seconds)),
        MINUTE_MS,
    );
    for seed in 0..40 {
        play_seed(seed, async |rig| {
            let dice = Dice::new(seed);
            let splits = dice.between(1..=5);
            records.iter().for_each(|(key, seconds)| {
                rig.add(
                    &dice.between(1..=splits).to_string(),
                    &format!("{key} 0:{seconds}"),
                )
            });
            rig.window().wait = Duration::from_secs(WAIT_S);
            rig.window().before_end = BeforeEnd::Close;
            rig.run_with_restarts(&dice).await;
            same(&format!("seed {seed}"), rig.rows(ROWS_SINK), due.clone()).unwrap();
        });
    }
}

/// FLINK-36663.
#[test]
fn a_closed_window_stays_closed_after_a_crash() {
    play(async |rig| {
        rig.start().await;
        rig.feed("A", "a 0:10, a 2:00").await;
        rig.kill();
        rig.add("A", "a 0:20");
        rig.start().await;
        rig.wait(3).await;
        rig.shows(&[(0, "a", 1)], &["a 0:20"]);
    });
}

/// bytewax #138.
#[test]
fn a_restored_window_closes_without_another_record_of_its_key() {
    play(async |rig| {
        rig.start().await;
        rig.feed("A", "a 0:10").await;
        rig.kill();
        rig.start().await;
        rig.feed("A", "b 5:00").await;
        rig.shows(&[(0, "a", 1)], &[]);
    });
}

/// pravega flink-connectors #288.
#[test]
fn a_stop_closes_no_window() {
    play(async |rig| {
        rig.start().await;
        rig.feed("A", "a 0:10").await;
        rig.stop().await;
        rig.start().await;
        rig.feed("A", "a 0:20, b 2:00").await;
        rig.shows(&[(0, "a", 2)], &[]);
    });
}

#[test]
fn a_rewind_restores_the_open_windows_of_its_epoch() {
    play(async |rig| {
        rig.start().await;
        rig.feed("A", "a 0:10").await;
        let earlier = rig.facts().head.epoch;
        rig.feed("A", "a 0:20, b 2:00").await;
        rig.stop().await;
        rig.next_host().set_back(Some(earlier)).await;
        rig.start().await;
        rig.feed("A", "b 3:00").await;
        rig.shows(&[(0, "a", 2), (0, "a", 2), (2, "b", 1)], &[]);
    });
}
