//! Names spools and marks, and removes those that no commit needs any more.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use weir_protocol::{Generation, Label, PipelineState};

use crate::base::codes;
use crate::base::mutex::Mutex;
use crate::effects::effect;
use crate::ports::folder::Folder;
use crate::status::progress::Publisher;

const SPOOL_SUFFIX: &str = ".spool";
const MARK_SUFFIX: &str = ".mark";

/// The spool folder of one generation.
pub(crate) struct Spools {
    pub(crate) folder: Arc<dyn Folder>,
    progress: Publisher,
    /// The transactions that may have a spool or a mark in the folder.
    labels: Mutex<BTreeSet<Label>>,
}

impl Spools {
    pub(crate) fn new(folder: Arc<dyn Folder>, progress: Publisher) -> Self {
        Self {
            folder,
            progress,
            labels: Mutex::default(),
        }
    }

    /// Removes the files of earlier generations, except those of unconfirmed transactions. Call it
    /// once `raised` is durable. Files of a later generation belong to a host that has taken over.
    pub(crate) async fn clean(&self, state: &PipelineState, raised: Generation) {
        let owed: BTreeSet<Label> = state
            .unconfirmed()
            .filter(|handle| handle.is_spooled())
            .map(|handle| handle.transaction.label.clone())
            .collect();
        self.labels.lock().extend(owed.iter().cloned());
        let names = self
            .folder
            .list()
            .await
            .inspect_err(|error| self.warn("list", error))
            .unwrap_or_default();
        let found: BTreeSet<Label> = names.iter().filter_map(|name| label_of(name)).collect();
        for label in &found {
            if !owed.contains(label)
                && generation_of(label).is_some_and(|generation| generation < raised)
            {
                self.remove(label).await;
            }
        }
    }

    /// Registers a transaction that is about to get a spool.
    pub(crate) fn add(&self, label: &Label) {
        self.labels.lock().insert(label.clone());
    }

    /// Removes the files of transactions whose confirmation or replacement is in the ledger. The
    /// labels may belong to any sink, including one without spools.
    pub(crate) async fn remove_settled(&self, labels: Vec<Label>) {
        for label in labels {
            let has_files = self.labels.lock().contains(&label);
            if has_files {
                self.remove(&label).await;
            }
        }
    }

    /// Removes a transaction's spool and mark. A failure is only logged: the files cost nothing but
    /// space, and the next start tries again.
    pub(crate) async fn remove(&self, label: &Label) {
        self.labels.lock().remove(label);
        if let Err(error) =
            effect::remove_spool(self.folder.as_ref(), [spool_name(label), mark_name(label)]).await
        {
            self.warn("remove a file from", &error);
        }
    }

    /// Logs a harmless failure in the spool folder, once. `what` completes the phrase "cannot ...
    /// the spool folder".
    pub(crate) fn warn(&self, what: &str, error: &io::Error) {
        let text = format!(
            "cannot {what} the spool folder {}: {error}",
            self.folder.describe()
        );
        if self.progress.is_new_warning(&text) {
            tracing::warn!(pipeline = %self.progress.pipeline(), code = codes::SPOOL_FOLDER.text, "{text}");
        }
    }
}

/// The name of the file with a transaction's records.
pub fn spool_name(label: &Label) -> String {
    format!("{label}{SPOOL_SUFFIX}")
}

pub(crate) fn mark_name(label: &Label) -> String {
    format!("{label}{MARK_SUFFIX}")
}

fn label_of(file: &str) -> Option<Label> {
    let label = file
        .strip_suffix(SPOOL_SUFFIX)
        .or_else(|| file.strip_suffix(MARK_SUFFIX))?;
    Label::try_from(label.to_owned()).ok()
}

/// The generation in a label, which ends in `-g<generation>-e<epoch>-l<lane>-a<attempt>`.
pub(crate) fn generation_of(label: &Label) -> Option<Generation> {
    label
        .as_str()
        .rsplit('-')
        .nth(3)?
        .strip_prefix('g')?
        .parse()
        .ok()
        .map(Generation)
}
