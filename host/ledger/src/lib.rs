//! Stores the durable facts. This crate keeps SQL and all database-specific code out of the other
//! crates.
//!
//! [`Ledger`] defines the calls that a host can make, and their consistency. [`memory`] is the
//! reference implementation, which simulations use. `sqlite` is embedded, and `postgres` can be
//! shared by hosts on several machines. Both need the feature `sql`. The same test suite runs
//! against all three.
//!
//! Every implementation guarantees:
//! * [`Ledger::decide`] is one conditional write of the pipeline's head: generation and base must
//!   match, or nothing is written.
//! * [`Ledger::raise_generation`] is a synced write, and the facts that it returns were read after
//!   it. Rights to commit come only from those facts and from decisions made.
//! * A write that was reported as done survives a crash of the machine. The exceptions are
//!   heartbeats, discharged debts and non-durable scan states. Losing those only repeats work.

#![warn(
    clippy::indexing_slicing,
    clippy::let_underscore_must_use,
    clippy::string_slice,
    clippy::unreachable
)]

pub mod memory;
#[cfg(feature = "sql")]
pub mod postgres;
#[cfg(feature = "sql")]
pub mod sqlite;
pub mod step;

pub mod codes;

pub mod letters;
pub mod queues;

mod check;

#[cfg(feature = "sql")]
mod contents;
#[cfg(feature = "sql")]
mod database;
mod durable;
mod error;
#[cfg(feature = "sql")]
mod finished;
mod lease;
mod liveness;
#[cfg(feature = "sql")]
mod migrations;
mod pause;
#[cfg(feature = "sql")]
mod private;
mod questions;
#[cfg(feature = "sql")]
mod reached;
mod reader;
mod rights;
#[cfg(feature = "sql")]
mod rows;
#[cfg(feature = "sql")]
mod schema_history;
#[cfg(feature = "sql")]
mod session;
#[cfg(feature = "sql")]
mod sql;
mod times;
#[cfg(feature = "sql")]
mod write;

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use serde::{Deserialize, Serialize};
use weir_protocol::notes::Note;
use weir_protocol::pieces::Withdrawal;
use weir_protocol::{
    AttemptRecord, Confirmation, Decision, Durable, Generation, Head, Label, LedgerId, Manifest,
    PipelineFacts, PipelineId, Positions, Replacement, Resolution, SplitId,
};

pub use check::DECISIONS_KEPT;
pub use error::LedgerError;
pub use lease::{Holder, LeaseAnswer};
pub use memory::MemoryLedger;
pub use pause::{Pause, Pauses};
#[cfg(feature = "sql")]
pub use postgres::{PostgresFiles, PostgresLedger, PostgresReader, PostgresUrl};
#[cfg(feature = "sql")]
pub use private::private_file;
pub use questions::{QuestionChange, Questions};
pub use reader::LedgerReader;
pub use rights::{Claim, Rights};
#[cfg(feature = "sql")]
pub use sqlite::{BackupError, SqliteLedger, SqliteReader};
pub use step::Step;
pub use times::{Times, Written};

/// How long Weir retries after a server has begun to reject credentials that worked before. In a
/// rotation, the server and the file with the credentials do not change at the same moment.
pub const ROTATION_PATIENCE: std::time::Duration = std::time::Duration::from_secs(10 * 60);

/// One line in a listing of a ledger's pipelines.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PipelineSummary {
    /// The pipeline.
    pub pipeline: PipelineId,
    /// Its newest generation.
    pub generation: Generation,
    /// Its newest decision.
    pub head: Head,
}

/// The known outcome of a decision.
#[derive(Debug)]
#[expect(
    clippy::large_enum_variant,
    reason = "the large variant is the usual one"
)]
pub enum Decided {
    /// The decision is durable. An identical stored decision also counts as made, because the
    /// answer to an earlier try was lost. This holds even if another generation has decided more
    /// since, so that a host never treats an epoch as refused that will be committed.
    Made(Durable<Decision>),
    /// The decision will never be durable. Another generation was raised, or another decision
    /// extends the same base.
    Refused {
        /// The newest generation.
        generation: Generation,
        /// The newest decision.
        head: Head,
    },
}

/// Durable facts of the pipelines of one host. Shared by all of them; every method may be called
/// from several tasks at once.
#[async_trait]
pub trait Ledger: Send + Sync + std::fmt::Debug {
    /// The random id that the ledger got at creation.
    fn id(&self) -> LedgerId;

    /// Tries once to take the lease. While the answer is [`LeaseAnswer::Held`], the caller asks
    /// again. It passes an earlier answer as `stale` to replace a holder whose heartbeat counter
    /// has not moved for a lease period on the caller's monotonic clock. A holder that is provably
    /// dead on this machine is replaced at once. A holder that seems to predate the last boot is
    /// replaced after two missed heartbeats, and this call waits for them.
    async fn take_lease(
        &self,
        holder: &Holder,
        stale: Option<&LeaseAnswer>,
    ) -> Result<LeaseAnswer, LedgerError>;

    /// Increments the holder's counter to show that it is alive. Fails with
    /// [`LedgerError::LeaseLost`] if it no longer holds the lease. Costs no fsync.
    async fn heartbeat(&self, holder: &Holder) -> Result<(), LedgerError>;

    /// Stores the status of the holder's pipelines for operators, in a format that the holder
    /// chooses. The status replaces the previous one, and is removed with the lease. Does nothing
    /// if another host holds the lease. Costs no fsync.
    async fn write_status(&self, _holder: &Holder, _host_status: &[u8]) -> Result<(), LedgerError> {
        Ok(())
    }

    /// Stores the history of the configurations that hosts have run, in a format that the holder
    /// chooses. Durable on return. Fails with [`LedgerError::LeaseLost`] unless `holder` holds the
    /// lease.
    async fn write_configurations(
        &self,
        _holder: &Holder,
        _history: &[u8],
    ) -> Result<(), LedgerError> {
        Ok(())
    }

    /// The last history that [`Ledger::write_configurations`] wrote.
    async fn configurations(&self) -> Result<Option<Vec<u8>>, LedgerError> {
        Ok(None)
    }

    /// Releases the lease, so that the next host need not wait. Does nothing if another host holds
    /// it.
    async fn release_lease(&self, holder: &Holder) -> Result<(), LedgerError>;

    /// The paused pipelines.
    async fn pauses(&self) -> Result<Pauses, LedgerError>;

    /// Asks the host to stop running a pipeline. Durable on return. Needs no lease, and changes
    /// nothing if the pipeline is paused already.
    async fn pause(&self, pipeline: &PipelineId) -> Result<(), LedgerError>;

    /// Ends a pause, unless another process holds the pipeline's lease. Returns whether the
    /// pipeline is no longer paused. Durable on return.
    async fn resume(&self, pipeline: &PipelineId) -> Result<bool, LedgerError>;

    /// A handle for the work on one paused pipeline and its replay queues. Its methods for the
    /// lease act on that pipeline's own lease, and each of its writes fails with
    /// [`LedgerError::LeaseLost`] unless it holds that lease.
    fn for_paused(self: Arc<Self>, pipeline: &PipelineId) -> Arc<dyn Ledger>;

    /// The pipeline for which [`Ledger::for_paused`] has made this handle.
    fn paused_pipeline(&self) -> Option<&PipelineId>;

    /// Reads a pipeline's facts for display, or for checks before a start. These facts give no
    /// right to commit or abort. `None` if the pipeline is unknown.
    async fn peek(&self, pipeline: &PipelineId) -> Result<Option<PipelineFacts>, LedgerError>;

    /// Whether evidence outside the ledger shows that it has the pipeline's newest state. Call this
    /// before raising the generation. If false, only the targets can reveal that the ledger is an
    /// older copy.
    fn is_vouched_for(&self, _pipeline: &PipelineId) -> bool {
        false
    }

    /// Whether this kind of ledger has a witness file, and that file is missing or does not know the
    /// pipeline. That is so in a backup.
    fn lacks_witness(&self, _pipeline: &PipelineId) -> bool {
        false
    }

    /// When a pipeline's facts were written, for display only. Empty if the ledger keeps no times.
    async fn times(&self, _pipeline: &PipelineId) -> Result<Times, LedgerError> {
        Ok(Times::default())
    }

    /// All pipelines in the ledger, sorted by name.
    async fn pipelines(&self) -> Result<Vec<PipelineSummary>, LedgerError>;

    /// Raises a pipeline's generation to `seen` + 1, with a new manifest. `seen` is 0 for a new
    /// pipeline. The previous generation becomes a debt, unless it stepped down with nothing in
    /// flight. Fails with [`LedgerError::Fenced`] if the newest generation is not `seen`, and with
    /// [`LedgerError::Paused`] if the pipeline's pause [is released](Pause::is_released). The write
    /// is synced before the facts are read. SQLite first runs `wal_checkpoint(TRUNCATE)`, so that
    /// the writes of a crashed process are on disk.
    async fn raise_generation(
        &self,
        pipeline: &PipelineId,
        seen: Generation,
        manifest: &Manifest,
    ) -> Result<Durable<PipelineFacts>, LedgerError>;

    /// Replaces the manifest of the running generation with one that has further sinks, so that a
    /// sweep finds their labels. The write is synced, and repeating it changes nothing.
    async fn extend_manifest(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        manifest: &Manifest,
    ) -> Result<(), LedgerError>;

    /// Replaces names of targets in all manifests of a pipeline, to remove their passwords. SQLite
    /// also erases the old bytes, before it raises the next generation.
    async fn replace_names(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        names: &BTreeMap<String, String>,
    ) -> Result<(), LedgerError>;

    /// Writes a decision, and the confirmations since the previous one, in one transaction with one
    /// sync. The confirmations may include this decision's handles, which under at-least-once are
    /// visible before the decision.
    ///
    /// After [`LedgerError::Unavailable`] the outcome is unknown, so retry the same decision until
    /// the answer is a [`Decided`]. After [`LedgerError::MustRestart`] this process cannot know
    /// which writes are durable, so end it without aborting anything. [`LedgerError::Fenced`] means
    /// that newer generations have pruned the epoch, so its outcome can no longer be read. A
    /// generation that has stepped down cannot decide
    /// ([`ProtocolError::SteppedDown`](weir_protocol::ProtocolError::SteppedDown)). A confirmation
    /// of an undecided transaction fails the whole write.
    async fn decide(
        &self,
        decision: &Decision,
        confirmations: &[Confirmation],
    ) -> Result<Decided, LedgerError>;

    /// Writes confirmations that no decision carried. Fenced by the generation. Repeating one
    /// changes nothing.
    async fn confirm(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        confirmations: &[Confirmation],
    ) -> Result<(), LedgerError>;

    /// Writes the handles that replace a lost one. Fenced by the generation, and durable on return.
    async fn replace(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        replacement: &Replacement,
    ) -> Result<Durable<Replacement>, LedgerError>;

    /// Records a second or later attempt, before its `begin`. Fenced by the generation, and durable
    /// on return. `aborted` lists earlier attempts of this generation that were aborted since, and
    /// need no sweep. A search for refused records creates many of them.
    async fn record_attempt(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        attempt: &AttemptRecord,
        aborted: &[Label],
    ) -> Result<(), LedgerError>;

    /// Stores a scan state (the source's observations, in the source's format) in place of the
    /// previous one. Fenced by the generation, and allowed after [`Ledger::step_down`]. If
    /// `durable`, the write is synced on return. Otherwise it costs no fsync, and a crash of the
    /// machine can bring back an older scan state.
    async fn save_scan_state(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        scan_state: &[u8],
        durable: bool,
    ) -> Result<(), LedgerError>;

    /// The last scan state that [`Ledger::save_scan_state`] wrote.
    async fn scan_state(&self, pipeline: &PipelineId) -> Result<Option<Vec<u8>>, LedgerError>;

    /// Stores a pipeline's schema history in place of the previous one. The write is fenced by the
    /// generation, and durable on return.
    async fn save_schema_history(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        history: &[u8],
    ) -> Result<(), LedgerError>;

    /// The last history that [`Ledger::save_schema_history`] wrote.
    async fn schema_history(&self, pipeline: &PipelineId) -> Result<Option<Vec<u8>>, LedgerError>;

    /// Removes some notes and then adds others, in one write. The write is fenced by the
    /// generation, and durable on return.
    async fn write_notes(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        added: &[Note],
        removed: &[Note],
    ) -> Result<(), LedgerError>;

    /// Writes the note of late dead letters, lists them, and appends them to their queue, in one
    /// write. It is fenced by the generation, and durable on return. A repeat changes nothing. A
    /// ledger without [queues](Ledger::queues) keeps only the note.
    async fn store_late_letters(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        late: &letters::LateLetters,
    ) -> Result<(), LedgerError>;

    /// Writes the [note of a withdrawal](Withdrawal::note), which lets this generation abort a
    /// decided transaction.
    async fn withdraw(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        withdrawal: Withdrawal,
    ) -> Result<Durable<Withdrawal>, LedgerError> {
        self.write_notes(pipeline, generation, &[withdrawal.note()], &[])
            .await?;
        Ok(durable::vouch(withdrawal))
    }

    /// All notes of a pipeline, sorted by their stored text. After a generation is raised, no
    /// earlier one can add to them. Fails with [`LedgerError::Corrupt`] if any note is unreadable.
    async fn notes(&self, pipeline: &PipelineId) -> Result<Vec<Note>, LedgerError>;

    /// The questions of the pipeline `only`, or those of all pipelines.
    async fn questions(&self, only: Option<&PipelineId>) -> Result<Questions, LedgerError>;

    /// Asks, answers or removes a question. Durable on return. Returns whether the change has
    /// found or made its question. A rewind removes all questions of its pipeline, and
    /// [`Ledger::resolve`] removes the one whose id is the label.
    async fn write_question(
        &self,
        pipeline: &PipelineId,
        change: &QuestionChange,
    ) -> Result<bool, LedgerError>;

    /// The witness files beside this ledger that show a checkpoint of a pipeline of this name in
    /// another ledger, which may have been deleted.
    fn earlier_ledgers(&self, _pipeline: &PipelineId) -> Vec<String> {
        Vec::new()
    }

    /// The next positions of [finished](Decision::finished) splits, in the order of their ids. It
    /// is empty after the last.
    async fn finished(
        &self,
        pipeline: &PipelineId,
        after: Option<&SplitId>,
    ) -> Result<Positions, LedgerError>;

    /// The queues of `weir replay`, if another process can write to this ledger.
    fn queues(self: Arc<Self>) -> Option<Arc<dyn queues::Queues>> {
        None
    }

    /// Removes the debt of a generation that ended. Fenced by the running generation. Does nothing
    /// if the debt is already gone.
    async fn discharge(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        owed_by: Generation,
    ) -> Result<(), LedgerError>;

    /// Records that the running generation has ended without undecided transactions, so the next
    /// one owes no sweep for it. The generation can still confirm and discharge, but cannot begin
    /// transactions.
    async fn step_down(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
    ) -> Result<(), LedgerError>;

    /// Writes an operator's answer about a transaction that its target no longer remembers. Needs
    /// neither a generation nor the lease. A kept decision or a replacement must name the
    /// transaction, and it must be neither confirmed nor replaced
    /// ([`ProtocolError::Unnamed`](weir_protocol::ProtocolError::Unnamed)). Repeating an answer
    /// changes nothing. `Lost` can change to `Committed`. The reverse fails with the same error,
    /// because `Committed` counts as a confirmation.
    async fn resolve(
        &self,
        pipeline: &PipelineId,
        resolution: &Resolution,
    ) -> Result<(), LedgerError>;
}
