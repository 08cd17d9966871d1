//! The files of a window: when they go, and what happens if they are gone.

use std::sync::Arc;

use weir_ledger::codes::LEDGER_IS_OLDER;
use weir_pipeline::codes::{STATE_GONE, STATE_TOO_LARGE};
use weir_pipeline::stop::Then;

use super::rig::{ROWS_SINK, Rig, play};
use crate::kinds::Kind;

#[test]
fn an_idle_pipeline_decides_nothing_and_touches_no_file() {
    play(async |rig| {
        rig.start().await;
        rig.feed("A", "a 0:10, a 1:10").await;
        let before = (rig.facts().head, rig.files());
        rig.wait(90).await;
        rig.stop().await;
        rig.start().await;
        rig.wait(90).await;
        assert_eq!((rig.facts().head, rig.files()), before);
    });
}

#[test]
fn a_restored_ledger_stops_the_pipeline_and_removes_no_file() {
    play(async |rig| {
        rig.start().await;
        rig.feed("A", "a 0:10").await;
        rig.stop().await;
        let yesterday = rig.world.ledger.backup();
        rig.start().await;
        for _ in 0..3 {
            rig.feed("A", "a 0:20").await;
        }
        rig.stop().await;
        let files = rig.files();
        rig.other_ledger = Some(Arc::new(yesterday));
        rig.fails_with(LEDGER_IS_OLDER).await;
        assert_eq!(rig.files(), files);
        rig.other_ledger = None;
        rig.close().await;
        rig.shows(&[(0, "a", 4)], &[]);
    });
}

/// Freezes the host in its next listing of the folder, and wakes it after a successor's decisions.
async fn wake_in_a_listing_after_a_takeover(rig: &mut Rig) {
    let listings = rig.world.tally().of(Kind::FolderListed);
    rig.until(|| rig.world.tally().of(Kind::FolderListed) > listings)
        .await;
    let old = rig.take_over().await;
    for records in ["a 0:20", "a 0:30", "a 0:40, a 1:00"] {
        rig.feed("A", records).await;
    }
    let files = rig.files();
    // It sees the folder before the ledger can tell it that it was replaced.
    old.host.apart_until.set(rig.world.now() + 5_000);
    old.host.thaw();
    let stop = old.end().await.unwrap_err();
    assert_eq!(stop.then, Then::EndHost, "{stop}");
    assert_eq!(rig.files(), files);
    rig.stop().await;
    rig.close().await;
    rig.shows(&[(0, "a", 4), (1, "a", 1)], &[]);
}

#[test]
fn a_host_that_wakes_in_its_cleaning_removes_no_file_of_its_successor() {
    play(async |rig| {
        rig.add("A", "a 0:10");
        rig.start().await;
        wake_in_a_listing_after_a_takeover(rig).await;
    });
}

#[test]
fn a_host_that_wakes_in_its_start_does_not_report_a_restored_ledger() {
    play(async |rig| {
        rig.add("A", "a 0:10");
        rig.spawn();
        wake_in_a_listing_after_a_takeover(rig).await;
    });
}

/// The source fails the test if it gets a position that is not its own.
#[test]
fn fewer_lanes_keep_the_whole_state_and_leave_no_old_file_behind() {
    play(async |rig| {
        rig.settings.lanes = 4;
        ["A", "B", "C", "D"]
            .into_iter()
            .for_each(|split| rig.add(split, "a 0:10, a 1:10"));
        rig.start().await;
        rig.wait(3).await;
        rig.stop().await;
        let old = rig.files();
        (rig.settings.lanes, rig.settings.checkpoint.records) = (2, Some(1));
        rig.reading.bounded = true;
        rig.add("A", &["a 1:20"; 110].join(", "));
        rig.run().await;
        rig.shows(&[(0, "a", 4), (1, "a", 114)], &[]);
        assert!(!rig.files().iter().any(|file| old.contains(file)));
        // The oldest of a hundred states may be a change, and need its base.
        assert!(matches!(
            rig.files()
                .iter()
                .filter(|file| file.ends_with(".state"))
                .count(),
            100 | 101
        ));
    });
}

#[test]
fn a_lost_state_can_be_discarded_and_its_windows_give_no_partial_row() {
    play(async |rig| {
        rig.add("A", "a 0:10");
        rig.start().await;
        rig.feed("B", "b 1:10").await;
        rig.stop().await;
        let file = rig.state_file();
        rig.world
            .folder
            .borrow_mut()
            .files
            .get_mut(&file)
            .unwrap()
            .pop();
        assert!(rig.fails_with(STATE_GONE).await.contains("is damaged"));
        rig.world.folder.borrow_mut().files.clear();
        rig.fails_with(STATE_GONE).await;
        rig.answer("discard");
        rig.start().await;
        rig.feed("A", "a 0:20, a 1:20, a 2:00").await;
        // The answer stays in the ledger, and gives up nothing more.
        rig.stop().await;
        rig.close().await;
        rig.shows(&[(2, "a", 1)], &["a 0:20", "a 1:20"]);
    });
}

#[test]
fn too_many_keys_stop_the_pipeline_until_it_gets_more_memory() {
    play(async |rig| {
        (0..500).for_each(|key| rig.add("A", &format!("k{key} 0:10")));
        (rig.window().memory, rig.reading.batch_records) = (10_000, 10);
        assert!(
            rig.fails_with(STATE_TOO_LARGE)
                .await
                .contains("allows 10000 bytes")
        );
        (rig.window().memory, rig.reading.bounded) = (1_000_000, true);
        rig.run().await;
        assert_eq!(
            rig.rows(ROWS_SINK)
                .iter()
                .map(|row| row.count)
                .collect::<Vec<_>>(),
            [1; 500]
        );
    });
}

#[test]
fn a_state_that_is_too_large_can_still_be_closed() {
    play(async |rig| {
        rig.start().await;
        rig.feed("A", "a 0:10").await;
        rig.stop().await;
        rig.window().memory = 1;
        rig.add("A", "b 0:20");
        rig.fails_with(STATE_TOO_LARGE).await;
        rig.close().await;
        rig.shows(&[(0, "a", 1)], &[]);
    });
}
