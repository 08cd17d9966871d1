//! Copies the window files that a copy of the ledger needs.

use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;
use std::{fs, io};

use weir_config::StateLocation;
use weir_config::{Draft, LedgerConfig, state_folder_beside};
use weir_pipeline::window::needed_files;
use weir_protocol::{PipelineFacts, PipelineState};
use weir_service::state_store::StateStores;

use super::not_made;
use crate::cli::Failure;
use crate::cli::ledger::ledger_failure;

/// Why the state files were not copied. In either case, no partial copy remains.
pub(super) enum StateCopyError {
    /// The named state file is missing. A running host may have removed it after the ledger was
    /// copied, so a retry can help.
    Gone(String),
    Failed(Failure),
}

impl From<Failure> for StateCopyError {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

/// Copies the state files that the facts `copied` refer to into a folder beside `copy`, the copy of
/// the ledger. Returns the number of files.
pub(super) async fn copy(
    draft: &Draft,
    original: &LedgerConfig,
    copied: &[PipelineFacts],
    copy: &Path,
) -> Result<u64, StateCopyError> {
    let shown = state_folder_beside(copy);
    let cannot_create = |error: io::Error| {
        not_made(format!(
            "cannot create the folder {}: {error}",
            shown.display()
        ))
    };
    let root = std::path::absolute(&shown).map_err(cannot_create)?;
    let stores = StateStores::default();
    let mut files = Vec::new();
    for facts in copied {
        let store = |place: &StateLocation| stores.open(place, facts.ledger, &facts.pipeline);
        let to = store(&StateLocation::Folder(root.clone()));
        let names = needed_files(&PipelineState::from_facts(facts).map_err(ledger_failure)?);
        if names.is_empty() {
            continue;
        }
        let place = draft
            .clone()
            .state_location(&facts.pipeline, original)
            .map_err(Failure::from)?;
        let from = store(&place);
        // A running host soon removes old state files, so all are read before the first is written.
        for name in names {
            match from.read(&name).await {
                // The file is stored in the ledger, so the copy of the ledger already contains it.
                Ok(Some(_)) if matches!(place, StateLocation::Ledger(_)) => {}
                Ok(Some(contents)) => files.push((to.clone(), name, contents)),
                Ok(None) => {
                    return Err(StateCopyError::Gone(format!(
                        "{name} in {}",
                        from.describe()
                    )));
                }
                Err(error) => {
                    return Err(not_made(format!(
                        "cannot read {name} in {}: {error}",
                        from.describe()
                    ))
                    .into());
                }
            }
        }
    }
    let count = files.len() as u64;
    if count > 0 {
        let created = fs::DirBuilder::new().mode(0o700).create(&root);
        created.map_err(cannot_create)?;
    }
    for (to, name, contents) in files {
        if let Err(error) = to.create(&name, contents.into()).await {
            super::warn_if_left(&root, fs::remove_dir_all(&root));
            return Err(not_made(format!(
                "cannot copy the state into {}: {error}",
                shown.display()
            ))
            .into());
        }
    }
    Ok(count)
}
