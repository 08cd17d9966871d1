//! Reads and writes the values of binary columns.

use data_encoding::{BASE64_NOPAD, BASE64URL_NOPAD, HEXLOWER, HEXLOWER_PERMISSIVE};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Keys, Misfit};

/// The most bytes that one call of the hex encoder gets. With 32-bit addresses, the encoder panics
/// on 8 MiB or more.
const HEX_PIECE_BYTES: usize = 1 << 20;
/// Extra capacity that is reserved after a binary value, for the rest of its row.
const SPARE_BYTES: usize = 4096;

/// The minimum length of a value from which the decoder guesses its encoding. Only one in 5,000
/// base64 values of this length consists of hexadecimal digits alone.
const MIN_BYTES_TO_GUESS: usize = 8;

/// How binary values are encoded in records.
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

/// Decodes binary values that the records encode in base64 or hexadecimal.
#[derive(Clone, Copy)]
pub struct Decoder {
    is_hex: bool,
    /// Whether the user has set the configuration key that selects the encoding.
    is_chosen: bool,
}

impl Decoder {
    /// Creates the decoder that the sink's configuration key selects. `given` is that key's
    /// value, whose default is base64 in a change stream and text otherwise. Returns `None` for
    /// text, which needs no decoding.
    pub fn new(given: Option<Spelling>, keys: &Keys) -> Option<Self> {
        let is_encoded = given.map_or(keys.deleted.field().is_some(), |given| {
            given != Spelling::Text
        });
        is_encoded.then(|| Self::of(given))
    }

    /// Creates the decoder for hexadecimal digits if that is `given`, and otherwise for base64.
    pub fn of(given: Option<Spelling>) -> Self {
        Self {
            is_hex: given == Some(Spelling::Hex),
            is_chosen: given.is_some(),
        }
    }

    /// Fails for a value that looks hexadecimal, unless the user has chosen an encoding. Such digits
    /// are often valid base64, too, which gives other bytes.
    pub fn check_encoding(self, value: &[u8]) -> Result<(), Misfit> {
        let is_doubtful = !self.is_chosen
            && value.len() >= MIN_BYTES_TO_GUESS
            && value.iter().all(u8::is_ascii_hexdigit)
            && !value.starts_with(b"AAAA");
        if is_doubtful && !weir_contract::schema::has_first_rules() {
            return Err(Misfit::new(
                "the value looks hexadecimal, but the sink would decode it as base64",
                "set `binary` to `hex` or `base64`",
            ));
        }
        Ok(())
    }

    /// Decodes a value, or returns `None` if it is invalid.
    pub fn decode(self, value: &[u8]) -> Option<Vec<u8>> {
        if self.is_hex {
            from_hex(value)
        } else {
            from_base64(value)
        }
    }
}

/// Decodes hexadecimal digits in upper or lower case. Returns `None` for invalid input.
pub fn from_hex(value: &[u8]) -> Option<Vec<u8>> {
    HEXLOWER_PERMISSIVE.decode(value).ok()
}

/// Converts Debezium's bit string, a little-endian number in base64, to `length` binary digits.
/// Returns `None` if the value is invalid or needs more digits.
pub fn bits_from_base64(value: &[u8], length: usize) -> Option<Vec<u8>> {
    let bytes = from_base64(value)?;
    let bit = |at: usize| bytes.get(at / 8).map_or(0, |byte| byte >> (at % 8) & 1);
    (length..8 * bytes.len())
        .all(|at| bit(at) == 0)
        .then(|| (0..length).rev().map(|at| b'0' + bit(at)).collect())
}

/// Decodes standard or URL-safe base64, with or without padding and line breaks. Returns `None` for
/// invalid input.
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

/// Appends two lower-case hexadecimal digits for each byte. The space is reserved in advance, so a
/// large value is not copied again and does not double the buffer.
pub fn write_hex(value: &[u8], out: &mut Vec<u8>) {
    let start = out.len();
    out.reserve(2 * value.len() + SPARE_BYTES);
    out.resize(start + 2 * value.len(), 0);
    let pieces = value.chunks(HEX_PIECE_BYTES);
    let outputs = out.split_at_mut(start).1.chunks_mut(2 * HEX_PIECE_BYTES);
    for (piece, digits) in pieces.zip(outputs) {
        HEXLOWER.encode_mut(piece, digits);
    }
}
