//! A commit that is too large, and the guards of its way out.

use weir_ledger::Ledger as _;
use weir_protocol::notes::Note;
use weir_protocol::{Answer, PipelineState, Resolution, Transaction};

use super::rig::{ROWS_SINK, Rig, play};
use crate::limited::Limit;
use crate::target::Stage;

const RECORDS: &str = "a 0:01, a 0:02, a 0:03, a 0:04, a 0:05";

/// Starts a host whose first transactions have five records, at targets that commit two.
async fn stuck(rig: &mut Rig, labels_kept_s: Option<u64>) -> Transaction {
    rig.settings.steps.window = None;
    rig.settings.checkpoint.records = None;
    rig.world.limit.set(Some(Limit {
        records: 2,
        is_declared: false,
        labels_kept_s,
    }));
    rig.add("A", RECORDS);
    rig.start().await;
    rig.wait(5).await;
    let state = PipelineState::from_facts(&rig.facts()).unwrap();
    state
        .unconfirmed()
        .find(|handle| handle.transaction.sink.as_str() == ROWS_SINK)
        .unwrap()
        .transaction
        .clone()
}

fn stage(rig: &Rig, transaction: &Transaction) -> Stage {
    rig.target(ROWS_SINK).borrow().transactions[&transaction.label].stage
}

async fn is_refused(rig: &Rig, transaction: &Transaction) {
    rig.world.ask_for_rewrite(transaction, 2);
    rig.wait(120).await;
    assert!(matches!(stage(rig, transaction), Stage::Prepared { .. }));
}

async fn arrives_in_order(rig: &Rig, transactions: usize) {
    rig.wait(120).await;
    assert_eq!(rig.records(ROWS_SINK).join(", "), RECORDS);
    assert_eq!(
        rig.target(ROWS_SINK)
            .borrow()
            .transactions
            .values()
            .filter(|held| held.stage == Stage::Committed)
            .count(),
        transactions
    );
}

async fn resolve_as_lost_and_restart(rig: &mut Rig, Transaction { label, .. }: Transaction) {
    rig.world
        .ledger
        .resolve(
            &rig.world.pipeline,
            &Resolution {
                label,
                answer: Answer::Lost,
            },
        )
        .await
        .unwrap();
    rig.kill();
    rig.spawn();
}

#[test]
fn a_commit_that_succeeds_after_the_command_is_not_rewritten() {
    play(async |rig| {
        let transaction = stuck(rig, None).await;
        rig.world.ask_for_rewrite(&transaction, 2);
        rig.world.limit.set(None);
        arrives_in_order(rig, 1).await;
    });
}

#[test]
fn a_commit_that_the_abort_finds_counts() {
    play(async |rig| {
        let transaction = stuck(rig, None).await;
        rig.target(ROWS_SINK).borrow_mut().down_until = rig.world.now() + 60_000;
        let (_, records) = rig
            .target(ROWS_SINK)
            .borrow_mut()
            .commit(&transaction.label, rig.world.now());
        rig.world
            .became_visible(&transaction.sink, &transaction.label, &records);
        rig.world.ask_for_rewrite(&transaction, 2);
        arrives_in_order(rig, 1).await;
        assert!(
            rig.world
                .ledger
                .notes(&rig.world.pipeline)
                .await
                .unwrap()
                .iter()
                .any(|note| matches!(note, Note::Withdrawn { .. }))
        );
        assert!(rig.world.is_confirmed(&transaction.label));
    });
}

#[test]
fn after_unknown_even_the_next_host_waits_for_an_operator() {
    play(async |rig| {
        let transaction = stuck(rig, None).await;
        let held = rig
            .target(ROWS_SINK)
            .borrow_mut()
            .transactions
            .remove(&transaction.label)
            .unwrap();
        rig.wait(15).await;
        rig.kill();
        rig.target(ROWS_SINK)
            .borrow_mut()
            .transactions
            .insert(transaction.label.clone(), held);
        rig.spawn();
        is_refused(rig, &transaction).await;
        resolve_as_lost_and_restart(rig, transaction).await;
        arrives_in_order(rig, 3).await;
    });
}

#[test]
fn a_label_that_may_be_forgotten_waits_for_an_operator() {
    play(async |rig| {
        let transaction = stuck(rig, Some(600)).await;
        rig.wait(570).await;
        is_refused(rig, &transaction).await;
        resolve_as_lost_and_restart(rig, transaction).await;
        arrives_in_order(rig, 3).await;
    });
}

#[test]
fn nothing_is_aborted_while_the_source_lacks_the_records() {
    play(async |rig| {
        let transaction = stuck(rig, Some(600)).await;
        rig.edit("A", |lines| lines.reverse());
        is_refused(rig, &transaction).await;
        rig.edit("A", |lines| lines.reverse());
        arrives_in_order(rig, 3).await;
    });
}
