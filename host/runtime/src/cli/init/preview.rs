//! Shows the first rows of a source with their types, so that a user sees a wrong guess before the
//! table exists.

use serde_json::{Value, json};
use weir_records::schema::Header;
use weir_steps::{csv, json};

use crate::cli::output::table;

/// The number of records that a preview shows.
const PREVIEW_RECORDS: usize = 3;
/// A question looks for examples in this many records, as long as they are short.
const EXAMPLE_RECORDS: usize = 100;
const MAX_EXAMPLE_BYTES: usize = 64 * 1024;
const MAX_COLUMNS: usize = 40;
const MAX_VALUE_CHARS: usize = 24;

/// The fields of one record that are not null, each with its name and its text.
pub(super) type PreviewRecord = Vec<(String, String)>;

/// The first records of a source, as they were read.
#[derive(Default)]
pub(super) struct FirstRecords {
    /// Each record with its CSV header. A JSON record has none.
    records: Vec<(Vec<u8>, Option<Header>)>,
    /// The source's key `null`, and the columns to which it applies, if not to all.
    null: Option<(&'static str, Option<Vec<String>>)>,
}

impl FirstRecords {
    /// Keeps the record if the preview or a question may need it.
    pub(super) fn add(&mut self, record: &[u8], header: Option<&Header>) {
        let kept = self.records.len();
        if kept < PREVIEW_RECORDS || (kept < EXAMPLE_RECORDS && record.len() < MAX_EXAMPLE_BYTES) {
            self.records.push((record.to_vec(), header.cloned()));
        }
    }

    pub(super) fn set_null(&mut self, word: &'static str, columns: Option<Vec<String>>) {
        self.null = Some((word, columns));
    }

    pub(super) fn fields(&self) -> Vec<PreviewRecord> {
        let fields = |(record, header): &(Vec<u8>, Option<Header>)| match header {
            Some(header) => self.cells(record, header),
            None => members(record),
        };
        self.records.iter().map(fields).collect()
    }

    fn cells(&self, row: &[u8], header: &[String]) -> PreviewRecord {
        let is_null = |name: &String, written: &[u8]| {
            self.null.as_ref().is_some_and(|(word, columns)| {
                written == word.as_bytes() && columns.as_ref().is_none_or(|it| it.contains(name))
            })
        };
        let cells = csv::split(csv::without_line_end(row)).map_while(Result::ok);
        let mut fields = Vec::new();
        for (name, written) in header.iter().zip(cells) {
            if let Some(cell) = csv::decode(written)
                && !is_null(name, written)
            {
                fields.push((name.clone(), String::from_utf8_lossy(&cell).into_owned()));
            }
        }
        fields
    }
}

fn members(object: &[u8]) -> PreviewRecord {
    let members = json::members(object).into_iter().flatten();
    let text = |written: &str| serde_json::from_str(written).unwrap_or_else(|_| written.to_owned());
    members
        .filter(|(_, written)| *written != "null")
        .map(|(name, written)| (name.into_owned(), text(written)))
        .collect()
}

#[derive(Default)]
pub(super) struct Preview {
    /// The name and the type of each column.
    pub(super) columns: Vec<(String, String)>,
    pub(super) records: Vec<PreviewRecord>,
}

impl Preview {
    fn values<'a>(&'a self, column: &'a str) -> impl Iterator<Item = Option<&'a str>> {
        self.records
            .iter()
            .take(PREVIEW_RECORDS)
            .map(move |record| {
                record
                    .iter()
                    .find(|(name, _)| name == column)
                    .map(|(_, text)| text.as_str())
            })
    }

    /// A column's name with its first values that are no plain integers.
    pub(super) fn examples(&self, column: &str) -> String {
        let fields = self
            .records
            .iter()
            .flatten()
            .filter(|(name, _)| name == column);
        let values = fields.map(|(_, text)| text.as_str());
        let marked = values.filter(|text| text.contains(|it: char| !it.is_ascii_digit()));
        format!(
            "{column}: {}",
            Vec::from_iter(marked.take(PREVIEW_RECORDS)).join("  ")
        )
    }

    /// One line for each column, so that a wide table fits a terminal. `None` without columns.
    pub(super) fn text(&self) -> Option<String> {
        let titles = Vec::from_iter(
            (1..=self.records.len().min(PREVIEW_RECORDS)).map(|number| format!("ROW {number}")),
        );
        let header = Vec::from_iter(
            ["COLUMN", "TYPE"]
                .into_iter()
                .chain(titles.iter().map(String::as_str)),
        );
        let line = |(name, kind): &(String, String)| {
            let values = self.values(name).map(|value| {
                value.map_or("NULL".to_owned(), |text| shorten(text, MAX_VALUE_CHARS))
            });
            Vec::from_iter(
                [name, kind]
                    .into_iter()
                    .map(|text| shorten(text, 2 * MAX_VALUE_CHARS))
                    .chain(values),
            )
        };
        let lines = Vec::from_iter(self.columns.iter().take(MAX_COLUMNS).map(line));
        let more = match self.columns.len() - lines.len() {
            0 => String::new(),
            count => format!("\nand {count} more"),
        };
        (!lines.is_empty()).then(|| format!("{}{more}", table(&header, &lines)))
    }

    pub(super) fn json(&self) -> Value {
        let column = |(name, kind): &(String, String)| json!({ "column": name, "type": kind, "values": Vec::from_iter(self.values(name)) });
        self.columns.iter().map(column).collect()
    }
}

/// Makes text from a file safe for one line of a terminal, and cuts it after `most` characters.
pub(super) fn shorten(text: &str, most: usize) -> String {
    let kept = text
        .chars()
        .take(most)
        .map(|letter| if letter.is_control() { ' ' } else { letter });
    kept.chain(text.chars().nth(most).map(|_| '…')).collect()
}
