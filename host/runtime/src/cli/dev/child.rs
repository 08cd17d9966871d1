//! A child process that can be ended with all that it has started.

use std::os::unix::process::CommandExt as _;
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};

use super::not_possible;
use crate::cli::Failure;

/// How long a run may take to commit its last epoch.
const STOP_LIMIT: Duration = Duration::from_secs(3);

/// Keeps the process if its caller stops waiting.
#[derive(Default)]
pub(super) struct Child(Option<tokio::process::Child>);

impl Child {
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

    /// Returns when the process has ended.
    pub(super) async fn stop(&mut self) {
        let Some(child) = &mut self.0 else { return };
        for signal in [Signal::TERM, Signal::KILL] {
            // A process has no id after its end.
            let Some(group) = child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?)) else {
                return;
            };
            let _ = kill_process_group(group, signal);
            let _ = tokio::time::timeout(STOP_LIMIT, child.wait()).await;
        }
    }
}
