//! Finds the folder for the files of a pipeline's window.

use std::path::{Path, PathBuf};

use weir_protocol::PipelineId;

use super::check::{Draft, under};
use super::node::Segment;
use super::{LedgerConfig, Report};
use crate::error::code;

/// The default state folder of a SQLite ledger.
pub(crate) fn state_folder_beside(ledger: &Path) -> PathBuf {
    let mut name = ledger.as_os_str().to_owned();
    name.push(".state");
    name.into()
}

impl Draft {
    /// A pipeline's state folder alone, for commands that load no plugins.
    pub(crate) fn state_folder(mut self, pipeline: &PipelineId, ledger: &LedgerConfig) -> Result<PathBuf, Report> {
        let at = [Segment::Key("pipelines".to_owned()), Segment::Key(pipeline.to_string())];
        self.read_state_folder(&at, ledger).ok_or_else(|| self.report())
    }

    /// `None` means an error.
    pub(super) fn read_state_folder(&mut self, at_pipeline: &[Segment], ledger: &LedgerConfig) -> Option<PathBuf> {
        let at_state = under(at_pipeline, "state");
        let at = under(&at_state, "folder");
        let named = self.field::<Option<String>>(&at_state, "folder", None)?.map(|path| self.absolute(&path));
        match (named, ledger) {
            (Some(folder), _) if folder.is_dir() => Some(folder),
            (Some(folder), _) => self.refuse_missing_folder(&at, &folder),
            (None, LedgerConfig::Sqlite { path }) => Some(state_folder_beside(path)),
            (None, LedgerConfig::Postgres { .. }) => {
                let message = "with a PostgreSQL ledger, a window needs `state.folder`, so that a host on another machine can take over";
                let help = "name a folder that every host can reach, such as `state: { folder: /mnt/shared/weir }`";
                self.refuse(&at, code::CONFIG_MISSING_KEY, message.to_owned(), help)
            }
        }
    }
}
