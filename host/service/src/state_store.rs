//! The stores that can keep the state files of a window: a `folder`, a table of a PostgreSQL
//! `ledger`, or an `s3` bucket.

pub(crate) mod folder;
mod ledger;
mod s3;

use std::sync::{Arc, OnceLock};

use weir_config::StateLocation;
use weir_pipeline::window::StateStore;
use weir_protocol::{LedgerId, PipelineId};

use folder::StateFolder;
use ledger::{LedgerStore, StateFileConnection};
use s3::BucketStore;
pub(crate) use s3::probe_bucket;

/// Opens the state stores of one ledger's pipelines. All clones of this value share one connection
/// to that ledger.
#[derive(Clone, Default)]
pub struct StateStores(Arc<OnceLock<Arc<StateFileConnection>>>);

impl StateStores {
    /// Returns the state store of `pipeline` at `place`. Nothing is read or created yet.
    pub fn open(
        &self,
        place: &StateLocation,
        ledger: LedgerId,
        pipeline: &PipelineId,
    ) -> Arc<dyn StateStore> {
        match place {
            StateLocation::Folder(root) => Arc::new(StateFolder::new(root, ledger, pipeline)),
            StateLocation::Ledger(url) => {
                let connection = self
                    .0
                    .get_or_init(|| Arc::new(StateFileConnection::new(url, ledger)))
                    .clone();
                Arc::new(LedgerStore {
                    connection,
                    pipeline: pipeline.clone(),
                })
            }
            StateLocation::Bucket(bucket) => Arc::new(BucketStore::new(bucket, ledger, pipeline)),
        }
    }
}
