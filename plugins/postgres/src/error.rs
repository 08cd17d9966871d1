//! Classifies the server's errors by SQLSTATE (appendix A of PostgreSQL's manual).

use fallible_iterator::FallibleIterator;
use postgres_protocol::message::backend::ErrorFields;
use weir_sdk::{Error, ErrorKind};

/// An upsert has two rows whose keys the table considers equal.
const SAME_KEY: &str = "21000";
const SEQUENCE_ENDED: &str = "2200H";
const BAD_SPELLING: &str = "22P02";
pub(crate) const UNIQUE_VIOLATION: &str = "23505";
pub(crate) const NO_PRIVILEGE: &str = "42501";
pub(crate) const UNDEFINED_OBJECT: &str = "42704";
pub(crate) const GENERATED_ALWAYS: &str = "428C9";
/// The key of an upsert has no unique index.
pub(crate) const NO_SUCH_KEY: &str = "42P10";
/// Another session is ending the prepared transaction.
pub(crate) const BUSY: &str = "55000";
pub(crate) const LOCK_TIMEOUT: &str = "55P03";
pub(crate) const DEADLOCK: &str = "40P01";

const RESPELL: &str = "; a `map` step can convert other formats, and the `null` option of a CSV \
                       source sets the text that means NULL. If the value is right, change the \
                       type of the column, in `types` too";

#[derive(Default)]
pub(crate) struct ServerError {
    pub(crate) code: String,
    /// The message, its detail and its hint.
    pub(crate) words: String,
    /// The call stack, with the outermost call in the last line.
    context: String,
    /// Whether the error comes from `RAISE`, which may use any code.
    raised: bool,
    /// Whether the server closes the connection after this error.
    pub(crate) fatal: bool,
}

impl ServerError {
    pub(crate) fn new(mut fields: ErrorFields<'_>) -> Self {
        let mut error = Self::default();
        while let Ok(Some(field)) = fields.next() {
            let value = String::from_utf8_lossy(field.value_bytes()).into_owned();
            match field.type_() {
                b'C' => error.code = value,
                b'M' => error.words.insert_str(0, &value),
                b'D' | b'H' => error.words += &format!(": {}", value.trim_end_matches('.')),
                b'W' => error.context = value,
                b'R' => error.raised = value == "exec_stmt_raise",
                b'S' | b'V' => error.fatal |= value == "FATAL" || value == "PANIC",
                _ => {}
            }
        }
        error
    }

    fn is_in(&self, prefixes: &[&str]) -> bool {
        prefixes.iter().any(|prefix| self.code.starts_with(prefix))
    }

    fn is_temporary(&self) -> bool {
        self.is_in(&["08", "25006", "25P03", "40", "53", "55", "57", "58", "XX"])
    }

    /// Whether the server would refuse the same statement again. The code of [`BUSY`] counts,
    /// because the server also uses it for a table without a replica identity.
    pub(crate) fn is_about_the_statement(&self) -> bool {
        self.code == BUSY || !self.is_temporary()
    }

    /// Whether a row of a COPY caused the error.
    pub(crate) fn blames_a_row(&self) -> bool {
        // Types such as `tsvector` report bad input as a syntax error.
        let bad_syntax = self.code == "42601" && self.context.starts_with("COPY ");
        self.is_in(&["22", "23", "54", "P0"]) || bad_syntax || (self.raised && !self.is_temporary())
    }

    /// Whether a row caused the error while a staged commit moved it into the target.
    pub(crate) fn blames_a_staged_row(&self) -> bool {
        self.code == SAME_KEY || (self.blames_a_row() && self.code != SEQUENCE_ENDED)
    }

    /// Outside a COPY, only a function, such as a trigger's, leaves a call stack.
    pub(crate) fn is_from_a_function(&self) -> bool {
        !self.context.is_empty()
    }

    /// Splits `COPY t, line 3, column c: "x"` into 3 and the rest. The server may translate the
    /// words.
    fn place(&self, table: &str) -> Option<(usize, &str)> {
        let (_, rest) = self.context.split_once(&format!("COPY {table}"))?;
        let rest = rest.trim_start_matches(|c: char| !c.is_ascii_digit());
        let (line, rest) = rest.split_at(rest.bytes().take_while(u8::is_ascii_digit).count());
        Some((line.parse().ok()?, rest))
    }

    /// The row of the COPY that caused the error, counted from 1.
    pub(crate) fn line(&self, table: &str) -> Option<usize> {
        self.place(table).map(|(line, _)| line)
    }

    /// The reason for a dead letter. It leaves out the COPY's line, which means nothing to the
    /// user.
    pub(crate) fn reason(&self, table: &str) -> String {
        let column = self
            .place(table)
            .and_then(|(_, rest)| rest.strip_prefix(", ")?.split_inclusive(": ").next());
        let advice = if self.code == BAD_SPELLING {
            RESPELL
        } else {
            ""
        };
        format!(
            "{}{} ({}){advice}",
            column.unwrap_or_default(),
            self.words,
            self.code
        )
    }
}

impl From<ServerError> for Error {
    fn from(error: ServerError) -> Self {
        Self::new(
            if error.is_temporary() {
                ErrorKind::Unavailable
            } else {
                ErrorKind::Refused
            },
            error.words,
        )
        .with_code(error.code)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error(code: &str, context: &str) -> ServerError {
        ServerError {
            code: code.into(),
            context: context.into(),
            words: "bad".into(),
            ..ServerError::default()
        }
    }

    #[test]
    fn the_line_is_that_of_the_copy() {
        assert_eq!(
            error("", "function f() line 3 at RAISE\nCOPY t2, Zeile 17: »9«").line("t2"),
            Some(17)
        );
        assert_eq!(error("", "function f() line 3 at RAISE").line("t2"), None);
        assert!(error(BAD_SPELLING, "").reason("t").contains("`map` step"));
        assert_eq!(
            error("22003", "COPY t, line 1, column c: \"9\"").reason("t"),
            "column c: bad (22003)"
        );
    }

    #[test]
    fn trouble_of_the_server_makes_no_dead_letter() {
        for code in ["53100", "57014", LOCK_TIMEOUT, DEADLOCK, NO_PRIVILEGE] {
            assert!(!error(code, "COPY t, line 1").blames_a_row(), "{code}");
        }
        assert!(error("23503", "").blames_a_row());
    }
}
