//! Completes the reasons for rejecting records, so that one edit of the configuration accepts all
//! values of a batch that only need `round`.

use serde_json::Value;

use super::zone::MISSING_ZONE;
use weir_contract::error::refused;
use weir_contract::{Error, Rejection};

/// The error code with which a deferred sink ends a run, instead of having its part retried.
const NEEDS_OPTION: &str = "needs-option";
/// A reason that contains this text is about a value that the option `round` accepts.
const ROUND: &str = "`round`";
/// The text in front of the list of columns at the end of such a reason.
const LINE: &str = ". To accept all such values, set `round: ";

/// Collects the faults in the columns of one record.
#[derive(Default)]
pub struct RecordFaults {
    first: Option<String>,
    roundable: Vec<String>,
}

impl RecordFaults {
    /// Notes the result of checking the value for a column. An error is a reason for rejecting the
    /// record.
    #[inline(always)]
    pub fn note(&mut self, column: &str, checked: Result<(), String>) {
        if let Err(reason) = checked {
            self.add(column, reason);
        }
    }

    #[cold]
    fn add(&mut self, column: &str, reason: String) {
        if says(&reason, ROUND) {
            self.roundable.push(column.to_owned());
        }
        self.first.get_or_insert(reason);
    }

    /// Fails with the first reason. If `round` accepts that value, the reason lists each column of
    /// the record that needs the option.
    #[inline(always)]
    pub fn finish(self) -> Result<(), String> {
        match self.first {
            None => Ok(()),
            Some(reason) if !says(&reason, ROUND) => Err(reason),
            Some(reason) => Err(format!("{reason}{LINE}{}`", Value::from(self.roundable))),
        }
    }
}

/// Completes the rejections of a batch. `round` is the configured option. Each reason that lists
/// columns for it then lists those of the whole batch.
///
/// Fails if a time needs a zone, because that is a fault of the configuration and not of a record.
pub fn conclude(mut rejections: Vec<Rejection>, round: &[String]) -> Result<Vec<Rejection>, Error> {
    if let Some(why) = MISSING_ZONE.take() {
        // A rejection's reason also names the column.
        let mut reasons = rejections.iter().map(|it| it.reason.as_str());
        let message = reasons.find(|reason| says(reason, why)).unwrap_or(why);
        return Err(refused(message).with_code(NEEDS_OPTION));
    }
    let mut columns = round.to_vec();
    let mut unfinished = Vec::new();
    for Rejection { reason, .. } in &mut rejections {
        let Some((start, listed)) = listed_columns(reason) else {
            continue;
        };
        for column in listed {
            if !columns.contains(&column) {
                columns.push(column);
            }
        }
        reason.truncate(start);
        unfinished.push(reason);
    }
    if !unfinished.is_empty() {
        let names = Vec::from_iter(columns.iter().map(|column| in_yaml(column)));
        let list = format!("[{}]`", names.join(", "));
        unfinished.into_iter().for_each(|reason| *reason += &list);
    }
    Ok(rejections)
}

/// Whether Weir's own words in a reason contain `words`. Text from a record stands in double
/// quotes, and must not change the advice.
pub(crate) fn says(reason: &str, words: &str) -> bool {
    let (mut is_quoted, mut is_escaped) = (false, false);
    let is_quote = |letter| {
        let is_quote = letter == '"' && !is_escaped;
        is_escaped = is_quoted && !is_escaped && letter == '\\';
        is_quoted ^= is_quote;
        is_quote
    };
    reason
        .split(is_quote)
        .step_by(2)
        .any(|own| own.contains(words))
}

/// Returns the columns that [`RecordFaults::finish`] has listed, and where that list begins.
fn listed_columns(reason: &str) -> Option<(usize, Vec<String>)> {
    let (_, list) = reason.rsplit_once(LINE)?;
    let columns = serde_json::from_str(list.strip_suffix('`')?).ok()?;
    Some((reason.len() - list.len(), columns))
}

/// Writes a name as an item of a YAML list, in quotes unless it is plain.
fn in_yaml(name: &str) -> String {
    let is_word = name.starts_with(|first: char| first.is_alphabetic() || first == '_')
        && name.chars().all(|it| it.is_alphanumeric() || it == '_');
    let is_keyword = ["true", "false", "null"].contains(&name.to_lowercase().as_str());
    if is_word && !is_keyword {
        name.to_owned()
    } else {
        Value::from(name).to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rejection(faults: &[(&str, &str)]) -> Rejection {
        let mut all = RecordFaults::default();
        for (column, reason) in faults {
            all.note(column, Err((*reason).to_owned()));
        }
        let reason = all.finish().err().unwrap_or_default();
        Rejection { index: 0, reason }
    }

    #[test]
    fn one_line_accepts_the_values_of_all_records() -> Result<(), Error> {
        let rejections = vec![
            rejection(&[("a", "see `round`"), ("b", "bad"), ("c d", "see `round`")]),
            rejection(&[("b", "bad"), ("e", "see `round`")]),
            rejection(&[("f", "or `round`"), ("a", "see `round`")]),
        ];
        let concluded = conclude(rejections, &["old".to_owned()])?;
        let line = format!(r#"{LINE}[old, a, "c d", f]`"#);
        assert_eq!(
            Vec::from_iter(concluded.into_iter().map(|it| it.reason)),
            [
                format!("see `round`{line}"),
                "bad".to_owned(),
                format!("or `round`{line}")
            ]
        );
        Ok(())
    }

    #[test]
    fn text_from_a_record_gets_no_advice() {
        for name in [ROUND.to_owned(), format!("\\\" {ROUND}")] {
            let reason = format!("the field {name:?} has no column");
            assert_eq!(rejection(&[("a", &reason)]).reason, reason);
        }
        assert!(says(&format!("field {:?}: {ROUND}", "a\\"), ROUND));
    }

    #[test]
    fn a_missing_zone_stops_the_batch_and_its_words_alone_do_not() {
        let zone = crate::zone::TableZone::of_files(None);
        let reason = format!("b: {}", zone.require().err().unwrap_or_default());
        let rejections = vec![rejection(&[("a", "bad")]), rejection(&[("b", &reason)])];
        let stop = refused(reason).with_code(NEEDS_OPTION);
        assert_eq!(conclude(rejections.clone(), &[]), Err(stop));
        assert_eq!(conclude(rejections.clone(), &[]), Ok(rejections));
    }
}
