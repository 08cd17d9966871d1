//! Logs. They go to stderr, one line each, and share the terminal with the progress display.
//!
//! `error` means that a pipeline or the host stops. `warn` marks a retry, or a problem that needs
//! attention. `info` covers starts, stops and recoveries, and `debug` covers epochs, batches and
//! calls. Plugin output has the target `weir::plugin`.

use std::io::{self, IsTerminal, Write};

use clap::ValueEnum;
use indicatif::MultiProgress;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime as _, SystemTime};
use weir_records::secrets::hide;

/// The environment variable with the log filter. `--log` overrides it.
pub const LOG_VARIABLE: &str = "WEIR_LOG";

/// A directive that silences one module of Wasmtime. At the level `debug`, that module prints
/// everything that a plugin writes to a TLS connection, including credentials.
const NEVER_LOGGED: &str = "wasmtime_wasi::p2::write_stream=off";

/// The format of log lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum LogFormat {
    /// Readable text.
    #[default]
    Text,
    /// One JSON object per line.
    Json,
}

/// The log filter and format.
#[derive(Clone, Debug)]
pub struct LogOptions {
    /// A level, or directives such as `info,weir::plugin=debug`.
    pub filter: String,
    /// Whether lines are written as text or as JSON.
    pub format: LogFormat,
}

/// Starts logging; call this once per process. Log lines suspend the progress bars of `display`, so
/// that they do not garble them. If the filter is invalid, the error names the bad directive.
pub fn start(options: &LogOptions, display: &MultiProgress) -> Result<(), String> {
    let filter = EnvFilter::try_new(&options.filter)
        .and_then(|filter| Ok(filter.add_directive(NEVER_LOGGED.parse()?)))
        .map_err(|error| format!("`{}` is not a valid log filter: {error}", options.filter))?;
    let writer = StderrWriter {
        display: display.clone(),
    };
    let colours = io::stderr().is_terminal()
        && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
    let lines = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(writer)
        .with_ansi(colours);
    let started = match options.format {
        LogFormat::Text => lines.try_init(),
        LogFormat::Json => lines.json().flatten_event(true).try_init(),
    };
    started.map_err(|error| format!("cannot start logging: {error}"))
}

/// The current time, in the format of the log's timestamps.
pub(crate) fn timestamp() -> String {
    let mut text = String::new();
    // Writing into a string cannot fail.
    let _ = SystemTime.format_time(&mut Writer::new(&mut text));
    text
}

/// Writes to stderr with the progress display suspended. It ignores errors, because the subscriber
/// would report them on stderr and panic. A full disk or a closed pipe must not stop a pipeline.
#[derive(Clone, Debug)]
struct StderrWriter {
    display: MultiProgress,
}

impl Write for StderrWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // The subscriber writes each line in one piece.
        let line = String::from_utf8_lossy(bytes);
        let _ = self
            .display
            .suspend(|| io::stderr().lock().write_all(hide(&line).as_bytes()));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        let _ = io::stderr().flush();
        Ok(())
    }
}

impl<'a> MakeWriter<'a> for StderrWriter {
    type Writer = Self;

    fn make_writer(&'a self) -> Self {
        self.clone()
    }
}
