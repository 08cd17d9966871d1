//! Encodes one column of a row group. The cells are in the plain encoding already, so this only
//! copies or numbers them. The column writer of the `parquet` crate would decode each into a value,
//! and take three times as long in WebAssembly.
//!
//! Pages of version 1, plain or with a dictionary, are those that every engine reads. Only row
//! groups have statistics, because an index of pages would stay in memory until the file ends.

use bytes::Bytes;
use parquet::basic::{Compression, Encoding};
use parquet::column::page::{CompressedPage, Page, PageWriter as _};
use parquet::column::writer::ColumnCloseResult;
use parquet::errors::{ParquetError, Result};
use parquet::file::metadata::{ColumnChunkMetaData, PageEncodingStats};
use parquet::file::writer::{SerializedPageWriter, TrackedWrite};
use parquet::schema::types::ColumnDescPtr;
use weir_formats::short::Interner;

use super::blocks::{BLOCK_ROWS, Blocks};
use super::dictionary::Dictionary;
use super::kind::Kind;
use super::statistics::{Statistics, integer};
use super::table::{Column, Table};
use super::{row, runs};

/// A column gets a dictionary if one in this many values of its first block is a repeat. That is so
/// with up to about 30,000 different values, or a quarter of a row group.
const REPEAT_SHARE: usize = 64;
/// After this many blocks, the same values have eight times the share of repeats. Times that only
/// repeat among neighbours do not.
const TRIAL_BLOCKS: usize = 8;
/// A page ends after the block that reaches one of these. The later pages of a larger dictionary's
/// column are plain.
const PAGE_BYTES: usize = 1 << 20;
const PAGE_ENTRIES: usize = 32 * BLOCK_ROWS;

/// The pages of one column in one row group, and their description.
pub(super) struct Chunk {
    pub(super) pages: Bytes,
    pub(super) about: ColumnCloseResult,
    pub(super) statistics: Statistics,
}

/// `index` is the column's place in a row.
pub(super) fn encode(
    table: &Table,
    column: &Column,
    blocks: &Blocks,
    index: usize,
) -> Result<Chunk> {
    let about = table.schema.column(column.place);
    let mut statistics = Statistics::new(*column);
    let parts = blocks.column(index);
    let mut page = OpenPage::default();
    let mut pages = Vec::new();
    let mut dictionary = Dictionary::new(column.width);
    let count = parts.len();
    let whole = about.max_def_level() as u8;
    let mut is_numbered = false;
    let mut numbered = 0;
    for (number, part) in (1..).zip(parts) {
        let nulls = part
            .definitions
            .iter()
            .filter(|level| **level < whole)
            .count();
        statistics.nulls += nulls as u64;
        statistics.count_nans(part.values);
        page.repetitions.extend_from_slice(part.repetitions);
        page.definitions.extend_from_slice(part.definitions);
        is_numbered |=
            number == 1 && column.kind != Kind::Boolean && has_repeats(column, part.values);
        if is_numbered {
            dictionary.number(part.values, &mut page.indexes);
            numbered += part.definitions.len() - nulls;
        } else {
            statistics.cover_plain(part.values);
            page.plain.extend_from_slice(part.values);
        }
        let has_failed = number == TRIAL_BLOCKS
            && (numbered - dictionary.len()) * REPEAT_SHARE < numbered * TRIAL_BLOCKS;
        let is_full = is_numbered && (dictionary.bytes() >= PAGE_BYTES || has_failed);
        if is_full
            || number == count
            || page.plain.len() >= PAGE_BYTES
            || page.definitions.len() >= PAGE_ENTRIES
        {
            pages.push(page.end(
                column,
                &about,
                is_numbered.then(|| dictionary.len()),
                table.codec,
            )?);
        }
        is_numbered &= !is_full;
    }
    if let num_values @ 1.. = dictionary.len() as u32 {
        let plain = dictionary.into_plain();
        statistics.cover_plain(&plain);
        pages.insert(
            0,
            compress(plain, table.codec, |buf| Page::DictionaryPage {
                buf,
                num_values,
                encoding: Encoding::PLAIN,
                is_sorted: false,
            })?,
        );
    }
    join(pages, about, table.codec, statistics, blocks.rows)
}

#[derive(Default)]
struct OpenPage {
    repetitions: Vec<u8>,
    definitions: Vec<u8>,
    /// The values are in one of these.
    plain: Vec<u8>,
    indexes: Vec<u32>,
}

impl OpenPage {
    /// `keys` is the size of the dictionary, if the page uses one.
    fn end(
        &mut self,
        column: &Column,
        about: &ColumnDescPtr,
        keys: Option<usize>,
        codec: Compression,
    ) -> Result<CompressedPage> {
        let mut bytes = Vec::new();
        let num_values = self.definitions.len() as u32;
        runs::write_levels(
            self.repetitions.drain(..).as_slice(),
            about.max_rep_level(),
            &mut bytes,
        );
        runs::write_levels(
            self.definitions.drain(..).as_slice(),
            about.max_def_level(),
            &mut bytes,
        );
        match keys.map(|keys| runs::bits(keys as u32 - 1).max(1)) {
            Some(bits) => {
                bytes.push(bits as u8);
                runs::write(self.indexes.drain(..).as_slice(), bits, &mut bytes);
            }
            None if column.kind == Kind::Boolean => {
                runs::pack(self.plain.drain(..).as_slice(), 1, &mut bytes)
            }
            // A large value is not held twice.
            None if self.plain.len() > 2 * PAGE_BYTES => {
                bytes.extend(std::mem::take(&mut self.plain))
            }
            None => bytes.append(&mut self.plain),
        }
        let encoding = if keys.is_some() {
            Encoding::RLE_DICTIONARY
        } else {
            Encoding::PLAIN
        };
        let def_level_encoding = Encoding::RLE;
        let rep_level_encoding = Encoding::RLE;
        compress(bytes, codec, |buf| Page::DataPage {
            buf,
            num_values,
            encoding,
            def_level_encoding,
            rep_level_encoding,
            statistics: None,
        })
    }
}

/// A dictionary of ids or times would only cost time and space.
fn has_repeats(column: &Column, plain: &[u8]) -> bool {
    let values = || row::values(plain, column.width);
    if matches!(column.width, Some(4 | 8))
        && values().map(integer).is_sorted_by(|one, next| one < next)
    {
        return false;
    }
    let mut seen = Interner::default();
    let mut repeats = 0;
    let count = values().count();
    for value in values() {
        match seen.get(value) {
            Some(_) if (repeats + 1) * REPEAT_SHARE >= count => return true,
            Some(_) => repeats += 1,
            None if seen.bytes() + value.len() > PAGE_BYTES => break,
            None => _ = seen.add(value),
        }
    }
    false
}

fn compress(
    bytes: Vec<u8>,
    codec: Compression,
    page: impl FnOnce(Bytes) -> Page,
) -> Result<CompressedPage> {
    let size = bytes.len();
    let mut packed = match codec {
        Compression::SNAPPY => snap::raw::Encoder::new()
            .compress_vec(&bytes)
            .map_err(general)?,
        Compression::GZIP(_) => crate::files::Compression::Gzip.apply(bytes)?,
        Compression::ZSTD(level) => {
            zrip::compress(&bytes, level.compression_level()).map_err(general)?
        }
        _ => bytes,
    };
    packed.shrink_to_fit();
    Ok(CompressedPage::new(page(packed.into()), size))
}

/// Gives the pages their headers.
fn join(
    pages: Vec<CompressedPage>,
    about: ColumnDescPtr,
    codec: Compression,
    statistics: Statistics,
    rows: usize,
) -> Result<Chunk> {
    const HEADER_BYTES: usize = 64;
    let kinds: Vec<_> = pages
        .iter()
        .map(|page| (page.page_type(), page.encoding()))
        .collect();
    let count = |same: &[_]| {
        same.first()
            .map(|&(page_type, encoding)| PageEncodingStats {
                page_type,
                encoding,
                count: same.len() as i32,
            })
    };
    let mut out = TrackedWrite::new(Vec::with_capacity(
        pages
            .iter()
            .map(|page| page.compressed_size() + HEADER_BYTES)
            .sum(),
    ));
    let mut entries = 0;
    let mut unpacked = 0;
    let mut dictionary_bytes = None;
    for page in pages {
        let is_dictionary = matches!(page.compressed_page(), Page::DictionaryPage { .. });
        let written = SerializedPageWriter::new(&mut out).write_page(page)?;
        unpacked += written.uncompressed_size as i64;
        match is_dictionary {
            true => dictionary_bytes = Some(written.bytes_written as i64),
            false => entries += i64::from(written.num_values),
        }
    }
    let pages = Bytes::from(out.into_inner()?);
    let metadata = ColumnChunkMetaData::builder(about)
        .set_compression(codec)
        .set_encodings(
            kinds
                .iter()
                .map(|(_, encoding)| *encoding)
                .chain([Encoding::RLE])
                .collect(),
        )
        .set_page_encoding_stats(kinds.chunk_by(PartialEq::eq).filter_map(count).collect())
        .set_num_values(entries)
        .set_total_compressed_size(pages.len() as i64)
        .set_total_uncompressed_size(unpacked)
        .set_dictionary_page_offset(dictionary_bytes.and(Some(0)))
        .set_data_page_offset(dictionary_bytes.unwrap_or(0));
    let metadata = statistics
        .stored()
        .into_iter()
        .fold(metadata, |metadata, stored| metadata.set_statistics(stored))
        .build()?;
    let bytes_written = pages.len() as u64;
    let rows_written = rows as u64;
    let about = ColumnCloseResult {
        bytes_written,
        rows_written,
        metadata,
        bloom_filter: None,
        column_index: None,
        offset_index: None,
    };
    Ok(Chunk {
        pages,
        about,
        statistics,
    })
}

fn general(why: impl ToString) -> ParquetError {
    ParquetError::General(why.to_string())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    /// The tests' reader of Parquet has no zstd, and ruzstd shares no code with the encoder.
    #[test]
    fn another_library_reads_each_page_in_zstd() {
        let mut draw = fastrand::Rng::with_seed(64);
        for size in [0, 1, 100, 5000, 140_000, 300_000].repeat(4) {
            let mut bytes = Vec::new();
            while bytes.len() < size {
                let letters = draw.u8(..);
                bytes.extend((0..draw.usize(1..=size.min(3000))).map(|_| draw.u8(..=letters)));
                let start = draw.usize(..bytes.len());
                bytes.extend_from_within(start..bytes.len().min(start + draw.usize(..500)));
            }
            let page = |buf| Page::DictionaryPage {
                buf,
                num_values: 0,
                encoding: Encoding::PLAIN,
                is_sorted: false,
            };
            let packed =
                compress(bytes.clone(), Compression::ZSTD(Default::default()), page).unwrap();
            let mut read = Vec::with_capacity(bytes.len());
            ruzstd::decoding::FrameDecoder::new()
                .decode_all_to_vec(packed.data(), &mut read)
                .unwrap();
            assert!(read == bytes, "{size}");
        }
    }
}
