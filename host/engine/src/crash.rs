//! Finds the place and the cause of a crash in the lines that a plugin writes before it traps.
//!
//! It reads each line as it passes, because a Go stack trace can be longer than the lines that the
//! log keeps. It knows Rust and Go panics, C's `assert`, and Python's tracebacks.

/// What a plugin's runtime said about a crash.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Crash {
    /// `FILE:LINE`, in the author's code if the report shows it.
    pub(crate) place: Option<String>,
    pub(crate) words: String,
}

/// Reads the lines of one call.
#[derive(Debug, Default)]
pub(crate) struct CrashReader(Option<(Crash, Next)>);

/// The line that continues a report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Next {
    Nothing,
    RustMessage,
    GoFunction,
    /// `is_main`: the function is in the package `main`, which is the author's.
    GoFile {
        is_main: bool,
    },
    PythonFrame,
    /// Python's runtime panics after the traceback. That panic is not the cause.
    PythonPanic,
}

impl CrashReader {
    pub(crate) fn read(&mut self, line: &str) {
        let follows_traceback = matches!(self.0, Some((_, Next::PythonPanic)));
        match (first_line(line), &mut self.0) {
            (Some((_, Next::RustMessage)), _) if follows_traceback => {}
            (_, Some((crash, next @ Next::RustMessage))) | (None, Some((crash, next))) => {
                *next = continued(crash, *next, line)
            }
            (Some(report), _) => self.0 = Some(report),
            (None, None) => {}
        }
    }

    /// The newest report since the last call.
    pub(crate) fn take(&mut self) -> Option<Crash> {
        self.0.take().map(|(crash, _)| crash)
    }
}

/// The report that begins with this line.
fn first_line(line: &str) -> Option<(Crash, Next)> {
    let report = |place: Option<String>, words: &str, next| {
        Some((
            Crash {
                place,
                words: words.to_owned(),
            },
            next,
        ))
    };
    if line.starts_with("thread '") {
        let (_, place) = line.split_once(" panicked at ")?;
        report(
            Some(place.strip_suffix(':')?.to_owned()),
            "a panic",
            Next::RustMessage,
        )
    } else if line.starts_with("panic: ") || line.starts_with("fatal error: ") {
        report(None, line, Next::GoFunction)
    } else if line.starts_with("Assertion failed: ") {
        // `Assertion failed: CONDITION (FILE: FUNCTION: LINE)`
        let (rest, number) = line.strip_suffix(')')?.rsplit_once(": ")?;
        let (words, file) = rest.rsplit_once(": ")?.0.rsplit_once(" (")?;
        report(Some(format!("{file}:{number}")), words, Next::Nothing)
    } else if line == "Traceback (most recent call last):" {
        report(None, "an exception", Next::PythonFrame)
    } else {
        None
    }
}

/// Adds a line to a report.
fn continued(crash: &mut Crash, next: Next, line: &str) -> Next {
    match next {
        Next::Nothing | Next::PythonPanic => next,
        Next::RustMessage => {
            line.clone_into(&mut crash.words);
            Next::Nothing
        }
        // An empty line ends the stack of the goroutine that panicked.
        Next::GoFunction if line.is_empty() && crash.place.is_some() => Next::Nothing,
        Next::GoFunction
            if !line.ends_with(')')
                || ["panic(", "runtime.", "internal/"]
                    .iter()
                    .any(|own| line.starts_with(own)) =>
        {
            next
        }
        Next::GoFunction => Next::GoFile {
            is_main: line.starts_with("main."),
        },
        Next::GoFile { is_main } => {
            let Some(file) = line
                .strip_prefix('\t')
                .and_then(|file| file.split(" +0x").next())
            else {
                return Next::GoFunction;
            };
            if is_main || crash.place.is_none() {
                crash.place = Some(file.to_owned());
            }
            if is_main {
                Next::Nothing
            } else {
                Next::GoFunction
            }
        }
        Next::PythonFrame if line.starts_with(' ') => {
            if let Some((file, rest)) = line
                .strip_prefix("  File \"")
                .and_then(|rest| rest.split_once("\", line "))
            {
                crash.place = Some(format!("{file}:{}", rest.split(',').next().unwrap_or(rest)));
            }
            next
        }
        Next::PythonFrame => {
            line.clone_into(&mut crash.words);
            Next::PythonPanic
        }
    }
}

#[cfg(test)]
mod tests {
    use super::CrashReader;

    fn found(log: &str) -> Option<String> {
        let mut reader = CrashReader::default();
        log.lines().for_each(|line| reader.read(line));
        reader
            .take()
            .map(|crash| format!("{} | {}", crash.place.unwrap_or_default(), crash.words))
    }

    #[test]
    fn a_rust_panic_and_a_c_assertion_name_their_line() {
        let rust = "opened\n\nthread '<unnamed>' (1) panicked at src/lib.rs:31:9:\npanic: no \
                    key\nnote: run with `RUST_BACKTRACE=1`";
        assert_eq!(
            found(rust).as_deref(),
            Some("src/lib.rs:31:9 | panic: no key")
        );
        let c = "Assertion failed: is_open(file) && (a ? b : c) (sink.c: stage: 42)";
        assert_eq!(
            found(c).as_deref(),
            Some("sink.c:42 | Assertion failed: is_open(file) && (a ? b : c)")
        );
    }

    #[test]
    fn a_go_panic_names_the_innermost_line_of_the_author() {
        let head = "panic: bad count\n\ngoroutine 17 [running, locked to thread]:\npanic({0x1, \
                    0x2})\n\t/go/src/runtime/panic.go:860 \
                    +0x1\nstrings.Repeat(...)\n\t/go/src/strings/strings.go:600\n";
        let own = "main.(*Sink).Stage(0x1)\n\t/my sink/sink.go:42 +0x1c\nmain.outer()\n\t/my \
                   sink/sink.go:7 +0x2\n";
        assert_eq!(
            found(&format!("{head}{own}")).as_deref(),
            Some("/my sink/sink.go:42 | panic: bad count")
        );
        let other = format!("{head}\ngoroutine 2 [sleep]:\n{own}");
        assert_eq!(
            found(&other).as_deref(),
            Some("/go/src/strings/strings.go:600 | panic: bad count")
        );
    }

    #[test]
    fn a_python_traceback_outranks_the_panic_of_its_runtime() {
        let log = "Traceback (most recent call last):\n  File \"/0/app.py\", line 9, in invoke\n    \
             write(batch)\n  File \"/0/sink.py\", line 12, in write\nKeyError: 'id'\n\nthread \
             '<unnamed>' panicked at runtime/src/lib.rs:1:1:\nthrew";
        assert_eq!(
            found(log).as_deref(),
            Some("/0/sink.py:12 | KeyError: 'id'")
        );
    }

    #[test]
    fn ordinary_lines_are_no_report() {
        assert_eq!(
            found("no panic: all is well\nthread 'a' started\nAssertion failed: cut off (sink"),
            None
        );
    }
}
