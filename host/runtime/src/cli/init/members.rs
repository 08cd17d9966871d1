//! Compares the members of a ZIP archive, and asks which to read if they are not one table.

use weir_records::source::SourceError;
use weir_service::units::size;
use weir_sources::layout::{FirstFile, Header, Layout, Pattern};
use weir_steps::names::bare;

use super::files::pattern_for_dates;
use super::questions::Question;

/// The most members whose columns are compared, and the most that a question offers.
const MAX_COMPARED_MEMBERS: usize = 50;
const MAX_CHOICES: usize = 10;

/// Returns the question which of these `members` to read, with the likeliest pattern. Returns `None`
/// if all are parts of one table. `examine` looks at the members that a pattern selects.
pub(super) fn question(
    members: &[(String, u64)],
    examine: impl Fn(&str) -> Result<FirstFile, SourceError>,
) -> Option<(Question, String)> {
    let mut members = Vec::from_iter(members);
    members.sort_by_key(|(_, size)| std::cmp::Reverse(*size));
    let (largest, _) = members.first().filter(|_| members.len() > 1)?;
    let main = examine(&Pattern::escape(largest)).ok();
    let are_alike = |ending: &str| {
        let selected = members.iter().filter(|(name, _)| name.ends_with(ending));
        selected.take(MAX_COMPARED_MEMBERS).all(|(name, _)| {
            let pair = main.as_ref().zip(examine(&Pattern::escape(name)).ok());
            pair.is_some_and(|(main, other)| is_same_table(&main.layout, &other.layout))
        })
    };
    if are_alike("") {
        return None;
    }
    let ending = largest.rfind('.').and_then(|dot| largest.get(dot..));
    let mut patterns = Vec::from_iter(
        ending
            .filter(|it| are_alike(it))
            .map(|it| format!("*{}", Pattern::escape(it))),
    );
    for (name, _) in &members {
        let pattern = pattern_for_dates(name).unwrap_or_else(|| Pattern::escape(name));
        if !patterns.contains(&pattern) && patterns.len() < MAX_CHOICES {
            patterns.push(pattern);
        }
    }
    let mut question = Question::new(
        "The members of the archive are not one table. Which should Weir load?",
        members
            .iter()
            .map(|(name, bytes)| format!("{name} ({})", size(*bytes))),
    );
    for pattern in &patterns {
        question = question.choice(
            &[&format!("--members {pattern}")],
            "only the matching members",
        );
    }
    let all = "all members, as one table with the columns of each";
    Some((
        question.choice(&["--members *"], all),
        patterns.into_iter().next()?,
    ))
}

/// Whether two members have the same columns, in any order.
fn is_same_table(one: &Layout, other: &Layout) -> bool {
    let sorted = |names: &[String]| {
        let mut names = Vec::from_iter(names.iter().map(|name| bare(name)));
        names.sort();
        names
    };
    match (one, other) {
        (Layout::Csv(one), Layout::Csv(other)) if one.header == Header::Missing => {
            one.first_row.len() == other.first_row.len()
        }
        (Layout::Csv(one), Layout::Csv(other)) => {
            sorted(&one.first_row) == sorted(&other.first_row)
        }
        _ => one == other,
    }
}
