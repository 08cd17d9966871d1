//! Removes the files of a window that no start, repair or rewind needs.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use weir_protocol::{Epoch, PipelineState};

use super::{FileKind, FileName, WindowFiles};
use crate::base::codes;
use crate::base::stop::Stop;
use crate::status::progress::Publisher;

/// For how many epochs the state is kept, for `weir rewind` and for backups.
const STATES_KEPT: u64 = 100;
/// Fewer states than [`STATES_KEPT`] are kept if together they would take more bytes than this.
const STATE_BYTES_KEPT: u64 = 2 * 1024 * 1024 * 1024;
/// The minimum number of epochs whose state is kept, however large it is.
const FEWEST_STATES_KEPT: u64 = 2;

/// The files that the ledger needs, computed right after a decision of this generation. That
/// decision proves that the facts were current, and it carried every confirmation.
#[derive(Debug)]
pub(super) struct NeededFiles {
    named: Vec<FileName>,
    /// The oldest epoch whose output may be read again.
    output_from: Epoch,
    /// The oldest epoch whose state is kept.
    state_from: Epoch,
}

impl NeededFiles {
    pub(super) fn by(decided: &PipelineState) -> Self {
        let files = decided.window().map_or(&[][..], |state| &state.files);
        let named = files
            .iter()
            .filter_map(|file| FileName::parse(&file.name))
            .collect();
        let bytes: u64 = files.iter().map(|file| file.bytes).sum();
        let kept = (STATE_BYTES_KEPT / bytes.max(1)).clamp(FEWEST_STATES_KEPT, STATES_KEPT);
        let next = decided.head().epoch.next();
        let output_from = decided.oldest_unconfirmed().unwrap_or(next);
        Self {
            named,
            output_from,
            state_from: Epoch(next.0.saturating_sub(kept)).min(output_from),
        }
    }

    /// The listed files that are not needed. A state file is needed if a needed one builds on the
    /// epoch that wrote it.
    fn others(&self, listed: &[FileName]) -> Vec<FileName> {
        let mut files = listed.to_vec();
        let mut built_on = BTreeSet::new();
        files.sort_by_key(|file| Reverse(file.epoch));
        files.retain(|file| {
            let is_needed = match file.kind {
                FileKind::State => {
                    file.epoch >= self.state_from
                        || self.named.contains(file)
                        || built_on.contains(&file.epoch)
                }
                FileKind::Rows | FileKind::Late => file.epoch >= self.output_from,
            };
            if is_needed {
                built_on.extend(file.builds_on);
            }
            !is_needed
        });
        files
    }

    /// Removes the files that are not needed, and returns the listing from before the removal. A
    /// file that cannot be removed costs only space, so the next decision tries again.
    pub(super) async fn remove_others(
        &self,
        files: &WindowFiles,
        progress: &Publisher,
    ) -> Result<Option<Vec<FileName>>, Stop> {
        let removed = async {
            let listed = files.list().await?;
            // Files of a later generation belong to a host that has taken over.
            for file in self
                .others(&listed)
                .iter()
                .filter(|file| file.generation <= files.effects.generation)
            {
                files
                    .effects
                    .remove_file(files.store.as_ref(), file)
                    .await?;
            }
            Ok::<_, Stop>(Some(listed))
        };
        match removed.await {
            Err(stop) if stop.code == codes::STATE_FOLDER => {
                if progress.is_new_warning(stop.code.text) {
                    tracing::warn!(pipeline = %files.pipeline, code = stop.code.text, "{}", stop.message);
                }
                Ok(None)
            }
            removed => removed,
        }
    }
}
