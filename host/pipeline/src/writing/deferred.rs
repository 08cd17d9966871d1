//! Presents a deferred sink as a transactional one. A transaction is a *spool*, a file with its
//! records. Its commit sends them in *parts*, and a repeat of a part has the same key and the same
//! records. docs/deferred.md describes this for users.
//!
//! In reading order: `adapter` is the sink that the pipeline sees, and `instance` its writer or
//! committer. `spool` writes and reads the file, `parts` cuts its records, and `keys` names a part.
//! `sending` makes a commit, with `mark`, `notes` and `set_aside`. `spools` removes the files, and
//! `folder` is the way to them.

mod adapter;
mod folder;
mod instance;
mod keys;
mod mark;
mod notes;
mod parts;
mod sending;
mod set_aside;
mod spool;
mod spools;
#[cfg(test)]
mod tests;

use async_trait::async_trait;
use weir_protocol::{Lane, PreparedHandle, SinkManifest};
use weir_records::sink::PARTS_FORMAT;
use weir_records::{OpenRequest, PluginError, Sender};

use crate::ports::endpoints::Sink;

pub(crate) use adapter::{Surroundings, adapt};
pub use folder::{Folder, NewFile, OpenFile};
pub use keys::Keys;
pub use notes::Note;
pub(crate) use notes::Notes;
pub use parts::{Cutter, PartLimits, Uncuttable};
pub use set_aside::SetAside;
pub(crate) use spools::Spools;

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

/// Whether a sink of a manifest is deferred.
pub fn is_deferred(sink: &SinkManifest) -> bool {
    sink.handle_formats.iter().any(|format| format == PARTS_FORMAT)
}

/// Whether a transaction's records are in a spool, and not at its target.
pub(crate) fn is_spooled(handle: &PreparedHandle) -> bool {
    handle.format == PARTS_FORMAT
}
