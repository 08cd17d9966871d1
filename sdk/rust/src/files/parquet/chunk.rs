//! Encodes one column of a row group. The cells are in the plain encoding already, so this only copies or numbers them. The
//! column writer of the `parquet` crate would decode each into a value, and take three times as long in WebAssembly.
//!
//! Pages of version 1, plain or with a dictionary, are those that every engine reads. Only row groups have statistics,
//! because an index of pages would stay in memory until the file ends.

use bytes::Bytes;
use parquet::basic::{Compression, Encoding};
use parquet::column::page::{CompressedPage, Page, PageWriter as _};
use parquet::column::writer::ColumnCloseResult;
use parquet::errors::{ParquetError, Result};
use parquet::file::metadata::{ColumnChunkMetaData, PageEncodingStats};
use parquet::file::writer::{SerializedPageWriter, TrackedWrite};
use parquet::schema::types::ColumnDescPtr;
use weir_formats::short::{Interner, append};

use super::kind::Kind;
use super::statistics::{Statistics, integer};
use super::table::{Column, Table};
use super::{row, runs};

/// The rows that are read at once. The first of them decide about the dictionary.
const STEP_ROWS: usize = 1024;
/// A column gets a dictionary if one in this many values of a step is a repeat. That is so with up to
/// about 30,000 different values, or a quarter of a row group.
const REPEAT_SHARE: usize = 64;
/// A page ends after the step that reaches one of these. The later pages of a larger dictionary's column are plain.
const PAGE_BYTES: usize = 1 << 20;
const PAGE_ENTRIES: usize = 32 * STEP_ROWS;

/// The pages of one column in one row group, and their description.
pub(super) struct Chunk {
    pub(super) pages: Bytes,
    pub(super) about: ColumnCloseResult,
    pub(super) statistics: Statistics,
}

/// Takes the next cell from each row.
pub(super) fn encode(table: &Table, column: &Column, rows: &mut [&[u8]]) -> Result<Chunk> {
    let (about, mut statistics) = (table.schema.column(column.place), Statistics::new(*column));
    let (mut page, mut pages, mut dictionary, mut values) = (OpenPage::default(), Vec::new(), Interner::default(), Vec::new());
    let (steps, mut is_numbered) = (rows.len().div_ceil(STEP_ROWS), false);
    for (number, step) in rows.chunks_mut(STEP_ROWS).enumerate() {
        statistics.nulls +=
            page.read(column, about.max_def_level() as u8, step, &mut values).ok_or_else(|| general("a row is cut short"))?;
        statistics.count_nans(&values);
        is_numbered |= number == 0 && column.kind != Kind::Boolean && has_repeats(column, &values);
        if is_numbered {
            page.indexes.extend(values.iter().map(|value| dictionary.get(value).unwrap_or_else(|| dictionary.add(value)) as u32));
        } else {
            statistics.cover(values.iter().copied());
            write_plain(column, values.iter().copied(), &mut page.plain);
        }
        let is_full = is_numbered && dictionary.bytes() >= PAGE_BYTES;
        if is_full || number + 1 == steps || page.plain.len() >= PAGE_BYTES || page.definitions.len() >= PAGE_ENTRIES {
            pages.push(page.end(column, &about, is_numbered.then(|| dictionary.keys().len()), table.codec)?);
        }
        is_numbered &= !is_full;
    }
    if let num_values @ 1.. = dictionary.keys().len() as u32 {
        statistics.cover(dictionary.keys());
        write_plain(column, dictionary.keys(), &mut page.plain);
        pages.insert(
            0,
            compress(page.plain, table.codec, |buf| Page::DictionaryPage { buf, num_values, encoding: Encoding::PLAIN, is_sorted: false })?,
        );
    }
    join(pages, about, table.codec, statistics, rows.len())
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
    /// Adds the levels of some rows, replaces `values`, and returns the number of nulls. `whole` is the level of a value.
    #[inline(never)]
    fn read<'a>(&mut self, column: &Column, whole: u8, rows: &mut [&'a [u8]], values: &mut Vec<&'a [u8]>) -> Option<u64> {
        let before = self.definitions.len();
        values.clear();
        for row in rows {
            row::entries(row, column, |[repetition, around], value| {
                if column.is_nested {
                    self.repetitions.push(repetition);
                }
                self.definitions.push(if value.is_some() { whole } else { around });
                if let Some(value) = value {
                    values.push(value);
                }
            })?;
        }
        Some((self.definitions.len() - before - values.len()) as u64)
    }

    /// `keys` is the size of the dictionary, if the page uses one.
    fn end(&mut self, column: &Column, about: &ColumnDescPtr, keys: Option<usize>, codec: Compression) -> Result<CompressedPage> {
        let (mut bytes, num_values) = (Vec::new(), self.definitions.len() as u32);
        runs::write_levels(self.repetitions.drain(..).as_slice(), about.max_rep_level(), &mut bytes);
        runs::write_levels(self.definitions.drain(..).as_slice(), about.max_def_level(), &mut bytes);
        match keys.map(|keys| runs::bits(keys as u32 - 1).max(1)) {
            Some(bits) => {
                bytes.push(bits as u8);
                runs::write(self.indexes.drain(..).as_slice(), bits, &mut bytes);
            }
            None if column.kind == Kind::Boolean => runs::pack(self.plain.drain(..).as_slice(), 1, &mut bytes),
            // A large value is not held twice.
            None if self.plain.len() > 2 * PAGE_BYTES => bytes.extend(std::mem::take(&mut self.plain)),
            None => bytes.append(&mut self.plain),
        }
        let encoding = if keys.is_some() { Encoding::RLE_DICTIONARY } else { Encoding::PLAIN };
        let (def_level_encoding, rep_level_encoding) = (Encoding::RLE, Encoding::RLE);
        compress(bytes, codec, |buf| Page::DataPage { buf, num_values, encoding, def_level_encoding, rep_level_encoding, statistics: None })
    }
}

/// A dictionary of ids or times would only cost time and space.
fn has_repeats(column: &Column, values: &[&[u8]]) -> bool {
    if matches!(column.width, Some(4 | 8)) && values.iter().map(|value| integer(value)).is_sorted_by(|one, next| one < next) {
        return false;
    }
    let (mut seen, mut repeats) = (Interner::default(), 0);
    for value in values {
        match seen.get(value) {
            Some(_) if (repeats + 1) * REPEAT_SHARE >= values.len() => return true,
            Some(_) => repeats += 1,
            None if seen.bytes() + value.len() > PAGE_BYTES => break,
            None => _ = seen.add(value),
        }
    }
    false
}

fn write_plain<'a>(column: &Column, values: impl Iterator<Item = &'a [u8]>, out: &mut Vec<u8>) {
    for value in values {
        if column.width.is_none() {
            out.extend((value.len() as u32).to_le_bytes());
        }
        append(out, value);
    }
}

fn compress(bytes: Vec<u8>, codec: Compression, page: impl FnOnce(Bytes) -> Page) -> Result<CompressedPage> {
    let size = bytes.len();
    let mut packed = match codec {
        Compression::SNAPPY => snap::raw::Encoder::new().compress_vec(&bytes).map_err(general)?,
        Compression::GZIP(_) => crate::files::Compression::Gzip.apply(bytes)?,
        Compression::ZSTD(level) => zrip::compress(&bytes, level.compression_level()).map_err(general)?,
        _ => bytes,
    };
    packed.shrink_to_fit();
    Ok(CompressedPage::new(page(packed.into()), size))
}

/// Gives the pages their headers.
fn join(pages: Vec<CompressedPage>, about: ColumnDescPtr, codec: Compression, statistics: Statistics, rows: usize) -> Result<Chunk> {
    const HEADER_BYTES: usize = 64;
    let kinds: Vec<_> = pages.iter().map(|page| (page.page_type(), page.encoding())).collect();
    let count = |same: &[_]| same.first().map(|&(page_type, encoding)| PageEncodingStats { page_type, encoding, count: same.len() as i32 });
    let mut out = TrackedWrite::new(Vec::with_capacity(pages.iter().map(|page| page.compressed_size() + HEADER_BYTES).sum()));
    let (mut entries, mut unpacked, mut dictionary_bytes) = (0, 0, None);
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
        .set_encodings(kinds.iter().map(|(_, encoding)| *encoding).chain([Encoding::RLE]).collect())
        .set_page_encoding_stats(kinds.chunk_by(PartialEq::eq).filter_map(count).collect())
        .set_num_values(entries)
        .set_total_compressed_size(pages.len() as i64)
        .set_total_uncompressed_size(unpacked)
        .set_dictionary_page_offset(dictionary_bytes.and(Some(0)))
        .set_data_page_offset(dictionary_bytes.unwrap_or(0));
    let metadata = statistics.stored().into_iter().fold(metadata, |metadata, stored| metadata.set_statistics(stored)).build()?;
    let (bytes_written, rows_written) = (pages.len() as u64, rows as u64);
    let about = ColumnCloseResult { bytes_written, rows_written, metadata, bloom_filter: None, column_index: None, offset_index: None };
    Ok(Chunk { pages, about, statistics })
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
            let page = |buf| Page::DictionaryPage { buf, num_values: 0, encoding: Encoding::PLAIN, is_sorted: false };
            let packed = compress(bytes.clone(), Compression::ZSTD(Default::default()), page).unwrap();
            let mut read = Vec::with_capacity(bytes.len());
            ruzstd::decoding::FrameDecoder::new().decode_all_to_vec(packed.data(), &mut read).unwrap();
            assert!(read == bytes, "{size}");
        }
    }
}
