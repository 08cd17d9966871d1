//! Injects faults into an attempt to write, and provokes the failures that the config describes.

use std::pin::pin;
use std::time::Duration;

use weir_config::verify::{FailureKind, FailureTrigger};
use weir_engine::{Fault, WriteFailure};

use super::Event;
use crate::answer::SuiteError;
use crate::bench::TestBench;
use crate::codes;
use crate::interrupt::describe_fault;
use crate::program::UserCommand;

/// How long the target fails after a `start` command, if the plugin keeps retrying.
const LONGEST_FAILURE: Duration = Duration::from_secs(2);
/// The number of writes that get a `response` from the config, each in another attempt. The
/// request with the item need not be the first write.
const RESPONSE_POINTS: u32 = 6;

/// What happens to one attempt to write.
#[derive(Clone, Debug)]
pub(super) enum Disturbance {
    None,
    /// The transaction is aborted after its precommit.
    Abort,
    /// The suite fails one request in place of the target.
    Fault(Fault, FailureKind),
    /// The target itself fails, between two commands.
    Commands {
        start: UserCommand,
        stop: UserCommand,
        kind: FailureKind,
    },
}

impl Disturbance {
    /// The disturbances for the attempts of an epoch with this event.
    pub(super) fn all_of(event: Option<&Event>, bench: &TestBench) -> Vec<Self> {
        match event {
            Some(Event::Abort { .. }) if !bench.plugin.is_deferred() => vec![Self::Abort],
            Some(Event::Faults { faults, kind }) => {
                Vec::from_iter(faults.iter().map(|fault| Self::Fault(fault.clone(), *kind)))
            }
            Some(Event::Failure(index)) => Self::of_failure(*index, bench).unwrap_or_default(),
            _ => Vec::new(),
        }
    }

    fn of_failure(index: usize, bench: &TestBench) -> Option<Vec<Self>> {
        let failure = bench.failures.get(index)?;
        let kind = failure.kind;
        let command = |words| UserCommand::new(words, &bench.folder, codes::VERIFY_FAILURES);
        Some(match &failure.trigger {
            FailureTrigger::Response(response) => {
                let fault =
                    |write| Fault::FailWrite(write, WriteFailure::Response(response.clone()));
                Vec::from_iter((1..=RESPONSE_POINTS).map(|write| Self::Fault(fault(write), kind)))
            }
            FailureTrigger::Commands { start, stop } => vec![Self::Commands {
                start: command(start)?,
                stop: command(stop)?,
                kind,
            }],
        })
    }

    pub(super) fn fault(&self) -> Option<Fault> {
        match self {
            Self::Fault(fault, _) => Some(fault.clone()),
            _ => None,
        }
    }

    /// The kind of failure that an attempt has met, and its description. `has_struck` says whether
    /// the attempt has reached the point of its fault.
    pub(super) fn met(&self, has_struck: bool) -> Option<(FailureKind, String)> {
        match self {
            Self::Fault(fault, kind) if has_struck => Some((*kind, describe_fault(fault, ""))),
            Self::Commands { start, kind, .. } => Some((*kind, format!("the suite ran `{start}`"))),
            _ => None,
        }
    }

    /// Awaits calls of the plugin while the target fails. Also returns whether the calls have
    /// outlasted the failure, which shows that the plugin has retried by itself.
    pub(super) async fn around<T>(
        &self,
        calls: impl Future<Output = T>,
    ) -> Result<(T, bool), SuiteError> {
        let Self::Commands { start, stop, .. } = self else {
            return Ok((calls.await, false));
        };
        start.execute().await?;
        let mut calls = pin!(calls);
        let in_time = tokio::time::timeout(LONGEST_FAILURE, &mut calls).await;
        stop.execute().await?;
        Ok(match in_time {
            Ok(result) => (result, false),
            Err(_) => (calls.await, true),
        })
    }
}
