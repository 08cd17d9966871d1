//! Runs a child process in its own process group, so that it can be stopped together with all
//! processes that it has started.

use std::os::unix::process::CommandExt as _;
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};

use super::not_possible;
use crate::cli::Failure;

/// How long to wait for the child's exit after each signal. After SIGTERM, a run uses this time to
/// commit its last epoch.
const STOP_LIMIT: Duration = Duration::from_secs(3);

/// The most recently started child process. It is kept here so that `stop` can still end it after
/// the future of `run` was dropped.
#[derive(Default)]
pub(super) struct ChildGroup(Option<tokio::process::Child>);

impl ChildGroup {
    pub(super) async fn run(&mut self, mut command: Command) -> Result<ExitStatus, Failure> {
        let program = command.get_program().display().to_string();
        let failed = |error| not_possible(format!("cannot run {program}: {error}"));
        command.stdin(Stdio::null()).process_group(0);
        self.0
            .insert(
                tokio::process::Command::from(command)
                    .spawn()
                    .map_err(failed)?,
            )
            .wait()
            .await
            .map_err(failed)
    }

    /// Sends SIGTERM to the child's process group, and SIGKILL if the child has not ended after
    /// [`STOP_LIMIT`]. Waits for the child's exit.
    pub(super) async fn stop(&mut self) {
        let Some(child) = &mut self.0 else { return };
        for signal in [Signal::TERM, Signal::KILL] {
            // A child that has ended has no id, and needs no further signal.
            let Some(group) = child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?)) else {
                return;
            };
            let _ = kill_process_group(group, signal);
            let _ = tokio::time::timeout(STOP_LIMIT, child.wait()).await;
        }
    }
}
