//! Finds keys of a file source or an `s3` source that contradict each other.

use glob::Pattern;
use weir_formats::cut::Encoding;

use super::config::{FileFormat, FileSourceConfig, Identity, Metadata, Quote, Separator};
use crate::kind::Contradiction;

pub(crate) fn contradiction_at(
    key: &'static str,
    message: String,
    help: &str,
) -> Option<Contradiction> {
    Some(Contradiction {
        key,
        code: None,
        message,
        help: help.to_owned(),
        is_about_value: false,
    })
}

impl FileSourceConfig {
    /// Checks the keys that say how bytes become text.
    fn wrong_key_for_text(&self) -> Option<Contradiction> {
        let text_keys = [
            ("encoding", self.encoding.is_some()),
            ("members", !self.members.is_empty()),
        ];
        if self.format == FileFormat::Parquet
            && let Some((key, _)) = text_keys.into_iter().find(|(_, is_set)| *is_set)
        {
            return contradiction_at(
                key,
                format!("`{key}` does not apply to Parquet files"),
                "remove it",
            );
        }
        if let Some(name) = &self.encoding
            && Encoding::named(name).is_none()
        {
            return contradiction_at(
                "encoding",
                format!("`{name}` is not an encoding that Weir reads"),
                "write a name such as `gb18030`, `big5`, `shift_jis`, `euc-kr`, `windows-1252` or \
                 `utf-8`",
            );
        }
        for (key, patterns) in [
            ("members", &self.members),
            ("footer", &self.footer),
            ("exclude_rows", &self.exclude_rows),
        ] {
            if let Some(pattern) = patterns
                .0
                .iter()
                .find(|pattern| Pattern::new(pattern).is_err())
            {
                return contradiction_at(
                    key,
                    format!("`{pattern}` is not a valid pattern"),
                    "`*` matches any text; write `[*]` for an asterisk, and `[[]` for an opening \
                     bracket",
                );
            }
        }
        None
    }

    /// Finds the first contradiction among the keys that files and buckets share.
    pub(crate) fn wrong_key(&self) -> Option<Contradiction> {
        if let Some(found) = self.wrong_key_for_text() {
            return Some(found);
        }
        let csv_keys = [
            ("separator", self.separator.is_some()),
            ("quote", self.quote.is_some()),
            ("skip_lines", self.skip_lines > 0),
            ("footer", !self.footer.is_empty()),
            ("exclude_rows", !self.exclude_rows.is_empty()),
            ("header", !self.header),
            ("columns", !self.columns.is_empty()),
            ("plain_names", self.plain_names),
            ("null", self.null.is_some()),
        ];
        if !self.null_columns.is_empty() && self.null.is_none() {
            return contradiction_at(
                "null_columns",
                "`null_columns` needs `null`".to_owned(),
                "set `null` to the text that means NULL, or remove it",
            );
        }
        if self.items.is_some() && self.format != FileFormat::Json {
            return contradiction_at(
                "items",
                "`items` applies only to JSON".to_owned(),
                "write `format: json`, or remove it",
            );
        }
        if self.plain_names && !(self.header && self.columns.is_empty()) {
            return contradiction_at(
                "plain_names",
                "`plain_names` applies only to column names that come from a CSV header, so not \
                 with `header: false` or `columns`"
                    .to_owned(),
                "remove it",
            );
        }
        if let Some((key, _)) = csv_keys
            .into_iter()
            .find(|(_, is_set)| *is_set && !self.is_csv())
        {
            return contradiction_at(
                key,
                format!("`{key}` applies only to CSV, but `format` is not `csv` or `tsv`"),
                "write `format: csv`, or remove it",
            );
        }
        if self.format == FileFormat::Tsv
            && self
                .separator
                .is_some_and(|separator| separator != Separator::Tab)
        {
            return contradiction_at(
                "separator",
                "`format: tsv` allows only tabs as the separator".to_owned(),
                "write `format: csv`",
            );
        }
        if self.escape.is_some() && self.quote != Some(Quote::None) {
            return contradiction_at(
                "escape",
                "`escape` applies only to files without quoting".to_owned(),
                "write `quote: none`, or remove it",
            );
        }
        let twice = self
            .columns
            .iter()
            .enumerate()
            .find(|(at, name)| self.columns.iter().take(*at).any(|other| other == *name));
        if let Some((_, name)) = twice {
            return contradiction_at(
                "columns",
                format!("`{name}` appears twice"),
                "give each column a unique name",
            );
        }
        let separator = char::from(self.dialect().separator);
        if self
            .null
            .as_ref()
            .is_some_and(|null| null.contains([separator, '"', '\r', '\n']))
        {
            return contradiction_at(
                "null",
                "`null` cannot contain the separator, a quote or a line break".to_owned(),
                "write the text as it appears between two separators",
            );
        }
        let Metadata { folders, file } = self.metadata.as_ref()?;
        if self.format == FileFormat::Lines {
            return contradiction_at(
                "metadata",
                "records in `format: lines` have no fields, so `metadata` cannot add any"
                    .to_owned(),
                "write `format: json`, `csv` or `parquet`, or remove it",
            );
        }
        let names = Vec::from_iter(folders.iter().chain(file));
        let (_, twice) = names
            .iter()
            .enumerate()
            .find(|(at, name)| names.iter().take(*at).any(|other| other == *name))?;
        contradiction_at(
            "metadata",
            format!("`{twice}` appears twice"),
            "give each field a unique name",
        )
    }

    pub(crate) fn wrong_key_for_files(&self) -> Option<Contradiction> {
        if !self.reads_objects() {
            return None;
        }
        if self.follow && self.format != FileFormat::Parquet {
            let message = "`metadata` cannot be used with `follow` for text files, because a \
                           followed file can grow and be renamed";
            return contradiction_at(
                "metadata",
                message.to_owned(),
                "remove `follow` or `metadata`",
            );
        }
        let of_logs = [
            ("identity", self.identity != Identity::Auto),
            ("complete_after", self.complete_after.is_some()),
        ];
        let (key, _) = of_logs.into_iter().find(|(_, is_set)| *is_set)?;
        contradiction_at(
            key,
            format!("`{key}` cannot be used with Parquet files or together with `metadata`"),
            "remove it",
        )
    }
}
