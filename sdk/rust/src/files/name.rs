//! The final names of files.

use crate::Format;

/// The most bytes in each of the two parts of an extension.
const EXTENSION_PART_BYTES: usize = 16;

/// Returns the final path of a file: `STEM-LABEL.EXTENSION`, or `STEM-LABEL.NUMBER.EXTENSION`. The
/// number has five digits, so that the names sort by number.
pub fn name(stem: &str, label: &str, number: Option<u32>, extension: &str) -> String {
    match number {
        Some(number) => format!("{stem}-{label}.{number:05}.{extension}"),
        None => format!("{stem}-{label}.{extension}"),
    }
}

/// A validated file extension, without the leading dot and without a compression suffix.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Extension(pub(super) String);

impl Extension {
    /// Returns the default extension for records of this format.
    pub fn of(format: Format) -> Self {
        Self(String::from(match format {
            Format::Opaque => "bin",
            Format::Lines => "txt",
            Format::Json => "jsonl",
            Format::Csv => "csv",
        }))
    }

    /// Parses an extension: one word, or two with a dot between them. A word has 1 to 16 letters,
    /// digits, `_` or `-`. Returns `None` for any other text.
    pub fn parse(text: &str) -> Option<Self> {
        let word = |part: &str| {
            let allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-');
            (1..=EXTENSION_PART_BYTES).contains(&part.len()) && part.bytes().all(allowed)
        };
        let fits = text.split('.').count() <= 2 && text.split('.').all(word);
        fits.then(|| Self(text.to_owned()))
    }

    /// Returns the extension as text, without a leading dot.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}
