//! Encrypts a password with the server's public key: RSAES-OAEP with SHA-1, from section 7.1.1 of
//! RFC 8017. The sink has no private key.

use num_bigint::BigUint;
use sha1::{Digest, Sha1};
use weir_sdk::Error;
use weir_sdk::error::{broken, refused};

use super::password::xor;
use crate::connection::Fields;

const HASH_BYTES: usize = 20;
/// 16,384 bits, which is also OpenSSL's limit.
const MAX_KEY_BYTES: usize = 2048;

pub(super) fn encrypt(pem: &[u8], message: &[u8]) -> Result<Vec<u8>, Error> {
    let (modulus, exponent) = read_key(pem)
        .ok_or_else(|| refused("the server sent no usable RSA key; set `tls: true`"))?;
    let length = modulus.bits().div_ceil(8) as usize;
    let zeros = length.checked_sub(message.len() + 2 * HASH_BYTES + 2);
    let zeros = zeros.ok_or_else(|| {
        refused("the password is too long for the server's RSA key; set `tls: true`")
    })?;
    let mut seed = [0; HASH_BYTES];
    getrandom::fill(&mut seed).map_err(broken)?;
    let block = mask(
        &[&Sha1::digest([])[..], &vec![0; zeros], &[1], message].concat(),
        &seed,
    );
    let secret = BigUint::from_bytes_be(&[mask(&seed, &block), block].concat())
        .modpow(&exponent, &modulus)
        .to_bytes_be();
    Ok([vec![0; length - secret.len()], secret].concat())
}

/// Applies the mask that MGF1 makes of a seed.
fn mask(bytes: &[u8], seed: &[u8]) -> Vec<u8> {
    let hashes = (0_u32..).flat_map(|counter| {
        Sha1::new()
            .chain_update(seed)
            .chain_update(counter.to_be_bytes())
            .finalize()
    });
    xor(bytes, &hashes.take(bytes.len()).collect::<Vec<_>>())
}

/// The modulus and the exponent of a `PUBLIC KEY`.
fn read_key(pem: &[u8]) -> Option<(BigUint, BigUint)> {
    let base64: String = str::from_utf8(pem)
        .ok()?
        .lines()
        .filter(|line| !line.contains(['-', '\0']))
        .collect();
    let der = data_encoding::BASE64.decode(base64.as_bytes()).ok()?;
    let mut info = element(&mut Fields(&der))?;
    let _algorithm = element(&mut info)?;
    let bits = element(&mut info)?;
    let mut numbers = element(&mut Fields(bits.0.strip_prefix(&[0])?))?;
    let mut next = || element(&mut numbers).filter(|number| number.0.len() <= MAX_KEY_BYTES + 1);
    Some((
        BigUint::from_bytes_be(next()?.0),
        BigUint::from_bytes_be(next()?.0),
    ))
}

/// The content of the next element in DER.
fn element<'a>(fields: &mut Fields<'a>) -> Option<Fields<'a>> {
    let length = match *fields.bytes(2)? {
        [_, short @ ..=0x7f] => usize::from(short),
        [_, long @ (0x81 | 0x82)] => fields
            .bytes(usize::from(long & 3))?
            .iter()
            .fold(0, |length, byte| length << 8 | usize::from(*byte)),
        _ => return None,
    };
    fields.bytes(length).map(Fields)
}
