//! Finds the lines at the end of a CSV file that look like a total or a note, and derives the
//! source's key `footer` from them.

use std::collections::{BTreeMap, VecDeque};

use regex_lite::Regex;
use weir_sources::layout::CellKind;
use weir_steps::csv;

/// The number of last lines of a file that are examined.
pub(super) const KEPT_LINES: usize = 200;
/// The most lines that the source skips as a footer.
const MAX_FOOTER_LINES: usize = 100;
/// Words with which reports label a total, in lower case.
const TOTALS: [&str; 18] = [
    "balance",
    "gesamt",
    "gesamtsumme",
    "razem",
    "saldo",
    "subtotal",
    "sum",
    "summa",
    "summe",
    "totaal",
    "total",
    "totale",
    "totals",
    "всего",
    "итого",
    "合計",
    "合计",
    "总计",
];

/// The last lines of the current file, and the suspected footers of the finished ones.
#[derive(Default)]
pub(super) struct Footers {
    pub(super) separator: char,
    /// Each line, and whether it is a valid row. A valid row has commas as its separators.
    last_lines: VecDeque<(Vec<u8>, bool)>,
    /// The first line for each pattern, in the order in which they were found.
    pub(super) lines: Vec<String>,
    pub(super) patterns: Vec<String>,
    /// The number of lines in the footers that are valid rows, and of those that are not.
    pub(super) valid_lines: u64,
    pub(super) bad_lines: u64,
}

struct Line {
    fields: Vec<String>,
    is_valid: bool,
}

impl Line {
    fn filled(&self) -> impl Iterator<Item = &str> {
        self.fields
            .iter()
            .map(|it| it.trim())
            .filter(|it| !it.is_empty())
    }

    fn label(&self) -> &str {
        self.filled().next().unwrap_or_default()
    }

    fn first_kind(&self) -> CellKind {
        CellKind::of(self.fields.first().map_or("", String::as_str))
    }

    /// Whether the line differs from the `rows` of its table as a total or a note does.
    fn is_unlike(&self, rows: &[&Line]) -> bool {
        let share = |test: &dyn Fn(&Line) -> bool| {
            100 * rows.iter().filter(|row| test(row)).count() / rows.len().max(1)
        };
        let is_new = |field: &str| share(&|row| row.filled().any(|other| other == field)) == 0;
        let lacks_first = match self.first_kind() {
            CellKind::Empty => share(&|row| row.first_kind() != CellKind::Empty) == 100,
            CellKind::Text | CellKind::Code => share(&|row| row.first_kind().is_value()) == 100,
            _ => false,
        };
        let filled = self.filled().count();
        self.filled()
            .any(|field| names_total(field) && is_new(field))
            || lacks_first
            || share(&|row| row.filled().count() > 2 * filled) >= 75
            || (!self.is_valid && self.fields.len() == 1)
    }

    /// Whether the line has the sums of the `rows` above it. If those are only the last rows of
    /// their file, a sum must be at least theirs. The first column often counts the rows.
    fn sums_up(&self, rows: &[Line], has_all_rows: bool) -> bool {
        let mut addends = 0;
        for (index, own) in self.fields.iter().enumerate().skip(1) {
            let Some(own) = number(own) else { continue };
            let above = rows.iter().filter_map(|row| number(row.fields.get(index)?));
            let above = Vec::from_iter(above.filter(|value| *value != 0.0));
            let sum: f64 = above.iter().sum();
            let is_sum = match has_all_rows {
                true => (own - sum).abs() <= 1e-9 * sum.abs(),
                false => {
                    own > sum && above.len() > MAX_FOOTER_LINES && above.iter().all(|it| *it > 0.0)
                }
            };
            if is_sum && above.len() > 1 {
                addends += above.len();
            }
        }
        addends > 2
    }
}

/// Whether a field is a short label such as `Grand total`. Chinese has no spaces between words.
fn names_total(field: &str) -> bool {
    let field = field.to_lowercase();
    let words = field.split(|it: char| !it.is_alphabetic());
    let mut words = words.filter(|word| !word.is_empty());
    let is_total = |word: &str| {
        TOTALS
            .iter()
            .any(|total| word == *total || !total.is_ascii() && word.ends_with(total))
    };
    words.clone().count() <= 4 && words.any(is_total)
}

/// The value of a number or an amount, whichever decimal mark it has.
fn number(field: &str) -> Option<f64> {
    if !matches!(CellKind::of(field), CellKind::Integer | CellKind::Amount) {
        return None;
    }
    let digits = |text: &str| text.replace(|it: char| !it.is_ascii_digit() && it != '-', "");
    let (whole, fraction) = match field.rsplit_once(['.', ',']) {
        Some((whole, rest)) if digits(rest).len() != 3 || field.contains('.') => (whole, rest),
        _ => (field, ""),
    };
    format!("{}.{}0", digits(whole), digits(fraction))
        .parse()
        .ok()
}

impl Footers {
    pub(super) fn add(&mut self, line: &[u8], is_valid: bool) {
        if self.last_lines.len() == KEPT_LINES {
            self.last_lines.pop_front();
        }
        self.last_lines.push_back((line.to_vec(), is_valid));
    }

    fn parse(&self, (line, is_valid): (Vec<u8>, bool)) -> Line {
        let fields = if is_valid {
            let cells = csv::split(csv::without_line_end(&line)).map_while(Result::ok);
            let text =
                |cell| String::from_utf8_lossy(&csv::decode(cell).unwrap_or_default()).into_owned();
            cells.map(text).collect()
        } else {
            let text = String::from_utf8_lossy(&line);
            text.split(self.separator).map(str::to_owned).collect()
        };
        Line { fields, is_valid }
    }

    /// Examines the end of the current file.
    pub(super) fn end_file(&mut self) {
        let last_lines = std::mem::take(&mut self.last_lines);
        let lines = Vec::from_iter(last_lines.into_iter().map(|line| self.parse(line)));
        // The earlier half of the rows shows what a record looks like.
        let mut typical = Vec::from_iter(lines.iter().filter(|line| line.is_valid));
        typical.truncate(typical.len().div_ceil(2));
        let candidates = lines.iter().rev().take(MAX_FOOTER_LINES);
        let mut rows = lines.len()
            - candidates
                .take_while(|line| line.is_unlike(&typical))
                .count();
        if let Some((last, above)) = lines.get(..rows).and_then(<[_]>::split_last)
            && last.sums_up(above, lines.len() < KEPT_LINES)
        {
            rows -= 1;
        }
        let (rows, footer) = lines.split_at(rows);
        for line in footer {
            self.valid_lines += u64::from(line.is_valid);
            self.bad_lines += u64::from(!line.is_valid);
            for (pattern, text) in self.patterns_for(line, rows) {
                if !self.patterns.contains(&pattern) && self.patterns.len() < MAX_FOOTER_LINES {
                    self.patterns.push(pattern);
                    self.lines.push(text);
                }
            }
        }
    }

    /// The patterns for a line of a footer, each with the text that it matches. They also match
    /// the footers of other days, but none of the `rows`. A quoted value may have several lines.
    fn patterns_for(&self, line: &Line, rows: &[Line]) -> BTreeMap<String, String> {
        let separator = self.separator.to_string();
        let text = line.fields.join(&separator).replace('"', "");
        if !line.is_valid || text.contains('\n') {
            let has_text =
                |it: &&str| it.contains(|it: char| !it.is_whitespace() && it != self.separator);
            let lines = text.lines().map(str::trim).filter(has_text);
            return lines
                .map(|text| (self.pattern(text), text.to_owned()))
                .collect();
        }
        let empty = line.fields.iter().take_while(|it| it.is_empty()).count();
        let is_common = rows
            .iter()
            .any(|row| self.pattern(row.label()) == self.pattern(line.label()));
        let pattern = match line.fields.get(empty) {
            Some(label) if !is_common && (empty > 0 || label.contains(char::is_alphabetic)) => {
                let rest = format!("{separator}*").repeat(line.fields.len() - empty - 1);
                separator.repeat(empty) + &self.pattern(&label.replace('"', "")) + &rest
            }
            _ => escape(&text),
        };
        BTreeMap::from([(pattern, text)])
    }

    /// `text` with `*` for its numbers, unless no letter would be left.
    fn pattern(&self, text: &str) -> String {
        let marks = "-.,:/".replace(self.separator, "");
        match Regex::new(&format!(r"-?\d+([{marks}]+\d+)*")) {
            Ok(numbers) if text.contains(char::is_alphabetic) => {
                numbers.replace_all(&escape(text), "*").into_owned()
            }
            _ => escape(text),
        }
    }
}

/// The pattern that matches only `text`.
pub(super) fn escape(text: &str) -> String {
    let escaped = |it: char| {
        if "*?[]".contains(it) {
            format!("[{it}]")
        } else {
            it.into()
        }
    };
    text.chars().map(escaped).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn totals_and_notes_are_told_from_rows() {
        for (last, patterns) in [
            ("West,5,50.00", vec![]),
            ("West,5", vec![]),
            ("TotalEnergies,5,50.00", vec![]),
            ("Total,30,999", vec!["Total,*,*"]),
            ("Everywhere,30,300.75", vec!["Everywhere,*,*"]),
            ("North,30,300.75", vec!["North,30,300.75"]),
            (
                "合计,7,8|Made on 2026-03-01 [UTC]",
                vec!["合计,*,*", "Made on * [[]UTC[]]"],
            ),
        ] {
            let mut footers = Footers {
                separator: ',',
                ..Footers::default()
            };
            for line in format!("North,10,100.50|South,20,200.25|{last}").split('|') {
                footers.add(line.as_bytes(), line.split(',').count() == 3);
            }
            footers.end_file();
            assert_eq!(footers.patterns, patterns, "{last}");
        }
    }
}
