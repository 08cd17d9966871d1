//! The questions of `weir init`, and the flags that answer them. On a terminal, the user picks a
//! reading. Otherwise the command fails, and prints the flags for all open questions.

use std::io::{self, IsTerminal as _, Write as _};

use clap::{Args, Command, FromArgMatches as _, ValueEnum};
use weir_records::source::SourceError;
use weir_sources::sample::{Encoding, excerpt, has_wide_start};

use super::preview::shorten;
use crate::cli::Failure;
use crate::error::{Exit, code};

/// The most lines of a file that a question shows, and the most characters of each.
const SHOWN_LINES: usize = 8;
const SHOWN_CHARACTERS: usize = 100;
/// The usual encodings of files that are not UTF-8.
const ENCODINGS: [&str; 8] = [
    "windows-1252",
    "windows-1250",
    "windows-1251",
    "gb18030",
    "big5",
    "shift_jis",
    "euc-kr",
    "macintosh",
];

/// What the user has said about the source.
#[derive(Args, Clone, Debug, Default, PartialEq, Eq)]
#[command(
    next_help_heading = "Answers for what the source does not prove",
    args_override_self = true
)]
pub(in crate::cli) struct Answers {
    /// The character encoding of files that are not UTF-8, such as windows-1252 or gb18030
    #[arg(long, value_name = "NAME")]
    pub(super) encoding: Option<String>,
    /// The members to read from a ZIP archive, such as '*.csv'
    #[arg(long, value_name = "PATTERN")]
    pub(super) members: Option<String>,
    /// The character between two fields: comma, semicolon, tab, pipe or space
    #[arg(long, value_name = "NAME", value_parser = separator)]
    pub(super) separator: Option<char>,
    /// The number of lines above the table, such as a title
    #[arg(long, value_name = "NUMBER")]
    pub(super) skip_lines: Option<usize>,
    /// The number of rows of the header, or 0 if the first row is a record. The first row names the
    /// columns
    #[arg(long, value_name = "NUMBER")]
    pub(super) header_rows: Option<usize>,
    /// What to do with lines at the end of a file that look like a total or a note
    #[arg(long, value_name = "ACTION")]
    pub(super) footer: Option<Action>,
    /// What to do with other rows that look like a balance, a subtotal or a repeated header
    #[arg(long, value_name = "ACTION")]
    pub(super) summary_rows: Option<Action>,
    /// The decimal mark of all numbers. With unknown, a column that proves none stays text
    #[arg(long, value_name = "MARK", value_parser = ["point", "comma", "unknown"])]
    pub(super) decimal_mark: Option<String>,
    /// Whether the day or the month comes first in all dates. With unknown, a column that proves
    /// no order stays text
    #[arg(long, value_name = "ORDER", value_parser = ["dmy", "mdy", "unknown"])]
    pub(super) date_order: Option<String>,
    /// Write bad records into the folder rejected/NAME, and load the others
    #[arg(long)]
    pub(super) dead_letters: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Action {
    Skip,
    Load,
}

pub(super) const SEPARATORS: [(&str, char); 5] = [
    ("comma", ','),
    ("semicolon", ';'),
    ("tab", '\t'),
    ("pipe", '|'),
    ("space", ' '),
];

/// Parses the name of a separator, or the character itself.
fn separator(text: &str) -> Result<char, &'static str> {
    let is_meant =
        |(name, character): &(&str, char)| text == *name || text.chars().eq([*character]);
    let found = SEPARATORS.into_iter().find(is_meant);
    found
        .map(|(_, character)| character)
        .ok_or("write comma, semicolon, tab, pipe or space")
}

/// A flag as a shell needs it. Only the pattern of `--members` can have special characters.
fn quoted(flag: &str) -> String {
    match flag.strip_prefix("--members ") {
        Some(pattern) => format!("--members='{}'", pattern.replace('\'', r"'\''")),
        None => flag.to_owned(),
    }
}

/// Whether a user can see questions, and answer them.
pub(super) fn has_terminal() -> bool {
    io::stdin().is_terminal() && io::stderr().is_terminal()
}

/// A question, with the lines of the file that it is about.
pub(super) struct Question {
    text: String,
    /// Each reading: its flags, each with its value after a space, and what it means.
    choices: Vec<(Vec<String>, String)>,
}

impl Question {
    pub(super) fn new(what: &str, lines: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        let mut text = what.replace(char::is_control, " ");
        let mut lines = lines
            .into_iter()
            .filter(|line| !line.as_ref().trim().is_empty());
        for line in lines.by_ref().take(SHOWN_LINES) {
            text += &format!("\n    | {}", shorten(line.as_ref(), SHOWN_CHARACTERS));
        }
        if let more @ 1.. = lines.count() {
            text += &format!("\n    and {more} more");
        }
        Self {
            text,
            choices: Vec::new(),
        }
    }

    #[must_use]
    pub(super) fn choice(mut self, flags: &[&str], meaning: impl Into<String>) -> Self {
        let flags = flags.iter().map(ToString::to_string);
        self.choices.push((flags.collect(), meaning.into()));
        self
    }

    /// The question for text that is not UTF-8, with the encoding in which the rest of the file can
    /// be examined meanwhile. Each choice shows the line in its encoding.
    pub(super) fn about_encoding(text: &[u8]) -> Option<(Self, &'static str)> {
        let is_invalid =
            |line: &&[u8]| str::from_utf8(line).is_err_and(|it| it.error_len().is_some());
        let mut lines = text.split_inclusive(|byte| matches!(byte, b'\n' | b'\r'));
        let (line, names) = match text {
            _ if !has_wide_start(text) => (lines.find(is_invalid)?, ENCODINGS.as_slice()),
            [0, ..] => (text.get(..text.len() & !1)?, ["utf-16be"].as_slice()),
            _ => (text.get(..text.len() & !1)?, ["utf-16le"].as_slice()),
        };
        let what = "The text is not UTF-8. In which encoding does this line read correctly? \
                    `--encoding` also accepts other names.";
        let mut question = Self::new(what, [excerpt(line)]);
        for name in names {
            let decoded = Encoding::named(name)?.to_utf8(line);
            if str::from_utf8(&decoded).is_ok() {
                question = question.choice(&[&format!("--encoding {name}")], excerpt(&decoded));
            }
        }
        let damaged = ["--encoding utf-8", "--dead-letters"];
        let meaning = "the file is UTF-8, and such damaged lines become dead letters";
        Some((question.choice(&damaged, meaning), names.first()?))
    }

    /// The question for records that cannot be loaded, which `description` describes.
    pub(super) fn about_bad_records(description: &str) -> Self {
        let what = format!("{description}. Correct the source, or keep such records apart:");
        let meaning = "bad records go to a folder, and the others are loaded";
        Self::new(&what, [""]).choice(&["--dead-letters"], meaning)
    }

    /// The question and its choices, each with its number if it `is_numbered`.
    fn show(&self, is_numbered: bool) -> String {
        let flags =
            |answers: &[String]| Vec::from_iter(answers.iter().map(|it| quoted(it))).join(" ");
        let widths = self
            .choices
            .iter()
            .map(|(answers, _)| flags(answers).chars().count());
        let width = widths.max().unwrap_or_default();
        let mut text = self.text.clone();
        for (number, (answers, meaning)) in (1..).zip(&self.choices) {
            let number = if is_numbered {
                format!("{number}) ")
            } else {
                String::new()
            };
            let line = format!("  {number}{:width$}  {meaning}", flags(answers));
            text += &format!("\n{}", line.replace(char::is_control, " "));
        }
        text
    }

    /// Asks until the user types the number of a choice. Returns `None` if the user gives up.
    fn ask(&self) -> Option<Vec<String>> {
        writeln!(io::stderr(), "\n{}", self.show(true)).ok()?;
        loop {
            write!(io::stderr(), "Type a number, or nothing to stop: ").ok()?;
            let typed = io::stdin()
                .lines()
                .next()?
                .ok()
                .filter(|it| !it.trim().is_empty())?;
            let index = typed
                .trim()
                .parse::<usize>()
                .ok()
                .and_then(|it| it.checked_sub(1));
            if let Some((answers, _)) = index.and_then(|index| self.choices.get(index)) {
                return Some(answers.clone());
            }
        }
    }
}

/// Why an inference has no result.
pub(super) enum Undecided {
    Questions(Vec<Question>),
    Error(SourceError),
}

impl From<SourceError> for Undecided {
    fn from(error: SourceError) -> Self {
        Self::Error(error)
    }
}

impl Answers {
    /// Parses flags as the command line does, so that a typed answer means what its flags mean.
    fn store(&mut self, flags: &[String]) -> Result<(), clap::Error> {
        let kept = self.dead_letters.then(|| "--dead-letters".to_owned());
        let flags = flags.iter().map(|flag| flag.replacen(' ', "=", 1));
        let command = Self::augment_args(Command::new("init").no_binary_name(true));
        self.update_from_arg_matches(&command.try_get_matches_from(flags.chain(kept))?)
    }

    /// Asks the questions on the terminal, and stores the answers. Fails without a terminal.
    pub(super) fn ask(&mut self, questions: &[Question]) -> Result<(), Failure> {
        if has_terminal()
            && let Some(chosen) = questions
                .iter()
                .map(Question::ask)
                .collect::<Option<Vec<_>>>()
            && self.store(&chosen.concat()).is_ok()
        {
            return Ok(());
        }
        let shown = Vec::from_iter(questions.iter().map(|question| question.show(false)));
        Err(Failure::Coded {
            code: code::INIT_QUESTION,
            message: format!(
                "Weir cannot tell how to read the source. Run the command again, with the flags of \
                 one choice for each question.\n\n{}",
                shown.join("\n\n")
            ),
            exit: Exit::NotPossible,
        })
    }
}
