//! Compression of a batch's records.

use std::io::{self, Read, Write as _};

use bytes::Bytes;
use lz4_flex::frame::{BlockSize, FrameDecoder, FrameEncoder, FrameInfo};
use serde::Deserialize;

/// Most bytes that one batch may decompress to.
const MAX_PLAIN_BYTES: usize = 256 * 1024 * 1024;
/// Java clients frame snappy as these bytes, two four-byte versions, and length-prefixed blocks.
/// librdkafka sends one bare block.
const XERIAL_MAGIC: &[u8] = b"\x82SNAPPY\0";
const XERIAL_VERSIONS: [u8; 8] = [0, 0, 0, 1, 0, 0, 0, 1];
const XERIAL_BLOCK_BYTES: usize = 32 * 1024;

/// A compression format, with its code in a batch's attributes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs, reason = "the names of the formats")]
pub enum Codec {
    #[default]
    None = 0,
    Gzip = 1,
    Snappy = 2,
    Lz4 = 3,
    Zstd = 4,
}

impl Codec {
    /// In the order of their codes.
    pub const ALL: [Self; 5] = [Self::None, Self::Gzip, Self::Snappy, Self::Lz4, Self::Zstd];

    pub(super) fn compress(self, plain: &[u8], out: &mut Vec<u8>) -> io::Result<()> {
        match self {
            Self::None => out.extend_from_slice(plain),
            Self::Gzip => drop(
                flate2::bufread::GzEncoder::new(plain, flate2::Compression::new(3))
                    .read_to_end(out)?,
            ),
            Self::Snappy => {
                out.extend(XERIAL_MAGIC.iter().chain(&XERIAL_VERSIONS));
                let mut encoder = snap::raw::Encoder::new();
                for block in plain.chunks(XERIAL_BLOCK_BYTES) {
                    let block = encoder.compress_vec(block)?;
                    out.extend((block.len() as u32).to_be_bytes());
                    out.extend(block);
                }
            }
            Self::Lz4 => {
                let mut encoder = FrameEncoder::with_frame_info(
                    FrameInfo::new().block_size(BlockSize::Max64KB),
                    out,
                );
                encoder.write_all(plain)?;
                encoder.finish()?;
            }
            Self::Zstd => {
                ruzstd::encoding::compress(plain, out, ruzstd::encoding::CompressionLevel::Fastest)
            }
        }
        Ok(())
    }

    pub(super) fn decompress(code: u16, packed: &Bytes) -> io::Result<Bytes> {
        match Self::ALL
            .get(usize::from(code))
            .ok_or_else(|| io::Error::other(format!("compression {code} is unknown")))?
        {
            _ if packed.is_empty() => Ok(Bytes::new()),
            Self::None => Ok(packed.clone()),
            Self::Gzip => read_all(flate2::bufread::MultiGzDecoder::new(&**packed)),
            Self::Snappy => unsnap(packed),
            Self::Lz4 => read_all(FrameDecoder::new(&**packed)),
            #[cfg(feature = "libzstd")]
            Self::Zstd => read_all(zstd::Decoder::with_buffer(&**packed)?),
            #[cfg(not(feature = "libzstd"))]
            Self::Zstd => read_all(
                ruzstd::decoding::StreamingDecoder::new(&**packed).map_err(io::Error::other)?,
            ),
        }
    }
}

fn read_all(decoder: impl Read) -> io::Result<Bytes> {
    let mut plain = Vec::new();
    within_limit(
        decoder
            .take(MAX_PLAIN_BYTES as u64 + 1)
            .read_to_end(&mut plain)?,
    )?;
    Ok(plain.into())
}

fn within_limit(bytes: usize) -> io::Result<()> {
    if bytes > MAX_PLAIN_BYTES {
        Err(io::Error::other(format!(
            "it holds more than {} MiB",
            MAX_PLAIN_BYTES >> 20
        )))
    } else {
        Ok(())
    }
}

fn unsnap(packed: &[u8]) -> io::Result<Bytes> {
    let mut plain = Vec::new();
    let mut add = |block: &[u8]| {
        within_limit(
            plain
                .len()
                .saturating_add(snap::raw::decompress_len(block)?),
        )?;
        plain.extend(snap::raw::Decoder::new().decompress_vec(block)?);
        io::Result::Ok(())
    };
    match packed
        .strip_prefix(XERIAL_MAGIC)
        .and_then(|rest| rest.get(XERIAL_VERSIONS.len()..))
    {
        None => add(packed)?,
        Some(mut rest) => {
            while !rest.is_empty() {
                let next = rest.split_first_chunk().and_then(|(length, rest)| {
                    rest.split_at_checked(u32::from_be_bytes(*length) as usize)
                });
                let (block, behind) = next.ok_or(io::ErrorKind::UnexpectedEof)?;
                add(block)?;
                rest = behind;
            }
        }
    }
    Ok(plain.into())
}
