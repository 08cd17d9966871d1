//! The operator changes the steps between two runs.

use std::time::Duration;

use weir_pipeline::codes::WINDOW_CHANGED;

use super::rig::{ROWS_SINK, play};
use crate::flow;
use crate::step::TextStep;
use crate::time::NEVER;

/// An epoch is full after five of the eight records that the first map makes of a batch.
#[test]
fn editing_or_removing_a_map_loses_and_repeats_no_input() {
    play(async |rig| {
        let input: Vec<_> = (0..60).map(|second| format!("a 0:{second}")).collect();
        rig.add("A", &input.join(", "));
        (rig.settings.steps.window, rig.settings.checkpoint.records) = (None, Some(5));
        (
            rig.reading.bounded,
            rig.reading.pace,
            rig.reading.batch_records,
        ) = (true, 200, 4);
        for copies in [2, 1, 3] {
            rig.settings.steps.before =
                vec![TextStep::map(move |line| Ok(vec![line.to_owned(); copies]))];
            rig.start().await;
            rig.until(|| rig.progress().records > 0).await;
            rig.stop().await;
        }
        rig.settings.steps.before.clear();
        rig.run().await;
        let shown = rig.records(ROWS_SINK);
        let (records, mut copies): (Vec<_>, Vec<_>) = shown
            .chunk_by(String::eq)
            .map(|same| (same[0].clone(), same.len()))
            .unzip();
        copies.dedup();
        assert_eq!((records, copies), (input, vec![2, 1, 3, 1]));
    });
}

#[test]
fn the_rest_of_a_window_that_the_operator_closed_is_late() {
    play(async |rig| {
        rig.start().await;
        rig.feed("A", "a 0:10, a 0:20").await;
        rig.stop().await;
        rig.add("A", "a 0:40, a 1:00, a 2:00");
        rig.close().await;
        rig.shows(&[(0, "a", 2)], &[]);
        rig.start().await;
        rig.wait(3).await;
        rig.shows(&[(0, "a", 2), (1, "a", 1)], &["a 0:40"]);
    });
}

#[test]
fn a_window_can_be_changed_only_after_it_is_closed() {
    play(async |rig| {
        rig.start().await;
        rig.feed("A", "a 0:10").await;
        rig.stop().await;
        let (old, new) = (rig.window().clone(), flow::window(Duration::from_secs(120)));
        *rig.window() = new.clone();
        assert!(
            rig.fails_with(WINDOW_CHANGED)
                .await
                .contains("weir close orders")
        );
        *rig.window() = old;
        rig.close().await;
        *rig.window() = new;
        rig.start().await;
        // The first longer window overlaps the closed one, so its row would pass for a total.
        rig.feed("A", "a 1:10, a 2:10, a 3:10, a 4:00").await;
        rig.shows(&[(0, "a", 1), (2, "a", 2)], &["a 1:10"]);
    });
}

#[test]
fn a_window_can_be_removed_only_after_its_rows_are_visible() {
    play(async |rig| {
        rig.start().await;
        rig.feed("A", "a 0:10").await;
        rig.stop().await;
        let window = rig.settings.steps.window.take();
        assert!(rig.fails_with(WINDOW_CHANGED).await.contains("was removed"));

        // The closing decision is made, and the target loses its rows.
        rig.settings.steps.window = window.clone();
        rig.window().close_only = true;
        rig.spawn();
        rig.once_prepared(ROWS_SINK, |target| target.down_until = NEVER)
            .await;
        rig.wait(3).await;
        rig.kill();
        rig.target(ROWS_SINK).borrow_mut().give_up_everything();
        rig.target(ROWS_SINK).borrow_mut().down_until = 0;
        rig.settings.steps.window = None;
        rig.fails_with(WINDOW_CHANGED).await;

        rig.settings.steps.window = window;
        rig.close().await;
        rig.shows(&[(0, "a", 1)], &[]);
        rig.settings.steps.window = None;
        rig.start().await;
        rig.feed("A", "a 0:20").await;
        assert_eq!(rig.records(ROWS_SINK), ["a 0:20"]);
    });
}

#[test]
fn windows_in_the_future_can_be_given_up_to_remove_the_window() {
    play(async |rig| {
        (rig.clock_began_ms, rig.reading.bounded) = (0, true);
        rig.add("A", "a 9999:00");
        rig.run().await;
        let window = rig.settings.steps.window.take();
        rig.fails_with(WINDOW_CHANGED).await;
        rig.answer("discard");
        rig.settings.steps.window = window;
        rig.close().await;
        rig.settings.steps.window = None;
        rig.run().await;
    });
}
