//! Sink instances by role. The types enforce the contract's order of calls: `begin` turns a writer
//! into an open writer, and `precommit` turns it back. Each commit consumes a permit.

mod bounds;
pub mod findings;
mod profile;
mod sender;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use weir_protocol::{
    AbortPermit, Code, CommitPermit, Label, Lane, MAX_HANDLE_BYTES, RightToCommit, SinkId,
    Transaction, Verdict,
};

use crate::batch::Batch;
use crate::codes;
use crate::error::{Call, PluginError};
use crate::schema::{Fit, Schema};
use crate::text::clean;

pub use bounds::{Bounds, Size};
pub use profile::{
    AbortAnswer, Arrival, Description, Guarantee, Need, OpenRequest, Prepared, Profile,
};
pub use sender::{PARTS_FORMAT, SendCall, Sender, SenderInstance, with_wanted_columns};
pub use weir_contract::{Rejection, Role};

/// Longest reason of a rejection, in bytes; the rest is cut. Reasons are kept in the ledger.
pub const MAX_REASON_BYTES: usize = 1024;

/// An open sink instance, with the calls that `wit/` describes. Only [`Writer`], [`Committer`] and
/// conformance suites call it.
#[async_trait]
pub trait SinkInstance: Send {
    /// Shows the next `begin` the schemas that its transaction will have.
    fn announce(&mut self, _schemas: Vec<Arc<Schema>>) {}

    /// Tells each later `begin` that its transaction is a repair.
    fn announce_repairs(&mut self) {}

    /// Whether its table takes records of this schema as it is.
    async fn look(&mut self, _schema: Arc<Schema>) -> Result<Fit, PluginError> {
        Ok(Fit::Fits)
    }

    /// Begins a transaction.
    async fn begin(&mut self, transaction: &Transaction) -> Result<(), PluginError>;

    /// Writes a batch, which has the columns that `profile` asks for.
    async fn invoke(
        &mut self,
        label: &Label,
        batch: &Batch,
        profile: &Profile,
    ) -> Result<Vec<Rejection>, PluginError>;

    /// Prepares the transaction.
    async fn precommit(&mut self, label: &Label) -> Result<Prepared, PluginError>;

    /// Makes it visible.
    async fn commit(&mut self, right: CommitCall<'_>) -> Result<Verdict, PluginError>;

    /// Makes several transactions visible, if the profile offers that. Returns a verdict for each.
    async fn commit_all(
        &mut self,
        _rights: &[CommitCall<'_>],
    ) -> Result<Vec<Verdict>, PluginError> {
        Err(self.misuse(
            Call::Commit,
            codes::WRONG_INSTANCE,
            "the plugin cannot commit several transactions in one call".to_owned(),
        ))
    }

    /// Ensures that the transaction never becomes visible.
    async fn abort(&mut self, right: AbortCall<'_>) -> Result<(), PluginError>;

    /// Whether the sink exports the optional timer.
    fn has_timer(&self) -> bool {
        false
    }

    /// Runs the sink's timer, and returns the delay until the next call.
    async fn tick(&mut self, _last: bool) -> Result<Option<Duration>, PluginError> {
        Ok(None)
    }

    /// Whether it can be called.
    fn is_alive(&self) -> bool;

    /// Reports a contract violation in an answer, and ends the instance.
    fn broke(&mut self, call: Call, code: Code, message: String) -> PluginError;

    /// Reports a mistake of the caller. The instance is unaffected.
    fn misuse(&self, call: Call, code: Code, message: String) -> PluginError;

    /// Ends the instance, and waits for its local operations.
    async fn close(self: Box<Self>) -> Result<(), PluginError>;
}

/// The arguments of `commit`. Creating them requires a permit.
#[derive(Clone, Copy, Debug)]
pub struct CommitCall<'a> {
    transaction: &'a Transaction,
    handle: &'a [u8],
}

impl<'a> CommitCall<'a> {
    /// Takes the arguments from the permit.
    pub fn by(permit: &'a impl RightToCommit) -> Self {
        Self {
            transaction: permit.transaction(),
            handle: permit.handle(),
        }
    }

    /// The transaction.
    pub fn transaction(self) -> &'a Transaction {
        self.transaction
    }

    /// The handle that `precommit` returned.
    pub fn handle(self) -> &'a [u8] {
        self.handle
    }
}

/// The argument of `abort`. Creating it requires a permit.
#[derive(Clone, Copy, Debug)]
pub struct AbortCall<'a>(&'a Transaction);

impl<'a> AbortCall<'a> {
    /// Takes the transaction from the permit.
    pub fn by(permit: &'a AbortPermit) -> Self {
        Self(permit.transaction())
    }

    /// The transaction.
    pub fn transaction(self) -> &'a Transaction {
        self.0
    }
}

/// Closes a failed instance, so that its operations end before the caller sees the error.
pub async fn close_after(instance: Box<dyn SinkInstance>, error: PluginError) -> PluginError {
    if let Err(close) = instance.close().await {
        tracing::warn!(error = %close, "a plugin instance did not shut down in time");
    }
    error
}

/// A writer without a transaction.
pub struct Writer {
    instance: Box<dyn SinkInstance>,
    profile: Profile,
    sink: SinkId,
    lane: Lane,
}

impl Writer {
    /// An opened instance.
    pub fn new(instance: Box<dyn SinkInstance>, profile: Profile, request: &OpenRequest) -> Self {
        Self {
            instance,
            profile,
            sink: request.sink.clone(),
            lane: request.lane,
        }
    }

    /// The plugin's requirements and guarantees.
    pub fn profile(&self) -> &Profile {
        &self.profile
    }

    /// See [`SinkInstance::announce`]. Calls add up.
    pub fn announce(&mut self, schemas: Vec<Arc<Schema>>) {
        self.instance.announce(schemas);
    }

    /// See [`SinkInstance::announce_repairs`].
    pub fn announce_repairs(&mut self) {
        self.instance.announce_repairs();
    }

    /// See [`SinkInstance::look`].
    pub async fn look(&mut self, schema: Arc<Schema>) -> Result<Fit, PluginError> {
        self.instance.look(schema).await
    }

    /// Begins a transaction. On an error, closes the instance before returning.
    pub async fn begin(mut self, transaction: &Transaction) -> Result<OpenWriter, PluginError> {
        let begun = if transaction.sink != self.sink || transaction.lane != self.lane {
            let message = format!(
                "a transaction of {} lane {} was passed to a writer of {} lane {}",
                transaction.sink, transaction.lane, self.sink, self.lane
            );
            Err(self
                .instance
                .misuse(Call::Begin, codes::WRONG_INSTANCE, message))
        } else {
            self.instance.begin(transaction).await
        };
        match begun {
            Ok(()) => Ok(OpenWriter {
                writer: self,
                transaction: transaction.clone(),
            }),
            Err(error) => Err(close_after(self.instance, error).await),
        }
    }

    /// Ends the instance, and waits for its local operations.
    pub async fn close(self) -> Result<(), PluginError> {
        self.instance.close().await
    }
}

/// A writer with a transaction under way.
pub struct OpenWriter {
    writer: Writer,
    transaction: Transaction,
}

impl OpenWriter {
    /// The plugin's requirements and guarantees.
    pub fn profile(&self) -> &Profile {
        &self.writer.profile
    }

    /// The transaction under way.
    pub fn transaction(&self) -> &Transaction {
        &self.transaction
    }

    /// See [`SinkInstance::look`].
    pub async fn look(&mut self, schema: Arc<Schema>) -> Result<Fit, PluginError> {
        self.writer.look(schema).await
    }

    /// Writes a batch. Returns the records that the target can never take, in the order of their
    /// indexes.
    ///
    /// After an error the transaction can only be aborted. Close this writer first, to end its
    /// operations.
    pub async fn invoke(&mut self, batch: &Batch) -> Result<Vec<Rejection>, PluginError> {
        let Writer {
            instance, profile, ..
        } = &mut self.writer;
        let filled = missing_column(batch, profile)
            .is_some()
            .then(|| Box::new(batch.with_null_columns()));
        let batch = filled.as_deref().unwrap_or(batch);
        check_batch(instance.as_ref(), batch, profile)?;
        let rejections = instance
            .invoke(&self.transaction.label, batch, profile)
            .await?;
        check_rejections(instance.as_mut(), rejections, batch)
    }

    /// Prepares the transaction. On an error, closes the instance before returning.
    pub async fn precommit(mut self) -> Result<(Writer, Prepared), PluginError> {
        let instance = &mut self.writer.instance;
        let prepared = instance
            .precommit(&self.transaction.label)
            .await
            .and_then(|prepared| check_prepared(instance.as_mut(), prepared));
        match prepared {
            Ok(prepared) => Ok((self.writer, prepared)),
            Err(error) => Err(close_after(self.writer.instance, error).await),
        }
    }

    /// Ends the instance, and waits for its local operations. A committer may then abort the
    /// transaction.
    pub async fn close(self) -> Result<(), PluginError> {
        self.writer.close().await
    }
}

/// Commits and aborts transactions, each with a permit.
pub struct Committer {
    instance: Box<dyn SinkInstance>,
    profile: Profile,
    sink: SinkId,
    formats: Vec<String>,
}

/// A commit with an unknown outcome. If the permit allows a retry, use this committer while it is
/// usable, or else a new one.
#[derive(Debug)]
pub struct CommitFailure<P: RightToCommit = CommitPermit> {
    /// The remaining right, usually to retry.
    pub permit: P::AfterFailure,
    /// The cause.
    pub problem: CommitProblem,
}

/// Why a commit settled nothing.
#[derive(Debug)]
pub enum CommitProblem {
    /// The target no longer remembers the transaction: [`Verdict::Unknown`].
    Unknown,
    /// The call failed.
    Failed(PluginError),
}

impl Committer {
    /// An opened instance.
    pub fn new(
        instance: Box<dyn SinkInstance>,
        profile: Profile,
        request: &OpenRequest,
        formats: Vec<String>,
    ) -> Self {
        Self {
            instance,
            profile,
            sink: request.sink.clone(),
            formats,
        }
    }

    /// The plugin's requirements and guarantees.
    pub fn profile(&self) -> &Profile {
        &self.profile
    }

    /// Whether it can be called. If not, close it and open another one.
    pub fn usable(&self) -> bool {
        self.instance.is_alive()
    }

    /// Whether the sink wants calls of [`Committer::tick`].
    pub fn has_timer(&self) -> bool {
        self.instance.has_timer()
    }

    /// Lets the sink work on committed records, which takes no permit. Returns the delay until the
    /// next call.
    pub async fn tick(&mut self, last: bool) -> Result<Option<Duration>, PluginError> {
        self.instance.tick(last).await
    }

    /// Makes a prepared transaction visible. The verdict is never [`Verdict::Unknown`]: that is a
    /// failure, because the permit is needed again.
    pub async fn commit<P: RightToCommit>(
        &mut self,
        permit: P,
    ) -> Result<Verdict, Box<CommitFailure<P>>> {
        let answer = match self.refuse(&permit) {
            Some(error) => Err(error),
            None => self.instance.commit(CommitCall::by(&permit)).await,
        };
        match answer {
            Ok(Verdict::Unknown) => Err(Box::new(CommitFailure {
                permit: permit.after_failure(),
                problem: CommitProblem::Unknown,
            })),
            Ok(settled @ (Verdict::Committed | Verdict::AlreadyCommitted | Verdict::Lost)) => {
                Ok(settled)
            }
            Err(error) => Err(Box::new(CommitFailure {
                permit: permit.after_failure(),
                problem: CommitProblem::Failed(error),
            })),
        }
    }

    /// Makes transactions of one epoch visible in one call. The caller keeps the permits, because
    /// any of them may need a retry.
    pub async fn commit_all(
        &mut self,
        permits: &[CommitPermit],
    ) -> Result<Vec<Verdict>, PluginError> {
        if let Some(error) = permits.iter().find_map(|permit| self.refuse(permit)) {
            return Err(error);
        }
        let rights: Vec<_> = permits.iter().map(CommitCall::by).collect();
        self.instance.commit_all(&rights).await
    }

    /// Makes sure that a transaction is not visible and never will be.
    pub async fn abort(&mut self, permit: &AbortPermit) -> Result<AbortAnswer, PluginError> {
        let transaction = permit.transaction();
        if transaction.sink != self.sink {
            return Err(self.wrong_sink(Call::Abort, transaction));
        }
        match self.instance.abort(AbortCall::by(permit)).await {
            Ok(()) => Ok(AbortAnswer::Done),
            Err(error) if error.code() == codes::PLUGIN_CONFLICT => Ok(AbortAnswer::Committed {
                message: error.message().to_owned(),
            }),
            Err(error) => Err(error),
        }
    }

    /// Ends the instance, and waits for its local operations.
    pub async fn close(self) -> Result<(), PluginError> {
        self.instance.close().await
    }

    fn refuse(&self, permit: &impl RightToCommit) -> Option<PluginError> {
        if permit.transaction().sink != self.sink {
            return Some(self.wrong_sink(Call::Commit, permit.transaction()));
        }
        if self.formats.iter().any(|format| format == permit.format()) {
            return None;
        }
        let message = format!(
            "the transaction's handle has format `{}`, but this version of the plugin commits {}",
            permit.format(),
            self.formats.join(", ")
        );
        Some(
            self.instance
                .misuse(Call::Commit, codes::HANDLE_FORMAT, message),
        )
    }

    fn wrong_sink(&self, call: Call, transaction: &Transaction) -> PluginError {
        self.instance.misuse(
            call,
            codes::WRONG_INSTANCE,
            format!(
                "a transaction of {} was passed to a committer of {}",
                transaction.sink, self.sink
            ),
        )
    }
}

/// Checks that the batch has the columns that the profile asks for.
pub fn check_batch(
    instance: &dyn SinkInstance,
    batch: &Batch,
    profile: &Profile,
) -> Result<(), PluginError> {
    if batch.has_gaps() && !profile.gaps {
        return Err(instance.misuse(
            Call::Invoke,
            codes::PLUGIN_PROFILE,
            "only some of the plugin's writers accept batches with gaps in their record numbers; \
             all writers must return the same profile"
                .to_owned(),
        ));
    }
    match missing_column(batch, profile) {
        Some(column) => {
            let message = format!("the plugin asks for {column}, which these records do not have");
            Err(instance.misuse(Call::Invoke, codes::COLUMN_MISSING, message))
        }
        None => Ok(()),
    }
}

/// Checks that each rejection names a different record of the batch.
pub fn check_rejections(
    instance: &mut dyn SinkInstance,
    rejections: Vec<Rejection>,
    batch: &Batch,
) -> Result<Vec<Rejection>, PluginError> {
    checked_rejections(rejections, batch.count)
        .map_err(|what| instance.broke(Call::Invoke, codes::PLUGIN_REJECTION, what))
}

/// Checks that the handle fits in the ledger.
pub fn check_prepared(
    instance: &mut dyn SinkInstance,
    prepared: Prepared,
) -> Result<Prepared, PluginError> {
    match prepared.handle.len() {
        size if size > MAX_HANDLE_BYTES => {
            let message = format!(
                "the handle has {size} bytes; a handle has at most {} KiB",
                MAX_HANDLE_BYTES >> 10
            );
            Err(instance.broke(Call::Precommit, codes::PLUGIN_HANDLE_SIZE, message))
        }
        _ => Ok(prepared),
    }
}

fn missing_column(batch: &Batch, profile: &Profile) -> Option<&'static str> {
    let missing = [
        (
            profile.wants_ends(batch.framing) && batch.ends.is_none(),
            "record ends",
        ),
        (profile.keys && batch.keys.is_none(), "keys"),
        (
            profile.timestamps && batch.timestamps.is_none(),
            "timestamps",
        ),
        (profile.headers && batch.headers.is_none(), "headers"),
    ];
    missing
        .into_iter()
        .find_map(|(is_missing, column)| is_missing.then_some(column))
}

/// Each record of the batch at most once, reasons bounded.
pub fn checked_rejections(
    mut rejections: Vec<Rejection>,
    count: u32,
) -> Result<Vec<Rejection>, String> {
    let mut seen = BTreeSet::new();
    for rejection in &mut rejections {
        let index = rejection.index;
        if index >= count {
            return Err(format!(
                "the plugin rejected record {index} of a batch of {count}, counted from 0"
            ));
        }
        if !seen.insert(index) {
            return Err(format!(
                "the plugin rejected record {index} of a batch twice"
            ));
        }
        rejection.reason = clean(&rejection.reason, MAX_REASON_BYTES);
    }
    rejections.sort_by_key(|rejection| rejection.index);
    Ok(rejections)
}

#[cfg(test)]
mod tests {
    use super::checked_rejections;
    use super::{MAX_REASON_BYTES, Rejection};

    fn reject(indexes: &[u32]) -> Vec<Rejection> {
        indexes
            .iter()
            .map(|index| Rejection {
                index: *index,
                reason: "x".repeat(2 * MAX_REASON_BYTES),
            })
            .collect()
    }

    #[test]
    fn rejections_name_records_of_the_batch_once() {
        let checked = checked_rejections(reject(&[2, 0]), 3).unwrap_or_default();
        assert_eq!(
            checked
                .iter()
                .map(|rejection| rejection.index)
                .collect::<Vec<_>>(),
            [0, 2]
        );
        assert!(
            checked
                .iter()
                .all(|rejection| rejection.reason.len() <= MAX_REASON_BYTES)
        );
        assert!(checked_rejections(reject(&[3]), 3).is_err());
        assert!(checked_rejections(reject(&[1, 1]), 3).is_err());
    }
}
