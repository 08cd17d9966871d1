//! Reads and writes the values of binary columns.

use data_encoding::{BASE64_NOPAD, BASE64URL_NOPAD, HEXLOWER};

/// With 32-bit addresses, the encoder panics from 8 MiB on.
const HEX_PIECE_BYTES: usize = 1 << 20;
/// Room for the rest of a row.
const SPARE_BYTES: usize = 4096;

/// Takes both alphabets, with or without padding and line ends.
pub fn from_base64(value: &[u8]) -> Option<Vec<u8>> {
    let mut digits: Vec<_> = value.iter().copied().filter(|byte| !b"\r\n".contains(byte)).collect();
    while digits.pop_if(|digit| *digit == b'=').is_some() {}
    BASE64_NOPAD.decode(&digits).or_else(|_| BASE64URL_NOPAD.decode(&digits)).ok()
}

/// Appends two lower-case digits for each byte. A large value is not copied again, and does not double
/// the buffer.
pub fn write_hex(value: &[u8], out: &mut Vec<u8>) {
    let start = out.len();
    out.reserve(2 * value.len() + SPARE_BYTES);
    out.resize(start + 2 * value.len(), 0);
    for (piece, digits) in value.chunks(HEX_PIECE_BYTES).zip(out.split_at_mut(start).1.chunks_mut(2 * HEX_PIECE_BYTES)) {
        HEXLOWER.encode_mut(piece, digits);
    }
}
