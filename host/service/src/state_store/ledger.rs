//! Keeps the files of a window in a PostgreSQL ledger.

use std::io;
use std::sync::{Arc, Once};

use async_trait::async_trait;
use bytes::Bytes;
use weir_ledger::{PostgresFiles, PostgresUrl};
use weir_pipeline::window::StateStore;
use weir_protocol::{LedgerId, PipelineId};

use crate::units::size;

/// A larger state file causes a warning. A file of this size in every epoch adds about 20 GB a day
/// to PostgreSQL's write-ahead log.
const LARGE_BYTES: usize = 1024 * 1024;

/// The connection to the ledger's table of state files, which all pipelines share.
pub(super) struct StateFileConnection {
    files: PostgresFiles,
    /// Limits the warning about large files to one.
    warning: Once,
}

impl StateFileConnection {
    pub(super) fn new(url: &PostgresUrl, ledger: LedgerId) -> Self {
        Self {
            files: PostgresFiles::new(url, ledger),
            warning: Once::new(),
        }
    }
}

pub(super) struct LedgerStore {
    pub(super) connection: Arc<StateFileConnection>,
    pub(super) pipeline: PipelineId,
}

#[async_trait]
impl StateStore for LedgerStore {
    fn describe(&self) -> String {
        "the ledger's table state_file".to_owned()
    }

    async fn create(&self, name: &str, contents: Bytes) -> io::Result<()> {
        if contents.len() > LARGE_BYTES {
            self.connection.warning.call_once(|| {
                tracing::warn!(
                    pipeline = %self.pipeline,
                    "the window writes a file of {} into the ledger, and PostgreSQL logs each byte. If many epochs write as much, \
                     raise `checkpoint.interval`, or move the state to `state.s3` or to a `state.folder` that every host can reach",
                    size(contents.len() as u64)
                );
            });
        }
        self.connection
            .files
            .create(&self.pipeline, name, &contents)
            .await
            .map_err(io::Error::other)
    }

    async fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        self.connection
            .files
            .read(&self.pipeline, name)
            .await
            .map_err(io::Error::other)
    }

    async fn list(&self) -> io::Result<Vec<String>> {
        self.connection
            .files
            .list(&self.pipeline)
            .await
            .map_err(io::Error::other)
    }

    async fn remove(&self, name: &str) -> io::Result<()> {
        self.connection
            .files
            .remove(&self.pipeline, name)
            .await
            .map_err(io::Error::other)
    }
}
