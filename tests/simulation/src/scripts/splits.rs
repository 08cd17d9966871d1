//! Splits as Kafka has them: many, with gaps in their numbers, and sometimes blocked.

use weir_pipeline::codes;
use weir_pipeline::settings::DEAD_LETTER_SINK;
use weir_records::source::BlockCause;

use super::rig::{ROWS_SINK, Rig, play};
use super::source::{BLOCK, GAP, GONE};
use crate::kinds::Kind;
use crate::target::Target;

#[test]
fn every_split_gets_its_turn_however_many_are_busy() {
    play(async |rig| {
        (rig.settings.steps.window, rig.settings.lanes) = (None, 1);
        (rig.reading.bounded, rig.reading.batch_records) = (true, 1);
        let splits: Vec<_> = (0..80).map(|number| format!("p{number:02}")).collect();
        splits
            .iter()
            .for_each(|split| rig.add(split, &vec![format!("{split} 0:10"); 20].join(", ")));
        rig.run().await;
        let shown = rig.records(ROWS_SINK);
        let mut first_round = shown[..80 * 16].to_vec();
        first_round.dedup();
        assert_eq!(
            first_round[..80],
            splits
                .iter()
                .map(|split| format!("{split} 0:10"))
                .collect::<Vec<_>>()
        );
        assert_eq!(shown.len(), 80 * 20);
    });
}

/// Gives split A records with the odd numbers.
fn compacted(rig: &mut Rig, records: u64) -> Vec<u64> {
    (rig.settings.steps.window, rig.reading.pace) = (None, 0);
    for _ in 0..records {
        rig.edit("A", |lines| lines.push(GAP.to_owned()));
        rig.add("A", "a 0:10");
    }
    (0..records).map(|index| 2 * index + 1).collect()
}

fn numbers(rig: &Rig, sink: &str) -> Vec<u64> {
    rig.numbers(sink)
        .into_iter()
        .map(|(number, _)| number)
        .collect()
}

#[test]
fn a_gap_after_every_record_gives_one_slice_that_can_be_repaired() {
    play(async |rig| {
        let odd = compacted(rig, 300);
        rig.settings.checkpoint.interval *= 40;
        rig.start().await;
        rig.once_prepared(ROWS_SINK, Target::give_up_everything)
            .await;
        rig.until(|| rig.visible(ROWS_SINK) == 300).await;
        assert_eq!(
            (
                numbers(rig, ROWS_SINK),
                rig.world.tally().of(Kind::Replaced)
            ),
            (odd, 1)
        );
        let decisions = rig.facts().decisions;
        assert_eq!(
            (decisions.len(), decisions[0].handles[0].slices.len()),
            (1, 1)
        );
    });
}

#[test]
fn refused_records_are_found_between_gaps_also_across_epochs() {
    play(async |rig| {
        let odd = compacted(rig, 60);
        rig.edit("A", |lines| lines.push(GAP.to_owned()));
        (rig.reading.bounded, rig.settings.checkpoint.records) = (true, Some(25));
        let plan =
            |target: &mut Target| (target.plan.rejects_one_in, target.plan.refuses_one_in) = (7, 9);
        plan(&mut rig.target(ROWS_SINK).borrow_mut());
        rig.run().await;
        assert!(
            rig.world.tally().of(Kind::Refused) > 0 && rig.world.tally().of(Kind::Rejected) > 0
        );
        let is_bad = |number: &u64| {
            let record = crate::records::Record::new(&crate::plan::split("A"), *number);
            record.is_one_in(7, ROWS_SINK) || record.is_one_in(9, "together")
        };
        assert_eq!(
            (numbers(rig, DEAD_LETTER_SINK), numbers(rig, ROWS_SINK)),
            odd.into_iter().partition(is_bad)
        );
    });
}

/// The records have the same bytes, so only the gaps show the change.
#[test]
fn a_repair_stops_if_a_record_has_another_number_now() {
    play(async |rig| {
        compacted(rig, 5);
        rig.start().await;
        rig.once_prepared(ROWS_SINK, Target::give_up_everything)
            .await;
        rig.edit("A", |lines| lines.swap(4, 5));
        assert_eq!(rig.end().await.unwrap_err().code, codes::RANGE_CHANGED);
        assert_eq!(rig.records(ROWS_SINK), [""; 0]);
    });
}

#[test]
fn a_blocked_split_is_named_and_keeps_its_windows_open() {
    play(async |rig| {
        rig.add("B", "b 0:10");
        rig.edit("B", |lines| lines.push(BLOCK.to_owned()));
        rig.add("B", "b 0:20, b 5:00");
        rig.start().await;
        rig.feed("A", "a 0:10, a 5:00").await;
        let first = rig.progress().blocked;
        rig.wait(120).await;
        assert_eq!(rig.progress().blocked, first);
        assert_eq!(
            (first.len(), first[0].split.as_str(), first[0].cause),
            (1, "B", BlockCause::OpenTransaction)
        );
        rig.shows(&[], &[]);
        rig.edit("B", |lines| lines[1] = GAP.to_owned());
        rig.wait(3).await;
        assert_eq!(rig.progress().blocked, []);
        rig.shows(&[(0, "a", 1), (0, "b", 2)], &[]);
    });
}

#[test]
fn a_bounded_run_leaves_the_windows_of_a_blocked_split_to_the_next() {
    play(async |rig| {
        rig.reading.bounded = true;
        rig.add("B", "b 0:10");
        rig.edit("B", |lines| lines.push(BLOCK.to_owned()));
        rig.add("B", "b 0:20");
        rig.add("A", "a 0:10, a 5:00");
        rig.run().await;
        rig.shows(&[], &[]);
        rig.edit("B", |lines| lines[1] = GAP.to_owned());
        rig.run().await;
        rig.shows(&[(0, "a", 1), (0, "b", 2), (5, "a", 1)], &[]);
    });
}

/// In most of the rounds, no barrier comes between the two changes.
#[test]
fn a_position_that_returns_within_an_epoch_stops_nothing() {
    play(async |rig| {
        rig.settings.steps.window = None;
        rig.add("A", "a 0:10");
        rig.edit("A", |lines| lines.push(BLOCK.to_owned()));
        rig.start().await;
        for _ in 0..5 {
            rig.wait(3).await;
            rig.edit("A", |lines| lines.push(GONE.to_owned()));
            rig.world.clock.sleep(100).await;
            rig.edit("A", |lines| lines.truncate(2));
        }
        rig.feed("B", "b 0:20").await;
        rig.stop().await;
        assert_eq!(rig.visible(ROWS_SINK), 2);
    });
}
