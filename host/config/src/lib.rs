//! Reads and checks Weir's configuration before anything is opened. This crate keeps out the
//! command line and the admin server: it returns values and errors, and its callers print them.
//!
//! A file is read in two steps. [`Draft::read`] parses the file and checks its syntax, keys, types,
//! variables and names. The caller then loads the plugins that [`Draft::plugins_used`] and
//! [`Draft::step_plugins_used`] name into a [`Catalog`]. [`Draft::check`] checks the file against
//! these plugins, and returns a [`Config`] or a [`Report`] of all errors.
//!
//! A [`Config`] needs no further checks. Its names are valid, its paths are absolute, its plugin
//! configs match their schemas, and its granted folders existed at the time of the check.
//!
//! # Conventions
//!
//! One run reports all errors of a file. A function that finds an error therefore adds it to the
//! [`Draft`] and returns `None`, and its caller continues with the next key. A parameter named `at`
//! or `at_something` is a path of keys and list indexes from the root of the file.
//!
//! # Modules, in the order of their work
//!
//! | module | job |
//! | --- | --- |
//! | `draft` | holds the parsed file and its errors while the other modules read it |
//! | `yaml`, `node` | parse the file into a tree that knows the location of each value |
//! | [`short_source`], `each`, `variables` | expand `kafka://` URLs, `each` and `${…}` |
//! | [`passwords`] | finds the text that no message may show |
//! | `raw`, `bucket` | define the keys, from which the file's JSON Schema is generated |
//! | `schema`, `schema_errors` | validate the tree against a schema, and word the errors |
//! | [`example`], `spelling` | suggest example values and spellings for those errors |
//! | [`catalog`], [`hints`], [`reach`] | describe the plugins, and what their keys mean |
//! | `check`, `pipeline` | read the top-level keys and each pipeline into a [`Config`] |
//! | `steps`, `sinks`, [`pin`] | check steps and sinks against their plugins |
//! | `route`, [`topic_pattern`] | make sinks for routed tables, and pipelines for matching topics |
//! | `state`, `state_location`, `deferred` | find where state files and spools are stored |
//! | `changes`, `own_output` | refuse pipelines that would lose deletes or read their own output |
//! | `report`, [`codes`] | format the errors, and define their codes |
//!
//! The remaining modules serve single commands, or the manual:
//!
//! | module | job |
//! | --- | --- |
//! | [`flink`] | refuses keys that cannot run on Flink, and builds a job's options |
//! | [`worker`] | reads the options of `weir worker` |
//! | [`verify`] | reads the file of `weir verify` |
//! | [`insert`] | adds a pipeline to an existing file, for `weir init` |
//! | `manifest` | describes a configured sink for the ledger's manifest |
//! | [`mod@reference`] | generates `docs/reference/configuration.md` |

#![warn(clippy::indexing_slicing, clippy::string_slice, clippy::unreachable)]

mod bucket;
pub mod catalog;
mod changes;
mod check;
pub mod codes;
mod deferred;
mod draft;
mod each;
pub mod example;
pub mod flink;
pub mod hints;
pub mod insert;
mod manifest;
mod node;
mod own_output;
pub mod passwords;
pub mod pin;
mod pipeline;
mod raw;
pub mod reach;
pub mod reference;
mod report;
mod route;
mod schema;
mod schema_errors;
pub mod short_source;
mod sinks;
mod spelling;
mod state;
mod state_location;
mod steps;
pub mod topic_pattern;
mod variables;
pub mod verify;
pub mod worker;
mod yaml;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use weir_engine::{Grants, Limits};
use weir_ledger::PostgresUrl;
use weir_pipeline::Settings;
use weir_protocol::{Hash, PipelineId, SinkId};

pub use catalog::Catalog;
pub use changes::has_key;
pub use draft::Draft;
pub use manifest::sink_manifest;
pub use raw::DEFAULT_PLUGINS;
pub use report::{ConfigError, Report};
pub use short_source::editor_schema;
pub use spelling::{list, nearest};
pub use state::state_folder_beside;
pub use state_location::{BucketWarnings, StateBucket, StateLocation};
pub use steps::raw::Test;
pub use variables::{ProcessVariables, Variables};
pub use weir_pipeline::settings::DEAD_LETTER_SINK;
pub use weir_sources::SourceConfig;

/// A fully checked configuration.
#[derive(Clone, Debug)]
pub struct Config {
    /// The path of the configuration file, as it was given on the command line.
    pub file: PathBuf,
    /// The absolute path of the configuration file's folder. Relative paths and file patterns start
    /// here.
    pub folder: PathBuf,
    /// The database that stores the progress of all pipelines.
    pub ledger: LedgerConfig,
    /// Whether the file omits the key `ledger`, so that the default SQLite file is used.
    pub has_default_ledger: bool,
    /// The settings of the lease, which lets one host at a time run the pipelines.
    pub lease: LeaseConfig,
    /// The absolute path of the plugin folder.
    pub plugins: PathBuf,
    /// The address of the admin server, or `None` if it is off.
    pub admin: Option<SocketAddr>,
    /// Whether the admin server hides the texts that can quote the values of records.
    pub admin_hides_values: bool,
    /// The pipelines by name. There is at least one, unless a pattern has no topic yet.
    pub pipelines: BTreeMap<PipelineId, PipelineConfig>,
    /// The configured pipelines whose `each` is a pattern. Their copies are among `pipelines`.
    pub patterns: BTreeMap<PipelineId, topic_pattern::TopicPattern>,
}

/// The location of the ledger, the database that stores the progress of all pipelines.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LedgerConfig {
    /// A SQLite file.
    Sqlite {
        /// The absolute path of the SQLite file. Its folder exists, and the first run creates the
        /// file.
        path: PathBuf,
    },
    /// A schema in a PostgreSQL database; the first run creates it.
    Postgres {
        /// The connection URL, which is displayed without its password.
        url: PostgresUrl,
    },
}

impl fmt::Display for LedgerConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sqlite { path } => write!(f, "sqlite://{}", path.display()),
            Self::Postgres { url } => write!(f, "{url}"),
        }
    }
}

/// The settings of the ledger's lease, which lets one host at a time run the pipelines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseConfig {
    /// How long this host may be silent before another one takes its place; at least
    /// [`SHORTEST_LEASE_PERIOD`](weir_pipeline::lease::SHORTEST_LEASE_PERIOD).
    pub period: Duration,
}

/// One source, its sinks, and their settings.
#[derive(Clone, Debug)]
pub struct PipelineConfig {
    /// Whether each run has a new ledger on purpose, as in `weir dev`. Such a run delivers the same
    /// records again without a question.
    pub is_trial: bool,
    /// The source of the records.
    pub source: SourceConfig,
    /// The pipeline's settings that depend on neither the source nor the sink plugins.
    pub settings: Settings,
    /// The sinks by name, without the dead-letter sink. With `route`, these are the templates, or
    /// the sinks that [`PipelineConfig::set_tables`] has made of them.
    pub sinks: BTreeMap<SinkId, SinkConfig>,
    /// With `route`, the configured sinks, from which each table gets its own. Otherwise empty.
    pub templates: BTreeMap<SinkId, SinkConfig>,
    /// The sink for undecodable or rejected records. Without it, such a record stops the pipeline.
    pub dead_letter: Option<SinkConfig>,
    /// Where the window's state files are stored. `None` if the pipeline has no window.
    pub state: Option<StateLocation>,
    /// The absolute path of the folder that holds the pipeline's spools. It is always present if
    /// the pipeline has a deferred sink.
    pub spool: Option<PathBuf>,
    /// The test cases that `weir test` runs against the pipeline's steps.
    pub tests: Vec<Test>,
    /// A hash of the pipeline's step plugins and of all its keys except `tests`. A reload compares
    /// it to find out whether the pipeline has changed.
    pub digest: Hash,
    /// A hash of the keys under `source`, which tells a reload whether the source has changed.
    pub source_digest: Hash,
    /// Whether the pipeline reads a secret or a certificate from a file, which can change while the
    /// host runs.
    pub has_credential_files: bool,
}

impl PipelineConfig {
    /// Every sink with its name, including the dead-letter sink.
    pub fn all_sinks(&self) -> impl Iterator<Item = (SinkId, &SinkConfig)> {
        let dead_letter_sink = self
            .dead_letter
            .as_ref()
            .and_then(|config| Some((SinkId::try_from(DEAD_LETTER_SINK.to_owned()).ok()?, config)));
        self.sinks
            .iter()
            .map(|(id, sink)| (id.clone(), sink))
            .chain(dead_letter_sink)
    }
}

/// A plugin and its settings for one target.
#[derive(Clone)]
pub struct SinkConfig {
    /// The name under which the plugin is built in, or stored in the plugin folder.
    pub plugin: String,
    /// The plugin's own config: one JSON object that its schema accepts. It may hold passwords, so
    /// it is never logged.
    pub config_json: String,
    /// The resources that the plugin may access.
    pub grants: Grants,
    /// The grants as a line of YAML, if Weir derived them from the plugin's config because the sink
    /// has no `grant` key.
    pub implied_grant: Option<String>,
    /// The plugin's memory and time limits.
    pub limits: Limits,
    /// On Flink, where a deferred sink stores the parts that its target refuses. If this is `None`,
    /// a refused part fails the job.
    pub set_aside: Option<SetAsideConfig>,
}

/// The folder in which a deferred sink stores the parts that its target refuses.
#[derive(Clone, Debug)]
pub struct SetAsideConfig {
    /// The absolute path of the folder.
    pub folder: PathBuf,
    /// The maximum number of files in the folder. Once it is reached, a refused part is retried
    /// instead of being set aside.
    pub at_most: u64,
}

impl SinkConfig {
    /// The plugin's own config. It may hold passwords.
    pub fn config(&self) -> serde_json::Value {
        self.config_json.parse().unwrap_or_default()
    }

    /// The folder on this machine to which the sink writes its files, if it has one.
    pub fn output_folder(&self) -> Option<PathBuf> {
        let config = self.config();
        // `directory` is a path in the plugin's sandbox. The folder grants map it to the host.
        let directory = std::path::Path::new(config.get("directory")?.as_str()?);
        self.grants.folders.iter().find_map(|folder| {
            Some(
                folder
                    .host
                    .join(directory.strip_prefix(&folder.guest).ok()?),
            )
        })
    }

    /// Whether the config sets `create`, with which a sink creates its table.
    pub fn creates_table(&self) -> bool {
        self.config().get("create") == Some(&true.into())
    }
}

impl fmt::Debug for SinkConfig {
    /// Omits the config and the values of granted environment variables, which may be secrets.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SinkConfig")
            .field("plugin", &self.plugin)
            .field("limits", &self.limits)
            .finish_non_exhaustive()
    }
}
