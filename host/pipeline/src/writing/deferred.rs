//! Presents a deferred sink as a transactional one. A transaction is a *spool*, a file with its
//! records. Its commit sends them in *parts*, and a retry of a part has the same key and the same
//! records. docs/reference/deferred-sinks.md describes this for users.
//!
//! In reading order: `adapter` is the sink that the pipeline sees, and `instance` its writer or
//! committer. `spool` writes and reads the file, `parts` cuts its records, and `keys` names a part.
//! `sending` makes a commit, with `verdict`, `mark` and `refused`. `committer` has what a commit
//! needs, and `notes` and `ledger_notes` keep a host's notes about parts. A Flink worker uses
//! `spool` and `committer` with notes of its own.

mod adapter;
mod committer;
mod instance;
mod keys;
mod ledger_notes;
mod mark;
mod notes;
mod parts;
mod refused;
mod sending;
mod spool;
#[cfg(test)]
mod tests;
mod verdict;

pub use crate::effects::spools::spool_name;
pub use crate::ports::endpoints::DeferredSink;
pub use crate::ports::folder::{Folder, NewFile, OpenFile};
pub use crate::ports::part_limits::PartLimits;
pub use adapter::presented;
pub(crate) use adapter::{AdapterSetup, adapt};
pub use committer::{CommitterSetup, NoteError, PartNotes, SpoolCommitter, spool_error};
pub use keys::Keys;
pub(crate) use notes::NoteCache;
pub use parts::{Cutter, Uncuttable};
pub use refused::SetAside;
pub use spool::{NewSpool, PartRules};

/// Whether a sink of a manifest is deferred.
pub fn is_deferred(sink: &weir_protocol::SinkManifest) -> bool {
    sink.is_deferred()
}
