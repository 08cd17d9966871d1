//! Checks a server's certificate by the rules of the web, with one addition for private servers.
//!
//! `openssl req -x509`, which PostgreSQL's manual recommends, makes a certificate that calls itself
//! an authority and names its host only as its common name. The web's rules allow neither. Weir
//! accepts both if `ca_file` holds that very certificate. Its dates, its name and the proof of its
//! key still count.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, SignatureScheme};

/// The object identifier 2.5.4.3 in DER, which precedes a common name.
const COMMON_NAME: [u8; 5] = [0x06, 0x03, 0x55, 0x04, 0x03];

#[derive(Debug)]
pub(crate) struct Verifier {
    pub(crate) web: Arc<WebPkiServerVerifier>,
    /// The certificates of `ca_file`.
    pub(crate) listed: Vec<CertificateDer<'static>>,
    pub(crate) checks_name: bool,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let checked = self
            .web
            .verify_server_cert(certificate, intermediates, name, ocsp, now);
        let is_listed = self.listed.iter().any(|listed| listed == certificate);
        let checked = match checked {
            // webpki has checked the dates before it gives this error. A test fails if that
            // changes.
            Err(error) if is_listed && cause(&error) == Some(&webpki::Error::CaUsedAsEndEntity) => {
                verify_server_name(&ParsedCertificate::try_from(certificate)?, name)
            }
            other => other.map(drop),
        };
        match checked {
            // The name is checked last.
            Err(Error::InvalidCertificate(CertificateError::NotValidForNameContext { .. }))
                if !self.checks_name =>
            {
                Ok(())
            }
            Err(error)
                if is_listed
                    && lacks_names(&error)
                    && has_common_name(certificate, &name.to_str()) =>
            {
                Ok(())
            }
            other => other,
        }
        .map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.web
            .verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.web
            .verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.web.supported_verify_schemes()
    }
}

/// Accepts every server. It checks no signature either: a key that nobody vouches for proves
/// nothing, and webpki cannot read the certificates of version 1 that some servers have.
#[derive(Debug)]
pub(crate) struct AnyServer(pub(crate) WebPkiSupportedAlgorithms);

impl ServerCertVerifier for AnyServer {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_schemes()
    }
}

/// The errors of webpki that rustls has no name for.
pub(crate) fn cause(error: &Error) -> Option<&webpki::Error> {
    let Error::InvalidCertificate(CertificateError::Other(other)) = error else {
        return None;
    };
    other.0.downcast_ref()
}

/// Whether the certificate has no `subjectAltName`.
pub(crate) fn lacks_names(error: &Error) -> bool {
    matches!(error, Error::InvalidCertificate(CertificateError::NotValidForNameContext { presented, .. }) if presented.is_empty())
}

/// A search of the subject is enough, because the user vouches for this certificate.
fn has_common_name(certificate: &CertificateDer<'_>, name: &str) -> bool {
    let Ok(anchor) = webpki::anchor_from_trusted_cert(certificate) else {
        return false;
    };
    // The identifier, the string's type, its length, and its text.
    anchor
        .subject
        .windows(COMMON_NAME.len() + 2 + name.len())
        .any(|part| match part.strip_prefix(&COMMON_NAME) {
            Some([_, length, text @ ..]) => {
                usize::from(*length) == name.len() && text.eq_ignore_ascii_case(name.as_bytes())
            }
            _ => false,
        })
}
