//! `weir verify PLUGIN` runs the conformance suite of `weir-verify` on a sink or a step, and prints
//! the results.

use std::path::Path;

use serde_json::json;
use weir_config::{ProcessVariables, list, nearest, verify};
use weir_engine::{AnyPlugin, Plugin, StepPlugin};
use weir_protocol::Hash;
use weir_records::text::clean_line;
use weir_verify::{Case, CaseReport, Outcome, Suite, SuiteError, Unchecked, all, deferred, steps};

use super::Failure;
use super::args::VerifyArgs;
use super::load::load_plugin;
use super::new::quoted;
use super::output::Output;
use crate::error::{Exit, code};

/// How many lines of the plugin's log are shown for a failed case.
const SHOWN_LOG_LINES: usize = 8;
/// The maximum length of each log line that is shown for a failed case.
const SHOWN_LOG_BYTES: usize = 300;

/// Runs the conformance suite, and reports each case as it ends.
pub(super) async fn verify(args: VerifyArgs, output: Output) -> Result<Exit, Failure> {
    if args.list {
        return Ok(list_all(output));
    }
    refuse_unknown(&args.only)?;
    match load_plugin(args.file.as_deref().unwrap_or(Path::new("")), &args.engine).await? {
        AnyPlugin::Sink(plugin) => sink(&plugin, &args, output).await,
        AnyPlugin::Step(plugin) => step(&plugin, &args, output).await,
    }
}

async fn sink(plugin: &Plugin, args: &VerifyArgs, output: Output) -> Result<Exit, Failure> {
    let (cases, kind) = if plugin.is_deferred() {
        (deferred(), "deferred sink")
    } else {
        (all(), "sink")
    };
    let mut chosen = chosen(cases.clone(), |case| &case.name, &args.only, kind)?;
    let config = verify::read(&args.config, &ProcessVariables, plugin.name(), plugin)?;
    let seed = args
        .seed
        .unwrap_or_else(|| getrandom::u32().unwrap_or_default().into());
    let seeds = seed..seed.saturating_add(args.seeds.into());
    let suite = Suite::new(plugin.clone(), config, seeds)
        .await
        .map_err(failure)?;
    let counts = |case: &Case| suite.runs_by_default(case) || args.only.contains(&case.name);
    chosen.retain(counts);
    // A run that is interrupted, or that exceeds the time limit of a CI job, prints no summary.
    if args.seed.is_none() && !output.json {
        output.tell(&format!("to repeat this run, add `--seed {seed}`"));
    }
    let mut reports = Vec::new();
    for case in &chosen {
        reports.push(shown(suite.run(case).await, args, output)?);
    }
    let about = plugin.description();
    let unchecked = left_out(
        cases.iter().filter(|case| counts(case)).count(),
        chosen.len(),
    )
    .into_iter()
    .chain(suite.unchecked())
    .collect();
    let coverage = SuiteCoverage {
        counted: Some(suite.counts()),
        compared: Some(suite.compares()),
        seed: Some(seed),
        unchecked,
    };
    Ok(print_summary(
        &about.name,
        &about.version,
        plugin.digest(),
        &coverage,
        &reports,
        output,
    ))
}

async fn step(plugin: &StepPlugin, args: &VerifyArgs, output: Output) -> Result<Exit, Failure> {
    let cases = chosen(steps::all(), |case| &case.name, &args.only, "step")?;
    let config = verify::read_step(&args.config, &ProcessVariables, plugin)?;
    let suite = steps::Suite::new(plugin.clone(), config)
        .await
        .map_err(failure)?;
    let mut reports = Vec::new();
    for case in &cases {
        reports.push(shown(suite.run(case).await, args, output)?);
    }
    let about = plugin.description();
    let coverage = SuiteCoverage {
        counted: None,
        compared: None,
        seed: None,
        unchecked: left_out(steps::all().len(), cases.len())
            .into_iter()
            .chain(suite.unchecked())
            .collect(),
    };
    Ok(print_summary(
        &about.name,
        &about.version,
        plugin.digest(),
        &coverage,
        &reports,
        output,
    ))
}

/// What a run of the suite has covered.
struct SuiteCoverage {
    /// Whether the records in the target were counted. `None` for a step, which has no target.
    counted: Option<bool>,
    /// Whether the contents of the target's records were compared, too. `None` for a step.
    compared: Option<bool>,
    /// The first seed of the random histories. `None` for a step.
    seed: Option<u64>,
    unchecked: Vec<Unchecked>,
}

/// A note that `--only` has skipped cases, if fewer than `all` were chosen.
fn left_out(all: usize, chosen: usize) -> Option<Unchecked> {
    (chosen < all).then(|| {
        Unchecked::new(
            format!("{} of {all} cases", all - chosen),
            "`--only` excluded them",
        )
    })
}

/// Prints the report of a finished case, unless the output is JSON, and returns it.
fn shown(
    ended: Result<CaseReport, SuiteError>,
    args: &VerifyArgs,
    output: Output,
) -> Result<CaseReport, Failure> {
    let report = ended.map_err(failure)?;
    if !output.json {
        output.data(&text(&report, args));
    }
    Ok(report)
}

/// The names of all cases: first for sinks, then only for deferred sinks, and then for steps.
fn all_names() -> Vec<String> {
    let sinks: Vec<String> = all().into_iter().map(|case| case.name).collect();
    let senders: Vec<String> = deferred()
        .into_iter()
        .map(|case| case.name)
        .filter(|name| !sinks.contains(name))
        .collect();
    sinks
        .into_iter()
        .chain(senders)
        .chain(steps::all().into_iter().map(|case| case.name))
        .collect()
}

fn list_all(output: Output) -> Exit {
    let names = all_names();
    output.data(&if output.json {
        json!({ "cases": names }).to_string()
    } else {
        names.join("\n")
    });
    Exit::Done
}

/// Keeps the cases that `only` names, or all if it is empty, in the suite's order. Fails if a name
/// is not a case for this `kind` of plugin.
fn chosen<C>(
    mut cases: Vec<C>,
    name: fn(&C) -> &String,
    only: &[String],
    kind: &str,
) -> Result<Vec<C>, Failure> {
    if let Some(other) = only
        .iter()
        .find(|wanted| cases.iter().all(|case| name(case) != *wanted))
    {
        let help = "the cases for steps begin with `a-step-`, and most for deferred sinks with \
                    `a-sender-`; the others are for sinks";
        let message = format!("there is no case `{other}` for a {kind}\n  help: {help}");
        return Err(Failure::usage(code::USAGE_UNKNOWN_CASE, message));
    }
    cases.retain(|case| only.is_empty() || only.contains(name(case)));
    Ok(cases)
}

/// Fails if `--only` names a case that no suite has, and suggests similar names.
fn refuse_unknown(only: &[String]) -> Result<(), Failure> {
    let cases = all_names();
    for name in only {
        if !cases.contains(name) {
            let names = || cases.iter().map(String::as_str);
            let mut near: Vec<&str> = names()
                .filter(|known| known.contains(name.as_str()))
                .collect();
            if near.is_empty() {
                near.extend(nearest(name, names()));
            }
            let help = match near.as_slice() {
                [] => "`weir verify --list` shows all cases".to_owned(),
                near => format!("did you mean {}?", list(near.iter().copied())),
            };
            let message = format!("there is no case `{name}`\n  help: {help}");
            return Err(Failure::usage(code::USAGE_UNKNOWN_CASE, message));
        }
    }
    Ok(())
}

fn failure(trouble: SuiteError) -> Failure {
    let exit = if trouble.code == code::INTERNAL {
        Exit::Internal
    } else {
        Exit::NotConformant
    };
    Failure::Coded {
        code: trouble.code,
        message: trouble.message,
        exit,
    }
}

/// Formats the report of one case for people.
fn text(report: &CaseReport, args: &VerifyArgs) -> String {
    let CaseReport {
        case,
        outcome,
        took,
    } = report;
    let millis = took.as_millis();
    match outcome {
        Outcome::Passed { notes } => {
            let notes: String = notes
                .iter()
                .map(|note| format!("\n    note      {note}"))
                .collect();
            format!("passed          {case} ({millis} ms){notes}")
        }
        Outcome::Failed(breach) => {
            let log: String = last_lines(&breach.log)
                .iter()
                .map(|line| format!("\n    log       {line}"))
                .collect();
            let called = &breach.called;
            let expected = &breach.expected;
            let answered = &breach.answered;
            let after = breach
                .after
                .as_ref()
                .map(|after| format!("\n    after     {after}"))
                .unwrap_or_default();
            let mut history = String::new();
            for (index, line) in breach.history.iter().enumerate() {
                let label = if index == 0 { "history" } else { "" };
                history += &format!("\n    {label:10}{line}");
            }
            let repeat = breach
                .seed
                .map(|seed| format!("\n    repeat    {}", repeat_command(args, case, seed)))
                .unwrap_or_default();
            format!(
                "FAILED          {case} ({millis} ms){history}{after}\n    called    {called}\n    \
                 expected  {expected}\n    answered  {answered}{log}{repeat}"
            )
        }
        Outcome::NotApplicable { reason } => format!("not applicable  {case}: {reason}"),
    }
}

/// The command that plays the random histories of one case and one seed again.
fn repeat_command(args: &VerifyArgs, case: &str, seed: u64) -> String {
    let plugin = quoted(args.file.as_deref().unwrap_or(Path::new("")));
    let config = quoted(&args.config);
    format!("weir verify {plugin} --config {config} --only {case} --seed {seed}")
}

/// The last [`SHOWN_LOG_LINES`] distinct lines of a plugin's log. A library in the plugin may log a
/// lot, and `--json` shows more of it.
fn last_lines(log: &[String]) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for line in log
        .iter()
        .rev()
        .map(|line| clean_line(line, SHOWN_LOG_BYTES))
    {
        if lines.len() < SHOWN_LOG_LINES && !lines.contains(&line) {
            lines.insert(0, line);
        }
    }
    lines
}

/// Prints the summary and returns the exit code.
fn print_summary(
    name: &str,
    version: &str,
    digest: Hash,
    coverage: &SuiteCoverage,
    reports: &[CaseReport],
    output: Output,
) -> Exit {
    let number =
        |is: fn(&Outcome) -> bool| reports.iter().filter(|report| is(&report.outcome)).count();
    let passed = number(|outcome| matches!(outcome, Outcome::Passed { .. }));
    let failed = number(|outcome| matches!(outcome, Outcome::Failed(_)));
    let skipped = number(|outcome| matches!(outcome, Outcome::NotApplicable { .. }));
    if output.json {
        let all = json!({
            "plugin": name,
            "version": version,
            "sha256": digest,
            "counted": coverage.counted,
            "compared": coverage.compared,
            "seed": coverage.seed,
            "passed": passed,
            "failed": failed,
            "not_applicable": skipped,
            "cases": reports,
            "not_checked": coverage.unchecked,
        });
        output.value(&all);
    } else {
        let seed = coverage
            .seed
            .map(|seed| format!(", with the seed {seed}"))
            .unwrap_or_default();
        output.tell(&format!(
            "{name} {version}: {passed} passed, {failed} failed, {skipped} not applicable{seed}"
        ));
        for Unchecked { what, why } in &coverage.unchecked {
            output.tell(&format!("not checked: {what}, because {why}"));
        }
    }
    if failed == 0 {
        Exit::Done
    } else {
        Exit::NotConformant
    }
}
