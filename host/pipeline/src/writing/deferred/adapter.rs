//! The adapter that the pipeline uses in place of a deferred sink.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use async_trait::async_trait;
use weir_protocol::{Epoch, Label, Lane, LedgerId, PreparedHandle, SinkId, SinkManifest};
use weir_records::migration::{Outcome, Request};
use weir_records::schema::{Schema, TableWishes, Wanted};
use weir_records::sink::PARTS_FORMAT;
use weir_records::sink::findings::EarlierRunSign;
use weir_records::{Call, Cause, Committer, PluginError, Profile, Sender, Writer};

use super::committer::HostServices;
use super::instance::AdapterInstance;
use super::ledger_notes::{LedgerNotes, write_error};
use super::spool::{PartRules, SpoolHandle};
use super::{CommitterSetup, DeferredSink, Keys, NoteCache, PartLimits, SpoolCommitter};
use crate::base::clock::Age;
use crate::base::lease::Lease;

use crate::base::mutex::Mutex;
use crate::base::stop::Stop;
use crate::effects::spools::Spools;
use crate::ports::endpoints::Sink;
use crate::ports::server::Server;
use crate::status::progress::Publisher;
use crate::writing::dead_letters::late::LateLetterStore;

/// The resources of a generation that the adapters of its deferred sinks need.
pub(crate) struct AdapterSetup {
    pub(crate) ledger: LedgerId,
    pub(crate) lease: Lease,
    pub(crate) progress: Publisher,
    pub(crate) notes: Arc<NoteCache>,
    /// The ages of the decisions of earlier generations. They are set once this generation is
    /// raised.
    pub(crate) decided: Arc<OnceLock<BTreeMap<Epoch, Age>>>,
    pub(crate) spools: Option<Arc<Spools>>,
    /// Whether a lane's records reach the sinks in the order of their splits.
    pub(crate) keeps_order: bool,
    pub(crate) letters: LateLetterStore,
}

/// Replaces each deferred sink in `sinks` with an adapter.
pub(crate) fn adapt(
    sinks: &mut BTreeMap<SinkId, Arc<dyn Sink>>,
    adapter_setup: &AdapterSetup,
) -> Result<(), Stop> {
    for (id, place) in sinks {
        let Some(sink) = Arc::clone(place).deferred() else {
            continue;
        };
        let spools = adapter_setup
            .spools
            .clone()
            .ok_or_else(|| Stop::internal(format!("sink {id} has no spool folder")))?;
        let pipeline = adapter_setup.progress.pipeline();
        let notes = LedgerNotes {
            cache: adapter_setup.notes.clone(),
            decided: adapter_setup.decided.clone(),
            begun: Mutex::default(),
        };
        let mut committer = SpoolCommitter::new(CommitterSetup {
            pipeline: pipeline.clone(),
            sink: id.clone(),
            plugin_name: sink.plugin_name().to_owned(),
            keys: Keys::new(&adapter_setup.ledger.to_string(), pipeline, id),
            folder: spools.folder.clone(),
            notes: Arc::new(notes),
            set_aside: None,
        });
        committer.host = Some(HostServices {
            lease: adapter_setup.lease.clone(),
            progress: adapter_setup.progress.clone(),
            spools: spools.clone(),
            notes: adapter_setup.notes.clone(),
            letters: adapter_setup.letters.clone(),
        });
        *place = Arc::new(Adapter(Arc::new(AdapterState {
            committer,
            // Dead letters are first written by split and number, but a repair writes them in the
            // order of the slices. Their spools must therefore be sorted.
            keeps_order: adapter_setup.keeps_order && !sink.takes_dead_letters(),
            profile: OnceLock::new(),
            has_writers: AtomicBool::new(false),
            notes: adapter_setup.notes.clone(),
            spools,
            sink,
        })));
    }
    Ok(())
}

/// The state that all instances of one deferred sink share.
pub(super) struct AdapterState {
    pub(super) sink: Arc<dyn DeferredSink>,
    pub(super) spools: Arc<Spools>,
    pub(super) committer: SpoolCommitter,
    keeps_order: bool,
    has_writers: AtomicBool,
    /// The profile of the first sender. Writers take the limits from it.
    profile: OnceLock<Profile>,
    notes: Arc<NoteCache>,
}

impl AdapterState {
    /// Checks that the target responds, unless it has done so before. Decided records are owed to
    /// their target, so a wrong address must be detected before the first decision.
    async fn reach_once(&self) -> Result<(), PluginError> {
        let profile = self.sender_profile().await?;
        let target = self
            .committer
            .setup
            .keys
            .of_text(&self.sink.manifest(&profile).target);
        let is_first = !self.has_writers.swap(true, Ordering::Relaxed);
        if !self.notes.is_reached(&target) {
            self.sink.reach().await?;
            self.notes.add_reached(&target);
        } else if is_first && profile.table.follows {
            // Without new records, no `send` would notice that the table is gone.
            self.sink.reach().await.or_else(|error| {
                if error.known_cause() == Some(Cause::DataLost) {
                    Err(error)
                } else {
                    Ok(())
                }
            })?;
        }
        let synced = self.notes.sync().await.map_err(write_error);
        synced.map_err(|error| self.committer.error(Call::Open, error.code, error.message))
    }

    async fn open_sender(&self) -> Result<Sender, PluginError> {
        let sender = self.sink.open_sender().await?;
        self.profile.get_or_init(|| sender.profile().clone());
        Ok(sender)
    }

    async fn sender_profile(&self) -> Result<Profile, PluginError> {
        if let Some(known) = self.profile.get() {
            return Ok(known.clone());
        }
        let sender = self.open_sender().await?;
        let profile = sender.profile().clone();
        sender.close().await.map(|()| profile)
    }
}

struct Adapter(Arc<AdapterState>);

impl Adapter {
    /// Opens a writer of spools. It takes the part limits from the handle `lost` in a repair, and
    /// from the sink's profile otherwise.
    async fn writer(&self, lane: Lane, lost: Option<SpoolHandle>) -> Result<Writer, PluginError> {
        let mut profile = self.0.sender_profile().await?;
        // A repair must not add schema checks, which could refuse a record that the first attempt
        // may have sent.
        if profile.schemas == Wanted::Values && lost.is_some_and(|lost| !lost.has_schemas) {
            profile.schemas = Wanted::Nothing;
        }
        let cut = lost.map(|lost| lost.cut).unwrap_or(PartRules {
            limits: PartLimits::of(&profile),
            keeps_order: self.0.keeps_order,
            has_first_rules: false,
        });
        let request = self.0.sink.open_request(lane);
        let instance = AdapterInstance::writer(self.0.clone(), request.input.clone(), cut);
        Ok(Writer::new(
            Box::new(instance),
            presented(&profile),
            &request,
        ))
    }
}

#[async_trait]
impl Sink for Adapter {
    fn id(&self) -> &SinkId {
        self.0.sink.id()
    }

    fn takes_dead_letters(&self) -> bool {
        self.0.sink.takes_dead_letters()
    }

    fn written_format(&self) -> &str {
        PARTS_FORMAT
    }

    fn shows_at_once(&self) -> bool {
        false
    }

    async fn find_earlier_run(&self, mark: &str) -> Result<Option<EarlierRunSign>, PluginError> {
        self.0.sink.find_earlier_run(mark).await
    }

    fn waiting_part(&self, transaction: &Label) -> Option<(String, u64)> {
        self.0.committer.waiting_part(transaction)
    }

    fn part_limits(&self) -> Option<PartLimits> {
        self.0.profile.get().map(PartLimits::of)
    }

    fn fixed_schema(&self) -> Option<Arc<Schema>> {
        self.0.sink.fixed_schema()
    }

    /// Only a writing sink reports a server's spare connections, so a deferred one needs a hint.
    fn server(&self) -> Option<Arc<Server>> {
        let server = self.0.sink.server();
        server.filter(|server| server.knows_spare_connections())
    }

    fn note_filled(&self) {
        self.0.sink.note_filled();
    }

    fn manifest(&self, profile: &Profile) -> SinkManifest {
        SinkManifest {
            handle_formats: vec![PARTS_FORMAT.to_owned()],
            ..self.0.sink.manifest(profile)
        }
    }

    async fn open_writer(&self, lane: Lane) -> Result<Writer, PluginError> {
        self.0.reach_once().await?;
        self.writer(lane, None).await
    }

    /// Opens a writer with the part limits of the lost transaction. Other limits would give parts
    /// with other keys, and so duplicate the records that were already sent.
    async fn open_writer_like(&self, lost: &PreparedHandle) -> Result<Writer, PluginError> {
        let handle = if lost.is_spooled() {
            SpoolHandle::read(&lost.handle)
        } else {
            None
        };
        self.writer(lost.transaction.lane, handle).await
    }

    #[expect(
        clippy::disallowed_methods,
        reason = "the adapter only passes the effect on"
    )]
    async fn migrate(
        &self,
        schemas: Vec<Arc<Schema>>,
        request: Request,
    ) -> Result<Outcome, PluginError> {
        self.0.sink.migrate(schemas, request).await
    }

    async fn open_committer(&self) -> Result<Committer, PluginError> {
        let sender = self.0.open_sender().await?;
        let profile = presented(sender.profile());
        let request = self.0.sink.open_request(Lane(0));
        Ok(Committer::new(
            Box::new(AdapterInstance::committer(self.0.clone(), sender)),
            profile,
            &request,
            vec![PARTS_FORMAT.to_owned()],
        ))
    }
}

/// The profile that the adapter shows to the pipeline. A spool takes batches of any size with the
/// columns that they have, and never expires.
pub fn presented(sender: &Profile) -> Profile {
    Profile {
        ends: true,
        gaps: true,
        keys: false,
        timestamps: false,
        headers: false,
        max_batch_bytes: None,
        max_batch_records: None,
        prepared_lifetime: None,
        settle_ms: 0,
        table: TableWishes {
            headers: false,
            ..sender.table
        },
        ..sender.clone()
    }
}
