//! Derives the source's key `footer` from the bad lines below the last row of a CSV file.

use std::collections::BTreeSet;

use regex_lite::Regex;

use super::preview::shorten;
use super::yaml::YamlEntry;

/// More lines below a table are taken for bad records, and not for its footer.
const MAX_FOOTER_LINES: usize = 30;

/// The bad lines below the last row of each file.
#[derive(Default)]
pub(super) struct TrailingLines {
    /// The lines of the current file that no valid row has followed so far.
    pending: Vec<String>,
    /// The first such lines of each finished file. More than [`MAX_FOOTER_LINES`] are no footer.
    files: BTreeSet<Vec<String>>,
}

impl TrailingLines {
    pub(super) fn add_bad(&mut self, line: &[u8]) {
        if self.pending.len() <= MAX_FOOTER_LINES {
            self.pending
                .push(String::from_utf8_lossy(line).trim().to_owned());
        }
    }

    pub(super) fn add_valid(&mut self) {
        self.pending.clear();
    }

    pub(super) fn end_file(&mut self) {
        self.files.insert(std::mem::take(&mut self.pending));
    }

    /// Returns a line that begins a second table, which is wider than the `width` columns above.
    pub(super) fn wider_table(&self, separator: char, width: usize) -> Option<&String> {
        let fields = |line: &String| {
            line.trim_end_matches([separator, ' ', '\t'])
                .split(separator)
                .count()
        };
        let is_table = |lines: &&[String; 3]| {
            lines
                .iter()
                .all(|line| fields(line) > width && fields(line) == fields(&lines[0]))
        };
        let mut triples = self
            .files
            .iter()
            .flat_map(|lines| lines.windows(3))
            .filter_map(|lines| lines.try_into().ok());
        triples
            .find(is_table)
            .filter(|_| separator != ' ')
            .map(|[first, ..]| first)
    }

    /// The key `footer`, or `None` if no line looks like a footer.
    pub(super) fn key(&self, separator: char) -> Option<YamlEntry> {
        // A line that begins with a number and has several fields is more likely a damaged row.
        let is_row = |line: &str| {
            line.trim_start_matches('"')
                .starts_with(|first: char| first.is_ascii_digit())
                && line.contains(separator)
        };
        let footers = self
            .files
            .iter()
            .filter(|lines| lines.len() <= MAX_FOOTER_LINES);
        let lines =
            Vec::from_iter(footers.flatten().filter(|line| {
                !is_row(line) && !line.contains(['\n', char::REPLACEMENT_CHARACTER])
            }));
        let numbers = Regex::new(r"\d+([-.,:/]\d+)*").ok()?;
        let special = Regex::new(r"[*?\[\]]").ok()?;
        let pattern = |line: &&String| {
            numbers
                .replace_all(&special.replace_all(line, "[$0]"), "*")
                .into_owned()
        };
        let patterns = BTreeSet::from_iter(
            lines
                .iter()
                .map(pattern)
                .filter(|pattern| !matches!(&**pattern, "" | "*")),
        );
        let note = format!(
            "lines below the table, such as {:?}, are not loaded",
            shorten(lines.first()?, 60)
        );
        (1..=MAX_FOOTER_LINES)
            .contains(&patterns.len())
            .then(|| YamlEntry::new("footer", Vec::from_iter(patterns)).with_note(note))
    }
}
