//! The final names of files.

use crate::Format;

/// The most bytes in each of the two parts of an extension.
const EXTENSION_PART_BYTES: usize = 16;

/// The final path of a file. Numbers have five digits, so that names sort by number.
pub fn name(stem: &str, label: &str, number: Option<u32>, extension: &str) -> String {
    match number {
        Some(number) => format!("{stem}-{label}.{number:05}.{extension}"),
        None => format!("{stem}-{label}.{extension}"),
    }
}

/// The end of final names, without the suffix of a compression.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Extension(pub(super) String);

impl Extension {
    /// The default for a format.
    pub fn of(format: Format) -> Self {
        Self(String::from(match format {
            Format::Opaque => "bin",
            Format::Lines => "txt",
            Format::Json => "jsonl",
            Format::Csv => "csv",
        }))
    }

    /// Accepts one short word, or two with a dot between them.
    pub fn parse(text: &str) -> Option<Self> {
        let word = |part: &str| {
            let allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-');
            (1..=EXTENSION_PART_BYTES).contains(&part.len()) && part.bytes().all(allowed)
        };
        let fits = text.split('.').count() <= 2 && text.split('.').all(word);
        fits.then(|| Self(text.to_owned()))
    }

    /// The text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}
