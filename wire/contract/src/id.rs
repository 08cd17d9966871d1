//! Stable ids for records. A record has the same id in every SDK.

use std::fmt;

use sha2::{Digest, Sha256};

use crate::Batch;

/// The permanent id of a record, which stays the same however often the record is replayed. It is
/// displayed as `SPLIT:NUMBER`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Id<'a> {
    /// The split that the record comes from, such as a file or a partition. Its name can be longer
    /// than 512 bytes.
    pub split: &'a str,
    /// The record's number in its split.
    pub number: u64,
}

impl Id<'_> {
    /// Returns the SHA-256 of the displayed id, as 64 lower-case hexadecimal digits. Use it if the
    /// target limits the length or the characters of keys.
    pub fn hash(&self) -> String {
        hash(&self.to_string())
    }
}

/// The SHA-256 of a text, in lower-case hexadecimal digits.
pub fn hash(text: &str) -> String {
    let digest = Sha256::digest(text);
    let mut hex = String::with_capacity(2 * digest.len());
    hex.extend(
        digest
            .iter()
            .flat_map(|byte| [byte >> 4, byte & 15])
            .filter_map(|digit| char::from_digit(digit.into(), 16)),
    );
    hex
}

impl fmt::Display for Id<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.split, self.number)
    }
}

impl<'a> Batch<'a> {
    /// The id of the record at `index`.
    pub fn id(&self, index: u32) -> Id<'a> {
        Id {
            split: self.split,
            number: self.number(index),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_has_its_split_and_all_64_bits_of_its_number() {
        let id = Batch {
            split: "orders/é",
            first: u64::MAX - 2,
            ..Batch::EMPTY
        }
        .id(2);
        assert_eq!(id.to_string(), "orders/é:18446744073709551615");
        assert_eq!(
            id.hash(),
            "e0bbbd9a556c013830c585c0d61521930429eacf199a1777935c1d2dc59de2f0"
        );
    }
}
