//! Helpers for work on blocking threads, and for the locks that this work shares.

use std::sync::{Mutex, MutexGuard, PoisonError};

use weir_records::source::SourceError;

use crate::codes;

/// Runs work that blocks, such as disk or network I/O, on a thread outside the async runtime.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, SourceError> + Send + 'static,
) -> Result<T, SourceError> {
    tokio::task::spawn_blocking(work)
        .await
        .map_err(|error| interrupted(&error))?
}

/// The error for blocking work that has not run to its end, as at runtime shutdown.
pub(crate) fn interrupted(error: &dyn std::error::Error) -> SourceError {
    SourceError::new(
        codes::UNREADABLE,
        format!("reading was interrupted: {error}"),
        true,
    )
}

/// Locks a mutex, even if a thread has panicked while it held the lock.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
