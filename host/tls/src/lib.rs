//! Builds TLS client settings from PEM files. This crate lets sources and the engine trust the same
//! servers without depending on each other.

use std::fmt::Display;
use std::path::Path;
use std::sync::Arc;

use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};

/// Which file cannot be used, and why.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// `ca_file`
    #[error("the file of certificate authorities {0}")]
    Authorities(String),
    /// `cert_file` or `key_file`
    #[error("the client certificate cannot be used: {0}")]
    Identity(String),
}

/// Trusts the public authorities and those in `ca_file`, and shows the client certificate to
/// servers that ask for one.
pub fn client(ca_file: Option<&Path>, cert_file: Option<&Path>, key_file: Option<&Path>) -> Result<Arc<ClientConfig>, TlsError> {
    let mut roots = RootCertStore { roots: webpki_roots::TLS_SERVER_ROOTS.to_vec() };
    if let Some(path) = ca_file {
        for certificate in certificates(path).map_err(TlsError::Authorities)? {
            roots.add(certificate).map_err(|error| TlsError::Authorities(about(path, error)))?;
        }
    }
    let builder = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let builder = builder.with_safe_default_protocol_versions().map_err(|error| TlsError::Authorities(error.to_string()))?;
    let builder = builder.with_root_certificates(roots);
    let config = match (cert_file, key_file) {
        (None, None) => Ok(builder.with_no_client_auth()),
        (Some(chain), Some(path)) => certificates(chain).and_then(|chain| {
            let key = PrivateKeyDer::from_pem_file(path).map_err(|_| about(path, "cannot be read as a PEM key without a passphrase"))?;
            builder.with_client_auth_cert(chain, key).map_err(|error| about(path, format!("does not match the certificate: {error}")))
        }),
        _ => Err("give both `cert_file` and `key_file`".to_owned()),
    };
    config.map(Arc::new).map_err(TlsError::Identity)
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    match CertificateDer::pem_file_iter(path).and_then(Iterator::collect::<Result<Vec<_>, _>>) {
        Ok(none) if none.is_empty() => Err(about(path, "holds no certificate")),
        Ok(all) => Ok(all),
        Err(error) => Err(about(path, format!("cannot be read as PEM: {error}"))),
    }
}

fn about(path: &Path, what: impl Display) -> String {
    format!("{} {what}", path.display())
}
