//! Files that arrive one after the other, and splits that have nothing to say.

use super::rig::{Rig, play};
use super::source::GAP;

/// Two servers have delivered minute 0, and this long has passed.
async fn after_a_pause(rig: &mut Rig, seconds: u64) {
    rig.add("a-0", "a 0:10, a 0:50");
    rig.add("b-0", "b 0:10, b 0:50");
    rig.start().await;
    rig.wait(seconds).await;
}

/// The first files fall silent long before the next one, or just after it.
#[test]
fn a_file_that_arrives_within_the_silence_is_not_late() {
    for (pause, restarts) in [(300, false), (55, false), (300, true)] {
        play(async |rig| {
            after_a_pause(rig, pause).await;
            rig.feed("a-1", "a 1:30, a 3:50").await;
            if restarts {
                rig.kill();
                rig.start().await;
            }
            rig.wait(45).await;
            rig.feed("b-1", "b 1:00, b 3:50").await;
            rig.wait(65).await;
            rig.shows(&[(0, "a", 2), (0, "b", 2), (1, "a", 1), (1, "b", 1)], &[]);
        });
    }
}

#[test]
fn a_split_that_continues_with_another_after_a_pause_is_not_late() {
    play(async |rig| {
        after_a_pause(rig, 300).await;
        rig.feed("a-0", "a 1:30, a 3:50").await;
        rig.wait(45).await;
        rig.feed("b-0", "b 1:00, b 3:50").await;
        rig.shows(&[(0, "a", 2), (0, "b", 2), (1, "a", 1), (1, "b", 1)], &[]);
    });
}

#[test]
fn a_stream_of_new_files_delays_rows_only_by_the_silence() {
    play(async |rig| {
        rig.start().await;
        for minute in 0..12 {
            rig.add(&format!("file {minute}"), &format!("a {minute}:00"));
            rig.wait(25).await;
        }
        rig.shows(
            &(0..9).map(|minute| (minute, "a", 1)).collect::<Vec<_>>(),
            &[],
        );
    });
}

#[test]
fn a_file_without_records_holds_nothing_back_and_an_empty_partition_does() {
    for has_partitions in [false, true] {
        play(async |rig| {
            rig.reading.has_partitions = has_partitions;
            rig.edit("header", |lines| lines.push(GAP.to_owned()));
            rig.start().await;
            rig.feed("A", "a 0:10").await;
            rig.edit("another header", |lines| lines.push(GAP.to_owned()));
            rig.feed("A", "a 1:00").await;
            rig.shows(if has_partitions { &[] } else { &[(0, "a", 1)] }, &[]);
        });
    }
}
