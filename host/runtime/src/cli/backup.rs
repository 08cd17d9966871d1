//! `weir backup FILE` copies a SQLite ledger, even while a host runs.

use serde_json::json;
use weir_ledger::{BackupError, LedgerReader, SqliteLedger};

use super::Failure;
use super::args::BackupArgs;
use super::ledger::{missing, refused};
use super::output::Output;
use crate::config::{Draft, LedgerConfig, ProcessVariables};
use crate::error::{Exit, code};

pub(super) async fn backup(args: BackupArgs, output: Output) -> Result<Exit, Failure> {
    let config = Draft::read(&args.config.config, &ProcessVariables)?.ledger()?;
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
    SqliteLedger::backup(path, &args.file).await.map_err(|error| match error {
        BackupError::Ledger(error) => refused(error),
        error @ BackupError::Copy { .. } => not_made(error.to_string()),
    })?;
    let pipelines = SqliteLedger::open_read_only(&args.file).await.map_err(refused)?.pipelines().await.map_err(refused)?;
    if output.json {
        output.data(&json!({ "file": args.file, "pipelines": pipelines }).to_string());
        return Ok(Exit::Done);
    }
    let heads: Vec<String> = pipelines.iter().map(|one| format!("\n  {} up to epoch {}", one.pipeline, one.head.epoch)).collect();
    output.tell(&format!(
        "copied {config} to {}:{}",
        args.file.display(),
        if heads.is_empty() { " no pipeline yet".to_owned() } else { heads.concat() }
    ));
    Ok(Exit::Done)
}

fn not_made(message: String) -> Failure {
    Failure::Coded { code: code::BACKUP_NOT_MADE, message, exit: Exit::NotPossible }
}
