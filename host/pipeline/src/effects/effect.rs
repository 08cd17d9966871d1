//! Makes every call that changes a target, the state store or a spool folder. The crate's clippy
//! settings forbid these calls in other files, so each passes the lease check, the invariants'
//! monitor and two fault points. Writing a mark and removing a spool pass only the fault points.

#![expect(
    clippy::disallowed_methods,
    reason = "this is the place where the calls are made"
)]

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use weir_protocol::invariants::Event;
use weir_protocol::{
    AbortPermit, Attempt, CommitPermit, Generation, RightToCommit, SinkId, Transaction, Verdict,
};
use weir_records::migration::{Outcome, Request};
use weir_records::schema::Schema;
use weir_records::{
    AbortAnswer, Batch, CommitFailure, Committer, OpenWriter, PluginError, Prepared, Rejection,
    SendCall, Sender, Writer,
};

use crate::base::faults;
use crate::base::lease::Lease;
use crate::base::stop::Stop;
use crate::effects::monitor::SharedMonitor;
use crate::ports::endpoints::Sink;
use crate::ports::folder::Folder;
use crate::ports::state_name::{FileKind, FileName};
use crate::ports::state_store::{StateStore, retry_while_unavailable};

/// A call that changes something at a target, in the state store or in a spool folder, or
/// that moves records into the ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effect {
    /// An epoch's transaction begins.
    Begin,
    /// A batch is written to an epoch's transaction.
    Invoke,
    /// An epoch's transaction is prepared.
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
    /// A sink's timer is called, so that the sink can work on records that it has committed.
    Tick,
    /// A sink changes its table for a schema migration of the source.
    Migrate,
    /// A window's rows or late records are written to a file.
    WriteOutput,
    /// A window's state is written to a file.
    WriteState,
    /// A window's file that is no longer needed is removed.
    RemoveFile,
    /// A deferred sink sends one part, within a commit.
    Send,
    /// The number of a spool's accepted parts is written to its mark file.
    WriteMark,
    /// The ledger stores the dead letters of records that were refused after their checkpoint.
    StoreLateLetters,
    /// A spool and its mark are removed.
    RemoveSpool,
}

impl Effect {
    /// Every effect.
    pub const ALL: [Effect; 17] = [
        Effect::Begin,
        Effect::Invoke,
        Effect::Precommit,
        Effect::RefillBegin,
        Effect::RefillInvoke,
        Effect::RefillPrecommit,
        Effect::Commit,
        Effect::Abort,
        Effect::Tick,
        Effect::Migrate,
        Effect::WriteOutput,
        Effect::WriteState,
        Effect::RemoveFile,
        Effect::Send,
        Effect::WriteMark,
        Effect::StoreLateLetters,
        Effect::RemoveSpool,
    ];

    /// The effect's two fault points: immediately before the call, and before its answer is
    /// handled.
    pub fn points(self) -> [&'static str; 2] {
        match self {
            Effect::Begin => ["sink.begin.before", "sink.begin.after"],
            Effect::Invoke => ["sink.invoke.before", "sink.invoke.after"],
            Effect::Precommit => ["sink.precommit.before", "sink.precommit.after"],
            Effect::RefillBegin => ["sink.refill-begin.before", "sink.refill-begin.after"],
            Effect::RefillInvoke => ["sink.refill-invoke.before", "sink.refill-invoke.after"],
            Effect::RefillPrecommit => [
                "sink.refill-precommit.before",
                "sink.refill-precommit.after",
            ],
            Effect::Commit => ["sink.commit.before", "sink.commit.after"],
            Effect::Abort => ["sink.abort.before", "sink.abort.after"],
            Effect::Tick => ["sink.tick.before", "sink.tick.after"],
            Effect::Migrate => ["sink.migrate.before", "sink.migrate.after"],
            Effect::WriteOutput => ["state.write-output.before", "state.write-output.after"],
            Effect::WriteState => ["state.write-state.before", "state.write-state.after"],
            Effect::RemoveFile => ["state.remove.before", "state.remove.after"],
            Effect::Send => ["sink.send.before", "sink.send.after"],
            Effect::WriteMark => ["spool.write-mark.before", "spool.write-mark.after"],
            Effect::StoreLateLetters => ["ledger.late-letters.before", "ledger.late-letters.after"],
            Effect::RemoveSpool => ["spool.remove.before", "spool.remove.after"],
        }
    }
}

/// The origin of a transaction's records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RecordOrigin {
    /// New records from the source.
    Epoch,
    /// Records that were read before.
    Again,
}

impl RecordOrigin {
    /// Picks the effect of a call, because each origin has its own fault points.
    fn pick(self, of_epoch: Effect, again: Effect) -> Effect {
        match self {
            Self::Epoch => of_epoch,
            Self::Again => again,
        }
    }
}

#[derive(Debug)]
pub(crate) enum EffectError {
    /// The call was not made, because the lease is lost or an invariant forbids it.
    Forbidden(Stop),
    /// The plugin was called and failed.
    Plugin(PluginError),
}

impl From<Stop> for EffectError {
    fn from(stop: Stop) -> Self {
        Self::Forbidden(stop)
    }
}

impl EffectError {
    /// Converts an error that happened before the decision.
    pub(crate) fn stop(self, sink: &SinkId) -> Stop {
        match self {
            EffectError::Forbidden(stop) => stop,
            EffectError::Plugin(error) => Stop::from_plugin(sink, error),
        }
    }
}

/// Makes the calls of one generation that change a target or a state store, under its lease and its
/// invariants' monitor.
#[derive(Clone, Debug)]
pub(crate) struct Effects {
    pub(crate) lease: Lease,
    pub(crate) monitor: SharedMonitor,
    pub(crate) generation: Generation,
    pub(crate) schemas: Arc<crate::effects::schemas::SinkSchemas>,
    pub(crate) ids: Arc<crate::effects::ids::RecordIdTracker>,
    pub(crate) connections: Arc<crate::effects::connections::ConnectionShare>,
}

impl Effects {
    pub(crate) async fn begin(
        &self,
        fill: RecordOrigin,
        mut writer: Writer,
        transaction: &Transaction,
        attempt: Attempt,
    ) -> Result<OpenWriter, EffectError> {
        let event = Event::Begin {
            transaction,
            generation: self.generation,
            attempt,
        };
        let after = self
            .allow(fill.pick(Effect::Begin, Effect::RefillBegin), Some(event))
            .await?;
        writer.announce(self.schemas.awaited_by(&transaction.sink));
        let answer = writer.begin(transaction).await;
        faults::point(after);
        answer.map_err(EffectError::Plugin)
    }

    pub(crate) async fn invoke(
        &self,
        fill: RecordOrigin,
        writer: &mut OpenWriter,
        batch: &Batch,
    ) -> Result<Vec<Rejection>, EffectError> {
        let after = self
            .allow(fill.pick(Effect::Invoke, Effect::RefillInvoke), None)
            .await?;
        let declared = self.schemas.declare(&writer.transaction().sink, batch);
        let batch = declared.as_deref().unwrap_or(batch);
        let renamed = self
            .ids
            .rename(&writer.transaction().sink, batch)
            .map_err(Stop::from)?;
        let answer = writer.invoke(renamed.as_deref().unwrap_or(batch)).await;
        faults::point(after);
        answer
            .inspect_err(|error| {
                self.schemas
                    .failed(&writer.transaction().sink, batch.schema.clone(), error)
            })
            .map_err(EffectError::Plugin)
    }

    pub(crate) async fn precommit(
        &self,
        fill: RecordOrigin,
        writer: OpenWriter,
    ) -> Result<(Writer, Prepared), EffectError> {
        let after = self
            .allow(fill.pick(Effect::Precommit, Effect::RefillPrecommit), None)
            .await?;
        self.schemas.prepared(&writer.transaction().sink);
        let answer = writer.precommit().await;
        faults::point(after);
        answer.map_err(EffectError::Plugin)
    }

    /// Calls `commit` once. The outer error means that the call was not made. In that case the
    /// permit is dropped, because no retry follows.
    pub(crate) async fn commit<P: RightToCommit>(
        &self,
        committer: &mut Committer,
        permit: P,
    ) -> Result<Result<Verdict, Box<CommitFailure<P>>>, Stop> {
        let Transaction { sink, label, .. } = permit.transaction().clone();
        let _connection = self.connections.admit_call(&sink).await;
        let after = self
            .allow(Effect::Commit, Some(Event::Commit(&label)))
            .await?;
        let answer = committer.commit(permit).await;
        faults::point(after);
        Ok(answer)
    }

    /// Commits several transactions in one call. The outer error means that the call was not made.
    pub(crate) async fn commit_all(
        &self,
        committer: &mut Committer,
        permits: &[CommitPermit],
    ) -> Result<Result<Vec<Verdict>, PluginError>, Stop> {
        let _connection = match permits.first() {
            Some(first) => self.connections.admit_call(&first.transaction().sink).await,
            None => None,
        };
        let after = self.allow(Effect::Commit, None).await?;
        for permit in permits {
            self.monitor
                .observe(&Event::Commit(&permit.transaction().label))?;
        }
        let answer = committer.commit_all(permits).await;
        faults::point(after);
        Ok(answer)
    }

    pub(crate) async fn abort(
        &self,
        committer: &mut Committer,
        permit: &AbortPermit,
    ) -> Result<AbortAnswer, EffectError> {
        let _connection = self
            .connections
            .admit_call(&permit.transaction().sink)
            .await;
        let after = self
            .allow(
                Effect::Abort,
                Some(Event::Abort(&permit.transaction().label)),
            )
            .await?;
        let answer = committer.abort(permit).await;
        faults::point(after);
        answer.map_err(EffectError::Plugin)
    }

    pub(crate) async fn tick(
        &self,
        committer: &mut Committer,
        last: bool,
    ) -> Result<Option<Duration>, EffectError> {
        let after = self.allow(Effect::Tick, None).await?;
        let answer = committer.tick(last).await;
        faults::point(after);
        answer.map_err(EffectError::Plugin)
    }

    pub(crate) async fn migrate(
        &self,
        sink: &dyn Sink,
        schemas: Vec<Arc<Schema>>,
        request: Request,
    ) -> Result<Outcome, EffectError> {
        let after = self.allow(Effect::Migrate, None).await?;
        let answer = sink.migrate(schemas, request).await;
        faults::point(after);
        answer.map_err(EffectError::Plugin)
    }

    pub(crate) async fn write_file(
        &self,
        store: &dyn StateStore,
        file: &FileName,
        contents: Bytes,
    ) -> Result<(), Stop> {
        let after = self
            .allow(
                if file.kind == FileKind::State {
                    Effect::WriteState
                } else {
                    Effect::WriteOutput
                },
                None,
            )
            .await?;
        let name = file.to_string();
        let answer = retry_while_unavailable(&self.lease, store, &format!("write {name}"), || {
            store.create(&name, contents.clone())
        })
        .await;
        faults::point(after);
        answer
    }

    pub(crate) async fn remove_file(
        &self,
        store: &dyn StateStore,
        file: &FileName,
    ) -> Result<(), Stop> {
        let name = file.to_string();
        let after = self
            .allow(
                Effect::RemoveFile,
                Some(Event::RemoveFile {
                    name: &name,
                    epoch: file.epoch,
                }),
            )
            .await?;
        let answer = retry_while_unavailable(&self.lease, store, &format!("remove {name}"), || {
            store.remove(&name)
        })
        .await;
        faults::point(after);
        answer
    }

    /// Waits for the lease, checks with the monitor, passes the first fault point, and returns the
    /// second. The caller must make the call without another await, so that the lease check is
    /// fresh.
    async fn allow(&self, effect: Effect, event: Option<Event<'_>>) -> Result<&'static str, Stop> {
        let [before, after] = effect.points();
        self.lease.ready().await?;
        if let Some(event) = event {
            self.monitor.observe(&event)?;
        }
        faults::point(before);
        Ok(after)
    }
}

/// Sends one part of a deferred sink. The monitor is not asked, because it has already seen the
/// commit that the part belongs to.
pub(crate) async fn send(
    lease: Option<&Lease>,
    sender: &mut Sender,
    call: SendCall<'_>,
) -> Result<(), EffectError> {
    // A Flink worker has no lease.
    if let Some(lease) = lease {
        lease.ready().await.map_err(Stop::from_lease)?;
    }
    between_points(Effect::Send, sender.send(call))
        .await
        .map_err(EffectError::Plugin)
}

/// Runs the ledger's write of late dead letters between its fault points.
pub(crate) async fn store_late_letters<T>(write: impl Future<Output = T>) -> T {
    between_points(Effect::StoreLateLetters, write).await
}

/// Writes a part that a Flink job's target has refused to a file.
pub(crate) async fn set_aside(folder: &dyn Folder, name: &str, lines: Bytes) -> io::Result<()> {
    folder.publish(name, lines).await
}

/// Writes a spool's mark. This needs no lease, because a mark is true whichever host writes it.
pub(crate) async fn write_mark(folder: &dyn Folder, name: &str, mark: Bytes) -> io::Result<()> {
    between_points(Effect::WriteMark, folder.overwrite(name, mark)).await
}

/// Removes a spool and its mark. This needs no lease: no later generation needs these files, so a
/// replaced host may remove them too.
pub(crate) async fn remove_spool(
    folder: &dyn Folder,
    [spool, mark]: [String; 2],
) -> io::Result<()> {
    let both = async {
        folder.remove(&spool).await?;
        folder.remove(&mark).await
    };
    between_points(Effect::RemoveSpool, both).await
}

async fn between_points<T>(effect: Effect, call: impl Future<Output = T>) -> T {
    let [before, after] = effect.points();
    faults::point(before);
    let answer = call.await;
    faults::point(after);
    answer
}
