//! `weir reload` sends SIGHUP to the host that holds the ledger's lease, and reads the outcome from
//! the host status in the ledger.

use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;
use weir_ledger::{Holder, LedgerReader};
use weir_pipeline::progress::ReloadReport;
use weir_protocol::PipelineId;
use weir_service::clock;

use crate::cli::Failure;
use crate::cli::args::ConfigArgs;
use crate::cli::ledger::{host_status, open_read_only};
use crate::cli::output::Output;
use crate::cli::pause::{POLL_INTERVAL, living_host};
use crate::cli::watch::has_changed_since;
use crate::error::{Exit, code};

/// How long a command waits for the outcome of a reload. The host may have to compile plugins.
const PATIENCE: Duration = Duration::from_secs(300);

pub(in crate::cli) async fn reload(args: ConfigArgs, output: Output) -> Result<Exit, Failure> {
    let ledger = args.ledger()?;
    let reader = open_read_only(&ledger).await?;
    let report = match active_host(&*reader).await? {
        Some((host, _)) => request(&*reader, &host).await?,
        None => {
            let what = "no host is running that takes a reload; `weir run` reads the configuration";
            return Err(not_made(what.to_owned()));
        }
    };
    if output.json {
        let data = json!({
            "added": report.added,
            "changed": report.changed,
            "removed": report.removed,
            "needs_restart": report.needs_restart,
        });
        output.value(&data);
    } else {
        tell(&report, output);
    }
    Ok(Exit::Done)
}

/// Reloads the active host if the files of its configuration have changed since it has accepted them.
pub(in crate::cli) async fn reload_if_changed(
    args: &ConfigArgs,
    reader: &dyn LedgerReader,
    output: Output,
) -> Result<(), Failure> {
    let Some((host, last)) = active_host(reader).await? else {
        return Ok(());
    };
    let mut files = args.draft()?.files_used();
    files.push(args.config.clone());
    if last.refusal.is_none() && !has_changed_since(files, last.read_ms) {
        return Ok(());
    }
    if local_process(&host).is_none() {
        tracing::warn!("{host} keeps its configuration until you run `weir reload` beside it");
        return Ok(());
    }
    let report = request(reader, &host).await?;
    if !output.json {
        tell(&report, output);
    }
    Ok(())
}

/// The holder of the ledger's lease, with the outcome of its last reload. A command that holds the
/// lease reports none, and must get no signal, which would end it.
async fn active_host(reader: &dyn LedgerReader) -> Result<Option<(Holder, ReloadReport)>, Failure> {
    let before = living_host(reader).await?;
    let report = host_status(reader).await?.reload;
    let after = living_host(reader).await?;
    Ok(after
        .filter(|host| before.as_ref() == Some(host))
        .zip(report))
}

/// The id of the host's process, if it is valid on this machine and in this container.
fn local_process(host: &Holder) -> Option<Pid> {
    let here = Holder::this_process().ok()?;
    let is_same = |theirs: &str, ours: &str| !ours.is_empty() && theirs == ours;
    let is_here =
        is_same(&host.boot_id, &here.boot_id) && is_same(&host.namespaces, &here.namespaces);
    Pid::from_raw(host.pid.try_into().ok()?).filter(|_| is_here)
}

/// Asks the host for a reload, and waits until it has accepted files that it read after that.
async fn request(reader: &dyn LedgerReader, host: &Holder) -> Result<ReloadReport, Failure> {
    let pid = local_process(host).ok_or_else(|| {
        not_made(format!(
            "{host} runs on another machine or in another container; run `weir reload` there"
        ))
    })?;
    let asked_ms = clock::now_ms();
    kill_process(pid, Signal::HUP).map_err(|error| {
        not_made(format!(
            "cannot send SIGHUP to {host}: {error}; run this command as the host's user"
        ))
    })?;
    let deadline = clock::now() + PATIENCE;
    while clock::now() < deadline
        && let Some((_, report)) = active_host(reader).await?.filter(|(it, _)| it == host)
    {
        match report.refusal {
            _ if report.read_ms < asked_ms => clock::sleep(POLL_INTERVAL).await,
            None => return Ok(report),
            Some(reason) => {
                return Err(Failure::config_refused(
                    code::RELOAD_REFUSED,
                    format!("the host keeps its old configuration: {reason}"),
                ));
            }
        }
    }
    Err(not_made(format!(
        "{host} has not reported the outcome of the reload, and may have ended; check its log"
    )))
}

fn tell(report: &ReloadReport, output: Output) {
    let mut parts = Vec::new();
    for (verb, ids) in [
        ("added", &report.added),
        ("changed", &report.changed),
        ("removed", &report.removed),
    ] {
        if !ids.is_empty() {
            let names = Vec::from_iter(ids.iter().map(PipelineId::as_str));
            parts.push(format!("{verb} {}", names.join(", ")));
        }
    }
    if parts.is_empty() {
        parts.push("no pipeline has changed".to_owned());
    }
    for key in &report.needs_restart {
        parts.push(format!("the change of `{key}` needs a restart"));
    }
    output.tell(&format!("reloaded: {}", parts.join("; ")));
}

fn not_made(message: String) -> Failure {
    Failure::not_possible(code::RELOAD_NOT_MADE, message)
}
