//! What moves the time reached, and what holds it back.

use weir_pipeline::progress::PipelineState;
use weir_steps::BeforeEnd;

use super::rig::{MINUTE_MS, ROWS_SINK, play};
use crate::flow::LATE_SINK;
use crate::step::TextStep;

#[test]
fn the_clock_closes_no_window_while_the_source_is_silent() {
    play(async |rig| {
        rig.clock_began_ms = MINUTE_MS;
        rig.start().await;
        rig.feed("first file", "a 0:10").await;
        rig.wait(300).await;
        rig.shows(&[], &[]);
        let shown = rig.progress().window.unwrap();
        assert_eq!(
            (shown.time_ms, shown.next_close_ms, shown.held_back_by),
            (Some(10_000), Some(MINUTE_MS), None)
        );
        rig.feed("second file", "a 0:50, a 1:10, a 5:00").await;
        rig.wait(60).await;
        rig.shows(&[(0, "a", 2), (1, "a", 1)], &[]);
    });
}

#[test]
fn records_that_a_filter_drops_move_the_time() {
    play(async |rig| {
        rig.settings
            .steps
            .before
            .push(TextStep::filter(|line| !line.contains("french")));
        rig.add("B", "french 0:10");
        rig.start().await;
        rig.feed("A", "german 0:10, german 2:00").await;
        rig.shows(&[], &[]);
        assert_eq!(
            rig.progress().window.unwrap().held_back_by.as_deref(),
            Some("B")
        );
        rig.feed("B", "french 1:00").await;
        rig.shows(&[(0, "german", 1)], &[]);
    });
}

/// The map moves each time from ten minutes back to its own minute.
#[test]
fn a_time_that_a_map_sets_behind_a_filter_counts_and_dropped_records_make_none_late() {
    play(async |rig| {
        let convert = |line: &str| {
            let mut record: serde_json::Value = serde_json::from_str(line).unwrap();
            record["at"] = (record["at"].as_i64().unwrap() - 10 * MINUTE_MS).into();
            Ok(vec![record.to_string()])
        };
        rig.settings.steps.before = vec![
            TextStep::filter(|line| !line.contains("french")),
            TextStep::map(convert),
        ];
        rig.start().await;
        for records in [
            "french 10:05",
            "german 10:10, french 10:15",
            "french 10:20",
            "german 10:30, german 11:00",
        ] {
            rig.feed("A", records).await;
        }
        rig.shows(&[(0, "german", 2)], &[]);
    });
}

#[test]
fn dropped_records_move_the_time_before_a_map_that_keeps_it() {
    play(async |rig| {
        rig.settings.steps.before = vec![
            TextStep::filter(|line| !line.contains("french")),
            TextStep::map(|line| Ok(vec![line.to_owned()])),
        ];
        rig.start().await;
        rig.feed("A", "german 0:10").await;
        rig.feed("A", "french 1:00").await;
        rig.shows(&[(0, "german", 1)], &[]);
    });
}

#[test]
fn a_split_that_is_not_listed_after_a_restart_falls_silent() {
    play(async |rig| {
        rig.start().await;
        rig.feed("old log", "a 0:10").await;
        rig.stop().await;
        rig.start().await;
        rig.feed("new log", "b 5:00").await;
        rig.shows(&[], &[]);
        rig.wait(65).await;
        rig.shows(&[(0, "a", 1)], &[]);
    });
}

/// FLINK-40504.
#[test]
fn a_split_that_returns_from_silence_loses_no_record_and_counts_again() {
    play(async |rig| {
        rig.add("A", "a 0:10");
        rig.add("B", "b 10:00");
        rig.start().await;
        rig.wait(65).await;
        rig.feed("A", "a 0:30, a 10:10").await;
        rig.feed("B", "b 20:00").await;
        rig.shows(&[(0, "a", 1)], &["a 0:30"]);
        rig.feed("A", "a 10:20, a 11:00").await;
        rig.shows(&[(0, "a", 1), (10, "a", 2), (10, "b", 1)], &["a 0:30"]);
    });
}

/// FLINK-38454.
#[test]
fn the_order_in_which_splits_fall_silent_changes_nothing() {
    for order in [
        [("A", "a 5:00"), ("B", "b 4:00")],
        [("B", "b 4:00"), ("A", "a 5:00")],
    ] {
        play(async |rig| {
            rig.add("A", "a 0:10");
            rig.add("B", "b 0:10");
            rig.start().await;
            for (split, record) in order {
                rig.wait(20).await;
                rig.add(split, record);
            }
            rig.wait(70).await;
            assert_eq!(rig.progress().window.unwrap().time_ms, Some(5 * MINUTE_MS));
            rig.shows(&[(0, "a", 1), (0, "b", 1), (4, "b", 1)], &[]);
        });
    }
}

/// FLINK-35886.
#[test]
fn stalled_sinks_make_no_split_silent() {
    play(async |rig| {
        rig.add("A", "a 0:10, a 2:10");
        rig.add("B", "b 10:00");
        rig.add("C", "c 1:10");
        rig.start().await;
        // The lanes wait once two epochs are unconfirmed.
        rig.stall_next_commit(ROWS_SINK, 300).await;
        rig.add("B", "b 0:00");
        rig.stall_next_commit(LATE_SINK, 300).await;
        rig.wait(5).await;
        rig.add("A", "a 2:20");
        rig.wait(290).await;
        assert_eq!(
            (rig.progress().state, rig.progress().records),
            (PipelineState::Stalled, 5)
        );
        rig.until(|| rig.progress().unconfirmed == 0).await;
        rig.wait(3).await;
        rig.feed("C", "c 1:20, c 10:00").await;
        rig.feed("A", "a 10:00").await;
        rig.shows(&[(0, "a", 1), (1, "c", 2), (2, "a", 2)], &["b 0:00"]);
    });
}

/// sql-flow #358. The device is 59 minutes or a day ahead.
#[test]
fn a_record_from_the_future_makes_no_other_late_and_is_counted() {
    for minute in [59, 24 * 60] {
        play(async |rig| {
            rig.clock_began_ms = 30_000;
            rig.start().await;
            rig.feed("A", &format!("a 0:10, b {minute}:00")).await;
            rig.feed("A", &["a 0:20"; 10].join(", ")).await;
            rig.stop().await;
            rig.close().await;
            rig.shows(&[(0, "a", 11)], &[]);
            rig.clock_began_ms = minute * MINUTE_MS;
            rig.close().await;
            rig.shows(&[(0, "a", 11), (minute, "b", 1)], &[]);
        });
    }
}

/// sql-flow #358, in a backfill. The filter passes only the future record of the first batch.
#[test]
fn a_record_from_the_future_makes_no_old_data_late() {
    for has_filter in [false, true] {
        play(async |rig| {
            rig.clock_began_ms = 600 * MINUTE_MS;
            rig.settings
                .steps
                .before
                .extend(has_filter.then(|| TextStep::filter(|line| !line.contains("a 0:10"))));
            rig.start().await;
            rig.feed("A", "a 0:10, b 9999:00").await;
            rig.feed("A", "a 0:20, a 1:00").await;
            rig.shows(&[(0, "a", if has_filter { 1 } else { 2 })], &[]);
        });
    }
}

#[test]
fn a_standby_with_a_slow_clock_only_delays_rows() {
    play(async |rig| {
        rig.clock_began_ms = 10 * MINUTE_MS;
        rig.start().await;
        rig.feed("A", "a 8:10, a 9:10").await;
        rig.clock_began_ms -= 5 * MINUTE_MS;
        rig.take_over().await;
        rig.feed("A", "a 9:20, a 10:05").await;
        rig.feed("A", "a 8:20").await;
        rig.shows(&[(8, "a", 1)], &["a 8:20"]);
        rig.wait(300).await;
        rig.feed("A", "a 15:00").await;
        rig.shows(&[(8, "a", 1), (9, "a", 2)], &["a 8:20"]);
    });
}

/// FLINK-26334.
#[test]
fn times_before_1970_fall_into_their_own_windows() {
    play(async |rig| {
        rig.start().await;
        rig.feed("A", "a 0:-61, a 0:-60, a 0:-30").await;
        rig.shows(&[(-2, "a", 1)], &[]);
        rig.feed("A", "a 0:-1, a 0:-62, a 0:00").await;
        rig.shows(&[(-2, "a", 1), (-1, "a", 3)], &["a 0:-62"]);
    });
}

/// Kafka ends a batch at each transaction marker, so a record is often alone in its batch.
#[test]
fn a_lone_record_from_the_future_makes_no_backlog_late() {
    play(async |rig| {
        rig.clock_began_ms = 600 * MINUTE_MS;
        rig.settings.checkpoint.records = Some(1);
        rig.add("A", "a 0:10, b 9999:00, a 0:20, a 0:30, a 1:00");
        rig.start().await;
        rig.wait(10).await;
        rig.shows(&[(0, "a", 3)], &[]);
    });
}

#[test]
fn a_lane_reads_the_oldest_split_first_and_keeps_few_windows_open() {
    play(async |rig| {
        (
            rig.settings.lanes,
            rig.settings.checkpoint.records,
            rig.reading.bounded,
        ) = (1, Some(1), true);
        rig.window().before_end = BeforeEnd::Close;
        for (split, first) in [("A", 20), ("B", 0), ("C", 10)] {
            (first..first + 10).for_each(|minute| rig.add(split, &format!("a {minute}:00")));
        }
        rig.run().await;
        rig.shows(
            &(0..30).map(|minute| (minute, "a", 1)).collect::<Vec<_>>(),
            &[],
        );
        let most_open = rig
            .facts()
            .decisions
            .iter()
            .filter_map(|decision| Some(decision.state.as_ref()?.windows))
            .max()
            .unwrap();
        assert!((3..=5).contains(&most_open), "{most_open}");
    });
}
