//! A pipeline's view of its source and sinks. The code that builds a host implements these traits.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use weir_protocol::question::AnsweredEvents;
use weir_protocol::{
    Code, Label, Lane, LedgerId, PipelineId, PreparedHandle, SinkId, SinkManifest,
};
use weir_records::migration::{Applied, Outcome, Request};
use weir_records::schema::Schema;
use weir_records::sink::findings::{EarlierRunSign, RefusedRowsInbox};
use weir_records::source::{Source, SourceError};
use weir_records::{Committer, Input, OpenRequest, PluginError, Profile, Sender, Writer};
use weir_steps::Inputs;

use crate::base::clock::WallClock;
use crate::base::settings::Settings;
use crate::ports::folder::Folder;
use crate::ports::part_limits::PartLimits;
use crate::ports::queue::QueueSource;
use crate::ports::server::Server;
use crate::ports::state_store::StateStore;

/// A configured pipeline: its source, its sinks, and its settings.
#[derive(Clone)]
pub struct Pipeline {
    /// The checked settings.
    pub settings: Settings,
    /// The source and the sinks.
    pub endpoints: Arc<dyn Endpoints>,
}

impl fmt::Debug for Pipeline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pipeline")
            .field("settings", &self.settings)
            .finish_non_exhaustive()
    }
}

/// Creates the source and sinks for each generation of a pipeline.
#[async_trait]
pub trait Endpoints: Send + Sync {
    /// The source, with nothing opened yet.
    fn source(&self) -> Result<Box<dyn Source>, SourceError>;

    /// Gives an operator's answers to the sources that are created from now on.
    fn set_answers(&self, _answers: AnsweredEvents) {}

    /// Whether the source waits for new records, so that the pipeline never ends by itself.
    fn is_followed(&self) -> bool {
        false
    }

    /// Whether each run has a new ledger on purpose, so that signs of an earlier run mean nothing.
    fn is_trial(&self) -> bool {
        false
    }

    /// The other pipelines of the configuration.
    fn siblings(&self) -> &[PipelineId] {
        &[]
    }

    /// Drops what the source keeps from one generation to the next, such as its open files.
    fn forget_source_state(&self) {}

    /// The input format, as far as it is known without reading.
    fn input(&self) -> Input;

    /// Whether the source delivers the change events of a database table.
    fn gives_changes(&self) -> bool {
        false
    }

    /// Whether those events lack the defaults of all columns.
    fn hides_defaults(&self) -> bool {
        false
    }

    /// Every sink for these formats, including the dead-letter sink.
    fn sinks(&self, inputs: &Inputs) -> BTreeMap<SinkId, Arc<dyn Sink>>;

    /// Whether the configured sinks are templates for the sinks of routed tables.
    fn is_routed(&self) -> bool {
        false
    }

    /// The sinks of one routed table. They take the place of those in [`Endpoints::sinks`].
    fn sinks_of_table(&self, _inputs: &Inputs, _table: &str) -> Vec<Arc<dyn Sink>> {
        Vec::new()
    }

    /// Fails if the source would read what the sinks of this routed table write.
    async fn refuse_routed_loop(&self, _table: &str) -> Result<(), SourceError> {
        Ok(())
    }

    /// The store for a window's files. No other pipeline or ledger uses it.
    fn state_store(&self, ledger: LedgerId) -> Arc<dyn StateStore>;

    /// Whether a host on another machine may use the same ledger, and find other files in its state
    /// store.
    fn state_may_be_elsewhere(&self) -> bool {
        false
    }

    /// The folder for the pipeline's spools, which a deferred sink needs. No other pipeline or
    /// ledger uses it.
    fn spool_folder(&self, _ledger: LedgerId) -> Option<Arc<dyn Folder>> {
        None
    }

    /// The endpoints of the pipeline that delivers a replay queue: only the queue's sink, and the
    /// dead-letter sink. Returns `None` if this pipeline lacks the queue's sink.
    fn for_queue(&self, _source: QueueSource) -> Option<Arc<dyn Endpoints>> {
        None
    }

    /// If these endpoints deliver a replay queue, the pipeline whose dead letters the queue holds.
    fn replayed_pipeline(&self) -> Option<&PipelineId> {
        None
    }

    /// The other pipelines that might give this pipeline's record ids to other records in one of
    /// its sinks.
    fn id_conflicts(&self) -> &[PipelineId] {
        &[]
    }

    /// Whether an error with this code can go away when a secret or a certificate of the pipeline
    /// is rotated.
    fn may_be_fixed_by_rotation(&self, _code: Code) -> bool {
        false
    }

    /// The wall clock, beyond which a window's watermark never advances.
    fn wall_clock(&self) -> Arc<dyn WallClock>;
}

/// One sink of a pipeline. It opens instances, all under the same configuration.
#[async_trait]
pub trait Sink: Send + Sync {
    /// The sink's name.
    fn id(&self) -> &SinkId;

    /// Whether this is the dead-letter sink, which gets nothing else.
    fn takes_dead_letters(&self) -> bool;

    /// The format of the handles that the sink's writers prepare.
    fn written_format(&self) -> &str;

    /// Whether the sink's target shows records as soon as they are written.
    fn shows_at_once(&self) -> bool;

    /// Whether the sink's target stores each record under its id, even before the decision.
    fn is_idempotent(&self) -> bool {
        false
    }

    /// The schema of all records that this sink gets, whatever the source says. A sink that creates
    /// a table for dead letters has one.
    fn fixed_schema(&self) -> Option<Arc<Schema>> {
        None
    }

    /// Whether the sink's plugin exports a timer. This is known without opening an instance.
    fn exports_timer(&self) -> bool {
        false
    }

    /// A lock that a lane holds from a transaction's begin until its precommit has returned. A sink
    /// has one for each lane if the next epoch must not overtake a precommit.
    fn epoch_lock(&self, _lane: Lane) -> Option<Arc<tokio::sync::Mutex<()>>> {
        None
    }

    /// Returns this sink as a [`DeferredSink`], if its plugin only sends. The pipeline then uses it
    /// through an adapter.
    fn deferred(self: Arc<Self>) -> Option<Arc<dyn DeferredSink>> {
        None
    }

    /// The idempotency key and the number of records of the part at which the last commit of this
    /// transaction has failed, if this is the adapter of a deferred sink.
    fn waiting_part(&self, _transaction: &Label) -> Option<(String, u64)> {
        None
    }

    /// Where the sink's committers report the rows that the target refuses at a commit.
    fn refused_rows(&self) -> Option<&RefusedRowsInbox> {
        None
    }

    /// Asks the target for a sign that it has records of an earlier run. `mark` is the text that all
    /// labels of this pipeline and sink contain.
    async fn find_earlier_run(&self, _mark: &str) -> Result<Option<EarlierRunSign>, PluginError> {
        Ok(None)
    }

    /// The limits of a part, if this is the adapter of a deferred sink and a committer has opened.
    fn part_limits(&self) -> Option<PartLimits> {
        None
    }

    /// The server whose connections this sink shares with other sinks.
    fn server(&self) -> Option<Arc<Server>> {
        None
    }

    /// The name of the target's limit on open transactions, if this error says that it is reached.
    fn transaction_limit_in(&self, _error: &str) -> Option<String> {
        None
    }

    /// Tells all instances of the sink that the pipeline has delivered records to its target.
    fn note_filled(&self) {}

    /// The sink's entry in the pipeline's manifest, given an instance's profile.
    fn manifest(&self, profile: &Profile) -> SinkManifest;

    /// Opens an instance that writes one lane's records.
    async fn open_writer(&self, lane: Lane) -> Result<Writer, PluginError>;

    /// Opens an instance that writes the records of a lost transaction again.
    async fn open_writer_like(&self, lost: &PreparedHandle) -> Result<Writer, PluginError> {
        self.open_writer(lost.transaction.lane).await
    }

    /// Opens an instance that commits and aborts.
    async fn open_committer(&self) -> Result<Committer, PluginError>;

    /// Changes the sink's table for a migration. `schemas` are the previous one, if it is known,
    /// and the new one. Only a sink whose profile says that it keeps a copy gets this call.
    async fn migrate(
        &self,
        _schemas: Vec<Arc<Schema>>,
        _request: Request,
    ) -> Result<Outcome, PluginError> {
        Ok(Outcome::Applied(Applied::default()))
    }

    /// Fails if nothing listens at the target's address. This check is separate because a committer
    /// may open without contacting the target.
    async fn try_address(&self, _target: &str) -> Result<(), PluginError> {
        Ok(())
    }
}

/// A sink whose plugin only sends decided records. The pipeline opens no writer or committer of
/// that plugin.
#[async_trait]
pub trait DeferredSink: Sink {
    /// The plugin's name, for messages.
    fn plugin_name(&self) -> &str;

    /// The setup that a writer of this lane would get.
    fn open_request(&self, lane: Lane) -> OpenRequest;

    /// Opens the plugin as a probe, to check that its target responds.
    async fn reach(&self) -> Result<(), PluginError>;

    /// Opens an instance that sends parts.
    async fn open_sender(&self) -> Result<Sender, PluginError>;
}
