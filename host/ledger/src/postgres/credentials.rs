//! Authenticates new connections while the ledger's password or certificate is rotated.
//!
//! A connection first uses the credentials that the server accepted last. Only if the server
//! rejects them does it ask the configuration for newer ones. So it does not matter whether the
//! server or the configuration changes first.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use sqlx::ConnectOptions as _;
use sqlx::postgres::{PgConnectOptions, PgConnection};
use tokio::time::Instant;
use url::Url;

use crate::ROTATION_PATIENCE;

/// Returns the ledger's URL with the newest credentials, if they can be read. It may block.
pub(super) type NewestUrl = Arc<dyn Fn() -> Option<Url> + Send + Sync>;

/// What all connections to one ledger share about their authentication.
#[derive(Default)]
pub(super) struct Credentials(Mutex<State>);

#[derive(Default)]
struct State {
    /// The URL with which a connection last succeeded.
    accepted: Option<Url>,
    newest: Option<NewestUrl>,
    /// When the server first rejected a connection after that.
    rejected_since: Option<Instant>,
}

impl Credentials {
    pub(super) fn newest(&self) -> Option<NewestUrl> {
        self.lock().newest.clone()
    }

    pub(super) fn set_newest(&self, newest: NewestUrl) {
        self.lock().newest = Some(newest);
    }

    /// Opens a connection. `configured` is used until the server has accepted any URL, and
    /// `settings` adds the settings of the session.
    pub(super) async fn connect(
        &self,
        configured: &Url,
        settings: impl Fn(PgConnectOptions) -> PgConnectOptions,
    ) -> Result<PgConnection, sqlx::Error> {
        let options = |url: &Url| super::tls::options(url).map(&settings);
        let mut url = self
            .lock()
            .accepted
            .clone()
            .unwrap_or_else(|| configured.clone());
        let mut connected = options(&url)?.connect().await;
        if connected.as_ref().is_err_and(is_rejection)
            && let Some(newest) = self.newest()
            && let Ok(Some(newer)) = tokio::task::spawn_blocking(move || newest()).await
            && newer != url
        {
            url = newer;
            connected = options(&url)?.connect().await;
        }
        if connected.is_ok() {
            let mut state = self.lock();
            state.accepted = Some(url);
            state.rejected_since = None;
        }
        connected
    }

    /// Whether a failed connection may be due to a rotation that is under way, and is worth a
    /// retry. Credentials that have never worked are a mistake in the configuration.
    pub(super) fn may_be_rotating(&self, error: &sqlx::Error) -> bool {
        let mut state = self.lock();
        is_rejection(error)
            && state.accepted.is_some()
            && state
                .rejected_since
                .get_or_insert_with(Instant::now)
                .elapsed()
                < ROTATION_PATIENCE
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether authentication or TLS has failed. SQLSTATE class 28 is "invalid authorization".
fn is_rejection(error: &sqlx::Error) -> bool {
    if let Some(database) = error.as_database_error() {
        return database.code().is_some_and(|code| code.starts_with("28"));
    }
    is_tls_failure(error)
}

/// The TLS library reports an untrusted certificate as invalid data.
pub(super) fn is_tls_failure(error: &sqlx::Error) -> bool {
    matches!(error, sqlx::Error::Tls(_))
        || matches!(error, sqlx::Error::Io(io) if io.kind() == std::io::ErrorKind::InvalidData)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    #[test]
    fn a_rejection_is_retried_only_after_a_success_and_only_for_a_while() {
        let credentials = Credentials::default();
        let rejection = sqlx::Error::Tls("expired".into());
        assert!(!credentials.may_be_rotating(&rejection));
        credentials.lock().accepted = Some("postgres://db/shop".parse().unwrap());
        assert!(credentials.may_be_rotating(&rejection));
        credentials.lock().rejected_since = Instant::now().checked_sub(ROTATION_PATIENCE);
        assert!(!credentials.may_be_rotating(&rejection));
    }
}
