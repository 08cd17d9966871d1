//! `weir backup FILE` copies a ledger and the state of its windows, even while a host runs.

mod state;

use std::fs::{self, File};
use std::io::{self, BufWriter};
use std::path::Path;

use serde_json::json;
use weir_config::{Draft, LedgerConfig, state_folder_beside};
use weir_ledger::{BackupError, PipelineSummary, PostgresLedger, PostgresReader, SqliteLedger};
use weir_pipeline::deferred::is_deferred;
use weir_protocol::PipelineFacts;
use weir_service::units::counted;

use super::Failure;
use super::args::BackupArgs;
use super::ledger::{history, ledger_failure, missing, open_read_only};
use super::output::Output;
use crate::error::{Exit, code};
use state::StateCopyError;

/// The maximum number of attempts at a backup. An attempt fails if a running host removes a state
/// file that the copy of the ledger needs.
const ATTEMPTS: u32 = 10;

pub(super) async fn backup(args: BackupArgs, output: Output) -> Result<Exit, Failure> {
    let draft = args.config.draft()?;
    let config = draft.clone().ledger()?;
    let (copied, state_files) = copy(&draft, &config, &args.file).await?;
    let has_spools = copied
        .iter()
        .any(|facts| facts.manifest.sinks.iter().any(is_deferred));
    let summary = |facts: PipelineFacts| PipelineSummary {
        pipeline: facts.pipeline,
        generation: facts.generation,
        head: facts.head,
    };
    let pipelines: Vec<_> = copied.into_iter().map(summary).collect();
    if output.json {
        output.value(
            &json!({ "file": args.file, "pipelines": pipelines, "state_files": state_files }),
        );
        return Ok(Exit::Done);
    }
    let heads: Vec<String> = pipelines
        .iter()
        .map(|one| format!("\n  {} up to epoch {}", one.pipeline, one.head.epoch))
        .collect();
    output.tell(&format!(
        "copied {config} to {}:{}",
        args.file.display(),
        if heads.is_empty() {
            " the ledger has no pipelines yet".to_owned()
        } else {
            heads.concat()
        }
    ));
    if state_files > 0 {
        output.tell(&format!(
            "copied {} to {}",
            counted(state_files, "state file"),
            state_folder_beside(&args.file).display()
        ));
    }
    if has_spools {
        output.tell(
            "the backup does not contain the spools of deferred sinks. After a restore, these \
             sinks read their pending records from the source again, and also send all later \
             records again",
        );
    }
    Ok(Exit::Done)
}

/// Copies the ledger to `to`, and its state files to a folder beside that. A failure leaves no
/// partial copy. Returns the facts in the copy, and the number of state files.
async fn copy(
    draft: &Draft,
    config: &LedgerConfig,
    to: &Path,
) -> Result<(Vec<PipelineFacts>, u64), Failure> {
    let mut attempt = 1;
    loop {
        let copied = copy_ledger(config, to).await?;
        match state::copy(draft, config, &copied, to)
            .await
            .inspect_err(|_| warn_if_left(to, fs::remove_file(to)))
        {
            Ok(files) => return Ok((copied, files)),
            Err(StateCopyError::Gone(_)) if attempt < ATTEMPTS => attempt += 1,
            Err(StateCopyError::Gone(file)) => {
                return Err(not_made(format!(
                    "the ledger refers to the state file {file}, which is missing; restore the \
                     file, or correct the option `state`"
                )));
            }
            Err(StateCopyError::Failed(failure)) => return Err(failure),
        }
    }
}

/// Copies only the ledger: SQLite as a database file, and PostgreSQL as an SQL script. Returns the
/// facts of each pipeline in the copy.
async fn copy_ledger(config: &LedgerConfig, to: &Path) -> Result<Vec<PipelineFacts>, Failure> {
    let explain = |error: BackupError| match error {
        BackupError::Ledger(error) => ledger_failure(error),
        error @ BackupError::Copy { .. } => not_made(error.to_string()),
    };
    match config {
        LedgerConfig::Sqlite { path } if path.exists() => {
            SqliteLedger::backup(path, to).await.map_err(explain)?;
            let reader = open_read_only(&LedgerConfig::Sqlite {
                path: to.to_owned(),
            })
            .await?;
            let mut facts = Vec::new();
            for summary in reader.pipelines().await? {
                facts.push(history(reader.as_ref(), &summary.pipeline).await?);
            }
            Ok(facts)
        }
        LedgerConfig::Sqlite { .. } => Err(missing(config)),
        LedgerConfig::Postgres { url } => {
            let reader = PostgresLedger::open_read_only(url)
                .await?
                .ok_or_else(|| missing(config))?;
            dump(&reader, to).await.map_err(explain)
        }
    }
}

/// Writes a PostgreSQL ledger to the new file `to` as an SQL script, and syncs it. If the process
/// dies meanwhile, the script lacks its end, and restores nothing.
async fn dump(reader: &PostgresReader, to: &Path) -> Result<Vec<PipelineFacts>, BackupError> {
    let failed = |error: io::Error| BackupError::Copy {
        path: to.to_owned(),
        message: error.to_string(),
    };
    let mut out = BufWriter::new(
        weir_ledger::private_file()
            .create_new(true)
            .open(to)
            .map_err(failed)?,
    );
    let dumped = reader.dump(to, &mut out).await;
    let sync = || {
        out.into_inner()?.sync_all()?;
        std::path::absolute(to)?
            .parent()
            .map_or(Ok(()), |folder| File::open(folder)?.sync_all())
    };
    dumped
        .and_then(|facts| sync().map(|()| facts).map_err(failed))
        .inspect_err(|_| warn_if_left(to, fs::remove_file(to)))
}

fn warn_if_left(path: &Path, removed: io::Result<()>) {
    if let Err(error) = removed {
        tracing::warn!(%error, "cannot remove the incomplete copy {}", path.display());
    }
}

fn not_made(message: String) -> Failure {
    Failure::not_possible(code::BACKUP_NOT_MADE, message)
}
