//! The configuration file: raw YAML to checked values, before anything is opened.
//!
//! Two steps. [`Draft::read`] takes the file apart and finds what can be told from it alone: syntax, keys, types, variables, names. [`Draft::check`] then
//! holds it against the [`Catalog`] of plugins, which the caller has filled in between with the plugins that [`Draft::plugins_used`] names, and ends in a
//! [`Config`] or in a [`Report`] of everything that is wrong, each with its place and what to write instead.
//!
//! [`Config`] and what it holds are what the rest of the runtime works with. Nothing in them needs checking again: names are names, paths are
//! absolute, plugin configs have passed their plugin's schema, and every folder that is granted was there.
//!
//! Modules in reading order: [`report`] what is wrong, for people and for programs; `node` and `yaml` the file as a tree in which every value knows its place;
//! `variables`; `raw` the keys of the file, from which its JSON Schema is made; `schema` and `explain` a tree held against a JSON Schema, the file's own
//! or a plugin's; [`catalog`]; `check` and `sinks` what no schema can say; [`verify`] the file of `weir verify`; [`reference`] the
//! documentation.

mod check;
mod explain;
mod node;
mod raw;
mod schema;
mod sinks;
mod spelling;
mod variables;
mod yaml;

pub mod catalog;
pub mod reference;
pub mod report;
pub mod verify;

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
pub use check::Draft;
pub use raw::DEFAULT_PLUGINS;
pub use report::{ConfigError, Report};
pub use schema::file_schema;
pub(crate) use spelling::{list, nearest};
pub use variables::{ProcessVariables, Variables};
pub use weir_pipeline::settings::DEAD_LETTER_SINK;
pub use weir_sources::SourceConfig;

/// Largest configuration file, in bytes.
pub const MAX_FILE_BYTES: u64 = 1024 * 1024;

/// A configuration file that was checked to the end.
#[derive(Clone, Debug)]
pub struct Config {
    /// The file, as it was named on the command line.
    pub file: PathBuf,
    /// The file's folder, absolute. Relative paths count from here, the file source's pattern too.
    pub folder: PathBuf,
    /// Where the durable facts are.
    pub ledger: LedgerConfig,
    /// How the ledger's lease is held.
    pub lease: LeaseConfig,
    /// The folder of plugins, absolute.
    pub plugins: PathBuf,
    /// Where health, metrics and the API are served; `None`: nowhere.
    pub admin: Option<SocketAddr>,
    /// The pipelines; at least one.
    pub pipelines: BTreeMap<PipelineId, PipelineConfig>,
}

/// Where the durable facts are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LedgerConfig {
    /// A SQLite file.
    Sqlite {
        /// Its path, absolute. The folder exists; the file is created by the first run.
        path: PathBuf,
    },
    /// A schema in a PostgreSQL database; the first run creates it.
    Postgres {
        /// Where. Shown without its password.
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

/// One source, its sinks, and what is done with them.
#[derive(Clone, Debug)]
pub struct PipelineConfig {
    /// What is read.
    pub source: SourceConfig,
    /// What is done.
    pub settings: Settings,
    /// Where the records go; at least one sink.
    pub sinks: BTreeMap<SinkId, SinkConfig>,
    /// Where the records go that cannot be decoded, or that a sink can never take; absent: such a record stops the pipeline.
    pub dead_letter: Option<SinkConfig>,
    /// The hash of all its values in the file. A reload compares it.
    pub digest: Hash,
    /// The same for the source alone.
    pub source_digest: Hash,
}

impl PipelineConfig {
    /// Every sink by its name, that of the dead letters among them.
    pub fn all_sinks(&self) -> impl Iterator<Item = (SinkId, &SinkConfig)> {
        let of_letters = self.dead_letter.as_ref().and_then(|config| Some((SinkId::try_from(DEAD_LETTER_SINK.to_owned()).ok()?, config)));
        self.sinks.iter().map(|(id, sink)| (id.clone(), sink)).chain(of_letters)
    }
}

/// Where records go.
#[derive(Clone)]
pub struct SinkConfig {
    /// The plugin's name.
    pub plugin: String,
    /// The plugin's own config: one JSON object that its schema accepts. It may hold passwords, so it is never logged.
    pub config_json: String,
    /// What the plugin may reach.
    pub grants: Grants,
    /// How much it may use.
    pub limits: Limits,
}

impl fmt::Debug for SinkConfig {
    /// Without the config and the values of granted environment variables, which may be secrets.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SinkConfig").field("plugin", &self.plugin).field("limits", &self.limits).finish_non_exhaustive()
    }
}
