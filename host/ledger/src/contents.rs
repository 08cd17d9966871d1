//! What a database holds, compared with the migrations of this program.

use std::cmp::Ordering;

use sqlx::migrate::Migrator;

/// What a SQLite file or a PostgreSQL schema holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Contents {
    /// No tables. A new SQLite ledger gets its name only when it is complete, so an empty file may
    /// be a truncated ledger.
    Nothing,
    /// A ledger of this version.
    Ledger,
    /// A ledger that this program migrates.
    OlderLedger,
    /// A ledger that a newer program has made or migrated.
    NewerLedger { version: i64, supported: i64 },
    /// Tables of another application.
    Other,
}

impl Contents {
    /// The contents of a ledger whose newest migration has the number `version`.
    pub(crate) fn of_ledger(version: i64, migrations: &Migrator) -> Self {
        let supported = schema_version(migrations);
        match version.cmp(&supported) {
            Ordering::Less => Self::OlderLedger,
            Ordering::Equal => Self::Ledger,
            Ordering::Greater => Self::NewerLedger { version, supported },
        }
    }

    /// Says why these contents cannot be used. The database supplies the texts for
    /// [`Contents::Nothing`] and [`Contents::Other`].
    pub(crate) fn explain(self, nothing: &str, other: &str) -> String {
        match self {
            Self::Nothing => nothing.to_owned(),
            Self::Ledger | Self::OlderLedger => "it is a ledger".to_owned(),
            Self::NewerLedger { version, supported } => format!(
                "it has schema version {version}, and this version of Weir supports versions up \
                 to {supported}; use the newer version of Weir that wrote it"
            ),
            Self::Other => other.to_owned(),
        }
    }
}

/// The number of the newest migration.
pub(crate) fn schema_version(migrations: &Migrator) -> i64 {
    let versions = migrations.iter().map(|migration| migration.version);
    versions.max().unwrap_or_default()
}
