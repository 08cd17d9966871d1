//! Keeps users' log filters working when code moves.
//!
//! A log line's target is the path of the module that writes it. Users select targets with
//! directives such as `weir::driver=debug`. [`expand`] adds a directive for each place where the
//! named code lives today. When you move a module that writes log lines, add it to [`MOVED`].

/// Short names and the names of releases before 0.5.0, each with its name in 0.5.0. Every entry is
/// a prefix of a directive, and also applies to the results of the entries above it.
const ALIASES: &[(&str, &str)] = &[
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

/// The top-level modules of `weir-pipeline`. A directive may leave them out of a module's path.
const PIPELINE_FLOORS: [&str; 7] = [
    "running", "recovery", "writing", "effects", "ports", "status", "base",
];

/// The modules that wrote log lines in 0.5.0 and have moved since, each with its path today.
const MOVED: &[(&str, &str)] = &[
    ("weir::admin", "weir_service::admin"),
    ("weir::connect", "weir_service::connect"),
    ("weir::ledger", "weir_service::ledger"),
    ("weir::state_store", "weir_service::state_store"),
    ("weir::supervisor", "weir_service::supervisor"),
    ("weir::worker", "weir_service::worker"),
    ("weir::verify", "weir_verify"),
    ("weir_sources::file::objects", "weir_sources::objects"),
    (
        "weir_sources::file::objects::reader",
        "weir_sources::objects::context",
    ),
    ("weir_sources::file::read", "weir_sources::text"),
    (
        "weir_sources::file::scan::history",
        "weir_sources::file::scan::scanner",
    ),
    (
        "weir_pipeline::effects::commit::tries",
        "weir_pipeline::effects::commit::retry",
    ),
    (
        "weir_pipeline::running::driver::sighting",
        "weir_pipeline::running::driver::scan_state",
    ),
    (
        "weir_pipeline::status::standing",
        "weir_pipeline::status::host_status",
    ),
];

/// Returns the filter with additional directives for today's module paths. Of two directives for
/// the same target the later one wins, so the user's own directives come last.
pub(super) fn expand(filter: &str) -> String {
    let directives = with_aliases(filter.split(',').map(str::to_owned).collect());
    let directives = with_pipeline_floors(directives);
    with_moved_modules(directives).join(",")
}

fn with_aliases(mut directives: Vec<String>) -> Vec<String> {
    for (alias, name) in ALIASES {
        let mut added = Vec::new();
        for directive in &directives {
            if let Some(rest) = directive.strip_prefix(alias) {
                added.push(format!("{name}{rest}"));
            }
        }
        directives = [added, directives].concat();
    }
    directives
}

fn with_pipeline_floors(directives: Vec<String>) -> Vec<String> {
    let mut added = Vec::new();
    for directive in &directives {
        if let Some(rest) = directive.strip_prefix("weir_pipeline::") {
            added.extend(PIPELINE_FLOORS.map(|floor| format!("weir_pipeline::{floor}::{rest}")));
        }
    }
    [added, directives].concat()
}

fn with_moved_modules(directives: Vec<String>) -> Vec<String> {
    let mut parsed = Vec::from_iter(directives.iter().map(|directive| split_target(directive)));
    // Directives for a module and for its former parent can lead to the same new target. The
    // module's own directive must come later, so that it wins.
    parsed.sort_by_key(|(target, _)| target.len());

    let mut added = Vec::new();
    for (target, settings) in parsed {
        for (old, new) in MOVED {
            let has_left_target = old.starts_with(target) && !new.starts_with(target);
            if let Some(submodule) = target.strip_prefix(old) {
                added.push(format!("{new}{submodule}{settings}"));
            } else if has_left_target {
                added.push(format!("{new}{settings}"));
            }
        }
    }
    [added, directives].concat()
}

/// Splits a directive such as `weir::admin[request]=debug` into its target and the rest.
fn split_target(directive: &str) -> (&str, &str) {
    directive.split_at(directive.find(['[', '=']).unwrap_or(directive.len()))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::path::Path;

    use tracing::{Level, enabled};
    use tracing_subscriber::filter::Targets;

    use super::*;

    #[test]
    fn a_directive_finds_a_part_of_weir_in_the_crate_that_holds_it() {
        let filter = expand(
            "info,weir::driver=debug,weir::source::file=off,weir::plugin=error,weir::shutdown=off,\
             weir::source::file::judge=trace,weir_pipeline::deferred=off",
        );
        tracing::subscriber::with_default(
            tracing_subscriber::fmt().with_env_filter(filter).finish(),
            || {
                assert!(enabled!(target: "weir_pipeline::running::driver::decide", Level::DEBUG));
                assert!(!enabled!(target: "weir_pipeline::base::lease", Level::DEBUG));
                assert!(!enabled!(target: "weir_sources::text::reader", Level::WARN));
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

    fn shows_debug_lines(filter: &str, target: &str) -> bool {
        let targets: Targets = expand(filter).parse().unwrap();
        targets.would_enable(target, &Level::DEBUG)
    }

    #[test]
    fn a_filter_for_0_5_0_selects_the_same_code_as_it_did() {
        let text = "weir_sources::text::reader::checks";
        let objects = "weir_sources::objects::context";
        for (filter, target, is_shown) in [
            ("weir=debug", "weir_service::admin", true),
            ("weir::admin=debug", "weir_service::admin", true),
            ("weir::admin=debug", "weir_service::worker::sink", false),
            (
                "weir::worker::sink=debug",
                "weir_service::worker::sink",
                true,
            ),
            (
                "weir::worker::sink=debug",
                "weir_service::worker::output",
                false,
            ),
            ("debug,weir::verify=off", "weir_verify::trial", false),
            (
                "weir::standing=debug",
                "weir_pipeline::status::host_status",
                true,
            ),
            ("weir::source::file=debug", text, true),
            ("weir::source::file::reader=debug", text, true),
            ("weir_sources::file::scan=debug", text, false),
            ("weir_sources::file=debug", objects, true),
            ("weir_sources::file::objects::reader=debug", objects, true),
            (
                "weir_sources::file::objects=off,weir_sources::file=debug",
                objects,
                false,
            ),
            (
                "weir_sources::file::objects=off,weir_sources::file=debug",
                text,
                true,
            ),
        ] {
            assert_eq!(
                shows_debug_lines(filter, target),
                is_shown,
                "{filter} for {target}"
            );
        }
    }

    #[test]
    fn each_moved_module_exists_at_its_new_path() {
        for (_, new) in MOVED {
            let (package, module) = new.split_once("::").unwrap_or((new, "lib"));
            let folder = package.trim_start_matches("weir_");
            let file = format!("../{folder}/src/{}.rs", module.replace("::", "/"));
            assert!(Path::new(&file).exists(), "{new} has moved again");
        }
    }
}
