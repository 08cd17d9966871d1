//! The first page of the help, which lists the commands in groups, and a tip for a common mistake.

use std::fmt::Write as _;

use clap::Subcommand as _;
use clap::error::{ContextKind, ContextValue};

use super::args::Command;

/// The heading of each group, and the names of its commands, separated by spaces.
const GROUPS: [(&str, &str); 5] = [
    ("Run pipelines", "init check run status explain test"),
    (
        "Operate",
        "reload pause resume offsets epochs transactions compare checkpoint backup close flink",
    ),
    (
        "Repair",
        "resolve letters replay reset rewind migration resync copy-state",
    ),
    ("Write and share sinks", "plugins new dev verify"),
    ("For other programs", "schema completions worker"),
];

/// Builds clap's template for `weir --help`.
pub(super) fn template() -> String {
    let all = Command::augment_subcommands(clap::Command::new("weir"));
    let mut text = "{about}\n\n{usage-heading} {usage}\n".to_owned();
    for (group, names) in GROUPS {
        let _ = writeln!(text, "\n{group}:");
        for command in names
            .split(' ')
            .filter_map(|name| all.find_subcommand(name))
        {
            let _ = writeln!(
                text,
                "  {:13} {}",
                command.get_name(),
                command.get_about().unwrap_or_default()
            );
        }
    }
    text + "\nOptions:\n{options}{after-help}"
}

/// Adds a tip to the error for a configuration file that was given in place of a pipeline's name.
pub(super) fn with_tip(mut error: clap::Error) -> clap::Error {
    if let Some(ContextValue::String(file)) = error.get(ContextKind::InvalidValue)
        && (file.ends_with(".yaml") || file.ends_with(".yml"))
    {
        let tip = format!("to name the configuration file, write `--config {file}`");
        error.insert(
            ContextKind::Suggested,
            ContextValue::StyledStrs(vec![tip.into()]),
        );
    }
    error
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    #[test]
    fn each_command_is_in_one_group() {
        for command in crate::cli::Cli::command()
            .get_subcommands()
            .filter(|command| !command.is_hide_set())
        {
            assert_eq!(
                super::template()
                    .matches(&format!("\n  {command} "))
                    .count(),
                1,
                "{command}"
            );
        }
    }
}
