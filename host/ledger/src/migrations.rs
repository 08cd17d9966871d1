//! The migrations of both databases. A ledger remembers the checksum of each, so a released one
//! never changes.

use std::sync::LazyLock;

use sqlx::SqlSafeStr as _;
use sqlx::migrate::{Migration, MigrationType, Migrator};

/// Embeds the migrations of a folder. The macro in sqlx would build the database drivers a second
/// time, for use at compile time.
macro_rules! migrations {
    ($folder:literal: $($version:literal $file:literal $description:literal;)*) => {
        LazyLock::new(|| {
            Migrator::with_migrations(vec![$(migration($version, $description, include_str!(concat!("../migrations/", $folder, "/", $file))),)*])
        })
    };
}

pub(crate) static SQLITE: LazyLock<Migrator> = migrations! {
    "sqlite":
    1 "0001_ledger.sql" "ledger";
    2 "0002_sighting.sql" "sighting";
    3 "0003_standing.sql" "standing";
    4 "0004_note.sql" "note";
    5 "0005_replay.sql" "replay";
    6 "0006_letters.sql" "letters";
    7 "0007_finished_splits.sql" "finished splits";
    8 "0008_configurations.sql" "configurations";
    9 "0009_pauses.sql" "pauses";
    10 "0010_pruned_letters.sql" "pruned letters";
    11 "0011_schema_history.sql" "schema history";
    12 "0012_questions.sql" "questions";
};

pub(crate) static POSTGRES: LazyLock<Migrator> = migrations! {
    "postgres":
    1 "0001_ledger.sql" "ledger";
    2 "0002_sighting.sql" "sighting";
    3 "0003_standing.sql" "standing";
    4 "0004_state_file.sql" "state file";
    5 "0005_note.sql" "note";
    6 "0006_replay.sql" "replay";
    7 "0007_letters.sql" "letters";
    8 "0008_finished_splits.sql" "finished splits";
    9 "0009_configurations.sql" "configurations";
    10 "0010_pauses.sql" "pauses";
    11 "0011_pruned_letters.sql" "pruned letters";
    12 "0012_schema_history.sql" "schema history";
    13 "0013_questions.sql" "questions";
};

fn migration(version: i64, description: &'static str, sql: &'static str) -> Migration {
    Migration::new(
        version,
        description.into(),
        MigrationType::Simple,
        sql.into_sql_str(),
        false,
    )
}

#[cfg(test)]
mod tests {
    use super::{POSTGRES, SQLITE};

    /// An unlisted file would never run.
    #[test]
    fn every_file_is_listed() {
        for (folder, listed) in [
            ("sqlite", SQLITE.iter().count()),
            ("postgres", POSTGRES.iter().count()),
        ] {
            let path = std::path::Path::new("migrations").join(folder);
            assert_eq!(
                std::fs::read_dir(path)
                    .map(Iterator::count)
                    .unwrap_or_default(),
                listed,
                "{folder}"
            );
        }
    }
}
