//! The notes about one deferred sink's parts, as a host keeps them: in its ledger.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use async_trait::async_trait;
use weir_ledger::LedgerError;
use weir_protocol::notes::{EPOCHS_KEPT, PartFact};
use weir_protocol::{Epoch, Lane, Transaction};

use super::verdict::LaterPieces;
use super::{NoteCache, NoteError, PartNotes};
use crate::base::clock::Age;
use crate::base::mutex::Mutex;

pub(super) struct LedgerNotes {
    pub(super) cache: Arc<NoteCache>,
    /// The ages of the decisions of earlier generations.
    pub(super) decided: Arc<OnceLock<BTreeMap<Epoch, Age>>>,
    /// The recent epochs and lanes that this generation has begun to send, each with the time since
    /// their parts may first have been sent.
    pub(super) begun: Mutex<BTreeMap<(u64, Lane), Age>>,
}

#[async_trait]
impl PartNotes for LedgerNotes {
    async fn begin_sending(
        &self,
        transaction: &Transaction,
    ) -> Result<Option<Duration>, NoteError> {
        let Transaction { epoch, lane, .. } = transaction;
        let mut begun = self.begun.lock();
        begun.retain(|(earlier, _), _| earlier + EPOCHS_KEPT > epoch.0);
        if let Some(first_sent) = begun.get(&(epoch.0, *lane)) {
            return Ok(Some(first_sent.now()));
        }
        let earlier = match self.cache.sent_before(*epoch) {
            LaterPieces::Unsent => None,
            LaterPieces::MaybeSent => {
                let decided = self.decided.get().and_then(|ages| ages.get(epoch));
                Some(decided.copied().unwrap_or(Age::of(None)))
            }
        };
        begun.insert((epoch.0, *lane), earlier.unwrap_or_else(Age::zero));
        Ok(earlier.map(Age::now))
    }

    fn has(&self, fact: PartFact, key: &str) -> bool {
        self.cache.has(fact, key)
    }

    fn add(&self, fact: PartFact, key: &str, epoch: Epoch) {
        self.cache.add(fact, key, epoch);
    }

    async fn sync(&self) -> Result<(), NoteError> {
        self.cache.sync().await.map_err(write_error)
    }

    async fn take(&self, fact: PartFact, key: &str) -> Result<bool, NoteError> {
        self.cache.take(fact, key).await.map_err(write_error)
    }

    /// The ledger does not note single requests.
    async fn is_first_request(&self, _key: &str) -> Result<bool, NoteError> {
        Ok(false)
    }

    fn advice_for_unknown(&self, _key: &str) -> String {
        "tell Weir whether they are there".to_owned()
    }
}

pub(super) fn write_error(error: LedgerError) -> NoteError {
    NoteError {
        code: weir_ledger::codes::LEDGER_UNAVAILABLE,
        message: format!("cannot write an entry to the ledger: {error}"),
    }
}
