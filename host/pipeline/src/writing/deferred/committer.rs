//! What the commit of a spool needs. A host and a Flink worker share the code that sends the parts,
//! and differ in where they keep their notes about parts.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use weir_protocol::notes::PartFact;
use weir_protocol::{Code, Epoch, Label, PipelineId, SinkId, Transaction};
use weir_records::{Call, Cause, PluginError};

use super::sending::SpoolCommit;
use super::{Folder, Keys, NoteCache, SetAside};
use crate::base::codes;
use crate::base::lease::Lease;
use crate::base::mutex::Mutex;
use crate::effects::spools::Spools;
use crate::status::progress::{PipelineProgress, Publisher};
use crate::writing::dead_letters::late::LateLetterStore;

/// The durable facts about parts, such as "this part is split". A host keeps them in its ledger,
/// and a Flink worker in files next to the spool.
#[async_trait]
pub trait PartNotes: Send + Sync {
    /// Called before a commit sends its first part. Returns how long ago an earlier commit of this
    /// transaction may have begun to send, or `None` if none has.
    async fn begin_sending(&self, transaction: &Transaction)
    -> Result<Option<Duration>, NoteError>;

    /// Whether a note states `fact` about the part with this idempotency key.
    fn has(&self, fact: PartFact, key: &str) -> bool;

    /// Notes a fact about a part of `epoch`. The note is durable after [`Self::sync`].
    fn add(&self, fact: PartFact, key: &str, epoch: Epoch);

    /// Makes all added notes durable.
    async fn sync(&self) -> Result<(), NoteError>;

    /// Removes a note durably. Returns whether there was one.
    async fn take(&self, fact: PartFact, key: &str) -> Result<bool, NoteError>;

    /// Called before each request for a half of a split part. Returns true only if it is certain
    /// that nobody has sent this half before.
    async fn is_first_request(&self, key: &str) -> Result<bool, NoteError>;

    /// Counts the records of a part that a Flink worker has written to a file.
    fn count_set_aside(&self, _records: u64) {}

    /// Tells the operator how to say whether the target has the part with this key. The text
    /// continues "Look for the records in the target, and".
    fn advice_for_unknown(&self, key: &str) -> String;
}

/// Why notes cannot be read or written.
#[derive(Debug)]
pub struct NoteError {
    /// The error code, which decides whether the commit is retried.
    pub code: Code,
    /// What has failed, as a whole sentence.
    pub message: String,
}

/// The settings of a [`SpoolCommitter`].
pub struct CommitterSetup {
    /// The name of the pipeline.
    pub pipeline: PipelineId,
    /// The name of the deferred sink.
    pub sink: SinkId,
    /// The name of the sink's plugin, for messages.
    pub plugin_name: String,
    /// Makes the idempotency keys of the parts.
    pub keys: Keys,
    /// The folder of the spools and their progress markers.
    pub folder: Arc<dyn Folder>,
    /// The durable facts about parts.
    pub notes: Arc<dyn PartNotes>,
    /// Where a Flink worker puts refused parts, if the user allows that.
    pub set_aside: Option<SetAside>,
}

/// What a host has, and a Flink worker lacks.
pub(super) struct HostServices {
    pub(super) lease: Lease,
    pub(super) progress: Publisher,
    pub(super) spools: Arc<Spools>,
    pub(super) notes: Arc<NoteCache>,
    pub(super) letters: LateLetterStore,
}

/// Sends the parts of one deferred sink's spools.
pub struct SpoolCommitter {
    pub(super) setup: CommitterSetup,
    pub(super) host: Option<HostServices>,
    /// Commits whose last `send` failed. Their retry continues with the failed part.
    pub(super) interrupted: Mutex<BTreeMap<Label, SpoolCommit>>,
}

impl SpoolCommitter {
    /// Creates a committer that has no lease and reports no status, as in a Flink worker.
    pub fn new(setup: CommitterSetup) -> Self {
        Self {
            setup,
            host: None,
            interrupted: Mutex::default(),
        }
    }

    pub(super) fn lease(&self) -> Option<&Lease> {
        self.host.as_ref().map(|host| &host.lease)
    }

    /// Changes the status that a host reports.
    pub(super) fn report(&self, change: impl FnOnce(&mut PipelineProgress)) {
        if let Some(host) = &self.host {
            host.progress.update(change);
        }
    }

    pub(super) fn error(&self, call: Call, code: Code, message: String) -> PluginError {
        PluginError::new(&self.setup.plugin_name, call, code, message)
    }

    /// Converts an I/O error of a spool. `what` completes the phrase "cannot ... a spool".
    pub(super) fn spool_error(&self, call: Call, what: &str, error: &io::Error) -> PluginError {
        let setup = &self.setup;
        spool_error(&setup.plugin_name, &*setup.folder, call, what, error)
    }

    pub(super) fn note_error(&self, error: NoteError) -> PluginError {
        self.error(Call::Commit, error.code, error.message)
    }

    pub(super) async fn sync_notes(&self) -> Result<(), PluginError> {
        let synced = self.setup.notes.sync().await;
        synced.map_err(|error| self.note_error(error))
    }
}

/// Converts an I/O error of a spool. `what` completes the phrase "cannot ... a spool".
pub fn spool_error(
    plugin_name: &str,
    folder: &dyn Folder,
    call: Call,
    what: &str,
    error: &io::Error,
) -> PluginError {
    let is_full = matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
    );
    let message = format!("cannot {what} a spool in {}: {error}", folder.describe());
    PluginError::new(plugin_name, call, codes::SPOOL_FOLDER, message)
        .with_cause(is_full.then_some(Cause::EpochTooLarge))
}
