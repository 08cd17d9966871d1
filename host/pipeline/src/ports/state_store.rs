//! Where a window's files are kept.

use std::io;
use std::pin::Pin;

use async_trait::async_trait;
use bytes::Bytes;
use weir_ledger::LedgerError;

use crate::base::lease::Lease;
use crate::base::stop::{Stop, Then};
use crate::base::{ask, codes};

/// One pipeline's immutable files. Every use of them goes through this trait.
///
/// An error that wraps a [`LedgerError`] counts as the ledger's, so a host waits out an outage.
#[async_trait]
pub trait StateStore: Send + Sync {
    /// The place, for messages: `the state folder /var/lib/weir/…`.
    fn describe(&self) -> String;

    /// Creates a new file. On success, its contents and its name survive a power cut. A crash can
    /// leave a part of it.
    async fn create(&self, name: &str, contents: Bytes) -> io::Result<()>;

    /// A file's contents; `None` only if it does not exist.
    async fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>>;

    /// The names of all files. A store that has never had one has none.
    async fn list(&self) -> io::Result<Vec<String>>;

    /// Removes a file, if it exists.
    async fn remove(&self, name: &str) -> io::Result<()>;
}

/// Makes a call of a store, and repeats it while the ledger is unavailable. `what` continues
/// "cannot ".
pub(crate) async fn patiently<'a, T: Send + 'a>(
    lease: &Lease,
    store: &dyn StateStore,
    what: &str,
    call: impl Fn() -> Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>,
) -> Result<T, Stop> {
    let outcome = format!("the window could {what}");
    let answer = ask::until_answered(lease, &outcome, move || {
        let call = call();
        Box::pin(async move {
            match call.await {
                Ok(done) => Ok(Ok(done)),
                Err(error) => error
                    .downcast::<LedgerError>()
                    .map_or_else(|other| Ok(Err(other)), Err),
            }
        })
    });
    answer
        .await?
        .map_err(Stop::from_ledger)?
        .map_err(|error| Stop::state_folder(store, what, &error))
}

impl Stop {
    pub(crate) fn state_folder(store: &dyn StateStore, what: &str, error: &io::Error) -> Self {
        Self::new(
            codes::STATE_FOLDER,
            Then::Restart,
            format!("cannot {what} in {}: {error}", store.describe()),
        )
    }
}
