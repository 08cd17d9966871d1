//! Cases that play [random histories](crate::history). The first varies everything. Each of the
//! others varies one thing, and runs only if `--only` asks for it.

use crate::answer::{CaseExit, Checked};
use crate::history::{search, themes};
use crate::trial::Trial;

pub(super) async fn random_histories_match_the_model(trial: &mut Trial) -> Checked {
    search(trial, themes::ALL, true).await
}

pub(super) async fn a_record_that_the_target_refuses_is_rejected_alone(
    trial: &mut Trial,
) -> Checked {
    if trial.bench.refused.is_none() {
        return CaseExit::not_applicable("the config has no `refused`");
    }
    trial.needs_inspection()?;
    search(trial, &[themes::REFUSALS, themes::LARGE_REFUSALS], false).await
}

pub(super) async fn a_copy_replaces_the_row_of_a_key(trial: &mut Trial) -> Checked {
    of_a_copy(trial, themes::FIELDS).await
}

pub(super) async fn a_copy_removes_the_row_of_a_delete(trial: &mut Trial) -> Checked {
    of_a_copy(trial, themes::DELETES).await
}

pub(super) async fn a_copy_keeps_the_order_of_each_key(trial: &mut Trial) -> Checked {
    of_a_copy(trial, themes::ORDER).await
}

pub(super) async fn a_copy_keeps_the_order_of_epochs_that_overlap(trial: &mut Trial) -> Checked {
    of_a_copy(trial, themes::OVERLAP).await
}

pub(super) async fn a_copy_is_the_same_after_a_replay(trial: &mut Trial) -> Checked {
    of_a_copy(trial, themes::REPLAYS).await
}

pub(super) async fn a_copy_ignores_an_older_version(trial: &mut Trial) -> Checked {
    of_a_copy(trial, themes::VERSIONS).await
}

pub(super) async fn a_copy_keeps_similar_keys_apart(trial: &mut Trial) -> Checked {
    of_a_copy(trial, themes::KEYS).await
}

async fn of_a_copy(trial: &mut Trial, theme: themes::Theme) -> Checked {
    trial.needs_copy()?;
    search(trial, &[theme], false).await
}
