//! Compares the lines that a target has gained with the records of a case. Their order does not
//! matter.

use std::collections::BTreeMap;

use weir_records::Format;
use weir_records::secrets::hide;
use weir_records::text::clean_line;

use crate::canonical::Normalizer;
use crate::journal::ExpectedRecords;

/// How much of a record a message shows, in bytes.
const SHOWN_BYTES: usize = 300;

/// A multiset of lines: each distinct line, and how often it occurs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct LineCounts(BTreeMap<Vec<u8>, i64>);

/// How a target differs from the expected records.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Mismatch {
    pub(crate) expected: String,
    pub(crate) found: String,
    /// Whether records are only missing, so that a slow target may still publish them.
    pub(crate) may_catch_up: bool,
}

/// How often one record is expected at the target, and how often it appeared.
struct RecordCopies<'l> {
    /// The record as it was first written or printed, for messages.
    example: &'l [u8],
    /// The number of copies that the target must show.
    must: i64,
    /// The number of further copies that the target may show.
    may: i64,
    /// The number of copies that the target has gained. It is negative if copies have vanished.
    gained: i64,
}

/// The number of records that are wrong in one way, such as missing, and the first of them as an
/// example.
#[derive(Default)]
struct WrongRecords<'l> {
    records: i64,
    first: Option<&'l [u8]>,
}

impl LineCounts {
    pub(crate) fn add(&mut self, line: &[u8]) {
        match self.0.get_mut(line) {
            Some(times) => *times += 1,
            None => drop(self.0.insert(line.to_vec(), 1)),
        }
    }

    pub(crate) fn lines(&self) -> impl Iterator<Item = &[u8]> {
        self.0.keys().map(Vec::as_slice)
    }

    #[cfg(test)]
    pub(crate) fn of(lines: &[&str]) -> Self {
        let mut all = Self::default();
        for line in lines {
            all.add(line.as_bytes());
        }
        all
    }

    /// The lines that a target prints for these records. A JSON record is one line, even if it was
    /// written with line feeds.
    fn of_records(format: Format, records: &[Option<bytes::Bytes>]) -> Self {
        let mut lines = Self::default();
        for record in records.iter().flatten() {
            if format == Format::Json || !record.contains(&b'\n') {
                lines.add(record);
            } else {
                for line in record.split(|byte| *byte == b'\n') {
                    lines.add(line);
                }
            }
        }
        lines
    }

    /// The lines whose count differs from `before`, each with the difference.
    fn since<'l>(&'l self, before: &'l Self) -> impl Iterator<Item = (&'l Vec<u8>, i64)> {
        let changed = self
            .0
            .iter()
            .map(|(line, times)| (line, times - before.0.get(line).unwrap_or(&0)));
        let gone = before
            .0
            .iter()
            .filter(|(line, _)| !self.0.contains_key(*line))
            .map(|(line, times)| (line, -times));
        changed.chain(gone).filter(|(_, gained)| *gained != 0)
    }
}

/// Counts the expected and the gained copies of each record, by its normalized form.
fn count_copies<'l>(
    normalizer: &Normalizer,
    must: &'l LineCounts,
    may: &'l LineCounts,
    before: &'l LineCounts,
    now: &'l LineCounts,
) -> BTreeMap<Vec<u8>, RecordCopies<'l>> {
    let must = must.0.iter().map(|(line, times)| (line, [*times, 0, 0]));
    let may = may.0.iter().map(|(line, times)| (line, [0, *times, 0]));
    let gained = now
        .since(before)
        .map(|(line, gained)| (line, [0, 0, gained]));
    let mut tallies = BTreeMap::new();
    for (line, [must, may, gained]) in must.chain(may).chain(gained) {
        let Some(form) = normalizer.form(line) else {
            continue;
        };
        let tally = tallies.entry(form).or_insert(RecordCopies {
            example: line,
            must: 0,
            may: 0,
            gained: 0,
        });
        tally.must += must;
        tally.may += may;
        tally.gained += gained;
    }
    tallies
}

/// Compares the lines that the target has gained between `before` and `now` with the expected
/// records. Returns `None` if they match. A target may print a null record in any way, so each null
/// record excuses one unknown line.
pub(crate) fn compare(
    normalizer: &Normalizer,
    expected: &ExpectedRecords,
    before: &LineCounts,
    now: &LineCounts,
) -> Option<Mismatch> {
    let input = &normalizer.input;
    let must = LineCounts::of_records(input.format, &expected.must);
    let may = LineCounts::of_records(input.format, &expected.may);
    let tallies = count_copies(normalizer, &must, &may, before, now);
    let [mut missing, mut gone, mut repeated, mut unknown] =
        [(); 4].map(|()| WrongRecords::default());
    for RecordCopies {
        example,
        must,
        may,
        gained,
    } in tallies.into_values()
    {
        missing.add(must - gained.max(0), example);
        gone.add(-gained, example);
        if must + may == 0 {
            unknown.add(gained, example);
        } else if !expected.may_repeat {
            repeated.add(gained - must - may, example);
        }
    }
    let nulls = expected
        .must
        .iter()
        .chain(&expected.may)
        .filter(|record| record.is_none())
        .count();
    if usize::try_from(unknown.records).is_ok_and(|unknown| unknown <= nulls) {
        unknown = WrongRecords::default();
    }
    let may_catch_up = repeated.records + unknown.records == 0;
    let findings = [
        (missing, "missing"),
        (repeated, "too many"),
        (unknown, "unexpected"),
        (gone, "lost from the earlier contents"),
    ];
    let found: Vec<String> = findings
        .iter()
        .filter_map(|(finding, what)| finding.text(what))
        .collect();
    (!found.is_empty()).then(|| Mismatch {
        expected: format!("the earlier contents, and {expected}"),
        found: found.join("; "),
        may_catch_up,
    })
}

impl<'l> WrongRecords<'l> {
    fn add(&mut self, records: i64, line: &'l [u8]) {
        if records > 0 {
            self.records += records;
            self.first.get_or_insert(line);
        }
    }

    fn text(&self, what: &str) -> Option<String> {
        let line = self.first?;
        let plain = std::str::from_utf8(line)
            .ok()
            .filter(|text| !text.chars().any(char::is_control));
        let line = plain.map_or_else(|| line.escape_ascii().to_string(), str::to_owned);
        Some(format!(
            "{} {what}, such as `{}`",
            self.records,
            clean_line(&hide(&line), SHOWN_BYTES)
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds the expected records of a test. The text `NULL` stands for a null record.
    fn expected(must: &[&'static str], may: &[&'static str]) -> ExpectedRecords {
        let records = |records: &[&'static str]| {
            records
                .iter()
                .map(|record| (*record != "NULL").then(|| (*record).into()))
                .collect()
        };
        ExpectedRecords {
            must: records(must),
            may: records(may),
            ..ExpectedRecords::default()
        }
    }

    fn found(
        format: Format,
        expected: &ExpectedRecords,
        before: &[&str],
        now: &[&str],
    ) -> Option<(String, bool)> {
        let mismatch = compare(
            &Normalizer::plain(format),
            expected,
            &LineCounts::of(before),
            &LineCounts::of(now),
        );
        mismatch.map(|mismatch| (mismatch.found, mismatch.may_catch_up))
    }

    #[test]
    fn each_difference_is_named_with_a_record() {
        let check = |now: &[&str]| {
            found(
                Format::Lines,
                &expected(&["a", "b"], &[]),
                &["a", "old"],
                now,
            )
        };
        let mismatch = |text: &str, may_catch_up| Some((text.to_owned(), may_catch_up));
        assert_eq!(check(&["b", "a", "", "old", "a"]), None);
        assert_eq!(
            check(&["old", "a", "b"]),
            mismatch("1 missing, such as `a`", true)
        );
        assert_eq!(
            check(&["old", "a", "a", "a"]),
            mismatch("1 missing, such as `b`; 1 too many, such as `a`", false)
        );
        assert_eq!(
            check(&["old", "a", "a", "b\r"]),
            mismatch(
                "1 missing, such as `b`; 1 unexpected, such as `b\\r`",
                false
            )
        );
        assert_eq!(
            check(&["a", "a", "b"]),
            mismatch("1 lost from the earlier contents, such as `old`", true)
        );
    }

    #[test]
    fn records_that_may_show_early_show_at_most_once_unless_they_may_repeat() {
        let early = expected(&["a"], &["b"]);
        assert_eq!(found(Format::Lines, &early, &[], &["a"]), None);
        assert_eq!(found(Format::Lines, &early, &[], &["a", "b"]), None);
        assert!(found(Format::Lines, &early, &[], &["a", "b", "b"]).is_some());
        assert_eq!(
            found(
                Format::Lines,
                &ExpectedRecords {
                    may_repeat: true,
                    ..early
                },
                &[],
                &["a", "a", "b", "b"]
            ),
            None
        );
    }

    #[test]
    fn a_null_record_is_any_one_line_or_none() {
        let check = |now: &[&str]| {
            found(Format::Lines, &expected(&["a", "", "NULL"], &[]), &[], now).is_none()
        };
        assert_eq!(
            [
                check(&["a"]),
                check(&["a", "\\N"]),
                check(&["a", "\\N", "\\N"]),
                check(&["a", "a"])
            ],
            [true, true, false, false]
        );
    }

    #[test]
    fn a_record_with_line_feeds_is_its_lines_unless_it_is_json() {
        assert_eq!(
            found(Format::Opaque, &expected(&["a\nb"], &[]), &[], &["a", "b"]),
            None
        );
        assert_eq!(
            found(Format::Json, &expected(&["[\n1\n]"], &[]), &[], &["[1]"]),
            None
        );
    }
}
