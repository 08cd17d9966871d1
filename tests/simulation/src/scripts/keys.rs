//! A dead letter shows its record's key, if its target can take that.

use weir_pipeline::settings::DEAD_LETTER_SINK;

use super::rig::{ROWS_SINK, Rig, play, play_seed};
use crate::kinds::Kind;
use crate::target::{Stage, Target};

fn two_rejected_records(rig: &mut Rig, lacks_key_column: bool) {
    (rig.settings.steps.window, rig.reading.has_keys) = (None, true);
    rig.target(ROWS_SINK).borrow_mut().plan.rejects_one_in = 1;
    rig.target(DEAD_LETTER_SINK)
        .borrow_mut()
        .plan
        .lacks_key_column = lacks_key_column;
    rig.add("A", "a 0:10, b 0:10");
}

#[test]
fn a_repair_writes_the_keys_that_the_lost_letters_had() {
    for lacks_key_column in [false, true] {
        play(async |rig| {
            two_rejected_records(rig, lacks_key_column);
            rig.start().await;
            rig.until(|| rig.facts().head.epoch.0 == 1).await;
            rig.once_prepared(DEAD_LETTER_SINK, Target::give_up_everything)
                .await;
            rig.target(DEAD_LETTER_SINK)
                .borrow_mut()
                .plan
                .lacks_key_column = false;
            rig.wait(3).await;
            assert_eq!(rig.world.tally().of(Kind::LettersRefilled), 1);
            assert_eq!(
                rig.numbers(DEAD_LETTER_SINK),
                [0, 1].map(|number| (number, (!lacks_key_column).then(|| number.to_string())))
            );
        });
    }
}

/// The host dies when the first transaction has begun, is prepared or is aborted, or when the
/// second one has begun or is prepared.
#[test]
fn letters_arrive_once_if_the_host_dies_while_it_writes_them_without_keys() {
    let moments: [fn(&[Stage]) -> bool; 5] = [
        |stages| stages == [Stage::Open],
        |stages| matches!(stages, [Stage::Prepared { .. }]),
        |stages| stages == [Stage::Aborted],
        |stages| stages.len() == 2,
        |stages| stages.len() == 2 && !stages.contains(&Stage::Open),
    ];
    for (seed, is_due) in (0..).zip(moments) {
        play_seed(seed, async |rig| {
            two_rejected_records(rig, true);
            rig.start().await;
            let stages = || {
                rig.target(DEAD_LETTER_SINK)
                    .borrow()
                    .transactions
                    .values()
                    .map(|held| held.stage)
                    .collect::<Vec<_>>()
            };
            rig.until(|| is_due(&stages())).await;
            rig.kill();
            rig.reading.bounded = true;
            rig.run().await;
            assert_eq!(rig.numbers(DEAD_LETTER_SINK), [(0, None), (1, None)]);
            assert!(
                rig.target(DEAD_LETTER_SINK)
                    .borrow()
                    .transactions
                    .values()
                    .all(|held| held.stage.is_over())
            );
        });
    }
}
