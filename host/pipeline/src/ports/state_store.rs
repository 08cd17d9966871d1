//! Where a window's files are kept.

use std::io;
use std::pin::Pin;

use async_trait::async_trait;
use bytes::Bytes;
use weir_ledger::LedgerError;

use crate::base::lease::Lease;
use crate::base::stop::{Stop, Then};
use crate::base::{ask, codes};

/// The store for the immutable files of one pipeline's window. Every use of them goes through this
/// trait.
///
/// An error that wraps a [`LedgerError`] counts as the ledger's, so a host waits out an outage.
#[async_trait]
pub trait StateStore: Send + Sync {
    /// Describes the store for messages, such as `the state folder /var/lib/weir/…`.
    fn describe(&self) -> String;

    /// Creates a new file. On success, its contents and its name survive a power cut. A crash can
    /// leave a partial file.
    async fn create(&self, name: &str, contents: Bytes) -> io::Result<()>;

    /// Reads a file. Returns `None` only if the file does not exist.
    async fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>>;

    /// The names of all files. The list is empty if the store has never had a file.
    async fn list(&self) -> io::Result<Vec<String>>;

    /// Removes a file, if it exists.
    async fn remove(&self, name: &str) -> io::Result<()>;
}

/// Calls a state store, and retries while the ledger that backs it is unavailable. `what` completes
/// the phrase "cannot ..." in an error message.
pub(crate) async fn retry_while_unavailable<'a, T: Send + 'a>(
    lease: &Lease,
    store: &dyn StateStore,
    what: &str,
    call: impl Fn() -> Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>,
) -> Result<T, Stop> {
    let outcome = format!("the window step could {what}");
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
        .await??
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
