//! Finds a file's format from its beginning. `table` finds the separator, the title and the header
//! of a CSV file, and `cells` says what its fields look like. Only `weir init` uses this module.

mod cells;
mod table;

use std::sync::Arc;

use serde::de::IgnoredAny;
use weir_formats::cut::{begins_joined, begins_list, fields_beside_list, list_in_document};
use weir_formats::json;
use weir_records::source::SourceError;

use crate::codes;
use crate::common::config::FileSourceConfig;
use crate::objects::fields::folders;
use crate::sample::FileSample;
use crate::store::ObjectStore;
pub use crate::text::reader::MAX_FOOTER_LINES;
pub use cells::CellKind;
pub use glob::Pattern;
pub use table::{Given, Header, Table};

/// The maximum number of rows that are examined.
const ROWS: usize = 100;

/// How the first file of a pattern is written.
#[derive(Debug, PartialEq, Eq)]
pub enum Layout {
    /// One JSON value on each line.
    JsonLines,
    /// A JSON list, or JSON objects that span several lines or have nothing between them.
    JsonList,
    /// A JSON list inside an enclosing document.
    JsonDocument {
        /// The path of the list, as the value for the source's key `items`.
        items: String,
    },
    /// Rows whose fields are divided by a separator.
    Csv(Table),
    /// A Parquet file.
    Parquet,
    /// Text that is no table. Holds what it is, and what to do.
    NoTable(&'static str),
}

/// What `weir init` learns from the first file of a source that is not empty.
#[derive(Debug)]
pub struct FirstFile {
    /// The file's format and structure.
    pub layout: Layout,
    /// The names in partition folders of the file's path, such as `dt` for `dt=2026-01-01`.
    pub folders: Vec<String>,
    /// The beginning of the file, with the members of its archive.
    pub sample: FileSample,
}

impl FirstFile {
    /// For a list inside a JSON document: the document's other fields, as far as the sample shows.
    pub fn ignored_fields(&self) -> Vec<String> {
        let Layout::JsonDocument { items } = &self.layout else {
            return Vec::new();
        };
        fields_beside_list(
            &self.sample.text,
            items.split('.').next().unwrap_or_default(),
        )
    }

    /// Examines the first file of a store that is not empty. This call blocks.
    pub(crate) fn in_store(
        store: &Arc<dyn ObjectStore>,
        config: &FileSourceConfig,
        given: Given,
    ) -> Result<Self, SourceError> {
        let found = FileSample::find_in_store(store, config, |sample| {
            let layout = if sample.is_parquet {
                Layout::Parquet
            } else {
                Layout::of_text(&sample.text, sample.is_whole, given)?
            };
            let folders = folders(&sample.name).map(|(name, _)| name).collect();
            Some(Self {
                layout,
                folders,
                sample,
            })
        })?;
        found.ok_or_else(|| {
            SourceError::stop(
                codes::NO_FILES,
                format!(
                    "no file that matches {} has a row that Weir can read. {}",
                    store.pattern(),
                    store.no_match_advice()
                ),
            )
        })
    }
}

impl Layout {
    fn of_text(text: &[u8], is_whole: bool, given: Given) -> Option<Self> {
        if let Some(path) = list_in_document(text) {
            return Some(Self::JsonDocument {
                items: path.join("."),
            });
        }
        match text.trim_ascii_start().first()? {
            _ if begins_list(text) == Some(true) => Some(Self::JsonList),
            _ if begins_joined(text) == Some(true) => Some(Self::JsonList),
            b'{' => Some(Self::JsonLines),
            _ if has_mostly_objects(text) => Some(Self::JsonLines),
            b'[' if is_list_of_values(text) => Some(Self::NoTable(
                "it is a JSON list whose items are no objects, so its columns have no names. \
                 Convert it to objects or to CSV, for example with `jq -r '.[] | @csv'`",
            )),
            b'<' if given.separator.is_none() => Some(Self::NoTable(
                "it is HTML or XML, even if its name ends in `.csv` or `.xls`. Export the data as \
                 CSV, or open the file in a spreadsheet and save it as CSV",
            )),
            _ => Table::of(text, is_whole, given),
        }
    }
}

/// Whether at least half of the first lines are JSON objects. JSON lines may follow a comment, and
/// their commas would then be mistaken for CSV separators.
fn has_mostly_objects(text: &[u8]) -> bool {
    let lines = Vec::from_iter(
        text.split(|byte| *byte == b'\n')
            .map(<[u8]>::trim_ascii)
            .filter(|line| !line.is_empty())
            .take(ROWS),
    );
    let objects = lines
        .iter()
        .filter(|line| json::members(line).is_ok_and(|mut members| members.next().is_some()));
    2 * objects.count() >= lines.len()
}

/// Whether the text is a JSON list, or the beginning of one, or has such a list in its first line.
fn is_list_of_values(text: &[u8]) -> bool {
    let mut values = serde_json::Deserializer::from_slice(text).into_iter::<IgnoredAny>();
    match values.next() {
        Some(Ok(_)) => !matches!(
            text.get(values.byte_offset()),
            Some(b',' | b';' | b'\t' | b'|')
        ),
        Some(Err(error)) => error.is_eof(),
        None => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_is_told_from_csv_and_from_what_is_no_table() {
        let of = |text: &str| Layout::of_text(text.as_bytes(), true, Given::default());
        assert_eq!(of("{\"a\":[{}]}\n{}\n"), Some(Layout::JsonLines));
        assert_eq!(of("# a, b\n{\"a\":1,\"b\":2}\n"), Some(Layout::JsonLines));
        assert_eq!(of("[{},{}]"), Some(Layout::JsonList));
        assert_eq!(
            of("{\n\"features\":[{}]}"),
            Some(Layout::JsonDocument {
                items: "features".into()
            })
        );
        assert!(matches!(of("[id],[name]\n1,a\n"), Some(Layout::Csv(_))));
        assert_eq!([of(" \n"), of("id,name\n")], [None, None]);
        for text in [
            "[[1,2],\n[3,4]]",
            "[1,2]\n[3,4]\n",
            "<html>\n<p>a, b</p>\n",
            "id\u{1}name\n1\u{1}a\n",
            "id~name\n1~a\n2~b\n",
            "id   name\n1    a\n22   b\n",
        ] {
            assert!(matches!(of(text), Some(Layout::NoTable(_))), "{text:?}");
        }
    }
}
