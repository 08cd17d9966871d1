//! Names a new pipeline and its table. A pipeline's name must be ASCII, but a table's need not be.

use weir_protocol::{MAX_NAME_BYTES, PipelineId};
use weir_steps::names::plain;

/// The name for a source whose own name has no letters.
const FALLBACK: &str = "records";
/// The bytes that a hash adds to a pipeline's name, including the underscore.
const HASH_BYTES: usize = 9;

#[derive(Clone, Debug)]
pub(in crate::cli) struct Names {
    pub(super) pipeline: String,
    pub(super) table: String,
}

impl Names {
    /// Parses the argument of `--name`.
    pub(in crate::cli) fn parse(text: &str) -> Result<Self, String> {
        let is_word = text
            .chars()
            .all(|letter| letter.is_alphanumeric() || letter == '_');
        if !text.is_ascii() && is_word && text.len() <= MAX_NAME_BYTES {
            return Ok(Self::of_table(text.to_owned()));
        }
        text.parse::<PipelineId>()
            .map(|id| Self::of_table(id.to_string()))
            .map_err(|error| error.to_string())
    }

    /// Derives the names from the name of a file or a topic.
    pub(super) fn of(text: &str) -> Self {
        if text.contains(|letter: char| letter.is_alphanumeric() && !letter.is_ascii()) {
            return Self::of_table(plain(&[text.to_owned()]).concat());
        }
        let is_number = !text.contains(|letter: char| letter.is_ascii_alphabetic());
        Self::of_table(ascii_name(
            &if is_number {
                format!("{FALLBACK} {text}")
            } else {
                text.to_owned()
            },
            MAX_NAME_BYTES,
        ))
    }

    /// If the table's name is not ASCII, a hash of it keeps the pipelines of two tables apart.
    fn of_table(table: String) -> Self {
        let pipeline = if table.is_ascii() {
            table.clone()
        } else {
            let hash = table.bytes().fold(0_u32, |hash, byte| {
                hash.wrapping_mul(257).wrapping_add(byte.into())
            });
            format!(
                "{}_{hash:08x}",
                ascii_name(&table, MAX_NAME_BYTES - HASH_BYTES)
            )
        };
        Self { pipeline, table }
    }
}

/// Turns any text into a valid pipeline name of at most `most` bytes.
fn ascii_name(text: &str, most: usize) -> String {
    let words = Vec::from_iter(
        text.split(|letter: char| !letter.is_ascii_alphanumeric())
            .filter(|word| !word.is_empty()),
    );
    let name: String = words
        .join("_")
        .chars()
        .skip_while(|letter| !letter.is_ascii_alphabetic())
        .take(most)
        .collect();
    if name.is_empty() {
        FALLBACK.to_owned()
    } else {
        name.to_lowercase()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn different_files_get_different_tables_and_valid_pipelines() {
        let all = ["订单", "退款", "2026-03", "Sales 2026", "*"].map(Names::of);
        assert_eq!(
            all.each_ref().map(|names| &*names.table),
            ["订单", "退款", "records_2026_03", "sales_2026", "records"]
        );
        assert_ne!(all[0].pipeline, all[1].pipeline);
        assert!(
            all.iter()
                .all(|names| names.pipeline.parse::<PipelineId>().is_ok())
        );
    }
}
