//! The end of a bounded source closes the open windows.

use weir_steps::{AtEnd, BeforeEnd};

use super::rig::{MINUTE_MS, ROWS_SINK, play};

#[test]
fn a_second_run_counts_records_after_the_last_closed_window() {
    play(async |rig| {
        rig.reading.bounded = true;
        rig.add("monday", "a 0:10, a 1:10");
        rig.run().await;
        rig.add("tuesday", "a 1:59, a 2:00");
        rig.run().await;
        rig.shows(&[(0, "a", 1), (1, "a", 1), (2, "a", 1)], &["a 1:59"]);
    });
}

/// With some of the lengths, the lane finds the end just after a barrier, while no epoch may begin.
#[test]
fn the_last_windows_close_when_the_input_ends_behind_a_slow_target() {
    for length in 1..8 {
        play(async |rig| {
            (
                rig.reading.bounded,
                rig.reading.pace,
                rig.reading.batch_records,
            ) = (true, 700, 1);
            rig.window().before_end = BeforeEnd::Close;
            rig.add("A", "a 0:10");
            rig.add("A", &vec!["a 1:10"; length].join(", "));
            rig.start().await;
            rig.stall_next_commit(ROWS_SINK, 2).await;
            rig.end().await.unwrap();
            rig.shows(&[(0, "a", 1), (1, "a", length)], &[]);
        });
    }
}

/// FLINK-40499. Split B is either silent already, or still holds the time back.
#[test]
fn the_end_of_the_input_closes_the_windows_of_a_silent_split() {
    for quiet_seconds in [3, 70] {
        play(async |rig| {
            rig.add("B", "b 0:10");
            rig.start().await;
            rig.wait(quiet_seconds).await;
            rig.feed("A", "a 0:20").await;
            rig.stop().await;
            rig.reading.bounded = true;
            rig.add("A", "a 0:30");
            rig.run().await;
            rig.shows(&[(0, "a", 2), (0, "b", 1)], &[]);
        });
    }
}

/// paimon #9236.
#[test]
fn a_crash_after_only_one_lane_has_ended_closes_nothing_early() {
    play(async |rig| {
        (
            rig.reading.bounded,
            rig.reading.pace,
            rig.reading.batch_records,
        ) = (true, 300, 1);
        rig.window().before_end = BeforeEnd::Close;
        rig.add("A", "a 0:10, a 9:00");
        rig.add("B", &["a 0:20"; 30].join(", "));
        rig.start().await;
        rig.wait(4).await;
        rig.kill();
        rig.shows(&[], &[]);
        rig.run().await;
        rig.shows(&[(0, "a", 31), (9, "a", 1)], &[]);
    });
}

/// gcp-ingestion #1689. The second run begins in minute 10, and ends in minute 11.
#[test]
fn runs_from_cron_keep_a_window_until_one_begins_after_its_end() {
    play(async |rig| {
        (rig.reading.bounded, rig.window().at_end) = (true, AtEnd::Keep);
        for (second, pace, records) in [(20, 1, "a 9:10, a 10:10"), (55, 6_000, "a 10:50")] {
            (rig.clock_began_ms, rig.reading.pace) = (
                10 * MINUTE_MS + second * 1_000 - rig.world.now().cast_signed(),
                pace,
            );
            rig.add("A", records);
            rig.run().await;
            rig.shows(&[(9, "a", 1)], &[]);
        }
        rig.add("A", "a 10:59");
        rig.run().await;
        rig.shows(&[(9, "a", 1), (10, "a", 3)], &[]);
    });
}

#[test]
fn a_sorted_input_that_does_not_fit_closes_windows_early_and_loses_nothing() {
    play(async |rig| {
        (
            rig.reading.bounded,
            rig.settings.checkpoint.records,
            rig.window().memory,
        ) = (true, Some(2), 10_000);
        (0..100).for_each(|minute| rig.add("A", &format!("a {minute}:00")));
        rig.run().await;
        rig.shows(
            &(0..100).map(|minute| (minute, "a", 1)).collect::<Vec<_>>(),
            &[],
        );
        let most_open = rig
            .facts()
            .decisions
            .iter()
            .filter_map(|decision| Some(decision.state.as_ref()?.windows))
            .max()
            .unwrap();
        assert!((10..25).contains(&most_open), "{most_open}");
    });
}
