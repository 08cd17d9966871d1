//! Opens the configured ledger, in SQLite or PostgreSQL.

use std::sync::Arc;

use weir_config::LedgerConfig;
use weir_ledger::{Ledger, LedgerError, LedgerReader, PostgresLedger, SqliteLedger};

/// Opens the ledger for a host, and creates it if needed.
pub async fn open(config: &LedgerConfig) -> Result<Arc<dyn Ledger>, LedgerError> {
    let (ledger, created): (Arc<dyn Ledger>, bool) = match config {
        LedgerConfig::Sqlite { path } => {
            let (ledger, created) = SqliteLedger::open(path, true).await?;
            (Arc::new(ledger), created)
        }
        LedgerConfig::Postgres { url } => {
            let (ledger, created) = PostgresLedger::open(url, true).await?;
            (Arc::new(ledger), created)
        }
    };
    if created {
        tracing::info!(
            ledger = %config,
            id = %ledger.id(),
            "created a new, empty ledger: every pipeline reads its source from the beginning, or \
             from the position that its `start` option specifies"
        );
    }
    Ok(ledger)
}

/// Opens the ledger for writing. Returns `None` if the ledger does not exist.
pub async fn open_existing(config: &LedgerConfig) -> Result<Option<Arc<dyn Ledger>>, LedgerError> {
    Ok(match config {
        LedgerConfig::Sqlite { path } if !path.exists() => None,
        LedgerConfig::Sqlite { path } => Some(Arc::new(SqliteLedger::open(path, false).await?.0)),
        LedgerConfig::Postgres { url } => match PostgresLedger::open_read_only(url).await? {
            None => None,
            Some(_) => Some(Arc::new(PostgresLedger::open(url, false).await?.0)),
        },
    })
}

/// Opens the ledger read-only, even while a host runs. Returns `None` if the ledger does not exist.
pub async fn open_reader(
    config: &LedgerConfig,
) -> Result<Option<Box<dyn LedgerReader>>, LedgerError> {
    Ok(match config {
        LedgerConfig::Sqlite { path } if !path.exists() => None,
        LedgerConfig::Sqlite { path } => Some(Box::new(SqliteLedger::open_read_only(path).await?)),
        LedgerConfig::Postgres { url } => match PostgresLedger::open_read_only(url).await? {
            None => None,
            Some(reader) => Some(Box::new(reader)),
        },
    })
}
