//! Skips the lines at the end of a CSV file that the key `footer` matches. The reader holds matching
//! lines back until it knows whether rows follow them.

use weir_formats::cut::{Cut, CutLimits, Records, Window};
use weir_records::source::SourceError;

use super::{Exhausted, FileReader, NextItem};
use crate::codes;

/// The most lines that a footer has, apart from empty ones.
pub const MAX_FOOTER_LINES: usize = 100;

impl FileReader {
    /// The text of a line, without its line end.
    fn text_of(&self, line: &[u8]) -> String {
        let text = self.cutter.encoding().to_utf8(line);
        String::from_utf8_lossy(&text)
            .trim_end_matches(['\r', '\n'])
            .to_owned()
    }

    /// The patterns in `footer` that match a line, as it is or without its quotes.
    fn footer_patterns(&self, line: &str) -> impl Iterator<Item = &str> {
        let unquoted = line.replace('"', "");
        let spellings = [line.trim().to_owned(), unquoted.trim().to_owned(), unquoted];
        // A stray quote may have joined a matching line with valid rows.
        let is_one_line = !line.contains('\n');
        self.footer
            .iter()
            .filter(move |it| is_one_line && spellings.iter().any(|text| it.matches(text)))
            .map(glob::Pattern::as_str)
    }

    /// Whether `footer` matches a line.
    pub(super) fn is_footer(&self, line: &[u8]) -> bool {
        !self.footer.is_empty() && self.footer_patterns(&self.text_of(line)).next().is_some()
    }

    /// The lines of the window, each with its offset, from the last to the first.
    pub(super) fn lines_backwards(&self) -> impl Iterator<Item = (usize, &[u8])> {
        let mut rest = self.window();
        std::iter::from_fn(move || {
            let (before, line) = rest.split_at(self.cutter.last_line(rest));
            rest = before;
            (!line.is_empty()).then_some((before.len(), line))
        })
    }

    /// The length of the window without the lines at its end that may be a footer.
    pub(super) fn bytes_before_footer(&self, last: bool) -> usize {
        let config = &self.settings.config;
        let length = self.window().len();
        if config.footer.is_empty() || self.tracker.range().to.is_some() {
            return length;
        }
        let separator = self.cutter.separator().map(char::from);
        let is_padding = |it: char| it.is_whitespace() || it == '"' || Some(it) == separator;
        let mut start = length;
        let mut matching = 0;
        let mut quotes = 0;
        for (offset, line) in self.lines_backwards() {
            if !last && !self.cutter.rest_of_line(line, false).1 {
                continue;
            }
            let text = self.text_of(line);
            let is_blank = text.chars().all(is_padding);
            let is_beyond = matching == MAX_FOOTER_LINES || length - offset > config.max_record();
            if is_beyond || !(is_blank || self.is_footer(line)) {
                break;
            }
            matching += usize::from(!is_blank);
            quotes += text.matches('"').count();
            // A quote on a line of its own may open a value of the footer, or close one of a row.
            if !is_blank || (matching > 0 && quotes % 2 == 0) {
                start = offset;
            }
        }
        start
    }

    /// Decides about a window that has only lines of a possible footer.
    pub(super) fn at_footer(
        &mut self,
        last: bool,
        limits: &CutLimits,
    ) -> Result<NextItem, SourceError> {
        let lines = Vec::from_iter(self.lines_backwards().map(|(_, line)| line.to_vec()));
        let is_complete = lines
            .first()
            .is_some_and(|it| self.cutter.rest_of_line(it, false).1);
        let is_idle = self.grows && matches!(self.exhausted, Some(Exhausted::End { .. }));
        if !(last || (is_idle && is_complete)) {
            return Ok(NextItem::Records(Cut::default()));
        }
        for line in lines {
            self.refuse_record_as_footer(&line, limits)?;
        }
        Ok(NextItem::Footer(self.window().len()))
    }

    /// Fails if `line` is a valid row, unless its pattern has a separator between each two fields.
    /// So a pattern such as `Total*` never takes the last record of a file that lacks its footer.
    fn refuse_record_as_footer(
        &mut self,
        line: &[u8],
        limits: &CutLimits,
    ) -> Result<(), SourceError> {
        let text = self.text_of(line);
        let separator = char::from(self.cutter.separator().unwrap_or(b','));
        let between = self.settings.header.len().saturating_sub(1);
        let most = self
            .footer_patterns(&text)
            .map(|it| it.matches(separator).count())
            .max();
        let is_vague = most.is_some_and(|most| most < between);
        let window = Window {
            bytes: line,
            first: false,
            last: true,
        };
        if !is_vague
            || !self
                .cutter
                .cut(window, limits)
                .is_ok_and(|cut| cut.count > 0)
        {
            return Ok(());
        }
        let label = text.replace('"', "");
        let label = label.split(separator).next().unwrap_or_default();
        let pattern = label.to_owned() + &format!("{separator}*").repeat(between);
        let message = format!(
            "{}: `footer` matches {text:?} at the end of the file, but that line is a valid row. If \
             it is a total, write its pattern with all fields, such as {pattern:?}. If it is a \
             record, change `footer` so that it does not match",
            self.shown_position().path
        );
        Err(SourceError::stop(codes::CSV_FIELDS, message))
    }

    /// Decides about the next line, of `length` bytes, which is no valid row and matches `footer`
    /// although rows follow it. It never becomes a dead letter, because a replay could not tell it
    /// from a footer that was skipped before the file grew.
    pub(super) fn footer_among_rows(&self, length: usize) -> Result<NextItem, SourceError> {
        if self.tracker.is_replay() {
            return Ok(NextItem::Footer(length));
        }
        let position = self.shown_position();
        let message = format!(
            "{}, {}: `footer` matches {:?}, but that line is not among the last \
             {MAX_FOOTER_LINES} matching lines at the end of the file. Correct or remove the line, \
             add patterns for the lines below it, or change `footer` so that it does not match",
            position.path,
            position.show_line(position.cursor.line + 1),
            self.text_of(self.window().get(..length).unwrap_or_default()),
        );
        Err(SourceError::stop(codes::CSV_FIELDS, message))
    }

    /// Consumes `length` bytes of a footer, and counts their lines.
    pub(super) fn skip_footer(&mut self, length: usize) {
        let footer = self.window().get(..length).unwrap_or_default();
        let last_line = footer
            .get(self.cutter.last_line(footer)..)
            .unwrap_or_default();
        let is_terminated = self.cutter.rest_of_line(last_line, false).1;
        let line_feeds = memchr::memchr_iter(b'\n', footer).count() as u64;
        let lines = self.lines_backwards().filter(|(start, _)| *start < length);
        self.count_skipped(lines.count() as u64);
        self.take(length, line_feeds, Records::default());
        self.position.cursor.unterminated = !is_terminated;
        self.publish_position();
    }
}
