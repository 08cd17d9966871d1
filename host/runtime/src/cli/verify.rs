//! `weir verify FILE`.

use std::path::Path;

use serde_json::json;
use weir_engine::Plugin;

use super::Failure;
use super::args::VerifyArgs;
use super::load::load_plugin;
use super::output::Output;
use crate::config::{ProcessVariables, list, nearest, verify};
use crate::error::{Exit, code};
use crate::verify::{Case, CaseReport, Outcome, Suite, Trouble, all};

/// Runs the conformance suite, and reports each case as it ends.
pub(super) async fn verify(args: VerifyArgs, output: Output) -> Result<Exit, Failure> {
    if args.list {
        return Ok(list_all(output));
    }
    let cases = chosen(&args.only)?;
    let file = args.file.as_deref().unwrap_or(Path::new(""));
    let plugin = load_plugin(file, &args.engine).await?;
    let config = verify::read(&args.config, &ProcessVariables, plugin.name(), &plugin)?;
    let suite = Suite::new(plugin.clone(), config).await.map_err(failure)?;
    let mut reports = Vec::new();
    for case in &cases {
        let report = suite.run(case).await.map_err(failure)?;
        if !output.json {
            output.data(&text(&report));
        }
        reports.push(report);
    }
    Ok(tell(&plugin, &suite, &reports, output))
}

fn list_all(output: Output) -> Exit {
    let names: Vec<String> = all().into_iter().map(|case| case.name).collect();
    output.data(&if output.json { json!({ "cases": names }).to_string() } else { names.join("\n") });
    Exit::Done
}

/// The cases that were asked for, in the suite's order.
fn chosen(only: &[String]) -> Result<Vec<Case>, Failure> {
    let mut cases = all();
    for name in only {
        if !cases.iter().any(|case| case.name == *name) {
            let names = || cases.iter().map(|case| case.name.as_str());
            let mut near: Vec<&str> = names().filter(|known| known.contains(name.as_str())).collect();
            if near.is_empty() {
                near.extend(nearest(name, names()));
            }
            let help = match near.as_slice() {
                [] => "`weir verify --list` shows all".to_owned(),
                near => format!("write {}", list(near.iter().copied())),
            };
            let message = format!("there is no case `{name}`\n  help: {help}");
            return Err(Failure::Coded { code: code::USAGE_UNKNOWN_CASE, message, exit: Exit::Usage });
        }
    }
    cases.retain(|case| only.is_empty() || only.contains(&case.name));
    Ok(cases)
}

fn failure(trouble: Trouble) -> Failure {
    let exit = if trouble.code == code::INTERNAL { Exit::Internal } else { Exit::NotConformant };
    Failure::Coded { code: trouble.code, message: trouble.message, exit }
}

/// One case, for people.
fn text(report: &CaseReport) -> String {
    let CaseReport { case, outcome, took } = report;
    let millis = took.as_millis();
    match outcome {
        Outcome::Passed { notes } => {
            let notes: String = notes.iter().map(|note| format!("\n    note      {note}")).collect();
            format!("passed          {case} ({millis} ms){notes}")
        }
        Outcome::Failed(breach) => {
            let log: String = breach.log.iter().map(|line| format!("\n    log       {line}")).collect();
            let (called, expected, answered) = (&breach.called, &breach.expected, &breach.answered);
            format!("FAILED          {case} ({millis} ms)\n    called    {called}\n    expected  {expected}\n    answered  {answered}{log}")
        }
        Outcome::NotApplicable { reason } => format!("not applicable  {case}: {reason}"),
    }
}

/// Prints the summary and returns the exit code.
fn tell(plugin: &Plugin, suite: &Suite, reports: &[CaseReport], output: Output) -> Exit {
    let number = |is: fn(&Outcome) -> bool| reports.iter().filter(|report| is(&report.outcome)).count();
    let passed = number(|outcome| matches!(outcome, Outcome::Passed { .. }));
    let failed = number(|outcome| matches!(outcome, Outcome::Failed(_)));
    let skipped = number(|outcome| matches!(outcome, Outcome::NotApplicable { .. }));
    let about = plugin.description();
    if output.json {
        let all = json!({
            "plugin": about.name, "version": about.version, "sha256": plugin.digest(), "counted": suite.counts(),
            "passed": passed, "failed": failed, "not_applicable": skipped, "cases": reports,
        });
        output.data(&all.to_string());
    } else {
        let counted = if suite.counts() { "" } else { "; the target's records were not counted, because the config has no `count`" };
        output.tell(&format!("{} {}: {passed} passed, {failed} failed, {skipped} not applicable{counted}", about.name, about.version));
    }
    if failed == 0 { Exit::Done } else { Exit::NotConformant }
}
