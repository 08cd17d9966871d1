//! A pipeline's view of its source and sinks. The code that builds a host implements these traits.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use weir_protocol::{Lane, LedgerId, PreparedHandle, SinkId, SinkManifest};
use weir_records::source::{Source, SourceError};
use weir_records::{Committer, Input, PluginError, Profile, Writer};
use weir_steps::Inputs;

use crate::base::clock::WallClock;
use crate::writing::deferred::{DeferredSink, Folder, PartLimits};
use crate::writing::window::StateStore;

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

    /// Whether a host on another machine may use the same ledger, and find other files in that place.
    fn state_may_be_elsewhere(&self) -> bool {
        false
    }

    /// The place of its spools, which a deferred sink needs. No other pipeline or ledger uses it.
    fn spool_folder(&self, _ledger: LedgerId) -> Option<Arc<dyn Folder>> {
        None
    }

    /// The endpoints of the pipeline that delivers a queue: only the queue's sink, and that of dead letters.
    /// `None` if it lacks that sink.
    fn for_queue(&self, _source: crate::ports::queue::QueueSource) -> Option<Arc<dyn Endpoints>> {
        None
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

    /// Whether its plugin exports a timer. Known without opening an instance.
    fn exports_timer(&self) -> bool {
        false
    }

    /// Whether it ignores the numbers of records, so that a batch may have gaps.
    fn takes_gaps(&self) -> bool {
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
