//! Cases in which writes do not reach the target. A plugin may retry them or fail, but must not
//! report success without the records. These cases need a `read` or `count` command.

use super::crashing::sweep;
use super::keys::interrupted;
use crate::answer::Checked;
use crate::interrupt::{FaultScenario, Interrupter};
use crate::points::FaultKind;
use crate::trial::Trial;

pub(super) async fn a_failed_write_before_the_decision_loses_nothing(trial: &mut Trial) -> Checked {
    trial.needs_inspection()?;
    let left = Interrupter::run(trial, FaultKind::FailedWrite, &[FaultScenario::Writing]).await?;
    sweep(trial, &left).await
}

pub(super) async fn a_failed_write_in_a_commit_loses_nothing(trial: &mut Trial) -> Checked {
    trial.needs_inspection()?;
    Interrupter::run(trial, FaultKind::FailedWrite, &[FaultScenario::Commit])
        .await
        .map(drop)
}

pub(super) async fn a_sender_whose_write_fails_loses_nothing(trial: &mut Trial) -> Checked {
    interrupted(trial, FaultKind::FailedWrite).await
}
