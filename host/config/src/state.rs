//! Reads a pipeline's key `state`, which says where the state files of its window are stored.

use std::path::{Path, PathBuf};

use weir_http::S3Transport;
use weir_protocol::PipelineId;

use crate::bucket::StateS3;
use crate::draft::{Draft, pipeline_path, under};
use crate::node::PathSegment;
use crate::{LedgerConfig, Report, StateBucket, StateLocation, codes};

/// The default folder for state files with the SQLite ledger at `ledger`, such as `weir.db.state`.
pub fn state_folder_beside(ledger: &Path) -> PathBuf {
    let mut name = ledger.as_os_str().to_owned();
    name.push(".state");
    name.into()
}

impl Draft {
    /// Reads only where a pipeline's state files are stored, for commands that load no plugins.
    pub fn state_location(
        mut self,
        pipeline: &PipelineId,
        ledger: &LedgerConfig,
    ) -> Result<StateLocation, Report> {
        let at = pipeline_path(pipeline.as_str());
        self.read_state_location(&at, ledger)
            .ok_or_else(|| self.report())
    }

    /// Reads where a pipeline's state files are stored: in `state.s3`, in `state.folder`, or by
    /// default beside or in the ledger. Returns `None` after an error.
    pub(crate) fn read_state_location(
        &mut self,
        at_pipeline: &[PathSegment],
        ledger: &LedgerConfig,
    ) -> Option<StateLocation> {
        let at_state = under(at_pipeline, "state");
        let at_s3 = under(&at_state, "s3");
        if self.node(&at_s3).is_some() {
            if self.has(&at_state, "folder") {
                let help = "keep one of them; `weir copy-state` moves the state from a folder \
                            into a bucket";
                return self.refuse_value(&at_s3, "`state` has both `folder` and `s3`", help);
            }
            return self.read_state_bucket(&at_s3).map(StateLocation::Bucket);
        }
        match (self.read_existing_folder(&at_state)?, ledger) {
            (Some(folder), _) => Some(StateLocation::Folder(folder)),
            (None, LedgerConfig::Sqlite { path }) => {
                Some(StateLocation::Folder(state_folder_beside(path)))
            }
            (None, LedgerConfig::Postgres { url }) => Some(StateLocation::Ledger(url.clone())),
        }
    }

    fn read_state_bucket(&mut self, at: &[PathSegment]) -> Option<StateBucket> {
        let StateS3 { shared, ca_file } = self.value_at(at)?;
        let bucket = match shared.check() {
            Ok(bucket) => bucket.in_folder(&self.folder),
            Err(bad) => {
                return self.refuse_value(&under(at, bad.key), bad.problem, bad.remedy);
            }
        };
        match S3Transport::new(ca_file.map(|file| self.absolute(&file)).as_deref()) {
            Ok(transport) => Some(StateBucket::new(bucket, transport)),
            Err(error) => self.refuse_quoting(
                &under(at, "ca_file"),
                codes::CONFIG_BAD_VALUE,
                &error.to_string(),
                "write the path of a PEM file with certificates",
            ),
        }
    }
}
