//! Writes the groups of closed windows as JSON.

use weir_formats::json;
use weir_records::source::MAX_BATCH_BYTES;
use weir_records::{Column, ColumnBuilder};

use super::cell::Cell;
use super::groups::KEY_END;
use super::time::format_local_time;
use super::{BOUNDS, Window};

pub(super) struct Rows<'a> {
    window: &'a Window,
    /// `,"name":` for each entry of `by` and `rows`.
    names: Vec<Vec<u8>>,
    /// How every row of the current window begins.
    bounds: Vec<u8>,
    row: Vec<u8>,
    piece: ColumnBuilder,
    full: Vec<Column>,
}

impl<'a> Rows<'a> {
    pub(super) fn new(window: &'a Window) -> Self {
        let names = window.names().map(|name| {
            let mut written = Vec::new();
            json::write_name(&name, &mut written);
            written
        });
        Self {
            window,
            names: names.collect(),
            bounds: Vec::new(),
            row: Vec::new(),
            piece: ColumnBuilder::default(),
            full: Vec::new(),
        }
    }

    pub(super) fn begin_window(&mut self, start: i64) {
        self.bounds = vec![b'{'];
        for (name, time) in BOUNDS
            .into_iter()
            .zip([start, self.window.bounds(start).end])
        {
            json::write_name(name, &mut self.bounds);
            json::write_text(
                &format_local_time(time, &self.window.zone),
                &mut self.bounds,
            );
        }
    }

    pub(super) fn push(&mut self, key: &[u8], cells: &[Cell]) {
        let row = &mut self.row;
        let mut names = self.names.iter();
        row.clone_from(&self.bounds);
        for (value, name) in key
            .split(|byte| *byte == KEY_END)
            .take(self.window.by.len())
            .zip(&mut names)
        {
            row.extend_from_slice(name);
            row.extend_from_slice(value);
        }
        for ((cell, (_, aggregate)), name) in cells.iter().zip(&self.window.rows).zip(names) {
            row.extend_from_slice(name);
            cell.write(aggregate.function, row);
        }
        row.push(b'}');
        if self.piece.bytes() + row.len() > MAX_BATCH_BYTES {
            self.end_piece();
        }
        self.piece.push(Some(&self.row));
    }

    fn end_piece(&mut self) {
        if self.piece.count() > 0 {
            self.full.push(std::mem::take(&mut self.piece).finish());
        }
    }

    pub(super) fn finish(mut self) -> Vec<Column> {
        self.end_piece();
        self.full
    }
}
