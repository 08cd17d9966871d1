//! Compares a program with the columns of CSV input. VRL reads a missing field as null, so a wrong
//! name would drop every record, or turn every price into 0.

use std::collections::BTreeSet;

use vrl::compiler::ProgramInfo;
use vrl::path::{OwnedSegment, OwnedTargetPath, PathPrefix};

/// A header with one of these in a name was probably read with the wrong separator.
const SEPARATORS: [char; 3] = [';', '\t', '|'];

/// `columns` is empty for other formats, and before the host has read the header.
pub(crate) fn check(columns: &[String], program: &ProgramInfo) -> Result<(), String> {
    let mut names = BTreeSet::new();
    if let Some(name) = columns
        .iter()
        .find(|name| !name.is_empty() && !names.insert(name.as_str()))
    {
        return Err(format!(
            "two CSV columns have the name `{name}`; rename one of them"
        ));
    }
    if columns.is_empty() {
        return Ok(());
    }
    let (read, set) = (
        fields(&program.target_queries),
        fields(&program.target_assignments),
    );
    let sets_all = program
        .target_assignments
        .contains(&OwnedTargetPath::event_root());
    // VRL does not say whether a field is set before it is read. An unread column of nearly the
    // same name shows the mistake in `.price = to_float!(.price)`.
    let unread: Vec<_> = names
        .difference(&read)
        .flat_map(|name| name.split(SEPARATORS))
        .map(str::trim)
        .collect();
    let is_mistake = |name: &str| {
        !(sets_all || set.contains(name))
            || unread.iter().any(|other| other.eq_ignore_ascii_case(name))
    };
    match read.difference(&names).find(|name| is_mistake(name)) {
        Some(name) => Err(format!(
            "the input has no column `{name}`, only {columns:?}; correct the program, or the \
             source's `separator` or `columns`"
        )),
        None => Ok(()),
    }
}

/// The record's top-level fields in these paths.
fn fields(paths: &[OwnedTargetPath]) -> BTreeSet<&str> {
    let firsts = paths
        .iter()
        .filter(|each| each.prefix == PathPrefix::Event)
        .filter_map(|each| each.path.segments.first());
    firsts
        .filter_map(|first| {
            if let OwnedSegment::Field(name) = first {
                Some(name.as_str())
            } else {
                None
            }
        })
        .collect()
}
