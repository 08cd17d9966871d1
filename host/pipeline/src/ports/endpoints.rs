//! A pipeline's view of its source and sinks. The code that builds a host implements these traits.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use weir_protocol::{Lane, LedgerId, PipelineId, PreparedHandle, SinkId, SinkManifest};
use weir_records::schema::Schema;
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

/// One source, its sinks, and its settings.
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
pub trait Endpoints: Send + Sync {
    /// The source, with nothing opened yet.
    fn source(&self) -> Result<Box<dyn Source>, SourceError>;

    /// The input format, as far as it is known without reading.
    fn input(&self) -> Input;

    /// Every sink for these formats, including the dead-letter sink.
    fn sinks(&self, inputs: &Inputs) -> BTreeMap<SinkId, Arc<dyn Sink>>;

    /// The place of a window's files. No other pipeline or ledger uses it.
    fn state_store(&self, ledger: LedgerId) -> Arc<dyn StateStore>;

    /// Whether a host on another machine may use the same ledger, and find other files in that
    /// place.
    fn state_may_be_elsewhere(&self) -> bool {
        false
    }

    /// The place of its spools, which a deferred sink needs. No other pipeline or ledger uses it.
    fn spool_folder(&self, _ledger: LedgerId) -> Option<Arc<dyn Folder>> {
        None
    }

    /// The endpoints of the pipeline that delivers a queue: only the queue's sink, and that of dead
    /// letters. `None` if it lacks that sink.
    fn for_queue(&self, _source: QueueSource) -> Option<Arc<dyn Endpoints>> {
        None
    }

    /// For the pipeline that delivers a queue: the one whose records these are.
    fn replayed_pipeline(&self) -> Option<&PipelineId> {
        None
    }

    /// The other pipelines that might give its ids to other records in one of its sinks.
    fn rivals(&self) -> &[PipelineId] {
        &[]
    }

    /// The clock that limits a window's time.
    fn wall_clock(&self) -> Arc<dyn WallClock>;
}

/// One sink of a pipeline. It opens instances, all under the same configuration.
#[async_trait]
pub trait Sink: Send + Sync {
    /// Its name.
    fn id(&self) -> &SinkId;

    /// Whether it gets the dead letters, and nothing else.
    fn takes_dead_letters(&self) -> bool;

    /// The format of the handles that its writers prepare.
    fn written_format(&self) -> &str;

    /// Whether its target shows records as soon as they are written.
    fn shows_at_once(&self) -> bool;

    /// Whether its target stores each record under its id, also before the decision.
    fn is_idempotent(&self) -> bool {
        false
    }

    /// The columns of all its records, whatever the source says. A sink that creates a table for
    /// dead letters has some.
    fn fixed_schema(&self) -> Option<Arc<Schema>> {
        None
    }

    /// Whether its plugin exports a timer. Known without opening an instance.
    fn exports_timer(&self) -> bool {
        false
    }

    /// A lock that a lane holds from a transaction's begin until its precommit has returned. A sink
    /// has one for each lane if the next epoch must not overtake a precommit.
    fn epoch_lock(&self, _lane: Lane) -> Option<Arc<tokio::sync::Mutex<()>>> {
        None
    }

    /// Itself, if its plugin only sends. The pipeline then uses it through an adapter.
    fn deferred(self: Arc<Self>) -> Option<Arc<dyn DeferredSink>> {
        None
    }

    /// The limits of such an adapter's parts, once a committer has opened.
    fn part_limits(&self) -> Option<PartLimits> {
        None
    }

    /// The server whose connections it shares with other sinks.
    fn server(&self) -> Option<Arc<Server>> {
        None
    }

    /// Tells all its instances that the ledger has delivered records to its target.
    fn note_filled(&self) {}

    /// Its entry in the pipeline's manifest, given an instance's profile.
    fn manifest(&self, profile: &Profile) -> SinkManifest;

    /// An instance that writes one lane's records.
    async fn open_writer(&self, lane: Lane) -> Result<Writer, PluginError>;

    /// An instance that writes the records of a lost transaction again.
    async fn open_writer_like(&self, lost: &PreparedHandle) -> Result<Writer, PluginError> {
        self.open_writer(lost.transaction.lane).await
    }

    /// An instance that commits and aborts.
    async fn open_committer(&self) -> Result<Committer, PluginError>;

    /// Fails if nothing listens at its target's address. A committer may open without any contact.
    async fn try_address(&self, _target: &str) -> Result<(), PluginError> {
        Ok(())
    }
}

/// A sink whose plugin only sends. The pipeline opens no writer or committer of it.
#[async_trait]
pub trait DeferredSink: Sink {
    /// The plugin's name, for messages.
    fn plugin_name(&self) -> &str;

    /// The setup that a writer of this lane would get.
    fn open_request(&self, lane: Lane) -> OpenRequest;

    /// Where refused parts go, if the user allows that.
    fn set_aside(&self) -> Option<SetAside>;

    /// Opens the plugin as a probe.
    async fn reach(&self) -> Result<(), PluginError>;

    /// An instance that sends parts.
    async fn open_sender(&self) -> Result<Sender, PluginError>;
}

/// Where a sink's refused parts go.
#[derive(Clone)]
pub struct SetAside {
    /// It gets one file for each part, named after its key.
    pub folder: Arc<dyn Folder>,
    /// With so many files in the folder, a refused part waits.
    pub at_most: u64,
}
