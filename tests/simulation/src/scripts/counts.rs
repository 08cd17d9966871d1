//! Progress and limits count records that no sink gets, too.

use weir_pipeline::settings::DEAD_LETTER_SINK;

use super::rig::{ROWS_SINK, play};
use crate::kinds::Kind;
use crate::step::TextStep;
use crate::target::Target;

#[test]
fn progress_counts_the_records_before_a_filter_and_no_replay() {
    play(async |rig| {
        rig.settings.steps.window = None;
        rig.settings
            .steps
            .before
            .push(TextStep::filter(|line| line.contains("german")));
        rig.add("A", "french 0:10, german 0:20, french 0:30");
        rig.start().await;
        rig.once_prepared(ROWS_SINK, Target::give_up_everything)
            .await;
        rig.feed("A", "french 0:40").await;
        assert_eq!(rig.world.tally().of(Kind::StepsRefilled), 1);
        assert_eq!(rig.records(ROWS_SINK), ["german 0:20"]);
        let line_bytes = rig.lines(ROWS_SINK)[0].len() as u64 + 1;
        assert_eq!(
            (rig.progress().records, rig.progress().bytes),
            (4, 4 * line_bytes)
        );
    });
}

/// The dead letters are 2 % of their epoch, and 0.5 % of all records.
#[test]
fn the_share_of_dead_letters_counts_every_record_that_the_window_read() {
    play(async |rig| {
        rig.settings.dead_letters.as_mut().unwrap().stop_at_share = Some(100);
        rig.start().await;
        rig.feed("A", &vec!["a 0:10"; 3_000].join(", ")).await;
        rig.add("A", &["a never"; 20].join(", "));
        rig.feed("A", &vec!["a 0:10"; 980].join(", ")).await;
        rig.stop().await;
        assert_eq!(rig.records(DEAD_LETTER_SINK), ["a never"; 20]);
    });
}
