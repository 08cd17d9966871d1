//! Generates `docs/reference/cli.md` from the help of every command. A test keeps the page up to
//! date.

use std::fmt::Write as _;

use clap::CommandFactory as _;

use super::Cli;
use super::args::{DEFAULT_CONFIG, EXAMPLE};
use crate::error::Exit;

const BEGINNING: &str = "\
# Command line

This page lists every `weir` command with its options, as `--help` prints them.

Commands write data to stdout, and messages and logs to stderr. With `--json`, a command prints
its data or its error to stdout as one JSON object. `weir run` shows progress only on a terminal.
The options that are listed under [`weir`](#weir) work with every command. `--config` works with
each command that reads a configuration, and `--cache` and `--no-cache` with each that loads plugins.
These three are listed only under [`weir run`](#weir-run).

## Exit codes

| code | meaning |
| --- | --- |
";

const SIGNALS: &str = "
If a signal kills the process, there is no exit code. Shells then show 128 plus the signal's
number, such as 137 for SIGKILL. [Operations](operations.md) describes the signals that `weir run`
handles.
";

/// Returns the text of `docs/reference/cli.md`, the reference of the command line.
pub fn markdown() -> String {
    let mut out = BEGINNING.to_owned();
    for exit in Exit::ALL {
        let _ = writeln!(out, "| {} | {} |", exit.number(), exit.meaning());
    }
    out.push_str(SIGNALS);
    // `weir --help` ends with the exit codes, but this page already has them in the table above.
    let mut command = Cli::command().term_width(100).after_help(EXAMPLE);
    command.build();
    // The global options appear once, in the page's first section, and not under each command.
    for inner in command.get_subcommands_mut() {
        hide_global_options(inner);
    }
    section(&mut out, &command, "weir");
    out
}

fn hide_global_options(command: &mut clap::Command) {
    let is_run = command.get_name() == "run";
    let hide = |option: clap::Arg| {
        let is_common = match option.get_id().as_str() {
            "cache" | "no_cache" => !is_run,
            "config" => !is_run && option.get_default_values() == [DEFAULT_CONFIG],
            id => id == "help",
        };
        if option.is_global_set() || is_common {
            option.hide(true)
        } else {
            option
        }
    };
    *command = std::mem::take(command).mut_args(hide);
    for inner in command.get_subcommands_mut() {
        hide_global_options(inner);
    }
}

/// Appends a section with the help of `command`, and one for each of its visible subcommands.
fn section(out: &mut String, command: &clap::Command, name: &str) {
    let help = command.clone().render_long_help().to_string();
    let _ = write!(
        out,
        "\n## `{name}`\n\n```text\n{}\n```\n",
        help.lines()
            .map(str::trim_end)
            .collect::<Vec<_>>()
            .join("\n")
            .trim_end()
    );
    for inner in command
        .get_subcommands()
        .filter(|inner| inner.get_name() != "help" && !inner.is_hide_set())
    {
        section(out, inner, &format!("{name} {}", inner.get_name()));
    }
}
