//! Presents a WebAssembly plugin, with its config and grants, as a sink of a pipeline.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use async_trait::async_trait;
use tokio::net::{TcpStream, lookup_host};
use weir_config::SinkConfig;
use weir_config::hints::Hint as _;
use weir_config::reach::Reach;
use weir_engine::{EarlierRunSearch, Grants, HostPort, Plugin, Probed, TableFacts};
use weir_pipeline::deferred::DeferredSink;
use weir_pipeline::server::{Connections, Server};
use weir_pipeline::settings::DEAD_LETTER_SINK;
use weir_pipeline::{Sink, dead_letters, queue};
use weir_protocol::{Delivery, Lane, PipelineId, SinkId, SinkManifest};
use weir_records::migration::{CopyState, Outcome, Request};
use weir_records::schema::Schema;
use weir_records::sink::findings::{EarlierRunSign, RefusedRowsInbox};
use weir_records::{
    Arrival, Call, Committer, Guarantee, Input, OpenRequest, PluginError, Profile, Sender, Writer,
    codes,
};
use weir_steps::Inputs;

use super::ConfiguredPipeline;
use crate::servers::{self, TransactionLimitHint};

/// The timeout of the TCP connection that tests whether a target can be reached.
const CONNECT_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(10);

/// A plugin with the settings needed to open an instance.
pub struct PluginSink {
    pipeline: PipelineId,
    pub(crate) id: SinkId,
    plugin: Plugin,
    config: SinkConfig,
    input: Input,
    lanes: u32,
    takes_dead_letters: bool,
    is_replay: bool,
    /// Why records with the same key may arrive out of order, if that can happen.
    missing_order: Option<String>,
    /// Whether a plugin instance has already been told about `missing_order`.
    has_warned: AtomicBool,
    /// Whether the target table has received records. The plugin's instances share this flag.
    has_filled: Arc<AtomicBool>,
    refused_rows: Option<Arc<RefusedRowsInbox>>,
    /// The schema of dead letters, if this sink takes them and creates its own table.
    fixed_schema: Option<Arc<Schema>>,
    /// The database server whose connections this sink shares with other sinks.
    server: Option<Arc<Server>>,
    /// One lock per lane, for a plugin that must finish each epoch before it begins the next.
    epoch_locks: std::sync::Mutex<BTreeMap<Lane, Arc<tokio::sync::Mutex<()>>>>,
}

impl ConfiguredPipeline {
    /// Why this pipeline may deliver the records of a key out of order, or `None` if it keeps their
    /// order.
    fn missing_order(&self) -> Option<String> {
        if self.queue.is_some() {
            return Some("a replayed dead letter arrives after newer records".to_owned());
        }
        self.config
            .source
            .kind()
            .missing_order(self.config.settings.lanes)
    }

    /// Builds the sink `id` of this pipeline. Returns `None` if its plugin is not loaded, which a
    /// checked configuration rules out.
    pub fn sink(&self, id: SinkId, config: &SinkConfig, inputs: &Inputs) -> Option<PluginSink> {
        let takes_dead_letters = id.as_str() == DEAD_LETTER_SINK;
        let queue = self.queue.as_ref().map(|source| &source.queue);
        let gets_letters = takes_dead_letters || queue.is_some_and(queue::has_late_letters);
        let settings = &self.config.settings;
        let takes_late = settings
            .steps
            .window
            .as_ref()
            .is_some_and(|window| window.late.as_ref() == Some(&id));
        let input = if takes_late {
            &inputs.window
        } else {
            &inputs.sinks
        };
        // Order does not matter for a window's rows, which one lane writes, or for dead letters,
        // which never replace each other.
        let needs_order = !gets_letters && settings.steps.window.is_none();
        let server = servers::address(config, &self.plugins).map(|address| servers::at(&address));
        if let Some((server, loads)) = server.as_ref().zip(servers::loads(config, &self.plugins)) {
            server.spares(loads);
        }
        let has_filled = Arc::<AtomicBool>::default();
        // Under at-most-once, a commit is never repeated, so the sink would not get an answer.
        let refused_rows =
            (settings.delivery != Delivery::AtMostOnce).then(Arc::<RefusedRowsInbox>::default);
        let fixed_schema =
            (gets_letters && config.creates_table()).then(|| Arc::new(dead_letters::schema()));
        let plugin = self.plugins.get(&config.plugin)?.with_table(TableFacts {
            declared: fixed_schema
                .as_deref()
                .cloned()
                .unwrap_or_else(|| settings.steps.declared_for(&id)),
            first_records: Vec::new(),
            separator: self.config.source.kind().separator(&self.source_state),
            has_filled: has_filled.clone(),
            wanted_connections: server.as_ref().map_or(0, |server| server.wanted()),
            refused_rows: refused_rows.clone(),
            earlier_run: None,
            ddl_lock: Arc::default(),
            version: config
                .version_offer(self.config.source.kind())
                .filter(|_| !gets_letters),
        });
        let plugin = match &fixed_schema {
            Some(schema) => plugin.with_schemas(vec![schema.clone()]),
            None if self.has_types() && !gets_letters => plugin.with_schemas(Vec::new()),
            None => plugin,
        };
        Some(PluginSink {
            server,
            fixed_schema,
            has_filled,
            refused_rows,
            epoch_locks: Default::default(),
            pipeline: self.id.clone(),
            id,
            plugin,
            config: config.clone(),
            input: if takes_dead_letters {
                dead_letters::input()
            } else {
                input.clone()
            },
            lanes: settings.all_lanes(),
            takes_dead_letters,
            missing_order: if needs_order {
                self.missing_order()
            } else {
                None
            },
            // The rows of a fix precede all later events, so they cannot undo one.
            is_replay: !gets_letters
                && self
                    .queue
                    .iter()
                    .any(|source| !queue::has_fixed_rows(&source.queue)),
            has_warned: AtomicBool::new(false),
        })
    }
}

impl PluginSink {
    /// Checks that the target would accept this sink's records. Writes nothing.
    pub async fn probe(&self) -> Result<Profile, PluginError> {
        Ok(self.plan(Vec::new(), Vec::new()).await?.profile)
    }

    /// Probes the target, and also returns the statements that records with the `next` schemas
    /// would cause, and which of `first_records` the sink would reject.
    pub(crate) async fn plan(
        &self,
        next: Vec<Arc<Schema>>,
        first_records: Vec<Vec<u8>>,
    ) -> Result<Probed, PluginError> {
        let plugin = if next.is_empty() {
            self.plugin.clone()
        } else {
            self.plugin.with_schemas(next)
        };
        let plugin = plugin.with_first_records(first_records);
        let request = self.writer_request(Lane(0));
        plugin
            .plan(&request, &self.config.grants, &self.config.limits)
            .await
    }

    /// Finds out whether the sink keeps a copy, and how to move its table aside under a name that
    /// ends in `suffix`. Writes nothing.
    pub async fn copy_state(&self, suffix: &str) -> Result<CopyState, PluginError> {
        let access = (&self.config.grants, &self.config.limits);
        self.plugin
            .copy_state(&self.request(Lane(0)), access, suffix)
            .await
    }

    /// Opens an instance that reads the table back, or returns `None` if the sink cannot do that.
    pub async fn open_reader(&self) -> Result<Option<weir_engine::TableReader>, PluginError> {
        let access = (&self.config.grants, &self.config.limits);
        self.plugin
            .open_reader(&self.request(Lane(0)), access)
            .await
    }

    /// Gets the profile without any grants, so the plugin cannot reach its target. Fails if the
    /// plugin tries to.
    pub(crate) async fn profile_offline(&self) -> Result<Profile, PluginError> {
        self.profile_with(&Grants {
            is_offline: true,
            ..Grants::default()
        })
        .await
    }

    /// Gets the profile without network access, and with read-only access to the granted folders.
    pub(crate) async fn open_without_network(&self) -> Result<Profile, PluginError> {
        let mut grants = Grants {
            http: Vec::new(),
            http_ranges: Vec::new(),
            tcp: Vec::new(),
            is_offline: true,
            ..self.config.grants.clone()
        };
        for folder in &mut grants.folders {
            folder.write = false;
        }
        self.profile_with(&grants).await
    }

    async fn committer_with(&self, grants: &Grants) -> Result<Committer, PluginError> {
        self.plugin
            .only_to_commit()
            .open_committer(&self.request(Lane(0)), grants, &self.config.limits)
            .await
    }

    async fn profile_with(&self, grants: &Grants) -> Result<Profile, PluginError> {
        let committer = self.committer_with(grants).await?;
        let profile = committer.profile().clone();
        committer.close().await?;
        Ok(profile)
    }

    /// The addresses at which to test whether the target can be reached: the granted addresses that
    /// the sink's config names. If the plugin's schema marks no key as an address, all granted
    /// addresses count, provided that one of them occurs in the name `target`.
    fn addresses(&self, target: &str) -> Vec<HostPort> {
        let Grants { http, tcp, .. } = &self.config.grants;
        let Some(reach) = Reach::of(&self.plugin) else {
            let exact: Option<Vec<HostPort>> =
                tcp.iter().map(weir_engine::TcpGrant::exact).collect();
            let is_named = |address: &HostPort| {
                ["//", "@", " "].iter().any(|before| {
                    format!("@{target}").contains(&format!("{before}{}", address.host))
                })
            };
            let all = exact
                .map(|tcp| [tcp, http.clone()].concat())
                .unwrap_or_default();
            return if all.iter().any(is_named) {
                all
            } else {
                Vec::new()
            };
        };
        reach
            .http_servers(&self.config.config())
            .into_iter()
            .filter(|address| self.config.grants.allows_http(&address.host, address.port))
            .collect()
    }

    /// Waits until the shared database server can spare a connection for opening an instance.
    async fn admit_open(&self) -> Connections {
        self.server.as_ref()?.admit_call().await
    }

    /// The request that opens a writer. Only the first instance is told about `missing_order`, so
    /// that the sink warns once.
    fn writer_request(&self, lane: Lane) -> OpenRequest {
        let mut request = self.request(lane);
        if self.missing_order.is_some() && !self.has_warned.swap(true, Ordering::Relaxed) {
            request.arrival.unordered = self.missing_order.clone();
        }
        request
    }

    fn request(&self, lane: Lane) -> OpenRequest {
        OpenRequest {
            pipeline: self.pipeline.clone(),
            sink: self.id.clone(),
            lane,
            // A repair can use a lane that the pipeline no longer has.
            lanes: self.lanes.max(lane.0.saturating_add(1)),
            input: self.input.clone(),
            config_json: self.config.config_json.clone(),
            arrival: Arrival {
                replay: self.is_replay,
                ..Arrival::default()
            },
        }
    }
}

#[async_trait]
impl Sink for PluginSink {
    fn id(&self) -> &SinkId {
        &self.id
    }

    fn takes_dead_letters(&self) -> bool {
        self.takes_dead_letters
    }

    fn written_format(&self) -> &str {
        self.plugin.description().written_format()
    }

    fn shows_at_once(&self) -> bool {
        self.plugin.description().guarantee == Guarantee::AtLeastOnce
    }

    fn is_idempotent(&self) -> bool {
        self.plugin.description().guarantee == Guarantee::Idempotent
    }

    fn fixed_schema(&self) -> Option<Arc<Schema>> {
        self.fixed_schema.clone()
    }

    fn exports_timer(&self) -> bool {
        self.plugin.exports_timer()
    }

    fn epoch_lock(&self, lane: Lane) -> Option<Arc<tokio::sync::Mutex<()>>> {
        let mut locks = self
            .epoch_locks
            .lock()
            .unwrap_or_else(std::sync::PoisonError::into_inner);
        self.plugin
            .needs_ordered_epochs()
            .then(|| locks.entry(lane).or_default().clone())
    }

    fn deferred(self: Arc<Self>) -> Option<Arc<dyn DeferredSink>> {
        if self.plugin.is_deferred() {
            Some(self)
        } else {
            None
        }
    }

    fn server(&self) -> Option<Arc<Server>> {
        self.server.clone()
    }

    fn transaction_limit_in(&self, error: &str) -> Option<String> {
        let hint = TransactionLimitHint::of(&self.plugin)?;
        error.contains(&hint.error).then_some(hint.name)
    }

    fn refused_rows(&self) -> Option<&RefusedRowsInbox> {
        self.refused_rows.as_deref()
    }

    async fn find_earlier_run(&self, mark: &str) -> Result<Option<EarlierRunSign>, PluginError> {
        if !self.plugin.finds_earlier_runs() {
            return Ok(None);
        }
        let _connection = self.admit_open().await;
        let search = Arc::new(EarlierRunSearch {
            label_mark: mark.to_owned(),
            ..EarlierRunSearch::default()
        });
        let plugin = self.plugin.only_to_commit().searching(search.clone());
        let request = self.request(Lane(0));
        let SinkConfig { grants, limits, .. } = &self.config;
        if plugin.is_deferred() {
            let sender = plugin.open_sender(&request, grants, limits).await?;
            sender.close().await?;
        } else {
            let committer = plugin.open_committer(&request, grants, limits).await?;
            committer.close().await?;
        }
        Ok(search.sign.get().cloned())
    }

    fn note_filled(&self) {
        self.has_filled.store(true, Ordering::Relaxed);
    }

    fn manifest(&self, profile: &Profile) -> SinkManifest {
        SinkManifest {
            dead_letters: self.takes_dead_letters,
            ..weir_config::sink_manifest(&self.id, &self.plugin, &self.config, profile)
        }
    }

    async fn open_writer(&self, lane: Lane) -> Result<Writer, PluginError> {
        let _connection = self.admit_open().await;
        self.plugin
            .open_writer(
                &self.writer_request(lane),
                &self.config.grants,
                &self.config.limits,
            )
            .await
    }

    async fn migrate(
        &self,
        schemas: Vec<Arc<Schema>>,
        request: Request,
    ) -> Result<Outcome, PluginError> {
        let _connection = self.admit_open().await;
        let access = (&self.config.grants, &self.config.limits);
        self.plugin
            .migrate(&self.request(Lane(0)), access, schemas, request)
            .await
    }

    async fn try_address(&self, target: &str) -> Result<(), PluginError> {
        let mut failure = None;
        for address in self.addresses(target) {
            match tokio::time::timeout(CONNECT_TIMEOUT, connect(&address))
                .await
                .unwrap_or_else(|late| Err(late.into()))
            {
                Ok(()) => return Ok(()),
                Err(error) => failure = Some(format!("{address} cannot be reached: {error}")),
            }
        }
        failure.map_or(Ok(()), |message| {
            Err(PluginError::new(
                self.plugin.name(),
                Call::Open,
                codes::PLUGIN_UNAVAILABLE,
                message,
            ))
        })
    }

    async fn open_committer(&self) -> Result<Committer, PluginError> {
        let _connection = self.admit_open().await;
        let committer = self.committer_with(&self.config.grants).await?;
        if let Some(server) = &self.server {
            server.spares(
                committer
                    .profile()
                    .table
                    .connections
                    .unwrap_or(u16::MAX.into()),
            );
        }
        Ok(committer)
    }
}

#[async_trait]
impl DeferredSink for PluginSink {
    fn plugin_name(&self) -> &str {
        self.plugin.name()
    }

    fn open_request(&self, lane: Lane) -> OpenRequest {
        self.request(lane)
    }

    async fn reach(&self) -> Result<(), PluginError> {
        self.probe().await.map(drop)
    }

    async fn open_sender(&self) -> Result<Sender, PluginError> {
        self.plugin
            .open_sender(
                &self.writer_request(Lane(0)),
                &self.config.grants,
                &self.config.limits,
            )
            .await
    }
}

/// Opens and drops a TCP connection. All IP addresses of the host are tried at once, because one of
/// them may never answer.
async fn connect(HostPort { host, port }: &HostPort) -> std::io::Result<()> {
    let attempts: Vec<_> = lookup_host((host.as_str(), *port))
        .await?
        .map(|address| Box::pin(TcpStream::connect(address)))
        .collect();
    if attempts.is_empty() {
        Ok(())
    } else {
        futures_util::future::select_ok(attempts).await.map(drop)
    }
}
