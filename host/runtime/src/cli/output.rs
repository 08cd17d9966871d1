//! Prints the data, messages and errors of commands, and hides the known secrets in them.

use std::io::{self, IsTerminal, Write};
use std::sync::OnceLock;

use serde_json::{Value, json};
use tracing::Level;
use weir_config::Report;
use weir_protocol::Code;
use weir_records::secrets::hide;

use super::Failure;
use crate::error::{Exit, code};
use crate::telemetry::{self, LogFormat};

/// The first error of a write to stdout.
static STDOUT_ERROR: OnceLock<io::Error> = OnceLock::new();

/// Prints a command's data to stdout, and its messages to stderr.
#[derive(Clone, Copy, Debug)]
pub(super) struct Output {
    /// Whether data and errors are printed as JSON, as `--json` asks.
    pub(super) json: bool,
    /// The format of the log. Messages share stderr with the log, so they follow its format.
    pub(super) log_format: LogFormat,
}

impl Output {
    /// Prints a line of data to stdout, with known secrets hidden.
    pub(super) fn data(self, text: &str) {
        self.records(&hide(text));
    }

    /// Prints a JSON value as one line of data.
    pub(super) fn value(self, value: &Value) {
        self.data(&value.to_string());
    }

    /// Reports what a command has done: as `value` with `--json`, and otherwise as `message`.
    pub(super) fn result(self, value: &Value, message: &str) {
        if self.json {
            self.value(value);
        } else {
            self.tell(message);
        }
    }

    /// Prints a line to stdout without hiding secrets. This is for the user's own records, which
    /// must be shown as they are.
    pub(super) fn records(self, text: &str) {
        if let Err(error) =
            writeln!(io::stdout().lock(), "{text}").and_then(|()| io::stdout().flush())
        {
            STDOUT_ERROR.get_or_init(|| error);
        }
    }

    /// Turns a success into a failure if the command's data was not written.
    pub(super) fn finish(self, exit: Exit) -> Exit {
        // A broken pipe is no error: the reader, as in `weir epochs orders | head`, has seen
        // enough.
        let Some(error) = STDOUT_ERROR
            .get()
            .filter(|error| error.kind() != io::ErrorKind::BrokenPipe)
        else {
            return exit;
        };
        self.error(
            code::INTERNAL,
            &format!("the output is incomplete: {error}"),
        );
        if exit == Exit::Done {
            Exit::Internal
        } else {
            exit
        }
    }

    /// Prints a message for people to stderr, with known secrets hidden.
    pub(super) fn tell(self, text: &str) {
        match self.log_format {
            LogFormat::Text => to_stderr(text),
            LogFormat::Json => log_json(Level::INFO, json!({ "message": text })),
        }
    }

    /// Prints a coded error to stderr, with known secrets hidden.
    pub(super) fn error(self, code: Code, message: &str) {
        match self.log_format {
            LogFormat::Text => to_stderr(&format!("error[{code}]: {message}")),
            LogFormat::Json => log_json(Level::ERROR, json!({ "code": code, "message": message })),
        }
    }

    /// Prints the error and returns its exit code.
    pub(super) fn failure(self, failure: &Failure) -> Exit {
        match failure {
            Failure::Config(report) => {
                self.report(report);
                Exit::ConfigRefused
            }
            Failure::Coded {
                code,
                message,
                exit,
            } => {
                if self.json {
                    self.value(&json!({ "code": code, "message": message, "exit": exit.number() }));
                } else {
                    self.error(*code, message);
                }
                *exit
            }
        }
    }

    fn report(self, report: &Report) {
        if self.json {
            self.value(&report.json());
        } else if self.log_format == LogFormat::Json {
            let file = report.json().get("file").cloned().unwrap_or_default();
            for error in report.errors() {
                let mut fields = json!(error);
                if let Some(fields) = fields.as_object_mut() {
                    fields.insert("file".to_owned(), file.clone());
                }
                log_json(Level::ERROR, fields);
            }
        } else if io::stderr().is_terminal() {
            self.tell(report.fancy().trim_end());
        } else {
            self.tell(report.plain().trim_end());
        }
    }
}

fn to_stderr(text: &str) {
    let _ = writeln!(io::stderr().lock(), "{}", hide(text));
}

/// Prints an object as a line of the JSON log. The log's filter does not apply, because a command's
/// result must appear at every level.
fn log_json(level: Level, mut fields: Value) {
    if let Some(fields) = fields.as_object_mut() {
        fields.insert("timestamp".to_owned(), telemetry::timestamp().into());
        fields.insert("level".to_owned(), level.as_str().into());
        fields.insert("target".to_owned(), "weir".into());
    }
    to_stderr(&fields.to_string());
}

/// An indented line with a label and a record's text. Control characters are escaped, so that a
/// record cannot change the terminal.
pub(super) fn labelled(label: &str, width: usize, text: Option<&str>) -> String {
    let mut line = format!("  {label:<width$}  ");
    for character in text.unwrap_or("(null record)").chars() {
        if character.is_control() {
            line.extend(character.escape_default())
        } else {
            line.push(character)
        }
    }
    line
}

/// Lays out rows in columns under a header. Numbers are right-aligned.
pub(super) fn table(header: &[&str], rows: &[Vec<String>]) -> String {
    let width = |column: usize| {
        let cells = rows
            .iter()
            .filter_map(|row| row.get(column))
            .map(|cell| cell.chars().count());
        cells
            .chain(header.get(column).map(|title| title.chars().count()))
            .max()
            .unwrap_or_default()
    };
    let numeric = |column: usize| {
        !rows.is_empty()
            && rows
                .iter()
                .filter_map(|row| row.get(column))
                .all(|cell| cell.bytes().all(|b| b.is_ascii_digit() || b == b'_'))
    };
    let line = |cells: Vec<&str>| {
        let padded = cells.iter().enumerate().map(|(column, cell)| {
            let width = width(column);
            if numeric(column) {
                format!("{cell:>width$}")
            } else {
                format!("{cell:<width$}")
            }
        });
        padded.collect::<Vec<_>>().join("  ").trim_end().to_owned()
    };
    let mut lines = vec![line(header.to_vec())];
    lines.extend(
        rows.iter()
            .map(|row| line(row.iter().map(String::as_str).collect())),
    );
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_line_up_and_numbers_stand_to_the_right() {
        let rows = vec![
            vec!["1".to_owned(), "a".to_owned(), "x".to_owned()],
            vec!["1_000".to_owned(), "long".to_owned(), String::new()],
        ];
        assert_eq!(
            table(&["N", "WORD", "END"], &rows),
            "    N  WORD  END\n    1  a     x\n1_000  long"
        );
    }
}
