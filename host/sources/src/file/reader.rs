//! Reads one file block by block, cuts each block into records, and returns them without a copy.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use tokio::task::JoinHandle;
use weir_protocol::{Position, SplitId};
use weir_records::{Batch, Framing};

use super::blocks::{Blocks, Fetched, is_broken, remember};
use super::buffer::block_bytes;
use super::config::FileFormat;
use super::cut::{Bad, Cut, CutLimits, Cutter, Encoding, Ending, HeaderFound, LateEnd, Problem, ProblemKind, Records, Window, find_header};
use super::discover::split_name;
use super::identity::short_hash;
use super::marks::Marks;
use super::place::Place;
use super::ranges::ByteRange;
use super::shared::Shared;
use super::{explain, header, kind};
use crate::{codes, cut_off};
use weir_records::source::{BatchLimits, Read, SourceError, SplitReader, Undecodable};

/// Reads one file in order.
pub(super) struct FileReader {
    split: SplitId,
    shared: Arc<Shared>,
    blocks: Held,
    cutter: Cutter,
    /// The position after the records returned so far.
    place: Place,
    /// The last bytes before the position.
    tail: Vec<u8>,
    marks: Marks,
    /// More may come: the file is followed, and not compressed.
    grows: bool,
    /// The last line counts as complete, although it has no line feed yet.
    is_complete: bool,
    range: ByteRange,
    /// Without `follow`, an uncompressed file is read up to this offset, plus the rest of a record
    /// that crosses it.
    bound: Option<u64>,
    /// A CSV file whose header has not been read yet.
    wants_header: bool,
    /// Set if the last fetch returned no bytes.
    dry: Option<Dry>,
}

/// The file, or the running fetch that owns it.
enum Held {
    Here(Box<Blocks>),
    Fetching(JoinHandle<(Box<Blocks>, std::io::Result<Fetched>)>),
    /// Reading has ended or cannot continue.
    Gone,
}

/// The next item in the window.
enum Front {
    Records(Cut),
    Undecodable(Bad, SourceError),
}

/// Why a fetch returned no bytes.
#[derive(Clone, Copy, Debug)]
enum Dry {
    /// End of file, at least for now. `links` is the number of hard links.
    End { links: u64 },
    /// The file was truncated or overwritten.
    Replaced { size: u64 },
}

impl FileReader {
    /// `blocks` must already be positioned at `place`.
    pub(super) fn new(
        split: SplitId,
        shared: Arc<Shared>,
        blocks: Blocks,
        (place, range): (Place, ByteRange),
        marks: Marks,
        (cutter, wants_header): (Cutter, bool),
    ) -> Self {
        let (tail, bound) = (blocks.recent().to_vec(), blocks.end);
        let blocks = Held::Here(Box::new(blocks));
        let grows = shared.config.follow && !place.compressed;
        Self { split, shared, blocks, cutter, place, tail, marks, grows, is_complete: false, range, bound, wants_header, dry: None }
    }

    /// A reader of a file that was read to its end before, and is gone.
    pub(super) fn ended(split: SplitId, shared: Arc<Shared>, place: Place) -> Self {
        let cutter = Cutter::new(&shared.config, shared.header.len());
        let (blocks, tail, range, marks) = (Held::Gone, Vec::new(), ByteRange::WHOLE, Marks::default());
        let (grows, is_complete, wants_header) = (false, false, false);
        Self { split, shared, blocks, cutter, place, tail, marks, grows, is_complete, range, bound: None, wants_header, dry: None }
    }

    async fn read_next(&mut self, limits: CutLimits) -> Result<Read, SourceError> {
        if matches!(self.blocks, Held::Gone) {
            return Ok(Read::End);
        }
        self.dry = None;
        if self.wants_header
            && let Some(nothing) = self.read_header().await?
        {
            return Ok(nothing);
        }
        let mut limits = limits;
        let mut starved = false;
        loop {
            if self.bound.is_some_and(|bound| self.place.offset >= bound) {
                // More rows follow this range, so the held rows are records.
                let held = if self.range.to.is_some() { self.place.held } else { 0 };
                let batch = self.hand_out(self.cutter.held_rows(held, &limits));
                return Ok(batch.map_or_else(|| self.end(), Read::Batch));
            }
            if starved && self.at_bound() {
                self.cross_bound()?;
            }
            if self.crosses_bound() {
                limits.records = 1;
            }
            let block_bytes = block_bytes(&limits, &self.place);
            let blocks = self.blocks().await?;
            blocks.block_bytes = block_bytes;
            let held = blocks.buffer.window().len();
            if self.dry.is_none() && (starved || held < limits.bytes.min(block_bytes)) && !self.at_bound() {
                self.fetch().await?;
            }
            if !self.go_past_late_line_feed()? {
                return self.nothing_left();
            }
            if self.place.within {
                starved = !self.go_past_rest();
            } else {
                match self.cut(&limits)? {
                    Front::Undecodable(bad, error) => return Ok(Read::Undecodable(self.hand_out_undecodable(&bad, error))),
                    Front::Records(cut) => {
                        starved = cut.taken == 0;
                        if let Some(batch) = self.hand_out(cut) {
                            return Ok(Read::Batch(batch));
                        }
                    }
                }
            }
            if starved && self.dry.is_some() && !self.may_complete() {
                return self.nothing_left();
            }
        }
    }

    /// Whether the last line of a growing file counts as complete. It must have been idle long
    /// enough, or have been accepted before.
    fn may_complete(&mut self) -> bool {
        if !self.grows || self.is_complete || !matches!(self.dry, Some(Dry::End { .. })) || self.window().is_empty() || self.place.within {
            return false;
        }
        let memory = &self.shared.config.memory;
        let end = self.place.offset + self.window().len() as u64;
        let was_taken = memory.place(&self.split).is_some_and(|place| place.offset > self.place.offset && place.offset >= end);
        let rested = memory.rested(&self.split, self.shared.config.patience.now());
        self.is_complete = was_taken || self.shared.is_complete(self.window(), std::path::Path::new(&self.place.path), rested);
        self.is_complete
    }

    /// Returns the file after any running fetch has finished.
    async fn blocks(&mut self) -> Result<&mut Blocks, SourceError> {
        self.finish_fetch().await?;
        match &mut self.blocks {
            Held::Here(blocks) => Ok(blocks),
            Held::Fetching(_) | Held::Gone => {
                Err(SourceError::stop(codes::UNREADABLE, format!("{}: reading has already ended", self.place.path)))
            }
        }
    }

    /// Reads more bytes, directly from the page cache if possible, or else on a blocking thread.
    async fn fetch(&mut self) -> Result<(), SourceError> {
        if let Held::Here(blocks) = &mut self.blocks
            && let Some(fetched) = blocks.fetch_cached()
        {
            return self.take_note(Ok(fetched));
        }
        if let Held::Here(mut blocks) = std::mem::replace(&mut self.blocks, Held::Gone) {
            self.blocks = Held::Fetching(tokio::task::spawn_blocking(move || {
                let fetched = blocks.fetch();
                (blocks, fetched)
            }));
        }
        self.finish_fetch().await
    }

    /// Waits for the running fetch. If this call is cancelled, the next call resumes the wait.
    async fn finish_fetch(&mut self) -> Result<(), SourceError> {
        let Held::Fetching(job) = &mut self.blocks else { return Ok(()) };
        let (blocks, fetched) = job.await.map_err(|error| cut_off(&error))?;
        self.blocks = Held::Here(blocks);
        self.take_note(fetched)
    }

    /// Applies the result of a fetch.
    fn take_note(&mut self, fetched: std::io::Result<Fetched>) -> Result<(), SourceError> {
        let unreadable = |error| {
            SourceError::io(codes::UNREADABLE, &format!("cannot read {} after byte {}", self.place.path, self.place.offset), &error)
        };
        match fetched.map_err(unreadable)? {
            Fetched::More { size } => self.saw(size),
            Fetched::Nothing { size, links } => {
                self.saw(size);
                self.dry = Some(Dry::End { links });
            }
            Fetched::Replaced { size, unread } => {
                self.saw(unread);
                self.dry = Some(Dry::Replaced { size });
            }
            Fetched::Broken(error) if is_broken(&error) => return Err(explain::broken(&self.place, &error)),
            Fetched::Broken(error) => return Err(unreadable(error)),
        }
        Ok(())
    }

    /// Records the size on disk. The size of a compressed file is already known.
    fn saw(&mut self, size: u64) {
        if !self.place.compressed {
            let size = self.range.clamp(size);
            if self.place.seen < size {
                self.place.seen = size;
                self.place.grew = true;
                self.shared.config.memory.saw(&self.split, size, self.shared.config.patience.now());
            }
        }
    }

    fn here(&self) -> Option<&Blocks> {
        match &self.blocks {
            Held::Here(blocks) => Some(blocks),
            Held::Fetching(_) | Held::Gone => None,
        }
    }

    fn window(&self) -> &[u8] {
        self.here().map(|blocks| blocks.buffer.window()).unwrap_or_default()
    }

    /// Whether all bytes before the bound have been fetched.
    fn at_bound(&self) -> bool {
        self.here().is_some_and(|blocks| blocks.end.is_some_and(|end| blocks.next() >= end))
    }

    /// Lets the reader finish a record that crosses the bound, because the file has grown or its
    /// last line has no line feed. Fails for a range: ranges end at record boundaries, so the file
    /// must have changed.
    fn cross_bound(&mut self) -> Result<(), SourceError> {
        if let Some(to) = self.range.to {
            let what = "no longer has a record boundary at the end of one of its ranges";
            return Err(explain::unread(codes::CHANGED, what, &self.place, self.place.offset..to));
        }
        if let Held::Here(blocks) = &mut self.blocks {
            blocks.end = None;
        }
        Ok(())
    }

    fn crosses_bound(&self) -> bool {
        self.bound.is_some() && self.here().is_some_and(|blocks| blocks.end.is_none())
    }

    /// Consumes a line feed that arrived after its record was taken. Returns false if more bytes
    /// are needed.
    fn go_past_late_line_feed(&mut self) -> Result<bool, SourceError> {
        if !self.place.unterminated {
            return Ok(true);
        }
        if self.window().is_empty() {
            return Ok(true);
        }
        let length = match self.cutter.late_end(self.window(), self.grows && !self.is_complete) {
            LateEnd::Here(length) => length,
            LateEnd::Open => return Ok(false),
            LateEnd::Other if self.shared.abandoned(&self.split) => {
                tracing::warn!(file = %self.place.path, split = %self.split, byte = self.place.offset, "the rest of a line is skipped, as configured in `abandon`");
                self.place.unterminated = false;
                self.place.within = true;
                return Ok(true);
            }
            // The line was accepted after an idle time, because of `complete_after` or the JSON
            // format.
            LateEnd::Other if self.grows => {
                let (file, byte, split) = (&self.place.path, self.place.offset, &self.split);
                tracing::warn!(%file, byte, %split, "a line grew after Weir had accepted it as complete; the new part is read as a separate line");
                self.place.unterminated = false;
                return Ok(true);
            }
            LateEnd::Other => return Err(explain::line_went_on(&self.place)),
        };
        self.place.unterminated = false;
        self.take(length, 1, Records::default());
        self.note_place();
        Ok(true)
    }

    /// Whether the window holds the last bytes.
    fn is_last(&self) -> bool {
        let bound = self.bound.unwrap_or_default();
        let whole = self.here().is_some_and(|blocks| blocks.next() >= bound);
        (!self.grows && whole || self.is_complete) && matches!(self.dry, Some(Dry::End { .. }))
    }

    /// Cuts records from the window, up to the first undecodable one.
    fn cut(&mut self, limits: &CutLimits) -> Result<Front, SourceError> {
        let (first, last) = (self.place.offset == 0, self.is_last());
        if first && !self.look_at_beginning(last)? {
            return Ok(Front::Records(Cut::default()));
        }
        let Held::Here(blocks) = &self.blocks else { return Ok(Front::Records(Cut::default())) };
        let window = Window { bytes: blocks.buffer.window(), first, last, held: self.place.held };
        let explained = |problem| explain::problem(&problem, &self.place, window.bytes, &self.shared);
        let problem = match self.cutter.cut(window, limits) {
            Ok(cut) => return Ok(Front::Records(cut)),
            // A record that exceeds the batch size is sent alone.
            Err(Problem { kind: ProblemKind::TooLong { .. }, .. }) if limits.longest > limits.record_bytes => {
                return self.cut(&CutLimits { bytes: limits.longest, record_bytes: limits.longest, records: 1, ..*limits });
            }
            Err(problem) => problem,
        };
        let bad = self.cutter.bad_record(window, &problem, limits);
        if bad.start == 0 && self.place.held > 0 {
            return Ok(Front::Records(self.cutter.held_rows(self.place.held, limits)));
        }
        if bad.start == 0 {
            return Ok(Front::Undecodable(bad, explained(problem)));
        }
        let before = Window { bytes: window.bytes.get(..bad.start).unwrap_or_default(), last: false, ..window };
        match self.cutter.cut(before, limits) {
            Ok(cut) if cut.taken > 0 => Ok(Front::Records(cut)),
            Ok(_) => Err(explained(problem)),
            Err(other) => Err(explained(other)),
        }
    }

    /// Detects the encoding, and refuses a file that does not match the format. Returns false if
    /// more bytes are needed.
    fn look_at_beginning(&mut self, last: bool) -> Result<bool, SourceError> {
        let window = self.window();
        let path = self.place.path();
        match self.shared.config.format {
            FileFormat::Lines => {
                if let Some(kind) = kind::no_text(window)
                    && self.shared.config.memory.tell_once(format!("kind {}", path.display()))
                {
                    tracing::warn!(file = %path.display(), "{kind}. It is read as lines of any bytes, as `format: lines` says");
                }
            }
            FileFormat::Json => {
                let Some(encoding) = Encoding::of(window).or(last.then_some(Encoding::Utf8)) else { return Ok(false) };
                let text = encoding.to_utf8(window);
                let is_seen = last || memchr::memchr(b'\n', &text).is_some();
                if let Some(kind) = kind::no_json_lines(&text).filter(|_| is_seen) {
                    return Err(header::wrong_kind(path, kind));
                }
                let config = &self.shared.config;
                if kind::is_one_list(&text) && config.memory.tell_once("one list".to_owned()) {
                    tracing::warn!(file = %path.display(), "the first line is a JSON list, which Weir reads as one record. For one record per element, convert the file: `jq -c '.[]' FILE`");
                }
                if is_seen && !config.validate && !kind::begins_with_json(&text) && config.memory.tell_once("no JSON".to_owned()) {
                    tracing::warn!(file = %path.display(), "the first line is not a JSON value. Lines go to the sinks unchanged; set `validate: true` to stop at invalid lines");
                }
                self.cutter.set_encoding(encoding);
            }
            // Already checked with the header.
            FileFormat::Csv | FileFormat::Tsv => {}
        }
        Ok(true)
    }

    /// Takes an undecodable record. Copies its few bytes, so that they do not keep a large block
    /// alive.
    fn hand_out_undecodable(&mut self, bad: &Bad, error: SourceError) -> Undecodable {
        let lines = memchr::memchr_iter(b'\n', self.window().get(..bad.end).unwrap_or_default()).count() as u64;
        let bytes = Bytes::copy_from_slice(self.window().get(bad.content.clone()).unwrap_or_default());
        self.take(bad.end, lines, Records::default());
        let record = self.place.record;
        self.place.record += 1;
        self.place.unterminated = bad.ending == Ending::File;
        self.place.within = bad.ending == Ending::Later;
        self.note_place();
        Undecodable { split: self.split.clone(), record, bytes, is_cut: bad.is_cut, envelope: Default::default(), error }
    }

    /// Skips the rest of an oversized record. Returns false if no bytes were available.
    fn go_past_rest(&mut self) -> bool {
        let (length, ends) = self.cutter.rest_of_line(self.window(), self.is_last());
        self.take(length, u64::from(ends), Records::default());
        self.place.within = !ends;
        self.note_place();
        length > 0
    }

    /// Consumes a cut, and returns a batch if the cut has records.
    fn hand_out(&mut self, cut: Cut) -> Option<Batch> {
        let bytes = self.take(cut.taken, cut.lines, cut.records);
        if cut.taken > 0 || cut.count > 0 {
            self.place.unterminated = cut.unterminated;
            self.place.held = cut.held;
        }
        if cut.count == 0 {
            return None;
        }
        let first = self.place.record;
        self.place.record += u64::from(cut.count);
        self.note_place();
        Some(Batch::new(self.split.clone(), first, cut.count, Framing::LineFeed, bytes, cut.ends.map(Arc::from)))
    }

    /// Consumes bytes and advances the position.
    fn take(&mut self, length: usize, lines: u64, records: Records) -> Bytes {
        let Held::Here(blocks) = &mut self.blocks else { return Bytes::new() };
        let taken = blocks.buffer.window().get(..length).unwrap_or_default();
        self.marks.pass(self.place.offset, &self.tail, taken);
        remember(&mut self.tail, taken);
        self.place.offset += taken.len() as u64;
        self.place.line += lines;
        match records {
            Records::Window(range) => blocks.buffer.take(length, range),
            Records::Copied(copy) => {
                blocks.buffer.skip(length);
                Bytes::from(copy)
            }
        }
    }

    /// Updates the position's hashes after a move, and publishes the position.
    fn note_place(&mut self) {
        self.place.tail = short_hash(&self.tail);
        self.place.mark = self.marks.mark().cloned();
        self.shared.note(&self.split, &self.place);
    }

    /// Handles the case that the window has no records and the file has no more bytes.
    fn nothing_left(&mut self) -> Result<Read, SourceError> {
        match self.dry {
            Some(Dry::Replaced { size }) => self.after_replacement(size),
            Some(Dry::End { links }) if self.grows && self.has_left(links) => {
                if self.window().is_empty() {
                    return Ok(self.end());
                }
                let what = "was removed before its last line was complete";
                Err(explain::unread(codes::LOST_FILE, what, &self.place, self.place.offset..self.place.seen))
            }
            Some(Dry::End { .. }) | None if self.grows => Ok(self.pause()),
            Some(Dry::End { .. }) | None => match self.bound {
                Some(bound) if self.place.offset < bound => {
                    Err(explain::unread(codes::TRUNCATED, "became smaller while it was read", &self.place, self.place.offset..bound))
                }
                Some(_) | None => Ok(self.end()),
            },
        }
    }

    /// Whether the file is unlinked or missing, and is no longer kept open for late writes.
    fn has_left(&self, links: u64) -> bool {
        let memory = &self.shared.config.memory;
        let is_held = split_name(&self.split).is_ok_and(|name| memory.holds(&name.file));
        !is_held && (links == 0 || memory.place(&self.split).is_some_and(|place| place.gone))
    }

    /// Handles a truncated or overwritten file. Records already returned are safe. The unread data
    /// may be in a copy; the next scan finds the copy or reports the loss.
    fn after_replacement(&mut self, size: u64) -> Result<Read, SourceError> {
        let seen = self.place.seen.max(self.place.offset + self.window().len() as u64);
        if self.grows {
            tracing::debug!(file = %self.place.path, split = %self.split, read = self.place.offset, seen, size, "cut short or overwritten");
            self.blocks = Held::Gone;
            return Ok(Read::End);
        }
        Err(explain::unread(codes::TRUNCATED, "was cut short or overwritten while it was read", &self.place, self.place.offset..seen))
    }

    fn end(&mut self) -> Read {
        self.place.whole = self.place.compressed;
        self.note_place();
        self.blocks = Held::Gone;
        Read::End
    }

    fn pause(&mut self) -> Read {
        self.note_place();
        self.is_complete = false;
        self.shared.config.memory.dangles(&self.split, Some(self.place.offset));
        if let Held::Here(blocks) = &mut self.blocks {
            blocks.buffer.shrink();
        }
        Read::Idle
    }

    /// Consumes the CSV header. Returns the read's result instead if the header is missing or
    /// incomplete.
    async fn read_header(&mut self) -> Result<Option<Read>, SourceError> {
        loop {
            let ended = self.dry.is_some();
            let last = ended && !self.grows;
            let path = self.blocks().await?.path.clone();
            let window = self.window();
            let found = find_header(window, last, &self.shared.config).map_err(|problem| header::explain(&path, window, &problem))?;
            match found {
                HeaderFound::Header(found) => {
                    header::check_same(&found, &self.shared, &path)?;
                    self.cutter.set_dialect(found.dialect);
                    self.take(found.length, found.lines, Records::default());
                    self.wants_header = false;
                    return Ok(None);
                }
                // The position stays at the beginning, so that a header written later is found.
                HeaderFound::Empty => return Ok(Some(self.end())),
                HeaderFound::Open if ended => return self.nothing_left().map(Some),
                HeaderFound::Open => self.fetch().await?,
            }
        }
    }
}

#[async_trait]
impl SplitReader for FileReader {
    async fn read(&mut self, limits: &BatchLimits) -> Result<Read, SourceError> {
        let longest = limits.record_bytes.max(limits.bytes).min(self.shared.config.max_record());
        let limits = CutLimits {
            bytes: limits.bytes,
            records: limits.records.max(1),
            record_bytes: limits.bytes.min(longest),
            longest,
            ends: limits.ends,
        };
        self.read_next(limits).await
    }

    fn position(&self) -> Position {
        self.place.encode()
    }

    fn next_record(&self) -> u64 {
        self.place.record
    }
}
