//! The size of a transaction, and its bounds.

use std::ops::Add;

use serde::Serialize;

/// So many records, with so many bytes of values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Size {
    /// Rejected ones count, too.
    pub records: u64,
    /// As the sink gets them, with any line feeds.
    pub bytes: u64,
}

impl Add for Size {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            records: self.records + other.records,
            bytes: self.bytes + other.bytes,
        }
    }
}

/// The most that one transaction should hold.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Bounds {
    /// At least 1.
    pub records: Option<u64>,
    /// A longer record goes alone.
    pub bytes: Option<u64>,
}

impl Bounds {
    /// Whether any size fits.
    pub fn is_unbounded(&self) -> bool {
        *self == Self::default()
    }

    /// The bounds that keep to both.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        let least = |one: Option<u64>, other: Option<u64>| one.into_iter().chain(other).min();
        Self {
            records: least(self.records, other.records),
            bytes: least(self.bytes, other.bytes),
        }
    }

    /// One record always fits.
    pub fn allow(self, size: Size) -> bool {
        size.records <= 1
            || self.records.is_none_or(|most| size.records <= most)
                && self.bytes.is_none_or(|most| size.bytes <= most)
    }
}
