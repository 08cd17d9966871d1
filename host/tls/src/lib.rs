//! Builds TLS client settings from PEM files. This crate lets sources and the engine trust the same
//! servers without depending on each other.

mod explain;
mod renewed;
mod server;
#[cfg(test)]
mod tests;

use std::fmt::Display;
use std::path::Path;
use std::sync::Arc;

use rustls::client::danger::ServerCertVerifier;
use rustls::client::{Resumption, WebPkiServerVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, RootCertStore};

pub use explain::explain;
use renewed::Renewed;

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

/// The cryptography of every TLS connection.
#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, but the ledger's driver uses it too, and it builds with only a C compiler"
)]
pub fn provider() -> Arc<rustls::crypto::CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Trusts the public authorities and those in `ca_file`, and shows the client certificate to
/// servers that ask for one. The files must be valid now, and each handshake reads them again.
pub fn client(
    ca_file: Option<&Path>,
    cert_file: Option<&Path>,
    key_file: Option<&Path>,
) -> Result<Arc<ClientConfig>, TlsError> {
    let provider = provider();
    let verifier: Arc<dyn ServerCertVerifier> = match ca_file.map(Path::to_owned) {
        None => Arc::new(verifier(None, &provider).map_err(TlsError::Authorities)?),
        Some(file) => {
            let provider = provider.clone();
            let read = move || verifier(Some(&file), &provider);
            Arc::new(Renewed::new(read).map_err(TlsError::Authorities)?)
        }
    };
    let builder =
        ClientConfig::builder_with_provider(provider.clone()).with_safe_default_protocol_versions();
    let builder = builder.map_err(|error| TlsError::Authorities(error.to_string()))?;
    let builder = builder
        .dangerous()
        .with_custom_certificate_verifier(verifier);
    let (chain, key) = match (cert_file, key_file) {
        (None, None) => return Ok(Arc::new(builder.with_no_client_auth())),
        (Some(chain), Some(key)) => (chain.to_owned(), key.to_owned()),
        _ => {
            return Err(TlsError::Identity(
                "set both `cert_file` and `key_file`".to_owned(),
            ));
        }
    };
    let identity =
        Renewed::new(move || identity(&chain, &key, &provider)).map_err(TlsError::Identity)?;
    let mut config = builder.with_client_cert_resolver(Arc::new(identity));
    // A resumed session would keep the identity of the certificate that it began with.
    config.resumption = Resumption::disabled();
    Ok(Arc::new(config))
}

/// The same client, for any server that these [`authorities`] have signed, and for no other. `None`
/// without one.
pub fn trusting_only(client: &ClientConfig, authorities: &[Vec<u8>]) -> Option<Arc<ClientConfig>> {
    let mut client = client.clone();
    let mut roots = RootCertStore::empty();
    let listed: Vec<_> = authorities
        .iter()
        .cloned()
        .map(CertificateDer::from)
        .collect();
    roots.add_parsable_certificates(listed.clone());
    let web =
        WebPkiServerVerifier::builder_with_provider(roots.into(), client.crypto_provider().clone())
            .build()
            .ok()?;
    client
        .dangerous()
        .set_certificate_verifier(Arc::new(server::Verifier {
            web,
            listed,
            checks_name: false,
        }));
    // A session must not pass between the two rules.
    client.resumption = Resumption::disabled();
    Some(client.into())
}

/// The same client, for a server with any certificate. Its connections are safe from an
/// eavesdropper, but not from someone who impersonates the server.
pub fn trusting_any(client: &ClientConfig) -> Arc<ClientConfig> {
    let mut client = client.clone();
    let algorithms = client.crypto_provider().signature_verification_algorithms;
    client
        .dangerous()
        .set_certificate_verifier(Arc::new(server::AnyServer(algorithms)));
    // A session must not pass between the two rules.
    client.resumption = Resumption::disabled();
    client.into()
}

/// The certificates in `ca_file`, in DER.
pub fn authorities(ca_file: &Path) -> Result<Vec<Vec<u8>>, TlsError> {
    Ok(certificates(ca_file)
        .map_err(TlsError::Authorities)?
        .iter()
        .map(|certificate| certificate.to_vec())
        .collect())
}

fn verifier(
    ca_file: Option<&Path>,
    provider: &Arc<CryptoProvider>,
) -> Result<server::Verifier, String> {
    let mut roots = RootCertStore {
        roots: webpki_roots::TLS_SERVER_ROOTS.to_vec(),
    };
    let mut listed = Vec::new();
    if let Some(path) = ca_file {
        listed = certificates(path)?;
        listed
            .iter()
            .try_for_each(|certificate| roots.add(certificate.clone()))
            .map_err(|error| about(path, error))?;
    }
    let web = WebPkiServerVerifier::builder_with_provider(roots.into(), provider.clone())
        .build()
        .map_err(|error| error.to_string())?;
    Ok(server::Verifier {
        web,
        listed,
        checks_name: true,
    })
}

/// The server judges a client certificate, so only its key is checked here. The check of rustls
/// would refuse version 1, which `openssl x509 -req` makes and servers accept.
fn identity(
    cert_file: &Path,
    key_file: &Path,
    provider: &CryptoProvider,
) -> Result<CertifiedKey, String> {
    let chain = certificates(cert_file)?;
    let key = PrivateKeyDer::from_pem_file(key_file)
        .map_err(|_| about(key_file, "cannot be read as a PEM key without a passphrase"))?;
    let unsupported = |_| {
        about(
            key_file,
            "has an unsupported key; use RSA of 2048 to 4096 bits, P-256, P-384 or Ed25519",
        )
    };
    let key = provider
        .key_provider
        .load_private_key(key)
        .map_err(unsupported)?;
    let own = chain
        .first()
        .and_then(|own| webpki::anchor_from_trusted_cert(own).ok());
    let own = own.ok_or_else(|| about(cert_file, "does not begin with an X.509 certificate"))?;
    // An anchor has the public key without its outer tag and length.
    if key
        .public_key()
        .is_some_and(|public| !public.ends_with(&own.subject_public_key_info))
    {
        return Err(about(
            key_file,
            format!(
                "does not match the certificate, which must be the first in {}",
                cert_file.display()
            ),
        ));
    }
    Ok(CertifiedKey::new(chain, key))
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
