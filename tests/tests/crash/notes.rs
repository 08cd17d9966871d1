//! Reads what a ledger notes besides its facts: the status, the scan state, and SQLite's witness.
//! No command shows these after a crash.

use std::path::{Path, PathBuf};

use serde_json::Value;
use weir_ledger::{
    Ledger as _, LedgerError, LedgerReader as _, PostgresLedger, PostgresUrl, SqliteLedger,
};

use crate::rig::PIPELINE;

/// The place of a ledger.
#[derive(Debug)]
pub(crate) enum Notes {
    Sqlite(PathBuf),
    Postgres(Box<PostgresUrl>),
}

/// The progress that the witness records. Zeros until it is first written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Witness {
    pub(crate) generation: u64,
    pub(crate) decided: u64,
}

impl Notes {
    /// For the ledger that a configuration in `folder` names.
    pub(crate) fn of(url: &str, folder: &Path) -> Self {
        match url.strip_prefix("sqlite://") {
            Some(file) => Self::Sqlite(folder.join(file)),
            None => Self::Postgres(Box::new(PostgresUrl::parse(url).unwrap())),
        }
    }

    /// Whether the holder of the lease has stored its status.
    pub(crate) async fn has_status(&self) -> Result<bool, LedgerError> {
        let status = match self {
            Self::Sqlite(file) => {
                SqliteLedger::open_read_only(file)
                    .await?
                    .host_status()
                    .await?
            }
            Self::Postgres(url) => {
                PostgresLedger::open_read_only(url)
                    .await?
                    .expect("the ledger exists")
                    .host_status()
                    .await?
            }
        };
        Ok(status.is_some())
    }

    /// Only a writer can ask for the scan state. For SQLite it opens a copy, so that the restart
    /// finds the files as the crash left them.
    pub(crate) async fn has_scan_state(&self) -> Result<bool, LedgerError> {
        let pipeline = PIPELINE.parse().unwrap();
        let scan_state = match self {
            Self::Sqlite(file) => {
                let folder = tempfile::tempdir().unwrap();
                let copy = folder.path().join("copy.db");
                SqliteLedger::backup(file, &copy).await.unwrap();
                SqliteLedger::open(&copy, false)
                    .await?
                    .0
                    .scan_state(&pipeline)
                    .await?
            }
            Self::Postgres(url) => {
                PostgresLedger::open(url, false)
                    .await?
                    .0
                    .scan_state(&pipeline)
                    .await?
            }
        };
        Ok(scan_state.is_some())
    }

    /// `None` for PostgreSQL, which has no witness.
    pub(crate) fn witness(&self) -> Option<Witness> {
        let Self::Sqlite(ledger) = self else {
            return None;
        };
        let mut files = std::fs::read_dir(ledger.parent().unwrap())
            .unwrap()
            .map(|entry| entry.unwrap().path());
        let file = files.find(|file| {
            file.extension()
                .is_some_and(|extension| extension == "witness")
        });
        let text = file
            .map(|file| std::fs::read_to_string(file).unwrap())
            .unwrap_or_default();
        Some(text.lines().next().map_or_else(Witness::default, |marks| {
            let mark = &serde_json::from_str::<Value>(marks).unwrap()[PIPELINE];
            Witness {
                generation: mark["generation"].as_u64().unwrap(),
                decided: mark["head"]["epoch"].as_u64().unwrap(),
            }
        }))
    }
}
