//! Makes every plugin call that changes a target. The crate's clippy settings forbid these calls in
//! other files, so each passes the lease check, the invariants' monitor and two fault points.

use std::time::Duration;

use weir_protocol::invariants::Event;
use weir_protocol::{AbortPermit, Attempt, Generation, RightToCommit, SinkId, Transaction, Verdict};
use weir_records::{AbortAnswer, Batch, CommitFailure, Committer, OpenWriter, PluginError, Prepared, Rejection, Writer};

use crate::faults;
use crate::lease::Lease;
use crate::stop::Stop;
use crate::watch::Watch;

/// A call that changes something at a target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Step {
    /// An epoch's transaction begins.
    Begin,
    /// A batch is written to it.
    Invoke,
    /// It is prepared.
    Precommit,
    /// A transaction of replayed records begins, for a repair or a search for refused records.
    RefillBegin,
    /// A batch is written to a replay transaction.
    RefillInvoke,
    /// A replay transaction is prepared.
    RefillPrecommit,
    /// A prepared transaction is made visible.
    Commit,
    /// An undecided transaction is aborted.
    Abort,
    /// A sink works on records that it has committed.
    Tick,
}

impl Step {
    /// Every step.
    pub const ALL: [Step; 9] = [
        Step::Begin,
        Step::Invoke,
        Step::Precommit,
        Step::RefillBegin,
        Step::RefillInvoke,
        Step::RefillPrecommit,
        Step::Commit,
        Step::Abort,
        Step::Tick,
    ];

    /// Its two fault points: immediately before the call, and before its answer is handled.
    pub fn points(self) -> [&'static str; 2] {
        match self {
            Step::Begin => ["sink.begin.before", "sink.begin.after"],
            Step::Invoke => ["sink.invoke.before", "sink.invoke.after"],
            Step::Precommit => ["sink.precommit.before", "sink.precommit.after"],
            Step::RefillBegin => ["sink.refill-begin.before", "sink.refill-begin.after"],
            Step::RefillInvoke => ["sink.refill-invoke.before", "sink.refill-invoke.after"],
            Step::RefillPrecommit => ["sink.refill-precommit.before", "sink.refill-precommit.after"],
            Step::Commit => ["sink.commit.before", "sink.commit.after"],
            Step::Abort => ["sink.abort.before", "sink.abort.after"],
            Step::Tick => ["sink.tick.before", "sink.tick.after"],
        }
    }
}

/// The origin of a transaction's records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fill {
    /// New records from the source.
    Epoch,
    /// Records that were read before.
    Again,
}

impl Fill {
    fn begin(self) -> Step {
        match self {
            Fill::Epoch => Step::Begin,
            Fill::Again => Step::RefillBegin,
        }
    }

    fn invoke(self) -> Step {
        match self {
            Fill::Epoch => Step::Invoke,
            Fill::Again => Step::RefillInvoke,
        }
    }

    fn precommit(self) -> Step {
        match self {
            Fill::Epoch => Step::Precommit,
            Fill::Again => Step::RefillPrecommit,
        }
    }
}

#[derive(Debug)]
pub(crate) enum StepError {
    /// It was not started: this host may not, or an invariant forbids it.
    Forbidden(Stop),
    /// The plugin was called and failed.
    Plugin(PluginError),
}

impl StepError {
    /// Converts an error that happened before the decision.
    pub(crate) fn stop(self, sink: &SinkId) -> Stop {
        match self {
            StepError::Forbidden(stop) => stop,
            StepError::Plugin(error) => Stop::from_plugin(sink, error),
        }
    }
}

/// The lease and the invariants' monitor of the acting generation.
#[derive(Clone, Debug)]
pub(crate) struct Steps {
    pub(crate) lease: Lease,
    pub(crate) watch: Watch,
    pub(crate) generation: Generation,
}

#[expect(clippy::disallowed_methods, reason = "this is the place where the calls are made")]
impl Steps {
    pub(crate) async fn begin(
        &self,
        fill: Fill,
        writer: Writer,
        transaction: &Transaction,
        attempt: Attempt,
    ) -> Result<OpenWriter, StepError> {
        let event = Event::Begin { transaction, generation: self.generation, attempt };
        let after = self.before(fill.begin(), Some(event)).await?;
        let answer = writer.begin(transaction).await;
        faults::point(after);
        answer.map_err(StepError::Plugin)
    }

    pub(crate) async fn invoke(&self, fill: Fill, writer: &mut OpenWriter, batch: &Batch) -> Result<Vec<Rejection>, StepError> {
        let after = self.before(fill.invoke(), None).await?;
        let answer = writer.invoke(batch).await;
        faults::point(after);
        answer.map_err(StepError::Plugin)
    }

    pub(crate) async fn precommit(&self, fill: Fill, writer: OpenWriter) -> Result<(Writer, Prepared), StepError> {
        let after = self.before(fill.precommit(), None).await?;
        let answer = writer.precommit().await;
        faults::point(after);
        answer.map_err(StepError::Plugin)
    }

    /// The outer error means that the call was not made. It drops the permit, because no retry
    /// follows.
    pub(crate) async fn commit<P: RightToCommit>(
        &self,
        committer: &mut Committer,
        permit: P,
    ) -> Result<Result<Verdict, Box<CommitFailure<P>>>, Stop> {
        let label = permit.transaction().label.clone();
        let after = self.allow(Step::Commit, Some(Event::Commit(&label))).await?;
        let answer = committer.commit(permit).await;
        faults::point(after);
        Ok(answer)
    }

    pub(crate) async fn abort(&self, committer: &mut Committer, permit: &AbortPermit) -> Result<AbortAnswer, StepError> {
        let after = self.before(Step::Abort, Some(Event::Abort(&permit.transaction().label))).await?;
        let answer = committer.abort(permit).await;
        faults::point(after);
        answer.map_err(StepError::Plugin)
    }

    pub(crate) async fn tick(&self, committer: &mut Committer, last: bool) -> Result<Option<Duration>, StepError> {
        let after = self.before(Step::Tick, None).await?;
        let answer = committer.tick(last).await;
        faults::point(after);
        answer.map_err(StepError::Plugin)
    }

    async fn before(&self, step: Step, event: Option<Event<'_>>) -> Result<&'static str, StepError> {
        self.allow(step, event).await.map_err(StepError::Forbidden)
    }

    /// Waits for the lease, checks with the monitor, passes the first fault point, and returns the
    /// second. The caller must make the call without another await, so that the lease check is
    /// fresh.
    async fn allow(&self, step: Step, event: Option<Event<'_>>) -> Result<&'static str, Stop> {
        let [before, after] = step.points();
        self.lease.ready().await.map_err(Stop::from_lease)?;
        if let Some(event) = event {
            self.watch.observe(&event)?;
        }
        faults::point(before);
        Ok(after)
    }
}
