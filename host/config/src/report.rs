//! Collects the errors of a configuration, each with its location and a fix, and formats them for a
//! log, a terminal or JSON.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use miette::{Diagnostic, GraphicalReportHandler, LabeledSpan, NamedSource, Severity, SourceCode};
use serde::Serialize;
use weir_protocol::Code;

use crate::node::{FileLocation, PathSegment, path_text};
use crate::passwords::masked;

/// One error in a configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ConfigError {
    /// The error code, which `weir explain` describes.
    pub code: Code,
    /// The problem, in one sentence.
    pub message: String,
    /// What the user can do to fix the problem.
    pub help: String,
    /// Where in the file the error is. `None` for an error without a location, such as an
    /// unreadable file.
    #[serde(flatten)]
    pub(crate) location: Option<FileLocation>,
    /// The path of keys to the value, such as `pipelines.orders.lanes`; empty for the file itself.
    pub path: String,
}

impl ConfigError {
    /// An error of the whole file, without a location.
    pub(crate) fn new(code: Code, message: impl Into<String>, help: impl Into<String>) -> Self {
        Self {
            code,
            message: message.into(),
            help: help.into(),
            location: None,
            path: String::new(),
        }
    }

    /// The same error for the value at `path`, with `location` as the text to underline.
    pub(crate) fn at(
        self,
        location: impl Into<Option<FileLocation>>,
        path: &[PathSegment],
    ) -> Self {
        Self {
            location: location.into(),
            path: path_text(path),
            ..self
        }
    }
}

/// All errors of a configuration file, in file order. There is at least one.
#[derive(Clone, Debug)]
pub struct Report {
    file: PathBuf,
    text: String,
    errors: Vec<ConfigError>,
}

impl Report {
    /// Sorts the errors, removes duplicates, and masks the passwords in `text`, the file's
    /// contents.
    pub(crate) fn new(file: &Path, text: &str, mut errors: Vec<ConfigError>) -> Self {
        errors.sort_by_key(|it| {
            (
                it.location,
                it.path.clone(),
                it.code.text,
                it.message.clone(),
            )
        });
        // The copies of a pipeline with `each` have the same errors at the same locations.
        let mut seen = BTreeSet::new();
        errors.retain(|error| {
            seen.insert((
                error.location,
                error.code.text,
                error.message.clone(),
                error.help.clone(),
            ))
        });
        for error in &mut errors {
            error.path = masked(&error.path);
        }
        Self {
            file: file.to_owned(),
            text: masked(text),
            errors,
        }
    }

    /// The errors, in file order.
    pub fn errors(&self) -> &[ConfigError] {
        &self.errors
    }

    /// Formats each error for a log as `file:line:column: error[code]: message`, with the help
    /// below it.
    pub fn plain(&self) -> String {
        let mut out = String::new();
        for error in &self.errors {
            let _ = match error.location {
                Some(location) => write!(
                    out,
                    "{}:{}:{}: ",
                    self.file.display(),
                    location.line,
                    location.column
                ),
                None => write!(out, "{}: ", self.file.display()),
            };
            let _ = writeln!(out, "error[{}]: {}", error.code, error.message);
            let _ = writeln!(out, "  help: {}", error.help.replace('\n', "\n        "));
        }
        let _ = writeln!(out, "{}", self.summary());
        out
    }

    /// Formats the errors for a terminal, with marked excerpts of the file.
    pub fn fancy(&self) -> String {
        let handler = GraphicalReportHandler::new();
        let source = NamedSource::new(self.file.display().to_string(), self.text.clone())
            .with_language("yaml");
        let mut out = String::new();
        for error in &self.errors {
            let diagnostic = ErrorDiagnostic {
                error,
                file: &source,
            };
            if handler.render_report(&mut out, &diagnostic).is_err() {
                // Rendering into a string fails only if a span lies outside the text; the plain
                // form needs no span.
                return self.plain();
            }
            out.push('\n');
        }
        let _ = writeln!(out, "{}", self.summary());
        out
    }

    /// Formats the errors for `--json`.
    pub fn json(&self) -> serde_json::Value {
        serde_json::json!({ "file": self.file, "errors": self.errors })
    }

    fn summary(&self) -> String {
        let count = self.errors.len();
        let errors = if count == 1 {
            "1 error"
        } else {
            &format!("{count} errors")
        };
        format!("{errors}. Nothing was opened. `weir explain CODE` says more about an error.")
    }
}

/// An error together with the text of its file, in the form that miette renders.
#[derive(Debug, thiserror::Error)]
#[error("{}", error.message)]
struct ErrorDiagnostic<'a> {
    error: &'a ConfigError,
    file: &'a NamedSource<String>,
}

impl Diagnostic for ErrorDiagnostic<'_> {
    fn code<'a>(&'a self) -> Option<Box<dyn std::fmt::Display + 'a>> {
        Some(Box::new(self.error.code))
    }

    fn severity(&self) -> Option<Severity> {
        Some(Severity::Error)
    }

    fn help<'a>(&'a self) -> Option<Box<dyn std::fmt::Display + 'a>> {
        Some(Box::new(&self.error.help))
    }

    fn source_code(&self) -> Option<&dyn SourceCode> {
        self.error.location.map(|_| self.file as &dyn SourceCode)
    }

    fn labels(&self) -> Option<Box<dyn Iterator<Item = LabeledSpan> + '_>> {
        let location = self.error.location?;
        Some(Box::new(std::iter::once(LabeledSpan::underline((
            location.offset,
            location.length,
        )))))
    }
}
