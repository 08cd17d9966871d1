//! State shared by a file source and its readers.

use std::path::{Path, PathBuf};

use glob::Pattern;
use weir_protocol::SplitId;

use super::config::FileSourceConfig;
use super::memory::Progress;
use super::pattern::{FilePattern, Listed};
use super::place::Place;
use crate::codes;
use weir_records::source::SourceError;

#[derive(Clone, Debug)]
pub(super) struct Shared {
    pub(super) config: FileSourceConfig,
    pub(super) patterns: Vec<FilePattern>,
    pub(super) excluded: Vec<FilePattern>,
    /// The first row of a CSV source's first file, once it is known: the header, if there is one.
    pub(super) header: Vec<String>,
    pub(super) progress: Progress,
    /// A large file is split into at most one range per lane.
    pub(super) lanes: u32,
}

impl Shared {
    pub(super) fn new(config: FileSourceConfig, folder: &Path) -> Result<Self, SourceError> {
        let bad = |pattern: &str, why: String| {
            SourceError::stop(
                codes::BAD_PATTERN,
                format!("the pattern `{pattern}` of a file source is not valid: {why}. {}", codes::BAD_PATTERN.remedy),
            )
        };
        let folder = std::path::absolute(folder).map_err(|error| bad("", error.to_string()))?;
        let base = folder.to_str().ok_or_else(|| bad("", format!("its folder {} is not UTF-8", folder.display())))?;
        let base = Pattern::escape(base);
        let absolute = |pattern: &String, base: &str| {
            let text = if Path::new(pattern).is_absolute() { pattern.clone() } else { format!("{base}/{pattern}") };
            FilePattern::new(text).map_err(|error| bad(pattern, error.to_string()))
        };
        let patterns = config.path.0.iter().map(|pattern| absolute(pattern, &base)).collect::<Result<_, _>>()?;
        let anywhere = |pattern: &&String| !pattern.contains('/');
        let excluded = config.exclude.0.iter();
        let excluded =
            excluded.map(|pattern| absolute(pattern, if anywhere(&pattern) { "/**" } else { &base })).collect::<Result<_, _>>()?;
        Ok(Self { config, patterns, excluded, header: Vec::new(), progress: Progress::default(), lanes: 1 })
    }

    /// The current matches of the patterns, without the excluded paths.
    pub(super) fn list(&self) -> Listed {
        let mut listed = Listed::default();
        for pattern in &self.patterns {
            pattern.list(&mut listed);
        }
        listed.paths.retain(|path, _| !self.excludes(path));
        listed
    }

    /// The matching paths in name order.
    pub(super) fn paths(&self) -> Result<Vec<PathBuf>, SourceError> {
        let Listed { paths, mut problems, .. } = self.list();
        match problems.pop() {
            Some((path, error)) if !self.config.follow => {
                Err(SourceError::io(codes::UNREADABLE, &format!("cannot list {}", path.display()), &error))
            }
            Some(_) | None => Ok(paths.into_keys().collect()),
        }
    }

    pub(super) fn excludes(&self, path: &Path) -> bool {
        self.excluded.iter().any(|pattern| pattern.names(path))
    }

    pub(super) fn abandoned(&self, split: &SplitId) -> bool {
        self.config.abandon.iter().any(|given_up| given_up == split.as_str())
    }

    /// Whether files may be split into ranges. Followed files may not, because they grow. Multiline
    /// CSV may not either, because only parsing from the beginning shows whether a line feed is
    /// inside quotes.
    pub(super) fn may_cut(&self) -> bool {
        self.lanes > 1 && !self.config.follow && !(self.is_csv() && self.config.multiline)
    }

    pub(super) fn is_csv(&self) -> bool {
        self.config.is_csv()
    }

    /// Records a reader's progress.
    pub(super) fn note(&self, split: &SplitId, place: &Place) {
        self.progress.note(split, place);
        self.config.memory.read(split, place);
    }

    /// The patterns, formatted for a message.
    pub(super) fn shown(&self) -> String {
        self.patterns.iter().map(|pattern| &*pattern.text).collect::<Vec<_>>().join(", ")
    }
}
