//! The configuration file: raw YAML to checked values, before anything is opened.
//!
//! There are two steps. [`Draft::read`] parses the file and checks its syntax, keys, types,
//! variables and names. The caller loads the plugins of [`Draft::plugins_used`] into a [`Catalog`].
//! [`Draft::check`] then checks the file against them, and returns a [`Config`] or a [`Report`] of
//! all errors.
//!
//! A [`Config`] needs no further checks. Its names are valid, its paths are absolute, its plugin
//! configs match their schemas, and its granted folders existed at the time of the check.
//!
//! Modules in reading order: [`report`] formats errors. `yaml` parses the file into a `node` tree,
//! `each` and `variables` expand it, and `passwords` finds its secrets. `raw` and `bucket` define
//! the keys. `schema` validates a tree, and `explain` words the errors with `example` and
//! `spelling`. [`catalog`] describes the plugins. `check`, `sinks`, `reach`, `steps`, `changes`,
//! `state` and `deferred` hold the rules that a schema cannot express. [`verify`] reads the file of
//! `weir verify`, and [`mod@reference`] generates the documentation. `worker` reads the options of
//! a worker, and `flink` refuses what cannot move to a cluster.

#![warn(clippy::indexing_slicing, clippy::string_slice, clippy::unreachable)]

mod bucket;
mod changes;
mod check;
mod deferred;
mod each;
pub mod example;
mod explain;
pub mod hints;
pub mod insert;
mod manifest;
mod node;
mod own_output;
pub mod passwords;
pub mod pin;
mod raw;
pub mod reach;
mod schema;
pub mod short_source;
mod sinks;
mod spelling;
mod state;
mod state_place;
mod steps;
mod variables;
mod yaml;

pub mod catalog;
pub mod codes;
pub mod flink;
pub mod reference;
pub mod report;
pub mod verify;
pub mod worker;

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

pub use catalog::{Catalog, PluginFacts};
pub use changes::has_key;
pub use check::Draft;
pub use manifest::sink_manifest;
pub use raw::DEFAULT_PLUGINS;
pub use report::{ConfigError, Report};
pub use schema::file_schema;
pub use short_source::editor_schema;
pub use spelling::{list, nearest};
pub use state::state_folder_beside;
pub use state_place::{BucketWarnings, StateBucket, StatePlace};
pub use steps::raw::Test;
pub use variables::{ProcessVariables, Variables};
pub use weir_pipeline::settings::DEAD_LETTER_SINK;
pub use weir_sources::SourceConfig;

/// Largest configuration file, in bytes.
pub const MAX_FILE_BYTES: u64 = 1024 * 1024;

/// A fully checked configuration.
#[derive(Clone, Debug)]
pub struct Config {
    /// The file, as it was named on the command line.
    pub file: PathBuf,
    /// The file's folder, absolute. Relative paths and file patterns start here.
    pub folder: PathBuf,
    /// The database that stores the durable facts.
    pub ledger: LedgerConfig,
    /// Whether the file leaves out `ledger`.
    pub has_default_ledger: bool,
    /// How the ledger's lease is held.
    pub lease: LeaseConfig,
    /// The folder of plugins, absolute.
    pub plugins: PathBuf,
    /// The address of the admin server, or `None` if it is off.
    pub admin: Option<SocketAddr>,
    /// The pipelines; at least one.
    pub pipelines: BTreeMap<PipelineId, PipelineConfig>,
}

/// The database that stores the durable facts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LedgerConfig {
    /// A SQLite file.
    Sqlite {
        /// Its path, absolute. The folder exists; the file is created by the first run.
        path: PathBuf,
    },
    /// A schema in a PostgreSQL database; the first run creates it.
    Postgres {
        /// The connection URL. It is displayed without its password.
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

/// How the ledger's lease is held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseConfig {
    /// How long this host may be silent before another one takes its place; at least
    /// [`SHORTEST_LEASE_PERIOD`](weir_pipeline::lease::SHORTEST_LEASE_PERIOD).
    pub period: Duration,
}

/// One source, its sinks, and their settings.
#[derive(Clone, Debug)]
pub struct PipelineConfig {
    /// The source of the records.
    pub source: SourceConfig,
    /// The settings that are independent of the source and the plugins.
    pub settings: Settings,
    /// Where the records go; at least one sink.
    pub sinks: BTreeMap<SinkId, SinkConfig>,
    /// The sink for undecodable or rejected records. Without it, such a record stops the pipeline.
    pub dead_letter: Option<SinkConfig>,
    /// The place of its window's files; `None` without a window.
    pub state: Option<StatePlace>,
    /// The folder below which its spools are, absolute. Present if it has a deferred sink.
    pub spool: Option<PathBuf>,
    /// The cases of `weir test`.
    pub tests: Vec<Test>,
    /// The hash of its step plugins, and of its values other than `tests`. A reload compares it.
    pub digest: Hash,
    /// The same for the source alone.
    pub source_digest: Hash,
}

impl PipelineConfig {
    /// Every sink with its name, including the dead-letter sink.
    pub fn all_sinks(&self) -> impl Iterator<Item = (SinkId, &SinkConfig)> {
        let of_letters = self
            .dead_letter
            .as_ref()
            .and_then(|config| Some((SinkId::try_from(DEAD_LETTER_SINK.to_owned()).ok()?, config)));
        self.sinks
            .iter()
            .map(|(id, sink)| (id.clone(), sink))
            .chain(of_letters)
    }
}

/// A plugin and its settings for one target.
#[derive(Clone)]
pub struct SinkConfig {
    /// The plugin's name.
    pub plugin: String,
    /// The plugin's own config: one JSON object that its schema accepts. It may hold passwords, so
    /// it is never logged.
    pub config_json: String,
    /// The resources that the plugin may access.
    pub grants: Grants,
    /// Those as a line of YAML, if they come from the config and not from `grant`.
    pub implied_grant: Option<String>,
    /// The plugin's memory and time limits.
    pub limits: Limits,
    /// Where the refused parts of a deferred sink go. Without it, they wait.
    pub set_aside: Option<SetAsideConfig>,
}

/// The folder for a sink's refused parts.
#[derive(Clone, Debug)]
pub struct SetAsideConfig {
    /// Its path, absolute.
    pub folder: PathBuf,
    /// With so many files there, a refused part waits.
    pub at_most: u64,
}

impl fmt::Debug for SinkConfig {
    /// Without the config and the values of granted environment variables, which may be secrets.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SinkConfig")
            .field("plugin", &self.plugin)
            .field("limits", &self.limits)
            .finish_non_exhaustive()
    }
}
