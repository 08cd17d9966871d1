//! Sinks that are compiled into the host, for measuring what the sandbox costs.
//!
//! A native sink replaces the plugin of the same name. The plugin's file is still inspected and
//! hashed, but no WebAssembly runs. The order of calls, the checks of answers and the permits stay
//! the same. The sink has no memory limit, cannot be interrupted, and has all the access of the
//! host process. So only code can add one, through
//! [`EngineOptions::natives`](crate::EngineOptions); a configuration cannot.

use std::collections::BTreeMap;
use weir_records::{Batch, Description, OpenRequest, Prepared, Profile, Rejection, Role};

use weir_protocol::{Label, Transaction, Verdict};

use crate::bindings::{RawDescription, RawError};
use crate::capabilities::Grants;

/// The contract's calls on one instance, as `wit/` describes them. They may block: their caller is
/// a thread that waits for them.
pub trait NativeSink: Send {
    /// Describes the sink. Works before `open`.
    fn describe(&mut self) -> Description;

    /// Takes the configuration. Only `describe` may come earlier.
    fn open(&mut self, request: &OpenRequest, role: Role) -> Result<Profile, RawError>;

    /// Begins a transaction.
    fn begin(&mut self, transaction: &Transaction) -> Result<(), RawError>;

    /// Writes a batch, which has at least the columns that `profile` asks for.
    fn invoke(
        &mut self,
        label: &Label,
        batch: &Batch,
        profile: &Profile,
    ) -> Result<Vec<Rejection>, RawError>;

    /// Prepares the transaction.
    fn precommit(&mut self, label: &Label) -> Result<Prepared, RawError>;

    /// Makes it visible.
    fn commit(&mut self, transaction: &Transaction, handle: &[u8]) -> Result<Verdict, RawError>;

    /// Ensures that the transaction never becomes visible.
    fn abort(&mut self, transaction: &Transaction) -> Result<(), RawError>;
}

/// Creates an instance with its sink's grants.
pub type NativeFactory = fn(&Grants) -> Box<dyn NativeSink>;

/// Native sinks by the name of the plugin whose place they take. None by default.
#[derive(Clone, Debug, Default)]
pub struct Natives(BTreeMap<String, NativeFactory>);

impl Natives {
    /// Adds one for the plugin of that name, the stem of its file.
    #[must_use]
    pub fn with(mut self, plugin: &str, factory: NativeFactory) -> Self {
        self.0.insert(plugin.to_owned(), factory);
        self
    }

    pub(crate) fn get(&self, plugin: &str) -> Option<NativeFactory> {
        self.0.get(plugin).copied()
    }
}

/// A description as a plugin gives it, to be checked like any other.
pub(crate) fn raw(description: Description) -> RawDescription {
    RawDescription {
        name: description.name,
        version: description.version,
        summary: description.summary,
        documentation: description.documentation,
        config_schema: description.config_schema.to_string(),
        guarantee: description.guarantee,
        handle_formats: description.handle_formats,
        needs: description
            .needs
            .into_iter()
            .map(|need| (need.name, need.why))
            .collect(),
    }
}
