//! The reasons for rejecting a record. Each knows whether an option mends it, so that one edit of
//! the configuration accepts all values of a batch that only need `round`.

use std::cell::RefCell;
use std::fmt;

use weir_contract::error::refused;
use weir_contract::{Error, Rejection};

/// The error code with which a deferred sink ends a run, instead of having its part retried.
const NEEDS_OPTION: &str = "needs-option";

/// The option that accepts a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Remedy {
    Other,
    Round,
    /// `time_zone`. Without it, the configuration is at fault, and not the record.
    Zone,
}

/// Why a value does not fit its column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Misfit {
    /// What is wrong with the value.
    pub what: &'static str,
    /// What the user of a table sink can do about it. It may be empty.
    advice: &'static str,
    remedy: Remedy,
}

impl Misfit {
    /// A misfit that neither `round` nor `time_zone` mends.
    pub const fn new(what: &'static str, advice: &'static str) -> Self {
        Self {
            what,
            advice,
            remedy: Remedy::Other,
        }
    }

    /// A misfit that the option `round` accepts.
    pub const fn roundable(what: &'static str, advice: &'static str) -> Self {
        Self {
            remedy: Remedy::Round,
            ..Self::new(what, advice)
        }
    }

    /// A time that needs the option `time_zone`.
    pub(crate) const fn without_zone(what: &'static str, advice: &'static str) -> Self {
        Self {
            remedy: Remedy::Zone,
            ..Self::new(what, advice)
        }
    }
}

impl From<&'static str> for Misfit {
    fn from(what: &'static str) -> Self {
        Self::new(what, "")
    }
}

impl fmt::Display for Misfit {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.advice {
            "" => out.write_str(self.what),
            advice => write!(out, "{}; {advice}", self.what),
        }
    }
}

/// The reason for rejecting a record. It is boxed, so that a result without it stays small.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reason(Box<Details>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Details {
    text: String,
    /// Whether the text names the column.
    has_column: bool,
    remedy: Remedy,
    /// The record's columns that need `round`.
    roundable: Vec<String>,
}

thread_local! {
    /// The rejections of the current batch that an option mends, each with its record's index. It is
    /// present during [`conclude`]. A sink's own code passes only the `Rejection` on.
    static MENDABLE: RefCell<Option<Vec<(u32, Reason)>>> = const { RefCell::new(None) };
}

impl Reason {
    /// Puts other words around the reason.
    #[cold]
    #[must_use]
    pub fn reworded(mut self, reword: impl FnOnce(&str) -> String) -> Self {
        self.0.text = reword(&self.0.text);
        self
    }

    /// Puts the name of a column, or the path of a nested field, in front of the reason. Only the
    /// first call has an effect, because it is the most exact.
    #[must_use]
    pub fn in_column(mut self, column: &str) -> Self {
        if std::mem::replace(&mut self.0.has_column, true) {
            return self;
        }
        self.reworded(|why| format!("column {column}: {why}"))
    }

    /// Rejects the record at `index` of the current batch.
    pub fn reject(self, index: u32) -> Rejection {
        let reason = self.0.text.clone();
        if self.0.remedy != Remedy::Other {
            MENDABLE.with_borrow_mut(|all| {
                all.iter_mut()
                    .for_each(|all| all.push((index, self.clone())))
            });
        }
        Rejection { index, reason }
    }
}

impl From<String> for Reason {
    #[cold]
    fn from(text: String) -> Self {
        Self(Box::new(Details {
            text,
            has_column: false,
            remedy: Remedy::Other,
            roundable: Vec::new(),
        }))
    }
}

impl From<&str> for Reason {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

impl From<Misfit> for Reason {
    #[cold]
    fn from(misfit: Misfit) -> Self {
        let mut reason = Self::from(misfit.to_string());
        reason.0.remedy = misfit.remedy;
        reason
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0.text)
    }
}

/// Collects the faults in the columns of one record.
#[derive(Default)]
pub(crate) struct RecordFaults(Option<Reason>);

impl RecordFaults {
    /// Notes the result of checking the value for a column.
    #[inline(always)]
    pub(crate) fn note(&mut self, column: &str, checked: Result<(), Reason>) {
        if let Err(reason) = checked {
            self.add(column, reason);
        }
    }

    #[cold]
    fn add(&mut self, column: &str, reason: Reason) {
        let remedy = reason.0.remedy;
        let first = match &mut self.0 {
            Some(first) if remedy != Remedy::Zone => first,
            other => other.insert(reason),
        };
        if remedy == Remedy::Round {
            first.0.roundable.push(column.to_owned());
        }
    }

    /// Fails with the first reason, or with a missing time zone.
    #[inline(always)]
    pub(crate) fn finish(self) -> Result<(), Reason> {
        self.0.map_or(Ok(()), Err)
    }
}

/// Calls `write` for one batch, and completes its rejections. If `round` accepts a value, its reason
/// gets the line with all columns of the batch that need this option. `round` is the configured list.
///
/// Fails if a time needs a zone.
pub fn conclude(
    round: &[String],
    write: impl FnOnce() -> Result<Vec<Rejection>, Error>,
) -> Result<Vec<Rejection>, Error> {
    MENDABLE.set(Some(Vec::new()));
    let written = write();
    let mut mendable = MENDABLE.take().unwrap_or_default();
    let mut rejections = written?;
    mendable.sort_by_key(|(index, _)| *index);
    let mut columns = round.to_vec();
    for (_, Reason(details)) in &mendable {
        if details.remedy == Remedy::Zone {
            return Err(refused(&details.text).with_code(NEEDS_OPTION));
        }
        for column in &details.roundable {
            if !columns.contains(column) {
                columns.push(column.clone());
            }
        }
    }
    let names = || Vec::from_iter(columns.iter().map(|column| in_yaml(column))).join(", ");
    for Rejection { index, reason } in &mut rejections {
        let found = mendable.binary_search_by_key(index, |(index, _)| *index);
        if found.is_ok() {
            *reason += &format!(". To accept all such values, set `round: [{}]`", names());
        }
    }
    Ok(rejections)
}

/// Writes a name as an item of a YAML list, in quotes unless it is plain.
fn in_yaml(name: &str) -> String {
    let is_word = name.starts_with(|first: char| first.is_alphabetic() || first == '_')
        && name.chars().all(|it| it.is_alphanumeric() || it == '_');
    let is_keyword = ["true", "false", "null"].contains(&name.to_lowercase().as_str());
    if is_word && !is_keyword {
        name.to_owned()
    } else {
        serde_json::Value::from(name).to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::zone::TableZone;

    const LONG: Misfit = Misfit::roundable("long", "see `round`");
    const BAD: Misfit = Misfit::new("bad", "");

    fn conclude_records(records: &[&[(&str, Misfit)]]) -> Result<Vec<String>, Error> {
        let reject = |(index, misfits): (u32, &&[(&str, Misfit)])| {
            let mut faults = RecordFaults::default();
            for (column, misfit) in *misfits {
                faults.note(column, Err((*misfit).into()));
            }
            Some(faults.finish().err()?.reject(index))
        };
        let write = || Ok((0..).zip(records).filter_map(reject).collect());
        let rejections = conclude(&["old".to_owned()], write)?;
        Ok(rejections.into_iter().map(|it| it.reason).collect())
    }

    #[test]
    fn one_line_accepts_the_values_of_all_records() -> Result<(), Error> {
        let reasons = conclude_records(&[
            &[("a", LONG), ("b", BAD), ("c d", LONG)],
            &[("b", BAD), ("e", LONG)],
            &[("f", LONG), ("a", LONG)],
        ])?;
        let long =
            r#"long; see `round`. To accept all such values, set `round: [old, a, "c d", f]`"#;
        assert_eq!(reasons, [long, "bad", long]);
        Ok(())
    }

    #[test]
    fn the_words_of_a_reason_give_no_advice() -> Result<(), Error> {
        let words = "the field \"`round`\" needs `round` and `time_zone`";
        assert_eq!(conclude_records(&[&[("a", words.into())]])?, [words]);
        Ok(())
    }

    #[test]
    fn a_missing_zone_stops_the_batch() {
        let missing = TableZone::of_files(None).require().err().unwrap_or(BAD);
        assert_eq!(
            conclude_records(&[&[("a", BAD)], &[("a", BAD), ("b", missing)]]),
            Err(refused(missing).with_code(NEEDS_OPTION))
        );
    }
}
