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
    let mut interrupter = Interrupter::new(trial, FaultKind::FailedWrite).await?;
    interrupter.at_each_point(FaultScenario::Writing).await?;
    let left = interrupter.end().await?;
    sweep(trial, &left).await
}

pub(super) async fn a_failed_write_in_a_commit_loses_nothing(trial: &mut Trial) -> Checked {
    trial.needs_inspection()?;
    let mut interrupter = Interrupter::new(trial, FaultKind::FailedWrite).await?;
    interrupter.at_each_point(FaultScenario::Commit).await?;
    interrupter.end().await.map(drop)
}

pub(super) async fn a_sender_whose_write_fails_loses_nothing(trial: &mut Trial) -> Checked {
    interrupted(trial, FaultKind::FailedWrite).await
}
