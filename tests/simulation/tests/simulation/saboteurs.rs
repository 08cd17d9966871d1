//! Each invariant broken on purpose, and seen. Hosts with a planted fault are played with the same
//! seeds as correct ones; nothing but that invariant may be reported, and it must be.

use weir_simulation::{By, Sabotage, run};

/// The most seeds until a broken invariant must have shown.
const SEEDS: u64 = 2_000;

/// Plays seeds until every expected checker has detected the fault.
fn is_seen(sabotage: Sabotage, expected: &[(&'static str, By)]) {
    let mut seen = Vec::new();
    for seed in 0..SEEDS {
        let Some(failure) = run(seed, false, Some(sabotage)).failure else {
            continue;
        };
        let found = (failure.invariant.unwrap_or("none"), failure.by);
        assert!(
            expected.contains(&found),
            "{sabotage:?}, seed {seed}: {failure}"
        );
        seen.push(found);
        if expected.iter().all(|one| seen.contains(one)) {
            return;
        }
    }
    panic!("{sabotage:?} in {SEEDS} seeds: expected {expected:?}, seen {seen:?}");
}

/// A fault, and who sees it.
macro_rules! faults {
    ($($(#[doc = $why:literal])* $test:ident: $fault:ident, $expected:expr;)*) => {
        $($(#[doc = $why])* #[test]
        fn $test() {
            is_seen(Sabotage::$fault, &$expected);
        })*
    };
}

faults! {
    eo_1_a_commit_before_the_decision: CommitsBeforeTheDecision, [("EO-1", By::Monitor)];
    /// The target takes it for a repeat, and shows nothing twice; the next one may not.
    eo_1_a_second_commit_of_what_is_committed_once: CommitsOnceMore, [("EO-1", By::Monitor)];
    eo_2_an_abort_of_what_may_be_decided: AbortsWhatMayBeDecided, [("EO-2", By::Monitor)];
    eo_3_a_decision_without_positions: ForgetsThePositions, [("EO-3", By::Monitor)];
    eo_3_a_position_one_record_too_far: DecidesTooFar, [("EO-3", By::Monitor)];
    eo_4_a_ledger_that_lets_an_old_generation_decide: LedgerWithoutFence, [("EO-4", By::Monitor)];
    /// Where the target says how many records it holds, the decision is not even sealed; where it
    /// does not, only its contents show it.
    eo_6_a_batch_that_is_left_out_at_one_sink: DropsABatch, [("EO-6", By::Host), ("EO-6", By::Contents)];
    eo_6_a_batch_that_is_written_twice: RepeatsABatch, [("EO-6", By::Host), ("EO-6", By::Contents)];
    eo_6_a_dead_letter_that_is_forgotten: ForgetsADeadLetter, [("EO-6", By::Host), ("EO-6", By::Contents)];
    /// The newer epoch of the same sink is committed then, which another monitor sees.
    eo_6_a_commit_that_was_never_made: ConfirmsWithoutCommitting, [("EO-6", By::Contents), ("EO-9", By::Monitor)];
    /// Every decision that follows fits the positions. That records are missing which were to be
    /// read again shows at the end.
    eo_6_a_rewind_to_other_positions: SetsBackToOtherPositions, [("EO-6", By::Contents)];
    eo_7_a_debt_that_is_struck_without_an_abort: AbortsNothing, [("EO-7", By::Monitor)];
    /// Every label was aborted once. That something came after it shows in the target alone.
    eo_7_a_debt_that_is_struck_before_everything_has_settled: SettlesTooEarly, [("EO-7", By::Contents)];
    eo_7_a_debt_that_is_struck_while_a_silent_host_may_call: ForgetsWhoIsSilent, [("EO-7", By::Contents)];
    eo_3_a_decision_without_its_state: ForgetsTheState, [("EO-3", By::Monitor)];
    eo_3_a_state_file_that_is_removed_too_early: RemovesTheStateTooEarly, [("EO-3", By::Monitor)];
    eo_3_a_base_that_is_removed_under_its_changes: RemovesTheBase, [("EO-3", By::Monitor)];
    eo_10_changes_without_their_base: LeavesOutTheBase, [("EO-10", By::Monitor)];
    eo_3_a_file_of_rows_that_is_removed_too_early: RemovesRowsTooEarly, [("EO-3", By::Monitor)];
    eo_10_sums_that_are_left_out: LeavesOutSums, [("EO-10", By::Monitor)];
    eo_10_sums_that_are_merged_twice: MergesSumsTwice, [("EO-10", By::Monitor)];
    eo_10_a_state_on_top_of_a_file_that_no_decision_names: BuildsOnAnUndecidedFile, [("EO-10", By::Monitor)];
    /// The checksum differs from the decided one, so the host stops before it breaks the invariant.
    eo_10_a_start_from_a_file_that_no_decision_names: LoadsAnUndecidedFile, [("none", By::Host)];
    /// The host's account adds up in these two. Only the rows show the fault.
    eo_10_a_record_that_never_reaches_the_window: LosesARecordBeforeTheWindow, [("EO-10", By::Contents)];
    eo_10_a_sum_with_a_wrong_value: AddsAnotherAmount, [("EO-10", By::Contents)];
    eo_1_a_part_that_is_sent_before_the_decision: SendsBeforeTheDecision, [("EO-1", By::Contents)];
    eo_3_a_spool_that_is_not_synced: SyncsNoSpool, [("EO-3", By::Contents)];
    eo_6_a_repeat_under_a_new_key: RepeatsUnderANewKey, [("EO-6", By::Contents)];
    eo_6_a_part_that_was_never_sent: AcceptsAPartUnsent, [("EO-6", By::Contents)];
    eo_6_a_repair_by_other_limits: RepairsByOtherLimits, [("EO-6", By::Contents)];
    eo_6_a_split_of_a_partly_stored_part: SplitsWhatIsPartlyStored, [("EO-6", By::Contents)];
    eo_6_a_split_after_a_lost_answer: SplitsAfterALostAnswer, [("EO-6", By::Contents)];
    eo_6_a_split_of_what_another_host_sent: SplitsWhatAnotherHostSent, [("EO-6", By::Contents)];
    eo_6_a_new_key_without_a_command: RekeysUnasked, [("EO-6", By::Contents)];
    eo_6_a_split_that_the_ledger_lacks: NotesNoSplit, [("EO-6", By::Contents)];
    eo_6_a_joint_commit_of_only_one: JoinsOnlyTheFirst, [("EO-6", By::Contents), ("EO-9", By::Monitor)];
    eo_7_a_failed_joint_commit_that_counts_as_lost: CallsAFailedJointCommitLost, [("EO-5", By::Monitor), ("EO-7", By::Contents)];
    eo_2_an_abort_without_a_withdrawal: NotesNoWithdrawal, [("EO-2", By::Monitor)];
    /// If the epoch has no other open transaction, the monitor already refuses the first piece's
    /// `begin`. Otherwise it refuses the replacement.
    eo_1_a_rewrite_of_what_is_committed: RewritesWhatIsCommitted, [("EO-1", By::Monitor), ("EO-5", By::Monitor)];
    eo_7_a_replacement_without_its_last_piece: ForgetsAPiece, [("EO-7", By::Monitor), ("EO-9", By::Host)];
    eo_6_a_refused_part_without_its_dead_letters: QueuesNoLateLetters, [("EO-6", By::Contents)];
}

/// What was not decided is decided again by the host's own reckoning: the next decision does not
/// extend the one that was made.
#[test]
fn eo_6_a_decision_without_one_of_its_handles() {
    is_seen(
        Sabotage::ForgetsAHandle,
        &[
            ("EO-6", By::Monitor),
            ("EO-7", By::Monitor),
            ("EO-4", By::Host),
        ],
    );
}

/// Reading goes on where no position leads that a later start could take up: then the pipeline does
/// not come to its end.
#[test]
fn eo_6_records_that_are_read_again() {
    is_seen(
        Sabotage::ReadsAgain,
        &[("EO-6", By::Host), ("none", By::Liveness)],
    );
}
