//! Computes the channel binding `tls-server-end-point` of RFC 5929: the hash of the server's
//! certificate, by the hash function of that certificate's signature.

use sha2::{Digest as _, Sha256, Sha384, Sha512};
use weir_sdk::Error;
use weir_sdk::error::refused;

/// The object identifiers of RSA and ECDSA signatures in DER, without the last byte, which selects
/// the hash function.
const RSA: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x01];
const ECDSA: &[u8] = &[0x2a, 0x86, 0x48, 0xce, 0x3d, 0x04, 0x03];

/// Returns the hash for the connection that was encrypted last.
pub(super) fn hash_of_server() -> Result<Vec<u8>, Error> {
    let certificate = weir_sdk::tcp::last_server_certificate().unwrap_or_default();
    Ok(match signature_algorithm(&certificate) {
        Some((11, RSA) | (2, ECDSA)) => Sha256::digest(&certificate).to_vec(),
        Some((12, RSA) | (3, ECDSA)) => Sha384::digest(&certificate).to_vec(),
        Some((13, RSA) | (4, ECDSA)) => Sha512::digest(&certificate).to_vec(),
        _ => {
            return Err(refused(
                "`channel_binding=require` needs a server certificate that is signed with RSA or \
                 ECDSA, and SHA-2; replace the certificate, or remove that setting",
            ));
        }
    })
}

/// Returns the last byte and the other bytes of the algorithm's object identifier. A certificate is
/// a sequence of its signed part, that algorithm and the signature.
fn signature_algorithm(certificate: &[u8]) -> Option<(&u8, &[u8])> {
    let (parts, _) = first_element(certificate)?;
    let (_, after_signed_part) = first_element(parts)?;
    let (algorithm, _) = first_element(after_signed_part)?;
    first_element(algorithm)?.0.split_last()
}

/// Splits DER into the content of its first element, and the bytes after that element.
fn first_element(der: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = match der {
        [_, short @ ..=0x7f, rest @ ..] => (usize::from(*short), rest),
        [_, 0x81, length, rest @ ..] => (usize::from(*length), rest),
        [_, 0x82, high, low, rest @ ..] => (u16::from_be_bytes([*high, *low]).into(), rest),
        _ => return None,
    };
    rest.split_at_checked(length)
}
