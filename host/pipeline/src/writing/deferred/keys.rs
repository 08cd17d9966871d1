//! The idempotency key of a part. These rules must not change: a later version has to repeat the
//! same keys.
//!
//! The key is the beginning of a SHA-256 over these fields, each preceded by its length in eight
//! bytes: the ledger's id, the pipeline, the sink and the epoch, and then five for each run of
//! consecutive records. Those five are its split, its first number, its count, the XXH3 of its
//! values' lengths, and the XXH3 of its values with a line feed after each. A length has four
//! bytes, and is all ones for a null. Other numbers have eight. All are little-endian.

use std::hash::Hasher as _;

use data_encoding::HEXLOWER;
use sha2::{Digest as _, Sha256};
use twox_hash::XxHash3_64;
use weir_protocol::{PipelineId, SinkId};
use weir_records::Batch;

use super::parts::{is_text, runs};

/// Values are copied together and hashed in pieces of this size, which stay in the CPU's cache. The
/// size does not affect the hash.
const HASHED_AT_ONCE_BYTES: usize = 16 * 1024;

/// Derives the idempotency keys for the parts of one sink.
#[derive(Clone, Debug)]
pub struct Keys(Sha256);

impl Keys {
    /// Creates the key generator of a sink. `origin` is the ledger's id, or in a worker the
    /// transaction's label.
    pub fn new(origin: &str, pipeline: &PipelineId, sink: &SinkId) -> Self {
        let mut hash = Sha256::new();
        for name in [origin, pipeline.as_str(), sink.as_str()] {
            add(&mut hash, name.as_bytes());
        }
        Self(hash)
    }

    /// The key of a part, as a version 8 UUID. It includes the epoch, so that a rewind gets new
    /// keys. It includes the values, so that a restored ledger never uses an old key for other
    /// records, which the target would drop.
    pub fn of(&self, epoch: u64, part: &[Batch]) -> String {
        let mut hash = self.0.clone();
        add(&mut hash, &epoch.to_le_bytes());
        for run in runs(part) {
            add(&mut hash, run.split.as_str().as_bytes());
            for number in [
                run.first,
                u64::from(run.count),
                hash_of_lengths(&run),
                hash_of_values(&run),
            ] {
                add(&mut hash, &number.to_le_bytes());
            }
        }
        uuid(hash.finalize().into())
    }

    /// Derives a key from a text instead of records. When an operator gives a part a new key, that
    /// is derived from the old key.
    pub(super) fn of_text(&self, text: &str) -> String {
        let mut hash = self.0.clone();
        add(&mut hash, text.as_bytes());
        uuid(hash.finalize().into())
    }
}

fn add(hash: &mut Sha256, field: &[u8]) {
    hash.update((field.len() as u64).to_le_bytes());
    hash.update(field);
}

fn hash_of_lengths(run: &Batch) -> u64 {
    let mut lengths = Vec::with_capacity(size_of::<u32>() * run.count as usize);
    for value in run.values() {
        let length = value.map_or(u32::MAX, |value| value.len() as u32);
        lengths.extend_from_slice(&length.to_le_bytes());
    }
    XxHash3_64::oneshot(&lengths)
}

/// The XXH3 of a run's values, with a line feed after each. Without hardware support, SHA-256 over
/// all values would cost more than sending them.
fn hash_of_values(run: &Batch) -> u64 {
    if is_text(run) {
        return XxHash3_64::oneshot(&run.bytes);
    }
    let mut hash = XxHash3_64::new();
    let mut text = Vec::new();
    for value in run.values() {
        text.extend_from_slice(value.unwrap_or_default());
        text.push(b'\n');
        if text.len() >= HASHED_AT_ONCE_BYTES {
            hash.write(&text);
            text.clear();
        }
    }
    hash.write(&text);
    hash.finish()
}

/// Formats the first 128 bits of a hash as a UUID, with the version and the variant of RFC 9562.
fn uuid(mut hash: [u8; 32]) -> String {
    hash[6] = (hash[6] & 0x0f) | 0x80;
    hash[8] = (hash[8] & 0x3f) | 0x80;
    [0..4, 4..6, 6..8, 8..10, 10..16]
        .map(|group| HEXLOWER.encode(hash.get(group).unwrap_or_default()))
        .join("-")
}
