//! Every call to a plugin that changes something at its target is made here and nowhere else: the crate's clippy settings refuse the calls
//! themselves in any other file. So none is made without the lease, none unseen by the invariants' monitor, and none without its two fault points.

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
    /// A transaction begins that is filled from records read before: to stand in for a lost one, or to find the records that a target refuses.
    RefillBegin,
    /// A batch is written to such a one.
    RefillInvoke,
    /// Such a one is prepared.
    RefillPrecommit,
    /// A prepared transaction is made visible.
    Commit,
    /// A transaction that no decision names is taken back.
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

    /// Its two fault points: before the call, with everything else done, and after it, with nothing made of the answer.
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

/// What a transaction is filled from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fill {
    /// What the source has next.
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

/// Why a step was not done, or not done well.
#[derive(Debug)]
pub(crate) enum StepError {
    /// It was not started: this host may not, or an invariant forbids it.
    Forbidden(Stop),
    /// The plugin was called and failed.
    Plugin(PluginError),
}

impl StepError {
    /// What follows for the pipeline, before the decision.
    pub(crate) fn stop(self, sink: &SinkId) -> Stop {
        match self {
            StepError::Forbidden(stop) => stop,
            StepError::Plugin(error) => Stop::from_plugin(sink, error),
        }
    }
}

/// What every step needs: the lease, and the invariants' monitor of the generation that acts.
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

    /// The error outside says that the call was not made, and the permit is gone with it: no call follows that could need it.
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

    /// Waits for the lease, asks the monitor, and passes the step's first point; answers with the second. The caller makes the call without waiting
    /// for anything in between, so that no time passes after the lease was looked at.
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
