//! One Parquet file: a row group for each buffer of rows, and the footer at the end.

use std::mem::take;
use std::sync::Arc;

use parquet::errors::{ParquetError, Result};
use parquet::file::properties::{EnabledStatistics, WriterProperties};
use parquet::file::writer::SerializedFileWriter;

use super::blocks::Blocks;
use super::statistics::{Statistics, Summary};
use super::table::{Column, Table};
use super::{chunk, floats};
use crate::Error;
use crate::error::broken;
use crate::files::encoding::File;

/// The writer's own buffer.
const WRITER_BYTES: usize = 8 << 10;
/// About the memory for one column of one row group in the future footer, with its statistics.
const ENTRY_BYTES: usize = 1 << 10;

pub(super) struct ParquetFile {
    table: Arc<Table>,
    /// The columns in the order of a row's cells.
    order: Vec<Column>,
    /// In the same order.
    statistics: Vec<Statistics>,
    rows: u64,
    /// It counts its bytes itself, so they can leave after each row group.
    writer: SerializedFileWriter<Vec<u8>>,
}

impl ParquetFile {
    pub(super) fn new(table: Arc<Table>, order: Vec<Column>) -> Result<Self, Error> {
        let properties = WriterProperties::builder()
            .set_statistics_enabled(EnabledStatistics::Chunk)
            .set_offset_index_disabled(true)
            .build();
        let writer = SerializedFileWriter::new(
            Vec::new(),
            table.schema.root_schema_ptr(),
            properties.into(),
        )
        .map_err(failed)?;
        Ok(Self {
            table,
            statistics: order.iter().copied().map(Statistics::new).collect(),
            rows: 0,
            order,
            writer,
        })
    }

    fn write_group(&mut self, buffer: Vec<u8>) -> Result<()> {
        let blocks = Blocks::sort(buffer, &self.table, &self.order)
            .ok_or_else(|| ParquetError::General("a row is cut short".into()))?;
        self.rows += blocks.rows as u64;
        let encode = |(index, column): (usize, &Column)| {
            Ok((
                column.place,
                chunk::encode(&self.table, column, &blocks, index)?,
            ))
        };
        let mut chunks = self
            .order
            .iter()
            .enumerate()
            .map(encode)
            .collect::<Result<Vec<_>>>()?;
        drop(blocks);
        self.statistics
            .iter_mut()
            .zip(&chunks)
            .for_each(|(all, (_, chunk))| all.merge(&chunk.statistics));
        chunks.sort_by_key(|(place, _)| *place);
        self.writer.inner_mut().reserve_exact(
            chunks
                .iter()
                .map(|(_, chunk)| chunk.pages.len())
                .sum::<usize>()
                + b"PAR1".len(),
        );
        let mut group = self.writer.next_row_group()?;
        for (_, chunk) in chunks {
            group.append_column(&chunk.pages, chunk.about)?;
        }
        group.close()?;
        Ok(self.writer.flush()?)
    }
}

impl File for ParquetFile {
    fn chunk(&mut self, buffer: Vec<u8>) -> Result<Vec<u8>, Error> {
        self.write_group(buffer).map_err(failed)?;
        Ok(take(self.writer.inner_mut()))
    }

    fn end(&mut self) -> Result<Vec<u8>, Error> {
        self.writer.finish().map_err(failed)?;
        let mut end = take(self.writer.inner_mut());
        floats::declare_type_order(&mut end, self.order.len());
        Ok(end)
    }

    fn summary(&mut self) -> Option<Summary> {
        let is_single =
            |column: &Column| self.table.schema.column(column.place).max_rep_level() == 0;
        let columns = self
            .statistics
            .drain(..)
            .zip(&self.order)
            .filter(|(_, column)| is_single(column))
            .map(|(statistics, _)| statistics);
        self.order
            .iter()
            .any(|column| column.id.is_some())
            .then(|| Summary {
                rows: self.rows,
                columns: columns.collect(),
            })
    }

    fn held_bytes(&self) -> usize {
        // The writer's copy of the schema takes about as much as one more row group.
        WRITER_BYTES + (self.writer.flushed_row_groups().len() + 1) * self.order.len() * ENTRY_BYTES
    }
}

fn failed(error: ParquetError) -> Error {
    broken(format!("cannot encode Parquet: {error}"))
}
