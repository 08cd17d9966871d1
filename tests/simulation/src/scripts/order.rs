//! A source that promises an order between its splits keeps it, whatever happens to the pipeline.

use weir_pipeline::settings::DEAD_LETTER_SINK;
use weir_records::source::SplitOrder;

use super::rig::{ROWS_SINK, Rig, play, play_seed};
use crate::kinds::Kind;
use crate::target::Target;

/// Adds three splits that take several turns and epochs each, and returns their records in order.
fn three_days(rig: &mut Rig, order: SplitOrder, lanes: u32) -> Vec<String> {
    (rig.settings.steps.window, rig.settings.lanes) = (None, lanes);
    (
        rig.reading.order,
        rig.reading.batch_records,
        rig.reading.pace,
    ) = (order, 1, 40);
    let days = ["A", "B", "C"]
        .into_iter()
        .flat_map(|day| (0..50).map(move |number| (day, format!("{day}{number} 0:10"))));
    days.inspect(|(day, record)| rig.add(day, record))
        .map(|(_, record)| record)
        .collect()
}

#[test]
fn one_split_is_finished_before_the_next_across_repairs_crashes_and_searches() {
    for (seed, order, lanes, bounded) in [
        (0, SplitOrder::PerLane, 1, true),
        (1, SplitOrder::Total, 3, true),
        (2, SplitOrder::Total, 2, false),
    ] {
        play_seed(seed, async |rig| {
            let mut all = three_days(rig, order, lanes);
            rig.reading.bounded = bounded;
            rig.start().await;
            rig.once_prepared(ROWS_SINK, Target::give_up_everything)
                .await;
            rig.until(|| rig.visible(ROWS_SINK) > 55).await;
            rig.kill();
            rig.target(ROWS_SINK).borrow_mut().plan.refuses_one_in = 10;
            rig.start().await;
            rig.until(|| rig.visible(ROWS_SINK) + rig.visible(DEAD_LETTER_SINK) == 150)
                .await;
            let dead = rig.records(DEAD_LETTER_SINK);
            assert!(!dead.is_empty() && rig.world.tally().of(Kind::Replaced) > 0);
            all.retain(|record| !dead.contains(record));
            assert_eq!(rig.records(ROWS_SINK), all);
        });
    }
}

#[test]
fn splits_take_turns_where_no_order_is_promised() {
    play(async |rig| {
        let all = three_days(rig, SplitOrder::Interleaved, 1);
        rig.reading.bounded = true;
        rig.run().await;
        let shown = rig.records(ROWS_SINK);
        assert!(
            shown.len() == all.len() && shown[..50].contains(&"C0 0:10".to_owned()),
            "{shown:?}"
        );
    });
}

#[test]
fn a_repair_keeps_the_order_in_which_followed_splits_grew() {
    play(async |rig| {
        (rig.settings.steps.window, rig.reading.order) = (None, SplitOrder::Total);
        rig.settings.checkpoint.interval *= 10;
        rig.start().await;
        for (split, record) in [
            ("A", "first 0:10"),
            ("B", "second 0:10"),
            ("A", "third 0:10"),
        ] {
            rig.add(split, record);
            rig.wait(1).await;
        }
        rig.once_prepared(ROWS_SINK, Target::give_up_everything)
            .await;
        rig.wait(3).await;
        assert_eq!(rig.world.tally().of(Kind::Replaced), 1);
        assert_eq!(
            rig.records(ROWS_SINK),
            ["first 0:10", "second 0:10", "third 0:10"]
        );
    });
}
