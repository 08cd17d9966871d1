//! Record batches in message format 2, as "Messages" in Kafka's documentation describes them.
//! Records are read and written in place, without an allocation for each. `old` converts the
//! formats 0 and 1.

mod aborted;
mod codec;
mod old;
mod read;
#[cfg(test)]
mod tests;
mod write;

pub use aborted::Aborted;
pub use codec::Codec;
pub use read::{Batch, Marker, Record};
pub use write::{Builder, Producer};

/// A header's name and value.
pub type Header<'a> = (&'a [u8], Option<&'a [u8]>);

/// Bytes of a batch before its records.
const HEADER_BYTES: usize = 61;
/// The end of the field that holds the length of the rest.
const LENGTH_END: usize = 12;
/// The end of the field that holds the checksum of the rest.
const CHECKSUM_END: usize = 21;
const MAGIC: u8 = 2;

// Bits of the attributes.
const CODEC: u16 = 0x07;
const LOG_APPEND_TIME: u16 = 0x08;
const TRANSACTIONAL: u16 = 0x10;
const CONTROL: u16 = 0x20;

/// CRC-32C. WebAssembly has no instruction for it, and is faster with the larger table of `crc`.
fn checksum(bytes: &[u8]) -> u32 {
    static TABLE: crc::Crc<u32, crc::Table<16>> =
        crc::Crc::<u32, crc::Table<16>>::new(&crc::CRC_32_ISCSI);
    if cfg!(target_family = "wasm") {
        TABLE.checksum(bytes)
    } else {
        crc_fast::crc32_iscsi(bytes)
    }
}
