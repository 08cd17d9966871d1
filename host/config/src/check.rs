//! Turns the file's text into a checked [`Config`], or reports all its errors.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use weir_ledger::PostgresUrl;
use weir_pipeline::Settings;
use weir_pipeline::lease::SHORTEST_LEASE_PERIOD;
use weir_pipeline::settings::{CheckpointConfig, DEAD_LETTER_SINK, RestartConfig};
use weir_protocol::{Abandoned, Code, Delivery, Epoch, Hash, PipelineId, SinkId};
use weir_sources::Contradiction;

use super::catalog::{Catalog, PluginFacts};
use super::node::{Node, Place, Segment, descend, path_text};
use super::raw;
use super::report::{ConfigError, Report};
use super::schema::{Owner, Schema, file_schema};
use super::steps::{self, StepsReader};
use super::variables::{Variables, resolve, secret_files};
use super::{
    Config, LeaseConfig, LedgerConfig, PipelineConfig, SinkConfig, SourceConfig, changes, each,
    own_output, passwords, short_source, sinks, yaml,
};
use crate::codes;

/// The maximum size of a configuration file.
const MAX_FILE_BYTES: u64 = 1024 * 1024;

/// A configuration file that is parsed but not yet fully checked, with the errors found so far.
#[derive(Clone, Debug)]
pub struct Draft {
    /// The path of the file, as error messages show it.
    file: PathBuf,
    /// The absolute path of the folder at which relative paths start.
    pub(super) folder: PathBuf,
    /// The file's text, from which error messages quote.
    pub(super) text: String,
    /// The parsed file, with `each` and variables expanded.
    pub(super) root: Node,
    pub(super) errors: Vec<ConfigError>,
    /// The files that the configuration reads with `${file:PATH}`.
    secret_files: Vec<PathBuf>,
}

impl Draft {
    /// Reads a file. Fails only if it cannot be read or parsed; [`Draft::check`] reports invalid
    /// values.
    pub fn read(file: &Path, variables: &dyn Variables) -> Result<Self, Report> {
        let (folder, text) = read_text(file, "`weir init` writes")?;
        Self::from_text(file, folder, text, variables)
    }

    /// Parses the text of a file. Relative paths start at `folder`.
    pub(crate) fn from_text(
        file: &Path,
        folder: PathBuf,
        text: String,
        variables: &dyn Variables,
    ) -> Result<Self, Report> {
        Self::by_schema(file, folder, text, variables, &file_schema())
    }

    /// Parses a text, expands it, and validates it against `schema`. The file of `weir verify` and
    /// a worker's options have their own schemas.
    pub(super) fn by_schema(
        file: &Path,
        folder: PathBuf,
        text: String,
        variables: &dyn Variables,
        schema: &serde_json::Value,
    ) -> Result<Self, Report> {
        let mut errors = Vec::new();
        let Some(mut root) = yaml::parse(&text, &mut errors) else {
            return Err(Report::new(file, &text, errors));
        };
        short_source::expand(&mut root);
        each::expand(&mut root, &mut errors);
        let secret_files = secret_files(&root)
            .into_iter()
            .map(|path| folder.join(path))
            .collect();
        resolve(&mut root, variables, &folder, &mut Vec::new(), &mut errors);
        passwords::register(&root);
        match Schema::new(schema) {
            Ok(schema) => errors.extend(schema.check(Owner::File, &text, &mut root, &[])),
            Err(error) => errors.push(ConfigError {
                code: codes::INTERNAL,
                message: format!("the schema of the configuration is broken: {error}"),
                help: "report it; this is a bug".to_owned(),
                place: None,
                path: String::new(),
            }),
        }
        Ok(Self {
            file: file.to_owned(),
            folder,
            text,
            root,
            errors,
            secret_files,
        })
    }

    /// The absolute path of the plugin folder. `None` if the value of `plugins` is invalid.
    pub fn plugins_folder(&self) -> Option<PathBuf> {
        match self.root.get("plugins") {
            Some(node) if node.unresolved() => None,
            Some(node) => node.text().map(|text| self.absolute(&text.text)),
            None => Some(self.absolute(raw::DEFAULT_PLUGINS)),
        }
    }

    /// Whether the file has the key `plugins`. If so, that folder must exist, because a built-in
    /// sink must not silently replace the user's own.
    pub fn names_plugins_folder(&self) -> bool {
        self.root.get("plugins").is_some()
    }

    /// The names of the plugins that the sinks and dead-letter sinks of all pipelines use.
    pub fn plugins_used(&self) -> BTreeSet<String> {
        let pipelines = self
            .root
            .get("pipelines")
            .map(Node::entries)
            .unwrap_or_default();
        let sinks = pipelines
            .iter()
            .filter_map(|pipeline| pipeline.node.get("sinks"))
            .flat_map(Node::entries)
            .map(|sink| &sink.node);
        let dead_letter_sinks = pipelines
            .iter()
            .filter_map(|pipeline| pipeline.node.get("dead_letter"));
        sinks
            .chain(dead_letter_sinks)
            .filter_map(|sink| sink.get("plugin"))
            .filter_map(|node| node.text())
            .map(|text| text.text.clone())
            .collect()
    }

    /// The names of the plugins that the steps of all pipelines need.
    pub fn step_plugins_used(&self) -> BTreeSet<String> {
        self.pipeline_names()
            .iter()
            .flat_map(|pipeline| self.step_plugins_of(pipeline))
            .collect()
    }

    /// The names of the plugins that one pipeline's steps need.
    pub fn step_plugins_of(&self, pipeline: &str) -> BTreeSet<String> {
        let all = self
            .root
            .get("pipelines")
            .and_then(|pipelines| pipelines.get(pipeline)?.get("steps"))
            .into_iter()
            .flat_map(Node::list);
        all.filter_map(steps::plugin_name)
            .map(str::to_owned)
            .collect()
    }

    /// The other files on which the configuration depends: its secret files, and the path of each
    /// used plugin in the plugin folder. Such a path need not exist, because the plugin may be
    /// built in or missing.
    pub fn files_used(&self) -> Vec<PathBuf> {
        let mut files = self.secret_files.clone();
        if let Some(folder) = self.plugins_folder() {
            files.extend(
                (&self.plugins_used() | &self.step_plugins_used())
                    .iter()
                    .map(|name| folder.join(format!("{name}.wasm"))),
            );
        }
        files
    }

    /// Reads only the key `ledger`, for commands that need nothing else.
    pub fn ledger(mut self) -> Result<LedgerConfig, Report> {
        let ledger = self.read_ledger();
        let is_written = self.root.get("ledger").is_some();
        let Self {
            file, text, errors, ..
        } = self;
        ledger.ok_or_else(|| {
            let errors = errors
                .into_iter()
                .filter(|error| error.path == "ledger" || error.path.is_empty() || !is_written)
                .collect();
            Report::new(&file, &text, errors)
        })
    }

    /// Reads only the address of the admin server. Returns `Ok(None)` if the server is off.
    pub fn admin(mut self) -> Result<Option<SocketAddr>, Report> {
        let admin = self.read_admin();
        let Self {
            file, text, errors, ..
        } = self;
        let errors: Vec<_> = errors
            .into_iter()
            .filter(|error| error.path.starts_with("admin") || error.path.is_empty())
            .collect();
        if errors.is_empty() {
            Ok(admin)
        } else {
            Err(Report::new(&file, &text, errors))
        }
    }

    /// Turns the errors found so far into a report.
    pub fn report(self) -> Report {
        Report::new(&self.file, &self.text, self.errors)
    }

    /// Checks the whole file against the plugins in `catalog`. Of the plugins, only the steps are
    /// opened, and these have no grants.
    pub async fn check(mut self, catalog: &dyn Catalog) -> Result<Config, Report> {
        let ledger = self.read_ledger();
        let lease = self.read_lease();
        let plugins = self.read_plugins_folder();
        let admin = self.read_admin();
        let pipelines = self.read_pipelines(ledger.as_ref(), catalog).await;
        match (ledger, lease, plugins) {
            (Some(ledger), Some(lease), Some(plugins)) if self.errors.is_empty() => {
                let has_default_ledger = self.root.get("ledger").is_none();
                Ok(Config {
                    file: self.file,
                    folder: self.folder,
                    ledger,
                    has_default_ledger,
                    lease,
                    plugins,
                    admin,
                    pipelines,
                })
            }
            _ => Err(Report::new(&self.file, &self.text, self.errors)),
        }
    }

    fn read_ledger(&mut self) -> Option<LedgerConfig> {
        let at = [Segment::Key("ledger".to_owned())];
        // The default does not apply if the top level has an error, because an unknown key there
        // may be a misspelt `ledger`.
        let has_default =
            self.node(&at).is_none() && self.errors.iter().all(|error| error.path.contains('.'));
        let url = if has_default {
            raw::default_ledger()
        } else {
            self.section(&at)?
        };
        let shown = self.shown(&at);
        if url.starts_with("postgres://") || url.starts_with("postgresql://") {
            return match PostgresUrl::parse(&url) {
                Ok(url) => Some(LedgerConfig::Postgres { url }),
                Err(message) => {
                    let help = "write `postgres://USER@HOST/DATABASE`, with a password as \
                                `${VARIABLE}` after the user, or in `~/.pgpass`";
                    self.refuse(
                        &at,
                        codes::CONFIG_BAD_VALUE,
                        format!("the ledger's URL is invalid: {message}"),
                        help,
                    )
                }
            };
        }
        self.read_sqlite_ledger(&at, &url, &shown)
    }

    /// Reads a ledger URL that does not name PostgreSQL. `shown` is the URL as messages quote it.
    fn read_sqlite_ledger(
        &mut self,
        at: &[Segment],
        url: &str,
        shown: &str,
    ) -> Option<LedgerConfig> {
        let Some(path) = url
            .strip_prefix("sqlite://")
            .filter(|path| !path.is_empty() && *path != ":memory:" && !path.contains('?'))
        else {
            // A mistyped database URL may hold a password.
            let shown = if url.contains('@') || url.contains("password") {
                "this URL"
            } else {
                shown
            };
            return self.refuse(
                at,
                codes::CONFIG_BAD_VALUE,
                format!("{shown} is not a ledger"),
                "write `sqlite://` and the path of a file, without options, such as \
                 `sqlite://weir.db`, or `postgres://USER@HOST/DATABASE`",
            );
        };
        let path = self.absolute(path);
        if path.is_dir() {
            return self.refuse(
                at,
                codes::CONFIG_BAD_VALUE,
                format!("{shown} is a folder"),
                "name a file, such as `sqlite://weir.db`",
            );
        }
        let folder = path.parent().unwrap_or(&path);
        if !folder.is_dir() {
            let message = format!(
                "the folder of the ledger, {}, does not exist",
                self.shown_path(at, folder)
            );
            return self.refuse(
                at,
                codes::CONFIG_PATH_MISSING,
                message,
                "create the folder; the first run creates the file",
            );
        }
        Some(LedgerConfig::Sqlite { path })
    }

    fn read_lease(&mut self) -> Option<LeaseConfig> {
        let at = [Segment::Key("lease".to_owned())];
        let period = self.field(&at, "period", raw::Lease::default().period)?.0;
        if period < SHORTEST_LEASE_PERIOD {
            let message = "`period` is too short: a busy host would seem dead".to_owned();
            return self.refuse(
                &under(&at, "period"),
                codes::CONFIG_BAD_VALUE,
                message,
                "write at least `1s`",
            );
        }
        Some(LeaseConfig { period })
    }

    fn read_plugins_folder(&mut self) -> Option<PathBuf> {
        let folder = self.plugins_folder()?;
        if self.names_plugins_folder() && !folder.is_dir() {
            let at = [Segment::Key("plugins".to_owned())];
            let message = format!(
                "the folder of plugins, {}, does not exist",
                self.shown_path(&at, &folder)
            );
            let help = "create the folder or correct its path; remove the key `plugins` if you \
                        use only built-in sinks";
            return self.refuse(&at, codes::CONFIG_PATH_MISSING, message, help);
        }
        Some(folder)
    }

    fn read_admin(&mut self) -> Option<SocketAddr> {
        let at = [Segment::Key("admin".to_owned())];
        let (at, access) = match self.section(&at)? {
            raw::Admin::Address(listen) => (
                at.to_vec(),
                raw::AdminAccess {
                    listen,
                    remote: false,
                },
            ),
            raw::Admin::Full(access) => (under(&at, "listen"), access),
        };
        let shown = self.shown(&at);
        let Ok(address) = access.listen.parse::<SocketAddr>() else {
            let message = format!("{shown} is not an IP address with a port");
            return self.refuse(
                &at,
                codes::CONFIG_BAD_VALUE,
                message,
                "write both, such as `127.0.0.1:8077`",
            );
        };
        if !address.ip().is_loopback() && !access.remote {
            let message = format!(
                "other machines can reach {shown}, and the admin server has no authentication"
            );
            let help = "write `127.0.0.1` and a port. To let any client read the status and \
                        request checkpoints, write `{ listen: \"ADDRESS:PORT\", remote: true }`";
            return self.refuse(&at, codes::CONFIG_BAD_VALUE, message, help);
        }
        Some(address)
    }

    async fn read_pipelines(
        &mut self,
        ledger: Option<&LedgerConfig>,
        catalog: &dyn Catalog,
    ) -> BTreeMap<PipelineId, PipelineConfig> {
        let mut pipelines = BTreeMap::new();
        for name in keys(self.root.get("pipelines")) {
            let pipeline = self.read_pipeline(&name, ledger, catalog).await;
            // The schema check has already reported an invalid name.
            if let (Some(pipeline), Ok(id)) = (pipeline, PipelineId::try_from(name)) {
                pipelines.insert(id, pipeline);
            }
        }
        pipelines
    }

    /// Reads one pipeline. All keys are read before any `?`, so that every error is reported.
    async fn read_pipeline(
        &mut self,
        name: &str,
        ledger: Option<&LedgerConfig>,
        catalog: &dyn Catalog,
    ) -> Option<PipelineConfig> {
        let at = &[
            Segment::Key("pipelines".to_owned()),
            Segment::Key(name.to_owned()),
        ];
        let mut source = self.read_source(&under(at, "source"));
        own_output::check(self, at, source.as_mut(), catalog);
        let lanes = self.field(at, "lanes", 1);
        let checkpoint = self.read_checkpoint(&under(at, "checkpoint"));
        let restart = self.read_restart(&under(at, "restart"));
        let delivery = self
            .field(at, "delivery", raw::DeliveryName::default())
            .map(Delivery::from);
        let input = source.as_ref().map(|source| source.kind().input());
        // The steps are read before the sinks, because a sink's advice on `delivery` would be wrong
        // for a pipeline with a window.
        let (steps, step_plugins) = StepsReader {
            draft: self,
            catalog,
            pipeline: name,
            at,
            input,
        }
        .read()
        .await;
        let state = match ledger {
            Some(ledger) if steps.window.is_some() => self.read_state_place(at, ledger),
            _ => None,
        };
        let spool = ledger.and_then(|ledger| self.read_spool(at, ledger, catalog));
        let tests = self.field(at, "tests", Vec::new());
        let sinks = self.read_sinks(&under(at, "sinks"), delivery, catalog);
        if let Some(file) = source.as_mut().and_then(SourceConfig::files_mut)
            && steps.before.is_empty()
            && steps.window.is_none()
            && sinks.values().all(|sink| needs_fields(sink, catalog))
        {
            file.detect_by_default();
        }
        let dead_letter = sinks::read_dead_letter(self, at, delivery, catalog);
        let record_ids = self.field(at, "record_ids", raw::RecordIdsName::default());
        let same_target: Option<Vec<raw::SameTarget>> = self.field(at, "same_target", Vec::new());
        let abandon: Option<Vec<raw::Abandoned>> = self.field(at, "abandon", Vec::new());
        sinks::refuse_twins(self, at);
        changes::check(self, at, source.as_ref(), catalog);
        let (dead_letter, dead_letters) = dead_letter?.unzip();
        Some(PipelineConfig {
            source: source?,
            settings: Settings {
                lanes: lanes?,
                steps,
                checkpoint: checkpoint?,
                delivery: delivery?,
                restart: restart?,
                dead_letters,
                same_target: same_target?
                    .into_iter()
                    .map(|same| (same.was, same.now))
                    .collect(),
                abandon: abandon?.into_iter().filter_map(abandoned).collect(),
                file: self.identity(),
                record_ids: record_ids?.into(),
                settles_only: false,
            },
            sinks,
            dead_letter,
            state,
            spool,
            tests: tests?,
            digest: self.digest(at, &step_plugins)?,
            source_digest: self.digest(&under(at, "source"), &[])?,
        })
    }

    /// Reads the mapping of sinks at `at`, and returns the valid ones.
    fn read_sinks(
        &mut self,
        at: &[Segment],
        delivery: Option<Delivery>,
        catalog: &dyn Catalog,
    ) -> BTreeMap<SinkId, SinkConfig> {
        let mut sinks = BTreeMap::new();
        for name in keys(self.node(at)) {
            let sink = sinks::read(self, &under(at, &name), delivery, catalog);
            if let (Some(sink), Ok(id)) = (sink, SinkId::try_from(name)) {
                sinks.insert(id, sink);
            }
        }
        sinks
    }

    /// Hashes the mapping at `at`, without its key `tests`, together with the digests of `plugins`.
    fn digest(&self, at: &[Segment], plugins: &[Hash]) -> Option<Hash> {
        let mut values = self.node(at)?.to_json();
        values.as_object_mut()?.shift_remove("tests");
        Some(Hash::of(
            serde_json::json!([values, plugins]).to_string().as_bytes(),
        ))
    }

    fn read_source(&mut self, at: &[Segment]) -> Option<SourceConfig> {
        let source: SourceConfig = self.section(at)?;
        let Some(Contradiction {
            key,
            code,
            message,
            help,
            is_about_value,
        }) = source.kind().contradiction(&self.folder)
        else {
            return Some(source);
        };
        let at = under(&under(at, source.name()), key);
        let shown = match self.node(&at) {
            Some(node) if is_about_value => node.shown(&self.text) + " ",
            _ => String::new(),
        };
        self.refuse(
            &at,
            code.unwrap_or(codes::CONFIG_BAD_VALUE),
            format!("{shown}{message}"),
            &help,
        )
    }

    fn read_checkpoint(&mut self, at: &[Segment]) -> Option<CheckpointConfig> {
        let default = raw::Checkpoint::default();
        let interval = self.field(at, "interval", default.interval);
        let records = self.field(at, "records", default.records);
        let bytes = self.field(at, "bytes", default.bytes);
        let interval = interval?.0;
        if interval.is_zero() {
            let help = "write how long an epoch may last, such as `5s`";
            return self.refuse(
                &under(at, "interval"),
                codes::CONFIG_BAD_VALUE,
                "`interval` must be more than zero".to_owned(),
                help,
            );
        }
        Some(CheckpointConfig {
            interval,
            records: records?.map(|count| count.0),
            bytes: bytes?.map(|size| size.0),
        })
    }

    fn read_restart(&mut self, at: &[Segment]) -> Option<RestartConfig> {
        let default = raw::Restart::default();
        let backoff = self.field(at, "backoff", default.backoff);
        let max_backoff = self.field(at, "max_backoff", default.max_backoff);
        let attempts = self.field(at, "attempts", default.attempts);
        let backoff = backoff?.0;
        let max_backoff = max_backoff?.0;
        if backoff.is_zero() {
            let help = "write at least `1ms`";
            return self.refuse(
                &under(at, "backoff"),
                codes::CONFIG_BAD_VALUE,
                "`backoff` must be more than zero".to_owned(),
                help,
            );
        }
        if backoff > max_backoff {
            let key = if self.node(&under(at, "max_backoff")).is_some() {
                "max_backoff"
            } else {
                "backoff"
            };
            let help = "raise `max_backoff` (default: 1m), or lower `backoff`";
            return self.refuse(
                &under(at, key),
                codes::CONFIG_BAD_VALUE,
                "`backoff` is longer than `max_backoff`".to_owned(),
                help,
            );
        }
        Some(RestartConfig {
            backoff,
            max_backoff,
            attempts: attempts?.0,
        })
    }

    /// The absolute path of the configuration file, which identifies the file across starts.
    pub(crate) fn identity(&self) -> String {
        self.file
            .file_name()
            .map_or_else(|| self.folder.clone(), |name| self.folder.join(name))
            .display()
            .to_string()
    }

    /// The names of all pipelines, including invalid ones.
    pub fn pipeline_names(&self) -> Vec<String> {
        keys(self.root.get("pipelines"))
    }

    /// The node at a path, whether or not it has errors.
    pub(super) fn node(&self, at: &[Segment]) -> Option<&Node> {
        descend(&self.root, at).map(|(node, _)| node)
    }

    /// The value at a path as an error message quotes it, or an empty string if there is none.
    pub(super) fn shown(&self, at: &[Segment]) -> String {
        self.node(at)
            .map(|node| node.shown(&self.text))
            .unwrap_or_default()
    }

    /// The path and the name of each sink of a pipeline. The dead-letter sink comes last, and is
    /// listed even if the pipeline has none.
    pub(super) fn all_sinks(&self, at_pipeline: &[Segment]) -> Vec<(Vec<Segment>, String)> {
        let at_sinks = under(at_pipeline, "sinks");
        let mut sinks: Vec<_> = keys(self.node(&at_sinks))
            .into_iter()
            .map(|name| (under(&at_sinks, &name), name))
            .collect();
        sinks.push((
            under(at_pipeline, DEAD_LETTER_SINK),
            DEAD_LETTER_SINK.to_owned(),
        ));
        sinks
    }

    /// The description of the plugin that the sink at `at_sink` names, if that plugin is usable.
    pub(super) fn plugin_facts<'c>(
        &self,
        at_sink: &[Segment],
        catalog: &'c dyn Catalog,
    ) -> Option<&'c dyn PluginFacts> {
        let plugin = self.node(&under(at_sink, "plugin"))?.text()?;
        catalog.facts(&plugin.text)?.ok()
    }

    /// The path of each item of the list at `at`.
    pub(super) fn items(&self, at: &[Segment]) -> Vec<Vec<Segment>> {
        (0..self.node(at).map_or(0, Node::items))
            .map(|index| [at, &[Segment::Item(index)]].concat())
            .collect()
    }

    /// Deserializes the value at a path. Returns `None` if the value is absent or has an error.
    pub(super) fn section<T: DeserializeOwned>(&mut self, at: &[Segment]) -> Option<T> {
        let node = self.node(at)?;
        if !self.clean(at) {
            return None;
        }
        match serde_json::from_value(node.to_json()) {
            Ok(value) => Some(value),
            // The value passed the schema, so its Rust type has a rule that the schema cannot
            // express.
            Err(error) => self.refuse_quoting(
                at,
                codes::CONFIG_BAD_VALUE,
                error.to_string(),
                "see docs/configuration.md for the allowed values",
            ),
        }
    }

    /// Deserializes the value of `key` in the mapping at `at`. Returns `default` if the key is
    /// absent, and `None` if its value has an error.
    pub(super) fn field<T: DeserializeOwned>(
        &mut self,
        at: &[Segment],
        key: &str,
        default: T,
    ) -> Option<T> {
        let at = under(at, key);
        if self.node(&at).is_some() {
            self.section(&at)
        } else {
            Some(default)
        }
    }

    /// Makes a path from the configuration absolute, and removes its `.` components.
    pub(super) fn absolute(&self, path: &str) -> PathBuf {
        self.folder.join(path).components().collect()
    }

    /// Formats the file system path from the value at `at` for an error message. If that value
    /// contains a variable, it is shown unexpanded.
    pub(super) fn shown_path(&self, at: &[Segment], path: &Path) -> String {
        match self.node(at).filter(|node| node.holds_variables()) {
            Some(node) => node.shown(&self.text),
            None => path.display().to_string(),
        }
    }

    /// Whether no error has been reported at a path or below it.
    pub(super) fn clean(&self, at: &[Segment]) -> bool {
        let path = path_text(at);
        !self.errors.iter().any(|error| {
            error
                .path
                .strip_prefix(&path)
                .is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
        })
    }

    /// Adds an error at a path, or at its nearest existing ancestor. Always returns `None`, so that
    /// a function which reads a value can return the result directly.
    pub(super) fn refuse<T>(
        &mut self,
        at: &[Segment],
        code: Code,
        message: String,
        help: &str,
    ) -> Option<T> {
        let place = self.place(at);
        self.errors.push(ConfigError {
            code,
            message,
            help: help.to_owned(),
            place,
            path: path_text(at),
        });
        None
    }

    /// Adds an error whose message may quote the value at `at`. If that value contains a variable,
    /// a general message is used instead, because the value may be a secret.
    pub(super) fn refuse_quoting<T>(
        &mut self,
        at: &[Segment],
        code: Code,
        message: String,
        help: &str,
    ) -> Option<T> {
        let message = if self.node(at).is_some_and(Node::holds_variables) {
            "this value is not allowed here".to_owned()
        } else {
            message
        };
        self.refuse(at, code, message, help)
    }

    pub(super) fn refuse_missing_folder<T>(&mut self, at: &[Segment], folder: &Path) -> Option<T> {
        let message = format!("the folder {} does not exist", self.shown_path(at, folder));
        self.refuse(
            at,
            codes::CONFIG_PATH_MISSING,
            message,
            "create the folder; Weir does not, because a missing folder often means a missing \
             mount",
        )
    }

    /// Finds the text to underline for an error at a path. That is the value itself, unless it is a
    /// mapping with entries, in which case it is the key. For a path that does not exist, it is the
    /// key of the nearest existing ancestor.
    pub(super) fn place(&self, at: &[Segment]) -> Option<Place> {
        (0..=at.len()).rev().find_map(|length| {
            let (node, entry) = descend(&self.root, at.get(..length)?)?;
            if node.entries().is_empty() && length == at.len() {
                return Some(node.place);
            }
            Some(match entry {
                Some(entry) => entry.key_place,
                None => Place {
                    length: 0,
                    ..node.place
                },
            })
        })
    }
}

/// Whether a sink declares, with the hint `x-weir-needs-fields`, that it cannot use a record
/// without fields. Any other sink may copy such records, so its pipeline must get them unchanged.
fn needs_fields(sink: &SinkConfig, catalog: &dyn Catalog) -> bool {
    let Some(Ok(facts)) = catalog.facts(&sink.plugin) else {
        return false;
    };
    let config: serde_json::Value = serde_json::from_str(&sink.config_json).unwrap_or_default();
    facts
        .config_schema()
        .get("x-weir-needs-fields")
        .is_some_and(|need| match need.as_object() {
            Some(keys) => keys
                .iter()
                .all(|(key, value)| config.get(key) == Some(value)),
            None => need.as_bool() == Some(true),
        })
}

/// Converts one entry of `abandon`. Returns `None` for an invalid sink name, which the schema check
/// has already reported.
fn abandoned(gone: raw::Abandoned) -> Option<Abandoned> {
    let sink = SinkId::try_from(gone.sink).ok()?;
    Some(Abandoned {
        sink,
        target: gone.target,
        up_to: gone.up_to.map(|epoch| Epoch(epoch.0)),
    })
}

/// Appends a key to a path.
pub(super) fn under(at: &[Segment], key: &str) -> Vec<Segment> {
    let mut path = at.to_vec();
    path.push(Segment::Key(key.to_owned()));
    path
}

/// The keys of a mapping in file order. Empty if the node is absent or not a mapping.
pub(super) fn keys(node: Option<&Node>) -> Vec<String> {
    node.map(Node::entries)
        .unwrap_or_default()
        .iter()
        .map(|entry| entry.key.clone())
        .collect()
}

/// Reads a configuration file, and returns its absolute folder and its text. `example` completes
/// the advice "… one to begin with", which tells the user where to get such a file.
pub(super) fn read_text(file: &Path, example: &str) -> Result<(PathBuf, String), Report> {
    let report = |message: String, help: String| {
        let error = ConfigError {
            code: codes::CONFIG_UNREADABLE,
            message,
            help,
            place: None,
            path: String::new(),
        };
        Report::new(file, "", vec![error])
    };
    let unreadable = |message: String| {
        let help = format!("name the file with `--config FILE`; {example} one to begin with");
        report(message, help)
    };
    let bytes = read_at_most(file, MAX_FILE_BYTES)
        .map_err(|error| unreadable(format!("the file cannot be read: {error}")))?;
    if bytes.len() as u64 > MAX_FILE_BYTES {
        return Err(unreadable(format!(
            "the file has more than {MAX_FILE_BYTES} bytes"
        )));
    }
    let text = String::from_utf8(bytes).map_err(|error| {
        let help = "save it as UTF-8: editors on Windows ask for the encoding under \"Save as\""
            .to_owned();
        let is_utf16 =
            error.as_bytes().starts_with(b"\xff\xfe") || error.as_bytes().starts_with(b"\xfe\xff");
        let message = if is_utf16 {
            "the file is UTF-16, not UTF-8".to_owned()
        } else {
            format!("the file is not UTF-8: {error}")
        };
        report(message, help)
    })?;
    let folder = std::path::absolute(file)
        .ok()
        .and_then(|path| path.parent().map(Path::to_owned));
    Ok((folder.unwrap_or_else(|| PathBuf::from("/")), text))
}

/// Reads up to `limit + 1` bytes of a file, so that the caller can tell whether it exceeds `limit`.
pub(super) fn read_at_most(file: &Path, limit: u64) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    std::fs::File::open(file)?
        .take(limit.saturating_add(1))
        .read_to_end(&mut bytes)?;
    Ok(bytes)
}
