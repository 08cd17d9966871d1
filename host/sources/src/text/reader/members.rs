//! Moves a reader through the members of a ZIP archive. Each member is cut like a file of its own,
//! but all share the archive's split, its offsets and its record numbers.

use std::borrow::Cow;

use weir_formats::cut::{CutLimits, Records};
use weir_records::source::{Read, SourceError};

use super::FileReader;
use crate::common::config::is_hidden_member;
use crate::common::position::{FilePosition, ReadCursor};
use crate::text::encodings;
use crate::text::resume::PartLayout;

impl FileReader {
    /// Reads the next records, from the next selected member if the current one has ended.
    pub(super) async fn read_members(&mut self, limits: CutLimits) -> Result<Read, SourceError> {
        loop {
            if self.is_between_members && !self.enter_member().await? {
                return Ok(self.close());
            }
            let read = self.read_next(limits).await?;
            if !self.is_between_members {
                return Ok(read);
            }
        }
    }

    /// Consumes the bytes before the next selected member, and prepares to cut it. Returns false at
    /// the end of the archive.
    async fn enter_member(&mut self) -> Result<bool, SourceError> {
        // Whether the buffered bytes belong to a member that `members` leaves out.
        let mut is_counted = false;
        loop {
            let window = self.blocks().await?.buffer.window();
            let skipped = window.len();
            if is_counted {
                let lines = memchr::memchr_iter(b'\n', window).count();
                self.count_skipped(lines as u64);
            }
            self.take(skipped, 0, Records::default());
            let ReadCursor { offset, record, .. } = self.position.cursor;
            let settings = self.source_settings.clone();
            let blocks = self.blocks().await?;
            let Some(member) = blocks.contents.member_at(offset) else {
                return Ok(false);
            };
            let is_selected = member.start == offset && member.is_selected(&settings.config);
            is_counted = !is_selected && !is_hidden_member(&member.name);
            blocks.member_end = Some(member.end);
            if !is_selected {
                self.fetch().await?;
                continue;
            }
            let layout = PartLayout::unknown(&settings);
            self.settings = layout.settings;
            self.cutter = layout.cutter;
            self.wants_header = layout.wants_header;
            self.misfit = None;
            self.unconfirmed_encoding = encodings::legacy(settings.config.encoding());
            self.position.cursor = ReadCursor {
                offset,
                record,
                ..ReadCursor::default()
            };
            self.part_start = offset;
            self.is_between_members = false;
            return Ok(true);
        }
    }

    /// The position for a message. In an archive, it names the member, and counts bytes from there.
    pub(super) fn shown_position(&self) -> Cow<'_, FilePosition> {
        let Some(blocks) = self
            .ready_blocks()
            .filter(|blocks| blocks.contents.is_archive())
        else {
            return Cow::Borrowed(&self.position);
        };
        let mut position = self.position.clone();
        position.path = blocks
            .contents
            .show_part(self.position.path(), self.part_start)
            .display()
            .to_string();
        position.cursor.offset -= self.part_start;
        Cow::Owned(position)
    }
}
