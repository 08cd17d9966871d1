//! Copies the window files that a copy of the ledger needs.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use weir_ledger::{LedgerReader as _, SqliteLedger};
use weir_pipeline::window::FileName;
use weir_protocol::PipelineState;

use super::not_made;
use crate::cli::Failure;
use crate::cli::ledger::{history, refused};
use crate::config::{Draft, LedgerConfig, state_folder_beside};
use crate::state_folder::StateFolder;

/// Why the files were not copied. None of the copies remains.
pub(super) enum NotCopied {
    /// A running host may have removed this file after the ledger was copied.
    Gone(PathBuf),
    Failed(Failure),
}

impl From<Failure> for NotCopied {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

/// Fills the default state folder of the ledger's copy. Returns the number of files.
pub(super) async fn copy(draft: &Draft, original: &LedgerConfig, copy: &Path) -> Result<u64, NotCopied> {
    let shown = state_folder_beside(copy);
    let cannot_create = |error: io::Error| not_made(format!("cannot create the folder {}: {error}", shown.display()));
    let root = std::path::absolute(&shown).map_err(cannot_create)?;
    let reader = SqliteLedger::open_read_only(copy).await.map_err(refused)?;
    let mut files = Vec::new();
    for summary in reader.pipelines().await.map_err(refused)? {
        let facts = history(&reader, &summary.pipeline).await?;
        let folder = |root: &Path| StateFolder::new(root, facts.ledger, &facts.pipeline);
        for name in needed(&PipelineState::from_facts(&facts).map_err(refused)?) {
            let from = draft.clone().state_folder(&facts.pipeline, original).map_err(Failure::from)?;
            let path = folder(&from).file(&name);
            // An open file stays readable, so all are opened before the first is copied.
            match File::open(&path) {
                Ok(file) => files.push((folder(&root), name, file)),
                Err(error) if error.kind() == ErrorKind::NotFound => return Err(NotCopied::Gone(path)),
                Err(error) => return Err(not_made(format!("cannot read {}: {error}", path.display())).into()),
            }
        }
    }
    if !files.is_empty() {
        fs::create_dir(&root).map_err(cannot_create)?;
    }
    if let Err(error) = files.iter().try_for_each(|(folder, name, file)| folder.write(name, file)) {
        super::warn_if_left(&root, fs::remove_dir_all(&root));
        return Err(not_made(format!("cannot copy the state into {}: {error}", shown.display())).into());
    }
    Ok(files.len() as u64)
}

/// The newest state, and the output that a repair may read again.
fn needed(decided: &PipelineState) -> BTreeSet<String> {
    let state = decided.window().into_iter().flat_map(|state| &state.files).map(|file| file.name.clone());
    let splits = decided
        .unconfirmed()
        .flat_map(|handle| handle.slices.iter().map(|slice| &slice.split).chain(handle.dead_letters.iter().map(|letter| &letter.split)));
    state.chain(splits.filter_map(FileName::of_split).map(|file| file.to_string())).collect()
}
