//! Finds the lines of a CSV file that look like a total, a balance or a note, and derives patterns
//! for them. Such a line is never proven, so the user decides whether the source skips it.

use std::collections::{BTreeMap, VecDeque};

use regex_lite::Regex;
use weir_sources::layout::{CellKind, MAX_FOOTER_LINES, Pattern};
use weir_steps::{csv, plain};

/// The number of first lines of a source that are examined.
const FIRST_LINES: usize = 5000;
/// The number of last lines of each file that are examined.
const LAST_LINES: usize = 2 * MAX_FOOTER_LINES;
/// Words with which reports label a total, in lower case.
const TOTALS: [&str; 21] = [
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
    "zwischensumme",
    "всего",
    "итого",
    "合計",
    "合计",
    "小計",
    "小计",
    "总计",
];

/// The examined lines of the current file, and the suspects in the finished ones.
#[derive(Default)]
pub(super) struct Summaries {
    pub(super) separator: char,
    /// Each line, and whether it is a valid row. A valid row has commas as its separators.
    lines: VecDeque<(Vec<u8>, bool)>,
    /// How many of `lines` are among the [`FIRST_LINES`], and how many lines of earlier files are.
    head: usize,
    earlier: usize,
    /// For the key `footer`.
    pub(super) footer: Suspects,
    /// For the key `exclude_rows`.
    pub(super) inner: Suspects,
    /// The number of lines in the footers that are valid rows, and of those that are not.
    pub(super) valid_lines: u64,
    pub(super) bad_lines: u64,
}

/// Patterns in the order in which they were found, and the first line that each matches.
#[derive(Default)]
pub(super) struct Suspects {
    pub(super) patterns: Vec<String>,
    pub(super) lines: Vec<String>,
}

impl Suspects {
    fn add(&mut self, pattern: String, line: String) {
        if !self.patterns.contains(&pattern) {
            self.patterns.push(pattern);
            self.lines.push(line);
        }
    }
}

struct Line {
    /// Without quotes, which patterns ignore.
    fields: Vec<String>,
    is_valid: bool,
    /// The number of fields with text.
    filled: usize,
    /// The index of the first field that names a total.
    label: Option<usize>,
    /// The numbers other than zero, with their columns. The first column is left out, because it
    /// often counts the rows.
    numbers: Vec<(usize, f64)>,
}

impl Line {
    fn kind(&self, column: usize) -> CellKind {
        CellKind::of(self.fields.get(column).map_or("", String::as_str))
    }

    fn label(&self) -> Option<&String> {
        self.fields.get(self.label?)
    }
}

/// What the records of a file look like, judging by the earlier half of its rows.
struct Shape<'a> {
    rows: Vec<&'a Line>,
    /// The median number of fields with text.
    filled: usize,
    /// The columns that records fill, each with whether they fill it with a number or a time.
    required: Vec<(usize, bool)>,
}

impl<'a> Shape<'a> {
    fn of(lines: &'a [Line]) -> Self {
        let mut rows = Vec::from_iter(lines.iter().filter(|line| line.is_valid));
        // The first row may be an opening balance.
        rows.drain(..usize::from(rows.len() > 2));
        rows.truncate(rows.len().div_ceil(2));
        rows.sort_by_key(|row| row.filled);
        let filled = rows.get(rows.len() / 2).map_or(0, |row| row.filled);
        // A word such as `balance` is no label if most rows have it.
        let are_labelled = 2 * rows.iter().filter(|row| row.label.is_some()).count() > rows.len();
        let is_record =
            |row: &&&Line| (are_labelled || row.label.is_none()) && 2 * row.filled >= filled;
        let records = Vec::from_iter(rows.iter().filter(is_record));
        let required =
            (0..records.first().map_or(0, |row| row.fields.len())).filter_map(|column| {
                let kinds = Vec::from_iter(records.iter().map(|row| row.kind(column)));
                let nearly_all = |test: fn(&&CellKind) -> bool| {
                    100 * kinds.iter().filter(test).count() >= 99 * kinds.len()
                };
                nearly_all(|it| **it != CellKind::Empty)
                    .then(|| (column, nearly_all(|it| it.is_value())))
            });
        Self {
            required: required.collect(),
            rows,
            filled,
        }
    }

    /// For each required column, whether `line` lacks what records have there. The first of these
    /// columns identifies a record, as a date or a number does.
    fn lacks(&self, line: &Line) -> impl Iterator<Item = bool> {
        self.required
            .iter()
            .map(|(column, has_values)| match line.kind(*column) {
                CellKind::Empty => true,
                kind => *has_values && !kind.is_value(),
            })
    }

    fn lacks_key(&self, line: &Line) -> bool {
        self.lacks(line).next() == Some(true)
    }

    fn is_sparse(&self, line: &Line) -> bool {
        2 * line.filled < self.filled
    }

    /// Above and below the records, one sign is enough.
    fn suspects_at_edge(&self, line: &Line) -> bool {
        let is_new = |label| !self.rows.iter().any(|row| row.label() == Some(label));
        line.label().is_some_and(is_new) || self.lacks_key(line)
    }

    /// Among the records it takes two signs, because some record in a long file has one by chance.
    /// `above` has the sums since the last subtotal.
    fn suspects(&self, line: &Line, above: &Sums) -> bool {
        if line.label.is_some() {
            // One number may equal that of the row above by chance.
            let addends: usize = above.equal_in(line).sum();
            let has_sums = addends >= line.numbers.len().clamp(1, 2);
            return has_sums || self.lacks(line).any(|it| it);
        }
        (self.is_sparse(line) && self.lacks_key(line))
            || (line.filled < self.filled && above.are_in(line))
    }
}

/// The sum of each column of some rows.
#[derive(Default)]
struct Sums(BTreeMap<usize, Sum>);

#[derive(Default)]
struct Sum {
    value: f64,
    addends: usize,
    has_negative: bool,
}

impl Sums {
    fn add(&mut self, line: &Line) {
        for &(column, value) in &line.numbers {
            let sum = self.0.entry(column).or_default();
            sum.value += value;
            sum.addends += 1;
            sum.has_negative |= value < 0.0;
        }
    }

    fn beside(&self, line: &Line) -> impl Iterator<Item = (f64, &Sum)> {
        (line.numbers.iter()).filter_map(|(column, own)| Some((*own, self.0.get(column)?)))
    }

    /// The number of addends of each sum that `line` has.
    fn equal_in(&self, line: &Line) -> impl Iterator<Item = usize> {
        self.beside(line)
            .filter(|(own, sum)| (own - sum.value).abs() <= 1e-9 * own.abs())
            .map(|(_, sum)| sum.addends)
    }

    fn are_in(&self, line: &Line) -> bool {
        self.equal_in(line)
            .filter(|addends| *addends > 1)
            .sum::<usize>()
            > 2
    }

    /// Whether `line` may have the sums of these rows and of more.
    fn are_below(&self, line: &Line) -> bool {
        self.beside(line).any(|(own, sum)| {
            own > sum.value && sum.addends > MAX_FOOTER_LINES && !sum.has_negative
        })
    }
}

/// Whether a field is a short label such as `Grand total`. Chinese has no spaces between words.
fn names_total(field: &str) -> bool {
    // Trimming turns a number into an empty string, for which `to_lowercase` allocates nothing.
    let field = field.trim_matches(|it: char| !it.is_alphabetic());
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
    if let Some(plain) = plain::double(field.as_bytes()) {
        return Some(plain);
    }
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

impl Summaries {
    /// Takes the next line. At least `following` more lines of its file follow it.
    pub(super) fn add(&mut self, line: &[u8], is_valid: bool, following: usize) {
        if self.earlier + self.head < FIRST_LINES {
            self.head += 1;
        } else if following >= LAST_LINES {
            return;
        } else if self.lines.len() == self.head + LAST_LINES {
            self.lines.remove(self.head);
        }
        self.lines.push_back((line.to_vec(), is_valid));
    }

    /// Takes a row that repeats the header.
    pub(super) fn add_header(&mut self, names: &[String]) {
        let pattern = self.join(
            names
                .iter()
                .map(|name| self.literal(&name.replace('"', ""))),
        );
        let line = self.join(names.iter().cloned());
        self.inner.add(pattern, line);
    }

    fn parse(&self, (line, is_valid): (Vec<u8>, bool)) -> Line {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).replace('"', "");
        let fields: Vec<String> = if is_valid {
            let cells = csv::fields(csv::without_line_end(&line)).map_while(Result::ok);
            cells.map(|it| text(&it.unwrap_or_default())).collect()
        } else {
            text(&line)
                .split(self.separator)
                .map(str::to_owned)
                .collect()
        };
        let numbers = fields.iter().map(|it| number(it).filter(|it| *it != 0.0));
        let numbers = numbers.enumerate().skip(1);
        Line {
            numbers: Vec::from_iter(numbers.filter_map(|(column, it)| Some((column, it?)))),
            filled: fields.iter().filter(|it| !it.trim().is_empty()).count(),
            label: fields.iter().position(|field| names_total(field)),
            fields,
            is_valid,
        }
    }

    /// Examines the current file. Only a file that was read `to_its_end` can have a footer.
    pub(super) fn end_file(&mut self, to_its_end: bool) {
        let head = std::mem::take(&mut self.head);
        self.earlier += head;
        let lines = std::mem::take(&mut self.lines);
        let lines = Vec::from_iter(lines.into_iter().map(|line| self.parse(line)));
        let shape = Shape::of(lines.get(..head).unwrap_or_default());
        let end = Shape::of(lines.split_at(lines.len().saturating_sub(LAST_LINES)).1);
        let last = lines
            .iter()
            .rev()
            .take(MAX_FOOTER_LINES)
            .take_while(|line| {
                let is_note = !line.is_valid && line.fields.len() == 1;
                to_its_end && (is_note || end.is_sparse(line) || end.suspects_at_edge(line))
            });
        let (body, footer) = lines.split_at(lines.len() - last.count());
        let mut footer = Vec::from_iter(footer);
        let (mut records, mut inner) = (Vec::new(), Vec::new());
        let (mut all, mut group) = (Sums::default(), Sums::default());
        for (index, line) in body.iter().enumerate() {
            let is_suspect = line.is_valid
                && index < head
                && (shape.suspects(line, &group) || (index == 0 && shape.suspects_at_edge(line)));
            let has_sums = || match lines.len() < head + LAST_LINES {
                true => all.are_in(line),
                false => all.are_in(line) || all.are_below(line),
            };
            if to_its_end && index + 1 == body.len() && has_sums() {
                footer.insert(0, line);
            } else if is_suspect {
                inner.push(line);
                group = Sums::default();
            } else {
                records.push(line);
                all.add(line);
                if line.label.is_some() {
                    group = Sums::default();
                } else if index < head {
                    group.add(line);
                }
            }
        }
        // A label that more records than suspects have is a value of its column.
        let count = |rows: &[&Line], label| rows.iter().filter(|it| it.label() == label).count();
        let (categories, inner): (Vec<&Line>, _) = inner.iter().partition(|line| {
            line.label.is_some() && count(&records, line.label()) > count(&inner, line.label())
        });
        records.extend(categories);
        for (pattern, line) in self.patterns(&inner, &records) {
            self.inner.add(pattern, line);
        }
        self.add_footer(&footer, &records);
    }

    fn add_footer(&mut self, footer: &[&Line], records: &[&Line]) {
        for (line, (pattern, text)) in footer.iter().zip(self.patterns(footer, records)) {
            self.valid_lines += u64::from(line.is_valid);
            self.bad_lines += u64::from(!line.is_valid);
            if line.is_valid && !text.contains('\n') {
                self.footer.add(pattern, text);
                continue;
            }
            // The source matches a footer line by line, also inside a quoted value.
            for text in text.lines().map(str::trim) {
                if text.contains(|it: char| !it.is_whitespace() && it != self.separator) {
                    self.footer.add(self.for_any_numbers(text), text.to_owned());
                }
            }
        }
    }

    /// A pattern for each of these rows, with the row's text. Where possible, it also matches the
    /// same row in the files of other days. It matches none of the `records`.
    fn patterns(&self, rows: &[&Line], records: &[&Line]) -> Vec<(String, String)> {
        let text = |line: &Line| self.join(line.fields.iter().cloned());
        let mut verdicts = BTreeMap::new();
        let mut is_safe = |pattern: &&String| {
            *verdicts.entry((*pattern).clone()).or_insert_with(|| {
                Pattern::new(pattern)
                    .is_ok_and(|it| !records.iter().any(|row| it.matches(&text(row))))
            })
        };
        let candidates = Vec::from_iter(rows.iter().map(|row| self.candidates(row)));
        let choose = |(row, [narrow, wide]): (&&Line, &[String; 2])| {
            let has_many_labels = candidates
                .iter()
                .any(|[one, other]| other == wide && one != narrow);
            let mut tried = has_many_labels.then_some(wide).into_iter().chain([narrow]);
            let exact = || self.join(row.fields.iter().map(|field| self.literal(field)));
            (
                tried.find(&mut is_safe).cloned().unwrap_or_else(exact),
                text(row),
            )
        };
        rows.iter().zip(&candidates).map(choose).collect()
    }

    /// Two patterns for rows like `row`. The first needs the same label. The second needs only the
    /// label's word for a total, as in `North total` and `South total`, and the same empty fields.
    fn candidates(&self, row: &Line) -> [String; 2] {
        let is_text = |column: &usize| matches!(row.kind(*column), CellKind::Text | CellKind::Code);
        let label = row.label.or_else(|| (0..row.fields.len()).find(is_text));
        let narrow = |text: &str| self.for_any_numbers(text).replace(self.separator, "?");
        let wide = |text: &str| {
            let word = |word| {
                if names_total(word) {
                    narrow(word)
                } else {
                    "*".to_owned()
                }
            };
            let mut words = Vec::from_iter(text.split(' ').map(word));
            words.dedup();
            words.join(if self.separator == ' ' { "?" } else { " " })
        };
        let with = |for_label: &dyn Fn(&str) -> String, keeps_gaps: bool| {
            self.join(
                row.fields
                    .iter()
                    .enumerate()
                    .map(|(column, field)| match field.trim() {
                        _ if Some(column) == label => for_label(field),
                        "" if keeps_gaps => field.clone(),
                        _ => "*".to_owned(),
                    }),
            )
        };
        // Another day's balance may be in the other column, of debits or of credits.
        [with(&narrow, row.label.is_none()), with(&wide, true)]
    }

    /// The pattern for `text` with `*` for its numbers, unless no letter would be left.
    fn for_any_numbers(&self, text: &str) -> String {
        let marks = "-.,:/".replace(self.separator, "");
        match Regex::new(&format!(r"-?\d+([{marks}]+\d+)*")) {
            Ok(numbers) if text.contains(char::is_alphabetic) => numbers
                .replace_all(&Pattern::escape(text), "*")
                .into_owned(),
            _ => Pattern::escape(text),
        }
    }

    /// The pattern for a field with just this text.
    fn literal(&self, field: &str) -> String {
        Pattern::escape(field).replace(self.separator, "?")
    }

    fn join(&self, fields: impl Iterator<Item = String>) -> String {
        Vec::from_iter(fields).join(&self.separator.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn examine(lines: &str) -> Summaries {
        let mut found = Summaries {
            separator: ',',
            ..Summaries::default()
        };
        for line in lines.split('|') {
            found.add(line.as_bytes(), line.split(',').count() == 3, 0);
        }
        found.end_file(true);
        found
    }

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
            let found = examine(&format!("North,10,100.50|South,20,200.25|{last}"));
            assert_eq!(found.footer.patterns, patterns, "{last}");
        }
    }

    #[test]
    fn balances_and_subtotals_are_told_from_rows() {
        for (lines, patterns) in [
            (
                "1,Opening balance,9|2,a,5|3,b,6",
                vec!["*,Opening balance,*"],
            ),
            (",Brought forward,9|2,a,5|3,b,6", vec![",Brought forward,*"]),
            ("1,a,5|2,b,6|,Subtotal,99|3,c,1|4,d,7", vec!["*,Subtotal,*"]),
            (
                "a,x,5|b,y,6|A total,z,11|c,x,1|B total,z,1|d,y,7",
                vec!["* total,*,*"],
            ),
            ("1,a,5|2,b,6|3,c,2|,,13|4,d,7", vec![",,*"]),
            ("Food,,|1,a,5|2,b,6|3,b,2|Rent,,|4,d,7", vec!["*,,"]),
            ("1,a,5|2,Balance transfer,6|3,c,1|4,d,7", vec![]),
            ("a,2010,5|total,2010,9|b,2011,1|c,2011,7", vec![]),
            (
                ",Start,9|2,balance,5|3,balance,6|4,balance,1",
                vec![",Start,*"],
            ),
            ("a,x,5|a,total,9|b,x,1|b,total,7|c,total,NaN|d,x,2", vec![]),
            ("1,a,5|2,,|3,c,1|4,d,7|5,e,2", vec![]),
        ] {
            assert_eq!(examine(lines).inner.patterns, patterns, "{lines}");
        }
    }

    #[test]
    fn a_long_file_keeps_its_first_row_and_its_total() {
        let rows = "7,a,2|".repeat(2 * FIRST_LINES);
        let found = examine(&format!(",Start,5|{rows}7,All,{}", 4 * FIRST_LINES));
        assert_eq!(
            [found.inner.patterns, found.footer.patterns],
            [[",Start,*"], ["*,All,*"]]
        );
    }
}
