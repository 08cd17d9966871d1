//! The places that can keep the files of a window.

pub(crate) mod folder;
mod ledger;
mod s3;

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use weir_ledger::PostgresUrl;
use weir_pipeline::window::StateStore;
use weir_protocol::{LedgerId, PipelineId};

use folder::StateFolder;
use ledger::{Connection, LedgerStore};
use s3::BucketStore;
pub use s3::StateBucket;

/// Where a pipeline keeps the files of its window.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StatePlace {
    /// Below this folder, which is absolute.
    Folder(PathBuf),
    /// In the PostgreSQL ledger.
    Ledger(PostgresUrl),
    /// Below the path of this bucket.
    Bucket(StateBucket),
}

/// Opens the stores of one ledger's pipelines. Its clones share a connection to that ledger.
#[derive(Clone, Default)]
pub(crate) struct Stores(Arc<OnceLock<Arc<Connection>>>);

impl Stores {
    /// Nothing is read or created yet.
    pub(crate) fn open(
        &self,
        place: &StatePlace,
        ledger: LedgerId,
        pipeline: &PipelineId,
    ) -> Arc<dyn StateStore> {
        match place {
            StatePlace::Folder(root) => Arc::new(StateFolder::new(root, ledger, pipeline)),
            StatePlace::Ledger(url) => {
                let connection = self
                    .0
                    .get_or_init(|| Arc::new(Connection::new(url, ledger)))
                    .clone();
                Arc::new(LedgerStore {
                    connection,
                    pipeline: pipeline.clone(),
                })
            }
            StatePlace::Bucket(bucket) => Arc::new(BucketStore::new(bucket, ledger, pipeline)),
        }
    }
}
