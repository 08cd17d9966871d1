//! Reads one file block by block, cuts each block into records, and returns them without a copy.

mod checks;
mod excluded;
mod fetching;
mod footer;
mod members;

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use tokio::task::JoinHandle;
use weir_formats::cut::{
    Bad, Cut, CutLimits, Cutter, Ending, HeaderFound, LateEnd, Problem, ProblemKind, Records,
    Window,
};
use weir_protocol::Position;
use weir_records::source::{
    BatchLimits, MAX_UNDECODABLE_BYTES, Read, SourceError, SplitReader, Undecodable,
};
use weir_records::{Batch, Framing};

use super::blocks::{BlockReader, Fetched, push_tail};
use super::buffer::block_bytes;
use super::marks::MarkHashes;
use super::progress::ReadProgress;
use super::resume::PartLayout;
use super::settings::ReadSettings;
use super::{checksum, encodings, explain, header};
use crate::codes;
use crate::common::identity::short_hash;
use crate::common::losses::unread;
use crate::common::position::{FilePosition, ReadCursor};

pub use footer::MAX_FOOTER_LINES;

/// Reads one file in order.
pub(crate) struct FileReader {
    tracker: Box<dyn ReadProgress>,
    source_settings: Arc<ReadSettings>,
    /// The settings for this file or member, which may have a header of its own.
    settings: Arc<ReadSettings>,
    blocks: ReaderInput,
    cutter: Cutter,
    /// The position after the records returned so far.
    position: FilePosition,
    /// The last bytes before the position.
    tail: Vec<u8>,
    marks: MarkHashes,
    /// Whether more data may be appended: the file is followed, and not compressed.
    grows: bool,
    /// The last line counts as complete, although it has no line feed yet.
    is_complete: bool,
    /// Without `follow`, an uncompressed file is read up to this offset, plus the rest of a record
    /// that crosses it.
    bound: Option<u64>,
    /// Whether this is a CSV file whose header has not been read yet.
    wants_header: bool,
    /// See [`PartLayout::misfit`].
    misfit: Option<SourceError>,
    /// Why the last fetch returned no bytes, if it returned none.
    exhausted: Option<Exhausted>,
    /// The offset at which the current member of a ZIP archive begins, and otherwise 0.
    part_start: u64,
    /// Whether the reader of a ZIP archive must find the next member before it cuts records.
    is_between_members: bool,
    /// The configured legacy encoding, as long as the file may still turn out to be UTF-8.
    unconfirmed_encoding: Option<&'static encoding_rs::Encoding>,
    /// The compiled patterns of the key `footer`.
    footer: Vec<glob::Pattern>,
}

/// A file that is ready to be read at a split's position.
pub(crate) struct OpenFile {
    pub(crate) blocks: BlockReader,
    pub(crate) marks: MarkHashes,
    pub(crate) layout: PartLayout,
}

/// Where a reader's open file is: at hand, or with a fetch that runs on a blocking thread.
enum ReaderInput {
    Ready(Box<BlockReader>),
    Fetching(JoinHandle<(Box<BlockReader>, std::io::Result<Fetched>)>),
    /// Reading has ended or cannot continue.
    Closed,
}

/// What comes next in the buffered bytes: some records, one undecodable record, or a footer.
enum NextItem {
    Records(Cut),
    Undecodable(Bad, SourceError),
    /// Lines that the key `footer` matches, with their length in bytes.
    Footer(usize),
}

/// Why a fetch returned no bytes.
#[derive(Clone, Copy, Debug)]
enum Exhausted {
    /// End of file, at least for now. `links` is the number of hard links.
    End { links: u64 },
    /// The file was truncated or overwritten.
    Replaced { size: u64 },
}

impl FileReader {
    /// Creates a reader at `position`. If `file` is `None`, the split was already read to its end
    /// and its file is gone, so the first read reports the end.
    pub(crate) fn new(
        settings: Arc<ReadSettings>,
        tracker: Box<dyn ReadProgress>,
        position: FilePosition,
        file: Option<OpenFile>,
    ) -> Self {
        let (tail, bound) = file
            .as_ref()
            .map(|file| (file.blocks.recent().to_vec(), file.blocks.end))
            .unwrap_or_default();
        let offset = position.cursor.offset;
        let (part_start, is_between_members) = file
            .as_ref()
            .map(|file| &file.blocks.contents)
            .map(|contents| {
                (
                    contents.part_start(offset),
                    contents.is_between_members(offset, &settings.config),
                )
            })
            .unwrap_or_default();
        let (blocks, marks, layout) = match file {
            Some(OpenFile {
                mut blocks,
                marks,
                layout,
            }) => {
                blocks.member_end = blocks.contents.member_at(offset).map(|member| member.end);
                (ReaderInput::Ready(Box::new(blocks)), marks, layout)
            }
            None => (
                ReaderInput::Closed,
                MarkHashes::default(),
                PartLayout::unknown(&settings),
            ),
        };
        Self {
            tracker,
            grows: settings.config.follow && !position.evidence.compressed,
            unconfirmed_encoding: encodings::legacy(settings.config.encoding()),
            footer: settings.config.footer.compiled().collect(),
            source_settings: settings,
            settings: layout.settings,
            blocks,
            cutter: layout.cutter,
            position,
            tail,
            marks,
            is_complete: false,
            bound,
            wants_header: layout.wants_header,
            misfit: layout.misfit,
            exhausted: None,
            part_start,
            is_between_members,
        }
    }

    /// The offset after the records returned so far.
    pub(crate) fn cursor(&self) -> &ReadCursor {
        &self.position.cursor
    }

    async fn read_next(&mut self, limits: CutLimits) -> Result<Read, SourceError> {
        if matches!(self.blocks, ReaderInput::Closed) {
            return Ok(Read::End);
        }
        self.exhausted = None;
        if self.wants_header
            && let Some(nothing) = self.read_header().await?
        {
            return Ok(nothing);
        }
        let mut limits = limits;
        let mut starved = false;
        loop {
            if self
                .bound
                .is_some_and(|bound| self.position.cursor.offset >= bound)
            {
                return Ok(self.end());
            }
            if starved && self.at_bound() {
                self.cross_bound()?;
            }
            if self.crosses_bound() {
                limits.records = 1;
            }
            let block_bytes = block_bytes(&limits, &self.position);
            let blocks = self.blocks().await?;
            blocks.block_bytes = block_bytes;
            let needs_bytes = starved || blocks.runs_low(limits.bytes);
            if needs_bytes && self.exhausted.is_none() && !self.at_bound() {
                self.fetch().await?;
            }
            if let Some(misfit) = self.misfit.as_ref().filter(|_| !self.window().is_empty()) {
                return Err(misfit.clone());
            }
            if self.unconfirmed_encoding.is_some() {
                self.confirm_encoding().await?;
            }
            if !self.skip_late_line_feed()? {
                return self.nothing_left();
            }
            if self.position.cursor.in_oversized_record {
                starved = !self.skip_rest();
            } else {
                match self.cut(&limits)? {
                    NextItem::Undecodable(bad, error) => {
                        return Ok(Read::Undecodable(self.hand_out_undecodable(&bad, error)));
                    }
                    NextItem::Footer(length) => {
                        starved = false;
                        self.skip_footer(length);
                    }
                    NextItem::Records(cut) => {
                        starved = cut.taken == 0;
                        if let Some(batch) = self.hand_out(cut)? {
                            self.fetch_ahead(&limits);
                            return Ok(Read::Batch(batch));
                        }
                    }
                }
            }
            if starved && self.exhausted.is_some() && !self.may_complete() {
                return self.nothing_left();
            }
        }
    }

    /// Whether the last line of a growing file counts as complete.
    fn may_complete(&mut self) -> bool {
        if !self.grows
            || self.is_complete
            || !matches!(self.exhausted, Some(Exhausted::End { .. }))
            || self.window().is_empty()
            || self.position.cursor.in_oversized_record
        {
            return false;
        }
        self.is_complete = self.tracker.is_complete(self.window(), &self.position);
        self.is_complete
    }

    fn ready_blocks(&self) -> Option<&BlockReader> {
        match &self.blocks {
            ReaderInput::Ready(blocks) => Some(blocks),
            ReaderInput::Fetching(_) | ReaderInput::Closed => None,
        }
    }

    fn window(&self) -> &[u8] {
        self.ready_blocks()
            .map(|blocks| blocks.buffer.window())
            .unwrap_or_default()
    }

    /// Whether all bytes before the bound have been fetched.
    fn at_bound(&self) -> bool {
        self.ready_blocks()
            .is_some_and(|blocks| blocks.end.is_some_and(|end| blocks.next() >= end))
    }

    /// Lets the reader finish a record that crosses the bound, because the file has grown or its
    /// last line has no line feed. Fails for a range: ranges end at record boundaries, so the file
    /// must have changed.
    fn cross_bound(&mut self) -> Result<(), SourceError> {
        if let Some(to) = self.tracker.range().to {
            let what = "no longer has a record boundary at the end of one of the byte ranges into \
                        which Weir divided it";
            return Err(unread(
                codes::CHANGED,
                what,
                &self.position,
                self.position.cursor.offset..to,
            ));
        }
        if let ReaderInput::Ready(blocks) = &mut self.blocks {
            blocks.end = None;
        }
        Ok(())
    }

    fn crosses_bound(&self) -> bool {
        self.bound.is_some()
            && self
                .ready_blocks()
                .is_some_and(|blocks| blocks.end.is_none())
    }

    /// Consumes a line feed that arrived after its record was taken. Returns false if more bytes
    /// are needed.
    fn skip_late_line_feed(&mut self) -> Result<bool, SourceError> {
        if !self.position.cursor.unterminated {
            return Ok(true);
        }
        if self.window().is_empty() {
            return Ok(true);
        }
        let length = match self
            .cutter
            .late_end(self.window(), self.grows && !self.is_complete)
        {
            LateEnd::Here(length) => length,
            LateEnd::Open => return Ok(false),
            LateEnd::Other => {
                self.position.cursor.in_oversized_record = self.skips_rest_of_line()?;
                self.position.cursor.unterminated = false;
                return Ok(true);
            }
        };
        self.position.cursor.unterminated = false;
        self.take(length, 1, Records::default());
        self.publish_position();
        Ok(true)
    }

    /// Whether the buffered bytes are the last ones, so that a line without a line feed is
    /// complete.
    fn is_last(&self) -> bool {
        let bound = self.bound.unwrap_or_default();
        let whole = self
            .ready_blocks()
            .is_some_and(|blocks| blocks.next() >= bound);
        ((!self.grows && whole) || self.is_complete)
            && matches!(self.exhausted, Some(Exhausted::End { .. }))
    }

    /// Cuts records from the window, up to the first undecodable one.
    fn cut(&mut self, limits: &CutLimits) -> Result<NextItem, SourceError> {
        let first = self.position.cursor.offset == self.part_start;
        let last = self.is_last();
        if first && !self.check_beginning(last)? {
            return Ok(NextItem::Records(Cut::default()));
        }
        let rows = self.bytes_before_footer(last);
        if rows == 0 && !self.window().is_empty() {
            return self.at_footer(last, limits);
        }
        let ReaderInput::Ready(blocks) = &self.blocks else {
            return Ok(NextItem::Records(Cut::default()));
        };
        let window = Window {
            bytes: blocks.buffer.window().get(..rows).unwrap_or_default(),
            first,
            last,
        };
        let explained = |reader: &Self, problem| {
            explain::problem(
                &problem,
                &reader.shown_position(),
                window.bytes,
                reader.cutter.encoding(),
                &reader.settings,
            )
        };
        let problem = match self.cutter.cut(window, limits) {
            Ok(cut) => return Ok(NextItem::Records(cut)),
            // A record that exceeds the batch size is sent alone.
            Err(Problem {
                kind: ProblemKind::TooLong { .. },
                ..
            }) if limits.longest > limits.record_bytes => {
                return self.cut(&CutLimits {
                    bytes: limits.longest,
                    record_bytes: limits.longest,
                    records: 1,
                    ..*limits
                });
            }
            Err(problem) if self.cutter.is_list() => return Err(explained(self, problem)),
            Err(problem) => problem,
        };
        let bad = self.cutter.bad_record(
            window,
            &problem,
            limits
                .record_bytes
                .min(limits.bytes)
                .min(MAX_UNDECODABLE_BYTES),
        );
        let line = window.bytes.get(bad.content.clone()).unwrap_or_default();
        let is_whole = !bad.is_cut && bad.ending != Ending::Later;
        if bad.start == 0 && is_whole && self.is_footer(line) {
            return self.footer_among_rows(bad.end);
        }
        if bad.start == 0 {
            return Ok(NextItem::Undecodable(bad, explained(self, problem)));
        }
        let before = Window {
            bytes: window.bytes.get(..bad.start).unwrap_or_default(),
            last: false,
            ..window
        };
        match self.cutter.cut(before, limits) {
            Ok(cut) if cut.taken > 0 => Ok(NextItem::Records(cut)),
            Ok(_) => Err(explained(self, problem)),
            Err(other) => Err(explained(self, other)),
        }
    }

    /// Consumes a line or a row that is no valid record.
    fn take_bad(&mut self, bad: &Bad) {
        let lines = memchr::memchr_iter(b'\n', self.window().get(..bad.end).unwrap_or_default())
            .count() as u64;
        self.take(bad.end, lines, Records::default());
        self.position.cursor.unterminated = bad.ending == Ending::File;
        self.position.cursor.in_oversized_record = bad.ending == Ending::Later;
    }

    /// Takes an undecodable record. Copies its few bytes, so that they do not keep a large block
    /// alive. They are converted to UTF-8 if they are valid in the configured encoding.
    fn hand_out_undecodable(&mut self, bad: &Bad, error: SourceError) -> Undecodable {
        let raw = self.window().get(bad.content.clone()).unwrap_or_default();
        let text = self
            .cutter
            .encoding()
            .decode_record(raw)
            .filter(|_| !bad.is_cut);
        let bytes = text.map_or_else(|| Bytes::copy_from_slice(raw), Bytes::from);
        self.take_bad(bad);
        let record = self.position.cursor.record;
        self.position.cursor.record += 1;
        self.publish_position();
        let header = self.settings.own_header();
        Undecodable {
            source_record: None,
            split: self.tracker.split().clone(),
            record,
            bytes,
            is_cut: bad.is_cut,
            envelope: Default::default(),
            header,
            error,
        }
    }

    /// Skips the rest of an oversized record. Returns false if no bytes were available.
    fn skip_rest(&mut self) -> bool {
        let (length, ends) = self.cutter.rest_of_line(self.window(), self.is_last());
        self.take(length, u64::from(ends), Records::default());
        self.position.cursor.in_oversized_record = !ends;
        self.publish_position();
        length > 0
    }

    /// Consumes a cut, and returns a batch if the cut has records.
    fn hand_out(&mut self, mut cut: Cut) -> Result<Option<Batch>, SourceError> {
        let mut bytes = self.take(cut.taken, cut.lines, cut.records);
        if cut.taken > 0 {
            self.position.cursor.unterminated = cut.unterminated;
        }
        if cut.lines > cut.count.into() {
            self.refuse_joined_rows(&bytes, cut.ends.as_deref().unwrap_or_default())?;
        }
        self.count_skipped(cut.skipped);
        if let Some(ends) = &mut cut.ends
            && !self.settings.config.exclude_rows.is_empty()
        {
            bytes = self.without_excluded_rows(&bytes, ends);
            cut.count = ends.len() as u32;
        }
        if cut.count == 0 {
            return Ok(None);
        }
        let first = self.position.cursor.record;
        self.position.cursor.record += u64::from(cut.count);
        self.publish_position();
        let batch = Batch::new(
            self.tracker.split().clone(),
            first,
            cut.count,
            Framing::LineFeed,
            bytes,
            cut.ends.map(Arc::from),
        );
        Ok(Some(Batch {
            header: self.settings.own_header(),
            ..batch
        }))
    }

    /// Consumes bytes and advances the position.
    fn take(&mut self, length: usize, lines: u64, records: Records) -> Bytes {
        let ReaderInput::Ready(blocks) = &mut self.blocks else {
            return Bytes::new();
        };
        let taken = blocks.buffer.window().get(..length).unwrap_or_default();
        self.marks
            .pass(self.position.cursor.offset, &self.tail, taken);
        push_tail(&mut self.tail, taken);
        self.position.correction.checksum = self
            .position
            .correction
            .checksum
            .map(|sum| checksum::add(sum, taken));
        self.position.cursor.offset += taken.len() as u64;
        self.position.cursor.line += lines;
        match records {
            Records::Window(range) => blocks.buffer.take(length, range),
            Records::Copied(copy) => {
                blocks.buffer.skip(length);
                Bytes::from(copy)
            }
        }
    }

    /// Counts lines that are neither a header nor a record, for the summary of the run.
    fn count_skipped(&self, lines: u64) {
        if lines > 0 && !self.tracker.is_replay() {
            self.settings.findings.count_skipped(lines);
        }
    }

    /// Updates the position's hashes after a move, and publishes the position.
    fn publish_position(&mut self) {
        self.position.evidence.tail_hash = short_hash(&self.tail);
        self.position.evidence.mark_hash = self.marks.mark().cloned();
        self.tracker.advance(&self.position);
    }

    /// Handles the case that the window has no records and the file has no more bytes.
    fn nothing_left(&mut self) -> Result<Read, SourceError> {
        match self.exhausted {
            Some(Exhausted::Replaced { size }) => self.after_replacement(size),
            Some(Exhausted::End { links }) if self.grows && self.tracker.has_left(links) => {
                if self.window().is_empty() {
                    return Ok(self.end());
                }
                let what = "was removed before its last line was complete";
                Err(unread(
                    codes::LOST_FILE,
                    what,
                    &self.position,
                    self.position.cursor.offset..self.position.evidence.largest_size,
                ))
            }
            Some(Exhausted::End { .. }) | None if self.grows => Ok(self.pause()),
            Some(Exhausted::End { .. }) | None => match self.bound {
                Some(bound) if self.position.cursor.offset < bound => Err(unread(
                    codes::TRUNCATED,
                    "became smaller while it was read",
                    &self.position,
                    self.position.cursor.offset..bound,
                )),
                Some(_) | None => Ok(self.end()),
            },
        }
    }

    /// Handles a truncated or overwritten file. Records already returned are safe. The unread data
    /// may be in a copy; the next scan finds the copy or reports the loss.
    fn after_replacement(&mut self, size: u64) -> Result<Read, SourceError> {
        let seen = self
            .position
            .evidence
            .largest_size
            .max(self.position.cursor.offset + self.window().len() as u64);
        if self.grows {
            tracing::debug!(file = %self.position.path, split = %self.tracker.split(), read = self.position.cursor.offset, seen, size, "cut short or overwritten");
            self.blocks = ReaderInput::Closed;
            return Ok(Read::End);
        }
        Err(unread(
            codes::TRUNCATED,
            "was cut short or overwritten while it was read",
            &self.position,
            self.position.cursor.offset..seen,
        ))
    }

    /// Ends the file, or the current member of an archive.
    fn end(&mut self) -> Read {
        self.is_between_members = self
            .ready_blocks()
            .is_some_and(|blocks| blocks.contents.is_archive());
        if self.is_between_members {
            Read::End
        } else {
            self.close()
        }
    }

    fn close(&mut self) -> Read {
        self.is_between_members = false;
        self.position.cursor.decompressed_to_end = self.position.evidence.compressed;
        self.publish_position();
        self.blocks = ReaderInput::Closed;
        Read::End
    }

    fn pause(&mut self) -> Read {
        self.publish_position();
        self.is_complete = false;
        self.tracker.paused(self.position.cursor.offset);
        if let ReaderInput::Ready(blocks) = &mut self.blocks {
            blocks.buffer.shrink();
        }
        Read::Idle
    }

    /// Consumes the CSV header. Returns the read's result instead if the header is missing or
    /// incomplete.
    async fn read_header(&mut self) -> Result<Option<Read>, SourceError> {
        loop {
            let ended = self.exhausted.is_some();
            let last = ended && !self.grows;
            self.blocks().await?;
            self.confirm_encoding().await?;
            let path = self.shown_position().path().to_owned();
            match header::find(&path, self.window(), last, &self.settings.config)? {
                HeaderFound::Header(found) => {
                    self.settings = header::adopt(&found, &self.settings, &path)?;
                    self.cutter = self
                        .settings
                        .config
                        .csv_cutter(found.dialect, &self.settings.header);
                    self.take(found.length, found.lines, Records::default());
                    self.count_skipped(found.skipped);
                    self.wants_header = false;
                    return Ok(None);
                }
                // The position stays at the beginning, so that a header written later is found.
                HeaderFound::Empty => {
                    self.count_skipped(self.lines_backwards().count() as u64);
                    return Ok(Some(self.end()));
                }
                HeaderFound::Open if ended => return self.nothing_left().map(Some),
                HeaderFound::Open => self.fetch().await?,
            }
        }
    }
}

#[async_trait]
impl SplitReader for FileReader {
    async fn read(&mut self, limits: &BatchLimits) -> Result<Read, SourceError> {
        let longest = limits
            .record_bytes
            .max(limits.bytes)
            .min(self.settings.config.max_record());
        let limits = CutLimits {
            bytes: limits.bytes,
            records: limits.records.max(1),
            record_bytes: limits.bytes.min(longest),
            longest,
            ends: limits.ends,
        };
        let read = self.read_members(limits).await;
        read.map_err(|error| match error.code {
            codes::TRUNCATED | codes::LOST_FILE => self.tracker.ask_about(error),
            _ => error,
        })
    }

    fn position(&self) -> Position {
        self.position.encode()
    }

    fn next_record(&self) -> u64 {
        self.position.cursor.record
    }

    fn is_costly_to_reopen(&self) -> bool {
        self.position.evidence.compressed
    }
}
