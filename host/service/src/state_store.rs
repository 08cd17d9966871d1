//! The places that can keep the files of a window.

pub(crate) mod folder;
mod ledger;
mod s3;

use std::sync::{Arc, OnceLock};

use weir_config::StatePlace;
use weir_pipeline::window::StateStore;
use weir_protocol::{LedgerId, PipelineId};

use folder::StateFolder;
use ledger::{Connection, LedgerStore};
use s3::BucketStore;
pub(crate) use s3::probe_bucket;

/// Opens the stores of one ledger's pipelines. Its clones share a connection to that ledger.
#[derive(Clone, Default)]
pub struct Stores(Arc<OnceLock<Arc<Connection>>>);

impl Stores {
    /// Nothing is read or created yet.
    pub fn open(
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
