//! Spells floats, decimals, bytes and embedded JSON.

use data_encoding::{BASE64, HEXUPPER};

use crate::json::{self, quick};

/// The name of Kafka Connect's decimals. Their schema has the parameter `scale`.
pub(super) const DECIMAL: &str = "org.apache.kafka.connect.data.Decimal";
/// The name of Debezium's decimals that have the fields `scale` and `value`.
pub(super) const VARIABLE_DECIMAL: &str = "io.debezium.data.VariableScaleDecimal";
/// The name of Debezium's strings that hold JSON.
pub(super) const JSON: &str = "io.debezium.data.Json";

/// About 2,400 digits. The time to spell them grows with the square of their number.
const MAX_DECIMAL_BYTES: usize = 1024;
/// As in PostgreSQL.
const MAX_SCALE: u64 = 16_383;
const BILLION: u64 = 1_000_000_000;

/// Appends the shortest number that reads back as the same float. The others are strings, as Java
/// spells them.
pub(super) fn write_float<F: Copy + Into<f64> + serde::Serialize>(float: F, out: &mut Vec<u8>) {
    match float.into() {
        f64::INFINITY => out.extend_from_slice(br#""Infinity""#),
        f64::NEG_INFINITY => out.extend_from_slice(br#""-Infinity""#),
        wide if wide.is_nan() => out.extend_from_slice(br#""NaN""#),
        // Writing a number to memory cannot fail.
        _ => drop(serde_json::to_writer(out, &float)),
    }
}

/// The spelling of bytes that have no further meaning.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Bytes {
    /// With padding.
    #[default]
    Base64,
    /// In upper case.
    Hex,
}

impl Bytes {
    /// Appends a JSON string.
    pub fn write(self, bytes: &[u8], out: &mut Vec<u8>) {
        let encoding = if self == Self::Hex {
            &HEXUPPER
        } else {
            &BASE64
        };
        out.push(b'"');
        let start = out.len();
        out.resize(start + encoding.encode_len(bytes.len()), 0);
        encoding.encode_mut(bytes, out.split_at_mut(start).1);
        out.push(b'"');
    }
}

/// Appends a document as it is written. Any other text, such as Debezium's placeholder, stays a
/// string.
pub(super) fn write_document(text: &str, out: &mut Vec<u8>) {
    match super::checked_json(text.as_bytes()) {
        Ok(document) => out.extend_from_slice(document.as_bytes()),
        Err(_) => json::write_text(text, out),
    }
}

/// Like [`write_document`], for a valid JSON value that should be a string. It appends nothing and
/// returns `None` for any other value, and for text that is not Unicode.
pub(super) fn write_quoted_document(written: &str, out: &mut Vec<u8>) -> Option<()> {
    let inside = written.strip_prefix('"')?.strip_suffix('"')?;
    let start = out.len();
    let end = quick::unescape(inside.as_bytes(), out).and_then(|()| quick::value(out, start));
    if end.is_none_or(|(end, _)| end < out.len()) {
        out.truncate(start);
        write_document(&json::unescape(written.as_bytes())?, out);
    }
    Some(())
}

/// Appends a string without an exponent. `unscaled` is big-endian two's complement.
pub(super) fn write_decimal(
    unscaled: &[u8],
    scale: i64,
    out: &mut Vec<u8>,
) -> Result<(), &'static str> {
    let is_negative = *unscaled.first().ok_or("a decimal has no bytes")? >= 0x80;
    if unscaled.len() > MAX_DECIMAL_BYTES {
        return Err("a decimal has more than 1,024 bytes");
    }
    let mut buffer = itoa::Buffer::new();
    let long = (unscaled.len() > 16).then(|| long_digits(unscaled, is_negative));
    let short = || {
        unscaled
            .iter()
            .fold(-i128::from(is_negative), |number, byte| {
                number << 8 | i128::from(*byte)
            })
            .unsigned_abs()
    };
    write_scaled(
        is_negative,
        long.as_deref().unwrap_or_else(|| buffer.format(short())),
        scale,
        out,
    )
}

/// The same for digits without leading zeros.
pub(super) fn write_scaled(
    is_negative: bool,
    digits: &str,
    scale: i64,
    out: &mut Vec<u8>,
) -> Result<(), &'static str> {
    if scale.unsigned_abs() > MAX_SCALE {
        return Err("a decimal has a scale beyond 16,383");
    }
    let digits = digits.as_bytes();
    let places = scale.unsigned_abs() as usize;
    out.extend_from_slice(if is_negative { b"\"-" } else { b"\"" });
    if scale > 0 {
        let (whole, fraction) = digits.split_at(digits.len().saturating_sub(places));
        out.extend_from_slice(if whole.is_empty() { b"0" } else { whole });
        out.push(b'.');
        out.resize(out.len() + places - fraction.len(), b'0');
        out.extend_from_slice(fraction);
    } else {
        out.extend_from_slice(digits);
        out.resize(out.len() + if digits == b"0" { 0 } else { places }, b'0');
    }
    out.push(b'"');
    Ok(())
}

/// The digits of the absolute value. That of a negative number is its inverted bits, plus one.
fn long_digits(unscaled: &[u8], is_negative: bool) -> String {
    // Nine digits each, the lowest first.
    let mut groups = vec![0];
    let mut shift_in = |bits: usize, mut carry: u64| {
        for group in &mut groups {
            let sum = (*group << bits) + carry;
            (*group, carry) = (sum % BILLION, sum / BILLION);
        }
        groups.extend((carry > 0).then_some(carry));
    };
    for chunk in unscaled.chunks(3) {
        shift_in(
            8 * chunk.len(),
            chunk.iter().fold(0, |bits, byte| {
                bits << 8 | u64::from(if is_negative { !byte } else { *byte })
            }),
        );
    }
    shift_in(0, is_negative.into());
    let highest = groups.pop().unwrap_or_default().to_string();
    groups
        .iter()
        .rev()
        .fold(highest, |digits, group| digits + &format!("{group:09}"))
}
