//! Reads the PEM files again for each handshake, so that a new connection uses a renewed
//! certificate.

use std::fmt;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rustls::client::ResolvesClientCert;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::sign::CertifiedKey;
use rustls::{DigitallySignedStruct, Error, SignatureScheme};

use crate::server::Verifier;

/// How long a handshake waits for the files. They may be on a network mount that does not respond.
const READ_LIMIT: Duration = Duration::from_secs(1);

/// A value that is made from files, and follows their changes.
pub(crate) struct Renewed<T>(Arc<Shared<T>>);

struct Shared<T> {
    read: Box<dyn Fn() -> Result<T, String> + Send + Sync>,
    state: Mutex<State<T>>,
    has_read: Condvar,
}

struct State<T> {
    /// The value from the last read that succeeded.
    value: Arc<T>,
    is_reading: bool,
}

impl<T: Send + Sync + 'static> Renewed<T> {
    /// Reads the files for the first time, which must succeed.
    pub(crate) fn new(
        read: impl Fn() -> Result<T, String> + Send + Sync + 'static,
    ) -> Result<Self, String> {
        let state = State {
            value: Arc::new(read()?),
            is_reading: false,
        };
        Ok(Self(Arc::new(Shared {
            read: Box::new(read),
            state: Mutex::new(state),
            has_read: Condvar::new(),
        })))
    }

    /// Reads the files again. Returns the last valid value if they cannot be used now, as between
    /// the replacement of a certificate and that of its private key.
    fn current(&self) -> Arc<T> {
        let mut state = self.0.lock();
        if !state.is_reading {
            let shared = self.0.clone();
            let reader = std::thread::Builder::new().spawn(move || shared.read_again());
            state.is_reading = reader.is_ok();
        }
        let waited = self
            .0
            .has_read
            .wait_timeout_while(state, READ_LIMIT, |state| state.is_reading);
        waited
            .unwrap_or_else(PoisonError::into_inner)
            .0
            .value
            .clone()
    }

    fn last(&self) -> Arc<T> {
        self.0.lock().value.clone()
    }
}

impl<T> Shared<T> {
    fn read_again(&self) {
        let read = (self.read)();
        let mut state = self.lock();
        if let Ok(value) = read {
            state.value = Arc::new(value);
        }
        state.is_reading = false;
        self.has_read.notify_all();
    }

    fn lock(&self) -> MutexGuard<'_, State<T>> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T> fmt::Debug for Renewed<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Renewed").finish_non_exhaustive()
    }
}

impl ResolvesClientCert for Renewed<CertifiedKey> {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        Some(self.current())
    }

    fn has_certs(&self) -> bool {
        true
    }
}

impl ServerCertVerifier for Renewed<Verifier> {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.current()
            .verify_server_cert(certificate, intermediates, name, ocsp, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.last()
            .verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.last()
            .verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.last().supported_verify_schemes()
    }
}
