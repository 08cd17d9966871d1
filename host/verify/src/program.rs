//! Runs the user's commands, such as `count` and `read`.

use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Command;
use weir_protocol::Code;
use weir_records::text::clean_line;

use crate::answer::SuiteError;
use crate::contents::LineCounts;

/// The timeout of a command.
const LIMIT: Duration = Duration::from_secs(60);
/// How much of a command's output a message shows, in bytes.
const SHOWN_BYTES: usize = 2048;
/// The size of the read buffer, which equals the capacity of a pipe on Linux.
const BUFFER_BYTES: usize = 64 * 1024;

/// One of the user's commands, with its working folder and the error code for its failures.
#[derive(Clone, Debug)]
pub(crate) struct UserCommand {
    command: Vec<String>,
    folder: PathBuf,
    code: Code,
}

impl UserCommand {
    /// Returns `None` if `command` is empty, which means that the user has configured none.
    pub(crate) fn new(command: &[String], folder: &Path, code: Code) -> Option<Self> {
        (!command.is_empty()).then(|| Self {
            command: command.to_vec(),
            folder: folder.to_owned(),
            code,
        })
    }

    /// Runs the command, and parses its output as a number of records.
    pub(crate) async fn number(&self) -> Result<u64, SuiteError> {
        let mut printed = Vec::new();
        self.run(|line| printed.extend_from_slice(line)).await?;
        let number = String::from_utf8_lossy(&printed).trim().parse();
        number.map_err(|_| {
            self.error(&format!(
                "printed `{}`, which is not a number of records",
                shown(&printed)
            ))
        })
    }

    /// Runs the command, and collects the lines that it prints.
    pub(crate) async fn lines(&self) -> Result<LineCounts, SuiteError> {
        let mut lines = LineCounts::default();
        self.run(|line| lines.add(line.strip_suffix(b"\n").unwrap_or(line)))
            .await?;
        Ok(lines)
    }

    /// Runs the command for its effect.
    pub(crate) async fn execute(&self) -> Result<(), SuiteError> {
        self.run(|_| {}).await
    }

    /// Runs the command, and passes each line to `take` as it arrives, because a target can hold
    /// more than fits into memory.
    async fn run(&self, mut take: impl FnMut(&[u8])) -> Result<(), SuiteError> {
        let mut words = self.command.iter();
        let mut command = Command::new(words.next().map(String::as_str).unwrap_or_default());
        command
            .args(words)
            .current_dir(&self.folder)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let mut child = command
            .kill_on_drop(true)
            .spawn()
            .map_err(|error| self.error(&format!("cannot be started: {error}")))?;
        let stdout = child.stdout.take();
        let reading = async {
            let Some(stdout) = stdout else { return Ok(()) };
            let mut stdout = BufReader::with_capacity(BUFFER_BYTES, stdout);
            let mut line = Vec::new();
            while stdout.read_until(b'\n', &mut line).await? > 0 {
                take(&line);
                line.clear();
            }
            Ok(())
        };
        let finished = async { tokio::try_join!(reading, child.wait_with_output()) };
        match tokio::time::timeout(LIMIT, finished).await {
            Ok(Ok(((), output))) if output.status.success() => Ok(()),
            Ok(Ok(((), output))) => Err(self.error(&format!(
                "ended with {}: {}\n  help: it must succeed even if the target is empty",
                output.status,
                shown(&output.stderr)
            ))),
            Ok(Err(error)) => Err(self.error(&format!("has output that cannot be read: {error}"))),
            Err(_) => Err(self.error(&format!("has not ended after {} s", LIMIT.as_secs()))),
        }
    }

    fn error(&self, what: &str) -> SuiteError {
        SuiteError {
            code: self.code,
            message: format!("the command `{self}` {what}"),
        }
    }
}

impl fmt::Display for UserCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.command.join(" "))
    }
}

/// Shortens a command's output for a message. Secrets are masked first, because the cut could leave
/// a part of one.
fn shown(output: &[u8]) -> String {
    clean_line(
        weir_records::secrets::hide(&String::from_utf8_lossy(output)).trim(),
        SHOWN_BYTES,
    )
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;
    use crate::codes;

    fn program(command: &[&str]) -> Option<UserCommand> {
        UserCommand::new(
            &command.iter().map(ToString::to_string).collect::<Vec<_>>(),
            Path::new("/"),
            codes::VERIFY_COUNT,
        )
    }

    #[tokio::test]
    async fn a_command_that_prints_no_number_or_fails_is_told_with_its_words() {
        let count = async |script: &str| {
            program(&["sh", "-c", script])
                .unwrap()
                .number()
                .await
                .map_err(|error| error.message)
        };
        assert_eq!(count("echo ' 12 '").await, Ok(12));
        assert!(
            count("echo many")
                .await
                .unwrap_err()
                .contains("printed `many`")
        );
        assert!(
            count("echo 1; echo 2")
                .await
                .unwrap_err()
                .contains("printed `1 2`")
        );
        assert!(
            count("echo down >&2; exit 3")
                .await
                .unwrap_err()
                .contains("exit status: 3: down")
        );
        assert!(
            program(&["/nonexistent/count"])
                .unwrap()
                .number()
                .await
                .unwrap_err()
                .message
                .contains("cannot be started")
        );
        assert!(program(&[]).is_none());
    }

    #[tokio::test]
    async fn the_last_line_needs_no_line_feed() {
        let printed = program(&["printf", "a\\nb\\na"])
            .unwrap()
            .lines()
            .await
            .unwrap();
        assert_eq!(printed, LineCounts::of(&["a", "a", "b"]));
    }
}
