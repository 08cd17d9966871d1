//! Reads and writes the values of binary columns.

use std::cell::Cell;

use data_encoding::{BASE64_NOPAD, BASE64URL_NOPAD, HEXLOWER, HEXLOWER_PERMISSIVE};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Keys;

/// With 32-bit addresses, the encoder panics from 8 MiB on.
const HEX_PIECE_BYTES: usize = 1 << 20;
/// Room for the rest of a row.
const SPARE_BYTES: usize = 4096;

/// Base64 of this length has only hexadecimal digits once in 5,000 values.
const TELLING_DIGITS: usize = 8;

/// How records spell bytes.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[expect(
    missing_docs,
    reason = "the key that has this type describes its words"
)]
pub enum Spelling {
    Text,
    Base64,
    Hex,
}

/// Reads bytes that are not spelled as text.
#[derive(Clone, Copy)]
pub struct Decoder {
    is_hex: bool,
    /// The name of the config's key, if that is not set.
    unset_key: Option<&'static str>,
}

impl Decoder {
    /// `given` is the value of the sink's `key`. Its default is base64 in a change stream. `None`
    /// for text.
    pub fn new(key: &'static str, given: Option<Spelling>, keys: &Keys) -> Option<Self> {
        let is_encoded = given.map_or(keys.deleted.field().is_some(), |given| {
            given != Spelling::Text
        });
        is_encoded.then_some(Self {
            is_hex: given == Some(Spelling::Hex),
            unset_key: given.is_none().then_some(key),
        })
    }

    /// Hexadecimal digits are often valid base64, too. So it warns if the first long value has no
    /// others.
    pub fn decode(self, value: &[u8]) -> Option<Vec<u8>> {
        thread_local!(static HAS_LOOKED: Cell<bool> = const { Cell::new(false) });
        if let Some(key) = self.unset_key
            && value.len() >= TELLING_DIGITS
            && !HAS_LOOKED.replace(true)
            && from_hex(value).is_some()
            && !value.starts_with(b"AAAA")
        {
            crate::warn!(
                "a binary value looks hexadecimal, but the sink reads base64, and then stores \
                 other bytes; set `{key}` to `hex` or `base64`"
            );
        }
        if self.is_hex {
            from_hex(value)
        } else {
            from_base64(value)
        }
    }
}

/// Takes both cases.
pub fn from_hex(value: &[u8]) -> Option<Vec<u8>> {
    HEXLOWER_PERMISSIVE.decode(value).ok()
}

/// The binary digits of Debezium's bits, which are a little-endian number in base64. `None` if they
/// need more digits.
pub fn bits_from_base64(value: &[u8], length: usize) -> Option<Vec<u8>> {
    let bytes = from_base64(value)?;
    let bit = |at: usize| bytes.get(at / 8).map_or(0, |byte| byte >> (at % 8) & 1);
    (length..8 * bytes.len())
        .all(|at| bit(at) == 0)
        .then(|| (0..length).rev().map(|at| b'0' + bit(at)).collect())
}

/// Takes both alphabets, with or without padding and line ends.
pub fn from_base64(value: &[u8]) -> Option<Vec<u8>> {
    let mut digits: Vec<_> = value
        .iter()
        .copied()
        .filter(|byte| !b"\r\n".contains(byte))
        .collect();
    while digits.pop_if(|digit| *digit == b'=').is_some() {}
    BASE64_NOPAD
        .decode(&digits)
        .or_else(|_| BASE64URL_NOPAD.decode(&digits))
        .ok()
}

/// Appends two lower-case digits for each byte. A large value is not copied again, and does not
/// double the buffer.
pub fn write_hex(value: &[u8], out: &mut Vec<u8>) {
    let start = out.len();
    out.reserve(2 * value.len() + SPARE_BYTES);
    out.resize(start + 2 * value.len(), 0);
    for (piece, digits) in value
        .chunks(HEX_PIECE_BYTES)
        .zip(out.split_at_mut(start).1.chunks_mut(2 * HEX_PIECE_BYTES))
    {
        HEXLOWER.encode_mut(piece, digits);
    }
}
