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
use weir_records::secrets::hide;

/// The environment variable with the log filter. `--log` overrides it.
pub const LOG_VARIABLE: &str = "WEIR_LOG";

/// At `debug`, this module prints all that a plugin writes to a TLS connection, logins included.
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
    /// Text or JSON.
    pub format: LogFormat,
}

/// Starts logging; call it once per process. Log lines suspend `display`, so that they do not
/// garble it. The error names the bad directive.
pub fn start(options: &LogOptions, display: &MultiProgress) -> Result<(), String> {
    let filter = EnvFilter::try_new(in_every_crate(&options.filter))
        .and_then(|filter| Ok(filter.add_directive(NEVER_LOGGED.parse()?)))
        .map_err(|error| format!("`{}` is not a valid log filter: {error}", options.filter))?;
    let writer = BesideProgress {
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

/// Users name a part of Weir as `weir::driver` or `weir::source::file`, whichever crate holds it.
/// This adds each such directive under that crate's name.
fn in_every_crate(filter: &str) -> String {
    // Each line also applies to the results of the lines above it.
    const MOVED: &[(&str, &str)] = &[
        ("weir::", "weir_pipeline::"),
        ("weir::source", "weir_sources"),
        ("weir::shutdown", "weir::signals"),
        ("weir::supervisor", "weir_pipeline::host"),
        (
            "weir_pipeline::driver::fill",
            "weir_pipeline::driver::lanes",
        ),
        (
            "weir::replay::letters",
            "weir_pipeline::dead_letters::again",
        ),
        ("weir_pipeline::replay", "weir_pipeline::reread"),
        ("weir_pipeline::changes", "weir_pipeline::reconfigured"),
        ("weir_pipeline::deferred=", "weir_pipeline::spools="),
        ("weir_pipeline::deferred::spools", "weir_pipeline::spools"),
        (
            "weir_pipeline::dead_letters=",
            "weir_pipeline::lane::letters=",
        ),
        (
            "weir_pipeline::dead_letters::prepare",
            "weir_pipeline::lane::letters",
        ),
        (
            "weir_sources::file::discover",
            "weir_sources::file::scan::discover",
        ),
        (
            "weir_sources::file::forget",
            "weir_sources::file::scan::forget",
        ),
        (
            "weir_sources::file::judge",
            "weir_sources::file::scan::known_files",
        ),
        (
            "weir_sources::file::newcomers",
            "weir_sources::file::scan::new_files",
        ),
        (
            "weir_sources::file::spots",
            "weir_sources::file::scan::found",
        ),
        (
            "weir_sources::file::watch",
            "weir_sources::file::scan::watch",
        ),
        (
            "weir_sources::file::reader",
            "weir_sources::file::read::reader",
        ),
        ("weir_sources::kafka::survey", "weir_sources::kafka::look"),
    ];
    const FLOORS: [&str; 7] = [
        "running", "recovery", "writing", "effects", "ports", "status", "base",
    ];
    let mut all: Vec<String> = filter.split(',').map(str::to_owned).collect();
    for (old, new) in MOVED {
        let added = all
            .iter()
            .filter_map(|directive| Some([new, directive.strip_prefix(old)?].concat()));
        all = added.chain(all.iter().cloned()).collect();
    }
    // A module of the pipelines needs no floor in its name.
    let modules = all
        .iter()
        .filter_map(|directive| directive.strip_prefix("weir_pipeline::"));
    let on_floors =
        modules.flat_map(|module| FLOORS.map(|floor| format!("weir_pipeline::{floor}::{module}")));
    on_floors
        .chain(all.iter().cloned())
        .collect::<Vec<_>>()
        .join(",")
}

/// Writes to stderr with the progress display suspended. It ignores errors, because the subscriber
/// would report them on stderr and panic. A full disk or a closed pipe must not stop a pipeline.
#[derive(Clone, Debug)]
struct BesideProgress {
    display: MultiProgress,
}

impl Write for BesideProgress {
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

impl<'a> MakeWriter<'a> for BesideProgress {
    type Writer = Self;

    fn make_writer(&'a self) -> Self {
        self.clone()
    }
}

#[cfg(test)]
mod tests {
    use tracing::{Level, enabled};

    use super::*;

    #[test]
    fn a_directive_finds_a_part_of_weir_in_the_crate_that_holds_it() {
        let filter = in_every_crate(
            "info,weir::driver=debug,weir::source::file=off,weir::plugin=error,weir::shutdown=off,\
             weir::source::file::judge=trace,weir_pipeline::deferred=off",
        );
        tracing::subscriber::with_default(
            tracing_subscriber::fmt().with_env_filter(filter).finish(),
            || {
                assert!(enabled!(target: "weir_pipeline::running::driver::decide", Level::DEBUG));
                assert!(!enabled!(target: "weir_pipeline::base::lease", Level::DEBUG));
                assert!(!enabled!(target: "weir_sources::file::read::reader", Level::WARN));
                assert!(enabled!(target: "weir_sources::kafka", Level::WARN));
                assert!(
                    !enabled!(target: "weir_pipeline::writing::deferred::sending", Level::WARN)
                );
                assert!(!enabled!(target: "weir_pipeline::effects::spools", Level::WARN));
                assert!(!enabled!(target: "weir::signals", Level::WARN));
                assert!(!enabled!(target: "weir::plugin", Level::WARN));
                assert!(enabled!(target: "weir_sources::file::scan::known_files", Level::TRACE));
            },
        );
    }
}
