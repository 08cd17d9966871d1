//! Lists the files that match a pattern.
//!
//! `glob` is used only for matching. Its listing panics on names that are not UTF-8, and loops on
//! links to a parent folder. `walkdir` would treat every such link as an error, and read folders
//! outside the pattern.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fs::DirEntry;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use glob::{MatchOptions, Pattern, PatternError};

use super::disk;

/// Wildcards do not match hidden files.
const MATCHING: MatchOptions = MatchOptions {
    case_sensitive: true,
    require_literal_separator: true,
    require_literal_leading_dot: true,
};

/// Returns a warning about characters that the user probably did not mean literally.
pub(crate) fn warning(text: &str) -> Option<&'static str> {
    if text.contains(['“', '”', '„', '‘', '’', '«', '»']) {
        return Some(
            "the pattern contains typographic (curly) quotes, which count as part of the file \
             name; put straight quotes around the pattern",
        );
    }
    text.contains(['{', '~', '$'])
        .then_some("braces, `~` and `$` are not expanded; for several patterns, give `path` a list")
}

/// An absolute pattern, split into path components. `**` matches any number of folders.
#[derive(Clone, Debug)]
pub(crate) struct FilePattern {
    pub(crate) text: String,
    parts: Vec<Pattern>,
}

/// The current matches of the patterns.
#[derive(Debug, Default)]
pub(crate) struct PatternMatches {
    /// Matching paths of any file type, in name order. The value is the number of trailing
    /// components that the pattern leaves open.
    pub(crate) paths: BTreeMap<PathBuf, usize>,
    /// The folders searched for a pattern's last component.
    pub(crate) folders: BTreeSet<PathBuf>,
    /// Paths that could not be listed.
    pub(crate) problems: Vec<(PathBuf, io::Error)>,
}

impl FilePattern {
    pub(crate) fn new(text: String) -> Result<Self, PatternError> {
        let parts = text
            .split('/')
            .filter(|part| !part.is_empty())
            .map(Pattern::new)
            .collect::<Result<_, _>>()?;
        Ok(Self { text, parts })
    }

    /// Whether the pattern has no wildcards.
    pub(crate) fn is_one_path(&self) -> bool {
        self.parts
            .iter()
            .all(|part| only_name(part.as_str()).is_some())
    }

    /// Whether the pattern matches only compressed files.
    pub(crate) fn wants_compressed(&self) -> bool {
        let text = self.text.to_ascii_lowercase();
        [".gz", ".zst", ".zip"]
            .iter()
            .any(|ending| text.ends_with(ending))
    }

    /// Whether the pattern matches the path. Does no I/O.
    pub(crate) fn names(&self, path: &Path) -> bool {
        let names: Vec<_> = path
            .iter()
            .filter(|name| *name != "/")
            .map(|name| name.to_string_lossy())
            .collect();
        // A path's components never include `.`, so drop it from the pattern too.
        names_match(
            &Vec::from_iter(self.parts.iter().filter(|part| part.as_str() != ".")),
            &names,
        )
    }

    /// Whether the pattern asks for `name` explicitly: one of its components matches the name, and
    /// begins with the same character.
    pub(crate) fn spells_out(&self, name: &str) -> bool {
        self.parts
            .iter()
            .any(|part| part.as_str().chars().next() == name.chars().next() && part.matches(name))
    }

    /// The number of components of a matching path after the pattern's literal prefix; at least 1.
    fn open_names(&self, path: &Path) -> usize {
        let fixed = self
            .parts
            .iter()
            .take_while(|part| only_name(part.as_str()).is_some())
            .count();
        path.iter().count().saturating_sub(1 + fixed).max(1)
    }

    /// Adds the current matches to `listed`.
    pub(crate) fn list(&self, listed: &mut PatternMatches) {
        // `**` visits each folder once, even if several paths lead to it.
        let mut walked = HashSet::new();
        let mut left = vec![(PathBuf::from("/"), &*self.parts)];
        while let Some((path, parts)) = left.pop() {
            let Some((part, rest)) = parts.split_first() else {
                let names = self.open_names(&path);
                listed.paths.entry(path).or_insert(names);
                continue;
            };
            if rest.is_empty() {
                listed.folders.insert(path.clone());
            }
            if let Some(name) = only_name(part.as_str()) {
                let path = path.join(name);
                if !rest.is_empty() || there(path.symlink_metadata(), &path, listed).is_some() {
                    left.push((path, rest));
                }
                continue;
            }
            let mut below = rest;
            if part.as_str() == "**" {
                let Some(folder) = there(path.metadata(), &path, listed) else {
                    continue;
                };
                if !walked.insert((rest.len(), folder.dev(), folder.ino())) {
                    continue;
                }
                below = parts;
                left.push((path.clone(), rest));
            }
            let entries = there(
                disk::entries(&path).and_then(Iterator::collect::<io::Result<Vec<_>>>),
                &path,
                listed,
            );
            for entry in entries.into_iter().flatten() {
                if part.matches_with(&entry.file_name().to_string_lossy(), MATCHING)
                    && (below.is_empty() || is_folder(&entry))
                {
                    left.push((entry.path(), below));
                }
            }
        }
    }
}

fn names_match(parts: &[&Pattern], names: &[std::borrow::Cow<'_, str>]) -> bool {
    let Some((part, rest)) = parts.split_first() else {
        return names.is_empty();
    };
    if part.as_str() == "**" {
        return (0..=names.len())
            .any(|skipped| names_match(rest, names.get(skipped..).unwrap_or_default()));
    }
    names.split_first().is_some_and(|(name, others)| {
        part.matches_with(name, MATCHING) && names_match(rest, others)
    })
}

/// The literal name of a pattern component without wildcards. `[x]` escapes the special character
/// x.
pub(crate) fn only_name(part: &str) -> Option<String> {
    let replaced = |by: fn(char) -> String| {
        ['?', '*', '[', ']']
            .into_iter()
            .fold(part.to_owned(), |text, special| {
                text.replace(&format!("[{special}]"), &by(special))
            })
    };
    let is_one = !replaced(|_| String::new()).contains(['?', '*', '[']);
    is_one.then(|| replaced(String::from))
}

/// The most digits of a number that [`natural_key`] compares by its value.
const DIGITS_COMPARED: usize = 20;

/// A sort key that compares the numbers in names by their values, so that `day-9` comes before
/// `day-10`.
pub(crate) fn natural_key(name: &[u8]) -> Vec<u8> {
    let mut key = Vec::with_capacity(name.len());
    for run in name.chunk_by(|one, next| one.is_ascii_digit() == next.is_ascii_digit()) {
        if run.first().is_some_and(u8::is_ascii_digit) {
            key.resize(key.len() + DIGITS_COMPARED.saturating_sub(run.len()), b'0');
        }
        key.extend_from_slice(run);
    }
    key
}

fn is_folder(entry: &DirEntry) -> bool {
    entry
        .file_type()
        .is_ok_and(|kind| kind.is_dir() || (kind.is_symlink() && entry.path().is_dir()))
}

/// Returns `None` if the path is missing or cannot be listed. The second case is recorded in
/// `listed`.
fn there<T>(found: io::Result<T>, path: &Path, listed: &mut PatternMatches) -> Option<T> {
    match found {
        Ok(found) => Some(found),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            None
        }
        Err(error) => {
            listed.problems.push((path.to_owned(), error));
            None
        }
    }
}
