//! The paths that `path` and `exclude` select.

use std::path::Path;

use glob::Pattern;
use weir_records::source::SourceError;

use super::config::FileSourceConfig;
use super::errors::stop;
use super::pattern::{FilePattern, PatternMatches};
use crate::codes;

/// The name endings of files that Hadoop is still writing, and of its placeholders for folders.
const MARKER_ENDINGS: [&str; 2] = ["._COPYING_", "_$folder$"];
/// The beginnings of the names that Hadoop, Spark, Databricks and Weir give to files without
/// records.
const KNOWN_MARKERS: [&str; 12] = [
    "_SUCCESS",
    "_temporary",
    "_started_",
    "_committed_",
    "_metadata",
    "_common_metadata",
    "_spark_metadata",
    "_delta_log",
    "_logs",
    "_symlink_format_manifest",
    "_$folder$",
    "_weir",
];

#[derive(Debug)]
pub(crate) struct FileSelection {
    pub(crate) patterns: Vec<FilePattern>,
    pub(crate) excluded: Vec<FilePattern>,
}

impl FileSelection {
    /// Compiles the patterns of `path` and `exclude`. Relative patterns start at `folder`.
    pub(crate) fn new(config: &FileSourceConfig, folder: &Path) -> Result<Self, SourceError> {
        let bad = |text: &str, why: String| {
            stop(
                codes::BAD_PATTERN,
                format!("the pattern `{text}` of a file source is not valid: {why}"),
            )
        };
        let folder = std::path::absolute(folder).map_err(|error| bad("", error.to_string()))?;
        let base = folder
            .to_str()
            .ok_or_else(|| bad("", format!("its folder {} is not UTF-8", folder.display())))?;
        let base = Pattern::escape(base);
        let absolute = |pattern: &String, base: &str| {
            let text = if Path::new(pattern).is_absolute() {
                pattern.clone()
            } else {
                format!("{base}/{pattern}")
            };
            FilePattern::new(text).map_err(|error| bad(pattern, error.to_string()))
        };
        let patterns = config
            .path
            .0
            .iter()
            .map(|pattern| absolute(pattern, &base))
            .collect::<Result<_, _>>()?;
        let anywhere = |pattern: &&String| !pattern.contains('/');
        let excluded = config.exclude.0.iter();
        let excluded = excluded
            .map(|pattern| absolute(pattern, if anywhere(&pattern) { "/**" } else { &base }))
            .collect::<Result<_, _>>()?;
        Ok(Self { patterns, excluded })
    }

    pub(crate) fn list(&self) -> PatternMatches {
        let mut listed = PatternMatches::default();
        for pattern in &self.patterns {
            pattern.list(&mut listed);
        }
        listed.paths.retain(|path, _| !self.excludes(path));
        listed
    }

    pub(crate) fn excludes(&self, path: &Path) -> bool {
        self.excluded.iter().any(|pattern| pattern.names(path))
    }

    /// Whether the path is selected, and is neither a marker nor an unfinished file. As in Spark,
    /// such names begin with `.` or `_`, unless the pattern asks for them explicitly. This call
    /// does no I/O.
    pub(crate) fn takes(&self, path: &Path) -> bool {
        let is_marker = |name: &str| {
            name.starts_with('.')
                || (name.starts_with('_') && !name.contains('='))
                || MARKER_ENDINGS.iter().any(|end| name.ends_with(end))
        };
        let is_data = |pattern: &FilePattern| {
            path.iter()
                .map(|name| name.to_string_lossy())
                .all(|name| !is_marker(&name) || pattern.spells_out(&name))
        };
        self.patterns
            .iter()
            .any(|pattern| pattern.names(path) && is_data(pattern))
            && !self.excludes(path)
    }

    /// Like `takes`, for a path in a listing. Warns once if a name that may well hold records is
    /// skipped only because it begins with `_`.
    pub(crate) fn takes_listed(&self, path: &Path) -> Result<bool, SourceError> {
        if self.takes(path) {
            return Ok(true);
        }
        let is_explained = path.iter().map(|name| name.to_string_lossy()).any(|name| {
            let is_marker = name.starts_with('.')
                || KNOWN_MARKERS.iter().any(|start| name.starts_with(start))
                || MARKER_ENDINGS.iter().any(|end| name.ends_with(end));
            is_marker
                && !self
                    .patterns
                    .iter()
                    .any(|pattern| pattern.spells_out(&name))
        });
        if !is_explained
            && self.patterns.iter().any(|pattern| pattern.names(path))
            && !self.excludes(path)
        {
            let message = format!(
                "{} has a name that begins with `_`, like the files that hold no records. To read \
                 such files, use a pattern that has the `_`, such as `_*`. To skip them, list them \
                 under `exclude`",
                path.display()
            );
            return Err(SourceError::stop(codes::SKIPPED_FILE, message));
        }
        Ok(false)
    }

    /// Whether a pattern goes into folders of any depth.
    pub(crate) fn is_recursive(&self) -> bool {
        self.patterns
            .iter()
            .any(|pattern| pattern.text.contains("**"))
    }
}

impl FileSourceConfig {
    /// Whether the source would read a file at the absolute `path`. Relative patterns start at
    /// `folder`. This call opens no file.
    pub fn would_read(&self, folder: &Path, path: &Path) -> bool {
        FileSelection::new(self, folder).is_ok_and(|selection| selection.takes(path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::common::config::FileFormat;

    #[test]
    fn a_pattern_may_begin_with_a_dot_and_may_spell_out_a_marker() -> Result<(), SourceError> {
        let config = FileSourceConfig {
            exclude: "./_in/old*".into(),
            ..FileSourceConfig::new("./_in/**/*", FileFormat::Lines)
        };
        let selection = FileSelection::new(&config, Path::new("/job"))?;
        let takes = ["a", "_n=1/a", "old", "_SUCCESS", "_temporary/a"]
            .map(|name| selection.takes(&Path::new("/job/_in").join(name)));
        assert_eq!(takes, [true, true, false, false, false]);
        Ok(())
    }
}
