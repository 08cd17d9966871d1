//! `weir backup FILE` copies a SQLite ledger and the state of its windows, even while a host runs.

mod state;

use std::path::Path;
use std::{fs, io};

use serde_json::json;
use weir_ledger::{BackupError, LedgerReader, SqliteLedger};

use super::Failure;
use super::args::BackupArgs;
use super::ledger::{missing, refused};
use super::output::Output;
use crate::config::{Draft, LedgerConfig, ProcessVariables, state_folder_beside};
use crate::error::{Exit, code};
use crate::units::counted;
use state::NotCopied;

/// How often to copy the ledger if a running host removes a file that the copy needs.
const ATTEMPTS: u32 = 10;

pub(super) async fn backup(args: BackupArgs, output: Output) -> Result<Exit, Failure> {
    let draft = Draft::read(&args.config.config, &ProcessVariables)?;
    let config = draft.clone().ledger()?;
    let path = match &config {
        LedgerConfig::Sqlite { path } if path.exists() => path,
        LedgerConfig::Sqlite { .. } => return Err(missing(&config)),
        LedgerConfig::Postgres { url } => {
            let message = format!(
                "the ledger {url} is in PostgreSQL; back it up with pg_dump --schema={} --file={} and the URL without `schema`",
                url.schema(),
                args.file.display()
            );
            return Err(not_made(message));
        }
    };
    let state_files = copy(&draft, &config, path, &args.file).await?;
    let pipelines = SqliteLedger::open_read_only(&args.file).await.map_err(refused)?.pipelines().await.map_err(refused)?;
    if output.json {
        output.data(&json!({ "file": args.file, "pipelines": pipelines, "state_files": state_files }).to_string());
        return Ok(Exit::Done);
    }
    let heads: Vec<String> = pipelines.iter().map(|one| format!("\n  {} up to epoch {}", one.pipeline, one.head.epoch)).collect();
    output.tell(&format!(
        "copied {config} to {}:{}",
        args.file.display(),
        if heads.is_empty() { " no pipeline yet".to_owned() } else { heads.concat() }
    ));
    if state_files > 0 {
        output.tell(&format!("copied {} to {}", counted(state_files, "state file"), state_folder_beside(&args.file).display()));
    }
    Ok(Exit::Done)
}

/// Makes a whole copy, or none. Returns the number of state files.
async fn copy(draft: &Draft, config: &LedgerConfig, from: &Path, to: &Path) -> Result<u64, Failure> {
    let mut attempt = 1;
    loop {
        SqliteLedger::backup(from, to).await.map_err(|error| match error {
            BackupError::Ledger(error) => refused(error),
            error @ BackupError::Copy { .. } => not_made(error.to_string()),
        })?;
        match state::copy(draft, config, to).await.inspect_err(|_| warn_if_left(to, fs::remove_file(to))) {
            Ok(files) => return Ok(files),
            Err(NotCopied::Gone(_)) if attempt < ATTEMPTS => attempt += 1,
            Err(NotCopied::Gone(file)) => {
                return Err(not_made(format!(
                    "the ledger needs the file {}, which is missing; restore it, or correct `state.folder`",
                    file.display()
                )));
            }
            Err(NotCopied::Failed(failure)) => return Err(failure),
        }
    }
}

fn warn_if_left(path: &Path, removed: io::Result<()>) {
    if let Err(error) = removed {
        tracing::warn!(%error, "cannot remove the incomplete copy {}", path.display());
    }
}

fn not_made(message: String) -> Failure {
    Failure::Coded { code: code::BACKUP_NOT_MADE, message, exit: Exit::NotPossible }
}
