//! Commits and aborts the transactions of a deferred sink. A commit sends the parts of a spool with
//! the host's own code.

use std::sync::Arc;

use weir_config::worker::PartAnswer;
use weir_pipeline::deferred::{
    CommitterSetup, Folder as _, Keys, SetAside, SpoolCommitter, spool_error, spool_name,
};
use weir_protocol::{Label, Transaction, Verdict};
use weir_records::{Call, OpenRequest, PluginError, Profile, codes};

use super::files::CallerFiles;
use super::part_notes::FileNotes;
use super::sender::LazySender;
use crate::spool_folder::SpoolFolder;

/// What all deferred sinks of a worker share.
#[derive(Clone)]
pub(super) struct SpoolSettings {
    pub(super) files: CallerFiles,
    pub(super) is_exactly_once: bool,
    pub(super) answers: Vec<PartAnswer>,
}

/// The committer of one deferred sink.
pub(super) struct DeferredCommitter {
    sender: LazySender,
    pub(super) settings: SpoolSettings,
    /// The commit that has failed last. Its retry knows which requests it has made.
    interrupted: Option<(Label, SpoolCommitter, Arc<FileNotes>)>,
}

impl DeferredCommitter {
    pub(super) fn new(sender: LazySender, settings: SpoolSettings) -> Self {
        Self {
            sender,
            settings,
            interrupted: None,
        }
    }

    pub(super) async fn profile(&mut self) -> Result<Profile, PluginError> {
        Ok(self.sender.get().await?.profile().clone())
    }

    /// Sends the parts of a transaction. Also returns the number of records that it has set aside.
    pub(super) async fn commit(
        &mut self,
        transaction: &Transaction,
        handle: &[u8],
    ) -> Result<(Verdict, u64), PluginError> {
        // Under at-least-once delivery, the writer has sent all parts, and returned an empty
        // handle.
        if handle.is_empty() {
            return Ok((Verdict::Committed, 0));
        }
        let label = &transaction.label;
        // The sender is opened first, so that its failure keeps the interrupted commit.
        self.sender.get().await?;
        let (committer, notes) = match self.interrupted.take() {
            Some((interrupted, committer, notes)) if interrupted == *label => (committer, notes),
            _ => self.new_commit(label),
        };
        match committer
            .commit(self.sender.get().await?, transaction, handle)
            .await
        {
            Ok(verdict) => Ok((verdict, notes.records_set_aside())),
            Err(error) => {
                self.interrupted = Some((label.clone(), committer, notes));
                Err(error)
            }
        }
    }

    /// Removes a spool. Fails with a conflict if parts of it may be at the target.
    pub(super) async fn abort(&mut self, label: &Label) -> Result<(), PluginError> {
        let files = &self.settings.files;
        let failed = |error| {
            spool_error(
                self.sender.plugin.name(),
                files,
                Call::Abort,
                "remove",
                &error,
            )
        };
        let notes = FileNotes::new(files.clone(), label.clone(), Vec::new());
        if notes.has_begun().await.map_err(failed)? {
            let message = format!("the commit of {label} has begun");
            return Err(self
                .sender
                .error(Call::Abort, codes::PLUGIN_CONFLICT, message));
        }
        files.remove(&spool_name(label)).await.map_err(failed)
    }

    fn new_commit(&self, label: &Label) -> (SpoolCommitter, Arc<FileNotes>) {
        let files = self.settings.files.clone();
        let OpenRequest { pipeline, sink, .. } = &self.sender.request;
        let answers = self.settings.answers.clone();
        let notes = Arc::new(FileNotes::new(files.clone(), label.clone(), answers));
        let committer = SpoolCommitter::new(CommitterSetup {
            pipeline: pipeline.clone(),
            sink: sink.clone(),
            plugin_name: self.sender.plugin.name().to_owned(),
            // The checkpoint holds the label, and the label has the random id of its writer. So the
            // keys survive a restore, and no other job has them.
            keys: Keys::new(label.as_str(), pipeline, sink),
            folder: Arc::new(files),
            notes: notes.clone(),
            set_aside: self
                .sender
                .config
                .set_aside
                .as_ref()
                .map(|config| SetAside {
                    folder: Arc::new(SpoolFolder::at(&config.folder)),
                    at_most: config.at_most,
                }),
        });
        (committer, notes)
    }
}
