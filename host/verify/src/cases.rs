//! The cases for sinks, in the order in which they run. Each case is a function whose name states a
//! rule of the contract.
//!
//! | module | tests |
//! | --- | --- |
//! | `describing` | `describe`, `open` and the probe |
//! | `writing`, `values` | `begin`, `invoke` and `precommit`, with ordinary and awkward records |
//! | `settling`, `handles` | `commit` and `abort`, also with wrong handles |
//! | `order` | calls out of order |
//! | `replaying` | replays into idempotent sinks |
//! | `wishes` | the optional features of a profile: gaps, bounds, repairs and joint commits |
//! | `failing`, `crashing` | failed writes, lost answers and crashed instances |
//! | `columns` | typed values and new columns |
//! | `histories` | random histories: upserts, deletes, refused records and failed items |
//! | `parts`, `keys` | the parts and the idempotency keys of deferred sinks |
//! | `limits` | memory and time |

mod columns;
mod crashing;
pub(super) mod describing;
mod failing;
mod handles;
mod histories;
mod keys;
mod limits;
mod order;
mod parts;
mod replaying;
mod settling;
mod values;
mod wishes;
mod writing;

use std::pin::Pin;

use crate::answer::Checked;
use crate::bench::TestBench;
use crate::trial::Trial;

pub(super) use crashing::sweep;
#[cfg(test)]
pub(super) use writing::LONGEST_NAME;

/// The future of a running case.
pub(super) type CaseFuture<'t> = Pin<Box<dyn Future<Output = Checked> + Send + 't>>;

/// A test of one rule of the contract.
#[derive(Clone)]
pub struct Case {
    /// The rule as a sentence, with hyphens between its words.
    pub name: String,
    /// The name of the module that defines the case. Some modules need certain config keys.
    group: &'static str,
    pub(crate) run: for<'t> fn(&'t mut Trial) -> CaseFuture<'t>,
}

impl Case {
    /// Whether this case runs without being named.
    pub(super) fn runs_by_default(&self, bench: &TestBench) -> bool {
        match self.group {
            "columns" => bench.samples.table().is_some(),
            "histories" => self.name == "random-histories-match-the-model",
            _ => true,
        }
    }
}

impl std::fmt::Debug for Case {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.name)
    }
}

macro_rules! cases {
    ($(#[$doc:meta])* fn $list:ident; $($module:ident: $($name:ident)+;)+) => {
        $(#[$doc])*
        pub fn $list() -> Vec<Case> {
            vec![$($(Case {
                name: stringify!($name).replace('_', "-"),
                group: stringify!($module),
                run: |trial: &mut Trial| -> CaseFuture<'_> { Box::pin($module::$name(trial)) },
            },)+)+]
        }
    };
}

cases! {
    /// Every case for a sink that is not deferred.
    fn all;
    describing:
        the_description_is_sound
        a_repeated_describe_gives_the_same_answer
        every_instance_names_the_same_target
        open_changes_nothing_at_the_target
        a_probe_writes_nothing;
    writing:
        an_epoch_of_several_batches_is_prepared_with_the_right_count
        an_epoch_of_one_record_is_prepared_and_committed
        many_small_batches_make_one_epoch
        records_with_and_without_line_feeds_are_taken
        empty_and_null_values_are_taken_or_rejected
        two_lanes_write_at_the_same_time
        an_epoch_is_written_while_the_one_before_waits_for_its_commit
        a_label_of_64_characters_is_taken;
    values:
        awkward_values_arrive_unchanged;
    settling:
        a_prepared_transaction_is_invisible_until_its_commit
        a_commit_again_from_the_same_instance_is_already_committed
        a_commit_again_from_a_fresh_instance_is_already_committed
        commits_from_two_instances_at_once_both_succeed
        an_abort_of_an_unknown_label_succeeds
        an_abort_of_a_transaction_under_way_succeeds
        an_abort_of_a_prepared_transaction_succeeds_and_may_be_repeated
        an_abort_of_a_committed_transaction_is_a_conflict
        a_commit_after_an_abort_is_lost_for_ever
        a_begin_of_a_label_that_is_taken_is_a_conflict
        a_label_used_again_after_its_abort_is_refused_or_harmless;
    handles:
        a_handle_that_is_not_the_transactions_own_commits_nothing
        the_handle_of_another_transaction_commits_nothing;
    order:
        a_call_out_of_order_is_refused_or_harmless
        a_call_to_an_instance_of_another_role_is_refused_or_harmless;
    replaying:
        a_replay_with_other_cuts_shows_each_record_once
        records_of_two_splits_with_the_same_numbers_are_kept_apart
        equal_records_with_other_numbers_are_kept_apart
        a_replay_after_an_interrupted_write_shows_each_record_once;
    wishes:
        records_behind_gaps_keep_their_numbers
        a_repair_takes_the_same_records
        a_joint_commit_gives_each_transaction_its_own_verdict
        a_joint_commit_may_be_repeated_with_any_subset_and_after_single_commits;
    failing:
        a_failed_write_before_the_decision_loses_nothing
        a_failed_write_in_a_commit_loses_nothing;
    crashing:
        an_instance_that_dies_before_the_decision_leaves_nothing_that_an_abort_does_not_take_away
        a_call_that_is_cut_off_before_the_decision_leaves_nothing_either
        a_dropped_answer_before_the_decision_loses_and_doubles_nothing
        a_prepared_transaction_outlives_every_instance
        a_commit_whose_answer_was_dropped_succeeds_when_it_is_retried
        a_commit_whose_answer_was_lost_is_settled_by_another_instance
        an_abort_after_an_interrupted_commit_is_a_conflict_or_leaves_nothing;
    columns:
        a_table_takes_a_new_column_or_says_why_not
        a_table_keeps_each_value_or_rejects_it;
    histories:
        a_record_that_the_target_refuses_is_rejected_alone
        a_copy_replaces_the_row_of_a_key
        a_copy_removes_the_row_of_a_delete
        a_copy_keeps_the_order_of_each_key
        a_copy_keeps_the_order_of_epochs_that_overlap
        a_copy_is_the_same_after_a_replay
        a_copy_ignores_an_older_version
        a_copy_keeps_similar_keys_apart
        random_histories_match_the_model;
    // Large epochs come last, because every later `read` prints their records again.
    writing:
        the_largest_batch_that_the_profile_allows_is_taken;
    wishes:
        the_largest_transaction_that_the_profile_allows_is_committed;
    limits:
        memory_does_not_grow_with_the_number_of_epochs
        memory_does_not_grow_with_the_length_of_an_epoch
        every_call_ends_within_its_limit;
}

cases! {
    /// Every case for a deferred sink. The names of the cases that no other sink has begin with
    /// `a-sender-`.
    fn deferred;
    describing:
        the_description_is_sound
        a_repeated_describe_gives_the_same_answer
        every_instance_names_the_same_target
        a_sender_changes_nothing_in_open
        a_probe_writes_nothing;
    parts:
        a_sender_delivers_small_parts
        a_sender_delivers_a_part_with_many_runs
        a_sender_takes_empty_and_null_values_or_answers_bad_data;
    values:
        awkward_values_arrive_unchanged;
    keys:
        a_sender_repeats_a_key_without_effect
        a_sender_repeats_the_key_of_another_instance_without_effect
        a_sender_counts_a_key_once_that_two_instances_send_at_once
        a_sender_delivers_equal_records_under_a_new_key_again
        a_sender_delivers_a_part_that_may_have_been_sent_or_answers_unknown
        a_sender_that_dies_during_a_part_loses_and_doubles_nothing
        a_sender_whose_answer_is_dropped_loses_and_doubles_nothing;
    failing:
        a_sender_whose_write_fails_loses_nothing;
    columns:
        a_table_takes_a_new_column_or_says_why_not
        a_table_keeps_each_value_or_rejects_it;
    histories:
        a_record_that_the_target_refuses_is_rejected_alone
        a_copy_replaces_the_row_of_a_key
        a_copy_removes_the_row_of_a_delete
        a_copy_keeps_the_order_of_each_key
        a_copy_is_the_same_after_a_replay
        a_copy_ignores_an_older_version
        a_copy_keeps_similar_keys_apart
        random_histories_match_the_model;
    parts:
        a_sender_delivers_the_largest_part;
    limits:
        a_sender_does_not_grow_with_the_number_of_parts
        every_call_ends_within_its_limit;
}
