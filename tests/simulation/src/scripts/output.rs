//! Rows and late records get dead letters and repairs like any other records.

use weir_pipeline::settings::DEAD_LETTER_SINK;

use super::rig::{MINUTE_MS, ROWS_SINK, Rig, play};
use crate::flow::LATE_SINK;
use crate::kinds::Kind;
use crate::step::TextStep;
use crate::sums::{Row, same};
use crate::target::Target;

/// The sink names the row, the target refuses it without naming it, or a step rejects it.
#[test]
fn a_refused_row_becomes_one_dead_letter() {
    let refusals: [fn(&mut Rig); 3] = [
        |rig| rig.target(ROWS_SINK).borrow_mut().plan.rejects_one_in = 5,
        |rig| rig.target(ROWS_SINK).borrow_mut().plan.refuses_one_in = 5,
        |rig| {
            rig.window().after.push(TextStep::map(|row| {
                if row.contains("k7") {
                    Err("no".to_owned())
                } else {
                    Ok(vec![row.to_owned()])
                }
            }))
        },
    ];
    for refuse in refusals {
        play(async |rig| {
            refuse(rig);
            rig.reading.bounded = true;
            let keys = (0..40).map(|number| format!("k{}", number % 20));
            keys.clone()
                .for_each(|key| rig.add("A", &format!("{key} 0:10")));
            rig.run().await;
            let (taken, dead) = (rig.rows(ROWS_SINK), rig.rows(DEAD_LETTER_SINK));
            assert!(!taken.is_empty() && !dead.is_empty());
            same(
                "rows",
                [taken, dead].concat(),
                Row::all_of(keys.map(|key| (10_000, key, 10)), MINUTE_MS),
            )
            .unwrap();
        });
    }
}

#[test]
fn scattered_late_records_keep_the_decision_small_and_can_be_repaired() {
    play(async |rig| {
        rig.start().await;
        rig.feed("A", "a 5:00").await;
        let late: Vec<_> = (0..1_000).map(|number| format!("k{number} 0:10")).collect();
        late.iter()
            .for_each(|record| rig.add("A", &format!("{record}, a 5:10")));
        rig.add("A", "a 6:00");
        tokio::join!(
            rig.once_prepared(LATE_SINK, Target::give_up_everything),
            rig.once_prepared(ROWS_SINK, Target::give_up_everything)
        );
        rig.wait(3).await;
        assert_eq!(rig.world.tally().of(Kind::OutputRefilled), 2);
        rig.shows(
            &[(5, "a", 1_001)],
            &late.iter().map(String::as_str).collect::<Vec<_>>(),
        );
        assert!(
            rig.facts()
                .decisions
                .iter()
                .all(|decision| decision.to_bytes().unwrap().len() < 3_000)
        );
    });
}
