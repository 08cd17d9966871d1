//! Proves that the sink knows a password, without sending it.

use curve25519_dalek::scalar::clamp_integer;
use curve25519_dalek::{EdwardsPoint, Scalar};
use sha1::Sha1;
use sha2::{Digest, Sha256, Sha512};

#[derive(Clone, Copy)]
pub(super) enum Method {
    Native,
    CachingSha2,
    Ed25519,
}

impl Method {
    pub(super) fn named(name: &[u8]) -> Option<Self> {
        [Self::Native, Self::CachingSha2, Self::Ed25519]
            .into_iter()
            .find(|method| method.name().as_bytes() == name)
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Native => "mysql_native_password",
            Self::CachingSha2 => "caching_sha2_password",
            Self::Ed25519 => "client_ed25519",
        }
    }

    pub(super) fn nonce_bytes(self) -> usize {
        if matches!(self, Self::Ed25519) {
            32
        } else {
            20
        }
    }

    pub(super) fn prove(self, password: &[u8], nonce: &[u8]) -> Vec<u8> {
        match self {
            Self::Ed25519 => sign(password, nonce),
            _ if password.is_empty() => Vec::new(),
            Self::Native => {
                let hash = Sha1::digest(password);
                xor(
                    &hash,
                    &Sha1::new()
                        .chain_update(nonce)
                        .chain_update(Sha1::digest(hash))
                        .finalize(),
                )
            }
            Self::CachingSha2 => {
                let hash = Sha256::digest(password);
                xor(
                    &hash,
                    &Sha256::new()
                        .chain_update(Sha256::digest(hash))
                        .chain_update(nonce)
                        .finalize(),
                )
            }
        }
    }
}

/// Signs with Ed25519 (RFC 8032, section 5.1.6), using the password as the private key.
fn sign(password: &[u8], message: &[u8]) -> Vec<u8> {
    let hashed =
        |parts: &[&[u8]]| Scalar::from_bytes_mod_order_wide(&Sha512::digest(parts.concat()).into());
    let point = |scalar: &Scalar| EdwardsPoint::mul_base(scalar).compress().to_bytes();
    let expanded = Sha512::digest(password);
    let (low, prefix) = expanded.split_at(32);
    let secret = Scalar::from_bytes_mod_order(clamp_integer(low.try_into().unwrap_or_default()));
    let once = hashed(&[prefix, message]);
    let commitment = point(&once);
    [
        commitment,
        (once + hashed(&[&commitment, &point(&secret), message]) * secret).to_bytes(),
    ]
    .concat()
}

/// XORs the bytes with the mask, which repeats if it is shorter.
pub(super) fn xor(bytes: &[u8], mask: &[u8]) -> Vec<u8> {
    bytes
        .iter()
        .zip(mask.iter().cycle())
        .map(|(byte, mask)| byte ^ mask)
        .collect()
}
